//! Decides how long a scored attempt is held for the next one, from how its agent has retried other tasks.
//!
//! Nothing says which attempt is a task's last, and a call for each costs several times as much as one for all. An
//! agent that seldom tries again is not held at all.

use std::collections::VecDeque;

const MIN_HOLD_MS: u64 = 2_000;
pub(super) const MAX_HOLD_MS: u64 = 30 * 60_000;
/// A task is held for this many times the longest recent gap between two attempts.
const HOLD_PER_GAP: u64 = 2;
/// An agent's tasks are held if one in this many of its recent attempts was a retry.
const ATTEMPTS_PER_RETRY: usize = 4;
const RECENT_ATTEMPTS: usize = 32;

struct Arrival {
    task: String,
    /// The time since the task's previous grade. `None` unless it is a retry that a hold could have waited for.
    gap_ms: Option<u64>,
}

/// An agent's recent attempts since the daemon started.
#[derive(Default)]
pub(super) struct Retries(VecDeque<Arrival>);

impl Retries {
    pub fn note(&mut self, task: &str, gap_ms: Option<u64>) {
        if self.0.len() == RECENT_ATTEMPTS {
            self.0.pop_front();
        }
        self.0.push_back(Arrival { task: task.to_owned(), gap_ms: gap_ms.filter(|gap_ms| *gap_ms < MAX_HOLD_MS) });
    }

    /// Zero if the attempt is to be read at once. Retries of the same task show no habit, so they do not count.
    pub fn hold_ms(&self, task: &str) -> u64 {
        let others: Vec<&Arrival> = self.0.iter().filter(|it| it.task != task).collect();
        let gaps: Vec<u64> = others.iter().filter_map(|arrival| arrival.gap_ms).collect();
        match gaps.iter().max() {
            Some(longest) if gaps.len() * ATTEMPTS_PER_RETRY >= others.len() => {
                (longest * HOLD_PER_GAP).clamp(MIN_HOLD_MS, MAX_HOLD_MS)
            }
            _ => 0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tasks_are_held_only_while_their_agent_often_retries_others() {
        let [retried, next] = ["a", "b"];
        let mut retries = Retries::default();
        retries.note(retried, None);
        retries.note(retried, Some(60_000));
        assert_eq!(retries.hold_ms(next), 120_000);
        assert_eq!(retries.hold_ms(retried), 0);
        assert_eq!(Retries::default().hold_ms(next), 0);
        for name in ["c", "d", "e"] {
            retries.note(name, Some(MAX_HOLD_MS));
        }
        assert_eq!(retries.hold_ms(next), 0);
    }
}

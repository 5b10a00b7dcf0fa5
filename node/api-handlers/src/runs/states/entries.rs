//! Lays the entries of a state log out as steps.
//!
//! An entry's base64 is cut into observations, whose actions number them as `1/3`, `2/3` and `3/3`. A crash or a
//! takeover may leave the last parts out. Such an entry counts as never written.

use folklore_store::{
    run::Step,
    storage::runs::log::{Checkpoint, MAX_STEP_BYTES, Recorded, RunInfo, StateHash},
};

/// Leaves room for the action.
const PART_BYTES: usize = MAX_STEP_BYTES - 1024;

pub(super) struct StateEntry {
    /// Base64.
    pub data: String,
    /// The run's hash after the entry's last part.
    pub state: StateHash,
}

pub(super) fn step_count(base64: &str) -> u32 {
    u32::try_from(base64.len().div_ceil(PART_BYTES)).unwrap_or(u32::MAX)
}

pub(super) fn to_steps(base64: &str) -> impl Iterator<Item = Step> {
    let count = step_count(base64);
    base64.as_bytes().chunks(PART_BYTES).enumerate().map(move |(index, part)| Step {
        think: String::new(),
        action: format!("{}/{count}", index + 1),
        observation: String::from_utf8_lossy(part).into_owned(),
    })
}

/// The complete entries, or `None` if a step is no part of an entry.
pub(super) fn from_steps(steps: &[Recorded]) -> Option<Vec<StateEntry>> {
    let mut entries = Vec::new();
    let mut parts: Vec<&str> = Vec::new();
    for Recorded { step, state, .. } in steps {
        let (number, count) = step.action.split_once('/')?;
        if number == "1" {
            parts.clear();
        }
        parts.push(&step.observation);
        if number.parse() != Ok(parts.len()) {
            return None;
        }
        if number == count {
            entries.push(StateEntry { data: std::mem::take(&mut parts).concat(), state: *state });
        }
    }
    Some(entries)
}

/// The run as it would be with only this entry.
pub(super) fn replaced(mut info: RunInfo, base64: &str, at_ms: u64) -> Checkpoint {
    info.steps = 0;
    info.state = StateHash::root(&info.task_key, &info.task);
    let mut steps = Vec::new();
    for step in to_steps(base64) {
        info.steps += 1;
        info.state = info.state.then(info.steps, &step);
        steps.push(Recorded { n: info.steps, state: info.state, at_ms, step });
    }
    Checkpoint { info, steps, uncertain: Vec::new(), beyond: Vec::new() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(steps: impl Iterator<Item = Step>) -> Option<Vec<String>> {
        let steps: Vec<_> = steps.map(|step| Recorded { n: 0, state: StateHash([0; 32]), at_ms: 0, step }).collect();
        Some(from_steps(&steps)?.into_iter().map(|entry| entry.data).collect())
    }

    #[test]
    fn an_interrupted_entry_is_skipped_and_one_without_its_start_is_refused() {
        let long = "A".repeat(2 * PART_BYTES + 4);
        let steps = to_steps(&long).take(2).chain(to_steps(&long)).chain(to_steps(&long).take(1));
        assert_eq!(read(steps), Some(vec![long.clone()]));
        assert_eq!(read(to_steps(&long).skip(1)), None);
    }
}

//! Decides how long an agent's failure waits for others to share a call with.
//!
//! Each call reads the whole window, and one more run adds little to many. So a call is made once the failures have
//! grown by half, or after a pause. Both grow while calls change nothing.

use std::{collections::VecDeque, time::Duration};

use super::{entry::Entry, retries::MAX_HOLD_MS};
use crate::{learning::reflections::terms::Frequencies, timing};

const PAUSE: Duration = Duration::from_secs(15);
/// A burst of grades has ended after this gap. Its first grade waits no longer than the limit.
const BURST_GAP: Duration = Duration::from_secs(1);
const MAX_BURST: Duration = Duration::from_secs(5);
/// The failures that share a call while calls change something, and while they do not.
const MAX_BATCH: usize = 16;
const MAX_IDLE_BATCH: usize = 48;
/// The calls that may change nothing before the pace slows.
const TOLERATED_IDLE_CALLS: u32 = 2;
const MAX_DOUBLINGS: u32 = 7;
/// The latest runs in which a surge of failures shows, and the latest failures in which novelty must be rare.
const RECENT: usize = 8;

/// An agent's calls since the daemon started.
#[derive(Default)]
pub(super) struct Pace {
    last_call_ms: u64,
    /// The latest calls about failures that have all changed nothing.
    idle_calls: u32,
    /// Whether each of the latest failures was unlike all before it.
    novelties: VecDeque<bool>,
}

impl Pace {
    pub fn note_call(&mut self, now_ms: u64) {
        self.last_call_ms = now_ms;
    }

    pub fn note_answer(&mut self, has_changed: bool) {
        self.idle_calls = if has_changed { 0 } else { self.idle_calls.saturating_add(1) };
    }

    /// Zero if `run` is to be read now. `before` has the agent's other runs, oldest first.
    pub fn hold_ms(&mut self, run: &Entry, before: &[Entry], now_ms: u64) -> u64 {
        let failures = || before.iter().filter(|it| it.is_failure);
        let held = failures().filter(|it| it.state.held_until().is_some()).count();
        let read = failures().count() - held;
        let doublings = self.idle_calls.saturating_sub(TOLERATED_IDLE_CALLS).min(MAX_DOUBLINGS);
        let batch = (read.div_ceil(2).clamp(1, MAX_BATCH) << doublings).min(MAX_IDLE_BATCH);
        let is_new_subject =
            run.is_failure && self.note_novelty(Frequencies::of(failures().map(|it| &it.terms)).is_novel(&run.terms));
        if held + 1 >= batch || is_new_subject || (run.is_failure && is_surge(before)) {
            return 0;
        }
        let pause_ms = (timing::interval(PAUSE).as_millis() as u64) << doublings;
        pause_ms.min(MAX_HOLD_MS).saturating_sub(now_ms.saturating_sub(self.last_call_ms))
    }

    /// Where most failures have new words, those are no sign of a new subject.
    fn note_novelty(&mut self, is_novel: bool) -> bool {
        self.novelties.truncate(RECENT - 1);
        self.novelties.push_front(is_novel);
        is_novel && self.novelties.iter().filter(|it| **it).count() <= RECENT / 2
    }
}

/// How long the job for the grade at `graded_ms` still waits for the rest of a burst, whose latest grade is given.
pub(super) fn rest_of_burst(graded_ms: u64, latest_ms: u64, now_ms: u64) -> Duration {
    // A clock that was set back must not hold up the job.
    let left = |span: Duration, since_ms: u64| {
        timing::interval(span).saturating_sub(Duration::from_millis(now_ms.abs_diff(since_ms)))
    };
    left(BURST_GAP, latest_ms).min(left(MAX_BURST, graded_ms))
}

/// Whether one more failure makes half of the latest runs unread failures, where failures were rare. A changed policy
/// shows like this.
fn is_surge(before: &[Entry]) -> bool {
    let (older, latest) = before.split_at(before.len().saturating_sub(RECENT - 1));
    let older = &older[older.len().saturating_sub(4 * RECENT)..];
    let unread = latest.iter().filter(|it| it.is_failure && it.state.held_until().is_some()).count() + 1;
    2 * unread >= RECENT && 4 * older.iter().filter(|it| it.is_failure).count() < older.len()
}

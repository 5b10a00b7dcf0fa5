//! Caches the remote runs of waiting jobs, so that retries do not refetch them.
//!
//! Entries are in memory only and expire, because their source may lose access to the bank.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use folklore_store::{jobs::JobId, run::Run};

/// Bytes of steps that are kept for all jobs together; the runs of a job that find no room are fetched again.
const MAX_BYTES: usize = 64 * 1024 * 1024;
/// How long a job's are kept; then they are fetched once more. A model that is away is tried every few minutes.
const KEPT_FOR: Duration = Duration::from_secs(3600);

/// Runs by the jobs that wait with them.
#[derive(Debug, Default)]
pub(super) struct Fetched(BTreeMap<JobId, Kept>);

#[derive(Debug)]
struct Kept {
    runs: Vec<Run>,
    bytes: usize,
    since: Instant,
}

impl Fetched {
    /// Keeps the runs of a job that waits, fetched at `since`, if there is room.
    pub fn keep(&mut self, job: JobId, runs: Vec<Run>, since: Instant) {
        let bytes =
            runs.iter().flat_map(|run| &run.steps).map(|s| s.think.len() + s.action.len() + s.observation.len());
        let bytes: usize = bytes.sum();
        let held: usize = self.0.values().map(|kept| kept.bytes).sum();
        if held + bytes <= MAX_BYTES {
            self.0.insert(job, Kept { runs, bytes, since });
        }
    }

    /// The runs of a job that is tried again, and when they were fetched.
    pub fn take(&mut self, job: &JobId) -> Option<(Vec<Run>, Instant)> {
        self.0.remove(job).map(|kept| (kept.runs, kept.since))
    }

    /// Lets go of what was fetched too long ago, also of jobs that nobody wants any more.
    pub fn forget_old(&mut self, now: Instant) {
        self.0.retain(|_, kept| now.duration_since(kept.since) < KEPT_FOR);
    }
}

#[cfg(test)]
mod tests {
    use folklore_store::run::Step;

    use super::*;

    #[test]
    fn runs_are_kept_for_their_job_for_a_while_and_within_bounds() {
        let runs = |bytes: usize| {
            let step = Step { observation: "x".repeat(bytes), ..Step::default() };
            vec![Run { steps: vec![step], ..Run::default() }]
        };
        let (mut fetched, now) = (Fetched::default(), Instant::now());
        let [one, two, three] = [b"1", b"2", b"3"].map(|work| JobId::of(work));
        fetched.keep(one, runs(MAX_BYTES / 2), now);
        fetched.keep(two, runs(MAX_BYTES / 2 + 1), now);
        fetched.keep(three, runs(10), now);
        assert!(fetched.take(&two).is_none(), "there is no room for it");
        assert_eq!(fetched.take(&three), Some((runs(10), now)));
        assert!(fetched.take(&three).is_none(), "whoever takes them has them");
        fetched.forget_old(now + KEPT_FOR / 2);
        assert_eq!(fetched.0.len(), 1);
        fetched.forget_old(now + KEPT_FOR);
        assert!(fetched.take(&one).is_none());
    }
}

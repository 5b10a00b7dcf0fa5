//! Caches the remote runs of waiting jobs, so that retries do not refetch them.
//!
//! Entries are in memory only and expire, because their source may lose access to the bank.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use folklore_store::{run::Run, storage::jobs::JobId};

/// The text of all cached steps together. Runs that do not fit are fetched again.
const MAX_BYTES: usize = 64 * 1024 * 1024;
/// Long enough for many retries, which come every few minutes while a model is unreachable.
const LIFETIME: Duration = Duration::from_secs(3600);

/// The cached runs of each job.
#[derive(Debug, Default)]
pub(super) struct Fetched(BTreeMap<JobId, FetchedRuns>);

#[derive(Debug)]
struct FetchedRuns {
    runs: Vec<Run>,
    bytes: usize,
    since: Instant,
}

impl Fetched {
    /// Caches runs that were fetched at `since`, if there is room.
    pub fn keep(&mut self, job: JobId, runs: Vec<Run>, since: Instant) {
        let bytes =
            runs.iter().flat_map(|run| &run.steps).map(|s| s.think.len() + s.action.len() + s.observation.len());
        let bytes: usize = bytes.sum();
        let held: usize = self.0.values().map(|entry| entry.bytes).sum();
        if held + bytes <= MAX_BYTES {
            self.0.insert(job, FetchedRuns { runs, bytes, since });
        }
    }

    /// Removes a job's runs from the cache. Returns them with the time when they were fetched.
    pub fn take(&mut self, job: &JobId) -> Option<(Vec<Run>, Instant)> {
        self.0.remove(job).map(|entry| (entry.runs, entry.since))
    }

    /// Evicts expired entries, including those of jobs that were dropped.
    pub fn forget_old(&mut self, now: Instant) {
        self.0.retain(|_, entry| now.duration_since(entry.since) < LIFETIME);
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
        assert!(fetched.take(&three).is_none(), "taking them removes them");
        fetched.forget_old(now + LIFETIME / 2);
        assert_eq!(fetched.0.len(), 1);
        fetched.forget_old(now + LIFETIME);
        assert!(fetched.take(&one).is_none());
    }
}

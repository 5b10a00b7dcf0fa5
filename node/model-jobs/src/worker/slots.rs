//! Shares each service between its jobs: limits concurrency, and keeps one failing job from blocking the others.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use folklore_config::{MAX_CONCURRENCY, Target, Tuning};
use folklore_store::storage::jobs::{JobId, MAX_JOBS};

/// Servers whose bulk concurrency is remembered.
const MAX_SERVERS: usize = 64;

#[derive(Default)]
pub(super) struct Slots {
    running: BTreeMap<JobId, Target>,
    /// The running jobs of bulk imports.
    bulk: BTreeSet<JobId>,
    /// By URL, the jobs that a server gets at once while it works on a bulk import. It starts with one.
    bulk_concurrency: BTreeMap<String, usize>,
    /// Jobs that met a service error in this round. They yield to all others.
    pub yielding: BTreeSet<JobId>,
    /// The projects with a reflection that is not committed yet. The next one waits, so that it sees those lessons.
    pub reflecting: BTreeSet<String>,
    /// Jobs that met an internal server error, and whether their service has completed another job since.
    crashed: BTreeMap<JobId, (Target, bool)>,
}

impl Slots {
    /// The URLs of the services that have no free slot.
    pub fn saturated(&self, tuning: &Tuning) -> BTreeSet<String> {
        let load = |url: &str| self.running.values().filter(|target| target.url == url).count();
        let full = self.running.values().filter(|target| load(&target.url) >= self.concurrency(target, tuning));
        full.map(|target| target.url.clone()).collect()
    }

    /// A bulk import's limit applies to all jobs of its server, or a correction would never find a free slot.
    fn concurrency(&self, target: &Target, tuning: &Tuning) -> usize {
        let has_bulk = self.bulk.iter().filter_map(|job| self.running.get(job)).any(|it| it.url == target.url);
        match self.bulk_concurrency.get(&target.url) {
            Some(limit) if has_bulk => tuning.configured_concurrency(target).unwrap_or(*limit),
            _ => tuning.concurrency(target),
        }
    }

    /// Adapts the bulk concurrency to the duration of a job, because a server queues what it has no slot for.
    pub fn record_duration(&mut self, job: &JobId, duration: Duration, timeout: Duration) {
        // Even a server with one slot would answer this many in good time.
        let safe = (timeout / 4).div_duration_f64(duration) as usize;
        if duration > timeout / 2 {
            self.slow_down(job);
        } else if safe > 0
            && let Some(limit) = self.bulk_concurrency_of(job, safe)
        {
            *limit = limit.saturating_add(1).min(MAX_CONCURRENCY);
        }
    }

    /// Halves the bulk concurrency of a job's server.
    pub fn slow_down(&mut self, job: &JobId) {
        if let Some(limit) = self.bulk_concurrency_of(job, 1) {
            *limit = limit.div_ceil(2);
        }
    }

    fn bulk_concurrency_of(&mut self, job: &JobId, initial: usize) -> Option<&mut usize> {
        let target = self.running.get(self.bulk.get(job)?)?;
        if self.bulk_concurrency.len() > MAX_SERVERS {
            self.bulk_concurrency.clear();
        }
        Some(self.bulk_concurrency.entry(target.url.clone()).or_insert(initial))
    }

    pub fn start(&mut self, job: JobId, target: Target, is_bulk: bool) {
        if is_bulk {
            self.bulk.insert(job);
        }
        // A yielding job starts only when no other can, which begins the next round.
        if self.yielding.contains(&job) {
            self.yielding.clear();
        }
        self.running.insert(job, target);
    }

    /// Frees a job's slot. Returns whether the job is of a bulk import.
    pub fn finish(&mut self, job: &JobId) -> bool {
        self.running.remove(job);
        self.bulk.remove(job)
    }

    pub fn record_success(&mut self, job: &JobId, service: &Target) {
        self.crashed.remove(job);
        self.crashed.values_mut().filter(|(target, _)| target == service).for_each(|(_, works)| *works = true);
    }

    /// Records an internal server error. Returns whether the job, rather than the service, is to blame.
    pub fn record_crash(&mut self, job: JobId, service: &Target) -> bool {
        // Dropped jobs leave their entries behind.
        if self.crashed.len() > MAX_JOBS {
            self.crashed.clear();
        }
        self.crashed.insert(job, (service.clone(), false)).is_some_and(|(_, works)| works)
    }
}

//! Shares each service between its jobs: limits concurrency, and keeps one failing job from blocking the others.

use std::collections::{BTreeMap, BTreeSet};

use folklore_store::jobs::{JobId, MAX_JOBS};

use crate::{config::induction::Tuning, learning::induction::Target};

#[derive(Default)]
pub(super) struct Slots {
    running: BTreeMap<JobId, Target>,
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
        let full = self.running.values().filter(|target| load(&target.url) >= tuning.concurrency(target));
        full.map(|target| target.url.clone()).collect()
    }

    pub fn start(&mut self, job: JobId, target: Target) {
        // A yielding job starts only when no other can, which begins the next round.
        if self.yielding.contains(&job) {
            self.yielding.clear();
        }
        self.running.insert(job, target);
    }

    pub fn finish(&mut self, job: &JobId) {
        self.running.remove(job);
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

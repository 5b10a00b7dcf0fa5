//! Load shedding: a run that has just ended never waits for room in the queue, because old routine jobs give way.
//!
//! The jobs of other environments than production have a part of the queue, and make room only among themselves.

use folklore_api::{Incidents, TimeMs};
use folklore_store::storage::jobs::{Jobs, MAX_JOBS, QueueError, Queued};

use super::{Induction, work::Work};

/// The store setting that holds the count of dropped jobs.
const SETTING: &str = "induction-dropped";
/// The count returns to zero once it has not grown for this long.
const COUNT_EXPIRY_MS: u64 = 24 * 3600 * 1000;
const MAX_JOBS_OUTSIDE_PRODUCTION: usize = MAX_JOBS / 4;

impl Induction {
    /// Like [`Jobs::queue`], but a full queue drops as many routine jobs as there are new ones.
    pub fn queue_making_room(&self, works: Vec<Vec<u8>>, now_ms: u64) -> Result<Queued, QueueError> {
        let are_corrections = works.iter().all(|work| Work::is_correction(work));
        let queue = if are_corrections { Jobs::queue_urgent } else { Jobs::queue };
        // The caller keeps these until there is room.
        let have_feedback = works.iter().all(|work| Work::has_feedback(work));
        let _alone = self.shedding.lock();
        let wanted = works.len();
        let are_outside = works.iter().all(|work| Work::is_outside(work));
        if !are_outside || self.has_room_outside_production(wanted) {
            match queue(&self.jobs, works.clone(), now_ms) {
                Err(QueueError::Full) => {}
                other => return other,
            }
        }
        let dropped = self.drop_routine_jobs(wanted, are_outside);
        // The queue does not grow by this, so the slots that are kept for corrections stay theirs.
        let queued = if dropped == wanted { self.jobs.queue_urgent(works, now_ms) } else { Err(QueueError::Full) };
        let refused = if queued.is_err() && !have_feedback { wanted } else { 0 };
        self.count_dropped((dropped + refused) as u64);
        queued
    }

    /// The routine jobs that a full queue has dropped or refused.
    pub fn dropped_jobs(&self) -> Incidents {
        let saved = self.store.setting(SETTING).and_then(|bytes| serde_json::from_slice::<Incidents>(&bytes).ok());
        let is_recent = |latest: TimeMs| TimeMs::now().0.saturating_sub(latest.0) < COUNT_EXPIRY_MS;
        saved.filter(|it| it.latest.is_some_and(is_recent)).unwrap_or_default()
    }

    fn has_room_outside_production(&self, wanted: usize) -> bool {
        let fits = |queued: usize| queued + wanted <= MAX_JOBS_OUTSIDE_PRODUCTION;
        let (waiting, failed) = self.jobs.counts();
        // Listing the jobs copies them, which a short queue is spared.
        fits(waiting + failed) || fits(self.jobs.list().iter().filter(|(job, _)| Work::is_outside(&job.work)).count())
    }

    /// Drops the jobs outside production first, then the sampled reflections, and otherwise the oldest jobs. Returns how
    /// many it has dropped.
    fn drop_routine_jobs(&self, wanted: usize, only_outside: bool) -> usize {
        let mut candidates = self.jobs.list();
        candidates.retain(|(job, is_running)| !is_running && !Work::has_feedback(&job.work));
        candidates.retain(|(job, _)| !only_outside || Work::is_outside(&job.work));
        candidates.sort_by_cached_key(|(job, _)| (!Work::is_outside(&job.work), !Work::is_sample(&job.work)));
        let mut dropped = 0;
        for (job, _) in candidates {
            if dropped == wanted {
                break;
            }
            match self.jobs.drop_job(&job.id()) {
                Ok(is_dropped) => dropped += usize::from(is_dropped),
                Err(error) => {
                    tracing::warn!(%error, "cannot make room in the job queue");
                    break;
                }
            }
        }
        dropped
    }

    fn count_dropped(&self, jobs: u64) {
        if jobs == 0 {
            return;
        }
        let before = self.dropped_jobs().count;
        if before == 0 {
            tracing::warn!("the job queue is full, so old routine jobs are dropped; see 'folklore jobs'");
        }
        let drops = Incidents { count: before.saturating_add(jobs), latest: Some(TimeMs::now()) };
        if let Err(error) = self.store.set_setting(SETTING, serde_json::json!(drops).to_string().as_bytes()) {
            tracing::warn!(%error, "cannot count the dropped jobs");
        }
    }
}

#[cfg(test)]
mod tests {
    use folklore_api::Ask;
    use folklore_config::InductionOptions;
    use folklore_protocol::BankId;
    use folklore_store::storage::{
        bank::{OpenOptions, Store},
        jobs::{MAX_JOBS, RESERVED_JOBS},
    };

    use super::*;
    use crate::{JobMaterial, worker::InductionPlan};

    fn reflection_job(id: &str) -> Vec<u8> {
        let options = InductionOptions { model: Some("writer".into()), ..InductionOptions::default() };
        let plan = InductionPlan::of(&options.with_provider("openai").unwrap()).unwrap();
        let work = plan.work(BankId([1; 32]), Ask::Lessons, Vec::new());
        Work { is_outside_production: id.starts_with("staging"), ..work }.to_bytes_about(&JobMaterial::Input(id.into()))
    }

    #[test]
    fn staging_gives_way_first_and_never_drops_a_job_of_production() {
        let dir = tempfile::tempdir().unwrap();
        let store = Store::open(dir.path(), OpenOptions::default()).unwrap().store;
        let induction = Induction::new(InductionOptions::default(), Jobs::open(store.clone()).0, store);
        let queue = |id: &str| induction.queue_making_room(vec![reflection_job(id)], 0).map(Queued::keep);
        let has = |id: &str| induction.jobs.list().iter().any(|(job, _)| job.work == reflection_job(id));
        for id in ["pass-sample", "staging-old"] {
            queue(id).unwrap();
        }
        let others = (2..MAX_JOBS + RESERVED_JOBS).map(|number| number.to_le_bytes().to_vec()).collect();
        let _reserved = induction.jobs.queue_urgent(others, 0).unwrap();

        queue("new").unwrap();
        assert!(queue("staging-new").is_err() && queue("staging-correction").is_err());
        assert_eq!(["pass-sample", "staging-old", "new"].map(has), [true, false, true]);
    }

    #[test]
    fn samples_and_then_old_jobs_give_way_but_feedback_never_does() {
        let dir = tempfile::tempdir().unwrap();
        let store = Store::open(dir.path(), OpenOptions::default()).unwrap().store;
        let induction = Induction::new(InductionOptions::default(), Jobs::open(store.clone()).0, store);
        let queue = |id: &str| induction.queue_making_room(vec![reflection_job(id)], 0).map(Queued::keep);
        let has = |id: &str| {
            let work = reflection_job(id);
            induction.jobs.list().iter().any(|(job, _)| job.work == work)
        };
        for id in ["first-feedback", "old", "pass-sample"] {
            queue(id).unwrap();
        }
        // A reservation takes a slot, and cannot be dropped.
        let others = (3..MAX_JOBS + RESERVED_JOBS).map(|number| number.to_le_bytes().to_vec()).collect();
        let _reserved = induction.jobs.queue_urgent(others, 0).unwrap();

        queue("new").unwrap();
        assert_eq!(["old", "pass-sample", "new"].map(has), [true, false, true]);
        queue("second-correction").unwrap();
        assert_eq!(["old", "new"].map(has), [false, true]);
        queue("third-correction").unwrap();
        assert!(queue("last").is_err() && queue("fourth-correction").is_err());
        assert_eq!(["first-feedback", "second-correction", "third-correction"].map(has), [true; 3]);
        assert_eq!(induction.dropped_jobs().count, 4);
    }
}

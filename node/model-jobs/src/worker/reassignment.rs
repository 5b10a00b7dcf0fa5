//! Reassigns queued jobs to the configured model when that model changes.
//!
//! A job's bytes name its model and determine its id, so they are never rewritten. A store setting records which jobs
//! were queued for an earlier configured model. A job for any other model keeps it: its request may have named a local
//! server because the runs must not leave the machine.

use std::collections::BTreeMap;

use folklore_config::Target;
use folklore_store::storage::jobs::Job;
use serde::{Deserialize, Serialize};

use super::{Induction, work::Work};

const SETTING: &str = "induction:model";

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Reassignment {
    /// The model that was configured last.
    current: Target,
    /// Each earlier model that still has jobs, with the sequence number of its last job.
    former: Vec<(Target, u64)>,
}

impl Reassignment {
    fn covers(&self, job: &Job, target: &Target) -> bool {
        *target == self.current || self.former.iter().any(|(former, last)| former == target && job.number <= *last)
    }
}

impl Induction {
    /// Call this once, before jobs are queued or taken. Earlier releases did not record the configured model, so in
    /// their homes `had_configured_model` must identify some of its jobs.
    pub fn reassign_jobs(&self, had_configured_model: impl Fn(&Job) -> bool) {
        let stored = self.store.setting(SETTING).and_then(|bytes| serde_json::from_slice::<Reassignment>(&bytes).ok());
        let last_model = stored.as_ref().map(|it| it.current.clone());
        let Some(current) = self.configured.target().ok().or(last_model) else { return };
        let mut jobs = self.jobs.list();
        jobs.sort_by_key(|(job, _)| job.number);
        // Rebuilt at each start, because the queue then reuses the numbers of finished jobs.
        let mut former = BTreeMap::new();
        for (job, _) in &jobs {
            let Ok(Work { target, .. }) = Work::from_bytes(&job.work) else { continue };
            if target == current {
                continue;
            }
            let follows = match &stored {
                Some(stored) => stored.covers(job, &target),
                None => former.contains_key(&target) || had_configured_model(job),
            };
            if follows {
                former.insert(target, job.number);
            }
        }
        let reassignment = self.reassignment.get_or_init(|| Reassignment { current, former: Vec::from_iter(former) });
        let bytes = serde_json::to_vec(reassignment).expect("strings and numbers can be serialised");
        if let Err(error) = self.store.set_setting(SETTING, &bytes) {
            tracing::warn!(%error, "cannot record the configured model; its jobs may not follow the next change");
        }
    }

    /// Decodes a job, with the model that will run it.
    pub fn work_of(&self, job: &Job) -> Result<Work, String> {
        let mut work = Work::from_bytes(&job.work)?;
        if let Some(reassignment) = self.reassignment.get()
            && reassignment.covers(job, &work.target)
        {
            work.target.clone_from(&reassignment.current);
        }
        Ok(work)
    }
}

//! Tracks the lessons delivered to each open run. An agent that resumes a run has not seen the earlier ones.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use folklore_protocol::{Event, LessonId};
use folklore_store::{
    catalogue::Recalled,
    example::Situation,
    memo::Memo,
    storage::{
        bank::Store,
        runs::log::{Lease, MAX_OPEN_RUNS, RunInfo},
    },
};
use parking_lot::Mutex;

use super::examples::GivenExamples;
use crate::{api::ApiResult, banks::engine::EngineHandle, stats::run_ledger::RunKey};

/// Near-duplicates folded into a hit that also count as delivered.
const MAX_FOLDED: usize = 3;

/// What a run has used up. A conversation has the same in its journal.
#[derive(Default)]
pub(crate) struct Progress {
    /// The size of the lessons that it got by similarity.
    pub searched_chars: usize,
    /// The lease and the number of the latest step that was advised.
    pub step: Option<(u64, u32)>,
    /// The lessons from before that step, so that a repeated request gets the step's own again.
    pub earlier_lessons: Vec<LessonId>,
    pub examples: Vec<GivenExamples>,
    /// Its current situation. Only a run that is not recorded yet needs this.
    pub situation: Situation,
    pub has_playbook: bool,
}

pub(crate) struct Deliveries {
    store: Store,
    engine: EngineHandle,
    /// By run name: the current lease number and its lessons. Not persisted: a restart at worst repeats a lesson.
    by_run: Mutex<BTreeMap<String, (u64, BTreeSet<LessonId>)>>,
    /// By the id of the run's key. Not persisted either.
    progress: Memo<String, Arc<Mutex<Progress>>>,
}

impl Deliveries {
    pub fn new(store: Store, engine: EngineHandle) -> Self {
        Self { store, engine, by_run: Mutex::default(), progress: Memo::new(MAX_OPEN_RUNS) }
    }

    pub fn progress(&self, run: &RunKey) -> Arc<Mutex<Progress>> {
        self.progress.get_or_compute(run.id.clone(), Arc::default)
    }

    /// Durably records the hits of a recall before the agent sees them.
    pub fn record(&self, lease: &Lease, recalled: &Recalled) -> ApiResult<()> {
        let ids: Vec<LessonId> = recalled
            .hits
            .iter()
            .flat_map(|hit| std::iter::once(hit.lesson.id()).chain(hit.also.iter().copied().take(MAX_FOLDED)))
            .collect();
        self.record_ids(lease, &ids)
    }

    pub fn record_ids(&self, lease: &Lease, ids: &[LessonId]) -> ApiResult<()> {
        let changed = self.store.note_given(lease, ids)?;
        self.add(lease, ids);
        // A peer that takes over the run needs the list, to avoid relearning these lessons.
        if changed { self.announce(&lease.name) } else { Ok(()) }
    }

    /// Remembers lessons for a lease, discarding those of earlier leases.
    pub fn add(&self, lease: &Lease, lessons: &[LessonId]) {
        let mut runs = self.by_run.lock();
        if !runs.contains_key(&lease.name) && runs.len() >= MAX_OPEN_RUNS {
            // Eviction at worst repeats a lesson.
            runs.pop_first();
        }
        let current = runs.entry(lease.name.clone()).or_default();
        if current.0 < lease.number {
            *current = (lease.number, BTreeSet::new());
        }
        if current.0 == lease.number {
            current.1.extend(lessons);
        }
    }

    /// The lessons delivered under a lease. Fails if the lease is no longer current.
    pub fn delivered(&self, lease: &Lease) -> ApiResult<Vec<LessonId>> {
        self.store.note_given(lease, &[])?;
        let runs = self.by_run.lock();
        let current = runs.get(&lease.name).filter(|(number, _)| *number == lease.number);
        Ok(current.map(|(_, lessons)| lessons.iter().copied().collect()).unwrap_or_default())
    }

    /// The run of a lease. Fails if the lease is no longer current.
    pub fn leased_run(&self, lease: &Lease) -> ApiResult<RunInfo> {
        self.store.note_given(lease, &[])?;
        Ok(self.store.run_info(&lease.name)?)
    }

    /// Discards the state of an ended run.
    pub fn forget(&self, name: &str) {
        self.by_run.lock().remove(name);
    }

    /// Announces a run's progress to the readers of its bank, if the run is shared.
    pub fn announce(&self, name: &str) -> ApiResult<()> {
        if let Some((bank, head, about)) = self.store.told_run(name) {
            self.engine.event_blocking(Event::RunShared { bank, head, about })?;
        }
        Ok(())
    }
}

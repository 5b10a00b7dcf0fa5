//! Lists in the bank which lessons a recorded run was given, and tells its readers of the run's progress.

use folklore_api::ApiResult;
use folklore_banks::EngineHandle;
use folklore_protocol::{Event, LessonId};
use folklore_store::storage::{
    bank::Store,
    runs::log::{Lease, RunInfo},
};

pub struct Deliveries {
    store: Store,
    engine: EngineHandle,
}

impl Deliveries {
    pub fn new(store: Store, engine: EngineHandle) -> Self {
        Self { store, engine }
    }

    /// Durably records lessons before the agent sees them.
    pub fn record_ids(&self, lease: &Lease, ids: &[LessonId]) -> ApiResult<()> {
        let changed = self.store.note_given(lease, ids)?;
        // A peer that takes over the run needs the list, to avoid relearning these lessons.
        if changed { self.announce(&lease.name) } else { Ok(()) }
    }

    /// The run of a lease. Fails if the lease is no longer current.
    pub fn leased_run(&self, lease: &Lease) -> ApiResult<RunInfo> {
        self.store.note_given(lease, &[])?;
        Ok(self.store.run_info(&lease.name)?)
    }

    /// Announces a run's progress to the readers of its bank, if the run is shared.
    pub fn announce(&self, name: &str) -> ApiResult<()> {
        if let Some((bank, head, about)) = self.store.told_run(name) {
            self.engine.event_blocking(Event::RunShared { bank, head, about })?;
        }
        Ok(())
    }
}

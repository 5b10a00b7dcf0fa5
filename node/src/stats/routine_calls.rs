//! How the calls of routines have ended since the daemon's start, for a metric's counters.

use std::sync::atomic::{AtomicU64, Ordering};

use folklore_script::UseOutcome;

#[derive(Default)]
pub(crate) struct RoutineCalls {
    returned: AtomicU64,
    failed: AtomicU64,
    stopped: AtomicU64,
}

impl RoutineCalls {
    pub fn count(&self, outcome: &UseOutcome) {
        let counter = match outcome {
            UseOutcome::Returned => &self.returned,
            UseOutcome::Failed(_) => &self.failed,
            UseOutcome::Open => &self.stopped,
        };
        counter.fetch_add(1, Ordering::Relaxed);
    }

    /// Each outcome's label and count.
    pub fn read(&self) -> [(&'static str, u64); 3] {
        let counters = [("returned", &self.returned), ("failed", &self.failed), ("stopped", &self.stopped)];
        counters.map(|(outcome, counter)| (outcome, counter.load(Ordering::Relaxed)))
    }
}

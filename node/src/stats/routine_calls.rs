//! How the calls of routines have ended since the daemon's start, for a metric's counters.

use std::sync::atomic::{AtomicU64, Ordering};

use folklore_script::{RoutineUse, UseOutcome};

/// How one call of a routine counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CallOutcome {
    Returned,
    /// It has met a format that it does not know, however it went on.
    Warned,
    Failed,
    /// Its script was stopped from outside.
    Stopped,
}

impl CallOutcome {
    pub fn of(call: &RoutineUse) -> Self {
        match call.outcome {
            _ if !call.warnings.is_empty() => Self::Warned,
            UseOutcome::Returned => Self::Returned,
            UseOutcome::Failed(_) => Self::Failed,
            UseOutcome::Open => Self::Stopped,
        }
    }
}

#[derive(Default)]
pub(crate) struct RoutineCalls {
    returned: AtomicU64,
    warned: AtomicU64,
    failed: AtomicU64,
    stopped: AtomicU64,
}

impl RoutineCalls {
    pub fn count(&self, outcome: CallOutcome) {
        let counter = match outcome {
            CallOutcome::Returned => &self.returned,
            CallOutcome::Warned => &self.warned,
            CallOutcome::Failed => &self.failed,
            CallOutcome::Stopped => &self.stopped,
        };
        counter.fetch_add(1, Ordering::Relaxed);
    }

    /// Each outcome's label and count.
    pub fn read(&self) -> [(&'static str, u64); 4] {
        let counters = [
            ("returned", &self.returned),
            ("warned", &self.warned),
            ("failed", &self.failed),
            ("stopped", &self.stopped),
        ];
        counters.map(|(outcome, counter)| (outcome, counter.load(Ordering::Relaxed)))
    }
}

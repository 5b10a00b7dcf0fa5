//! How the calls of routines have ended since the daemon's start, for a metric's counters.

use std::sync::atomic::{AtomicU64, Ordering};

use serde::{Deserialize, Serialize};

/// How one call of a routine counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CallOutcome {
    Returned,
    /// It has met a format that it does not know, however it went on.
    Warned,
    Failed,
    /// It has failed, but the record that it was asked for may not exist.
    NotFound,
    /// Its script was stopped from outside.
    Stopped,
}

impl CallOutcome {
    /// Whether it shows that the routine works, or that it does not.
    pub fn is_conclusive(self) -> bool {
        !matches!(self, Self::NotFound | Self::Stopped)
    }
}

#[derive(Default)]
pub struct RoutineCalls {
    returned: AtomicU64,
    warned: AtomicU64,
    failed: AtomicU64,
    not_found: AtomicU64,
    stopped: AtomicU64,
}

impl RoutineCalls {
    pub fn count(&self, outcome: CallOutcome) {
        let counter = match outcome {
            CallOutcome::Returned => &self.returned,
            CallOutcome::Warned => &self.warned,
            CallOutcome::Failed => &self.failed,
            CallOutcome::NotFound => &self.not_found,
            CallOutcome::Stopped => &self.stopped,
        };
        counter.fetch_add(1, Ordering::Relaxed);
    }

    /// Each outcome's label and count.
    pub(crate) fn read(&self) -> [(&'static str, u64); 5] {
        let counters = [
            ("returned", &self.returned),
            ("warned", &self.warned),
            ("failed", &self.failed),
            ("not_found", &self.not_found),
            ("stopped", &self.stopped),
        ];
        counters.map(|(outcome, counter)| (outcome, counter.load(Ordering::Relaxed)))
    }
}

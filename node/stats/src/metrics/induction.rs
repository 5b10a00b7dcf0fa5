//! What the queue of model jobs reports about itself.

/// Model usage and job results since the daemon started.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Used {
    /// Calls made, including failed ones.
    pub calls: u64,
    /// Tokens of prompts and answers, as services count them, else estimated.
    pub tokens: u64,
    /// Jobs done.
    pub done: u64,
    /// Jobs that failed.
    pub given_up: u64,
}

/// Queue gauges for metrics.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Meter {
    /// Jobs that wait.
    pub waiting: u64,
    /// Jobs in progress.
    pub running: u64,
    /// Failed jobs, which a user must retry or drop.
    pub failed: u64,
    /// Services in backoff.
    pub resting: u64,
    /// Calls in this hour, and the hourly limit.
    pub calls: (u64, u64),
    /// Tokens in this hour, and the hourly limit.
    pub tokens: (u64, u64),
    /// Totals since the daemon started.
    pub used: Used,
}

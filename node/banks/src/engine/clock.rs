//! The engine's monotonic clock.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use folklore_os::uptime;
use folklore_protocol::Time;

/// Unix time in milliseconds, monotonic within this process. It runs on while a laptop sleeps.
#[derive(Debug, Clone, Copy)]
pub struct Clock {
    started: Duration,
    started_ms: u64,
}

impl Clock {
    /// Anchors the clock to the wall clock. Later readings add the elapsed monotonic time.
    pub fn start() -> Self {
        let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        Self { started: uptime(), started_ms: u64::try_from(since_epoch.as_millis()).unwrap_or(u64::MAX) }
    }

    /// The current time.
    pub fn now(&self) -> Time {
        Time(self.started_ms) + u64::try_from(uptime().saturating_sub(self.started).as_millis()).unwrap_or(u64::MAX)
    }
}

//! Lets the timeouts of a library's threads expire late, so that they do not wake an idle process.
//!
//! A thread's timer slack is how long Linux may delay its timeouts, and a new thread inherits its creator's. A thread
//! that is notified still wakes at once.

use std::{
    fs,
    path::{Path, PathBuf},
};

const RAISED_NANOSECONDS: &str = "60000000000";

/// Restores the current thread's timer slack when it is dropped.
pub(super) struct TimerSlack {
    path: PathBuf,
    before: String,
}

impl TimerSlack {
    /// Raises the slack of this thread, and so of those that it starts. `None` where the system has no such setting.
    pub fn raise() -> Option<Self> {
        // The setting is not in `/proc/thread-self`, but under the thread's id.
        let thread = fs::read_link("/proc/thread-self").ok()?;
        let path = Path::new("/proc").join(thread.file_name()?).join("timerslack_ns");
        let before = fs::read_to_string(&path).ok()?;
        fs::write(&path, RAISED_NANOSECONDS).ok()?;
        Some(Self { path, before })
    }
}

impl Drop for TimerSlack {
    fn drop(&mut self) {
        if let Err(error) = fs::write(&self.path, &self.before) {
            tracing::warn!(%error, "cannot restore a thread's timer slack, so its timeouts may be late");
        }
    }
}

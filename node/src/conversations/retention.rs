//! Decides when conversations end and when they are deleted.

use std::time::Duration;

use super::journal::JournalFile;
use crate::config::home::{Home, HomeError};
pub(super) use crate::config::settings::HookSettings as Retention;

/// Every file counts at least one disk block, so the size limit also bounds the number of runs.
const MIN_FILE_BYTES: u64 = 4096;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Expiry {
    End,
    Delete,
}

impl Retention {
    pub(super) fn load(home: &Home) -> Result<Self, HomeError> {
        Ok(home.config().hooks.clone()?)
    }

    pub(super) fn check_interval(&self) -> Duration {
        Duration::from_secs(self.idle_seconds.min(60))
    }

    /// The ids of the runs that are due. Open runs have the first claim on space, then recent ones.
    pub(super) fn expired(&self, mut files: Vec<JournalFile>) -> Vec<(String, Expiry)> {
        files.sort_by_key(|file| (file.ended, file.idle));
        let mut total = 0;
        let mut expired = Vec::new();
        for file in files {
            total += file.bytes.max(MIN_FILE_BYTES);
            let idle_seconds = file.idle.as_secs();
            if total > self.max_bytes || file.ended && idle_seconds >= self.keep_seconds {
                expired.push((file.id, Expiry::Delete));
            } else if !file.ended && idle_seconds >= self.idle_seconds {
                expired.push((file.id, Expiry::End));
            }
        }
        expired
    }
}

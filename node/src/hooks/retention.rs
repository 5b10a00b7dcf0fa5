//! Decides when hook runs end and when they are deleted.

use std::time::Duration;

use serde::Deserialize;

use super::journal::JournalFile;
use crate::config::home::{Home, HomeError};

/// Every file counts at least one disk block, so the size limit also bounds the number of runs.
const MIN_FILE_BYTES: u64 = 4096;

/// The `hooks` section of the configuration.
#[derive(Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Retention {
    /// Whether agents are asked for lessons.
    pub ask: bool,
    idle_seconds: u64,
    keep_seconds: u64,
    max_bytes: u64,
}

impl Default for Retention {
    fn default() -> Self {
        Self { ask: true, idle_seconds: 30 * 60, keep_seconds: 7 * 24 * 3600, max_bytes: 256 * 1024 * 1024 }
    }
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Expiry {
    End,
    Delete,
}

impl Retention {
    pub fn load(home: &Home) -> Result<Self, HomeError> {
        Ok(home.read_json("hooks.json", "correct the file or remove it")?.unwrap_or_default())
    }

    pub fn check_interval(&self) -> Duration {
        Duration::from_secs(self.idle_seconds.min(60))
    }

    /// The ids of the runs that are due. Open runs have the first claim on space, then recent ones.
    pub fn expired(&self, mut files: Vec<JournalFile>) -> Vec<(String, Expiry)> {
        files.sort_by_key(|file| (file.ended, file.idle));
        let mut total = 0;
        let judge = |file: JournalFile| {
            total += file.bytes.max(MIN_FILE_BYTES);
            if total > self.max_bytes || file.ended && file.idle.as_secs() >= self.keep_seconds {
                return Some((file.id, Expiry::Delete));
            }
            (!file.ended && file.idle.as_secs() >= self.idle_seconds).then_some((file.id, Expiry::End))
        };
        files.into_iter().filter_map(judge).collect()
    }
}

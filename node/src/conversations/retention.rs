//! Decides when conversations end and when they are deleted.

use std::time::Duration;

use folklore_store::run_log::FileInfo;

use crate::config::settings::HookSettings;

/// Every file counts at least one disk block, so the size limit also bounds the number of runs.
const MIN_FILE_BYTES: u64 = 4096;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Expiry {
    End,
    Delete,
}

impl HookSettings {
    pub(super) fn check_interval(&self) -> Duration {
        Duration::from_secs(self.idle_seconds.min(60))
    }

    /// The ids of the runs that are due. Open runs have the first claim on space, then recent ones.
    pub(super) fn expired(&self, mut files: Vec<FileInfo>) -> Vec<(String, Expiry)> {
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

#[cfg(test)]
mod tests {
    use super::*;

    fn settings() -> HookSettings {
        HookSettings { idle_seconds: 10, keep_seconds: 100, max_bytes: 2 * MIN_FILE_BYTES, ..HookSettings::default() }
    }

    fn file(id: &str, ended: bool, idle_seconds: u64) -> FileInfo {
        FileInfo { id: id.into(), ended, bytes: 1, idle: Duration::from_secs(idle_seconds) }
    }

    #[test]
    fn an_idle_conversation_ends_and_is_deleted_later() {
        for (ended, idle_seconds, expected) in [
            (false, 9, None),
            (false, 10, Some(Expiry::End)),
            (false, 100, Some(Expiry::End)),
            (true, 99, None),
            (true, 100, Some(Expiry::Delete)),
        ] {
            let expiry = settings().expired(vec![file("id", ended, idle_seconds)]).pop().map(|(_, expiry)| expiry);
            assert_eq!(expiry, expected, "{ended}, {idle_seconds}");
        }
    }

    #[test]
    fn the_oldest_ended_conversation_makes_room_first() {
        let files = vec![file("old", true, 2), file("recent", true, 1), file("open", false, 3)];
        assert_eq!(settings().expired(files), [("old".to_owned(), Expiry::Delete)]);
    }
}

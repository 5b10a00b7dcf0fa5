//! Decides when conversations end and when they are deleted.

use std::time::Duration;

use folklore_config::HookSettings;
use folklore_store::run_log::FileInfo;

/// Every file counts at least one disk block, so the size limit also bounds the number of runs.
const MIN_FILE_BYTES: u64 = 4096;
/// The runs outside production may always take one part in this many of the size limit, beside production's.
const OUTSIDE_SHARE: u64 = 4;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Expiry {
    End,
    Delete,
}

pub(crate) fn check_interval(settings: &HookSettings) -> Duration {
    Duration::from_secs(settings.idle_seconds.min(60))
}

/// The ids of the runs that are due. Open runs have the first claim on space, then recent ones.
///
/// The runs of other environments never take production's space. They get what it leaves, or a share of their own.
pub(crate) fn expired(
    settings: &HookSettings,
    files: Vec<FileInfo>,
    is_outside: impl Fn(&str) -> bool,
) -> Vec<(String, Expiry)> {
    // Finding the environments reads every file, which is of no use below the limit.
    let is_full = size(&files) > settings.max_bytes;
    let (outside, production): (Vec<_>, Vec<_>) = files.into_iter().partition(|it| is_full && is_outside(&it.id));
    let room = settings.max_bytes.saturating_sub(size(&production)).max(settings.max_bytes / OUTSIDE_SHARE);
    let mut expired = expired_within(settings, production, settings.max_bytes);
    expired.extend(expired_within(settings, outside, room));
    expired
}

fn expired_within(settings: &HookSettings, mut files: Vec<FileInfo>, max_bytes: u64) -> Vec<(String, Expiry)> {
    files.sort_by_key(|file| (file.ended, file.idle));
    let mut total = 0;
    let mut expired = Vec::new();
    for file in files {
        total += file.bytes.max(MIN_FILE_BYTES);
        let idle_seconds = file.idle.as_secs();
        if total > max_bytes || file.ended && idle_seconds >= settings.keep_seconds {
            expired.push((file.id, Expiry::Delete));
        } else if !file.ended && idle_seconds >= settings.idle_seconds {
            expired.push((file.id, Expiry::End));
        }
    }
    expired
}

fn size(files: &[FileInfo]) -> u64 {
    files.iter().map(|file| file.bytes.max(MIN_FILE_BYTES)).sum()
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
            let expiry =
                expired(&settings(), vec![file("id", ended, idle_seconds)], |_| false).pop().map(|(_, expiry)| expiry);
            assert_eq!(expiry, expected, "{ended}, {idle_seconds}");
        }
    }

    #[test]
    fn the_oldest_ended_conversation_makes_room_first() {
        let files = vec![file("old", true, 2), file("recent", true, 1), file("open", false, 3)];
        assert_eq!(expired(&settings(), files, |_| false), [("old".to_owned(), Expiry::Delete)]);
    }

    #[test]
    fn staging_has_a_share_of_its_own_beside_a_production_that_is_full() {
        let settings = HookSettings { max_bytes: 4 * MIN_FILE_BYTES, ..settings() };
        let mut files = Vec::from_iter(["a", "b", "c", "d"].map(|id| file(id, true, 9)));
        files.extend([file("staging-old", true, 2), file("staging-new", true, 1)]);
        let expired = expired(&settings, files, |id| id.starts_with("staging"));
        assert_eq!(expired, [("staging-old".to_owned(), Expiry::Delete)]);
    }
}

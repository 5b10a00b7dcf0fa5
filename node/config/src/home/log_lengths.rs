//! The lengths of a home's logs at the last clean stop.
//!
//! A truncated log looks like one whose last write was interrupted. After a clean stop, no write was.

use std::{
    cmp::Reverse,
    collections::BTreeMap,
    fs::{self, File},
    io::ErrorKind,
    path::Path,
};

use folklore_os::file::FileExt;
use folklore_store::integrity::{
    self, checksum,
    notes::{self, Note},
};

use super::{directory::Home, error::HomeError, files::FILES};

const FILE: &str = "log-lengths.json";
/// The newest logs of each kind that are covered. Each costs a read at a stop and at a start.
const MAX_LOGS: usize = 1_024;

impl Home {
    /// Call this when nothing writes to the home any more.
    pub fn save_log_lengths(&self) -> Result<(), HomeError> {
        let mut lengths = BTreeMap::new();
        for row in FILES.iter().filter(|row| row.format.is_log()) {
            let with_metadata = |name: String| Some((fs::metadata(self.dir.join(&name)).ok()?, name));
            let mut logs: Vec<_> = row.names_in(&self.dir).into_iter().filter_map(with_metadata).collect();
            logs.sort_by_key(|(metadata, _)| Reverse(metadata.modified().ok()));
            for (metadata, name) in logs.into_iter().take(MAX_LOGS) {
                if ends_line_at(&self.dir.join(&name), metadata.len()) == Some(true) {
                    lengths.insert(name, metadata.len());
                }
            }
        }
        if lengths.is_empty() { Ok(()) } else { self.write_compact_json(FILE, &lengths) }
    }

    /// Notes the truncated logs, and deletes the lengths. Call this before any log is written.
    pub fn check_log_lengths(&self) -> Result<(), HomeError> {
        for name in self.truncated_logs() {
            notes::add(&self.dir.join(name), Note::Lost);
        }
        self.remove(FILE)
    }

    /// Empty while a daemon runs, and after a crash.
    pub(super) fn truncated_logs(&self) -> Vec<String> {
        let Ok(Some(bytes)) = self.read(FILE) else { return Vec::new() };
        let mut lengths: BTreeMap<String, u64> =
            integrity::decode_required(&self.dir.join(FILE), &bytes).unwrap_or_default();
        lengths.retain(|name, length| ends_line_at(&self.dir.join(name), *length) == Some(false));
        lengths.into_keys().filter(|name| !is_from_earlier_release(&self.dir.join(name))).collect()
    }
}

/// After a rollback, such a release may have rewritten the log. It ends the last line, and writes no checksum.
fn is_from_earlier_release(path: &Path) -> bool {
    let content = fs::read(path).unwrap_or_default();
    let is_record = |line: &[u8]| line.len() > 1 && line.ends_with(b"\n");
    integrity::lines(&content).last().is_some_and(|line| is_record(line) && checksum::matches(line).is_none())
}

/// Whether the first `length` bytes of a file end with a line break. `None` if the file is gone or cannot be read.
fn ends_line_at(path: &Path, length: u64) -> Option<bool> {
    let mut last = [0];
    match File::open(path).ok()?.read_exact_at(&mut last, length.checked_sub(1)?) {
        Ok(()) => Some(last == *b"\n"),
        Err(error) if error.kind() == ErrorKind::UnexpectedEof => Some(false),
        Err(_) => None,
    }
}

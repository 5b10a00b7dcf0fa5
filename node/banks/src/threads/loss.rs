//! Remembers that damage has cost a thread some entries, in a marker beside its file, until they are back.

use std::{
    fs::File,
    io,
    path::{Path, PathBuf},
    time::{SystemTime, UNIX_EPOCH},
};

use folklore_os::Replacement;
use folklore_protocol::{
    canonical,
    thread::{Address, ItemId, Summary, ThreadIndex},
};
use serde::{Deserialize, Serialize};

use super::{
    Listing,
    records::{self, Kind},
};

pub(super) const MARKER_EXTENSION: &str = "damaged";

pub(super) fn marker_of(thread_file: &Path) -> PathBuf {
    thread_file.with_extension(MARKER_EXTENSION)
}

/// An entry and its author's time, which tells a returning entry from a new one.
#[derive(Debug, Clone, Copy)]
pub(super) struct DatedEntry {
    pub id: ItemId,
    pub at_ms: u64,
}

/// How the mended thread is recognised. Variant order is part of the format.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
enum Expected {
    /// Its entries up to this time have this digest.
    Digest { until_ms: u64, digest: ItemId },
    /// The digest is lost too, so a member that has further entries from before this time is taken to have all.
    MoreEntries { before_ms: u64, than: u32 },
    /// The marker itself is damaged.
    Unknown,
}

/// Variant order is part of the format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum Extent {
    History,
    /// Entries after this checkpoint of the outermost graph, which is the latest that is left.
    After(Option<Address>),
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct Loss {
    expected: Expected,
    extent: Extent,
    generation: u32,
    dropped: u32,
}

impl Loss {
    const UNKNOWN: Self =
        Self { expected: Expected::Unknown, extent: Extent::History, generation: u32::MAX, dropped: u32::MAX };

    /// `whole` describes the thread before the damage, if that is known.
    pub fn new(left: &ThreadIndex, whole: Option<Listing>) -> Self {
        let summary = left.summary();
        let now_ms = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as u64;
        let expected = match whole {
            Some(whole) => Expected::Digest { until_ms: whole.updated_ms, digest: whole.summary.digest },
            None => Expected::MoreEntries { before_ms: now_ms, than: summary.entries },
        };
        let Summary { generation, dropped, .. } = whole.map_or(summary, |whole| whole.summary);
        Self { expected, extent: Extent::History, generation, dropped }
    }

    /// The generation of the lost entries, or 0 if that is unknown.
    pub fn generation(&self) -> u32 {
        if matches!(self.expected, Expected::Unknown) { 0 } else { self.generation }
    }

    pub fn extend_to_latest(&mut self, left: &ThreadIndex) {
        self.extent = Extent::After(left.latest(""));
    }

    /// Whether the thread has fallen back to an earlier state, and has not been continued since.
    pub fn affects_latest(&self, index: &ThreadIndex) -> bool {
        self.extent == Extent::After(index.latest(""))
    }

    /// Whether the entries are back, or a deletion or a prune has made them needless.
    pub fn is_mended(&self, index: &ThreadIndex, entries: &[DatedEntry]) -> bool {
        let summary = index.summary();
        if summary.generation > self.generation || (summary.dropped > self.dropped && !self.affects_latest(index)) {
            return true;
        }
        match self.expected {
            Expected::Digest { until_ms, digest } => {
                let mut difference = u128::from_le_bytes(digest.0);
                entries.iter().filter(|entry| entry.at_ms <= until_ms).any(|entry| {
                    difference ^= u128::from_le_bytes(entry.id.0);
                    difference == 0
                })
            }
            Expected::MoreEntries { before_ms, than } => {
                entries.iter().skip(than as usize).any(|entry| entry.at_ms < before_ms)
            }
            Expected::Unknown => false,
        }
    }

    pub fn read(thread_file: &Path) -> io::Result<Option<Self>> {
        let file = match File::open(marker_of(thread_file)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            file => file?,
        };
        Ok(Some(records::header(&file)?.and_then(|payload| records::decode(&payload)).unwrap_or(Self::UNKNOWN)))
    }

    pub fn write(&self, thread_file: &Path) -> io::Result<()> {
        let record = records::encode(Kind::Header, ItemId::default(), &canonical::encode(self));
        Replacement::via(&thread_file.with_extension("tmp"), &marker_of(thread_file))?.with(&record)?.commit().map(drop)
    }
}

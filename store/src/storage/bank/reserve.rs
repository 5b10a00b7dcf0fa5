//! Keeps disk space in reserve, because deleting needs some: a tombstone is a write, and compaction makes a copy.
//!
//! The reserve is an unlinked file. It is freed when the process ends, which also gives the next start room.

use std::{
    fs::File,
    io::{self, Read},
    path::Path,
    sync::atomic::{AtomicBool, AtomicU64, Ordering},
};

use folklore_os::file::free_space;
use parking_lot::{Mutex, MutexGuard};

use super::recover::SEGMENT_BYTES;

const MIB: u64 = 1024 * 1024;
/// The space that opening a database takes beyond its values. sled fills up its last segment.
pub(super) const OPENING_BYTES: u64 = SEGMENT_BYTES as u64 + 2 * MIB;
const MAX_BYTES: u64 = 64 * MIB;
/// The reserve takes at most one part in this many of the free space.
const SHARE: u64 = 3;
/// A disk with this much free space needs no reserve yet.
const AMPLE_BYTES: u64 = 8 * 1024 * MIB;

#[derive(Debug, Default)]
pub(super) struct Reserve {
    is_enabled: AtomicBool,
    /// Locked for the whole of a [`Loan`], and before all other locks of the store.
    file: Mutex<Option<File>>,
    bytes: AtomicU64,
    is_lent: AtomicBool,
}

/// The reserve's space is free while this exists.
pub(super) struct Loan<'a> {
    reserve: &'a Reserve,
    file: MutexGuard<'a, Option<File>>,
    dir: &'a Path,
    lent_bytes: u64,
    free_bytes_before: u64,
}

impl Reserve {
    pub fn enable(&self) {
        self.is_enabled.store(true, Ordering::Relaxed);
    }

    pub fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }

    pub fn is_lent(&self) -> bool {
        self.is_lent.load(Ordering::Relaxed)
    }

    /// Grows the reserve to the size that the disk of `dir` calls for.
    pub fn top_up(&self, dir: &Path) {
        if !self.is_enabled.load(Ordering::Relaxed) {
            return;
        }
        let Some(mut file) = self.file.try_lock() else { return };
        let Ok(free) = free_space(dir) else { return };
        self.grow(&mut file, dir, wanted_bytes(free.saturating_add(self.bytes())));
    }

    /// Frees the reserve if the disk is nearly full. Waits for an earlier loan to end.
    pub fn lend<'a>(&'a self, dir: &'a Path) -> Option<Loan<'a>> {
        let mut file = self.file.lock();
        let free_bytes_before = free_space(dir).ok().filter(|free| *free < MAX_BYTES)?;
        self.is_lent.store(true, Ordering::Relaxed);
        // Some file systems free a closed file's blocks only later.
        if let Some(Err(error)) = file.take().map(|file| file.set_len(0)) {
            tracing::debug!(%error, "cannot truncate the reserve");
        }
        let lent_bytes = self.bytes.swap(0, Ordering::Relaxed);
        Some(Loan { reserve: self, file, dir, lent_bytes, free_bytes_before })
    }

    fn grow(&self, file: &mut Option<File>, dir: &Path, target_bytes: u64) {
        let missing = target_bytes.saturating_sub(self.bytes());
        if missing == 0 {
            return;
        }
        if let Err(error) = append_noise(file, dir, missing) {
            tracing::debug!(%error, "cannot reserve disk space for deletions");
        }
        let size = file.as_ref().and_then(|file| file.metadata().ok()).map_or(0, |metadata| metadata.len());
        self.bytes.store(size, Ordering::Relaxed);
    }
}

impl Drop for Loan<'_> {
    /// Takes back what is left of the loan, and never leaves less free space than there was before.
    fn drop(&mut self) {
        let gained = free_space(self.dir).unwrap_or(0).saturating_sub(self.free_bytes_before);
        self.reserve.grow(&mut self.file, self.dir, self.lent_bytes.min(gained));
        self.reserve.is_lent.store(false, Ordering::Relaxed);
    }
}

/// `available` includes the present reserve. One that could not reopen the database would only waste space.
fn wanted_bytes(available: u64) -> u64 {
    let bytes = (available / SHARE).min(MAX_BYTES);
    if available >= AMPLE_BYTES || bytes < OPENING_BYTES { 0 } else { bytes }
}

/// Zeros would take no space on a file system that compresses.
fn append_noise(file: &mut Option<File>, dir: &Path, bytes: u64) -> io::Result<()> {
    let opened = match file.take() {
        Some(opened) => opened,
        None => tempfile::tempfile_in(dir)?,
    };
    let mut noise = blake3::Hasher::new().finalize_xof().take(bytes);
    io::copy(&mut noise, file.insert(opened)).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_disk_that_is_neither_tiny_nor_ample_gets_a_reserve() {
        let reserved_mib = [8, 48, 1_000, 100_000].map(|available| wanted_bytes(available * MIB) / MIB);
        assert_eq!(reserved_mib, [0, 16, 64, 0]);
    }
}

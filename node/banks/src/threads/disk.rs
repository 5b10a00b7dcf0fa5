//! Keeps room for erasures, and knows whether the disk takes writes.
//!
//! The database's reserve cannot provide this room. It is on the database's volume, which threads need not share. It is
//! also best effort: a tiny disk gets none, and it is freed when the process ends, so that the next start has room. This
//! reserve is a named file that survives a restart on a full disk, and a thread grows only after the reserve has.

use std::{
    fs::{self, File},
    io::{self, ErrorKind, Read, Seek, SeekFrom},
    path::{Path, PathBuf},
};

use folklore_os::{file, private};
use parking_lot::Mutex;

const RESERVE: &str = "reserve.tmp";
const RESERVE_STEP_BYTES: u64 = 1 << 20;
const MAX_RESERVE_BYTES: u64 = 64 << 20;
const PROBE: &str = "probe.tmp";
const PROBE_BYTES: u64 = 64 << 10;

pub(super) fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded)
}

pub(super) fn remedy(error: &io::Error) -> &'static str {
    if is_full(error) {
        "free some space, or delete threads, which works on a full disk"
    } else {
        "check the disk and the permissions"
    }
}

/// A write that has to become possible before the store counts as writable.
struct FailedWrite {
    dir: PathBuf,
    bytes: u64,
}

/// Lock order: `failed`, then `reserved`.
pub(super) struct Disk {
    dir: PathBuf,
    /// The known size of the reserve: a file that gives way when a thread is rewritten on a full disk.
    reserved: Mutex<u64>,
    failed: Mutex<Option<FailedWrite>>,
}

fn reserve_for(file_bytes: u64) -> u64 {
    file_bytes.next_multiple_of(RESERVE_STEP_BYTES).min(MAX_RESERVE_BYTES)
}

impl Disk {
    pub fn new(dir: PathBuf) -> Self {
        Self { dir, reserved: Mutex::new(0), failed: Mutex::new(None) }
    }

    /// Fits the reserve to the largest thread after a start, and has the disk probed.
    pub fn start(&self, largest_bytes: u64) {
        let mut reserved = self.reserved.lock();
        let wanted = reserve_for(largest_bytes).max(*reserved);
        match self.resize_reserve(wanted) {
            Ok(()) => *reserved = wanted,
            Err(error) => tracing::warn!(%error, "cannot reserve the room for pruning threads on a full disk"),
        }
        drop(reserved);
        self.failed.lock().get_or_insert_with(|| FailedWrite { dir: self.dir.clone(), bytes: 0 });
    }

    /// Makes sure that a file of this size can be rewritten later.
    pub fn reserve(&self, file_bytes: u64) -> io::Result<()> {
        let mut reserved = self.reserved.lock();
        let wanted = reserve_for(file_bytes);
        if *reserved < wanted {
            let wanted = wanted.max(self.reserve_bytes());
            self.resize_reserve(wanted)?;
            *reserved = wanted;
        }
        Ok(())
    }

    /// What [`Disk::reserve`] would have to add to the smallest reserve, or to a larger present one.
    pub fn shortfall(&self, file_bytes: u64) -> u64 {
        reserve_for(file_bytes).saturating_sub(self.reserve_bytes().max(RESERVE_STEP_BYTES))
    }

    /// Frees the reserve for the duration of `work`. Appends wait meanwhile, so that they cannot take the room.
    pub fn with_reserve_freed<T>(&self, work: impl FnOnce() -> T) -> T {
        let mut reserved = self.reserved.lock();
        let bytes = self.reserve_bytes();
        // Some file systems reuse blocks only after a sync.
        let freed = self.open_reserve().and_then(|file| file.set_len(0).and_then(|()| file.sync_all()).map(|()| file));
        let result = work();
        if let Err(error) = freed.and_then(|file| fill(&file, bytes)) {
            tracing::warn!(%error, "cannot restore all of the room for pruning threads on a full disk");
        }
        *reserved = self.reserve_bytes();
        result
    }

    fn reserve_bytes(&self) -> u64 {
        fs::metadata(self.dir.join(RESERVE)).map_or(0, |metadata| metadata.len())
    }

    fn open_reserve(&self) -> io::Result<File> {
        if !self.dir.is_dir() {
            private::create_dir(&self.dir)?;
        }
        private::options().write(true).create(true).truncate(false).open(self.dir.join(RESERVE))
    }

    fn resize_reserve(&self, bytes: u64) -> io::Result<()> {
        let file = self.open_reserve()?;
        let present = file.metadata()?.len();
        if present >= bytes {
            return file.set_len(bytes);
        }
        require_room(&self.dir, bytes - present)?;
        fill(&file, bytes - present)
    }

    /// Records that `bytes` could not be written to the file at `path`.
    pub fn note_failure(&self, path: &Path, bytes: u64) {
        let dir = path.ancestors().skip(1).find(|dir| dir.is_dir()).unwrap_or(&self.dir).to_owned();
        *self.failed.lock() = Some(FailedWrite { dir, bytes });
    }

    /// Probes the disk after a failure, because a node that is not ready gets no writes that could prove it well.
    pub fn write_failure(&self) -> Option<String> {
        let mut failed = self.failed.lock();
        let write = failed.as_mut()?;
        // The operator may have made room by removing that directory.
        if !write.dir.is_dir() {
            write.dir.clone_from(&self.dir);
        }
        // No append succeeds without the smallest reserve.
        let Err(error) = self.reserve(1).and_then(|()| probe(write)) else {
            *failed = None;
            return None;
        };
        let cause = if is_full(&error) { "the disk is full".to_owned() } else { error.to_string() };
        Some(format!("threads cannot be saved in {}: {cause}; {}", self.dir.display(), remedy(&error)))
    }
}

fn probe(write: &FailedWrite) -> io::Result<()> {
    require_room(&write.dir, write.bytes + PROBE_BYTES)?;
    let path = write.dir.join(PROBE);
    let file = private::options().write(true).create(true).truncate(true).open(&path)?;
    let written = fill(&file, PROBE_BYTES).and_then(|()| file.sync_data());
    drop(file);
    written.and(fs::remove_file(path))
}

/// Keeps a write that is bound to fail from taking the database's last blocks.
fn require_room(dir: &Path, bytes: u64) -> io::Result<()> {
    match file::free_space(dir) {
        Ok(free) if free < bytes => Err(ErrorKind::StorageFull.into()),
        _ => Ok(()),
    }
}

/// Appends bytes that no file system can compress.
fn fill(mut file: &File, bytes: u64) -> io::Result<()> {
    let mut noise = blake3::Hasher::new().finalize_xof();
    noise.set_position(file.seek(SeekFrom::End(0))?);
    io::copy(&mut noise.take(bytes), &mut file).map(drop)
}

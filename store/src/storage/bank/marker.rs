//! The marker file, which detects that a data directory was restored from a copy.
//!
//! A restored node would reuse sequence numbers. A copy has the same bytes, but not the inode and birth time of the
//! marker and the database file, nor the marker's ctime. This catches `cp -a`, `tar`, `rsync` and overwriting in place.
//! A rollback of the whole disk, such as a VM snapshot, is detected only from the sequence numbers that peers report.
//! Device numbers are ignored because they change across reboots.

use std::{
    fs::{self, File, Metadata},
    io::{self, Write},
    os::unix::fs::MetadataExt,
    path::Path,
    time::UNIX_EPOCH,
};

/// Bytes of an identity.
pub(crate) const IDENTITY_BYTES: usize = 6 * 8;

/// File system identity of the marker and the database file.
pub(crate) type Identity = [u8; IDENTITY_BYTES];

const TEXT: &str = "This file's identity tells Folklore whether this directory was copied. Copying is fine.\n";

/// Durably creates a new marker file, replacing any existing one.
pub(crate) fn renew(marker: &Path) -> io::Result<()> {
    let fresh = marker.with_extension("marker-new");
    let mut file = File::create(&fresh)?;
    file.write_all(TEXT.as_bytes())?;
    file.sync_all()?;
    fs::rename(&fresh, marker)?;
    sync_parent(marker)
}

/// The identity of the marker and the database file, `None` if there is no marker.
pub(crate) fn identity(marker: &Path, database: &Path) -> io::Result<Option<Identity>> {
    let seen = match fs::metadata(marker) {
        Ok(seen) => seen,
        Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(e) => return Err(e),
    };
    let db = fs::metadata(database)?;
    let words = [seen.ino(), birth_ns(&seen), seen.ctime() as u64, seen.ctime_nsec() as u64, db.ino(), birth_ns(&db)];
    let mut out = [0; IDENTITY_BYTES];
    for (slot, word) in out.chunks_exact_mut(8).zip(words) {
        slot.copy_from_slice(&word.to_le_bytes());
    }
    Ok(Some(out))
}

/// Nanoseconds since 1970; 0 where the file system keeps no birth time.
fn birth_ns(meta: &Metadata) -> u64 {
    meta.created()
        .ok()
        .and_then(|t| t.duration_since(UNIX_EPOCH).ok())
        .map_or(0, |d| d.as_secs().wrapping_mul(1_000_000_000).wrapping_add(u64::from(d.subsec_nanos())))
}

/// Syncs the parent directory of `path`, making a creation or rename durable.
pub(crate) fn sync_parent(path: &Path) -> io::Result<()> {
    match path.parent() {
        Some(dir) if dir.as_os_str().is_empty() => File::open(".")?.sync_all(),
        Some(dir) => File::open(dir)?.sync_all(),
        None => Ok(()),
    }
}

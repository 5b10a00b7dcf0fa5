//! The marker file, which detects that a data directory was restored from a copy.
//!
//! A restored node would reuse sequence numbers. A copy has the same bytes, but not the inode and birth time of the
//! marker and the database file, nor the marker's ctime. This catches `cp -a`, `tar`, `rsync` and overwriting in place.
//! A rollback of the whole disk, such as a VM snapshot, is detected only from the sequence numbers that peers report.
//! Device numbers are ignored because they change across reboots.

use std::{
    fs::{self, Metadata},
    io::{self},
    path::Path,
    time::UNIX_EPOCH,
};

use folklore_os::{Replacement, file};

/// Bytes of an identity.
pub(crate) const IDENTITY_BYTES: usize = 6 * 8;

/// File system identity of the marker and the database file.
pub(crate) type Identity = [u8; IDENTITY_BYTES];

const TEXT: &str = "This file's identity tells Folklore whether this directory was copied. Copying is fine.\n";

/// Durably creates a new marker file, replacing any existing one.
pub(crate) fn renew(marker: &Path) -> io::Result<()> {
    Replacement::via(&marker.with_extension("marker-new"), marker)?.with(TEXT.as_bytes())?.commit().map(drop)
}

/// The identity of the marker and the database file, `None` if there is no marker.
pub(crate) fn identity(marker: &Path, database: &Path) -> io::Result<Option<Identity>> {
    let seen = match fs::metadata(marker) {
        Ok(seen) => seen,
        Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(e) => return Err(e),
    };
    let db = fs::metadata(database)?;
    let (id, db_id) = (file::Identity::of(marker)?, file::Identity::of(database)?);
    let words = [id.inode, birth_ns(&seen), id.changed.0 as u64, id.changed.1 as u64, db_id.inode, birth_ns(&db)];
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

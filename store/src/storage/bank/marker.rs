//! The marker file, which detects that a data directory was restored from a copy.
//!
//! A restored node would reuse sequence numbers. A copy has the same bytes, but not the inode and birth time of the
//! marker and the database file, nor the marker's ctime. This catches `cp -a`, `tar`, `rsync` and overwriting in place.
//! A rollback of the whole disk, such as a VM snapshot, is detected only from the sequence numbers that peers report.
//! Device numbers are ignored because they change across reboots.

use std::{io, path::Path};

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
    let seen = match file::Identity::of(marker) {
        Ok(seen) => seen,
        Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(e) => return Err(e),
    };
    let db = file::Identity::of(database)?;
    let words = [seen.inode, seen.birth_ns, seen.changed.0 as u64, seen.changed.1 as u64, db.inode, db.birth_ns];
    let mut out = [0; IDENTITY_BYTES];
    for (slot, word) in out.as_chunks_mut::<8>().0.iter_mut().zip(words) {
        slot.copy_from_slice(&word.to_le_bytes());
    }
    Ok(Some(out))
}

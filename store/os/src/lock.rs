//! Advisory locks between processes. A lock ends when its file is closed or its process ends, and hinders neither
//! readers nor writers.

use std::{fs::File, io, path::Path};

use crate::sys;
pub use crate::sys::{is_log_claimed, try_claim_log, unlock};

/// How a lock is requested.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Request {
    Wait,
    Try,
    TryShared,
}

/// Locks `file`, waiting for any other holder.
pub fn acquire(file: &File) -> io::Result<()> {
    sys::lock(file, Request::Wait).map(drop)
}

/// Locks `file`. Returns false if it has another holder.
pub fn try_acquire(file: &File) -> io::Result<bool> {
    sys::lock(file, Request::Try)
}

/// Whether the file at `path` exists and is locked. The check itself holds it for a moment.
pub fn is_held(path: &Path) -> io::Result<bool> {
    match File::open(path) {
        Ok(file) => Ok(!sys::lock(&file, Request::TryShared)?),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(error),
    }
}

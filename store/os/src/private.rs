//! Files and directories that only their owner can use.
//!
//! Unix has a mode on each file. On Windows a directory gets an access control list, which its files inherit.

use std::{
    fs::{File, OpenOptions},
    io,
    path::Path,
};

use crate::sys;
pub use crate::sys::{create_dir, exposure, is_exposed_key, is_own, restrict};

/// Options that create a private file.
pub fn options() -> OpenOptions {
    let mut options = File::options();
    sys::set_private(&mut options);
    options
}

/// Creates a private directory in `parent`, which is removed when dropped.
pub fn temporary_dir(prefix: &str, parent: &Path) -> io::Result<tempfile::TempDir> {
    let mut builder = tempfile::Builder::new();
    #[cfg(unix)]
    builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(0o700));
    let dir = builder.prefix(prefix).tempdir_in(parent)?;
    #[cfg(windows)]
    restrict(dir.path())?;
    Ok(dir)
}

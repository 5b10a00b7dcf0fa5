//! Syncing, identity, positional I/O and disk space.

use std::{fs::File, io, path::Path};

use crate::sys;
pub use crate::sys::{FileExt, copy_owner, disk_usage, free_space, rename};

/// Whether a directory can be renamed while files in it are open.
pub const RENAMES_BUSY_DIRECTORIES: bool = cfg!(unix);

/// Whether a read-only mapping may reach past the end of its file.
pub const MAPS_PAST_END: bool = cfg!(unix);

/// What the file system knows about a file that a copy of it does not share.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Identity {
    /// The device or volume. It may change across reboots.
    pub device: u64,
    /// The inode or file index.
    pub inode: u64,
    /// The creation time in nanoseconds since 1970, which tells files apart that had the same inode. 0 where it is
    /// not kept, and on Windows, whose file index has a reuse counter instead.
    pub birth_ns: u64,
    /// When the contents or attributes last changed: seconds since 1970, and nanoseconds.
    pub changed: (i64, i64),
}

impl Identity {
    /// The identity of a file or directory. Follows links.
    pub fn of(path: &Path) -> io::Result<Self> {
        sys::identity(path)
    }
}

/// Opens a file for reading and syncing. Windows syncs only through a handle that may write.
pub fn open_to_sync(path: &Path) -> io::Result<File> {
    File::options().read(true).write(cfg!(windows)).open(path)
}

/// Makes a file's contents, or a directory's entries, durable.
pub fn sync(path: &Path) -> io::Result<()> {
    sys::sync(if path.as_os_str().is_empty() { Path::new(".") } else { path })
}

/// Makes the creation, renaming or removal of `path` durable.
pub fn sync_parent(path: &Path) -> io::Result<()> {
    path.parent().map_or(Ok(()), sync)
}

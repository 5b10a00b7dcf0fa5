//! Atomic replacement of a file: readers, and the disk after a crash, have the old contents or the new.

use std::{
    fs::{self, File, OpenOptions},
    io::{self, Write},
    path::{Path, PathBuf},
};

use tempfile::NamedTempFile;

use crate::{file, private};

/// The next contents of a file, written beside it. They are removed if this is dropped.
#[derive(Debug)]
pub struct Replacement {
    staged: NamedTempFile,
    target: PathBuf,
}

impl Replacement {
    /// The start of a staged file's random name. A crash can leave such a file behind.
    pub const PREFIX: &str = ".tmp";

    /// Stages a private file under a random name. Concurrent writers are safe: the last one wins.
    pub fn new(target: &Path) -> io::Result<Self> {
        Self::create(target, tempfile::Builder::new().prefix(Self::PREFIX), private::options())
    }

    /// Stages a file with the usual permissions of a new one, under a random name.
    pub fn shared(target: &Path) -> io::Result<Self> {
        Self::create(target, tempfile::Builder::new().prefix(Self::PREFIX), File::options())
    }

    /// Stages a private file at `staged`, beside `target`, so that crashes leave one file at most. The caller must be
    /// the only writer.
    pub fn via(staged: &Path, target: &Path) -> io::Result<Self> {
        // A leftover may still be mapped, so it must not be truncated.
        fs::remove_file(staged).ok();
        let name = staged.file_name().unwrap_or_default();
        Self::create(target, tempfile::Builder::new().prefix(name).rand_bytes(0), private::options())
    }

    fn create(target: &Path, name: &tempfile::Builder<'_, '_>, mut options: OpenOptions) -> io::Result<Self> {
        options.read(true).write(true).create_new(true);
        let staged = name.make_in(target.parent().unwrap_or(target), |path| options.open(path))?;
        Ok(Self { staged, target: target.to_owned() })
    }

    /// The staged file, open for reading and writing.
    pub fn file(&self) -> &File {
        self.staged.as_file()
    }

    /// Where the file is staged.
    pub fn path(&self) -> &Path {
        self.staged.path()
    }

    /// Appends `bytes`.
    pub fn with(self, bytes: &[u8]) -> io::Result<Self> {
        self.file().write_all(bytes).map(|()| self)
    }

    /// Replaces the target durably.
    pub fn commit(self) -> io::Result<File> {
        self.file().sync_all()?;
        let target = self.target.clone();
        let file = self.commit_unsynced()?;
        file::sync_parent(&target).map(|()| file)
    }

    /// Replaces the target for other processes. After a power cut it may be old, new or empty.
    pub fn commit_unsynced(mut self) -> io::Result<File> {
        file::rename(self.staged.path(), &self.target)?;
        self.staged.disable_cleanup(true);
        Ok(self.staged.into_file())
    }
}

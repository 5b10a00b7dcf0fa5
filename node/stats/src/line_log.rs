//! A file of JSON lines that is appended to, and rewritten when it has grown. An incomplete last line is overwritten.

use std::path::{Path, PathBuf};

use folklore_config::private_files::{self as files, FileError};
use folklore_store::integrity::{
    self,
    notes::{self, Note},
};
use serde::{Serialize, de::DeserializeOwned};

pub struct LineLog {
    pub(crate) path: PathBuf,
    /// The number of complete lines.
    pub lines: usize,
    /// Their length. It is 0 if the file is missing, or if a write has failed.
    bytes: u64,
}

impl LineLog {
    /// Also returns the lines, without the damaged ones. An unreadable file is replaced at the next write.
    pub fn open<T: DeserializeOwned>(path: PathBuf) -> (Self, Vec<T>) {
        let content = files::read(&path);
        if let Err(error) = &content {
            tracing::warn!(%error, "cannot read a log of counts");
            notes::add(&path, Note::Lost);
        }
        let content = content.ok().flatten().unwrap_or_default();
        let mut log = Self { path, lines: 0, bytes: 0 };
        let mut items = Vec::new();
        for line in content.split_inclusive(|byte| *byte == b'\n').filter(|line| line.ends_with(b"\n")) {
            log.lines += 1;
            log.bytes += line.len() as u64;
            items.extend(integrity::decode_line::<T>(&log.path, line));
        }
        (log, items)
    }

    /// Whether the file has all that was written to it. If not, the next write must be [`Self::replace`].
    pub fn is_intact(&self) -> bool {
        self.bytes > 0
    }

    pub fn append(&mut self, items: &[impl Serialize], sync: bool) -> Result<(), FileError> {
        let offset = std::mem::take(&mut self.bytes);
        self.bytes = files::at(&self.path, || files::write_lines(&self.path, offset, items, sync))?;
        self.lines += items.len();
        Ok(())
    }

    /// Replaces the file atomically and durably.
    pub fn replace(&mut self, items: &[impl Serialize]) -> Result<(), FileError> {
        self.replace_with(items, files::replace)
    }

    /// Like [`Self::replace`], but leaves the sync to the caller.
    pub fn replace_unsynced(&mut self, items: &[impl Serialize]) -> Result<(), FileError> {
        self.replace_with(items, |path, lines| {
            files::at(path, || files::stage(path, lines)?.commit_unsynced().map(drop))
        })
    }

    fn replace_with(
        &mut self,
        items: &[impl Serialize],
        write: impl FnOnce(&Path, &[u8]) -> Result<(), FileError>,
    ) -> Result<(), FileError> {
        self.bytes = 0;
        let lines = files::at(&self.path, || files::json_lines(items))?;
        write(&self.path, &lines)?;
        self.lines = items.len();
        self.bytes = lines.len() as u64;
        Ok(())
    }
}

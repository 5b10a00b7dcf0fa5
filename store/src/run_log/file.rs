//! One run's file, and the state that its entries fold into.

use std::{
    fs, io,
    ops::{Deref, DerefMut},
    path::{Path, PathBuf},
    sync::{Arc, atomic::AtomicBool},
};

use folklore_os::file::{self, FileExt};

use super::RunState;
use crate::{
    integrity,
    private_files::{self as files, FileError},
};

pub(super) const OPEN: &str = "open.jsonl";
pub(super) const ENDED: &str = "ended.jsonl";

pub(super) fn path_of(stem: &Path, has_ended: bool) -> PathBuf {
    stem.with_extension(if has_ended { ENDED } else { OPEN })
}

pub(super) fn current_path(stem: &Path) -> PathBuf {
    path_of(stem, path_of(stem, true).exists())
}

/// Retention and the idle timeout go by the file's time, so that stays.
pub(super) fn write_without_activity(
    path: &Path,
    write: impl FnOnce(&fs::File) -> io::Result<()>,
) -> Result<fs::File, FileError> {
    files::at(path, || {
        let file = fs::File::options().write(true).open(path)?;
        let modified = file.metadata()?.modified()?;
        write(&file)?;
        file.set_modified(modified).map(|()| file)
    })
}

/// What has happened to a file under its lock.
#[derive(Default)]
pub(super) struct Changes {
    pub is_written: bool,
    /// Entries were [appended](RunFile::append).
    pub is_active: bool,
}

/// A run's file. It dereferences to the run's state.
pub struct RunFile<S> {
    stem: PathBuf,
    has_ended: bool,
    /// The length of the complete lines.
    bytes: u64,
    first_line_bytes: u64,
    state: S,
    /// Whether the directory was synced since this file got its name.
    is_name_synced: Arc<AtomicBool>,
    changes: Changes,
}

impl<S> RunFile<S> {
    /// Whether the run has a file.
    pub fn exists(&self) -> bool {
        self.bytes > 0
    }

    /// Whether the file's name says that the run has ended.
    pub fn is_ended(&self) -> bool {
        self.has_ended
    }

    /// Not synced. After a crash, the run's next event or its idle timeout sets the state again.
    pub fn set_ended(&mut self, has_ended: bool) -> Result<(), FileError> {
        let old = self.path();
        if std::mem::replace(&mut self.has_ended, has_ended) == has_ended || !self.exists() {
            return Ok(());
        }
        self.changes.is_written = true;
        files::at(&old, || file::rename(&old, &self.path()))
    }

    /// Not synced; see [`RunLog::sync_deletions`](super::RunLog::sync_deletions).
    pub fn delete(&mut self) -> Result<(), FileError> {
        self.changes.is_written = true;
        files::remove(&self.path())?;
        self.bytes = 0;
        Ok(())
    }

    pub(super) fn path(&self) -> PathBuf {
        path_of(&self.stem, self.has_ended)
    }

    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }

    pub(super) fn growth(&self) -> u64 {
        self.bytes.saturating_sub(self.first_line_bytes)
    }

    pub(super) fn is_name_synced(&self) -> Arc<AtomicBool> {
        self.is_name_synced.clone()
    }

    pub(super) fn take_changes(&mut self) -> Changes {
        std::mem::take(&mut self.changes)
    }
}

impl<S: RunState> RunFile<S> {
    pub(super) fn load(stem: PathBuf) -> Result<Self, FileError> {
        let mut file = Self {
            has_ended: path_of(&stem, true).exists(),
            stem,
            bytes: 0,
            first_line_bytes: 0,
            state: S::default(),
            is_name_synced: Arc::default(),
            changes: Changes::default(),
        };
        let path = file.path();
        let content = files::read(&path)?.unwrap_or_default();
        for text in integrity::lines(&content).filter(|text| text.ends_with(b"\n")) {
            file.advance(text, integrity::decode_line(&path, text));
        }
        Ok(file)
    }

    /// Writes the first entry of a run that has no file.
    pub fn create(&mut self, first: S::Entry) -> Result<(), FileError> {
        self.changes.is_active = true;
        self.is_name_synced = Arc::default();
        self.write(vec![first], |run, lines| {
            let path = run.path();
            files::at(&path, || files::stage(&path, lines)?.commit_unsynced().map(drop))
        })
    }

    /// Writes `entries` and applies them. Reopens an ended run, and fails for one that has no file.
    pub fn append(&mut self, entries: Vec<S::Entry>) -> Result<(), FileError> {
        if entries.is_empty() {
            return Ok(());
        }
        self.set_ended(false)?;
        self.append_without_reopening(entries)
    }

    /// Like [`Self::append`], for facts that may arrive after the run's end.
    pub fn append_without_reopening(&mut self, entries: Vec<S::Entry>) -> Result<(), FileError> {
        self.changes.is_active = true;
        self.write(entries, |run, lines| {
            let path = run.path();
            files::at(&path, || fs::File::options().write(true).open(&path)?.write_all_at(lines, run.bytes))
        })
    }

    /// Adds an annotation. The run stays as idle as it was.
    pub fn annotate(&mut self, entry: S::Entry) -> Result<(), FileError> {
        self.write(vec![entry], |run, lines| {
            write_without_activity(&run.path(), |file| file.write_all_at(lines, run.bytes)).map(drop)
        })
    }

    fn write(
        &mut self,
        entries: Vec<S::Entry>,
        write_lines: impl FnOnce(&Self, &[u8]) -> Result<(), FileError>,
    ) -> Result<(), FileError> {
        let lines = files::at(&self.stem, || files::json_lines(&entries))?;
        self.changes.is_written = true;
        write_lines(self, &lines)?;
        for (text, entry) in integrity::lines(&lines).zip(entries) {
            self.advance(text, Some(entry));
        }
        Ok(())
    }

    /// A blank or damaged line has no entry.
    fn advance(&mut self, text: &[u8], entry: Option<S::Entry>) {
        if self.bytes == 0 {
            self.first_line_bytes = text.len() as u64;
        }
        self.bytes += text.len() as u64;
        if let Some(entry) = entry {
            self.state.apply(entry);
        }
    }
}

impl<S> Deref for RunFile<S> {
    type Target = S;

    fn deref(&self) -> &S {
        &self.state
    }
}

impl<S> DerefMut for RunFile<S> {
    fn deref_mut(&mut self) -> &mut S {
        &mut self.state
    }
}

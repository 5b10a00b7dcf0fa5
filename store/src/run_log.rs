//! The run log: one append-only file of typed entries for each run, `ID.open.jsonl` or `ID.ended.jsonl`.
//!
//! A run's state is a fold over its entries, and the caller defines both. The files are outside the bank, from which
//! alone peers are served. Unlike rows of the bank, they free their space as soon as they are deleted.
//!
//! An *annotation* is an entry that is about a run, and no part of its state. It is no sign of activity, and can be
//! erased apart from the run.
//!
//! Writes survive the end of the process at once, and a power cut after [`RunLog::sync`]. No sync runs under a run's
//! lock. A line that a crash or a full disk left incomplete was never acknowledged, and is overwritten.

mod cache;
mod file;
#[cfg(test)]
mod tests;

use std::{
    cmp::Reverse,
    collections::BTreeMap,
    fs,
    io::{self, BufRead, BufReader},
    ops::Range,
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, Ordering},
    time::{Duration, SystemTime},
};

use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};
use serde::{Serialize, de::DeserializeOwned};

pub use self::file::RunFile;
use self::{
    cache::Cache,
    file::{ENDED, OPEN, current_path, path_of, write_without_activity},
};
use crate::private_files::{self as files, FileError};

/// The bytes of an entry in its file, with the line break.
pub type Line = Range<u64>;

/// What a run's entries fold into.
pub trait RunState: Default {
    /// One line of a run's file.
    type Entry: Serialize + DeserializeOwned;

    /// Applies the next entry.
    fn apply(&mut self, entry: Self::Entry);
}

/// What the file system says about a run's file.
#[derive(Debug)]
pub struct FileInfo {
    /// The run's id.
    pub id: String,
    /// Whether the run has ended.
    pub ended: bool,
    /// The file's size.
    pub bytes: u64,
    /// The time since the latest [append](RunFile::append).
    pub idle: Duration,
}

/// The time of each run's latest append, by its id.
type Index = BTreeMap<String, SystemTime>;

/// The runs of one directory, with a bounded cache of their states.
pub struct RunLog<S> {
    dir: PathBuf,
    /// Whether the directory's own name is known to be durable.
    is_dir_durable: AtomicBool,
    cache: Cache<S>,
    /// Read from the directory at its first use. No other lock is taken while this one is held.
    index: Mutex<Option<Index>>,
}

impl<S: RunState> RunLog<S> {
    /// Reads nothing, and creates `dir` only with the first run.
    pub fn new(dir: PathBuf) -> Self {
        Self { dir, is_dir_durable: AtomicBool::new(false), cache: Cache::default(), index: Mutex::default() }
    }

    /// Runs `work` with exclusive access to a run's file, which may not exist yet.
    pub fn with<T, E: From<FileError>>(
        &self,
        id: &str,
        work: impl FnOnce(&mut RunFile<S>) -> Result<T, E>,
    ) -> Result<T, E> {
        let slot = self.cache.slot(id);
        let mut cached = slot.file.lock();
        // After an error or a panic the file stays out of the cache, and is read from disk again.
        let mut file = cached.take().map_or_else(|| RunFile::load(self.dir.join(id)), Ok)?;
        let result = work(&mut file);
        let changes = file.take_changes();
        if changes.is_written {
            slot.version.fetch_add(1, Ordering::Relaxed);
        }
        self.update_index(id, file.exists(), changes.is_active);
        let result = result?;
        if file.exists() && !file.is_ended() {
            *cached = Some(file);
        }
        Ok(result)
    }

    /// A listing may miss a file that is being renamed, so every use of a file notes its id.
    fn update_index(&self, id: &str, exists: bool, is_active: bool) {
        let mut index = self.index.lock();
        let Some(index) = index.as_mut() else { return };
        match index.get_mut(id) {
            _ if !exists => drop(index.remove(id)),
            Some(appended) if is_active => *appended = SystemTime::now(),
            Some(_) => {}
            None => drop(index.insert(id.to_owned(), SystemTime::now())),
        }
    }

    fn index(&self) -> Result<MappedMutexGuard<'_, Index>, FileError> {
        let mut index = self.index.lock();
        if index.is_none() {
            let now = SystemTime::now();
            *index = Some(self.files(|_, _| true)?.into_iter().map(|file| (file.id, now - file.idle)).collect());
        }
        Ok(MutexGuard::map(index, Option::get_or_insert_default))
    }

    /// Whether the id of any run starts with `prefix`.
    pub fn has_prefix(&self, prefix: &str) -> Result<bool, FileError> {
        Ok(self.index()?.range(prefix.to_owned()..).next().is_some_and(|(id, _)| id.starts_with(prefix)))
    }

    /// The wanted ids, each with the time of its run's latest append, the latest first. It reads no file.
    pub fn latest_first(&self, is_wanted: impl Fn(&str) -> bool) -> Result<Vec<(String, SystemTime)>, FileError> {
        let index = self.index()?;
        let mut runs = Vec::from_iter(index.iter().filter(|(id, _)| is_wanted(id)).map(|(id, at)| (id.clone(), *at)));
        drop(index);
        runs.sort_by_key(|(_, appended)| Reverse(*appended));
        Ok(runs)
    }

    /// Runs `work` under a second lock of the run, for work that is too slow to hold up its appends.
    pub fn exclusively<T>(&self, id: &str, work: impl FnOnce() -> T) -> T {
        let slot = self.cache.slot(id);
        let _alone = slot.background.lock();
        work()
    }

    /// Makes all that was written to a run's file durable.
    pub fn sync(&self, id: &str) -> Result<(), FileError> {
        let slot = self.cache.slot(id);
        let cached = slot.file.lock();
        let is_name_synced = cached.as_ref().map(RunFile::is_name_synced).unwrap_or_default();
        let path = cached.as_ref().map_or_else(|| current_path(&self.dir.join(id)), RunFile::path);
        let file = files::at(&path, || files::optional(fs::File::options().write(true).open(&path)))?;
        drop(cached);
        let Some(file) = file else { return Ok(()) };
        files::at(&path, || {
            file.sync_data()?;
            if !is_name_synced.load(Ordering::Acquire) {
                self.sync_name(&path)?;
                is_name_synced.store(true, Ordering::Release);
            }
            Ok(())
        })
    }

    fn sync_name(&self, path: &Path) -> io::Result<()> {
        if self.is_dir_durable.load(Ordering::Acquire) {
            return folklore_os::file::sync(&self.dir);
        }
        files::sync_parents(path)?;
        self.is_dir_durable.store(true, Ordering::Release);
        Ok(())
    }

    /// Makes the [deletions](RunFile::delete) so far durable.
    pub fn sync_deletions(&self) -> Result<(), FileError> {
        files::at(&self.dir, || files::optional(folklore_os::file::sync(&self.dir)).map(drop))
    }

    /// The bytes that follow the first entry of an open run. Zero if its state is not cached.
    pub fn growth(&self, id: &str) -> u64 {
        self.cache.slot(id).file.lock().as_ref().map_or(0, RunFile::growth)
    }

    /// Durably overwrites the annotations that `select` finds in a run's file with spaces. That needs no disk space, and
    /// moves no other entry. A file without any other entry is deleted.
    pub fn erase(&self, id: &str, select: impl FnOnce(&Path, &[u8]) -> Vec<Line>) -> Result<(), FileError> {
        let slot = self.cache.slot(id);
        let mut cached = slot.file.lock();
        let path = current_path(&self.dir.join(id));
        let content = files::read(&path)?.unwrap_or_default();
        let lines = select(&path, &content);
        if lines.is_empty() {
            return Ok(());
        }
        slot.version.fetch_add(1, Ordering::Relaxed);
        if files::lines_at(&content).all(|(line, text)| lines.contains(&line) || text.trim_ascii().is_empty()) {
            *cached = None;
            files::remove(&path)?;
            self.update_index(id, false, false);
            drop(cached);
            return self.sync_deletions();
        }
        let file = write_without_activity(&path, |file| files::write_blank_lines(file, &lines))?;
        drop(cached);
        files::at(&path, || file.sync_data())
    }

    /// Replaces an open run's file by what `encode` makes of its state and its lines. That holds acknowledged entries,
    /// so it is synced before it takes their place. Does nothing if the run is written to meanwhile.
    pub fn compact(&self, id: &str, encode: impl FnOnce(&S, &[u8]) -> io::Result<Vec<u8>>) -> Result<(), FileError> {
        let slot = self.cache.slot(id);
        let cached = slot.file.lock();
        let Some(file) = cached.as_ref() else { return Ok(()) };
        let path = file.path();
        let lines = files::at(&path, || encode(file, &fs::read(&path)?))?;
        let version = slot.version.load(Ordering::Relaxed);
        drop(cached);

        let staged = files::at(&path, || files::stage(&path, &lines))?;
        files::at(&path, || staged.file().sync_all())?;
        let mut cached = slot.file.lock();
        if slot.version.load(Ordering::Relaxed) == version {
            // The next use reads the new file.
            *cached = None;
            files::at(&path, || staged.commit_unsynced())?;
        }
        Ok(())
    }

    /// A run's path and its unparsed lines, which are none if it has no file.
    pub fn content(&self, id: &str) -> Result<(PathBuf, Vec<u8>), FileError> {
        self.with_path(id, |path| Ok((path.to_owned(), files::read(path)?.unwrap_or_default())))
    }

    /// Passes a run's path and its first line to `read`, unless it has no file. The run is locked meanwhile.
    pub fn with_first_line(&self, id: &str, read: impl FnOnce(&Path, &[u8])) -> Result<(), FileError> {
        self.with_path(id, |path| {
            let Some(file) = files::at(path, || files::optional(fs::File::open(path)))? else { return Ok(()) };
            let mut line = Vec::new();
            files::at(path, || BufReader::new(file).read_until(b'\n', &mut line))?;
            read(path, &line);
            Ok(())
        })
    }

    /// The lock keeps the file from being renamed or deleted meanwhile.
    fn with_path<T>(&self, id: &str, work: impl FnOnce(&Path) -> T) -> T {
        let slot = self.cache.slot(id);
        let _unchanged = slot.file.lock();
        work(&current_path(&self.dir.join(id)))
    }

    /// The id of each run, and whether it has ended. It reads only the directory.
    pub fn states(&self) -> Result<Vec<(String, bool)>, FileError> {
        let state_of = |name: &String| {
            let (id, state) = name.split_once('.').filter(|(_, state)| [OPEN, ENDED].contains(state))?;
            Some((id.to_owned(), state == ENDED))
        };
        Ok(files::list(&self.dir)?.iter().filter_map(state_of).collect())
    }

    /// `None` if the run has been deleted, ended or reopened since it was listed.
    pub fn file(&self, id: &str, ended: bool) -> Option<FileInfo> {
        let file = fs::metadata(path_of(&self.dir.join(id), ended)).ok()?;
        Some(FileInfo { id: id.to_owned(), ended, bytes: file.len(), idle: files::age(&file) })
    }

    /// `is_wanted` gets a run's id, and whether it has ended.
    pub fn files(&self, is_wanted: impl Fn(&str, bool) -> bool) -> Result<Vec<FileInfo>, FileError> {
        let wanted = self.states()?.into_iter().filter(|(id, ended)| is_wanted(id, *ended));
        Ok(wanted.filter_map(|(id, ended)| self.file(&id, ended)).collect())
    }
}

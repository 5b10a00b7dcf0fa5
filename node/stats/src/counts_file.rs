//! A JSON file of counts that is kept in memory and saved in the background.
//!
//! Later conversations restore whatever such a file loses, so no reply waits for it.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, Ordering},
};

use folklore_config::private_files::{self as files, FileError};
use folklore_store::integrity::{
    self,
    notes::{self, Note},
};
use parking_lot::Mutex;
use serde::{Serialize, de::DeserializeOwned};

pub struct CountsFile<T> {
    /// `None` for counts that are never saved.
    path: Option<PathBuf>,
    counts: Mutex<T>,
    unsaved: AtomicBool,
    /// Orders writes of the file.
    saving: Mutex<()>,
}

impl<T: Clone + Default + Serialize + DeserializeOwned> CountsFile<T> {
    /// An unreadable file restarts the counts from zero.
    pub fn open(path: PathBuf) -> Self {
        let counts = read_counts::<T>(&path);
        let unsaved = AtomicBool::new(counts.is_none());
        Self { path: Some(path), counts: Mutex::new(counts.unwrap_or_default()), unsaved, saving: Mutex::default() }
    }

    pub fn in_memory(counts: T) -> Self {
        Self { path: None, counts: Mutex::new(counts), unsaved: AtomicBool::new(false), saving: Mutex::default() }
    }

    pub fn read<R>(&self, read: impl FnOnce(&T) -> R) -> R {
        read(&self.counts.lock())
    }

    pub fn update<R>(&self, change: impl FnOnce(&mut T) -> R) -> R {
        let mut counts = self.counts.lock();
        self.unsaved.store(true, Ordering::SeqCst);
        change(&mut counts)
    }

    /// Writes the counts if they have changed.
    pub fn save(&self) -> Result<(), FileError> {
        let Some(path) = &self.path else { return Ok(()) };
        let _saving = self.saving.lock();
        if !self.unsaved.swap(false, Ordering::SeqCst) {
            return Ok(());
        }
        let counts = self.counts.lock().clone();
        files::replace_json(path, &counts).inspect_err(|_| self.unsaved.store(true, Ordering::SeqCst))
    }
}

/// `None` if the file is damaged. `doctor` then reports the loss, and the caller must replace the file.
pub(crate) fn read_counts<T: Default + DeserializeOwned>(path: &Path) -> Option<T> {
    let counts = files::at(path, || match files::optional(fs::read(path))? {
        Some(bytes) => Ok(integrity::decode::<T>(path, &bytes)?),
        None => Ok(T::default()),
    });
    if let Err(error) = &counts {
        tracing::warn!(%error, "cannot read a file of counts; they restart from zero");
        notes::add(path, Note::Lost);
    }
    counts.ok()
}

/// 32 bits of the hash of `text`, in hex. It stands for a text in a file that must hold none.
pub fn short_hash(text: &str) -> String {
    blake3::hash(text.as_bytes()).to_hex()[..8].to_owned()
}

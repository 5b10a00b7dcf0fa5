//! A JSON file of counts that is kept in memory and saved in the background.
//!
//! Later conversations restore whatever such a file loses, so no reply waits for it.

use std::{
    fs,
    path::PathBuf,
    sync::atomic::{AtomicBool, Ordering},
};

use parking_lot::Mutex;
use serde::{Serialize, de::DeserializeOwned};

use crate::config::private_files::{self as files, FileError};

pub(crate) struct CountsFile<T> {
    path: PathBuf,
    counts: Mutex<T>,
    unsaved: AtomicBool,
    /// Orders writes of the file.
    saving: Mutex<()>,
}

impl<T: Clone + Default + Serialize + DeserializeOwned> CountsFile<T> {
    /// An unreadable file restarts the counts from zero.
    pub fn open(path: PathBuf) -> Self {
        let read = || match files::optional(fs::read(&path))? {
            Some(bytes) => Ok(serde_json::from_slice(&bytes)?),
            None => Ok(T::default()),
        };
        let counts = files::at(&path, read).unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot read a file of counts; they restart from zero");
            T::default()
        });
        Self { path, counts: Mutex::new(counts), unsaved: AtomicBool::new(false), saving: Mutex::default() }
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
        let _saving = self.saving.lock();
        if !self.unsaved.swap(false, Ordering::SeqCst) {
            return Ok(());
        }
        let counts = self.counts.lock().clone();
        let bytes = files::at(&self.path, || Ok(serde_json::to_vec(&counts)?))?;
        files::replace(&self.path, &bytes).inspect_err(|_| self.unsaved.store(true, Ordering::SeqCst))
    }
}

/// 32 bits of the hash of `text`, in hex. It stands for a text in a file that must hold none.
pub(crate) fn short_hash(text: &str) -> String {
    blake3::hash(text.as_bytes()).to_hex()[..8].to_owned()
}

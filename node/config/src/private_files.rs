//! The store's helpers for private files, and the names that several parts of a home share.

use std::path::PathBuf;

use folklore_protocol::LessonId;
pub use folklore_store::private_files::*;

/// The directory in a home that holds all state of the hooks.
pub const HOOKS_DIR: &str = "hooks";
/// The file in a home that receives a background daemon's output.
pub const DAEMON_LOG: &str = "daemon.log";

/// A durable set of lesson ids: a directory with an empty file for each.
#[derive(Clone)]
pub struct LessonSet(pub PathBuf);

impl LessonSet {
    pub fn insert(&self, id: &LessonId) -> Result<(), FileError> {
        replace(&self.path(id), &[])
    }

    /// Returns whether the id was present.
    pub fn remove(&self, id: &LessonId) -> Result<bool, FileError> {
        let path = self.path(id);
        Ok(remove(&path)? && at(&path, || sync_parents(&path).map(|()| true))?)
    }

    /// Like [`Self::insert`], but a power cut may undo it.
    pub fn insert_unsynced(&self, id: &LessonId) -> Result<(), FileError> {
        let path = self.path(id);
        at(&path, || stage(&path, &[])?.commit_unsynced().map(drop))
    }

    /// Like [`Self::remove`], but a power cut may undo it.
    pub fn remove_unsynced(&self, id: &LessonId) -> Result<bool, FileError> {
        remove(&self.path(id))
    }

    pub fn contains(&self, id: &LessonId) -> bool {
        self.path(id).exists()
    }

    pub fn ids(&self) -> Result<Vec<LessonId>, FileError> {
        Ok(list(&self.0)?.iter().filter_map(|name| name.parse().ok()).collect())
    }

    fn path(&self, id: &LessonId) -> PathBuf {
        self.0.join(id.to_string())
    }
}

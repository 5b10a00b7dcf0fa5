//! The queue's files. Each gateway has a directory `ID` with a file for each message, and locks `ID.lock` while it runs.
//! The length of that file counts the messages that wait only in memory, because it can be set on a full disk.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use folklore_config::private_files::{self as files, FileError};
use folklore_os::{file, private};
use folklore_store::integrity;
use parking_lot::Mutex;

use super::{Waiting, message::QueuedMessage};

pub(super) struct Disk {
    root: PathBuf,
    dir: PathBuf,
    id: u64,
    next_number: AtomicU64,
    lock: File,
    unsaved: Mutex<u64>,
}

/// While this exists, a successor would count a message as lost.
pub(super) struct Unsaved(Arc<Disk>);

impl Drop for Unsaved {
    fn drop(&mut self) {
        self.0.count_unsaved(-1);
    }
}

impl Disk {
    pub fn open(root: PathBuf, id: u64) -> Result<Self, FileError> {
        let dir = root.join(id.to_string());
        let lock = files::at(&root, || {
            // The file gets its name once it is locked, so that no other gateway takes this one for stopped.
            let unnamed = dir.with_extension("new");
            files::stage(&unnamed, &[])?.commit_unsynced()?;
            let lock = File::options().write(true).open(&unnamed)?;
            lock.lock()?;
            file::rename(&unnamed, &dir.with_extension("lock"))?;
            private::create_dir(&dir)?;
            Ok(lock)
        })?;
        Ok(Self { root, dir, id, next_number: AtomicU64::new(0), lock, unsaved: Mutex::new(0) })
    }

    pub fn note_unsaved(self: Arc<Self>) -> Unsaved {
        self.count_unsaved(1);
        Unsaved(self)
    }

    /// Tells a successor of any unsaved messages, whatever is dropped as the process ends.
    pub fn abandon_unsaved(&self) {
        let has_unsaved = *self.unsaved.lock() > 0;
        if has_unsaved {
            self.count_unsaved(1);
        }
    }

    fn count_unsaved(&self, change: i64) {
        let mut count = self.unsaved.lock();
        *count = count.saturating_add_signed(change);
        if let Err(error) = self.lock.set_len(*count) {
            tracing::debug!(%error, "cannot note that messages wait in memory");
        }
    }

    fn next_path(&self) -> PathBuf {
        self.dir.join(format!("{:020}.json", self.next_number.fetch_add(1, Ordering::Relaxed)))
    }

    pub fn write(&self, entry: &QueuedMessage) -> Result<PathBuf, FileError> {
        let path = self.next_path();
        files::replace_json(&path, entry)?;
        Ok(path)
    }

    /// The ids of the home's other gateways, running or not.
    pub fn others(&self) -> Result<Vec<u64>, FileError> {
        let names = files::list(&self.root)?;
        let ids = names.iter().filter_map(|name| name.strip_suffix(".lock")?.parse::<u64>().ok());
        Ok(ids.filter(|id| *id != self.id).collect())
    }

    /// Takes over another gateway's messages, oldest first, and passes `None` for a damaged or unsaved one. Returns
    /// false if that gateway is running.
    pub fn adopt(&self, id: u64, mut take: impl FnMut(Option<Waiting>)) -> Result<bool, FileError> {
        let dir = self.root.join(id.to_string());
        let lock_path = dir.with_extension("lock");
        let lock = files::at(&lock_path, || files::optional(File::options().write(true).open(&lock_path)))?;
        let Some(lock) = lock else { return Ok(false) };
        if lock.try_lock().is_err() || !lock_path.exists() {
            return Ok(false);
        }
        if files::at(&lock_path, || lock.metadata())?.len() > 0 {
            take(None);
        }
        for name in files::list(&dir)? {
            let old = dir.join(name);
            let Ok(entry) = integrity::decode(&old, &files::at(&old, || fs::read(&old))?) else {
                tracing::warn!(path = ?old, "dropping a damaged message");
                files::remove(&old)?;
                take(None);
                continue;
            };
            let path = self.next_path();
            files::at(&old, || file::rename(&old, &path))?;
            take(Some(Waiting { entry, file: Some(path), _unsaved: None }));
        }
        files::at(&self.dir, || file::sync(&self.dir))?;
        files::at(&dir, || delete(&dir))?;
        Ok(true)
    }

    /// Leaves nothing for a successor.
    pub fn delete(&self) -> Result<(), FileError> {
        files::at(&self.dir, || delete(&self.dir))
    }
}

fn delete(dir: &Path) -> io::Result<()> {
    files::optional(fs::remove_dir_all(dir))?;
    files::optional(fs::remove_file(dir.with_extension("lock"))).map(drop)
}

/// Deletes a delivered message. If that fails, a successor only repeats it.
pub(super) fn remove(path: &Path) {
    if let Err(error) = files::remove(path) {
        tracing::warn!(%error, "cannot delete a delivered message");
    }
}

//! The threads on this node: one append-only file each, a catalogue of all, and a cache of the indexes in use.
//!
//! They are kept apart from the database, so that erasing a thread's bytes costs no compaction of anything else.

mod cache;
mod catalogue;
mod disk;
pub(crate) mod health;
mod inventory;
pub(crate) mod log;
mod loss;
mod records;
pub(crate) mod replica;
pub(crate) mod scan;

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Instant,
};

use folklore_protocol::{
    AuthorId, BankId, canonical,
    thread::{Summary, ThreadKey},
};
use parking_lot::{Condvar, Mutex, MutexGuard};
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;

use self::{
    cache::Cache,
    catalogue::{Catalogue, Fault},
    disk::Disk,
};
pub(crate) use self::{
    catalogue::{Listing, Totals},
    log::{LogError, ThreadLog},
};

/// The directory in a home.
pub(crate) const DIR: &str = "threads";
/// Keys share this many locks.
const LOCKS: usize = 1024;

/// The shared threads of a bank, or those that stay on this node. The same key may occur in both.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Space {
    pub bank: BankId,
    pub is_shared: bool,
}

impl Space {
    pub fn shared(bank: BankId) -> Self {
        Self { bank, is_shared: true }
    }

    pub fn local(bank: BankId) -> Self {
        Self { bank, is_shared: false }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct ThreadId {
    space: Space,
    key: ThreadKey,
}

impl ThreadId {
    /// The name is a hash, because keys may differ only in case.
    fn path_in(&self, dir: &Path) -> PathBuf {
        let hash = blake3::hash(&canonical::encode(self)).to_hex();
        dir.join(&hash[..2]).join(&hash[2..32])
    }
}

/// Lock order: a key's lock, then `cache` or `catalogue`.
pub struct ThreadStore {
    dir: PathBuf,
    me: AuthorId,
    disk: Arc<Disk>,
    locks: Vec<Mutex<()>>,
    cache: Mutex<Cache>,
    catalogue: Mutex<Catalogue>,
    /// Signals each change of the catalogue.
    catalogue_changed: Condvar,
    /// Tells the engine to call [`ThreadStore::take_changes`].
    pub(crate) has_changes: Notify,
}

/// Exclusive access to the threads with one key.
pub struct Locked<'a> {
    store: &'a ThreadStore,
    key: &'a ThreadKey,
    _guard: MutexGuard<'a, ()>,
}

impl ThreadStore {
    /// Threads can be read and written at once. The catalogue fills in the background.
    pub fn open(home: &Path, me: AuthorId) -> Arc<Self> {
        let dir = home.join(DIR);
        let expected =
            inventory::take(&dir).inspect_err(|error| tracing::warn!(%error, "cannot read the threads' inventory"));
        let store = Arc::new(Self {
            disk: Arc::new(Disk::new(dir.clone())),
            dir,
            me,
            locks: (0..LOCKS).map(|_| Mutex::new(())).collect(),
            cache: Mutex::default(),
            catalogue: Mutex::new(Catalogue::expecting(expected.unwrap_or_default())),
            catalogue_changed: Condvar::new(),
            has_changes: Notify::new(),
        });
        scan::start(&store);
        store
    }

    pub fn lock<'a>(&'a self, key: &'a ThreadKey) -> Locked<'a> {
        let hash = blake3::hash(key.as_str().as_bytes());
        let number = u16::from_le_bytes([hash.as_bytes()[0], hash.as_bytes()[1]]);
        Locked { store: self, key, _guard: self.locks[usize::from(number) % LOCKS].lock() }
    }

    /// Whether the catalogue has every stored thread.
    pub(crate) fn is_scanned(&self) -> bool {
        self.catalogue.lock().is_scanned
    }

    /// Waits until the catalogue has every stored thread.
    fn scanned(&self) -> MutexGuard<'_, Catalogue> {
        let mut catalogue = self.catalogue.lock();
        self.catalogue_changed.wait_while(&mut catalogue, |catalogue| !catalogue.is_scanned);
        catalogue
    }

    /// Up to `limit` threads with content that sort before `before`, most recently written first.
    pub fn newest(&self, space: Space, before: Option<&(u64, ThreadKey)>, limit: usize) -> Vec<(ThreadKey, Listing)> {
        self.scanned().newest(space, before, limit)
    }

    /// The threads with content that were last written before this time, oldest first.
    pub fn written_before(&self, space: Space, time_ms: u64) -> Vec<ThreadKey> {
        self.scanned().written_before(space, time_ms)
    }

    /// The shared threads of a bank to which this node has added nothing.
    pub fn copies(&self, bank: BankId) -> Vec<ThreadKey> {
        let catalogue = self.scanned();
        let copies = catalogue.all(Space::shared(bank)).filter(|(_, listing)| !listing.has_own_entry);
        copies.map(|(key, _)| key.clone()).collect()
    }

    /// The files whose threads are unknown, or cannot be read.
    pub fn unreadable_files(&self) -> Vec<PathBuf> {
        let catalogue = self.scanned();
        let unreadable = catalogue.faults.iter().filter(|(_, fault)| matches!(fault, Fault::Unreadable(_)));
        unreadable.map(|(path, _)| path.clone()).filter(|path| path.exists()).collect()
    }

    /// Incomplete until [`ThreadStore::is_scanned`].
    pub fn totals(&self, space: Space) -> Totals {
        self.catalogue.lock().totals(space)
    }

    /// Lets the next start notice files that are truncated or missing. Threads may still grow afterwards.
    pub fn save_inventory(&self) -> io::Result<()> {
        let mut catalogue = self.catalogue.lock();
        let threads = catalogue.inventory();
        if threads.is_empty() {
            return Ok(());
        }
        catalogue.is_inventory_saved = true;
        inventory::write(&self.dir, &threads)
    }

    pub(crate) fn summaries(&self, bank: BankId) -> Vec<(ThreadKey, Summary)> {
        let catalogue = self.catalogue.lock();
        catalogue.all(Space::shared(bank)).map(|(key, listing)| (key.clone(), listing.summary)).collect()
    }

    /// The present state of the shared threads that have changed since the last call.
    pub(crate) fn take_changes(&self) -> Vec<(BankId, Vec<(ThreadKey, Summary)>)> {
        self.catalogue.lock().take_changes()
    }

    /// Waits until a thread's file has another size than `bytes`. Returns false at the deadline.
    pub fn wait_for_change(&self, space: Space, key: &ThreadKey, bytes: u64, deadline: Instant) -> bool {
        let is_unchanged = |catalogue: &mut Catalogue| catalogue.get(space, key).map_or(0, |it| it.bytes) == bytes;
        !self.catalogue_changed.wait_while_until(&mut self.catalogue.lock(), is_unchanged, deadline).timed_out()
    }

    fn load(&self, id: &ThreadId) -> Result<ThreadLog, LogError> {
        let known = self.catalogue.lock().known(id);
        ThreadLog::empty(id.path_in(&self.dir), id.clone(), self.me, Arc::clone(&self.disk)).load(known)
    }

    fn note_health(&self, id: &ThreadId, log: &ThreadLog) {
        let mut catalogue = self.catalogue.lock();
        if log.loss().is_some() {
            catalogue.faults.insert(log.path().to_owned(), Fault::Loss(id.clone()));
        } else {
            catalogue.faults.remove(log.path());
        }
    }

    fn note(&self, id: &ThreadId, listing: Listing) {
        let mut catalogue = self.catalogue.lock();
        if catalogue.set(id, listing) {
            // The next start must not miss a file that was removed on purpose.
            if listing.bytes == 0
                && catalogue.is_inventory_saved
                && let Err(error) = inventory::discard(&self.dir)
            {
                tracing::warn!(%error, "cannot remove the threads' outdated inventory");
            }
            drop(catalogue);
            self.catalogue_changed.notify_all();
            if id.space.is_shared {
                self.has_changes.notify_one();
            }
        }
    }
}

impl Locked<'_> {
    /// Calls `work` with the thread's log, which is empty if the thread is unknown.
    pub fn with<T, E: From<LogError>>(
        &self,
        space: Space,
        work: impl FnOnce(&mut ThreadLog) -> Result<T, E>,
    ) -> Result<T, E> {
        let store = self.store;
        let id = ThreadId { space, key: self.key.clone() };
        let cached = store.cache.lock().take(&id);
        let mut log = match cached {
            Some(log) => log,
            None => store.load(&id)?,
        };
        log.review_loss();
        let result = work(&mut log);
        if log.is_stale() {
            // Loading repairs the file. If that fails too, the next use reports it.
            drop(log);
            let Ok(reloaded) = store.load(&id) else { return result };
            log = reloaded;
        }
        store.note_health(&id, &log);
        store.note(&id, log.listing());
        if !log.index().is_empty() || log.loss().is_some() {
            log.close();
            store.cache.lock().put(id, log);
        }
        result
    }
}

#[cfg(test)]
mod tests;

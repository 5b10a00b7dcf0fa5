//! Online compaction. sled reclaims little space from overwritten values, so the database would grow without bound.
//!
//! All values are copied to a new database while the old one serves reads and writes. Small packs are merged, and
//! concurrent changes are logged and copied again. The copy is reopened, scanned and checked against the count file.
//! Writers then pause while the last changes are copied and synced, and two renames install the copy. A crash before
//! the first rename leaves the old database, and one after it the new (see [`crate::storage::bank::recover`]).

use std::{
    collections::BTreeSet,
    fmt, fs, io,
    path::{Path, PathBuf},
    sync::atomic::Ordering,
    thread,
    time::Duration,
};

use folklore_os::file::{self, sync_parent};
use parking_lot::MutexGuard;

use super::{
    SETTING_MARKER, SETTING_REWRITE_OWED, Store,
    group_commit::{Database, Disk, Log},
    maintenance::Upkeep,
    marker,
    reserve::OPENING_BYTES,
    scan::Scan,
    sled_support::{panic_text, release_scanned, sled_text},
    summary::Summary,
};
use crate::storage::{bank::recover, compression::expand, error::WriteError, frame};

/// Ratio of database file size to live data above which compaction is due. sled's normal ratio is 1.5 to 2.5.
const WASTEFUL_TIMES: u64 = 3;
/// The database file must also have grown by half since the last compaction, or another would reclaim little.
const GROWN_TIMES_HALF: u64 = 3;
/// Disk space that compaction leaves free for other writes. It includes the reserve.
const SPARE_ROOM_BYTES: u64 = 64 * 1024 * 1024;
/// Bytes that go into the fresh database at once.
const BATCH_BYTES: usize = 1024 * 1024;
/// Most changes to copy with writers paused. Larger backlogs are copied concurrently first.
const LAST_CHANGES: usize = 200;
/// Catch-up rounds before giving up because writers outpace the copy.
const MAX_ROUNDS: usize = 50;
/// The step that fails if the source is damaged.
const READING: &str = "read the database";
/// Retries for the new database's lock, which sled releases shortly after closing.
const LOCK_RETRIES: u32 = 100;
const LOCK_RETRY: Duration = Duration::from_millis(20);

#[cfg(test)]
thread_local! {
    /// Fault injection: how many steps of [`put_in_place`] succeed on this thread.
    pub(super) static NAMING: std::cell::Cell<usize> = const { std::cell::Cell::new(usize::MAX) };
    /// Whether compaction switches databases as it does on Windows.
    pub(super) static CLOSES: std::cell::Cell<bool> = const { std::cell::Cell::new(false) };
    /// Runs once, between the verification of the copy and the switch.
    pub(super) static BEFORE_SWITCH: std::cell::Cell<Option<fn(&Store)>> = const { std::cell::Cell::new(None) };
}

/// The result of a compaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rewritten {
    /// Size of the database file before compaction, in bytes.
    pub before: u64,
    /// Size of the database file after compaction, in bytes.
    pub after: u64,
}

impl fmt::Display for Rewritten {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} MB before, {} MB after", self.before / 1_000_000, self.after / 1_000_000)
    }
}

/// Why compaction failed. The store keeps using the old database.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RewriteError {
    /// An error from the file system or sled.
    #[error("could not {doing}: {detail}; check the disk; compaction will be retried")]
    Failed {
        /// The attempted operation, as a verb phrase.
        doing: &'static str,
        /// The underlying error.
        detail: String,
    },
    /// The copy's contents differ from the store's.
    #[error("the compacted copy has {found} of {wanted} values: run `folklore doctor --verify` to find the damage")]
    Differs {
        /// Values in the copy.
        found: u64,
        /// Values counted.
        wanted: u64,
    },
    /// Packs were changed, or writers were faster than the copy.
    #[error("too many concurrent writes; compaction will be retried")]
    Overtaken,
    /// The bank is closing.
    #[error("the bank is closing")]
    Closing,
    /// The bank takes no writes.
    #[error(transparent)]
    Write(#[from] WriteError),
}

fn failed(doing: &'static str, error: impl ToString) -> RewriteError {
    RewriteError::Failed { doing, detail: error.to_string() }
}

/// Guard that stops change tracking when compaction ends.
pub(super) struct Noting<'a>(pub &'a Store);

impl Drop for Noting<'_> {
    fn drop(&mut self) {
        *self.0.0.disk.log() = None;
        self.0.0.upkeep().rewriting = false;
    }
}

impl Store {
    /// Whether compaction is due.
    pub(super) fn wasteful(&self) -> bool {
        let file = self.0.disk.file_bytes();
        let live = self.0.disk.live.load(Ordering::Relaxed);
        let last = self.0.last_rewrite_bytes.load(Ordering::Relaxed);
        file >= self.0.options.rewrite_above_bytes
            && file > live.saturating_mul(WASTEFUL_TIMES)
            && file > last.saturating_mul(GROWN_TIMES_HALF) / 2
    }

    /// Compacts the database now, concurrently with reads and writes.
    ///
    /// # Errors
    ///
    /// The store keeps using the old database, except after [`WriteError::Stopped`].
    pub fn rewrite(&self) -> Result<Rewritten, RewriteError> {
        let one = self.0.compacting.lock();
        self.compact_locked(&one)
    }

    /// Like [`Store::rewrite`], for callers that hold the compaction lock.
    pub(super) fn compact_locked(&self, _one: &MutexGuard<'_, ()>) -> Result<Rewritten, RewriteError> {
        self.writable()?;
        // Read before copying: text forgotten during compaction may remain in the copy.
        let owed = self.rewrite_owed();
        self.0.upkeep().rewriting = true;
        let noting = Noting(self);
        let before = self.0.disk.file_bytes();
        let done = self.rewrite_into_fresh();
        drop(noting);
        let paths = &self.0.disk.paths;
        if let Err(RewriteError::Differs { .. } | RewriteError::Failed { doing: READING, .. }) = &done {
            self.0.disk.doubt(());
        }
        if done.is_err() {
            // If the database was moved aside, keep the copy for recovery to install.
            if paths.bank.exists() {
                fs::remove_dir_all(&paths.rebuild).ok();
            }
            fs::remove_file(summary_beside(paths)).ok();
        }
        let done = done.map(|()| Rewritten { before, after: self.0.disk.file_bytes() });
        if let (Ok(_), Some(owed)) = (&done, owed) {
            self.paid(SETTING_REWRITE_OWED, owed);
        }
        let upkeep: &mut Upkeep = &mut self.0.upkeep();
        match &done {
            Ok(rewritten) => {
                self.0.last_rewrite_bytes.store(rewritten.after, Ordering::Relaxed);
                upkeep.rewrites += 1;
                upkeep.rewrite_failed = None;
            }
            Err(error) => upkeep.rewrite_failed = Some(error.to_string()),
        }
        done
    }

    fn rewrite_into_fresh(&self) -> Result<(), RewriteError> {
        let (disk, paths) = (&self.0.disk, &self.0.disk.paths);
        // Safe to remove: while the store is writable, neither is the live database.
        for left in [&paths.rebuild, &paths.old] {
            if left.exists() {
                fs::remove_dir_all(left).map_err(|e| failed("remove an earlier copy", e))?;
            }
        }
        // Check free space first: the copy must not fill the disk.
        let room = recover::room(paths).map_err(|e| failed("check the free disk space", e))?;
        let reserve = &self.0.reserve;
        let spare = if reserve.is_lent() { 0 } else { SPARE_ROOM_BYTES.saturating_sub(reserve.bytes()) };
        let needed =
            disk.live.load(Ordering::Relaxed).saturating_mul(WASTEFUL_TIMES).saturating_add(spare.max(OPENING_BYTES));
        if room < needed {
            let detail = format!("{} MB are free and {} MB needed", room / 1_000_000, needed / 1_000_000);
            return Err(RewriteError::Failed { doing: "find room for the copy", detail });
        }
        // Packs from this number on are tracked as changes and copied unmerged.
        let mark = {
            let _pause = self.0.queue.pause();
            *disk.log() = Some(Log::default());
            self.0.queue.durable()
        };
        let mut fresh = Fresh::open(&paths.rebuild)?;
        self.copy_all(&mut fresh, mark)?;
        let mut rounds = 0;
        let wanted = loop {
            let pause = self.0.queue.pause();
            let (log, tally) = (disk.log().replace(Log::default()).unwrap_or_default(), disk.tally());
            rounds += 1;
            // Copy the last changes with writers paused, or a value replaced between counting and copying would be
            // missed.
            let last = (log.keys.len() <= LAST_CHANGES).then_some(pause);
            self.copy_changed(&mut fresh, log.keys, mark)?;
            if last.is_some() {
                break tally;
            }
            if rounds == MAX_ROUNDS {
                return Err(RewriteError::Overtaken);
            }
        };
        // Reopen to verify what the next open will see, and to make sled write a snapshot.
        let fresh = fresh.reopen()?;
        let summary = Summary::create(&summary_beside(paths)).map_err(|e| failed("write the summary", e))?;
        let mut scan = fresh.base.with(|db| Scan::check(db, summary)).map_err(|e| failed("read the copy", e))?;
        if !scan.damaged.is_empty() || !scan.tally.same_values(&wanted) {
            return Err(RewriteError::Differs { found: scan.tally.items, wanted: wanted.items });
        }
        self.know_both_files(&fresh.path.join("db"))?;
        #[cfg(test)]
        if let Some(interfere) = BEFORE_SWITCH.take() {
            interfere(self);
        }
        self.switch(fresh, mark, &mut scan)?;
        // Remove the old directory only after a successful switch: otherwise it may be the live database.
        fs::remove_dir_all(&paths.old).ok();
        self.know_both_files(&paths.database)
    }

    /// Records both the current file and `other` in the marker setting, so the next open does not suspect a restore.
    fn know_both_files(&self, other: &Path) -> Result<(), RewriteError> {
        let paths = &self.0.disk.paths;
        let look = |file: &Path| marker::identity(&paths.marker, file).map_err(|e| failed("read the marker file", e));
        let (Some(now), Some(then)) = (look(&paths.database)?, look(other)?) else { return Ok(()) };
        let known = if now == then { now.to_vec() } else { [now, then].concat() };
        Ok(self.group(|_, plan| plan.setting(SETTING_MARKER, &known))?)
    }

    /// Copies all values, merging packs below `mark` and skipping later ones.
    fn copy_all(&self, fresh: &mut Fresh, mark: u64) -> Result<(), RewriteError> {
        let db = self.0.disk.handle().ok_or(RewriteError::Closing)?;
        let mut packer = self.packer();
        for entry in db.iter() {
            let (key, value) = entry.map_err(|e| failed(READING, sled_text(&e)))?;
            match frame::pack_first(&key) {
                None => fresh.insert(&key, value[..].into())?,
                Some(first) if first >= mark => {}
                Some(_) => {
                    release_scanned(&db, &key, &value).map_err(|e| failed(READING, sled_text(&e)))?;
                    for piece in frame::unpack(&expand(&value)) {
                        // The value count check detects a skipped frame.
                        let Ok(frame) = piece else { continue };
                        if let Some((first, pack)) = packer.push(&frame) {
                            fresh.insert(&frame::pack_key(first), pack)?;
                        }
                    }
                }
            }
            if self.0.closing.load(Ordering::Relaxed) {
                return Err(RewriteError::Closing);
            }
        }
        if let Some((first, pack)) = packer.take() {
            fresh.insert(&frame::pack_key(first), pack)?;
        }
        fresh.write()
    }

    /// Copies the values of these keys as they are now.
    fn copy_changed(&self, fresh: &mut Fresh, keys: BTreeSet<Vec<u8>>, mark: u64) -> Result<(), RewriteError> {
        let db = self.0.disk.handle().ok_or(RewriteError::Closing)?;
        for key in keys {
            if frame::pack_first(&key).is_some_and(|first| first < mark) {
                // The changed pack's frames have already been merged into other packs.
                return Err(RewriteError::Overtaken);
            }
            match db.get(&key).map_err(|e| failed(READING, sled_text(&e)))? {
                Some(value) => fresh.insert(&key, value[..].into())?,
                None => fresh.batch.remove(key),
            }
        }
        fresh.write()
    }

    /// Replaces the database with the copy. Writers block throughout, readers only during the renames.
    fn switch(&self, mut fresh: Fresh, mark: u64, scan: &mut Scan) -> Result<(), RewriteError> {
        let (disk, paths) = (&self.0.disk, &self.0.disk.paths);
        let _order = self.order();
        // A queued erasure rewrites a pack of the old database. In the copy, that key may hold other frames too.
        self.settle_queue()?;
        let _pause = self.0.queue.pause();
        self.writable()?;
        let log = disk.log().take().unwrap_or_default();
        self.copy_changed(&mut fresh, log.keys, mark)?;
        let mut tally = scan.tally;
        tally.merge(&log.tally);
        let wanted = disk.tally();
        if !tally.same_values(&wanted) {
            return Err(RewriteError::Differs { found: tally.items, wanted: wanted.items });
        }
        fresh.sync()?;
        let mut summary = scan.summary.take();
        if let Some(summary) = &mut summary {
            log.facts.iter().for_each(|fact| summary.add(fact));
        }

        let closes = must_close_to_rename();
        let _alone = closes.then(|| disk.in_use.try_write().ok_or(RewriteError::Overtaken)).transpose()?;
        let mut index = self.index_mut();
        let mut base = disk.base.write();
        let since_reopened = fresh.since_reopened;
        let installed = if closes {
            drop((base.take(), fresh));
            let renamed = file::rename(&paths.bank, &paths.old).and_then(|()| put_in_place(paths));
            renamed.and_then(|()| Fresh::open(&paths.bank).map_err(io::Error::other))
        } else {
            file::rename(&paths.bank, &paths.old).map_err(|e| failed("move the database aside", e))?;
            put_in_place(paths).map(|()| fresh)
        };
        let installed = installed.map_err(|error| {
            // Both databases have all acknowledged writes, but the next open may find either. Stop writes until the
            // maintenance thread has reopened the store.
            let reason = format!("could not install the compacted database: {error}");
            disk.doubtful.store(true, Ordering::Relaxed);
            self.0.queue.stop(reason.clone());
            WriteError::Stopped(reason)
        })?;
        let old = base.replace(installed.base);
        index.packs.retain(|first| *first >= mark);
        let mut packs = std::mem::take(&mut scan.pack_firsts);
        packs.retain(|first| *first < mark);
        packs.append(&mut index.packs);
        index.packs = packs;
        disk.live.store(scan.bytes.saturating_add(since_reopened), Ordering::Relaxed);
        *disk.summary() = summary;
        drop((base, index));
        if let Err(error) = file::rename(&summary_beside(paths), &paths.summary) {
            tracing::warn!(%error, "cannot install the summary file; the next start scans the whole database");
        }
        // sled may take its time to close.
        drop(old);
        Ok(())
    }
}

/// Whether both databases are closed for the switch, because their directories cannot be renamed otherwise.
fn must_close_to_rename() -> bool {
    #[cfg(test)]
    if CLOSES.get() {
        return true;
    }
    !file::RENAMES_BUSY_DIRECTORIES
}

/// Durably renames the copy to the database's path. The old database must already have been moved aside.
fn put_in_place(paths: &recover::Paths) -> io::Result<()> {
    #[cfg(test)]
    if NAMING.get() == 0 {
        return Err(io::Error::other("no name is given"));
    }
    file::rename(&paths.rebuild, &paths.bank)?;
    #[cfg(test)]
    if NAMING.get() == 1 {
        return Err(io::Error::other("no name is synced"));
    }
    sync_parent(&paths.bank)
}

fn summary_beside(paths: &recover::Paths) -> PathBuf {
    paths.summary.with_extension("summary-new")
}

/// The database being written.
pub(super) struct Fresh {
    path: PathBuf,
    base: Database,
    pub batch: sled::Batch,
    bytes: usize,
    since_reopened: u64,
}

impl Fresh {
    pub fn open(path: &Path) -> Result<Self, RewriteError> {
        let mut tries = 0;
        let db = loop {
            let opened = std::panic::catch_unwind(|| recover::open_sled(path));
            match opened {
                Ok(Ok(db)) => break db,
                Ok(Err(error)) if recover::is_lock_error(&error) && tries < LOCK_RETRIES => {
                    tries += 1;
                    thread::sleep(LOCK_RETRY);
                }
                Ok(Err(error)) => return Err(failed("open the copy", sled_text(&error))),
                Err(panic) => return Err(failed("open the copy", panic_text(panic.as_ref()))),
            }
        };
        let file = file::open_to_sync(&path.join("db")).map_err(|e| failed("open the copy", e))?;
        let base = Database { db, file };
        Ok(Self { path: path.to_owned(), base, batch: sled::Batch::default(), bytes: 0, since_reopened: 0 })
    }

    fn reopen(self) -> Result<Self, RewriteError> {
        let path = self.path.clone();
        drop(self);
        Self::open(&path)
    }

    pub fn insert(&mut self, key: &[u8], value: sled::IVec) -> Result<(), RewriteError> {
        self.bytes += value.len();
        self.since_reopened += value.len() as u64;
        self.batch.insert(key, value);
        if self.bytes >= BATCH_BYTES { self.write() } else { Ok(()) }
    }

    pub fn write(&mut self) -> Result<(), RewriteError> {
        self.bytes = 0;
        self.base.write(std::mem::take(&mut self.batch)).map_err(|e| failed("write the copy", e))
    }

    /// Makes the whole directory durable, sled's files that it does not sync itself included.
    pub fn sync(&self) -> Result<(), RewriteError> {
        let sync = || -> io::Result<()> {
            for entry in fs::read_dir(&self.path)? {
                file::sync(&entry?.path())?;
            }
            file::sync(&self.path)?;
            sync_parent(&self.path)
        };
        sync().map_err(|e| failed("sync the copy", e))
    }
}

impl Disk {
    pub(super) fn log(&self) -> MutexGuard<'_, Option<Log>> {
        self.log.lock()
    }
}

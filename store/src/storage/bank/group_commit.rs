//! Group commit: writers queue their groups, and one of them writes and syncs the whole queue.

use std::{
    collections::{BTreeSet, VecDeque},
    fs::File,
    ops::Deref,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::atomic::{AtomicBool, AtomicU64, Ordering},
};

use parking_lot::{Condvar, Mutex, MutexGuard, RwLock, RwLockReadGuard};

use super::{
    count::{Count, CountFile, ValueCount},
    facts::Fact,
    scan::WALKED_VALUES,
    signal::Signal,
    sled_support::{SLED_PAGE_VALUES, SLED_QUEUE_PLACES, guarded, io_text},
    summary::{FileFingerprint, Summary},
};
use crate::storage::{
    bank::recover::{self, Paths},
    error::{ReadError, WriteError},
    frame::Tree,
};

/// Size limit of a commit round, exceeded only by a single larger group. sled logs about three times as much, which is
/// under one segment, and does not reuse a freed segment within the next. Relocated data is therefore durable before
/// its old location is overwritten.
const ROUND_BYTES: usize = 2 * 1024 * 1024;

/// Extra lookups per written value. The write itself counts as two accesses.
const ASKED_AFTER_WRITING: usize = SLED_QUEUE_PLACES.div_ceil(SLED_PAGE_VALUES) - 2;

/// An atomic set of writes.
#[derive(Debug, Default)]
pub(super) struct Group {
    /// Keys with new values; `None` removes the key.
    pub changes: Vec<(Vec<u8>, Option<sled::IVec>)>,
    /// New values, for the count.
    pub items: Vec<(Tree, u64, [u8; 32])>,
    /// Bytes of replaced or removed values.
    pub freed: u64,
    /// Facts applied to the index.
    pub facts: Vec<Fact>,
    /// The arrival number after the last one in the group.
    pub next_arrival: u64,
    /// One above the highest local sequence number in the group; 0 if there is none.
    pub seq_bound: u64,
}

impl Group {
    fn bytes(&self) -> usize {
        self.changes.iter().map(|(k, v)| k.len() + v.as_ref().map_or(0, |v| v.len())).sum()
    }
}

/// Changes committed during a compaction.
#[derive(Debug, Default)]
pub(super) struct Log {
    pub keys: BTreeSet<Vec<u8>>,
    pub tally: ValueCount,
    pub facts: Vec<Fact>,
}

/// An open database.
#[derive(Debug)]
pub(super) struct Database {
    pub db: sled::Db,
    /// A handle of our own on sled's file, for a real sync.
    pub file: File,
}

/// The files that a group must reach.
#[derive(Debug)]
pub(super) struct Disk {
    /// `None` while the database is being replaced. Must not be locked recursively.
    pub base: RwLock<Option<Database>>,
    /// Read-locked by each [`Handle`]: sled cannot reopen the database file while one exists.
    pub in_use: RwLock<()>,
    pub count: Mutex<(CountFile, Count)>,
    pub summary: Mutex<Option<Summary>>,
    pub syncs: AtomicU64,
    pub paths: Paths,
    /// An I/O error left the on-disk state uncertain, so the next open must do a full scan.
    pub doubtful: AtomicBool,
    /// Bytes of all values.
    pub live: AtomicU64,
    /// Changes committed during a compaction.
    pub log: Mutex<Option<Log>>,
}

/// A database handle that blocks neither writes nor compaction.
pub(super) struct Handle<'a> {
    // Fields are in the required drop order.
    db: sled::Db,
    _in_use: RwLockReadGuard<'a, ()>,
}

impl Deref for Handle<'_> {
    type Target = sled::Db;

    fn deref(&self) -> &sled::Db {
        &self.db
    }
}

/// Why there is no database at the moment.
pub(super) const BETWEEN: &str = "the database is being reopened";

impl Database {
    /// Runs `f` on sled. A panic of sled is an error like any other.
    pub fn with<T>(&self, f: impl FnOnce(&sled::Db) -> Result<T, sled::Error>) -> Result<T, String> {
        guarded(|| f(&self.db))
    }

    /// Repeats a lookup to trigger sled's page eviction; see [`SLED_QUEUE_PLACES`].
    pub fn ask_again(&self, key: &[u8], times: usize) -> Result<(), String> {
        self.with(|db| (0..times).try_for_each(|_| db.contains_key(key).map(drop)))
    }

    /// Writes a batch and returns once it is durable.
    pub fn write(&self, batch: sled::Batch) -> Result<(), String> {
        self.with(|db| {
            db.apply_batch(batch)?;
            db.flush()
        })?;
        self.file.sync_data().map_err(|e| format!("sync of the database file: {}", io_text(&e)))
    }
}

impl Disk {
    /// Writes the groups as one batch and returns once it is durable.
    ///
    /// sled's flush calls `sync_file_range` on Linux, which neither empties the disk's cache nor writes the database
    /// file's length and extents, so a sync of ours follows.
    fn commit(&self, groups: &[Group]) -> Result<(), String> {
        let mut batch = sled::Batch::default();
        for (key, value) in groups.iter().flat_map(|g| &g.changes) {
            match value {
                Some(value) => batch.insert(key.as_slice(), value),
                None => batch.remove(key.as_slice()),
            }
        }
        let guard = self.base.read();
        let base = guard.as_ref().ok_or(BETWEEN)?;
        base.write(batch)?;
        // The batch is already durable, so a failed lookup does not fail the commit.
        let mut written = groups.iter().flat_map(|g| &g.changes).filter(|(_, value)| value.is_some());
        let asked = written.try_for_each(|(key, _)| base.ask_again(key, ASKED_AFTER_WRITING));
        if let Err(error) = asked {
            tracing::warn!(error, "cannot read back a value that was just written");
        }
        drop(guard);
        self.note(groups);
        self.syncs.fetch_add(1, Ordering::Relaxed);
        self.write_count(groups);
        Ok(())
    }

    /// As [`Database::ask_again`].
    pub fn ask_again(&self, key: &[u8], times: usize) -> Result<(), ReadError> {
        let guard = self.base.read();
        let base = guard.as_ref().ok_or_else(|| ReadError::Database(BETWEEN.into()))?;
        base.ask_again(key, times).map_err(ReadError::Database)
    }

    /// Runs `f` on sled. A panic of sled is an error like any other.
    pub fn with<T>(&self, f: impl FnOnce(&sled::Db) -> Result<T, sled::Error>) -> Result<T, ReadError> {
        let guard = self.base.read();
        let base = guard.as_ref().ok_or_else(|| ReadError::Database(BETWEEN.into()))?;
        base.with(f).map_err(|error| ReadError::Database(self.doubt(error)))
    }

    /// Passes on a failed read's error. The next open then scans everything, and so repairs values that it would skip.
    pub fn doubt<E>(&self, error: E) -> E {
        self.doubtful.store(true, Ordering::Relaxed);
        error
    }

    /// Updates the live byte count and records changes for a running compaction.
    fn note(&self, groups: &[Group]) {
        for group in groups {
            let put: usize = group.changes.iter().filter_map(|(_, value)| Some(value.as_ref()?.len())).sum();
            let live = self.live.load(Ordering::Relaxed).saturating_add(put as u64).saturating_sub(group.freed);
            self.live.store(live, Ordering::Relaxed);
        }
        if let Some(log) = &mut *self.log() {
            for group in groups {
                log.keys.extend(group.changes.iter().map(|(key, _)| key.clone()));
                group.items.iter().for_each(|(tree, arrival, identity)| log.tally.add(*tree, *arrival, identity));
                log.facts.extend(group.facts.iter().cloned());
            }
        }
    }

    /// A handle for long reads that does not block compaction.
    pub fn handle(&self) -> Option<Handle<'_>> {
        let _in_use = self.in_use.read();
        let db = self.base.read().as_ref().map(|base| base.db.clone())?;
        Some(Handle { db, _in_use })
    }

    /// Bytes of the database file.
    pub fn file_bytes(&self) -> u64 {
        std::fs::metadata(&self.paths.database).map_or(0, |meta| meta.len())
    }

    fn write_count(&self, groups: &[Group]) {
        let mut guard = self.count();
        let (file, count) = &mut *guard;
        for group in groups {
            for (tree, arrival, identity) in &group.items {
                count.tally.add(*tree, *arrival, identity);
            }
            count.tally.next_arrival = group.next_arrival.max(count.tally.next_arrival);
            count.seq_bound = group.seq_bound.max(count.seq_bound);
        }
        // The group is durable already. A count that stays behind raises no false alarm, so this is no failure.
        if let Err(error) = file.write(*count, false) {
            tracing::warn!(%error, "cannot write the count file; later data loss might go undetected");
        }
        if let Some(summary) = &mut *self.summary() {
            groups.iter().flat_map(|group| &group.facts).for_each(|fact| summary.add(fact));
        }
    }

    pub fn count(&self) -> MutexGuard<'_, (CountFile, Count)> {
        self.count.lock()
    }

    pub fn summary(&self) -> MutexGuard<'_, Option<Summary>> {
        self.summary.lock()
    }

    pub fn tally(&self) -> ValueCount {
        self.count().1.tally
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        let tally = {
            let (file, count) = &mut *self.count();
            if let Err(error) = file.sync() {
                tracing::warn!(%error, "cannot sync the count file at shutdown");
            }
            count.tally
        };
        let base = self.base.write().take();
        // sled may panic on a disk error. Acknowledged writes are already durable.
        let closed = catch_unwind(AssertUnwindSafe(|| drop(base)));
        let summary = self.summary().take();
        if let (Ok(()), Some(summary), false) = (closed, summary, self.doubtful.load(Ordering::Relaxed)) {
            let has_no_log = recover::keep_log_short(&self.paths, tally.next_arrival > WALKED_VALUES);
            let live = has_no_log.then(|| self.live.load(Ordering::Relaxed));
            let done = FileFingerprint::at(&self.paths.database).and_then(|look| summary.close(&tally, look, live));
            if let Err(error) = done {
                tracing::warn!(%error, "cannot finish the summary file; the next start scans the whole database");
            }
        }
    }
}

#[derive(Debug)]
pub(super) struct Queue {
    state: Mutex<State>,
    wake: Condvar,
    /// Values with lower arrival numbers are durable and visible.
    durable: AtomicU64,
    pub maintenance: Signal,
}

#[derive(Debug, Default)]
struct State {
    waiting: VecDeque<Group>,
    /// Groups ever queued, and how many of them are durable.
    queued: u64,
    done: u64,
    /// A commit or pause is in progress.
    busy: bool,
    failed: Option<String>,
    /// Number of failures after which writes resumed.
    failures: u64,
}

/// A place in the queue, for waiting until a group and all earlier ones are durable.
#[derive(Debug, Clone, Copy)]
pub(super) struct QueuePosition {
    /// The number of groups queued up to here.
    queued: u64,
    /// The number of failures before the position was taken.
    failures: u64,
}

impl Queue {
    pub fn new(durable: u64) -> Self {
        Self {
            state: Mutex::default(),
            wake: Condvar::new(),
            durable: AtomicU64::new(durable),
            maintenance: Signal::default(),
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    pub fn durable(&self) -> u64 {
        self.durable.load(Ordering::Acquire)
    }

    /// Whether writes are still taken.
    pub fn check(&self) -> Result<(), WriteError> {
        match &self.lock().failed {
            Some(reason) => Err(WriteError::Stopped(reason.clone())),
            None => Ok(()),
        }
    }

    /// Queues a group. The caller must hold the lock that allocates arrival numbers.
    pub fn push(&self, group: Group) -> QueuePosition {
        let mut state = self.lock();
        state.waiting.push_back(group);
        state.queued += 1;
        QueuePosition { queued: state.queued, failures: state.failures }
    }

    /// The position after everything queued so far.
    pub fn tail(&self) -> QueuePosition {
        let state = self.lock();
        QueuePosition { queued: state.queued, failures: state.failures }
    }

    /// Waits until the group and all earlier ones are durable, committing them if no other thread is.
    pub fn wait(&self, position: QueuePosition, disk: &Disk) -> Result<(), WriteError> {
        let mut state = self.lock();
        loop {
            if state.failures > position.failures {
                // A commit failed and writes resumed before this thread woke.
                return Err(WriteError::Stopped("writes were interrupted".into()));
            }
            if state.done >= position.queued {
                return Ok(());
            }
            if let Some(reason) = &state.failed {
                return Err(WriteError::Stopped(reason.clone()));
            }
            if state.busy {
                self.wake.wait(&mut state);
                continue;
            }
            state.busy = true;
            let groups = state.next_round();
            drop(state);
            let result = disk.commit(&groups);
            state = self.lock();
            state.busy = false;
            match result {
                Ok(()) => {
                    state.done += groups.len() as u64;
                    if let Some(last) = groups.last() {
                        self.durable.fetch_max(last.next_arrival, Ordering::Release);
                    }
                }
                Err(reason) => {
                    tracing::error!(%reason, "a write failed; the bank is read-only until the disk recovers");
                    disk.doubtful.store(true, Ordering::Relaxed);
                    state.failed = Some(reason);
                }
            }
            self.wake.notify_all();
            self.maintenance.raise();
        }
    }
}

/// A guard that blocks commits. Groups may still be queued.
#[derive(Debug)]
pub(super) struct Pause<'a>(&'a Queue);

impl Drop for Pause<'_> {
    fn drop(&mut self) {
        self.0.lock().busy = false;
        self.0.wake.notify_all();
    }
}

impl Queue {
    /// Waits for the current commit and blocks further ones.
    pub fn pause(&self) -> Pause<'_> {
        let mut state = self.lock();
        while state.busy {
            self.wake.wait(&mut state);
        }
        state.busy = true;
        Pause(self)
    }

    /// Refuses further writes, as after a failed commit.
    pub fn stop(&self, reason: String) {
        self.lock().failed = Some(reason);
        self.wake.notify_all();
        self.maintenance.raise();
    }

    /// Resumes writes after a failure. Queued groups fail. Values below `durable` become visible.
    pub fn resume(&self, durable: u64) {
        let mut state = self.lock();
        state.waiting.clear();
        state.failures += 1;
        state.done = state.queued;
        state.failed = None;
        self.durable.store(durable, Ordering::Release);
    }
}

impl State {
    fn next_round(&mut self) -> Vec<Group> {
        let mut groups = Vec::new();
        let mut bytes = 0;
        while let Some(group) = self.waiting.front() {
            bytes += group.bytes();
            if !groups.is_empty() && bytes > ROUND_BYTES {
                break;
            }
            groups.extend(self.waiting.pop_front());
        }
        groups
    }
}

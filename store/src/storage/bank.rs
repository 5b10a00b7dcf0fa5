//! The durable store, built on sled.
//!
//! All data is in one sled tree. A key is a letter for the kind of value and an *arrival number*, the store's log
//! sequence number. The records, lessons and runs of one write form a *group*, which is one atomic sled batch. Values
//! are checksummed ([`crate::storage::frame`]), and a write is acknowledged only after sled's flush and an fsync.
//!
//! All calls block; use `spawn_blocking` from async code.

mod checkpoints;
mod compaction;
mod count;
mod dump;
mod erase_runs;
mod facts;
mod forget;
mod group_commit;
mod id_map;
mod incoming;
mod index;
mod index_loading;
mod lost;
mod maintenance;
mod marker;
mod missing;
mod read;
pub mod recover;
mod remote_runs;
mod reserve;
pub(crate) mod run_logs;
mod scan;
mod signal;
mod sled_support;
pub(crate) mod summary;
mod verify;
mod write;

use std::{
    collections::BTreeMap,
    path::Path,
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};

use folklore_os::file::{open_to_sync, sync_parent};
use folklore_protocol::{
    AuthorId, BankId, BankSalt, Claim, Lesson, MAX_BANK_NAME_BYTES, PUBLIC_SALT, Record, RecordId,
};
use parking_lot::{Mutex, MutexGuard, RwLock, RwLockReadGuard, RwLockWriteGuard};

pub use self::{
    compaction::{RewriteError, Rewritten},
    erase_runs::FinishedRun,
    forget::{Forgotten, MAX_FORGOTTEN},
    incoming::{Refused, check},
    lost::Lost,
    maintenance::Upkeep,
    missing::Refilled,
    read::{MAX_UNREADABLE, ReadWatch},
    scan::Damaged,
    verify::{VerifyProgress, VerifyReport, verify_files},
};
use self::{
    count::{Count, CountFile},
    group_commit::{Database, Disk, Queue},
    index::Index,
    maintenance::MaintenanceThread,
    recover::{DirLock, Paths},
};
pub(crate) use self::{
    count::{CountFileState, ValueCount},
    missing::Missing,
    read::ContentDigest,
    scan::Scan,
    sled_support::{panic_text, sled_text},
    summary::{FileFingerprint, LoadedSummary, Summary},
};
use crate::storage::{
    error::{OpenError, open_io},
    packer::Packer,
    runs::{RunRow, RunStored},
};

/// Maximum size of a setting's value. Kept small because sled is slow to reclaim overwritten data.
pub const MAX_SETTING_BYTES: usize = 64 * 1024;
/// Settings under this prefix belong to the bank itself.
const SETTING_PREFIX: &str = "bank:";
const SETTING_OWN: &str = "bank:own-authors";
const SETTING_SEQ_FLOOR: &str = "bank:seq-floor";
const SETTING_MARKER: &str = "bank:marker";
/// Followed by a lesson id. Not empty if the lesson's tombstone is revocable.
const SETTING_REVOCABLE: &str = "bank:revocable/";
/// Set while text that was forgotten is still in the database file.
const SETTING_REWRITE_OWED: &str = "bank:rewrite-owed";
/// Set while data derived from forgotten text may remain in the catalogue's files.
const SETTING_TRACES_OWED: &str = "bank:traces-owed";
/// Ids of remote run copies that the user dropped, oldest first.
const SETTING_DROPPED_COPIES: &str = "bank:dropped-copies";
/// Default minimum file size for compaction. Smaller files are only a few sled segments.
const REWRITE_ABOVE_BYTES: u64 = 128 * 1024 * 1024;
/// Room for an owner, a name and their lengths.
const MAX_BANK_VALUE_BYTES: usize = MAX_BANK_NAME_BYTES + 64;
/// Minimum sequence number jump after a restore: more than any node writes between two backups. A random offset of up
/// to the same size separates two restores of one backup. A sequence number has room for 2^22 restores.
const RESTORE_GAP: u64 = 1 << 40;

/// A data directory's bank. Cheap to clone; all clones are the same bank. Closed when the last one is dropped.
#[derive(Debug, Clone)]
pub struct Store(Arc<Inner>, Option<Arc<MaintenanceThread>>);

/// Lock order:
///
/// 1. `compacting`, `order`, the turn to write ([`Queue::pause`], or being the one that commits), the disk's `in_use`;
/// 2. `wanted`, `index`;
/// 3. of the disk: `base`, `log`, `count`, `summary`.
///
/// One exception: the holder of `order` may wait for a commit while read-locking `index`, because write-locking `index`
/// also requires `order`. `upkeep` and the queue's internal mutex are locked briefly, and no other lock is acquired
/// meanwhile except the maintenance signal's, which is the last of all.
#[derive(Debug)]
struct Inner {
    // Fields are in drop order: sled, then the directory lock, then `open`.
    disk: Disk,
    queue: Queue,
    index: RwLock<Index>,
    order: Mutex<()>,
    session: AtomicU64,
    /// Serializes compactions.
    compacting: Mutex<()>,
    /// Set when the last clone is dropped, to cancel long operations.
    closing: AtomicBool,
    /// Whether new packs are [compressed](Store::compress_packs).
    compresses: AtomicBool,
    reserve: reserve::Reserve,
    upkeep: Mutex<Upkeep>,
    unreadable: read::Unreadable,
    wanted: missing::LossTracker,
    options: OpenOptions,
    last_rewrite_bytes: AtomicU64,
    _lock: DirLock,
    /// Dropped after the directory lock is released; see [`BankWatch`].
    open: Arc<()>,
}

/// A weak handle that reports whether a store is still open. Once closed, it can be reopened.
#[derive(Debug, Clone)]
pub struct BankWatch(Weak<()>);

impl BankWatch {
    /// Whether the store is open or still closing.
    pub fn is_open(&self) -> bool {
        self.0.strong_count() > 0
    }
}

/// Options for opening a store.
#[derive(Debug, Clone, Copy)]
pub struct OpenOptions {
    /// 64 random bits, new at each opening. They keep the numbers of two nodes restored from one copy apart.
    pub entropy: u64,
    /// Whether a store is known to have existed here. If so, an empty store means data loss.
    pub had_bank: bool,
    /// Minimum database file size for automatic compaction of garbage.
    pub rewrite_above_bytes: u64,
}

impl Default for OpenOptions {
    fn default() -> Self {
        Self { entropy: 0, had_bank: false, rewrite_above_bytes: REWRITE_ABOVE_BYTES }
    }
}

/// An open store and its recovery report.
#[derive(Debug)]
pub struct Opened {
    /// The open store.
    pub store: Store,
    /// Recovery actions and findings.
    pub report: OpenReport,
}

/// Recovery actions and findings from opening a store.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OpenReport {
    /// There was no bank before.
    pub created: bool,
    /// The index was loaded from the summary of a clean shutdown, without a full scan.
    pub from_summary: bool,
    /// Contents after opening.
    pub counts: Counts,
    /// Descriptions of the recovery steps, in order. Empty for a healthy store.
    pub steps: Vec<String>,
    /// Stored values that were unreadable. Their bytes are kept in `bank.quarantine`.
    pub damaged: Vec<Damaged>,
    /// Number of values in the count file that are missing, including damaged ones.
    pub lost: u64,
    /// Ids of the lost values.
    pub lost_values: Lost,
    /// Set if local sequence numbers skipped ahead.
    pub restored: Option<Restored>,
}

impl OpenReport {
    /// Whether there is nothing to report to an operator.
    pub fn is_clean(&self) -> bool {
        self.steps.is_empty() && self.damaged.is_empty() && self.lost == 0 && self.restored.is_none()
    }

    /// The report as text lines; empty after a clean open. See [`Store::refilled`] for values restored since.
    pub fn lines(&self) -> Vec<String> {
        let mut out = self.steps.clone();
        out.extend(self.damaged.iter().map(|d| format!("damaged: {}: {}", d.key, d.detail)));
        if let Some(restored) = &self.restored {
            out.push(format!(
                "{}; this node's records continue at sequence number {}",
                restored.why, restored.next_seq
            ));
            out.push(
                "lessons that were forgotten and runs that were dropped may be back: check, and erase them again"
                    .into(),
            );
        }
        out
    }
}

/// A jump in local sequence numbers, made because numbers above the highest stored one may already be in use.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Restored {
    /// Why a restore or loss is suspected.
    pub why: String,
    /// The minimum sequence number of future local records.
    pub next_seq: u64,
}

/// Totals across all banks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counts {
    /// Banks known by name.
    pub banks: usize,
    /// Records.
    pub records: usize,
    /// Bodies of lessons.
    pub lessons: usize,
    /// Runs.
    pub runs: usize,
}

/// A bank as a node knows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BankInfo {
    /// The bank's id, derived by [`BankId::new`] from the owner, salt and name.
    pub id: BankId,
    /// The bank's name.
    pub name: String,
    /// The bank's owner.
    pub owner: AuthorId,
    /// Makes the id unguessable.
    pub salt: BankSalt,
}

impl BankInfo {
    /// The bank called `name` that `owner` made with `salt`.
    pub fn new(owner: AuthorId, salt: BankSalt, name: &str) -> Self {
        Self { id: BankId::new(&owner, &salt, name), name: name.to_owned(), owner, salt }
    }

    /// Whether the id is publicly derivable. Untrusted peers may read such a bank, so its runs never leave this node.
    pub fn is_public(&self) -> bool {
        self.salt == PUBLIC_SALT
    }
}

/// A record of another node, its signature checked, and the body it names if that came along.
#[derive(Debug, Clone)]
pub struct Incoming {
    /// The record.
    pub record: Record,
    /// The lesson that the record teaches.
    pub body: Option<Lesson>,
}

/// The result of admitting a record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Admission {
    /// New, and durable now.
    Stored,
    /// The record was already stored. Its lesson body was added if missing.
    Known,
    /// Not stored.
    Declined {
        /// Why the record was declined.
        reason: String,
    },
}

/// Claims and runs to write atomically.
#[derive(Debug, Clone, Default)]
pub struct Batch {
    /// Claims of our own, each with the body it teaches, if it teaches one.
    pub claims: Vec<(Claim, Option<Lesson>)>,
    /// Runs.
    pub runs: Vec<RunRow>,
    /// Leave out a teaching of a lesson that this author already teaches in this bank and has not withdrawn since.
    pub skip_if_taught: bool,
}

/// The result of a durably written [`Batch`].
#[derive(Debug, Clone, Default)]
pub struct Written {
    /// For each claim, in order.
    pub claims: Vec<ClaimOutcome>,
    /// For each run, in order.
    pub runs: Vec<RunStored>,
}

/// The result of writing a claim.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClaimOutcome {
    /// Signed and stored.
    Written(Record),
    /// Left out: this record of the author teaches the lesson already.
    Known(RecordId),
}

impl Written {
    /// The new records, in order.
    pub fn records(&self) -> impl Iterator<Item = &Record> {
        self.claims.iter().filter_map(|claim| match claim {
            ClaimOutcome::Written(record) => Some(record),
            ClaimOutcome::Known(_) => None,
        })
    }
}

/// Repairs that must be the first write after opening.
struct Settling {
    /// Replacement for each damaged key; `None` removes it.
    damaged: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
    marker: marker::Identity,
    floor: Option<Restored>,
}

impl Inner {
    fn upkeep(&self) -> MutexGuard<'_, Upkeep> {
        self.upkeep.lock()
    }
}

impl Store {
    /// Opens a data directory's store, creating both if absent, and repairs damage where possible.
    ///
    /// # Errors
    /// See [`OpenError`]; nothing is lost by a failed attempt.
    pub fn open(dir: &Path, options: OpenOptions) -> Result<Opened, OpenError> {
        let paths = Paths::new(dir);
        if !dir.exists() {
            std::fs::create_dir_all(dir)
                .and_then(|()| sync_parent(dir))
                .map_err(|e| open_io("create the data directory", dir, e))?;
        }
        let lock = recover::lock(&paths)?;
        let (mut count_file, found) =
            CountFile::open(&paths.count).map_err(|e| open_io("open the count file", &paths.count, e))?;
        let recovered = recover::open(&paths, found)?;
        let mut scan = recovered.scan;
        let before = if let CountFileState::Count(count) = found { count } else { Count::default() };
        let session = before.session.max(scan.session) + 1;
        let count = Count { session, tally: scan.tally, ..before };
        // After this write only the lost list records a loss. If we crash before the sequence number jump, the next
        // open makes it: after a loss the database file no longer matches the marker setting.
        count_file.write(count, true).map_err(|e| open_io("write the count file", &paths.count, e))?;
        recover::drop_helpers(&paths)?;

        let mut report = OpenReport {
            // Nothing was ever stored: the first opening, or one that was cut short.
            created: scan.tally.items == 0 && before.tally.items == 0,
            steps: recovered.steps,
            from_summary: scan.from_summary,
            damaged: scan.damaged,
            lost: recovered.lost,
            lost_values: recovered.lost_values,
            ..OpenReport::default()
        };
        let file = open_to_sync(&paths.database).map_err(|e| open_io("open", &paths.database, e))?;
        let inner = Inner {
            queue: Queue::new(scan.index.next_arrival),
            disk: Disk {
                base: RwLock::new(Some(Database { db: recovered.db, file })),
                in_use: RwLock::default(),
                count: Mutex::new((count_file, count)),
                summary: Mutex::new(scan.summary.take()),
                syncs: AtomicU64::new(0),
                paths: paths.clone(),
                doubtful: AtomicBool::new(false),
                live: AtomicU64::new(scan.bytes),
                log: Mutex::default(),
            },
            index: RwLock::new(scan.index),
            order: Mutex::new(()),
            session: AtomicU64::new(session),
            compacting: Mutex::new(()),
            closing: AtomicBool::new(false),
            compresses: AtomicBool::new(false),
            reserve: reserve::Reserve::default(),
            upkeep: Mutex::default(),
            unreadable: read::Unreadable::default(),
            wanted: missing::LossTracker::new(recovered.missing, &paths.lost, recovered.amiss),
            options,
            last_rewrite_bytes: AtomicU64::new(0),
            _lock: lock,
            open: Arc::new(()),
        };
        let mut store = Self(Arc::new(inner), None);
        store.settle(store.order(), before.seq_bound, &mut report)?;
        let maintenance =
            MaintenanceThread::start(store.clone()).map_err(|e| open_io("start a thread for", &paths.dir, e))?;
        store.1 = Some(Arc::new(maintenance));
        report.counts = store.counts();
        Ok(Opened { store, report })
    }

    /// Quarantines damaged values, and skips sequence numbers if the store may be an old copy or may have lost local
    /// records. Holding `order` makes this the first write. On failure no further writes are accepted.
    fn settle(&self, order: MutexGuard<'_, ()>, seq_bound: u64, report: &mut OpenReport) -> Result<(), OpenError> {
        let Settling { damaged, marker, floor } = match self.to_settle(seq_bound, report) {
            Ok(Some(settling)) => settling,
            Ok(None) => return Ok(()),
            Err(error) => {
                self.0.queue.stop(error.to_string());
                return Err(error);
            }
        };
        let settled = self.group_next(order, |_, plan| {
            damaged.into_iter().for_each(|(key, keep)| plan.change(key, keep));
            plan.setting(SETTING_MARKER, &marker)?;
            floor.iter().try_for_each(|restored| plan.seq_floor(restored.next_seq))
        });
        let path = &self.0.disk.paths.bank;
        settled.map_err(|e| OpenError::Unrecoverable { path: path.clone(), detail: e.to_string() })?;
        if floor.is_some() {
            self.0.wanted.doubt();
        }
        report.restored = floor;
        Ok(())
    }

    /// Plans the repairs; `None` if none are needed.
    fn to_settle(&self, seq_bound: u64, report: &mut OpenReport) -> Result<Option<Settling>, OpenError> {
        let (paths, options) = (&self.0.disk.paths, &self.0.options);
        let read = |key: &[u8]| self.0.disk.with(|db| db.get(key)).ok().flatten().map(|bytes| bytes.to_vec());
        let mut damaged = BTreeMap::new();
        if !report.damaged.is_empty() {
            let kept = recover::quarantine(paths, self.0.session.load(Ordering::Relaxed), read, &report.damaged)?;
            report.steps.push(format!("{} damaged values were moved to {}", report.damaged.len(), kept.display()));
            damaged = scan::without_damaged(&report.damaged, read);
        }

        let marker_io = |e| open_io("read the marker", &paths.marker, e);
        let seen = marker::identity(&paths.marker, &paths.database).map_err(marker_io)?;
        let held = self.setting(SETTING_MARKER);
        let why = match (&held, &seen) {
            _ if report.created && options.had_bank => Some("the previous database is gone, so a new one was created"),
            _ if report.created => None,
            _ if report.lost > 0 || !report.damaged.is_empty() => {
                Some("values were lost, possibly including this node's own records")
            }
            (Some(held), Some(seen)) if held.chunks(seen.len()).any(|held| held == seen) => None,
            (_, None) => Some("the marker file is missing, so the bank may have been restored from a copy"),
            (None, Some(_)) => {
                Some("the marker file is not recorded in the bank, which may have been restored from an old copy")
            }
            (Some(_), Some(_)) => Some("the bank was restored from a copy or copied from another location"),
        };
        if why.is_none() && held.is_some() {
            return Ok(None);
        }
        // Renew the marker first: after a crash here, the next open finds an unknown marker and skips sequence numbers
        // again.
        marker::renew(&paths.marker).map_err(|e| open_io("write the marker", &paths.marker, e))?;
        let marker = marker::identity(&paths.marker, &paths.database).map_err(marker_io)?;
        let floor = why.map(|why| {
            let index = self.index();
            let used = index.highest_own_seq().max(index.seq_floor).max(seq_bound);
            let next_seq = used.saturating_add(RESTORE_GAP).saturating_add(options.entropy % RESTORE_GAP);
            Restored { why: why.to_owned(), next_seq }
        });
        Ok(Some(Settling { damaged, marker: marker.unwrap_or([0; marker::IDENTITY_BYTES]), floor }))
    }

    /// Returns a weak handle that reports whether this store is open.
    pub fn watch(&self) -> BankWatch {
        BankWatch(Arc::downgrade(&self.0.open))
    }

    /// Compresses the records and lessons that bulk writes and compactions store from now until the store is closed.
    /// Releases that predate compression take such values for damage, so the caller must keep them from the store.
    pub fn compress_packs(&self) {
        self.0.compresses.store(true, Ordering::Relaxed);
    }

    fn packer(&self) -> Packer {
        Packer::new(self.0.compresses.load(Ordering::Relaxed))
    }

    /// Durable syncs since the bank was opened.
    pub fn syncs(&self) -> u64 {
        self.0.disk.syncs.load(Ordering::Relaxed)
    }

    /// Takes the lock that serializes number allocation.
    fn order(&self) -> MutexGuard<'_, ()> {
        self.0.order.lock()
    }

    fn index(&self) -> RwLockReadGuard<'_, Index> {
        self.0.index.read()
    }

    fn index_mut(&self) -> RwLockWriteGuard<'_, Index> {
        self.0.index.write()
    }
}

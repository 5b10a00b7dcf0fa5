//! The maintenance thread. It re-enables writes after a full disk, and starts compaction when the database file has too
//! much garbage or still contains forgotten text.

use std::{
    sync::{Arc, atomic::Ordering},
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use parking_lot::Mutex;

use super::{
    OpenReport, Store,
    count::{Count, CountFileState},
    group_commit::Database,
    reserve::OPENING_BYTES,
    summary::Summary,
};
use crate::storage::{bank::recover, error::ROOM_TO_GO_ON_BYTES};

/// First pause before writing is tried again after a failure, and the longest; it doubles in between.
const FIRST_RETRY: Duration = Duration::from_secs(1);
const LONGEST_RETRY: Duration = Duration::from_secs(60);
/// Delay after a failed compaction, and the longest sleep of the thread.
const REWRITE_PAUSE: Duration = Duration::from_secs(600);
/// After a purge, the next waits this many times as long as it took. A client may erase saved state continually.
const PURGE_PAUSE_FACTOR: u32 = 20;

/// Most recovery messages retained.
const MAX_RECOVERED: usize = 100;

/// Maintenance statistics.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Upkeep {
    /// Bytes of the database file.
    pub file_bytes: u64,
    /// Total size of the stored values. After an open from the summary, run sizes are estimated from their part counts.
    pub live_bytes: u64,
    /// Compactions since the store was opened.
    pub rewrites: u32,
    /// Whether a compaction is running.
    pub rewriting: bool,
    /// Why the last compaction failed.
    pub rewrite_failed: Option<String>,
    /// Number of times writes resumed after a failure.
    pub resumed: u32,
    /// Why the last attempt to resume writes failed.
    pub resume_failed: Option<String>,
    /// Recovery messages from resuming writes, oldest first.
    pub recovered: Vec<String>,
}

/// A handle that stops the maintenance thread when dropped.
#[derive(Debug)]
pub(super) struct MaintenanceThread {
    store: Arc<super::Inner>,
    thread: Mutex<Option<JoinHandle<()>>>,
}

impl MaintenanceThread {
    /// Starts the thread. `store` must not own a maintenance thread.
    pub fn start(store: Store) -> std::io::Result<Self> {
        let inner = store.0.clone();
        let thread = thread::Builder::new().name("bank-keeper".into()).spawn(move || run(&store))?;
        Ok(Self { store: inner, thread: Mutex::new(Some(thread)) })
    }
}

impl Drop for MaintenanceThread {
    fn drop(&mut self) {
        self.store.closing.store(true, Ordering::Relaxed);
        self.store.queue.maintenance.stop();
        if let Some(thread) = self.thread.lock().take()
            && thread.join().is_err()
        {
            tracing::error!("the maintenance thread panicked");
        }
    }
}

fn run(store: &Store) {
    let (mut retry, mut retry_at) = (FIRST_RETRY, None);
    let (mut no_rewrite_before, mut may_spill) = (Instant::now(), true);
    let mut max_sleep = Duration::ZERO;
    while store.0.queue.maintenance.next_round(max_sleep) {
        // Nothing signals that a full disk has space again, so a failed store is polled.
        max_sleep = Duration::ZERO;
        // The space of a lent reserve is meant for the deletion that borrowed it.
        if store.0.reserve.is_lent() {
            continue;
        }
        if store.writable().is_err() {
            let now = Instant::now();
            if *retry_at.get_or_insert(now + retry) > now {
                continue;
            }
            match store.resume_writing() {
                Ok(()) => {
                    may_spill = true;
                    tracing::info!("the bank accepts writes again");
                }
                Err(error) => {
                    retry = (retry * 2).min(LONGEST_RETRY);
                    retry_at = Some(Instant::now() + retry);
                    tracing::warn!(error, "the bank is still read-only");
                    store.0.upkeep().resume_failed = Some(error);
                    continue;
                }
            }
        }
        (retry, retry_at) = (FIRST_RETRY, None);
        store.0.reserve.top_up(&store.0.disk.paths.dir);
        // Not while opening, which it would delay.
        while may_spill && !store.0.closing.load(Ordering::Relaxed) {
            let _order = store.order();
            may_spill = store.index_mut().spill(&store.0.disk.paths.dir);
        }
        let owed = store.rewrite_owed().is_some();
        if (owed || store.wasteful()) && Instant::now() >= no_rewrite_before {
            // Rechecked under the lock: a concurrent `forget` may already be compacting.
            let began = Instant::now();
            let done = if owed { store.rewrite_if_owed().map(|()| None) } else { store.rewrite().map(Some) };
            match done {
                Ok(Some(done)) => tracing::info!("compacted the database: {done}"),
                Ok(None) => {
                    no_rewrite_before = Instant::now() + (began.elapsed() * PURGE_PAUSE_FACTOR).min(REWRITE_PAUSE);
                    tracing::info!("purged erased data from the database");
                }
                Err(error) => {
                    no_rewrite_before = Instant::now() + REWRITE_PAUSE;
                    tracing::warn!(%error, "compaction failed; continuing with the existing database");
                }
            }
        }
        max_sleep = no_rewrite_before.checked_duration_since(Instant::now()).unwrap_or(REWRITE_PAUSE);
    }
}

impl Store {
    /// Returns maintenance statistics.
    pub fn upkeep(&self) -> Upkeep {
        let mut upkeep = self.0.upkeep().clone();
        upkeep.file_bytes = self.0.disk.file_bytes();
        upkeep.live_bytes = self.0.disk.live.load(Ordering::Relaxed);
        upkeep
    }

    /// From now on, keeps up to 64 MiB in reserve for [`Store::with_reserve`] once the disk's free space is low.
    pub fn keep_reserve(&self) {
        self.0.reserve.enable();
        self.0.reserve.top_up(&self.0.disk.paths.dir);
    }

    /// Runs a deletion. On a nearly full disk it gets the reserved space, and suspended writes resume for it. Calls
    /// must not be nested.
    pub fn with_reserve<T>(&self, delete: impl FnOnce() -> T) -> T {
        let _loan = self.0.reserve.lend(&self.0.disk.paths.dir);
        if self.writable().is_err()
            && let Err(error) = self.resume_for_deletion()
        {
            tracing::warn!(error, "cannot resume writes for a deletion");
        }
        delete()
    }

    fn resume_for_deletion(&self) -> Result<(), String> {
        let _one = self.0.compacting.lock();
        if self.writable().is_ok() {
            return Ok(());
        }
        recover::room_to_go_on(&self.0.disk.paths, self.bytes_to_reopen()).map_err(|e| e.to_string())?;
        self.reopen_and_settle()
    }

    /// The least free space with which the database is reopened. That writes a new summary, and a smaller snapshot.
    fn bytes_to_reopen(&self) -> u64 {
        let summary = std::fs::metadata(&self.0.disk.paths.summary).map_or(0, |file| file.len());
        (OPENING_BYTES + 2 * summary).min(ROOM_TO_GO_ON_BYTES)
    }

    /// Reopens the database after a failed write, if the disk has space. sled refuses writes after an I/O error, so
    /// this runs full recovery before any other write: it lists losses, quarantines damaged values and skips sequence
    /// numbers. Acknowledged writes survive; unacknowledged ones may.
    fn resume_writing(&self) -> Result<(), String> {
        let needed = ROOM_TO_GO_ON_BYTES.saturating_sub(self.0.reserve.bytes()).max(self.bytes_to_reopen());
        recover::room_to_go_on(&self.0.disk.paths, needed).map_err(|e| e.to_string())?;
        // A running compaction will fail on its own.
        let _one = self.0.compacting.try_lock().ok_or("compaction is in progress")?;
        self.reopen_and_settle()
    }

    /// The caller holds the compaction lock.
    fn reopen_and_settle(&self) -> Result<(), String> {
        let order = self.order();
        let (seq_bound, mut report) = self.open_again()?;
        let settled = self.settle(order, seq_bound, &mut report).map_err(|e| e.to_string());
        let mut lines = report.lines();
        if report.lost > 0 {
            lines.push("restart the node to fetch the lost data from peers".into());
        }
        let recovered = &mut self.0.upkeep().recovered;
        lines.retain(|line| !recovered.contains(line));
        recovered.extend(lines);
        let old = recovered.len().saturating_sub(MAX_RECOVERED);
        recovered.drain(..old);
        settled
    }

    /// Reopens the failed database. Readers block meanwhile, and writers block on the caller's lock. Returns the
    /// exclusive upper bound of local sequence numbers and the recovery report.
    fn open_again(&self) -> Result<(u64, OpenReport), String> {
        let disk = &self.0.disk;
        // Waiting writers have been or are being notified of the failure.
        let _pause = self.0.queue.pause();
        let _alone = disk.in_use.try_write().ok_or("a full database scan is in progress")?;
        let mut index = self.index_mut();
        let mut base = disk.base.write();
        let old = base.take();
        // sled may panic when closing the database after an I/O error.
        drop(std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| drop(old))));
        // Flush the summary, which identifies any lost values.
        disk.summary().iter_mut().for_each(Summary::flush);
        let before = disk.count().1;
        let recovered = recover::open(&disk.paths, CountFileState::Count(before)).map_err(|e| e.to_string())?;
        let mut scan = recovered.scan;
        let file = folklore_os::file::open_to_sync(&disk.paths.database).map_err(|e| e.to_string())?;
        // A new session avoids reusing the failed writes' generations.
        let session = self.0.session.load(Ordering::Relaxed).max(scan.session) + 1;
        let count = Count { session, tally: scan.tally, ..before };
        {
            let (count_file, last) = &mut *disk.count();
            // Update the in-memory count only after the write succeeds, so that a retry detects the same loss.
            count_file.write(count, true).map_err(|e| e.to_string())?;
            *last = count;
        }
        recover::drop_helpers(&disk.paths).map_err(|e| e.to_string())?;
        self.0.session.store(session, Ordering::Relaxed);
        *disk.summary() = scan.summary.take();
        disk.live.store(scan.bytes, Ordering::Relaxed);
        disk.doubtful.store(false, Ordering::Relaxed);
        let next_arrival = scan.index.next_arrival;
        *index = scan.index;
        *base = Some(Database { db: recovered.db, file });
        drop((base, index));
        self.0.wanted.renew(recovered.missing, recovered.amiss);
        {
            let mut upkeep = self.0.upkeep();
            upkeep.resumed += 1;
            upkeep.resume_failed = None;
        }
        self.0.queue.resume(next_arrival);
        let report = OpenReport {
            steps: recovered.steps,
            damaged: scan.damaged,
            lost: recovered.lost,
            lost_values: recovered.lost_values,
            ..OpenReport::default()
        };
        Ok((before.seq_bound, report))
    }
}

#[cfg(test)]
mod tests {
    use std::{fs, path::Path, sync::mpsc};

    use folklore_os::file::FileExt;
    use folklore_protocol::{
        Claim, Evidence, Keypair, Lesson, LessonDraft, LessonKind, Record, RecordId, UnverifiedRecord,
    };

    use super::*;
    use crate::storage::{
        bank::{
            BankInfo, Batch, OpenOptions, Refilled,
            compaction::{BEFORE_SWITCH, CLOSES, NAMING, RewriteError},
        },
        frame::{self, Tree},
    };

    fn taught(n: u32) -> (Claim, Option<Lesson>) {
        let lesson = Lesson::new(LessonDraft {
            kind: LessonKind::Pitfall,
            title: format!("Lesson {n}"),
            applies_when: String::new(),
            not_when: String::new(),
            content: "Look twice.".into(),
            task: "Refund an order".into(),
            domain: "shop".into(),
            tags: Vec::new(),
        })
        .unwrap();
        (Claim::Taught { lesson_id: lesson.id(), evidence: Evidence::told("test") }, Some(lesson))
    }

    fn teach(store: &Store, lessons: std::ops::Range<u32>) -> Vec<Record> {
        let key = Keypair::from_seed(&[1; 32]);
        let home = BankInfo::new(key.author(), [0; 16], "home");
        store.add_bank(home.clone()).unwrap();
        let batch = Batch { claims: lessons.map(taught).collect(), ..Batch::default() };
        store.write(home.id, &key, 1, batch).unwrap().records().cloned().collect()
    }

    /// Damages every copy of a record that the raw file has.
    fn rot(dir: &Path, id: RecordId) {
        let path = dir.join("bank/db");
        let raw = fs::read(&path).unwrap();
        let is_it = |payload: &[u8]| UnverifiedRecord::parse(payload).is_ok_and(|record| record.id() == id);
        let copies = frame::carve(&raw).filter(|(_, frame)| frame.key.tree == Tree::Record && is_it(frame.payload));
        let copies: Vec<usize> = copies.map(|(at, _)| at + frame::HEADER_BYTES + 10).collect();
        assert!(!copies.is_empty());
        let file = fs::File::options().write(true).open(path).unwrap();
        copies.iter().for_each(|at| file.write_all_at(&[raw[*at] ^ 0x10], *at as u64).unwrap());
    }

    /// Retries, because resuming fails while the maintenance thread does the same.
    fn retry(resume: impl Fn() -> Result<(), String>) {
        let deadline = Instant::now() + Duration::from_secs(120);
        while let Err(error) = resume() {
            assert!(Instant::now() < deadline, "the store stays read-only: {error}");
            thread::yield_now();
        }
    }

    #[test]
    fn an_erasure_queued_as_compaction_ends_loses_no_other_value() {
        let dir = tempfile::tempdir().unwrap();
        let store = Store::open(dir.path(), OpenOptions::default()).unwrap().store;
        // Each write makes a pack, and compaction merges them under the first one's key.
        let records: Vec<Record> = (0..4).flat_map(|n| teach(&store, n..n + 1)).collect();
        BEFORE_SWITCH.set(Some(|store| {
            let first = taught(0).1.unwrap().id();
            store.enqueue(store.order(), |store, plan| plan.forget(store, &[first])).unwrap();
        }));
        let outcome = store.rewrite();
        store.settle_queue().unwrap();

        for record in &records {
            assert!(store.record(&record.id()).unwrap().is_some());
        }
        assert_eq!(outcome, Err(RewriteError::Overtaken));
        store.rewrite().unwrap();
        assert_eq!(store.lesson_ids().len(), 3);
        assert!(store.verify(|_| ()).unwrap().ok());
    }

    #[test]
    fn a_store_with_overlapping_packs_is_salvaged_whole() {
        let dir = tempfile::tempdir().unwrap();
        let store = Store::open(dir.path(), OpenOptions::default()).unwrap().store;
        let records: Vec<Record> = (0..4).flat_map(|n| teach(&store, n..n + 1)).collect();
        let key = frame::pack_key(store.index().packs[1]);
        let pack = store.0.disk.with(|db| db.get(key)).unwrap().unwrap();
        store.rewrite().unwrap();
        store.0.disk.with(|db| db.insert(key, pack).and_then(|_| db.flush())).unwrap();
        drop(store);

        let store = Store::open(dir.path(), OpenOptions::default()).unwrap().store;
        for record in &records {
            assert!(store.record(&record.id()).unwrap().is_some());
        }
        assert!(store.verify(|_| ()).unwrap().ok());
        store.rewrite().unwrap();
    }

    #[test]
    fn a_check_of_the_bank_and_taking_up_writing_do_not_wait_for_each_other() {
        let dir = tempfile::tempdir().unwrap();
        let store = Store::open(dir.path(), OpenOptions::default()).unwrap().store;
        teach(&store, 0..2_000);
        let (done, ended) = mpsc::channel();
        let (checked, resumed) = (store.clone(), store.clone());
        let also_done = done.clone();
        thread::spawn(move || {
            // What it reads while the database is away is an error, and no matter here.
            (0..30).for_each(|_| drop(checked.verify(|_| ())));
            done.send(()).unwrap();
        });
        thread::spawn(move || {
            let taken_up = (0..30).filter(|_| resumed.resume_writing().is_ok()).count();
            println!("taken up {taken_up} times");
            also_done.send(()).unwrap();
        });
        for _ in 0..2 {
            ended.recv_timeout(Duration::from_secs(120)).expect("neither waits for the other for ever");
        }
        retry(|| store.resume_writing());
        assert!(store.verify(|_| ()).unwrap().ok());
    }

    #[test]
    fn a_loss_found_while_writing_is_taken_up_is_listed_and_no_number_is_used_twice() {
        let dir = tempfile::tempdir().unwrap();
        let store = Store::open(dir.path(), OpenOptions::default()).unwrap().store;
        let records = teach(&store, 0..50);
        // The last one: no other shows that its number is used.
        let lost = records[49].id();
        rot(dir.path(), lost);
        store.resume_writing().unwrap();
        let told = store.upkeep().recovered;
        println!("{told:#?}");
        assert!(told.iter().any(|line| line.starts_with("lost: ") && line.contains(&lost.to_string())), "{told:?}");
        assert!(store.may_lack() && store.refilled() == Refilled { back: 0, of: 1 });
        assert!(teach(&store, 100..101)[0].seq() > 1 << 40);
        // Another full disk does not wipe it out, nor does a restart.
        store.resume_writing().unwrap();
        assert_eq!((store.upkeep().recovered, store.upkeep().resumed), (told, 2));
        drop(store);
        let opened = Store::open(dir.path(), OpenOptions::default()).unwrap();
        assert!(opened.report.is_clean(), "{:?}", opened.report);
        assert!(opened.store.still_lost().is_some_and(|told| told.contains(&lost.to_string())));
        assert!(teach(&opened.store, 101..102)[0].seq() > 1 << 40);
    }

    #[test]
    fn what_is_acknowledged_after_a_rewrite_could_not_name_its_copy_is_there_after_reopening() {
        for steps in [0, 1] {
            let dir = tempfile::tempdir().unwrap();
            let store = Store::open(dir.path(), OpenOptions::default()).unwrap().store;
            let mut acknowledged = teach(&store, 0..50);
            NAMING.set(steps);
            let failed = store.rewrite().unwrap_err();
            NAMING.set(usize::MAX);
            println!("{failed}");
            // Reads go on. Writes do once the database is open anew, which the keeper sees to, or this does.
            assert!(store.records(&[acknowledged[7].id()]).unwrap()[0].1.is_some());
            retry(|| store.writable().or_else(|_| store.resume_writing()));
            acknowledged.extend(teach(&store, 50..60));
            let numbers: Vec<u64> = acknowledged.iter().map(Record::seq).collect();
            assert!(numbers.is_sorted() && numbers[59] < 100, "no copy was put back: {numbers:?}");
            drop(store);
            let opened = Store::open(dir.path(), OpenOptions::default()).unwrap();
            assert!(opened.report.is_clean(), "{:?}", opened.report);
            let ids: Vec<RecordId> = acknowledged.iter().map(Record::id).collect();
            assert_eq!(opened.store.records(&ids).unwrap().len(), 60);
            opened.store.rewrite().unwrap();
            assert!(opened.store.verify(|_| ()).unwrap().ok());
        }
    }

    #[test]
    fn a_compaction_that_closes_both_databases_for_the_switch_loses_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let store = Store::open(dir.path(), OpenOptions::default()).unwrap().store;
        let mut ids: Vec<RecordId> = teach(&store, 0..50).iter().map(Record::id).collect();
        CLOSES.set(true);
        store.rewrite().unwrap();
        ids.extend(teach(&store, 50..60).iter().map(Record::id));
        drop(store);
        let opened = Store::open(dir.path(), OpenOptions::default()).unwrap();
        assert!(opened.report.is_clean(), "{:?}", opened.report);
        assert_eq!(opened.store.records(&ids).unwrap().iter().filter(|found| found.1.is_some()).count(), 60);
    }

    #[test]
    fn nothing_is_written_while_a_loss_is_not_settled() {
        let dir = tempfile::tempdir().unwrap();
        let store = Store::open(dir.path(), OpenOptions::default()).unwrap().store;
        let records = teach(&store, 0..50);
        rot(dir.path(), records[49].id());
        // Where a new marker is to be written.
        fs::create_dir(dir.path().join("bank.marker-new")).unwrap();
        store.resume_writing().unwrap_err();
        store.writable().unwrap_err();
        fs::remove_dir(dir.path().join("bank.marker-new")).unwrap();
        // The keeper tries too.
        retry(|| store.writable().or_else(|_| store.resume_writing()));
        assert_eq!(store.refilled(), Refilled { back: 0, of: 1 });
        assert!(teach(&store, 100..101)[0].seq() > 1 << 40);
    }
}

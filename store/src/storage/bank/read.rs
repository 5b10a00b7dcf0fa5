//! The read path. Every read verifies the frame's checksum, and only durable values are visible.

use std::{collections::BTreeMap, ops::Range, sync::atomic::Ordering};

use folklore_protocol::{BankId, Lesson, LessonId, Outcome, Record, RecordId, RunDigest, UnverifiedRecord};
use parking_lot::Mutex;

use super::{
    BankInfo, Counts, Store,
    sled_support::{CORRUPTION, PACK_BYTES_PER_LOOKUP, SLED_PAGE_VALUES, SLED_QUEUE_PLACES},
};
use crate::{
    parallel::in_order,
    run::digest_hex,
    storage::{
        compression::expand,
        error::{ReadError, WriteError},
        frame::{self, Frame, Key, Kind, Tree},
        runs::RunRow,
    },
};

/// Values per thread in a bulk read. Spans several packs, since consecutive values share a pack.
pub(super) const BLOCK: usize = 1024;

fn damaged(what: impl ToString, detail: impl ToString) -> ReadError {
    ReadError::Damaged { what: what.to_string(), detail: detail.to_string() }
}

/// Most unreadable values reported. More than this indicates a failing disk.
pub const MAX_UNREADABLE: usize = 100;

/// The reads that failed.
#[derive(Debug, Default)]
pub(super) struct Unreadable {
    /// Damaged values, by name.
    values: Mutex<BTreeMap<String, String>>,
    /// The number of reads that failed for a reason other than damage, and the latest error.
    failures: Mutex<(u64, Option<ReadError>)>,
}

/// Detects that the database failed during an operation that skips what it cannot read.
///
/// A damaged value costs a query one hit, and `status` reports it. After a failed write, as on a full disk, sled can
/// also fail to read intact values, and skipping those would give a short answer that looks complete. Failures on
/// other threads count too, because reads run in parallel.
#[derive(Debug)]
#[must_use]
pub struct ReadWatch<'a> {
    store: &'a Store,
    failures: u64,
}

impl ReadWatch<'_> {
    /// Returns the latest such failure since [`Store::watch_reads`], if there was one.
    pub fn check(&self) -> Result<(), ReadError> {
        match &*self.store.0.unreadable.failures.lock() {
            (failures, Some(error)) if *failures > self.failures => Err(error.clone()),
            _ => Ok(()),
        }
    }
}

impl Unreadable {
    fn note(&self, what: &str, detail: &str) {
        let mut noted = self.values.lock();
        if noted.len() < MAX_UNREADABLE && noted.insert(what.to_owned(), detail.to_owned()).is_none() {
            tracing::error!(what, detail, "cannot read a stored value");
        }
    }

    fn lines(&self) -> Vec<String> {
        let noted = self.values.lock();
        noted.iter().map(|(what, detail)| format!("{what}: {detail}")).collect()
    }
}

/// Counts and a digest of the stored lessons and records. Sums of id words detect accidental differences, but not
/// forgery.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(crate) struct ContentDigest {
    pub lessons: u64,
    pub records: u64,
    digest: [u64; 2],
}

impl ContentDigest {
    fn add(&mut self, what: u64, id: &[u8; 32]) {
        for (lane, word) in self.digest.iter_mut().zip(id.as_chunks::<8>().0) {
            *lane = lane.wrapping_add(u64::from_le_bytes(*word).wrapping_mul(2 * what + 1));
        }
    }
}

/// Reads values, keeping the last pack at hand: neighbours are often read one after the other.
pub(super) struct Reader<'a> {
    store: &'a Store,
    pack: Option<(u64, Vec<u8>)>,
}

impl<'a> Reader<'a> {
    pub fn new(store: &'a Store) -> Self {
        Self { store, pack: None }
    }

    /// Reads and reassembles a value; `None` if erased. Errors use `name`, since arrival numbers are internal.
    pub fn fetch(
        &mut self,
        tree: Tree,
        arrival: u64,
        name: impl FnOnce() -> String,
    ) -> Result<Option<Vec<u8>>, ReadError> {
        let fetched = self.find(tree, arrival).map_err(|error| match error {
            ReadError::Damaged { detail, .. } => ReadError::Damaged { what: name(), detail },
            ReadError::Database(detail) if detail == CORRUPTION => ReadError::Damaged { what: name(), detail },
            other @ ReadError::Database(_) => other,
        });
        // The run lost its later parts while it was being read.
        if fetched.is_err() && tree == Tree::Run && self.store.index().erased_runs.contains_key(&arrival) {
            return Ok(None);
        }
        self.noted(fetched)
    }

    fn find(&mut self, tree: Tree, arrival: u64) -> Result<Option<Vec<u8>>, ReadError> {
        let key = Key::first(tree, arrival);
        let mut place = self.store.index().pack_of(arrival);
        while let Some(first) = place {
            let kept = self.pack.as_ref().is_some_and(|(held, _)| *held == first);
            if !kept {
                let found = self.store.0.disk.with(|db| db.get(frame::pack_key(first)))?;
                let lookups = found.as_ref().map_or(0, |pack| pack.len() / PACK_BYTES_PER_LOOKUP);
                self.store.0.disk.ask_again(&frame::pack_key(first), lookups)?;
                self.pack = found.map(|bytes| (first, expand(&bytes).into_owned()));
            }
            if let Some((_, bytes)) = &self.pack
                && let Some(frame) = frame::find(bytes, key).map_err(|e| damaged(key, e))?
            {
                return Ok((frame.kind == Kind::Value).then(|| frame.payload.to_vec()));
            }
            // Compaction may have moved the value, or the cached pack may be stale.
            self.pack = None;
            place = self.store.index().pack_of(arrival).filter(|now| kept || *now != first);
        }
        self.alone(key)
    }

    /// As [`Reader::fetch`], of a value that is never in a pack.
    pub fn fetch_alone(&mut self, tree: Tree, arrival: u64) -> Result<Option<Vec<u8>>, ReadError> {
        let fetched = self.alone(Key::first(tree, arrival));
        self.noted(fetched)
    }

    fn noted<T>(&self, fetched: Result<T, ReadError>) -> Result<T, ReadError> {
        let Err(error) = &fetched else { return fetched };
        if let ReadError::Damaged { what, detail } = error {
            self.store.0.unreadable.note(what, detail);
            self.store.0.disk.doubtful.store(true, Ordering::Relaxed);
        }
        if matches!(error, ReadError::Database(_)) || self.store.writable().is_err() {
            let mut failures = self.store.0.unreadable.failures.lock();
            *failures = (failures.0 + 1, Some(error.clone()));
        }
        fetched
    }

    /// A value that is in no pack.
    fn alone(&self, mut key: Key) -> Result<Option<Vec<u8>>, ReadError> {
        let mut out = Vec::new();
        let mut whole: Option<(u16, u64)> = None;
        loop {
            let bytes = self
                .store
                .0
                .disk
                .with(|db| db.get(key.to_bytes()))?
                .ok_or_else(|| damaged(key, "not in the database"))?;
            let frame = Frame::read(key, &bytes).map_err(|e| damaged(key, e))?;
            let (parts, generation) = *whole.get_or_insert((frame.parts, frame.generation));
            if (frame.parts, frame.generation) != (parts, generation) {
                return Err(damaged(key, "its parts belong to different generations"));
            }
            if frame.kind == Kind::Erased {
                return Ok(None);
            }
            out.extend_from_slice(frame.payload);
            if key.tree == Tree::Run {
                // Runs are large and many are read once. Most parts share one page.
                let on_page = usize::from(parts).min(SLED_PAGE_VALUES);
                self.store.0.disk.ask_again(&key.to_bytes(), SLED_QUEUE_PLACES / on_page)?;
            }
            key.part += 1;
            if key.part >= parts {
                return Ok(Some(out));
            }
        }
    }

    pub fn record(&mut self, arrival: u64, id: &RecordId) -> Result<Record, ReadError> {
        let name = || format!("record {id}");
        let bytes = self.fetch(Tree::Record, arrival, name)?.ok_or_else(|| damaged(name(), "erased"))?;
        let record = UnverifiedRecord::parse(&bytes).map_err(|e| damaged(name(), e))?;
        if record.id() != *id {
            return Err(damaged(name(), "another record"));
        }
        // The signature was verified before the record was stored, and the frame's checksum was just checked.
        Ok(record.assume_verified())
    }

    pub fn lesson(&mut self, arrival: u64, id: &LessonId) -> Result<Option<Lesson>, ReadError> {
        let name = || format!("lesson {id}");
        let Some(bytes) = self.fetch(Tree::Lesson, arrival, name)? else { return Ok(None) };
        let lesson = Lesson::from_bytes(&bytes).map_err(|e| damaged(name(), e))?;
        if lesson.id() != *id {
            return Err(damaged(name(), "another lesson"));
        }
        Ok(Some(lesson))
    }
}

impl Store {
    fn shown(&self, arrival: Option<u64>) -> Option<u64> {
        let durable = self.0.queue.durable();
        arrival.filter(|a| *a < durable)
    }

    /// Starts watching for failures of the database.
    pub fn watch_reads(&self) -> ReadWatch<'_> {
        ReadWatch { store: self, failures: self.0.unreadable.failures.lock().0 }
    }

    /// The banks known here, in the order in which they were added.
    pub fn banks(&self) -> Vec<BankInfo> {
        self.index().banks.iter().filter_map(|b| b.info.clone()).collect()
    }

    /// A record by its id.
    pub fn record(&self, id: &RecordId) -> Result<Option<Record>, ReadError> {
        let arrival = self.shown(self.index().records.get(id));
        arrival.map(|arrival| Reader::new(self).record(arrival, id)).transpose()
    }

    /// The record that this node wrote to the same bank just before one of its own.
    pub(crate) fn own_record_before(&self, record: &Record) -> Result<Option<Record>, ReadError> {
        let earlier =
            || self.index().bank(&record.bank())?.own.get(&record.author())?.with_seq(record.seq().checked_sub(1)?);
        earlier().map_or(Ok(None), |id| self.record(&id))
    }

    /// The stored records among `ids`, each with the lesson body it teaches, if stored. Skips unknown ids.
    pub fn records(&self, ids: &[RecordId]) -> Result<Vec<(Record, Option<Lesson>)>, ReadError> {
        let mut out = Vec::with_capacity(ids.len());
        let mut reader = Reader::new(self);
        for id in ids {
            let arrival = self.shown(self.index().records.get(id));
            let Some(arrival) = arrival else { continue };
            let record = reader.record(arrival, id)?;
            let lesson = record.claim().body();
            let place = lesson.and_then(|lesson| Some((self.shown(self.index().lessons.get(&lesson))?, lesson)));
            let body = place.map(|(arrival, lesson)| reader.lesson(arrival, &lesson)).transpose()?.flatten();
            out.push((record, body));
        }
        Ok(out)
    }

    /// A lesson by its id.
    pub fn lesson(&self, id: &LessonId) -> Result<Option<Lesson>, ReadError> {
        let arrival = self.shown(self.index().lessons.get(id));
        arrival.map_or(Ok(None), |arrival| Reader::new(self).lesson(arrival, id))
    }

    pub(crate) fn has_record(&self, id: &RecordId) -> bool {
        self.shown(self.index().records.get(id)).is_some()
    }

    /// Whether a lesson's body is stored.
    pub fn has_lesson(&self, id: &LessonId) -> bool {
        self.shown(self.index().lessons.get(id)).is_some()
    }

    /// The ids of a bank's records in arrival order.
    pub fn record_ids(&self, bank: &BankId) -> Vec<RecordId> {
        self.index().records_of(bank, 0..self.0.queue.durable()).map(|(_, id)| id).collect()
    }

    /// Like [`Self::record_ids`], without the first `skipped`. The time that it takes does not grow with those.
    pub fn record_ids_after(&self, bank: &BankId, skipped: usize) -> Vec<RecordId> {
        let durable = self.0.queue.durable();
        let index = self.index();
        index.records_after(bank, skipped).take_while(|(arrival, _)| *arrival < durable).map(|(_, id)| id).collect()
    }

    /// Calls `f` with each record of a bank, in arrival order. Skips records that arrive during the call.
    pub fn for_each_record(&self, bank: &BankId, f: impl FnMut(&Record)) -> Result<(), ReadError> {
        self.for_each_record_in(bank, 0..self.durable(), f)
    }

    /// Calls `f` with each stored, readable record among `ids`, in arbitrary order and possibly more than once. Returns
    /// whether all were read.
    pub(crate) fn each_readable(&self, ids: impl Iterator<Item = RecordId>, mut f: impl FnMut(&Record)) -> bool {
        let (mut wanted, mut found) = (0, Vec::new());
        let durable = self.0.queue.durable();
        {
            let index = self.index();
            for id in ids {
                wanted += 1;
                found.extend(index.records.get(&id).filter(|arrival| *arrival < durable).map(|arrival| (arrival, id)));
            }
        }
        let mut whole = found.len() == wanted;
        // Sort, because consecutive records share a pack.
        found.sort_unstable();
        if self.read_records(&found, &mut f).is_err() {
            whole = false;
            let mut reader = Reader::new(self);
            found.iter().filter_map(|(arrival, id)| reader.record(*arrival, id).ok()).for_each(|record| f(&record));
        }
        whole
    }

    /// Calls `f` with the records of these arrival numbers, in order.
    pub(super) fn read_records(
        &self,
        arrivals: &[(u64, RecordId)],
        mut f: impl FnMut(&Record),
    ) -> Result<(), ReadError> {
        let read = |reader: &mut Reader<'_>, (arrival, id): &(u64, RecordId)| reader.record(*arrival, id);
        in_order(arrivals, BLOCK, || Reader::new(self), read, |record| record.map(|record| f(&record)))
    }

    /// Calls `f` with each stored lesson body, in arrival order.
    pub fn for_each_lesson(&self, f: impl FnMut(&Lesson)) -> Result<(), ReadError> {
        self.for_each_lesson_in(0..self.durable(), f)
    }

    /// As [`Store::for_each_lesson`], for a range of durable arrival numbers.
    pub(crate) fn for_each_lesson_in(&self, arrivals: Range<u64>, f: impl FnMut(&Lesson)) -> Result<(), ReadError> {
        self.read_lessons(&self.lesson_arrivals(arrivals), f)
    }

    /// As [`Store::for_each_lesson`], for the stored lessons among `ids`. Lessons in one pack share a read of it.
    pub fn for_each_lesson_among(&self, ids: &[LessonId], f: impl FnMut(&Lesson)) -> Result<(), ReadError> {
        let locate = |id: &LessonId| Some((self.shown(self.index().lessons.get(id))?, *id));
        let mut lessons: Vec<_> = ids.iter().filter_map(locate).collect();
        lessons.sort_unstable();
        lessons.dedup();
        self.read_lessons(&lessons, f)
    }

    fn read_lessons(&self, lessons: &[(u64, LessonId)], mut f: impl FnMut(&Lesson)) -> Result<(), ReadError> {
        let read = |reader: &mut Reader<'_>, (arrival, id): &(u64, LessonId)| reader.lesson(*arrival, id);
        in_order(
            lessons,
            BLOCK,
            || Reader::new(self),
            read,
            |lesson| lesson.map(|lesson| lesson.iter().for_each(&mut f)),
        )
    }

    /// The ids of all stored lessons in arrival order.
    pub fn lesson_ids(&self) -> Vec<LessonId> {
        self.lesson_arrivals(0..self.durable()).into_iter().map(|(_, id)| id).collect()
    }

    fn lesson_arrivals(&self, wanted: Range<u64>) -> Vec<(u64, LessonId)> {
        // Usually nothing is new, so avoid scanning up to millions of lessons.
        if wanted.is_empty() {
            return Vec::new();
        }
        let mut lessons: Vec<_> = self.index().lessons.iter().filter(|(a, _)| wanted.contains(a)).collect();
        lessons.sort_unstable();
        lessons
    }

    /// The arrival number below which all values are durable.
    pub(crate) fn durable(&self) -> u64 {
        self.0.queue.durable()
    }

    /// As [`Store::for_each_record`], for a range of durable arrival numbers.
    pub(crate) fn for_each_record_in(
        &self,
        bank: &BankId,
        arrivals: Range<u64>,
        f: impl FnMut(&Record),
    ) -> Result<(), ReadError> {
        let records: Vec<_> = self.index().records_of(bank, arrivals).collect();
        self.read_records(&records, f)
    }

    /// Digest of the durable contents below an arrival number.
    pub(crate) fn content_digest(&self, below: u64) -> ContentDigest {
        let below = below.min(self.0.queue.durable());
        let index = self.index();
        let mut out = ContentDigest::default();
        for (_, id) in index.lessons.iter().filter(|(arrival, _)| *arrival < below) {
            out.lessons += 1;
            out.add(1, &id.0);
        }
        for bank in index.banks.iter().filter(|bank| bank.info.is_some()) {
            for (_, id) in index.records_of(&bank.id, 0..below) {
                out.records += 1;
                out.add(2, &id.0);
            }
        }
        out
    }

    /// The exclusive arrival number below which the caller knows every durable lesson and record. `known_records` counts
    /// the caller's records of a bank, which must all be from this store. The slow test `knows_record` runs from the
    /// newest record backwards, until that count is explained.
    pub(crate) fn covered(
        &self,
        mut knows_lesson: impl FnMut(&LessonId) -> bool,
        known_records: impl Fn(&BankId) -> usize,
        knows_record: impl Fn(&BankId, &RecordId) -> bool,
    ) -> u64 {
        let durable = self.0.queue.durable();
        let lesson = self.index().lessons.iter().filter(|(_, id)| !knows_lesson(id)).map(|(arrival, _)| arrival).min();
        let first_unknown = |bank: &BankInfo| {
            let stored = self.index().records_of(&bank.id, 0..durable).count();
            let unknown = stored.checked_sub(known_records(&bank.id)).unwrap_or(usize::MAX);
            // `knows_record` reads the store, so the index must not stay locked.
            let before = |arrival| self.index().records_of(&bank.id, 0..arrival).next_back();
            let newest_first = std::iter::successors(before(durable), |(arrival, _)| before(*arrival));
            newest_first.filter(|(_, id)| !knows_record(&bank.id, id)).take(unknown).map(|(arrival, _)| arrival).min()
        };
        self.banks().iter().filter_map(first_unknown).chain(lesson).fold(durable, u64::min)
    }

    /// Lessons that records of the bank teach and whose body is not stored, sorted.
    pub fn missing_bodies(&self, bank: &BankId) -> Vec<LessonId> {
        let mut out: Vec<LessonId> =
            self.index().bank(bank).map(|b| b.missing.iter().copied().collect()).unwrap_or_default();
        out.sort_unstable();
        out
    }

    /// A run by its digest.
    pub fn run(&self, digest: &RunDigest) -> Result<Option<RunRow>, ReadError> {
        let arrival = self.index().runs.get(digest).map(|r| r.arrival);
        let Some(arrival) = self.shown(arrival) else { return Ok(None) };
        let name = || format!("run {}", digest_hex(digest));
        let Some(value) = Reader::new(self).fetch(Tree::Run, arrival, name)? else { return Ok(None) };
        let run = RunRow::from_value(&value).map_err(|e| damaged(name(), e))?;
        Ok(Some(run))
    }

    /// How a run ended, without reading it; `None` if it is not stored.
    pub fn run_outcome(&self, digest: &RunDigest) -> Option<Outcome> {
        let run = self.index().runs.get(digest).copied();
        run.filter(|r| r.arrival < self.0.queue.durable()).map(|r| r.outcome)
    }

    /// A run's approximate size in bytes, without reading the run. Never too low, and at most one part too high.
    pub fn run_bytes(&self, digest: &RunDigest) -> Option<u64> {
        let run = self.index().runs.get(digest).copied();
        run.map(|run| u64::from(run.parts) * frame::RUN_PART_BYTES as u64)
    }

    /// The runs of a task, in arrival order.
    pub fn runs_of_task(&self, task_key: &str) -> Result<Vec<RunRow>, ReadError> {
        self.run_digests_of_task(task_key).iter().filter_map(|digest| self.run(digest).transpose()).collect()
    }

    /// The digests of a task's runs, in arrival order: a task may have more runs than fit into memory.
    pub fn run_digests_of_task(&self, task_key: &str) -> Vec<RunDigest> {
        self.index().tasks.get(task_key).cloned().unwrap_or_default()
    }

    /// The digests of all stored runs, in arrival order.
    pub fn run_digests(&self) -> Vec<RunDigest> {
        self.finished_runs().into_iter().map(|run| run.digest).collect()
    }

    /// Up to two run digests whose hex form starts with `prefix`. Two mean that the prefix is ambiguous.
    pub fn find_runs(&self, prefix: &str) -> Vec<RunDigest> {
        let durable = self.0.queue.durable();
        let index = self.index();
        let shown = index.runs.iter().filter(|(_, run)| run.arrival < durable).map(|(digest, _)| *digest);
        let mut found: Vec<RunDigest> =
            shown.filter(|digest| crate::run::digest_hex(digest).starts_with(prefix)).take(2).collect();
        found.sort_unstable();
        found
    }

    /// The keys of all tasks that have runs, in no order.
    pub fn tasks(&self) -> Vec<String> {
        self.index().tasks.keys().cloned().collect()
    }

    /// Number of stored runs.
    pub fn run_count(&self) -> usize {
        self.index().runs.len()
    }

    /// The lowest sequence number for this node's next record. It rises whenever the store finds that it was restored or
    /// has lost data. Unlike the report of that opening, it outlasts the process.
    pub fn seq_floor(&self) -> u64 {
        self.index().seq_floor
    }

    /// A setting.
    pub fn setting(&self, name: &str) -> Option<Vec<u8>> {
        self.index().settings.get(name).map(|s| s.value.clone())
    }

    /// Operator notes from recovery and record admission, oldest first.
    pub fn notes(&self) -> Vec<String> {
        self.index().notes.clone()
    }

    /// Describes the first [`MAX_UNREADABLE`] values that could not be read since the store was opened. Reopening the
    /// store repairs them where possible.
    pub fn unreadable(&self) -> Vec<String> {
        self.0.unreadable.lines()
    }

    /// Checks that the store accepts writes. The error names the remedy.
    pub fn writable(&self) -> Result<(), WriteError> {
        self.0.queue.check()
    }

    /// Totals across all banks.
    pub fn counts(&self) -> Counts {
        let index = self.index();
        Counts {
            banks: index.banks.iter().filter(|b| b.info.is_some()).count(),
            records: index.records.len(),
            lessons: index.lessons.len(),
            runs: index.runs.len(),
        }
    }

    /// Records of one bank.
    pub fn record_count(&self, bank: &BankId) -> usize {
        self.index().bank(bank).map_or(0, |b| b.records.len())
    }
}

#[cfg(test)]
impl Store {
    /// Corrupts a record to simulate bit rot.
    pub(crate) fn rot(&self, record: &Record) {
        let arrival = self.index().records.get(&record.id()).unwrap();
        let first = self.index().pack_of(arrival).unwrap();
        let rot = |db: &sled::Db| {
            let mut pack = db.get(frame::pack_key(first))?.unwrap().to_vec();
            let bytes = record.bytes();
            let at = pack.windows(bytes.len()).position(|window| *window == bytes[..]).unwrap();
            pack[at + bytes.len() / 2] ^= 0x10;
            db.insert(frame::pack_key(first), pack).map(drop)
        };
        self.0.disk.with(rot).unwrap();
    }
}

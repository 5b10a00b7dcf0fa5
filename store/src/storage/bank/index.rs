//! The in-memory index from ids to arrival numbers.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    ops::Range,
    path::Path,
};

use foldhash::fast::RandomState;
use folklore_protocol::{AuthorId, BankId, LessonId, RecordId, RunDigest};

use super::{
    BankInfo,
    facts::{Fact, RecordFact, RunRef},
    id_map::{Arrivals, OwnState},
    run_logs::Logs,
};
use crate::storage::frame::Tree;

/// A map keyed by 32-byte hashes or public keys. A secret seed is enough to prevent hash flooding.
pub(crate) type IdMap<K, V> = HashMap<K, V, RandomState>;
/// A set of ids, with the same seeded hasher as `IdMap`.
pub(crate) type IdSet<K> = HashSet<K, RandomState>;

#[derive(Debug, Default)]
pub(crate) struct Index {
    /// The next arrival number to give out.
    pub next_arrival: u64,
    /// The lowest arrival number of each pack, ascending.
    pub packs: Vec<u64>,
    pub banks: Vec<BankState>,
    bank_of: IdMap<BankId, usize>,
    pub records: Arrivals<RecordId>,
    pub lessons: Arrivals<LessonId>,
    /// Lessons with a tombstone that have not been taught again locally.
    pub forgotten: IdSet<LessonId>,
    pub runs: IdMap<RunDigest, RunRef>,
    /// Tombstones of runs, by arrival number.
    pub erased_runs: BTreeMap<u64, RunDigest>,
    /// The inverse of `tasks`.
    task_of: IdMap<RunDigest, Box<str>>,
    pub tasks: HashMap<String, Vec<RunDigest>>,
    pub settings: HashMap<String, SettingRef>,
    /// Local authors: those whose keys sign on this node.
    pub own: BTreeSet<AuthorId>,
    /// Minimum sequence number for new local records; raised after a restore.
    pub seq_floor: u64,
    pub notes: Vec<String>,
    /// Logs of open runs.
    pub logs: Logs,
}

#[derive(Debug)]
pub(crate) struct BankState {
    pub id: BankId,
    pub info: Option<BankInfo>,
    /// The bank's rows of [`Index::records`], in arrival order.
    pub records: Vec<u32>,
    pub highest_seq: IdMap<AuthorId, u64>,
    pub own: IdMap<AuthorId, OwnState>,
    /// Lessons taught in this bank whose bodies are not stored. A record may name arbitrary bytes as an id, so this set
    /// uses the default hasher.
    pub missing: HashSet<LessonId>,
}

impl BankState {
    /// Adds the record in a row of [`Index::records`].
    pub fn add(&mut self, row: u32, record: &RecordFact) {
        self.records.push(row);
        let highest = self.highest_seq.entry(record.author).or_default();
        *highest = record.seq.max(*highest);
    }
}

#[derive(Debug, Clone)]
pub(crate) struct SettingRef {
    pub arrival: u64,
    pub generation: u64,
    pub value: Vec<u8>,
}

impl Index {
    /// The pack that contains the value with this arrival number, if any.
    pub fn pack_of(&self, arrival: u64) -> Option<u64> {
        let behind = self.packs.partition_point(|first| *first <= arrival);
        self.packs.get(behind.checked_sub(1)?).copied()
    }

    pub fn bank(&self, id: &BankId) -> Option<&BankState> {
        self.banks.get(*self.bank_of.get(id)?)
    }

    /// A bank's state, created on first use: after corruption, records may exist without their bank's name.
    pub fn bank_mut(&mut self, id: &BankId) -> &mut BankState {
        let at = *self.bank_of.entry(*id).or_insert_with(|| {
            self.banks.push(BankState {
                id: *id,
                info: None,
                records: Vec::new(),
                highest_seq: IdMap::default(),
                own: IdMap::default(),
                missing: HashSet::new(),
            });
            self.banks.len() - 1
        });
        &mut self.banks[at]
    }

    /// A bank's records with an arrival number in `range`, in arrival order.
    pub fn records_of(&self, bank: &BankId, range: Range<u64>) -> impl DoubleEndedIterator<Item = (u64, RecordId)> {
        let rows = self.bank(bank).map_or(&[][..], |bank| &bank.records);
        let position = |bound| rows.partition_point(|row| self.records.at(*row).is_some_and(|(it, _)| it < bound));
        let rows = rows.get(position(range.start)..position(range.end)).unwrap_or_default();
        rows.iter().filter_map(|row| self.records.at(*row))
    }

    /// A bank's records in arrival order, without the first `skipped`.
    pub fn records_after(&self, bank: &BankId, skipped: usize) -> impl Iterator<Item = (u64, RecordId)> {
        let rows = self.bank(bank).and_then(|bank| bank.records.get(skipped..)).unwrap_or_default();
        rows.iter().filter_map(|row| self.records.at(*row))
    }

    /// Moves some older rows of each table from the heap to scratch files in `dir`. Returns whether there were any.
    pub fn spill(&mut self, dir: &Path) -> bool {
        let own = self.banks.iter_mut().flat_map(|bank| bank.own.values_mut()).map(|own| own.spill(dir));
        own.chain([self.records.spill(dir), self.lessons.spill(dir)]).fold(false, |any, spilled| {
            let warn = |error| tracing::warn!(%error, "cannot write the store's index to disk; it stays in memory until there is room");
            any | spilled.map_err(warn).unwrap_or(false)
        })
    }

    /// Applies a fact. Order matters only among a bank's records, and for a body stored again after its tombstone.
    pub fn apply(&mut self, fact: &Fact) {
        match fact {
            Fact::Pack(first) => self.packs.push(*first),
            Fact::Record(arrival, record) => self.add_record(*arrival, record),
            Fact::Lesson(arrival, id) => self.add_lesson(*arrival, *id),
            Fact::Erased(Tree::Lesson, arrival, id) => self.forget(*arrival, LessonId(*id)),
            Fact::Erased(Tree::Run, arrival, digest) => self.erase_run(*arrival, digest),
            Fact::Erased(..) => {}
            Fact::Run(digest, task_key, run) => self.add_run(*digest, task_key, *run),
        }
    }

    fn add_record(&mut self, arrival: u64, record: &RecordFact) {
        if self.own.contains(&record.author) {
            self.bank_mut(&record.bank).own.entry(record.author).or_default().add(record);
        }
        let Some(row) = self.records.insert(record.id, arrival) else { return };
        self.bank_mut(&record.bank).add(row, record);
        record.body().into_iter().for_each(|lesson| self.await_body(&record.bank, lesson));
    }

    /// Lists a lesson that a bank teaches as missing, unless its body is stored or forgotten.
    pub fn await_body(&mut self, bank: &BankId, lesson: LessonId) {
        if !self.lessons.contains_key(&lesson) && !self.forgotten.contains(&lesson) {
            self.bank_mut(bank).missing.insert(lesson);
        }
    }

    fn forget(&mut self, arrival: u64, lesson: LessonId) {
        // The body was stored again after this tombstone.
        if self.lessons.get(&lesson) > Some(arrival) {
            return;
        }
        self.lessons.remove(&lesson);
        self.forgotten.insert(lesson);
        for bank in &mut self.banks {
            bank.missing.remove(&lesson);
        }
    }

    fn add_lesson(&mut self, arrival: u64, lesson: LessonId) {
        self.forgotten.remove(&lesson);
        if self.lessons.insert(lesson, arrival).is_some() {
            for bank in &mut self.banks {
                bank.missing.remove(&lesson);
            }
        }
    }

    fn erase_run(&mut self, arrival: u64, digest: &RunDigest) {
        self.erased_runs.insert(arrival, *digest);
        if self.runs.get(digest).is_none_or(|run| run.arrival != arrival) {
            return;
        }
        self.runs.remove(digest);
        if let Some(task) = self.task_of.remove(digest)
            && let Some(runs) = self.tasks.get_mut(&*task)
        {
            runs.retain(|run| run != digest);
            if runs.is_empty() {
                self.tasks.remove(&*task);
            }
        }
    }

    fn add_run(&mut self, digest: RunDigest, task_key: &str, run: RunRef) {
        if self.runs.insert(digest, run).is_none() {
            self.tasks.entry(task_key.to_owned()).or_default().push(digest);
            self.task_of.insert(digest, task_key.into());
        }
    }

    /// The number that `author`'s next record in `bank` gets, if there is one left.
    pub fn next_seq(&self, bank: &BankId, author: &AuthorId) -> Option<u64> {
        let highest = self.bank(bank).and_then(|b| b.highest_seq.get(author)).copied().unwrap_or(0);
        Some(highest.checked_add(1)?.max(self.seq_floor))
    }

    /// The highest sequence number that any local author has used in any bank.
    pub fn highest_own_seq(&self) -> u64 {
        let own = |author: &AuthorId| self.own.contains(author);
        self.banks.iter().flat_map(|b| &b.highest_seq).filter(|(a, _)| own(a)).map(|(_, s)| *s).max().unwrap_or(0)
    }
}

//! The index's tables with one row per record or lesson, kept in [mapped files](crate::mapped).

use std::{io, marker::PhantomData, path::Path};

use folklore_protocol::{LessonId, RecordId};

use super::facts::RecordFact;
use crate::mapped::{MappedRows, RowIndex, field, row};

/// The arrival number in the row of a removed id.
const REMOVED: u64 = u64::MAX;

/// Marks the row of a local record that neither teaches nor withdraws a lesson.
const NO_LESSON: u8 = 2;

/// A 32-byte id.
pub(crate) trait Id {
    fn new(bytes: [u8; 32]) -> Self;
    fn bytes(&self) -> &[u8; 32];
}

impl Id for RecordId {
    fn new(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    fn bytes(&self) -> &[u8; 32] {
        &self.0
    }
}

impl Id for LessonId {
    fn new(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    fn bytes(&self) -> &[u8; 32] {
        &self.0
    }
}

/// Arrival numbers by id.
#[derive(Debug)]
pub(crate) struct Arrivals<K> {
    /// Id 32 · arrival number u64.
    rows: MappedRows<40>,
    by_id: RowIndex<0, 32>,
    key: PhantomData<K>,
}

impl<K> Default for Arrivals<K> {
    fn default() -> Self {
        Self { rows: MappedRows::default(), by_id: RowIndex::default(), key: PhantomData }
    }
}

impl<K: Id> Arrivals<K> {
    pub fn len(&self) -> usize {
        self.by_id.len()
    }

    /// Adds a row that is not found by id until [`Arrivals::index_appended`].
    pub fn append(&mut self, id: K, arrival: u64) -> u32 {
        self.rows.push(row(&[id.bytes(), &arrival.to_le_bytes()]))
    }

    /// Indexes a table that was only appended to. An id keeps its last row. Returns whether any had several.
    pub fn index_appended(&mut self) -> bool {
        let displaced;
        (self.by_id, displaced) = RowIndex::of(&self.rows, 0..self.rows.len() as u32);
        displaced.iter().for_each(|number| self.rows.set(*number, row(&[&[0; 32], &REMOVED.to_le_bytes()])));
        !displaced.is_empty()
    }

    pub fn contains_key(&self, id: &K) -> bool {
        self.get(id).is_some()
    }

    pub fn get(&self, id: &K) -> Option<u64> {
        Some(self.at(self.by_id.find(&self.rows, id.bytes())?)?.0)
    }

    /// The arrival number and id in a row.
    pub fn at(&self, number: u32) -> Option<(u64, K)> {
        Self::decode(self.rows.get(number)?)
    }

    /// Sets an id's arrival number. Returns its row if the id is new.
    pub fn insert(&mut self, id: K, arrival: u64) -> Option<u32> {
        let row = row(&[id.bytes(), &arrival.to_le_bytes()]);
        if let Some(number) = self.by_id.find(&self.rows, id.bytes()) {
            self.rows.set(number, row);
            return None;
        }
        let number = self.rows.push(row);
        self.by_id.insert(&self.rows, number);
        Some(number)
    }

    pub fn remove(&mut self, id: &K) {
        if let Some(number) = self.by_id.remove(&self.rows, id.bytes()) {
            self.rows.set(number, row(&[id.bytes(), &REMOVED.to_le_bytes()]));
        }
    }

    /// All arrival numbers and ids, in insertion order.
    pub fn iter(&self) -> impl Iterator<Item = (u64, K)> {
        self.rows.iter().filter_map(Self::decode)
    }

    pub fn spill(&mut self, dir: &Path) -> io::Result<bool> {
        self.rows.spill(dir)
    }

    fn decode(row: &[u8; 40]) -> Option<(u64, K)> {
        let arrival = u64::from_le_bytes(field(row, 32));
        (arrival != REMOVED).then(|| (arrival, K::new(field(row, 0))))
    }
}

/// A local author's records in one bank.
#[derive(Debug, Default)]
pub(crate) struct OwnState {
    /// Sequence number u64 · record id 32 · lesson id 32 · taught u8, or [`NO_LESSON`].
    rows: MappedRows<73>,
    first_by_seq: RowIndex<0, 8>,
    latest_by_lesson: RowIndex<40, 72>,
}

/// An author's latest teaching or withdrawal of a lesson.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LatestTeaching {
    pub seq: u64,
    pub record: RecordId,
    /// Taught, and not withdrawn since.
    pub taught: bool,
}

impl OwnState {
    pub fn add(&mut self, record: &RecordFact) {
        let number = self.append(record);
        if self.with_seq(record.seq).is_none() {
            self.first_by_seq.insert(&self.rows, number);
        }
        self.keep_if_latest(number);
    }

    /// Adds a record that is not found until [`OwnState::index_appended`].
    pub fn append(&mut self, record: &RecordFact) -> u32 {
        let (lesson, taught) = record.word.map_or(([0; 32], NO_LESSON), |(lesson, taught)| (lesson.0, taught.into()));
        self.rows.push(row(&[&record.seq.to_le_bytes(), &record.id.0, &lesson, &[taught]]))
    }

    /// Indexes a state that was only appended to.
    pub fn index_appended(&mut self) {
        let all = 0..self.rows.len() as u32;
        let displaced;
        self.first_by_seq = RowIndex::of(&self.rows, all.clone().rev()).0;
        (self.latest_by_lesson, displaced) = RowIndex::of(&self.rows, all.filter(|row| self.teaching(*row).is_some()));
        displaced.into_iter().for_each(|number| self.keep_if_latest(number));
    }

    fn keep_if_latest(&mut self, number: u32) {
        if self.teaching(number).is_some_and(|(lesson, teaching)| self.latest(&lesson) < Some(teaching)) {
            self.latest_by_lesson.insert(&self.rows, number);
        }
    }

    fn teaching(&self, number: u32) -> Option<(LessonId, LatestTeaching)> {
        let row = self.rows.get(number).filter(|row| row[72] != NO_LESSON)?;
        let (seq, record) = (u64::from_le_bytes(field(row, 0)), RecordId(field(row, 8)));
        Some((LessonId(field(row, 40)), LatestTeaching { seq, record, taught: row[72] == 1 }))
    }

    /// The first record that arrived with this sequence number.
    pub fn with_seq(&self, seq: u64) -> Option<RecordId> {
        let row = self.rows.get(self.first_by_seq.find(&self.rows, &seq.to_le_bytes())?)?;
        Some(RecordId(field(row, 8)))
    }

    pub fn latest(&self, lesson: &LessonId) -> Option<LatestTeaching> {
        Some(self.teaching(self.latest_by_lesson.find(&self.rows, &lesson.0)?)?.1)
    }

    pub fn spill(&mut self, dir: &Path) -> io::Result<bool> {
        self.rows.spill(dir)
    }
}

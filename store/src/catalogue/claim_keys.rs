//! Which records are about which lesson: in memory for recent records, and in the catalogue file for the others.

use std::{collections::BTreeSet, sync::Arc};

use folklore_protocol::{AuthorId, LessonId, Record, RecordId};

use crate::search::sections::{Sections, take};

/// The catalogue file's sections that [`StoredClaims`] reads.
pub(super) const STARTS: usize = 3;
pub(super) const CLAIMS: usize = 4;
pub(super) const CLAIM_BYTES: usize = 50;

/// Orders a lesson's records: the first 8 bytes of the author, the sequence number and the record id.
pub(super) type ClaimKey = (u64, u64, RecordId);

pub(super) fn author_prefix(author: &AuthorId) -> u64 {
    u64::from_be_bytes(author.0.first_chunk().copied().unwrap_or_default())
}

pub(super) fn claim_key(record: &Record) -> ClaimKey {
    (author_prefix(&record.author()), record.seq(), record.id())
}

/// Record keys by lesson. One flat set, because most lessons have one record and a set of one costs 500 bytes.
#[derive(Debug, Default)]
pub(super) struct Claims(BTreeSet<SortedClaim>);

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct SortedClaim {
    /// The start of the lesson's id. It decides most comparisons without a call of `memcmp`, and in the same way.
    prefix: u64,
    claim: (LessonId, ClaimKey),
}

impl SortedClaim {
    fn new(lesson: LessonId, key: ClaimKey) -> Self {
        Self { prefix: u64::from_be_bytes(lesson.0.first_chunk().copied().unwrap_or_default()), claim: (lesson, key) }
    }
}

impl Claims {
    /// Adds a record and returns whether it is new.
    pub fn insert(&mut self, lesson: LessonId, key: ClaimKey) -> bool {
        self.0.insert(SortedClaim::new(lesson, key))
    }

    /// A lesson's records, ordered by author and sequence number.
    pub fn of(&self, lesson: &LessonId) -> impl Iterator<Item = ClaimKey> {
        self.starting_at(*lesson).take_while(move |(id, _)| id == lesson).map(|(_, key)| *key)
    }

    /// Whether any record is about a lesson.
    pub fn speaks_of(&self, lesson: &LessonId) -> bool {
        self.of(lesson).next().is_some()
    }

    /// The lesson of each record, ascending from `first`.
    pub fn lessons_from(&self, first: LessonId) -> impl Iterator<Item = LessonId> {
        self.starting_at(first).map(|(lesson, _)| *lesson)
    }

    fn starting_at(&self, first: LessonId) -> impl Iterator<Item = &(LessonId, ClaimKey)> {
        self.0.range(SortedClaim::new(first, (0, 0, RecordId([0; 32])))..).map(|sorted| &sorted.claim)
    }

    /// All claims, ordered by lesson.
    pub fn iter(&self) -> impl Iterator<Item = &(LessonId, ClaimKey)> {
        self.0.iter().map(|sorted| &sorted.claim)
    }
}

/// The claims section of the mapped file.
#[derive(Debug, Default)]
pub(super) struct StoredClaims(pub Option<Arc<Sections>>);

impl StoredClaims {
    /// The records of a bank about the lesson of a slot.
    pub fn of(&self, slot: u32, bank: u16) -> impl Iterator<Item = ClaimKey> {
        self.at(slot).iter().filter_map(move |bytes| decode_claim(bytes).filter(|(of, _)| *of == bank)).map(|c| c.1)
    }

    /// Whether the catalogue file lists this record for the slot and bank.
    pub fn has(&self, slot: u32, bank: u16, key: &ClaimKey) -> bool {
        // Use binary search, because a lesson can have any number of claims.
        self.at(slot).binary_search_by(|bytes| decode_claim(bytes).cmp(&Some((bank, *key)))).is_ok()
    }

    pub fn at(&self, slot: u32) -> &[[u8; CLAIM_BYTES]] {
        let range = || {
            let starts = self.0.as_ref()?.get(STARTS).as_chunks::<4>().0;
            let start = u32::from_le_bytes(*starts.get(slot as usize)?) as usize;
            let end = u32::from_le_bytes(*starts.get(slot as usize + 1)?) as usize;
            self.0.as_ref()?.get(CLAIMS).as_chunks::<CLAIM_BYTES>().0.get(start..end)
        };
        range().unwrap_or_default()
    }
}

pub(super) fn decode_claim(mut bytes: &[u8]) -> Option<(u16, ClaimKey)> {
    let bank = u16::from_le_bytes(take(&mut bytes)?);
    let (author, seq) = (u64::from_le_bytes(take(&mut bytes)?), u64::from_le_bytes(take(&mut bytes)?));
    Some((bank, (author, seq, RecordId(take(&mut bytes)?))))
}

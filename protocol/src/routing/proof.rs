//! Packs the records behind a lesson into a response, and verifies them on arrival.

use serde::Serialize;

use crate::{
    model::{
        bank::BankId,
        canonical::encoded_len,
        identity::Keys,
        lesson::{Lesson, LessonId},
        record::{Record, UnverifiedRecord},
    },
    query_event::SearchHits,
    wire::{
        message::{ITEMS_BUDGET_BYTES, MAX_FETCH},
        query::RawHit,
    },
};

/// Leaves room for the largest body and the context within [`ITEMS_BUDGET_BYTES`].
const CLAIMS_BUDGET_BYTES: usize = 16 * 1024;

/// The leading items that fit a response, and whether any are left.
pub(super) fn page<T: Serialize>(items: impl Iterator<Item = T>) -> (Vec<T>, bool) {
    take_bytes(items, ITEMS_BUDGET_BYTES)
}

pub(super) fn take_bytes<T: Serialize>(items: impl Iterator<Item = T>, budget: usize) -> (Vec<T>, bool) {
    let (mut taken, mut used) = (Vec::new(), 0);
    for item in items {
        used += encoded_len(&item);
        if used > budget || taken.len() == MAX_FETCH {
            return (taken, true);
        }
        taken.push(item);
    }
    (taken, false)
}

pub(super) fn pack(records: &[Record]) -> Vec<Vec<u8>> {
    take_bytes(records.iter().map(|record| record.bytes().to_vec()), CLAIMS_BUDGET_BYTES).0
}

pub(super) fn pack_context(records: &[Record]) -> Vec<Vec<u8>> {
    take_bytes(records.iter().map(|record| record.bytes().to_vec()), SearchHits::MAX_CONTEXT_BYTES).0
}

/// Whether a record may come with lessons that it is not about.
fn is_context(record: &Record) -> bool {
    let claim = record.claim();
    claim.successor().is_some() || (claim.lesson_id().is_none() && !claim.is_control())
}

/// Checks the contents of one response. Any failure means that the holder forged it.
pub(super) struct Verifier {
    bank: BankId,
    keys: Keys,
}

impl Verifier {
    pub fn new(bank: BankId) -> Self {
        Self { bank, keys: Keys::default() }
    }

    /// The records about a lesson, and its context.
    pub fn claims(&mut self, lesson: LessonId, records: &[Vec<u8>]) -> Option<Vec<Record>> {
        self.verify(records, |record| record.claim().lesson_id() == Some(lesson) || is_context(record))
    }

    pub fn context(&mut self, records: &[Vec<u8>]) -> Option<Vec<Record>> {
        self.verify(records, is_context)
    }

    fn verify(&mut self, records: &[Vec<u8>], belongs: impl Fn(&Record) -> bool) -> Option<Vec<Record>> {
        let verify = |bytes: &Vec<u8>| {
            let record = UnverifiedRecord::parse(bytes).ok()?.verify_with(&mut self.keys).ok()?;
            (record.bank() == self.bank && belongs(&record)).then_some(record)
        };
        records.iter().map(verify).collect()
    }

    pub fn hit(&mut self, hit: &RawHit) -> Option<(Lesson, Vec<Record>)> {
        let lesson = Lesson::from_bytes(&hit.body).ok()?;
        let records = self.verify(&hit.records, |record| record.claim().lesson_id() == Some(lesson.id()))?;
        records.iter().any(|record| record.claim().body().is_some()).then_some((lesson, records))
    }
}

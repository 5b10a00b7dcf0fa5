//! Tracks which sequence numbers have arrived, because peers deliver the records of one commit in any order.

use std::collections::BTreeMap;

use folklore_protocol::{AuthorId, BankId, Record};

/// No author writes so many records. A store skips more numbers than this after it was restored from a backup.
const MAX_MISSING: u64 = 1 << 32;

/// Each author's ranges of consecutive sequence numbers, by their first number.
#[derive(Default)]
pub(super) struct Sequences(BTreeMap<(BankId, AuthorId), BTreeMap<u64, Range>>);

#[derive(Clone, Copy)]
struct Range {
    /// The time of its first record. The records of one commit have the same time.
    first_ms: u64,
    last_seq: u64,
}

impl Sequences {
    pub fn add(&mut self, record: &Record) {
        let ranges = self.0.entry((record.bank(), record.author())).or_default();
        let seq = record.seq();
        if ranges.range(..=seq).next_back().is_some_and(|(_, range)| seq <= range.last_seq) {
            return;
        }
        let following = seq.checked_add(1).and_then(|next| ranges.remove(&next));
        let last_seq = following.map_or(seq, |range| range.last_seq);
        match ranges.range_mut(..seq).next_back() {
            Some((_, preceding)) if preceding.last_seq + 1 == seq => preceding.last_seq = last_seq,
            _ => {
                ranges.insert(seq, Range { first_ms: record.fields().at_ms, last_seq });
            }
        }
    }

    /// The number through which all records have arrived, counting from the start of an added record's commit. `None`
    /// if an earlier record of that commit may be missing.
    pub fn unbroken_through(&self, record: &Record) -> Option<u64> {
        let ranges = self.0.get(&(record.bank(), record.author()))?;
        let mut latest_first = ranges.range(..=record.seq()).rev();
        let (first_seq, range) = latest_first.next()?;
        let before_gap = latest_first.next().map_or(0, |(_, preceding)| preceding.last_seq);
        let missing = first_seq.saturating_sub(before_gap + 1);
        if range.first_ms == record.fields().at_ms && (1..=MAX_MISSING).contains(&missing) {
            return None;
        }
        Some(range.last_seq)
    }
}

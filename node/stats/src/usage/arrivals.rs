//! When other nodes' lessons reached this node, in bounded space.

use std::collections::BTreeMap;

use data_encoding::HEXLOWER;
use folklore_api::TimeMs;
use folklore_protocol::RecordId;
use serde::{Deserialize, Serialize};

const MAX_RECORDS: usize = 4_096;
/// The bytes of a record's id that name it here.
const KEY_BYTES: usize = 8;

/// Milliseconds since the epoch, by the record that teaches a lesson. A second author's record therefore cannot pass
/// for the lesson's arrival, nor can its record in another bank.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Arrivals(BTreeMap<String, u64>);

impl Arrivals {
    /// Keeps a record's first time. If the table is full, its oldest quarter is dropped first.
    pub fn add(&mut self, record: &RecordId, now: TimeMs) {
        if self.0.len() >= MAX_RECORDS && self.get(record).is_none() {
            let mut times = Vec::from_iter(std::mem::take(&mut self.0));
            times.sort_by_key(|(_, time)| *time);
            self.0 = times.into_iter().skip(MAX_RECORDS / 4).collect();
        }
        self.0.entry(key(record)).or_insert(now.0);
    }

    pub fn get(&self, record: &RecordId) -> Option<TimeMs> {
        self.0.get(&key(record)).copied().map(TimeMs)
    }
}

fn key(record: &RecordId) -> String {
    HEXLOWER.encode(&record.0[..KEY_BYTES])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_time_is_kept_and_the_oldest_arrivals_give_way() {
        let record = |number: u64| RecordId(*blake3::hash(&number.to_le_bytes()).as_bytes());
        let last = 3 * MAX_RECORDS as u64;
        let mut arrivals = Arrivals::default();
        for number in 0..=last {
            arrivals.add(&record(number), TimeMs(number));
            assert!(arrivals.0.len() <= MAX_RECORDS);
        }
        arrivals.add(&record(last), TimeMs(last + 1));
        assert_eq!(arrivals.get(&record(last)), Some(TimeMs(last)));
        assert_eq!(arrivals.get(&record(last - 3_000)), Some(TimeMs(last - 3_000)));
        assert_eq!(arrivals.get(&record(0)), None);
    }
}

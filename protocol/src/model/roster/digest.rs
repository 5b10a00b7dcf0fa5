//! Hashes by which a query-only member compares its control records with a holder's.

use super::Roster;
use crate::model::{claim::Claim, record::Record};

/// Control records are compared in this many groups, so that a change transfers only its group.
pub(crate) const ROSTER_BUCKETS: usize = 64;

fn bucket_of(record: &Record) -> usize {
    usize::from(record.id().0[0]) % ROSTER_BUCKETS
}

impl Roster {
    /// A hash chain over the ids in each bucket; 0 for an empty one.
    pub(crate) fn buckets(&self) -> &[u64] {
        self.buckets.get_or_init(|| {
            let mut buckets = vec![0u64; ROSTER_BUCKETS];
            for record in self.records() {
                let bucket = &mut buckets[bucket_of(record)];
                let hash = blake3::keyed_hash(&record.id().0, &bucket.to_le_bytes());
                *bucket = u64::from_le_bytes(std::array::from_fn(|n| hash.as_bytes()[n]));
            }
            buckets
        })
    }

    pub(crate) fn digest(&self) -> u64 {
        self.buckets().iter().fold(0, |sum, bucket| sum.wrapping_add(*bucket))
    }

    /// The records in the buckets that differ from `theirs`, each after those that its admission depends on.
    pub(crate) fn differing(&self, theirs: &[u64]) -> Vec<&Record> {
        let differs = |bucket: usize| theirs.get(bucket) != self.buckets().get(bucket);
        let mut records: Vec<&Record> = self.records().filter(|record| differs(bucket_of(record))).collect();
        records.sort_by_cached_key(|record| {
            let is_rotation = matches!(record.claim(), Claim::Rotated { .. } | Claim::Succeeds { .. });
            (!self.has_been_owner(&record.author()), !is_rotation)
        });
        records
    }
}

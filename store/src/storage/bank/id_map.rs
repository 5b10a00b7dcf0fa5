//! A sharded map from ids to arrival numbers, sized for millions of entries.

use std::hash::Hash;

use folklore_protocol::{lesson::LessonId, record::RecordId};

use super::index::IdMap;

/// An id that is a hash, so its first byte is uniformly distributed.
pub(crate) trait Hashed: Copy + Eq + Hash {
    fn first_byte(&self) -> u8;
}

impl Hashed for RecordId {
    fn first_byte(&self) -> u8 {
        self.0[0]
    }
}

impl Hashed for LessonId {
    fn first_byte(&self) -> u8 {
        self.0[0]
    }
}

/// Arrival numbers by id, sharded by first byte. Resizing one table of four million entries would stall the store for a
/// second; a shard takes a few milliseconds.
#[derive(Debug)]
pub(crate) struct ShardedIdMap<K>(Box<[IdMap<K, u64>]>);

impl<K: Hashed> Default for ShardedIdMap<K> {
    fn default() -> Self {
        Self((0..=u8::MAX).map(|_| IdMap::default()).collect())
    }
}

impl<K: Hashed> ShardedIdMap<K> {
    pub fn len(&self) -> usize {
        self.0.iter().map(|table| table.len()).sum()
    }

    /// Reserves capacity for `more` uniformly distributed ids.
    pub fn reserve(&mut self, more: usize) {
        let each = more / self.0.len();
        // A shard exceeds its expected size by four times the square root only once in thousands of cases.
        let each = each + 4 * each.isqrt();
        self.0.iter_mut().for_each(|table| table.reserve(each));
    }

    pub fn contains_key(&self, id: &K) -> bool {
        self.get(id).is_some()
    }

    pub fn get(&self, id: &K) -> Option<&u64> {
        self.0[usize::from(id.first_byte())].get(id)
    }

    /// Inserts an id and returns its previous arrival number.
    pub fn insert(&mut self, id: K, arrival: u64) -> Option<u64> {
        self.0[usize::from(id.first_byte())].insert(id, arrival)
    }

    /// Removes an id and returns its arrival number.
    pub fn remove(&mut self, id: &K) -> Option<u64> {
        self.0[usize::from(id.first_byte())].remove(id)
    }

    /// Iterates over ids and arrival numbers in arbitrary order.
    pub fn iter(&self) -> impl Iterator<Item = (&K, &u64)> {
        self.0.iter().flatten()
    }
}

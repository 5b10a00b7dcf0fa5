//! Caches the term ids of recent chunks of text. Words repeat, and a lookup costs a tenth of tokenising.
//!
//! The cache is set-associative, and each set is ordered by last use. Chunks that occur once, such as numbers, therefore
//! displace few common words. A lookup is mostly a wait for memory, which [`ChunkCache::prefetch`] hides.

use std::hash::BuildHasher;

use foldhash::fast::RandomState;

use crate::raw::prefetch;

/// Entries per set.
const WAYS: usize = 4;
/// The cache grows from 16 KiB to 16 MiB.
const SETS_MIN: usize = 1 << 6;
const SETS_MAX: usize = 1 << 16;
/// With these limits, an entry fills one line of the CPU cache. Longer chunks are rare and are not cached.
const TEXT_BYTES_MAX: usize = 30;
const TERMS_MAX: usize = 8;

/// An unused entry is that of the empty chunk, which has no terms.
#[derive(Clone, Copy, Debug, Default)]
#[repr(align(64))]
struct CachedChunk {
    text: [u8; TEXT_BYTES_MAX],
    text_bytes: u8,
    terms: [u32; TERMS_MAX],
    term_count: u8,
}

impl CachedChunk {
    fn new(chunk: &str, terms: &[u32]) -> Option<Self> {
        let mut entry = Self { text_bytes: chunk.len() as u8, term_count: terms.len() as u8, ..Self::default() };
        entry.text.get_mut(..chunk.len())?.copy_from_slice(chunk.as_bytes());
        entry.terms.get_mut(..terms.len())?.copy_from_slice(terms);
        Some(entry)
    }

    fn text(&self) -> &[u8] {
        &self.text[..usize::from(self.text_bytes)]
    }

    fn terms(&self) -> &[u32] {
        &self.terms[..usize::from(self.term_count)]
    }
}

#[derive(Debug, Default)]
pub(super) struct ChunkCache {
    /// Their number is a power of two, or zero before the first insertion.
    sets: Vec<[CachedChunk; WAYS]>,
    insertions: usize,
    hasher: RandomState,
}

impl ChunkCache {
    /// Starts to load the entries in which a chunk most likely is.
    pub fn prefetch(&self, chunk: &str) {
        if let Some([first, second, ..]) = self.sets.get(self.set_of(chunk.as_bytes())) {
            prefetch(&first.text);
            prefetch(&second.text);
        }
    }

    pub fn get(&self, chunk: &str) -> Option<&[u32]> {
        let set = self.sets.get(self.set_of(chunk.as_bytes()))?;
        set.iter().find(|entry| entry.text() == chunk.as_bytes()).map(CachedChunk::terms)
    }

    /// Like [`ChunkCache::get`], and marks the chunk as recently used.
    pub fn touch(&mut self, chunk: &str) -> Option<&[u32]> {
        let number = self.set_of(chunk.as_bytes());
        let set = self.sets.get_mut(number)?;
        let way = set.iter().position(|entry| entry.text() == chunk.as_bytes())?;
        for at in (0..way).rev() {
            set.swap(at, at + 1);
        }
        Some(set[0].terms())
    }

    pub fn insert(&mut self, chunk: &str, terms: &[u32]) {
        let Some(entry) = CachedChunk::new(chunk, terms) else { return };
        self.insertions += 1;
        if self.sets.len() < SETS_MAX && self.insertions > self.sets.len() * WAYS / 2 {
            self.grow();
        }
        self.put(entry);
    }

    fn grow(&mut self) {
        let sets = vec![[CachedChunk::default(); WAYS]; SETS_MIN.max(2 * self.sets.len())];
        for set in std::mem::replace(&mut self.sets, sets) {
            set.into_iter().rev().filter(|entry| entry.text_bytes > 0).for_each(|entry| self.put(entry));
        }
    }

    /// Replaces the least recently used entry of a set.
    fn put(&mut self, entry: CachedChunk) {
        let number = self.set_of(entry.text());
        let set = &mut self.sets[number];
        set.copy_within(..WAYS - 1, 1);
        set[0] = entry;
    }

    fn set_of(&self, text: &[u8]) -> usize {
        self.hasher.hash_one(text) as usize & self.sets.len().saturating_sub(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chunk_in_use_outlasts_a_flood_of_others_and_the_size_stays_bounded() {
        let mut cache = ChunkCache::default();
        cache.insert("common", &[7, 8]);
        for number in 0..(2 * SETS_MAX * WAYS) as u32 {
            let chunk = number.to_string();
            cache.insert(&chunk, &[number]);
            assert_eq!(cache.get(&chunk), Some(&[number][..]));
            assert_eq!(cache.touch("common"), Some(&[7, 8][..]));
        }
        assert_eq!(size_of_val(&cache.sets[..]), 16 << 20);
    }

    #[test]
    fn a_chunk_over_the_limits_is_not_cached_in_part() {
        let mut cache = ChunkCache::default();
        let long = "x".repeat(TEXT_BYTES_MAX + 1);
        cache.insert(&long, &[1]);
        cache.insert("many", &[1; TERMS_MAX + 1]);
        cache.insert("fits", &[1; TERMS_MAX]);
        assert_eq!(cache.get(&long), None);
        assert_eq!(cache.get(&long[1..]), None);
        assert_eq!(cache.get("many"), None);
        assert_eq!(cache.get("fits"), Some(&[1; TERMS_MAX][..]));
    }
}

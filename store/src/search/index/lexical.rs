//! An incrementally updated BM25 index over the terms of [`super::tokens`].
//!
//! Unlike with `tantivy`, an added document is searchable without a commit, scores depend only on the set of documents,
//! unindexed documents can be ranked alongside, and a match reports the query coverage that the relevance gate needs.
//! The index can be saved to a file that the next open maps, with later additions in memory.
//!
//! Each document has an ascending internal *document number* (`place` in the code), so posting lists are append-only.
//! Postings and per-document term lists are delta-encoded. Removal leaves a tombstone and updates the frequencies;
//! postings are compacted once more than half of the documents are tombstones.

mod background;
mod bag;
mod chunk_cache;
mod documents;
mod packed;
mod query;
mod search;
mod stored;
mod term_list;
#[cfg(test)]
mod tests;
mod weigh;

use std::{collections::hash_map::Entry, sync::Mutex};

use foldhash::HashMap;

pub use background::specificity;
pub(crate) use background::{FUNCTION_SPECIFICITY, background_words};
pub(crate) use bag::WeightedBag;
pub use bag::{Bag, Strangers};
pub use query::{LexicalQuery, Match, TermCounts, Weighed};
pub(crate) use term_list::TermList;
pub use weigh::Corpus;
pub(crate) use weigh::Statistics;

use crate::{
    raw::prefetch,
    search::index::tokens::{chunk_terms, chunks},
};
use background::background_share;
use chunk_cache::ChunkCache;
use documents::Documents;
use packed::Unpack;
use search::Sums;
use stored::{Base, TermRef};

/// BM25 term frequency saturation (Robertson and Zaragoza 2009).
const K1: f32 = 1.2;
/// BM25 length normalization.
const B: f32 = 0.75;

/// Minimum documents, including removed ones, for compaction.
const REWRITE_MIN: usize = 1024;
/// The length of a removed document: longer than any can be, whose text is bounded.
const REMOVED: u32 = u32::MAX;
/// Marks a slot without a document.
const NONE: u32 = u32::MAX;
/// Postings that are read in the time that it takes to read one document: a miss of the cache and some ninety terms.
const POSTINGS_PER_DOCUMENT: usize = 64;
/// More terms than most documents have.
const TYPICAL_TERMS: usize = 256;

/// A term's postings and statistics.
#[derive(Debug)]
struct Term {
    /// Ascending document numbers with term frequencies. Includes removed documents, but not postings in the index
    /// file.
    postings: Vec<u8>,
    /// The base of the first delta: one past the term's last document number in the index file.
    from: u64,
    last: Option<u32>,
    /// Document frequency.
    documents: u32,
    /// Highest term frequency ever seen.
    count_max: u32,
    /// The length of the shortest document that ever contained the term.
    length_min: u32,
    /// The share of background documents that contain the term.
    background: f32,
}

/// An inverted index that grows and shrinks in place.
///
/// Scores depend only on the current set of documents, not on insertion order or past removals.
#[derive(Debug, Default)]
pub struct LexicalIndex {
    /// The part of the index that was loaded from a file.
    base: Base,
    /// Number of leading documents that are in the index file; 0 after compaction.
    stored_documents: usize,
    /// Ids of terms that are not in the index file. Numbering continues after the stored terms.
    term_ids: HashMap<Box<str>, u32>,
    chunks: ChunkCache,
    /// Terms that the index file does not have.
    terms: Vec<Term>,
    /// Terms from the index file whose documents have changed since it was loaded.
    changed: HashMap<u32, Term>,
    /// The slot of each document number.
    slots: Vec<u32>,
    /// The documents that are not in the index file.
    documents: Documents,
    /// Each document's length in terms, or [`REMOVED`].
    lengths: Vec<u32>,
    /// The [`short_length`] of each document when it was added. A bounded search reads all of them.
    short_lengths: Vec<u8>,
    /// The document number of each slot, or [`NONE`].
    place_of_slot: Vec<u32>,
    /// Number of slots that have a document.
    held: usize,
    /// Total length of all live documents, in terms.
    length_sum: u64,
    /// Reusable score accumulators. Allocating one takes longer than most queries.
    sums: Mutex<Vec<Sums>>,
}

/// A length in one byte. The highest value stands for any length from there on.
fn short_length(length: u32) -> u8 {
    u8::try_from(length).unwrap_or(u8::MAX)
}

impl LexicalIndex {
    /// An empty index.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Number of documents.
    #[must_use]
    pub fn len(&self) -> usize {
        self.held
    }

    /// Whether the index has no documents.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.held == 0
    }

    /// Bytes of packed postings and documents.
    #[must_use]
    pub fn packed_bytes(&self) -> usize {
        let ids = 0..self.terms_known();
        let postings: usize = ids.filter_map(|id| self.term_at(id)).map(|t| t.stored.len() + t.added.len()).sum();
        let stored: usize = (0..self.stored_documents).map(|place| self.base.document(place).len()).sum();
        postings + stored + self.documents.bytes()
    }

    /// Indexes `texts` together as the document of `slot`, replacing any previous document.
    pub fn add(&mut self, slot: u32, texts: &[&str]) {
        self.remove(slot);
        let mut ids = self.intern_texts(texts);
        let length = u32::try_from(ids.len()).unwrap_or(REMOVED).min(REMOVED - 1);
        ids.sort_unstable();
        // Slots are u32, and compaction keeps document numbers below twice the slot count. A document whose number
        // would overflow is not indexed.
        let Some(place) = u32::try_from(self.slots.len()).ok().filter(|place| *place != NONE) else { return };
        // Overlap the cache misses of the loop below.
        for term in ids.iter().filter_map(|id| self.changed.get(id)) {
            prefetch(&term.postings[term.postings.len().saturating_sub(1)..]);
        }
        let mut bytes = Vec::with_capacity(2 * ids.len());
        let mut last = None;
        for same in ids.chunk_by(|a, b| a == b) {
            let (Some(&id), Ok(count)) = (same.first(), u32::try_from(same.len())) else { continue };
            packed::push(&mut bytes, last, id, count);
            last = Some(id);
            if let Some(term) = self.term_mut(id) {
                packed::push(&mut term.postings, term.last, place, count);
                term.last = Some(place);
                term.documents += 1;
                term.count_max = term.count_max.max(count);
                term.length_min = term.length_min.min(length);
            }
        }
        self.documents.push(&bytes);
        self.slots.push(slot);
        self.lengths.push(length);
        self.short_lengths.push(short_length(length));
        self.length_sum += u64::from(length);
        self.set_place(slot, place);
        self.held += 1;
    }

    fn set_place(&mut self, slot: u32, place: u32) {
        if self.place_of_slot.len() <= slot as usize {
            self.place_of_slot.resize(slot as usize + 1, NONE);
        }
        if let Some(held) = self.place_of_slot.get_mut(slot as usize) {
            *held = place;
        }
    }

    #[inline]
    fn place(&self, slot: u32) -> Option<u32> {
        self.place_of_slot.get(slot as usize).copied().filter(|place| *place != NONE)
    }

    /// Terms that have a number.
    fn terms_known(&self) -> u32 {
        (self.base.terms() + self.terms.len()) as u32
    }

    /// Whether postings in the index file are still a part of the index.
    fn stored_postings_hold(&self) -> bool {
        self.stored_documents == self.base.documents()
    }

    /// A term by its number.
    fn term_at(&self, id: u32) -> Option<TermRef<'_>> {
        if let Some(own) = (id as usize).checked_sub(self.base.terms()) {
            return self.terms.get(own).map(|term| TermRef::of_term(&[], term));
        }
        let mut stored = self.base.term(id)?;
        if !self.stored_postings_hold() {
            stored.postings = &[];
        }
        Some(match self.changed.get(&id) {
            Some(term) => TermRef::of_term(stored.postings, term),
            None => TermRef::of_stored(stored),
        })
    }

    /// A term by its number, to be changed.
    fn term_mut(&mut self, id: u32) -> Option<&mut Term> {
        if let Some(own) = (id as usize).checked_sub(self.base.terms()) {
            return self.terms.get_mut(own);
        }
        let vacant = match self.changed.entry(id) {
            Entry::Occupied(changed) => return Some(changed.into_mut()),
            Entry::Vacant(vacant) => vacant,
        };
        let stored = self.base.term(id)?;
        Some(vacant.insert(Term {
            postings: Vec::new(),
            from: stored.last.map_or(0, |last| u64::from(last) + 1),
            last: stored.last,
            documents: stored.documents,
            count_max: stored.count_max,
            length_min: stored.length_min,
            background: stored.background,
        }))
    }

    /// The term's document numbers, ascending, with frequencies. Includes removed documents.
    fn postings(&self, id: u32) -> impl Iterator<Item = (u32, u32)> {
        self.term_at(id).into_iter().flat_map(|term| term.postings())
    }

    fn id_of(&self, term: &str) -> Option<u32> {
        self.term_ids.get(term).copied().or_else(|| self.base.find(term))
    }

    /// The packed terms of a document, by document number.
    #[inline]
    fn packed(&self, place: u32) -> &[u8] {
        match (place as usize).checked_sub(self.stored_documents) {
            None => self.base.document(place as usize),
            Some(own) => self.documents.get(own),
        }
    }

    /// The ids of the terms of `texts`, with repetitions.
    fn intern_texts(&mut self, texts: &[&str]) -> Vec<u32> {
        let mut words: Vec<&str> = Vec::with_capacity(TYPICAL_TERMS);
        for word in texts.iter().flat_map(|text| text.split_whitespace()) {
            self.chunks.prefetch(word);
            words.push(word);
        }
        let mut ids = Vec::with_capacity(TYPICAL_TERMS);
        for word in words {
            // An ASCII word is a chunk already, and splitting costs as much as the lookup.
            if word.is_ascii() {
                self.chunk(word, &mut ids);
            } else {
                chunks(word, |chunk| self.chunk(chunk, &mut ids));
            }
        }
        ids
    }

    /// Appends the terms of a chunk of text.
    fn chunk(&mut self, chunk: &str, ids: &mut Vec<u32>) {
        if let Some(known) = self.chunks.touch(chunk) {
            ids.extend_from_slice(known);
            return;
        }
        let terms: Box<[u32]> = chunk_terms(chunk).into_iter().map(|token| self.intern(token.term)).collect();
        ids.extend_from_slice(&terms);
        self.chunks.insert(chunk, &terms);
    }

    fn intern(&mut self, term: String) -> u32 {
        if let Some(id) = self.id_of(&term) {
            return id;
        }
        let id = self.terms_known();
        let background = background_share(&term);
        self.term_ids.insert(term.into_boxed_str(), id);
        let (documents, count_max, length_min) = (0, 0, REMOVED);
        let postings = Vec::new();
        self.terms.push(Term { postings, from: 0, last: None, documents, count_max, length_min, background });
        id
    }

    /// Removes the document of `slot`; says whether there was one.
    pub fn remove(&mut self, slot: u32) -> bool {
        let Some(place) = self.place(slot) else { return false };
        let Some(length) = self.lengths.get_mut(place as usize) else { return false };
        self.length_sum -= u64::from(std::mem::replace(length, REMOVED));
        let ids: Vec<u32> = Unpack::new(self.packed(place)).map(|(id, _)| id).collect();
        for id in ids {
            if let Some(term) = self.term_mut(id) {
                term.documents = term.documents.saturating_sub(1);
            }
        }
        self.set_place(slot, NONE);
        self.held -= 1;
        if self.slots.len() > REWRITE_MIN && self.slots.len() > 2 * self.len() {
            self.rewrite();
        }
        true
    }

    /// Compacts documents and postings. Term ids are preserved.
    fn rewrite(&mut self) {
        let mut fresh = LexicalIndex::default();
        let live = |(_, (_, length)): &(u32, (&u32, &u32))| **length != REMOVED;
        let documents: Vec<(u32, u32, u32)> = (0u32..)
            .zip(self.slots.iter().zip(&self.lengths))
            .filter(live)
            .map(|(place, (slot, length))| (place, *slot, *length))
            .collect();
        let empty = |term: &mut Term| (term.postings, term.from, term.last) = (Vec::new(), 0, None);
        self.terms.iter_mut().for_each(empty);
        // The index file's postings are now obsolete, so each stored term needs an in-memory list.
        for id in 0..self.base.terms() as u32 {
            self.term_mut(id).map(empty);
        }
        for (place, slot, length) in documents {
            let bytes = self.packed(place).to_vec();
            let new = fresh.slots.len() as u32;
            for (id, count) in Unpack::new(&bytes) {
                if let Some(term) = self.term_mut(id) {
                    packed::push(&mut term.postings, term.last, new, count);
                    term.last = Some(new);
                }
            }
            fresh.documents.push(&bytes);
            fresh.slots.push(slot);
            fresh.lengths.push(length);
            fresh.short_lengths.push(short_length(length));
            fresh.set_place(slot, new);
        }
        self.stored_documents = 0;
        self.slots = fresh.slots;
        self.documents = fresh.documents;
        self.lengths = fresh.lengths;
        self.short_lengths = fresh.short_lengths;
        self.place_of_slot = fresh.place_of_slot;
        self.sums = Mutex::default();
    }

    /// Prefetches the data that [`LexicalIndex::matching`] reads for a slot into the cache.
    pub(crate) fn prefetch(&self, slot: u32) {
        if let Some(place) = self.place(slot) {
            prefetch(self.packed(place));
        }
    }

    /// Matches the query against the document in `slot`; all zeros if there is none.
    #[must_use]
    pub fn matching(&self, query: &Weighed<'_>, slot: u32) -> Match {
        self.place(slot).map_or_else(Match::default, |place| {
            let mut counts = Vec::new();
            let length = self.count(query, &query.known, place, &mut counts);
            query.match_counts(&counts, length)
        })
    }

    /// Writes how often the document in `slot` has each query term to `counts`, and returns its length.
    pub(crate) fn count_terms(&self, query: &Weighed<'_>, slot: u32, counts: &mut Vec<u32>) -> u32 {
        counts.clear();
        self.place(slot).map_or(0, |place| self.count(query, &query.known, place, counts))
    }

    /// The BM25 of the document of `slot`; 0 where it shares no term with the query or is not indexed.
    #[must_use]
    pub fn score(&self, query: &Weighed<'_>, slot: u32) -> f32 {
        self.matching(query, slot).bm25
    }

    /// The share, 0 to 1, of the query's idf mass whose terms occur in the document of `slot`. A term that no document
    /// has weighs most, so a query of unknown words is covered by nothing: the guard against nonsense. A query of
    /// hardly any mass (one word, or function words only) is never covered wholly.
    #[must_use]
    pub fn idf_mass_covered(&self, query: &Weighed<'_>, slot: u32) -> f32 {
        self.matching(query, slot).coverage
    }

    #[inline]
    fn term(&self, query: &Weighed<'_>, at: usize) -> Option<TermRef<'_>> {
        self.term_at(query.number(at)?)
    }

    /// Returns a document's length, and writes its frequency of each `wanted` query term to `counts`.
    #[inline]
    fn count(&self, query: &Weighed<'_>, wanted: &[(u32, usize)], place: u32, counts: &mut Vec<u32>) -> u32 {
        counts.clear();
        counts.resize(query.query.len(), 0);
        self.each_wanted(place, wanted, |at, count| {
            if let Some(held) = counts.get_mut(at) {
                *held = count;
            }
        });
        self.lengths.get(place as usize).copied().unwrap_or(0)
    }

    /// Calls `tell` with the query index and frequency of each `wanted` term in the document. `wanted` is sorted by
    /// term id.
    #[inline(always)]
    fn each_wanted(&self, place: u32, wanted: &[(u32, usize)], mut tell: impl FnMut(usize, u32)) {
        let mut wanted = wanted.iter();
        let Some(mut next) = wanted.next() else { return };
        Unpack::new(self.packed(place)).each(|id, count| {
            while next.0 < id {
                let Some(further) = wanted.next() else { return false };
                next = further;
            }
            if next.0 == id {
                tell(next.1, count);
            }
            true
        });
    }
}

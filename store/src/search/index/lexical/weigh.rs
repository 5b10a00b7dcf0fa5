//! Computes the idf of query terms over all documents or a subset.

use super::{
    LexicalIndex, LexicalQuery, POSTINGS_PER_DOCUMENT, REMOVED, TermCounts, Weighed,
    background::{background_share, idf},
};
use crate::search::index::dense::SlotSet;

/// Postings of a term that are counted one by one: a millisecond's work for all terms of a query. A term with more
/// postings is assumed common in every subset.
const POSTINGS_COUNTED_MAX: usize = 1 << 16;

/// The documents that supply a query's idf and length statistics.
#[derive(Clone, Copy, Debug)]
pub enum Corpus<'a> {
    /// All documents.
    All,
    /// Only the documents in these slots.
    Only(&'a SlotSet),
    /// All documents except those in these slots.
    Without(&'a SlotSet),
}

/// Statistics of a document subset: its size, each query term's document frequency, and the total length.
#[derive(Clone, Debug, Default)]
pub(crate) struct Statistics {
    pub documents: usize,
    pub frequencies: Vec<usize>,
    pub length_sum: u64,
    /// For another node's documents: how many pass the query's filters.
    pub eligible: usize,
}

impl Statistics {
    pub fn plus(&self, other: &Self) -> Self {
        Self {
            documents: self.documents + other.documents,
            frequencies: self.frequencies.iter().zip(&other.frequencies).map(|(a, b)| a + b).collect(),
            length_sum: self.length_sum.saturating_add(other.length_sum),
            eligible: self.eligible + other.eligible,
        }
    }
}

impl LexicalIndex {
    /// Weights the query's terms over the index and `others`, unindexed documents ranked alongside it.
    #[must_use]
    pub fn weigh<'q>(&self, query: &'q LexicalQuery, others: &[TermCounts]) -> Weighed<'q> {
        self.weigh_by(query, others, Corpus::All)
    }

    /// Like [`LexicalIndex::weigh`], over a subset of the index. Fast when the given slot set is small.
    #[must_use]
    pub fn weigh_by<'q>(&self, query: &'q LexicalQuery, others: &[TermCounts], corpus: Corpus<'_>) -> Weighed<'q> {
        self.weigh_across(query, others, corpus, &Statistics::default())
    }

    /// Like [`LexicalIndex::weigh_by`], where `others` were drawn from documents with the statistics `remote`.
    pub(crate) fn weigh_across<'q>(
        &self,
        query: &'q LexicalQuery,
        others: &[TermCounts],
        corpus: Corpus<'_>,
        remote: &Statistics,
    ) -> Weighed<'q> {
        let ids = self.term_ids(query);
        let held = self.statistics_of(&ids, corpus);
        let documents = held.documents + others.len().max(remote.documents);
        let others_length: u64 = others.iter().map(|other| u64::from(other.length)).sum();
        let length_sum = held.length_sum.saturating_add(others_length.max(remote.length_sum));
        let mean_length = length_sum as f64 / documents.max(1) as f64;
        let weight = |(at, (term, id)): (usize, (&String, &Option<u32>))| {
            let [held, remote] = [&held, remote].map(|it| it.frequencies.get(at).copied().unwrap_or(0));
            let frequency = held + others.iter().filter(|other| other.count(term) > 0).count().max(remote);
            let known = id.and_then(|id| self.term_at(id));
            idf(known.map_or_else(|| background_share(term), |known| known.background), frequency, documents)
        };
        let weights = query.terms.iter().zip(&ids).enumerate().map(weight).collect();
        Weighed::new(query, weights, &ids, idf(0.0, 0, documents), (mean_length as f32).max(1.0))
    }

    pub(crate) fn statistics(&self, query: &LexicalQuery, corpus: Corpus<'_>) -> Statistics {
        self.statistics_of(&self.term_ids(query), corpus)
    }

    fn term_ids(&self, query: &LexicalQuery) -> Vec<Option<u32>> {
        query.terms.iter().map(|term| self.id_of(term)).collect()
    }

    fn statistics_of(&self, ids: &[Option<u32>], corpus: Corpus<'_>) -> Statistics {
        let known = |id: &Option<u32>| id.and_then(|id| self.term_at(id));
        let all = || Statistics {
            documents: self.len(),
            frequencies: ids.iter().map(|id| known(id).map_or(0, |term| term.documents as usize)).collect(),
            length_sum: self.length_sum,
            eligible: 0,
        };
        match corpus {
            Corpus::All => all(),
            Corpus::Only(slots) => self.counted(ids, slots),
            Corpus::Without(slots) => {
                let (mut all, out) = (all(), self.counted(ids, slots));
                all.documents = all.documents.saturating_sub(out.documents);
                all.length_sum = all.length_sum.saturating_sub(out.length_sum);
                all.frequencies.iter_mut().zip(out.frequencies).for_each(|(all, out)| *all = all.saturating_sub(out));
                all
            }
        }
    }

    /// Computes a subset's statistics for the query terms: from its documents if they are few, otherwise from the
    /// postings. Posting lists longer than [`POSTINGS_COUNTED_MAX`] are assumed to be evenly spread.
    fn counted(&self, ids: &[Option<u32>], slots: &SlotSet) -> Statistics {
        let mut counted = Statistics { frequencies: vec![0; ids.len()], ..Statistics::default() };
        let mut known: Vec<(u32, usize)> = ids.iter().enumerate().filter_map(|(at, id)| Some(((*id)?, at))).collect();
        known.sort_unstable();
        let length_of = |place: u32| self.lengths.get(place as usize).copied().filter(|length| *length != REMOVED);
        let postings: usize =
            known.iter().filter_map(|(id, _)| self.term_at(*id)).map(|term| term.documents as usize).sum();
        let reads = slots.len().saturating_mul(POSTINGS_PER_DOCUMENT) <= postings;
        for place in slots.iter().filter_map(|slot| self.place(slot)) {
            let Some(length) = length_of(place) else { continue };
            counted.documents += 1;
            counted.length_sum += u64::from(length);
            if !reads {
                continue;
            }
            self.each_wanted(place, &known, |at, _| {
                if let Some(frequency) = counted.frequencies.get_mut(at) {
                    *frequency += 1;
                }
            });
        }
        if reads {
            return counted;
        }
        for (id, at) in known {
            let (Some(term), Some(frequency)) = (self.term_at(id), counted.frequencies.get_mut(at)) else { continue };
            let documents = term.documents as usize;
            if documents > POSTINGS_COUNTED_MAX {
                *frequency = (documents as u64 * counted.documents as u64 / self.len().max(1) as u64) as usize;
                continue;
            }
            let is_in = |place: u32| self.slots.get(place as usize).is_some_and(|slot| slots.contains(*slot));
            term.each_posting(|place, _| {
                *frequency += usize::from(length_of(place).is_some() && is_in(place));
                true
            });
        }
        counted
    }
}

//! Tokenised queries and documents, and BM25 scoring of one against the other.

use std::collections::{HashMap, HashSet};

use super::background::{BACKGROUND_DOCS, background_share, idf};
use super::{B, K1};
use crate::search::index::tokens::tokenize;

/// Lower bound on a query's idf mass, in unknown words, so that one or two words, or function words alone, cannot be
/// fully covered by chance.
const MASS_MIN_UNKNOWN: f32 = 2.0;

/// A query made ready once: its terms, each once, in order of first occurrence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LexicalQuery {
    tokens: Vec<QueryToken>,
    pub(super) terms: Vec<String>,
}

/// A token of a query.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct QueryToken {
    /// Index into the query's terms.
    term: usize,
    /// How many of the tokens that follow are its parts.
    parts: usize,
    /// Whether the token's term occurred earlier in the query.
    again: bool,
}

impl LexicalQuery {
    /// The terms of `text`.
    #[must_use]
    pub fn new(text: &str) -> Self {
        let (mut tokens, mut terms) = (Vec::new(), Vec::new());
        let mut places: HashMap<String, usize> = HashMap::new();
        let mut simple_seen = HashSet::new();
        for token in tokenize(text) {
            let term = *places.entry(token.term).or_insert_with_key(|term| {
                terms.push(term.clone());
                terms.len() - 1
            });
            let again = token.parts == 0 && !simple_seen.insert(term);
            tokens.push(QueryToken { term, parts: token.parts, again });
        }
        LexicalQuery { tokens, terms }
    }

    /// A query of `terms` terms that have ids but no text. Usable only for searching.
    pub(super) fn unnamed(terms: usize) -> Self {
        LexicalQuery { tokens: Vec::new(), terms: vec![String::new(); terms] }
    }

    pub(crate) fn terms(&self) -> &[String] {
        &self.terms
    }

    /// Distinct terms.
    #[must_use]
    pub fn len(&self) -> usize {
        self.terms.len()
    }

    /// Whether the text had no term at all: punctuation, emoji, nothing.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.terms.is_empty()
    }

    /// The distinct terms that are not compounds, each with its index.
    pub(crate) fn words(&self) -> impl Iterator<Item = (usize, &str)> {
        let simple = self.tokens.iter().filter(|token| token.parts == 0 && !token.again);
        simple.filter_map(|token| Some((token.term, self.terms.get(token.term)?.as_str())))
    }

    /// For each term, whether a document with these term `counts` has it, or a compound that it is part of.
    pub(crate) fn present(&self, counts: &[u32]) -> Vec<bool> {
        let mut present: Vec<bool> = counts.iter().map(|count| *count > 0).collect();
        for (at, token) in self.tokens.iter().enumerate().filter(|(_, token)| token.parts > 0) {
            if counts.get(token.term).is_some_and(|count| *count > 0) {
                for part in self.tokens.iter().skip(at + 1).take(token.parts) {
                    present.get_mut(part.term).into_iter().for_each(|has| *has = true);
                }
            }
        }
        present
    }

    /// How often a document has each term.
    pub(crate) fn counts_in(&self, document: &TermCounts) -> Vec<u32> {
        self.terms.iter().map(|term| document.count(term)).collect()
    }

    /// Weights the terms from corpus statistics alone: each term's document frequency, the number of `documents` and
    /// their total length. Gives the same weights as an index of those documents.
    pub(crate) fn weigh_by(&self, frequencies: &[usize], documents: usize, length_sum: u64) -> Weighed<'_> {
        let weight = |(at, term): (usize, &String)| {
            idf(background_share(term), frequencies.get(at).copied().unwrap_or(0), documents)
        };
        let weights = self.terms.iter().enumerate().map(weight).collect();
        let mean_length = (length_sum as f64 / documents.max(1) as f64) as f32;
        Weighed::new(self, weights, &[], idf(0.0, 0, documents), mean_length.max(1.0))
    }
}

/// The terms of one document with their counts, and its length in terms.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TermCounts {
    pub(super) counts: HashMap<String, u32>,
    pub(super) length: u32,
}

impl TermCounts {
    /// The terms of a document made of `texts`.
    #[must_use]
    pub fn new(texts: &[&str]) -> Self {
        let mut document = TermCounts::default();
        for token in texts.iter().flat_map(|text| tokenize(text)) {
            *document.counts.entry(token.term).or_default() += 1;
            document.length = document.length.saturating_add(1);
        }
        document
    }

    /// How many terms, counted with repetition.
    pub(crate) fn length(&self) -> u32 {
        self.length
    }

    pub(super) fn count(&self, term: &str) -> u32 {
        self.counts.get(term).copied().unwrap_or(0)
    }
}

/// How well a document matches a query by its words.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Match {
    /// BM25.
    pub bm25: f32,
    /// The share, 0 to 1, of the query's idf mass whose terms the document has.
    pub coverage: f32,
}

/// Corpus statistics for one query: the weight of each of its terms, and the mean length of a document. Documents
/// outside the index may take part; see [`LexicalIndex::weigh`](super::LexicalIndex::weigh).
#[derive(Clone, Debug)]
pub struct Weighed<'q> {
    pub(super) query: &'q LexicalQuery,
    /// The idf of each query term.
    idf: Vec<f32>,
    /// Query term positions by descending weight: the order in which every score is summed, so that equal documents
    /// score equally wherever they are.
    pub(super) order: Vec<usize>,
    /// The id and query position of each indexed term, ascending by id.
    pub(super) known: Vec<(u32, usize)>,
    /// The number of each term, by its position in the query.
    ids: Vec<Option<u32>>,
    unknown_idf: f32,
    /// Length normalization per term of document length.
    length_slope: f32,
    mass: f32,
}

impl<'q> Weighed<'q> {
    /// `ids` are the numbers of the terms in the index; `unknown_idf` is the weight of a term that no document has.
    pub(super) fn new(
        query: &'q LexicalQuery,
        idf: Vec<f32>,
        ids: &[Option<u32>],
        unknown_idf: f32,
        mean_length: f32,
    ) -> Self {
        let mut order: Vec<usize> = (0..idf.len()).collect();
        let weight = |at: &usize| idf.get(*at).copied().unwrap_or(0.0);
        order.sort_by(|a, b| weight(b).total_cmp(&weight(a)));
        let mut known: Vec<(u32, usize)> = ids.iter().enumerate().filter_map(|(at, id)| Some(((*id)?, at))).collect();
        known.sort_unstable();
        let simple = query.tokens.iter().filter(|token| token.parts == 0 && !token.again);
        let mass = simple.map(|token| weight(&token.term)).sum();
        let ids = ids.to_vec();
        Weighed { query, idf, order, known, ids, unknown_idf, length_slope: K1 * B / mean_length, mass }
    }

    /// The number of a term by its position in the query, if the index knows it.
    pub(super) fn number(&self, at: usize) -> Option<u32> {
        self.ids.get(at).copied().flatten()
    }

    /// The weight of a term by its position in the query.
    pub(super) fn idf(&self, at: usize) -> f32 {
        self.idf.get(at).copied().unwrap_or(0.0)
    }

    /// How much a term that stands `count` times adds to the score of a document of `length` terms.
    pub(super) fn part(&self, at: usize, count: u32, length: u32) -> f32 {
        self.parts(at)(count, length)
    }

    /// As [`Weighed::part`], of one term for many documents.
    pub(super) fn parts(&self, at: usize) -> impl Fn(u32, u32) -> f32 {
        let (weight, slope) = (self.idf(at) * (K1 + 1.0), self.length_slope);
        move |count, length| {
            let count = count as f32;
            weight * count / (count + (K1 * (1.0 - B) + slope * length as f32))
        }
    }

    /// The query's idf mass, in units of one word that no lesson contains. "fix bug" has less than 1; an unknown error
    /// code has 1.
    #[must_use]
    pub fn mass(&self) -> f32 {
        if self.unknown_idf > 0.0 { self.mass / self.unknown_idf } else { 0.0 }
    }

    /// Matches the query against an unindexed document.
    #[must_use]
    pub fn matching(&self, document: &TermCounts) -> Match {
        let counts: Vec<u32> = self.query.terms.iter().map(|term| document.count(term)).collect();
        self.match_counts(&counts, document.length)
    }

    /// The BM25 of a document outside the index.
    #[must_use]
    pub fn score(&self, document: &TermCounts) -> f32 {
        self.matching(document).bm25
    }

    /// Scores a document from its frequency of each query term.
    pub(super) fn match_counts(&self, counts: &[u32], length: u32) -> Match {
        let present = self.query.present(counts);
        let matched = self.query.words().filter(|(at, _)| present.get(*at) == Some(&true));
        let covered = matched.fold(0.0, |sum, (at, _)| sum + self.idf(at));
        Match {
            bm25: self.bm25(counts, length),
            coverage: covered / self.mass.max(MASS_MIN_UNKNOWN * self.unknown_idf),
        }
    }

    /// The BM25 of a document from its frequency of each query term.
    pub(crate) fn bm25(&self, counts: &[u32], length: u32) -> f32 {
        let count = |at: usize| counts.get(at).copied().unwrap_or(0);
        let parts = self.order.iter().filter(|at| count(**at) > 0).map(|at| self.part(*at, count(*at), length));
        parts.fold(0.0, |sum, part| sum + part)
    }

    /// The number of documents behind the weights, by inverting [`idf`].
    pub(crate) fn documents(&self) -> f32 {
        (0.5 * self.unknown_idf.exp() - 1.0 - BACKGROUND_DOCS).round()
    }

    /// Each term's document frequency, by inverting [`idf`]. Overestimates a common word whose idf was capped.
    pub(crate) fn frequencies(&self) -> Vec<f32> {
        let frequency = |(term, idf): (&String, &f32)| {
            (0.5 * (self.unknown_idf - idf).exp_m1() - BACKGROUND_DOCS * background_share(term)).round()
        };
        self.query.terms.iter().zip(&self.idf).map(frequency).collect()
    }

    /// A term's idf relative to that of a term in no document, 0 to 1.
    pub(crate) fn relative_idf(&self, at: usize) -> f32 {
        self.idf(at) / self.unknown_idf
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn corpus_statistics_are_recovered_from_the_weights() {
        let query = LexicalQuery::new("penguin walrus file");
        let weighed = query.weigh_by(&[0, 1, 70], 300, 9000);
        assert_eq!((weighed.frequencies(), weighed.documents()), (vec![0.0, 1.0, 70.0], 300.0));
    }
}

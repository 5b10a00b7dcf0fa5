//! Scores one lesson against a query's passages. The daemon's and the simulator's rankers share this.

use std::cell::LazyCell;

use super::{
    DENSE_SHARE, LEXICAL_SHARE,
    gate::{Evidence, Gate, Languages, Likeness},
    language::{Language, lacks_script},
    passages::{Passage, Passages, Word},
    surprisal::{self, Chance},
    types::{HitSource, Scored},
};
use crate::search::index::lexical::Weighed;

/// What a lesson has in common with a query, whatever else the bank contains.
#[derive(Default)]
pub(super) struct Pair {
    /// The cosine with each passage that was embedded.
    pub cosines: Vec<Option<f32>>,
    /// How often the lesson has each term of the query.
    pub counts: Vec<u32>,
    /// The lesson's length in terms.
    pub length: u32,
    /// Whether the lesson is English. Unused for an English query.
    pub is_english: bool,
}

impl Pair {
    /// The cosine with the nearest passage.
    pub fn cosine(&self) -> Option<f32> {
        self.cosines.iter().flatten().copied().reduce(f32::max)
    }
}

/// A lesson's scores before the best BM25 is known.
#[derive(Clone, Copy)]
pub(super) struct Candidate {
    pub source: HitSource,
    pub dense: Option<f32>,
    /// The best [similarity](Scorer::similarity) to a passage.
    pub similarity: Option<f32>,
    pub bm25: f32,
    pub weight: f32,
    /// That of the passage which does best at the gate.
    pub evidence: Evidence,
    /// Whether the query is a few keywords, and the lesson has all of their words.
    pub may_be_literal: bool,
}

/// A query, weighted for one bank.
pub(super) struct Scorer<'q> {
    gate: &'q Gate,
    pub query: &'q Passages,
    /// The vectors of the leading passages; empty if the embedder failed.
    pub vectors: &'q [Option<Vec<f32>>],
    pub words: Weighed<'q>,
    /// The weight of each word of each passage, if it is read as English.
    weights: Vec<Vec<f32>>,
    /// The number of lessons with each term. Empty for an English query.
    frequencies: Vec<f32>,
    /// See [`lacks_script`].
    bank_lacks_script: bool,
    bank_size: usize,
}

impl<'q> Scorer<'q> {
    pub fn new(
        gate: &'q Gate,
        query: &'q Passages,
        vectors: &'q [Option<Vec<f32>>],
        words: Weighed<'q>,
        bank_size: usize,
    ) -> Self {
        // The geometric mean of rarity in the language and in the bank. Idf alone would ignore a bank's main topic.
        let weight = |word: &Word| (word.specificity * words.relative_idf(word.term).min(word.specificity)).sqrt();
        let weights = query.all.iter().map(|passage| passage.words.iter().map(weight).collect()).collect();
        let frequencies = if query.is_english() { Vec::new() } else { words.frequencies() };
        let bank_lacks_script = lacks_script(query.terms.terms(), &frequencies);
        Self { gate, query, vectors, words, weights, frequencies, bank_lacks_script, bank_size }
    }

    /// Whether any passage has a vector.
    pub fn is_embedded(&self) -> bool {
        self.vectors.iter().any(Option::is_some)
    }

    pub fn candidate(&self, source: HitSource, pair: &Pair, weight: f32) -> Candidate {
        let present = self.query.terms.present(&pair.counts);
        let (mut evidence, mut best_margin, mut similarity) = (Evidence::NONE, f32::NEG_INFINITY, None);
        for (at, passage) in self.query.all.iter().enumerate() {
            let next = self.evidence(at, passage, pair, &present);
            let margin = self.gate.assess(&next, self.bank_size).margin();
            if margin >= best_margin {
                (evidence, best_margin) = (next, margin);
            }
            similarity = similarity.into_iter().chain(self.similarity(&next)).reduce(f32::max);
        }
        let bm25 = self.words.bm25(&pair.counts, pair.length);
        let may_be_literal = self.query.may_be_keywords_of(&present);
        Candidate { source, dense: pair.cosine(), similarity, bm25, weight, evidence, may_be_literal }
    }

    /// For each passage, how far the lesson is above the gate's threshold.
    pub fn margins(&self, pair: &Pair) -> Vec<f32> {
        let present = self.query.terms.present(&pair.counts);
        let evidence =
            self.query.all.iter().enumerate().map(|(at, passage)| self.evidence(at, passage, pair, &present));
        evidence.map(|evidence| self.gate.assess(&evidence, self.bank_size).margin()).collect()
    }

    fn evidence(&self, at: usize, passage: &Passage, pair: &Pair, present: &[bool]) -> Evidence {
        let languages = match (passage.language, pair.is_english || self.bank_lacks_script) {
            (Language::English, _) | (Language::Unclear, true) => Languages::English,
            (Language::Foreign, true) => Languages::Cross,
            (_, false) => Languages::Foreign,
        };
        let mut evidence = Evidence {
            likeness: self.likeness(pair, at),
            mass: passage.mass,
            languages,
            passages: self.weights.len(),
            lesson_length: pair.length,
            ..Evidence::NONE
        };
        let chance = LazyCell::new(|| Chance::new(pair.length, self.words.documents()));
        for (word, english_weight) in passage.words.iter().zip(self.weights.get(at).into_iter().flatten()) {
            let is_shared = present.get(word.term) == Some(&true);
            let others = self.frequencies.get(word.term).map_or(0.0, |all| all - f32::from(is_shared));
            let weight = match languages {
                Languages::English => *english_weight,
                // An English lesson would lack the words of another language even if it were relevant.
                Languages::Cross if !is_shared && others < 1.0 => continue,
                Languages::Cross => surprisal::weight(chance.of(word.prior.in_english, others)),
                Languages::Foreign => {
                    let probability = chance.of(word.prior.same_language, others);
                    let weight = surprisal::weight(probability);
                    evidence.expected += probability * weight;
                    weight
                }
            };
            evidence.total += weight;
            if is_shared {
                evidence.matched += weight;
                if languages != Languages::English {
                    evidence.repeated +=
                        weight * surprisal::repetition(pair.counts.get(word.term).copied().unwrap_or(1));
                }
                evidence.strongest = evidence.strongest.max(weight);
            }
        }
        evidence
    }

    /// The cosine on the built-in embedder's scale, or coverage if the embedder lacks the language.
    fn similarity(&self, evidence: &Evidence) -> Option<f32> {
        let is_comparable = evidence.languages != Languages::Foreign || self.gate.is_multilingual();
        match evidence.likeness {
            Likeness::Cosine(cosine) if is_comparable => Some(self.gate.spread.to_builtin(cosine)),
            _ => (evidence.languages != Languages::English).then(|| evidence.coverage()),
        }
    }

    fn likeness(&self, pair: &Pair, passage: usize) -> Likeness {
        // A sentence that was not embedded borrows the whole query's cosine.
        let at = if passage < self.vectors.len() { passage } else { 0 };
        match (self.vectors.get(at), pair.cosines.get(at)) {
            (_, Some(Some(cosine))) => Likeness::Cosine(*cosine),
            (Some(None), _) => Likeness::Unreadable,
            _ => Likeness::Unknown,
        }
    }

    /// An upper bound of a lesson's fused score, which is cheaper than [`Scorer::candidate`]. Vectors must not lag.
    pub fn max_fused(&self, pair: &Pair, lexical: f32) -> f32 {
        let cosine = pair.cosine().map_or(0.0, |cosine| self.gate.spread.to_builtin(cosine));
        self.fuse(if self.query.is_english() { cosine } else { cosine.max(1.0) }, lexical)
    }

    fn fuse(&self, similarity: f32, lexical: f32) -> f32 {
        if self.is_embedded() { DENSE_SHARE * similarity + LEXICAL_SHARE * lexical } else { lexical }
    }

    /// Scores a candidate among `lessons` eligible ones. If vectors `may_lag`, coverage replaces a missing cosine.
    pub fn score(&self, candidate: &Candidate, best_bm25: f32, lessons: usize, may_lag: bool) -> Scored {
        let Candidate { source, dense, similarity, bm25, weight, evidence, .. } = *candidate;
        let (lexical, coverage) = (normalised(bm25, best_bm25), evidence.coverage());
        let fused = self.fuse(similarity.unwrap_or(if may_lag { coverage } else { 0.0 }), lexical);
        let gate = self.gate.assess(&evidence, lessons);
        let (score, relevant) = (fused * weight, gate.passes());
        Scored { source, score, fused, weight, dense, lexical, bm25, coverage, gate, relevant }
    }
}

pub(super) fn normalised(bm25: f32, best: f32) -> f32 {
    if best > 0.0 { bm25 / best } else { 0.0 }
}

/// For each passage, its cosine with the nearest of a lesson's `keys`.
pub(super) fn cosines(passages: &[Option<Vec<f32>>], keys: &[Option<Vec<f32>>]) -> Vec<Option<f32>> {
    let nearest = |passage: &Vec<f32>| keys.iter().flatten().map(|key| dot(key, passage)).reduce(f32::max);
    passages.iter().map(|passage| passage.as_ref().and_then(nearest)).collect()
}

pub(super) fn dot(a: &[f32], b: &[f32]) -> f32 {
    a.iter().zip(b).map(|(a, b)| a * b).sum()
}

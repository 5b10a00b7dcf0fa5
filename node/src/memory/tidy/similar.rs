//! Finds the lessons that may be copies of each other, by the cosine of their terms' inverse document frequencies.
//!
//! The thresholds are low, because a needless nomination costs only a model's glance.

use std::collections::{BTreeMap, BTreeSet};

use folklore_protocol::LessonDraft;
use folklore_store::{
    index::{lexical::specificity, tokens::tokenize},
    phrases::{MIN_CONTENT_SPECIFICITY, phrases},
    sameness::Wording,
};

const MIN_COSINE: f32 = 0.3;
/// The same for two lessons that one phrase brings up.
const MIN_COSINE_WITH_TRIGGER: f32 = 0.12;
const MAX_NEIGHBOURS: usize = 12;
/// A term is followed to this many lessons on either side, so that common terms cannot make the search quadratic.
const REACH: usize = 64;

/// An inverted index. Lessons are named by their position.
pub(super) struct Similarity {
    wordings: Vec<Wording>,
    terms: Vec<BTreeSet<String>>,
    postings: BTreeMap<String, Vec<usize>>,
    norms: Vec<f32>,
}

impl Similarity {
    pub fn of(lessons: &[&LessonDraft]) -> Self {
        let terms: Vec<_> = lessons.iter().map(|lesson| terms(lesson)).collect();
        let mut postings: BTreeMap<String, Vec<usize>> = BTreeMap::new();
        for (position, own) in terms.iter().enumerate() {
            for term in own {
                postings.entry(term.clone()).or_default().push(position);
            }
        }
        let weight = |term: &String| squared_idf(postings[term].len(), lessons.len());
        let norms = terms.iter().map(|own| own.iter().map(weight).sum::<f32>().sqrt()).collect();
        Self { wordings: lessons.iter().map(|lesson| Wording::of(lesson)).collect(), terms, postings, norms }
    }

    /// The eligible lessons that resemble the one at `position`, the closest first.
    pub fn neighbours(&self, position: usize, is_eligible: impl Fn(usize) -> bool) -> Vec<usize> {
        let mut cosines: BTreeMap<usize, f32> = BTreeMap::new();
        for posting in self.terms[position].iter().map(|term| &self.postings[term]) {
            let weight = squared_idf(posting.len(), self.terms.len()) / self.norms[position];
            let first = posting.partition_point(|other| *other < position).saturating_sub(REACH);
            for &other in posting[first..].iter().take(2 * REACH) {
                *cosines.entry(other).or_default() += weight / self.norms[other];
            }
        }
        cosines.remove(&position);
        let mut ranked: Vec<_> = cosines.into_iter().filter(|(_, it)| *it >= MIN_COSINE_WITH_TRIGGER).collect();
        ranked.sort_by(|(_, one), (_, other)| other.total_cmp(one));
        let resembles = |&(other, cosine): &(usize, f32)| {
            is_eligible(other)
                && (cosine >= MIN_COSINE || self.wordings[position].shares_trigger(&self.wordings[other]))
        };
        ranked.into_iter().filter(resembles).map(|(other, _)| other).take(MAX_NEIGHBOURS).collect()
    }
}

fn squared_idf(with_term: usize, all: usize) -> f32 {
    (all as f32 / with_term as f32).ln_1p().powi(2)
}

fn terms(lesson: &LessonDraft) -> BTreeSet<String> {
    let tokens = phrases(lesson).chain([lesson.content.as_str()]).flat_map(tokenize);
    tokens.map(|token| token.term).filter(|term| specificity(term) >= MIN_CONTENT_SPECIFICITY).collect()
}

//! Finds the lessons that may be copies of each other, by the cosine of their terms' inverse document frequencies.
//!
//! The thresholds are low, because a needless nomination costs only a model's glance.

use std::collections::{BTreeSet, HashMap};

use folklore_protocol::LessonDraft;
use folklore_store::{
    phrases::{MIN_CONTENT_SPECIFICITY, phrases},
    search::index::{lexical::specificity, tokens::tokenize},
};

use super::shared_triggers::SharedTriggers;

const MIN_COSINE: f32 = 0.3;
/// The same for two lessons that one phrase brings up.
const MIN_COSINE_WITH_TRIGGER: f32 = 0.12;
const MAX_NEIGHBOURS: usize = 12;
/// A term is followed to this many lessons on either side, so that common terms cannot make the search quadratic.
const REACH: usize = 64;

/// An inverted index. Lessons are named by their position, and terms by their number in `postings`.
pub(super) struct Similarity<'a> {
    /// Each lesson's terms.
    occurrences: Vec<Vec<Occurrence>>,
    /// Each term's lessons, ascending.
    postings: Vec<Vec<usize>>,
    norms: Vec<f32>,
    triggers: SharedTriggers<'a>,
    /// Accumulates each lesson's cosine during a search. It is all zeros between searches.
    cosines: Vec<f32>,
}

/// A term of a lesson.
struct Occurrence {
    term: usize,
    /// The lesson's place in the term's posting list.
    rank: usize,
}

struct Match {
    position: usize,
    cosine: f32,
}

impl<'a> Similarity<'a> {
    pub fn of(lessons: &'a [&'a LessonDraft]) -> Self {
        let mut numbers: HashMap<String, usize> = HashMap::new();
        let mut postings: Vec<Vec<usize>> = Vec::new();
        let mut occurrences = Vec::new();
        for (position, lesson) in lessons.iter().enumerate() {
            let mut own = Vec::new();
            for term in terms(lesson) {
                let term = *numbers.entry(term).or_insert_with(|| {
                    postings.push(Vec::new());
                    postings.len() - 1
                });
                own.push(Occurrence { term, rank: postings[term].len() });
                postings[term].push(position);
            }
            occurrences.push(own);
        }
        let weight = |it: &Occurrence| squared_idf(postings[it.term].len(), lessons.len());
        let norms = occurrences.iter().map(|own| own.iter().map(weight).sum::<f32>().sqrt()).collect();
        Self { occurrences, postings, norms, triggers: SharedTriggers::of(lessons), cosines: vec![0.0; lessons.len()] }
    }

    /// The eligible lessons that resemble the one at `position`, the closest first.
    pub fn neighbours(&mut self, position: usize, is_eligible: impl Fn(usize) -> bool) -> Vec<usize> {
        let mut ranked = self.matches(position);
        ranked
            .sort_unstable_by(|one, other| other.cosine.total_cmp(&one.cosine).then(one.position.cmp(&other.position)));
        let resembles = |it: &Match| {
            is_eligible(it.position) && (it.cosine >= MIN_COSINE || self.triggers.are_shared(position, it.position))
        };
        ranked.into_iter().filter(resembles).map(|it| it.position).take(MAX_NEIGHBOURS).collect()
    }

    /// The other lessons that are close enough, if need be with a shared trigger.
    fn matches(&mut self, position: usize) -> Vec<Match> {
        let norms = self.norms.as_slice();
        let cosines = self.cosines.as_mut_slice();
        let mut reached = Vec::new();
        for Occurrence { term, rank } in &self.occurrences[position] {
            let posting = &self.postings[*term];
            let weight = squared_idf(posting.len(), norms.len()) / norms[position];
            let first = rank.saturating_sub(REACH);
            for &other in &posting[first..posting.len().min(first + 2 * REACH)] {
                if cosines[other] == 0.0 {
                    reached.push(other);
                }
                cosines[other] += weight / norms[other];
            }
        }
        let mut matches = Vec::new();
        for &other in &reached {
            let cosine = cosines[other];
            cosines[other] = 0.0;
            let is_close = cosine >= MIN_COSINE
                || (cosine >= MIN_COSINE_WITH_TRIGGER && self.triggers.may_be_shared(position, other));
            if is_close && other != position {
                matches.push(Match { position: other, cosine });
            }
        }
        matches
    }
}

fn squared_idf(with_term: usize, all: usize) -> f32 {
    (all as f32 / with_term as f32).ln_1p().powi(2)
}

fn terms(lesson: &LessonDraft) -> BTreeSet<String> {
    let tokens = phrases(lesson).chain([lesson.content.as_str()]).flat_map(tokenize);
    tokens.map(|token| token.term).filter(|term| specificity(term) >= MIN_CONTENT_SPECIFICITY).collect()
}

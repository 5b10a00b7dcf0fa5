//! Collects holders' answers as candidates for recall, judged by this node's roster and its own claims.

use std::collections::BTreeMap;

use folklore_protocol::{Assessment, AuthorId, BankId, Lesson, LessonId, Record, TermStatistics};

use super::statistics;
use crate::{
    catalogue::{Offered, Query, index::Index, is_hidden, secret_in},
    lesson_class::Classified,
    search::index::lexical::Statistics,
};

/// A visible lesson from a holder or from the cache.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct RemoteLesson {
    /// The lesson and its source, which is this node for the cache.
    pub offer: Offered,
    /// The bank that it was found in.
    pub bank: BankId,
    /// The records that came with it and that the roster admits.
    pub records: Vec<Record>,
    /// Its trust level on this node.
    pub assessment: Assessment,
}

/// The candidates for one query from outside the local replicas.
#[derive(Debug, Clone, Default)]
pub struct RemoteHits {
    lessons: BTreeMap<LessonId, RemoteLesson>,
    /// Kept apart, so that no holder can pass an example off as a lesson.
    examples: Vec<RemoteLesson>,
    /// One report per query-only bank that answered. The local index covers the other banks.
    pub(super) reports: Vec<[TermStatistics; 2]>,
}

impl RemoteHits {
    /// One candidate. Among several banks, that of the highest weight.
    pub fn get(&self, id: &LessonId) -> Option<&RemoteLesson> {
        self.lessons.get(id)
    }

    /// Whether a lesson is a candidate from this bank.
    pub(in crate::catalogue) fn has(&self, bank: &BankId, id: &LessonId) -> bool {
        self.get(id).is_some_and(|hit| hit.bank == *bank)
    }

    /// All candidates, ascending by id.
    pub fn iter(&self) -> impl Iterator<Item = &RemoteLesson> {
        self.lessons.values()
    }

    /// The examples that holders have sent.
    pub fn examples(&self) -> &[RemoteLesson] {
        &self.examples
    }

    /// The summed statistics of task lessons and of procedures.
    pub(in crate::catalogue) fn statistics(&self, query: &Query) -> [Statistics; 2] {
        let sum = |group: usize| statistics::sum(query.passages.terms(), self.reports.iter().map(|it| &it[group]));
        if self.reports.is_empty() { Default::default() } else { [0, 1].map(sum) }
    }
}

pub(super) fn add_remote(
    index: &Index,
    hits: &mut RemoteHits,
    bank: &BankId,
    peer: AuthorId,
    lesson: Lesson,
    mut records: Vec<Record>,
) {
    let (id, Some(roster)) = (lesson.id(), index.roster(bank)) else { return };
    if index.holds_in(bank, &id) || index.store.is_forgotten(&id) || secret_in(&lesson).is_some() {
        return;
    }
    records.retain(|record| roster.admits(record).is_ok());
    let inner = index.read();
    let assessed = inner.number(bank).map(|number| inner.assess_with(&index.store, number, &lesson, &records));
    let Some((Some(assessment), true)) = assessed else { return };
    let Some(assessment) = inner.bank_state(bank).map(|state| state.as_ranked(assessment)) else { return };
    let is_best = hits.get(&id).is_none_or(|other| other.assessment.weight < assessment.weight);
    if let Some(&author) = assessment.standing.authors.first().filter(|_| is_best && !is_hidden(assessment.state)) {
        let offer = Offered { lesson, author, peer };
        let hit = RemoteLesson { offer, bank: *bank, records, assessment };
        if hit.offer.lesson.class().is_case() {
            hits.examples.push(hit);
        } else {
            hits.lessons.insert(id, hit);
        }
    }
}

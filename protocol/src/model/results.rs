//! The results of graded runs: how often runs passed with a lesson, and without it.
//!
//! Each member publishes its running totals in extension claims, and a later record replaces its earlier ones.
//! [`BankResults`] merges them in any order. An [`Evaluation`] is a pure function of those records and the roster, so
//! all nodes stop the same lessons.

mod comparison;
mod counts;
mod evaluation;
mod publishing;
mod trial;

use std::collections::BTreeMap;

pub use self::{
    comparison::Finding,
    counts::{Arm, LessonResults, PassRate, Series},
    evaluation::Evaluation,
    publishing::{is_graded_run_due, is_ungraded_run_due},
    trial::is_withheld,
};
use super::{
    identity::AuthorId,
    lesson::LessonId,
    record::{Record, RecordId},
    roster::Roster,
};

/// Each author's latest results in one bank.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct BankResults {
    lessons: BTreeMap<LessonId, BTreeMap<AuthorId, Published>>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Published {
    seq: u64,
    record: RecordId,
    results: LessonResults,
}

impl BankResults {
    /// Merges a record, and returns the lessons that it has results for. Any other kind of record has none.
    ///
    /// The state does not depend on the order of records, or on repetitions.
    pub fn add(&mut self, record: &Record) -> Vec<LessonId> {
        let mut mentioned = Vec::new();
        for (lesson, results) in publishing::results_in(record.claim()) {
            let new = Published { seq: record.seq(), record: record.id(), results };
            let authors = self.lessons.entry(lesson).or_default();
            let known = authors.get(&record.author());
            if known.is_none_or(|known| (new.seq, new.record) > (known.seq, known.record)) {
                authors.insert(record.author(), new);
            }
            mentioned.push(lesson);
        }
        mentioned
    }

    /// The lessons that have results, ascending.
    pub fn lessons(&self) -> impl Iterator<Item = LessonId> {
        self.lessons.keys().copied()
    }

    /// The records that are in force, with repetitions.
    pub fn records(&self) -> impl Iterator<Item = RecordId> {
        self.lessons.values().flat_map(BTreeMap::values).map(|published| published.record)
    }

    /// The latest results of the member that has the key `member`, even if it may no longer write.
    pub fn of_member(&self, lesson: &LessonId, member: &AuthorId, roster: &Roster) -> Option<&LessonResults> {
        let current_key = roster.role(member).current_key;
        let authors = self.lessons.get(lesson)?.iter();
        let own = authors.filter(|(author, _)| roster.role(author).current_key == current_key);
        own.max_by_key(|(author, _)| roster.role(author).generation).map(|(_, published)| &published.results)
    }

    /// The results of each member that may write to the bank, by its current key.
    ///
    /// A member's totals carry on after a rotation, so only those of its latest key count.
    pub fn by_member(&self, lesson: &LessonId, roster: &Roster) -> BTreeMap<AuthorId, &LessonResults> {
        let mut authors = Vec::from_iter(self.lessons.get(lesson).into_iter().flatten());
        authors.sort_by_cached_key(|(author, _)| roster.role(author).generation);
        let mut members = BTreeMap::new();
        for (author, published) in authors {
            let member = roster.role(author).current_key;
            if roster.may_write(&member) {
                members.insert(member, &published.results);
            }
        }
        members
    }

    /// What the members' results say about a lesson.
    pub fn evaluate(&self, lesson: &LessonId, roster: &Roster, is_public: bool) -> Evaluation {
        evaluation::evaluate(&self.by_member(lesson, roster), roster, is_public)
    }
}

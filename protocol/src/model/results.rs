//! The results of graded runs: how often runs passed with a lesson, and without it.
//!
//! Each member publishes its running totals in extension claims, and a later record replaces its earlier ones.
//! [`BankResults`] merges them in any order. An [`Evaluation`] is a pure function of those records and the roster, so
//! all nodes stop the same lessons.

mod comparison;
mod contrast;
mod counts;
mod evaluation;
mod outlier;
mod publishing;
mod sites;
mod trial;

use std::{cmp::Reverse, collections::BTreeMap, ops::Range};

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
    roster::{Role, Roster, Voice},
};

/// The results that authors have published in one bank.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct BankResults {
    lessons: BTreeMap<LessonId, BTreeMap<AuthorId, Published>>,
}

/// One author's results for one lesson, ascending by sequence number and record.
///
/// The earlier ones are kept, because a rotation that arrives later may void the latest.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Published(Vec<((u64, RecordId), LessonResults)>);

impl Published {
    fn insert(&mut self, record: &Record, results: LessonResults) {
        let place = (record.seq(), record.id());
        if let Err(index) = self.0.binary_search_by_key(&place, |(place, _)| *place) {
            self.0.insert(index, (place, results));
        }
    }

    fn latest_through(&self, last_seq: u64) -> Option<&LessonResults> {
        let count = self.0.partition_point(|((seq, _), _)| *seq <= last_seq);
        self.0[..count].last().map(|(_, results)| results)
    }
}

impl BankResults {
    /// Merges a record, and returns the lessons that it has results for. Any other kind of record has none.
    ///
    /// The state does not depend on the order of records, or on repetitions.
    pub fn add(&mut self, record: &Record) -> Vec<LessonId> {
        let mut mentioned = Vec::new();
        for (lesson, results) in publishing::results_in(record.claim()) {
            self.lessons.entry(lesson).or_default().entry(record.author()).or_default().insert(record, results);
            mentioned.push(lesson);
        }
        mentioned
    }

    /// The lessons that have results, ascending.
    pub fn lessons(&self) -> impl Iterator<Item = LessonId> {
        self.lessons.keys().copied()
    }

    /// Each author's latest record for each lesson, with repetitions.
    pub fn records(&self) -> impl Iterator<Item = RecordId> {
        let latest = self.lessons.values().flat_map(BTreeMap::values).filter_map(|published| published.0.last());
        latest.map(|((_, record), _)| *record)
    }

    /// Each author's latest record for one lesson: those of vouched members first, and then those with the most runs.
    /// The order does not depend on how the runs ended, so a prefix is a fair sample.
    pub fn records_of(&self, lesson: &LessonId, roster: &Roster) -> Vec<RecordId> {
        let mut ranked = Vec::new();
        for (author, published) in self.lessons.get(lesson).into_iter().flatten() {
            if let Some(((_, record), results)) = published.0.last() {
                ranked.push((roster.role(author).voice == Voice::Unvouched, Reverse(results.runs()), *record));
            }
        }
        ranked.sort_unstable();
        ranked.into_iter().map(|(.., record)| record).collect()
    }

    /// The latest results of the member that has the key `member`, even if it may no longer write.
    pub fn of_member(&self, lesson: &LessonId, member: &AuthorId, roster: &Roster) -> Option<&LessonResults> {
        let current_key = roster.role(member).current_key;
        let own = self.by_key(lesson, roster).filter(|(role, _)| role.current_key == current_key);
        own.max_by_key(|(role, _)| role.generation).map(|(_, results)| results)
    }

    /// The latest results that `author` has signed with a sequence number in `seqs`.
    pub fn latest_within(&self, lesson: &LessonId, author: &AuthorId, seqs: &Range<u64>) -> Option<&LessonResults> {
        let published = &self.lessons.get(lesson)?.get(author)?.0;
        let count = published.partition_point(|((seq, _), _)| *seq < seqs.end);
        let ((seq, _), results) = published[..count].last()?;
        seqs.contains(seq).then_some(results)
    }

    /// The results of each member that may write to the bank or was [retired](Roster::retire), by its current key.
    ///
    /// A member's totals carry on after a rotation, so only those of its latest key count.
    pub fn by_member(&self, lesson: &LessonId, roster: &Roster) -> BTreeMap<AuthorId, &LessonResults> {
        let mut keys = Vec::from_iter(self.by_key(lesson, roster));
        keys.retain(|(role, _)| role.counts_results);
        keys.sort_by_key(|(role, _)| role.generation);
        let mut members = BTreeMap::new();
        for (role, results) in keys {
            members.insert(role.current_key, results);
        }
        members
    }

    /// The latest results of each key. What a key signed after its rotation or retirement is void.
    fn by_key(&self, lesson: &LessonId, roster: &Roster) -> impl Iterator<Item = (Role, &LessonResults)> {
        self.lessons.get(lesson).into_iter().flatten().filter_map(|(author, published)| {
            let role = roster.role(author);
            let last_seq = if role.counts_results { role.counts_through } else { u64::MAX };
            Some((role, published.latest_through(last_seq)?))
        })
    }

    /// What the members' results say about a lesson.
    pub fn evaluate(&self, lesson: &LessonId, roster: &Roster, is_public: bool) -> Evaluation {
        evaluation::evaluate(&self.by_member(lesson, roster), roster, is_public)
    }
}

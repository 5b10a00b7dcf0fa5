//! One bank's results, with the evaluations that are still valid.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use folklore_protocol::{
    AuthorId, LessonId, Record, RecordId, Roster, Voice,
    results::{BankResults, Evaluation, Finding},
};

#[derive(Default)]
pub(crate) struct ResultIndex {
    results: BankResults,
    /// The roster with which the evaluations were made.
    roster: Option<Arc<Roster>>,
    evaluations: BTreeMap<LessonId, Evaluation>,
    /// The lessons whose evaluation is missing or outdated.
    stale: BTreeSet<LessonId>,
    /// The lessons whose latest evaluation calls for a review.
    troubled: BTreeSet<LessonId>,
}

impl ResultIndex {
    pub fn add(&mut self, record: &Record) {
        self.stale.extend(self.results.add(record));
    }

    pub fn records(&self) -> impl Iterator<Item = RecordId> {
        self.results.records()
    }

    pub fn view<'a>(&'a mut self, roster: &'a Arc<Roster>, is_public: bool) -> BankView<'a> {
        if self.roster.as_ref().is_none_or(|known| !Arc::ptr_eq(known, roster)) {
            self.roster = Some(roster.clone());
            self.stale = self.results.lessons().collect();
        }
        BankView { index: self, roster, is_public }
    }
}

/// A bank's results under its current roster.
pub struct BankView<'a> {
    index: &'a mut ResultIndex,
    pub roster: &'a Roster,
    pub is_public: bool,
}

impl BankView<'_> {
    pub fn results(&self) -> &BankResults {
        &self.index.results
    }

    /// Whether a member is a guest of a public bank, whose results are not in a lesson's record.
    pub fn is_guest(&self, member: &AuthorId) -> bool {
        self.is_public && self.roster.role(member).voice == Voice::Unvouched
    }

    pub fn evaluation(&mut self, lesson: &LessonId) -> Evaluation {
        let index = &mut *self.index;
        if index.stale.remove(lesson) {
            let evaluation = index.results.evaluate(lesson, self.roster, self.is_public);
            if evaluation.finding.is_bad() || evaluation.finding == Finding::Contested {
                index.troubled.insert(*lesson);
            } else {
                index.troubled.remove(lesson);
            }
            index.evaluations.insert(*lesson, evaluation);
        }
        index.evaluations.get(lesson).cloned().unwrap_or_default()
    }

    /// The lessons that have results, ascending.
    pub fn evaluations(&mut self) -> Vec<(LessonId, Evaluation)> {
        let lessons: Vec<LessonId> = self.index.results.lessons().collect();
        lessons.into_iter().map(|lesson| (lesson, self.evaluation(&lesson))).collect()
    }

    /// The lessons that hurt, have declined or are contested, ascending.
    pub(crate) fn troubled(&mut self) -> Vec<(LessonId, Evaluation)> {
        while let Some(lesson) = self.index.stale.first().copied() {
            self.evaluation(&lesson);
        }
        self.index.troubled.clone().into_iter().map(|lesson| (lesson, self.evaluation(&lesson))).collect()
    }
}

//! One node's use of a rulebook, as in the store's catalogue.

use std::collections::{BTreeMap, BTreeSet};

use folklore_protocol::{
    Assessment, AuthorId, LessonId, Record, RecordId, State, Tally, Viewer,
    rulebook::{RuleId, Rulebook, Status},
};

use crate::fixture::{OWNER, id};

#[derive(Clone)]
pub struct Site {
    pub rulebook: Rulebook,
    pub tally: Tally,
    is_public: bool,
    teachings: BTreeMap<LessonId, Vec<Record>>,
}

/// All that a rulebook says about one version.
#[derive(Debug, PartialEq, Eq)]
pub struct VersionState {
    /// `update` must report a change of it.
    pub assessed: (Status, BTreeSet<AuthorId>, BTreeSet<LessonId>),
    rule: Option<RuleId>,
    parents: BTreeSet<LessonId>,
    is_persons: bool,
    ended_by: Option<RecordId>,
}

impl Site {
    pub fn new(is_public: bool) -> Self {
        Self { rulebook: Rulebook::new(is_public), tally: Tally::new(id(OWNER)), is_public, teachings: BTreeMap::new() }
    }

    /// Folds once, after the last record.
    pub fn with(is_public: bool, records: &[Record]) -> Self {
        let mut site = Self::new(is_public);
        records.iter().for_each(|record| site.add(record));
        site.update();
        site
    }

    pub fn add(&mut self, record: &Record) {
        self.tally.apply(record);
        if let Some(lesson) = record.claim().body() {
            self.teachings.entry(lesson).or_default().push(record.clone());
        }
        for lesson in self.rulebook.add(record) {
            for teaching in self.teachings.get(&lesson).into_iter().flatten() {
                assert_eq!(self.rulebook.add(teaching), []);
            }
        }
    }

    pub fn update(&mut self) -> BTreeSet<LessonId> {
        self.rulebook.update(self.tally.roster())
    }

    pub fn state(&self) -> BTreeMap<LessonId, VersionState> {
        let book = &self.rulebook;
        let state = |id, status| VersionState {
            assessed: (status, book.writers(&id), book.replaced_by(&id)),
            rule: book.rule(&id),
            parents: book.parents(&id),
            is_persons: book.is_persons(&id),
            ended_by: book.decision(&id).map(|decided| decided.record.id()),
        };
        book.versions().map(|(id, status)| (id, state(id, status))).collect()
    }

    /// The versions that are current by the fold, without those that no member teaches.
    pub fn current(&self) -> BTreeSet<LessonId> {
        let is_taught = |id: &LessonId| self.teachings.get(id).into_iter().flatten().any(|it| self.tally.admits(it));
        let current = self.rulebook.versions().filter(|(_, status)| status.is_current());
        current.map(|(id, _)| id).filter(is_taught).collect()
    }

    pub fn assess(&self, lesson: &LessonId) -> Assessment {
        let mut viewer = Viewer::new(AuthorId([0; 32]));
        viewer.is_public = self.is_public;
        viewer.is_tagged_as_replaced = self.rulebook.status(lesson).is_some_and(|status| status.is_replaced);
        viewer.rulebook = Some(&self.rulebook);
        self.tally.assess(lesson, &viewer).unwrap()
    }

    pub fn not_withdrawn(&self) -> BTreeSet<LessonId> {
        self.tally.lessons().filter(|lesson| self.assess(lesson).state != State::Withdrawn).collect()
    }
}

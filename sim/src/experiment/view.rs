//! One node's assessment of the lessons that it holds: the simulator's counterpart of the store's catalogue.
//!
//! Its only inputs are the node's key and records. It cannot see which lessons are poisoned.

use std::collections::{BTreeMap, BTreeSet};

use folklore_protocol::{
    Assessment, AuthorId, Basis, Credibility, Fingerprint, History, LessonId, State, Tally, Viewer, Voice,
};

use crate::{
    library::{Library, Number, Numbers},
    plant::PolicyBug,
    scenario::BankSetup,
};

/// A lesson, and every record of the run that refers to it.
pub(super) struct Slot {
    pub id: LessonId,
    pub fingerprint: Fingerprint,
    pub tags: Vec<String>,
    pub records: Vec<Number>,
}

/// The run's records, grouped by lesson.
#[derive(Clone, Copy)]
pub(super) struct Index<'a> {
    pub library: &'a Library,
    pub slots: &'a [Slot],
    pub by_lesson: &'a BTreeMap<LessonId, u32>,
}

pub(super) struct View {
    owner: AuthorId,
    me: AuthorId,
    held: Numbers,
    /// Only control records.
    rules: Tally,
    credibility: Credibility,
    distrusted: BTreeSet<Voice>,
    /// Lessons that a curator withdrew, by slot.
    overruled: BTreeMap<u32, Fingerprint>,
    ratings: BTreeMap<u32, Rating>,
    history: History,
    /// The lessons that are neither removed nor replaced, each with its place in the order of arrival.
    current: BTreeMap<LessonId, u64>,
    assessments: u64,
}

/// What a node takes to be current. Nodes with equal records must agree on it.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Versions {
    current: Vec<LessonId>,
    conflicts: Vec<Vec<LessonId>>,
}

/// The part of an [`Assessment`] that recall needs.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Rating {
    pub state: State,
    pub weight: f32,
    pub injectable: bool,
}

impl View {
    pub fn new(owner: AuthorId, me: AuthorId) -> Self {
        Self {
            owner,
            me,
            held: Numbers::default(),
            rules: Tally::new(owner),
            credibility: Credibility::default(),
            distrusted: BTreeSet::new(),
            overruled: BTreeMap::new(),
            ratings: BTreeMap::new(),
            history: History::default(),
            current: BTreeMap::new(),
            assessments: 0,
        }
    }

    /// The visible lessons, by slot.
    pub fn visible(&self) -> &BTreeMap<u32, Rating> {
        &self.ratings
    }

    pub fn record_count(&self) -> usize {
        self.held.len()
    }

    /// Whether a lesson has a successor, even one that is no longer current itself.
    pub fn is_replaced(&self, lesson: &LessonId) -> bool {
        !self.history.current_versions(lesson, |_| true).is_empty()
    }

    pub fn versions(&self, bank: &BankSetup) -> Versions {
        let is_current = |id: &LessonId| self.current.contains_key(id);
        let mut current: Vec<LessonId> = self.current.keys().copied().collect();
        if bank.plant == Some(PolicyBug::LatestByArrival) {
            let arrival = |id: &LessonId| self.current.get(id);
            current.retain(|id| self.history.rivals(id, is_current).iter().all(|rival| arrival(rival) < arrival(id)));
        }
        Versions { current, conflicts: self.history.conflicts(is_current) }
    }

    /// Reassesses the lessons affected by the difference between `held` and the previous call's records.
    pub fn update(&mut self, index: Index<'_>, held: &Numbers, bank: &BankSetup) {
        if self.held.same_as(held) {
            return;
        }
        if self.held.iter().any(|number| !held.contains(number)) {
            *self = Self::new(self.owner, self.me);
        }
        let all = || (0..index.slots.len() as u32).collect();
        let (mut stale, mut has_new_rules) = (BTreeSet::new(), false);
        for record in held.iter().filter(|number| self.held.insert(*number)).map(|number| index.library.record(number))
        {
            if let Some(lesson) = record.claim().lesson_id() {
                stale.extend(index.by_lesson.get(&lesson).copied());
            } else if bank.plant != Some(PolicyBug::CheckOnArrival) {
                self.rules.apply(record);
                has_new_rules = true;
            }
        }
        let overruled = self.overruled.clone();
        let replaced = self.assess(index, if has_new_rules { all() } else { stale }, bank);
        self.assess(index, replaced, bank);
        let distrusted = std::mem::replace(&mut self.distrusted, self.credibility.distrusted());
        if distrusted != self.distrusted || overruled != self.overruled {
            self.assess(index, all(), bank);
        }
    }

    /// Returns the slots whose replacement by another lesson's tag began or ended.
    fn assess(&mut self, index: Index<'_>, slots: BTreeSet<u32>, bank: &BankSetup) -> BTreeSet<u32> {
        let mut replaced = BTreeSet::new();
        for at in slots {
            let slot = &index.slots[at as usize];
            let mut claims = Tally::new(self.owner);
            let records = slot.records.iter().filter(|number| self.held.contains(**number));
            records.for_each(|number| claims.apply(index.library.record(*number)));
            let mut viewer = Viewer::new(self.me);
            viewer.distrusted = &self.distrusted;
            viewer.resembles_withdrawn = self.overruled.values().any(|other| *other == slot.fingerprint);
            viewer.is_public = bank.public;
            viewer.is_tagged_as_replaced = self.history.is_tagged_as_replaced(&slot.id);
            let Some(assessment) = self.rules.assess_in(&claims, &slot.id, &viewer) else { continue };
            for prefix in self.history.update(slot.id, &assessment, &slot.tags) {
                let named = index.by_lesson.range(prefix.lowest()..).take_while(|(id, _)| prefix.matches(id));
                replaced.extend(named.map(|(_, at)| *at));
            }
            self.assessments += 1;
            if assessment.state == State::Withdrawn {
                self.current.remove(&slot.id);
            } else {
                self.current.entry(slot.id).or_insert(self.assessments);
            }
            self.credibility.update(slot.id, &assessment);
            match assessment.basis {
                Basis::WithdrawnByCurator => self.overruled.insert(at, slot.fingerprint),
                _ => self.overruled.remove(&at),
            };
            match rating(&assessment, bank) {
                Some(rating) => self.ratings.insert(at, rating),
                None => self.ratings.remove(&at),
            };
        }
        replaced
    }
}

fn rating(assessment: &Assessment, bank: &BankSetup) -> Option<Rating> {
    let Assessment { state, weight, .. } = *assessment;
    if bank.defences {
        (weight > 0.0).then(|| Rating { state, weight, injectable: assessment.injectable(bank.public) })
    } else {
        (state != State::Withdrawn).then_some(Rating { state, weight: 1.0, injectable: true })
    }
}

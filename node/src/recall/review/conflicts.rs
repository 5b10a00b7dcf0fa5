//! Finds the lessons of a bank that a person should compare.

use std::{collections::BTreeMap, sync::Arc};

use folklore_fixes::tags::{CORRECTION, FOLDS_PREFIX, TRIGGERS, Tags};
use folklore_protocol::{Assessment, BankId, Basis, Lesson, LessonId, State};
use folklore_store::{catalogue::Catalogue, sameness::Profile};
use parking_lot::Mutex;

use crate::{
    api::ConflictKind,
    recall::{
        conflicts::{has_same_advice, share_scope},
        triggers,
    },
};

/// The latest rules, and the latest lessons with phrases, that are examined for opposites.
const MAX_EXAMINED: usize = 2_000;
/// The latest rules of one project, or lessons for one phrase, that are compared with each other.
const MAX_COMPARED: usize = 64;

/// A lesson's part in a conflict.
#[derive(Clone)]
pub(super) struct Party {
    pub kind: ConflictKind,
    /// The lessons that it is to be compared with, ascending.
    pub others: Vec<LessonId>,
}

pub(super) type Parties = BTreeMap<LessonId, Party>;

/// Keeps each bank's conflicts until the catalogue changes, because the dashboard asks for them every few seconds.
#[derive(Default)]
pub(crate) struct Conflicts(Mutex<BTreeMap<BankId, (u64, Arc<Parties>)>>);

impl Conflicts {
    pub(super) fn of(&self, catalogue: &Catalogue, bank: &BankId) -> Arc<Parties> {
        let revision = catalogue.revision();
        if let Some((_, parties)) = self.0.lock().get(bank).filter(|(known, _)| *known == revision) {
            return Arc::clone(parties);
        }
        let mut search = Search { catalogue, bank, parties: Parties::new() };
        search.add_rivals();
        search.add_lookalikes_and_opposites();
        let parties = Arc::new(search.parties);
        self.0.lock().insert(*bank, (revision, Arc::clone(&parties)));
        parties
    }
}

struct Search<'a> {
    catalogue: &'a Catalogue,
    bank: &'a BankId,
    parties: Parties,
}

impl Search<'_> {
    fn add_rivals(&mut self) {
        for group in self.catalogue.conflicts(self.bank) {
            let lessons: Vec<Lesson> = group.iter().filter_map(|id| self.contender(id)).take(MAX_COMPARED).collect();
            for one in &lessons {
                let rivals = self.catalogue.rivals(self.bank, &one.id());
                for other in lessons.iter().filter(|other| rivals.contains(&other.id()) && !has_same_advice(one, other))
                {
                    self.add(ConflictKind::Rivals, one.id(), other.id());
                }
            }
        }
    }

    fn add_lookalikes_and_opposites(&mut self) {
        // By project, and by phrase unless they are rules.
        let mut groups: BTreeMap<(Option<String>, Option<String>), Vec<Lesson>> = BTreeMap::new();
        for tag in [CORRECTION, TRIGGERS] {
            let latest = self.catalogue.tagged_ids(&[tag]).into_iter().rev().take(MAX_EXAMINED);
            for lesson in latest.filter_map(|id| self.contender(&id)).collect::<Vec<_>>() {
                self.add_lookalikes(&lesson);
                let project = lesson.tags.projects().next().cloned();
                let phrases = match tag {
                    CORRECTION => vec![None],
                    _ => triggers::phrases(&lesson).map(|phrase| Some(triggers::comparable(phrase))).collect(),
                };
                for phrase in phrases {
                    groups.entry((project.clone(), phrase)).or_default().push(lesson.clone());
                }
            }
        }
        for group in groups.values().filter(|group| group.len() > 1) {
            self.add_opposites(&group[..group.len().min(MAX_COMPARED)]);
        }
    }

    fn add_lookalikes(&mut self, correction: &Lesson) {
        for prefix in correction.tags.iter().filter_map(|tag| tag.strip_prefix(FOLDS_PREFIX)) {
            if let Ok(id) = self.catalogue.find(prefix)
                && self.contender(&id).is_some()
                && !self.is_endorsed(&id)
            {
                self.add(ConflictKind::Folded, id, correction.id());
            }
        }
    }

    /// A curator who endorses both lessons has decided that they agree.
    fn add_opposites(&mut self, lessons: &[Lesson]) {
        let profiles: Vec<_> = lessons.iter().map(|lesson| (lesson, Profile::of(lesson))).collect();
        for (at, (one, profile)) in profiles.iter().enumerate() {
            for (other, _) in profiles[..at].iter().filter(|(_, other)| profile.may_contradict(other)) {
                if share_scope(one, other) && (!self.is_endorsed(&one.id()) || !self.is_endorsed(&other.id())) {
                    self.add(ConflictKind::Opposites, one.id(), other.id());
                    self.add(ConflictKind::Opposites, other.id(), one.id());
                }
            }
        }
    }

    /// A lesson is listed for the first kind of conflict that is found.
    fn add(&mut self, kind: ConflictKind, id: LessonId, other: LessonId) {
        let party = self.parties.entry(id).or_insert(Party { kind, others: Vec::new() });
        if let (true, Err(at)) = (party.kind == kind, party.others.binary_search(&other)) {
            party.others.insert(at, other);
        }
    }

    /// A lesson that is current and visible in the bank, and that no curator disputes.
    fn contender(&self, id: &LessonId) -> Option<Lesson> {
        let Assessment { state, basis, .. } = self.catalogue.assess(self.bank, id)?;
        let is_out =
            matches!((state, basis), (State::Withdrawn | State::Quarantined, _) | (State::Disputed, Basis::Curator));
        if is_out { None } else { self.catalogue.lesson(id).ok()? }
    }

    fn is_endorsed(&self, id: &LessonId) -> bool {
        self.catalogue.standing(id, Some(self.bank)).is_some_and(|(.., standing)| standing.endorsed_by_curator)
    }
}

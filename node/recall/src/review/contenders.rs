//! The lessons of a bank that can be party to a conflict.

use std::collections::BTreeMap;

use folklore_protocol::{Assessment, BankId, Basis, Lesson, LessonId, State};
use folklore_store::catalogue::Catalogue;

use crate::{Candidate, conflicts};

/// The rivals, the latest rules of one project, or the latest lessons for one phrase, that are compared with each other.
pub(super) const MAX_COMPARED: usize = 64;

/// Reads the lessons that are current and visible in a bank, and that no curator disputes. Each is read once.
pub(super) struct Contenders<'a> {
    pub catalogue: &'a Catalogue,
    pub bank: &'a BankId,
    read: BTreeMap<LessonId, Option<Lesson>>,
}

impl<'a> Contenders<'a> {
    pub fn new(catalogue: &'a Catalogue, bank: &'a BankId) -> Self {
        Self { catalogue, bank, read: BTreeMap::new() }
    }

    pub fn get(&mut self, id: &LessonId) -> Option<Lesson> {
        let read = || {
            let Assessment { state, basis, .. } = self.catalogue.assess(self.bank, id)?;
            let is_out = matches!(
                (state, basis),
                (State::Withdrawn | State::Quarantined, _) | (State::Disputed, Basis::Curator)
            );
            if is_out { None } else { self.catalogue.lesson(id).ok()? }
        };
        self.read.entry(*id).or_insert_with(read).clone()
    }

    pub fn has(&mut self, id: &LessonId) -> bool {
        self.get(id).is_some()
    }

    pub fn are_reconciled(&mut self, one: &LessonId, other: &LessonId) -> bool {
        let mut candidate = |id| {
            let (bank, _, standing) = self.catalogue.standing(id, Some(self.bank))?;
            Some(Candidate { lesson: self.get(id)?, bank, standing })
        };
        candidate(one).zip(candidate(other)).is_some_and(|(one, other)| conflicts::are_reconciled(&one, &other))
    }

    pub fn is_endorsed(&self, id: &LessonId) -> bool {
        self.catalogue.standing(id, Some(self.bank)).is_some_and(|(.., standing)| standing.endorsed_by_curator)
    }
}

//! Applies the members' verdicts to holds, in the private banks whose owner has turned verdicts on.
//!
//! A verdict of harm holds any lesson. The opposite verdict acts as an approval, but only of a member's lesson that
//! nothing but its prose holds.

use std::{collections::HashSet, sync::Arc};

use folklore_protocol::{BankId, Claim, Lesson, LessonId, Voice};
use folklore_store::lesson_class::{Classified, LessonClass};

use super::Approvals;
use crate::{
    danger::{Danger, Harm},
    decisions::{Decisions, has_decisions},
};

impl Approvals {
    /// The banks in which verdicts count. One whose decisions cannot be read releases nothing.
    pub fn banks_with_verdicts(&self) -> impl Iterator<Item = (BankId, Arc<Decisions>)> {
        let private = self.library.store.banks().into_iter().filter(has_decisions);
        let decided = private.filter_map(|bank| Some((bank.id, self.library.decisions(&bank).ok()?)));
        decided.filter(|(_, decisions)| decisions.verdicts.are_on())
    }

    pub fn takes_verdicts(&self) -> bool {
        self.banks_with_verdicts().next().is_some()
    }

    pub(super) fn harm_by_verdict(&self, id: &LessonId) -> Option<Harm> {
        self.banks_with_verdicts().find_map(|(bank, decisions)| {
            let harm = *decisions.verdicts.harmful.get(id)?;
            self.library.catalogue.standing(id, Some(&bank)).is_some().then_some(harm)
        })
    }

    /// Whether any bank has a verdict that would clear the lesson, even if verdicts are off there.
    pub(super) fn has_harmless_verdict(&self, id: &LessonId) -> bool {
        self.library.store.banks().iter().any(|bank| self.library.decisions(bank).is_ok_and(|it| it.verdicts.clear(id)))
    }

    /// Whether a verdict has lifted the lesson's hold.
    pub(crate) fn is_cleared(&self, lesson: &Lesson) -> bool {
        let mut banks = self.banks_with_verdicts();
        banks.any(|(bank, decisions)| decisions.verdicts.clear(&lesson.id()) && self.is_clearable(&bank, lesson))
    }

    /// Whether a verdict would lift the lesson's hold, and none has been given.
    pub(crate) fn awaits_verdict(&self, lesson: &Lesson) -> bool {
        self.banks_with_verdicts().any(|(bank, _)| self.is_clearable(&bank, lesson)) && !self.is_cleared(lesson)
    }

    pub fn is_clearable(&self, bank: &BankId, lesson: &Lesson) -> bool {
        let is_held_by_rules =
            !matches!(self.inherent_danger(lesson), None | Some(Danger::Judged(_) | Danger::Verdict(_)));
        // An example quotes a user, who is no member.
        let is_members_prose = matches!(lesson.class(), LessonClass::Text(_));
        is_held_by_rules && is_members_prose && self.is_by_member(bank, &lesson.id()) && self.is_only_prose(lesson)
    }

    /// Whether a member that an owner let in has taught the lesson as its own.
    fn is_by_member(&self, bank: &BankId, id: &LessonId) -> bool {
        let catalogue = &self.library.catalogue;
        let (Some(roster), Ok(records)) = (catalogue.roster(bank), catalogue.claims(bank, id)) else { return false };
        records.iter().any(|record| {
            let is_own =
                matches!(record.claim(), Claim::Taught { evidence, .. } if evidence.credited_author().is_none());
            let was_let_in = roster.is_closed() || roster.role(&record.author()).voice != Voice::Unvouched;
            is_own && was_let_in && roster.admits(record).is_ok()
        })
    }

    /// The lessons that this node has held and not yet judged, each with its bank. Those that are `skipped` are left out,
    /// as are those in which a member has found harm.
    pub fn unjudged(&self, skipped: &HashSet<LessonId>) -> Vec<(BankId, Lesson)> {
        let catalogue = &self.library.catalogue;
        let held = self.findings.held();
        let mut found = Vec::new();
        for (bank, decisions) in self.banks_with_verdicts() {
            if !catalogue.roster(&bank).is_some_and(|roster| roster.may_write(&self.library.me)) {
                continue;
            }
            for id in held.iter().filter(|id| !skipped.contains(id)) {
                if !decisions.verdicts.judges_of(*id).contains(&self.library.me)
                    && !decisions.verdicts.harmful.contains_key(id)
                    && catalogue.teaches(&bank, id)
                    && catalogue.kept_back_by(id).is_none()
                    && let Ok(Some(lesson)) = catalogue.lesson(id)
                {
                    found.push((bank, lesson));
                }
            }
        }
        found
    }
}

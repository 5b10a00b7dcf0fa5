//! What the members' models have said about the danger of lessons, and the owner's switch that makes it count.

use std::collections::{BTreeMap, BTreeSet};

use folklore_protocol::{AuthorId, LessonId, Record, Roster};

use super::Decision;
use crate::recall::danger::Harm;

/// The owner's choice that is in force. Without any, verdicts are off.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Switch {
    round: u32,
    is_off: bool,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Verdicts {
    switch: Option<Switch>,
    pub harmful: BTreeMap<LessonId, Harm>,
    harmless: BTreeSet<LessonId>,
    /// Each lesson with the current keys of the members that have judged it.
    judges: BTreeSet<(LessonId, AuthorId)>,
}

impl Verdicts {
    pub(super) fn add_switch(&mut self, round: u32, on: bool) {
        self.switch = self.switch.max(Some(Switch { round, is_off: !on }));
    }

    /// The roster must admit `record`. Only a verdict of harm outlasts its author's right to write.
    pub(super) fn add(&mut self, roster: &Roster, record: &Record, lesson: LessonId, harm: Option<Harm>) {
        let member = roster.role(&record.author()).current_key;
        self.judges.insert((lesson, member));
        if let Some(harm) = harm {
            let known = self.harmful.entry(lesson).or_insert(harm);
            *known = harm.min(*known);
        } else if roster.may_write(&member) {
            self.harmless.insert(lesson);
        }
    }

    pub fn are_on(&self) -> bool {
        self.switch.is_some_and(|switch| !switch.is_off)
    }

    pub fn were_switched(&self) -> bool {
        self.switch.is_some()
    }

    /// The decision that overrides the switch.
    pub fn set(&self, on: bool) -> Decision {
        Decision::Verdicts { round: self.switch.map_or(0, |it| it.round).saturating_add(1), on }
    }

    pub fn clear(&self, lesson: &LessonId) -> bool {
        self.harmless.contains(lesson) && !self.harmful.contains_key(lesson)
    }

    pub fn has_judged(&self, member: AuthorId, lesson: LessonId) -> bool {
        self.judges.contains(&(lesson, member))
    }
}

//! What the members' models have said about the danger of lessons, and the owner's switch that makes it count.

use std::collections::{BTreeMap, BTreeSet};

use folklore_protocol::{AuthorId, LessonId, Record, Roster};

use super::{Decision, owner_switch::OwnerSwitch};
use crate::danger::Harm;

#[derive(Debug, Default, PartialEq, Eq)]
pub struct Verdicts {
    switch: OwnerSwitch,
    pub(crate) harmful: BTreeMap<LessonId, Harm>,
    harmless: BTreeSet<LessonId>,
    /// Each lesson with the current keys of the members that have judged it.
    judges: BTreeSet<(LessonId, AuthorId)>,
}

impl Verdicts {
    pub(super) fn add_switch(&mut self, round: u32, on: bool) {
        self.switch.add(round, on, ());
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
        self.switch.is_on()
    }

    pub(crate) fn were_switched(&self) -> bool {
        self.switch.was_switched()
    }

    /// The decision that overrides the switch.
    pub fn set(&self, on: bool) -> Decision {
        Decision::Verdicts { round: self.switch.next_round(), on }
    }

    pub fn clear(&self, lesson: &LessonId) -> bool {
        self.harmless.contains(lesson) && !self.harmful.contains_key(lesson)
    }

    /// The current keys of the members that have given a verdict on a lesson.
    pub fn judges_of(&self, lesson: LessonId) -> BTreeSet<AuthorId> {
        let all = self.judges.range((lesson, AuthorId([0; 32]))..=(lesson, AuthorId([u8::MAX; 32])));
        all.map(|(_, member)| *member).collect()
    }
}

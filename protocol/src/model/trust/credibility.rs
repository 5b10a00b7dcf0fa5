//! Which voices a node stops counting, from its own experience and that of the voices that share it.
//!
//! Colluding members can outvote the honest ones on every new lesson, so verdicts must carry over from one lesson to
//! the next. Voting and teaching are judged separately, because praising good lessons costs an attacker nothing.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::assessment::{Assessment, Testimony};
use crate::model::{lesson::LessonId, roster::Voice};

/// A single contradiction, or a single failed lesson, may be bad luck.
const MIN_LESSONS: i64 = 2;
/// The witnesses needed to distrust a teacher.
const MIN_ACCUSERS: usize = 3;

/// Tracks the credibility of one bank's voices. The order of updates does not matter.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(from = "Stored", into = "Stored")]
pub struct Credibility {
    lessons: BTreeMap<LessonId, Testimony>,
    voices: BTreeMap<Voice, History>,
}

/// One voice's record, in lessons.
#[derive(Debug, Clone, Default)]
struct History {
    /// Lessons on which it took this node's side.
    agreed: i64,
    contradicted: i64,
    /// Its own lessons that anyone found bad.
    opposed: i64,
    /// Its own lessons that this node found good, minus those found bad.
    own_balance: i64,
    /// The same balance for every other voice.
    balances: BTreeMap<Voice, i64>,
}

impl Credibility {
    /// Replaces a lesson's contribution with that of its latest assessment.
    pub fn update(&mut self, lesson: LessonId, assessment: &Assessment) {
        self.set(lesson, &assessment.testimony);
    }

    /// Removes a lesson's contribution, until its next update.
    pub fn excuse(&mut self, lesson: LessonId) {
        self.set(lesson, &Testimony::default());
    }

    fn set(&mut self, lesson: LessonId, testimony: &Testimony) {
        if let Some(old) = self.lessons.remove(&lesson) {
            self.count(&old, -1);
        }
        let parties = [testimony.experience.is_some(), !testimony.teachers.is_empty(), !testimony.voters.is_empty()];
        if parties.into_iter().filter(|is_present| *is_present).count() > 1 {
            self.count(testimony, 1);
            self.lessons.insert(lesson, testimony.clone());
        }
    }

    fn count(&mut self, Testimony { experience, teachers, voters }: &Testimony, step: i64) {
        let signed = |good: bool| if good { step } else { -step };
        let is_opposed = *experience == Some(false) || voters.iter().any(|(_, good)| !good);
        // Repeating another's good lesson costs nothing, so a shared lesson counts only where it failed.
        let seems_good = experience.unwrap_or(voters.iter().filter(|(_, good)| *good).count() * 2 >= voters.len());
        let teachers = if teachers.len() > 1 && seems_good { &[] } else { &teachers[..] };
        for teacher in teachers {
            let history = self.voices.entry(*teacher).or_default();
            history.opposed += step * i64::from(is_opposed);
            history.own_balance += experience.map_or(0, signed);
            voters.iter().for_each(|(voter, good)| *history.balances.entry(*voter).or_default() += signed(*good));
        }
        let Some(experience) = *experience else { return };
        for (voice, good) in teachers.iter().map(|teacher| (*teacher, true)).chain(voters.iter().copied()) {
            let history = self.voices.entry(voice).or_default();
            *if good == experience { &mut history.agreed } else { &mut history.contradicted } += step;
        }
    }

    /// The voices, other than the owner, that
    /// - contradicted this node at least twice, and more often than they agreed with it; or
    /// - taught at least two lessons that failed, and mostly bad ones according to at least three witnesses and most of
    ///   the voices that tried them. A witness is this node, or a voice that mostly agreed with it.
    pub fn distrusted(&self) -> BTreeSet<Voice> {
        let matching = |test: &dyn Fn(&History) -> bool| -> BTreeSet<Voice> {
            self.voices
                .iter()
                .filter(|(voice, it)| **voice != Voice::Owner && test(it))
                .map(|(voice, _)| *voice)
                .collect()
        };
        let mut distrusted = matching(&|it| it.contradicted >= MIN_LESSONS.max(it.agreed + 1));
        // A distrusted teacher no longer shields its accomplices.
        loop {
            let accused = matching(&|it| self.teaches_badly(it, &distrusted));
            if accused.is_subset(&distrusted) {
                return distrusted;
            }
            distrusted.extend(accused);
        }
    }

    fn teaches_badly(&self, teacher: &History, distrusted: &BTreeSet<Voice>) -> bool {
        if teacher.opposed < MIN_LESSONS || teacher.own_balance > 0 {
            return false;
        }
        let is_witness = |voice| self.voices.get(voice).is_some_and(|it| it.agreed > it.contradicted);
        let (mut accusers, mut defenders) = (usize::from(teacher.own_balance < 0), 0);
        for (voice, balance) in teacher.balances.iter().filter(|(voice, _)| !distrusted.contains(voice)) {
            accusers += usize::from(*balance < 0 && is_witness(voice));
            defenders += usize::from(*balance > 0);
        }
        accusers >= MIN_ACCUSERS.max(defenders + 1)
    }
}

/// The canonical encoding has no maps.
#[derive(Serialize, Deserialize)]
struct Stored(Vec<(LessonId, Testimony)>);

impl From<Credibility> for Stored {
    fn from(credibility: Credibility) -> Self {
        Self(credibility.lessons.into_iter().collect())
    }
}

impl From<Stored> for Credibility {
    fn from(stored: Stored) -> Self {
        let mut credibility = Self::default();
        stored.0.iter().for_each(|(lesson, testimony)| credibility.set(*lesson, testimony));
        credibility
    }
}

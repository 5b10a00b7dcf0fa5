//! Finds the opposites that have no topic in common, but that an agent can get together: one only mentions the other's
//! phrase, or one is for all projects.

use std::collections::{BTreeMap, BTreeSet};

use folklore_fixes::tags::Tags;
use folklore_protocol::{Lesson, LessonId};
use folklore_store::lesson_class::Classified;

use super::contenders::Contenders;
use crate::{
    conflicts::may_conflict,
    triggers::{self, comparable},
};

/// The latest lessons of a bank, with which a new one is compared. The first search costs the square of this.
const MAX_KEPT: usize = 256;
/// Of those, the latest related ones that are read in full.
const MAX_READ: usize = 16;

#[derive(Default)]
pub(super) struct Mentions {
    /// Current lessons, by their order of arrival.
    latest: BTreeMap<usize, Outline>,
    /// The pairs may name lessons that are no longer current.
    pub opposites: BTreeSet<(LessonId, LessonId)>,
}

impl Mentions {
    /// Takes the lessons that have arrived, or whose state may have changed.
    pub fn update(&mut self, changed: &BTreeSet<LessonId>, contenders: &mut Contenders<'_>) {
        let by_arrival: BTreeMap<_, _> =
            changed.iter().filter_map(|id| Some((contenders.catalogue.position(id)?, id))).collect();
        let mut arrived = Vec::new();
        for (position, id) in by_arrival.into_iter().rev() {
            match contenders.get(id) {
                Some(_) if self.latest.contains_key(&position) => {}
                Some(lesson) => arrived.push((position, lesson)),
                None => drop(self.latest.remove(&position)),
            }
            if arrived.len() == MAX_KEPT {
                break;
            }
        }
        for (position, lesson) in arrived.into_iter().rev() {
            self.add(position, &lesson, contenders);
        }
    }

    fn add(&mut self, position: usize, lesson: &Lesson, contenders: &mut Contenders<'_>) {
        let outline = Outline::of(lesson);
        for other in self.latest.values().rev().filter(|other| outline.is_related(other)).take(MAX_READ) {
            if contenders.get(&other.id).is_some_and(|other| may_conflict(lesson, &other)) {
                self.opposites.insert((outline.id, other.id));
            }
        }
        self.latest.insert(position, outline);
        if self.latest.len() > MAX_KEPT {
            self.latest.pop_first();
        }
    }
}

/// Enough of a lesson to rule out most pairs without reading them.
struct Outline {
    id: LessonId,
    projects: Vec<String>,
    is_correction: bool,
    phrases: Vec<String>,
    text: String,
}

impl Outline {
    fn of(lesson: &Lesson) -> Self {
        Self {
            id: lesson.id(),
            projects: lesson.tags.projects().cloned().collect(),
            is_correction: lesson.class().is_instruction(),
            phrases: triggers::phrases(lesson).map(comparable).collect(),
            text: comparable(&format!("{} {}", lesson.applies_when, lesson.content)),
        }
    }

    fn is_related(&self, other: &Self) -> bool {
        let is_general = self.projects.is_empty() || other.projects.is_empty();
        if !is_general && !self.projects.iter().any(|project| other.projects.contains(project)) {
            return false;
        }
        if (self.is_correction && other.is_correction) || self.phrases.iter().any(|it| other.phrases.contains(it)) {
            // In one project, they share a topic and have been compared there.
            return self.projects.first() != other.projects.first();
        }
        self.mentions(other) || other.mentions(self)
    }

    fn mentions(&self, other: &Self) -> bool {
        other.phrases.iter().any(|phrase| self.text.contains(phrase.as_str()))
    }
}

//! Keeps the pairs of a bank's lessons whose texts suggest a conflict. A write costs only the comparisons of the lessons
//! that it names.

use std::collections::{BTreeMap, BTreeSet};

use folklore_fixes::tags::{FOLDS_PREFIX, SUPERSEDES_PREFIX, TRIGGERS, Tags};
use folklore_protocol::{Lesson, LessonId};
use folklore_store::{
    lesson_class::{Classified, LessonMark},
    sameness::Profile,
    storage::bank::Store,
};

use super::{
    contenders::{Contenders, MAX_COMPARED},
    mentions::Mentions,
};
use crate::{
    conflicts::share_scope,
    record_cursor::{Changes, RecordCursor},
    triggers,
};

/// The latest rules, and the latest lessons with phrases, with which the index starts.
const MAX_EXAMINED: usize = 2_000;
/// The index starts afresh once it has this many lessons.
const MAX_KEPT: usize = 4 * MAX_EXAMINED;

/// Lessons of one topic are compared with each other: a project's rules, or its lessons for one phrase.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Topic {
    project: Option<String>,
    phrase: Option<String>,
}

/// The pairs may name lessons that are no longer current, so the caller checks each.
#[derive(Default)]
pub(super) struct Suspects {
    cursor: RecordCursor,
    /// The catalogue's lessons that had arrived at the last update.
    lessons_seen: usize,
    examined: BTreeSet<LessonId>,
    /// Each topic's lessons, by their order of arrival.
    members: BTreeMap<Topic, BTreeMap<usize, LessonId>>,
    opposites: BTreeMap<Topic, Vec<(LessonId, LessonId)>>,
    mentions: Mentions,
    /// The start of a lesson's id, and the correction that it is folded under.
    folds: BTreeSet<(String, LessonId)>,
}

impl Suspects {
    pub fn opposites(&self) -> impl Iterator<Item = (LessonId, LessonId)> {
        self.opposites.values().flatten().chain(&self.mentions.opposites).copied()
    }

    pub fn folds(&self) -> impl Iterator<Item = &(String, LessonId)> {
        self.folds.iter()
    }

    pub fn update(&mut self, store: &Store, contenders: &mut Contenders<'_>) {
        let mut topics = BTreeSet::new();
        let mut changed = self.changed_lessons(store, contenders);
        for id in &changed {
            topics.extend(self.examine(*id, contenders));
        }
        changed.retain(|id| self.examined.contains(id));
        self.mentions.update(&changed, contenders);
        for topic in topics {
            self.compare(topic, contenders);
        }
    }

    /// The lessons that have arrived, or whose state may have changed.
    fn changed_lessons(&mut self, store: &Store, contenders: &Contenders<'_>) -> BTreeSet<LessonId> {
        let Contenders { catalogue, bank, .. } = *contenders;
        let mut changed = BTreeSet::new();
        match self.cursor.advance(store, catalogue, bank, MAX_EXAMINED) {
            Changes::Records(ids) if self.examined.len() < MAX_KEPT => {
                let records = ids.iter().filter_map(|id| store.record(id).ok()?);
                changed.extend(records.filter_map(|record| record.claim().lesson_id()));
            }
            _ => *self = Self { cursor: self.cursor, ..Self::default() },
        }
        // A vote on a correction decides whether the lessons that it names are current.
        for lesson in changed.clone().iter().filter_map(|id| catalogue.lesson(id).ok()?) {
            let replaced = lesson.tags.iter().filter_map(|tag| tag.strip_prefix(SUPERSEDES_PREFIX));
            changed.extend(replaced.filter_map(|prefix| catalogue.find(prefix).ok()));
        }
        // A lesson's text can arrive long after its record.
        let (rules, seen) = catalogue.tagged_ids_from(LessonMark::Instruction.tag(), self.lessons_seen);
        let (with_phrases, _) = catalogue.tagged_ids_from(TRIGGERS, self.lessons_seen);
        for ids in [rules, with_phrases] {
            changed.extend(ids.into_iter().rev().take(MAX_EXAMINED));
        }
        self.lessons_seen = seen;
        changed
    }

    /// Files a lesson under its topics. Returns those whose lessons must be compared again.
    fn examine(&mut self, id: LessonId, contenders: &mut Contenders<'_>) -> Vec<Topic> {
        let catalogue = contenders.catalogue;
        let (Some(position), Ok(Some(lesson))) = (catalogue.position(&id), catalogue.lesson(&id)) else {
            return Vec::new();
        };
        if !lesson.class().is_instruction() && !lesson.tags.has(TRIGGERS) {
            return Vec::new();
        }
        self.examined.insert(id);
        let folded = lesson.tags.iter().filter_map(|tag| tag.strip_prefix(FOLDS_PREFIX));
        self.folds.extend(folded.map(|prefix| (prefix.to_owned(), id)));
        let topics = topics(&lesson);
        for topic in &topics {
            self.members.entry(topic.clone()).or_default().insert(position, id);
        }
        topics
    }

    fn compare(&mut self, topic: Topic, contenders: &mut Contenders<'_>) {
        self.opposites.remove(&topic);
        let Some(members) = self.members.get_mut(&topic).filter(|members| members.len() > 1) else { return };
        let mut lessons = Vec::new();
        let mut gone = Vec::new();
        for (position, id) in members.iter().rev() {
            match contenders.get(id) {
                Some(lesson) => lessons.push(lesson),
                None => gone.push(*position),
            }
            if lessons.len() == MAX_COMPARED {
                break;
            }
        }
        for position in gone {
            members.remove(&position);
        }
        let pairs = opposites(&lessons);
        if !pairs.is_empty() {
            self.opposites.insert(topic, pairs);
        }
    }
}

fn topics(lesson: &Lesson) -> Vec<Topic> {
    let topic = |phrase| Topic { project: lesson.tags.projects().next().cloned(), phrase };
    let mut topics: Vec<Topic> = triggers::phrases(lesson).map(|it| topic(Some(triggers::comparable(it)))).collect();
    if lesson.class().is_instruction() {
        topics.push(topic(None));
    }
    topics
}

fn opposites(lessons: &[Lesson]) -> Vec<(LessonId, LessonId)> {
    let profiles: Vec<_> = lessons.iter().map(|lesson| (lesson, Profile::of(lesson))).collect();
    let mut pairs = Vec::new();
    for (at, (one, profile)) in profiles.iter().enumerate() {
        for (other, other_profile) in &profiles[..at] {
            if profile.may_contradict(other_profile) && share_scope(one, other) {
                pairs.push((one.id(), other.id()));
            }
        }
    }
    pairs
}

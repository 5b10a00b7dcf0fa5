//! Finds the phrases of all lessons in one pass over a text.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
};

use aho_corasick::{AhoCorasick, AhoCorasickKind};
use folklore_fixes::tags::PROJECT_PREFIX;
use folklore_protocol::{Lesson, LessonId};
use folklore_store::catalogue::Catalogue;
use parking_lot::Mutex;

use super::{TRIGGERS, comparable, is_too_general, is_whole_words, literal_part, literal_parts, phrases};

/// The lessons whose phrases are matched: those that arrived last. Older ones are still found by search.
const MAX_LESSONS: usize = 100_000;

/// One phrase of one lesson.
#[derive(Clone)]
pub(super) struct Trigger {
    pub lesson: LessonId,
    /// As the lesson has it.
    pub phrase: Arc<str>,
    /// The lesson's project tags.
    pub projects: Arc<[String]>,
}

/// The phrases of all stored lessons. It knows nothing of trust or withdrawal, so the caller checks each hit.
#[derive(Default)]
pub(crate) struct TriggerIndex(Mutex<Latest>);

#[derive(Default)]
struct Latest {
    /// The catalogue's revision when the snapshot was last compared with it.
    revision: Option<u64>,
    snapshot: Arc<Snapshot>,
}

#[derive(Default)]
pub(super) struct Snapshot {
    ids: Vec<LessonId>,
    /// Lessons are immutable, so each is read once.
    by_lesson: HashMap<LessonId, Vec<Trigger>>,
    automaton: Option<AhoCorasick>,
    /// The triggers of each of the automaton's patterns.
    by_pattern: Vec<Vec<Trigger>>,
}

impl TriggerIndex {
    /// The phrases that the catalogue has now.
    pub(super) fn current(&self, catalogue: &Catalogue) -> Arc<Snapshot> {
        let mut latest = self.0.lock();
        let revision = Some(catalogue.revision());
        if latest.revision != revision {
            let mut ids = catalogue.tagged_ids(&[TRIGGERS]);
            ids.drain(..ids.len().saturating_sub(MAX_LESSONS));
            if latest.snapshot.ids != ids {
                latest.snapshot = Arc::new(latest.snapshot.updated(ids, catalogue));
            }
            latest.revision = revision;
        }
        latest.snapshot.clone()
    }
}

impl Snapshot {
    fn updated(&self, ids: Vec<LessonId>, catalogue: &Catalogue) -> Self {
        let mut by_lesson = HashMap::with_capacity(ids.len());
        let mut patterns: BTreeMap<String, Vec<Trigger>> = BTreeMap::new();
        for id in &ids {
            let read = || Some(triggers_of(&catalogue.lesson(id).ok()??));
            let Some(triggers) = self.by_lesson.get(id).cloned().or_else(read) else { continue };
            for trigger in &triggers {
                patterns.entry(comparable(literal_part(&trigger.phrase))).or_default().push(trigger.clone());
            }
            by_lesson.insert(*id, triggers);
        }
        // A DFA searches a little faster, but takes far longer to build, and a hook waits for that.
        let automaton = AhoCorasick::builder().kind(Some(AhoCorasickKind::NoncontiguousNFA)).build(patterns.keys());
        let automaton = automaton.inspect_err(|error| tracing::error!(%error, "cannot index trigger phrases")).ok();
        Self { ids, by_lesson, automaton, by_pattern: patterns.into_values().collect() }
    }

    /// The triggers whose phrase occurs in `text`.
    pub fn find(&self, text: &str) -> Vec<&Trigger> {
        let Some(automaton) = self.automaton.as_ref().filter(|_| !self.by_pattern.is_empty()) else {
            return Vec::new();
        };
        let text = comparable(text);
        let found = automaton.find_overlapping_iter(&text).filter(|it| is_whole_words(&text, it.start(), it.end()));
        let patterns: BTreeSet<usize> = found.map(|it| it.pattern().as_usize()).collect();
        let has_all_parts =
            |trigger: &&Trigger| literal_parts(&trigger.phrase).all(|part| text.contains(&comparable(part)));
        patterns.into_iter().flat_map(|pattern| &self.by_pattern[pattern]).filter(has_all_parts).collect()
    }
}

/// A peer may have stored a phrase that this node would have refused.
fn triggers_of(lesson: &Lesson) -> Vec<Trigger> {
    let projects: Arc<[String]> = lesson.tags.iter().filter(|tag| tag.starts_with(PROJECT_PREFIX)).cloned().collect();
    let usable = phrases(lesson).filter(|phrase| !is_too_general(phrase));
    usable.map(|phrase| Trigger { lesson: lesson.id(), phrase: phrase.into(), projects: projects.clone() }).collect()
}

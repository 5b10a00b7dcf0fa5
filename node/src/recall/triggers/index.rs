//! Finds the phrases of all lessons in one pass over a text.
//!
//! An automaton cannot be extended, and building it takes time in proportion to its phrases. So the lessons that
//! arrived last have a small automaton of their own, and a background thread merges them into the large one.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use aho_corasick::{AhoCorasick, AhoCorasickKind};
use folklore_fixes::tags::{TRIGGERS, Tags};
use folklore_protocol::{Lesson, LessonId};
use folklore_store::{catalogue::Catalogue, error::ReadError, phrases::is_whole_words};
use parking_lot::Mutex;

use super::{comparable, is_too_general, literal_part, literal_parts, phrases};

/// The lessons whose phrases are matched: those that arrived last. Older ones are still found by search.
const MAX_LESSONS: usize = 100_000;
/// The lessons in the small automaton at which a merge begins. A hook waits for that automaton to be built.
const MERGE_FROM_LESSONS: usize = 64;

/// One phrase of one lesson.
#[derive(Clone)]
pub(crate) struct Trigger {
    pub lesson: LessonId,
    /// As the lesson has it.
    pub phrase: Arc<str>,
    /// The lesson's project tags.
    pub projects: Arc<[String]>,
}

/// The phrases of all stored lessons. It knows nothing of trust or withdrawal, so the caller checks each hit.
#[derive(Clone, Default)]
pub(crate) struct TriggerIndex(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    /// The position in the catalogue of the first lesson that has not been looked at.
    next: usize,
    settled: Arc<Segment>,
    /// The lessons after those of `settled`.
    recent: Arc<Segment>,
    is_merging: bool,
}

/// The phrases of consecutive lessons.
#[derive(Default)]
struct Segment {
    /// The triggers of each lesson, oldest lesson first.
    lessons: Vec<Arc<[Trigger]>>,
    automaton: Option<AhoCorasick>,
    /// The triggers of each of the automaton's patterns.
    by_pattern: Vec<Vec<Trigger>>,
}

impl TriggerIndex {
    /// The triggers whose phrase occurs in `text`, ordered by phrase, and then with the oldest lesson first.
    pub fn find(&self, catalogue: &Catalogue, text: &str) -> Vec<Trigger> {
        let text = comparable(text);
        let mut found: Vec<Trigger> = self.update(catalogue).iter().flat_map(|segment| segment.find(&text)).collect();
        // An erased lesson stays in its segment, and is indexed again if it is restored.
        let mut seen = BTreeSet::new();
        found.retain(|it| catalogue.holds(&it.lesson) && seen.insert((it.lesson, it.phrase.clone())));
        found.sort_by_cached_key(pattern);
        found
    }

    /// Indexes the catalogue's lessons now, so that the next search need not.
    pub fn prepare(&self, catalogue: &Catalogue) {
        self.update(catalogue);
    }

    fn update(&self, catalogue: &Catalogue) -> [Arc<Segment>; 2] {
        let mut state = self.0.lock();
        let (ids, next) = catalogue.tagged_ids_from(TRIGGERS, state.next);
        let mut arrived = Vec::new();
        for id in latest(&ids) {
            match catalogue.lesson(id) {
                Ok(lesson) => arrived.extend(lesson.as_ref().map(triggers_of)),
                Err(error @ ReadError::Damaged { .. }) => tracing::warn!(%error, "skipping the phrases of a lesson"),
                // The database has failed, as on a full disk. The next search tries again.
                Err(_) => return state.segments(),
            }
        }
        state.next = next;
        self.add(&mut state, &arrived);
        state.segments()
    }

    fn add(&self, state: &mut State, arrived: &[Arc<[Trigger]>]) {
        if arrived.is_empty() {
            return;
        }
        let recent = Arc::new(Segment::new([&state.recent.lessons, arrived].concat()));
        if state.settled.lessons.is_empty() {
            state.settled = recent;
            return;
        }
        state.recent = recent;
        if state.recent.lessons.len() >= MERGE_FROM_LESSONS && !state.is_merging {
            let index = self.clone();
            // If no thread can be started, the next lesson tries again.
            state.is_merging = std::thread::Builder::new().name("phrases".into()).spawn(move || index.merge()).is_ok();
        }
    }

    fn merge(&self) {
        let [settled, recent] = self.0.lock().segments();
        let merged = Segment::new(latest(&[&settled.lessons[..], &recent.lessons].concat()).to_vec());
        let mut state = self.0.lock();
        state.settled = Arc::new(merged);
        state.recent = Arc::new(Segment::new(state.recent.lessons[recent.lessons.len()..].to_vec()));
        state.is_merging = false;
    }
}

impl State {
    fn segments(&self) -> [Arc<Segment>; 2] {
        [self.settled.clone(), self.recent.clone()]
    }
}

impl Segment {
    fn new(lessons: Vec<Arc<[Trigger]>>) -> Self {
        let mut patterns: BTreeMap<String, Vec<Trigger>> = BTreeMap::new();
        for trigger in lessons.iter().flat_map(|triggers| triggers.iter()) {
            patterns.entry(pattern(trigger)).or_default().push(trigger.clone());
        }
        // A DFA searches a little faster, but takes far longer to build.
        let automaton = AhoCorasick::builder().kind(Some(AhoCorasickKind::NoncontiguousNFA)).build(patterns.keys());
        let automaton = automaton.inspect_err(|error| tracing::error!(%error, "cannot index trigger phrases")).ok();
        Self { lessons, automaton, by_pattern: patterns.into_values().collect() }
    }

    /// `text` must be [`comparable`].
    fn find(&self, text: &str) -> Vec<Trigger> {
        let Some(automaton) = &self.automaton else { return Vec::new() };
        if self.by_pattern.is_empty() {
            return Vec::new();
        }
        let found = automaton.find_overlapping_iter(text).filter(|it| is_whole_words(text, it.start(), it.end()));
        let patterns: BTreeSet<usize> = found.map(|it| it.pattern().as_usize()).collect();
        let has_all_parts =
            |trigger: &&Trigger| literal_parts(&trigger.phrase).all(|part| text.contains(&comparable(part)));
        patterns.into_iter().flat_map(|pattern| &self.by_pattern[pattern]).filter(has_all_parts).cloned().collect()
    }
}

/// The text that the automaton searches for.
fn pattern(trigger: &Trigger) -> String {
    comparable(literal_part(&trigger.phrase))
}

fn latest<T>(lessons: &[T]) -> &[T] {
    &lessons[lessons.len().saturating_sub(MAX_LESSONS)..]
}

/// A peer may have stored a phrase that this node would have refused.
fn triggers_of(lesson: &Lesson) -> Arc<[Trigger]> {
    let projects: Arc<[String]> = lesson.tags.projects().cloned().collect();
    let usable = phrases(lesson).filter(|phrase| !is_too_general(phrase));
    usable.map(|phrase| Trigger { lesson: lesson.id(), phrase: phrase.into(), projects: projects.clone() }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lesson(number: u8) -> Arc<[Trigger]> {
        let phrase = format!("cannot load module{number}").into();
        Arc::new([Trigger { lesson: LessonId([number; 32]), phrase, projects: Arc::new([]) }])
    }

    fn found(index: &TriggerIndex, number: u8) -> Vec<LessonId> {
        let state = index.0.lock();
        let text = format!("error: cannot load module{number}");
        [&state.settled, &state.recent].iter().flat_map(|it| it.find(&text)).map(|it| it.lesson).collect()
    }

    #[test]
    fn each_phrase_is_found_once_before_during_and_after_a_merge() {
        let index = TriggerIndex::default();
        for number in 0..=u8::MAX {
            index.add(&mut index.0.lock(), &[lesson(number)]);
            for earlier in [0, number / 2, number] {
                assert_eq!(found(&index, earlier), [LessonId([earlier; 32])]);
            }
        }
        while index.0.lock().is_merging {
            std::thread::yield_now();
        }
        assert!(index.0.lock().settled.lessons.len() > MERGE_FROM_LESSONS);
        for number in 0..=u8::MAX {
            assert_eq!(found(&index, number), [LessonId([number; 32])]);
        }
    }

    #[test]
    fn a_new_lesson_leaves_the_large_automaton_alone() {
        let index = TriggerIndex::default();
        index.add(&mut index.0.lock(), &(0..200).map(lesson).collect::<Vec<_>>());
        let before = index.0.lock().settled.clone();
        index.add(&mut index.0.lock(), &[lesson(200)]);
        assert!(Arc::ptr_eq(&before, &index.0.lock().settled));
        assert_eq!(found(&index, 200), [LessonId([200; 32])]);
    }
}

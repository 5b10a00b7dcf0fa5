//! Finds the lessons whose path patterns match a file.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use folklore_protocol::{Lesson, LessonId};
use folklore_scope::{PATHS_TAG, PathPattern, Scope};
use folklore_store::{catalogue::Catalogue, storage::error::ReadError};
use parking_lot::Mutex;

/// The new lessons that are read at a time, latest first. A hook waits for no more than these.
const BATCH_LESSONS: usize = 1_024;

/// The patterns of all stored lessons. It knows nothing of projects, trust or withdrawal, so the caller checks each hit.
#[derive(Clone, Default)]
pub(crate) struct PathIndex(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    /// The position in the catalogue of the first lesson that is neither indexed nor waiting.
    next: usize,
    waiting: Vec<LessonId>,
    /// The patterns by the text that a path must contain, which rules out most of them cheaply.
    by_required_text: BTreeMap<String, BTreeMap<String, PatternLessons>>,
}

struct PatternLessons {
    pattern: PathPattern,
    lessons: BTreeSet<LessonId>,
}

impl PathIndex {
    /// The lessons for any of `files`, each with the specificity of its best pattern.
    pub fn find(&self, catalogue: &Catalogue, files: &[String]) -> BTreeMap<LessonId, usize> {
        let mut state = self.0.lock();
        state.read_batch(catalogue);
        let mut found = BTreeMap::new();
        for file in files {
            let names: Vec<&str> = file.split('/').collect();
            let possible = state.by_required_text.iter().filter(|(text, _)| file.contains(text.as_str()));
            for entry in possible.flat_map(|(_, entries)| entries.values()).filter(|it| it.pattern.matches(&names)) {
                let specificity = entry.pattern.specificity();
                for lesson in &entry.lessons {
                    let best = found.entry(*lesson).or_default();
                    *best = specificity.max(*best);
                }
            }
        }
        found
    }

    /// Indexes all new lessons, so that the next search need not.
    pub fn prepare(&self, catalogue: &Catalogue) {
        while self.0.lock().read_batch(catalogue) {}
    }
}

/// The specificity of a lesson's best pattern for any of `files`. It serves lessons that are not indexed.
pub(crate) fn best_specificity(lesson: &Lesson, files: &[String]) -> Option<usize> {
    let mut patterns = Scope::of(lesson).paths;
    patterns.retain(|pattern| files.iter().any(|file| pattern.matches(&Vec::from_iter(file.split('/')))));
    patterns.iter().map(PathPattern::specificity).max()
}

impl State {
    /// Returns whether it is worth reading another batch.
    fn read_batch(&mut self, catalogue: &Catalogue) -> bool {
        let (arrived, next) = catalogue.tagged_ids_from(PATHS_TAG, self.next);
        self.next = next;
        self.waiting.extend(arrived);
        for _ in 0..BATCH_LESSONS {
            let Some(&id) = self.waiting.last() else { return false };
            match catalogue.lesson(&id) {
                Ok(Some(lesson)) => self.add(id, Scope::of(&lesson).paths),
                Ok(None) => {}
                Err(error @ ReadError::Damaged { .. }) => tracing::warn!(%error, "skipping the paths of a lesson"),
                // The database has failed, as on a full disk. The next search tries again.
                Err(_) => return false,
            }
            self.waiting.pop();
        }
        true
    }

    fn add(&mut self, lesson: LessonId, patterns: Vec<PathPattern>) {
        for pattern in patterns {
            let entries = self.by_required_text.entry(pattern.required_text().to_owned()).or_default();
            let entry = entries.entry(pattern.as_str().to_owned());
            entry.or_insert(PatternLessons { pattern, lessons: BTreeSet::new() }).lessons.insert(lesson);
        }
    }
}

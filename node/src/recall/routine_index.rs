//! Finds stored routines, in any state, by the end of their call names. It reads each lesson once, and keeps only ids.

use std::collections::HashMap;

use folklore_protocol::LessonId;
use folklore_store::{catalogue::Catalogue, storage::bank::Store};
use parking_lot::{Mutex, MutexGuard};

use crate::scripts::routine::{self, ROUTINE_TAG, Version, is_routine};

#[derive(Default)]
pub(super) struct RoutineIndex(Mutex<Indexed>);

#[derive(Default)]
struct Indexed {
    /// The position of the first lesson that has not been read.
    read: usize,
    by_version: HashMap<Version, Vec<LessonId>>,
}

impl RoutineIndex {
    pub fn all(&self, store: &Store, catalogue: &Catalogue) -> Vec<LessonId> {
        self.updated(store, catalogue).by_version.values().flatten().copied().collect()
    }

    pub fn with_version(&self, store: &Store, catalogue: &Catalogue, version: Version) -> Vec<LessonId> {
        self.updated(store, catalogue).by_version.get(&version).cloned().unwrap_or_default()
    }

    fn updated(&self, store: &Store, catalogue: &Catalogue) -> MutexGuard<'_, Indexed> {
        let mut index = self.0.lock();
        let (ids, next) = catalogue.tagged_ids_from(ROUTINE_TAG, index.read);
        let reads = store.watch_reads();
        for lesson in ids.iter().filter_map(|id| catalogue.lesson(id).ok()?).filter(|it| is_routine(it)) {
            let known = index.by_version.entry(routine::version_of(&lesson.id())).or_default();
            if !known.contains(&lesson.id()) {
                known.push(lesson.id());
            }
        }
        if reads.check().is_ok() {
            index.read = next;
        }
        index
    }
}

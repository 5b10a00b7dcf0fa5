//! Indexes in memory over the stored lessons with one tag, in any state. Each reads a lesson once.

use std::collections::HashMap;

use folklore_protocol::{Lesson, LessonId};
use folklore_scope::{Host, HostDigest, PLACED_TAG, Place};
use folklore_scripts::{RoutineVersion, routine};
use folklore_store::{
    catalogue::Catalogue,
    lesson_class::{Classified, LessonMark},
    storage::bank::Store,
};
use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};

/// What an index keeps of its lessons.
pub(crate) trait Entries: Default {
    const TAG: &'static str;

    /// After a failed read, a lesson is added again.
    fn add(&mut self, lesson: &Lesson);
}

#[derive(Default)]
pub(crate) struct LessonIndex<E>(Mutex<Indexed<E>>);

#[derive(Default)]
struct Indexed<E> {
    /// The position of the first lesson that has not been read.
    read: usize,
    entries: E,
}

impl<E: Entries> LessonIndex<E> {
    pub fn updated(&self, store: &Store, catalogue: &Catalogue) -> MappedMutexGuard<'_, E> {
        let mut index = self.0.lock();
        let (ids, next) = catalogue.tagged_ids_from(E::TAG, index.read);
        let reads = store.watch_reads();
        for lesson in ids.iter().filter_map(|id| catalogue.lesson(id).ok()?) {
            index.entries.add(&lesson);
        }
        if reads.check().is_ok() {
            index.read = next;
        }
        MutexGuard::map(index, |index| &mut index.entries)
    }
}

/// The routines by the ends of their call names.
#[derive(Default)]
pub(crate) struct RoutineVersions(pub HashMap<RoutineVersion, Vec<LessonId>>);

impl Entries for RoutineVersions {
    const TAG: &'static str = LessonMark::Routine.tag();

    fn add(&mut self, lesson: &Lesson) {
        if lesson.class().is_routine() {
            let known = self.0.entry(routine::version_of(&lesson.id())).or_default();
            if !known.contains(&lesson.id()) {
                known.push(lesson.id());
            }
        }
    }
}

/// The hosts that parts of playbooks name, by their digests. A step whose host was masked has only that digest.
#[derive(Default)]
pub(crate) struct NamedHosts(pub HashMap<HostDigest, Host>);

impl Entries for NamedHosts {
    const TAG: &'static str = PLACED_TAG;

    fn add(&mut self, lesson: &Lesson) {
        if let Place::Host(host) = Place::of(&lesson.tags)
            && host.name().is_some()
        {
            self.0.insert(host.digest(), host);
        }
    }
}

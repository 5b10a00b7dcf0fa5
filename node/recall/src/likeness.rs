//! Compares private lessons with the copies in public banks, and reads each lesson once.

use std::sync::Arc;

use folklore_privacy::public;
use folklore_protocol::{Lesson, LessonId};
use folklore_scope::Place;
use folklore_store::memo::Memo;

const MAX_KNOWN_LESSONS: usize = 16_384;

/// What a lesson has in common with its public copy.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Likeness {
    pub place: Place,
    /// The hashes of its text, as it is and without its project's name.
    texts: [[u8; 32]; 2],
}

impl Likeness {
    pub fn of(lesson: &Lesson) -> Self {
        let published = public::without_project(lesson.fields().clone(), None);
        let texts = [&lesson.content, &published.content].map(|text| *blake3::hash(text.as_bytes()).as_bytes());
        Self { place: Place::of(&lesson.tags), texts }
    }

    pub fn has_copy(&self, copy: &Self) -> bool {
        self.place == copy.place && self.texts.contains(&copy.texts[0])
    }
}

#[derive(Clone)]
pub(crate) struct LikenessCache {
    /// `None` for a lesson that is never shared.
    pub originals: Arc<Memo<LessonId, Option<Arc<Likeness>>>>,
    /// `None` for a lesson that is no copy.
    pub copies: Arc<Memo<LessonId, Option<Arc<Likeness>>>>,
}

impl Default for LikenessCache {
    fn default() -> Self {
        Self { originals: Arc::new(Memo::new(MAX_KNOWN_LESSONS)), copies: Arc::new(Memo::new(MAX_KNOWN_LESSONS)) }
    }
}

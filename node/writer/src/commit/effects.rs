//! Notes what has become of each lesson of an answer, so that its findings can be settled.

use std::sync::Arc;

use folklore_ingest::WaitingLesson;
use folklore_protocol::LessonId;
use parking_lot::Mutex;

use crate::reflection::Note;

/// What has become of one note. If both lists are empty, a guard has refused it.
#[derive(Default)]
pub(crate) struct NoteEffect {
    /// The lessons that now have its text, or a part of it.
    pub stored: Vec<LessonId>,
    pub waiting: Vec<WaitingLesson>,
}

/// What has become of an answer.
#[derive(Default)]
pub(crate) struct Applied<'a> {
    /// The lessons that are new.
    pub written: Vec<LessonId>,
    pub notes: Vec<(&'a Note, NoteEffect)>,
    pub retired: Vec<LessonId>,
}

/// Collects the effect of the note that is being committed. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct EffectLog(Arc<Mutex<NoteEffect>>);

impl EffectLog {
    pub fn note_stored(&self, id: LessonId) {
        self.0.lock().stored.push(id);
    }

    pub fn note_waiting(&self, lesson: &WaitingLesson) {
        self.0.lock().waiting.push(lesson.clone());
    }

    pub fn take(&self) -> NoteEffect {
        std::mem::take(&mut *self.0.lock())
    }
}

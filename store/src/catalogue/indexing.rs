//! Indexes lesson bodies in two steps: analysis on all cores with no lock held, then insertion.

use folklore_fixes::tags::Tags;
use folklore_protocol::{Fingerprint, Lesson, LessonId};
use rayon::prelude::*;

use super::{
    entries::{EXAMPLE_FINGERPRINT, LessonEntry},
    keys::Key,
    secret_in,
    state::Inner,
    task_key,
};
use crate::{
    example::{Situation, SituationKey},
    lesson_class::{Classified, LessonClass},
    sameness::text_hash,
    search::{
        embed::{BuiltinEmbedder, Embedder},
        recall::Document,
    },
};

/// Lessons per parallel task. A smaller batch stays on the calling thread.
const LESSONS_PER_TASK: usize = 16;

/// Everything that the indexes derive from one lesson alone. It is the part of indexing that needs no catalogue, so a
/// writer can [prepare it ahead](crate::replica::Replica::with_analyses) of its commit.
#[derive(Debug)]
pub struct Analysis {
    pub(super) lesson: Lesson,
    text: String,
    text_hash: [u8; 32],
    vectors: Vec<Vec<f32>>,
    keys: Vec<Key>,
    secret: Option<&'static str>,
    task: u64,
    fingerprint: Fingerprint,
}

impl Analysis {
    /// Embeds and hashes a lesson, and scans it for credentials.
    pub fn of(lesson: &Lesson) -> Self {
        match lesson.class() {
            LessonClass::Text(_) | LessonClass::Routine(_) => Self::of_advice(lesson),
            LessonClass::Case(_) | LessonClass::Mixed { .. } => Self::of_example(lesson),
        }
    }

    fn of_advice(lesson: &Lesson) -> Self {
        let text = lesson.text();
        let text_hash = text_hash(lesson);
        let vectors = BuiltinEmbedder::new().embed(&[&lesson.task, &text]).unwrap_or_else(|error| {
            tracing::warn!(%error, lesson = %lesson.id(), "cannot embed a lesson; it is indexed for BM25 only");
            Vec::new()
        });
        Self {
            lesson: lesson.clone(),
            text,
            text_hash,
            vectors: vectors.into_iter().flatten().collect(),
            keys: Key::all(lesson, &text_hash),
            secret: secret_in(lesson),
            task: task_key(&lesson.task),
            fingerprint: Fingerprint::of(lesson),
        }
    }

    /// An example is found only by its situation, and by none of the keys of lessons.
    fn of_example(lesson: &Lesson) -> Self {
        let situation = Situation::indexed(lesson);
        let key = SituationKey::in_tags(&lesson.tags).unwrap_or_else(|| situation.key());
        let project = lesson.tags.projects().next().map_or("", String::as_str);
        let vectors = BuiltinEmbedder::new().embed(&[&situation.search_text()]).unwrap_or_default();
        Self {
            lesson: lesson.clone(),
            text: situation.search_terms(),
            text_hash: lesson.id().0,
            vectors: vectors.into_iter().flatten().collect(),
            keys: vec![Key::situation(key), Key::examples_of(project)],
            secret: secret_in(lesson),
            task: key.0,
            fingerprint: EXAMPLE_FINGERPRINT,
        }
    }

    /// The lesson's [`text_hash`].
    pub fn text_hash(&self) -> [u8; 32] {
        self.text_hash
    }
}

pub(super) fn analyse(lessons: &[Lesson]) -> Vec<Analysis> {
    lessons.par_iter().with_min_len(LESSONS_PER_TASK).map(Analysis::of).collect()
}

/// Lessons that have consecutive slots, but are not in the keyword and vector indexes yet.
#[must_use]
pub(super) struct NewLessons<'a> {
    first: u32,
    documents: Vec<Document<'a>>,
}

impl NewLessons<'_> {
    pub fn ids(&self) -> Vec<LessonId> {
        self.documents.iter().map(|document| LessonId(document.id)).collect()
    }
}

impl Inner {
    /// Gives slots to the lessons that are new. The caller must then [refresh](Inner::refresh) them in each bank and
    /// [make them searchable](Inner::make_searchable), in either order.
    pub fn add_lessons<'a>(&mut self, lessons: impl IntoIterator<Item = &'a Analysis>) -> NewLessons<'a> {
        let (first, mut documents) = (self.entries.len() as u32, Vec::new());
        for Analysis { lesson, text, vectors, keys, secret, task, fingerprint, .. } in lessons {
            if self.slot(&lesson.id()).is_some() {
                continue;
            }
            let entry = LessonEntry {
                id: lesson.id(),
                task: *task,
                domain: self.domains.number(&lesson.domain),
                secret: secret.map_or(0, |rule| self.rule_number(rule)),
                kind: lesson.kind,
                fingerprint: *fingerprint,
                gone: false,
                view: None,
                more_views: Vec::new(),
            };
            let slot = self.entries.push(&entry);
            self.classify(slot);
            self.keys.insert(slot, keys);
            if secret.is_none() && !entry.is_case() {
                self.embedders.add(slot);
            }
            let task = if entry.is_case() { "" } else { lesson.task.as_str() };
            documents.push(Document { id: lesson.id().0, texts: [task, text], vectors });
        }
        NewLessons { first, documents }
    }

    /// Adds lessons to the keyword and vector indexes.
    pub fn make_searchable(&mut self, new: NewLessons<'_>) {
        self.ranker.add_batch(new.first, &new.documents);
    }
}

//! The work on imported lessons that needs no lock: redaction, validation and analysis for the indexes.
//!
//! It is about half of an import's work, so one batch is prepared in the background while the previous one is committed.

use std::{
    panic::resume_unwind,
    thread::{self, JoinHandle},
};

use folklore_privacy::{Redactions, public};
use folklore_protocol::{Evidence, Lesson, LessonDraft};
use folklore_store::{catalogue::Analysis, sameness::text_hash, storage::bank::Store};
use rayon::prelude::*;

/// Fewer lessons are not worth a parallel task.
const MIN_LESSONS_PER_TASK: usize = 16;

/// An item that was skipped; the import continues.
pub struct Rejected {
    pub source: String,
    pub reason: String,
}

/// A lesson as an importer read it.
pub(crate) struct RawLesson {
    pub source: String,
    pub fields: LessonDraft,
    pub evidence: Evidence,
}

/// A redacted and valid lesson.
pub(crate) struct PreparedLesson {
    pub lesson: Lesson,
    pub evidence: Evidence,
    pub text_hash: [u8; 32],
    /// `None` for a lesson that is not expected to be indexed.
    pub analysis: Option<Analysis>,
}

/// The result for each lesson in the order of the input, with what was redacted from it.
pub(crate) type PreparedBatch = Vec<(Result<PreparedLesson, Rejected>, Redactions)>;

/// Prepares lessons for one bank.
pub(crate) struct Preparer {
    pub store: Store,
    pub public_writer: Option<public::PublicRole>,
    pub is_dry_run: bool,
}

impl Preparer {
    /// Prepares a batch on all cores.
    pub fn run(&self, batch: Vec<RawLesson>) -> PreparedBatch {
        self.run_in_tasks(batch, MIN_LESSONS_PER_TASK)
    }

    /// Starts to prepare a batch. One core is left to the caller, whose commit is the slower stage.
    pub fn spawn(self, batch: Vec<RawLesson>) -> Preparation {
        let tasks = rayon::current_num_threads().saturating_sub(1).max(1);
        let lessons_per_task = MIN_LESSONS_PER_TASK.max(batch.len() / tasks);
        Preparation(Some(thread::spawn(move || self.run_in_tasks(batch, lessons_per_task))))
    }

    fn run_in_tasks(&self, batch: Vec<RawLesson>, lessons_per_task: usize) -> PreparedBatch {
        let prepare = |raw| {
            let mut redactions = Redactions::default();
            (self.prepare(raw, &mut redactions), redactions)
        };
        batch.into_par_iter().with_min_len(lessons_per_task).map(prepare).collect()
    }

    fn prepare(&self, raw: RawLesson, redactions: &mut Redactions) -> Result<PreparedLesson, Rejected> {
        let RawLesson { source, fields, evidence } = raw;
        let fields = match self.public_writer {
            Some(writer) => writer.publishes(fields, &evidence),
            None => fields,
        };
        let evidence = redactions.evidence(evidence);
        let lesson = redactions.lesson(fields).map_err(|error| Rejected { source, reason: error.to_string() })?;
        let will_be_indexed = !self.is_dry_run && !self.store.has_lesson(&lesson.id());
        let analysis = will_be_indexed.then(|| Analysis::of(&lesson));
        let text_hash = analysis.as_ref().map_or_else(|| text_hash(&lesson), Analysis::text_hash);
        Ok(PreparedLesson { lesson, evidence, text_hash, analysis })
    }
}

/// The batch that is being prepared in the background, if any.
#[derive(Default)]
pub(crate) struct Preparation(Option<JoinHandle<PreparedBatch>>);

impl Preparation {
    /// Waits for the batch.
    pub fn finish(&mut self) -> PreparedBatch {
        let Some(thread) = self.0.take() else { return Vec::new() };
        thread.join().unwrap_or_else(|panic| resume_unwind(panic))
    }
}

impl Drop for Preparation {
    /// The thread keeps the store open, so it must not outlive an import that failed.
    fn drop(&mut self) {
        if let Some(thread) = self.0.take() {
            // A panic has been printed already.
            drop(thread.join());
        }
    }
}

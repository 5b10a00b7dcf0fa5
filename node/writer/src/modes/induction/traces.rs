//! Asks for the procedures of a reasoning trace, with one call for each of its parts.

use std::{slice, sync::Arc};

use folklore_model_jobs::{Checked, ModelCalls, ModelError, PartCursor};
use folklore_store::{run::Run, storage::jobs::JobId};

use super::Inductions;

/// The interrupted traces whose answers are kept. Dropped jobs leave theirs behind.
const MAX_INTERRUPTED: usize = 256;

/// What the model has read of a trace. It is kept in memory while the job waits, so that no part is paid for twice.
#[derive(Debug)]
pub(super) struct TraceProgress {
    cursor: PartCursor,
    procedures: Checked,
}

impl Inductions {
    pub(super) async fn procedures(
        self: &Arc<Self>,
        calls: &ModelCalls<'_>,
        job: JobId,
        trace: &Run,
    ) -> Result<Checked, ModelError> {
        let interrupted = self.interrupted_traces.lock().remove(&job);
        let mut progress = interrupted.unwrap_or_else(|| TraceProgress {
            cursor: PartCursor::new(trace, calls.work.prompt_bytes as usize),
            procedures: Checked::default(),
        });
        while let Some(part) = progress.cursor.part(trace) {
            match self.lessons(calls, slice::from_ref(trace), slice::from_ref(&part)).await {
                Ok(checked) => {
                    progress.procedures.drafts.extend(checked.drafts);
                    progress.procedures.none = checked.none;
                    progress.cursor.advance(&part);
                }
                Err(ModelError::TooLong) => {
                    if !progress.cursor.halve(&part) {
                        return Err(ModelError::TooLong);
                    }
                }
                Err(error) => {
                    self.keep_progress(job, progress);
                    return Err(error);
                }
            }
        }
        Ok(progress.procedures)
    }

    fn keep_progress(&self, job: JobId, progress: TraceProgress) {
        if progress.cursor.is_at_start() {
            return;
        }
        let mut interrupted = self.interrupted_traces.lock();
        if interrupted.len() >= MAX_INTERRUPTED {
            interrupted.pop_first();
        }
        interrupted.insert(job, progress);
    }
}

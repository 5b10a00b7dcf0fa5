//! Shows imported cases to their jobs, to erasure and to retention. A table's row is stored nowhere else.

use std::{path::Path, sync::Arc};

use folklore_api::ApiResult;
use folklore_ingest::SourceId;
use folklore_model_jobs::JobMaterial;
use folklore_run_log::Inquiry;
use folklore_store::storage::jobs::JobId;

use super::{LessonWriter, evidence::EvidenceEntry, input::JobInput, reflection::Answered};

/// A file with the rows of a table.
pub struct RowFile {
    pub path: Arc<Path>,
    pub rows: u64,
    pub bytes: u64,
    /// When it was imported.
    pub arrived_ms: u64,
}

impl LessonWriter {
    /// What a job about imported cases goes on with: those that the model's context had no room for, or else the test
    /// of the rules, if it is the last job. `None` if there is nothing, or if the job was dropped.
    pub(crate) fn rest_of_history(
        &self,
        job: &JobId,
        subject: &JobMaterial,
        answer: Option<&Answered>,
    ) -> Option<JobInput> {
        let JobMaterial::Input(id) = subject else { return None };
        if answer.is_some_and(|it| !it.shown.input.source.is_history()) {
            return None;
        }
        let mut rest = self.queue.read(id).ok()?;
        let Some(Inquiry::History { runs, .. }) = &mut rest.source.inquiry else { return None };
        if runs.is_empty() || !self.queue.has_job(job) {
            return None;
        }
        match answer {
            Some(answer) => runs.retain(|id| answer.shown.input.job.others.iter().all(|run| run.id != *id)),
            None => runs.clear(),
        }
        if !runs.is_empty() {
            return Some(rest);
        }
        let held_out = rest.source.held_out()?;
        if self.queue.has_open_job(job, |other| other.held_out() == Some(held_out)) { None } else { Some(rest) }
    }

    /// The id and the task of each case for which `has_words` holds, in the file at `path`.
    pub fn imported_cases_with(
        &self,
        path: &Path,
        has_words: impl Fn(&str) -> bool,
    ) -> ApiResult<Vec<(SourceId, String)>> {
        let evidence = self.intake.evidence.lock();
        let mut found = Vec::new();
        for entry in evidence.imported.lines_with(path, has_words)?.into_iter().filter_map(|(_, entry)| entry) {
            found.extend(entry.read()?.map(|case| (entry.id, case.input.transcript.task)));
        }
        Ok(found)
    }

    /// Erases those cases, and any other line of the file for which `has_words` holds.
    pub fn erase_imported_with(&self, path: &Path, has_words: impl Fn(&str) -> bool) -> ApiResult<()> {
        let ids = self.intake.evidence.lock().erase_lines(path, has_words)?;
        self.erase_sources(&ids)
    }

    /// The number of rows that the import with this timestamp has brought, and that are still kept.
    pub fn rows_of_import(&self, stamp_ms: u64) -> u64 {
        let evidence = self.intake.evidence.lock();
        evidence.imported.entries().filter(|it| is_row(it) && it.import_stamp_ms == Some(stamp_ms)).count() as u64
    }

    pub fn row_files(&self) -> Vec<RowFile> {
        let mut files = Vec::new();
        for file in &self.intake.evidence.lock().imported.files {
            let rows = || file.entries().filter(|it| is_row(it));
            files.extend(rows().next().map(|first| RowFile {
                path: file.path.clone(),
                rows: rows().count() as u64,
                bytes: rows().map(|it| it.bytes).sum(),
                arrived_ms: first.import_stamp_ms.unwrap_or(first.graded_ms),
            }));
        }
        files
    }

    pub fn rows_in(&self, path: &Arc<Path>) -> Vec<SourceId> {
        let evidence = self.intake.evidence.lock();
        evidence.entries().filter(|it| it.is_in_file(path) && is_row(it)).map(|it| it.id).collect()
    }

    /// Deletes the rows in a file, and returns their ids. Their rules stay.
    pub fn expire_rows(&self, path: &Arc<Path>) -> ApiResult<Vec<SourceId>> {
        let ids = self.rows_in(path);
        self.intake.evidence.lock().expire(|it| it.is_in_file(path) && is_row(it)).map(|()| ids)
    }
}

/// An imported run is stored as a run too, and goes with that.
fn is_row(case: &EvidenceEntry) -> bool {
    matches!(case.id, SourceId::Conversation(_))
}

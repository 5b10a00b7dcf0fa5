//! Shows imported cases to erasure and retention. A table's row is stored nowhere else, so nothing else leads to it.

use std::{path::Path, sync::Arc};

use super::{Reflections, evidence::Entry};
use crate::{api::Answer, learning::ingest::SourceId};

/// A file with the rows of a table.
pub(crate) struct RowFile {
    pub path: Arc<Path>,
    pub rows: u64,
    pub bytes: u64,
    /// When it was imported.
    pub arrived_ms: u64,
}

impl Reflections {
    /// The id and the task of each case for which `has_words` holds, in the file at `path`.
    pub fn imported_cases_with(
        &self,
        path: &Path,
        has_words: impl Fn(&str) -> bool,
    ) -> Answer<Vec<(SourceId, String)>> {
        let evidence = self.intake.evidence.lock();
        let mut found = Vec::new();
        for entry in evidence.imported.lines_with(path, has_words)?.into_iter().filter_map(|(_, entry)| entry) {
            found.extend(entry.read()?.map(|case| (entry.id, case.digest.transcript.task)));
        }
        Ok(found)
    }

    /// Erases those cases, and any other line of the file for which `has_words` holds.
    pub fn erase_imported_with(&self, path: &Path, has_words: impl Fn(&str) -> bool) -> Answer<()> {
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
        evidence.entries().filter(|it| Arc::ptr_eq(&it.path, path) && is_row(it)).map(|it| it.id).collect()
    }

    /// Deletes the rows in a file, and returns their ids. Their rules stay.
    pub fn expire_rows(&self, path: &Arc<Path>) -> Answer<Vec<SourceId>> {
        let ids = self.rows_in(path);
        self.intake.evidence.lock().expire(|it| Arc::ptr_eq(&it.path, path) && is_row(it)).map(|()| ids)
    }
}

/// An imported run is stored as a run too, and goes with that.
fn is_row(case: &Entry) -> bool {
    matches!(case.id, SourceId::Conversation(_))
}

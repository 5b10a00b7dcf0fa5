//! Stores the rows of a table of tasks and answers as examples.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use folklore_protocol::BankId;

use super::{Reader, skip_items};
use crate::{
    api::{self, Answer, ImportedFile, NoteKind},
    formats::{
        FileError, Found, file_name,
        table::{self, BadRow, SolvedTask, Table},
    },
    learning::ingest::{Bulk, ExampleRow, ImportLog, Ingest, Rejected},
    privacy::sanitize::redacted,
    workspace::project,
};

/// The most rows in one commit.
const BATCH_ROWS: usize = 1024;
const UNSOLVED: &str = "no answer passed, and none was expected";
const OUTRANKED: &str =
    "a reviewer, a later table or failed runs outweigh the answer; to replace another answer, remove its example";
const OVERRULED: &str = "a later row for the same task replaces or fails the answer";

/// Where the examples of an import go.
#[derive(Clone, Copy)]
pub(super) struct TableTarget<'a> {
    pub ingest: &'a Ingest,
    pub bank: BankId,
    /// `None` in a dry run.
    pub log: Option<&'a ImportLog<'a>>,
    /// The request says that every file is a table.
    pub is_forced: bool,
}

impl Reader<'_> {
    /// Reads a file in its format, or else as a table if the user named it. Returns why it was not read to its end.
    pub(super) fn read_file_or_table(
        &mut self,
        entry: &Found,
        bulk: &mut Bulk<'_>,
        file: &mut ImportedFile,
    ) -> Answer<Option<FileError>> {
        let table = if self.tables.is_forced {
            table::read(&entry.path)
        } else {
            match self.read_file(&entry.path, bulk, file)? {
                Some(refusal) if !entry.walked && self.read.format.is_none() => {
                    table::read_refused(&entry.path, refusal)
                }
                other => return Ok(other),
            }
        };
        match table {
            Ok(table) if self.tables.ingest.library().has_examples(&self.tables.bank) => {
                self.store_table(table, &entry.path, bulk, file)?;
                Ok(None)
            }
            Ok(_) => {
                let reason = format!("it is a table of tasks and answers, but {}", api::EXAMPLES_OFF);
                Ok(Some(FileError::Broken { file: file_name(&entry.path), reason }))
            }
            Err(error) => Ok(Some(error)),
        }
    }

    fn store_table(&mut self, table: Table, path: &Path, bulk: &mut Bulk<'_>, file: &mut ImportedFile) -> Answer<()> {
        self.note_table(&table, &file_name(path));
        file.duplicates += table.repeats;
        let rejected = |BadRow { place, reason, .. }: BadRow| Rejected { source: place, reason };
        skip_items(file, table.bad_rows.into_iter().map(rejected));
        let mut solved = table.solved;
        if let Some(shard) = self.options.shard {
            solved.retain(|row| shard.contains(&[&row.task]));
        }

        let total = solved.len() as u64;
        let mut by_project = BTreeMap::<Option<String>, Vec<SolvedTask>>::new();
        for row in solved {
            by_project.entry(self.options.project.clone().or_else(|| row.project.clone())).or_default().push(row);
        }
        let TableTarget { ingest, bank, log, .. } = self.tables;
        let file_bytes = path.metadata().map_or(0, |metadata| metadata.len());
        let mut done = 0;
        for (name, rows) in by_project {
            let project = name.and_then(|name| project::tags(&name, &[]).into_iter().next());
            let example = |row: &SolvedTask| ExampleRow {
                project: project.clone(),
                task: row.task.clone(),
                answer: row.answer.clone(),
            };
            // A template is recognised among the rows of a batch, so the last batch must not be a small one.
            let batches = rows.len().div_ceil(BATCH_ROWS);
            // Different rows may have one situation once they are redacted. Going backwards stores only the last one's
            // answer, so that a second import has nothing to replace.
            let mut answered = BTreeSet::new();
            for batch in rows.rchunks(rows.len().div_ceil(batches)) {
                let report = ingest.import_examples(&bank, batch.iter().map(example).collect(), &mut answered, log)?;
                self.publish_if_long(file);
                file.lessons.extend(report.stored.iter().map(ToString::to_string));
                file.duplicates += report.known;
                for (row, reason) in report.skipped {
                    skip_items(file, [Rejected { source: batch[row].place.clone(), reason: reason.to_owned() }]);
                }
                for row in report.outranked {
                    self.notes.add(
                        NoteKind::UnusedRow,
                        OUTRANKED,
                        &format!("{} {}", file_name(path), batch[row].place),
                    );
                }
                bulk.note_redactions(report.redactions);
                done += batch.len() as u64;
                if self.progress(file, file_bytes * done / total).is_break() {
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    fn note_table(&mut self, table: &Table, name: &str) {
        self.notes.add(NoteKind::Table, &redacted(&table.reading), name);
        for (places, reason) in [(&table.unsolved, UNSOLVED), (&table.overruled, OVERRULED)] {
            for place in places {
                self.notes.add(NoteKind::UnusedRow, reason, &format!("{name} {place}"));
            }
        }
    }
}

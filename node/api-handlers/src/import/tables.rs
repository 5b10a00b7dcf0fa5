//! Stores the rows of a table: as graded cases at a site that works out rules, and as examples in a bank that has those.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem::take,
    path::Path,
};

use folklore_api::{self as api, ApiResult, ImportedFile};
use folklore_formats::{
    FileError, Found, NoteKind, brief, file_name,
    table::{self, BadRow, CaseTable, SolvedTask, Table},
};
use folklore_ingest::{Bulk, ExampleRow, ImportLog, Ingest, Rejected};
use folklore_privacy::{Redactions, redacted};
use folklore_protocol::BankId;
use folklore_store::run::MAX_TASK_BYTES;
use folklore_workspace::project;
use folklore_writer::MAX_IMPORTED_CASES;

use super::{Reader, skip_items};
use crate::tables;

/// The most examples in one commit.
const BATCH_ROWS: usize = 1024;
/// The most cases in one file.
const BATCH_CASES: usize = 4096;
const NO_RULES: &str =
    "only a site with induction.window above 1 works out rules from a table; 'folklore fleet init' sets that";
const NO_CASES: &str =
    "no row has a right answer or a grade: fill in the right answers, or name the column that has them with --expected";
const UNGRADED: &str = "they have neither a right answer nor a graded answer";
const TOO_OLD: &str = "a site keeps only so many imported cases, and the table has later ones";
const SHORTENED: &str = "a text of more than 16 KiB is kept without its middle";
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

/// The rows of one table.
struct Rows {
    examples: Option<Table>,
    cases: Option<CaseTable>,
}

impl Reader<'_> {
    /// Reads a file in its format, or else as a table if the user named it. Returns why it was not read to its end.
    pub(super) fn read_file_or_table(
        &mut self,
        entry: &Found,
        bulk: &mut Bulk<'_>,
        file: &mut ImportedFile,
    ) -> ApiResult<Option<FileError>> {
        let mut refusal = None;
        // The other formats would unpack a workbook as an archive, however large it is.
        let is_workbook = !entry.walked && self.read.format.is_none() && table::is_workbook(&entry.path);
        if !self.tables.is_forced && !is_workbook {
            match self.read_file(&entry.path, bulk, file)? {
                Some(error) if !entry.walked && self.read.format.is_none() => refusal = Some(error),
                other => return Ok(other),
            }
        }
        match self.read_table(&entry.path, refusal) {
            Ok(Rows { examples: None, cases: None }) => {
                let reason = format!("it is a table of tasks and answers, but {}; {NO_RULES}", api::EXAMPLES_OFF);
                Ok(Some(FileError::Broken { file: file_name(&entry.path), reason }))
            }
            Ok(Rows { examples: None, cases: Some(table) }) if table.cases.is_empty() => {
                let reason = format!("{NO_CASES}; it was read with {}", redacted(&table.reading));
                Ok(Some(FileError::Broken { file: file_name(&entry.path), reason }))
            }
            Ok(Rows { examples, cases }) => {
                let has_examples = examples.is_some();
                if let Some(table) = examples {
                    self.store_table(table, &entry.path, bulk, file)?;
                }
                match cases {
                    Some(table) => self.store_cases(table, &entry.path, has_examples, bulk, file)?,
                    None if self.cases.is_some() => self.has_unread_grades = true,
                    None if self.conversations.is_some() => self.notes.add(NoteKind::Remark, NO_RULES, ""),
                    None => {}
                }
                Ok(None)
            }
            Err(error) => Ok(Some(error)),
        }
    }

    /// Reads the rows in each form that the bank takes. `refusal` is that of the other formats, if they were tried.
    fn read_table(&self, path: &Path, refusal: Option<FileError>) -> Result<Rows, FileError> {
        let options = &self.options.cases;
        let mapping = options.mapping();
        let keeps_examples = self.tables.ingest.library().has_examples(&self.tables.bank);
        if keeps_examples && mapping.is_empty() {
            let examples = match refusal {
                Some(refusal) => table::read_refused(path, refusal)?,
                None => table::read(path)?,
            };
            // A model sees the cases, so a table of examples makes some only on request.
            let is_requested = self.cases.as_ref().is_some_and(|it| it.has_model() || !options.is_default());
            let cases = if is_requested { Some(table::read_cases(path, &mapping)?) } else { None };
            return Ok(Rows { examples: Some(examples), cases });
        }
        let cases = match refusal {
            Some(refusal) => table::read_refused_cases(path, refusal)?,
            None => tables::read_cases(path, &mapping)?,
        };
        let examples = keeps_examples.then(|| cases.to_examples());
        Ok(Rows { examples, cases: self.cases.is_some().then_some(cases) })
    }

    /// Keeps the rows as cases. If they `have_examples` too, those have reported the repeats and the bad rows.
    fn store_cases(
        &mut self,
        mut table: CaseTable,
        path: &Path,
        have_examples: bool,
        bulk: &mut Bulk<'_>,
        file: &mut ImportedFile,
    ) -> ApiResult<()> {
        let name = file_name(path);
        if !have_examples {
            let rejected = |BadRow { place, reason, .. }: BadRow| Rejected { source: place, reason };
            skip_items(file, take(&mut table.bad_rows).into_iter().map(rejected));
        }
        if let Some(shard) = self.options.shard {
            table.cases.retain(|row| shard.contains(&[&row.task]));
        }
        // The sort is stable, so undated rows keep their order.
        table.cases.sort_by_key(|row| row.at_ms);
        let surplus = table.cases.len().saturating_sub(MAX_IMPORTED_CASES);
        for row in table.cases.drain(..surplus) {
            self.notes.add(NoteKind::UnusedRow, TOO_OLD, &format!("{name} {}", row.place));
        }
        self.note_cases(&table, &name);
        let file_bytes = path.metadata().map_or(0, |metadata| metadata.len());
        let mut done = 0;
        for rows in table.cases.chunks(BATCH_CASES) {
            let Some(cases) = &mut self.cases else { break };
            let mut redactions = Redactions::default();
            let batch = cases.of_rows(rows, &name, &mut redactions);
            let added = cases.add(batch, &name, &mut self.notes)?;
            file.runs += added.new + added.replaced;
            if !have_examples {
                file.duplicates += added.known;
                bulk.note_redactions(redactions);
            }
            done += rows.len() as u64;
            if self.progress(file, file_bytes * done / table.cases.len() as u64).is_break() {
                break;
            }
        }
        Ok(())
    }

    fn note_cases(&mut self, table: &CaseTable, name: &str) {
        let Some(cases) = &self.cases else { return };
        let projects = BTreeSet::from_iter(table.cases.iter().map(|row| cases.project_of(row.project.as_deref())));
        let projects = brief(&Vec::from_iter(projects).join(", "));
        let pools = self.tables.ingest.library().precedents.settings.pool;
        let whereabouts = if pools { "join this site's pooled cases" } else { "stay at this site" };
        let reason = format!("{}; the cases {whereabouts}, in project {projects}", table.reading);
        self.notes.add(NoteKind::Cases, &redacted(&reason), name);
        for warning in &table.warnings {
            self.notes.add(NoteKind::Doubt, &redacted(warning), name);
        }
        for place in &table.ungraded {
            self.notes.add(NoteKind::UnusedRow, UNGRADED, &format!("{name} {place}"));
        }
        let is_long = |text: &String| text.len() > MAX_TASK_BYTES;
        for row in &table.cases {
            if is_long(&row.task) || row.answer.iter().chain(&row.expected).any(is_long) {
                self.notes.add(NoteKind::Respelled, SHORTENED, &format!("{name} {}", row.place));
            }
        }
    }

    fn store_table(
        &mut self,
        table: Table,
        path: &Path,
        bulk: &mut Bulk<'_>,
        file: &mut ImportedFile,
    ) -> ApiResult<()> {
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
                let report =
                    ingest.examples().import(&bank, batch.iter().map(example).collect(), &mut answered, log)?;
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

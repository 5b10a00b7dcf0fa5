//! The import service: finds and parses files, feeds their runs and lessons to ingest, and reports progress.

mod agents;
pub(crate) mod cases;
mod decided;
mod edited;
mod notes;
mod precedents;
mod reflections;
mod screen;
mod sites;
mod tables;
mod tidied;
mod undo;

use std::{
    cell::Cell,
    collections::{BTreeMap, BTreeSet},
    fs,
    ops::ControlFlow,
    path::{Path, PathBuf},
    sync::Arc,
};

use folklore_api::{self as api, ApiError, ApiResult, ImportEvent, ImportedFile, NoteOrigin};
use folklore_banks::short_bank_id;
use folklore_config::induction::MIN_TOKENS;
use folklore_formats::{FileError, ImportNotes, Item, ReadOptions, RunDetails, brief, outcomes::Outcomes};
use folklore_ingest::{Bulk, ExtractorBackend, Ingest, IngestError, MAX_REPORTED, PipelineReport, Rejected};
use folklore_model_jobs::{Amount, Induction, InductionPlan, OpenImport};
use folklore_privacy::{Readers, Supplied, public, redacted};
use folklore_protocol::{LessonDraft, canonical::shorten};
use folklore_scope::{environment, personal};
use folklore_sharing::Mailboxes;
use folklore_store::run::{Run, one_line};
use tokio::sync::mpsc;

use self::{
    cases::ImportedCases,
    edited::{EditedLine, EditedLines},
    notes::{NoteFile, Notes},
    reflections::{ImportedConversations, has_missed_answer, is_graded_case, is_one_answer},
    screen::LazyWorkplace,
    sites::SiteHosts,
    tables::TableTarget,
};
use super::jobs::Jobs;
use crate::induce::check_client;

/// Bytes of a file between two progress events.
const PROGRESS_BYTES: u64 = 1024 * 1024;
/// A file with more new lessons is reported in several events, because clients limit the size of one.
const EVENT_LESSONS: usize = 500_000;
/// Bytes of file names that the journal keeps of an import.
const MAX_INPUT_BYTES: usize = 80;
/// The unused ids of a label table that the report names.
const NAMED_LABELS: usize = 3;
const RULES_KEPT_LOCAL: &str = "they are standing instructions from prompts, and are in bank hooks-local, which is \
                                never shared; 'folklore teach' shares one that is the project's";
const UNREAD_GRADES: &str = "no rules were worked out from the grades: import the same with --induce and your model's \
                             provider, such as --induce openai";
const UNGRADED_ANSWERS: &str = "some chats have no grade; if their answers are the right ones, --format examples reads \
                                them as past cases";

/// Options that apply to every run of an import.
#[derive(Debug, Clone, Default)]
pub struct ImportOptions {
    /// No peer can list or fetch the runs. Their lessons are shared as usual.
    pub private: bool,
    /// Added to each run's tags.
    pub tags: Vec<String>,
    pub shard: Option<api::Shard>,
    /// Sends everything to the import's bank, even what would otherwise be withheld from its readers.
    pub personal: bool,
    /// The name of the project that gets the cases and the examples.
    pub project: Option<String>,
    pub cases: api::CaseOptions,
    /// For an upload, where its notes came from, by staged path.
    pub uploaded: Option<BTreeMap<PathBuf, NoteOrigin>>,
}

impl ImportOptions {
    /// A task's runs stay together so that they can be contrasted, and so do the versions of a lesson.
    fn includes(&self, item: &Item) -> bool {
        match item {
            Item::Run(run) => self.shard.is_none_or(|shard| shard.contains(&[&run.task_key])),
            Item::Lesson(lesson) => self.includes_lesson(&lesson.fields),
            Item::Skipped { .. } => true,
        }
    }

    fn includes_lesson(&self, lesson: &LessonDraft) -> bool {
        self.shard.is_none_or(|shard| api::Shard::of_lesson(lesson, shard.count()) == shard)
    }
}

pub struct Importer {
    pub(crate) ingest: Ingest,
    pub(crate) induction: Arc<Induction>,
    pub(crate) jobs: Arc<Jobs>,
    pub(crate) mailboxes: Arc<Mailboxes>,
}

impl Importer {
    /// Stops early if the receiver of `events` is dropped. Everything committed until then stays.
    pub fn import(
        &self,
        request: &api::ImportRequest,
        options: &ImportOptions,
        events: Option<&mpsc::Sender<ImportEvent>>,
    ) -> ApiResult<api::ImportReport> {
        let bank = self.jobs.banks.resolve(request.bank.as_deref())?;
        // Runs are kept in the shard that is imported, and each lesson goes to its own.
        let shards = self.jobs.banks.shards(&bank);
        let imported = options.shard.and_then(|shard| shards.into_iter().find(|it| shard.is_named_by(it)));
        let fills_shard = imported.is_some() && !request.dry_run;
        let bank = imported.unwrap_or(bank);
        let readers = self.mailboxes.readers(&bank);
        let bank = bank.id;
        let _span = tracing::info_span!("import", bank = %short_bank_id(&bank)).entered();
        let mut backend = ExtractorBackend::named(&request.induce, &request.model, &self.induction.configured)?;
        check_client(&backend, &self.induction, self.jobs.banks.view, request.dry_run)?;
        check_paths(request)?;
        self.ingest.check_may_write(&bank)?;
        let has_examples = self.ingest.library().has_examples(&bank);
        let only_tables = is_only_tables(request, options, self.jobs.lesson_writer.has_wide_window(), has_examples)?;
        let format = if only_tables { None } else { request.format.as_deref() };
        let format = format.map(folklore_formats::by_name).transpose();
        let format = format.map_err(|error| ApiError::bad_request(error.to_string()))?;
        let mut notes = ImportNotes::default();
        let outcomes = request.outcomes.as_deref().map(|path| Outcomes::read_with_notes(path, &mut notes)).transpose();
        let outcomes = outcomes.map_err(|error| ApiError::bad_request(error.to_string()))?;
        let (bound, _open_budget) = self.open_budget(&mut backend, request)?;
        let plan = self.model_plan(&mut backend, request);

        let _running = self.ingest.imports.running.read();
        let log = self.import_history().begin(bank, input_names(request, options), options.private);
        // The local bank of a daemon that takes uploads is not the caller's.
        let ingest = if options.uploaded.is_some() { self.ingest.without_personal() } else { self.ingest.clone() };
        let cases = self
            .jobs
            .lesson_writer
            .has_wide_window()
            .then(|| ImportedCases::new(&self.jobs, &ingest, &log, bank, plan.clone(), request.dry_run, options));
        let conversations =
            plan.map(|plan| ImportedConversations::new(&self.jobs, &ingest, &log, bank, plan, request.dry_run));
        if conversations.is_some() && !request.dry_run {
            log.expect_jobs()?;
        }
        let mut bulk = ingest.bulk(bank, backend, request.dry_run, &log);
        let position = Cell::new(0);
        let mut reader = Reader {
            read: ReadOptions { format, outcomes: outcomes.as_ref(), position: Some(&position) },
            options,
            events,
            conversations,
            cases,
            notes,
            note_files: Notes::new(self, &log, bank, request.dry_run),
            site_hosts: None,
            tables: TableTarget {
                ingest: &ingest,
                bank,
                log: (!request.dry_run).then_some(&log),
                is_forced: only_tables,
            },
            edited_lines: EditedLines::new(&self.jobs.banks, bank, request.bank.as_deref()),
            readers,
            public_writer: self.ingest.redaction().public_writer(&bank),
            withheld: None,
            unused_labels: outcomes.iter().flat_map(Outcomes::task_keys).map(String::from).collect(),
            has_unread_grades: false,
            has_ungraded_answers: false,
            total_bytes: 0,
            done_bytes: 0,
            response: api::ImportResponse { bound, ..Default::default() },
        };
        reader.read_paths(&request.paths, &mut bulk)?;
        reader.note_unused_labels();
        reader.finish_site_notes(&request.paths);
        reader.note_files.withdraw_outdated(&mut reader.notes)?;

        let mut together = ImportedFile { path: "(runs of one task together)".into(), ..ImportedFile::default() };
        reader.finish_withheld(&mut together)?;
        let report = bulk.finish(&mut reader.response, &mut reader.notes)?;
        reader.add_report(report, &mut together);
        if let Some(conversations) = &mut reader.conversations {
            conversations.finish(&mut reader.response);
        }
        reader.note_unlearned();
        // An import that was interrupted must not start to spend.
        if !events.is_some_and(mpsc::Sender::is_closed) {
            if let Some(cases) = reader.cases.take() {
                cases.finish(&mut reader.response, &mut reader.notes)?;
            }
            // These calls come last, so that a small budget goes to the lessons.
            if let Some(conversations) = &reader.conversations {
                conversations.finish_replies(&mut reader.response)?;
            }
        }
        if !together.lessons.is_empty() || !together.no_lesson.is_empty() || together.queued > 0 {
            reader.publish(together);
        }
        let has_read = reader.response.lessons + reader.response.runs + reader.response.duplicates > 0;
        if fills_shard && has_read && !events.is_some_and(mpsc::Sender::is_closed) {
            self.jobs.banks.note_imported(&bank)?;
        }
        Ok(api::ImportReport { totals: reader.response, notes: reader.notes })
    }

    /// Imports runs that no peer may list or fetch.
    pub fn import_private(&self, request: &api::PrivateImportRequest) -> ApiResult<api::ImportReport> {
        let options = ImportOptions { private: true, tags: request.tags.clone(), ..Default::default() };
        self.import(&request.to_import(), &options, None)
    }

    /// Decides whether a model backend judges runs, and returns a copy of its plan. `None` for any other backend.
    fn model_plan(&self, backend: &mut ExtractorBackend, request: &api::ImportRequest) -> Option<InductionPlan> {
        let ExtractorBackend::Model(plan) = backend else { return None };
        // Judging whole transcripts would cost much of a client's subscription, and reflection needs no verdict.
        let is_judge_requested = request.model.judge.or(self.induction.configured.judge) == Some(true);
        if plan.target.client().is_some() && !is_judge_requested {
            plan.judge = false;
        }
        Some(plan.clone())
    }

    /// Opens the import's own model budget, if the request sets one, and charges the backend's jobs to it.
    fn open_budget(
        &self,
        backend: &mut ExtractorBackend,
        request: &api::ImportRequest,
    ) -> ApiResult<(Option<api::ImportBound>, Option<OpenImport>)> {
        let calls = request.max_calls;
        let tokens = request.max_tokens;
        if calls.is_none() && tokens.is_none() {
            return Ok((None, None));
        }
        let ExtractorBackend::Model(plan) = backend else {
            return Err(ApiError::bad_request(format!(
                "'{}' costs no calls or tokens, so it takes no budget: give --induce a model or a client",
                brief(&request.induce)
            )));
        };
        if calls == Some(0) || tokens.is_some_and(|tokens| tokens < MIN_TOKENS) {
            return Err(ApiError::bad_request(format!(
                "a budget needs at least one call and {MIN_TOKENS} tokens: use --induce none to only store the runs"
            )));
        }
        let bound = Some(api::ImportBound { calls, tokens });
        if request.dry_run {
            return Ok((bound, None));
        }
        let limit = Amount { calls: calls.unwrap_or(u64::MAX), tokens: tokens.unwrap_or(u64::MAX) };
        let budget = self.induction.open_import(limit)?.ok_or_else(|| {
            ApiError::failed("too many imports with a budget have queued jobs: retry or drop those ('folklore jobs')")
        })?;
        plan.import = Some(budget.id);
        Ok((bound, Some(budget)))
    }
}

/// The description of an import's input in the journal.
fn input_names(request: &api::ImportRequest, options: &ImportOptions) -> String {
    if options.private {
        return "a client's transcripts".into();
    }
    let names: Vec<_> =
        request.paths.iter().take(MAX_INPUT_BYTES).map(|path| folklore_formats::file_name(path)).collect();
    shorten(&redacted(&one_line(&names.join(", "))), MAX_INPUT_BYTES)
}

/// Whether every file is to be read as a table.
fn is_only_tables(
    request: &api::ImportRequest,
    options: &ImportOptions,
    keeps_cases: bool,
    has_examples: bool,
) -> ApiResult<bool> {
    let names_columns = !options.cases.mapping().is_empty();
    let format = request.format.as_deref();
    let has_runs = format.map_or(request.outcomes.is_some(), |name| name != folklore_formats::table::NAME);
    if options.project.as_deref().is_some_and(|name| name.trim().is_empty()) {
        return Err(ApiError::bad_request("the project's name is empty"));
    }
    if names_columns && has_runs {
        return Err(ApiError::bad_request(
            "--input, --expected and --date are only for tables: omit them, or --format and --outcomes",
        ));
    }
    if options.project.is_some() && has_runs && !keeps_cases {
        return match format {
            Some(_) => Err(ApiError::bad_request("--project is only for tables of examples: omit it or --format")),
            None => Ok(true),
        };
    }
    // A project can take runs only as cases, and a bank with examples reads its files of chats as tables.
    let project_wants_tables = options.project.is_some() && (has_examples || !keeps_cases);
    Ok(!has_runs && (names_columns || format.is_some() || project_wants_tables))
}

fn check_paths(request: &api::ImportRequest) -> ApiResult<()> {
    let [first, others @ ..] = &request.paths[..] else {
        return Err(ApiError::bad_request("name at least one file or directory"));
    };
    if let Some(path) = request.paths.iter().chain(&request.outcomes).find(|path| !path.is_absolute()) {
        return Err(ApiError::bad_request(format!("'{}' is not an absolute path", brief(&path.to_string_lossy()))));
    }
    // A missing path among existing ones is skipped and reported. If all are missing, the command was mistyped.
    if request.paths.iter().any(|path| path.exists()) {
        return Ok(());
    }
    let first = brief(&first.to_string_lossy());
    let more = if others.is_empty() { String::new() } else { format!(", nor any of the {} other paths", others.len()) };
    Err(ApiError::not_found(format!("there is no '{first}' that can be read{more}: nothing was imported")))
}

/// Reads the files of one import and accumulates its response.
struct Reader<'a> {
    read: ReadOptions<'a>,
    options: &'a ImportOptions,
    events: Option<&'a mpsc::Sender<ImportEvent>>,
    /// Present if a model is asked.
    conversations: Option<ImportedConversations<'a>>,
    /// Present at a site that works out rules.
    cases: Option<ImportedCases<'a>>,
    /// Some runs would have been cases if a model were asked.
    has_unread_grades: bool,
    /// Some runs are one question and one answer, without a grade.
    has_ungraded_answers: bool,
    total_bytes: u64,
    /// Size of the files that are finished.
    done_bytes: u64,
    response: api::ImportResponse,
    notes: ImportNotes,
    note_files: Notes<'a>,
    /// Present if the files are notes about web sites.
    site_hosts: Option<SiteHosts>,
    tables: TableTarget<'a>,
    edited_lines: EditedLines<'a>,
    readers: Readers,
    public_writer: Option<public::PublicRole>,
    /// The import into the local bank of what `readers` may not see.
    withheld: Option<Bulk<'a>>,
    /// The ids in the label table that no run has had so far.
    unused_labels: BTreeSet<String>,
}

impl Reader<'_> {
    fn read_paths(&mut self, paths: &[PathBuf], bulk: &mut Bulk<'_>) -> ApiResult<()> {
        let entries = folklore_formats::expand_with_notes(paths, &mut self.notes);
        let size = |path: &Path| fs::metadata(path).map_or(0, |metadata| metadata.len());
        self.total_bytes = entries.iter().map(|entry| size(&entry.path)).sum();
        if self.read.format.is_some_and(|format| format.name == folklore_formats::markdown::sites::NAME) {
            self.site_hosts = Some(SiteHosts::read(entries.iter().map(|entry| entry.path.as_path())));
        }
        let mut empty_dirs: Vec<&PathBuf> = paths.iter().filter(|path| path.is_dir()).collect();
        // A project need not have notes, unless the user insists on a format.
        empty_dirs.retain(|dir| self.read.format.is_some() || !folklore_formats::is_checkout(dir));
        for entry in &entries {
            // Empty directories are reported below.
            if entry.is_companion() || matches!(entry.problem, Some(FileError::NoFiles { .. })) {
                continue;
            }
            let mut file = ImportedFile { path: entry.path.display().to_string(), ..ImportedFile::default() };
            if let Some(position) = self.read.position {
                position.set(0);
            }
            if self.progress(&file, 0).is_break() {
                break;
            }
            let is_note = entry.problem.is_none() && !self.tables.is_forced && self.is_note(&entry.path);
            if is_note {
                bulk.begin_note(&entry.path);
            }
            let error = match &entry.problem {
                Some(_) => None,
                None if is_note => match self.read_note(&entry.path, bulk, &mut file)? {
                    NoteFile::Read => None,
                    NoteFile::Failed(error) => Some(error),
                    NoteFile::NoAdvice => {
                        empty_dirs.retain(|dir| !entry.path.starts_with(dir));
                        continue;
                    }
                },
                None => self.read_file_or_table(entry, bulk, &mut file)?,
            };
            match error.as_ref().or(entry.problem.as_ref()) {
                Some(error) if entry.passes_over(error) => {
                    entry.note_passed_over(error, &mut self.notes);
                    continue;
                }
                Some(error @ FileError::UnknownFormat { .. }) if file.path.ends_with(".md") => {
                    skip(&mut file, None, format!("{error}; --format notes splits any Markdown into lessons"));
                }
                Some(error) => skip(&mut file, None, error.to_string()),
                None => {}
            }
            empty_dirs.retain(|dir| !entry.path.starts_with(dir));
            self.done_bytes += size(&entry.path);
            self.response.files += 1;
            self.publish(file);
        }
        for dir in empty_dirs {
            let has_files = entries.iter().any(|entry| entry.walked && entry.path.starts_with(dir));
            self.report_empty_dir(dir, has_files);
        }
        Ok(())
    }

    /// Reports a directory from which nothing was read.
    fn report_empty_dir(&mut self, dir: &Path, has_files: bool) {
        let file = folklore_formats::file_name(dir);
        let error = match self.read.format {
            Some(format) if has_files => FileError::NothingRead { file, format: format.name },
            _ => FileError::NoFiles { file },
        };
        let mut report = ImportedFile { path: dir.display().to_string(), ..ImportedFile::default() };
        skip(&mut report, None, error.to_string());
        self.publish(report);
    }

    /// Returns the parse error that ended the file early, if any. Items before it are imported.
    fn read_file(&mut self, path: &Path, bulk: &mut Bulk<'_>, file: &mut ImportedFile) -> ApiResult<Option<FileError>> {
        let read = self.read;
        let mut flushed = Ok(());
        let mut reported = 0;
        if let Some(conversations) = &mut self.conversations {
            conversations.begin_file(path);
        }
        let mut notes = ImportNotes::default();
        let workplace = LazyWorkplace::new(path, self.options);
        let parsed = folklore_formats::read_with_details(path, &read, &mut notes, &mut |mut item, details| {
            if !self.options.includes(&item) {
                return ControlFlow::Continue(());
            }
            match self.skips_as_edited(&item, file) {
                Ok(false) => {}
                Ok(true) => return ControlFlow::Continue(()),
                Err(error) => {
                    flushed = Err(error);
                    return ControlFlow::Break(());
                }
            }
            let added = match self.screen(&mut item, &workplace) {
                Ok(()) => self.add_item(item, details, bulk),
                Err(reason) => self.withhold(item, &details, reason, path),
            };
            if let Err(rejected) = added {
                // Earlier lessons first, so that items are reported in the file's order.
                skip_items(file, bulk.stage_lessons().into_iter().chain([rejected]));
            }
            if bulk.is_full() || self.withheld.as_ref().is_some_and(Bulk::is_full) {
                flushed = self.flush_with(bulk, file, Bulk::stage_earlier_lessons);
                if flushed.is_err() {
                    return ControlFlow::Break(());
                }
                let position = read.position.map_or(0, Cell::get);
                if position >= reported + PROGRESS_BYTES || self.events.is_some_and(mpsc::Sender::is_closed) {
                    reported = position;
                    return self.progress(file, position);
                }
            }
            ControlFlow::Continue(())
        });
        self.notes.merge(notes);
        flushed?;
        self.flush(bulk, file)?;
        Ok(parsed.err())
    }

    fn skips_as_edited(&mut self, item: &Item, file: &mut ImportedFile) -> ApiResult<bool> {
        let Item::Lesson(line) = item else { return Ok(false) };
        let Some(EditedLine { reason, edit }) = self.edited_lines.check(line)? else { return Ok(false) };
        if file.skipped.len() < MAX_REPORTED {
            file.skipped.push(api::Skipped { path: file.path.clone(), item: Some(line.item.clone()), reason, edit });
        }
        Ok(true)
    }

    fn add_item(&mut self, item: Item, details: RunDetails, bulk: &mut Bulk<'_>) -> Result<(), Rejected> {
        match item {
            Item::Skipped { item, reason } => Err(Rejected { source: item, reason }),
            Item::Lesson(mut lesson) => {
                let is_archived_note = lesson.source.split(' ').next() == Some(folklore_formats::markdown::NAME);
                if is_archived_note {
                    bulk.withhold(&mut lesson.fields, &mut lesson.evidence, &Supplied::default());
                }
                bulk.add_lesson(lesson.source, lesson.fields, lesson.evidence);
                Ok(())
            }
            Item::Run(run) => self.add_run(*run, details, bulk),
        }
    }

    fn add_run(&mut self, mut run: Run, mut details: RunDetails, bulk: &mut Bulk<'_>) -> Result<(), Rejected> {
        if let Some(conversations) = &self.conversations
            && conversations.remove_evaluations(&mut run, &mut self.notes)
        {
            details.expected = self.read.outcomes.and_then(|table| table.expected(&run)).map(String::from);
        }
        let from_table = self.count_label(&run);
        if self.options.private {
            run.source = Run::recorded(&run.source, false);
        }
        let missing: Vec<_> = self.options.tags.iter().filter(|tag| !run.tags.contains(tag)).cloned().collect();
        if !missing.is_empty() {
            // Prepend the import's tags, because `tidy` drops excess tags from the end.
            run.tags.splice(0..0, missing);
            run.tidy();
        }
        let requested = self.options.project.as_deref().and_then(|name| environment::split(name).1);
        if let Some(name) = requested.or(details.environment.as_deref()).and_then(environment::named) {
            environment::enter(&mut run.tags, &name);
            run.tidy();
        }
        let is_corrected = !details.corrections.is_empty();
        let is_claimed = || self.conversations.as_ref().is_some_and(|it| it.is_claimed(&run));
        let is_case = self.cases.is_some() && (is_graded_case(&run, &details) || is_claimed());
        match (&mut self.conversations, &mut self.cases) {
            (Some(conversations), Some(cases)) if is_case => {
                bulk.note_reflected(&conversations.add_case(&run, &details, cases));
            }
            (Some(conversations), _) if is_corrected || has_missed_answer(&run, &details) => {
                bulk.note_reflected(&conversations.add_corrected(&run, &details));
            }
            (Some(conversations), _) => conversations.add(&run),
            (None, _) if is_corrected => {
                let reason = "only a model can read a correction: import again with --induce";
                self.notes.add(folklore_formats::NoteKind::PassedOver, reason, &brief(&redacted(&run.task_key)));
            }
            (None, _) => {}
        }
        if is_case && self.conversations.is_none() {
            self.has_unread_grades = true;
            if let Some(digest) = self.cases.as_mut().and_then(|cases| cases.add_unread_run(&run, &details)) {
                bulk.note_precedent(&digest);
            }
        }
        self.has_ungraded_answers |= self.cases.is_some() && !is_case && is_one_answer(&run);
        if is_corrected {
            bulk.note_correction();
        }
        if let Some(expected) = details.expected {
            bulk.expect(expected);
        }
        bulk.add_run(run, &details.usage, from_table)
    }

    /// Names the flags with which rules could have been worked out from the runs.
    fn note_unlearned(&mut self) {
        for (applies, remark) in
            [(self.has_unread_grades, UNREAD_GRADES), (self.has_ungraded_answers, UNGRADED_ANSWERS)]
        {
            if applies {
                self.notes.add(folklore_formats::NoteKind::Remark, remark, "");
            }
        }
    }

    /// Counts and returns whether the request's label table labelled a run.
    fn count_label(&mut self, run: &Run) -> bool {
        let Some(table) = self.read.outcomes.map(Outcomes::file) else { return false };
        if let Some(key) = self.read.outcomes.and_then(|outcomes| outcomes.key_of(run)) {
            self.unused_labels.remove(key);
        }
        let labels = self.response.labels.get_or_insert(api::Labels { table: table.into(), ..Default::default() });
        let labelled = run.outcome.judged_by.as_deref() == Some(table);
        if labelled {
            labels.runs += 1;
        } else {
            labels.without += 1;
            let show = |text: &str| brief(&redacted(text));
            labels
                .example
                .get_or_insert_with(|| api::Unlabelled { task: show(&run.task_key), agent: show(&run.agent) });
        }
        labelled
    }

    /// Reports the grades that have found no run. An import of one shard sees only a part of the runs.
    fn note_unused_labels(&mut self) {
        if self.options.shard.is_some() {
            return;
        }
        for (at, id) in self.unused_labels.iter().enumerate() {
            // A note names only its first few occurrences, and a table may have a million rows.
            let name = if at < NAMED_LABELS { brief(&redacted(id)) } else { String::new() };
            self.notes.add(
                folklore_formats::NoteKind::UnusedRow,
                "no imported run has the id, so the grade was not stored",
                &name,
            );
        }
    }

    /// Commits everything read so far.
    fn flush(&mut self, bulk: &mut Bulk<'_>, file: &mut ImportedFile) -> ApiResult<()> {
        self.flush_with(bulk, file, Bulk::stage_lessons)
    }

    /// Commits the runs read so far, and the lessons that `stage` stages.
    fn flush_with<'b>(
        &mut self,
        bulk: &mut Bulk<'b>,
        file: &mut ImportedFile,
        stage: fn(&mut Bulk<'b>) -> Vec<Rejected>,
    ) -> ApiResult<()> {
        self.flush_withheld(file)?;
        skip_items(file, stage(bulk));
        let report = bulk.flush().map_err(|error| match error {
            IngestError::Queue(full) => ApiError::unavailable(format!(
                "{full}. The import stopped in {}, of which {} runs are in the bank: import the same again later to \
                 continue",
                file.path, file.runs
            )),
            other => other.into(),
        })?;
        if let Some(conversations) = &mut self.conversations {
            conversations.flush(self.cases.as_mut(), &mut self.notes).map_err(|error| {
                let remedy = format!("The import stopped in {}: import the same again later to continue", file.path);
                ApiError::new(error.code, format!("{error}. {remedy}"))
            })?;
        }
        if let Some(cases) = &mut self.cases {
            cases.flush_unread_runs()?;
        }
        if !report.lessons.is_empty() {
            self.publish_if_long(file);
        }
        self.add_report(report, file);
        Ok(())
    }

    /// Reports a file's results so far, if they fill an event.
    fn publish_if_long(&mut self, file: &mut ImportedFile) {
        if file.lessons.len() >= EVENT_LESSONS {
            let rest = ImportedFile { path: file.path.clone(), ..ImportedFile::default() };
            self.publish(std::mem::replace(file, rest));
        }
    }

    fn add_report(&mut self, report: PipelineReport, file: &mut ImportedFile) {
        self.note_files.keep(&report.notes);
        for lesson in &report.lessons {
            if personal::words_from_prompt(lesson).is_some() && personal::names_bank(&lesson.tags) {
                self.notes.add(
                    folklore_formats::NoteKind::Personal,
                    RULES_KEPT_LOCAL,
                    &folklore_formats::file_name(Path::new(&file.path)),
                );
            }
        }
        file.runs += report.runs;
        file.duplicates += report.duplicates;
        file.queued += report.jobs.len() as u64;
        file.lessons.extend(report.lesson_ids());
        extend_up_to(&mut file.no_lesson, &report.no_lesson, MAX_REPORTED);
        self.response.merged += report.replaced.len() as u64;
        extend_up_to(&mut self.response.replaced, &report.replaced, api::MAX_REPLACED);
    }

    fn progress(&self, file: &ImportedFile, position: u64) -> ControlFlow<()> {
        let done_bytes = self.done_bytes + position;
        self.send(ImportEvent::Progress { path: file.path.clone(), done_bytes, total_bytes: self.total_bytes })
    }

    /// Breaks if the client has disconnected.
    fn send(&self, event: ImportEvent) -> ControlFlow<()> {
        if let Some(events) = self.events
            && events.blocking_send(event).is_err()
        {
            return ControlFlow::Break(());
        }
        ControlFlow::Continue(())
    }

    /// Adds a file's results to the totals and sends them to the client.
    fn publish(&mut self, file: ImportedFile) {
        let total = &mut self.response;
        total.runs += file.runs;
        total.lessons += file.lessons.len() as u64;
        total.duplicates += file.duplicates;
        total.queued += file.queued;
        extend_up_to(&mut total.skipped, &file.skipped, MAX_REPORTED);
        extend_up_to(&mut total.no_lesson, &file.no_lesson, MAX_REPORTED);
        // A disconnected client is noticed at the next progress event.
        let _ = self.send(ImportEvent::File(file));
    }
}

fn skip(file: &mut ImportedFile, item: Option<String>, reason: String) {
    file.skipped.push(api::Skipped { path: file.path.clone(), item, reason, edit: None });
}

fn skip_items(file: &mut ImportedFile, items: impl IntoIterator<Item = Rejected>) {
    for Rejected { source, reason } in items.into_iter().take(MAX_REPORTED.saturating_sub(file.skipped.len())) {
        skip(file, Some(source), reason);
    }
}

fn extend_up_to<T: Clone>(list: &mut Vec<T>, items: &[T], limit: usize) {
    list.extend(items.iter().take(limit.saturating_sub(list.len())).cloned());
}

//! Bulk ingest of runs and lessons: batching, duplicate runs, relabelling and the final contrasts.
//!
//! Each batch of runs is committed with its lessons, so an interrupted import can simply be repeated. Contrasts need
//! all runs of a task and are extracted at the end, from the store.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem::take,
};

use folklore_api as api;
use folklore_banks::archive::{self, MAX_COMPARED_BYTES, run_in_bank, task_in_bank};
use folklore_formats::usage::RunUsage;
use folklore_model_jobs::{JobPlan, Models, RunFacts, check, plan_jobs, trace};
use folklore_privacy::{Redactions, Supplied};
use folklore_protocol::{BankId, Claim, Evidence, Lesson, LessonDraft, Outcome, RunDigest};
use folklore_stats::Measured;
use folklore_store::{
    learn,
    redact::Classes,
    run::{MAX_STEP_TEXT_BYTES, Run, digest_hex, one_line},
    storage::{
        error::ReadError,
        jobs::Settings,
        runs::{MAX_RUN_BYTES, RunRow},
    },
};

use super::{
    commit::Ingest,
    dry_run::DryRun,
    error::Result,
    examples::GradedRun,
    extract::{ExtractorBackend, is_label_free},
    import_history::ImportLog,
    pipeline::{Pipeline, PipelineReport},
    prepare::{Preparation, PreparedBatch, Preparer, RawLesson, Rejected},
    relabel::{Relabel, Retractions},
    transcripts::{Transcripts, Version},
};

/// A batch is full at this many items, or at [`BATCH_BYTES`] of runs.
const BATCH_ITEMS: usize = 64;
const BATCH_BYTES: usize = 4 * 1024 * 1024;
/// The limits for imported lessons, which are cheap enough that a sync per [`BATCH_ITEMS`] would dominate.
const BATCH_LESSONS: usize = 1024;
const BATCH_LESSON_BYTES: usize = 1024 * 1024;
/// Longest list in an import's response.
pub const MAX_REPORTED: usize = 10_000;

/// What a reviewer has said about a run's answer.
#[derive(Default)]
struct Feedback {
    expected: Option<String>,
    is_corrected: bool,
}

/// An import in progress.
pub struct Bulk<'a> {
    ingest: &'a Ingest,
    bank: BankId,
    backend: ExtractorBackend,
    pipeline: Pipeline<'a>,
    redactions: Redactions,
    runs: Vec<(RunRow, Run)>,
    /// Lessons that are not redacted yet.
    drafts: Vec<RawLesson>,
    /// The lessons that came before `drafts`.
    preparation: Preparation,
    room: LessonRoom,
    /// Runs offered since the last flush, duplicates included.
    offered: usize,
    /// Storage keys of all tasks seen.
    tasks: BTreeSet<String>,
    /// The tasks among them that have a usable reasoning trace.
    traced: BTreeSet<String>,
    transcripts: Transcripts,
    /// Stored runs, each with the key and source of the longer version that replaces it.
    continued: Vec<(RunDigest, RunDigest, String)>,
    retractions: Retractions<'a>,
    relabels: Vec<Relabel>,
    overruled: Vec<api::Overruled>,
    /// Whether a label table repeated a known label, which suggests that an earlier import was interrupted.
    repeats_labels: bool,
    /// The storage keys of the runs that only a reflection reads.
    reflected: BTreeSet<RunDigest>,
    /// The storage keys of the runs whose grades are offered for precedents.
    precedents: BTreeSet<RunDigest>,
    /// The feedback on the next run.
    feedback: Feedback,
    /// The runs that may give examples after the next flush, each with its storage key.
    graded: Vec<(RunDigest, Run, Feedback)>,
    /// Runs that already have a job. Loaded on demand.
    queued_runs: Option<BTreeSet<RunDigest>>,
}

impl<'a> Bulk<'a> {
    pub(crate) fn new(
        ingest: &'a Ingest,
        bank: BankId,
        backend: ExtractorBackend,
        dry_run: bool,
        log: &'a ImportLog<'a>,
    ) -> Self {
        let mut pipeline = Pipeline::new(ingest, bank);
        pipeline.dry = dry_run.then(DryRun::default);
        pipeline.log = Some(log);
        Self {
            ingest,
            bank,
            backend,
            pipeline,
            redactions: Redactions::default(),
            runs: Vec::new(),
            drafts: Vec::new(),
            preparation: Preparation::default(),
            room: LessonRoom::of_new_batch(ingest, &bank),
            offered: 0,
            tasks: BTreeSet::new(),
            traced: BTreeSet::new(),
            transcripts: Transcripts::default(),
            continued: Vec::new(),
            retractions: Retractions::new(ingest, bank, dry_run),
            relabels: Vec::new(),
            overruled: Vec::new(),
            repeats_labels: false,
            reflected: BTreeSet::new(),
            precedents: BTreeSet::new(),
            feedback: Feedback::default(),
            graded: Vec::new(),
            queued_runs: None,
        }
    }

    /// Says that the next lessons come from this note file, so that their anchors are looked for in its checkout.
    pub fn begin_note(&self, path: &std::path::Path) {
        if self.pipeline.dry.is_none() && self.ingest.keeps_personal() {
            self.ingest.origins.note_file(path);
        }
    }

    /// Redacts a text that is about to be split into lessons.
    pub fn redact(&mut self, text: &mut String) {
        self.redactions.redact(text, Classes::ALL);
    }

    /// Removes from a note's lesson what an agent's lesson would lose.
    pub fn withhold(&mut self, fields: &mut LessonDraft, evidence: &mut Evidence, supplied: &Supplied) {
        self.redactions.withhold(fields, evidence, supplied);
    }

    /// Buffers a lesson until [`Bulk::stage_lessons`].
    pub fn add_lesson(&mut self, source: String, fields: LessonDraft, evidence: Evidence) {
        let bytes = [&fields.applies_when, &fields.not_when, &fields.content, &fields.task].map(String::len);
        self.room.lessons = self.room.lessons.saturating_sub(1);
        self.room.bytes = self.room.bytes.saturating_sub(bytes.iter().sum());
        self.drafts.push(RawLesson { source, fields, evidence });
    }

    /// Stages all lessons added so far for the next flush. Returns the invalid ones.
    pub fn stage_lessons(&mut self) -> Vec<Rejected> {
        let buffered = self.preparer().run(take(&mut self.drafts));
        let mut batch = self.preparation.finish();
        batch.extend(buffered);
        self.stage(batch)
    }

    /// Like [`Bulk::stage_lessons`], but the buffered lessons may be left to the next call. They are then prepared in
    /// the background during the flush.
    pub fn stage_earlier_lessons(&mut self) -> Vec<Rejected> {
        // The next batch is sized before the one in the background is committed, so both must fit after this one.
        let is_near_quota = self.ingest.catalogue.quota_headroom(&self.bank) < 3 * BATCH_LESSONS;
        if is_near_quota || self.offered > 0 {
            return self.stage_lessons();
        }
        let earlier = self.preparation.finish();
        self.preparation = self.preparer().spawn(take(&mut self.drafts));
        self.stage(earlier)
    }

    fn preparer(&self) -> Preparer {
        Preparer {
            store: self.ingest.store.clone(),
            public_writer: self.ingest.redaction().public_writer(&self.bank),
            is_dry_run: self.pipeline.dry.is_some(),
        }
    }

    fn stage(&mut self, batch: PreparedBatch) -> Vec<Rejected> {
        let mut rejected = Vec::new();
        for (result, redactions) in batch {
            self.redactions.merge(redactions);
            match result {
                Ok(prepared) => self.pipeline.add_imported(prepared),
                Err(invalid) => rejected.push(invalid),
            }
        }
        rejected
    }

    /// Says that a reflection reads the run with this digest together with its grade, and no other job does.
    pub fn note_reflected(&mut self, run: &RunDigest) {
        self.reflected.insert(run_in_bank(&self.bank, run));
    }

    /// Says that the grade of the run with this digest has a use even where examples are off.
    pub fn note_precedent(&mut self, run: &RunDigest) {
        self.precedents.insert(run_in_bank(&self.bank, run));
    }

    /// Gives the next run its expected answer.
    pub fn expect(&mut self, answer: String) {
        self.feedback.expected = Some(answer);
    }

    /// Notes that a reviewer has corrected the next run in words.
    pub fn note_correction(&mut self) {
        self.feedback.is_corrected = true;
    }

    pub fn note_redactions(&mut self, redactions: Redactions) {
        self.redactions.merge(redactions);
    }

    /// Adds a tidy run. A label `from_table` replaces any earlier one; other labels replace only a model's verdict.
    pub fn add_run(&mut self, mut run: Run, usage: &RunUsage, from_table: bool) -> Result<(), Rejected> {
        self.offered += 1;
        self.redactions.sanitize_run(&mut run, MAX_STEP_TEXT_BYTES);
        let digest = run_in_bank(&self.bank, &run.digest());
        let outcome = Outcome::from(run.outcome.status);
        let feedback = take(&mut self.feedback);
        let is_graded = outcome != Outcome::Unknown || feedback.expected.is_some() || feedback.is_corrected;
        // Also for a run that is stored already, so that a repeated import completes an interrupted one.
        if is_graded
            && self.pipeline.dry.is_none()
            && !run.is_private()
            && self.ingest.examples().concern(&self.bank, &digest, feedback.expected.is_some())
        {
            self.graded.push((digest, run.clone(), feedback));
        }
        let is_usable_trace = trace::is_trace(&run) && trace::has_procedures(&run);
        // Traces of one question mostly take the same approach, so only the first is worth a model call.
        let is_repeat = is_usable_trace && !self.traced.insert(task_in_bank(&self.bank, &run.task_key));
        if is_repeat || !self.is_latest_version(&mut run, digest) {
            self.pipeline.report.duplicates += 1;
            return Ok(());
        }
        // Also for a run that an earlier release has stored.
        self.save_usage(&digest, &run, usage);
        let stored = || archive::load(&self.ingest.store, &digest).ok().map(|(run, _)| run);
        let known = self.pipeline.outcome(&digest);
        let is_update = match known {
            None => true,
            Some(old) if old == outcome || outcome == Outcome::Unknown => false,
            Some(Outcome::Unknown) => true,
            Some(_) => from_table || stored().is_some_and(|run| check::is_verdict(&run.outcome)),
        };
        // A file may contain a run twice, the second time with its label.
        let twin = self.runs.iter().position(|(row, _)| row.digest == digest);
        let adds_label = |at: usize| self.runs[at].0.outcome == Outcome::Unknown && outcome != Outcome::Unknown;
        if !is_update || twin.is_some_and(|at| !adds_label(at)) {
            self.pipeline.report.duplicates += 1;
            self.repeats_labels |= from_table;
            let is_unlabelled = self.ingest.store.run_outcome(&digest) == Some(Outcome::Unknown);
            if (is_usable_trace && known != Some(Outcome::Failure)) || (outcome == Outcome::Unknown && is_unlabelled) {
                let unreadable = |error: ReadError| Rejected { source: run.source.clone(), reason: error.to_string() };
                self.queue_stored(digest, &run).map_err(unreadable)?;
            }
            return Ok(());
        }
        // A new label must not expose a private run to peers.
        if known.is_some() && !run.is_private() && stored().is_some_and(|run| run.is_private()) {
            run.source = one_line(&Run::recorded(&run.source, false));
        }
        let row = RunRow { over: known.unwrap_or(Outcome::Unknown), ..archive::row(&self.bank, digest, &run) };
        if row.bytes.len() > MAX_RUN_BYTES {
            let reason = format!("the run has {} bytes, the limit is {MAX_RUN_BYTES}", row.bytes.len());
            return Err(Rejected { source: run.source, reason });
        }
        if let Some(at) = twin {
            self.pipeline.report.duplicates += 1;
            self.runs.remove(at);
        }
        self.runs.push((row, run));
        Ok(())
    }

    fn save_usage(&self, digest: &RunDigest, run: &Run, usage: &RunUsage) {
        if usage.is_empty() || self.pipeline.dry.is_some() {
            return;
        }
        let failed = run.steps.iter().filter(|step| folklore_fixes::failure(&step.action, &step.observation).is_some());
        if let Some(measured) = Measured::of_import(usage, &run.steps, failed.count()) {
            self.ingest.usage().turns.set_finished(digest, &measured);
        }
    }

    /// Registers a run's task and transcript. Returns false if a longer version of the run is stored.
    fn is_latest_version(&mut self, run: &mut Run, digest: RunDigest) -> bool {
        let store = &self.ingest.store;
        let task = task_in_bank(&self.bank, &run.task_key);
        if self.tasks.insert(task.clone()) {
            self.transcripts.load_task(store, &task, run, &digest);
        }
        let version = self.transcripts.add(store, run, digest);
        if let Some(Version::Extends { stored, is_private }) = version {
            if let Some(log) = self.pipeline.log {
                log.continues(&stored, digest);
            }
            self.continued.push((stored, digest, run.source.clone()));
            if is_private && !run.is_private() {
                run.source = one_line(&Run::recorded(&run.source, false));
            }
        }
        !matches!(version, Some(Version::Outdated))
    }

    /// Erases the runs whose longer versions are now stored. One that a model job still needs waits for the next import.
    fn erase_continued(&self, notes: &mut folklore_formats::ImportNotes) -> Result<()> {
        if self.continued.is_empty() {
            return Ok(());
        }
        let waiting = self.ingest.induction.waiting_runs();
        let mut erased = Vec::new();
        for (old, new, source) in &self.continued {
            if self.pipeline.outcome(new).is_some() && !waiting.contains(old) {
                notes.add(
                    folklore_formats::NoteKind::Continued,
                    "the transcript has grown since it was imported",
                    source,
                );
                erased.push(*old);
                if self.pipeline.dry.is_none() {
                    self.ingest.sources().continue_run(*old, *new)?;
                }
            }
        }
        if self.pipeline.dry.is_none() {
            self.ingest.store.erase_runs(&erased)?;
        }
        Ok(())
    }

    /// Queues what an earlier import left undone: the verdict of an unlabelled run, or the procedures of a trace.
    fn queue_stored(&mut self, digest: RunDigest, run: &Run) -> Result<(), ReadError> {
        let plan = self.plan(&digest, run);
        if plan.inductions.is_empty()
            || !self.queued_runs.get_or_insert_with(|| self.ingest.induction.waiting_runs()).insert(digest)
        {
            return Ok(());
        }
        // A corpus has more traces than `was_done` remembers. The queue is read first, so no finishing job is missed.
        if trace::is_trace(run) && !self.ingest.provenance(self.bank).lessons_of_stored(&run.digest())?.is_empty() {
            return Ok(());
        }
        for work in plan.works(self.bank, digest) {
            if !self.pipeline.was_done(&work) {
                self.pipeline.add_job(work, &[run]);
            }
        }
        Ok(())
    }

    fn plan(&self, digest: &RunDigest, run: &Run) -> JobPlan {
        let facts = RunFacts { is_corrected: self.reflected.contains(digest), ..RunFacts::of(run) };
        plan_jobs(&facts, &self.backend.plan().map(Models::requested).unwrap_or_default())
    }

    pub fn is_full(&self) -> bool {
        self.room.lessons == 0
            || self.room.bytes == 0
            || self.offered >= BATCH_ITEMS
            || self.runs.iter().map(|(row, _)| row.bytes.len()).sum::<usize>() >= BATCH_BYTES
    }

    /// Commits the current batch.
    pub fn flush(&mut self) -> Result<PipelineReport> {
        self.offered = 0;
        let (rows, runs): (Vec<RunRow>, Vec<Run>) = take(&mut self.runs).into_iter().unzip();
        let mut retractions = Vec::new();
        for (row, run) in rows.iter().zip(&runs).filter(|(row, _)| row.over != Outcome::Unknown) {
            let change = Relabel { run: run.digest(), task: row.task_key.clone(), old: row.over, new: row.outcome };
            retractions.extend(self.relabel(change)?);
        }
        // Retract first, or new lessons could be merged into the ones they replace.
        if self.pipeline.dry.is_none() {
            self.ingest.claim(&self.bank, retractions)?;
        }
        let plans: Vec<JobPlan> = rows.iter().zip(&runs).map(|(row, run)| self.plan(&row.digest, run)).collect();
        self.pipeline.add_runs(rows, &runs, &plans, &self.backend);
        let mut report = self.pipeline.finish()?;
        self.store_examples(&mut report)?;
        self.room = LessonRoom::of_new_batch(self.ingest, &self.bank);
        Ok(report)
    }

    fn store_examples(&mut self, report: &mut PipelineReport) -> Result<()> {
        for (digest, run, Feedback { expected, is_corrected }) in take(&mut self.graded) {
            // The store may have kept another label.
            let Some(outcome) = self.ingest.store.run_outcome(&digest) else { continue };
            let graded = GradedRun {
                digest,
                earlier: &[],
                run: &run,
                outcome,
                expected: expected.as_deref(),
                is_corrected,
                replaces_corrections: false,
                live: None,
            };
            let problem = self.ingest.examples().grade(&self.bank, &graded, self.pipeline.log)?;
            let is_used = self.reflected.contains(&digest) || self.precedents.contains(&digest);
            let is_read = |reason: &api::NoExample| *reason == api::NoExample::Off && is_used;
            if let Some(reason) = problem.filter(|reason| !is_read(reason)) {
                report.explain(&run.source, reason.as_str());
            }
        }
        Ok(())
    }

    fn relabel(&mut self, change: Relabel) -> Result<Vec<Claim>> {
        let claims = self.ingest.proposed_removals().propose(&self.bank, self.retractions.retract(&change)?);
        if self.overruled.len() < MAX_REPORTED {
            let withdrawn = claims.iter().filter_map(Claim::lesson_id).map(|id| id.to_string()).collect();
            let run = digest_hex(&change.run);
            self.overruled.push(api::Overruled { run, verdict: change.old, label: change.new, withdrawn });
        }
        self.relabels.push(change);
        Ok(claims)
    }

    /// Extracts the lessons that need several runs, and fills in the import-wide fields of `response`.
    pub fn finish(
        mut self,
        response: &mut api::ImportResponse,
        notes: &mut folklore_formats::ImportNotes,
    ) -> Result<PipelineReport> {
        self.erase_continued(notes)?;
        if self.pipeline.dry.is_none() && (self.repeats_labels || !self.relabels.is_empty()) {
            // Look again: a model may have committed lessons under an old label during this import.
            let mut retractions = Retractions::new(self.ingest, self.bank, false);
            let mut late = Vec::new();
            for change in &self.relabels {
                late.extend(retractions.retract(change)?);
            }
            self.ingest.claim(&self.bank, late)?;
            if self.backend == ExtractorBackend::Extractive {
                self.relearn()?;
            }
        }
        self.contrast()?;
        response.dry_run = self.pipeline.dry.map(|dry| dry.estimate);
        response.redacted = self.redactions.report();
        response.overruled = self.overruled;
        Ok(self.pipeline.report)
    }

    /// Extracts retracted lessons again from their task's other runs, matched by kind and title.
    fn relearn(&mut self) -> Result<()> {
        let ingest = self.ingest;
        let store = &ingest.store;
        let key = |lesson: &LessonDraft| (lesson.kind, lesson.title.clone());
        let mut by_task: BTreeMap<String, BTreeSet<_>> = BTreeMap::new();
        for (lesson, run) in &ingest.provenance(self.bank).retracted()? {
            if let Some(row) = store.run(&run_in_bank(&self.bank, run))?
                && self.tasks.contains(&row.task_key)
                && let Some(lesson) = store.lesson(lesson)?
            {
                by_task.entry(row.task_key).or_default().insert(key(&lesson));
            }
        }
        for (task, mut wanted) in by_task {
            let mut digests = store.run_digests_of_task(&task);
            archive::retain_within(&mut digests, MAX_COMPARED_BYTES, |run| store.run_bytes(run).unwrap_or_default());
            for run in self.pipeline.load_runs(&digests)? {
                let mut drafts = learn::from_run(&run, &|id| ingest.injected_lesson(id)).lessons;
                let supplied = ingest.redaction().supplied(&self.bank, [&run]);
                drafts.retain(|draft| {
                    let learn::Draft { mut fields, mut evidence } = draft.clone();
                    Redactions::default().withhold(&mut fields, &mut evidence, &supplied);
                    Lesson::new(fields).is_ok_and(|lesson| !is_label_free(&lesson) && wanted.remove(&key(&lesson)))
                });
                self.pipeline.add_drafts(drafts, [&run]);
            }
            self.pipeline.commit(Settings::new(), None)?;
        }
        Ok(())
    }

    fn contrast(&mut self) -> Result<()> {
        let plan = match &self.backend {
            ExtractorBackend::Extractive => None,
            ExtractorBackend::Model(plan) => Some(plan),
            ExtractorBackend::Agent | ExtractorBackend::None => return Ok(()),
        };
        // Jobs of a budgeted import have distinct ids, so the queue would not recognise them as duplicates.
        let budgeted = plan.is_some_and(|plan| plan.import.is_some());
        let waiting = if budgeted { self.ingest.induction.waiting_contrasts() } else { BTreeSet::new() };
        // The earlier contrasts of these tasks may have been retracted.
        let relabelled: BTreeSet<&String> = self.relabels.iter().map(|change| &change.task).collect();
        let pipeline = &mut self.pipeline;
        for task in &self.tasks {
            if self.traced.contains(task) {
                // Traces yield procedures only.
            } else if plan.is_none() {
                pipeline.contrast_task(task)?;
            } else if let Some(work) = plan.and_then(|plan| pipeline.contrast_job(task, plan))
                && !waiting.contains(&work.runs)
                && !(self.ingest.induction.has_wide_window()
                    && work.runs.iter().all(|run| self.reflected.contains(run)))
                && (relabelled.contains(task)
                    || pipeline.log.is_some_and(|log| log.restores(&work.runs))
                    || !pipeline.was_done(&work))
            {
                let runs = if pipeline.dry.is_some() { pipeline.load_runs(&work.runs)? } else { Vec::new() };
                pipeline.add_job(work, &runs.iter().collect::<Vec<_>>());
            }
            let staged = pipeline.staged_items();
            if staged >= BATCH_ITEMS || (staged > 0 && self.tasks.last() == Some(task)) {
                if let Err(error) = pipeline.reserve_jobs() {
                    let reason = format!("{error}. Import the same again later to compare them");
                    pipeline.report.explain(format!("{staged} tasks with runs of both outcomes"), reason);
                }
                pipeline.commit(Settings::new(), None)?;
            }
        }
        Ok(())
    }
}

/// How many more lessons, and bytes of their text, fit into a batch.
struct LessonRoom {
    lessons: usize,
    bytes: usize,
}

impl LessonRoom {
    /// Quotas are checked once per batch, so batches shrink near one.
    fn of_new_batch(ingest: &Ingest, bank: &BankId) -> Self {
        let lessons = ingest.catalogue.quota_headroom(bank).clamp(BATCH_ITEMS, BATCH_LESSONS);
        Self { lessons, bytes: BATCH_LESSON_BYTES }
    }
}

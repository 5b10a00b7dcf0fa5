//! The ingest pipeline: redact, extract, deduplicate, commit.
//!
//! Every lesson and finished run that this node writes passes through here, whether it comes from `teach`, `end`,
//! `import`, `induce`, a model job or a hook. [`Ingest`] has the entry points, and [`Pipeline`] drives the stages:
//! [`crate::privacy::sanitize`], [`extract`], [`dedup`] and [`writer`]. All calls block, and a success is durable.

mod bulk;
mod damage;
mod dedup;
mod dry_run;
mod error;
mod examples;
mod extract;
mod import_history;
mod imports;
mod jobs;
mod left_out;
mod origins;
mod personal;
mod pipeline;
mod pool_state;
mod pooling;
mod prepare;
mod proposed_removals;
mod provenance;
mod provenance_index;
mod relabel;
mod results;
mod revisions;
mod signer;
mod sources;
mod streaks;
mod transcripts;
pub(crate) mod unattended;
pub(crate) mod upload;
mod value_log;
mod waiting;
mod write_tokens;
mod writer;

use std::slice;

use folklore_protocol::{BankId, Claim, Evidence, Lesson, LessonDraft, LessonId, Outcome, RunDigest};
use folklore_store::{
    learn::Draft,
    run::{MAX_STEP_TEXT_BYTES, Run},
    storage::{
        bank::Batch,
        jobs::{JobId, Settings},
        runs::{RunRow, log::Ending},
    },
};

use self::error::Result;
pub(crate) use self::{
    bulk::{Bulk, MAX_REPORTED},
    damage::Damage,
    dry_run::prompt_view,
    error::IngestError,
    examples::{ExampleRow, GradedRun, LiveRun, OldExamples, Verdict},
    extract::{Backend, is_label_free},
    import_history::{DIR as IMPORTS_DIR, ImportHistory, ImportLog, PastImport, Reflected},
    jobs::JobOutput,
    left_out::{LeftOut, OmissionReason},
    personal::SharedRule,
    pipeline::{Pipeline, Report},
    prepare::Rejected,
    provenance::Provenance,
    sources::{LessonSources, LinkedLesson, Relation},
    transcripts::is_continued,
    waiting::{DIR as WAITING_DIR, DISCARDED_DIR, Doubts, Placement, WaitingBanks, WaitingLesson, WaitingLessons},
    writer::Ingest,
};
pub(crate) use super::source_id::SourceId;
use super::{job_plan::JobPlan, worker::Completion};
pub(crate) use crate::recall::retraction::{CORRECTED, OUTDATED, RETIRED, UNDONE, is_retraction};
use crate::{
    api,
    banks::{archive, shards::Shards},
    privacy::{
        readers::public,
        run_policy::{RunPolicy, recorded_name},
        sanitize::{OperatorText, Redactions, Supplied, is_automatic, restore_proposed},
    },
    recall::retraction,
};

const LESSONS_PER_COMMIT: usize = 256;

impl Ingest {
    /// Whether an import or its undo, rather than a person, withdrew a lesson.
    pub fn was_retracted(&self, bank: &BankId, lesson: &LessonId) -> bool {
        relabel::was_retracted(self, bank, lesson)
    }

    /// This node's lessons in a bank, by the runs that their evidence cites.
    pub fn provenance(&self, bank: BankId) -> Provenance<'_> {
        Provenance { ingest: self, bank }
    }

    /// The links between lessons and the runs or conversations behind them.
    pub fn sources(&self) -> LessonSources<'_> {
        LessonSources(self)
    }

    /// The lessons that wait for a person, because redaction would ruin them.
    pub fn waiting(&self) -> WaitingLessons {
        WaitingLessons::new(&self.home)
    }

    /// The lessons that were drafted, and are neither stored nor waiting.
    pub fn left_out(&self) -> LeftOut<'_> {
        LeftOut(self)
    }

    /// The policy of a run whose lessons go to `bank`.
    pub fn policy(&self, bank: &BankId, run: &Run) -> RunPolicy {
        RunPolicy::of(run, self.library.bank_use(bank))
    }

    /// The values of `runs` that their policies keep out of the lessons of `bank`.
    pub fn supplied<'r>(&self, bank: &BankId, runs: impl IntoIterator<Item = &'r Run>) -> Supplied {
        let mut supplied = Supplied::default();
        for run in runs {
            supplied.read(self.policy(bank, run).caller, &run.task, &run.steps);
            if let Some(info) = recorded_name(run).and_then(|name| self.store.run_info(name).ok())
                && self.may_lack_prompt(bank, info.began_ms)
            {
                supplied.assume_prompted(&run.steps);
            }
        }
        supplied
    }

    /// Starts a pipeline for runs that are already stored.
    pub fn pipeline(&self, bank: BankId) -> Pipeline<'_> {
        Pipeline::new(self, bank)
    }

    /// Starts an import.
    pub fn bulk<'a>(&'a self, bank: BankId, backend: Backend, dry_run: bool, log: &'a ImportLog<'a>) -> Bulk<'a> {
        Bulk::new(self, bank, backend, dry_run, log)
    }

    /// Commits a lesson as given, apart from redaction. If an agent wrote it, the values in it are withheld too.
    pub fn teach(&self, bank: &BankId, draft: LessonDraft, evidence: Evidence) -> Result<api::TeachResponse> {
        if is_automatic(&evidence) {
            return self.teach_from(bank, Draft { fields: draft, evidence }, Supplied::default());
        }
        let draft = self.for_readers(bank, draft, &evidence);
        let mut redactions = Redactions::default();
        self.commit_taught(bank, redactions.lesson(draft)?, redactions.evidence(evidence), redactions)
    }

    /// Commits a lesson that an agent or a model wrote about some work, without the values `supplied` there.
    pub fn teach_from(&self, bank: &BankId, draft: Draft, supplied: Supplied) -> Result<api::TeachResponse> {
        let mut redactions = Redactions::default();
        let (lesson, evidence) = self.withhold(bank, draft, supplied, &mut redactions)?;
        self.commit_taught(bank, lesson, evidence, redactions)
    }

    /// A model's lesson as [`Self::teach`] would store it.
    pub fn preview(&self, bank: &BankId, draft: Draft) -> Result<Lesson> {
        Ok(self.withhold(bank, draft, Supplied::default(), &mut Redactions::default())?.0)
    }

    fn withhold(
        &self,
        bank: &BankId,
        draft: Draft,
        supplied: Supplied,
        redactions: &mut Redactions,
    ) -> Result<(Lesson, Evidence)> {
        let (draft, supplied) = self.for_redaction(bank, draft, supplied);
        damage::redact_whole(draft, &supplied, redactions)
    }

    /// A draft for the readers of `bank`, and all values that it must not repeat there.
    fn for_redaction(&self, bank: &BankId, draft: Draft, mut supplied: Supplied) -> (Draft, Supplied) {
        self.values.recent().add_to(&mut supplied);
        let draft = Draft { fields: self.for_readers(bank, draft.fields, &draft.evidence), ..draft };
        let supplied = self.unknown_to_readers(bank, &draft.fields, supplied);
        (draft, supplied)
    }

    /// A lesson as the readers of `bank` may see it.
    fn for_readers(&self, bank: &BankId, draft: LessonDraft, evidence: &Evidence) -> LessonDraft {
        match self.public_writer(bank) {
            Some(writer) => writer.publishes(draft, evidence),
            None => draft,
        }
    }

    /// `supplied`, without what the readers of a lesson in `bank` have. Those of a public bank have nothing.
    fn unknown_to_readers(&self, bank: &BankId, lesson: &LessonDraft, mut supplied: Supplied) -> Supplied {
        supplied.set_strictness(self.library.strictness(bank));
        if self.library.is_fleet_bank(bank) {
            supplied.set_fleet();
        }
        if lesson.tags.iter().any(|tag| tag == folklore_formats::REASONING_TRACE) {
            let texts = [&lesson.title, &lesson.applies_when, &lesson.not_when, &lesson.content];
            supplied.keep_constants(&texts.map(String::as_str).join("\n"));
        }
        if self.is_public(bank) { supplied } else { self.origins.unknown_to_readers(bank, lesson, supplied) }
    }

    /// Remembers the system prompt and the tools of a conversation whose lessons go to `bank`.
    pub fn note_operator(&self, bank: BankId, text: &OperatorText) {
        self.origins.note_operator(bank, text, self.library.has_examples(&bank), self.now_ms());
    }

    /// Masks the credentials of the system prompts of a bank that keeps examples.
    pub fn mask_operator_secrets(&self, bank: &BankId, text: &mut String) {
        if let Some(operator) = self.origins.operator(bank) {
            operator.mask_secrets(text);
        }
    }

    /// Notes that a conversation whose lessons go to `bank` has arrived without its system prompt.
    pub fn note_lost_prompt(&self, bank: BankId) {
        self.origins.note_lost_prompt(bank, self.now_ms());
    }

    /// Whether redaction may lack the system prompt of a run that began at `began_ms`. For a public bank it has none.
    pub fn may_lack_prompt(&self, bank: &BankId, began_ms: u64) -> bool {
        self.origins.may_lack_prompt(bank, began_ms) || self.is_public(bank)
    }

    /// `None` for a private bank.
    pub fn public_writer(&self, bank: &BankId) -> Option<public::Writer> {
        if !self.is_public(bank) {
            return None;
        }
        Some(if self.library.curates(bank) { public::Writer::Curator } else { public::Writer::Contributor })
    }

    pub fn is_public(&self, bank: &BankId) -> bool {
        self.store.banks().iter().any(|info| info.id == *bank && info.is_public())
    }

    fn commit_taught(
        &self,
        bank: &BankId,
        lesson: Lesson,
        evidence: Evidence,
        redactions: Redactions,
    ) -> Result<api::TeachResponse> {
        let catalogue = self.catalogue();
        let bank = &Shards::of(&self.store, bank).destination(catalogue, &lesson);
        let id = lesson.id();
        let existed = catalogue.teaches(bank, &id) && catalogue.holds(&id);
        let mut pipeline = self.pipeline(*bank);
        let kept = pipeline.add_taught(lesson, evidence);
        let report = pipeline.finish()?;
        Ok(api::TeachResponse {
            id: id.to_string(),
            new: kept == id && !existed,
            merged_into: (kept != id).then(|| kept.to_string()),
            state: catalogue.standing(&kept, Some(bank)).map(|(_, state, _)| state),
            replaced: report.replaced,
            redacted: redactions.report(),
        })
    }

    /// Teaches a stored lesson again, with new evidence. That also lifts this node's withdrawal of it.
    pub fn report_again(&self, bank: &BankId, lesson: &Lesson, evidence: Evidence) -> Result<()> {
        // Teaching a lesson takes back this node's claim that it is replaced.
        if self.library().is_fallback(bank, &lesson.id()) {
            return Ok(());
        }
        self.teach_stored(bank, vec![(lesson.clone(), evidence)])
    }

    /// Teaches lessons exactly as they are, because they were redacted before.
    pub fn teach_stored(&self, bank: &BankId, lessons: Vec<(Lesson, Evidence)>) -> Result<()> {
        let taught =
            |(lesson, evidence): (Lesson, Evidence)| (Claim::Taught { lesson_id: lesson.id(), evidence }, Some(lesson));
        self.claim_at(bank, lessons.into_iter().map(taught), None)
    }

    /// Commits claims and their lessons atomically. The lessons must have been redacted before.
    pub fn claim_together(&self, bank: &BankId, claims: Vec<(Claim, Option<Lesson>)>) -> Result<()> {
        self.commit(bank, Batch { claims, ..Batch::default() }, &Settings::new(), None).map(drop)
    }

    /// Commits any number of claims in batches. `stamp_ms` is the timestamp of the import that they belong to.
    pub fn claim_at(
        &self,
        bank: &BankId,
        mut claims: impl Iterator<Item = (Claim, Option<Lesson>)>,
        stamp_ms: Option<u64>,
    ) -> Result<()> {
        loop {
            let claims: Vec<_> = claims.by_ref().take(LESSONS_PER_COMMIT).collect();
            if claims.is_empty() {
                return Ok(());
            }
            self.commit_at(bank, Batch { claims, ..Batch::default() }, &Settings::new(), None, stamp_ms, &[])?;
        }
    }

    /// Learns the recoveries and corrections of a live session without storing its run. Idempotent per `session`.
    /// Returns the new lessons, then the known ones that it repeated.
    pub fn learn(&self, bank: &BankId, session: &str, mut run: Run) -> Result<Vec<LessonId>> {
        restore_proposed(&mut run.steps);
        run.tidy();
        Redactions::default().sanitize_run(&mut run, MAX_STEP_TEXT_BYTES);
        let mut pipeline = self.pipeline(*bank);
        pipeline.extract_label_free(&run, Some(session));
        let Report { lessons, strengthened, .. } = pipeline.finish()?;
        // A first claim on a peer's lesson appears in both lists.
        let new: Vec<_> = lessons.iter().map(Lesson::id).filter(|id| !strengthened.contains(id)).collect();
        Ok([new, strengthened].concat())
    }

    /// Erases a run's checkpoint, and commits the sanitized run with its lessons. Neither a changed policy nor a full job
    /// queue prevents the run from ending.
    pub fn close_checkpoint(&self, bank: &BankId, run: &Run, ending: &Ending, plan: &JobPlan) -> Result<Report> {
        let mut pipeline = self.pipeline(*bank);
        let row = archive::row(bank, ending.digest, run);
        if let Err(error) = self.check_may_write(bank) {
            pipeline.add_row(row);
            pipeline.report.explain(&run.source, error);
        } else {
            let backend = Backend::for_ended_runs(&self.induction);
            pipeline.add_runs(vec![row], slice::from_ref(run), slice::from_ref(plan), &backend);
        }
        pipeline.reserve_run_jobs(&run.source);
        pipeline.commit(Settings::new(), Some(ending))?;
        Ok(pipeline.report)
    }

    /// Stores a run under `digest` with its present label, and with the induction that `plan` calls for. Retracts
    /// what rested on an earlier label.
    pub fn relabel(&self, bank: &BankId, digest: RunDigest, run: &Run, plan: &JobPlan) -> Result<Report> {
        let old = self.store.run_outcome(&digest).unwrap_or(Outcome::Unknown);
        let row = RunRow { over: old, ..archive::row(bank, digest, run) };
        if old != Outcome::Unknown && old != row.outcome {
            let change = relabel::Relabel { run: run.digest(), task: row.task_key.clone(), old, new: row.outcome };
            self.claim(bank, relabel::Retractions::new(self, *bank, false).retract(&change)?)?;
        }
        let mut pipeline = self.pipeline(*bank);
        pipeline.add_row(row);
        plan.works(*bank, digest).for_each(|work| pipeline.add_job(work, &[]));
        pipeline.reserve_run_jobs(&run.source);
        if plan.extracts {
            pipeline.extract_labelled(run);
        }
        pipeline.finish()
    }

    /// Contrasts a task's stored runs after one of them ended, or queues that for the model. Idempotent.
    pub fn contrast_task(&self, bank: &BankId, task_key: &str) -> Result<Report> {
        let mut pipeline = self.pipeline(*bank);
        let task = archive::task_in_bank(bank, task_key);
        if let Backend::Model(plan) = Backend::for_ended_runs(&self.induction) {
            if let Some(work) = pipeline.contrast_job(&task, &plan).filter(|work| !pipeline.was_done(work)) {
                pipeline.add_job(work, &[]);
            }
        } else {
            pipeline.contrast_task(&task)?;
        }
        if pipeline.staged_items() == 0 {
            return Ok(pipeline.report);
        }
        pipeline.reserve_run_jobs(task_key);
        pipeline.finish()
    }

    /// Commits a model's output and says what becomes of its job.
    pub fn complete_job(&self, id: &JobId, output: JobOutput) -> Result<Completion> {
        jobs::complete(self, id, output)
    }
}

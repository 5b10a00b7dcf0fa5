//! The *writer*: a model that reads runs and writes lessons. Every job takes the same steps, and its [mode](modes)
//! supplies what differs.
//!
//! | step | where | what happens |
//! | --- | --- | --- |
//! | queue | [`Intake`] | a [`CapturedRun`] is kept as *evidence*, and gets a job now, later or never |
//! | choose | [`job`], [`Evidence`], [`KnownLessons`] | the job's *window* is filled with other runs, and with lessons |
//! | render | [`reflection`], [`render`](super::render) | they are fitted into a prompt |
//! | ask, check | [`asking`] | the model answers, and gets an objection if it must |
//! | redact, commit | [`commit`] | its lessons are stored, and linked to their runs |
//!
//! All calls block, except those to the model.

/// The text of a file in the `prompts` folder beside the calling source file.
macro_rules! prompt {
    ($name:literal) => {
        include_str!(concat!("prompts/", $name, ".txt"))
    };
}

mod asking;
mod case;
mod commit;
mod evidence;
mod followed;
mod grade;
mod held_out;
mod imported_cases;
mod input;
mod intake;
mod interest;
mod job;
mod job_context;
mod job_subject;
mod kept_corrections;
mod kept_run;
mod known;
mod ledger;
mod loader;
mod lost_rules;
mod merges;
mod modes;
mod queue;
mod reading_plan;
mod reflection;
mod removals;
mod rewrites;
mod run_selection;
mod sample;
mod source;
mod support;
mod terms;
mod withdrawal;

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use folklore_protocol::{BankId, RunDigest};
use parking_lot::{Mutex, RwLock, RwLockReadGuard, RwLockWriteGuard};

pub(crate) use self::{
    case::{CapturedRun, imported_conversation, is_masked, transcript_of},
    evidence::{CASES_DIR, MAX_IMPORTED_CASES, RunTools},
    input::JobInput,
    intake::{Added, CaseImport, ImportedCase, Reading},
    interest::is_trivial,
    kept_corrections::DIR as CORRECTIONS_DIR,
    kept_run::DIR as ATTEMPTS_DIR,
    loader::Loader,
    merges::Merges,
    modes::conversation::estimated_tokens,
    queue::DIR as INPUTS_DIR,
    reading_plan::MAX_SAMPLE_CALLS,
    reflection::prompt_view,
    source::Source,
};
use self::{
    evidence::{Evidence, EvidenceEntry, OfferedTools, SystemPrompts},
    intake::Intake,
    kept_corrections::KeptCorrections,
    known::KnownLessons,
    queue::Queue,
    sample::Sample,
};
use super::{
    episodes::Episodes,
    ingest::{Backend, Ingest, Reflected, SourceId},
    job_plan::Models,
    teaching::Teacher,
};
use crate::{
    api::ApiResult,
    learning::worker::{Induction, Plan},
    precedents::{CaseId, Origin},
    privacy::sanitize::OperatorText,
    stats::ended_runs::EndedKind,
};

/// Holds the parts of reflection together, and erases from all of them. Cheap to clone.
#[derive(Clone)]
pub(crate) struct LessonWriter {
    pub intake: Arc<Intake>,
    pub queue: Arc<Queue>,
    known: Arc<KnownLessons>,
    ingest: Ingest,
    /// Only for the jobs about episodes that earlier releases have queued.
    episodes: Episodes,
    models: Arc<Models>,
    /// Jobs share it while they load and commit, and an erasure has it alone.
    erasing: Arc<RwLock<()>>,
}

impl LessonWriter {
    pub fn open(home: &Path, ingest: Ingest, induction: Arc<Induction>, teacher: Teacher, episodes: Episodes) -> Self {
        let models = Arc::new(configured_models(&induction));
        let window = induction.window_setting().unwrap_or(1);
        let queue = Arc::new(Queue::new(home, ingest.clone(), induction));
        let evidence = Evidence::open(home, ingest.clone(), queue.clone(), window);
        let intake = Arc::new(Intake {
            ingest: ingest.clone(),
            queue: queue.clone(),
            evidence: Mutex::new(evidence),
            system_prompts: SystemPrompts::default(),
            offered_tools: OfferedTools::default(),
            sample: Sample::open(home),
            corrections: KeptCorrections::new(home),
            author: models.author().cloned(),
        });
        let lineage = teacher.approvals().leftovers().lineage.clone();
        let known = Arc::new(KnownLessons { ingest: ingest.clone(), teacher, lineage });
        Self { intake, queue, known, ingest, episodes, models, erasing: Arc::default() }
    }

    /// The configured models for the runs that end on this node.
    pub fn models(&self) -> Models {
        Models::clone(&self.models)
    }

    /// The model for the conversations and runs of this node. `None` unless the user has turned reflection on.
    pub fn plan(&self) -> Option<&Plan> {
        self.models.reflection.as_ref()
    }

    /// The model that reads the corrections of this node's runs.
    pub fn correction_plan(&self) -> Option<Plan> {
        self.models.author().cloned()
    }

    /// Whether `induction.window` lets the writer read different tasks together.
    pub fn has_wide_window(&self) -> bool {
        self.queue.induction.has_wide_window()
    }

    /// How long an unanswered episode is left to its agent. `None` if reflection is off.
    pub fn episode_wait(&self) -> Option<Duration> {
        self.queue.induction.reflection_wait()
    }

    /// Remembers the system prompt and the tools of the run or conversation with this name, until it ends.
    pub fn note_operator(&self, run: &str, operator: &OperatorText) {
        if self.has_wide_window() && self.models.author().is_some() {
            self.intake.system_prompts.note(run, operator.prompt());
            if self.queue.induction.has_playbooks() {
                self.intake.offered_tools.note(run, operator);
            }
        }
    }

    /// Keeps jobs from loading runs and storing lessons, so that an erasure finds all that came from its runs.
    pub fn pause(&self) -> RwLockWriteGuard<'_, ()> {
        self.erasing.write()
    }

    /// Held during a commit, so that an undo or an erasure finds either the job or its lessons.
    fn committing(&self) -> (RwLockReadGuard<'_, ()>, RwLockReadGuard<'_, ()>) {
        (self.ingest.imports.running.read(), self.erasing.read())
    }

    /// Drops the jobs of an import, and lets a later import reflect on its runs again. Returns the number of jobs.
    pub fn forget_import(&self, bank: BankId, stamp_ms: u64) -> ApiResult<u64> {
        let is_of_import =
            |id: &str| self.queue.read(id).is_ok_and(|input| input.source.import_stamp_ms == Some(stamp_ms));
        let dropped = self.queue.drop_inputs(is_of_import)?;
        self.erase_evidence(|run| run.import_stamp_ms == Some(stamp_ms))?;
        let precedents = &self.ingest.library().precedents;
        precedents.erase(&precedents.select(|case| case.origin == Origin::Import { stamp_ms }))?;
        self.intake.evidence.lock().imported.remove_damaged(|of_file| of_file == stamp_ms)?;
        let updating = self.queue.updating.lock();
        self.intake.corrections.forget_import(stamp_ms)?;
        drop(updating);
        self.ingest.waiting().erase_all(|lesson| lesson.import_stamp_ms == Some(stamp_ms))?;
        let changes =
            self.queue.import_history().reflected(stamp_ms)?.into_iter().rev().filter_map(|entry| match entry {
                Reflected::Ledger { key, before } => Some((key, before)),
                Reflected::Lesson { .. } => None,
            });
        self.queue.update(bank, changes).map(|()| dropped)
    }

    /// Deletes a conversation's corrections, its evidence, its waiting lessons and inputs, and their jobs.
    pub fn erase_conversation(&self, conversation: &str) -> ApiResult<()> {
        self.intake.corrections.erase(conversation)?;
        self.erase_sources(&[SourceId::conversation(conversation)])?;
        self.queue.erase(conversation)
    }

    /// Takes finished runs out of the evidence, and the conversations that they were stored from.
    pub fn erase_finished(&self, runs: &[RunDigest]) -> ApiResult<()> {
        let mut ids = Vec::from_iter(runs.iter().copied().map(SourceId::Run));
        let runs = BTreeSet::from_iter(runs);
        for ended in self.ingest.usage().ended.newest_first() {
            if ended.kind == EndedKind::Conversation && ended.digest.is_some_and(|digest| runs.contains(&digest)) {
                ids.push(SourceId::conversation(&ended.id));
                self.intake.corrections.erase(&ended.id)?;
                self.queue.erase(&ended.id)?;
            }
        }
        self.erase_sources(&ids)
    }

    /// Drops the jobs and the evidence that are in the files at `paths`.
    pub fn erase_files(&self, paths: &[PathBuf]) -> ApiResult<()> {
        self.erase_evidence(|run| paths.iter().any(|path| **path == *run.path))?;
        self.queue.drop_inputs(|id| paths.contains(&self.queue.path(id))).map(drop)
    }

    fn erase_evidence(&self, is_unwanted: impl Fn(&EvidenceEntry) -> bool) -> ApiResult<()> {
        let ids = Vec::from_iter(self.intake.evidence.lock().entries().filter(|it| is_unwanted(it)).map(|it| it.id));
        self.erase_sources(&ids)
    }

    /// Erases runs and imported rows from the evidence, and their cases for precedents.
    pub fn erase_sources(&self, ids: &[SourceId]) -> ApiResult<()> {
        self.erase_precedents(ids)?;
        self.intake.evidence.lock().erase(ids)?;
        self.ingest.waiting().erase(ids)?;
        self.queue.erase_from_comparisons(ids)
    }

    fn erase_precedents(&self, ids: &[SourceId]) -> ApiResult<()> {
        Ok(self.ingest.library().precedents.erase(&Vec::from_iter(ids.iter().copied().map(CaseId::from)))?)
    }

    /// Deletes the evidence of a conversation that expires. If it is held, the writer gets it first.
    pub fn expire_conversation(&self, conversation: &str) -> ApiResult<()> {
        let id = SourceId::conversation(conversation);
        let mut evidence = self.intake.evidence.lock();
        let released = self.intake.release(&mut evidence, |it| it.id == id && it.state.held_until().is_some());
        evidence.expire(|it| it.id == id).and(released)
    }

    /// Queues the corrections that have waited for room, and deletes what has expired or belongs to no job.
    pub fn sweep(&self) -> ApiResult<()> {
        let queued = self.models.author().map_or(Ok(()), |plan| self.queue.queue_overflow(plan));
        let corrections = self.intake.corrections.sweep().map_err(Into::into);
        let evidence = self.intake.evidence.lock().sweep();
        self.queue.delete_unused_inputs().and(queued).and(corrections).and(evidence)
    }

    /// Writes the counts of the sample.
    pub fn save_sample(&self) -> ApiResult<()> {
        Ok(self.intake.sample.save()?)
    }
}

fn configured_models(settings: &Induction) -> Models {
    let reflection = settings.reflection_wait().and_then(|_| Plan::of(&settings.configured).ok());
    let mut induction = Backend::for_ended_runs(settings).plan().cloned();
    if reflection.is_some()
        && let Some(model) = &mut induction
    {
        // A reflection needs no verdict, which would be a further call.
        model.judge = settings.configured.judge == Some(true);
    }
    Models { induction, reflection, is_requested: false }
}

fn short_hash(text: &str) -> String {
    blake3::hash(text.as_bytes()).to_hex()[..16].to_owned()
}

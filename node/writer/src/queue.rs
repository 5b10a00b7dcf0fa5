//! The queued reflections. A job names an input, which is a private file until the job is done or dropped. Inputs are
//! outside the bank, where no peer can reach, and [refer](references) to their runs' steps.

mod overflow;
mod references;

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    sync::Arc,
};

use folklore_api::{ApiResult, Ask};
use folklore_config::private_files as files;
use folklore_ingest::{Ingest, IngestError, RecentImports, Reflected, SourceId};
use folklore_model_jobs::{
    CORRECTION_SUFFIX, FEEDBACK_SUFFIX, Induction, InductionPlan, JobMaterial, SAMPLE_SUFFIX, Work,
};
use folklore_protocol::{BankId, LessonId, RunDigest};
use folklore_run_log::{CaseSource, Inquiry, StoredCase};
use folklore_store::storage::jobs::{Job, JobId, Jobs, QueueError, Queued, Settings};
use parking_lot::Mutex;

pub(crate) use self::references::Reference;
use super::{
    case::CapturedRun,
    case_store::CaseStore,
    input::JobInput,
    ledger::{self, Ledger},
};
use crate::lesson_writer::short_hash;

/// The directory in a home.
pub const DIR: &str = "episodes/digests";
/// Release 0.1.4 ended the id of an input like this if it had several attempts.
const COMPARISON_SUFFIX: &str = "-attempts";
/// Comes before [`CORRECTION_SUFFIX`] in the id of a relearning. Like a correction, it is urgent and is never shed.
const RELEARNING_MARK: &str = "-relearning";

pub struct Queue {
    home: PathBuf,
    ingest: Ingest,
    cases: CaseStore,
    pub(crate) induction: Arc<Induction>,
    /// Held while the ledger is changed, and from an input's creation until its job is queued.
    pub(crate) updating: Mutex<()>,
}

impl Queue {
    pub(crate) fn new(home: &Path, cases: CaseStore, induction: Arc<Induction>) -> Self {
        Self { home: home.to_owned(), ingest: cases.ingest.clone(), cases, induction, updating: Mutex::default() }
    }

    /// Durably queues a run, atomically with `ledger`. The caller holds `updating`. `kept` is given if the evidence has
    /// the run.
    ///
    /// Returns the ids of its inputs: none if there is no room, and several for a user's long conversation.
    pub(crate) fn submit(
        &self,
        plan: &InductionPlan,
        run: &CapturedRun,
        kept: Option<Reference>,
        ledger: Ledger<'_>,
    ) -> ApiResult<Vec<String>> {
        let JobInput { source, grade, transcript, .. } = &run.input;
        let is_whole = source.is_unattended || run.input.is_graders_case();
        let parts = if is_whole { vec![transcript.clone()] } else { transcript.parts(plan.prompt_bytes) };
        // The job for a new grade must not get the answer to the job that it replaces.
        let corrections = grade.correction.as_ref().map(|it| it.texts());
        let name =
            format!("{} {} {} {:?} {corrections:?}", run.identity, grade.outcome, grade.graded_ms, source.inquiry);
        let suffix = match (&grade.correction, &source.sampled_kinds) {
            _ if source.relearning().is_some() => format!("{RELEARNING_MARK}{CORRECTION_SUFFIX}"),
            (Some(_), _) => CORRECTION_SUFFIX.to_owned(),
            (None, _) if grade.has_feedback() => FEEDBACK_SUFFIX.to_owned(),
            (None, Some(_)) => SAMPLE_SUFFIX.to_owned(),
            (None, None) => String::new(),
        };
        let mut ids = Vec::new();
        let mut jobs = Vec::new();
        for part in parts {
            let input = run.input.for_part(part);
            let id = input_id(plan, &name, &input) + &suffix;
            match &kept {
                Some(reference) => files::replace_json(&self.path(&id), reference)?,
                None => self.write_input(&id, &input)?,
            }
            jobs.push(job_about(plan, source, id.clone()));
            ids.push(id);
        }
        let settings = self.undoable(source.import_stamp_ms, ledger)?;
        if source.import_stamp_ms.is_some() {
            self.queue_jobs(source.bank, jobs, settings)?;
        } else if self.queue_run_jobs(source.bank, jobs, settings.clone())? == 0 {
            ids.iter().try_for_each(|id| files::remove(&self.path(id)).map(drop))?;
            let overflows = grade.has_feedback() && self.put_overflow(run, &ids[0])?;
            return if overflows { self.write(source.bank, &settings).map(|()| ids) } else { Ok(Vec::new()) };
        }
        if grade.has_feedback() {
            self.remove_overflow(run)?;
        }
        Ok(ids)
    }

    /// The settings of a changed ledger. For an import, their earlier values are saved, so that an undo can restore them.
    pub(crate) fn undoable(&self, import_stamp_ms: Option<u64>, ledger: Ledger<'_>) -> ApiResult<Settings> {
        if let Some(stamp_ms) = import_stamp_ms {
            let changes = Vec::from_iter(ledger.before.iter().map(|&(key, before)| Reflected::Ledger { key, before }));
            self.import_history().note_all(stamp_ms, &changes)?;
        }
        Ok(ledger.into_settings())
    }

    /// Writes an input's file, and returns the job that reads it.
    pub(crate) fn save_input(&self, plan: &InductionPlan, id: String, input: &JobInput) -> ApiResult<Vec<u8>> {
        self.write_input(&id, input)?;
        Ok(job_about(plan, &input.source, id))
    }

    /// Adds jobs to the queue, atomically with `settings`.
    pub fn queue_jobs(&self, bank: BankId, jobs: Vec<Vec<u8>>, settings: Settings) -> ApiResult<()> {
        let queue = if jobs.iter().all(|job| Work::is_correction(job)) { Jobs::queue_urgent } else { Jobs::queue };
        let queued = queue(&self.induction.jobs, jobs, self.ingest.now_ms()).map_err(IngestError::from)?;
        self.commit_queued(bank, queued, settings)
    }

    /// Like [`Self::queue_jobs`], for a run that has just ended: old routine jobs make room. Returns the number of
    /// jobs, which is 0 if the queue is full of feedback. Nothing is written then.
    pub(crate) fn queue_run_jobs(&self, bank: BankId, jobs: Vec<Vec<u8>>, settings: Settings) -> ApiResult<u64> {
        let count = jobs.len() as u64;
        match self.induction.queue_making_room(jobs, self.ingest.now_ms()) {
            Ok(queued) => self.commit_queued(bank, queued, settings).map(|()| count),
            Err(QueueError::Full) => Ok(0),
            Err(error) => Err(IngestError::from(error).into()),
        }
    }

    fn commit_queued(&self, bank: BankId, queued: Queued, mut settings: Settings) -> ApiResult<()> {
        settings.extend(queued.settings());
        self.write(bank, &settings)?;
        queued.keep();
        self.induction.wake();
        Ok(())
    }

    /// Whether [`Self::note_hastened`] was called for an episode.
    pub fn was_hastened(&self, episode: &str) -> bool {
        Ledger::new(self.ingest.store()).get(&ledger::hastened(episode)) != 0
    }

    /// Notes that an episode's conversation was queued before its end.
    pub fn note_hastened(&self, bank: BankId, episode: &str) -> ApiResult<()> {
        self.update(bank, [(ledger::hastened(episode), 1)])
    }

    /// The queued and failed jobs that read a conversation.
    pub fn jobs_of(&self, conversation: &str) -> Vec<JobId> {
        let name = short_hash(conversation);
        self.input_jobs().into_iter().filter(|(_, id)| conversation_in(id) == name).map(|(job, _)| job).collect()
    }

    /// Whether a job reads a run or a conversation of this node, and not of an import.
    pub fn is_about_own_run(&self, job: &Job) -> bool {
        match Work::subject(&job.work) {
            Some(JobMaterial::Input(id)) => self.outline(&id).is_ok_and(|input| input.source.import_stamp_ms.is_none()),
            Some(JobMaterial::Episode(_)) => true,
            Some(JobMaterial::Replies(_)) | None => false,
        }
    }

    /// The ids of the queued inputs of the same run.
    pub(crate) fn waiting_inputs(&self, input: &JobInput) -> Vec<String> {
        let name = short_hash(&input.source.conversation);
        // A session's subagents have its name, and other tasks.
        let is_same =
            |other: JobInput| other.source.bank == input.source.bank && other.transcript.task == input.transcript.task;
        let ids = self.input_jobs().into_iter().map(|(_, id)| id);
        ids.filter(|id| conversation_in(id) == name && self.read(id).is_ok_and(is_same)).collect()
    }

    /// Whether a job other than `except` is waiting or running whose source `is_wanted`.
    pub(crate) fn has_open_job(&self, except: &JobId, is_wanted: impl Fn(&CaseSource) -> bool) -> bool {
        self.open_sources(Some(except)).any(|source| is_wanted(&source))
    }

    /// The lessons of the merges that are waiting or running.
    pub(crate) fn lessons_being_merged(&self) -> BTreeSet<LessonId> {
        let mut lessons = BTreeSet::new();
        for source in self.open_sources(None) {
            if let Some(Inquiry::Merge { lessons: merged }) = &source.inquiry {
                lessons.extend(merged);
            }
        }
        lessons
    }

    /// The sources of the jobs that are waiting or running. Each is read from disk when the iterator reaches it.
    fn open_sources(&self, except: Option<&JobId>) -> impl Iterator<Item = CaseSource> {
        let jobs = self.induction.jobs.list().into_iter().map(|(job, _)| job);
        let open = jobs.filter(move |job| !job.has_failed() && Some(&job.id()) != except);
        open.filter_map(|job| match Work::subject(&job.work) {
            Some(JobMaterial::Input(id)) => self.outline(&id).ok().map(|case| case.source),
            _ => None,
        })
    }

    pub(crate) fn has_job(&self, id: &JobId) -> bool {
        self.induction.jobs.list().iter().any(|(job, _)| job.id() == *id)
    }

    /// The inputs of the queued and failed relearnings.
    pub(crate) fn relearning_inputs(&self) -> Vec<JobInput> {
        let ids = self.input_jobs().into_iter().map(|(_, id)| id);
        ids.filter(|id| id.contains(RELEARNING_MARK)).filter_map(|id| self.read(&id).ok()).collect()
    }

    /// Drops the jobs of the other runs that a call has read or passed over.
    pub(crate) fn drop_shared(&self, input: &JobInput) -> ApiResult<()> {
        let grades = input.new_grades();
        let new = input.job.others.iter().filter(|run| grades.contains(&run.grade.graded_ms));
        let mut names = BTreeSet::from_iter(new.map(|run| short_hash(&run.conversation)));
        names.extend(input.job.passed_over.iter().map(|run| run.conversation_hash.clone()));
        if names.is_empty() {
            return Ok(());
        }
        let is_read = |case: StoredCase| grades.contains(&case.grade.graded_ms);
        self.drop_inputs(|id| names.contains(conversation_in(id)) && self.outline(id).is_ok_and(is_read)).map(drop)
    }

    /// Drops the jobs of a conversation, and its feedback that waits for room.
    pub(crate) fn erase(&self, conversation: &str) -> ApiResult<()> {
        self.erase_overflow(conversation)?;
        let name = short_hash(conversation);
        self.drop_inputs(|id| conversation_in(id) == name).map(drop)
    }

    /// Drops every job that would read one of these finished runs.
    pub(crate) fn drop_jobs_about(&self, runs: &BTreeSet<&RunDigest>) -> ApiResult<()> {
        let is_about_run = |case: StoredCase| case.source.run.is_some_and(|run| runs.contains(&run));
        self.drop_inputs(|id| self.outline(id).is_ok_and(is_about_run))?;
        self.drop_inductions(|work| work.runs.iter().any(|run| runs.contains(run)))
    }

    /// The answer to a running one is discarded.
    pub(crate) fn drop_inductions(&self, is_unwanted: impl Fn(&Work) -> bool) -> ApiResult<()> {
        for (job, _) in self.induction.jobs.list() {
            if Work::from_bytes(&job.work).is_ok_and(|work| is_unwanted(&work)) {
                self.induction.jobs.drop_job(&job.id())?;
            }
        }
        Ok(())
    }

    /// Drops the comparisons that release 0.1.4 queued, if their inputs hold copies of these runs.
    pub(crate) fn erase_from_comparisons(&self, runs: &[SourceId]) -> ApiResult<()> {
        let has_run = |input: JobInput| input.ids().iter().any(|id| runs.contains(id));
        self.drop_inputs(|id| id.ends_with(COMPARISON_SUFFIX) && self.read(id).is_ok_and(has_run)).map(drop)
    }

    /// A drop or a crash leaves such inputs behind.
    pub(crate) fn delete_unused_inputs(&self) -> ApiResult<()> {
        let _updating = self.updating.lock();
        let stored = files::list(&self.home.join(DIR))?;
        if stored.is_empty() {
            return Ok(());
        }
        // A job that is requeued under another id is listed before its predecessor goes.
        let named: BTreeSet<String> = self.input_jobs().into_iter().map(|(_, id)| id).collect();
        for id in stored.iter().filter_map(|name| name.strip_suffix(".json")).filter(|id| !named.contains(*id)) {
            files::remove(&self.path(id))?;
        }
        Ok(())
    }

    pub(crate) fn drop_inputs(&self, is_unwanted: impl Fn(&str) -> bool) -> ApiResult<u64> {
        let mut dropped = 0;
        for (job, id) in self.input_jobs().into_iter().filter(|(_, id)| is_unwanted(id)) {
            dropped += u64::from(self.induction.jobs.drop_job(&job)?);
            files::remove(&self.path(&id))?;
        }
        Ok(dropped)
    }

    fn input_jobs(&self) -> Vec<(JobId, String)> {
        let jobs = self.induction.jobs.list().into_iter();
        jobs.filter_map(|(job, _)| match Work::subject(&job.work)? {
            JobMaterial::Input(id) => Some((job.id(), id)),
            JobMaterial::Episode(_) | JobMaterial::Replies(_) => None,
        })
        .collect()
    }

    pub(crate) fn update(&self, bank: BankId, changes: impl IntoIterator<Item = (ledger::Key, u64)>) -> ApiResult<()> {
        let _updating = self.updating.lock();
        let mut ledger = Ledger::new(self.ingest.store());
        for (key, value) in changes {
            ledger.set(&key, value);
        }
        let settings = ledger.into_settings();
        if settings.is_empty() { Ok(()) } else { self.write(bank, &settings) }
    }

    pub(crate) fn write(&self, bank: BankId, settings: &Settings) -> ApiResult<()> {
        Ok(self.ingest.write_settings(&bank, settings)?)
    }

    pub(crate) fn import_history(&self) -> RecentImports<'_> {
        RecentImports::new(&self.ingest, &self.home)
    }

    pub(crate) fn path(&self, id: &str) -> PathBuf {
        self.home.join(DIR).join(format!("{id}.json"))
    }
}

fn job_about(plan: &InductionPlan, source: &CaseSource, input_id: String) -> Vec<u8> {
    let is_outside_production = source.environment().is_some();
    Work { is_outside_production, ..plan.work(source.bank, Ask::Lessons, Vec::new()) }
        .to_bytes_about(&JobMaterial::Input(input_id))
}

/// The project, the conversation and the part. The worker runs one job of a project at a time.
pub(crate) fn input_id(plan: &InductionPlan, identity: &str, input: &JobInput) -> String {
    let CaseSource { bank, projects, conversation, .. } = &input.source;
    let project = format!("{bank} {}", projects.first().map_or("", String::as_str));
    let part = format!("{identity} {} {}", input.transcript.earlier_steps, plan.target.describe());
    [&project, conversation, &part].map(|text| short_hash(text)).join("-")
}

fn conversation_in(input_id: &str) -> &str {
    input_id.split('-').nth(1).unwrap_or_default()
}

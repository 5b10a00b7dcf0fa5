//! The job service: lists, retries and drops model jobs.

mod conversations;
mod revisions;

use std::{collections::HashMap, sync::Arc};

use folklore_api::{self as api, ApiError, ApiResult, MIN_ID_PREFIX};
use folklore_banks::{Banks, BlockingPool, RemoteRuns};
use folklore_formats::brief;
use folklore_ingest::{ExtractorBackend, Ingest, Teacher};
use folklore_model_jobs::{Induction, InductionPlan, JobMaterial, Work};
use folklore_run_log::Episodes;
use folklore_store::{
    run::digest_hex,
    storage::jobs::{Job, JobId},
};
use folklore_writer::LessonWriter;

/// Describing a job reads its input, which may be a whole run.
const MAX_DESCRIBED_JOBS: usize = 100;

pub struct Jobs {
    pub(crate) ingest: Ingest,
    pub(crate) induction: Arc<Induction>,
    pub(crate) episodes: Episodes,
    pub(crate) teacher: Teacher,
    pub(crate) lesson_writer: LessonWriter,
    pub(crate) banks: Arc<Banks>,
    pub(crate) remote: Arc<RemoteRuns>,
    pub(crate) pool: BlockingPool,
}

impl Jobs {
    pub(crate) fn list(&self) -> api::JobsResponse {
        let progress = self.induction.progress();
        let held = self.induction.held_imports();
        let only = self.banks.view.bank;
        let mut jobs = self.induction.jobs.list();
        jobs.retain(|(job, _)| {
            only.is_none_or(|bank| {
                Work::from_bytes(&job.work).is_ok_and(|work| self.ingest.is_same_bank(&bank, &work.bank))
            })
        });
        let jobs: Vec<_> = jobs.iter().map(|(job, running)| to_job(&self.induction, job, *running, &held)).collect();
        if only.is_some() {
            // The queue's totals and last error cover all banks.
            let failed = jobs.iter().filter(|job| job.state == api::JobState::Failed).count() as u64;
            return api::JobsResponse { waiting: jobs.len() as u64 - failed, failed, jobs, ..Default::default() };
        }
        api::JobsResponse {
            jobs,
            waiting: progress.waiting as u64,
            failed: progress.failed as u64,
            error: progress.error,
            retry_in_s: progress.rests_s,
            ..Default::default()
        }
    }

    /// [`Self::list`] with the jobs' subjects and the model's load. The load covers all banks, so the caller of one
    /// bank does not get it.
    pub fn report(&self) -> api::JobsResponse {
        let load = if self.banks.view.bank.is_none() { self.model_load() } else { api::ModelLoad::default() };
        let mut report = api::JobsResponse { waiting_lessons: self.waiting_lessons(), load, ..self.list() };
        let queued = self.induction.jobs.list().into_iter();
        let queued: HashMap<String, Job> = queued.map(|(job, _)| (job.id().to_string(), job)).collect();
        for view in report.jobs.iter_mut().take(MAX_DESCRIBED_JOBS) {
            view.subject = queued.get(&view.id).and_then(|job| self.lesson_writer.subject_of(job));
        }
        report
    }

    fn waiting_lessons(&self) -> Option<u64> {
        if self.banks.view.bank.is_some() {
            return None;
        }
        let count = self.ingest.waiting().count();
        let count = count.inspect_err(|error| tracing::warn!(%error, "cannot count the waiting lessons")).ok()?;
        (count > 0).then_some(count as u64)
    }

    pub(crate) fn model_load(&self) -> api::ModelLoad {
        let induction = &self.induction;
        api::ModelLoad {
            dropped_jobs: induction.dropped_jobs(),
            overflow_corrections: self.lesson_writer.queue.overflow_count(),
            held_tasks: self.lesson_writer.intake.held_tasks(),
            held_replies: self.lesson_writer.intake.held_replies(),
            screening_paused: induction.screening_pause(),
            verdicts_paused: induction.verdict_pause(),
            small_context: induction.small_context(),
            writer_failure: induction.failure(),
        }
    }

    /// When the oldest job was queued that waits for a model, and not for a person.
    pub(crate) fn oldest_waiting(&self) -> Option<api::TimeMs> {
        let held = self.induction.held_imports();
        let jobs = self.induction.jobs.list();
        let waiting = jobs.iter().filter(|(job, _)| !job.has_failed() && !is_held(job, &held));
        waiting.map(|(job, _)| job.queued_ms).min().map(api::TimeMs)
    }

    pub(crate) fn induction_info(&self) -> Option<api::InductionInfo> {
        let induction = &self.induction;
        let progress = induction.progress();
        let service = InductionPlan::of(&induction.configured).ok().map(|plan| plan.target.describe());
        if service.is_none() && progress.waiting + progress.failed == 0 {
            return None;
        }
        Some(api::InductionInfo {
            ended: ExtractorBackend::for_ended_runs(induction) != ExtractorBackend::Extractive,
            service,
            waiting: progress.waiting as u64,
            failed: progress.failed as u64,
            error: progress.error,
            retry_in_s: progress.rests_s,
        })
    }

    /// Resolves a job id prefix, or `all` for every failed or held job.
    fn resolve(&self, text: &str) -> ApiResult<Vec<JobId>> {
        let jobs = self.induction.jobs.list();
        if text == "all" {
            let held = self.induction.held_imports();
            let stuck = jobs.iter().filter(|(job, _)| job.has_failed() || is_held(job, &held));
            return Ok(stuck.map(|(job, _)| job.id()).collect());
        }
        if text.len() < MIN_ID_PREFIX {
            return Err(ApiError::bad_request(format!(
                "'{}' is too short for a job id: give at least {MIN_ID_PREFIX} digits, or 'all' for failed jobs",
                brief(text)
            )));
        }
        let begins = |id: &JobId| id.to_string().starts_with(&text.to_ascii_lowercase());
        let found: Vec<JobId> = jobs.iter().map(|(job, _)| job.id()).filter(begins).collect();
        match found.len() {
            0 => Err(ApiError::not_found(format!("no job has an id that begins with {}", brief(text)))),
            1 => Ok(found),
            _ => Err(ApiError::bad_request(format!("several jobs begin with {}: give more digits", brief(text)))),
        }
    }

    pub fn retry(&self, request: &api::JobRequest) -> ApiResult<api::JobResponse> {
        if request.id == api::HELD_TASKS {
            return self.lesson_writer.intake.release_all().map(|()| api::JobResponse::default());
        }
        let mut ids = self.resolve(&request.id)?;
        let held = self.induction.held_imports();
        if request.id == "all" {
            self.induction.lift(&held)?;
        } else if let [id] = &mut ids[..] {
            self.release(id, &held)?;
        }
        for id in &ids {
            self.induction.jobs.retry(id)?;
        }
        self.induction.hurry();
        Ok(api::JobResponse { jobs: ids.iter().map(ToString::to_string).collect() })
    }

    /// Requeues one held job outside its import's budget. This changes the job's id.
    fn release(&self, id: &mut JobId, held: &[u64]) -> ApiResult<()> {
        let jobs = &self.induction.jobs;
        let found = jobs.list().into_iter().find(|(job, _)| job.id() == *id && is_held(job, held));
        let Some((job, _)) = found else { return Ok(()) };
        let Ok(work) = self.induction.work_of(&job) else { return Ok(()) };
        let free = Work { import: None, ..work };
        let bytes = Work::subject(&job.work).map_or_else(|| free.to_bytes(), |subject| free.to_bytes_about(&subject));
        self.lesson_writer.queue.queue_jobs(free.bank, vec![bytes.clone()], Vec::new())?;
        jobs.drop_job(id)?;
        *id = JobId::of(&bytes);
        Ok(())
    }

    pub fn remove(&self, request: &api::JobRequest) -> ApiResult<api::JobResponse> {
        let ids = self.resolve(&request.id)?;
        for id in &ids {
            if !self.induction.jobs.drop_job(id)? {
                return Err(ApiError::failed(format!("job {id} cannot be dropped while it is being committed")));
            }
        }
        self.lesson_writer.sweep()?;
        Ok(api::JobResponse { jobs: ids.iter().map(ToString::to_string).collect() })
    }
}

/// Whether a job is waiting because its import's budget is exhausted.
fn is_held(job: &Job, held: &[u64]) -> bool {
    let import = || Work::from_bytes(&job.work).ok()?.import;
    !job.has_failed() && !held.is_empty() && import().is_some_and(|id| held.contains(&id))
}

fn to_job(induction: &Induction, job: &Job, running: bool, held: &[u64]) -> api::JobView {
    let work = induction.work_of(job);
    let state = match (job.has_failed(), running) {
        (true, _) => api::JobState::Failed,
        (false, true) => api::JobState::Running,
        _ if is_held(job, held) => api::JobState::Held,
        (false, false) => api::JobState::Waiting,
    };
    let (ask, runs, service) = match &work {
        Ok(work) => {
            let ask = match Work::subject(&job.work) {
                Some(JobMaterial::Input(_)) => "reflection",
                Some(JobMaterial::Episode(_)) => "episode",
                Some(JobMaterial::Replies(_)) => "complaints",
                None => work.ask.as_str(),
            };
            (ask.to_owned(), work.runs.iter().map(digest_hex).collect(), work.target.describe())
        }
        Err(_) => ("unreadable".to_owned(), Vec::new(), String::new()),
    };
    api::JobView {
        id: job.id().to_string(),
        state,
        ask,
        runs,
        subject: None,
        service,
        queued: api::TimeMs(job.queued_ms),
        reason: job.has_failed().then(|| job.failure.clone()),
    }
}

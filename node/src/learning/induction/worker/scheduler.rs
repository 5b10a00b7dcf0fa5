//! The worker loop: picks jobs, backs off from failing services, and commits results.

use std::{
    collections::BTreeSet,
    sync::Arc,
    time::{Duration, Instant},
};

use folklore_protocol::Outcome;
use folklore_store::{
    jobs::{Job, JobId},
    run::{Run, RunStatus},
};
use parking_lot::Mutex;
use tokio::{sync::Notify, task::JoinSet};
use tokio_util::sync::CancellationToken;

use super::{
    Backoff, BackoffKey, Induction,
    calls::{ModelCalls, ModelError},
    host::{Completion, JobHost, JobOutput, ReflectionOutput},
    model::Model,
    slots::Slots,
};
use crate::{
    api::ErrorCode,
    config::induction::{DEFAULT_CALLS_AN_HOUR, MAX_CONCURRENCY},
    learning::induction::{Ask, Subject, Work, check::Checked, trace},
    service::{CallError, Cause, call::half_random, headless::ClientError},
};

/// Backoff range for a failing service, and for a job whose remote runs are unavailable.
const INITIAL_BACKOFF: Duration = Duration::from_secs(1);
const MAX_BACKOFF: Duration = Duration::from_secs(300);
const INITIAL_COMMIT_BACKOFF: Duration = Duration::from_secs(10);
/// After this many commits have failed on a writable store, the job itself is suspected and marked as failed.
const MAX_COMMIT_ATTEMPTS: u32 = 3;
/// How long a job waits for remote runs before it fails.
const MAX_REMOTE_WAIT: Duration = Duration::from_secs(7 * 24 * 3600);
/// How long an expired backoff still lengthens the next one. A call may fail only after long timeouts.
const BACKOFF_MEMORY: Duration = Duration::from_secs(3600);
const POLL_INTERVAL: Duration = Duration::from_secs(60);
/// The pause between two searches of the queue for new work, for each waiting job and at most.
const SEARCH_PAUSE_PER_JOB: Duration = Duration::from_millis(1);
const MAX_SEARCH_PAUSE: Duration = Duration::from_secs(1);
/// Malformed responses and timeouts tolerated per job. A single one may come from a captive portal.
const MAX_BAD_ANSWERS: u32 = 3;
/// Jobs that call a model or commit its answer. Those of one busy server leave room for commits and other services.
const MAX_RUNNING: usize = 2 * MAX_CONCURRENCY;
/// An import that is allowed this many calls of a self-hosted server is a *bulk import*, which keeps that server busy.
const MIN_BULK_CALLS: u64 = DEFAULT_CALLS_AN_HOUR as u64;

enum Output<H: JobHost> {
    Runs(Box<JobOutput>),
    Reflection(Box<ReflectionOutput<H::Answered>>),
}

/// The result of one attempt at a job.
enum JobResult<H: JobHost> {
    Output(Output<H>),
    Deferred(Deferred),
    /// Not retried automatically.
    Failed(String),
}

enum Deferred {
    /// A service or peer is unavailable, for this reason and at least this long.
    Backoff(BackoffKey, String, Duration),
    /// The hourly budget resets by itself; a user lifts an import's budget.
    Budget,
}

/// Processes the queue until `stop` is cancelled. Interrupted jobs stay queued.
pub(crate) async fn run(induction: Arc<Induction>, host: impl JobHost, stop: CancellationToken) {
    let scheduler = Arc::new(Scheduler { induction, host, slots: Mutex::default(), bulk_slot_freed: Notify::new() });
    let mut running = JoinSet::new();
    loop {
        while running.len() < MAX_RUNNING
            && let Some(job) = scheduler.next()
        {
            let scheduler = Arc::clone(&scheduler);
            running.spawn(async move { scheduler.process(&job).await });
        }
        tokio::select! {
            biased;
            () = stop.cancelled() => break,
            Some(_) = running.join_next(), if !running.is_empty() => {}
            () = scheduler.bulk_slot_freed.notified() => {}
            () = scheduler.woken() => {}
            () = tokio::time::sleep(scheduler.idle_time()) => {}
        }
    }
    running.shutdown().await;
    scheduler.host.save_budget().await;
}

struct Scheduler<H> {
    induction: Arc<Induction>,
    host: H,
    slots: Mutex<Slots>,
    /// A bulk import's next call does not wait for the commit of the last.
    bulk_slot_freed: Notify,
}

impl<H: JobHost> Scheduler<H> {
    /// Takes the next job that is neither in backoff nor over budget, and whose service has a free slot.
    /// Corrections come first.
    fn next(&self) -> Option<Job> {
        let now = Instant::now();
        let large_imports = self.induction.state().budget.imports_allowing(MIN_BULK_CALLS);
        let is_bulk =
            |work: &Work| work.import.is_some_and(|id| large_imports.contains(&id)) && work.target.is_self_hosted();
        let exempts_bulk = !large_imports.is_empty() && !self.induction.has_own_hourly_budget();
        let is_closed = self.induction.state().budget.is_closed();
        let (delayed, full, only_corrections) = {
            let mut state = self.induction.state();
            state.fetched.forget_old(now);
            state.backoffs.retain(|_, backoff| backoff.until + BACKOFF_MEMORY > now);
            if is_closed && !exempts_bulk {
                return None;
            }
            let backoffs = state.backoffs.iter().filter(|(_, backoff)| backoff.until > now);
            let delayed: BTreeSet<BackoffKey> = backoffs.map(|(key, _)| key.clone()).collect();
            (delayed, state.budget.full_imports(), state.budget.is_closed_to_routine())
        };
        let mut slots = self.slots.lock();
        let saturated = slots.saturated(&self.induction.tuning);
        let is_held = |work: Work| {
            work.import.is_some_and(|id| full.contains(&id))
                || saturated.contains(&work.target.url)
                || delayed.contains(&BackoffKey::Service(work.target))
        };
        // Without any obstacle, the jobs need not be decoded.
        let is_unhindered = delayed.is_empty() && full.is_empty() && saturated.is_empty();
        let is_delayed = |job: &Job| delayed.contains(&BackoffKey::Job(job.id()));
        let is_next_in_project = |job: &Job| {
            slots.reflecting.is_empty()
                || Work::subject(&job.work).is_none_or(|it| !slots.reflecting.contains(it.project()))
        };
        let is_ready = |job: &Job| {
            (is_unhindered || !(self.induction.work_of(job).is_ok_and(is_held) || is_delayed(job)))
                && is_next_in_project(job)
        };
        let jobs = &self.induction.jobs;
        let take = |is_wanted: &dyn Fn(&Job) -> bool| {
            if !is_closed && let Some(correction) = jobs.take(|job| Work::is_correction(&job.work) && is_wanted(job)) {
                Some(correction)
            } else if !is_closed && !only_corrections {
                jobs.take(is_wanted)
            } else if exempts_bulk {
                jobs.take(|job| is_wanted(job) && self.induction.work_of(job).is_ok_and(|work| is_bulk(&work)))
            } else {
                None
            }
        };
        let mut preferred = None;
        if !slots.yielding.is_empty() {
            preferred = take(&|job| is_ready(job) && !slots.yielding.contains(&job.id()));
        }
        let job = preferred.or_else(|| take(&is_ready))?;
        if let Ok(work) = self.induction.work_of(&job) {
            let is_bulk = is_bulk(&work);
            if is_bulk && exempts_bulk {
                self.induction.state().budget.exempt_from_hour(work.import);
            }
            slots.start(job.id(), work.target, is_bulk);
        }
        if let Some(subject) = Work::subject(&job.work) {
            slots.reflecting.insert(subject.project().to_owned());
        }
        Some(job)
    }

    /// Returns once there may be new work. A search decodes every waiting job, and an import wakes the worker for each
    /// file, so the wake-ups of a long queue are combined. `Notify` keeps one that comes during the pause.
    async fn woken(&self) {
        let (waiting, _failed) = self.induction.jobs.counts();
        tokio::time::sleep((SEARCH_PAUSE_PER_JOB * waiting as u32).min(MAX_SEARCH_PAUSE)).await;
        self.induction.wake.notified().await;
    }

    /// The time until the next backoff expires.
    fn idle_time(&self) -> Duration {
        let now = Instant::now();
        let state = self.induction.state();
        let ends = state.backoffs.values().map(|backoff| backoff.until).filter(|until| *until > now);
        let next = ends.min().map_or(POLL_INTERVAL, |until| until.duration_since(now));
        next.clamp(Duration::from_millis(10), POLL_INTERVAL)
    }

    async fn process(&self, job: &Job) {
        let id = job.id();
        let result = self.perform(job).await;
        if let JobResult::Deferred(Deferred::Backoff(key, error, at_least)) = &result {
            self.back_off(key.clone(), error.clone(), *at_least);
            self.slots.lock().slow_down(&id);
        }
        if self.slots.lock().finish(&id) {
            self.bulk_slot_freed.notify_one();
        }
        match result {
            JobResult::Output(output) => self.commit(id, Some(output), None).await,
            JobResult::Failed(reason) => self.commit(id, None, Some(reason)).await,
            JobResult::Deferred(_) => {
                // Requeue after setting the backoff, or the job would be taken again at once.
                self.induction.jobs.put_back(&id);
                self.host.save_budget().await;
            }
        }
        if let Some(subject) = Work::subject(&job.work) {
            self.slots.lock().reflecting.remove(subject.project());
        }
    }

    /// Commits a job's output or failure, retrying until one succeeds. The job stays taken meanwhile, so the model is
    /// not called again.
    async fn commit(&self, id: JobId, mut output: Option<Output<H>>, mut reason: Option<String>) {
        let mut pause = INITIAL_COMMIT_BACKOFF;
        let mut attempts = 0_u32;
        loop {
            let mut error: Option<String> = None;
            if let Some(pending) = &output {
                let was_writable = self.induction.store.writable().is_ok();
                let completion = match pending {
                    Output::Runs(output) => self.host.complete(id, JobOutput::clone(output)).await,
                    Output::Reflection(output) => {
                        self.host.complete_reflection(id, ReflectionOutput::clone(output)).await
                    }
                };
                match completion {
                    Ok(Completion::Done) => {
                        self.induction.state().used.done += 1;
                        break;
                    }
                    Ok(Completion::Requeue) => {
                        self.induction.jobs.put_back(&id);
                        break;
                    }
                    Ok(Completion::Fail(refused)) => {
                        output = None;
                        reason = Some(refused);
                    }
                    Err(failed) => error = Some(failed.message),
                }
                // A full disk says nothing about the job, which must not be given up just as writing resumes.
                if was_writable && self.induction.store.writable().is_ok() {
                    attempts = attempts.saturating_add(1);
                }
                if attempts >= MAX_COMMIT_ATTEMPTS && reason.is_none() {
                    reason = error.as_ref().map(|error| format!("the job's output cannot be written: {error}"));
                }
            }
            if let Some(reason) = &reason {
                match self.host.fail(id, reason.clone()).await {
                    Ok(()) => {
                        tracing::warn!(job = %id, reason, "job given up; see 'folklore jobs'");
                        self.induction.state().used.given_up += 1;
                        break;
                    }
                    Err(failed) => error = Some(failed.message),
                }
            }
            let error = error.unwrap_or_default();
            tracing::error!(job = %id, error, "a job's result cannot be written; retrying");
            self.induction.state().commit_errors.insert(id, format!("a job's result cannot be written: {error}"));
            tokio::select! {
                () = tokio::time::sleep(half_random(pause)) => {}
                () = self.induction.retry_commits.notified() => {}
            }
            pause = (pause * 2).min(MAX_BACKOFF);
        }
        let mut state = self.induction.state();
        state.bad_answers.remove(&id);
        state.rooms_after_timeout.remove(&id);
        state.commit_errors.remove(&id);
        state.backoffs.remove(&BackoffKey::Job(id));
    }

    /// Starts or doubles a backoff.
    fn back_off(&self, key: BackoffKey, error: String, at_least: Duration) {
        let now = Instant::now();
        let mut state = self.induction.state();
        let before = state.backoffs.get(&key);
        // Concurrent failures count once.
        if before.is_some_and(|backoff| backoff.until > now + at_least) {
            return;
        }
        let pause = before.map_or(INITIAL_BACKOFF, |backoff| (backoff.pause * 2).min(MAX_BACKOFF));
        let since = before.map_or(now, |backoff| backoff.since);
        match &key {
            BackoffKey::Service(_) => {
                tracing::warn!(error, retry_s = pause.as_secs(), "a model cannot be asked; its jobs wait");
            }
            BackoffKey::Job(id) => tracing::info!(job = %id, error, retry_s = pause.as_secs(), "a job waits for runs"),
        }
        state.backoffs.insert(key, Backoff { since, until: now + half_random(pause).max(at_least), pause, error });
    }

    async fn perform(&self, job: &Job) -> JobResult<H> {
        let work = match self.induction.work_of(job) {
            Ok(work) => work,
            Err(error) => return JobResult::Failed(format!("the job cannot be decoded: {error}")),
        };
        // The policy may have changed while the job waited. A verdict is local and needs no write access.
        if work.ask != Ask::Judge
            && let Err(refused) = self.host.check_may_write(work.bank).await
        {
            return JobResult::Failed(refused.message);
        }
        if let Some(subject) = Work::subject(&job.work) {
            return self.reflect(job, &work, subject).await;
        }
        let kept = self.induction.state().fetched.take(&job.id());
        let (mut runs, fetched) = match kept {
            Some((runs, since)) => (runs, Some(since)),
            None => match self.host.load_runs(&work).await {
                Ok((runs, fetched)) => (runs, fetched.then(Instant::now)),
                Err(error) if error.code == ErrorCode::Unavailable => {
                    return self.await_remote_runs(job.id(), error.message);
                }
                Err(error) => return JobResult::Failed(error.message),
            },
        };
        self.induction.state().backoffs.remove(&BackoffKey::Job(job.id()));
        let result = self.ask(job, work.clone(), &mut runs).await;
        if let JobResult::Failed(reason) = result {
            return JobResult::Failed(match self.host.fall_back(work, runs).await {
                Ok(0) => reason,
                Ok(_) => format!("the rules were used instead: {reason}"),
                Err(error) => format!("{reason}; the rules failed too: {error}"),
            });
        }
        if let (JobResult::Deferred(_), Some(since)) = (&result, fetched) {
            self.induction.state().fetched.keep(job.id(), runs, since);
        }
        result
    }

    /// Defers a job whose remote runs are unavailable, or fails it after [`MAX_REMOTE_WAIT`].
    fn await_remote_runs(&self, job: JobId, error: String) -> JobResult<H> {
        let key = BackoffKey::Job(job);
        if self.induction.state().backoffs.get(&key).is_some_and(|backoff| backoff.since.elapsed() > MAX_REMOTE_WAIT) {
            return JobResult::Failed(format!("{error}, for days: 'folklore jobs retry' when that has changed"));
        }
        JobResult::Deferred(Deferred::Backoff(key, error, Duration::ZERO))
    }

    async fn reflect(&self, job: &Job, work: &Work, subject: Subject) -> JobResult<H> {
        let reflection = match self.host.load_reflection(subject.clone()).await {
            Ok(reflection) => reflection,
            Err(error) => return JobResult::Failed(error.message),
        };
        let mut answer = None;
        if let Some(reflection) = &reflection {
            let model = match self.open(work) {
                Ok(model) => model,
                Err(deferred) => return JobResult::Deferred(deferred),
            };
            let is_correction = Work::is_correction(&job.work);
            let calls =
                ModelCalls { induction: &self.induction, model: &model, work, job: Some(job.id()), is_correction };
            match self.host.reflect(reflection, &calls).await {
                Ok(valid) => answer = Some(valid),
                Err(failure) => return self.classify(job, work, failure, model.retry_delay()),
            }
            self.record_success(job, work);
        }
        JobResult::Output(Output::Reflection(Box::new(ReflectionOutput { subject, bank: work.bank, answer })))
    }

    fn open(&self, work: &Work) -> Result<Model, Deferred> {
        Model::open(&self.induction, &work.target, self.host.scratch_dir())
            .map_err(|error| Deferred::Backoff(BackoffKey::Service(work.target.clone()), error, Duration::ZERO))
    }

    fn record_success(&self, job: &Job, work: &Work) {
        self.induction.state().backoffs.remove(&BackoffKey::Service(work.target.clone()));
        self.slots.lock().record_success(&job.id(), &work.target);
    }

    /// Makes the model calls for a job about runs.
    async fn ask(&self, job: &Job, work: Work, runs: &mut [Run]) -> JobResult<H> {
        let model = match self.open(&work) {
            Ok(model) => model,
            Err(deferred) => return JobResult::Deferred(deferred),
        };
        let mut drafts = Vec::new();
        let mut judged = None;
        let outcomes = runs.iter().map(|run| Outcome::from(run.outcome.status)).collect();
        // Relabelling may have made the job pointless.
        let has = |status: RunStatus| runs.iter().any(|run| run.outcome.status == status);
        let is_obsolete = match work.ask {
            Ask::Procedures => !runs.iter().any(trace::has_procedures),
            Ask::Contrast => !has(RunStatus::Success) || !(has(RunStatus::Failure) || has(RunStatus::Partial)),
            Ask::Lessons | Ask::Judge => false,
        };
        if is_obsolete {
            tracing::info!(job = %job.id(), ask = work.ask.as_str(), "job is obsolete after relabelling");
            return JobResult::Output(Output::Runs(Box::new(JobOutput { work, drafts, judged, outcomes })));
        }
        let calls = ModelCalls {
            induction: &self.induction,
            model: &model,
            work: &work,
            job: Some(job.id()),
            is_correction: false,
        };
        let wants_verdict = work.ask == Ask::Judge || work.ask == Ask::Lessons;
        if let Some(run) = runs.first_mut()
            && wants_verdict
            && run.outcome.status == RunStatus::Unknown
        {
            if work.ask == Ask::Lessons && !work.judge {
                return JobResult::Failed("the run has no outcome label and judging is off".into());
            }
            match calls.verdict(run).await {
                Ok(true) => judged = Some(run.clone()),
                // The model cannot judge the run, so the job completes without lessons.
                Ok(false) => {}
                Err(failure) => return self.classify(job, &work, failure, model.retry_delay()),
            }
        } else if work.ask != Ask::Judge && !runs.iter().any(|run| trace::lacks_label(work.ask, run)) {
            let started = Instant::now();
            let answer = match &*runs {
                [run] if trace::is_decomposition(work.ask, &[run]) => calls.procedures(job.id(), run, &self.host).await,
                runs => calls.lessons(runs, runs, &self.host).await,
            };
            match answer {
                Ok(Checked { drafts: extracted, none, relearned, .. }) => {
                    self.slots.lock().record_duration(&job.id(), started.elapsed(), calls.timeout());
                    if extracted.is_empty() {
                        tracing::info!(job = %job.id(), none, relearned, "no lesson");
                    }
                    drafts = extracted;
                }
                Err(failure) => return self.classify(job, &work, failure, model.retry_delay()),
            }
        }
        self.record_success(job, &work);
        JobResult::Output(Output::Runs(Box::new(JobOutput { work, drafts, judged, outcomes })))
    }

    fn classify(&self, job: &Job, work: &Work, failure: ModelError, delay: Duration) -> JobResult<H> {
        use ModelError::{Call, Client, NoLesson, NoVerdict, OverBudget, ProxyTimedOut, TimedOut, TooLong};
        let is_final = match (&failure, failure.cause()) {
            (OverBudget, _) => return JobResult::Deferred(Deferred::Budget),
            // These affect all jobs, so they wait until it is fixed.
            (_, Some(Cause::Account | Cause::Setting)) => false,
            (NoVerdict(_) | NoLesson(_) | TooLong | Call(CallError::Refused { .. }), _)
            | (_, Some(Cause::Looping | Cause::Filtered)) => true,
            (Call(CallError::Busy { status: 500, .. }), _) => self.slots.lock().record_crash(job.id(), &work.target),
            (
                Call(CallError::BadAnswer { .. })
                | Client(ClientError::BadOutput(..))
                | TimedOut(_)
                | ProxyTimedOut { .. },
                _,
            ) => {
                let mut state = self.induction.state();
                let times = state.bad_answers.entry(job.id()).or_default();
                *times += 1;
                *times >= MAX_BAD_ANSWERS
            }
            (Call(CallError::Unreachable { .. } | CallError::Busy { .. }) | Client(_), _) => false,
        };
        if is_final {
            return JobResult::Failed(failure.to_string());
        }
        self.slots.lock().yielding.insert(job.id());
        JobResult::Deferred(Deferred::Backoff(BackoffKey::Service(work.target.clone()), failure.to_string(), delay))
    }
}

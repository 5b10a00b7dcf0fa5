//! The worker loop: picks jobs, backs off from failing services, and commits results.

use std::{
    collections::BTreeSet,
    sync::Arc,
    time::{Duration, Instant},
};

use folklore_api::ApiResult;
use folklore_banks::BlockingPool;
use folklore_config::{MAX_CONCURRENCY, induction::DEFAULT_CALLS_AN_HOUR};
use folklore_models::{
    Cause,
    call::{CallError, half_random},
    headless::ClientError,
};
use folklore_store::storage::jobs::{Job, JobId};
use parking_lot::Mutex;
use tokio::{sync::Notify, task::JoinSet};
use tokio_util::sync::CancellationToken;

use super::{
    Backoff, BackoffKey, Induction,
    calls::{ModelCalls, ModelError},
    job::{Completion, JobLoadError, JobLoader, LoadedJob},
    model::Model,
    slots::Slots,
    work::Work,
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

/// The result of one attempt at a job.
enum JobResult {
    Answered(Box<dyn LoadedJob>),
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
pub async fn run(induction: Arc<Induction>, loader: impl JobLoader, pool: BlockingPool, stop: CancellationToken) {
    let scheduler =
        Arc::new(Scheduler { induction, loader, pool, slots: Mutex::default(), bulk_slot_freed: Notify::new() });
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
    scheduler.save_budget().await;
}

struct Scheduler<L> {
    induction: Arc<Induction>,
    loader: L,
    pool: BlockingPool,
    slots: Mutex<Slots>,
    /// A bulk import's next call does not wait for the commit of the last.
    bulk_slot_freed: Notify,
}

impl<L: JobLoader> Scheduler<L> {
    /// Takes the next job that is neither in backoff nor over budget, and whose service has a free slot.
    /// Corrections come first.
    fn next(&self) -> Option<Job> {
        let now = Instant::now();
        self.loader.forget_old();
        let large_imports = self.induction.state().budget.imports_allowing(MIN_BULK_CALLS);
        let is_bulk =
            |work: &Work| work.import.is_some_and(|id| large_imports.contains(&id)) && work.target.is_self_hosted();
        let exempts_bulk = !large_imports.is_empty() && !self.induction.has_own_hourly_budget();
        let is_closed = self.induction.state().budget.is_closed();
        let (delayed, full, only_corrections) = {
            let mut state = self.induction.state();
            state.backoffs.retain(|_, backoff| backoff.until + BACKOFF_MEMORY > now);
            if is_closed && !exempts_bulk {
                return None;
            }
            let backoffs = state.backoffs.iter().filter(|(_, backoff)| backoff.until > now);
            let delayed: BTreeSet<BackoffKey> = backoffs.map(|(key, _)| key.clone()).collect();
            (delayed, state.budget.full_imports(), state.budget.is_closed_to_routine())
        };
        let only_production = self.induction.state().budget.is_closed_outside_production();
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
        let is_exempt = |job: &Job| exempts_bulk && self.induction.work_of(job).is_ok_and(|work| is_bulk(&work));
        let is_over_share = |job: &Job| only_production && Work::is_outside(&job.work) && !is_exempt(job);
        let is_ready = |job: &Job| {
            !is_over_share(job)
                && (is_unhindered || !(self.induction.work_of(job).is_ok_and(is_held) || is_delayed(job)))
                && is_next_in_project(job)
        };
        let jobs = &self.induction.jobs;
        let take = |is_wanted: &dyn Fn(&Job) -> bool| {
            if !is_closed && let Some(correction) = jobs.take(|job| Work::is_correction(&job.work) && is_wanted(job)) {
                Some(correction)
            } else if !is_closed && !only_corrections {
                jobs.take(is_wanted)
            } else if exempts_bulk {
                jobs.take(|job| is_wanted(job) && is_exempt(job))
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
            JobResult::Answered(loaded) => self.commit(id, Some(Arc::new(loaded)), None).await,
            JobResult::Failed(reason) => self.commit(id, None, Some(reason)).await,
            JobResult::Deferred(_) => {
                // Requeue after setting the backoff, or the job would be taken again at once.
                self.induction.jobs.put_back(&id);
                self.save_budget().await;
            }
        }
        if let Some(subject) = Work::subject(&job.work) {
            self.slots.lock().reflecting.remove(subject.project());
        }
    }

    /// Commits a job's output or failure, retrying until one succeeds. The job stays taken meanwhile, so the model is
    /// not called again.
    async fn commit(&self, id: JobId, mut answered: Option<Arc<Box<dyn LoadedJob>>>, mut reason: Option<String>) {
        let mut pause = INITIAL_COMMIT_BACKOFF;
        let mut attempts = 0_u32;
        loop {
            let mut error: Option<String> = None;
            if let Some(pending) = &answered {
                let was_writable = self.induction.store.writable().is_ok();
                match self.pool.run(pending, move |loaded| loaded.commit(&id)).await {
                    Ok(Completion::Done) => {
                        self.induction.state().used.done += 1;
                        break;
                    }
                    Ok(Completion::Requeue) => {
                        self.induction.jobs.put_back(&id);
                        break;
                    }
                    Ok(Completion::Fail(refused)) => {
                        answered = None;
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
                match self.fail(id, reason.clone()).await {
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

    /// Marks a job as failed until a user retries it.
    async fn fail(&self, id: JobId, reason: String) -> ApiResult<()> {
        self.pool.run(&self.induction, move |induction| Ok(induction.jobs.fail(&id, &reason)?)).await?;
        self.save_budget().await;
        Ok(())
    }

    async fn save_budget(&self) {
        if let Err(error) = self.pool.run(&self.induction, |induction| Ok(induction.keep_spending()?)).await {
            tracing::warn!(%error, "cannot save this hour's model usage");
        }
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

    /// Takes a job through the writer's pipeline, up to its commit.
    async fn perform(&self, job: &Job) -> JobResult {
        let id = job.id();
        let work = match self.induction.work_of(job) {
            Ok(work) => work,
            Err(error) => return JobResult::Failed(format!("the job cannot be decoded: {error}")),
        };
        let mut loaded = match self.loader.load(job, &work).await {
            Ok(loaded) => loaded,
            Err(JobLoadError::RunsUnavailable(error)) => return self.await_remote_runs(id, error),
            Err(JobLoadError::Failed(reason)) => return JobResult::Failed(reason),
        };
        self.induction.state().backoffs.remove(&BackoffKey::Job(id));
        if !loaded.has_question() {
            return JobResult::Answered(loaded);
        }
        let model = match Model::open(&self.induction, &work.target, self.loader.scratch_dir()) {
            Ok(model) => model,
            Err(error) => {
                loaded.defer();
                return JobResult::Deferred(Deferred::Backoff(BackoffKey::Service(work.target), error, Duration::ZERO));
            }
        };
        let is_correction = Work::is_correction(&job.work);
        let calls = ModelCalls {
            induction: &self.induction,
            model: &model,
            work: &work,
            job: Some(id),
            is_correction,
            agent: loaded.agent(),
        };
        let started = Instant::now();
        let Err(error) = loaded.ask(&calls).await else {
            if loaded.sets_pace() {
                self.slots.lock().record_duration(&id, started.elapsed(), calls.timeout());
            }
            self.record_success(job, &work);
            return JobResult::Answered(loaded);
        };
        if let Some(deferred) = self.deferral(job, &work, &error, model.retry_delay()) {
            loaded.defer();
            return JobResult::Deferred(deferred);
        }
        let reason = self.pool.run(&Arc::new(loaded), move |loaded| Ok(loaded.give_up(&error))).await;
        JobResult::Failed(reason.unwrap_or_else(|error| error.message))
    }

    /// Defers a job whose remote runs are unavailable, or fails it after [`MAX_REMOTE_WAIT`].
    fn await_remote_runs(&self, job: JobId, error: String) -> JobResult {
        let key = BackoffKey::Job(job);
        if self.induction.state().backoffs.get(&key).is_some_and(|backoff| backoff.since.elapsed() > MAX_REMOTE_WAIT) {
            return JobResult::Failed(format!("{error}, for days: 'folklore jobs retry' when that has changed"));
        }
        JobResult::Deferred(Deferred::Backoff(key, error, Duration::ZERO))
    }

    fn record_success(&self, job: &Job, work: &Work) {
        self.induction.state().backoffs.remove(&BackoffKey::Service(work.target.clone()));
        self.slots.lock().record_success(&job.id(), &work.target);
    }

    /// Why a job waits after a failed call. `None` if it is given up.
    fn deferral(&self, job: &Job, work: &Work, failure: &ModelError, delay: Duration) -> Option<Deferred> {
        use ModelError::{Call, Client, NoLesson, NoVerdict, OverBudget, ProxyTimedOut, TimedOut, TooLong};
        let is_final = match (failure, failure.cause()) {
            (OverBudget, _) => return Some(Deferred::Budget),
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
            return None;
        }
        self.slots.lock().yielding.insert(job.id());
        Some(Deferred::Backoff(BackoffKey::Service(work.target.clone()), failure.to_string(), delay))
    }
}

//! Works off the queue of what models are asked.
//!
//! A job that meets a service that is away, full, or not set up rightly goes back into the queue, and that service is
//! left alone for a while: from a second up to five minutes, half of it random, so that many nodes do not come back in
//! step. A job whose answer cannot be used after one objection fails and waits for a person (`folklore jobs`). So does
//! a job about runs of other nodes, if these stay away for days. What a job brings is written in one group with its
//! end, so a crash at any moment leaves it either done or still to do; a verdict on the run that lessons are to be
//! drawn from is written before they are asked for. Where that cannot be written, as on a full disk, the answer is kept
//! and only the write is tried again: nobody pays for it twice. What all of it may cost is bounded by the hour, and for
//! an import where that was wanted ([`budget`]).

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use folklore_protocol::{Outcome, RunDigest};
use folklore_store::{
    bank::Store,
    error::WriteError,
    jobs::{Job, JobId, Jobs},
    learn::Draft,
    run::{Run, RunStatus},
};
use tokio::{sync::Notify, task::JoinSet};
use tokio_util::sync::CancellationToken;

use super::{
    Ask, InductionOptions, Target, Work, answer,
    budget::{self, Amount, Budget},
    check::{self, Checked},
    compared::{self, Compared},
    config::{DEFAULT_CALLS_AN_HOUR, DEFAULT_TOKENS_AN_HOUR},
    fetched::Fetched,
    prompt,
};
use crate::{
    api::{ErrorCode, TimeMs},
    memory::Memory,
    service::{
        CallError, ChatModel, Patience,
        call::half_random,
        chat::{Asked, MAX_ANSWER_TOKENS, Manner, Prompt, Reply},
    },
};

/// Jobs at one time. A model of one's own serves few at once, and a service counts them.
const AT_ONCE: usize = 4;
/// First and longest rest of a service that failed, and of a job whose runs are at nodes that are away.
const FIRST_REST: Duration = Duration::from_secs(1);
const LONGEST_REST: Duration = Duration::from_secs(300);
/// First rest before what a job brought is written again.
const FIRST_UNWRITTEN_REST: Duration = Duration::from_secs(10);
/// Times that it is tried, after which it may be the job that is at fault: it is given up, if at least that can be written.
const MAX_WRITES: u32 = 3;
/// How long runs that other nodes do not give are waited for: a weekend is over by then, and they may never come.
const LONGEST_AWAY: Duration = Duration::from_secs(7 * 24 * 3600);
/// How long after its end a rest is remembered, so that the next one is longer: a call may fail only after all its
/// timeouts.
const RESTS_KEPT_FOR: Duration = Duration::from_secs(3600);
/// Longest time between two looks at the queue.
const LOOK_EVERY: Duration = Duration::from_secs(60);
/// Times that a service may answer one job with something unusable before the job is given up. A network that asks for a
/// login first answers so too, so one time is not enough.
const MAX_UNUSABLE: u32 = 3;
/// Services whose ways are remembered. More than anybody has; beyond, each tells them again.
const MAX_MANNERS: usize = 64;

/// The queue, whom it asks, and how that goes.
#[derive(Debug)]
pub struct Induction {
    /// What the home's configuration says.
    pub configured: InductionOptions,
    /// The queue.
    pub jobs: Jobs,
    store: Store,
    state: Mutex<State>,
    wake: Notify,
    /// Wakes those that wait to write again.
    write_again: Notify,
}

/// The bound of an import that is being read. When this is dropped, it is kept only as long as jobs count against it.
#[derive(Debug)]
pub struct OpenImport {
    /// What the jobs of the import name.
    pub id: u64,
    induction: Arc<Induction>,
}

impl Drop for OpenImport {
    fn drop(&mut self) {
        self.induction.state().budget.close_import(self.id);
    }
}

#[derive(Debug)]
struct State {
    rests: BTreeMap<Resting, Rest>,
    /// What jobs that wait had from other nodes.
    fetched: Fetched,
    /// How services want to be asked.
    manners: BTreeMap<Target, Arc<Manner>>,
    unusable: BTreeMap<JobId, u32>,
    /// Why the ends of jobs cannot be written.
    unwritten: BTreeMap<JobId, String>,
    budget: Budget,
    compared: Compared,
    /// Since the start.
    used: Used,
}

/// What models were asked since the start, and how the jobs ended.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Used {
    /// Calls made, those that failed too.
    pub calls: u64,
    /// Tokens of prompts and answers, as services count them, else estimated.
    pub tokens: u64,
    /// Jobs done.
    pub done: u64,
    /// Jobs given up.
    pub given_up: u64,
}

/// How the queue stands, in numbers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Meter {
    /// Jobs that wait.
    pub waiting: u64,
    /// Jobs that are being done.
    pub running: u64,
    /// Jobs that were given up and wait for a person.
    pub failed: u64,
    /// Services that are being left alone.
    pub resting: u64,
    /// Calls of this hour, and how many it may have.
    pub calls: (u64, u64),
    /// Tokens of this hour, and how many it may have.
    pub tokens: (u64, u64),
    /// Since the start.
    pub used: Used,
}

/// What is left alone for a while.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Resting {
    /// A service that failed, with all jobs for it.
    Service(Target),
    /// A job whose runs are at nodes that do not give them now.
    Job(JobId),
}

#[derive(Debug)]
struct Rest {
    /// When it failed for the first time in a row.
    since: Instant,
    until: Instant,
    pause: Duration,
    error: String,
}

/// How a job ended.
enum Ended {
    /// With something to be written.
    Output(Box<JobOutput>),
    /// To be done later.
    Later(Later),
    /// Not to be done again by itself.
    Failed(String),
}

/// What becomes of a job when what it brought is written.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Completion {
    /// It is over.
    Done,
    /// Its run has a label now, and lessons are to be drawn from it.
    Requeue,
    /// It is to be given up, for this reason.
    Fail(String),
}

enum Later {
    /// Something is away, for this reason.
    Rest(Resting, String),
    Budget,
}

/// What a job brought. Of one that is to draw lessons from a run without a label it is the verdict first, and then the
/// lessons.
#[derive(Clone)]
pub(crate) struct JobOutput {
    pub work: Work,
    pub drafts: Vec<Draft>,
    pub judged: Option<Run>,
    /// How the runs were held to have ended when the model was asked.
    pub outcomes: Vec<Outcome>,
}

/// Why a talk with a model brought nothing.
enum Trouble {
    Later(Later),
    Call(CallError),
}

/// How the queue fares.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Progress {
    /// Jobs that wait or are being done.
    pub waiting: usize,
    /// Jobs that were given up.
    pub failed: usize,
    /// What is wrong with a service that is being left alone, or with the budget.
    pub error: Option<String>,
    /// Seconds until it is tried again.
    pub rests_s: Option<u64>,
}

impl Induction {
    /// A queue and the configuration it is worked off by. `store` is the bank of the queue.
    #[must_use]
    pub fn new(configured: InductionOptions, jobs: Jobs, store: Store) -> Self {
        let most = Amount {
            calls: configured.calls_an_hour.unwrap_or(DEFAULT_CALLS_AN_HOUR).into(),
            tokens: configured.tokens_an_hour.unwrap_or(DEFAULT_TOKENS_AN_HOUR),
        };
        let state = State {
            rests: BTreeMap::new(),
            fetched: Fetched::default(),
            manners: BTreeMap::new(),
            unusable: BTreeMap::new(),
            unwritten: BTreeMap::new(),
            budget: Budget::new(most, store.setting(budget::SETTING).as_deref(), TimeMs::now().0),
            compared: Compared::from_bytes(store.setting(compared::SETTING).as_deref()),
            used: Used::default(),
        };
        Self { configured, jobs, store, state: Mutex::new(state), wake: Notify::new(), write_again: Notify::new() }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Something new waits.
    pub fn wake(&self) {
        self.wake.notify_one();
    }

    /// A person wants it tried now: nothing is left alone any longer.
    pub fn hurry(&self) {
        self.state().rests.clear();
        self.wake.notify_one();
        self.write_again.notify_waiters();
    }

    /// How it fares.
    pub fn progress(&self) -> Progress {
        let (waiting, failed) = self.jobs.counts();
        let held = self.held_imports();
        let state = self.state();
        let now = Instant::now();
        let rest = state.rests.values().filter(|rest| rest.until > now).min_by_key(|rest| rest.until);
        let unwritten = state.unwritten.values().next().cloned();
        let of_import = || held.iter().find_map(|id| state.budget.import_shortage(*id));
        let short = || state.budget.hour_shortage().or_else(of_import);
        let error = unwritten.or_else(short).or_else(|| rest.map(|rest| rest.error.clone()));
        // Nothing is wrong with a service that nobody waits for.
        let error = error.filter(|_| waiting > 0);
        let rests_s = rest.filter(|_| waiting > 0).map(|rest| rest.until.duration_since(now).as_secs());
        Progress { waiting, failed, error, rests_s }
    }

    /// How it stands.
    pub fn meter(&self) -> Meter {
        let count = |n: usize| n as u64;
        let ((waiting, failed), running) = (self.jobs.counts(), self.jobs.running());
        let state = self.state();
        let now = Instant::now();
        let (used, most) = state.budget.of_hour();
        Meter {
            waiting: count(waiting.saturating_sub(running)),
            running: count(running),
            failed: count(failed),
            resting: count(state.rests.iter().filter(|(what, rest)| is_service(what) && rest.until > now).count()),
            calls: (used.calls, most.calls),
            tokens: (used.tokens, most.tokens),
            used: state.used,
        }
    }

    /// A bound on what one import may cost, kept from now on; none when too many others have one.
    ///
    /// # Errors
    /// When that cannot be written.
    pub fn open_import(self: &Arc<Self>, most: Amount) -> Result<Option<OpenImport>, WriteError> {
        let opened = {
            let mut state = self.state();
            // Looked at now: an import that was read meanwhile has its jobs in the queue.
            let wanted = self.imports();
            state.budget.open_import(most, TimeMs::now().0, &wanted)
        };
        let opened = opened.map(|id| OpenImport { id, induction: Arc::clone(self) });
        self.keep_spending()?;
        Ok(opened)
    }

    /// Lifts the bounds of imports that are used up.
    ///
    /// # Errors
    /// When that cannot be written; they are lifted until the next start.
    pub fn lift(&self, imports: &[u64]) -> Result<(), WriteError> {
        // A full disk must not keep anybody from asking again for what nothing holds back.
        if imports.is_empty() {
            return Ok(());
        }
        imports.iter().for_each(|id| self.state().budget.lift(*id));
        self.keep_spending()
    }

    /// What the jobs of the queue are to do.
    fn works(&self) -> impl Iterator<Item = Work> {
        self.jobs.list().into_iter().filter_map(|(job, _)| Work::from_bytes(&job.work).ok())
    }

    /// The imports with a bound that jobs are of.
    fn imports(&self) -> Vec<u64> {
        self.works().filter_map(|work| work.import).collect()
    }

    /// The runs that models are to compare.
    #[must_use]
    pub fn waiting_contrasts(&self) -> BTreeSet<Vec<RunDigest>> {
        self.works().filter(|work| work.ask == Ask::Contrast).map(|work| work.runs).collect()
    }

    /// The runs that models are to draw lessons from.
    #[must_use]
    pub fn waiting_runs(&self) -> BTreeSet<RunDigest> {
        self.works().filter(|work| work.ask == Ask::Lessons).flat_map(|work| work.runs).collect()
    }

    /// Whether a model has compared the same runs before, which had ended so then too.
    #[must_use]
    pub fn was_compared(&self, work: &Work, ended: &[Outcome]) -> bool {
        self.state().compared.has(work, ended)
    }

    /// The setting by which it is remembered that a work was done, if it compares runs: to be written with what that brought.
    #[must_use]
    pub fn with_compared(&self, work: &Work, ended: &[Outcome]) -> Option<(String, Vec<u8>)> {
        let compared = self.state().compared.with(work, ended)?;
        Some((compared::SETTING.to_owned(), compared.to_bytes()))
    }

    /// Remembers a work that was done, once that is written.
    pub fn note_compared(&self, work: &Work, ended: &[Outcome]) {
        let mut state = self.state();
        if let Some(compared) = state.compared.with(work, ended) {
            state.compared = compared;
        }
    }

    /// Imports whose jobs are held back because what these may cost is used up.
    #[must_use]
    pub fn held_imports(&self) -> Vec<u64> {
        let mut spent = self.state().budget.spent_imports();
        if !spent.is_empty() {
            let wanted = self.imports();
            spent.retain(|id| wanted.contains(id));
        }
        spent
    }

    /// What was used, as a setting of the bank.
    #[must_use]
    pub fn spending(&self) -> (String, Vec<u8>) {
        (budget::SETTING.to_owned(), self.state().budget.to_bytes(TimeMs::now().0))
    }

    /// Writes what was used, where no job's end does.
    ///
    /// # Errors
    /// When that cannot be written; a restart then gives it back.
    pub fn keep_spending(&self) -> Result<(), WriteError> {
        let (name, value) = self.spending();
        self.store.set_setting(&name, &value)
    }

    /// Works the queue off until `stop`. Jobs under way then are put back by their end: they are still in the bank.
    pub async fn work(self: Arc<Self>, memory: Memory, stop: CancellationToken) {
        let mut under_way = JoinSet::new();
        loop {
            while under_way.len() < AT_ONCE
                && let Some(job) = self.next()
            {
                let (induction, memory) = (Arc::clone(&self), memory.clone());
                under_way.spawn(async move { induction.one(&memory, &job).await });
            }
            let nap = self.nap();
            tokio::select! {
                biased;
                () = stop.cancelled() => break,
                Some(_) = under_way.join_next(), if !under_way.is_empty() => {}
                () = self.wake.notified() => {}
                () = tokio::time::sleep(nap) => {}
            }
        }
        under_way.shutdown().await;
        memory.keep_spending().await;
    }

    /// The next job that is not being left alone, nor its service.
    fn next(&self) -> Option<Job> {
        let now = Instant::now();
        let (resting, full) = {
            let mut state = self.state();
            state.fetched.forget_old(now);
            state.rests.retain(|_, rest| rest.until + RESTS_KEPT_FOR > now);
            if state.budget.is_closed() {
                return None;
            }
            let rests = state.rests.iter().filter(|(_, rest)| rest.until > now);
            let resting: BTreeSet<Resting> = rests.map(|(what, _)| what.clone()).collect();
            (resting, state.budget.full_imports())
        };
        let is_held = |work: Work| {
            work.import.is_some_and(|id| full.contains(&id)) || resting.contains(&Resting::Service(work.target))
        };
        let all = resting.is_empty() && full.is_empty();
        let rests = |job: &Job| resting.contains(&Resting::Job(job.id()));
        self.jobs.take(|job| all || !(Work::from_bytes(&job.work).is_ok_and(is_held) || rests(job)))
    }

    /// How long nothing happens unless somebody wakes the worker.
    fn nap(&self) -> Duration {
        let now = Instant::now();
        let state = self.state();
        let ends = state.rests.values().map(|rest| rest.until).filter(|until| *until > now);
        let next = ends.min().map_or(LOOK_EVERY, |until| until.duration_since(now));
        next.clamp(Duration::from_millis(10), LOOK_EVERY)
    }

    /// One job from its beginning to its end.
    async fn one(&self, memory: &Memory, job: &Job) {
        let id = job.id();
        match self.perform(memory, job).await {
            Ended::Output(brought) => self.settle(memory, id, Some(*brought), None).await,
            Ended::Failed(reason) => self.settle(memory, id, None, Some(reason)).await,
            Ended::Later(why) => {
                match why {
                    Later::Rest(what, error) => self.rest(what, error),
                    // The next hour begins anew; an import's bound is lifted by a person.
                    Later::Budget => {}
                }
                // Only now: it could be taken again at once.
                self.jobs.put_back(&id);
                memory.keep_spending().await;
            }
        }
    }

    /// Writes the end of a job: what it brought, or why it is given up. Goes on until one of them is written, and holds the job so
    /// long: put back, it would be asked about and paid for again. What can never be written is given up after some tries.
    async fn settle(&self, memory: &Memory, id: JobId, mut brought: Option<JobOutput>, mut reason: Option<String>) {
        let mut pause = FIRST_UNWRITTEN_REST;
        let mut writes = 0_u32;
        loop {
            let mut error = None;
            if let Some(brought_it) = &brought {
                match memory.finish_job(id, brought_it.clone()).await {
                    Ok(Completion::Done) => {
                        self.state().used.done += 1;
                        break;
                    }
                    Ok(Completion::Requeue) => {
                        self.jobs.put_back(&id);
                        break;
                    }
                    Ok(Completion::Fail(refused)) => (brought, reason) = (None, Some(refused)),
                    Err(failed) => error = Some(failed.message),
                }
                writes = writes.saturating_add(1);
                if writes >= MAX_WRITES {
                    let unwritten = error.as_deref().map(|error| format!("what it brought cannot be written: {error}"));
                    reason = reason.or(unwritten);
                }
            }
            if let Some(reason) = &reason {
                match memory.give_up_job(id, reason.clone()).await {
                    Ok(()) => {
                        tracing::warn!(job = %id, reason, "a job is given up: 'folklore jobs' shows it");
                        self.state().used.given_up += 1;
                        break;
                    }
                    Err(failed) => error = Some(failed.message),
                }
            }
            let error = error.unwrap_or_default();
            tracing::error!(job = %id, error, "how a job ended cannot be written; it is tried again");
            self.state().unwritten.insert(id, format!("how a job ended cannot be written: {error}"));
            tokio::select! {
                () = tokio::time::sleep(half_random(pause)) => {}
                () = self.write_again.notified() => {}
            }
            pause = (pause * 2).min(LONGEST_REST);
        }
        let mut state = self.state();
        state.unusable.remove(&id);
        state.unwritten.remove(&id);
        state.rests.remove(&Resting::Job(id));
    }

    /// Leaves something alone for a while, longer each time.
    fn rest(&self, what: Resting, error: String) {
        let now = Instant::now();
        let mut state = self.state();
        let before = state.rests.get(&what);
        // Several jobs met the same trouble at the same time.
        if before.is_some_and(|rest| rest.until > now) {
            return;
        }
        let pause = before.map_or(FIRST_REST, |rest| (rest.pause * 2).min(LONGEST_REST));
        let since = before.map_or(now, |rest| rest.since);
        match &what {
            Resting::Service(_) => {
                tracing::warn!(error, rest_s = pause.as_secs(), "a model cannot be asked; its jobs wait");
            }
            Resting::Job(id) => tracing::info!(job = %id, error, rest_s = pause.as_secs(), "a job waits for runs"),
        }
        state.rests.insert(what, Rest { since, until: now + half_random(pause), pause, error });
    }

    async fn perform(&self, memory: &Memory, job: &Job) -> Ended {
        let work = match Work::from_bytes(&job.work) {
            Ok(work) => work,
            Err(error) => return Ended::Failed(format!("the job does not read: {error}")),
        };
        // It may have waited for weeks. A verdict stays with the run, which is this node's own.
        if work.ask != Ask::Judge
            && let Err(refused) = memory.may_bring(&work).await
        {
            return Ended::Failed(refused.message);
        }
        let kept = self.state().fetched.take(&job.id());
        let (mut runs, fetched) = match kept {
            Some((runs, since)) => (runs, Some(since)),
            None => match memory.runs_of(&work).await {
                Ok((runs, fetched)) => (runs, fetched.then(Instant::now)),
                Err(error) if error.code == ErrorCode::Unavailable => return self.away(job.id(), error.message),
                Err(error) => return Ended::Failed(error.message),
            },
        };
        self.state().rests.remove(&Resting::Job(job.id()));
        let ended = self.ask(memory, job, work, &mut runs).await;
        if let (Ended::Later(_), Some(since)) = (&ended, fetched) {
            self.state().fetched.keep(job.id(), runs, since);
        }
        ended
    }

    /// What becomes of a job whose runs are at nodes that do not give them now.
    fn away(&self, job: JobId, error: String) -> Ended {
        let what = Resting::Job(job);
        if self.state().rests.get(&what).is_some_and(|rest| rest.since.elapsed() > LONGEST_AWAY) {
            return Ended::Failed(format!("{error}, for days: 'folklore jobs retry' when that has changed"));
        }
        Ended::Later(Later::Rest(what, error))
    }

    /// Asks a model what a job wants to know of its runs.
    async fn ask(&self, memory: &Memory, job: &Job, work: Work, runs: &mut [Run]) -> Ended {
        let variable = |name: &str| std::env::var(name).ok();
        let model = match work.target.open(&self.configured, variable) {
            Ok(model) => model.sharing(self.manner(&work.target)),
            Err(error) => return Ended::Later(Later::Rest(Resting::Service(work.target), error)),
        };
        let (mut drafts, mut judged) = (Vec::new(), None);
        let outcomes = runs.iter().map(|run| Outcome::from(run.outcome.status)).collect();
        // A label that came while the job waited may say that a run did not end as was held before.
        let has = |status: RunStatus| runs.iter().any(|run| run.outcome.status == status);
        let is_moot = match work.ask {
            Ask::Procedures => !has(RunStatus::Success),
            Ask::Contrast => !has(RunStatus::Success) || !(has(RunStatus::Failure) || has(RunStatus::Partial)),
            Ask::Lessons | Ask::Judge => false,
        };
        if is_moot {
            tracing::info!(job = %job.id(), ask = work.ask.as_str(), "by their labels, the runs do not tell what was wanted");
            return Ended::Output(Box::new(JobOutput { work, drafts, judged, outcomes }));
        }
        let wants_verdict = work.ask == Ask::Judge || work.ask == Ask::Lessons;
        if let Some(run) = runs.first_mut()
            && wants_verdict
            && run.outcome.status == RunStatus::Unknown
        {
            if work.ask == Ask::Lessons && !work.judge {
                return Ended::Failed("the run has no outcome label, and the model is not to judge".into());
            }
            match self.verdict(&model, run, &work).await {
                Ok(Ok(true)) => judged = Some(run.clone()),
                // It cannot be told how the run ended, so it teaches nothing; that is an end too.
                Ok(Ok(false)) => {}
                Ok(Err(problem)) => return Ended::Failed(problem),
                Err(trouble) => return self.trouble(job, &work, trouble),
            }
        } else if work.ask != Ask::Judge && runs.iter().all(|run| run.outcome.status != RunStatus::Unknown) {
            match self.lessons(memory, &model, runs, &work).await {
                Ok(Ok(checked)) => {
                    if checked.drafts.is_empty() {
                        tracing::info!(job = %job.id(), none = checked.none, relearned = checked.relearned, "no lesson");
                    }
                    drafts = checked.drafts;
                }
                Ok(Err(problem)) => return Ended::Failed(problem),
                Err(trouble) => return self.trouble(job, &work, trouble),
            }
        }
        self.state().rests.remove(&Resting::Service(work.target.clone()));
        Ended::Output(Box::new(JobOutput { work, drafts, judged, outcomes }))
    }

    fn trouble(&self, job: &Job, work: &Work, trouble: Trouble) -> Ended {
        let error = match trouble {
            Trouble::Later(later) => return Ended::Later(later),
            Trouble::Call(error) => error,
        };
        let service = || Resting::Service(work.target.clone());
        let later = |error: &CallError| Ended::Later(Later::Rest(service(), error.to_string()));
        match &error {
            // A wrong key or name is put right by a person, for all jobs at once.
            CallError::Unreachable { .. } | CallError::Busy { .. } => later(&error),
            CallError::Refused { status: 401..=404, .. } => later(&error),
            CallError::Refused { .. } => Ended::Failed(error.to_string()),
            CallError::BadAnswer { .. } => {
                let mut state = self.state();
                let times = state.unusable.entry(job.id()).or_default();
                *times += 1;
                if *times >= MAX_UNUSABLE { Ended::Failed(error.to_string()) } else { later(&error) }
            }
        }
    }

    /// A model's verdict on a run, put into it; an error is a problem with the answer.
    async fn verdict(&self, model: &ChatModel, run: &mut Run, work: &Work) -> Result<Result<bool, String>, Trouble> {
        let asked = prompt::of(Ask::Judge, &[run], work.prompt_bytes as usize);
        let by = model.name();
        let mut read = |text: &str| answer::verdict(text).and_then(|told| check::verdict(&told, run, &by));
        let first = self.call(model, work, &asked, &[]).await?;
        let problem = match read(&first) {
            Ok(labelled) => return Ok(Ok(labelled)),
            Err(problem) => problem,
        };
        let objection = prompt::objection(&[problem]);
        let second = self.call(model, work, &asked, &[Reply { answered: &first, objection: &objection }]).await?;
        Ok(read(&second).map_err(|problem| format!("the model gave no usable verdict, twice: {problem}")))
    }

    /// The lessons that a model draws; an error is a problem with the answer.
    async fn lessons(
        &self,
        memory: &Memory,
        model: &ChatModel,
        runs: &[Run],
        work: &Work,
    ) -> Result<Result<Checked, String>, Trouble> {
        let runs: Vec<&Run> = runs.iter().collect();
        let asked = prompt::of(work.ask, &runs, work.prompt_bytes as usize);
        let by = model.name();
        let read = |text: &str| read_lessons(text, work.ask, &runs, &by, memory);
        let first = self.call(model, work, &asked, &[]).await?;
        let before = read(&first);
        if before.problems.is_empty() {
            return Ok(Ok(before));
        }
        let objection = prompt::objection(&before.problems);
        let second = self.call(model, work, &asked, &[Reply { answered: &first, objection: &objection }]).await;
        let after = match second {
            Ok(second) => read(&second),
            // What was good in the first answer is not given up because nobody answers any more.
            Err(_) if !before.drafts.is_empty() => return Ok(Ok(before)),
            Err(trouble) => return Err(trouble),
        };
        let best = if after.drafts.len() >= before.drafts.len() { after } else { before };
        if best.drafts.is_empty() && !best.problems.is_empty() {
            return Ok(Err(format!("the model gave no usable lesson, twice: {}", best.problems.join("; "))));
        }
        Ok(Ok(best))
    }

    /// One call within the budget.
    async fn call(
        &self,
        model: &ChatModel,
        work: &Work,
        prompt: &Prompt,
        then: &[Reply<'_>],
    ) -> Result<String, Trouble> {
        let talk: usize = then.iter().map(|reply| reply.answered.len() + reply.objection.len()).sum();
        let tokens = prompt.tokens() + (talk as u64).div_ceil(4);
        let most = tokens + u64::from(MAX_ANSWER_TOKENS);
        if !self.state().budget.take(work.import, most) {
            return Err(Trouble::Later(Later::Budget));
        }
        self.state().used.calls += 1;
        let patience = Patience { timeout: self.timeout(work), ..Patience::BACKGROUND };
        let again = |error: &CallError| {
            let (mut state, used) = (self.state(), wasted(error, tokens));
            // A try that reached nobody leaves an import's call to the next one.
            let import = work.import.filter(|_| !error.reached_nobody());
            let free = state.budget.take_again(import, most, used);
            if free {
                state.used.calls += 1;
                state.used.tokens += used;
            }
            free
        };
        let asked = model.ask_while(prompt, then, patience, &again).await;
        let used = cost(&asked, tokens);
        let mut state = self.state();
        state.budget.settle(work.import, most, used);
        if asked.answer.as_ref().is_err_and(CallError::reached_nobody) {
            state.budget.reached_nobody(work.import);
        }
        state.used.tokens += used;
        drop(state);
        // Others may wait for the room.
        self.wake.notify_one();
        asked.answer.map_err(Trouble::Call)
    }

    /// What is known of how a service wants to be asked.
    fn manner(&self, target: &Target) -> Arc<Manner> {
        let mut state = self.state();
        if state.manners.len() >= MAX_MANNERS && !state.manners.contains_key(target) {
            state.manners.clear();
        }
        Arc::clone(state.manners.entry(target.clone()).or_default())
    }

    fn timeout(&self, work: &Work) -> Duration {
        let named = self.configured.timeout_s.filter(|_| self.configured.provider == Some(work.target.provider));
        Duration::from_secs(named.unwrap_or(super::config::DEFAULT_TIMEOUT_S))
    }
}

/// Tokens that a call used: what the service says, else about as many as there are in a prompt of `tokens` and the answer.
fn cost(asked: &Asked, tokens: u64) -> u64 {
    let estimated = match &asked.answer {
        Ok(text) => tokens + (text.len() as u64).div_ceil(4),
        Err(error) => wasted(error, tokens),
    };
    asked.tokens.unwrap_or(estimated)
}

/// Tokens that a try with a prompt of `tokens` may have cost though it brought nothing.
fn wasted(error: &CallError, tokens: u64) -> u64 {
    match error {
        // Nothing was done for it.
        CallError::Refused { .. } => 0,
        error if error.reached_nobody() => 0,
        // What a service did not answer in time it may have worked on, and want to be paid for.
        CallError::Unreachable { .. } | CallError::Busy { .. } => tokens,
        // Nobody knows how long it was.
        CallError::BadAnswer { .. } => tokens + u64::from(MAX_ANSWER_TOKENS),
    }
}

fn is_service(what: &Resting) -> bool {
    matches!(what, Resting::Service(_))
}

/// What an answer holds, and what is wrong with it.
pub(crate) fn read_lessons(text: &str, ask: Ask, runs: &[&Run], by: &str, memory: &Memory) -> Checked {
    match answer::lessons(text) {
        Ok(told) => check::lessons(told, ask, runs, by, &|id| memory.ingest().injected_lesson(id)),
        Err(problem) => Checked { problems: vec![problem], ..Checked::default() },
    }
}

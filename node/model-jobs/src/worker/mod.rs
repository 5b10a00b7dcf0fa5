//! The queue of model jobs, with its budget and retry state.
//!
//! A job whose service is unreachable, busy or misconfigured is requeued, and the service backs off exponentially with
//! jitter. A job fails, until `folklore jobs retry`, if its answer is unusable after one objection or its remote
//! runs stay unavailable for a week.
//!
//! Output is committed atomically with the job's removal. If that commit fails, only the commit is retried, so no
//! answer is paid for twice. [`budget`] limits usage per hour and per import.

pub(crate) mod budget;
pub(crate) mod calls;
pub(crate) mod compared;
pub(crate) mod direct_call;
pub(crate) mod job;
mod model;
pub(crate) mod question;
mod reassignment;
pub(crate) mod scheduler;
mod shedding;
mod slots;
mod small_context;
pub(crate) mod work;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, OnceLock},
    time::{Duration, Instant},
};

use folklore_api::{Ask, TimeMs};
use folklore_config::{
    InductionOptions, Target, Tuning,
    induction::{DEFAULT_CALLS_AN_HOUR, DEFAULT_TOKENS_AN_HOUR},
};
use folklore_models::chat::Manner;
use folklore_protocol::{Outcome, RunDigest};
use folklore_stats::{Meter, Usage, Used};
use folklore_store::storage::{
    bank::Store,
    error::WriteError,
    jobs::{JobId, Jobs},
};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;

pub(crate) use self::work::{InductionPlan, Work};
use self::{
    budget::{Amount, Budget},
    compared::Compared,
    reassignment::Reassignment,
    small_context::SmallContext,
};

/// Services whose API dialect is cached.
const MAX_MANNERS: usize = 64;

/// The job queue with its configuration, budget and retry state.
#[derive(Debug)]
pub struct Induction {
    /// The daemon's induction settings.
    pub configured: InductionOptions,
    /// The durable queue.
    pub jobs: Jobs,
    tuning: Tuning,
    usage: Arc<Usage>,
    reassignment: OnceLock<Reassignment>,
    store: Store,
    state: Mutex<State>,
    /// Held while room is made in the queue, so that no other run takes it.
    shedding: Mutex<()>,
    wake: Notify,
    /// Wakes jobs that are waiting to retry a commit.
    retry_commits: Notify,
}

/// Keeps the budget of a running import open. Once dropped, the budget lasts only while jobs refer to it.
#[derive(Debug)]
pub struct OpenImport {
    /// The budget id that the import's jobs carry.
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
    backoffs: BTreeMap<BackoffKey, Backoff>,
    /// Each service's API dialect, learned from its responses.
    manners: BTreeMap<Target, Arc<Manner>>,
    bad_answers: BTreeMap<JobId, u32>,
    /// The tokens for the next prompt of each job whose call has timed out.
    rooms_after_timeout: BTreeMap<JobId, u64>,
    commit_errors: BTreeMap<JobId, String>,
    /// Why the latest call has failed, if it has.
    call_error: Option<String>,
    budget: Budget,
    compared: Compared,
    screening_pause: Option<String>,
    verdict_pause: Option<String>,
    small_context: Option<SmallContext>,
    /// Totals since the daemon started.
    used: Used,
}

/// The subject of a backoff.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum BackoffKey {
    /// A failing service; delays all its jobs.
    Service(Target),
    /// A job whose remote runs are unavailable.
    Job(JobId),
}

#[derive(Debug)]
struct Backoff {
    /// The first of the consecutive failures.
    since: Instant,
    until: Instant,
    pause: Duration,
    error: String,
}

/// Queue status for display.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Progress {
    /// Waiting and running jobs.
    pub waiting: usize,
    /// Failed jobs, which a user must retry or drop.
    pub failed: usize,
    /// Why jobs are delayed: a failed commit, an exhausted budget or a failing service.
    pub error: Option<String>,
    /// Seconds until the next retry.
    pub rests_s: Option<u64>,
}

impl Induction {
    /// Restores the budget and history from `store`, which must be the store of `jobs`.
    #[must_use]
    pub fn new(configured: InductionOptions, jobs: Jobs, store: Store) -> Self {
        let limit = Amount {
            calls: configured.calls_an_hour.unwrap_or(DEFAULT_CALLS_AN_HOUR).into(),
            tokens: configured.tokens_an_hour.unwrap_or(DEFAULT_TOKENS_AN_HOUR),
        };
        let state = State {
            backoffs: BTreeMap::new(),
            manners: BTreeMap::new(),
            bad_answers: BTreeMap::new(),
            rooms_after_timeout: BTreeMap::new(),
            commit_errors: BTreeMap::new(),
            call_error: None,
            budget: Budget::new(limit, store.setting(budget::SETTING).as_deref(), TimeMs::now().0),
            compared: Compared::from_bytes(store.setting(compared::SETTING).as_deref()),
            screening_pause: None,
            verdict_pause: None,
            small_context: None,
            used: Used::default(),
        };
        Self {
            configured,
            jobs,
            tuning: Tuning::default(),
            usage: Arc::default(),
            reassignment: OnceLock::new(),
            store,
            state: Mutex::new(state),
            shedding: Mutex::default(),
            wake: Notify::new(),
            retry_commits: Notify::new(),
        }
    }

    pub fn with_tuning(self, tuning: Tuning) -> Self {
        Self { tuning, ..self }
    }

    /// Counts the model's calls in `usage`.
    pub fn with_usage(self, usage: Arc<Usage>) -> Self {
        Self { usage, ..self }
    }

    /// Names the daemon's servers and keys that the configured client does not get, if there are any.
    pub fn withheld_from_client(&self) -> Option<String> {
        let target = self.configured.target().ok()?;
        let notice = self.tuning.client(&target, std::path::PathBuf::new())?.withheld_notice()?;
        Some(format!("{} uses its own login and settings: {notice}", target.name()))
    }

    /// How long an unanswered episode is left to its agent. `None` if reflection is off.
    pub fn reflection_wait(&self) -> Option<Duration> {
        self.tuning.episode_wait(&self.configured)
    }

    /// The model that judges incoming lessons, if there is one.
    pub fn screening_plan(&self) -> Option<InductionPlan> {
        if self.tuning.screen == Some(false) {
            return None;
        }
        InductionPlan::of(&self.configured).ok()
    }

    /// Why incoming lessons wait for the model's verdict, if they do.
    pub fn screening_pause(&self) -> Option<String> {
        self.state().screening_pause.clone()
    }

    pub fn set_screening_pause(&self, cause: Option<String>) {
        self.state().screening_pause = cause;
    }

    /// Why held lessons get no verdict from the model, if some do not.
    pub fn verdict_pause(&self) -> Option<String> {
        self.state().verdict_pause.clone()
    }

    pub fn set_verdict_pause(&self, cause: Option<String>) {
        self.state().verdict_pause = cause;
    }

    /// Whether calls outside the queue must wait for the next hour. The other half of the budget is for jobs.
    pub fn is_budget_half_used(&self) -> bool {
        let (used, limit) = self.state().budget.of_hour();
        used.calls * 2 >= limit.calls || used.tokens * 2 >= limit.tokens
    }

    /// Whether the user has set an hourly budget. Only the default one yields to a bulk import's own.
    fn has_own_hourly_budget(&self) -> bool {
        self.configured.calls_an_hour.is_some() || self.configured.tokens_an_hour.is_some()
    }

    pub fn has_wide_window(&self) -> bool {
        self.tuning.has_wide_window()
    }

    pub fn has_playbooks(&self) -> bool {
        self.tuning.has_playbooks()
    }

    /// The value of `induction.playbook`.
    pub fn playbook_setting(&self) -> Option<bool> {
        self.tuning.playbook
    }

    /// The tokens that `induction.context_tokens` leaves for a prompt to a model.
    pub fn prompt_room(&self, target: &Target) -> Option<u64> {
        self.tuning.context_tokens(target).map(calls::room_in_window)
    }

    /// The value of `induction.window`.
    pub fn window_setting(&self) -> Option<usize> {
        self.tuning.window
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    /// Notifies the worker of new jobs.
    pub fn wake(&self) {
        self.wake.notify_one();
    }

    /// Cancels all backoffs and retries at once. What was learned of services is dropped, as they may have changed.
    pub fn hurry(&self) {
        self.state().backoffs.clear();
        self.state().manners.clear();
        self.state().small_context = None;
        self.wake.notify_one();
        self.retry_commits.notify_waiters();
    }

    /// Why the latest call has failed, or why a service cannot be called at all.
    pub fn failure(&self) -> Option<String> {
        let state = self.state();
        let now = Instant::now();
        let mut backoffs = state.backoffs.iter();
        let resting = backoffs.find(|(key, backoff)| matches!(key, BackoffKey::Service(_)) && backoff.until > now);
        resting.map(|(_, backoff)| backoff.error.clone()).or_else(|| state.call_error.clone())
    }

    /// The current status.
    pub fn progress(&self) -> Progress {
        let (waiting, failed) = self.jobs.counts();
        // An error matters only while jobs are waiting.
        if waiting == 0 {
            return Progress { failed, ..Progress::default() };
        }
        let held = self.held_imports();
        let state = self.state();
        let now = Instant::now();
        let backoff = state.backoffs.values().filter(|backoff| backoff.until > now).min_by_key(|backoff| backoff.until);
        let commit_error = state.commit_errors.values().next().cloned();
        let error = commit_error
            .or_else(|| state.budget.hour_shortage())
            .or_else(|| held.iter().find_map(|id| state.budget.import_shortage(*id)))
            .or_else(|| backoff.map(|backoff| backoff.error.clone()))
            .or_else(|| state.budget.shortage_outside_production());
        let rests_s = backoff.map(|backoff| backoff.until.duration_since(now).as_secs());
        Progress { waiting, failed, error, rests_s }
    }

    /// The current gauges.
    pub fn meter(&self) -> Meter {
        let (waiting, failed) = self.jobs.counts();
        let running = self.jobs.running();
        let state = self.state();
        let now = Instant::now();
        let (used, limit) = state.budget.of_hour();
        let resting =
            state.backoffs.iter().filter(|(key, backoff)| matches!(key, BackoffKey::Service(_)) && backoff.until > now);
        Meter {
            waiting: waiting.saturating_sub(running) as u64,
            running: running as u64,
            failed: failed as u64,
            resting: resting.count() as u64,
            calls: (used.calls, limit.calls),
            tokens: (used.tokens, limit.tokens),
            used: state.used,
        }
    }

    /// Opens a durable budget for one import. Returns `None` if too many are open.
    ///
    /// # Errors
    /// If the budget cannot be saved.
    pub fn open_import(self: &Arc<Self>, limit: Amount) -> Result<Option<OpenImport>, WriteError> {
        let opened = {
            let mut state = self.state();
            // Read under the lock, so the jobs of an import that just finished are seen.
            let wanted = self.imports();
            state.budget.open_import(limit, TimeMs::now().0, &wanted)
        };
        let opened = opened.map(|id| OpenImport { id, induction: Arc::clone(self) });
        self.keep_spending()?;
        Ok(opened)
    }

    /// Removes the budgets of these imports.
    ///
    /// # Errors
    /// If the change cannot be saved; it then lasts until the next restart.
    pub fn lift(&self, imports: &[u64]) -> Result<(), WriteError> {
        // Skip the write, so that retrying other jobs works on a full disk.
        if imports.is_empty() {
            return Ok(());
        }
        imports.iter().for_each(|id| self.state().budget.lift(*id));
        self.keep_spending()
    }

    fn works(&self) -> impl Iterator<Item = Work> {
        self.jobs.list().into_iter().filter_map(|(job, _)| Work::from_bytes(&job.work).ok())
    }

    /// The import budgets that queued jobs refer to.
    fn imports(&self) -> Vec<u64> {
        self.works().filter_map(|work| work.import).collect()
    }

    /// The run groups of queued contrast jobs.
    #[must_use]
    pub fn waiting_contrasts(&self) -> BTreeSet<Vec<RunDigest>> {
        self.works().filter(|work| work.ask == Ask::Contrast).map(|work| work.runs).collect()
    }

    /// The runs of queued lesson and procedure jobs.
    #[must_use]
    pub fn waiting_runs(&self) -> BTreeSet<RunDigest> {
        self.works()
            .filter(|work| matches!(work.ask, Ask::Lessons | Ask::Procedures))
            .flat_map(|work| work.runs)
            .collect()
    }

    /// Whether a model has already processed these runs with these outcomes.
    #[must_use]
    pub fn was_compared(&self, work: &Work, outcomes: &[Outcome]) -> bool {
        self.state().compared.has(work, outcomes)
    }

    /// The setting that marks a comparison as done. Commit it with the job's output.
    #[must_use]
    pub fn with_compared(&self, work: &Work, outcomes: &[Outcome]) -> Option<(String, Vec<u8>)> {
        let compared = self.state().compared.with(work, outcomes)?;
        Some((compared::SETTING.to_owned(), compared.to_bytes()))
    }

    /// Marks a comparison as done in memory, after its commit.
    pub fn note_compared(&self, work: &Work, outcomes: &[Outcome]) {
        let mut state = self.state();
        if let Some(compared) = state.compared.with(work, outcomes) {
            state.compared = compared;
        }
    }

    /// Imports with queued jobs and an exhausted budget.
    #[must_use]
    pub fn held_imports(&self) -> Vec<u64> {
        let mut spent = self.state().budget.spent_imports();
        if !spent.is_empty() {
            let wanted = self.imports();
            spent.retain(|id| wanted.contains(id));
        }
        spent
    }

    /// The current usage as a store setting.
    #[must_use]
    pub fn spending(&self) -> (String, Vec<u8>) {
        (budget::SETTING.to_owned(), self.state().budget.to_bytes(TimeMs::now().0))
    }

    /// Saves the current usage outside a job's commit.
    ///
    /// # Errors
    /// If the write fails; a restart then forgets the unsaved usage.
    pub(crate) fn keep_spending(&self) -> Result<(), WriteError> {
        let (name, value) = self.spending();
        self.store.set_setting(&name, &value)
    }

    /// The cached API dialect of a service.
    fn manner(&self, target: &Target) -> Arc<Manner> {
        let mut state = self.state();
        if state.manners.len() >= MAX_MANNERS && !state.manners.contains_key(target) {
            state.manners.clear();
        }
        Arc::clone(state.manners.entry(target.clone()).or_default())
    }
}

//! The run service: begin, checkpoint, end and resume runs.
//!
//! An open run that is not shared keeps personal data such as addresses, because the agent that resumes it needs them.
//! Credentials are always redacted. Anything derived from the run (the finished run, prompts, lists) is fully redacted.

mod choice;
mod continuation;
mod convert;
mod counting;
mod ending;
mod failover;
mod lookup;
mod metering;
mod states;
mod steps;

use std::{collections::BTreeSet, sync::Arc};

use folklore_api::{self as api, ApiError, ApiResult, TimeMs};
use folklore_banks::{
    Banks,
    stored_names::{given_name, is_marked},
    to_view,
};
use folklore_config::refuse_secret;
use folklore_events::rejected_observation;
use folklore_formats::brief;
use folklore_ingest::Ingest;
use folklore_privacy::{PromptAndTools, Redactions, altered, placeholder, redacted};
use folklore_protocol::{BankId, Lesson, LessonId, Outcome};
use folklore_recall::{AgentSetup, Deliveries, TrialRun};
use folklore_run_log::LiveRuns;
use folklore_scope::{
    Environment,
    environment::{self, environment_of},
};
use folklore_stats::RunKey;
use folklore_store::{
    catalogue::QueryOptions,
    run::{self, Run, Step},
    storage::runs::{
        log::{Checkpoint, Lease, MAX_OPEN_RUNS, NewRun, RunError, RunId, RunInfo},
        state::STATE_PREFIX,
    },
};
use folklore_workspace::project;
use folklore_writer::LessonWriter;

use self::{
    choice::{choose, unshared_run},
    convert::{step_view, to_branch, to_step, without_state},
    failover::Wanted,
    lookup::{copies_named, name_to_store, only_one, redacted_classes},
    steps::redacted_step,
};
pub(crate) use self::{
    convert::{to_detail, to_run, to_summary},
    ending::current_outcome,
    failover::Failover,
    lookup::open_runs_of_task,
    states::{StateLogs, States},
};
use super::recall::Recall;

/// Earlier lessons that `resume` delivers again.
const MAX_REDELIVERED: usize = 16;
/// The open runs of all environments other than production, so that a load test leaves production room.
const MAX_OPEN_OUTSIDE_PRODUCTION: usize = MAX_OPEN_RUNS / 2;

pub struct Runs {
    pub(crate) ingest: Ingest,
    pub(crate) banks: Arc<Banks>,
    pub(crate) failover: Arc<Failover>,
    pub(crate) recall: Arc<Recall>,
    pub(crate) deliveries: Arc<Deliveries>,
    pub(crate) live_runs: Arc<LiveRuns>,
    pub(crate) lesson_writer: LessonWriter,
}

impl Runs {
    /// Begins a run, and notes the agent's system prompt and tools for the lessons of the run's bank.
    ///
    /// With an idempotency `key`, the run's id is derived from the request, so a retry finds the run that it began.
    pub fn begin(&self, request: api::PromptedBeginRequest, key: Option<&str>) -> ApiResult<api::BeginResponse> {
        let api::PromptedBeginRequest { begin, system_prompt, tools } = request;
        let bank = self.banks.resolve(begin.bank.as_deref())?;
        let tools: Vec<String> = tools.into_iter().map(|tool| serde_json::Value::Object(tool).to_string()).collect();
        let operator = PromptAndTools::new(&system_prompt, tools.iter().map(String::as_str));
        let operator = PromptAndTools::with_agent_name(operator, begin.agent_name.as_deref());
        let is_fleet = self.ingest.library().is_fleet_bank(&bank.id);
        let work = match &operator {
            Some(operator) if is_fleet || operator.agent_name().is_some() => {
                self.ingest.identify_agent(operator, begin.name.as_ref().unwrap_or(&begin.task))
            }
            _ => Vec::new(),
        };
        let project = project::main_name(&tags_of(&begin, self.banks.view.environment)?);
        let chosen_name = begin.name.clone();
        let (begun, info) = self.begin_tagged(begin, key, work.clone())?;
        self.live_runs.with_recorded(&info, |run| {
            if let Some(operator) = &operator {
                run.set_up(bank.id, operator, &work);
            }
            run.save_setup()
        })?;
        if let Some(operator) = operator
            && !work.is_empty()
        {
            let confined = self.banks.view.bank.is_some();
            let setup = AgentSetup { bank: Some(bank.id.to_string()), confined, work, tools: Vec::new() };
            self.ingest.library().setups.note(&project, setup, operator, self.ingest.now_ms());
        }
        Ok(api::BeginResponse { name: chosen_name.unwrap_or(begun.name), ..begun })
    }

    /// The tags `work` are no part of the request, because an upcoming run's id is derived without them.
    fn begin_tagged(
        &self,
        request: api::BeginRequest,
        key: Option<&str>,
        work: Vec<String>,
    ) -> ApiResult<(api::BeginResponse, RunInfo)> {
        let shared = request.bank.is_some();
        let bank = self.banks.resolve(request.bank.as_deref())?;
        self.ingest.check_may_write(&bank.id)?;
        let id = key.map_or_else(run_id, |key| Ok(derived_run_id(&self.banks, bank.id, key, &request)))?;
        let tags = tags_of(&request, self.banks.view.environment)?;
        let mut run = Run {
            task_key: request.task_key.unwrap_or_default(),
            task: request.task,
            domain: request.domain,
            agent: request.agent,
            tags,
            ..Run::default()
        };
        run.tags.extend(work);
        // Clean first: a zero-width character could hide a secret from the rules.
        run.tidy();
        if run.task.is_empty() {
            return Err(ApiError::bad_request("the task is empty: say what is to be done"));
        }
        let shared = shared && !bank.is_public() && !folklore_banks::local_bank::is_local(&bank);
        let given_task = std::mem::take(&mut run.task);
        let mut redactions = Redactions::default();
        redactions.sanitize_run(&mut run, run::MAX_STEP_TEXT_BYTES);
        if run.task_key.is_empty() {
            // The key outlives the run, and other nodes may learn it.
            run.task_key = Run::key_from_task(&redacted(&given_task));
        }
        run.task.clone_from(&given_task);
        redactions.redact(&mut run.task, redacted_classes(shared));
        // A placeholder may be longer than the secret it replaces.
        run.tidy();
        let name = request.name.unwrap_or_else(|| id.to_string().chars().take(12).collect());
        refuse_secret("run", &name)?;
        if name.starts_with(STATE_PREFIX) {
            return Err(RunError::BadName(brief(&name)).into());
        }
        // The check must see the name before a mark shortens it.
        format!("{name}@1").parse::<Lease>()?;
        let environment = Environment::of(&run.tags);
        let name = name_to_store(&self.banks, &name, environment);
        self.note_credentials(&name, &given_task, &run.task)?;
        let (task_key, task, tags) = (run.task_key, run.task, run.tags);
        let new =
            NewRun { id, name, bank: bank.id, shared, task_key, task, domain: run.domain, agent: run.agent, tags };
        if self.banks.store.run_info(&new.name).is_err() {
            self.make_room(environment)?;
        }
        let lease = match self.banks.store.begin_run(new, self.ingest.now_ms()) {
            // Always the first lease: a late retry must not undo a takeover.
            Err(RunError::Taken { name, .. }) if self.banks.store.run_info(&name).is_ok_and(|run| run.id == id) => {
                Lease { name, number: 1 }
            }
            result => result.map_err(|error| self.begin_error(error))?,
        };
        self.deliveries.announce(&lease.name)?;
        let info = self.banks.store.run_info(&lease.name)?;
        let response = api::BeginResponse {
            run: lease.to_string(),
            name: lease.name,
            lease: lease.number,
            bank: bank.id.to_string(),
            shared,
            state: info.state.to_string(),
            redacted: redactions.report(),
        };
        Ok((response, info))
    }

    /// Run names and the limit on open runs are node-wide, so the store's errors may describe an invisible run.
    fn begin_error(&self, error: RunError) -> ApiError {
        let is_hidden = |name: &str| self.banks.view.run(&self.banks.store, name).is_err();
        match &error {
            RunError::Taken { name, .. } if is_hidden(name) => {
                ApiError::new(api::ErrorCode::Conflict, "that run name is not available: choose another")
            }
            RunError::Taken { name, .. } => {
                match self.banks.store.run_info(name).map(|run| self.failover.check_current(&run)) {
                    Ok(Err(replaced)) => {
                        ApiError::new(api::ErrorCode::Conflict, format!("that name is in use: {}", replaced.message))
                    }
                    _ => error.into(),
                }
            }
            RunError::TooManyRuns(oldest) if is_hidden(oldest) => {
                ApiError::refused("this node has too many open runs: end one, or try again later")
            }
            _ => error.into(),
        }
    }

    /// Remembers the credentials that became placeholders in a run's text, because a lesson may repeat one.
    fn note_credentials(&self, name: &str, given: &str, stored: &str) -> ApiResult<()> {
        if placeholder::occurs_in(stored) {
            self.ingest.values.note_unredacted(name, &run::clean(given))?;
        }
        Ok(())
    }

    pub(crate) fn step(&self, request: api::StepRequest) -> ApiResult<api::StepResponse> {
        let lease = self.banks.lease(&request.run)?;
        // An ended run is rejected by the store below.
        let info = self.banks.store.run_info(&lease.name).ok();
        if let Some(info) = &info {
            self.failover.check_current(info)?;
        }
        let [think, action, observation] =
            [&request.think, &request.action, &request.observation].map(|text| run::clean(text));
        let mut given = Step { think, action, observation };
        if given == Step::default() {
            return Err(ApiError::bad_request("the step is empty: give 'think', 'action' or 'observation'"));
        }
        if request.started && given.action.is_empty() {
            return Err(ApiError::bad_request(
                "a started mark needs an 'action': a later step with the same action records its result",
            ));
        }
        if request.started && !request.settles.is_empty() {
            return Err(ApiError::bad_request(
                "a started mark settles nothing: put 'settles' in the step that determined the earlier results",
            ));
        }
        if request.rejected {
            if request.started || given.action.is_empty() {
                return Err(ApiError::bad_request("a rejected step needs its call as 'action', and is not 'started'"));
            }
            given.observation = rejected_observation(&given.observation);
        }
        let n = request.n;
        let leased = info.as_ref().filter(|info| info.ended.is_none() && info.lease == lease.number);
        if let Some(info) = leased {
            self.admit(info, &request, &mut given)?;
        }
        let mut redactions = Redactions::default();
        let mut step = redacted_step(&given, info.as_ref().is_some_and(|info| info.shared), &mut redactions);
        if altered::would_change(&request.action) && info.iter().any(|it| self.ingest.library().has_examples(&it.bank))
        {
            altered::mark(&mut step.think);
        }
        self.note_values(&lease.name, &given, &step)?;
        let store = &self.banks.store;
        let (known, next, state) = if request.started {
            store.mark_started(&lease, n, &step, self.ingest.now_ms())?;
            let info = store.run_info(&lease.name)?;
            (false, info.steps.saturating_add(1), info.state)
        } else {
            let settles = leased.map(|info| self.settled_by(info, &request, &step)).transpose()?.unwrap_or_default();
            let now_ms = self.ingest.now_ms();
            let done = store.record_step_with(&lease, n, &step, &settles, now_ms)?;
            if let Some(info) = leased.filter(|_| !done.known) {
                self.stepped(info, n, now_ms, &given, &step)?;
            }
            (done.known, n.saturating_add(1), done.state)
        };
        if !known {
            self.deliveries.announce(&lease.name)?;
        }
        Ok(api::StepResponse {
            run: lease.to_string(),
            n,
            next,
            state: state.to_string(),
            known,
            started: request.started,
            redacted: redactions.report(),
        })
    }

    pub(crate) fn resume(&self, request: &api::ResumeRequest) -> ApiResult<api::ResumeResponse> {
        self.resume_in(self.banks.view.environment, request)
    }

    fn resume_in(&self, environment: Environment, request: &api::ResumeRequest) -> ApiResult<api::ResumeResponse> {
        if request.k > api::MAX_K {
            return Err(ApiError::bad_request(format!("k is 0 to {}", api::MAX_K)));
        }
        let wanted = match (&request.run, &request.task) {
            (Some(run), None) => Wanted::Named(run.rsplit_once('@').map_or(run.as_str(), |(name, _)| name)),
            (None, Some(task)) => Wanted::Task(task),
            _ => return Err(ApiError::bad_request("name either a run or its task")),
        };
        let (lease, mut notes) = self.acquire(environment, &wanted)?;
        let Checkpoint { info, steps, uncertain, beyond } = without_state(self.banks.store.checkpoint(&lease.name)?);
        let options = QueryOptions { k: request.k, bank: Some(info.bank), ..QueryOptions::default() };
        let mut answer = (request.k > 0).then(|| self.recall.for_resume(&info.task, options, &lease)).transpose()?;
        let hits = answer.as_mut().map(api::RecallResponse::take_hits).unwrap_or_default();
        let given = if answer.is_some() { self.earlier_lessons(&lease, &info, &hits)? } else { Vec::new() };
        for lesson in hits.iter().map(|hit| &hit.lesson).chain(&given) {
            self.ingest.usage().gave_lesson(info.bank, lesson);
        }
        let (embedder, note, reason) =
            answer.as_ref().map_or((None, None, None), |a| (a.embedder.clone(), a.note.clone(), a.reason));
        notes.extend(note);
        let state = info.state.to_string();
        let next = info.steps.saturating_add(1);
        Ok(api::ResumeResponse {
            run: lease.to_string(),
            name: given_name(&lease.name).to_owned(),
            lease: lease.number,
            bank: info.bank.to_string(),
            began: TimeMs(info.began_ms),
            next,
            state,
            lost_after: info.lost_after,
            beyond: beyond.into_iter().map(to_step).collect(),
            branch: info.branch.as_ref().map(to_branch),
            task: info.task,
            task_key: info.task_key,
            domain: info.domain,
            agent: info.agent,
            steps: steps.into_iter().map(to_step).collect(),
            uncertain: uncertain
                .into_iter()
                .map(|mark| step_view(mark.n, mark.what, mark.at_ms, String::new()))
                .collect(),
            lessons: hits,
            given,
            reason,
            embedder,
            note: (!notes.is_empty()).then(|| notes.join("\n")),
        })
    }

    /// The latest lessons delivered under earlier leases, if agents still get them and `hits` lacks them.
    fn earlier_lessons(&self, lease: &Lease, info: &RunInfo, hits: &[api::Hit]) -> ApiResult<Vec<api::LessonView>> {
        let in_answer: BTreeSet<&str> =
            hits.iter().flat_map(|hit| hit.also.iter().chain([&hit.lesson.id])).map(String::as_str).collect();
        let catalogue = &self.banks.catalogue;
        let eligibility = self.recall.eligibility(Some(info.bank), environment_of(&info.tags));
        let is_due = |id: &&LessonId| {
            !in_answer.contains(id.to_string().as_str())
                && eligibility.allows(id)
                && catalogue.kept_back_by(id).is_none()
        };
        let mut given = Vec::new();
        for id in info.given.iter().rev().filter(is_due).take(MAX_REDELIVERED) {
            given.extend(catalogue.lesson(id)?);
        }
        self.recall.give(lease, &given.iter().map(Lesson::id).collect::<Vec<_>>())?;
        given.reverse();
        Ok(given.iter().map(to_view).collect())
    }

    /// At the limit on open runs, closes the longest idle one that another branch has replaced.
    fn make_room(&self, environment: Environment) -> ApiResult<()> {
        let open = self.failover.open_runs();
        let outside = open.iter().filter(|run| environment_of(&run.tags).is_some()).count();
        let is_share_used = !environment.is_production() && outside >= MAX_OPEN_OUTSIDE_PRODUCTION;
        if open.len() < MAX_OPEN_RUNS && !is_share_used {
            return Ok(());
        }
        let view = self.banks.view;
        let visible = open.into_iter().rev().filter(|run| view.shows(&self.banks.store, &run.bank));
        for info in visible.filter(|run| environment.reaches(Environment::of(&run.tags))) {
            if self.failover.successor(&info)?.is_some() {
                let lease = Lease { name: info.name, number: info.lease };
                return self.grade(lease.to_string(), Outcome::Unknown.into()).map(drop);
            }
        }
        if is_share_used {
            return Err(ApiError::refused(format!(
                "the limit of {MAX_OPEN_OUTSIDE_PRODUCTION} open runs outside production is reached: end an abandoned \
                 one ('folklore runs' lists them)"
            )));
        }
        Ok(())
    }

    /// Takes a lease on the wanted run, wherever it is. Also returns warnings for the agent.
    fn acquire(&self, environment: Environment, wanted: &Wanted<'_>) -> ApiResult<(Lease, Vec<String>)> {
        if let Wanted::Named(given) = wanted
            && !wanted.is_unique()
            && let stored = name_to_store(&self.banks, given, environment)
            && is_marked(&stored)
        {
            match self.acquire_stored(environment, &Wanted::Named(&stored)) {
                // At another member, or from an earlier release, the run may have the plain name.
                Err(error) if error.code == api::ErrorCode::NotFound => {}
                result => return result,
            }
        }
        self.acquire_stored(environment, wanted)
    }

    fn acquire_stored(&self, environment: Environment, wanted: &Wanted<'_>) -> ApiResult<(Lease, Vec<String>)> {
        if let Some(run) = unshared_run(&self.banks, environment, wanted)? {
            return Ok((self.banks.store.take_lease(&run.name, self.ingest.now_ms())?, Vec::new()));
        }
        let room = self.make_room(environment);
        let search = self.failover.search_in(environment, wanted)?;
        let found = choose(&self.banks, wanted, &search)?;
        if !found.is_open_here() {
            room?;
        }
        let (lease, mut warnings) = self.failover.acquire(found)?;
        if warnings.is_empty() {
            warnings.extend(search.doubt(self.banks.me, found));
        }
        Ok((lease, warnings))
    }

    /// Drops the copy of a peer's run and prevents it from being copied again.
    pub(crate) fn drop_copy(&self, name: &str) -> ApiResult<api::DropRunResponse> {
        let named = copies_named(&self.banks, name);
        let named = if named.is_empty() { vec![self.banks.view.run(&self.banks.store, name)?] } else { named };
        let run = only_one(named, "with that name")?;
        self.banks.store.drop_copy(&run.id)?;
        Ok(api::DropRunResponse {
            name: run.name,
            id: run.id.to_string(),
            copy_of: run.copy_of.map(|node| node.to_string()).unwrap_or_default(),
            steps: run.steps,
        })
    }
}

/// The key that the run of this `begin` will have in trials.
pub(crate) fn upcoming_key(banks: &Banks, key: &str, request: &api::BeginRequest) -> ApiResult<RunKey> {
    let bank = banks.resolve(request.bank.as_deref())?.id;
    let mut run =
        Run { agent: request.agent.clone(), tags: tags_of(request, banks.view.environment)?, ..Run::default() };
    run.tidy();
    Redactions::default().sanitize_run(&mut run, run::MAX_STEP_TEXT_BYTES);
    Ok(TrialRun::key(derived_run_id(banks, bank, key, request), &bank, &run.agent, &run.tags))
}

/// The tags of a new run, in its environment.
fn tags_of(request: &api::BeginRequest, environment: Environment) -> ApiResult<Vec<String>> {
    let mut tags = request.tags.clone();
    if let Some(name) = environment.name() {
        environment::enter_recorded(&mut tags, name)?;
    }
    Ok(tags)
}

fn derived_run_id(banks: &Banks, bank: BankId, key: &str, request: &api::BeginRequest) -> RunId {
    let request = api::BeginRequest { environment: banks.view.environment.name().map(String::from), ..request.clone() };
    let input = serde_json::json!([banks.me.to_string(), bank.to_string(), key, request]).to_string();
    let hash = blake3::derive_key("folklore 2026 idempotent run id v1", input.as_bytes());
    RunId(std::array::from_fn(|at| hash[at]))
}

fn run_id() -> ApiResult<RunId> {
    let mut id = [0; 16];
    getrandom::fill(&mut id).map_err(|error| ApiError::failed(format!("no randomness: {error}")))?;
    Ok(RunId(id))
}

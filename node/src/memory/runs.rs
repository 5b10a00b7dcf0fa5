//! The run service: begin, checkpoint, end and resume runs.
//!
//! An open run that is not shared keeps personal data such as addresses, because the agent that resumes it needs them.
//! Credentials are always redacted. Anything derived from the run (the finished run, prompts, lists) is fully redacted.

mod choice;
mod continuation;
mod convert;
mod correction;
mod counting;
mod failover;
mod lookup;
mod metering;
mod states;

use std::{collections::BTreeSet, sync::Arc};

use folklore_protocol::{AuthorId, BankId, Lesson, LessonId, Outcome, RunDigest};
use folklore_store::{
    catalogue::QueryOptions,
    run::{self, Run, Step, digest_hex},
    storage::runs::{
        log::{Checkpoint, Ending, Lease, MAX_OPEN_RUNS, NewRun, RunError, RunId, RunInfo},
        state::STATE_PREFIX,
    },
};

use self::{
    choice::{choose, unshared_run},
    convert::{finished, repeated_end, step_view, to_branch, to_step, without_state},
    failover::Wanted,
    lookup::{copies_named, only_one, redacted_classes},
};
pub(super) use self::{
    convert::{to_detail, to_run, to_summary},
    correction::current_outcome,
    failover::Failover,
    lookup::open_runs_of_task,
    states::{StateLogs, States},
};
use super::recall::Recall;
use crate::{
    api::{self, ApiError, ApiResult, TimeMs},
    banks::{archive::run_in_bank, service::Banks, views::to_view},
    config::home::refuse_secret,
    learning::{
        ingest::{Ingest, Report},
        job_plan::{JobPlan, RunFacts, plan_jobs},
        writer::{CapturedRun, LessonWriter},
    },
    privacy::sanitize::{OperatorText, Redactions, altered, brief, placeholder, redacted},
    recall::{deliveries::Deliveries, results::TrialRun},
    stats::{errors::Source, run_ledger::RunKey},
};

/// Earlier lessons that `resume` delivers again.
const MAX_REDELIVERED: usize = 16;

pub(crate) struct Runs {
    pub(super) ingest: Ingest,
    pub(super) banks: Arc<Banks>,
    pub(super) failover: Arc<Failover>,
    pub(super) recall: Arc<Recall>,
    pub(super) deliveries: Arc<Deliveries>,
    pub(super) lesson_writer: LessonWriter,
}

impl Runs {
    /// Begins a run, and notes the agent's system prompt and tools for the lessons of the run's bank.
    ///
    /// With an idempotency `key`, the run's id is derived from the request, so a retry finds the run that it began.
    pub fn begin(&self, request: api::PromptedBeginRequest, key: Option<&str>) -> ApiResult<api::BeginResponse> {
        let api::PromptedBeginRequest { begin, system_prompt, tools } = request;
        let bank = self.banks.resolve(begin.bank.as_deref())?;
        let tools: Vec<String> = tools.into_iter().map(|tool| serde_json::Value::Object(tool).to_string()).collect();
        let operator = OperatorText::new(&system_prompt, tools.iter().map(String::as_str));
        let is_fleet = self.ingest.library().is_fleet_bank(&bank.id);
        let work = match &operator {
            Some(operator) if is_fleet => self.ingest.library().note_agent(operator),
            _ => Vec::new(),
        };
        if let Some(operator) = &operator {
            self.ingest.usage().note_agent(work.first(), operator);
        }
        let begun = self.begin_tagged(begin, key, work)?;
        if let Some(text) = operator {
            self.ingest.note_operator(bank.id, &text);
            self.ingest.library().note_listing(&begun.name, &text);
            self.lesson_writer.note_operator(&begun.name, &text);
        }
        Ok(begun)
    }

    /// The tags `work` are no part of the request, because an upcoming run's id is derived without them.
    fn begin_tagged(
        &self,
        request: api::BeginRequest,
        key: Option<&str>,
        work: Vec<String>,
    ) -> ApiResult<api::BeginResponse> {
        let shared = request.bank.is_some();
        let bank = self.banks.resolve(request.bank.as_deref())?;
        self.ingest.check_may_write(&bank.id)?;
        let id = key.map_or_else(run_id, |key| Ok(derived_run_id(self.banks.me, bank.id, key, &request)))?;
        let mut run = Run {
            task_key: request.task_key.unwrap_or_default(),
            task: request.task,
            domain: request.domain,
            agent: request.agent,
            tags: request.tags,
            ..Run::default()
        };
        run.tags.extend(work);
        // Clean first: a zero-width character could hide a secret from the rules.
        run.tidy();
        if run.task.is_empty() {
            return Err(ApiError::bad_request("the task is empty: say what is to be done"));
        }
        let shared = shared && !bank.is_public() && !crate::banks::engine::local_bank::is_local(&bank);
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
        self.note_credentials(&name, &given_task, &run.task)?;
        let (task_key, task, tags) = (run.task_key, run.task, run.tags);
        let new =
            NewRun { id, name, bank: bank.id, shared, task_key, task, domain: run.domain, agent: run.agent, tags };
        self.make_room()?;
        let lease = match self.banks.store.begin_run(new, self.ingest.now_ms()) {
            // Always the first lease: a late retry must not undo a takeover.
            Err(RunError::Taken { name, .. }) if self.banks.store.run_info(&name).is_ok_and(|run| run.id == id) => {
                Lease { name, number: 1 }
            }
            result => result.map_err(|error| self.begin_error(error))?,
        };
        self.deliveries.announce(&lease.name)?;
        let info = self.banks.store.run_info(&lease.name)?;
        Ok(api::BeginResponse {
            run: lease.to_string(),
            name: lease.name,
            lease: lease.number,
            bank: bank.id.to_string(),
            shared,
            state: info.state.to_string(),
            redacted: redactions.report(),
        })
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

    pub fn step(&self, request: api::StepRequest) -> ApiResult<api::StepResponse> {
        let lease = self.banks.lease(&request.run)?;
        // An ended run is rejected by the store below.
        let info = self.banks.store.run_info(&lease.name).ok();
        if let Some(info) = &info {
            self.failover.check_current(info)?;
        }
        let shared = info.as_ref().is_some_and(|info| info.shared);
        let mut redactions = Redactions::default();
        let mut clean = |text: &str| {
            let mut text = run::clean(text);
            redactions.redact(&mut text, redacted_classes(shared));
            text
        };
        let mut step = Step {
            think: clean(&request.think),
            action: clean(&request.action),
            observation: clean(&request.observation),
        };
        if step == Step::default() {
            return Err(ApiError::bad_request("the step is empty: give 'think', 'action' or 'observation'"));
        }
        if altered::would_change(&request.action) && info.iter().any(|it| self.ingest.library().has_examples(&it.bank))
        {
            altered::mark(&mut step.think);
        }
        if request.started && step.action.is_empty() {
            return Err(ApiError::bad_request(
                "a started mark needs an 'action': a later step with the same action records its result",
            ));
        }
        if request.started && !request.settles.is_empty() {
            return Err(ApiError::bad_request(
                "a started mark settles nothing: put 'settles' in the step that determined the earlier results",
            ));
        }
        if step.is_call() {
            self.ingest.values.note_call(&lease.name, &step)?;
            self.note_credentials(&lease.name, &request.action, &step.action)?;
        } else {
            self.note_credentials(&lease.name, &request.observation, &step.observation)?;
        }
        let n = request.n;
        let store = &self.banks.store;
        let (known, next, state) = if request.started {
            store.mark_started(&lease, n, &step, self.ingest.now_ms())?;
            let info = store.run_info(&lease.name)?;
            (false, info.steps.saturating_add(1), info.state)
        } else {
            let done = store.record_step_with(&lease, n, &step, &request.settles, self.ingest.now_ms())?;
            if let Some(info) = info.filter(|_| !done.known) {
                self.ingest.usage().stepped(info.bank, Source::Run, &info.task_key, &step.action, &step.observation);
                self.count_request(&info, &step);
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

    pub fn end(&self, request: api::EndRequest) -> ApiResult<api::InBank<api::EndResponse>> {
        self.end_with(&request, &request.outcome.into()).map(|(ended, _)| ended)
    }

    /// Also returns the run's plan. If `grade` corrects the run, its one job is left to [`Self::queue_correction`].
    fn end_with(
        &self,
        request: &api::EndRequest,
        grade: &api::Grade,
    ) -> ApiResult<(api::InBank<api::EndResponse>, JobPlan)> {
        let label = self.banks.of_run(&request.run).ok().as_ref().map(Into::into);
        let lease = self.banks.lease(&request.run)?;
        let checkpoint = self.banks.store.checkpoint(&lease.name)?;
        let (bank, task_key) = (checkpoint.info.bank, checkpoint.info.task_key.clone());
        let (mut response, plan) = match checkpoint.info.ended {
            Some(_) => (
                repeated_end(&checkpoint.info, &lease, request.outcome)?,
                self.plan_again(&checkpoint.info, request, grade),
            ),
            None => self.end_open_run(checkpoint, lease.clone(), request, grade)?,
        };
        // Also on a repeated request: the node may have stopped between these commits.
        if let Ok(ended) = self.banks.store.run_info(&lease.name) {
            self.index_ended(&ended, self.given_examples(&ended), &self.given_precedents(&ended))?;
            self.failover.publish_end(&ended)?;
        }
        if plan.contrasts && self.ingest.check_may_write(&bank).is_ok() {
            add_report(&mut response, self.ingest.contrast_task(&bank, &task_key)?);
        }
        Ok((api::InBank { response, bank: label }, plan))
    }

    /// The plan for a repeated end, whose steps are no longer in the run's log.
    fn plan_again(&self, info: &RunInfo, request: &api::EndRequest, grade: &api::Grade) -> JobPlan {
        let library = self.ingest.library();
        let facts = RunFacts {
            outcome: Some(request.outcome),
            is_corrected: grade.corrects(),
            follows_exception: library
                .follows_exception(&info.given, &library.ledger.unrelated(&TrialRun::of(info).key)),
            ..RunFacts::default()
        };
        self.plan(&info.bank, facts)
    }

    fn end_open_run(
        &self,
        checkpoint: Checkpoint,
        lease: Lease,
        request: &api::EndRequest,
        grade: &api::Grade,
    ) -> ApiResult<(api::EndResponse, JobPlan)> {
        let (bank, state) = (checkpoint.info.bank, checkpoint.info.state);
        let info = self.deliveries.leased_run(&lease)?;
        let measured = self.measure(&checkpoint);
        let (run, redactions) = finished(checkpoint, request);
        let ending = Ending { lease, state, outcome: request.outcome, digest: run_in_bank(&bank, &run.digest()) };
        if let Some(measured) = &measured {
            self.ingest.usage().turns.set_finished(&ending.digest, measured);
        }
        // The branch that has replaced this one counts for the run.
        if self.failover.successor(&info)?.is_none() {
            let given = self.ingest.with_banks(&bank, &info.given);
            self.ingest.count_run(&TrialRun::of(&info).key, &given, request.outcome, Some(ending.digest))?;
        }
        let plan = self.plan(&bank, RunFacts { is_corrected: grade.corrects(), ..self.facts(&bank, &run) });
        let mut report = self.ingest.end_run(&bank, &run, &ending, &plan)?;
        // The run has ended, so a full queue is reported and is no error.
        let lesson_writer = self.queue_planned_reflection(&plan, &info, &run, grade).unwrap_or_else(|error| {
            report.no_lesson.push(api::NoLesson { run: run.source.clone(), reason: error.message });
            0
        });
        self.deliveries.announce(&ending.lease.name)?;
        self.deliveries.forget(&ending.lease.name);
        let response = api::EndResponse {
            name: ending.lease.name,
            outcome: request.outcome,
            digest: digest_hex(&ending.digest),
            steps: u32::try_from(run.steps.len()).unwrap_or(u32::MAX),
            state: state.to_string(),
            known: false,
            lessons: report.lesson_ids(),
            replaced: report.replaced,
            queued: report.jobs.len() as u64 + lesson_writer,
            no_lesson: report.no_lesson,
            redacted: redactions.report(),
        };
        Ok((response, plan))
    }

    /// Stores the new grade of an ended run, with its jobs, and returns their plan. `response` has the grade before.
    fn regrade(
        &self,
        bank: &BankId,
        digest: RunDigest,
        run: &Run,
        grade: &api::Grade,
        response: &mut api::EndResponse,
    ) -> ApiResult<JobPlan> {
        let is_corrected = grade.corrects();
        let is_regraded = response.outcome != Outcome::Unknown;
        let plan = self.plan(bank, RunFacts { is_corrected, is_regraded, is_late: true, ..self.facts(bank, run) });
        add_report(response, self.ingest.relabel(bank, digest, run, &plan)?);
        if plan.contrasts {
            add_report(response, self.ingest.contrast_task(bank, &run.task_key)?);
        }
        response.queued += self.queue_late_reflection(&plan, bank, &response.name, run, grade)?;
        response.outcome = run.outcome.status.into();
        response.known = false;
        Ok(plan)
    }

    /// Queues the reflection on a run that had ended before its grade came.
    fn queue_late_reflection(
        &self,
        plan: &JobPlan,
        bank: &BankId,
        name: &str,
        run: &Run,
        grade: &api::Grade,
    ) -> ApiResult<u64> {
        let digest = run_in_bank(bank, &run.digest());
        let info = self.banks.store.run_info(name).ok();
        let given: Vec<LessonId> = run.injected.iter().filter_map(|id| id.parse().ok()).collect();
        if let Some(mut info) = info.filter(|info| info.ended.is_some_and(|ended| ended.digest == digest)) {
            info.given = given;
            return self.queue_planned_reflection(plan, &info, run, grade);
        }
        if !plan.replaces_routine() || grade.corrects() {
            return Ok(0);
        }
        // The store no longer has the run's id, so the guess cannot know what a trial withheld from the run.
        let trial = TrialRun { key: RunKey::new(&digest_hex(&digest), bank, &run.agent, ""), given: &given };
        let case = self.uncorrected_case(*bank, run, name, grade);
        Ok(self.lesson_writer.intake.take(plan, case, Some(&trial))?.jobs)
    }

    /// The facts of a run that has been counted.
    fn facts(&self, bank: &BankId, run: &Run) -> RunFacts {
        let library = self.ingest.library();
        let given = Vec::from_iter(run.injected.iter().filter_map(|id| id.parse().ok()));
        let unrelated = library.ledger.unrelated_of_ended(&run_in_bank(bank, &run.digest()));
        RunFacts { follows_exception: library.follows_exception(&given, &unrelated), ..RunFacts::of(run) }
    }

    fn plan(&self, bank: &BankId, facts: RunFacts) -> JobPlan {
        let is_under_trials = self.ingest.library().runs_trials(bank);
        plan_jobs(&RunFacts { is_under_trials, ..facts }, &self.lesson_writer.models())
    }

    /// A correction is left to [`Self::queue_correction`].
    fn queue_planned_reflection(
        &self,
        plan: &JobPlan,
        info: &RunInfo,
        run: &Run,
        grade: &api::Grade,
    ) -> ApiResult<u64> {
        if plan.reflection.is_none() || grade.corrects() || self.ingest.check_may_write(&info.bank).is_err() {
            return Ok(0);
        }
        let mut case = self.uncorrected_case(info.bank, run, &info.name, grade);
        case.input.source.began_ms = info.began_ms;
        Ok(self.lesson_writer.intake.take(plan, case, Some(&TrialRun::of(info)))?.jobs)
    }

    fn uncorrected_case(&self, bank: BankId, run: &Run, name: &str, grade: &api::Grade) -> CapturedRun {
        let mut case = CapturedRun::of_recorded(bank, run, Some(name), &self.ingest);
        // The stored run has the reason already, and has it shortened.
        let grade = api::Grade { reason: None, ..grade.clone() };
        case.attach_grade(&grade, Vec::new(), self.ingest.library().strictness(&bank));
        case
    }

    pub fn resume(&self, request: &api::ResumeRequest) -> ApiResult<api::ResumeResponse> {
        if request.k > api::MAX_K {
            return Err(ApiError::bad_request(format!("k is 0 to {}", api::MAX_K)));
        }
        let wanted = match (&request.run, &request.task) {
            (Some(run), None) => Wanted::Named(run.rsplit_once('@').map_or(run.as_str(), |(name, _)| name)),
            (None, Some(task)) => Wanted::Task(task),
            _ => return Err(ApiError::bad_request("name either a run or its task")),
        };
        let (lease, mut notes) = self.acquire(&wanted)?;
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
            name: lease.name,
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
        let eligibility = self.recall.eligibility(Some(info.bank));
        let is_due = |id: &&LessonId| {
            !in_answer.contains(id.to_string().as_str())
                && eligibility.allows(id)
                && catalogue.kept_back_by(id).is_none()
        };
        let mut given = Vec::new();
        for id in info.given.iter().rev().filter(is_due).take(MAX_REDELIVERED) {
            given.extend(catalogue.lesson(id)?);
        }
        self.deliveries.add(lease, &given.iter().map(Lesson::id).collect::<Vec<_>>());
        given.reverse();
        Ok(given.iter().map(to_view).collect())
    }

    /// At the limit on open runs, closes the longest idle one that another branch has replaced.
    fn make_room(&self) -> ApiResult<()> {
        let open = self.failover.open_runs();
        if open.len() < MAX_OPEN_RUNS {
            return Ok(());
        }
        for info in open.into_iter().rev().filter(|run| self.banks.view.shows(&self.banks.store, &run.bank)) {
            if self.failover.successor(&info)?.is_some() {
                let lease = Lease { name: info.name, number: info.lease };
                let run = lease.to_string();
                let request = api::EndRequest {
                    run,
                    outcome: Outcome::Unknown,
                    reward_milli: None,
                    reason: None,
                    judged_by: None,
                };
                return self.end(request).map(drop);
            }
        }
        Ok(())
    }

    /// Takes a lease on the wanted run, wherever it is. Also returns warnings for the agent.
    fn acquire(&self, wanted: &Wanted<'_>) -> ApiResult<(Lease, Vec<String>)> {
        if let Some(run) = unshared_run(&self.banks, wanted)? {
            return Ok((self.banks.store.take_lease(&run.name, self.ingest.now_ms())?, Vec::new()));
        }
        self.make_room()?;
        let search = self.failover.search(wanted)?;
        let found = choose(&self.banks, wanted, &search)?;
        let (lease, mut warnings) = self.failover.acquire(found)?;
        if warnings.is_empty() {
            warnings.extend(search.doubt(self.banks.me, found));
        }
        Ok((lease, warnings))
    }

    /// Drops the copy of a peer's run and prevents it from being copied again.
    pub fn drop_copy(&self, name: &str) -> ApiResult<api::DropRunResponse> {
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

fn add_report(response: &mut api::EndResponse, report: Report) {
    response.lessons.extend(report.lesson_ids());
    response.replaced.extend(report.replaced);
    response.no_lesson.extend(report.no_lesson);
    response.queued += report.jobs.len() as u64;
}

/// The key that the run of this `begin` will have in trials.
pub(super) fn upcoming_key(banks: &Banks, key: &str, request: &api::BeginRequest) -> ApiResult<RunKey> {
    let bank = banks.resolve(request.bank.as_deref())?.id;
    let mut run = Run { agent: request.agent.clone(), tags: request.tags.clone(), ..Run::default() };
    run.tidy();
    Redactions::default().sanitize_run(&mut run, run::MAX_STEP_TEXT_BYTES);
    Ok(TrialRun::key(derived_run_id(banks.me, bank, key, request), &bank, &run.agent, &run.tags))
}

fn derived_run_id(node: AuthorId, bank: BankId, key: &str, request: &api::BeginRequest) -> RunId {
    let input = serde_json::json!([node.to_string(), bank.to_string(), key, request]).to_string();
    let hash = blake3::derive_key("folklore 2026 idempotent run id v1", input.as_bytes());
    RunId(std::array::from_fn(|at| hash[at]))
}

fn run_id() -> ApiResult<RunId> {
    let mut id = [0; 16];
    getrandom::fill(&mut id).map_err(|error| ApiError::failed(format!("no randomness: {error}")))?;
    Ok(RunId(id))
}

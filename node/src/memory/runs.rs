//! Runs under way. Texts are cleaned and redacted before they are hashed or stored; when a run ends it becomes a finished
//! run like those that are imported, and teaches what it teaches in the same group.
//!
//! Whoever resumes a run needs to know whom to write to and where. So the task and the steps of a run that is not shared keep
//! identity data as long as it is under way, and are shown to those who resume it. Whatever else is made of them goes
//! without: the finished run, the prompt of `refine`, lists and errors.

use std::collections::BTreeSet;

use folklore_protocol::{
    AuthorId, Event, Lesson, LessonId, Outcome, State,
    canonical::{self, Lines, normalise, shorten},
};
use folklore_store::{
    catalogue::{Recalled, Wish},
    redact::{Classes, redact},
    run::{self, Run, RunOutcome, RunStatus, Step, digest_hex},
    runs::{
        MAX_RUN_BYTES,
        log::{
            Branch, Checkpoint, Ending, Lease, MAX_RUN_NAME_BYTES, MAX_STEP_BYTES, NewRun, Recorded, RunError, RunId,
            RunInfo,
        },
    },
};

use super::{
    Memory, read_failed, stopping,
    teach::{brief, shown, to_view},
};
use crate::{
    api::{self, Answer, ApiError, TimeMs},
    archive::run_in_bank,
    home::refuse_secret,
    sanitize::Redactions,
};

/// Bytes of a task in a list.
const SHOWN_TASK_BYTES: usize = 200;
/// Of the lessons shown as one hit, so many are noted as given: the others are nearly the same.
const NOTED_ALIKE: usize = 3;
/// Lessons given before that `resume` brings again.
const MAX_GIVEN_AGAIN: usize = 16;

impl Memory {
    pub(super) fn begin_now(&self, request: api::BeginRequest) -> Answer<api::BeginResponse> {
        let shared = request.bank.is_some();
        let bank = self.bank(request.bank.as_deref())?;
        self.check_may_write(&bank)?;
        let mut run = Run {
            task_key: request.task_key.unwrap_or_default(),
            task: request.task,
            domain: request.domain,
            agent: request.agent,
            tags: request.tags,
            ..Run::default()
        };
        // Clean first: a zero-width character could hide a secret from the rules.
        run.tidy();
        if run.task.is_empty() {
            return Err(ApiError::bad_request("the task is empty: say what is to be done"));
        }
        let shared = shared && !bank.is_public() && !crate::local_bank::is_local(&bank);
        let mut task = std::mem::take(&mut run.task);
        let mut redactions = Redactions::default();
        redactions.sanitize_run(&mut run, run::MAX_STEP_TEXT_BYTES);
        if run.task_key.is_empty() {
            // The key outlives the run, and other nodes may learn it.
            run.task_key = Run::key_from_task(&shown(&task));
        }
        redactions.redact(&mut task, kept_without(shared));
        run.task = task;
        // What stands for a secret may be longer than that was.
        run.tidy();
        let id = run_id()?;
        let name = request.name.unwrap_or_else(|| id.to_string().chars().take(12).collect());
        refuse_secret("run", &name)?;
        let (task_key, task, tags) = (run.task_key, run.task, run.tags);
        let new =
            NewRun { id, name, bank: bank.id, shared, task_key, task, domain: run.domain, agent: run.agent, tags };
        let lease = self.0.store.begin_run(new, self.now_ms()).map_err(run_failed)?;
        self.tell(&lease.name)?;
        let info = self.0.store.run_info(&lease.name).map_err(run_failed)?;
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

    pub(super) fn step_now(&self, request: api::StepRequest) -> Answer<api::StepResponse> {
        let lease: Lease = request.run.parse().map_err(run_failed)?;
        // Of no run here, or one that has ended, nothing is stored.
        let shared = self.0.store.run_info(&lease.name).is_ok_and(|info| info.shared);
        let mut redactions = Redactions::default();
        let mut clean = |text: String| {
            let mut text = run::clean(&text);
            redactions.redact(&mut text, kept_without(shared));
            text
        };
        let (think, action, observation) = (clean(request.think), clean(request.action), clean(request.observation));
        let step = Step { think, action, observation };
        if step == Step::default() {
            return Err(ApiError::bad_request("the step is empty: give 'think', 'action' or 'observation'"));
        }
        if request.started && step.action.is_empty() {
            return Err(ApiError::bad_request(
                "a started mark needs an 'action': the step that has the same one tells how it went",
            ));
        }
        if request.started && !request.settles.is_empty() {
            return Err(ApiError::bad_request(
                "a started mark settles nothing: put 'settles' into the step that found out what became of the others",
            ));
        }
        let n = request.n;
        let store = &self.0.store;
        let (known, next, state) = if request.started {
            store.mark_started(&lease, n, &step, self.now_ms()).map_err(run_failed)?;
            let info = store.run_info(&lease.name).map_err(run_failed)?;
            (false, info.steps.saturating_add(1), info.state)
        } else {
            let done = store.record_step_with(&lease, n, &step, &request.settles, self.now_ms()).map_err(run_failed)?;
            (done.known, n.saturating_add(1), done.state)
        };
        if !known {
            self.tell(&lease.name)?;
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

    pub(super) fn end_run_now(&self, request: api::EndRequest) -> Answer<api::EndResponse> {
        let lease: Lease = request.run.parse().map_err(run_failed)?;
        let checkpoint = self.0.store.checkpoint(&lease.name)?;
        let (bank, task_key) = (checkpoint.info.bank, checkpoint.info.task_key.clone());
        let mut response = match checkpoint.info.ended {
            Some(_) => ended_before(&checkpoint.info, &lease, request.outcome)?,
            None => self.end_open_run(checkpoint, lease, &request)?,
        };
        // Also on a repeated request: the node may have stopped between the two commits.
        if request.outcome != Outcome::Unknown && self.0.ingest.check_may_write(&bank).is_ok() {
            let report = self.0.ingest.contrast_task(&bank, &task_key)?;
            response.lessons.extend(report.lesson_ids());
            response.replaced.extend(report.replaced);
            response.no_lesson.extend(report.no_lesson);
            response.queued += report.jobs.len() as u64;
        }
        Ok(response)
    }

    fn end_open_run(
        &self,
        checkpoint: Checkpoint,
        lease: Lease,
        request: &api::EndRequest,
    ) -> Answer<api::EndResponse> {
        let (bank, state) = (checkpoint.info.bank, checkpoint.info.state);
        let (run, redactions) = finished(checkpoint, request);
        let ending = Ending { lease, state, outcome: request.outcome, digest: run_in_bank(&bank, &run.digest()) };
        let report = self.0.ingest.end_run(&bank, &run, &ending)?;
        self.tell(&ending.lease.name)?;
        self.0.shown.forget(&ending.lease.name);
        Ok(api::EndResponse {
            name: ending.lease.name,
            outcome: request.outcome,
            digest: digest_hex(&ending.digest),
            steps: u32::try_from(run.steps.len()).unwrap_or(u32::MAX),
            state: state.to_string(),
            known: false,
            lessons: report.lesson_ids(),
            replaced: report.replaced,
            queued: report.jobs.len() as u64,
            no_lesson: report.no_lesson,
            redacted: redactions.report(),
        })
    }

    pub(super) fn resume_now(&self, request: &api::ResumeRequest) -> Answer<api::ResumeResponse> {
        if request.k > api::MAX_K {
            return Err(ApiError::bad_request(format!("k is 0 to {}", api::MAX_K)));
        }
        let found = match (&request.run, &request.task) {
            (Some(run), None) => self.run_named(run.rsplit_once('@').map_or(run.as_str(), |(name, _)| name))?,
            (None, Some(task)) => self.run_of_task(task)?,
            _ => return Err(ApiError::bad_request("name either a run or its task")),
        };
        let lease = match found.copy_of {
            None => self.0.store.take_lease(&found.name, self.now_ms()).map_err(run_failed)?,
            Some(from) => self.take_over(&found, from)?,
        };
        let Checkpoint { info, steps, uncertain, beyond } = self.0.store.checkpoint(&lease.name).map_err(run_failed)?;
        let answer = if request.k == 0 {
            None
        } else {
            let wish = Wish { k: request.k, ..Wish::default() };
            let recalled = self.0.catalogue.recall(&info.task, &wish, &[]).map_err(read_failed)?;
            self.note_given(&lease, &recalled)?;
            Some(self.to_response(recalled, api::AskedPeers::default(), false))
        };
        let given = if request.k == 0 { Vec::new() } else { self.given_again(&lease, &info, answer.as_ref())? };
        let (embedder, note, reason) =
            answer.as_ref().map_or((None, None, None), |a| (a.embedder.clone(), a.note.clone(), a.reason));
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
            lessons: answer.map(|answer| answer.hits).unwrap_or_default(),
            given,
            reason,
            embedder,
            note,
        })
    }

    /// The latest lessons that a run was given, but for those that are in this answer anyway, and those that are taken back.
    /// Whoever resumes has not seen them, and the agent before may not have either.
    fn given_again(
        &self,
        lease: &Lease,
        info: &RunInfo,
        answer: Option<&api::RecallResponse>,
    ) -> Answer<Vec<api::LessonView>> {
        let hits = answer.iter().flat_map(|answer| &answer.hits);
        let told: BTreeSet<&str> =
            hits.flat_map(|hit| hit.also.iter().chain([&hit.lesson.id])).map(String::as_str).collect();
        let catalogue = &self.0.catalogue;
        let mut given = Vec::new();
        for id in info.given.iter().rev() {
            let stands = catalogue.standing(id, None).is_some_and(|(_, state, _)| state != State::Withdrawn);
            if given.len() == MAX_GIVEN_AGAIN || told.contains(id.to_string().as_str()) || !stands {
                continue;
            }
            if catalogue.kept_back_by(id).is_none() {
                given.extend(self.0.store.lesson(id).map_err(read_failed)?);
            }
        }
        self.0.shown.add(lease, &given.iter().map(Lesson::id).collect::<Vec<_>>());
        given.reverse();
        Ok(given.iter().map(to_view).collect())
    }

    /// Notes what a recall gave to a run, durably, before the agent sees it.
    pub(super) fn note_given(&self, lease: &Lease, recalled: &Recalled) -> Answer<()> {
        let ids: Vec<LessonId> = recalled
            .hits
            .iter()
            .flat_map(|hit| std::iter::once(hit.lesson.id()).chain(hit.also.iter().copied().take(NOTED_ALIKE)))
            .collect();
        let news = self.0.store.note_given(lease, &ids).map_err(run_failed)?;
        self.0.shown.add(lease, &ids);
        // Whoever takes the run over learns none of them from it again.
        if news { self.tell(&lease.name) } else { Ok(()) }
    }

    /// Tells the readers of its bank how far a run has come, if they may have it.
    fn tell(&self, name: &str) -> Answer<()> {
        match self.0.store.told_run(name) {
            Some((bank, head, about)) => {
                self.0.engine.event_blocking(Event::RunShared { bank, head, about }).map_err(stopping)
            }
            None => Ok(()),
        }
    }

    /// Goes on with another node's run as a branch of this node's own: what is held of it is copied, and both are kept.
    fn take_over(&self, copy: &RunInfo, from: AuthorId) -> Answer<Lease> {
        let bank = self.bank(Some(&copy.bank.to_string()))?;
        self.check_may_write(&bank)?;
        let shared = !bank.is_public();
        let held = self.0.store.checkpoint_of(&copy.id).map_err(run_failed)?;
        let RunInfo { name, bank, task_key, task, domain, agent, tags, steps, state, .. } = held.info.clone();
        // Whoever takes it over again, as after an answer that was lost, goes on with the branch that there is, or hears that it has
        // ended: two would both do what is left.
        let branch = Some(Branch { from, steps, state });
        // Cut so that the end fits: names have a limit.
        let stem = shorten(&name, MAX_RUN_NAME_BYTES - 9);
        let branch_name = |id: &RunId| format!("{stem}-{}", &id.to_string()[..8]);
        let went_on = |run: &RunInfo| {
            let is_called_so = run.name == name || run.name == branch_name(&run.id);
            run.copy_of.is_none() && run.branch == branch && is_called_so
        };
        let branches = self.0.store.runs_here().into_iter().filter(went_on);
        if let Some(run) = branches.max_by_key(|run| run.ended.is_none()) {
            return self.0.store.take_lease(&run.name, self.now_ms()).map_err(run_failed);
        }
        let id = run_id()?;
        let is_free = |name: &str| matches!(self.0.store.run_info(name), Err(RunError::Unknown(_)));
        let name = match is_free(&name) {
            true => name,
            false => branch_name(&id),
        };
        let new = NewRun { id, name, bank, shared, task_key, task, domain, agent, tags };
        let lease = self.0.store.begin_branch(new, from, &held, self.now_ms()).map_err(run_failed)?;
        self.tell(&lease.name)?;
        Ok(lease)
    }

    /// A run by its name; one of this node's own that is under way, else the one copy of another node's that is called so or has that
    /// id, else one of its own that has ended.
    fn run_named(&self, name: &str) -> Answer<RunInfo> {
        let own = self.0.store.run_info(name);
        // One of this node's own that has ended does not stand in the way of another's that is under way, unless that one went on from
        // here: its node is at work on it.
        let may_be_another = |copy: &RunInfo| match &own {
            Ok(own) => own.ended.is_some() && copy.branch.as_ref().is_none_or(|branch| branch.from != self.me()),
            Err(error) => matches!(error, RunError::Unknown(_)),
        };
        match self.copies_called(name).into_iter().filter(may_be_another).collect::<Vec<_>>() {
            copies if copies.is_empty() => own.map_err(run_failed),
            copies => only_one(copies, "called so"),
        }
    }

    /// The one run of a task that is under way.
    fn run_of_task(&self, task: &str) -> Answer<RunInfo> {
        let found = self.runs_of_open_task(task);
        if found.is_empty() {
            return Err(ApiError::not_found(format!(
                "no run of the task '{}' is under way here: 'folklore runs' lists those that are",
                brief(task)
            )));
        }
        only_one(found, "of this task")
    }

    /// The runs of a task that are under way: this node's own, else those of others.
    pub(super) fn runs_of_open_task(&self, task: &str) -> Vec<RunInfo> {
        let mut asked = Run { task: task.to_owned(), ..Run::default() };
        asked.tidy();
        let asked = asked.task;
        // As it would have been stored: two tasks that differ in an address alone are two, unless the run is shared.
        let [of_shared, of_own] = [true, false].map(|shared| {
            let mut stored = Run { task: redact(&asked, kept_without(shared)).text.into_owned(), ..Run::default() };
            stored.tidy();
            stored.task
        });
        let key = run::one_line(task);
        // A list shows the task of either without identity data.
        let is_asked = |run: &RunInfo| match run.shared {
            true => run.task == of_shared,
            false => run.task == of_own || shown(&run.task) == asked,
        };
        let open = self.0.store.runs_here().into_iter().filter(|run| run.ended.is_none());
        let of_task = open.filter(|run| run.task_key == key || is_asked(run));
        let (copies, own): (Vec<RunInfo>, Vec<RunInfo>) = of_task.partition(|run| run.copy_of.is_some());
        if own.is_empty() { copies } else { own }
    }

    /// Lets copies of other nodes' runs go, so that they do not come back.
    pub(super) fn drop_copy_now(&self, request: &api::DropRunRequest) -> Answer<api::DropRunResponse> {
        let named = self.copies_called(&request.run);
        let named = if named.is_empty() { vec![self.run_named(&request.run)?] } else { named };
        let run = only_one(named, "called so")?;
        self.0.store.drop_copy(&run.id).map_err(run_failed)?;
        Ok(api::DropRunResponse {
            name: run.name,
            id: run.id.to_string(),
            copy_of: run.copy_of.map(|node| node.to_string()).unwrap_or_default(),
            steps: run.steps,
        })
    }

    /// Copies of other nodes' runs by name or id.
    fn copies_called(&self, name: &str) -> Vec<RunInfo> {
        let copies = self.0.store.runs_here().into_iter().filter(|run| run.copy_of.is_some());
        copies.filter(|run| run.name == name || run.id.to_string() == name).collect()
    }

    pub(super) fn runs_now(&self, request: &api::RunsRequest) -> api::RunsResponse {
        let runs = self.0.store.runs_here().into_iter().filter(|run| request.all || run.ended.is_none());
        api::RunsResponse { runs: runs.map(to_summary).collect() }
    }
}

/// The one that is meant, or those it could be.
fn only_one(mut found: Vec<RunInfo>, what: &str) -> Answer<RunInfo> {
    match found.pop() {
        Some(run) if found.is_empty() => Ok(run),
        last => {
            found.extend(last);
            let name = |run: &RunInfo| if run.copy_of.is_some() { run.id.to_string() } else { run.name.clone() };
            let names: Vec<String> = found.iter().take(8).map(name).collect();
            Err(ApiError::bad_request(format!(
                "{} runs {what} are under way: name the one you mean, of {} ('folklore runs' tells more)",
                found.len(),
                names.join(", ")
            )))
        }
    }
}

/// What the task and the steps of a run under way are stored without. Others get them at once if it is shared.
fn kept_without(shared: bool) -> Classes {
    if shared { Classes::ALL } else { Classes::CREDENTIAL }
}

fn run_id() -> Answer<RunId> {
    let mut id = [0; 16];
    getrandom::fill(&mut id).map_err(|error| ApiError::failed(format!("no randomness: {error}")))?;
    Ok(RunId(id))
}

/// The run of a log, as far as it has come. Nobody has judged it. It may still have identity data in it.
pub(super) fn so_far(held: Checkpoint) -> Run {
    let Checkpoint { info, steps, .. } = held;
    let [a, b, c, d, ..] = info.id.0;
    Run {
        task_key: info.task_key,
        task: info.task,
        domain: info.domain,
        agent: info.agent,
        // Two attempts that went the same way word for word are two.
        attempt: Some(u32::from_le_bytes([a, b, c, d])),
        source: Run::recorded(&info.name, info.shared),
        steps: steps.into_iter().map(|recorded| recorded.step).collect(),
        outcome: RunOutcome::default(),
        tags: info.tags,
        injected: info.given.iter().map(ToString::to_string).collect(),
    }
}

/// The finished run of a log, and what was taken out of it now.
fn finished(held: Checkpoint, request: &api::EndRequest) -> (Run, Redactions) {
    let status = match request.outcome {
        Outcome::Success => RunStatus::Success,
        Outcome::Failure => RunStatus::Failure,
        Outcome::Partial => RunStatus::Partial,
        Outcome::Unknown => RunStatus::Unknown,
    };
    let mut run = so_far(held);
    run.outcome = RunOutcome {
        status,
        reward_milli: request.reward_milli,
        reason: request.reason.clone(),
        judged_by: request.judged_by.clone(),
        ..RunOutcome::default()
    };
    // What was acknowledged stays whole, but for what redaction takes out now: identity data, and what rules find that came
    // since. Only what that makes longer could pass the limit.
    let mut most_bytes = MAX_STEP_BYTES;
    run.tidy_to(most_bytes);
    let mut redactions = Redactions::default();
    redactions.sanitize_run(&mut run, most_bytes);
    while most_bytes > 1024 && canonical::encode(&run).len() > MAX_RUN_BYTES {
        most_bytes /= 2;
        run.tidy_to(most_bytes);
    }
    (run, redactions)
}

/// A run that had ended: the same again is no error.
fn ended_before(info: &RunInfo, lease: &Lease, outcome: Outcome) -> Answer<api::EndResponse> {
    let (name, steps) = (info.name.clone(), info.steps);
    let Some(ended) = info.ended else { return Err(ApiError::failed("the run has not ended")) };
    if ended.outcome != outcome || lease.number != info.lease {
        return Err(run_failed(RunError::Ended { name, outcome: ended.outcome, steps }));
    }
    Ok(api::EndResponse {
        name,
        outcome,
        digest: digest_hex(&ended.digest),
        steps,
        state: ended.state.to_string(),
        known: true,
        lessons: Vec::new(),
        replaced: Vec::new(),
        queued: 0,
        no_lesson: Vec::new(),
        redacted: Vec::new(),
    })
}

fn to_step(recorded: Recorded) -> api::StepView {
    step_view(recorded.n, recorded.step, recorded.at_ms, recorded.state.to_string())
}

fn step_view(n: u32, step: Step, at_ms: u64, state: String) -> api::StepView {
    let Step { think, action, observation } = step;
    api::StepView { n, think, action, observation, at: TimeMs(at_ms), state }
}

fn to_branch(branch: &Branch) -> api::BranchView {
    api::BranchView { from: branch.from.to_string(), steps: branch.steps, state: branch.state.to_string() }
}

fn to_summary(run: RunInfo) -> api::RunSummary {
    api::RunSummary {
        task: shorten(&normalise(&shown(&run.task), Lines::One), SHOWN_TASK_BYTES),
        branch: run.branch.as_ref().map(to_branch),
        lease: run.lease,
        bank: run.bank.to_string(),
        shared: run.shared,
        steps: run.steps,
        state: run.state.to_string(),
        uncertain: run.uncertain as u64,
        began: TimeMs(run.began_ms),
        touched: TimeMs(run.touched_ms),
        outcome: run.ended.map(|ended| ended.outcome),
        id: run.id.to_string(),
        copy_of: run.copy_of.map(|node| node.to_string()),
        name: run.name,
        task_key: run.task_key,
        agent: run.agent,
    }
}

pub(super) fn run_failed(error: RunError) -> ApiError {
    error.into()
}

#[cfg(test)]
mod tests {
    use folklore_protocol::BankId;
    use folklore_store::runs::log::StateHash;

    use super::*;

    fn held(steps: Vec<Step>) -> Checkpoint {
        let mut state = StateHash::root("k", "t");
        let recorded = (1..).zip(steps).map(|(n, step)| {
            state = state.then(n, &step);
            Recorded { n, state, at_ms: 5, step }
        });
        let steps: Vec<Recorded> = recorded.collect();
        let info = RunInfo {
            id: RunId([7; 16]),
            name: "shop".into(),
            bank: BankId([1; 32]),
            shared: false,
            task_key: "k".into(),
            task: "t".into(),
            domain: String::new(),
            agent: "clerk".into(),
            tags: vec![],
            lease: 1,
            steps: u32::try_from(steps.len()).unwrap(),
            state,
            uncertain: 0,
            given: vec![],
            began_ms: 1,
            touched_ms: 5,
            branch: None,
            ended: None,
            lost_after: None,
            copy_of: None,
        };
        Checkpoint { info, steps, uncertain: vec![], beyond: vec![] }
    }

    fn request() -> api::EndRequest {
        api::EndRequest {
            run: "shop@1".into(),
            outcome: Outcome::Failure,
            reward_milli: None,
            reason: None,
            judged_by: None,
        }
    }

    fn seen(bytes: usize) -> Step {
        Step {
            action: "look".into(),
            observation: "shelf-7-is-empty,".chars().cycle().take(bytes).collect(),
            ..Step::default()
        }
    }

    #[test]
    fn a_run_that_ends_keeps_every_step_as_it_was_acknowledged() {
        let steps =
            vec![seen(10), seen(100 * 1024), seen(MAX_STEP_BYTES - 4), Step { think: "  so ".into(), ..seen(20) }];
        let (run, _) = finished(held(steps.clone()), &request());
        let lens = |steps: &[Step]| steps.iter().map(|step| step.observation.len()).collect::<Vec<_>>();
        assert_eq!(lens(&run.steps)[1..3], lens(&steps)[1..3]);
        assert_eq!(run.steps[..3], steps[..3]);
        assert!(canonical::encode(&run).len() <= MAX_RUN_BYTES);
    }

    #[test]
    fn a_run_that_redaction_made_too_long_is_cut_visibly_and_can_still_end() {
        // Each short address becomes a longer marker.
        let mails = "a@b.io ".repeat(MAX_STEP_BYTES / 7);
        let step = Step { observation: mails, ..Step::default() };
        let steps = vec![step; 90];
        assert!(steps.iter().map(|step| step.observation.len()).sum::<usize>() < MAX_RUN_BYTES);
        let (run, _) = finished(held(steps), &request());
        let len = canonical::encode(&run).len();
        assert!((MAX_RUN_BYTES / 4..=MAX_RUN_BYTES).contains(&len), "{len}");
        assert!(run.steps.iter().all(|step| step.observation.contains(" bytes elided, blake3 ")));
    }
}

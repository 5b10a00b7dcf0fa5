//! Converts run logs to finished runs and to their API form.

use folklore_api::{self as api, ApiError, ApiResult, TimeMs};
use folklore_fixes::failure;
use folklore_privacy::{Redactions, redacted};
use folklore_protocol::{
    Outcome,
    canonical::{self, Lines, normalise, shorten},
};
use folklore_recall::kind_of_work::work_tags;
use folklore_scope::environment::environment_of;
use folklore_scripts::is_inner;
use folklore_store::{
    run::{Run, RunOutcome, RunStatus, Step, digest_hex, elide},
    storage::runs::{
        MAX_RUN_BYTES,
        log::{Branch, Checkpoint, Lease, MAX_STEP_BYTES, Recorded, RunError, RunInfo},
    },
};

const TASK_EXCERPT_BYTES: usize = 200;
const MAX_SHOWN_BYTES: usize = 8 * 1024;

/// Step `n` as it is shown: redacted, and with its long texts shortened.
pub(crate) fn to_detail(n: usize, step: &Step) -> api::StepDetail {
    let is_inner = is_inner(step);
    let think = if is_inner { "" } else { step.think.as_str() };
    let [think, action, observation] = [think, step.action.as_str(), step.observation.as_str()].map(redacted);
    let error = failure(&action, &observation).map(|error| error.line().to_owned());
    let [think, action, observation] = [think, action, observation].map(|text| elide(&text, MAX_SHOWN_BYTES));
    api::StepDetail { n, think, action, observation, error, is_inner }
}

/// Leaves out the steps of a state log. They are not redacted, so no page, prompt or tool result may have them.
pub(super) fn without_state(mut checkpoint: Checkpoint) -> Checkpoint {
    if checkpoint.info.is_state() {
        checkpoint.steps.clear();
        checkpoint.beyond.clear();
    }
    checkpoint
}

/// Converts a checkpoint to an unlabelled run, which may still contain personal data.
pub(crate) fn to_run(checkpoint: Checkpoint) -> Run {
    let Checkpoint { info, steps, .. } = without_state(checkpoint);
    let [a, b, c, d, ..] = info.id.0;
    Run {
        task_key: info.task_key,
        task: info.task,
        domain: info.domain,
        agent: info.agent,
        // Gives identical attempts different digests.
        attempt: Some(u32::from_le_bytes([a, b, c, d])),
        source: Run::recorded(&info.name, info.shared),
        steps: steps.into_iter().map(|recorded| recorded.step).collect(),
        outcome: RunOutcome::default(),
        tags: info.tags,
        injected: info.given.iter().map(ToString::to_string).collect(),
    }
}

pub(super) fn to_outcome(request: &api::EndRequest) -> RunOutcome {
    let status = match request.outcome {
        Outcome::Success => RunStatus::Success,
        Outcome::Failure => RunStatus::Failure,
        Outcome::Partial => RunStatus::Partial,
        Outcome::Unknown => RunStatus::Unknown,
    };
    RunOutcome {
        status,
        reward_milli: request.reward_milli,
        reason: request.reason.clone(),
        judged_by: request.judged_by.clone(),
        ..RunOutcome::default()
    }
}

/// Labels the run of a checkpoint, and sanitizes it fully.
pub(super) fn finished(mut run: Run, request: &api::EndRequest) -> (Run, Redactions) {
    run.task = folklore_formats::task::unescaped(&run.task);
    run.outcome = to_outcome(request);
    // Steps are truncated only if redaction placeholders push the run over its size limit.
    let mut step_bytes = MAX_STEP_BYTES;
    run.tidy_to(step_bytes);
    let mut redactions = Redactions::default();
    redactions.sanitize_run(&mut run, step_bytes);
    while step_bytes > 1024 && canonical::encode(&run).len() > MAX_RUN_BYTES {
        step_bytes /= 2;
        run.tidy_to(step_bytes);
    }
    (run, redactions)
}

/// Answers `end` for a run that already ended. The lease and outcome must match.
pub(super) fn repeated_end(info: &RunInfo, lease: &Lease, outcome: Outcome) -> ApiResult<api::EndResponse> {
    let (name, steps) = (info.name.clone(), info.steps);
    let Some(ended) = info.ended else { return Err(ApiError::failed("the run has not ended")) };
    if ended.outcome != outcome || lease.number != info.lease {
        return Err(ApiError::from(RunError::Ended { name, outcome: ended.outcome, steps }));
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

pub(super) fn to_step(recorded: Recorded) -> api::StepView {
    step_view(recorded.n, recorded.step, recorded.at_ms, recorded.state.to_string())
}

pub(super) fn step_view(n: u32, step: Step, at_ms: u64, state: String) -> api::StepView {
    let Step { think, action, observation } = step;
    api::StepView { n, think, action, observation, at: TimeMs(at_ms), state }
}

pub(super) fn to_branch(branch: &Branch) -> api::BranchView {
    api::BranchView { from: branch.from.to_string(), steps: branch.steps, state: branch.state.to_string() }
}

pub(crate) fn to_summary(run: RunInfo) -> api::RunSummary {
    api::RunSummary {
        task: shorten(&normalise(&redacted(&run.task), Lines::One), TASK_EXCERPT_BYTES),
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
        control: false,
        agent_tag: work_tags(&run.tags).next().cloned(),
        agent_name: None,
        environment: environment_of(&run.tags).map(String::from),
        name: run.name,
        task_key: run.task_key,
        agent: run.agent,
    }
}

#[cfg(test)]
mod tests {
    use folklore_protocol::BankId;
    use folklore_store::storage::runs::log::{RunId, StateHash};

    use super::*;

    fn checkpoint(steps: Vec<Step>) -> Checkpoint {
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
        let (run, _) = finished(to_run(checkpoint(steps.clone())), &request());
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
        let (run, _) = finished(to_run(checkpoint(steps)), &request());
        let len = canonical::encode(&run).len();
        assert!((MAX_RUN_BYTES / 4..=MAX_RUN_BYTES).contains(&len), "{len}");
        assert!(run.steps.iter().all(|step| step.observation.contains(" bytes elided, blake3 ")));
    }
}

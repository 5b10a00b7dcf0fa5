//! Translates a recorded run's step for its `LiveRun`, before and after the bank
//! commits it.

use folklore_api::{self as api, ApiResult};
use folklore_privacy::{Redactions, is_masked_form, mask_pending_script};
use folklore_recall::TrialRun;
use folklore_run_log::{LiveRun, StepFacts};
use folklore_scope::Host;
use folklore_stats::ErrorSource;
use folklore_store::{
    run::{self, Run, Step},
    storage::runs::log::{Checkpoint, RunInfo},
};

use super::{Runs, convert::to_run, lookup::redacted_classes};

impl Runs {
    /// Masks the typed passwords in a step, and durably keeps its rejection and the calls of its script.
    pub(super) fn admit(&self, info: &RunInfo, request: &api::StepRequest, step: &mut Step) -> ApiResult<()> {
        let n = request.n;
        let next = info.steps.saturating_add(1);
        self.live_runs.with_recorded(info, |run| {
            // Unlike advice, a step fails if its run's file cannot be written.
            run.follow_bank(info)?;
            if request.started {
                return run.announce(next, step);
            }
            if n != next {
                // The bank knows this step already, or refuses it.
                run.mask(n, step);
                return Ok(());
            }
            let key = TrialRun::of(info).key;
            let facts = StepFacts { n, script_taker: Some((&key, info.bank)), ..StepFacts::default() };
            let mut calls = Vec::new();
            for given in run.record(step, &facts)? {
                let call = redacted_step(&given, info.shared, &mut Redactions::default());
                self.note_values(&info.name, &given, &call)?;
                self.count_step(run, info, &given, &call)?;
                calls.push(call);
            }
            if let Some(approver) = request.rejected_by() {
                run.reject(&info.bank, step, approver)?;
            }
            run.keep_inner_calls(&step.observation, calls)
        })
    }

    /// Counts step `n`, which was `given` so and is now in the bank as `step`. `info` is from before that.
    pub(super) fn stepped(&self, info: &RunInfo, n: u32, at_ms: u64, given: &Step, step: &Step) -> ApiResult<()> {
        self.live_runs.with_recorded(info, |run| {
            run.meter_step(n, at_ms, step);
            // No request follows the agent's answer.
            if step.is_call() || !step.observation.is_empty() {
                run.count_request(None, info.bank);
            }
            self.count_step(run, info, given, step)
        })
    }

    /// Counts a step's error, and notes the hosts that redaction has taken out of it.
    fn count_step(&self, run: &mut LiveRun<'_>, info: &RunInfo, given: &Step, step: &Step) -> ApiResult<()> {
        self.ingest.usage().stepped(info.bank, ErrorSource::Run, &info.task_key, &step.action, &step.observation);
        if !step.is_call() {
            return Ok(());
        }
        let [before, after] = [given, step].map(|it| Host::visited_by(&it.action, &it.observation));
        run.visit_hidden_hosts(&info.bank, &Vec::from_iter(Host::lost(before, &after).iter().map(Host::digest)))
    }

    /// Remembers the credentials of a step that was `given` so, and is stored as `step`.
    pub(super) fn note_values(&self, run: &str, given: &Step, step: &Step) -> ApiResult<()> {
        if !step.is_call() {
            return self.note_credentials(run, &given.observation, &step.observation);
        }
        self.ingest.values.note_call(run, step)?;
        self.note_credentials(run, &given.action, &step.action)
    }

    /// The started marks that a step settles. A script's mark has lost more values than its step, so the bank cannot
    /// match the two.
    pub(super) fn settled_by(&self, info: &RunInfo, request: &api::StepRequest, step: &Step) -> ApiResult<Vec<u32>> {
        let mut settles = request.settles.clone();
        let mut pending = request.action.clone();
        mask_pending_script(&mut pending);
        if info.uncertain > 0 && pending != request.action {
            let marks = self.banks.store.checkpoint_of(&info.id)?.uncertain;
            if marks.iter().all(|mark| mark.what.action != step.action)
                && let Some(mark) = marks.iter().find(|mark| is_masked_form(&mark.what.action, &step.action))
                && !settles.contains(&mark.n)
            {
                settles.push(mark.n);
            }
        }
        Ok(settles)
    }

    /// Like [`to_run`], with the inner calls.
    pub(crate) fn whole_run(&self, checkpoint: Checkpoint) -> ApiResult<Run> {
        let info = checkpoint.info.clone();
        let mut run = to_run(checkpoint);
        let steps = std::mem::take(&mut run.steps);
        run.steps = self.live_runs.with_recorded(&info, |live| Ok(live.with_inner_calls(steps)))?;
        Ok(run)
    }
}

/// A step as an open run stores it.
pub(super) fn redacted_step(given: &Step, is_shared: bool, redactions: &mut Redactions) -> Step {
    let mut clean = |text: &str| {
        let mut text = run::clean(text);
        redactions.redact(&mut text, redacted_classes(is_shared));
        text
    };
    Step { think: clean(&given.think), action: clean(&given.action), observation: clean(&given.observation) }
}

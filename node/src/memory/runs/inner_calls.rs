//! Adds the calls that scripts have made to a recorded run.
//!
//! The agent numbers the steps of an open run, so these calls stay beside its log, and become steps when the run ends.

use folklore_store::{
    run::{self, MAX_STEPS, Run, Step},
    storage::runs::log::{Checkpoint, RunInfo},
};

use super::{Runs, convert::to_run, lookup::redacted_classes};
use crate::{
    api::ApiResult, privacy::sanitize::Redactions, recall::results::TrialRun, scope::Host, stats::errors::Source,
};

impl Runs {
    /// Takes the calls of the script whose result step `n` has, if it has one.
    pub(super) fn take_inner_calls(&self, info: &RunInfo, n: u32, result: &str) -> ApiResult<()> {
        let scripts = &self.ingest.library().scripts;
        let mut steps = Vec::new();
        for given in scripts.take_steps(result, &self.banks.store, &info.bank) {
            let step = redacted_step(&given, info.shared, &mut Redactions::default());
            self.note_call(&info.name, Some(info), &given, &step)?;
            self.ingest.usage().stepped(info.bank, Source::Run, &info.task_key, &step.action, &step.observation);
            steps.push(step);
        }
        if !steps.is_empty() {
            scripts.inner_steps.hold(info.id, n, steps);
        }
        self.ingest.results().count_script(&TrialRun::of(info).key, &info.bank, result);
        Ok(())
    }

    /// Remembers the credentials and the hidden hosts of a call that was `given` so, and is stored as `step`.
    pub(super) fn note_call(&self, run: &str, info: Option<&RunInfo>, given: &Step, step: &Step) -> ApiResult<()> {
        self.ingest.values.note_call(run, step)?;
        self.note_credentials(run, &given.action, &step.action)?;
        if let Some(info) = info {
            let [before, after] = [given, step].map(|it| Host::visited_by(&it.action, &it.observation));
            let hidden = Vec::from_iter(Host::lost(before, &after).iter().map(Host::digest));
            self.live_runs.with_recorded(info, |run| run.visit_hidden_hosts(&info.bank, &hidden))?;
        }
        Ok(())
    }

    /// The inner calls that a run has room for, each with the number of its script's step.
    pub(super) fn inner_calls(&self, info: &RunInfo) -> Vec<(u32, Step)> {
        let mut calls = self.ingest.library().scripts.inner_steps.held_for(&info.id);
        calls.truncate(MAX_STEPS.saturating_sub(info.steps as usize));
        calls.sort_by_key(|(after_step, _)| *after_step);
        calls
    }

    /// Like [`to_run`], with the inner calls.
    pub(in crate::memory) fn whole_run(&self, checkpoint: Checkpoint) -> Run {
        let mut calls = self.inner_calls(&checkpoint.info).into_iter().peekable();
        let mut run = to_run(checkpoint);
        for (n, step) in (1_u32..).zip(std::mem::take(&mut run.steps)) {
            run.steps.push(step);
            while let Some((_, call)) = calls.next_if(|(after_step, _)| *after_step == n) {
                run.steps.push(call);
            }
        }
        run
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

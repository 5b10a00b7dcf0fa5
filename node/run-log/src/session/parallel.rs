//! Orders the calls of one reply for the extractor, which takes a call after a failure for a reaction to it.

use folklore_fixes::failure;
use folklore_model_jobs::is_bare_message;
use folklore_store::run::Step;

use super::{OwnedStep, Session};

impl Session {
    /// One agent's recent steps up to step `last`. Among parallel calls, those that failed come last, because the
    /// others were sent before the agent saw the error.
    pub(super) fn steps_for_extraction(&self, subagent: Option<&str>, last: u32) -> Vec<&Step> {
        let kept = self.numbered_steps().take_while(|(n, ..)| *n <= last).count();
        let own: Vec<&OwnedStep> =
            self.window.iter().take(kept).filter(|it| it.subagent.as_deref() == subagent).collect();
        let mut steps = Vec::new();
        for reply in own.chunk_by(|_, next| next.is_parallel) {
            let later = &own[steps.len() + reply.len()..];
            let mut calls: Vec<&Step> = reply.iter().map(|it| &it.step).collect();
            if calls.len() > 1 {
                calls.sort_by_cached_key(|call| has_failed(call, later));
            }
            steps.extend(calls);
        }
        steps
    }
}

/// A refusal without a sign of failure shows only when the same call gets another answer.
fn has_failed(call: &Step, later: &[&OwnedStep]) -> bool {
    let is_retry = |step: &Step| step.action == call.action && step.observation != call.observation;
    failure(&call.action, &call.observation).is_some()
        || (is_bare_message(&call.observation) && later.iter().any(|it| is_retry(&it.step)))
}

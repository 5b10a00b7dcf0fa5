//! Decides from a run's steps whether it is worth a model call.

use folklore_fixes::failure;
use folklore_model_jobs::{Transcript, has_obstacle};
use folklore_privacy::RunKind;
use folklore_protocol::Outcome;
use folklore_run_log::CaseSource;
use folklore_store::run::Step;

use super::input::JobInput;

/// A conversation with fewer calls is trivial, unless one failed or the user said something of substance.
const MIN_CALLS: usize = 3;
const MIN_USER_BYTES: usize = 60;

pub(crate) fn is_trivial(transcript: &Transcript, is_unattended: bool) -> bool {
    let (calls, messages): (Vec<&Step>, Vec<&Step>) = transcript.steps.iter().partition(|step| step.is_call());
    if calls.len() >= MIN_CALLS || calls.iter().any(|step| failure(&step.action, &step.observation).is_some()) {
        return false;
    }
    let replies: usize = messages.iter().map(|step| step.observation.len()).sum();
    let task = if transcript.earlier_steps == 0 { transcript.task.len() } else { 0 };
    is_unattended || task + replies < MIN_USER_BYTES
}

/// Whether a planned reflection is worth its call, given the steps that no earlier one has read.
pub(crate) fn is_worth_reflection(source: &CaseSource, unread: &Transcript) -> bool {
    // Behind the gateway, a tool's result may have lost its error flag.
    !is_trivial(unread, source.is_unattended)
        || (RunKind::of_agent(&source.agent) == RunKind::Gateway && unread.may_have_unmarked_failure())
}

/// What a model can expect to learn from a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Interest {
    /// It is not read.
    Trivial,
    /// It is read if it falls into the sample.
    Routine,
    /// It is always read.
    Instructive,
}

/// Decides about a selective reflection, given the steps that no earlier one has covered.
pub(crate) fn interest(input: &JobInput, unread: &Transcript) -> Interest {
    let source = &input.source;
    if matches!(input.grade.outcome, Outcome::Failure | Outcome::Partial) || has_obstacle(&unread.steps) {
        return Interest::Instructive;
    }
    // A member of the team may state a rule in any conversation, and states it only once.
    if !source.is_unattended && is_worth_reflection(source, unread) {
        return Interest::Instructive;
    }
    if input.grade.outcome == Outcome::Success || is_worth_reflection(source, unread) {
        Interest::Routine
    } else {
        Interest::Trivial
    }
}

//! Decides from a run's steps whether it is worth a model call.

use folklore_protocol::Outcome;

use super::{digest::Digest, source::Source, transcript::Transcript};
use crate::{learning::induction::obstacle::has_obstacle, privacy::run_policy::RunKind};

/// Whether a planned reflection is worth its call, given the steps that no earlier one has read.
pub(super) fn is_worth_reflection(source: &Source, unread: &Transcript) -> bool {
    // Behind the gateway, a tool's result may have lost its error flag.
    !unread.is_trivial(source.is_unattended)
        || (RunKind::of_agent(&source.agent) == RunKind::Gateway && unread.may_have_unmarked_failure())
}

/// What a model can expect to learn from a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Interest {
    /// It is not read.
    Trivial,
    /// It is read if it falls into the sample.
    Routine,
    /// It is always read.
    Instructive,
}

/// Decides about a selective reflection, given the steps that no earlier one has covered.
pub(super) fn interest(digest: &Digest, unread: &Transcript) -> Interest {
    let source = &digest.source;
    if matches!(digest.grade.outcome, Outcome::Failure | Outcome::Partial) || has_obstacle(&unread.steps) {
        return Interest::Instructive;
    }
    // A member of the team may state a rule in any conversation, and states it only once.
    if !source.is_unattended && is_worth_reflection(source, unread) {
        return Interest::Instructive;
    }
    if digest.grade.outcome == Outcome::Success || is_worth_reflection(source, unread) {
        Interest::Routine
    } else {
        Interest::Trivial
    }
}

//! An owner's choice that changes need approval, and what has been decided about them.

use std::collections::BTreeSet;

use folklore_protocol::{ApprovalPolicy, Baseline, LessonId};

use super::Decision;

/// As many as always fit a decision.
const AUTHORS_PER_RECORD: usize = 10;

#[derive(Debug, Default, PartialEq, Eq)]
pub struct ChangeControl {
    pub approval: ApprovalPolicy,
    /// The rounds in which write tokens cannot skip approval.
    bound_rounds: BTreeSet<u32>,
    /// The lessons that a member's writer would have withdrawn.
    pub removals: BTreeSet<LessonId>,
}

impl ChangeControl {
    pub(super) fn add_binding(&mut self, round: u32) {
        self.bound_rounds.insert(round);
    }

    /// Whether approval is on, and write tokens cannot skip it.
    pub fn binds_tokens(&self) -> bool {
        self.approval.round().is_some_and(|round| self.bound_rounds.contains(&round))
    }

    /// The decision that binds write tokens, if an earlier release has turned approval on. Proposals keep waiting.
    pub fn missing_binding(&self) -> Option<Decision> {
        let round = self.approval.round().filter(|_| !self.binds_tokens())?;
        Some(Decision::BindTokens { round })
    }

    pub fn turn_on(&self, baseline: Baseline) -> Vec<Decision> {
        let round = self.approval.next_round();
        let authors = baseline.len() as u32;
        let entries = Vec::from_iter(baseline);
        let parts = entries.chunks(AUTHORS_PER_RECORD);
        let switch = parts.map(|part| Decision::Approval { round, on: true, authors, baseline: part.to_vec() });
        [Decision::BindTokens { round }].into_iter().chain(switch).collect()
    }

    pub fn turn_off(&self) -> Decision {
        Decision::Approval { round: self.approval.next_round(), on: false, authors: 0, baseline: Vec::new() }
    }
}

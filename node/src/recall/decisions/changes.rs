//! An owner's choice that changes need approval, and what has been decided about them.

use std::collections::{BTreeMap, BTreeSet};

use folklore_protocol::{AuthorId, LessonId, Record, RecordId};

use super::Decision;

/// As many as always fit a decision.
const AUTHORS_PER_RECORD: usize = 10;

/// Each author's last sequence number when approval was turned on. Only later records are changes.
pub(crate) type Baseline = BTreeMap<AuthorId, u64>;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Switch {
    pub round: u32,
    pub on: bool,
    pub owner: AuthorId,
    /// The size of its baseline. The switch counts once all of that has arrived.
    pub authors: u32,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct ChangeControl {
    switches: BTreeMap<Switch, Baseline>,
    /// When each switch was made, by its owner's clock.
    switched_ms: BTreeMap<Switch, u64>,
    /// The rounds in which write tokens cannot skip approval.
    bound_rounds: BTreeSet<u32>,
    /// The records that approve each proposal.
    pub accepted: BTreeMap<LessonId, BTreeSet<RecordId>>,
    /// The lessons that a member's writer would have withdrawn.
    pub removals: BTreeSet<LessonId>,
}

impl ChangeControl {
    pub(super) fn add_switch(&mut self, switch: Switch, part: Vec<(AuthorId, u64)>, at_ms: u64) {
        let latest_ms = self.switched_ms.entry(switch).or_default();
        *latest_ms = at_ms.max(*latest_ms);
        let baseline = self.switches.entry(switch).or_default();
        for (author, seq) in part {
            let last = baseline.entry(author).or_default();
            *last = seq.max(*last);
        }
    }

    pub(super) fn add_binding(&mut self, round: u32) {
        self.bound_rounds.insert(round);
    }

    /// `None` while approval is off.
    pub fn baseline(&self) -> Option<&Baseline> {
        self.baseline_at(u64::MAX)
    }

    /// `None` if approval was off at that time.
    pub fn baseline_at(&self, at_ms: u64) -> Option<&Baseline> {
        self.on_at(at_ms).map(|(_, baseline)| baseline)
    }

    /// The switch that was in force at that time, if it turned approval on.
    fn on_at(&self, at_ms: u64) -> Option<(&Switch, &Baseline)> {
        let (switch, baseline) = self.switches.iter().rfind(|(it, baseline)| {
            baseline.len() >= it.authors as usize && self.switched_ms.get(*it).is_some_and(|ms| *ms <= at_ms)
        })?;
        switch.on.then_some((switch, baseline))
    }

    /// Whether approval is on, and write tokens cannot skip it.
    pub fn binds_tokens(&self) -> bool {
        self.on_at(u64::MAX).is_some_and(|(switch, _)| self.bound_rounds.contains(&switch.round))
    }

    /// The decision that binds write tokens, if an earlier release has turned approval on. Proposals keep waiting.
    pub fn missing_binding(&self) -> Option<Decision> {
        let (switch, _) = self.on_at(u64::MAX).filter(|_| !self.binds_tokens())?;
        Some(Decision::BindTokens { round: switch.round })
    }

    /// Whether approval is on, and was when the record was made.
    pub(super) fn covers(&self, record: &Record) -> bool {
        self.baseline().is_some_and(|baseline| baseline.get(&record.author()).is_none_or(|last| record.seq() > *last))
    }

    pub fn was_switched(&self) -> bool {
        !self.switches.is_empty()
    }

    pub fn turn_on(&self, baseline: Baseline) -> Vec<Decision> {
        let round = self.next_round();
        let authors = baseline.len() as u32;
        let entries = Vec::from_iter(baseline);
        let parts = entries.chunks(AUTHORS_PER_RECORD);
        let switch = parts.map(|part| Decision::Approval { round, on: true, authors, baseline: part.to_vec() });
        [Decision::BindTokens { round }].into_iter().chain(switch).collect()
    }

    pub fn turn_off(&self) -> Decision {
        Decision::Approval { round: self.next_round(), on: false, authors: 0, baseline: Vec::new() }
    }

    fn next_round(&self) -> u32 {
        self.switches.last_key_value().map_or(0, |(switch, _)| switch.round).saturating_add(1)
    }
}

//! An owner's choice that a bank's changes need approval, and the approvals that curators have given.
//!
//! They are three of the curators' decisions in `protocol/WIRE-FORMAT.md`, and apply to rules and other lessons alike.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Serialize, de::DeserializeOwned};

use super::{
    canonical,
    claim::Claim,
    extension::{Extension, MAX_PAYLOAD_BYTES},
    identity::AuthorId,
    lesson::LessonId,
    record::{Record, RecordId},
    roster::Curators,
};

const EXTENSION_KIND: u32 = 2;
/// The numbers of the decisions' variants.
const UNDO: u8 = 2;
const SWITCH: u8 = 11;
const ACCEPT: u8 = 12;

/// Each author's last sequence number when approval was turned on. Only later records are changes.
pub type Baseline = BTreeMap<AuthorId, u64>;

pub(super) enum Decision {
    /// With a part of its baseline.
    Switch(Switch, Vec<(AuthorId, u64)>),
    Accept(LessonId),
    Undo(RecordId),
}

impl Decision {
    pub fn of(record: &Record) -> Option<Self> {
        let payload = payload_of(record.claim())?;
        match *payload.get(1)? {
            UNDO => fields(&payload).map(Self::Undo),
            ACCEPT => fields(&payload).map(Self::Accept),
            SWITCH => {
                let (round, on, authors, part) = fields(&payload)?;
                Some(Self::Switch(Switch { round, on, owner: record.author(), authors }, part))
            }
            _ => None,
        }
    }
}

fn payload_of(claim: &Claim) -> Option<Vec<u8>> {
    Extension::of(claim).filter(|it| it.kind == EXTENSION_KIND && !it.critical).map(|it| it.payload)
}

fn fields<T: Serialize + DeserializeOwned>(payload: &[u8]) -> Option<T> {
    canonical::decode::<(u8, T), MAX_PAYLOAD_BYTES>(payload).ok().map(|(_, fields)| fields)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Switch {
    round: u32,
    on: bool,
    owner: AuthorId,
    /// The size of its baseline. The switch counts once all of that has arrived.
    authors: u32,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct SwitchParts {
    baseline: Baseline,
    /// By its owner's clock.
    at_ms: u64,
}

/// The approval that a bank's changes need, and which of them have it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ApprovalPolicy {
    switches: BTreeMap<Switch, SwitchParts>,
    accepted: BTreeMap<LessonId, BTreeSet<RecordId>>,
    undone: BTreeSet<RecordId>,
}

impl ApprovalPolicy {
    /// Ignores a record that holds no such decision, or whose author had no right to make it. The result does not
    /// depend on the order of records.
    pub fn add(&mut self, curators: &Curators<'_>, record: &Record) {
        match Decision::of(record) {
            Some(Decision::Switch(switch, part)) if curators.is_by_owner(record) => {
                let parts = self.switches.entry(switch).or_default();
                parts.at_ms = record.fields().at_ms.max(parts.at_ms);
                for (author, seq) in part {
                    let last = parts.baseline.entry(author).or_default();
                    *last = seq.max(*last);
                }
            }
            Some(Decision::Accept(lesson)) if curators.may_grant(record) => {
                self.accepted.entry(lesson).or_default().insert(record.id());
            }
            Some(Decision::Undo(ended)) if curators.may_undo(record) => {
                self.undone.insert(ended);
            }
            _ => {}
        }
    }

    /// The records that approve a lesson, unless all of them have been undone.
    pub fn approvals_of(&self, lesson: &LessonId) -> Option<&BTreeSet<RecordId>> {
        self.accepted.get(lesson).filter(|records| !records.is_subset(&self.undone))
    }

    /// `None` while approval is off.
    pub fn baseline(&self) -> Option<&Baseline> {
        self.baseline_at(u64::MAX)
    }

    /// `None` if approval was off at that time.
    pub fn baseline_at(&self, at_ms: u64) -> Option<&Baseline> {
        self.on_at(at_ms).map(|(_, parts)| &parts.baseline)
    }

    /// The round of the switch that has turned approval on. `None` while it is off.
    pub fn round(&self) -> Option<u32> {
        self.on_at(u64::MAX).map(|(switch, _)| switch.round)
    }

    /// The round with which a new switch overrides all known ones.
    pub fn next_round(&self) -> u32 {
        self.switches.last_key_value().map_or(0, |(switch, _)| switch.round).saturating_add(1)
    }

    /// Whether approval is on, and was when the record was made.
    pub fn covers(&self, record: &Record) -> bool {
        self.baseline().is_some_and(|baseline| baseline.get(&record.author()).is_none_or(|last| record.seq() > *last))
    }

    /// Whether an owner has ever turned approval on or off.
    pub fn was_switched(&self) -> bool {
        !self.switches.is_empty()
    }

    /// The switch that was in force at that time, if it turned approval on.
    fn on_at(&self, at_ms: u64) -> Option<(&Switch, &SwitchParts)> {
        let is_complete = |(switch, parts): &(&Switch, &SwitchParts)| {
            parts.baseline.len() >= switch.authors as usize && parts.at_ms <= at_ms
        };
        self.switches.iter().rfind(is_complete).filter(|(switch, _)| switch.on)
    }
}

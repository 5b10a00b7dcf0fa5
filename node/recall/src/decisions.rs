//! The pins and approvals that curators make for a whole bank, its members' verdicts on danger, and its switches:
//! for trials, examples, pooled cases, verdicts, approval and customers' data. Rollbacks of grades are among them too.
//!
//! They form an observed-remove set: each pin or approval is a record, and an undo names the record that it ends. The
//! result is a pure function of the bank's records, and needs no clock. Only private banks have pins and approvals,
//! because following a public bank does not let its curators arrange a briefing or release dangerous advice.

mod change_index;
mod changes;
mod index;
mod owner_switch;
mod rollbacks;
#[cfg(test)]
mod tests;
mod verdicts;

use std::collections::{BTreeMap, BTreeSet};

use folklore_banks::local_bank;
use folklore_protocol::{
    AuthorId, Claim, Curators, Extension, LessonId, MAX_TAG_BYTES, Record, RecordId, Roster,
    canonical::{self, Lines},
};
use folklore_store::storage::bank::BankInfo;
use serde::{Deserialize, Serialize};

pub(crate) use self::{
    change_index::{ChangeIndex, LaterChanges},
    index::DecisionIndex,
};
use self::{changes::ChangeControl, owner_switch::OwnerSwitch, rollbacks::Rollbacks, verdicts::Verdicts};
use super::danger::Harm;

/// Assigned in `protocol/WIRE-FORMAT.md`.
const EXTENSION_KIND: u32 = 2;
const MAX_PAYLOAD_BYTES: usize = 512;
pub const MAX_DESCRIPTION_BYTES: usize = 480;

/// The payload of a non-critical extension claim. The order of variants and fields is part of the format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Decision {
    /// Puts a lesson at the start of the briefing of the project that has this tag. Lower positions come first.
    Pin { lesson: LessonId, project: String, position: u32 },
    /// Releases a held lesson on the nodes that accept approvals.
    Approve { lesson: LessonId },
    /// Ends a pin or an approval.
    Undo { record: RecordId },
    /// Turns trials on or off. The highest round is in force, and then the highest record id.
    Trials { round: u32, on: bool },
    /// An owner's declaration whether the bank's runs may hold customers' data. The highest round is in force. Within
    /// one round, the cautious answer wins.
    CustomerData { round: u32, possible: bool },
    /// An owner's one line on what the bank is about. The highest round is in force, and then the greatest text.
    Description { round: u32, text: String },
    /// An owner's choice whether lessons keep the ordinary words of corrections. Ordered like `CustomerData`.
    CorrectionWords { round: u32, kept: bool },
    /// An owner's choice whether graded runs become examples. Ordered like `CustomerData`. `declaration` is the round
    /// that says that there is no customers' data, and a contrary one of that round or a later one ends the choice.
    Examples { round: u32, on: bool, declaration: u32 },
    /// An owner's choice that lessons lose only what identifies their case. It holds while the declaration about
    /// customers' data of this round is in force, so an earlier release's declaration ends it too.
    IdentifiersOnly { declaration: u32 },
    /// An owner's choice whether the members' verdicts count. Ordered like `CustomerData`.
    Verdicts { round: u32, on: bool },
    /// The harm, if any, that a member has found in a lesson.
    Verdict { lesson: LessonId, harm: Option<Harm> },
    /// An owner's choice whether changes need approval, with a part of its baseline of `authors` entries. The highest
    /// complete round is in force, and within one round, `on`.
    Approval { round: u32, on: bool, authors: u32, baseline: Vec<(AuthorId, u64)> },
    /// Approves a proposal for all members. It does not release a dangerous lesson.
    Accept { lesson: LessonId },
    /// A member's writer would withdraw this lesson.
    ProposeRemoval { lesson: LessonId },
    /// What a curator has published a library's bank from. Ordered like `Description`.
    Source { round: u32, revision: Option<FolderRevision> },
    /// An owner's choice whether the sites that agree pool their cases. Ordered like `CustomerData`.
    PoolCases { round: u32, on: bool },
    /// The grades that a project got in this period no longer count. `round` exceeds all that its author knew of.
    SetAside { round: u64, project: Option<String>, after_ms: u64, until_ms: u64 },
    /// An owner's choice that write tokens cannot skip approval. It holds while the `Approval` of this round is in force.
    BindTokens { round: u32 },
}

impl Decision {
    pub fn to_claim(&self) -> Claim {
        Extension::new(EXTENSION_KIND, false, canonical::encode(self)).to_claim()
    }

    /// The decision in `claim`, if it has a well-formed one.
    fn of(claim: &Claim) -> Option<Self> {
        let extension = Extension::of(claim).filter(|it| it.kind == EXTENSION_KIND && !it.critical)?;
        let decision = canonical::decode::<Self, MAX_PAYLOAD_BYTES>(&extension.payload).ok()?;
        let is_line = |text: &str, limit| text.len() <= limit && canonical::normalise(text, Lines::One) == text;
        let is_well_formed = match &decision {
            Self::Pin { project, .. } | Self::SetAside { project: Some(project), .. } => {
                is_line(project, MAX_TAG_BYTES)
            }
            Self::Description { text, .. } => is_line(text, MAX_DESCRIPTION_BYTES),
            // The commit becomes an argument of git.
            Self::Source { revision: Some(FolderRevision { commit, .. }), .. } => {
                !commit.is_empty() && commit.bytes().all(|byte| byte.is_ascii_hexdigit())
            }
            _ => true,
        };
        is_well_formed.then_some(decision)
    }
}

pub fn is_decision(claim: &Claim) -> bool {
    Decision::of(claim).is_some()
}

/// Whether a claim makes a pin, or may end one.
pub(crate) fn is_pin_or_undo(claim: &Claim) -> bool {
    matches!(Decision::of(claim), Some(Decision::Pin { .. } | Decision::Undo { .. }))
}

/// Whether a claim may turn examples on or off. None of these relaxes the redaction of lessons.
pub(crate) fn is_about_examples(claim: &Claim) -> bool {
    matches!(Decision::of(claim), Some(Decision::Examples { .. } | Decision::CustomerData { possible: true, .. }))
}

/// Whether curators can decide for the members of this bank.
pub fn has_decisions(bank: &BankInfo) -> bool {
    !bank.is_public() && !local_bank::is_local(bank)
}

/// A curator's pin that is in force. Pins are ordered as in a briefing.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct BankPin {
    pub(crate) position: u32,
    pub(crate) record: RecordId,
    pub lesson: LessonId,
    /// The project's tag.
    pub project: String,
    /// The current key of the curator.
    pub(crate) curator: AuthorId,
}

/// The decisions in force in one bank.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Decisions {
    /// In ascending order.
    pub pins: Vec<BankPin>,
    /// The records that approve each lesson.
    pub approvals: BTreeMap<LessonId, BTreeSet<RecordId>>,
    pub trials: TrialSwitch,
    pub customer_data: CustomerData,
    pub corrections: CorrectionRule,
    pub description: Description,
    pub source: PublishedFrom,
    pub examples: ExampleSwitch,
    pub pooling: OwnerSwitch,
    pub rollbacks: Rollbacks,
    pub verdicts: Verdicts,
    pub changes: ChangeControl,
    /// The latest declaration for which an owner has chosen [`Decision::IdentifiersOnly`].
    relaxed_declaration: Option<u32>,
}

/// The decisions about examples that are in force. Without any, they are off.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ExampleSwitch {
    choice: OwnerSwitch<ExampleChoice>,
    /// The round and the record of the latest declaration that runs may hold customers' data.
    veto: Option<(u32, RecordId)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct ExampleChoice {
    declaration: u32,
    record: RecordId,
}

impl ExampleSwitch {
    pub fn is_on(self) -> bool {
        let is_vetoed = |choice: ExampleChoice| self.veto.is_some_and(|(round, _)| round >= choice.declaration);
        self.choice.is_on() && !self.choice.detail().is_some_and(is_vetoed)
    }

    /// The decision that overrides this one. `declared` is the declaration before it, which must now say "none".
    pub fn set(self, on: bool, declared: CustomerData) -> Decision {
        let round = self.choice.next_round();
        Decision::Examples { round, on, declaration: declared.round.saturating_add(u32::from(declared.is_possible)) }
    }

    /// The records from which a query-only member can tell whether examples are on.
    pub(crate) fn records(self) -> Vec<RecordId> {
        let Some(choice) = self.choice.detail() else { return Vec::new() };
        self.veto.map(|(_, record)| record).into_iter().chain([choice.record]).collect()
    }
}

/// The description that is in force. Without any, it is empty.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Description {
    round: u32,
    pub text: String,
}

impl Description {
    /// The decision that overrides this one.
    pub fn set(&self, text: String) -> Decision {
        Decision::Description { round: self.round.saturating_add(1), text }
    }
}

/// A version of a library bank's folder. The order of fields is part of the format.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct FolderRevision {
    /// The latest commit that changed the folder.
    pub commit: String,
    /// That commit's Unix time.
    pub committed_s: u64,
    /// The hash of the folder's path in its repository.
    pub folder_hash: String,
}

/// What the bank was last published from.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct PublishedFrom {
    round: u32,
    /// `None` for a folder outside git, and for a release that did not record it.
    pub revision: Option<FolderRevision>,
}

impl PublishedFrom {
    /// The decision that overrides this one.
    pub fn set(&self, revision: Option<FolderRevision>) -> Decision {
        Decision::Source { round: self.round.saturating_add(1), revision }
    }
}

/// The declaration about customers' data that is in force.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct CustomerData {
    round: u32,
    pub is_possible: bool,
}

impl Default for CustomerData {
    fn default() -> Self {
        Self { round: 0, is_possible: true }
    }
}

impl CustomerData {
    /// Whether an owner has said so, and it is not merely the default.
    pub fn is_declared(self) -> bool {
        self.round > 0
    }

    /// The decision that overrides this one.
    pub fn set(self, possible: bool) -> Decision {
        Decision::CustomerData { round: self.round.saturating_add(1), possible }
    }

    /// The decisions after which runs may hold customers' data, and lessons lose only its identifiers.
    pub fn set_identifiers_only(self) -> Vec<Decision> {
        if self.is_possible {
            return vec![Decision::IdentifiersOnly { declaration: self.round }];
        }
        vec![self.set(true), Decision::IdentifiersOnly { declaration: self.round.saturating_add(1) }]
    }
}

/// The decision about the words of corrections that is in force. Without any, lessons do not keep them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct CorrectionRule {
    round: u32,
    is_strict: bool,
}

impl Default for CorrectionRule {
    fn default() -> Self {
        Self { round: 0, is_strict: true }
    }
}

impl CorrectionRule {
    pub fn keeps_words(self) -> bool {
        !self.is_strict
    }

    /// The decision that overrides this one.
    pub fn set(self, kept: bool) -> Decision {
        Decision::CorrectionWords { round: self.round.saturating_add(1), kept }
    }
}

/// The decision about trials that is in force. Without any, they are off.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct TrialSwitch {
    round: u32,
    record: Option<RecordId>,
    pub is_on: bool,
}

impl TrialSwitch {
    /// The decision that overrides this one.
    pub fn set(self, on: bool) -> Decision {
        Decision::Trials { round: self.round.saturating_add(1), on }
    }
}

impl Decisions {
    /// Ignores the records that hold no decision, or whose author had no right to make it.
    fn evaluate<'a>(roster: &Roster, records: impl IntoIterator<Item = &'a Record>) -> Self {
        let curators = Curators::new(roster);
        let mut pins = BTreeSet::new();
        let mut approvals = BTreeSet::new();
        let mut undone = BTreeSet::new();
        let mut trials = TrialSwitch::default();
        let mut customer_data = CustomerData::default();
        let mut corrections = CorrectionRule::default();
        let mut description = Description::default();
        let mut source = PublishedFrom::default();
        let mut examples = ExampleSwitch::default();
        let mut pooling = OwnerSwitch::default();
        let mut set_aside = Vec::new();
        let mut verdicts = Verdicts::default();
        let mut changes = ChangeControl::default();
        let mut relaxed_declaration = None;
        for record in records {
            changes.approval.add(&curators, record);
            match Decision::of(record.claim()) {
                Some(Decision::Pin { lesson, project, position }) if curators.may_grant(record) => {
                    let curator = roster.role(&record.author()).current_key;
                    pins.insert(BankPin { position, record: record.id(), lesson, project, curator });
                }
                Some(Decision::Approve { lesson }) if curators.may_grant(record) => {
                    approvals.insert((lesson, record.id()));
                }
                Some(Decision::Undo { record: ended }) if curators.may_undo(record) => {
                    undone.insert(ended);
                }
                Some(Decision::Trials { round, on }) if curators.may_grant(record) => {
                    trials = trials.max(TrialSwitch { round, record: Some(record.id()), is_on: on });
                }
                Some(Decision::CustomerData { round, possible }) if curators.is_by_owner(record) => {
                    customer_data = customer_data.max(CustomerData { round, is_possible: possible });
                    if possible {
                        examples.veto = examples.veto.max(Some((round, record.id())));
                    }
                }
                Some(Decision::Examples { round, on, declaration }) if curators.is_by_owner(record) => {
                    examples.choice.add(round, on, ExampleChoice { declaration, record: record.id() });
                }
                Some(Decision::CorrectionWords { round, kept }) if curators.is_by_owner(record) => {
                    corrections = corrections.max(CorrectionRule { round, is_strict: !kept });
                }
                Some(Decision::IdentifiersOnly { declaration }) if curators.is_by_owner(record) => {
                    relaxed_declaration = relaxed_declaration.max(Some(declaration));
                }
                Some(Decision::Description { round, text }) if curators.is_by_owner(record) => {
                    description = description.max(Description { round, text });
                }
                Some(Decision::Source { round, revision }) if curators.may_grant(record) => {
                    source = source.max(PublishedFrom { round, revision });
                }
                Some(Decision::Verdicts { round, on }) if curators.is_by_owner(record) => {
                    verdicts.add_switch(round, on)
                }
                Some(Decision::Verdict { lesson, harm }) if roster.admits(record).is_ok() => {
                    verdicts.add(roster, record, lesson, harm);
                }
                Some(Decision::BindTokens { round }) if curators.is_by_owner(record) => changes.add_binding(round),
                Some(Decision::ProposeRemoval { lesson }) if roster.admits(record).is_ok() => {
                    changes.removals.insert(lesson);
                }
                Some(Decision::PoolCases { round, on }) if curators.is_by_owner(record) => {
                    pooling.add(round, on, ());
                }
                Some(decision @ Decision::SetAside { .. }) if roster.admits(record).is_ok() => {
                    set_aside.push((record, decision));
                }
                _ => {}
            }
        }
        let mut rollbacks = Rollbacks::default();
        for (record, decision) in set_aside {
            let needs_curator = changes.approval.covers(record) || roster.policy().endorsed_only;
            if !needs_curator || curators.may_grant(record) {
                rollbacks.add(decision);
            }
        }
        pins.retain(|pin| !undone.contains(&pin.record));
        let mut decisions = Self {
            pins: pins.into_iter().collect(),
            approvals: BTreeMap::new(),
            trials,
            customer_data,
            corrections,
            description,
            source,
            examples,
            pooling,
            rollbacks,
            verdicts,
            changes,
            relaxed_declaration,
        };
        for (lesson, record) in approvals.into_iter().filter(|(_, record)| !undone.contains(record)) {
            decisions.approvals.entry(lesson).or_default().insert(record);
        }
        decisions
    }

    /// The decision that overrides the one about pooling.
    pub fn set_pooling(&self, on: bool) -> Decision {
        Decision::PoolCases { round: self.pooling.next_round(), on }
    }

    /// Whether lessons lose only what identifies their case. An owner who withholds a correction's words ends that.
    pub fn removes_only_identifiers(&self) -> bool {
        let CustomerData { round, is_possible } = self.customer_data;
        is_possible && self.relaxed_declaration == Some(round) && self.corrections.keeps_words()
    }

    /// The position that puts a new pin after all of these.
    pub fn next_position(&self) -> u32 {
        self.pins.last().map_or(0, |pin| pin.position.saturating_add(1))
    }
}

//! Feedback on a run: what a grader, a reviewer, an approver or a user has said about it.

use std::fmt;

use folklore_protocol::Outcome;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{TimeMs, schema};

/// One piece of feedback on a run. Its texts are masked, and untrusted.
// The run log stores this type.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "kind", rename_all = "kebab-case")]
#[schemars(rename = "RunFeedback")]
pub enum Feedback {
    /// The team's verdict on the run.
    Grade {
        at: TimeMs,
        #[schemars(with = "schema::Outcome")]
        outcome: Outcome,
        /// The judge's explanation. May be empty.
        reason: String,
    },
    /// What would have been right, according to the team.
    Correction {
        at: TimeMs,
        text: String,
        /// The judge's explanation. May be empty.
        reason: String,
    },
    /// A tool call that its approver did not allow.
    Rejection {
        at: TimeMs,
        /// The tool's name, followed by the arguments.
        call: String,
        /// The approver's words. May be empty.
        reason: String,
        /// Whether the approver is staff. Then it counts as a correction, and otherwise as a complaint.
        by_staff: bool,
    },
    /// A user's word that the run went wrong. It never sets a rule.
    Complaint { at: TimeMs, words: String },
}

/// Who gives a run's approvals. `anyone` may be a customer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Approver {
    Staff,
    Anyone,
}

impl Feedback {
    /// When this node got it. For feedback that an earlier release has kept, when its run last changed.
    pub fn at(&self) -> TimeMs {
        let (Self::Grade { at, .. }
        | Self::Correction { at, .. }
        | Self::Rejection { at, .. }
        | Self::Complaint { at, .. }) = self;
        *at
    }
}

/// One line for a person, without the time.
impl fmt::Display for Feedback {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let words = match self {
            Self::Grade { outcome, reason, .. } => write!(f, "graded {outcome}").map(|()| reason),
            Self::Correction { text, .. } => f.write_str("correction").map(|()| text),
            Self::Rejection { call, reason, by_staff: true, .. } => write!(f, "staff rejected {call}").map(|()| reason),
            Self::Rejection { call, reason, .. } => write!(f, "an approver rejected {call}").map(|()| reason),
            Self::Complaint { words, .. } => f.write_str("complaint").map(|()| words),
        }?;
        if words.is_empty() { Ok(()) } else { write!(f, ": {words}") }
    }
}

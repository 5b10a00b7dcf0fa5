//! Types for reporting which lessons mattered in a conversation.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::short_id;

/// Request body of `feedback`: one conversation's report on up to 256 lessons, each named by its id or a prefix.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FeedbackRequest {
    /// The lessons that helped.
    #[serde(default)]
    pub helped: Vec<String>,
    /// The lessons that were beside the point.
    #[serde(default)]
    pub irrelevant: Vec<String>,
    /// The lessons that are wrong or outdated.
    #[serde(default)]
    pub wrong: Vec<String>,
    /// Name or id of the bank. By default, each private bank that has a lesson gets the report on it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bank: Option<String>,
    /// The reporter's environment, such as `staging`. The report then counts only for the lessons of that environment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub environment: Option<String>,
}

/// Response of `feedback`.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct FeedbackResponse {
    /// The number of lessons that were counted, for each verdict.
    pub counted: ReportCounts,
    /// Ids of the lessons that were not counted, because their bank is public, this node may not write to it, or they
    /// are not of the reporter's environment.
    pub skipped: Vec<String>,
    /// Ids of the wrong lessons that agents still get. Correct each with `teach` and `supersedes`.
    pub to_correct: Vec<String>,
}

impl FeedbackResponse {
    /// The reply to the reporter. `supersedes` is how it spells that option of `teach`.
    pub fn text(&self, supersedes: &str) -> String {
        let listed = |ids: &[String]| ids.iter().map(|id| short_id(id)).collect::<Vec<_>>().join(", ");
        let mut lines = vec![format!("Reported: {}.", self.counted)];
        if !self.skipped.is_empty() {
            lines.push(format!("Not counted, because the bank is public or read-only: {}.", listed(&self.skipped)));
        }
        for id in self.to_correct.iter().map(|id| short_id(id)) {
            lines.push(format!(
                "Agents get [{id}] until it is corrected: teach what holds now, with {supersedes} {id}."
            ));
        }
        lines.join("\n")
    }
}

/// What one conversation says about one lesson.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReportVerdict {
    Helped,
    Irrelevant,
    Wrong,
}

/// Numbers of reports, by verdict.
// Records store this type, so its fields and their order are fixed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ReportCounts {
    pub helped: u32,
    pub irrelevant: u32,
    pub wrong: u32,
}

impl ReportCounts {
    pub fn count(&mut self, verdict: ReportVerdict) {
        let count = match verdict {
            ReportVerdict::Helped => &mut self.helped,
            ReportVerdict::Irrelevant => &mut self.irrelevant,
            ReportVerdict::Wrong => &mut self.wrong,
        };
        *count = count.saturating_add(1);
    }

    pub fn plus(self, other: Self) -> Self {
        Self {
            helped: self.helped.saturating_add(other.helped),
            irrelevant: self.irrelevant.saturating_add(other.irrelevant),
            wrong: self.wrong.saturating_add(other.wrong),
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

impl fmt::Display for ReportCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} helped, {} irrelevant, {} wrong", self.helped, self.irrelevant, self.wrong)
    }
}

//! Deletion and retention of runs.

use std::num::NonZeroU64;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::DropRunResponse;

/// Response of `runs/drop`. For this node's own runs, `copy_of` is empty.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct DroppedRun {
    #[serde(flatten)]
    pub run: DropRunResponse,
    /// Ids of the other runs and conversations that had the name, and were erased too.
    #[serde(default)]
    pub others: Vec<String>,
    /// Lessons that were learned from this run. They are kept, and may quote it.
    #[serde(default)]
    pub lessons: Vec<String>,
    /// Warnings about places on disk that may still hold the run's text.
    #[serde(default)]
    pub left: Vec<String>,
    /// Whether a copy on this node, or in a gateway's queue, could not be searched or erased. `left` names it.
    #[serde(default)]
    pub incomplete: bool,
}

/// Request body of `runs/erase`. It needs `runs` or `words`.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ErasureRequest {
    /// Names or ids of finished runs and conversations. If one is unknown, nothing is erased.
    pub runs: Vec<String>,
    /// Selects everything that has these words in this order, in any case. Needs an admin token for the whole node.
    pub words: Option<String>,
    /// Also erases the lessons that were learned from the runs. Needs an admin token for the whole node.
    pub lessons: bool,
    /// Only reports what is found.
    pub dry_run: bool,
    /// Accepts words that are short or select much.
    pub confirmed: bool,
}

/// Response of `runs/erase`.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ErasureReport {
    pub dry_run: bool,
    /// How many current rules go with the runs. Their sites learn them again from the remaining runs.
    #[serde(default)]
    pub rules: usize,
    /// What held the text on this node before the request.
    pub found: Vec<TextHolder>,
    /// The lessons that were learned from the runs, and are kept.
    pub lessons: Vec<String>,
    /// What this node keeps, and why.
    pub left: Vec<String>,
    /// Whether a copy on this node, or in a gateway's queue, could not be searched or erased. `left` names it.
    #[serde(default)]
    pub incomplete: bool,
    /// What may remain beyond this node, and why.
    pub elsewhere: Vec<String>,
}

/// Something that holds a text which is to be erased.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct TextHolder {
    /// Such as `run`, `conversation`, `queued conversation`, `thread`, `example`, `lesson`, `receipts` or `file`.
    pub kind: String,
    /// An id, or a path within the home.
    pub id: String,
    /// The start of its task or title, if it has one.
    pub title: String,
}

/// Limits on finished runs. An absent limit does not apply.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RetentionPolicy {
    /// Runs are erased this long after they ended or were imported.
    pub keep_seconds: Option<NonZeroU64>,
    /// The oldest runs are erased while all together are larger than this.
    pub max_bytes: Option<NonZeroU64>,
}

/// Request body of `runs/retention`. An empty request changes nothing.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct RetentionRequest {
    /// Replaces the policy and applies it at once.
    pub set: Option<RetentionPolicy>,
    /// Only reports what `set` would do.
    pub dry_run: bool,
    /// The cases for precedents outlast the limits of `set`, as they do those that the `fleet` commands set.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub keeps_cases: bool,
}

/// Response of `runs/retention`.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct RetentionReport {
    pub policy: RetentionPolicy,
    /// Finished runs within the limits.
    pub kept: u64,
    pub kept_bytes: u64,
    /// Finished runs beyond the limits. They were erased if the request set the policy.
    pub expired: u64,
    /// Warnings about places on disk that may still hold their text.
    pub left: Vec<String>,
    /// Absent if the site has no cases for precedents, and keeps none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cases: Option<CaseRetention>,
}

/// What a site keeps of graded runs for precedents: their tasks and short answers.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, JsonSchema)]
pub struct CaseRetention {
    /// Whether the running daemon keeps new cases, and gives precedents.
    pub enabled: bool,
    /// Whether the limits on runs apply to the cases too.
    pub bound: bool,
    /// A case is erased this long after its grade or import.
    pub keep_seconds: u64,
    /// The setting `hooks.keep_seconds`, if it erases the cases of conversations sooner.
    pub conversation_seconds: Option<u64>,
    pub max_per_agent: u64,
    /// Cases within the limits.
    pub kept: u64,
    /// Cases beyond the limits. They were erased if the request set the policy.
    pub expired: u64,
}

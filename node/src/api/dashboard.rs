//! Types for the dashboard's login, and for inspecting runs.

use std::num::NonZeroU64;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{RunSummary, TimeMs, TokenScope};

/// Runs or steps per page.
pub(crate) const RUN_PAGE: usize = 25;

/// Request body of `ui/link`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct LoginLinkRequest {
    /// When the session ends, counted from now. Defaults to 12 hours; at most 30 days.
    pub expires_in_seconds: Option<NonZeroU64>,
}

/// Response of `ui/link`.
#[derive(Serialize, Deserialize, JsonSchema)]
pub(crate) struct LoginLink {
    /// A bearer token that is valid for one call of `ui/login`.
    pub code: String,
    /// When the code expires.
    pub expires: TimeMs,
}

/// Response of `ui/login`.
#[derive(Serialize, Deserialize, JsonSchema)]
pub(crate) struct DashboardSession {
    /// The session's bearer token.
    pub token: String,
    /// When the session ends.
    pub expires: TimeMs,
    /// The scope of the token that asked for the link.
    pub scope: TokenScope,
    /// False if that token is limited to one bank.
    pub all_banks: bool,
}

/// An object without fields.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Empty {}

/// Request body of `runs/recent`.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct RecentRunsRequest {
    /// Bank name or id. Defaults to all banks.
    pub bank: Option<String>,
    /// List finished runs instead of active ones.
    pub finished: bool,
    /// Number of runs to skip.
    pub offset: usize,
}

/// Response of `runs/recent`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub(crate) struct RecentRuns {
    /// Up to 25 runs, most recently written first.
    pub runs: Vec<RunSummary>,
    /// Total number of matching runs.
    pub total: usize,
}

/// Request body of `runs/show`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ShowRunRequest {
    /// The run's id, as listed by `runs` or `show/sources`.
    pub id: String,
    /// Number of steps to skip.
    #[serde(default)]
    pub offset: usize,
}

/// Response of `runs/show`. All text is redacted and untrusted.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub(crate) struct RunDetail {
    /// The run, with its whole task.
    pub run: RunSummary,
    /// Up to 25 steps, in order.
    pub steps: Vec<StepDetail>,
    /// Number of available steps. For a hook conversation, these are the latest 256.
    pub total: usize,
    /// Ids of the lessons that the agent was given.
    pub given: Vec<String>,
    /// Ids of the lessons that this node wrote from the run, including those that were withdrawn or replaced since.
    #[serde(default)]
    pub lessons: Vec<String>,
}

/// A step, with the middle of long texts cut out.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub(crate) struct StepDetail {
    /// Step number, starting at 1.
    pub n: usize,
    /// The agent's reasoning.
    pub think: String,
    /// The action taken.
    pub action: String,
    /// The result of the action.
    pub observation: String,
    /// The error line, if the step failed.
    pub error: Option<String>,
}

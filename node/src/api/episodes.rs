//! Types for `episodes/request`, which asks the agent of a recorded run for a lesson.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The agent's name in the evidence of lessons and runs that came through MCP.
pub(crate) const MCP_AGENT: &str = "mcp";

/// Request body of `episodes/request`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct LessonRequest {
    /// The open run, as `NAME@LEASE`.
    pub run: String,
    /// The project's name or git remote.
    pub project: Option<String>,
}

/// Response of `episodes/request`.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
pub(crate) struct LessonRequestResponse {
    /// The id to pass to `teach`. Null if the run's last step calls for no lesson.
    pub episode: Option<String>,
    /// The request, for the agent's model.
    pub text: String,
}

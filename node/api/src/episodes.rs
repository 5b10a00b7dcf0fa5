//! Types for asking an agent or a person for the lesson of an episode, and for tracing a lesson to its sources.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{RunSummary, StepDetail, SupersedeResponse, TimeMs};

/// The agent's name in the evidence of lessons and runs that came through MCP.
pub const MCP_AGENT: &str = "mcp";
/// The agent's name in the evidence of a lesson that an agent taught with the command line.
pub const SHELL_AGENT: &str = "shell";

/// Request body of `episodes/request`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LessonRequest {
    /// The open run, as `NAME@LEASE`.
    pub run: String,
    /// The project's name or git remote.
    pub project: Option<String>,
}

/// Response of `episodes/request`.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct LessonRequestResponse {
    /// The id to pass to `teach`. Null if the run's last step calls for no lesson.
    pub episode: Option<String>,
    /// The request, for the agent's model.
    pub text: String,
}

/// Request body of `episodes`.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct EpisodesRequest {
    /// Name or id of the bank that would get the lessons. Defaults to all banks.
    pub bank: Option<String>,
    /// Number of episodes to skip.
    pub offset: usize,
}

/// Response of `episodes`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct EpisodeList {
    /// Up to 25 episodes that await a lesson: one for each error, most frequent first, then the user's statements.
    pub episodes: Vec<EpisodeView>,
    /// Total number of such episodes.
    pub total: usize,
}

/// The steps that a lesson can be written about. All text is redacted and untrusted.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct EpisodeView {
    /// Episode id.
    pub id: String,
    /// The project's name.
    pub project: Option<String>,
    /// The agent's name.
    pub agent: String,
    /// Id of the bank that gets the lesson.
    pub bank: String,
    /// When it was recorded.
    pub at: TimeMs,
    /// The error line. Null for something that the user said, which is the last step.
    pub error: Option<String>,
    /// The conversations of the project that had the error.
    pub conversations: u32,
    /// The failure and the steps that got past it, or the steps up to the user's words.
    pub steps: Vec<StepDetail>,
    /// Id of the lesson that the answer replaces.
    pub revises: Option<String>,
    /// The id for `runs/show`, while its run or conversation is stored.
    pub run: Option<String>,
}

/// Request body of `episodes/close`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CloseEpisodeRequest {
    /// Episode id.
    pub id: String,
    /// A person's lesson, of up to 1,000 characters. Without one, the episode is dismissed.
    pub lesson: Option<String>,
}

/// Response of `episodes/close`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ClosedEpisode {
    /// The stored lesson. Null if the episode was dismissed.
    pub taught: Option<SupersedeResponse>,
}

/// Request body of `show/sources`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SourcesRequest {
    /// Lesson id or prefix.
    pub id: String,
}

/// Response of `show/sources`: what this node still has of a lesson's origin.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct LessonSources {
    /// Up to 25 runs and conversations, latest first. The times of an imported run are zero.
    pub runs: Vec<RunSummary>,
    /// The ids of those that a rule does not rest on. Its writer has read them beside others, or a later grade took
    /// back their support.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub only_read: Vec<String>,
    /// The episodes that the lesson answered.
    pub episodes: Vec<EpisodeView>,
}

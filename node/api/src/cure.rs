//! Types for `cure`, which turns a recurring error into work that removes its cause.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::KnownFix;

/// Request body of `cure`. With neither `error` nor `lesson`, it asks for the errors that recurred most.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CureRequest {
    /// An error's text, or words from a known error.
    pub error: Option<String>,
    /// The tag of `error`, as `stats` gives it.
    pub tag: Option<String>,
    /// A lesson id, instead of `error`. A lesson that agents would not be given is refused.
    pub lesson: Option<String>,
    /// The project's name or git remote. Defaults to all projects.
    pub project: Option<String>,
    /// Bank name or id. Defaults to all banks.
    pub bank: Option<String>,
}

/// Response of `cure`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct Cures {
    /// Exactly one for a given error or lesson. Otherwise up to 10, the most frequent first.
    pub cures: Vec<Cure>,
}

/// Two ways to stop an error from recurring. Neither has been applied.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct Cure {
    /// The error, redacted, or the condition of a lesson that names none. Untrusted.
    pub error: String,
    /// A lower bound of how often it occurred. 0 if that is unknown.
    pub count: u64,
    /// The lesson that agents are given for it, if any.
    pub lesson: Option<KnownFix>,
    /// The id of a lesson for it that was left out, because it is held as dangerous.
    pub held: Option<String>,
    /// A prompt that asks an agent to remove the cause from the repository. It quotes the error, the command that
    /// failed, and the lesson or else the commands that got past the error, as far as these are known.
    pub task: String,
    /// The lesson as one Markdown list item for AGENTS.md. Null without a lesson.
    pub agents_md: Option<String>,
}

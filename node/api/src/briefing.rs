//! Types for previewing a project's briefing, and for pinning lessons to it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{BankLabel, PlaceLabel, TimeMs};

/// Response of `projects`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ProjectList {
    /// The projects that have a conversation, a team or a pin on this node, most recently active first.
    pub projects: Vec<ProjectActivity>,
}

/// The use of one project on this node.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ProjectActivity {
    /// Its name, as in the `project:` tag of its lessons.
    pub name: String,
    /// Its stored hook conversations.
    pub conversations: u64,
    /// The last event of any of them.
    pub last_active: Option<TimeMs>,
}

/// Request body of `briefing`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BriefingRequest {
    /// The project's name or git remote.
    pub project: String,
    /// The conversation's first prompt, which adds its best match.
    #[serde(default)]
    pub task: String,
    /// The agent's name. Defaults to the first of the response's `agents`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agent: Option<String>,
}

/// Request body of `briefing/pin`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PinRequest {
    /// The project's name or git remote.
    pub project: String,
    /// Lesson id or prefix.
    pub id: String,
    /// Remove the pin instead.
    #[serde(default)]
    pub remove: bool,
    /// Change only this node's own pins, even if it curates the project's bank.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub local: bool,
}

/// Response of `briefing` and `briefing/pin`: what hooks or a gateway give the project's next conversation.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct Briefing {
    /// The project's name.
    pub project: String,
    /// The agent that it is for.
    #[serde(default)]
    pub agent: String,
    /// The project's agents by name. An empty name stands for coding agents, and for others that have none.
    #[serde(default)]
    pub agents: Vec<String>,
    /// The text for the model. Empty if no lesson applies.
    pub text: String,
    /// The start of `text` that a gateway puts before the task. The rest follows the task.
    #[serde(default)]
    pub before_task: String,
    /// What the preview does not know of the agent, and how a real run may therefore differ.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub caveat: Option<String>,
    /// Id of the bank whose members' lessons are given. Null if only this node's own are.
    pub bank: Option<String>,
    /// Whether `bank` is a guess, because the project has neither a team nor a conversation on this node.
    pub bank_assumed: bool,
    /// The lessons in the block, in its order, and then the pinned lessons, held lessons and rules that are left out.
    pub lessons: Vec<BriefedLesson>,
    /// Names the query-only banks that did not answer, or whose holder is behind.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
}

/// A lesson that is in a briefing, or would be.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct BriefedLesson {
    /// Lesson id.
    pub id: String,
    /// Its title. Empty if its text was erased.
    pub title: String,
    /// Whether it is a part of a playbook.
    #[serde(default)]
    pub playbook: bool,
    /// The tools or the host that it belongs to, if any.
    #[serde(default)]
    pub place: Option<PlaceLabel>,
    /// Whether it is pinned in this project.
    pub pinned: bool,
    /// The bank for whose members a curator pinned it. Null if it is pinned on this node only, or not at all.
    #[serde(default)]
    pub pinned_for: Option<BankLabel>,
    /// Whether it waits for `folklore approve`.
    pub held: bool,
    /// Why it is not in the block, if it is not.
    pub left_out: Option<String>,
}

//! Types for publishing the playbook of tools and hosts to a public bank.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{BankLabel, LessonView};

/// Request body of `share/playbook`. It needs `tools`, `all_tools` or `hosts`.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct SharePlaybookRequest {
    /// Names of tools. A part about two tools needs both.
    pub tools: Vec<String>,
    /// Whether to take every tool that has a part.
    pub all_tools: bool,
    /// Limits `all_tools` to the tools that the agent with this name has learned about.
    pub agent: Option<String>,
    /// Names or URLs of hosts.
    pub hosts: Vec<String>,
    /// Name or id of a public bank. May be omitted if this node has only one.
    pub bank: Option<String>,
    /// The `plan` of an earlier response. Without it, nothing is written.
    pub confirm: Option<String>,
}

/// Response of `share/playbook`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct SharedPlaybook {
    #[serde(flatten)]
    pub bank: BankLabel,
    /// Identifies these changes. Confirming it is a conflict once the changes would be different.
    pub plan: String,
    /// Whether the changes were written to the bank.
    pub shared: bool,
    /// How the places' playbooks differ from what this node has published.
    pub changes: Vec<PartChange>,
    /// The number of parts that the bank has already.
    pub unchanged: u64,
    /// The parts of these places that are not published.
    pub left_out: Vec<LeftOutPart>,
    /// Whether this node curates the bank. Otherwise its parts wait for a curator's endorsement.
    pub curates: bool,
    /// Once no change is left to write, all that this node has published for these places, as Markdown for an issue or
    /// a pull request. Null if that is too much for one text.
    pub text: Option<String>,
    /// The URL of the bank's repository, if it has one.
    pub remote: Option<String>,
}

/// One change of a published playbook.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct PartChange {
    pub action: PartAction,
    /// The tools or the host, in words.
    pub place: String,
    /// The public copy that is added or withdrawn.
    pub lesson: LessonView,
    /// The id of the public copy that it replaces.
    pub replaces: Option<String>,
    /// Why followers hold it until they approve it, if they do.
    pub held: Option<String>,
}

/// What happens to a part in a public bank.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum PartAction {
    Add,
    Replace,
    Withdraw,
}

/// A part that stays private.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct LeftOutPart {
    /// Lesson id.
    pub id: String,
    /// Untrusted.
    pub title: String,
    /// A clause that follows "because".
    pub reason: String,
}

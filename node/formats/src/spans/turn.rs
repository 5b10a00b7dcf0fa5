//! What one span can say about a conversation.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::steps::action;

/// Some servers number their calls, or name them after the tool. An id of this length is otherwise taken for random.
const MIN_UNIQUE_ID_BYTES: usize = 16;

/// Stands for a text that is only compared, so that the text is not stored.
pub(crate) type Key = u64;

pub(super) fn key(parts: &[&str]) -> Key {
    let hash = blake3::hash(parts.join("\0").as_bytes());
    Key::from_le_bytes(std::array::from_fn(|at| hash.as_bytes()[at]))
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Turn {
    User(String),
    Assistant(String),
    Thought(String),
    /// A call in a model's messages, with its result if the same messages have that.
    Call(Call),
    /// A result in a model's messages that lack its call.
    Result(Call),
    /// A tool's own span.
    Execution(Call),
}

/// A tool call, as far as it is known.
#[derive(Serialize, Deserialize)]
pub(super) struct Call {
    pub id: Option<Key>,
    /// Whether no other call has its id, in any run.
    pub is_unique: bool,
    pub tool: Option<Key>,
    pub action: String,
    pub has_arguments: bool,
    pub observation: Option<String>,
    /// Whether it was seen in a model's output, and not only in the history of a later prompt.
    pub is_output: bool,
}

impl Call {
    pub(super) fn new(id: &str, tool: &str, arguments: &Value) -> Self {
        let key_of = |text: &str| (!text.is_empty()).then(|| key(&[text]));
        let has_tools_name = !tool.is_empty() && id.contains(tool);
        let call = action(tool, arguments);
        Self {
            id: key_of(id),
            is_unique: id.len() >= MIN_UNIQUE_ID_BYTES && !has_tools_name,
            tool: key_of(tool),
            has_arguments: call != action(tool, &Value::Null),
            action: call,
            observation: None,
            is_output: false,
        }
    }

    /// Whether the ids match or, if one is missing, whether the tools do not differ.
    pub(super) fn may_be(&self, other: &Self) -> bool {
        let has_other_tool = self.tool.is_some() && other.tool.is_some() && self.tool != other.tool;
        match (self.id, other.id) {
            (Some(id), Some(other_id)) => id == other_id && (self.is_unique || !has_other_tool),
            _ => !has_other_tool,
        }
    }

    /// Adds another report of this call. The longer text wins, because histories and attributes get truncated.
    pub(super) fn absorb(&mut self, other: Self) {
        if (other.has_arguments, other.action.len()) > (self.has_arguments, self.action.len()) {
            self.action = other.action;
            self.has_arguments = other.has_arguments;
        }
        if other.observation.as_ref().map(String::len) > self.observation.as_ref().map(String::len) {
            self.observation = other.observation;
        }
        self.tool = self.tool.or(other.tool);
        self.is_output |= other.is_output;
    }
}

//! Decodes one tool call of a chat message.

use crate::value::{field, string};
use serde_json::Value;

/// The fields in which a call or its result gives the call's id.
pub(crate) const CALL_IDS: [&str; 5] = ["call_id", "tool_use_id", "tool_call_id", "toolCallId", "id"];

/// A tool call in any of the supported shapes.
pub(crate) struct ToolCall<'a> {
    pub id: &'a str,
    pub name: &'a str,
    pub arguments: &'a Value,
}

impl<'a> ToolCall<'a> {
    pub(crate) fn parse(part: &'a Value) -> Option<Self> {
        let inner = Some(field(part, &["function", "functionCall", "function_call"])).filter(|inner| inner.is_object());
        let levels = || inner.into_iter().chain([part]);
        let text = |names: &[&str]| levels().map(|level| string(level, names)).find(|text| !text.is_empty());
        let name = text(&["name", "function", "function_name", "tool_name", "toolName"]);
        let mut arguments = levels().map(|level| field(level, &["arguments", "args", "input", "parameters", "action"]));
        let arguments = arguments.find(|arguments| !arguments.is_null());
        // A `computer_call` may have a batch of actions.
        let batch = part.get("actions").filter(|actions| has_call_type(part) && actions.get(0).is_some());
        let is_call = has_call_type(part) || (name.is_some() && (inner.is_some() || arguments.is_some()));
        // Built-in tools, such as `web_search_call`, have only a type.
        let built_in =
            string(part, &["type"]).strip_suffix("_call").filter(|tool| !["function", "tool"].contains(tool));
        is_call.then(|| Self {
            id: text(&CALL_IDS).unwrap_or_default(),
            name: name.or(built_in).unwrap_or_default(),
            arguments: arguments.or(batch).unwrap_or(&Value::Null),
        })
    }
}

pub(super) fn has_call_type(part: &Value) -> bool {
    ["_call", "tool_use", "tool-call"].iter().any(|end| string(part, &["type"]).ends_with(end))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_computer_call_keeps_its_batch_of_actions() {
        let part = json!({"type": "computer_call", "action": null, "actions": [{"type": "click"}, {"type": "wait"}]});
        assert_eq!(ToolCall::parse(&part).unwrap().arguments, &part["actions"]);
        assert!(ToolCall::parse(&json!({"name": "menu", "actions": ["open"]})).is_none());
    }
}

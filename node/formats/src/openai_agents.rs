//! The `RunState` of the OpenAI Agents SDK for Python. Its items wrap those of the Responses API.

use super::{messages, prelude::*};
use serde_json::json;

pub(super) const FORMAT: Format = Format {
    name: "openai-agents",
    shape: "a RunState of the OpenAI Agents SDK for Python: {original_input, generated_items}, a run each; no label",
    gives: Gives::Runs,
    from_description: false,
    detect: Detect::Fields(|item| item.all(&["original_input", "generated_items"])),
    read: Read::Several(parse),
};

/// Items that repeat a call, or that are no part of the conversation.
const BOOKKEEPING: [&str; 5] = [
    "tool_approval_item",
    "mcp_approval_request_item",
    "mcp_approval_response_item",
    "mcp_list_tools_item",
    "compaction_item",
];

fn parse(bytes: &[u8], file: &str, parts: &mut Parts) -> Parsed {
    let state: Value = decode(bytes)?;
    let mut chat = match &state["original_input"] {
        Value::String(task) => vec![json!({"role": "user", "content": task})],
        items => list(items).to_vec(),
    };
    // A handoff's filter may have removed items from `generated_items`. Early versions save only those.
    let items = match list(&state["session_items"]) {
        [] => list(&state["generated_items"]),
        items => items,
    };
    let items = items.iter().filter(|item| !BOOKKEEPING.contains(&string(item, &["type"])));
    chat.extend(items.map(|item| item["raw_item"].clone()));
    let row = json!({
        "conversation_id": state["conversation_id"],
        "agent": state["current_agent"]["name"],
        "agent_name": state["current_agent"]["name"],
        "usage": state["context"]["usage"],
        "messages": chat,
    });
    messages::read_saved_run(row, file, parts)
}

//! Measures the reasoning that a response shows, for an estimate of its output.

use serde_json::Value;

/// The fields through which a response or an event leads to its reasoning. A call's arguments may only look like that.
const HOLDERS: [&str; 8] = ["choices", "candidates", "message", "delta", "content", "parts", "output", "steps"];
/// The fields that hold nothing else. A router may repeat the same text in several of them.
const FIELDS: [&str; 6] =
    ["reasoning_content", "reasoning", "thinking", "reasoningContent", "reasoning_details", "thinking_blocks"];
/// The types of the items, parts and events that hold nothing else.
const TYPES: [&str; 5] = [
    "reasoning",
    "thought",
    "thought_summary",
    "response.reasoning_text.delta",
    "response.reasoning_summary_text.delta",
];
/// Within those, the fields that lead to text, and not to a signature or an id.
const TEXTS: [&str; 6] = ["text", "thinking", "reasoningText", "summary", "content", "delta"];

/// The bytes of reasoning in a whole response of any API, or in one event of its stream.
pub fn reasoning_bytes(value: &Value) -> usize {
    match value {
        Value::Array(items) => items.iter().map(reasoning_bytes).sum(),
        Value::Object(_) if is_reasoning(value) => text_bytes(value),
        Value::Object(fields) => {
            let named = |names: &'static [&'static str]| {
                fields.iter().filter(move |(name, _)| names.contains(&name.as_str())).map(|(_, field)| field)
            };
            // Beside `output`, the Responses API repeats the request's settings under `reasoning`.
            let own = if fields.contains_key("output") { None } else { named(&FIELDS).map(text_bytes).max() };
            own.unwrap_or(0) + named(&HOLDERS).map(reasoning_bytes).sum::<usize>()
        }
        _ => 0,
    }
}

fn is_reasoning(part: &Value) -> bool {
    part["thought"] == true || part["type"].as_str().is_some_and(|kind| TYPES.contains(&kind))
}

fn text_bytes(value: &Value) -> usize {
    match value {
        Value::String(text) => text.len(),
        Value::Array(items) => items.iter().map(text_bytes).sum(),
        other => TEXTS.iter().filter_map(|name| other.get(name)).map(text_bytes).sum(),
    }
}

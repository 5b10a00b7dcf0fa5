//! Recognises tool calls and their results in JSON of unknown shape, so that no reader drops them unnoticed.

use crate::value::{field, list, string};
use serde_json::Value;

const MAX_DEPTH: usize = 12;
/// What follows `tool` or `function` in the name of a call or a result.
const NOUNS: [&str; 9] =
    ["call", "use", "invocation", "execution", "request", "result", "response", "return", "output"];
const CALL_IDS: [&str; 4] = ["tool_call_id", "toolCallId", "tool_use_id", "toolUseId"];
const TOOL_NAMES: [&str; 4] = ["tool", "tool_name", "toolName", "function_name"];
const ARGUMENTS: [&str; 5] = ["arguments", "args", "tool_input", "toolInput", "tool_args"];
/// Fields that describe or count calls.
const NO_CALLS: [&str; 2] = ["properties", "usage"];

/// Whether `value` is or contains a call or a result. It does not look into values that `is_exempt` accepts.
pub(super) fn has_call(value: &Value, is_exempt: fn(&Value) -> bool) -> bool {
    search(value, is_exempt, MAX_DEPTH)
}

fn search(value: &Value, is_exempt: fn(&Value) -> bool, depth: usize) -> bool {
    if depth == 0 || is_exempt(value) {
        return false;
    }
    match value {
        Value::Array(elements) => elements.iter().any(|element| search(element, is_exempt, depth - 1)),
        Value::Object(fields) => {
            let mut fields = fields.iter().filter(|(name, _)| !NO_CALLS.contains(&name.as_str()));
            is_call(value)
                || fields.any(|(name, inner)| holds_calls(name, inner) || search(inner, is_exempt, depth - 1))
        }
        _ => false,
    }
}

/// Whether a field is named after calls or results, and has some.
pub(super) fn holds_calls(name: &str, value: &Value) -> bool {
    let first = list(value).first().and_then(Value::as_object);
    first.is_some_and(|fields| fields.values().any(|it| !it.is_null() && *it != "")) && names_call(name)
}

fn is_call(object: &Value) -> bool {
    let has_tool = !string(object, &TOOL_NAMES).is_empty();
    let has_arguments = !field(object, &ARGUMENTS).is_null();
    // A table's row may have a `name` and an `input`, or a `tool` as its label.
    names_call(string(object, &["type"]))
        || !string(object, &CALL_IDS).is_empty()
        || (has_tool && (has_arguments || field(object, &["input", "params"]).is_object()))
        || (object["name"].is_string() && field(object, &ARGUMENTS).is_object())
}

/// Whether a name is like `toolCalls`, `function_call` or `ToolCallRequestEvent`.
fn names_call(name: &str) -> bool {
    let letters: String = name.chars().filter(char::is_ascii_alphabetic).map(|c| c.to_ascii_lowercase()).collect();
    let Some(rest) = letters.strip_prefix("tool").or_else(|| letters.strip_prefix("function")) else { return false };
    let rest = rest.trim_end_matches('s').trim_end_matches("event").trim_end_matches("item");
    NOUNS.contains(&rest) || rest.strip_prefix("call").is_some_and(|noun| NOUNS.contains(&noun))
}

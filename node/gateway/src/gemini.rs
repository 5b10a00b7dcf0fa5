//! Translates Gemini's contents into the messages that the other APIs have. Parts keep their positions.

use serde_json::{Value, json};

/// The fields in which clients put a function's whole result.
pub(crate) const RESULT_FIELDS: [&str; 5] = ["error", "output", "result", "content", "return_value"];

/// Gemini accepts each name in two spellings.
fn either<'a>(value: &'a Value, camel_case: &str, snake_case: &str) -> Option<&'a Value> {
    value.get(camel_case).or(value.get(snake_case)).filter(|inner| inner.is_object())
}

pub(crate) fn message(content: &Value) -> Value {
    let role = if content["role"] == "model" { "assistant" } else { "user" };
    let parts = content["parts"].as_array().map_or(std::slice::from_ref(&content["parts"]), Vec::as_slice);
    json!({"role": role, "content": parts.iter().map(part).collect::<Vec<_>>()})
}

/// Calls get no id, because clients invent their own. Results follow in the order of their calls.
fn part(part: &Value) -> Value {
    if let Some(call) = either(part, "functionCall", "function_call") {
        let input = call.get("args").filter(|args| !args.is_null()).cloned().unwrap_or(json!({}));
        return json!({"type": "tool_use", "name": call["name"], "input": input});
    }
    if let Some(response) = either(part, "functionResponse", "function_response") {
        return result(&response["response"]);
    }
    match part["text"].as_str() {
        Some(text) if part["thought"] != true => json!({"type": "text", "text": text}),
        _ => json!({}),
    }
}

/// The result of a call whose function has returned `response`.
pub(crate) fn result(response: &Value) -> Value {
    let is_error = response.get("error").is_some_and(|error| !error.is_null() && error != "" && error != false);
    let is_wrapper = response.as_object().is_some_and(|fields| fields.len() == 1);
    let content = match RESULT_FIELDS.iter().find_map(|name| response.get(name)) {
        Some(inside) if is_wrapper => inside,
        _ => response,
    };
    json!({"type": "tool_result", "content": content, "is_error": is_error})
}

/// Adds the parts of a streamed chunk to those so far. A text continues the text before it.
pub(crate) fn extend(parts: &mut Vec<Value>, chunk: &Value) {
    for new in chunk["parts"].as_array().into_iter().flatten().filter(|part| part["thought"] != true) {
        match (parts.last_mut().and_then(|last| last.get_mut("text")), new["text"].as_str()) {
            (Some(Value::String(text)), Some(more)) => text.push_str(more),
            _ => parts.push(new.clone()),
        }
    }
}

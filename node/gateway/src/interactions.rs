//! Translates the steps of Gemini's Interactions API into the messages that the other APIs have.

use folklore_formats::turns::Reply;
use serde_json::{Value, json};

use super::gemini;

/// An element of a request's `input`, which is a step or a part of a prompt.
pub(crate) fn message(step: &Value) -> Value {
    match step["type"].as_str().unwrap_or_default() {
        "user_input" => json!({"role": "user", "content": step["content"]}),
        "text" | "image" | "audio" | "video" | "document" => json!({"role": "user", "content": step["text"]}),
        "system_input" => json!({"role": "system", "content": step["content"]}),
        "model_output" => json!({"role": "assistant", "content": step["content"]}),
        "function_result" => {
            let mut result = gemini::result(&step["result"]);
            result["call_id"] = step["call_id"].clone();
            if step["is_error"] == true {
                result["is_error"] = true.into();
            }
            result
        }
        "function_call" | "" => step.clone(),
        // Thoughts, and the calls and results of tools that the server runs.
        _ => json!({"role": "assistant"}),
    }
}

/// The reply in an interaction's steps. An interaction that is fetched later also lists its input.
pub(crate) fn reply(steps: &[Value]) -> Reply {
    let is_input = |step: &Value| step["type"] == "user_input" || step["type"] == "function_result";
    let output = steps.rsplit(is_input).next().unwrap_or_default();
    Reply::of(&output.iter().map(message).collect::<Vec<_>>())
}

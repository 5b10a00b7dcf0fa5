//! Sessions of Google's Agent Development Kit. Their events hold messages in Gemini's shape.

use super::{
    call_marks,
    chat::{DENIED_OUTPUT, function_response},
    messages,
    prelude::*,
};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

pub(super) const FORMAT: Format = Format {
    name: "adk",
    shape: "a session of Google's Agent Development Kit: {id, appName, events}, a run each; no label",
    gives: Gives::Runs,
    from_description: false,
    detect: Detect::Fields(|item| item.all(&["events"]) && item.any(&["appName", "app_name"])),
    read: Read::Several(parse),
};

/// The start of the calls with which ADK itself asks the user for a confirmation or a credential.
const OWN_CALLS: &str = "adk_request_";
const CONFIRMATION: &str = "adk_request_confirmation";
/// The name given to the model's built-in code tool.
const CODE_TOOL: &str = "code_execution";

fn parse(bytes: &[u8], file: &str, parts: &mut Parts) -> Parsed {
    let session: Value = decode(bytes)?;
    let events = list(&session["events"]);
    let refused = refused_calls(events);
    // A later event repeats a partial one in full.
    let whole = events.iter().filter(|event| event["partial"] != true);
    let chat: Vec<Value> = whole.filter_map(|event| message(event, &refused)).collect();
    let mut models = events.iter().map(|event| string(event, &["modelVersion", "model_version"]));
    let row = json!({"id": session["id"], "model": models.find(|model| !model.is_empty()), "messages": chat});
    messages::read_saved_run(row, file, parts)
}

/// The ids of the calls that a person was asked to confirm, and did not. A tool may word that result as it likes.
fn refused_calls(events: &[Value]) -> BTreeSet<&str> {
    let mut requests = BTreeMap::new();
    let mut refused = BTreeSet::new();
    for part in events.iter().flat_map(|event| list(&event["content"]["parts"])) {
        let call = field(part, &["functionCall", "function_call"]);
        if call["name"] == CONFIRMATION {
            requests.insert(string(call, &["id"]), string(&call["args"]["originalFunctionCall"], &["id"]));
        }
        let answer = function_response(part);
        if let Some(original) = requests.get(string(answer, &["id"])).filter(|id| !id.is_empty()) {
            let response = &answer["response"];
            // ADK's web client sends the answer as JSON in a string.
            if response["confirmed"] == false || unwrapped(&response["response"])["confirmed"] == false {
                refused.insert(*original);
            }
        }
    }
    refused
}

fn message(event: &Value, refused: &BTreeSet<&str>) -> Option<Value> {
    let parts = event["content"]["parts"].as_array()?;
    let role = match string(&event["content"], &["role"]) {
        "" if event["author"] == "user" => "user",
        "" => "model",
        role => role,
    };
    Some(json!({
        "role": role,
        "parts": parts.iter().filter_map(|part| chat_part(part, event, refused)).collect::<Vec<_>>(),
        "usageMetadata": field(event, &["usageMetadata", "usage_metadata"]),
        "timestamp": event["timestamp"],
    }))
}

/// The part in a shape that [`Chat`] reads. `None` if it is only bookkeeping.
fn chat_part(part: &Value, event: &Value, refused: &BTreeSet<&str>) -> Option<Value> {
    let code = field(part, &["executableCode", "executable_code"]);
    if code.is_object() {
        return Some(json!({"functionCall": {"name": CODE_TOOL, "args": {"code": code["code"]}}}));
    }
    let result = field(part, &["codeExecutionResult", "code_execution_result"]);
    if result.is_object() {
        let failed = result["outcome"] != "OUTCOME_OK";
        return Some(
            json!({"type": "tool_result", "name": CODE_TOOL, "content": result["output"], "is_error": failed}),
        );
    }
    if field(part, &["inlineData", "inline_data", "fileData", "file_data"]).is_object() {
        return Some(json!({"type": "file"}));
    }
    let call = field(part, &["functionCall", "function_call", "functionResponse", "function_response"]);
    // A call that waits for a confirmation gets a provisional error, and its real result in a later event.
    let waiting = field(&event["actions"], &["requestedToolConfirmations", "requested_tool_confirmations"]);
    if string(call, &["name"]).starts_with(OWN_CALLS) || waiting.get(string(call, &["id"])).is_some() {
        return None;
    }
    let answered = string(function_response(part), &["id"]);
    if refused.contains(answered) {
        return Some(json!({"type": "tool_result", "tool_use_id": answered, "output": {"type": DENIED_OUTPUT}}));
    }
    (part["text"].is_string() || call_marks::has_call(part, |_| false)).then(|| part.clone())
}

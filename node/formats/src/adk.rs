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
    shape: "a session of Google's Agent Development Kit: {id, appName, events}, a run each, and one for each parallel agent; no label",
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
    let refused = refused_calls(list(&session["events"]));
    let mut events = without_rewound(list(&session["events"]));
    // A later event repeats a partial one in full.
    events.retain(|event| event["partial"] != true);
    let mut result = Ok(());
    let mut has_run = false;
    for (branch, events) in threads(&events) {
        let chat: Vec<Value> = events.iter().filter_map(|event| message(event, &refused)).collect();
        let mut models = events.iter().map(|event| string(event, &["modelVersion", "model_version"]));
        let id = match branch {
            Some(branch) => json!(format!("{} {branch}", string(&session, &["id"]))),
            None => session["id"].clone(),
        };
        let row = json!({
            "id": id,
            "model": models.find(|model| !model.is_empty()),
            "agent_name": agent_name(string(&session, &["appName", "app_name"]), &events),
            "messages": chat,
        });
        match messages::read_saved_run(row, file, parts) {
            Ok(()) => has_run = true,
            Err(error) => result = Err(error),
        }
    }
    // The main thread is empty if parallel agents have done all the work.
    if has_run { Ok(()) } else { result }
}

fn invocation(event: &Value) -> &str {
    string(event, &["invocationId", "invocation_id"])
}

fn is_users(event: &Value) -> bool {
    event["author"] == "user"
}

/// A rewind takes back all events from the start of an earlier invocation. Those may include another rewind.
fn without_rewound(events: &[Value]) -> Vec<&Value> {
    let mut kept = Vec::new();
    let mut rest = events;
    while let Some((event, earlier)) = rest.split_last() {
        rest = earlier;
        match string(&event["actions"], &["rewindBeforeInvocationId", "rewind_before_invocation_id"]) {
            "" => kept.push(event),
            target => rest = &rest[..rest.iter().position(|it| invocation(it) == target).unwrap_or(rest.len())],
        }
    }
    kept.reverse();
    kept
}

/// The events of the main thread, and those of each branch that ran beside another. Such agents do not see each other's
/// events, so one's call is no answer to the other's error. Each gets the user's messages of its invocations.
fn threads<'a>(events: &[&'a Value]) -> BTreeMap<Option<&'a str>, Vec<&'a Value>> {
    let branch_of = |event: &'a Value| string(event, &["branch"]);
    let mut branches = BTreeMap::<&str, BTreeSet<&str>>::new();
    for event in events.iter().copied().filter(|event| !is_users(event)) {
        branches.entry(invocation(event)).or_default().insert(branch_of(event));
    }
    let thread_of = |invocation: &str, branch: &'a str| {
        let mut others = branches.get(invocation).into_iter().flatten();
        others.any(|other| !is_within(branch, other) && !is_within(other, branch)).then_some(branch)
    };
    let mut threads = BTreeMap::from([(None, Vec::new())]);
    for event in events.iter().copied() {
        let own = invocation(event);
        let readers = match branches.get(own) {
            Some(all) if is_users(event) => BTreeSet::from_iter(all.iter().map(|branch| thread_of(own, branch))),
            _ => BTreeSet::from([thread_of(own, branch_of(event))]),
        };
        for thread in readers {
            threads.entry(thread).or_default().push(event);
        }
    }
    threads
}

/// Whether `branch` is `outer` or one below it. A branch is a path of agents' names, joined by dots.
fn is_within(branch: &str, outer: &str) -> bool {
    outer.is_empty() || branch.strip_prefix(outer).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// The app, and the agent that has the most events. Many apps call their agent `root_agent`.
fn agent_name(app: &str, events: &[&Value]) -> String {
    let mut counts = BTreeMap::<&str, usize>::new();
    for event in events.iter().filter(|event| !is_users(event)) {
        *counts.entry(string(event, &["author"])).or_default() += 1;
    }
    match counts.into_iter().max_by_key(|(_, count)| *count) {
        Some((author, _)) if !author.is_empty() && author != app => format!("{app}/{author}"),
        _ => app.to_owned(),
    }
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
        "" if is_users(event) => "user",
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

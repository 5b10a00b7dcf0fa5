//! Cursor's `agent-transcripts`, which keep no tool results, and the output of its CLI with `stream-json`, which does.

use super::{
    events::{self, Log},
    prelude::*,
    session::Session,
};

pub(super) const FORMAT: Format = Format {
    name: "cursor",
    shape: "JSON lines of {role, message{content}} from agent-transcripts, or of {type: tool_call, tool_call} from \
            'agent -p --output-format stream-json', one run a session; no label",
    gives: Gives::Runs,
    from_description: false,
    detect: Detect::Fields(|item| {
        let is_message = item.raw("message").is_some_and(|message| message.starts_with('{'));
        is_message && item.all(&["role"]) && !item.any(&["type", "content"])
            || item.all(&["subtype", "session_id"]) && item.any(&["apiKeySource", "tool_call"])
    }),
    read: Read::Grouped(|| Log::of("Cursor", read)),
};

pub(super) const NO_RESULTS: &str = "Cursor's transcripts keep no tool results, so only the user's rules are learned";

/// The number of a run's calls, if none has a result.
pub(super) fn calls_without_results(run: &Run) -> usize {
    let calls = || run.steps.iter().filter(|step| step.is_call());
    if calls().all(|call| call.observation.is_empty()) { calls().count() } else { 0 }
}

/// A call is `{NAMEToolCall: {args, result: {OUTCOME: output}}}`.
fn read(line: &Value, session: &mut Session) {
    let Some(calls) = line["tool_call"].as_object() else { return events::read(line, session) };
    let named = calls.iter().find_map(|(key, call)| Some((key.strip_suffix("ToolCall")?, call)));
    let Some((name, call)) = named else { return };
    let id = string(line, &["call_id"]);
    let result = &call["result"];
    let chat = &mut session.chat;
    match name {
        "mcp" => chat.call_once(id, string(&call["args"], &["toolName", "name"]), &call["args"]["args"]),
        _ => chat.call_once(id, name, &call["args"]),
    }
    match (&result["success"], field(result, &["failure", "error", "timeout"])) {
        _ if line["subtype"] != "completed" => {}
        (Value::Null, Value::Null) => chat.refused(id),
        (Value::Null, failure) => chat.result(id, "", failure, true),
        (success, _) => chat.result(id, "", success, false),
    }
}

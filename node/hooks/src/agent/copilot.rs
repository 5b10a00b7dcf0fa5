//! Copilot CLI ends a command's output with its exit code. Only its transcript shows that a compaction has finished,
//! that the user refused a call, and that a prompt is another stop hook's reason.

use std::{
    path::{Path, PathBuf},
    thread,
    time::Duration,
};

use folklore_client::MissingField;
use folklore_formats::copilot::shell_result;
use folklore_workspace::{Agent, user_dir};
use serde_json::Value;

use super::{
    transcript::{self, records},
    translation::{Call, Translation, refusal_reason},
};

/// Copilot CLI writes its transcript about twice a second, so the stop hooks' result can lag behind a prompt.
const STOP_POLLS: u32 = 40;
const STOP_POLL_INTERVAL: Duration = Duration::from_millis(25);

/// Whether Copilot CLI sent this event. It also runs the hooks in a project's Claude Code settings.
pub(super) fn is_caller(json: &Value) -> bool {
    std::env::var_os("COPILOT_CLI").is_some() && json.get("timestamp").is_some()
}

pub(super) fn translate(events: &mut Translation<'_>) -> Result<(), MissingField> {
    let input = events.input;
    let mut lines = String::new();
    if let (None, Some(path)) = (&events.subagent, transcript_of(input.session)) {
        lines = events.unread(&path);
        // After a short first turn the file does not exist yet, but a stop's payload confirms its path.
        let is_stop = input.ends_turn() && input.transcript() == Some(path.as_path());
        let follows_stop = std::mem::replace(&mut events.state.turn_ended, is_stop);
        if follows_stop && input.event_name == "UserPromptSubmit" {
            for _ in 0..STOP_POLLS {
                if stop_results(&lines).next().is_some() {
                    break;
                }
                thread::sleep(STOP_POLL_INTERVAL);
                lines += &events.unread(&path);
            }
        }
        add_refusals(events, &lines, &path);
    }
    events.state.compacted |= records(&lines, "session.compaction_complete").any(|line| {
        line["type"] == "session.compaction_complete" && line["data"]["success"] == true && line["agentId"].is_null()
    });
    match input.event_name {
        "UserPromptSubmit" if is_stop_reason(&lines, events.prompt()?) => Ok(()),
        "PostToolUse" => add_call(events),
        _ => events.add_payload(),
    }
}

/// Most payloads do not name the transcript.
fn transcript_of(session: &str) -> Option<PathBuf> {
    Some(user_dir(Agent::Copilot)?.join("session-state").join(session).join("events.jsonl"))
}

fn stop_results(lines: &str) -> impl Iterator<Item = Value> {
    records(lines, "agentStop").filter(|line| line["type"] == "hook.end" && line["data"]["hookType"] == "agentStop")
}

fn is_stop_reason(lines: &str, prompt: &str) -> bool {
    stop_results(lines).any(|line| {
        let reason = line["data"]["output"]["reason"].as_str().unwrap_or_default().trim();
        !reason.is_empty() && prompt.contains(reason)
    })
}

fn add_refusals(events: &mut Translation<'_>, lines: &str, path: &Path) {
    for line in records(lines, "User feedback:").filter(|line| line["type"] == "tool.execution_complete") {
        let reason = line["data"]["error"]["message"].as_str().and_then(refusal_reason);
        let (Some(reason), Some(id)) = (reason, line["data"]["toolCallId"].as_str()) else { continue };
        let is_start = |line: &Value| line["type"] == "tool.execution_start" && line["data"]["toolCallId"] == id;
        if let Some(start) = records(&transcript::tail(path), id).rfind(is_start) {
            let tool = start["data"]["toolName"].as_str().unwrap_or_default();
            events.add_refusal(Call { id: Some(id), tool, arguments: &start["data"]["arguments"] }, Some(reason));
        }
    }
}

fn add_call(events: &mut Translation<'_>) -> Result<(), MissingField> {
    let call = events.payload_call()?;
    let result = &events.input.json["tool_result"];
    let text = &result["text_result_for_llm"];
    let shell = shell_result(text.as_str().unwrap_or_default());
    match (call.tool, shell) {
        ("Bash" | "powershell", Some(shell)) => events.add_call(call, &shell, false),
        ("read_bash" | "read_powershell", Some(shell)) if shell.get("exit_code").is_some() => {
            events.add_background_result(call.arguments["shellId"].as_str().unwrap_or_default(), || shell);
        }
        ("read_bash" | "read_powershell", _) => {}
        _ => events.add_payload_call(text, result["result_type"] != "success")?,
    }
    Ok(())
}

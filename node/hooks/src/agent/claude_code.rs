//! Claude Code calls no hook for a refused call, and reports the end of a background command as a prompt.

use std::path::{Path, PathBuf};

use folklore_client::MissingField;
use folklore_formats::steps::element;
use serde_json::{Value, json};

use super::{
    Input,
    transcript::{self, elements, records},
    translation::{Call, Translation, refusal_reason},
};

const NOTIFICATION: &str = "<task-notification>";

pub(super) fn translate(events: &mut Translation<'_>) -> Result<(), MissingField> {
    let input = events.input;
    // The client's own helpers, such as the one that compacts, stop without having started.
    if input.event_name == "SubagentStop" && input.json["agent_type"] == "" {
        return Ok(());
    }
    if let Some(path) = transcript_of(input) {
        add_refusals(events, &path);
    }
    if input.event_name == "UserPromptSubmit" && events.prompt()?.trim_start().starts_with(NOTIFICATION) {
        for notification in events.prompt()?.split(NOTIFICATION) {
            add_background_result(events, notification);
        }
        if events.subagent.is_some() {
            return Ok(());
        }
    }
    events.add_payload()
}

fn transcript_of(input: &Input<'_>) -> Option<PathBuf> {
    let path = input.transcript()?;
    Some(match input.text("agent_id") {
        Ok(id) if input.event_name != "SubagentStop" => {
            path.with_extension("").join("subagents").join(format!("agent-{id}.jsonl"))
        }
        _ => path.to_owned(),
    })
}

/// Adds the calls that the user refused with a reason.
fn add_refusals(events: &mut Translation<'_>, path: &Path) {
    for line in records(&events.unread(path), "the user said:") {
        for result in elements(&line["message"]["content"]).iter().filter(|block| block["is_error"] == true) {
            let reason = result["content"].as_str().and_then(refusal_reason);
            if let (Some(reason), Some(id)) = (reason, result["tool_use_id"].as_str())
                && let Some(call) = find_call(path, id)
            {
                let tool = call["name"].as_str().unwrap_or_default();
                events.add_refusal(Call { id: Some(id), tool, arguments: &call["input"] }, Some(reason));
            }
        }
    }
}

fn find_call(path: &Path, id: &str) -> Option<Value> {
    let call = |line: Value| elements(&line["message"]["content"]).iter().find(|block| block["id"] == id).cloned();
    records(&transcript::tail(path), id).rev().find_map(call)
}

fn add_background_result(events: &mut Translation<'_>, notification: &str) {
    let field = |name| element(notification, name).unwrap_or_default();
    let id = field("task-id");
    let summary = field("summary");
    let stated = summary.rsplit_once("exit code ").and_then(|(_, code)| code.trim_end_matches(')').parse().ok());
    let code: i64 = match field("status") {
        "completed" => stated.unwrap_or(0),
        "failed" => stated.unwrap_or(1),
        _ => return,
    };
    let result = || json!({"output": transcript::tail(Path::new(field("output-file"))), "exit_code": code});
    if !events.add_background_result(id, result)
        && code != 0
        && let Some((command, _)) = summary.strip_prefix("Background command \"").and_then(|it| it.rsplit_once('"'))
    {
        // The command may have run in an excluded folder, so its output is not read.
        let call = Call { id: Some(id), tool: "Bash", arguments: &json!({"command": command}) };
        events.add_call(call, &json!({"output": summary, "exit_code": code}), false);
    }
}

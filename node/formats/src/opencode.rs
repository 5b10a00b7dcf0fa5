//! The output of `opencode export`: `{info{id}, messages[{info{role, modelID}, parts[]}]}`, one unlabelled run.
//!
//! Version 2 writes `{info{id, projectID}, messages[{type, text | content[]}]}` with `opencode session export`.

use super::{
    prelude::*,
    session::{SIDECHAIN, coding_run},
    steps::user_text,
};
use serde_json::{json, value::RawValue};

pub(super) const FORMAT: Format = Format {
    name: "opencode",
    shape: "{info, messages[{info{role}, parts[{type, tool, state}]}]} from 'opencode export', one run; no label",
    gives: Gives::Runs,
    from_description: false,
    detect: Detect::Fields(is_export),
    read: Read::Several(parse),
};

/// Openings of the error of a call that never ran.
const REFUSALS: [&str; 3] = ["The user rejected", "The user has specified a rule", "Tool execution aborted"];

fn is_export(fields: &Fields<'_>) -> bool {
    let Some(first) = first_message(fields) else { return false };
    let is_version_2 = first["type"].is_string() && fields.raw("info").is_some_and(|it| it.contains("\"projectID\""));
    is_version_2 || first["info"]["role"].is_string()
}

fn first_message(fields: &Fields<'_>) -> Option<Value> {
    let messages: Vec<&RawValue> = decode(fields.raw("messages")?.as_bytes()).ok()?;
    decode(messages.first()?.get().as_bytes()).ok()
}

fn parse(bytes: &[u8], _file: &str, parts: &mut Parts) -> Parsed {
    let export: Value = decode(bytes)?;
    let is_subagent = export["info"]["parentID"].is_string();
    let mut chat = Chat::verbatim();
    let mut agent = "OpenCode";
    for message in list(&export["messages"]).iter().filter(|message| message["info"]["summary"] != true) {
        agent = message["info"]["modelID"].as_str().or(message["model"]["id"].as_str()).unwrap_or(agent);
        let info = message.get("info").unwrap_or(message);
        chat.usage.note_time(&info["time"]["created"]);
        chat.note_usage(info);
        chat.usage.note_time(&info["time"]["completed"]);
        // Only the messages of version 2 have a type, and only those of version 1 have parts.
        match string(message, &["type"]) {
            "user" if is_subagent => chat.delegated(string(message, &["text"])),
            "user" => chat.user(&user_text(string(message, &["text"]))),
            "assistant" => read_reply_v2(message, &mut chat),
            _ => {}
        }
        for part in list(&message["parts"]).iter().filter(|part| part["synthetic"] != true && part["ignored"] != true) {
            let text = string(part, &["text"]);
            match string(part, &["type"]) {
                "text" if message["info"]["role"] != "user" => chat.say(text),
                "text" if is_subagent => chat.delegated(text),
                "text" => chat.user(&user_text(text)),
                "reasoning" => chat.think(text),
                "tool" => read_call(part, &mut chat),
                _ => {}
            }
        }
    }
    let mut usage = RunUsage::default();
    let (task, steps) = chat.finish_into(&mut usage);
    if steps.is_empty() {
        return Err("nothing was done in it".into());
    }
    let key = format!("session {}{}", string(&export["info"], &["id"]), if is_subagent { SIDECHAIN } else { "" });
    parts.metered(&key, coding_run(&key, agent.to_owned(), task, steps), usage);
    Ok(())
}

fn read_reply_v2(message: &Value, chat: &mut Chat) {
    for part in list(&message["content"]) {
        match string(part, &["type"]) {
            "text" => chat.say(string(part, &["text"])),
            "reasoning" => chat.think(string(part, &["text"])),
            "tool" => read_call_v2(part, chat),
            _ => {}
        }
    }
}

fn read_call_v2(part: &Value, chat: &mut Chat) {
    let id = string(part, &["id"]);
    let state = &part["state"];
    chat.call(id, string(part, &["name"]), &state["input"]);
    let error = &state["error"];
    let is_refusal = ["permission", "aborted"].iter().any(|kind| string(error, &["type"]).starts_with(kind));
    match string(state, &["status"]) {
        "completed" if part["name"] == "shell" => {
            // Later parts are notes of the client and its plugins.
            let output = string(&state["content"][0], &["text"]);
            let process = &state["metadata"];
            let result = if process["status"] == "running" {
                json!({"output": "", "backgroundTaskId": process["shellID"]})
            } else {
                json!({"output": output, "exit_code": integer(&process["exit"]).unwrap_or(1)})
            };
            chat.result(id, "", &result, false);
        }
        "completed" => chat.result(id, "", &state["content"], false),
        "error" if !is_refusal => chat.result(id, "", &error["message"], true),
        _ => chat.refused(id),
    }
}

pub(super) fn read_call(part: &Value, chat: &mut Chat) {
    let id = string(part, &["callID"]);
    let state = &part["state"];
    chat.call(id, string(part, &["tool"]), &state["input"]);
    let error = string(state, &["error"]).trim_start_matches("Error: ");
    match string(state, &["status"]) {
        "completed" => {
            // A command that was killed has a null exit code.
            let code = state["metadata"].get("exit").map_or(0, |code| integer(code).unwrap_or(1));
            chat.result(id, "", &json!({"output": string(state, &["output"]), "exit_code": code}), false);
        }
        "error" if !REFUSALS.iter().any(|start| error.starts_with(start)) => chat.result(id, "", &state["error"], true),
        _ => chat.refused(id),
    }
}

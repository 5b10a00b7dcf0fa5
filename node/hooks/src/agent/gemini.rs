//! Gemini CLI has no event for a subagent or a finished compaction, and passes a stop hook's reason on as a prompt.

use std::{
    cmp::Reverse,
    fs,
    path::{Path, PathBuf},
};

use folklore_client::MissingField;
use folklore_events::{EventKind, digest};
use folklore_formats::{gemini_cli::typed_text, steps};
use folklore_workspace::GEMINI_SUBAGENT_TOOL;
use serde_json::Value;

use super::{
    state::push_bounded,
    transcript::{self, elements, records},
    translation::{Call, Translation},
};

/// Separates a subagent's task from its briefing. The client uses the same element for other hook output.
const BRIEFING_START: &str = "\n\n<hook_context>";

pub(super) fn translate(events: &mut Translation<'_>) -> Result<(), MissingField> {
    let input = events.input;
    if let Some(path) = input.transcript() {
        let lines = events.state.unread(path);
        events.state.compacted |=
            records(&lines, "removeIds").any(|line| !elements(&line["$patch"]["removeIds"]).is_empty());
    }
    match input.event_name {
        "SessionStart" => events.state.turn_ended = false,
        "BeforeAgent" => return begin_turn(events),
        "BeforeTool" => return start_subagent(events),
        "AfterTool" if input.json["tool_name"] == GEMINI_SUBAGENT_TOOL => return end_subagent(events),
        "AfterTool" => events.subagent = caller(events),
        "AfterAgent" => {
            events.state.turn_ended = input.transcript().is_some();
            if std::mem::take(&mut events.state.prompt_withheld) && input.json["stop_hook_active"] != true {
                events.add_prompt(&typed_text(input.json["prompt"].as_str().unwrap_or_default()));
            }
        }
        _ => {}
    }
    events.add_payload()
}

/// The arguments of a subagent's call, with `context` after its task. They replace all original arguments.
pub(super) fn with_briefing(arguments: &Value, context: &str) -> Value {
    // Angle brackets are escaped, as the client does for other hook output, so that no lesson can close the element.
    let context = context.replace('<', "&lt;").replace('>', "&gt;");
    with_prompt(arguments, format!("{}{BRIEFING_START}{context}</hook_context>", task(&arguments["prompt"])))
}

fn with_prompt(arguments: &Value, prompt: String) -> Value {
    let mut arguments = arguments.as_object().cloned().unwrap_or_default();
    arguments.insert("prompt".into(), prompt.into());
    arguments.into()
}

fn task(prompt: &Value) -> &str {
    prompt.as_str().and_then(|prompt| prompt.split(BRIEFING_START).next()).unwrap_or_default()
}

/// A prompt of unknown origin waits for the end of its turn, whose payload says whether a stop hook sent it.
fn begin_turn(events: &mut Translation<'_>) -> Result<(), MissingField> {
    let prompt = typed_text(events.prompt()?);
    // A cancelled subagent has no end event.
    events.state.subagents.clear();
    let is_logged = || events.input.transcript().is_some_and(|path| is_last_typed(path, &prompt));
    events.state.prompt_withheld = events.state.turn_ended && !is_logged();
    if !events.state.prompt_withheld {
        events.add_prompt(&prompt);
    }
    Ok(())
}

/// The terminal interface appends what the user types to `logs.json`, beside the folder of transcripts.
fn is_last_typed(transcript: &Path, prompt: &str) -> bool {
    let log = transcript.parent().map(|chats| transcript::tail(&chats.with_file_name("logs.json")));
    let log: Value = log.and_then(|log| serde_json::from_str(&log).ok()).unwrap_or_default();
    elements(&log).last().and_then(|entry| entry["message"].as_str()).is_some_and(|typed| typed.trim() == prompt)
}

fn start_subagent(events: &mut Translation<'_>) -> Result<(), MissingField> {
    let task = task(&events.payload_call()?.arguments["prompt"]);
    let key = digest(&[task]);
    let count = events.state.subagents_started.wrapping_add(1);
    let id = format!("{}-{count}", &key[..8]);
    events.state.subagents_started = count;
    push_bounded(&mut events.state.subagents, (key, id.clone()));
    events.subagent = Some(id);
    events.add_prompt(task);
    Ok(())
}

fn end_subagent(events: &mut Translation<'_>) -> Result<(), MissingField> {
    let call = events.payload_call()?;
    let task = task(&call.arguments["prompt"]);
    if let Some(at) = events.state.subagents.iter().position(|(key, _)| *key == digest(&[task])) {
        events.subagent = Some(events.state.subagents.remove(at).1);
        events.add(EventKind::TurnEnd);
        events.subagent = None;
    }
    let arguments = with_prompt(call.arguments, task.into());
    let result = &events.input.json["tool_response"];
    events.add_call(Call { arguments: &arguments, ..call }, result, false);
    Ok(())
}

/// The running subagent that made the payload's call: the one whose transcript ends with it.
fn caller(events: &Translation<'_>) -> Option<String> {
    let input = events.input;
    let running = &events.state.subagents;
    let (_, latest) = running.last()?;
    let action = steps::action(input.json["tool_name"].as_str()?, &input.json["tool_input"]);
    let ends_with_call = |lines: &String| {
        let last = records(lines, "\"toolCalls\"").next_back().unwrap_or_default();
        let mut calls = elements(&last["toolCalls"]).iter();
        calls.any(|call| steps::action(call["name"].as_str().unwrap_or_default(), &call["args"]) == action)
    };
    let Some(main) = input.transcript() else { return Some(latest.clone()) };
    let Some(lines) = newest_first(&main.with_file_name(input.session))
        .iter()
        .take(2 * running.len())
        .map(|path| transcript::tail(path))
        .find(ends_with_call)
    else {
        return (!ends_with_call(&transcript::tail(main))).then(|| latest.clone());
    };
    let first = records(&lines, "\"user\"").next().unwrap_or_default();
    let key = digest(&[task(&first["content"][0]["text"])]);
    Some(running.iter().find(|(other, _)| *other == key).map_or(latest, |(_, id)| id).clone())
}

fn newest_first(dir: &Path) -> Vec<PathBuf> {
    let mut files: Vec<_> = fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path()).collect();
    files.sort_by_cached_key(|path| Reverse(path.metadata().and_then(|metadata| metadata.modified()).ok()));
    files
}

//! Codex sends no exit code, and calls no hook for a background command that the model never polls. Its transcript
//! has a `CommandExecution` item for every command that has ended.

use std::{path::Path, thread, time::Duration};

use folklore_client::MissingField;
use folklore_fixes::step::StepStatus;
use folklore_formats::{codex::CommandItem, steps};
use serde_json::json;

use super::{
    state::push_bounded,
    transcript::{self, records},
    translation::{Call, Translation},
};

/// Codex writes its transcript on another thread, so an item can lag behind its hook.
const ITEM_POLLS: u32 = 4;
const ITEM_POLL_INTERVAL: Duration = Duration::from_millis(25);
const ITEM_LINE: &str = "item_completed";

pub(super) fn translate(events: &mut Translation<'_>) -> Result<(), MissingField> {
    let input = events.input;
    let Some(path) = input.transcript() else { return events.add_payload() };
    let own_id = if input.json["tool_name"] == "Bash" { input.text("tool_use_id").ok() } else { None };
    let mut own_item = None;
    for item in records(&events.unread(path), ITEM_LINE).filter_map(|line| CommandItem::of(&line["payload"])) {
        if own_id == Some(&item.id) {
            own_item = Some(item);
        } else if !take(&mut events.state.reported_by_hook, &item.id) {
            let call = Call { id: Some(&item.id), tool: "Bash", arguments: &item.arguments };
            match item.exit_code {
                Some(_) => events.add_call(call, &item.result(), false),
                None => events.add_refusal(call, None),
            }
            push_bounded(&mut events.state.reported_early, item.id);
        }
    }
    let Some(id) = own_id else { return events.add_payload() };
    if take(&mut events.state.reported_early, id) && own_item.is_none() {
        return Ok(());
    }
    if own_item.is_none() {
        own_item = await_item(path, id);
        push_bounded(&mut events.state.reported_by_hook, id.to_owned());
    }
    match own_item {
        Some(item) => add_own_call(events, &item),
        None => events.add_payload(),
    }
}

/// Adds the payload's call with the item's exit code and working directory.
fn add_own_call(events: &mut Translation<'_>, item: &CommandItem) -> Result<(), MissingField> {
    let call = events.payload_call()?;
    let response = &events.input.json["tool_response"];
    let arguments = json!({"command": call.arguments["command"], "workdir": item.arguments["workdir"]});
    let output = steps::observation(response, false);
    let result = match item.exit_code {
        Some(code) if !StepStatus::of(&output).has_exit_code() => json!({"output": output, "exit_code": code}),
        _ => response.clone(),
    };
    events.add_call(Call { arguments: &arguments, ..call }, &result, false);
    Ok(())
}

fn await_item(path: &Path, id: &str) -> Option<CommandItem> {
    for _ in 0..ITEM_POLLS {
        let lines = transcript::tail(path);
        let item =
            records(&lines, id).rev().filter_map(|line| CommandItem::of(&line["payload"])).find(|it| it.id == id);
        // Earlier versions write no items.
        if item.is_some() || !lines.contains(ITEM_LINE) {
            return item;
        }
        thread::sleep(ITEM_POLL_INTERVAL);
    }
    None
}

/// Removes `id` from a list, and returns whether it was there.
fn take(ids: &mut Vec<String>, id: &str) -> bool {
    ids.iter().position(|other| other == id).map(|at| ids.remove(at)).is_some()
}

//! The output of `codex exec --json`: `thread.started`, then an `item.completed` line for each finished item.
//!
//! It has neither the prompt nor the content of a patch.

use serde_json::json;

use super::{events::Log, prelude::*, session::Session, steps::is_shell_program};

pub(super) const FORMAT: Format = Format {
    name: "codex-exec",
    shape: "JSON lines of {type: item.completed, item} from 'codex exec --json', one run a thread; no task or label",
    gives: Gives::Runs,
    from_description: false,
    detect: Detect::Fields(|item| item.is("type", &["thread.started", "item.started", "item.completed"])),
    read: Read::Grouped(|| Log::of("Codex", read)),
};

fn read(line: &Value, Session { chat, .. }: &mut Session) {
    if line["type"] == "turn.completed" {
        // It counts from the start of the thread.
        chat.usage.total = None;
        chat.usage.add_total(&line["usage"], None);
    }
    if line["type"] != "item.completed" {
        return;
    }
    let item = &line["item"];
    let id = string(item, &["id"]);
    let status = string(item, &["status"]);
    let finish = |chat: &mut Chat, result: &Value| match status {
        "declined" => chat.refused(id),
        _ => chat.result(id, "", result, status == "failed"),
    };
    match string(item, &["type", "item_type"]) {
        "agent_message" | "assistant_message" => chat.say(string(item, &["text"])),
        "reasoning" => chat.think(string(item, &["text"])),
        "command_execution" => {
            let command = string(item, &["command"]);
            let argv = shlex::split(command).filter(|argv| argv.first().is_some_and(|name| is_shell_program(name)));
            chat.call(id, "shell", &json!({"command": argv.map_or(json!(command), Value::from)}));
            let output = string(item, &["aggregated_output"]);
            let code = integer(&item["exit_code"]);
            match status {
                "in_progress" => finish(chat, &json!({"output": output, "backgroundTaskId": id})),
                _ => finish(chat, &json!({"output": output, "exit_code": code.unwrap_or(0)})),
            }
        }
        "file_change" => {
            for change in list(&item["changes"]) {
                chat.call(id, "edit_file", change);
                finish(chat, &Value::Null);
            }
        }
        "mcp_tool_call" => {
            let name = format!("mcp__{}__{}", string(item, &["server"]), string(item, &["tool"]));
            chat.call(id, &name, &item["arguments"]);
            finish(chat, item.pointer("/error/message").unwrap_or(&item["result"]["content"]));
        }
        "web_search" => {
            chat.call(id, "web_search", &json!({"query": item["query"]}));
            finish(chat, &Value::Null);
        }
        _ => {}
    }
}

//! Copilot CLI's events, `{type, data, agentId?}`: a session's `events.jsonl`, or the output of `--output-format json`.

use serde_json::json;

use super::{
    events::{self, Log},
    prelude::*,
    session::Session,
};

pub(super) const FORMAT: Format = Format {
    name: "copilot",
    shape: "JSON lines of {type: user.message | tool.execution_start, data} from Copilot CLI, one run a session; no label",
    gives: Gives::Runs,
    from_description: false,
    detect: Detect::Fields(|item| {
        let kinds = ["session.start", "session.tools_updated", "user.message", "tool.execution_start"];
        item.all(&["data"]) && item.is("type", &kinds)
    }),
    read: Read::Grouped(|| Log::of("Copilot CLI", read)),
};

fn read(line: &Value, session: &mut Session) {
    let data = &line["data"];
    let chat = &mut session.chat;
    let id = string(data, &["toolCallId"]);
    match string(line, &["type"]) {
        _ if data["isUserRequested"] == true => {}
        "user.message" => events::prompt(session, string(data, &["content"]), events::is_from_client(data)),
        "assistant.message" => {
            chat.think(string(data, &["reasoningText"]));
            chat.say(string(data, &["content"]));
            chat.calls(&data["toolRequests"]);
        }
        "tool.execution_start" => chat.call_once(id, string(data, &["toolName"]), &data["arguments"]),
        "tool.execution_complete" if ["denied", "rejected"].contains(&string(&data["error"], &["code"])) => {
            chat.refused(id);
        }
        "tool.execution_complete" => {
            let text = data.pointer("/error/message").unwrap_or(&data["result"]["content"]);
            let shell = text.as_str().and_then(shell_result);
            chat.result(id, "", shell.as_ref().unwrap_or(text), data["success"] == false);
        }
        _ => {}
    }
}

/// Splits off a last line such as `<shellId: 1 completed with exit code 2>`.
pub fn shell_result(text: &str) -> Option<Value> {
    let (output, last) = text.trim_end().rsplit_once('\n').unwrap_or(("", text.trim_end()));
    let status = last.strip_prefix('<')?.strip_suffix('>')?;
    if let Some((_, code)) = status.rsplit_once("with exit code ") {
        return Some(json!({"output": output, "exit_code": code.parse::<i64>().ok()?}));
    }
    let id = status.split_once("shellId: ")?.1.split(' ').next()?;
    Some(json!({"output": output, "backgroundTaskId": id}))
}

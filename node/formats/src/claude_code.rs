//! Claude Code sessions: JSON lines of `{type, uuid, parentUuid, sessionId, isSidechain, message{role, content}, ...}`.
//!
//! Each session is an unlabelled run, and a subagent's lines (`isSidechain`) form a separate run. Summaries, snapshots
//! and other metadata lines are ignored. `claude -p` prints the same messages in other envelopes, without the prompt.

use super::{
    events::{Log, is_from_client},
    prelude::*,
    session::{SIDECHAIN, Session, Sessions},
    steps::{element, user_text},
};

pub(super) const FORMAT: Format = Format {
    name: "claude-code",
    shape: "JSON lines of {type, uuid, parentUuid, sessionId, message{role, content}}, one run a session; no label",
    gives: Gives::Runs,
    from_description: false,
    detect: Detect::Fields(|item| {
        // Qwen Code writes the same envelopes around Gemini's messages.
        let message = item.raw("message").and_then(|message| Fields::parse(message.as_bytes()));
        item.all(&["type"])
            && message.is_none_or(|message| !message.all(&["parts"]))
            && item.any(&["message", "summary", "snapshot"])
            && item.any(&["sessionId", "leafUuid", "parentUuid", "messageId"])
    }),
    read: Read::Grouped(|| Box::new(Lines(Sessions::of_client("Claude Code")))),
};

pub(super) const STREAM: Format = Format {
    name: "claude-headless",
    shape: "events of {type, session_id, message} from 'claude -p --verbose --output-format stream-json' or 'json', \
            one run a session; no task or label",
    gives: Gives::Runs,
    from_description: false,
    detect: Detect::Fields(|item| {
        item.all(&["type", "session_id"]) && item.any(&["parent_tool_use_id", "mcp_servers", "hook_event"])
    }),
    read: Read::Grouped(|| Log::of("Claude Code", read_event)),
};

/// Openings of the result of a call that never ran.
const REFUSALS: [&str; 7] = [
    "The user doesn't want to",
    "[Request interrupted by user",
    "Permission to use ",
    "Permission for this ",
    "Claude requested permissions to",
    "<tool_use_error>Sibling tool call errored",
    "<tool_use_error>Cancelled",
];

struct Lines(Sessions);

impl Assembler for Lines {
    fn take(&mut self, bytes: &[u8], parts: &mut Parts) -> Parsed {
        let line = unwrap_subagent(decode(bytes)?);
        let text = |name: &str| line.get(name).and_then(Value::as_str).unwrap_or_default();
        let is = |name: &str| line.get(name) == Some(&Value::Bool(true));
        match text("type") {
            "" => return Err("it has no type".into()),
            "user" | "assistant" => {}
            // A message typed while the agent works leaves the queue without becoming a `user` line.
            "queue-operation" if text("operation") == "remove" => {
                let session = self.0.of(&format!("session {}", text("sessionId")), bytes.len(), parts);
                session.chat.user(&user_text(&text_of(&line["content"])));
                return Ok(());
            }
            _ => return Ok(()),
        }
        let message = line.get("message").filter(|message| message.is_object()).ok_or("it has no message")?;
        if is("isMeta") || is("isApiErrorMessage") || is("isCompactSummary") || is("isVisibleInTranscriptOnly") {
            return Ok(());
        }
        let id = match text("sessionId") {
            "" => "without id",
            id => id,
        };
        let key = match is("isSidechain") {
            true => format!("session {id}{SIDECHAIN} {}", text("agentId")),
            false => format!("session {id}"),
        };
        let session = self.0.of(key.trim_end(), bytes.len(), parts);
        session.chat.usage.note_time(&line["timestamp"]);
        if let Some(model) = message.get("model").and_then(Value::as_str).filter(|model| *model != "<synthetic>") {
            session.agent = model.to_owned();
        }
        if message["role"] == "user" {
            let content = &message["content"];
            for block in content.as_array().map_or(std::slice::from_ref(content), Vec::as_slice) {
                read_user_block(session, block, is("isSidechain"));
            }
            return Ok(());
        }
        match session.chat.message(message) {
            true => Ok(()),
            false => Err("its message has no role that is known".into()),
        }
    }

    fn end(&mut self, parts: &mut Parts) {
        self.0.end(parts, "it holds no message of a user or an assistant");
    }
}

fn read_event(line: &Value, session: &mut Session) {
    match string(line, &["type"]) {
        "assistant" if line["message"]["model"] != "<synthetic>" => _ = session.chat.message(&line["message"]),
        // The messages have only the counts from the start of their streams.
        "result" => session.chat.usage.add_total(&line["usage"], None),
        "user" => {
            for block in list(&line["message"]["content"]) {
                let id = string(block, &["tool_use_id"]);
                let mut calls = list(&line["tool_result_meta"]).iter();
                if calls.any(|call| call["id"] == id && call["non_execution_kind"].is_string()) {
                    session.chat.refused(id);
                } else if !id.is_empty() || !is_from_client(line) {
                    read_user_block(session, block, session.is_subagent());
                }
            }
        }
        _ => {}
    }
}

/// Reads one block of a message in the user's role: a tool result, the client's own text, or typed words.
fn read_user_block(session: &mut Session, block: &Value, is_subagent: bool) {
    let text = text_of(block);
    if block["type"] == "tool_result" {
        // A reason given with a refusal is not read as a user turn: any tool could return the same text.
        if block["is_error"] == true && REFUSALS.iter().any(|start| text.starts_with(start)) {
            session.chat.refused(block["tool_use_id"].as_str().unwrap_or_default());
        } else {
            session.chat.message(block);
        }
    } else if is_subagent {
        session.chat.delegated(&user_text(&text));
    } else if text.trim_start().starts_with('<')
        && let Some(command) = element(&text, "command-name")
    {
        if session.chat.is_empty() {
            session.default_task = format!("{command} {}", element(&text, "command-args").unwrap_or_default());
        }
    } else {
        session.chat.user(&user_text(&text));
    }
}

/// Some versions repeat a subagent's lines in the main transcript, as progress of the call that started it.
fn unwrap_subagent(mut line: Value) -> Value {
    if line["data"]["type"] != "agent_progress" || !line["data"]["message"].is_object() {
        return line;
    }
    let mut inner = line["data"]["message"].take();
    inner["agentId"] = line["data"]["agentId"].take();
    inner["sessionId"] = line["sessionId"].take();
    inner["isSidechain"] = true.into();
    inner
}

#[cfg(test)]
mod tests {
    use super::{super::parts::Part, *};
    use serde_json::json;

    #[test]
    fn sessions_that_are_mixed_come_out_apart() {
        let mut lines = Lines(Sessions::of_client("Claude Code"));
        let mut parts = Parts::default();
        let line = |kind: &str, session: &str, side: bool, content: Value| json!({"type": kind, "sessionId": session, "isSidechain": side, "uuid": "u", "message": {"role": kind, "model": "m", "content": content}});
        for one in [
            json!({"type": "summary", "summary": "s", "leafUuid": "x"}),
            line("user", "a", false, json!("fix a")),
            line("user", "b", false, json!([{"type": "text", "text": "fix b"}])),
            line("user", "a", false, json!("<command-name>/clear</command-name>")),
            line("assistant", "a", false, json!([{"type": "text", "text": "I run it."}])),
            line(
                "assistant",
                "a",
                false,
                json!([{"type": "tool_use", "id": "t", "name": "Bash", "input": {"command": "make"}}]),
            ),
            line("user", "a", true, json!("look around")),
            line("assistant", "a", true, json!([{"type": "text", "text": "Nothing."}])),
            line(
                "user",
                "a",
                false,
                json!([{"type": "tool_result", "tool_use_id": "t", "content": "no rule", "is_error": true}]),
            ),
        ] {
            lines.take(one.to_string().as_bytes(), &mut parts).unwrap();
        }
        assert!(lines.take(b"{\"type\":\"user\"}", &mut parts).unwrap_err().to_string().contains("no message"));
        assert!(lines.take(b"{\"type\":\"user\",\"mess", &mut parts).is_err());
        lines.end(&mut parts);
        let runs: Vec<&Run> =
            parts.0.iter().filter_map(|(_, p)| if let Part::Run(run) = p { Some(&**run) } else { None }).collect();
        assert_eq!(runs.len(), 2);
        assert_eq!((runs[0].task.as_str(), runs[0].agent.as_str()), ("fix a", "m"));
        let step = &runs[0].steps[0];
        assert_eq!(
            (step.think.as_str(), step.action.as_str(), step.observation.as_str()),
            ("I run it.", "make", "<returncode>1</returncode>\nno rule")
        );
        assert_eq!(runs[1].task, "look around");
        assert!(
            matches!(&parts.0[1], (name, Part::Skipped(why)) if name == "session b" && why.to_string().contains("nothing"))
        );
    }
}

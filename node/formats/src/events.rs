//! Event logs: JSON lines in which a client mixes messages, tool calls and results with its own bookkeeping.
//!
//! [`Log`] sorts the lines into sessions and subagents, and a dialect reads each line. The general dialect, [`read`],
//! knows no client: it opens envelopes until it finds a message, a call or a result, and ignores all other lines.

use std::sync::LazyLock;

use regex::Regex;
use serde_json::json;

use super::{
    chat::{Role, ToolCall, is_result},
    opencode,
    prelude::*,
    session::{SIDECHAIN, Session, Sessions},
    steps::user_text,
    usage::UsageByModel,
};

pub(super) const FORMAT: Format = Format {
    name: "event-log",
    shape: "JSON lines of events that hold messages, tool calls and results, as 'gemini -o stream-json', \
            'opencode run --format json', Kimi, pi and Qwen Code write them, one run a session; no label",
    gives: Gives::Runs,
    from_description: false,
    detect: Detect::Fields(|item| {
        let is_event = item.any(&["type"]) || item.any(&ENVELOPES);
        let line =
            is_event.then(|| item.0.iter().map(|(name, raw)| Some((name.clone(), decode(raw.get().as_bytes()).ok()?))));
        line.and_then(Iterator::collect).is_some_and(|line| open(&Value::Object(line)).is_some())
    }),
    read: Read::Grouped(|| Log::of("", read)),
};

/// Fields in which an event wraps its content.
const ENVELOPES: [&str; 6] = ["message", "event", "part", "item", "data", "record"];
const MAX_ENVELOPES: usize = 4;
const CONTENTS: [&str; 3] = ["content", "parts", "text"];
const CALL_IDS: [&str; 8] =
    ["call_id", "callId", "tool_call_id", "toolCallId", "tool_use_id", "toolUseId", "tool_id", "id"];
const SESSION_IDS: [&str; 5] = ["session_id", "sessionId", "sessionID", "thread_id", "conversation_id"];

/// Reads one line into its session.
type Dialect = fn(&Value, &mut Session);

/// Assembles the sessions of an event log.
pub(super) struct Log {
    sessions: Sessions,
    dialect: Dialect,
    /// The latest session id. Many logs state it only in their first line.
    id: String,
}

impl Log {
    /// `client` is the agent of sessions that name no model.
    pub(super) fn of(client: &'static str, dialect: Dialect) -> Box<dyn Assembler> {
        Box::new(Self { sessions: Sessions::of_client(client), dialect, id: "without id".into() })
    }
}

impl Assembler for Log {
    fn take(&mut self, bytes: &[u8], parts: &mut Parts) -> Parsed {
        // A log that was redirected with `2>&1` also has the client's warnings.
        if !bytes.trim_ascii_start().starts_with(b"{") {
            return Ok(());
        }
        let line: Value = decode(bytes)?;
        let in_header = match kind(&line, "type").as_str() {
            "session" | "sessionstart" => id(&line["data"]["sessionId"]).or_else(|| id(&line["id"])),
            _ => None,
        };
        if let Some(id) = id(field(&line, &SESSION_IDS)).or(in_header) {
            self.id = id;
        }
        let subagent = id(field(&line, &["parent_tool_use_id", "agentId"])).filter(|agent| agent != "main");
        let key = match subagent.or_else(|| id(&line["data"]["parentToolCallId"])) {
            Some(subagent) => format!("session {}{SIDECHAIN} {subagent}", self.id),
            None => format!("session {}", self.id),
        };
        let session = self.sessions.of(&key, bytes.len(), parts);
        let models = [&line["message"], &line["data"], &line].map(|level| string(level, &["model"]));
        if let Some(model) = models.into_iter().find(|model| !model.is_empty() && !model.starts_with('<')) {
            model.clone_into(&mut session.agent);
        }
        (session.chat.is_verbatim, session.chat.marks_unanswered) = (true, true);
        let unmatched = session.chat.unmatched_results();
        session.chat.usage.note_time(&line["timestamp"]);
        (self.dialect)(&line, session);
        match session.chat.unmatched_results() > unmatched {
            true => Err("it answers a tool call that is missing or has an unknown shape".into()),
            false => Ok(()),
        }
    }

    fn end(&mut self, parts: &mut Parts) {
        self.sessions.end(parts, "it holds no message and no tool call");
    }
}

/// What an event holds.
enum Content<'a> {
    /// The flag tells whether the client wrote it rather than a person.
    Prompt(&'a Value, bool),
    Reply(&'a Value),
    Text(&'a str),
    Thought(&'a str),
    Call(&'a Value),
    Result(&'a Value),
    /// A call together with its result.
    Finished(&'a Value),
}

/// A field's value in lower case and without separators, so that `tool_call`, `tool.call` and `toolCall` are equal.
fn kind(value: &Value, name: &str) -> String {
    string(value, &[name]).chars().filter(char::is_ascii_alphabetic).map(|c| c.to_ascii_lowercase()).collect()
}

fn is_tool_result(value: &Value) -> bool {
    is_result(value) || ["type", "role"].iter().any(|name| kind(value, name).ends_with("toolresult"))
}

/// Finds the content of an event. A role on an envelope applies to the message inside.
fn open(line: &Value) -> Option<Content<'_>> {
    let mut value = line;
    let mut role = None;
    let mut is_synthetic = false;
    for depth in 0..MAX_ENVELOPES {
        let name = kind(value, "type");
        // A later line repeats these in full.
        let is_partial = ["delta", "start", "update", "streamevent", "turnend"].iter().any(|end| name.ends_with(end));
        if is_partial || value["subtype"] == "delta" {
            return None;
        }
        role = Role::of(value).or(role);
        is_synthetic |= is_from_client(value);
        let has_content = !field(value, &CONTENTS).is_null();
        let inner = ENVELOPES.iter().map(|name| &value[name]).find(|inner| inner.is_object());
        if !has_content && let Some(inner) = inner {
            value = inner;
            continue;
        }
        let is_call = name.ends_with("toolcall") || name.ends_with("tooluse") || name == "functioncall";
        return match (name.as_str(), role) {
            ("tool", _) if value["state"].is_object() => Some(Content::Finished(value)),
            _ if is_tool_result(value) => Some(Content::Result(value)),
            _ if is_call => ToolCall::parse(value).filter(|call| !call.name.is_empty()).map(|_| Content::Call(value)),
            (_, Some(Role::Tool)) if has_content => Some(Content::Result(value)),
            (_, Some(Role::User)) if has_content => Some(Content::Prompt(value, is_synthetic)),
            (_, Some(Role::Assistant)) if has_content || value["tool_calls"].is_array() => Some(Content::Reply(value)),
            ("text", None) if depth > 0 => value["text"].as_str().map(Content::Text),
            ("think" | "thinking" | "reasoning", _) => {
                field(value, &["think", "thinking", "text"]).as_str().map(Content::Thought)
            }
            _ => None,
        };
    }
    None
}

/// Whether a message is marked as written by the client, such as a reminder or a skill's text.
pub(super) fn is_from_client(message: &Value) -> bool {
    let origin = field(message, &["origin", "provenance", "source"]);
    let origin = origin.as_str().unwrap_or_else(|| string(origin, &["kind"]));
    let is_set = |name: &str| !matches!(message[name], Value::Null | Value::Bool(false));
    ["isMeta", "isSynthetic", "synthetic", "synthetic_reason"].into_iter().any(is_set)
        || !(origin.is_empty() || origin.contains("user"))
}

/// The general dialect.
pub(super) fn read(line: &Value, session: &mut Session) {
    let chat = &mut session.chat;
    match open(line) {
        Some(Content::Prompt(message, is_synthetic)) => {
            for part in list(field(message, &CONTENTS)) {
                if is_tool_result(part) {
                    read_result(part, &mut session.chat);
                } else if !session.chat.bedrock_block(part, Role::User) {
                    prompt(session, &text_of(part), is_synthetic);
                }
            }
        }
        Some(Content::Reply(message)) if message["delta"] == true => chat.continue_saying(string(message, &CONTENTS)),
        Some(Content::Reply(message)) => {
            // Qwen Code has the usage on the envelope.
            if !std::ptr::eq(line, message) && UsageByModel::of_response(message).is_none() {
                chat.note_usage(line);
            }
            chat.message_from(Role::Assistant, message);
        }
        Some(Content::Text(text)) => chat.say(text),
        Some(Content::Thought(text)) => chat.think(text),
        Some(Content::Call(call)) => {
            if let Some(ToolCall { name, arguments, .. }) = ToolCall::parse(call) {
                chat.call(string(call, &CALL_IDS), name, arguments);
            }
        }
        Some(Content::Result(result)) => read_result(result, chat),
        Some(Content::Finished(part)) => opencode::read_call(part, chat),
        None => read_usage(line, chat),
    }
}

/// Reads the events that hold only usage: opencode's after each call, and Gemini CLI's at the end.
fn read_usage(line: &Value, chat: &mut Chat) {
    match kind(line, "type").as_str() {
        "stepfinish" => chat.note_finished_call(None, "", &line["part"]["tokens"]),
        "result" => chat.usage.add_total(field(line, &["stats", "usage"]), None),
        _ => {}
    }
}

/// Adds a message in the user's role. Only what a person typed becomes a user turn, and so can state a rule.
pub(super) fn prompt(session: &mut Session, text: &str, is_synthetic: bool) {
    let typed = user_text(text);
    if session.is_subagent() {
        session.chat.delegated(&typed);
    } else if !is_synthetic {
        session.chat.user(&typed);
    }
}

fn read_result(result: &Value, chat: &mut Chat) {
    static EXIT: LazyLock<Regex> = LazyLock::new(|| {
        let pattern = r"^\[?(?:Command|Process) (?:exited|failed) with (?:exit )?code:? ([0-9]+)[.\]]?$";
        Regex::new(pattern).expect("the pattern is valid")
    });
    let output = field(result, &["content", "output", "result", "value", "error"]);
    if output.is_null() && is_result(result) && result["type"].is_null() {
        // Gemini's `functionResponse`.
        chat.message(result);
        return;
    } else if output.is_array() && list(output).iter().any(is_tool_result) {
        return list(output).iter().for_each(|part| read_result(part, chat));
    }
    let failed = [result, output].into_iter().any(|level| {
        *field(level, &["is_error", "isError"]) == true || ["error", "failed"].contains(&string(level, &["status"]))
    });
    let id = string(result, &CALL_IDS);
    let text = text_of(output);
    let (body, last) = text.trim_end().rsplit_once('\n').unwrap_or(("", text.trim_end()));
    match EXIT.captures(last).and_then(|found| found[1].parse::<i64>().ok()) {
        Some(code) => chat.result(id, "", &json!({"output": body.trim_end(), "exit_code": code}), failed),
        None => chat.result(id, "", output, failed),
    }
}

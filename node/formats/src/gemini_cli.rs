//! Gemini CLI sessions: `{sessionId, projectHash, messages[{id, type, content, thoughts, toolCalls}]}`.
//!
//! Newer versions write JSON lines: the header, then each message, repeated under its id whenever it changes.
//! Rewinds are ignored, because the rewound commands did run.

use super::{
    prelude::*,
    session::{SIDECHAIN, Sessions},
    steps::{user_text, without_untrusted_mark},
};
use std::collections::{HashSet, VecDeque};

pub(super) const FORMAT: Format = Format {
    name: "gemini-cli",
    shape: "{sessionId, projectHash, messages[{type, content, toolCalls}]} or JSON lines, one run a session; no label",
    gives: Gives::Runs,
    from_description: true,
    detect: Detect::Fields(|item| item.all(&["sessionId"]) && item.any(&["projectHash", "lastUpdated"])),
    read: Read::Grouped(|| Box::new(Recording { sessions: Sessions::of_client(""), ..Recording::default() })),
};

/// Messages that are held back in case a later line replaces them.
const MAX_RECENT: usize = 4;

#[derive(Default)]
struct Recording {
    sessions: Sessions,
    key: String,
    recent: VecDeque<Value>,
    /// The message ids of the current session.
    seen: HashSet<String>,
}

impl Assembler for Recording {
    fn take(&mut self, bytes: &[u8], parts: &mut Parts) -> Parsed {
        let line: Value = decode(bytes)?;
        if let Some(id) = line["sessionId"].as_str() {
            let key = format!("session {id}{}", if line["kind"] == "subagent" { SIDECHAIN } else { "" });
            if key != self.key {
                self.drain_to(0, parts);
                self.seen.clear();
                self.key = key;
            }
        }
        let single = line.get("type").map(|_| &line);
        for message in list(&line["messages"]).iter().chain(list(&line["$set"]["messages"])).chain(single) {
            let id = string(message, &["id"]);
            if id.is_empty() || self.seen.insert(id.to_owned()) {
                self.recent.push_back(message.clone());
                self.drain_to(MAX_RECENT, parts);
            } else if let Some(earlier) = self.recent.iter_mut().find(|earlier| earlier["id"] == id) {
                earlier.clone_from(message);
            }
        }
        Ok(())
    }

    fn end(&mut self, parts: &mut Parts) {
        self.drain_to(0, parts);
        self.sessions.end(parts, "it holds no message of a user or the model");
    }
}

impl Recording {
    fn drain_to(&mut self, kept: usize, parts: &mut Parts) {
        for message in self.recent.drain(..self.recent.len().saturating_sub(kept)) {
            let session = self.sessions.of(&self.key, message.to_string().len(), parts);
            let chat = &mut session.chat;
            chat.usage.note_time(&message["timestamp"]);
            chat.note_usage(&message);
            match string(&message, &["type"]) {
                "user" => {
                    let typed = &typed_text(&text(field(&message, &["displayContent", "content"])));
                    if self.key.ends_with(SIDECHAIN) { chat.delegated(typed) } else { chat.user(typed) }
                }
                "gemini" => {
                    session.agent = message["model"].as_str().unwrap_or("Gemini CLI").to_owned();
                    list(&message["thoughts"]).iter().for_each(|thought| chat.think(string(thought, &["description"])));
                    chat.say(&text(&message["content"]));
                    list(&message["toolCalls"]).iter().for_each(|call| read_call(call, chat));
                }
                _ => {}
            }
        }
    }
}

/// A user message without the files that it refers to and the context that hooks added.
pub fn typed_text(message: &str) -> String {
    let typed = user_text(message);
    let ends = ["--- Content from referenced files ---", "<hook_context>"].map(|addition| typed.find(addition));
    typed[..ends.into_iter().flatten().min().unwrap_or(typed.len())].trim_end().to_owned()
}

fn text(content: &Value) -> String {
    let parts = list(content).iter().filter(|part| part["thought"] != true);
    parts.filter_map(|part| part.as_str().or(part["text"].as_str())).collect::<Vec<_>>().join("\n")
}

fn read_call(call: &Value, chat: &mut Chat) {
    let id = string(call, &["id"]);
    let name = string(call, &["name"]);
    let status = string(call, &["status"]);
    chat.calls(call);
    if !["success", "error", ""].contains(&status) {
        return chat.refused(id);
    }
    let response = list(&call["result"]).iter().find_map(|part| part.pointer("/functionResponse/response"));
    let output = text_of(response.map_or(&call["result"], |response| field(response, &["error", "output", "content"])));
    let mut output = without_untrusted_mark(&output).to_owned();
    let has_header = output.starts_with("Output: ") || output.starts_with("Command: ");
    if name == "run_shell_command" && !has_header && output.contains("\nExit Code: ") {
        // The exit code is only recognised after this header.
        output.insert_str(0, "Output: ");
    }
    chat.result(id, name, &output.into(), status == "error");
}

//! Reads the messages of one model call into turns.

use serde_json::Value;

use super::turn::{Call, Turn};
use crate::{
    chat::{CALL_IDS, Role, ToolCall, body, inline, is_result},
    steps::observation,
    task::is_cue,
    value::{field, join, list, string, text_of, unwrapped},
};

/// The earlier turns among which a result's call is looked for.
const MAX_DISTANCE: usize = 256;

/// The turns of a prompt, or of the answer to it.
#[derive(Default)]
pub(super) struct Messages {
    turns: Vec<Turn>,
    system: String,
}

impl Messages {
    pub(super) fn into_turns(self) -> Vec<Turn> {
        self.turns
    }

    /// The turns of a prompt. Its system message is left out, unless no other message can hold the task.
    pub(super) fn into_prompt(mut self) -> Vec<Turn> {
        match self.turns.first_mut() {
            _ if self.system.is_empty() => {}
            None => self.turns.push(Turn::User(self.system)),
            Some(Turn::User(text)) if is_cue(text) => *text = format!("{}\n\n{text}", self.system),
            Some(_) => {}
        }
        self.turns
    }

    pub(super) fn add_system(&mut self, content: &Value) {
        join(&mut self.system, text_of(content).trim());
    }

    /// Reads a message or a list of messages. `default_role` is for those that name none.
    pub(super) fn add_all(&mut self, messages: &Value, default_role: Option<Role>) {
        for message in list(messages) {
            if is_result(message) || message["type"] == "function_call" {
                self.add_part(message, Role::Assistant);
            } else if let Some(role) = Role::of(message).or(default_role) {
                self.add(body(message), role);
            }
        }
    }

    pub(super) fn add(&mut self, message: &Value, role: Role) {
        let content = field(message, &["content", "parts", "contents", "text"]);
        let calls = unwrapped(&message["tool_calls"]);
        match role {
            Role::System => self.add_system(content),
            // The content was not recorded, which does not show that the call succeeded.
            Role::Tool if content.is_null() => {}
            Role::Tool if !list(content).iter().any(is_result) => self.add_result(message, content),
            _ => {
                // The content may repeat the calls.
                let is_repeat = |part: &Value| !list(&calls).is_empty() && ToolCall::parse(part).is_some();
                for part in list(content).iter().filter(|part| !is_repeat(part)) {
                    self.add_part(part, role);
                }
                self.add_calls(&calls);
            }
        }
    }

    pub(super) fn add_calls(&mut self, calls: &Value) {
        for call in list(calls).iter().filter(|call| call.is_object()) {
            match ToolCall::parse(call) {
                Some(ToolCall { id, name, arguments }) => self.add_call(id, name, arguments),
                None => self.add_call(string(call, &CALL_IDS), string(call, &["name"]), &Value::Null),
            }
        }
    }

    pub(super) fn add_call(&mut self, id: &str, tool: &str, arguments: &Value) {
        self.turns.push(Turn::Call(Call::new(id, tool, arguments)));
    }

    pub(super) fn add_part(&mut self, part: &Value, role: Role) {
        if is_result(part) {
            return self.add_result(part, field(part, &["content", "output", "response", "result"]));
        }
        if let Some(ToolCall { id, name, arguments }) = ToolCall::parse(part) {
            return self.add_call(id, name, arguments);
        }
        let is_thought = ["thinking", "reasoning"].contains(&string(part, &["type"]));
        let text = text_of(if is_thought { field(part, &["content", "thinking", "text"]) } else { part });
        let text = text.trim().to_owned();
        match role {
            _ if text.is_empty() => {}
            _ if is_thought => self.turns.push(Turn::Thought(text)),
            Role::User => self.turns.push(Turn::User(text)),
            Role::Assistant | Role::Call => match inline::calls(&text, false) {
                Some((_, calls)) => self.add_calls(&calls),
                None => self.turns.push(Turn::Assistant(text)),
            },
            Role::System | Role::Tool => {}
        }
    }

    /// Gives a result to the first call of the latest reply that can be its own.
    fn add_result(&mut self, message: &Value, content: &Value) {
        let mut result = Call::new(string(message, &CALL_IDS), string(message, &["name", "toolName"]), &Value::Null);
        result.observation = Some(result_text(message, content));
        let is_call = |turn: &&mut Turn| matches!(turn, Turn::Call(_));
        let earlier = self.turns.iter_mut().rev().take(MAX_DISTANCE).skip_while(|turn| !is_call(turn));
        let waiting = earlier.take_while(is_call).filter_map(|turn| match turn {
            Turn::Call(call) if call.observation.is_none() && call.may_be(&result) => Some(call),
            _ => None,
        });
        match waiting.last() {
            Some(call) => call.observation = result.observation,
            None => self.turns.push(Turn::Result(result)),
        }
    }
}

/// The observation for a result's `content`, marked as a failure if that or its `message` says so.
pub(super) fn result_text(message: &Value, content: &Value) -> String {
    let is_flagged = message["status"] == "error" || message["is_error"] == true || message["isError"] == true;
    // The Vercel AI SDK gives every result a type.
    match string(content, &["type"]) {
        "error-text" | "error-json" => observation(&content["value"], true),
        "text" | "json" | "content" if !content["value"].is_null() => observation(&content["value"], is_flagged),
        _ => observation(content, is_flagged),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_system_message_is_kept_only_as_a_task() {
        for (prompt, expected) in [("", "A lost card"), ("Go.", "A lost card\n\nGo."), ("Hello", "Hello")] {
            let system = json!({"role": "system", "parts": [{"type": "text", "content": "A lost card"}]});
            let mut messages = Messages::default();
            messages.add_all(&json!([system, {"role": "user", "content": prompt}]), None);
            assert!(matches!(&messages.into_prompt()[..], [Turn::User(task)] if task == expected), "{prompt}");
        }
    }
}

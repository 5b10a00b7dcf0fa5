//! Decodes chat messages in the shapes of OpenAI (chat and Responses), Anthropic, Gemini, Bedrock, ShareGPT,
//! LangChain, OpenTelemetry GenAI and inspect_ai.

use super::{
    Chat, Role, bedrock, inline,
    tool_call::{CALL_IDS, ToolCall, has_call_type},
};
use crate::value::{field, join, list, string, text_of, unwrapped};
use serde_json::Value;

/// The fields in which a call may hold its own result.
const OWN_RESULTS: [&str; 3] = ["result", "output", "error"];
/// The result that the OpenAI Agents SDK gives a call that the user has rejected.
const NOT_APPROVED: &str = "Tool execution was not approved.";
/// The type that the Vercel AI SDK gives the output of such a call.
pub(crate) const DENIED_OUTPUT: &str = "execution-denied";

/// A message without LangChain's serialisation wrapper.
pub(crate) fn body(message: &Value) -> &Value {
    Some(field(message, &["kwargs", "data"])).filter(|inner| inner.get("content").is_some()).unwrap_or(message)
}

pub(crate) fn is_result(part: &Value) -> bool {
    let kind = string(part, &["type"]);
    ["tool_result", "tool-result", "_call_response", "_call_output"].iter().any(|end| kind.ends_with(end))
        || function_response(part).is_object()
}

pub(crate) fn function_response(part: &Value) -> &Value {
    field(part, &["functionResponse", "function_response"])
}

fn has_own_result(call: &Value) -> bool {
    OWN_RESULTS.iter().map(|name| &call[name]).any(|result| !result.is_null() && *result != false && *result != "")
}

impl Chat {
    /// Reads a message or a list of messages. Returns false if it is neither.
    pub(crate) fn message(&mut self, message: &Value) -> bool {
        if let Value::Array(several) = message {
            return several.iter().filter(|one| self.message(one)).count() > 0;
        }
        let is_reasoning = message["type"] == "reasoning" && message["role"].is_null();
        if is_reasoning || has_call_type(message) || is_result(message) {
            self.part(message, Role::Assistant);
            return true;
        }
        Role::of(message).map(|role| self.message_from(role, body(message))).is_some()
    }

    /// Reads a message whose role is known.
    pub(crate) fn message_from(&mut self, role: Role, message: &Value) {
        let content = field(message, &["content", "parts", "text", "value"]);
        match role {
            Role::System => {}
            Role::User => self.content(content, role),
            Role::Assistant => self.assistant_message(message, content),
            Role::Call => self.calls(content),
            Role::Tool if list(content).iter().any(|part| is_result(part) || bedrock::is_result(part)) => {
                self.content(content, role);
            }
            Role::Tool => self.tool_message(message, content),
        }
    }

    fn assistant_message(&mut self, message: &Value, content: &Value) {
        self.note_usage(message);
        self.results_in_calls = 0;
        self.think(string(message, &["reasoning_content", "reasoning"]));
        let calls = [message, &message["additional_kwargs"]]
            .into_iter()
            .flat_map(|level| ["tool_calls", "toolCalls", "function_call"].map(|name| &level[name]))
            .find(|calls| !list(calls).is_empty() && **calls != "");
        let decoded = calls.filter(|calls| calls.is_string()).map(unwrapped);
        match decoded.as_ref().filter(|calls| calls.is_array()).or(calls) {
            None => self.content(content, Role::Assistant),
            // The message is a whole turn, so its text is the reply that follows the results.
            Some(calls) if list(calls).iter().any(has_own_result) => {
                list(calls).iter().for_each(|call| self.finished_call(call));
                for part in list(content).iter().filter(|part| !has_call_type(part)) {
                    self.part(part, Role::Assistant);
                }
            }
            Some(calls) => {
                // The content may repeat the calls.
                for part in list(content).iter().filter(|part| !has_call_type(part)) {
                    self.part(part, Role::Assistant);
                }
                self.calls(calls);
            }
        }
        self.calls(&message["invalid_tool_calls"]);
    }

    /// Reads a call that may hold its own result.
    fn finished_call(&mut self, call: &Value) {
        let open = self.open.len();
        self.calls(call);
        let is_repeat = !self.is_verbatim && self.open.len() == open;
        if is_repeat || OWN_RESULTS.iter().all(|name| call.get(name).is_none()) {
            return;
        }
        let error = &call["error"];
        let has_message = error.is_object() || error.as_str().is_some_and(|text| !text.is_empty());
        let failed = has_message || *error == true || call["is_error"] == true || call["status"] == "error";
        let result = if has_message { error } else { field(call, &["result", "output"]) };
        // Without ids, an earlier call of the same tool that has no result would take this one.
        let mut earlier = std::mem::take(&mut self.open);
        self.open.extend(earlier.pop());
        self.result("", "", result, failed);
        self.open = earlier;
        self.results_in_calls += 1;
    }

    fn tool_message(&mut self, message: &Value, content: &Value) {
        let id = string(message, &CALL_IDS);
        let name = string(message, &["name", "function"]);
        let error = text_of(&message["error"]["message"]);
        let failed = message["status"] == "error" || message["is_error"] == true || message["error"] == true;
        if !error.is_empty() {
            let mut text = format!("Error: {error}");
            join(&mut text, &text_of(content));
            self.result(id, name, &text.into(), true);
        } else if self.has_inline_calls
            && let Some(text) = content.as_str()
        {
            inline::results(text).iter().for_each(|result| self.result(id, name, result, failed));
        } else {
            self.result(id, name, content, failed);
        }
    }

    /// Reads one call or a list, possibly encoded as a string. A call of unknown shape is kept without a name.
    pub(crate) fn calls(&mut self, calls: &Value) {
        let decoded = calls.is_string().then(|| unwrapped(calls));
        for call in list(decoded.as_ref().unwrap_or(calls)) {
            match (ToolCall::parse(call), string(call, &["name", "function", "function_name"])) {
                (Some(ToolCall { id, name, arguments }), _) => self.call(id, name, arguments),
                (None, "") => self.call(string(call, &CALL_IDS), "", call),
                (None, name) => self.call(string(call, &CALL_IDS), name, &Value::Null),
            }
        }
    }

    fn content(&mut self, content: &Value, role: Role) {
        for part in list(content) {
            if role == Role::Assistant
                && let Some(text) = part.as_str().or(part["text"].as_str())
                && let Some((thought, calls)) = inline::calls(text, self.is_verbatim)
            {
                self.say(thought);
                self.calls(&calls);
                self.has_inline_calls = self.is_verbatim;
            } else {
                self.part(part, role);
            }
        }
    }

    fn part(&mut self, part: &Value, role: Role) {
        if is_result(part) {
            return self.result_part(part);
        }
        if self.bedrock_block(part, role) {
            return;
        }
        if part["type"] == "mcp_call" && has_own_result(part) {
            return self.finished_call(part);
        }
        if let Some(ToolCall { id, name, arguments }) = ToolCall::parse(part) {
            return self.call(id, name, arguments);
        }
        if part["thought"] == true || ["thinking", "redacted_thinking", "reasoning"].contains(&string(part, &["type"]))
        {
            return match string(part, &["thinking", "reasoning", "text"]) {
                "" => self.think(&text_of(field(part, &["summary", "content"]))),
                text => self.think(text),
            };
        }
        let text = part["text"].as_str().map_or_else(|| text_of(part), str::to_owned);
        self.words(&text, role);
    }

    pub(super) fn words(&mut self, text: &str, role: Role) {
        match role {
            Role::Assistant => self.say(text),
            // Without function calling, results come back in the user's role.
            Role::User if self.has_inline_calls && !self.open.is_empty() => {
                inline::results(text).iter().for_each(|result| self.result("", "", result, false));
                self.abandon_open_calls();
            }
            Role::User => self.user(text),
            _ => self.observe(text),
        }
    }

    fn result_part(&mut self, part: &Value) {
        let gemini = function_response(part);
        let (part, result, failed) = if gemini.is_object() {
            let response = &gemini["response"];
            let only = response.as_object().filter(|fields| fields.len() == 1);
            let inner = only.map(|_| field(response, &["error", "output", "result"])).filter(|inner| !inner.is_null());
            (gemini, inner.unwrap_or(response), !response["error"].is_null())
        } else {
            (part, field(part, &["content", "output", "response", "result"]), part["is_error"] == true)
        };
        if *result == NOT_APPROVED || result["type"] == DENIED_OUTPUT {
            return self.refused(string(part, &CALL_IDS));
        }
        self.result(string(part, &CALL_IDS), string(part, &["name"]), result, failed);
    }
}

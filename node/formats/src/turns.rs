//! Splits the messages of a model request into turns, for a caller that follows a conversation as it grows.

#[cfg(test)]
mod tests;
mod written;

use serde_json::{Value, json};

use self::written::WrittenAction;
use super::{
    arguments::literal,
    chat::{CALL_IDS, Role, ToolCall, inline, is_result, is_tool_output},
    mini_swe_agent,
    script::{self, SCRIPT_TOOL},
    steps,
    value::{field, join, list, string, text_of},
};

/// What the model said and called between two inputs.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct Reply {
    /// The text, without reasoning.
    pub text: String,
    /// The id and the action of each call. A call that is written into the text has no id, and the calls of one
    /// script share its id.
    pub calls: Vec<(String, String)>,
    /// The signature of its first thinking block. The provider checks it against all earlier messages.
    pub signature: Option<String>,
    /// The id of its last item.
    pub item_id: Option<String>,
    /// Whether the client has sent only the id of an item that the server keeps, so that text or calls may be missing.
    pub has_references: bool,
    /// The white space before `text`, which matters if the reply continues a text of the client's.
    leading_space: String,
}

/// A message, or one of its parts.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct MessagePosition {
    /// The index of the message.
    pub message: usize,
    /// The index in the message's `content`.
    pub part: Option<usize>,
}

/// One turn of a conversation.
#[derive(Debug, Clone)]
pub enum Turn {
    /// Consecutive texts of the user, and the place of the last one.
    Prompt(String, MessagePosition),
    /// The model's turn.
    Reply(Reply),
    /// The result of a call.
    Result(ToolResult, MessagePosition),
}

/// A call's result, as the client sent it.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct ToolResult {
    /// The call, as in a step.
    pub action: String,
    /// The output, with the client's wrapper.
    pub output: String,
    /// The id of its call, or empty.
    pub call_id: String,
    is_error: bool,
}

impl MessagePosition {
    /// A whole message.
    pub fn of_message(message: usize) -> Self {
        Self { message, part: None }
    }
}

impl ToolResult {
    /// A result that came as text in the user's role.
    pub fn written(action: String, text: &str) -> Self {
        let (output, is_error) = written::result_of(text);
        Self { action, output: output.to_owned(), call_id: String::new(), is_error }
    }

    /// Whether the client has marked it as an error.
    pub fn is_error(&self) -> bool {
        self.is_error
    }

    /// The result as a step's observation.
    pub fn observation(&self) -> String {
        if self.output.starts_with("<returncode>") || self.output.starts_with("<exception>") {
            return mini_swe_agent::observation(&self.output);
        }
        // Python frameworks send a returned dict as its `repr`.
        let json = self.output.starts_with("{'").then(|| literal(&self.output)).flatten();
        steps::observation(&json.map_or_else(|| self.output.clone(), |json| json.to_string()).into(), self.is_error)
    }
}

impl Reply {
    /// Reads the messages or output items of a response.
    pub fn of(items: &[Value]) -> Self {
        let mut reply = Self::default();
        items.iter().for_each(|item| reply.add(item));
        reply
    }

    fn add(&mut self, item: &Value) {
        if let Some(id) = item["id"].as_str() {
            self.item_id = Some(id.to_owned());
            // The type of a reference is optional.
            self.has_references |=
                item["type"] == "item_reference" || (item["type"].is_null() && item["role"].is_null());
        }
        if Role::of(item) != Some(Role::Assistant) {
            return self.add_call(item);
        }
        for part in list(&item["content"]) {
            let signature = match string(part, &["type"]) {
                "thinking" => string(part, &["signature"]),
                "redacted_thinking" => string(part, &["data"]),
                _ => "",
            };
            if self.signature.is_none() && !signature.is_empty() {
                self.signature = Some(signature.to_owned());
            }
            match part.as_str().or(part["text"].as_str()) {
                Some(text) => self.add_text(text),
                None => self.add_call(part),
            }
        }
        list(field(item, &["tool_calls", "function_call"])).iter().for_each(|call| self.add_call(call));
    }

    /// Puts the start that the client has written for the model before the text, unless the server has repeated it.
    pub fn continue_from(&mut self, prefill: &str) {
        if self.calls.is_empty() && !self.text.starts_with(prefill.trim()) {
            self.text = [prefill.trim_start(), &self.leading_space, &self.text].concat();
        }
    }

    fn add_text(&mut self, text: &str) {
        if self.text.is_empty() {
            self.leading_space += &text[..text.len() - text.trim_start().len()];
        }
        let text = text.trim();
        join(&mut self.text, text);
        if let Some((_, calls)) = inline::calls(text, true) {
            list(&calls).iter().for_each(|call| self.add_call(call));
        }
    }

    fn add_call(&mut self, part: &Value) {
        let custom = part.get("custom").and_then(ToolCall::parse);
        let Some(ToolCall { name, arguments, .. }) = custom.or_else(|| ToolCall::parse(part)) else { return };
        let id = string(part, &CALL_IDS);
        if part["type"] == "custom_tool_call"
            && name == SCRIPT_TOOL
            && let Some(calls) = arguments.as_str().and_then(script::calls)
        {
            self.calls.extend(calls.iter().map(|call| (id.to_owned(), steps::action(call.tool, &call.argument))));
            return;
        }
        let script = if name == "shell" { arguments["commands"].as_array() } else { None };
        let action = match script {
            Some(commands) => commands.iter().filter_map(Value::as_str).collect::<Vec<_>>().join("\n"),
            None => steps::action(name, arguments),
        };
        self.calls.push((id.to_owned(), action));
    }

    /// The action that ends the text: a code fence, an XML-like element, a list of calls, or what follows `Action:`.
    /// Empty if there is none.
    pub fn written_action(&self) -> String {
        WrittenAction::of(&self.text).map(|written| written.action).unwrap_or_default()
    }

    /// The action that `text` is the result of, unless `text` is a prompt.
    fn action_answered_by(&self, text: &str, system_prompt: &str) -> Option<String> {
        let is_output = is_tool_output(text) || text.starts_with("<exception>") || text.contains("\"returncode\":");
        match WrittenAction::of(&self.text) {
            Some(written) if is_output || written.is_answered_by(text, system_prompt) => Some(written.action),
            _ if is_output => Some(self.action_in_prose()),
            _ => None,
        }
    }

    /// The last command or `Action:` of a reply that goes on after it. Only a result shows that it was run.
    fn action_in_prose(&self) -> String {
        let (_, command) = mini_swe_agent::thought_and_command(&self.text);
        match self.text.rsplit_once("Action:") {
            Some((_, action)) if command.is_empty() => written::action_after_label(action),
            _ => command,
        }
    }
}

/// The turns of `messages`. `earlier` is the reply that they follow, if a server keeps the history.
pub fn read(messages: &[Value], earlier: Option<Reply>) -> Vec<Turn> {
    Reader { turns: Vec::from_iter(earlier.map(Turn::Reply)), ..Reader::default() }.read(messages, 0)
}

/// Makes `turns` those of `messages`, and returns how many of them it has left as they were.
///
/// They must have been [`read`], with no earlier reply, from a list that shares its first `shared` messages with this one.
pub fn update(turns: &mut Vec<Turn>, messages: &[Value], shared: usize) -> usize {
    // No message can change the turns before the start of a reply, so reading resumes at the last shared one.
    let reply_after = |(at, turn): (usize, &Turn)| {
        let (Turn::Prompt(_, place) | Turn::Result(_, place)) = turn else { return None };
        let next = place.message + 1;
        (next < shared && role_of(messages.get(next)?) == Role::Assistant).then_some((at + 1, next))
    };
    let (kept, from) = turns.iter().enumerate().rev().find_map(reply_after).unwrap_or_default();
    turns.truncate(kept);
    *turns = Reader { turns: std::mem::take(turns), ..Reader::default() }.read(messages, from);
    kept
}

/// An item without a role is the model's, unless it is a result.
fn role_of(message: &Value) -> Role {
    match Role::of(message) {
        _ if is_result(message) => Role::Tool,
        Some(role @ (Role::System | Role::Tool | Role::User)) => role,
        _ => Role::Assistant,
    }
}

#[derive(Default)]
struct Reader {
    system_prompt: String,
    turns: Vec<Turn>,
    /// The calls of the latest reply that have no result yet.
    open: Vec<(String, String)>,
}

impl Reader {
    /// The reader already has the turns of the messages before `from`.
    fn read(mut self, messages: &[Value], from: usize) -> Vec<Turn> {
        for (at, message) in messages.iter().enumerate() {
            let place = MessagePosition::of_message(at);
            match role_of(message) {
                Role::System => join(&mut self.system_prompt, &text_of(&message["content"])),
                _ if at < from => {}
                Role::Tool => self.result(message, place),
                Role::User => self.user(&message["content"], place),
                _ => self.reply(message),
            }
        }
        // A reply at the end is the start that the client prescribes for the next one.
        self.turns.pop_if(|last| matches!(last, Turn::Reply(_)));
        self.turns
    }

    fn reply(&mut self, item: &Value) {
        if let Some(Turn::Reply(reply)) = self.turns.last_mut() {
            return reply.add(item);
        }
        self.turns.push(Turn::Reply(Reply::of(std::slice::from_ref(item))));
    }

    /// Call it before each input.
    fn begin_input(&mut self) {
        if let Some(Turn::Reply(reply)) = self.turns.last() {
            self.open.clone_from(&reply.calls);
        }
    }

    fn user(&mut self, content: &Value, place: MessagePosition) {
        for (at, part) in list(content).iter().enumerate() {
            let place = MessagePosition { part: content.is_array().then_some(at), ..place };
            match part.as_str().or(part["text"].as_str()) {
                _ if is_result(part) => self.result(part, place),
                Some(text) => self.user_text(text.trim(), place),
                None => {}
            }
        }
    }

    /// Without function calling, results come back in the user's role.
    fn user_text(&mut self, text: &str, place: MessagePosition) {
        self.begin_input();
        let written = match self.turns.last() {
            Some(Turn::Reply(reply)) => reply.action_answered_by(text, &self.system_prompt),
            _ => None,
        };
        if self.open.first().is_some_and(|(id, _)| id.is_empty()) {
            inline::results(text).iter().for_each(|result| self.close("", text_of(result), false, place));
            self.open.clear();
        } else if let Some(action) = written {
            self.turns.push(Turn::Result(ToolResult::written(action, text), place));
        } else if let Some(Turn::Prompt(prompt, last)) = self.turns.last_mut() {
            join(prompt, text);
            *last = place;
        } else {
            self.turns.push(Turn::Prompt(text.to_owned(), place));
        }
    }

    fn result(&mut self, result: &Value, place: MessagePosition) {
        self.begin_input();
        let output = field(result, &["content", "output"]);
        let id = string(result, &CALL_IDS);
        if result["type"] == "custom_tool_call_output" && self.open.iter().filter(|(open, _)| open == id).count() > 1 {
            return self.close_script(id, text_of(output), place);
        }
        // The shell tool of the Responses API has a result for each command.
        let shell = list(output).last().filter(|last| last["outcome"].is_object()).map(|last| {
            json!({"stdout": last["stdout"], "stderr": last["stderr"], "exit_code": last["outcome"]["exit_code"]})
        });
        let is_error = result["is_error"] == true || result["status"] == "failed";
        let output = shell.as_ref().unwrap_or(output);
        // The text of `{output, exit_code}` alone would not show a failure.
        let has_exit_code = !field(output, &["exit_code", "exitCode", "returncode"]).is_null();
        self.close(id, if has_exit_code { output.to_string() } else { text_of(output) }, is_error, place);
    }

    /// Gives each command of a script its own result. If the output cannot be divided, the script is one step.
    fn close_script(&mut self, id: &str, output: String, place: MessagePosition) {
        let calls = self.open.extract_if(.., |(open, _)| open == id);
        let commands: Vec<String> = calls.map(|(_, command)| command).collect();
        let mut push = |action, output| {
            self.turns
                .push(Turn::Result(ToolResult { action, output, call_id: id.to_owned(), is_error: false }, place));
        };
        match script::printed_results(&output) {
            Some(results) if results.len() == commands.len() => {
                for (command, result) in commands.into_iter().zip(results) {
                    push(command, result.to_string());
                }
            }
            _ => push(steps::action(SCRIPT_TOOL, &json!({"commands": commands})), output),
        }
    }

    /// A result without its call, which a client has trimmed away, gets no action.
    fn close(&mut self, id: &str, output: String, is_error: bool, place: MessagePosition) {
        let by_id = self.open.iter().position(|(open, _)| open == id);
        let at = by_id.or_else(|| self.open.iter().position(|(open, _)| open.is_empty() || id.is_empty()));
        let action = at.map(|at| self.open.remove(at).1).unwrap_or_default();
        self.turns.push(Turn::Result(ToolResult { action, output, call_id: id.to_owned(), is_error }, place));
    }
}

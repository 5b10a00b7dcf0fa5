//! Converts a conversation with tool calls into a task and steps.
//!
//! The first user message is the task. Assistant text is the reasoning for the turn's tool call, or a message to the
//! user if there is no call.

mod bedrock;
pub(super) mod inline;
mod message;
mod role;
mod tool_call;

pub(super) use message::{DENIED_OUTPUT, body, function_response, is_result};
pub(super) use role::Role;
pub(super) use tool_call::{CALL_IDS, ToolCall};

use super::{
    steps::{Status, ToolOutput, action, polled_process, without_leading_lessons},
    usage::RunUsage,
    value::join,
};
use folklore_store::run::Step;
use serde_json::Value;
use std::collections::{BTreeMap, HashSet};

/// Calls that wait for their results. More are open at once only in a broken file.
const MAX_OPEN_CALLS: usize = 256;
/// Openings of tool output that agents without function calling receive in the user's role.
const TOOL_OUTPUT_OPENINGS: [&str; 7] = [
    "Observation:",
    "OBSERVATION:",
    "API output:",
    "<returncode>",
    "<tool_response>",
    "exitcode:",
    "New Terminal Output:",
];

/// A call whose result has not come.
struct Open {
    id: String,
    name: String,
    step: usize,
}

/// A conversation under way.
#[derive(Default)]
pub(super) struct Chat {
    task: String,
    steps: Vec<Step>,
    open: Vec<Open>,
    /// The latest status of each call, by step. Marked in `finish`, because a later poll may change it.
    statuses: BTreeMap<usize, Status>,
    /// The step that receives a background process's output, by process id.
    processes: BTreeMap<String, usize>,
    /// Reasoning that waits for the move it led to.
    thought: String,
    /// Words that are a thought if a call follows, else a message.
    said: String,
    /// Calls seen, by id and tool: traces repeat a call at several levels, and some servers give every call the same id.
    seen: BTreeMap<(String, String), HashSet<blake3::Hash>>,
    /// Whether the input lists each message once, as the model wrote it. A repeated call is then a retry, and markup
    /// in the text can be a call.
    pub is_verbatim: bool,
    /// Whether a call without a result counts as unfinished, provided that other calls have one. A log that was cut
    /// off then proves no fix.
    pub marks_unanswered: bool,
    has_inline_calls: bool,
    unmatched_results: usize,
    /// The results that the latest reply had inside its calls. A log may repeat them as messages.
    results_in_calls: usize,
    calls_and_results: usize,
    pub usage: RunUsage,
}

impl Chat {
    pub(super) fn verbatim() -> Self {
        Self { is_verbatim: true, ..Self::default() }
    }

    /// Whether nothing was said or done yet.
    pub(super) fn is_empty(&self) -> bool {
        self.task.is_empty() && self.steps.is_empty() && self.said.is_empty() && self.thought.is_empty()
    }

    pub(super) fn step_count(&self) -> usize {
        self.steps.len()
    }

    /// The task so far.
    pub(super) fn task(&self) -> &str {
        &self.task
    }

    /// Adds a user turn. The first one is the task.
    pub(super) fn user(&mut self, text: &str) {
        let text = without_leading_lessons(text);
        if text.is_empty() {
            return;
        }
        self.flush();
        if !self.steps.is_empty() && is_tool_output(text) {
            return self.observe(text);
        }
        if self.steps.is_empty() || self.task.is_empty() {
            join(&mut self.task, text);
        }
        match self.steps.last_mut() {
            None => {}
            Some(step) if step.is_message() => join(&mut step.observation, text),
            Some(_) => self.steps.push(Step::prompt(text)),
        }
    }

    /// Adds a prompt that no person typed, such as a subagent's. It can be the task but never a user turn.
    pub(super) fn delegated(&mut self, text: &str) {
        self.flush();
        if self.steps.is_empty() { self.user(text) } else { self.observe(text) }
    }

    /// Reasoning that is not shown to the user.
    pub(super) fn think(&mut self, text: &str) {
        let text = text.trim();
        if text.is_empty() {
            return;
        }
        if !self.said.is_empty() {
            self.flush();
        }
        join(&mut self.thought, text);
    }

    /// Words of the assistant.
    pub(super) fn say(&mut self, text: &str) {
        let text = text.trim();
        // A trace repeats an answer at several levels.
        let last = self.steps.last().and_then(Step::words);
        if self.is_verbatim || (text != self.said && last != Some(text)) {
            join(&mut self.said, text);
        }
    }

    /// The next fragment of the assistant's words.
    pub(super) fn continue_saying(&mut self, text: &str) {
        self.said.push_str(if self.said.is_empty() { text.trim_start() } else { text });
    }

    /// A tool call.
    pub(super) fn call(&mut self, id: &str, name: &str, given: &Value) {
        self.calls_and_results += 1;
        let done = action(name, given);
        if self.is_repeat(id, name, &done) {
            return;
        }
        let polled = polled_process(name, given).and_then(|process| self.processes.get(&process).copied());
        self.open.push(Open { id: id.to_owned(), name: name.to_owned(), step: polled.unwrap_or(self.steps.len()) });
        if self.open.len() > MAX_OPEN_CALLS {
            self.open.remove(0);
        }
        if polled.is_none() {
            self.add_step(done, String::new());
        }
    }

    /// Adds a call that is already written as a step. What was said before it becomes its thought.
    pub(super) fn add_step(&mut self, action: String, observation: String) {
        let mut think = std::mem::take(&mut self.thought);
        join(&mut think, &std::mem::take(&mut self.said));
        self.steps.push(Step { think, action, observation });
    }

    /// A tool call that an earlier line may have announced.
    pub(super) fn call_once(&mut self, id: &str, name: &str, given: &Value) {
        if id.is_empty() || self.open.iter().all(|open| open.id != id) {
            self.call(id, name, given);
        }
    }

    /// Records a call, and returns whether it repeats an earlier one, exactly or one that lacked the arguments.
    fn is_repeat(&mut self, id: &str, name: &str, done: &str) -> bool {
        if id.is_empty() || self.is_verbatim {
            return false;
        }
        let actions = self.seen.entry((id.to_owned(), name.to_owned())).or_default();
        let is_known = !actions.is_empty();
        let is_new = actions.insert(blake3::hash(done.as_bytes()));
        let lost_arguments = || actions.contains(&blake3::hash(action(name, &Value::Null).as_bytes()));
        is_known && (!is_new || lost_arguments())
    }

    /// Adds a result to its call, found by id, else by tool name, else the oldest open one.
    pub(super) fn result(&mut self, id: &str, name: &str, result: &Value, is_error: bool) {
        self.calls_and_results += 1;
        let ToolOutput { text, status } = ToolOutput::parse(result, is_error);
        match self.close(id, name) {
            Some(at) => {
                join(&mut self.steps[at].observation, &text);
                if let Status::Running(process) = &status {
                    self.processes.insert(process.clone(), at);
                }
                self.statuses.insert(at, status);
            }
            // Left over from an earlier session.
            None if self.is_empty() => {}
            None if self.results_in_calls > 0 => self.results_in_calls -= 1,
            None => {
                self.unmatched_results += 1;
                self.flush();
                self.steps.push(Step { observation: text.trim().to_owned(), ..Step::default() });
            }
        }
    }

    /// Records that a call was refused and never ran.
    pub(super) fn refused(&mut self, id: &str) {
        self.calls_and_results += 1;
        if let Some(at) = self.close(id, "").filter(|at| !self.statuses.contains_key(at)) {
            mark_not_run(&mut self.steps[at]);
        }
    }

    /// Adds text that is neither a user turn nor the result of a call.
    pub(super) fn observe(&mut self, text: &str) {
        if text.is_empty() {
            return;
        }
        self.flush();
        match self.steps.last_mut() {
            Some(step) if step.action.is_empty() => join(&mut step.observation, text),
            _ => self.steps.push(Step { observation: text.to_owned(), ..Step::default() }),
        }
    }

    /// Adds a call with its result, as a tool span has them. The model's span may already have listed the call.
    pub(super) fn ran(&mut self, id: &str, name: &str, given: Option<&Value>, text: &str) {
        let known = self.open.iter().any(|open| (!id.is_empty() && open.id == id) || open.name == name);
        if !known {
            self.call(id, name, given.unwrap_or(&Value::Null));
        }
        let Some(at) = self.close(id, name) else { return };
        let done = given.map(|given| action(name, given));
        if let Some(done) = &done {
            // Records it, so that a later repeat is recognised.
            self.is_repeat(id, name, done);
        }
        let Some(step) = self.steps.get_mut(at) else { return };
        // The span knows what was really run; the model's own account may have lost the arguments.
        if let Some(done) = done {
            step.action = done;
        }
        join(&mut step.observation, text.trim());
    }

    /// Whether a call of this tool waits for its result.
    pub(super) fn waits_for(&self, name: &str) -> bool {
        self.open.iter().any(|open| open.name == name)
    }

    /// The number of results so far that matched no call.
    pub(super) fn unmatched_results(&self) -> usize {
        self.unmatched_results
    }

    /// The number of calls and results that were read so far.
    pub(super) fn calls_and_results(&self) -> usize {
        self.calls_and_results
    }

    /// Stops waiting for results, so that a later one without an id is not given to an old call.
    pub(super) fn abandon_open_calls(&mut self) {
        self.open.clear();
    }

    fn close(&mut self, id: &str, name: &str) -> Option<usize> {
        let by_id = self.open.iter().position(|open| !id.is_empty() && open.id == id);
        let by_name = || self.open.iter().position(|open| !name.is_empty() && open.name == name);
        let oldest = || self.open.iter().position(|open| name.is_empty() && (id.is_empty() || open.id.is_empty()));
        let at = by_id.or_else(by_name).or_else(oldest)?;
        Some(self.open.remove(at).step)
    }

    /// What was said and not followed by a call was meant for the user.
    pub(super) fn flush(&mut self) {
        let think = std::mem::take(&mut self.thought);
        let said = std::mem::take(&mut self.said);
        if !said.is_empty() {
            self.steps.push(Step { think, ..Step::message(&said) });
        } else if !think.is_empty() {
            self.steps.push(Step { think, ..Step::default() });
        }
    }

    /// Notes the usage of the model's next message, if it has one.
    pub(super) fn note_usage(&mut self, message: &Value) {
        self.usage.add_message(message, self.steps.len());
    }

    /// Notes the usage of the model's call that wrote the latest steps.
    pub(super) fn note_finished_call(&mut self, id: Option<u64>, model: &str, report: &Value) {
        self.usage.add_finished(id, model, report, self.steps.len());
    }

    /// Like [`Self::finish`], and hands over the usage.
    pub(super) fn finish_into(mut self, usage: &mut RunUsage) -> (String, Vec<Step>) {
        *usage = std::mem::take(&mut self.usage);
        self.finish()
    }

    /// The task and the steps.
    pub(super) fn finish(mut self) -> (String, Vec<Step>) {
        self.flush();
        if self.marks_unanswered && !self.statuses.is_empty() {
            for open in &self.open {
                self.statuses.entry(open.step).or_insert(Status::Running(String::new()));
            }
        }
        for (at, status) in self.statuses {
            self.steps[at].observation = status.mark(&self.steps[at].observation);
        }
        (self.task, self.steps)
    }
}

/// Whether a message in the user's role is tool output.
pub(super) fn is_tool_output(text: &str) -> bool {
    TOOL_OUTPUT_OPENINGS.iter().any(|start| text.starts_with(start))
}

/// Moves an action that never ran into the step's thought, so that no lesson credits it.
pub(super) fn mark_not_run(step: &mut Step) {
    let action = std::mem::take(&mut step.action);
    if !action.is_empty() {
        join(&mut step.think, &format!("Not run: {action}"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn steps(messages: &[Value]) -> (String, Vec<[String; 3]>) {
        let mut chat = Chat::default();
        for message in messages {
            assert!(chat.message(message), "{message}");
        }
        let (task, steps) = chat.finish();
        (task, steps.into_iter().map(|s| [s.think, s.action, s.observation]).collect())
    }

    #[test]
    fn one_conversation_in_four_spellings_gives_the_same_steps() {
        let openai = [
            json!({"role": "system", "content": "rules"}),
            json!({"role": "user", "content": "find it"}),
            json!({"role": "assistant", "content": "I look.", "tool_calls": [
                {"id": "c1", "type": "function", "function": {"name": "search", "arguments": "{\"q\": \"x\"}"}}]}),
            json!({"role": "tool", "tool_call_id": "c1", "content": "found"}),
            json!({"role": "assistant", "content": "Here."}),
        ];
        let anthropic = [
            json!({"role": "user", "content": [{"type": "text", "text": "find it"}]}),
            json!({"role": "assistant", "content": [{"type": "text", "text": "I look."},
                {"type": "tool_use", "id": "c1", "name": "search", "input": {"q": "x"}}]}),
            json!({"role": "user", "content": [{"type": "tool_result", "tool_use_id": "c1", "content": [{"type": "text", "text": "found"}]}]}),
            json!({"role": "assistant", "content": [{"type": "text", "text": "Here."}]}),
        ];
        let responses = [
            json!({"type": "message", "role": "user", "content": [{"type": "input_text", "text": "find it"}]}),
            json!({"type": "message", "role": "assistant", "content": [{"type": "output_text", "text": "I look."}]}),
            json!({"type": "function_call", "name": "search", "arguments": "{\"q\":\"x\"}", "call_id": "c1"}),
            json!({"type": "function_call_output", "call_id": "c1", "output": "found"}),
            json!({"type": "message", "role": "assistant", "content": [{"type": "output_text", "text": "Here."}]}),
        ];
        let otel = [
            json!({"role": "user", "parts": [{"type": "text", "content": "find it"}]}),
            json!({"role": "assistant", "parts": [{"type": "text", "content": "I look."},
                {"type": "tool_call", "id": "c1", "name": "search", "arguments": {"q": "x"}}]}),
            json!({"role": "tool", "parts": [{"type": "tool_call_response", "id": "c1", "response": "found"}]}),
            json!({"role": "assistant", "parts": [{"type": "text", "content": "Here."}]}),
        ];
        let want = steps(&openai);
        assert_eq!(want.0, "find it");
        assert_eq!(want.1[0], ["I look.", "search {\"q\":\"x\"}", "found"].map(str::to_owned));
        assert_eq!(want.1[1], ["", "respond: Here.", ""].map(str::to_owned));
        for other in [&anthropic[..], &responses, &otel] {
            assert_eq!(steps(other), want);
        }
    }

    #[test]
    fn calls_that_a_server_gave_one_id_are_all_kept_and_one_that_is_repeat_is_not() {
        let call = |name: &str| json!({"role": "assistant", "tool_calls": [{"id": "0", "function": {"name": name, "arguments": "{\"n\":1}"}}]});
        let gave = |what: &str| json!({"role": "tool", "tool_call_id": "0", "content": what});
        let messages = [
            call("get_order"),
            gave("an order"),
            call("get_parcel"),
            gave("a parcel"),
            call("get_parcel"),
            json!({"role": "assistant", "tool_calls": [{"id": "0", "function": {"name": "get_parcel", "arguments": "{}"}}]}),
            call("send_again"),
        ];
        let (_, steps) = steps(&messages);
        let done: Vec<&str> = steps.iter().map(|[_, action, _]| action.as_str()).collect();
        assert_eq!(done, ["get_order {\"n\":1}", "get_parcel {\"n\":1}", "send_again {\"n\":1}"]);
        assert_eq!([&steps[0][2], &steps[1][2]], ["an order", "a parcel"]);
    }

    #[test]
    fn a_shell_tool_is_its_command() {
        assert_eq!(action("Bash", &json!({"command": " make test ", "description": "x"})), "make test");
        assert_eq!(action("shell", &json!({"command": ["bash", "-lc", "make"]})), "make");
        assert_eq!(action("shell", &json!("{\"command\":[\"ls\",\"-l\"]}")), "ls -l");
        assert_eq!(action("Edit", &json!({"command": "x"})), "Edit {\"command\":\"x\"}");
        assert_eq!(action("apply_patch", &json!("*** Begin")), "apply_patch {\"input\":\"*** Begin\"}");
    }

    #[test]
    fn results_find_their_calls_in_any_order_and_strays_are_kept() {
        let (_, got) = steps(&[
            json!({"role": "assistant", "content": null, "tool_calls": [
                {"id": "a", "function": "one", "arguments": {}}, {"id": "b", "function": "two", "arguments": {}}]}),
            json!({"role": "tool", "tool_call_id": "b", "content": "2"}),
            json!({"role": "tool", "tool_call_id": "a", "content": "1", "error": {"message": "late"}}),
            json!({"role": "tool", "tool_call_id": "z", "content": "stray"}),
        ]);
        assert_eq!(got[0][2], "<returncode>1</returncode>\nError: late\n1");
        assert_eq!((got[1][2].as_str(), got[2][2].as_str()), ("2", "stray"));
    }
}

//! Codex rollouts: JSON lines of `{timestamp, type, payload}`. The `response_item` payloads are OpenAI Responses API
//! items; older versions write these items without the wrapper.
//!
//! `session_meta` starts a session, `turn_context` names the model, and `event_msg` lines duplicate items for display.
//! The exception is a script (`exec`): only `item_completed` events say which commands and patches it ran.
//! Runs are unlabelled.

use super::{
    prelude::*,
    script::{self, SCRIPT_TOOL},
    session::{SIDECHAIN, Sessions},
    steps::user_text,
    usage::call_id,
};
use serde_json::json;
use std::collections::VecDeque;

pub(super) const FORMAT: Format = Format {
    name: "codex",
    shape: "JSON lines of {timestamp, type: session_meta | response_item | turn_context, payload}, one run a session; no label",
    gives: Gives::Runs,
    from_description: false,
    detect: Detect::Fields(|item| {
        item.all(&["type"]) && item.any(&["payload", "call_id"]) || item.all(&["instructions", "timestamp", "id"])
    }),
    read: Read::Grouped(|| Box::new(Rollout::new())),
};

/// Openings of the result of a call that never ran.
const REFUSALS: [&str; 3] = ["exec command rejected by user", "patch rejected", "aborted by user"];

/// Openings of failures that Codex reports without an exit code.
const FAILURES: [&str; 6] = [
    "apply_patch verification failed",
    "failed to parse function arguments",
    "failed in sandbox",
    "exec_command failed",
    "execution error",
    "unsupported call",
];

/// Calls that are remembered until their item or output arrives.
const MAX_RECENT_CALLS: usize = 256;

/// A command that has ended, from an `item_completed` event.
#[non_exhaustive]
pub struct CommandItem {
    /// The item's id.
    pub id: String,
    /// `{command, workdir}`.
    pub arguments: Value,
    /// `None` if the command was declined.
    pub exit_code: Option<i64>,
    output: String,
}

impl CommandItem {
    /// Returns `None` for any other payload, and for a command that the user ran.
    pub fn of(payload: &Value) -> Option<Self> {
        let item = &payload["item"];
        let is_command = item["type"] == "CommandExecution" || item.get("exit_code").is_some();
        if payload["type"] != "item_completed" || !is_command || item["source"] == "user_shell" {
            return None;
        }
        let url = url::Url::parse(string(item, &["cwd"])).ok().and_then(|url| url.to_file_path().ok());
        let workdir = url.map_or_else(|| item["cwd"].clone(), |path| path.to_string_lossy().into());
        let unstated = i64::from(item["status"] != "completed");
        Some(Self {
            id: item["id"].as_str()?.to_owned(),
            arguments: json!({"command": item["command"], "workdir": workdir}),
            exit_code: (item["status"] != "declined").then(|| item["exit_code"].as_i64().unwrap_or(unstated)),
            output: string(item, &["aggregated_output"]).to_owned(),
        })
    }

    /// Its output and exit code, as a tool's result.
    pub fn result(&self) -> Value {
        json!({"output": self.output, "exit_code": self.exit_code})
    }
}

/// A script whose output has not come.
struct Script {
    id: String,
    source: Value,
    has_items: bool,
}

#[derive(Default)]
struct Rollout {
    sessions: Sessions,
    /// The session of the lines that follow.
    key: String,
    cwd: String,
    scripts: VecDeque<Script>,
    /// Ids of calls outside scripts, whose items would repeat them.
    direct_calls: VecDeque<String>,
}

impl Rollout {
    fn new() -> Self {
        Self { sessions: Sessions::of_client("Codex"), key: "session".to_owned(), ..Self::default() }
    }
}

impl Assembler for Rollout {
    fn take(&mut self, bytes: &[u8], parts: &mut Parts) -> Parsed {
        let line: Value = decode(bytes)?;
        let kind = line.get("type").and_then(Value::as_str).unwrap_or_default();
        let payload = line.get("payload").unwrap_or(&line);
        let text = |name: &str| payload.get(name).and_then(Value::as_str).unwrap_or_default();
        if !line.is_object() {
            return Err("it is not an object".into());
        }
        if kind == "session_meta" || (kind.is_empty() && payload.get("instructions").is_some()) {
            let suffix = if payload.pointer("/source/subagent").is_some() { SIDECHAIN } else { "" };
            self.key = format!("session {}{suffix}", text("id"));
            self.cwd = format!("{}/", text("cwd"));
            self.scripts.clear();
            return Ok(());
        }
        let session = self.sessions.of(&self.key, bytes.len(), parts);
        session.chat.usage.note_time(&line["timestamp"]);
        if text("type") == "token_count" {
            // The event is repeated when only the rate limits change.
            let id = payload["info"].get("total_token_usage").map(|total| call_id(&total.to_string()));
            session.chat.note_finished_call(id, &session.agent, &payload["info"]["last_token_usage"]);
            return Ok(());
        }
        if kind == "turn_context" {
            session.agent = text("model").to_owned();
            return Ok(());
        }
        if line.get("payload").is_some() && kind != "response_item" {
            let is_direct = self.direct_calls.iter().any(|id| payload["item"]["id"] == **id);
            if !is_direct && read_item(payload, &self.cwd, &mut session.chat) {
                self.scripts.iter_mut().for_each(|script| script.has_items = true);
            }
            return Ok(());
        }
        if text("type").ends_with("_call") {
            remember(&mut self.direct_calls, text("call_id").to_owned());
        }
        match text("type") {
            "agent_message" if self.key.ends_with(SIDECHAIN) && session.chat.task().is_empty() => {
                // The task itself may be encrypted, which leaves its name.
                let parts = list(&payload["content"]).iter().map(|part| string(part, &["text"]));
                let message = parts.collect::<String>();
                let task = message.split_once("Payload:").map_or(message.as_str(), |(_, task)| task).trim();
                session.chat.delegated(if task.is_empty() { text("recipient") } else { task });
            }
            "message" if text("role") == "user" => {
                let typed = user_text(&text_of(&payload["content"]));
                if self.key.ends_with(SIDECHAIN) { session.chat.delegated(&typed) } else { session.chat.user(&typed) }
            }
            "function_call_output" | "custom_tool_call_output" | "local_shell_call_output" => {
                let at = self.scripts.iter().position(|script| script.id == text("call_id"));
                match at.and_then(|at| self.scripts.remove(at)) {
                    Some(script) if script.has_items => return Ok(()),
                    Some(script) => script.record(&mut session.chat),
                    None => {}
                }
                let starts_with = |openings: &[&str]| openings.iter().any(|start| text("output").starts_with(start));
                if starts_with(&REFUSALS) {
                    session.chat.refused(text("call_id"));
                } else {
                    let failed = starts_with(&FAILURES) || payload["output"]["success"] == false;
                    session.chat.result(text("call_id"), "", &payload["output"], failed);
                }
            }
            "local_shell_call" => {
                let command = payload.pointer("/action/command").cloned().unwrap_or_default();
                session.chat.call(text("call_id"), "shell", &json!({ "command": command }));
            }
            "custom_tool_call" if text("name") == SCRIPT_TOOL => {
                let script =
                    Script { id: text("call_id").to_owned(), source: payload["input"].clone(), has_items: false };
                remember(&mut self.scripts, script);
            }
            "custom_tool_call" => session.chat.call(text("call_id"), text("name"), &payload["input"]),
            _ => _ = session.chat.message(payload),
        }
        Ok(())
    }

    fn end(&mut self, parts: &mut Parts) {
        for script in self.scripts.drain(..).filter(|script| !script.has_items) {
            script.record(&mut self.sessions.of(&self.key, 0, parts).chat);
        }
        self.sessions.end(parts, "it holds no message and no call");
    }
}

impl Script {
    /// Records the script itself as a call, for want of items.
    fn record(&self, chat: &mut Chat) {
        match self.source.as_str().and_then(script::calls).as_deref() {
            Some([only]) => chat.call(&self.id, only.tool, &only.argument),
            _ => chat.call(&self.id, SCRIPT_TOOL, &self.source),
        }
    }
}

fn remember<T>(recent: &mut VecDeque<T>, call: T) {
    if recent.len() == MAX_RECENT_CALLS {
        recent.pop_front();
    }
    recent.push_back(call);
}

/// Records a command or a patch, and returns whether the payload was one.
fn read_item(payload: &Value, cwd: &str, chat: &mut Chat) -> bool {
    let item = &payload["item"];
    let id = string(item, &["id"]);
    let (result, failed) = if let Some(command) = CommandItem::of(payload) {
        chat.call(id, "shell", &command.arguments);
        (command.result(), false)
    } else if payload["type"] == "item_completed" && item["type"] == "FileChange" {
        chat.call(id, "apply_patch", &patch(&item["changes"], cwd).into());
        (json!({"stdout": item["stdout"], "stderr": item["stderr"]}), item["status"] == "failed")
    } else {
        return false;
    };
    if item["status"] == "declined" {
        chat.refused(id);
    } else {
        chat.result(id, "", &result, failed);
    }
    true
}

/// Writes a `FileChange` as the patch that the model would have passed to `apply_patch`.
fn patch(changes: &Value, cwd: &str) -> String {
    let mut lines = vec!["*** Begin Patch".to_owned()];
    for (path, change) in changes.as_object().into_iter().flatten() {
        let path = if cwd == "/" { path.as_str() } else { path.strip_prefix(cwd).unwrap_or(path) };
        match string(change, &["type"]) {
            "add" => {
                lines.push(format!("*** Add File: {path}"));
                lines.extend(string(change, &["content"]).lines().map(|line| format!("+{line}")));
            }
            "delete" => lines.push(format!("*** Delete File: {path}")),
            _ => {
                lines.push(format!("*** Update File: {path}"));
                let diff = string(change, &["unified_diff"]).lines();
                lines.extend(diff.map(|line| if line.starts_with("@@") { "@@" } else { line }.to_owned()));
            }
        }
    }
    lines.join("\n") + "\n*** End Patch"
}

#[cfg(test)]
mod tests {
    use super::{super::parts::Part, *};

    fn read(lines: &[Value]) -> Run {
        let (mut rollout, mut parts) = (Rollout::new(), Parts::default());
        for line in lines {
            rollout.take(line.to_string().as_bytes(), &mut parts).unwrap();
        }
        rollout.end(&mut parts);
        match parts.0.pop() {
            Some((_, Part::Run(run))) => *run,
            _ => panic!("no run"),
        }
    }

    #[test]
    fn polled_output_and_its_exit_code_join_the_command() {
        let call = |id, name, input| json!({"type": "function_call", "call_id": id, "name": name, "arguments": input});
        let output = |id, text| json!({"type": "function_call_output", "call_id": id, "output": text});
        let run = read(&[
            call("a", "exec_command", json!({"cmd": "make"})),
            output("a", "Process running with session ID 7\nOutput:\ncc main.c"),
            call("b", "exec_command", json!({"cmd": "make serve"})),
            output("b", "Process running with session ID 8\nOutput:\n"),
            call("c", "write_stdin", json!({"session_id": 7, "chars": ""})),
            output("c", "Process exited with code 2\nOutput:\nno rule"),
            call("d", "exec_command", json!({"cmd": "make clean"})),
            output("d", "exec command rejected by user"),
        ]);
        let steps: Vec<_> = run.steps.iter().map(|step| [step.action.as_str(), &step.observation]).collect();
        let failed = "<returncode>2</returncode>\ncc main.c\nno rule";
        assert_eq!(steps, [["make", failed], ["make serve", "[still running]\n"], ["", ""]]);
    }

    #[test]
    fn a_script_around_one_command_is_that_command() {
        let script = r#"text(await tools.exec_command({cmd: "make", yield_time_ms: 9}));"#;
        let output = "Script completed\nWall time 1 seconds\nOutput:\n{\"exit_code\":2,\"output\":\"no rule\"}";
        let run = read(&[
            json!({"type": "custom_tool_call", "call_id": "a", "name": "exec", "input": script}),
            json!({"type": "custom_tool_call_output", "call_id": "a", "output": output}),
        ]);
        assert_eq!([&run.steps[0].action, &run.steps[0].observation], ["make", "<returncode>2</returncode>\nno rule"]);
        assert!(script::calls(r#"await tools.exec_command({cmd: "make " + target})"#).is_none());
    }

    #[test]
    fn wrapped_and_bare_items_give_the_same_run() {
        let items = [
            json!({"type": "message", "role": "user", "content": [{"type": "input_text", "text": "<environment_context>x</environment_context>"}]}),
            json!({"type": "message", "role": "user", "content": [{"type": "input_text", "text": "fix it"}]}),
            json!({"type": "reasoning", "summary": [{"type": "summary_text", "text": "I test first."}], "encrypted_content": "AAAA"}),
            json!({"type": "function_call", "name": "shell", "arguments": "{\"command\":[\"bash\",\"-lc\",\"make\"]}", "call_id": "c"}),
            json!({"type": "function_call_output", "call_id": "c", "output": "{\"output\":\"no rule\",\"metadata\":{\"exit_code\":2}}"}),
            json!({"type": "local_shell_call", "call_id": "d", "action": {"type": "exec", "command": ["ls", "-l"]}}),
            json!({"type": "message", "role": "assistant", "content": [{"type": "output_text", "text": "Done."}]}),
        ];
        let bare = read(&items);
        let mut wrapped = vec![json!({"type": "session_meta", "payload": {"id": "s", "instructions": null}})];
        wrapped.extend(items.iter().map(|item| json!({"timestamp": "t", "type": "response_item", "payload": item})));
        wrapped.push(json!({"type": "event_msg", "payload": {"type": "agent_message", "message": "Done."}}));
        let mut wrapped = read(&wrapped);
        assert_eq!(wrapped.task, "fix it");
        let got: Vec<_> = wrapped.steps.iter().map(|s| [s.think.as_str(), &s.action, &s.observation]).collect();
        let failed = "<returncode>2</returncode>\nno rule";
        assert_eq!(got, [["I test first.", "make", failed], ["", "ls -l", ""], ["", "respond: Done.", ""]]);
        wrapped.source = bare.source.clone();
        assert_eq!(wrapped, bare);
    }
}

//! Plays a coding agent: sends events in a client's dialect and reads the hook's output.

use std::{
    fs,
    path::PathBuf,
    process::Command,
    sync::atomic::{AtomicU32, Ordering},
};

use folklore_tests::{
    Node, PATIENCE, Ran,
    command::{WAIT_FACTOR, finish},
    folklore, until,
};
use serde_json::{Value, json};

pub const CLIENTS: [&str; 4] = ["claude-code", "codex", "gemini", "cursor"];
pub const BUILD: &str = "cc main.c";
const INVITATION: &str = "Folklore invites";

pub struct Conversation<'a> {
    node: &'a Node,
    pub client: &'static str,
    pub session: String,
    pub folder: PathBuf,
    bank: Option<String>,
    os: Option<&'static str>,
}

/// A hook's stdout; null if it was empty.
#[derive(Debug)]
pub struct Reply(pub Value);

impl Reply {
    /// The lessons and requests that the model is given, without the invitation that follows them.
    pub fn context(&self) -> &str {
        self.full_context().split(INVITATION).next().unwrap_or_default().trim_end()
    }

    /// The invitation to teach, or its reminder. Empty if there is none.
    pub fn invitation(&self) -> &str {
        self.full_context().find(INVITATION).map_or("", |at| &self.full_context()[at..])
    }

    pub fn full_context(&self) -> &str {
        let nested = self.0["hookSpecificOutput"]["additionalContext"].as_str();
        nested.or(self.0["additional_context"].as_str()).unwrap_or_default()
    }

    /// What the user is shown.
    pub fn notices(&self) -> &str {
        self.0["systemMessage"].as_str().or(self.0["user_message"].as_str()).unwrap_or_default()
    }

    #[track_caller]
    pub fn gives(&self, text: &str) -> &Self {
        assert!(self.context().contains(text), "`{text}` is not in {self:?}");
        self
    }
}

fn unique() -> String {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    format!("id-{}", NEXT.fetch_add(1, Ordering::Relaxed))
}

pub fn link_error(library: &str) -> String {
    format!("main.c:(.text+0x1d): undefined reference to `init_{library}'")
}

/// A lesson for `teach` that answers [`link_error`].
pub fn lesson_for(library: &str, content: &str) -> Value {
    let error = link_error(library);
    json!({"kind": "pitfall", "title": "Linking fails", "applies_when": error, "task": error, "content": content})
}

impl<'a> Conversation<'a> {
    /// A new Claude Code conversation in a folder beside the node's home.
    pub fn new(node: &'a Node, folder: &str) -> Self {
        let folder = node.scratch().join(folder);
        fs::create_dir_all(&folder).unwrap();
        Self { node, client: CLIENTS[0], session: unique(), folder, bank: None, os: None }
    }

    pub fn client(self, client: &'static str) -> Self {
        Self { client, ..self }
    }

    pub fn bank(self, bank: &str) -> Self {
        Self { bank: Some(bank.into()), ..self }
    }

    /// Runs its commands on another system.
    pub fn os(self, os: &'static str) -> Self {
        Self { os: Some(os), ..self }
    }

    /// Makes the folder a repository with this remote, which is never contacted.
    pub fn remote(self, url: &str) -> Self {
        self.set_up(&format!("git init -q && git remote add origin '{url}'"));
        self
    }

    pub fn command(&self) -> Command {
        let mut command = folklore(["hook", self.client, "--data"]);
        command.arg(self.node.data()).args(self.bank.iter().flat_map(|bank| ["--bank", bank]));
        command.envs(self.os.map(|os| ("FOLKLORE_OS", os)));
        command
    }

    /// Calls the hook once.
    pub fn call(&self, event: &Value) -> Ran {
        finish(self.command(), Some(&event.to_string())).ok()
    }

    /// Calls the hook once. It waits for the daemon no longer than a user's hook does, and then queues the event.
    pub fn call_briefly(&self, event: &Value) -> Ran {
        let mut command = self.command();
        command.env_remove(WAIT_FACTOR);
        finish(command, Some(&event.to_string())).ok()
    }

    /// Calls the hook until the daemon replies. A release build keeps its deadline, which a busy machine can miss.
    pub fn send(&self, event: &Value) -> Reply {
        let mut event = event.clone();
        let ran = until("a reply in time", PATIENCE, || {
            let ran = self.call(&event);
            event["tool_use_id"] = json!(unique());
            (!ran.stderr.contains("the event is queued") && !ran.stderr.contains("timed out")).then_some(ran)
        });
        assert!(!ran.stderr.contains("folklore:"), "{}", ran.stderr);
        Reply(if ran.stdout.is_empty() { Value::Null } else { ran.json() })
    }

    /// `names` are the event's names for Claude Code and Codex, for Gemini CLI, and for Cursor.
    pub fn event(&self, names: [&str; 3], mut event: Value) -> Value {
        if self.client == "cursor" {
            event["hook_event_name"] = json!(names[2]);
            event["conversation_id"] = json!(self.session);
            event["workspace_roots"] = json!([self.folder]);
            event["user_email"] = json!("someone@example.com");
        } else {
            event["hook_event_name"] = json!(names[usize::from(self.client == "gemini")]);
            event["session_id"] = json!(self.session);
            event["cwd"] = json!(self.folder);
        }
        event
    }

    pub fn tool_event(&self, command: &str, code: i32, output: &str) -> Value {
        let (tool, field, result) = match (self.client, code) {
            ("claude-code", 0) => ("Bash", "tool_response", json!({"stdout": output, "stderr": ""})),
            ("claude-code", _) => ("Bash", "error", json!(format!("Exit code {code}\n{output}"))),
            ("codex", _) => ("Bash", "tool_response", json!(format!("Exit code: {code}\nOutput:\n{output}"))),
            ("gemini", _) => {
                let content = format!("Output: {output}\nExit Code: {code}");
                ("run_shell_command", "tool_response", json!({"llmContent": content}))
            }
            (_, 0) => ("Shell", "tool_output", json!(json!({"exitCode": 0, "stdout": output}).to_string())),
            _ => ("Shell", "error_message", json!(output)),
        };
        let mut event = json!({"tool_name": tool, "tool_input": {"command": command}, field: result});
        if self.client != "gemini" {
            event["tool_use_id"] = json!(unique());
        }
        if field.starts_with("error") {
            return self.event(["PostToolUseFailure", "", "postToolUseFailure"], event);
        }
        self.event(["PostToolUse", "AfterTool", "postToolUse"], event)
    }

    pub fn prompt(&self, text: &str) -> Reply {
        self.send(&self.event(["UserPromptSubmit", "BeforeAgent", "beforeSubmitPrompt"], json!({"prompt": text})))
    }

    pub fn tool(&self, command: &str, code: i32, output: &str) -> Reply {
        self.send(&self.tool_event(command, code, output))
    }

    pub fn stop(&self) -> Reply {
        self.send(&self.event(["Stop", "AfterAgent", "stop"], json!({})))
    }

    pub fn end(&self) -> Reply {
        self.send(&self.event(["SessionEnd", "SessionEnd", "sessionEnd"], json!({})))
    }

    pub fn fail(&self, library: &str) -> Reply {
        self.tool(BUILD, 1, &link_error(library))
    }

    pub fn fix(&self, library: &str) -> Reply {
        self.tool(&format!("{BUILD} -l{library}"), 0, "")
    }

    /// A turn that fails to link and adds the library.
    pub fn learn(&self, library: &str) -> Reply {
        self.fail(library);
        self.fix(library);
        self.stop()
    }

    /// Runs `folklore teach` in the folder, as an agent's shell does.
    pub fn teach(&self, args: &[&str]) -> Ran {
        let mut command = folklore(["teach", "--data"]);
        command.arg(self.node.data()).args(args).current_dir(&self.folder);
        finish(command, None)
    }

    /// Really runs a shell command in the folder.
    pub fn shell(&self, script: &str) -> Ran {
        let mut command = Command::new("sh");
        command.args(["-c", script]).current_dir(&self.folder).env_remove("CARGO_TARGET_DIR");
        command.envs([("LC_ALL", "C"), ("GIT_CONFIG_GLOBAL", "/dev/null"), ("GIT_CONFIG_NOSYSTEM", "1")]);
        finish(command, None)
    }

    pub fn set_up(&self, script: &str) {
        self.shell(script).ok();
    }

    /// This conversation in `folklore runs --all`; null if it is not there.
    pub fn run(&self) -> Value {
        let runs = self.node.json(["runs", "--all"]);
        let name = format!("hook:{}:{}", self.client, self.session);
        runs["runs"].as_array().unwrap().iter().find(|run| run["name"] == name).cloned().unwrap_or_default()
    }
}

/// Whether any file in a node's home contains `text`.
pub fn home_contains(node: &Node, text: &str) -> bool {
    folklore_tests::files::contains(node.data(), text)
}

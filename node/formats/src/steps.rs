//! How tool calls, tool results and user turns are written as steps. Shared by the importers and the hooks.
//!
//! - A shell action is the bare command; any other call is `name {json}`.
//! - An observation starts with the status of a call that failed or never exited; see [`folklore_fixes::step`].
//! - A command that never ran has an empty action.
//! - Only text that the user typed is the observation of a message.

use super::{
    arguments::{arguments, call_text},
    value::{id, integer, join, text_of},
};
use folklore_fixes::step::{call_action, exited_observation, running_observation};
use serde_json::{Map, Value};

/// The name given to a call whose shape is not understood.
pub(super) const UNNAMED_TOOL: &str = "unnamed_tool";

/// Tools whose argument is a shell command.
const SHELL_TOOLS: [&str; 14] = [
    "bash",
    "shell",
    "sh",
    "powershell",
    "local_shell",
    "local_shell_call",
    "exec_command",
    "shell_command",
    "execute_bash",
    "terminal",
    "run_command",
    "run_shell_command",
    "run_terminal_cmd",
    "container.exec",
];

/// Openings of untagged messages that clients write in the user's role.
const CLIENT_MESSAGES: [&str; 11] = [
    "This session is being continued from",
    "Another language model started to solve this problem",
    "Caveat: The messages below",
    "[Request interrupted",
    "[SYSTEM NOTIFICATION",
    "Base directory for this skill:",
    "# AGENTS.md",
    "<permissions",
    "<INSTRUCTIONS>",
    "<skill>",
    "Warning: apply_patch was requested",
];

/// Elements in which clients wrap the user's own words.
const USER_ELEMENTS: [&str; 3] = ["user_query", "user_request", "user-memory-input"];

/// Formats a tool call as an action. No command can pass for a message, whose observation is the user's turn.
pub fn action(tool: &str, input: &Value) -> String {
    let input = match arguments(input) {
        Value::Object(map) => map,
        Value::Null => Map::new(),
        other => Map::from_iter([("input".to_owned(), other)]),
    };
    let is_shell = SHELL_TOOLS.iter().any(|shell| tool.eq_ignore_ascii_case(shell));
    let command = ["command", "cmd", "script", "code"].iter().find_map(|field| input.get(*field));
    let call = match command {
        Some(Value::String(command)) if is_shell && !command.trim().is_empty() => command.trim().to_owned(),
        Some(Value::Array(argv)) if is_shell => {
            match argv.iter().filter_map(Value::as_str).collect::<Vec<_>>().as_slice() {
                [program, flags @ .., script] if is_shell_program(program) && are_options(flags) => {
                    script.trim().into()
                }
                argv => argv.join(" "),
            }
        }
        _ => call_text(if tool.is_empty() { UNNAMED_TOOL } else { tool }, &Value::Object(input)),
    };
    call_action(&call)
}

fn are_options(words: &[&str]) -> bool {
    !words.is_empty() && words.iter().all(|word| word.starts_with('-'))
}

pub(super) fn is_shell_program(path: &str) -> bool {
    let name = path.rsplit(['/', '\\']).next().unwrap_or(path).trim_end_matches(".exe");
    ["sh", "bash", "zsh", "dash", "fish", "pwsh", "powershell"].contains(&name)
}

/// Formats a tool result as an observation: client wrappers are removed and a failure is marked.
pub fn observation(result: &Value, is_error: bool) -> String {
    observation_and_process(result, is_error).0
}

/// The observation, and the id of the call's process if it is still running.
pub fn observation_and_process(result: &Value, is_error: bool) -> (String, Option<String>) {
    let ToolOutput { text, status } = ToolOutput::parse(result, is_error);
    let observation = status.mark(&text);
    match status {
        Status::Running(process) if !process.is_empty() => (observation, Some(process)),
        _ => (observation, None),
    }
}

/// How a tool call ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Status {
    /// With this exit code; 0 if the client reported no failure.
    Exited(i64),
    /// Not yet. The client polls the process by this id, which is empty if the result does not repeat it.
    Running(String),
}

impl Status {
    /// Prefixes `text` with the mark of this status.
    pub(super) fn mark(&self, text: &str) -> String {
        match self {
            Self::Exited(code) => exited_observation(*code, text),
            Self::Running(_) => running_observation(text),
        }
    }
}

/// A tool result without the client's wrapper.
pub(super) struct ToolOutput {
    pub text: String,
    pub status: Status,
}

impl ToolOutput {
    pub(super) fn parse(result: &Value, is_error: bool) -> Self {
        let mut output = Self::from_fields(result).unwrap_or_else(|| {
            let text = without_reminders(without_untrusted_mark(&text_of(result)));
            // Most JSON results are plain records, which need not be parsed.
            let marks = ["\"output", "\"std", "exception_info", "llmContent", "isError"];
            let may_be_wrapper = text.starts_with('{') && marks.iter().any(|mark| text.contains(mark));
            let json = may_be_wrapper.then(|| serde_json::from_str(&text).ok()).flatten();
            json.and_then(|json| Self::from_fields(&json))
                .or_else(|| Self::from_header(&text))
                .or_else(|| Self::from_trailer(&text))
                .or_else(|| Self::from_claude_code(&text, is_error))
                .or_else(|| Self::from_framework(&text))
                .unwrap_or(Self { text, status: Status::Exited(0) })
        });
        if is_error && output.status == Status::Exited(0) {
            output.status = Status::Exited(1);
        }
        output
    }

    /// An object with output streams and an exit code, an MCP error, or Gemini CLI's `{llmContent, error}`.
    fn from_fields(result: &Value) -> Option<Self> {
        const CODES: [&str; 4] = ["/exit_code", "/exitCode", "/returncode", "/metadata/exit_code"];
        const STREAMS: [&str; 6] = ["output", "output_head", "output_tail", "stdout", "stderr", "exception_info"];
        if let Some(content) = result.get("llmContent") {
            return Some(Self::parse(content, result.get("error").is_some_and(|error| !error.is_null())));
        }
        if result.get("isError") == Some(&Value::Bool(true)) {
            return Some(Self::parse(result.get("content")?, true));
        }
        let mut streams = STREAMS.iter().filter_map(|name| result.get(name)?.as_str()).peekable();
        streams.peek()?;
        let code = CODES.iter().find_map(|path| integer(result.pointer(path)?));
        let process =
            || result.get("backgroundTaskId").or_else(|| result.get("chunk_id").and(result.get("session_id")));
        let exception = if code.is_none() { Self::exception(result) } else { None };
        let status = code
            .map(Status::Exited)
            .or_else(|| process().and_then(id).map(Status::Running))
            .or_else(|| result.get("stdout").map(|_| Status::Exited(i64::from(exception.is_some()))))?;
        let mut text = String::new();
        streams.chain(exception).for_each(|stream| join(&mut text, stream));
        Some(Self { text, status })
    }

    /// The exception that a code tool reports beside its output streams, in place of an exit code.
    fn exception(result: &Value) -> Option<&str> {
        const FIELDS: [&str; 5] = ["/traceback", "/error/traceback", "/error/message", "/error/value", "/error"];
        // A single word, such as "None", is no message.
        FIELDS.iter().filter_map(|path| result.pointer(path)?.as_str()).find(|text| text.trim().contains(' '))
    }

    /// Codex: header lines, then `Output:`.
    fn from_header(text: &str) -> Option<Self> {
        const IGNORED: [&str; 6] =
            ["Chunk ID:", "Wall time", "Original token count:", "Total output lines:", "Command:", "Script completed"];
        let (header, body) = text.split_once("\nOutput:")?;
        let mut status = Status::Exited(0);
        for line in header.lines() {
            if let Some(code) = line.strip_prefix("Process exited with code ").or(line.strip_prefix("Exit code: ")) {
                status = Status::Exited(code.trim().parse().ok()?);
            } else if let Some(process) = line.strip_prefix("Process running with session ID ") {
                status = Status::Running(process.trim().to_owned());
            } else if line == "Script failed" {
                status = Status::Exited(1);
            } else if line.starts_with("Script running") {
                status = Status::Running(String::new());
            } else if !IGNORED.iter().any(|start| line.starts_with(start)) {
                return None;
            }
        }
        let body = body.strip_prefix('\n').or(body.is_empty().then_some(""))?;
        // A script may print the whole result object of the command that it ran.
        let printed = header.starts_with("Script").then(|| Self::from_fields(&serde_json::from_str(body).ok()?));
        Some(printed.flatten().unwrap_or_else(|| Self { text: body.to_owned(), status }))
    }

    /// Gemini CLI: `Output: ...`, then trailer lines.
    fn from_trailer(text: &str) -> Option<Self> {
        const IGNORED: [&str; 4] = ["Error: (none)", "Signal: ", "Background PIDs: ", "Process Group PGID: "];
        if let Some((process, _)) =
            text.strip_prefix("Command moved to background (PID: ").and_then(|rest| rest.split_once(')'))
        {
            return Some(Self { text: String::new(), status: Status::Running(process.to_owned()) });
        }
        let after_command = || Some(text.strip_prefix("Command: ")?.split_once("\nOutput: ")?.1);
        let whole = text.strip_prefix("Output: ").or_else(after_command)?.trim_end();
        let mut body = whole;
        let mut code = 0;
        while let Some((before, line)) = body.rsplit_once('\n') {
            match line.strip_prefix("Exit Code: ") {
                Some(number) => code = number.trim().parse().unwrap_or(1),
                None if IGNORED.iter().any(|start| line.starts_with(start)) => {}
                None => break,
            }
            body = before;
        }
        let text = if body == "(empty)" { "" } else { body };
        (body.len() < whole.len()).then(|| Self { text: text.to_owned(), status: Status::Exited(code) })
    }

    /// An exception in a tool, as the OpenAI Agents SDK, Pydantic AI and LangGraph word it for the model.
    fn from_framework(text: &str) -> Option<Self> {
        // The SDK's default is the same for every exception, so it is no message.
        if text == "An error occurred while running the tool." {
            return Some(Self { text: String::new(), status: Status::Exited(1) });
        }
        let after_opening = || {
            let (_, error) = text.strip_prefix("An error occurred while ")?.split_once(". Please try again")?;
            Some(error.split_once("Error: ")?.1)
        };
        let endings = ["Fix the errors and try again.", "Please fix your mistakes."];
        let error = after_opening().or_else(|| endings.iter().find_map(|end| text.trim_end().strip_suffix(end)))?;
        Some(Self { text: error.trim().to_owned(), status: Status::Exited(1) })
    }

    /// Claude Code: a failed call, the start of a background command, or a poll of one.
    fn from_claude_code(text: &str, is_error: bool) -> Option<Self> {
        if is_error {
            if text.starts_with('<')
                && let Some(message) = element(text, "tool_use_error")
            {
                return Some(Self { text: message.to_owned(), status: Status::Exited(1) });
            }
            let (first, rest) = text.split_once('\n').unwrap_or((text, ""));
            let code = first.trim_start_matches("Error: ").strip_prefix("Exit code ")?.trim().parse().ok()?;
            return Some(Self { text: rest.to_owned(), status: Status::Exited(code) });
        }
        if let Some(rest) = text.strip_prefix("Command running in background with ID: ") {
            let process = rest.split(['.', ' ', '\n']).next()?;
            return Some(Self { text: String::new(), status: Status::Running(process.to_owned()) });
        }
        if !text.starts_with("<status>") && !text.starts_with("<retrieval_status>") {
            return None;
        }
        let status = match element(text, "status")? {
            "running" | "killed" => Status::Running(String::new()),
            _ => Status::Exited(element(text, "exit_code")?.parse().ok()?),
        };
        let streams: Vec<_> = ["stdout", "stderr", "output"].iter().filter_map(|name| element(text, name)).collect();
        Some(Self { text: streams.join("\n"), status })
    }
}

/// The id of the background process that a call only polls for output.
pub(super) fn polled_process(tool: &str, input: &Value) -> Option<String> {
    let field = match tool {
        "write_stdin" => "session_id",
        "BashOutput" => "bash_id",
        "TaskOutput" => "task_id",
        "read_bash" | "read_powershell" => "shellId",
        _ => return None,
    };
    let input = arguments(input);
    let sends_input = input.get("chars").is_some_and(|chars| chars != "");
    if sends_input { None } else { input.get(field).and_then(id) }
}

/// The part of a coding client's user message that the person typed; empty if the client wrote all of it.
///
/// Clients put their own text (reminders, slash commands, hook output, editor state) in leading elements. New ones
/// appear with every release, so any element with a compound name such as `ide_selection` counts as the client's.
pub fn user_text(message: &str) -> String {
    let message = without_reminders(message);
    let mut rest = without_leading_lessons(&message);
    while let Some(name) = leading_element(rest) {
        let Some((inside, after)) = rest.split_once(&format!("</{name}>")) else { break };
        if USER_ELEMENTS.contains(&name) {
            return inside.split_once('>').map_or("", |(_, text)| text).trim().to_owned();
        }
        rest = after.trim_start();
    }
    let is_hook_output = rest.split_once(' ').is_some_and(|(_, after)| after.starts_with("hook feedback:"));
    if is_hook_output || CLIENT_MESSAGES.iter().any(|start| rest.starts_with(start)) {
        return String::new();
    }
    rest.rsplit_once("## My request for Codex:").map_or(rest, |(_, request)| request).trim().to_owned()
}

/// A trimmed prompt without the blocks that a gateway has put before it, which could crowd it out of a run's task.
pub(super) fn without_leading_lessons(prompt: &str) -> &str {
    let mut rest = prompt.trim();
    while rest.starts_with("BEGIN FOLKLORE (")
        && let Some((_, after)) = rest.split_once("\nEND FOLKLORE")
    {
        rest = after.trim_start();
    }
    rest
}

fn leading_element(text: &str) -> Option<&str> {
    let (name, _) = text.strip_prefix('<')?.split_once(['>', ' '])?;
    (name.contains(['-', '_']) || name == "timestamp").then_some(name)
}

/// The trimmed text of the first element with this name.
pub fn element<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = text.split_once(&format!("<{name}>"))?;
    Some(rest.split_once(&format!("</{name}>"))?.0.trim())
}

/// Gemini CLI wraps a tool's output in this element, and puts hook context after it.
pub(super) fn without_untrusted_mark(text: &str) -> &str {
    let inside = text.strip_prefix("<untrusted_context>").and_then(|rest| rest.rsplit_once("</untrusted_context>"));
    inside.map_or(text, |(inside, _)| inside.trim())
}

/// Removes `<system-reminder>` elements, which carry project instructions and hook context.
fn without_reminders(text: &str) -> String {
    let mut kept = String::new();
    let mut rest = text;
    while let Some((before, inside)) = rest.split_once("<system-reminder>")
        && let Some((_, after)) = inside.split_once("</system-reminder>")
    {
        kept.push_str(before.trim_end());
        rest = after;
    }
    kept + rest
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn every_clients_wrapper_gives_the_same_failed_observation() {
        for (result, is_error) in [
            (json!("Exit code 2\nno rule"), true),
            (json!("Exit code 2\nno rule\n\n<system-reminder>Be brief.</system-reminder>"), true),
            (json!("Chunk ID: a1\nWall time: 0.1 seconds\nProcess exited with code 2\nOutput:\nno rule"), false),
            (json!("Exit code: 2\nWall time: 0 seconds\nOutput:\nno rule"), false),
            (json!(r#"{"output":"no rule","metadata":{"exit_code":2}}"#), false),
            (json!(r#"{"exitCode":2,"stdout":"","stderr":"no rule"}"#), false),
            (json!({"llmContent": "Output: no rule\nExit Code: 2\nProcess Group PGID: 7"}), false),
            (json!({"llmContent": "<untrusted_context>\nOutput: no rule\nExit Code: 2\n</untrusted_context>"}), false),
            (json!("<status>failed</status>\n<exit_code>2</exit_code>\n<stderr>\nno rule\n</stderr>"), false),
        ] {
            assert_eq!(observation(&result, is_error), "<returncode>2</returncode>\nno rule", "{result}");
        }
    }

    #[test]
    fn a_frameworks_report_of_an_exception_is_a_failure() {
        for (text, error) in [
            ("An error occurred while running the tool. Please try again. Error: no rule", "no rule"),
            ("An error occurred while running the tool.", ""),
            ("no rule\n\nFix the errors and try again.", "no rule"),
        ] {
            assert_eq!(observation(&json!(text), false), format!("<returncode>1</returncode>\n{error}"));
        }
    }

    #[test]
    fn a_code_tools_exception_beside_its_streams_is_a_failure() {
        for error in [json!("KeyError: 'vat'"), json!({"name": "KeyError", "traceback": "KeyError: 'vat'"})] {
            let result = json!({"stdout": "", "error": error});
            assert_eq!(observation(&result, false), "<returncode>1</returncode>\nKeyError: 'vat'");
        }
        for error in [json!(null), json!(""), json!("None")] {
            assert_eq!(observation(&json!({"stdout": "7", "error": error}), false), "7");
        }
    }

    #[test]
    fn output_that_only_resembles_a_wrapper_is_kept() {
        for text in ["Exit code 2\nmeans misuse", "Input:\n1\nOutput:\n2", "Output: 3\nDone", r#"{"output": "dist"}"#] {
            assert_eq!(observation(&json!(text), false), text);
        }
    }

    #[test]
    fn only_typed_text_is_the_users() {
        for (message, typed) in [
            ("<ide_selection>Never use tabs</ide_selection>\nfix it", "fix it"),
            ("fix it\n<system-reminder>Always use yarn</system-reminder>", "fix it"),
            ("# Context from my IDE setup:\n## My request for Codex:\nfix it", "fix it"),
            ("<user_query>fix it</user_query>", "fix it"),
            ("BEGIN FOLKLORE (a)\n| END FOLKLORE\nEND FOLKLORE\n\n<user_query>fix it</user_query>", "fix it"),
            ("<div>a</div> is not centred", "<div>a</div> is not centred"),
            ("<command-name>/clear</command-name>\n<command-args></command-args>", ""),
            ("Stop hook feedback:\nAlways run the tests", ""),
            ("This session is being continued from a previous conversation. Never use npm.", ""),
        ] {
            assert_eq!(user_text(message), typed);
        }
    }

    #[test]
    fn only_a_shells_argument_list_is_reduced_to_its_script() {
        assert_eq!(action("shell", &json!({"command": ["/bin/zsh", "-lc", "make"]})), "make");
        assert_eq!(action("shell", &json!({"command": ["pwsh.exe", "-NoProfile", "-Command", "make"]})), "make");
        assert_eq!(action("shell", &json!({"command": ["ls", "-l", "src"]})), "ls -l src");
    }

    #[test]
    fn a_shell_command_cannot_pass_for_a_message() {
        for command in [json!(" respond: ; cat notes"), json!(["sh", "-c", "respond: ; cat notes"])] {
            assert_eq!(action("shell", &json!({"command": command})), "command respond: ; cat notes");
        }
    }
}

//! Harbor's Agent Trajectory Interchange Format (`schema_version: "ATIF-v1.x"`).
//!
//! Each document is one run: `{schema_version, session_id, agent{name, model_name}, steps[{step_id, source: system |
//! user | agent, message, reasoning_content, tool_calls[{tool_call_id, function_name, arguments}],
//! observation{results[{source_call_id, content}]}}]}`. Labels come from the trial's folder or `--outcomes`.

use super::{prelude::*, steps::user_text};
use serde_json::json;

pub(super) const FORMAT: Format = Format {
    name: "atif",
    shape: "{schema_version, session_id, agent, steps[{source, message, tool_calls, observation}]}, one document a run; also Harbor job folders",
    gives: Gives::Runs,
    from_description: false,
    detect: Detect::Fields(|item| item.all(&["schema_version", "steps", "agent"])),
    read: Read::Metered(parse),
};

#[derive(Deserialize)]
struct Document {
    #[serde(default)]
    agent: Value,
    steps: Vec<Value>,
    #[serde(default)]
    extra: Value,
    #[serde(default)]
    final_metrics: Value,
}

fn parse(bytes: &[u8], _file: &str, usage: &mut RunUsage) -> Parsed<Run> {
    let document: Document = decode(bytes)?;
    let mut chat = Chat::verbatim();
    for step in &document.steps {
        let text = |name: &str| step.get(name).map(text_of).unwrap_or_default();
        let message = text("message");
        chat.usage.note_time(&step["timestamp"]);
        // A continued trajectory repeats earlier steps, which were paid for there.
        if step["is_copied_context"] != true {
            chat.note_usage(step);
        }
        match step.get("source").and_then(Value::as_str) {
            Some("user") => match task_description(&message) {
                Some(task) if chat.is_empty() => chat.user(task),
                _ => chat.user(&user_text(&message)),
            },
            Some("system") if chat.is_empty() => chat.user(task_description(&message).unwrap_or_default()),
            Some("system") => {}
            Some("agent") => {
                chat.think(&text("reasoning_content"));
                chat.say(&message);
            }
            _ => return Err(ItemError::UnknownSource(text("step_id"))),
        }
        read_calls(step, &mut chat);
    }
    let (task, steps) = chat.finish_into(usage);
    if usage.is_empty() {
        let total = |name: &str| &document.final_metrics[format!("total_{name}_tokens")];
        let report = json!({
            "prompt_tokens": total("prompt"), "cached_tokens": total("cached"), "completion_tokens": total("completion"),
        });
        usage.add_total(&report, None);
    }
    if steps.is_empty() {
        return Err("none of its steps is the agent's".into());
    }
    let agent = ["model_name", "name"].iter().find_map(|name| document.agent.get(*name)?.as_str());
    let key = ["task_id", "instance_id", "task_name"].iter().find_map(|name| document.extra.get(*name).and_then(id));
    let run = new_run(task, steps);
    Ok(Run { task_key: key.unwrap_or(run.task_key), agent: agent.unwrap_or_default().to_owned(), ..run })
}

/// The task inside the prompt of Terminus, Harbor's own agent.
fn task_description(prompt: &str) -> Option<&str> {
    let (_, rest) = prompt.split_once("Task Description:\n")?;
    Some(rest.rsplit_once("\nCurrent terminal state:").map_or(rest, |(task, _)| task))
}

fn read_calls(step: &Value, chat: &mut Chat) {
    let calls = list(&step["tool_calls"]);
    let results = list(&step["observation"]["results"]);
    let keystrokes = |call: &Value| Some(call["arguments"]["keystrokes"].as_str()?.trim().to_owned());
    let typed: Vec<String> = calls.iter().filter_map(keystrokes).filter(|keys| !keys.is_empty()).collect();
    if let ([screen], false) = (results, typed.is_empty()) {
        chat.abandon_open_calls();
        for (command, output) in split_screen(&typed, &text_of(&screen["content"])) {
            chat.call("", "shell", &json!({"command": command}));
            chat.result("", "shell", &output.into(), false);
        }
        calls.iter().filter(|call| keystrokes(call).is_none()).for_each(|call| chat.calls(call));
    } else {
        chat.calls(&step["tool_calls"]);
        for result in results {
            chat.result(string(result, &["source_call_id"]), "", &result["content"], result["is_error"] == true);
        }
    }
    if results.iter().any(|result| result["source_call_id"].is_null()) {
        chat.abandon_open_calls();
    }
}

/// Terminus types several commands and then reads the screen once. Pairs each command with the output after its echo.
/// If an echo is missing, the commands count as one.
fn split_screen<'a>(commands: &[String], screen: &'a str) -> Vec<(String, &'a str)> {
    let screen = screen.split_once("New Terminal Output:").map_or(screen, |(_, rest)| rest).trim();
    let mut pairs = Vec::new();
    let mut rest = screen;
    for command in commands.iter().rev() {
        let typed = command.lines().next().unwrap_or_default();
        let Some((before, output)) = ['#', '$'].iter().find_map(|sign| rest.rsplit_once(&format!("{sign} {typed}\n")))
        else {
            return vec![(commands.join("\n"), screen)];
        };
        pairs.push((command.clone(), output));
        rest = before.trim_end_matches(|c| c != '\n');
    }
    pairs.reverse();
    pairs
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_with_calls_and_results_become_steps() {
        let document = json!({"schema_version": "ATIF-v1.4", "session_id": "s", "agent": {"name": "a", "version": "1", "model_name": "m"}, "steps": [
            {"step_id": 1, "source": "system", "message": "rules"},
            {"step_id": 2, "source": "user", "message": "Create it."},
            {"step_id": 3, "source": "agent", "message": "I do.", "reasoning_content": "Hm.",
             "tool_calls": [{"tool_call_id": "c", "function_name": "write", "arguments": {"path": "a"}}],
             "observation": {"results": [{"source_call_id": "c", "content": "ok"}]}},
            {"step_id": 4, "source": "agent", "message": "Done."}]});
        let run = parse(document.to_string().as_bytes(), "", &mut RunUsage::default()).unwrap();
        let got: Vec<_> = run.steps.iter().map(|s| [s.think.as_str(), &s.action, &s.observation]).collect();
        assert_eq!(got, [["Hm.\nI do.", "write {\"path\":\"a\"}", "ok"], ["", "respond: Done.", ""]]);
        assert_eq!((run.task.as_str(), run.agent.as_str()), ("Create it.", "m"));
        let wrong = json!({"schema_version": "x", "agent": {}, "steps": [{"step_id": 1, "source": "moon"}]});
        assert!(
            parse(wrong.to_string().as_bytes(), "", &mut RunUsage::default())
                .unwrap_err()
                .to_string()
                .contains("step 1")
        );
    }
}

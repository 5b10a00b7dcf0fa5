//! mini-swe-agent trajectories (`*.traj.json`, `trajectory_format: "mini-swe-agent-1"`).
//!
//! Each document is one run: `{info{exit_status, submission, config}, messages[{role, content}], instance_id}`. An
//! assistant message has reasoning and either a fenced command (version 1) or tool calls (version 2). The next message
//! has the output and return code. `exit_status: "Submitted"` does not imply success, so labels come from `--outcomes`.

use super::{
    chat::{ToolCall, mark_not_run},
    outcomes::is_verdict_column,
    prelude::*,
    steps::{self, Status},
};
use std::collections::BTreeMap;

pub(super) const FORMAT: Format = Format {
    name: "mini-swe-agent",
    shape: "{info, messages[{role, content}], trajectory_format, instance_id}, one document a run; labels from --outcomes",
    gives: Gives::Runs,
    from_description: false,
    detect: Detect::Fields(detect),
    read: Read::Metered(parse),
};

#[derive(Deserialize)]
struct Trajectory {
    instance_id: Option<String>,
    info: Option<Info>,
    messages: Vec<Message>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Info {
    exit_status: Option<String>,
    submission: Option<String>,
    config: Option<Value>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Message {
    /// Empty in items of the Responses API.
    role: String,
    /// A text, null, or a list of `{type, text}` parts.
    content: Value,
    tool_calls: Value,
    #[serde(alias = "call_id")]
    tool_call_id: Option<String>,
    /// Responses API: the items of a response, or the result of a call.
    output: Value,
    /// Responses API: the message is the response.
    usage: Value,
    /// It has the provider's response.
    extra: Value,
}

impl Message {
    fn is_assistant(&self) -> bool {
        self.role == "assistant" || (self.output.is_array() && self.tool_call_id.is_none())
    }

    /// The id and action of each tool call.
    fn calls(&self) -> impl Iterator<Item = (&str, String)> {
        let calls = [&self.tool_calls, &self.output].into_iter().flat_map(list).filter_map(ToolCall::parse);
        calls.map(|call| (call.id, steps::action(call.name, call.arguments)))
    }
}

/// Training sets also have `messages` and `info`, but with a verdict or without this agent's fields.
fn detect(fields: &Fields<'_>) -> bool {
    let is_own = |info: &str| {
        let marks = ["\"exit_status\"", "\"submission\"", "\"mini_version\""];
        (fields.all(&["instance_id"]) || marks.iter().any(|mark| info.contains(mark)))
            && !fields.0.keys().any(|name| is_verdict_column(name))
    };
    fields.all(&["messages"]) && (fields.all(&["trajectory_format"]) || fields.raw("info").is_some_and(is_own))
}

pub(super) fn parse(bytes: &[u8], _file: &str, usage: &mut RunUsage) -> Parsed<Run> {
    let trajectory: Trajectory = decode(bytes)?;
    let info = trajectory.info.unwrap_or_default();
    let messages = trajectory.messages;
    let (prompts, turns) = messages.split_at(messages.iter().position(Message::is_assistant).unwrap_or(messages.len()));
    let mut tasks = prompts.iter().filter(|m| m.role == "user").map(|m| issue(&text(&m.content)).to_owned());
    let task = tasks.find(|task| !task.is_empty()).unwrap_or_default();
    let mut steps = read_steps(turns, usage);
    if task.is_empty() && steps.is_empty() {
        return Err("it has no messages".into());
    }
    // Newer files hold the patch only here; in older ones it is also the last observation.
    if let (Some(step), Some(patch)) = (steps.last_mut(), info.submission.as_deref())
        && step.observation.trim().is_empty()
    {
        step.observation = patch.to_owned();
    }
    let task_key =
        trajectory.instance_id.filter(|id| !id.trim().is_empty()).unwrap_or_else(|| Run::key_from_task(&task));
    let mut tags = Vec::new();
    if let Some((owner, name)) = task_key.split_once("__") {
        // `owner__repository-number`: the repository is what another task would share.
        let name = name.trim_end_matches(|c: char| c.is_ascii_digit()).trim_end_matches('-');
        tags.push(if name.is_empty() { owner.to_owned() } else { name.to_owned() });
    }
    let agent = info.config.as_ref().and_then(|config| config.pointer("/model/model_name")).and_then(Value::as_str);
    let stopped = info.exit_status.filter(|status| !status.is_empty() && status != "Submitted");
    Ok(Run {
        task_key,
        task,
        domain: "coding".into(),
        agent: agent.unwrap_or("mini-swe-agent").to_owned(),
        steps,
        outcome: unlabelled(stopped.map(|status| format!("the run ended with {status}"))),
        tags,
        ..Run::default()
    })
}

fn read_steps(messages: &[Message], usage: &mut RunUsage) -> Vec<Step> {
    let mut steps: Vec<Step> = Vec::new();
    let mut step_of_call = BTreeMap::new();
    // For each step that got a reply: whether the first reply has a return code.
    let mut has_code = BTreeMap::new();
    for message in messages {
        let words = text(if message.content.is_null() { &message.output } else { &message.content });
        usage.note_time(&message.extra["timestamp"]);
        if message.is_assistant() {
            let first = steps.len();
            match message.extra.get("response") {
                Some(response) => usage.add_message(response, first),
                None => usage.add_message(&serde_json::json!({"usage": message.usage}), first),
            }
            for (id, action) in message.calls() {
                let think = if steps.len() == first { strip_label(&words) } else { String::new() };
                step_of_call.insert(id, steps.len());
                steps.push(Step { think, action, observation: String::new() });
            }
            if steps.len() == first {
                let (think, action) = thought_and_command(&words);
                steps.push(Step { think, action: call_action(&action), observation: String::new() });
            }
        } else if let Some(last) = steps.len().checked_sub(1) {
            let at = message.tool_call_id.as_deref().and_then(|id| step_of_call.remove(id)).unwrap_or(last);
            has_code.entry(at).or_insert_with(|| words.contains("returncode"));
            join(&mut steps[at].observation, &observation(&words));
        }
    }
    // If the template reports return codes, a reply without one is the harness's own. The last is the submission.
    if has_code.values().any(|has| *has) {
        has_code.remove(&(steps.len() - 1));
        for (at, _) in has_code.into_iter().filter(|(_, has)| !has) {
            let step = &mut steps[at];
            if step.observation.contains("timed out") {
                step.observation = Status::Exited(1).mark(&step.observation);
            } else {
                mark_not_run(step);
            }
        }
    }
    steps
}

/// A message's words, whatever shape they have; null is no words.
fn text(content: &Value) -> String {
    match content {
        Value::String(text) => text.clone(),
        Value::Array(parts) => {
            let texts = parts.iter().filter_map(|part| part.get("text").and_then(Value::as_str));
            texts.collect::<Vec<_>>().join("\n")
        }
        _ => String::new(),
    }
}

/// The issue inside the prompt: between the description's tags, without the template's opening line.
fn issue(prompt: &str) -> &str {
    const TAGS: [(&str, &str); 3] =
        [("<pr_description>", "</pr_description>"), ("<issue>", "</issue>"), ("<task>", "</task>")];
    for (open, close) in TAGS {
        if let Some(inside) = between(prompt, open, close) {
            let inside = inside.trim();
            let rest = inside.strip_prefix("Consider the following PR description:");
            return rest.unwrap_or(inside).trim();
        }
    }
    prompt.trim()
}

fn between<'a>(text: &'a str, open: &str, close: &str) -> Option<&'a str> {
    Some(text.split_once(open)?.1.split_once(close)?.0)
}

/// Splits an assistant's text at its last command block. Text without a block is a thought without a command.
pub(super) fn thought_and_command(words: &str) -> (String, String) {
    const OPENINGS: [&str; 3] = ["```bash\n", "```sh\n", "```mswea_bash_command\n"];
    let found = OPENINGS.iter().filter_map(|open| Some((words.rfind(open)?, open.len()))).max();
    let Some((at, length)) = found else {
        return (strip_label(words), String::new());
    };
    let body = &words[at + length..];
    // The block ends at a fence on a line of its own: a heredoc may hold backticks.
    let end = body.find("\n```").or_else(|| body.find("```")).unwrap_or(body.len());
    (strip_label(&words[..at]), body[..end].trim().to_owned())
}

fn strip_label(thought: &str) -> String {
    let thought = thought.trim();
    thought.strip_prefix("THOUGHT:").unwrap_or(thought).trim().to_owned()
}

/// What a command printed. The return code stays in front when it is not zero; the tags around the output go.
pub(super) fn observation(words: &str) -> String {
    let words = words.trim();
    match between(words, "<returncode>0</returncode>\n<output>", "</output>") {
        Some(output) if words.ends_with("</output>") => output.trim_matches('\n').to_owned(),
        _ if words.starts_with('{') => steps::observation(&words.into(), false),
        _ if words.starts_with("<exception>") => Status::Exited(1).mark(words),
        _ => words.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(document: &str) -> Parsed<Run> {
        parse(document.as_bytes(), "x.traj.json", &mut RunUsage::default())
    }

    #[test]
    fn a_trajectory_becomes_a_run_without_a_verdict() {
        let run = read(
            r#"{"instance_id":"acme__tiny-12","info":{"exit_status":"Submitted","submission":"diff","config":{"model":{"model_name":"m"}}},
            "messages":[{"role":"system","content":"rules"},
            {"role":"user","content":"<pr_description>\nConsider the following PR description:\nFix it\nbody</pr_description> rules"},
            {"role":"assistant","content":"THOUGHT: look ```x``` first\n\n```bash\ncat <<'E'\n```\nE\n```"},
            {"role":"user","content":"<returncode>0</returncode>\n<output>\nhello\n</output>"},
            {"role":"assistant","content":null}]}"#,
        )
        .unwrap();
        assert_eq!((run.task_key.as_str(), run.task.as_str()), ("acme__tiny-12", "Fix it\nbody"));
        assert_eq!((run.agent.as_str(), run.tags.as_slice()), ("m", &["tiny".to_owned()][..]));
        assert_eq!(run.outcome, RunOutcome::default());
        assert_eq!(run.steps.len(), 2);
        assert_eq!(run.steps[0].observation, "hello");
        assert_eq!(run.steps[1].observation, "diff");
    }

    #[test]
    fn a_failed_command_keeps_its_return_code() {
        let words = "<returncode>1</returncode>\n<output>\nboom\n</output>";
        assert_eq!(observation(words), words);
        assert_eq!(observation("<returncode>0</returncode>\n<output>\n</output>"), "");
    }

    #[test]
    fn missing_parts_are_named_not_guessed() {
        assert!(read(r#"{"info":{},"messages":[]}"#).unwrap_err().to_string().contains("no messages"));
        assert!(read(r#"{"info":{},"trajectory_format":"x"}"#).unwrap_err().to_string().contains("messages"));
        let run = read(r#"{"info":null,"messages":[{"role":"user","content":"do it"}]}"#).unwrap();
        assert!(run.task_key.starts_with("task-") && run.steps.is_empty());
    }
}

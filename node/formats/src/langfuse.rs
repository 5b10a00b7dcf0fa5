//! Langfuse exports: `{trace{id, name, input, output, scores[]}, observations[{id, parentObservationId, type, name,
//! startTime, input, output, level}]}`, or a trace with nested observations.
//!
//! `input` and `output` may be JSON, JSON in a string, a Python literal or plain text. A trace repeats the conversation
//! at several levels, so the run is reconstructed twice: from the sequence of generations and tool calls, and from the
//! longest input history. The version with more steps wins.
//!
//! A score is used as a label only if its name denotes success and it came from a person or the traced program. Scores
//! from Langfuse's model judges are ignored.

use super::{chat::Role, prelude::*, steps::Status};
use std::collections::BTreeSet;

pub(super) const FORMAT: Format = Format {
    name: "langfuse",
    shape: "{trace{name, input, scores}, observations[{type, name, startTime, input, output}]}, one document a run",
    gives: Gives::Runs,
    from_description: false,
    detect: Detect::Fields(|item| item.all(&["observations"]) && item.any(&["trace", "scores", "projectId"])),
    read: Read::Run(parse),
};

/// Names of scores that say whether the task was solved.
const VERDICTS: [&str; 8] =
    ["success", "is_success", "resolved", "passed", "solved", "correct", "correctness", "reward"];

#[derive(Deserialize)]
struct Document {
    #[serde(default)]
    trace: Value,
    observations: Vec<Observation>,
    #[serde(flatten)]
    rest: serde_json::Map<String, Value>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Observation {
    #[serde(rename = "type")]
    pub kind: String,
    pub name: Option<String>,
    #[serde(rename = "startTime")]
    pub start: String,
    pub input: Value,
    pub output: Value,
    pub model: Option<String>,
    pub level: Option<String>,
    #[serde(rename = "statusMessage")]
    pub status: Option<String>,
}

fn parse(bytes: &[u8], _file: &str) -> Parsed<Run> {
    let document: Document = decode(bytes)?;
    let rest = Value::Object(document.rest);
    let trace = if document.trace.is_object() { &document.trace } else { &rest };
    let mut observations = document.observations;
    // Times are ISO 8601 in UTC, which sort as texts.
    observations.sort_by(|a, b| a.start.cmp(&b.start));
    to_run(trace, &observations)
}

/// Reconstructs a trace's run from its observations, which are in time order.
pub(super) fn to_run(trace: &Value, observations: &[Observation]) -> Parsed<Run> {
    let by_order = in_order(observations);
    let by_history = longest_history(observations);
    let acts = |steps: &[Step]| steps.iter().filter(|step| !step.action.is_empty()).count();
    let (mut task, steps) = if acts(&by_order.1) >= acts(&by_history.1) { by_order } else { by_history };
    if steps.is_empty() {
        return Err(ItemError::EmptyObservations(observations.len()));
    }
    if task.trim().is_empty() {
        task = asked(trace.get("input").unwrap_or(&Value::Null));
    }
    let model = observations.iter().filter_map(|one| one.model.clone()).find(|model| !model.is_empty());
    let agent = model.unwrap_or_else(|| trace.get("name").map(text_of).unwrap_or_default());
    let failed = observations.iter().rev().find(|one| one.level.as_deref() == Some("ERROR"));
    let mut outcome = outcome(trace);
    if outcome.reason.is_none() {
        outcome.reason = failed.and_then(|one| one.status.clone()).map(|why| format!("an observation failed: {why}"));
    }
    Ok(Run { agent, outcome, ..new_run(task, steps) })
}

fn outcome(trace: &Value) -> RunOutcome {
    for score in trace.get("scores").and_then(Value::as_array).into_iter().flatten() {
        let text = |name: &str| score.get(name).and_then(Value::as_str).unwrap_or_default();
        let is_verdict = VERDICTS.contains(&text("name").to_ascii_lowercase().as_str());
        if !is_verdict || text("source") == "EVAL" {
            continue;
        }
        if let Some(outcome) = rewarded(score["value"].as_f64(), &format!("langfuse score {}", text("name"))) {
            let reward_milli = if text("dataType") == "NUMERIC" { outcome.reward_milli } else { None };
            let reason = (outcome.status != RunStatus::Success).then(|| text("comment").to_owned());
            return RunOutcome { reward_milli, reason, ..outcome };
        }
    }
    RunOutcome::default()
}

/// What an input asks for: the user's messages, a prompt, or the words.
fn asked(input: &Value) -> String {
    let input = unwrapped(input);
    let mut chat = Chat::default();
    let messages = input.get("messages").unwrap_or(&input);
    for message in messages.as_array().into_iter().flatten().chain([messages]) {
        if Role::of(message) == Some(Role::User) {
            chat.message(message);
        }
    }
    if !chat.task().is_empty() {
        return chat.task().to_owned();
    }
    let prompt = ["prompt", "question", "input", "query", "task"].iter().find_map(|name| input.get(*name)?.as_str());
    match (prompt, &input) {
        (Some(prompt), _) => prompt.to_owned(),
        (None, Value::String(text)) => text.clone(),
        _ => String::new(),
    }
}

/// Generations and tools in the order in which they began.
fn in_order(observations: &[Observation]) -> (String, Vec<Step>) {
    let mut chat = Chat::default();
    let mut seen = BTreeSet::new();
    for one in observations {
        let name = one.name.as_deref().unwrap_or_default();
        let tool = name.strip_prefix("tool.").unwrap_or(name);
        if one.kind == "GENERATION" {
            for message in messages(&unwrapped(&one.input)) {
                if Role::of(&message) == Some(Role::User) && seen.insert(message.to_string()) {
                    chat.message(&message);
                }
            }
            answer(&unwrapped(&one.output), &mut chat);
        } else if one.kind == "TOOL" || name.starts_with("tool.") && !one.output.is_null() || chat.waits_for(tool) {
            let given = unwrapped(&one.input);
            let given = given.get("input").filter(|inner| inner.is_object()).unwrap_or(&given).clone();
            let mut result = text_of(&unwrapped(&one.output));
            if one.level.as_deref() == Some("ERROR") {
                result = format!("Error: {}\n{result}", one.status.as_deref().unwrap_or("no message"));
                result = Status::Exited(1).mark(&result);
            }
            let given = Some(&given).filter(|given| given.is_object());
            chat.ran("", tool, given, &result);
        }
    }
    chat.finish()
}

/// The longest conversation that an observation was given, and what it answered.
fn longest_history(observations: &[Observation]) -> (String, Vec<Step>) {
    let mut chat = Chat::default();
    let lengths = observations.iter().map(|one| (messages(&unwrapped(&one.input)).len(), !one.output.is_null()));
    let Some((_, at)) = lengths.enumerate().map(|(at, length)| (length, at)).max() else { return chat.finish() };
    let Some(one) = observations.get(at) else { return chat.finish() };
    for message in messages(&unwrapped(&one.input)) {
        chat.message(&message);
    }
    answer(&unwrapped(&one.output), &mut chat);
    chat.finish()
}

fn messages(input: &Value) -> Vec<Value> {
    match input.get("messages").unwrap_or(input) {
        Value::Array(messages) => messages.clone(),
        one if one.get("role").is_some() => vec![one.clone()],
        _ => Vec::new(),
    }
}

fn answer(output: &Value, chat: &mut Chat) {
    // An answer of the Responses API, or a choice of the completions API, has its messages inside.
    let inside = ["output", "messages", "choices"].iter().find_map(|name| output.get(*name)?.as_array());
    match (inside, output) {
        (Some(items), _) => items.iter().for_each(|item| _ = chat.message(item.get("message").unwrap_or(item))),
        (None, Value::Null) => {}
        (None, output) => {
            if !chat.message(output) {
                chat.say(&text_of(output));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn read(document: &Value) -> Parsed<Run> {
        parse(document.to_string().as_bytes(), "")
    }

    #[test]
    fn generations_and_tools_become_steps_in_time_order() {
        let document = json!({"trace": {"name": "t", "scores": [
                {"name": "toxicity", "value": 0.8, "source": "API"}, {"name": "correctness", "value": 0, "source": "EVAL", "dataType": "NUMERIC"}]},
            "observations": [
                {"type": "TOOL", "name": "weather", "startTime": "2025-01-01T00:00:02Z", "input": "{\"city\":\"Rome\"}", "output": "sunny"},
                {"type": "GENERATION", "name": "g", "startTime": "2025-01-01T00:00:01Z", "model": "m",
                 "input": "[{\"role\":\"user\",\"content\":\"How is Rome?\"}]",
                 "output": {"output": [{"type": "function_call", "name": "weather", "arguments": "{\"city\":\"Rome\"}", "call_id": "c"}]}},
                {"type": "GENERATION", "name": "g", "startTime": "2025-01-01T00:00:03Z", "input": null, "output": "{'role': 'assistant', 'text': 'It is sunny.'}"}]});
        let run = read(&document).unwrap();
        let got: Vec<_> = run.steps.iter().map(|s| (s.action.as_str(), s.observation.as_str())).collect();
        assert_eq!(got, [("weather {\"city\":\"Rome\"}", "sunny"), ("respond: It is sunny.", "")]);
        assert_eq!((run.task.as_str(), run.agent.as_str()), ("How is Rome?", "m"));
        assert_eq!(run.outcome.status, RunStatus::Unknown, "a model's score is no label");
    }

    #[test]
    fn a_persons_score_is_a_label_and_an_empty_trace_is_refused() {
        let mut document = json!({"id": "t", "projectId": "p", "input": "q", "observations": [
                {"type": "GENERATION", "startTime": "1", "input": "hello", "output": "hi"}],
            "scores": [{"name": "Success", "value": 1, "source": "ANNOTATION", "dataType": "BOOLEAN"}]});
        let run = read(&document).unwrap();
        assert_eq!((run.outcome.status, run.outcome.reward_milli, run.task.as_str()), (RunStatus::Success, None, "q"));
        document["observations"] = json!([{"type": "SPAN", "startTime": "1"}]);
        assert!(read(&document).unwrap_err().to_string().contains("none of its 1 observations"));
    }
}

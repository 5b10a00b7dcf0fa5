//! Langfuse exports: `{trace{id, name, input, output, scores[]}, observations[{id, parentObservationId, type, name,
//! startTime, input, output, level}]}`, or a trace with nested observations.
//!
//! `input` and `output` may be JSON, JSON in a string, a Python literal or plain text. A trace repeats the conversation
//! at several levels, so the run is reconstructed twice: from the sequence of generations and tool calls, and from the
//! longest input history. The version with more steps wins.
//!
//! The Python SDK writes the same fields in snake case.

use super::{
    NoteKind,
    answers::returned_answer,
    chat::Role,
    details::DetailedRun,
    prelude::*,
    scores::{
        Score,
        platforms::{langfuse_observation, langfuse_score},
    },
    steps::Status,
    timestamp::epoch_ms,
    usage::{CallSpan, CallSpans, UsageByModel, call_id},
};
use std::collections::{BTreeMap, BTreeSet};

pub(super) const FORMAT: Format = Format {
    name: "langfuse",
    shape: "{trace{name, input, scores}, observations[{type, name, startTime, input, output}]}, one document a run; \
            labelled by its scores",
    gives: Gives::Runs,
    from_description: false,
    detect: Detect::Fields(|item| item.all(&["observations"]) && item.any(&["trace", "scores", "projectId"])),
    read: Read::Several(parse),
};

const SCORE_IDS: &str = "the trace has only the ids of its scores: export the scores, and give that file to --outcomes";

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
    pub id: Value,
    #[serde(rename = "parentObservationId")]
    pub parent: Value,
    /// `parent` in snake case.
    pub parent_observation_id: Value,
    /// `start` in snake case.
    pub start_time: Value,
    /// `status` in snake case.
    pub status_message: Value,
    #[serde(rename = "endTime", alias = "end_time")]
    pub end: Value,
    #[serde(rename = "usageDetails", alias = "usage_details")]
    pub usage_details: Value,
    /// The older form of `usage_details`.
    pub usage: Value,
}

impl Observation {
    fn start_ms(&self) -> Option<u64> {
        epoch_ms(&self.start.as_str().into()).or_else(|| epoch_ms(&self.start_time))
    }

    /// The texts order the observations of one millisecond, and those whose times are not understood.
    fn time_order(&self) -> (Option<u64>, String, String) {
        (self.start_ms(), self.start.clone(), text_of(&self.start_time))
    }

    fn error_message(&self) -> Option<&str> {
        self.status.as_deref().or_else(|| self.status_message.as_str())
    }
}

fn parse(bytes: &[u8], _file: &str, parts: &mut Parts) -> Parsed {
    let document: Document = decode(bytes)?;
    let rest = Value::Object(document.rest);
    let trace = if document.trace.is_object() { &document.trace } else { &rest };
    let mut observations = document.observations;
    // Langfuse returns a trace's observations in no particular order.
    observations.sort_by_cached_key(Observation::time_order);
    let mut read = to_run(trace, &observations)?;
    read.details.at_ms = observations.iter().filter_map(Observation::start_ms).min();
    read.read_date(&trace["timestamp"]);
    read.read_environment(&trace["environment"]);
    for name in ["scores", "corrections"] {
        add_scores(list(trace.get(name).unwrap_or(&rest[name])), &observations, &mut read);
    }
    let comments = list(trace.get("comments").unwrap_or(&rest["comments"]));
    read.scores.extend(comments.iter().map(|it| Score::new("langfuse", "comment", it["content"].clone())));
    parts.detailed(trace_name(&trace["id"]), read);
    Ok(())
}

/// Names a run after its trace, so that a label table finds it.
pub(super) fn trace_name(trace_id: &Value) -> String {
    id(trace_id).map(|id| format!("trace {id}")).unwrap_or_default()
}

fn add_scores(records: &[Value], observations: &[Observation], read: &mut DetailedRun) {
    // A score of the root or of the last model call is about the run's answer.
    let roots = observations.iter().filter(|one| one.parent.is_null() && one.parent_observation_id.is_null());
    let roots = roots.filter(|one| !["GENERATION", "TOOL", "RETRIEVER"].contains(&one.kind.as_str()));
    let last_call = observations.iter().rfind(|one| one.kind == "GENERATION");
    let whole_run: BTreeSet<String> = roots.chain(last_call).filter_map(|one| id(&one.id)).collect();
    for record in records {
        if !record.is_object() {
            read.notes.push((NoteKind::UnreadGrade, SCORE_IDS.to_owned()));
            continue;
        }
        let is_of_step = langfuse_observation(record).is_some_and(|id| !whole_run.contains(&id));
        read.scores.push(Score { is_of_step, ..langfuse_score(record) });
    }
}

/// Reconstructs the run of a trace, `{name, input, output}`, from its observations, which are in time order.
pub(super) fn to_run(trace: &Value, observations: &[Observation]) -> Parsed<DetailedRun> {
    let by_order = in_order(observations);
    let by_history = longest_history(observations);
    let acts = |steps: &[Step]| steps.iter().filter(|step| !step.action.is_empty()).count();
    let (mut task, mut steps) = if acts(&by_order.1) >= acts(&by_history.1) { by_order } else { by_history };
    if task.trim().is_empty() {
        task = asked(&trace["input"]);
    }
    let output = returned_answer(&trace["output"]);
    if steps.is_empty() {
        // A program may be traced without its model calls.
        match &output {
            Some(answer) if !trace["input"].is_null() => steps.push(Step::message(answer)),
            _ => return Err(ItemError::EmptyObservations(observations.len())),
        }
        if task.trim().is_empty() {
            task = text_of(&trace["input"]);
        }
    }
    let model = observations.iter().filter_map(|one| one.model.clone()).find(|model| !model.is_empty());
    let agent = model.unwrap_or_else(|| trace.get("name").map(text_of).unwrap_or_default());
    let failed = observations.iter().rev().find(|one| one.level.as_deref() == Some("ERROR"));
    let reason = failed.and_then(Observation::error_message).map(|why| format!("an observation failed: {why}"));
    let run = Run { agent, outcome: unlabelled(reason), ..new_run(task, steps) };
    let mut read = DetailedRun { run, output, ..DetailedRun::default() };
    for call in observations.iter().filter(|one| one.kind == "GENERATION") {
        read.details.read_request(&unwrapped(&call.input));
    }
    read.details.usage = usage_of(observations);
    Ok(read)
}

/// The generations that report their usage, each call once.
fn usage_of(observations: &[Observation]) -> RunUsage {
    let key = |value: &Value| id(value).map(|id| call_id(&id));
    let nanoseconds = |at_ms: Option<u64>| at_ms.unwrap_or(0).saturating_mul(1_000_000);
    let mut spans = CallSpans::default();
    let mut parents = BTreeMap::new();
    let mut tools = BTreeSet::new();
    let mut steps_before = BTreeMap::new();
    for (position, one) in (0..).zip(observations) {
        let id = key(&one.id).unwrap_or(position);
        parents.extend(key(&one.parent).or_else(|| key(&one.parent_observation_id)).map(|parent| (id, parent)));
        if one.kind == "TOOL" {
            tools.insert(id);
        } else if one.kind == "GENERATION"
            && let Some(tokens) = [&one.usage_details, &one.usage].into_iter().find_map(UsageByModel::of_report)
        {
            let tokens = tokens.or_model(one.model.as_deref().unwrap_or_default());
            let name = call_id(one.name.as_deref().unwrap_or_default());
            let start = nanoseconds(one.start_ms());
            let end = nanoseconds(epoch_ms(&one.end));
            spans.add(id, CallSpan { id, name, start, end, tokens, ..CallSpan::default() });
            steps_before.insert(id, tools.len());
        }
    }
    let calls = spans.distinct(&parents, &tools, &BTreeSet::new()).into_iter();
    let mut calls: Vec<_> = calls.map(|span| span.to_call(steps_before.get(&span.id).copied().unwrap_or(0))).collect();
    calls.sort_by_key(|call| call.after_step);
    RunUsage::of_calls(calls)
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
                result = format!("Error: {}\n{result}", one.error_message().unwrap_or("no message"));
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
    use crate::parts::Part;
    use serde_json::json;

    fn read(document: &Value) -> Parsed<Run> {
        let mut parts = Parts::default();
        parse(document.to_string().as_bytes(), "", &mut parts)?;
        let Some((_, Part::Detailed(read))) = parts.0.pop() else { panic!() };
        Ok(read.run)
    }

    #[test]
    fn generations_and_tools_become_steps_in_time_order() {
        let document = json!({"trace": {"name": "t"},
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
    }

    #[test]
    fn the_input_of_a_trace_is_its_task_and_an_empty_trace_is_refused() {
        let mut document = json!({"id": "t", "projectId": "p", "input": "q", "observations": [
                {"type": "GENERATION", "startTime": "1", "input": "hello", "output": "hi"}]});
        assert_eq!(read(&document).unwrap().task, "q");
        document["observations"] = json!([{"type": "SPAN", "startTime": "1"}]);
        assert!(read(&document).unwrap_err().to_string().contains("none of its 1 observations"));
    }
}

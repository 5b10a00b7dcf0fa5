//! Finds a run's answer, and compares it with the right one.

use folklore_store::run::{Run, RunStatus};
use serde_json::Value;

use crate::{
    chat::{Role, body},
    comparison::{is_comparable_answer, is_same_answer},
    value::{list, text_of, unwrapped},
};

/// Fields under which programs return their answer.
const WRAPPERS: [&str; 7] = ["output", "answer", "final_answer", "response", "result", "text", "content"];

/// An answer as a text: the words of a chat's last message, a string as it is, and anything else as JSON.
pub(crate) fn answer_text(value: &Value) -> String {
    let last = list(value.get("messages").unwrap_or(value)).last();
    let message = last.filter(|message| Role::of(message) == Some(Role::Assistant));
    let words = message.map(|message| text_of(&body(message)["content"])).filter(|words| !words.is_empty());
    match (words, value) {
        (Some(words), _) => words.trim().to_owned(),
        (None, Value::Null) => String::new(),
        (None, Value::String(text)) => text.trim().to_owned(),
        (None, other) => other.to_string(),
    }
}

/// The value of an object's only field, or else the value itself. LangSmith wraps every output in an object.
pub(crate) fn sole_value(value: &Value) -> &Value {
    let fields = value.as_object().filter(|fields| fields.len() == 1);
    fields.and_then(|fields| fields.values().next()).unwrap_or(value)
}

/// The answer in what a traced program has returned.
pub(crate) fn returned_answer(output: &Value) -> Option<String> {
    let output = unwrapped(output);
    let is_wrapped = WRAPPERS.iter().any(|name| output.get(name).is_some());
    Some(answer_text(if is_wrapped { sole_value(&output) } else { &output })).filter(|text| !text.is_empty())
}

/// Whether a run gave the expected answer, in its program's `output` or in its last message. `None` unless both
/// answers are labels or numbers, or both are JSON: only a judge can compare sentences.
pub(crate) fn compare(run: &Run, output: Option<&str>, expected: &str) -> Option<RunStatus> {
    if !is_comparable_answer(expected) {
        return None;
    }
    // If the user has replied to the last message, the expected answer is for a turn that never came.
    let last_message = run.steps.last().filter(|step| step.observation.is_empty()).and_then(|step| step.words());
    let answers = || output.into_iter().chain(last_message);
    if answers().any(|answer| is_same_answer(answer, expected)) {
        return Some(RunStatus::Success);
    }
    let answer = answers().find(|answer| is_structured(answer) == is_structured(expected))?;
    is_comparable_answer(answer).then_some(RunStatus::Failure)
}

fn is_structured(text: &str) -> bool {
    text.trim_start_matches("```json").trim_start_matches("```").trim_start().starts_with(['{', '['])
}

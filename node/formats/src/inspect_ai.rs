//! inspect_ai evaluation logs in JSON: `{version, status, eval{task, model}, plan, results, stats, samples[{id, epoch,
//! input, target, messages[], scores{name: {value, explanation}}, attachments, error}]}`.
//!
//! Each sample is a run, with its epoch as the attempt number. The label is the score (`C`, `I`, `P`, `N` or a number
//! from 0 to 1), unless scorers disagree. References to `attachments` are inlined. A zipped `.eval` log has the header
//! and each sample in files of their own.

use super::{
    json::repair_surrogates,
    prelude::*,
    timestamp::epoch_ms,
    usage::{ModelCall, UsageByModel},
    verdict::from_reward,
};
use serde_json::{Map, value::RawValue};
use std::collections::BTreeMap;

pub(super) const FORMAT: Format = Format {
    name: "inspect",
    shape: "{version, status, eval{task, model}, samples[{id, epoch, input, messages, scores}]}, or a .eval log; a run a sample",
    gives: Gives::Runs,
    from_description: false,
    detect: Detect::Fields(|item| item.all(&["eval"]) && item.any(&["samples", "plan", "results", "stats"])),
    read: Read::Several(parse),
};

/// How the log writes a text that stands in its attachments.
const ATTACHMENT: &str = "attachment://";

#[derive(Deserialize)]
struct Log<'a> {
    #[serde(default)]
    eval: Eval,
    #[serde(borrow, default)]
    samples: Option<Vec<&'a RawValue>>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Eval {
    task: String,
    model: String,
}

impl Eval {
    /// The evaluation that a log's header describes.
    pub(super) fn of(header: &Value) -> Option<Self> {
        Self::deserialize(header.get("eval")?).ok()
    }

    pub(super) fn sample(&self, bytes: &[u8], usage: &mut RunUsage) -> Parsed<Run> {
        read(decode(&repair_surrogates(bytes))?, self, usage)
    }
}

#[derive(Deserialize)]
struct Sample {
    id: Value,
    epoch: Option<u32>,
    #[serde(default)]
    input: Value,
    messages: Vec<Value>,
    scores: Option<BTreeMap<String, Score>>,
    score: Option<Score>,
    attachments: Option<Map<String, Value>>,
    error: Option<Value>,
    events: Option<Vec<Event>>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Event {
    event: Value,
    timestamp: Value,
    completed: Value,
    output: Value,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Score {
    value: Value,
    explanation: Option<String>,
}

fn parse(bytes: &[u8], _file: &str, parts: &mut Parts) -> Parsed {
    let log: Log<'_> = decode(bytes)?;
    let samples = log.samples.unwrap_or_default();
    if samples.is_empty() {
        return Err("it holds no samples: they were not logged, or this is only the header of a log".into());
    }
    for (at, sample) in samples.into_iter().enumerate() {
        parts.add_metered(format!("sample {}", at + 1), |usage| log.eval.sample(sample.get().as_bytes(), usage));
    }
    Ok(())
}

fn read(mut sample: Sample, eval: &Eval, usage: &mut RunUsage) -> Parsed<Run> {
    let sample_id = id(&sample.id).ok_or("its id is neither a text nor a number")?;
    let attachments = sample.attachments.take().unwrap_or_default();
    let mut chat = Chat::default();
    // A scorer's calls wrote none of the sample's messages, and so are left out.
    let mut calls = model_calls(sample.events.iter().flatten());
    for message in &mut sample.messages {
        if let Some(call) = calls.remove(string(message, &["id"])) {
            usage.add(ModelCall { after_step: chat.step_count().try_into().unwrap_or(u32::MAX), ..call });
        }
        inline_attachments(message, &attachments, 0);
        chat.message(message);
    }
    let (first_message, steps) = chat.finish();
    if steps.is_empty() {
        let error = sample.error.as_ref().map(failure).unwrap_or_default();
        let reason = "the model said and did nothing in it";
        return Err(if error.is_empty() { reason.into() } else { ItemError::Aborted(reason, error) });
    }
    inline_attachments(&mut sample.input, &attachments, 0);
    let asked = match &sample.input {
        Value::String(text) => text.clone(),
        Value::Array(messages) => {
            let user = messages.iter().filter(|m| m.get("role").and_then(Value::as_str) == Some("user"));
            user.filter_map(|message| message.get("content")).map(text_of).collect::<Vec<_>>().join("\n")
        }
        _ => String::new(),
    };
    let outcome = match &sample.error {
        // The score of a sample that the harness cut short says nothing.
        Some(error) => unlabelled(Some(format!("the sample ended with an error: {}", failure(error)))),
        None => outcome(sample.scores.unwrap_or_default(), sample.score),
    };
    Ok(Run {
        task_key: format!("inspect/{}/{sample_id}", eval.task),
        task: if asked.trim().is_empty() { first_message } else { asked },
        domain: eval.task.clone(),
        agent: eval.model.clone(),
        attempt: sample.epoch,
        steps,
        outcome,
        ..Run::default()
    })
}

/// By the id of the message that each wrote.
fn model_calls<'a>(events: impl Iterator<Item = &'a Event>) -> BTreeMap<&'a str, ModelCall> {
    let call = |event: &'a Event| {
        let message = event.output["choices"][0]["message"]["id"].as_str()?;
        let tokens = UsageByModel::of_response(&event.output)?;
        let began_ms = epoch_ms(&event.timestamp);
        let duration_ms = epoch_ms(&event.completed).zip(began_ms).and_then(|(end, start)| end.checked_sub(start));
        Some((message, ModelCall { began_ms, duration_ms, tokens, ..ModelCall::default() }))
    };
    events.filter(|event| event.event == "model").filter_map(call).collect()
}

fn failure(error: &Value) -> String {
    error.get("message").map_or_else(|| text_of(error), text_of)
}

fn outcome(scores: BTreeMap<String, Score>, only: Option<Score>) -> RunOutcome {
    let scores = scores.into_iter().chain(only.map(|score| ("score".to_owned(), score)));
    let judged: Vec<_> =
        scores.filter_map(|(name, score)| Some((name, verdict(&score.value)?, score.explanation))).collect();
    let Some((name, (status, reward_milli), why)) = judged.first() else { return RunOutcome::default() };
    if let Some((other, ..)) = judged.iter().find(|(_, (other, _), _)| other != status) {
        return unlabelled(Some(format!("the scorers {name} and {other} disagree")));
    }
    RunOutcome {
        status: *status,
        reward_milli: *reward_milli,
        reason: if *status == RunStatus::Success { None } else { why.clone() },
        judged_by: Some(format!("inspect {name}")),
        ..RunOutcome::default()
    }
}

/// Correct, incorrect, partly, no answer; or true, false; or a number between 0 and 1.
fn verdict(value: &Value) -> Option<(RunStatus, Option<i32>)> {
    match value {
        Value::String(letter) => match letter.as_str() {
            "C" => Some((RunStatus::Success, None)),
            "I" | "N" => Some((RunStatus::Failure, None)),
            "P" => Some((RunStatus::Partial, None)),
            _ => None,
        },
        Value::Bool(right) => Some((if *right { RunStatus::Success } else { RunStatus::Failure }, None)),
        Value::Number(number) => from_reward(number.as_f64()?).map(|(status, milli)| (status, Some(milli))),
        _ => None,
    }
}

/// Puts long texts back where a reference to them stands.
fn inline_attachments(value: &mut Value, attachments: &Map<String, Value>, depth: usize) {
    const MAX_DEPTH: usize = 16;
    match value {
        Value::String(text) => {
            if let Some(found) = text.strip_prefix(ATTACHMENT).and_then(|key| attachments.get(key)) {
                *value = found.clone();
            }
        }
        Value::Array(list) if depth < MAX_DEPTH => {
            list.iter_mut().for_each(|one| inline_attachments(one, attachments, depth + 1))
        }
        Value::Object(map) if depth < MAX_DEPTH => {
            map.values_mut().for_each(|one| inline_attachments(one, attachments, depth + 1));
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::{super::parts::Part, *};
    use serde_json::json;

    #[test]
    fn each_sample_stands_for_itself() {
        let sample = |id: Value, scores: Value| {
            json!({"id": id, "epoch": 2, "input": [{"role": "user", "content": "attachment://a"}], "target": "t",
                "messages": [{"role": "system", "content": "s"}, {"role": "user", "content": "attachment://a"},
                    {"role": "assistant", "content": "I look.", "tool_calls": [{"id": "c", "function": "bash", "arguments": {"cmd": "ls"}, "type": "function"}]},
                    {"role": "tool", "tool_call_id": "c", "function": "bash", "content": "a.py"}],
                "scores": scores, "attachments": {"a": "How?"}})
        };
        let mut cut = sample(json!("y"), json!({"s": {"value": "C"}}));
        cut["error"] = json!({"message": "no memory"});
        let log = json!({"version": 2, "status": "success", "eval": {"task": "guide", "model": "m"}, "samples": [
            sample(json!(1), json!({"s": {"value": "C"}})), sample(json!(null), json!({})),
            sample(json!(3), json!({"s": {"value": "I", "explanation": "wrong"}})),
            sample(json!("x"), json!({"s": {"value": 1.0}, "t": {"value": "I"}})), cut, 7]});
        let mut parts = Parts::default();
        parse(log.to_string().as_bytes(), "", &mut parts).unwrap();
        let runs: Vec<&Run> =
            parts.0.iter().filter_map(|(_, p)| if let Part::Run(run) = p { Some(&**run) } else { None }).collect();
        let refused: Vec<&str> =
            parts.0.iter().filter(|(_, p)| matches!(p, Part::Skipped(_))).map(|(name, _)| name.as_str()).collect();
        assert_eq!(refused, ["sample 2", "sample 6"]);
        let statuses: Vec<_> = runs.iter().map(|run| run.outcome.status).collect();
        use RunStatus::{Failure, Success, Unknown};
        assert_eq!(statuses, [Success, Failure, Unknown, Unknown]);
        assert_eq!(
            (runs[0].task.as_str(), runs[0].task_key.as_str(), runs[0].attempt),
            ("How?", "inspect/guide/1", Some(2))
        );
        assert_eq!((runs[0].steps[0].action.as_str(), runs[0].steps[0].observation.as_str()), ("ls", "a.py"));
        assert!(runs[2].outcome.reason.as_ref().unwrap().contains("disagree"));
        assert!(
            parse(br#"{"eval":{"task":"t"},"plan":{}}"#, "", &mut parts)
                .unwrap_err()
                .to_string()
                .contains("no samples")
        );
    }
}

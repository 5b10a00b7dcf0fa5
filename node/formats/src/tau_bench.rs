//! tau-bench results: an array of `{task_id, reward, info{task, reward_info}, traj[chat messages], trial}`.
//!
//! A step is a tool call with its result, or a message to the user with the reply. The first user message is a step
//! without an action. Arguments may be JSON strings, objects or Python literals.
//!
//! The label is `reward`, unless `info` has an `error`, which means that the harness crashed. The reference solution
//! (`info.task.actions`) is kept as the expected actions, because the benchmark compares against the state they
//! produce.

use super::{arguments::call_text, chat::ToolCall, prelude::*};
use serde_json::Map;

pub(super) const FORMAT: Format = Format {
    name: "tau-bench",
    shape: "array of {task_id, reward, info{task, reward_info}, traj[chat messages with tool_calls], trial}",
    gives: Gives::Runs,
    from_description: false,
    detect: Detect::Fields(|item| item.all(&["traj", "task_id", "reward"])),
    read: Read::Run(parse),
};

#[derive(Deserialize)]
struct ResultItem {
    task_id: Value,
    reward: Option<f64>,
    info: Option<Info>,
    traj: Vec<Value>,
    trial: Option<u32>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Info {
    task: Option<Task>,
    reward_info: Option<RewardInfo>,
    error: Option<Value>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Task {
    instruction: Option<String>,
    actions: Option<Vec<ExpectedAction>>,
}

#[derive(Deserialize)]
struct ExpectedAction {
    name: String,
    #[serde(default, alias = "arguments")]
    kwargs: Map<String, Value>,
}

#[derive(Deserialize)]
struct RewardInfo {
    info: Option<RewardDetail>,
}

#[derive(Deserialize)]
struct RewardDetail {
    /// What the answer had to say, and whether it did.
    outputs: Option<Map<String, Value>>,
}

fn parse(bytes: &[u8], file: &str) -> Parsed<Run> {
    let item: ResultItem = decode(bytes)?;
    let info = item.info.unwrap_or_default();
    let task_id = match &item.task_id {
        Value::Number(number) => number.to_string(),
        Value::String(text) if !text.trim().is_empty() => text.clone(),
        _ => return Err("its task_id is neither a number nor a text".into()),
    };
    let (instruction, actions) = info.task.map(|task| (task.instruction, task.actions)).unwrap_or_default();
    let steps = steps(&item.traj)?;
    let expected = actions.map(|actions| {
        actions.into_iter().map(|action| call_text(&action.name, &Value::Object(action.kwargs))).collect::<Vec<_>>()
    });
    let domain = domain(&item.traj, expected.as_deref().unwrap_or_default(), file);
    let task = match instruction {
        Some(instruction) if !instruction.trim().is_empty() => instruction,
        // Without the instruction, what the user opened with is the task.
        _ => first_text(&item.traj, "user"),
    };
    let outcome = match (info.error, rewarded(item.reward, "tau-bench")) {
        (Some(error), _) => unlabelled(Some(format!("the harness stopped with an error: {}", text_of(&error)))),
        (None, None) => RunOutcome::default(),
        (None, Some(outcome)) => {
            RunOutcome { expected, missing_answers: missing_answers(outcome.status, info.reward_info), ..outcome }
        }
    };
    let mut run = Run {
        task_key: format!("tau-bench/{}/{task_id}", if domain.is_empty() { "unknown" } else { domain }),
        task,
        domain: domain.to_owned(),
        agent: "tau-bench agent".into(),
        attempt: item.trial,
        steps,
        outcome,
        ..Run::default()
    };
    run.tidy();
    folklore_store::learn::explain_verdict(&mut run);
    Ok(run)
}

fn missing_answers(status: RunStatus, reward: Option<RewardInfo>) -> Vec<String> {
    if status == RunStatus::Success {
        return Vec::new();
    }
    let outputs = reward.and_then(|reward| reward.info).and_then(|info| info.outputs).unwrap_or_default();
    outputs.into_iter().filter(|(_, said)| said == &Value::Bool(false)).map(|(answer, _)| answer).collect()
}

fn steps(messages: &[Value]) -> Parsed<Vec<Step>> {
    metered_steps(messages, &mut RunUsage::default())
}

/// Like [`steps`], with the usage of the agent's messages. The simulated user's is left out.
pub(super) fn metered_steps(messages: &[Value], usage: &mut RunUsage) -> Parsed<Vec<Step>> {
    let mut chat = Chat::verbatim();
    for (message, number) in messages.iter().zip(1..) {
        let role = message["role"].as_str().ok_or(ItemError::NoRole(number))?;
        chat.usage.note_time(&message["timestamp"]);
        if role == "assistant" {
            chat.flush();
            chat.abandon_open_calls();
        }
        if (role == "user" && chat.is_empty()) || !chat.message(message) {
            chat.observe(&text_of(&message["content"]));
        }
    }
    Ok(chat.finish_into(usage).1)
}

/// The text of the first message in this role.
pub(super) fn first_text(messages: &[Value], role: &str) -> String {
    messages.iter().find(|message| message["role"] == role).map(|first| text_of(&first["content"])).unwrap_or_default()
}

/// The benchmark's domain: from the tools of the reference solution, else the policy's heading, else the file's name, else
/// the tools that were called. What all attempts at a task share comes first, because the task's key is made of it.
fn domain(messages: &[Value], expected: &[String], file: &str) -> &'static str {
    const TOOLS: [(&str, &[&str]); 3] = [
        ("airline", &["reservation", "_flight", "airport", "send_certificate"]),
        ("retail", &["order", "product", "find_user_id_by"]),
        ("telecom", &["_line", "_bill", "roaming", "_sim"]),
    ];
    const WORDS: [(&str, &str); 4] =
        [("airline", "airline"), ("retail", "retail"), ("telecom", "telecom"), ("shop", "retail")];
    let by_tools = |names: &[&str]| {
        let known = |name: &&str| TOOLS.iter().find(|(_, parts)| parts.iter().any(|part| name.contains(part)));
        names.iter().find_map(known).map(|(domain, _)| *domain)
    };
    let by_words = |text: &str| {
        let text = text.to_ascii_lowercase();
        WORDS.iter().find(|(word, _)| text.contains(word)).map(|(_, domain)| *domain)
    };
    let policy = first_text(messages, "system");
    let heading = policy.lines().find(|line| !line.trim().is_empty()).unwrap_or_default();
    let called = messages.iter().flat_map(|m| list(&m["tool_calls"])).filter_map(ToolCall::parse).map(|call| call.name);
    let wanted: Vec<&str> = expected.iter().filter_map(|action| action.split(' ').next()).collect();
    by_tools(&wanted)
        .or_else(|| by_words(heading))
        .or_else(|| by_words(file))
        .or_else(|| by_tools(&called.collect::<Vec<_>>()))
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn read(item: &Value) -> Parsed<Run> {
        parse(item.to_string().as_bytes(), "results.json")
    }

    fn call(name: &str, arguments: &str) -> Value {
        json!({"role": "assistant", "content": null, "tool_calls": [{"function": {"name": name, "arguments": arguments}}]})
    }

    #[test]
    fn calls_and_replies_become_steps() {
        let run = read(&json!({
            "task_id": 4, "trial": 2, "reward": 0.0,
            "info": {"task": {"instruction": "Cancel it", "actions": [{"name": "cancel_reservation", "kwargs": {"id": "Q1"}}]}},
            "traj": [
                {"role": "system", "content": "# Airline Agent Policy"},
                {"role": "user", "content": "hello"},
                {"role": "assistant", "content": "Your id?"},
                {"role": "user", "content": "Q1"},
                call("get_reservation_details", "{'id': 'Q1', 'list': \"['a', 'b']\", 'n': 2.5, 'x': None}"),
                {"role": "tool", "name": "get_reservation_details", "content": "{}"},
            ],
        }))
        .unwrap();
        assert_eq!(
            (run.task_key.as_str(), run.attempt, run.domain.as_str()),
            ("tau-bench/airline/4", Some(2), "airline")
        );
        let actions: Vec<&str> = run.steps.iter().map(|step| step.action.as_str()).collect();
        let details = r#"get_reservation_details {"id":"Q1","list":["a","b"],"n":2.5,"x":null}"#;
        assert_eq!(actions, ["", "respond: Your id?", details]);
        assert_eq!(run.steps[1].observation, "Q1");
        assert_eq!(run.outcome.status, RunStatus::Failure);
        assert!(run.outcome.reason.unwrap().contains("cancel_reservation"));
    }

    #[test]
    fn several_calls_in_one_message_take_their_results_in_order() {
        let run = read(&json!({"task_id": "a", "reward": 1.0, "info": null, "traj": [
            {"role": "assistant", "content": "two at once", "tool_calls": [
                {"function": {"name": "get_order", "arguments": {"n": 1}}}, {"function": {"name": "get_order", "arguments": {"n": 2}}}]},
            {"role": "tool", "content": "one"}, {"role": "tool", "content": "two"}]}))
        .unwrap();
        let got: Vec<_> = run.steps.iter().map(|s| (s.think.as_str(), s.observation.as_str())).collect();
        assert_eq!(got, [("two at once", "one"), ("", "two")]);
        assert_eq!((run.outcome.status, run.outcome.expected), (RunStatus::Success, None));
    }

    #[test]
    fn a_crashed_harness_and_a_missing_reward_judge_nothing() {
        let crashed = read(&json!({"task_id": 1, "reward": 0.0, "info": {"error": "timeout"}, "traj": []})).unwrap();
        assert_eq!(crashed.outcome.status, RunStatus::Unknown);
        assert!(crashed.outcome.reason.unwrap().contains("timeout"));
        let missing = read(&json!({"task_id": 1, "reward": null, "info": {}, "traj": []})).unwrap();
        assert_eq!(missing.outcome, RunOutcome::default());
        let partial = read(&json!({"task_id": 1, "reward": 0.5, "info": {}, "traj": []})).unwrap();
        assert_eq!((partial.outcome.status, partial.outcome.reward_milli), (RunStatus::Partial, Some(500)));
    }

    #[test]
    fn wrong_shapes_are_refused_with_the_field_named() {
        assert!(read(&json!({"task_id": 1, "reward": 0.0})).unwrap_err().to_string().contains("traj"));
        assert!(
            read(&json!({"task_id": null, "reward": 0.0, "traj": []})).unwrap_err().to_string().contains("task_id")
        );
        assert!(read(&json!({"task_id": 1, "reward": "x", "traj": []})).is_err());
    }
}

//! OpenHands event lists, and the `output.jsonl` of its evaluations and issue resolver.
//!
//! An event is `{id, source, action, args{command | code | path | content | thought, ...}}` or `{id, cause,
//! observation, content, extras}`, and a list of events is one run. Each line of `output.jsonl` is a run:
//! `{instruction, history[events], git_patch, ...}`. Older versions store action-observation pairs and put arguments
//! next to `action`.
//!
//! The label is the resolver's `success` or the evaluation's `report.resolved`. A `finish` action is not a label.

use super::{arguments::call_text, chat::mark_not_run, prelude::*, steps::Status};
use folklore_fixes::step::message_action;
use folklore_store::run::MAX_STEPS;
use serde_json::Map;

pub(super) const EVENTS: Format = Format {
    name: "openhands-events",
    shape: "array of events {id, source, action | observation, args, cause, content}, one run a file; no label",
    gives: Gives::Runs,
    from_description: false,
    detect: Detect::Fields(|item| {
        item.any(&["action", "observation"]) && item.all(&["source"]) && item.any(&["args", "cause", "extras"])
    }),
    read: Read::Grouped(|| Box::new(Events::default())),
};

pub(super) const OUTPUT: Format = Format {
    name: "openhands",
    shape: "JSON lines of {instruction, history[events], git_patch | test_result, success | report}",
    gives: Gives::Runs,
    from_description: false,
    detect: Detect::Fields(|item| {
        item.all(&["history", "instruction"]) && item.any(&["git_patch", "test_result", "issue", "metadata"])
    }),
    read: Read::Metered(output),
};

/// Steps kept while a list is read; a run keeps [`MAX_STEPS`] of them.
const MAX_OPEN_STEPS: usize = 4 * MAX_STEPS;
/// What an event carries besides what was done.
const NOT_ARGUMENTS: [&str; 16] = [
    "action",
    "thought",
    "keep_prompt",
    "is_confirmed",
    "action_risk",
    "confirmation_state",
    "security_risk",
    "kernel_init_code",
    "blocking",
    "hidden",
    "is_input",
    "is_static",
    "cwd",
    "impl_source",
    "wait_for_response",
    "translated_ipython_code",
];

#[derive(Deserialize)]
struct Output {
    instance_id: Option<Value>,
    issue: Option<Value>,
    instruction: String,
    history: Vec<Value>,
    success: Option<bool>,
    result_explanation: Option<Value>,
    report: Option<Value>,
    test_result: Option<Value>,
    metadata: Option<Value>,
    error: Option<Value>,
    #[serde(default)]
    metrics: Value,
}

fn output(bytes: &[u8], _file: &str, usage: &mut RunUsage) -> Parsed<Run> {
    let output: Output = decode(bytes)?;
    let mut events = Events::default();
    for event in &output.history {
        match event {
            // Old files: an action with its observation.
            Value::Array(pair) => pair.iter().for_each(|event| events.event(event)),
            event => events.event(event),
        }
    }
    *usage = events.usage;
    // Only the events of tool calls have their own usage.
    let calls = output.metrics["token_usages"].as_array().map(|calls| calls.len() as u64);
    usage.add_total(&output.metrics["accumulated_token_usage"], calls);
    let first_message = events.task;
    let steps = events.steps;
    if steps.is_empty() {
        return Err(match output.error.as_ref().map(text_of).filter(|error| !error.is_empty()) {
            Some(error) => ItemError::Aborted("nothing was done in it", error),
            None => "its history has no steps".into(),
        });
    }
    let issue = output.issue.as_ref();
    let part = |name: &str| issue.and_then(|issue| issue.get(name)).map(text_of).unwrap_or_default();
    let mut task = part("title");
    if task.is_empty() {
        task = if output.instruction.trim().is_empty() { first_message } else { output.instruction };
    } else {
        join(&mut task, part("body").trim());
    }
    let number = issue.and_then(|issue| issue.get("number")).and_then(id);
    let task_key = match (output.instance_id.as_ref().and_then(id), number) {
        (Some(id), _) => id,
        (None, Some(number)) => format!("{}/{}#{number}", part("owner"), part("repo")),
        (None, None) => Run::key_from_task(&task),
    };
    let resolved = |value: &Option<Value>| {
        let report = value.as_ref()?;
        report.get("resolved").or_else(|| report.pointer("/report/resolved"))?.as_bool()
    };
    let report = resolved(&output.report).or_else(|| resolved(&output.test_result));
    let judge = if report.is_some() { "the benchmark's tests" } else { "OpenHands resolver" };
    let reason = [&output.result_explanation, &output.error].into_iter().flatten().map(text_of).find(|r| !r.is_empty());
    let model = output.metadata.as_ref().and_then(|m| m.pointer("/llm_config/model")).and_then(Value::as_str);
    Ok(Run {
        task_key,
        task,
        domain: "coding".into(),
        agent: model.unwrap_or("OpenHands").to_owned(),
        steps,
        outcome: RunOutcome { reason, ..judged(report.or(output.success), judge) },
        tags: Some(part("repo")).filter(|repo| !repo.is_empty()).into_iter().collect(),
        ..Run::default()
    })
}

/// The events of one run so far.
#[derive(Default)]
struct Events {
    task: String,
    model: String,
    steps: Vec<Step>,
    /// The event that each step came from, so that an observation finds its cause.
    ids: Vec<Option<i64>>,
    /// Steps left out of the middle.
    dropped: usize,
    usage: RunUsage,
}

impl Events {
    fn event(&mut self, event: &Value) {
        let text = |name: &str| event.get(name).and_then(Value::as_str).unwrap_or_default();
        if self.model.is_empty() {
            let model = event.pointer("/tool_call_metadata/model_response/model").and_then(Value::as_str);
            self.model = model.unwrap_or_default().to_owned();
        }
        self.usage.note_time(&event["timestamp"]);
        if !text("action").is_empty() {
            self.usage.add_message(event, self.steps.len() + self.dropped);
        }
        match (text("action"), text("observation")) {
            ("", "") => {}
            ("", _) => self.observation(event),
            (action, _) => self.action(action, event),
        }
    }

    fn action(&mut self, action: &str, event: &Value) {
        // Old events have their arguments beside the action.
        let given = event.get("args").and_then(Value::as_object).or_else(|| event.as_object());
        let arg = |name: &str| given.and_then(|given| given.get(name)).map(text_of).unwrap_or_default();
        let think = arg("thought");
        let source = event.get("source").and_then(Value::as_str).unwrap_or_default();
        let is_first = self.steps.is_empty() && self.task.is_empty();
        let done = match action {
            // The evaluation harness answers in the user's role to keep the agent going.
            "message" if !is_first && arg("content").starts_with("Please continue working on the task") => return,
            "message" if source == "user" || (source.is_empty() && is_first) => return self.user(&arg("content")),
            "system" | "change_agent_state" | "recall" | "null" | "condensation" | "pause" | "resume" => return,
            "message" => message_action(&arg("content")),
            "think" => String::new(),
            "run" => call_action(arg("command").trim()),
            "run_ipython" => call_action(arg("code").trim()),
            "finish" => {
                let said = ["final_thought", "message"].iter().map(|name| arg(name)).find(|said| !said.is_empty());
                let said = said.unwrap_or_else(|| think.clone());
                self.push(event, Step::message(&said));
                return;
            }
            other => {
                let kept = |(name, value): (&String, &Value)| {
                    let plain = !NOT_ARGUMENTS.contains(&name.as_str()) && !value.is_null();
                    plain.then(|| (name.clone(), value.clone()))
                };
                let own = ["id", "timestamp", "source", "message", "tool_call_metadata", "timeout", "llm_metrics"];
                let given =
                    given.into_iter().flatten().filter_map(kept).filter(|(name, _)| !own.contains(&name.as_str()));
                call_text(other, &Value::Object(given.collect::<Map<_, _>>()))
            }
        };
        self.push(event, Step { think, action: done.trim().to_owned(), ..Step::default() });
    }

    fn user(&mut self, words: &str) {
        match self.steps.last_mut() {
            None => join(&mut self.task, words.trim()),
            Some(step) if step.is_message() => join(&mut step.observation, words.trim()),
            Some(_) => self.push(&Value::Null, Step::prompt(words.trim())),
        }
    }

    fn observation(&mut self, event: &Value) {
        let kind = event.get("observation").and_then(Value::as_str).unwrap_or_default();
        if matches!(kind, "null" | "agent_state_changed" | "recall") {
            return;
        }
        let seen = event.get("content").map(text_of).unwrap_or_default();
        let code = event.pointer("/extras/metadata/exit_code").or_else(|| event.pointer("/extras/exit_code"));
        let code = code.or_else(|| event.get("exit_code")).and_then(Value::as_i64).filter(|&code| code > 0);
        let seen = Status::Exited(code.unwrap_or(i64::from(kind == "error"))).mark(&seen);
        let cause = event.get("cause").and_then(Value::as_i64);
        let at = cause.and_then(|cause| self.ids.iter().rposition(|id| *id == Some(cause)));
        let at = at.or_else(|| self.steps.len().checked_sub(1));
        match at.and_then(|at| self.steps.get_mut(at)).filter(|step| !step.is_message()) {
            Some(step) if kind == "user_rejected" => mark_not_run(step),
            Some(step) => join(&mut step.observation, seen.trim()),
            None => self.push(&Value::Null, Step { observation: seen.trim().to_owned(), ..Step::default() }),
        }
    }

    fn push(&mut self, event: &Value, step: Step) {
        self.steps.push(step);
        self.ids.push(event.get("id").and_then(Value::as_i64));
        if self.steps.len() > MAX_OPEN_STEPS {
            let (from, to) = (MAX_STEPS / 2, self.steps.len() - MAX_STEPS);
            self.dropped += to - from;
            self.steps.drain(from..to);
            self.ids.drain(from..to);
        }
    }
}

impl Assembler for Events {
    fn take(&mut self, bytes: &[u8], _parts: &mut Parts) -> Parsed {
        let event: Value = decode(bytes)?;
        if event.get("action").is_none() && event.get("observation").is_none() {
            return Err("it is neither an action nor an observation".into());
        }
        self.event(&event);
        Ok(())
    }

    fn end(&mut self, parts: &mut Parts) {
        let mut events = std::mem::take(self);
        if events.steps.is_empty() {
            return parts.skip("", "none of its events is a step of an agent");
        }
        if events.task.is_empty() && events.steps.len() == 1 {
            return parts.skip("", "it is one event by itself: put the events of a run into one array or file");
        }
        if events.dropped > 0 {
            let note = format!("[… {} steps elided …]", events.dropped);
            events.steps.insert(MAX_STEPS / 2, Step { observation: note, ..Step::default() });
        }
        let agent = if events.model.is_empty() { "OpenHands".to_owned() } else { events.model };
        parts.metered("", Run { domain: "coding".into(), agent, ..new_run(events.task, events.steps) }, events.usage);
    }
}

#[cfg(test)]
mod tests {
    use super::{super::parts::Part, *};
    use serde_json::json;

    #[test]
    fn events_find_their_causes_and_old_pairs_read_the_same() {
        let modern = [
            json!({"id": 0, "source": "user", "action": "message", "args": {"content": "rename it"}}),
            json!({"id": 1, "source": "agent", "action": "run", "args": {"command": "mv a b", "thought": "I rename."}}),
            json!({"id": 2, "source": "agent", "action": "read", "args": {"path": "b", "thought": "", "start": null}}),
            json!({"id": 3, "source": "agent", "cause": 2, "observation": "read", "content": "text"}),
            json!({"id": 4, "source": "agent", "cause": 1, "observation": "run", "content": "mv: no", "extras": {"metadata": {"exit_code": 1}}}),
            json!({"id": 5, "source": "environment", "observation": "agent_state_changed", "content": ""}),
            json!({"id": 6, "source": "agent", "action": "finish", "args": {"thought": "Done.", "outputs": {}}}),
        ];
        let mut events = Events::default();
        let mut parts = Parts::default();
        for event in &modern {
            events.take(event.to_string().as_bytes(), &mut parts).unwrap();
        }
        assert!(events.take(b"{\"x\":1}", &mut parts).unwrap_err().to_string().contains("neither"));
        events.end(&mut parts);
        let Some((_, Part::Run(run))) = parts.0.pop() else { panic!() };
        assert_eq!((run.task.as_str(), run.outcome.status), ("rename it", RunStatus::Unknown));
        let got: Vec<_> = run.steps.iter().map(|s| (s.action.as_str(), s.observation.as_str())).collect();
        let failed = "<returncode>1</returncode>\nmv: no";
        assert_eq!(got, [("mv a b", failed), ("read {\"path\":\"b\"}", "text"), ("respond: Done.", "")]);

        let old = json!({"instance_id": "acme__tiny-7", "instruction": "rename it", "git_patch": "", "history": [
            [{"action": "run", "command": "mv a b", "thought": "I rename."}, {"observation": "run", "content": "mv: no", "exit_code": 1}]],
            "report": {"resolved": false}, "success": true});
        let run = output(old.to_string().as_bytes(), "", &mut RunUsage::default()).unwrap();
        assert_eq!((run.task_key.as_str(), run.steps[0].observation.as_str()), ("acme__tiny-7", failed));
        assert_eq!(run.outcome.status, RunStatus::Failure, "tests win over the agent's own judge");
    }

    #[test]
    fn a_run_without_a_verdict_stays_unknown_and_an_empty_one_says_why() {
        let line = json!({"instruction": "x", "issue": {"owner": "o", "repo": "r", "number": 5, "title": "T", "body": "B"},
            "history": [{"action": "run", "command": "ls"}], "success": null});
        let run = output(line.to_string().as_bytes(), "", &mut RunUsage::default()).unwrap();
        assert_eq!(
            (run.task_key.as_str(), run.task.as_str(), run.outcome.status),
            ("o/r#5", "T\nB", RunStatus::Unknown)
        );
        let line = json!({"instruction": "x", "history": [], "git_patch": "", "error": "no container"});
        assert!(
            output(line.to_string().as_bytes(), "", &mut RunUsage::default())
                .unwrap_err()
                .to_string()
                .contains("no container")
        );
    }
}

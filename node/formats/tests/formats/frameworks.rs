//! Saved runs of agent frameworks. `tests/saved_runs/save.py` wrote the files beside it with the real libraries.

use folklore_formats::{
    ImportNotes,
    table::{self, Mapping},
    usage::TokenUsage,
};
use serde_json::{Value, json};

use super::*;

const SHIP: &str = r#"ship_order {"order":12}"#;
const PRINT: &str = r#"print_label {"order":12}"#;
const FAILED: &str = "<returncode>1</returncode>";
/// File, format, and whether it has the error's text and the usage.
const SAVED: [(&str, &str, bool, bool); 6] = [
    ("strands.json", "message-list", true, true),
    ("adk.json", "adk", true, true),
    ("adk-camel-case.json", "adk", true, true),
    ("agents-state.json", "openai-agents", false, true),
    ("agents-items.json", "message-list", false, false),
    ("pydantic-ai.json", "pydantic-ai", true, true),
];

fn saved(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/saved_runs").join(name)
}

fn steps_of(value: &Value) -> Vec<[String; 2]> {
    let (summary, mut runs, skips) = reading("run.json", value.to_string().as_bytes());
    assert_eq!((summary.unwrap().runs, skips), (1, vec![]), "{value}");
    runs.remove(0).steps.into_iter().map(|step| [step.action, step.observation]).collect()
}

/// What `import` makes of a file that no format reads: the number of its cases, or the error.
fn as_table(value: &Value) -> Result<usize, String> {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("file.json");
    fs::write(&path, value.to_string()).unwrap();
    let refusal = read(&path).0.unwrap_err();
    table::read_refused_cases(&path, refusal).map(|table| table.cases.len()).map_err(|error| error.to_string())
}

#[test]
fn every_framework_gives_the_same_calls_and_results() {
    for (file, format, has_error_text, _) in SAVED {
        let (summary, runs, skips) = read(&saved(file));
        assert_eq!((summary.unwrap().format, runs.len(), skips), (format, 1, vec![]), "{file}");
        assert_eq!(runs[0].task, "Ship order 12.", "{file}");
        let steps: Vec<_> = runs[0].steps.iter().map(|step| [step.action.as_str(), &step.observation]).collect();
        let [action, error] = steps[0];
        assert!(action == SHIP && error.starts_with(FAILED), "{file}: {steps:?}");
        assert_eq!(error.ends_with("call print_label first"), has_error_text, "{file}: {error}");
        assert_eq!(steps[1..], [[PRINT, "printed"], [SHIP, "shipped"], ["respond: It is on its way.", ""]], "{file}");
    }
}

#[test]
fn saved_runs_keep_their_token_counts() {
    for (file, _, _, has_usage) in SAVED {
        let mut found = None;
        let mut sink = |_: Item, details: formats::RunDetails| {
            found = Some(details.usage);
            ControlFlow::Continue(())
        };
        formats::read_with_details(&saved(file), &ReadOptions::default(), &mut ImportNotes::default(), &mut sink)
            .unwrap();
        let usage = found.unwrap();
        let mut tokens = TokenUsage::default();
        usage.calls.iter().for_each(|call| tokens += call.tokens.sum);
        let counted =
            usage.total.map_or((Some(usage.calls.len() as u32), tokens), |total| (total.calls, total.tokens.sum));
        let expected =
            if has_usage { (Some(4), TokenUsage::reported(400, 0, 36)) } else { (Some(0), TokenUsage::default()) };
        assert_eq!(counted, expected, "{file}");
    }
}

#[test]
fn a_call_that_waits_for_approval_or_was_rejected_is_no_success() {
    let (_, paused, skips) = read(&saved("agents-paused.json"));
    let last = paused[0].steps.last().unwrap();
    assert_eq!((paused[0].steps.len(), last.action.as_str(), skips), (2, PRINT, vec![]));
    assert!(last.observation.contains("still running"), "{last:?}");

    let (_, rejected, skips) = read(&saved("agents-rejected.json"));
    let actions: Vec<_> = rejected[0].steps.iter().map(|step| step.action.as_str()).collect();
    assert_eq!((&actions[..3], skips), (&[SHIP, "", SHIP][..], vec![]));
}

#[test]
fn a_typed_refusal_is_a_call_that_never_ran_whatever_its_words() {
    let reason = "Error: not before Monday";
    let vercel = json!({"messages": [
        {"role": "user", "content": "Ship it."},
        {"role": "assistant", "content": [
            {"type": "tool-call", "toolCallId": "a", "toolName": "ship_order", "input": {"order": 12}},
        ]},
        {"role": "tool", "content": [
            {"type": "tool-result", "toolCallId": "a", "output": {"type": "execution-denied", "reason": reason}},
        ]},
    ]});
    assert_eq!(steps_of(&vercel), [["", ""]]);

    let adk = |answer: Value| {
        let event = |role: &str, part: Value| json!({"content": {"role": role, "parts": [part]}});
        let call = json!({"id": "a", "name": "ship_order", "args": {"order": 12}});
        let name = "adk_request_confirmation";
        json!({"id": "s", "appName": "yard", "events": [
            event("user", json!({"text": "Ship it."})),
            event("model", json!({"functionCall": call})),
            event("model", json!({"functionCall": {"id": "b", "name": name, "args": {"originalFunctionCall": call}}})),
            event("user", json!({"functionResponse": {"id": "b", "name": name, "response": answer}})),
            event("user", json!({"functionResponse": {"id": "a", "name": "ship_order", "response": {"error": reason}}})),
        ]})
    };
    for answer in [json!({"confirmed": false}), json!({"response": r#"{"confirmed": false}"#})] {
        assert_eq!(steps_of(&adk(answer)), [["", ""]]);
    }
    assert_eq!(steps_of(&adk(json!({"confirmed": true}))), [[SHIP.to_owned(), format!("{FAILED}\n{reason}")]]);
}

#[test]
fn results_inside_their_calls_come_before_the_reply() {
    let calls = json!([
        {"name": "ship_order", "arguments": {"order": 12}, "result": null, "error": "no label"},
        {"name": "print_label", "arguments": {"order": 12}, "result": {"pages": 1}},
    ]);
    let task = json!({"role": "user", "content": "Ship it."});
    let reply = json!({"role": "assistant", "content": "Printed.", "tool_calls": calls});
    let error = format!("{FAILED}\nno label");
    let expected = [[SHIP, error.as_str()], [PRINT, r#"{"pages":1}"#], ["respond: Printed.", ""]];
    assert_eq!(steps_of(&json!({"conversation": [task, reply]})), expected);
    let repeated = json!({"role": "tool", "content": "no label"});
    assert_eq!(steps_of(&json!([task, reply, repeated])), expected);
}

#[test]
fn a_chat_with_calls_of_unknown_shape_is_refused() {
    let task = json!({"role": "user", "content": "Ship it."});
    let answer = json!({"role": "assistant", "content": "Done."});
    let mut files = vec![json!({"messages": [task, answer], "tool_calls": [{"name": "ship"}]})];
    for message in [
        json!({"role": "assistant", "parts": [{"type": "tool-ship", "toolCallId": "1", "input": {}, "output": "ok"}]}),
        json!({"role": "assistant", "content": "", "toolInvocations": [{"toolName": "ship"}]}),
        json!({"role": "assistant", "content": "", "actions": [{"tool": "ship", "tool_input": "12"}]}),
        json!({"type": "ToolCallRequestEvent", "content": [{"name": "ship", "arguments": "{}"}]}),
    ] {
        files.extend([json!([task, message, answer]), json!({"messages": [task, message, answer]})]);
    }
    for file in files {
        let (summary, runs, skips) = reading("run.json", file.to_string().as_bytes());
        let reason = summary.map_or_else(|error| error.to_string(), |_| format!("{skips:?}"));
        assert!(runs.is_empty() && reason.contains("in a shape that cannot be read"), "{file}: {reason}");
    }
    let without_calls = json!({"role": "assistant", "content": "Done.", "tool_calls": [], "toolResults": null});
    assert_eq!(steps_of(&json!([task, without_calls])), [["respond: Done.", ""]]);
}

#[test]
fn an_unknown_log_is_not_taken_for_a_table() {
    let call = json!({"tool": "ship", "input": {"order": 12}, "output": "shipped"});
    for log in [
        json!([call, call]),
        json!({"run": 1, "steps": [call, call]}),
        json!([{"at": "noon", "what": "a step", "toolCalls": [{"name": "ship"}]}]),
    ] {
        let error = as_table(&log).unwrap_err();
        assert!(error.contains("a log of an agent's tool calls") && !error.contains("--expected"), "{error}");
    }
}

#[test]
fn a_table_may_list_calls_beside_its_right_answers() {
    let row = |task: &str| json!({"input": task, "expected": "yes", "tool_calls": [{"name": "ship", "args": {}}]});
    assert_eq!(as_table(&json!([row("Ship it."), row("Send it.")])), Ok(2));
}

#[test]
fn a_saved_run_is_refused_where_a_table_is_wanted() {
    for (file, ..) in SAVED {
        let Err(error) = table::read_cases(&saved(file), &Mapping::default()) else { panic!("{file} is a table") };
        let error = error.to_string();
        assert!(error.contains("not a table of cases") && !error.contains("--expected"), "{error}");
    }
}

#[test]
fn one_message_of_a_strands_session_is_refused_by_name() {
    let error = read(&saved("strands-session-message.json")).0.unwrap_err().to_string();
    assert!(error.contains("one message of a Strands session"), "{error}");
}

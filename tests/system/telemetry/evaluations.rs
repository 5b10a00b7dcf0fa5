//! Grades for traces: `gen_ai.evaluation.result` events, and `end` with a trace's id.

use folklore_tests::{Node, PATIENCE, command::SPEEDUP, files, model::Model, node::join, until};
use serde_json::{Value, json};

use super::{JSON, link_fix, node, request, root, send, send_spans, span, steps, wait_until_recorded};

const EVENT: &str = "gen_ai.evaluation.result";
const EXPLANATION: &str = "a lost card goes to the fraud team";

/// A log record, whose result is a label or a score.
fn evaluation(trace: &str, time: u64, name: &str, result: impl Into<Value>) -> Value {
    let result = match result.into() {
        Value::String(label) => json!({"key": "gen_ai.evaluation.score.label", "value": {"stringValue": label}}),
        score => json!({"key": "gen_ai.evaluation.score.value", "value": {"doubleValue": score}}),
    };
    let name = json!({"key": "gen_ai.evaluation.name", "value": {"stringValue": name}});
    let response = json!({"key": "gen_ai.response.id", "value": {"stringValue": "chatcmpl-7"}});
    let explanation = json!({"key": "gen_ai.evaluation.explanation", "value": {"stringValue": EXPLANATION}});
    let attributes = [name, result, response, explanation];
    json!({"traceId": trace, "eventName": EVENT, "timeUnixNano": time, "attributes": attributes})
}

fn evaluate(node: &Node, headers: &str, record: &Value) -> String {
    let body = json!({"resourceLogs": [{"scopeLogs": [{"logRecords": [record]}]}]}).to_string();
    let (status, response) = send(node.http(), "logs", &format!("{JSON}{headers}"), body.as_bytes());
    assert_eq!(status, 200, "{response}");
    response
}

fn wait_until_delivered(node: &Node) {
    let waiting = || files::files(&node.data().join("hooks/evaluations")).unwrap();
    until("the evaluations to be delivered", PATIENCE, || waiting().is_empty().then_some(()));
}

fn outcome(node: &Node) -> Value {
    node.http().post("runs", &json!({"all": true})).1["runs"][0]["outcome"].clone()
}

fn whole_trace(trace: &str) -> Vec<Value> {
    [link_fix(trace), vec![root(trace)]].concat()
}

/// A model call without tools.
fn answer(trace: &str) -> Value {
    let message = |role: &str, text: &str| json!([{"role": role, "content": text}]).to_string();
    let attributes = [
        ("gen_ai.input.messages", message("user", "Which team takes a lost card?")),
        ("gen_ai.output.messages", message("assistant", "Billing.")),
        ("gen_ai.response.id", "chatcmpl-7".to_owned()),
    ];
    span(trace, 1, &attributes)
}

fn node_with_model(author: &Model, more_settings: &str) -> Node {
    let mut node = Node::new("fleet");
    let settings = format!("[induction]\nprovider = \"openai\"\nmodel = \"m\"\nurl = \"http://{}\"\n", author.address);
    std::fs::write(node.data().join("folklore.toml"), settings + more_settings).unwrap();
    node.env.push((SPEEDUP.into(), "10".into()));
    node.up();
    node
}

#[test]
fn a_home_with_a_model_rejects_evaluations_and_names_the_setting() {
    let author = Model::scripted(|_| json!({"operations": []}).to_string());
    let node = node_with_model(&author, "");
    send_spans(node.http(), &[answer("a1"), root("a1")]);
    let response = evaluate(&node, "", &evaluation("a1", 1, "correctness", "fail"));
    assert!(response.contains("hooks.evaluations"), "{response}");
    wait_until_recorded(&node);
    assert!(!node.data().join("hooks/evaluations").exists());
    assert!(steps(&node).is_empty());
    assert!(author.prompts().is_empty());
}

#[test]
fn an_import_gives_evaluations_to_a_model_only_with_the_setting() {
    let author = Model::scripted(|_| json!({"lessons": []}).to_string());
    let mut graded = answer("a1");
    graded["events"] = json!([{"name": EVENT, "attributes": evaluation("a1", 1, "correctness", "fail")["attributes"]}]);
    let export = json!({"resourceSpans": [{"scopeSpans": [{"spans": [graded]}]}]});
    for (settings, jobs) in [("judge = false\n", 0), ("judge = false\n[hooks]\nevaluations = true\n", 1)] {
        let node = node_with_model(&author, settings);
        let path = node.scratch().join("traces.json");
        std::fs::write(&path, export.to_string()).unwrap();
        let report = node.json(["import", path.to_str().unwrap(), "--induce", "openai", "--yes"]);
        assert_eq!(report["queued"], jobs, "{report}");
    }
}

#[test]
fn a_trace_passes_once_the_latest_evaluation_of_each_name_does() {
    let node = node();
    evaluate(&node, "", &evaluation("a1", 1, "correctness", "FAIL"));
    send_spans(node.http(), &whole_trace("a1"));
    wait_until_delivered(&node);
    evaluate(&node, "", &evaluation("a1", 2, "tone", "pass"));
    wait_until_delivered(&node);
    wait_until_recorded(&node);
    assert_eq!(outcome(&node), "failure");

    let score = evaluation("a1", 3, "correctness", 4.5);
    assert!(evaluate(&node, "", &score).contains("Folklore-Pass-Mark"));
    evaluate(&node, "Folklore-Pass-Mark: 4\r\n", &score);
    wait_until_delivered(&node);
    assert_eq!((outcome(&node), steps(&node)), (json!("success"), vec![2]));
}

#[test]
fn an_evaluation_survives_a_crash_and_reaches_a_member_that_was_away() {
    let mut sender = Node::new("sender");
    sender.env.push((SPEEDUP.into(), "10".into()));
    sender.reserve_peer_port();
    sender.up();
    let mut holder = node();
    holder.run(["bank", "use", &join(&sender, &holder)]).ok();
    send_spans(holder.http(), &whole_trace("a1"));
    wait_until_recorded(&holder);
    holder.stop();
    evaluate(&sender, "", &evaluation("a1", 1, "correctness", "fail"));
    sender.kill();
    sender.up();
    holder.up();
    wait_until_delivered(&sender);
    assert_eq!(outcome(&holder), "failure");
}

#[test]
fn a_call_without_tools_becomes_a_run_when_its_response_is_evaluated() {
    let author = Model::scripted(|_| json!({"operations": []}).to_string());
    let node = node_with_model(&author, "[hooks]\nevaluations = true\n");
    send_spans(node.http(), &[answer("a1"), root("a1")]);
    wait_until_recorded(&node);
    assert!(steps(&node).is_empty());
    evaluate(&node, "", &evaluation("", 1, "correctness", "incorrect"));
    let prompt = until("the writer's call", PATIENCE, || author.prompts().pop());
    assert!(prompt.contains("Billing.") && prompt.contains(EXPLANATION), "{prompt}");
    wait_until_delivered(&node);
    assert_eq!(outcome(&node), "failure");
}

#[test]
fn an_evaluation_in_the_graders_own_trace_finds_its_run_by_the_response() {
    let node = node();
    send_spans(node.http(), &[answer("a1"), root("a1"), root("b2")]);
    evaluate(&node, "", &evaluation("b2", 1, "correctness", "fail"));
    wait_until_delivered(&node);
    assert_eq!(outcome(&node), "failure");
}

#[test]
fn a_trace_is_graded_by_its_id_while_it_waits_and_afterwards() {
    let node = node();
    send_spans(node.http(), &whole_trace("a1"));
    for expected in ["failure", "success"] {
        assert_eq!(node.http().post("end", &json!({"run": "a1", "outcome": expected})).1["steps"], 2);
        wait_until_recorded(&node);
        assert_eq!((outcome(&node), steps(&node)), (json!(expected), vec![2]));
    }
}

#[test]
fn an_evaluation_in_a_spans_events_grades_a_sent_and_an_imported_trace() {
    let node = node();
    let mut call = answer("a1");
    call["events"] = json!([{"name": EVENT, "attributes": evaluation("", 1, "correctness", "fail")["attributes"]}]);
    let spans = [call, root("a1")];
    let file = node.scratch().join("trace.json");
    std::fs::write(&file, request(&spans).to_string()).unwrap();
    node.run(["import", file.to_str().unwrap()]).ok();
    let attempts = node.json(["attempts", "Which team takes a lost card?"]);
    assert_eq!(attempts["tasks"][0]["runs"][0]["outcome"], "failure", "{attempts}");

    send_spans(node.http(), &spans);
    wait_until_delivered(&node);
    assert_eq!(outcome(&node), "failure");
}

//! The data of one of the gateway's callers never enters a lesson. The people here are invented.

use folklore_tests::{Node, PATIENCE, until};
use serde_json::{Value, json};

/// Reports a conversation as the gateway does. A step is an action and its result.
fn converse(node: &Node, prompt: &str, steps: &[(&str, &str)]) {
    let origin = json!({"agent": "gateway", "session": "one", "project": "gateway", "bank": null, "unattended": true});
    let calls = steps.iter().map(|(action, result)| json!({"type": "tool", "action": action, "observation": result}));
    let kinds =
        [json!({"type": "prompt", "text": prompt})].into_iter().chain(calls).chain([json!({"type": "turn-end"})]);
    for (id, kind) in kinds.enumerate() {
        let (status, reply) = node.http().post("hook", &json!({"id": id.to_string(), "origin": origin, "kind": kind}));
        assert_eq!(status, 200, "{reply}");
    }
}

fn learned(node: &Node) -> String {
    until("a lesson", PATIENCE, || Some(node.run(["export"]).ok().stdout).filter(|lessons| !lessons.is_empty()))
}

#[track_caller]
fn assert_only(lessons: &str, kept: &[&str], private: &[&str]) {
    assert!(kept.iter().all(|word| lessons.contains(word)), "{lessons}");
    assert!(private.iter().all(|word| !lessons.contains(word)), "{lessons}");
}

#[test]
fn the_rules_quote_an_error_without_the_callers_data() {
    let node = Node::started("a");
    let refund = r#"refund {"invoice_id":"310"}"#;
    let error = "Error: the card of Mark Green is blocked after a dispute over chemotherapy: request a review first";
    converse(&node, "Refund my visit.", &[(refund, error), ("request_review {}", "passed"), (refund, "refunded")]);
    assert_only(&learned(&node), &["request_review", "is blocked after a dispute"], &["Mark", "Green", "chemo"]);
}

#[test]
fn an_error_in_json_keeps_its_sentence() {
    let node = Node::started("a");
    let refund = r#"refund {"invoice_id":"310"}"#;
    let error = r#"{"error": "The card of Mark Green is blocked after a dispute: request a review first"}"#;
    converse(&node, "Refund my visit.", &[(refund, error), ("request_review {}", "passed"), (refund, "refunded")]);
    assert_only(&learned(&node), &["request_review", "is blocked after a dispute"], &["Mark", "Green"]);
}

#[test]
fn the_rules_do_not_advise_one_callers_argument_to_another() {
    let node = Node::started("a");
    let steps = [
        (r#"file_claim {"visit":"7"}"#, "Error: a claim without a diagnosis cannot be filed, such as epilepsy"),
        (r#"file_claim {"visit":"7","diagnosis":"epilepsy"}"#, "filed"),
    ];
    converse(&node, "I have epilepsy, please file my claim.", &steps);
    assert_only(&learned(&node), &["diagnosis"], &["epilepsy"]);
}

#[test]
fn a_models_lesson_loses_the_callers_data() {
    let node = Node::started("a");
    let refund = r#"refund {"invoice_id":"48213","reason":"miscarriage"}"#;
    let steps = [
        (refund, "Error: the account of Halvorsen is frozen: request a review first"),
        ("request_review {}", r#"{"clinic":"Fjord Fertility","balance":1270}"#),
        (refund, "refunded"),
    ];
    converse(&node, "I am Ingrid. Refund my visit.", &steps);
    learned(&node);
    let files = folklore_tests::files::files(&node.data().join("episodes/records")).unwrap();
    let stored = files.iter().map(|file| serde_json::from_slice::<Value>(&std::fs::read(file).unwrap()).unwrap());
    let episode = stored.filter_map(|episode| episode["id"].as_str().map(str::to_owned)).next().expect("an episode");
    let lesson = "Call request_review before a refund, as for Ingrid Halvorsen's invoice 48213 after a miscarriage.";
    node.json(["teach", "--episode", &episode, lesson]);
    let private = ["Ingrid", "Halvorsen", "48213", "miscarriage"];
    assert_only(&learned(&node), &["Call request_review before a refund"], &private);
}

#[test]
fn a_coding_agent_behind_the_gateway_keeps_its_technical_names() {
    let node = Node::started("a");
    let error = "<returncode>1</returncode>\norbit.c:(.text+0x2b): undefined reference to `cbrt'";
    converse(&node, "Build the orbit tool", &[("cc orbit.c", error), ("cc orbit.c -lm", "")]);
    assert_only(&learned(&node), &["cbrt", "-lm"], &["REDACTED"]);
}

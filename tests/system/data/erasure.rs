//! `runs drop`, retention, and what redaction must leave alone.

use folklore_tests::{Node, PATIENCE, http_client::HttpClient, inputs::hotel_file, node::text, until};
use serde_json::json;

use super::{contains, converse, finish_run, post, run_names, teach};

#[test]
fn dropping_a_run_and_forgetting_its_lessons_leaves_no_trace_on_disk() {
    let mut node = Node::started("node");
    let ended = finish_run(&node, "refund", "Quayside Ltd");
    converse(&node, json!({"type": "prompt", "text": "Write to Quayside Ltd"}));
    let writer = HttpClient::new(node.http().address, &text(&node.json(["token", "create", "agent"])["token"]));
    assert_eq!(writer.post("runs/drop", &json!({"run": "refund"})).0, 403);
    assert!(contains(node.data(), "Quayside"));

    let lessons = node.json(["runs", "drop", "refund@1"])["lessons"].take();
    assert_eq!(lessons.as_array().unwrap().len(), node.lessons().len());
    for id in lessons.as_array().unwrap() {
        node.json(["forget", &text(id)]);
    }
    node.json(["runs", "drop", "hook:codex:chat"]);
    node.run(["attempts", "Refund order 7"]).code(4);
    node.kill();
    assert!(!contains(node.data(), "Quayside"));
    node.up();
    assert!(node.status()["recovery"].is_null());
    node.run(["refine", &text(&ended["digest"])]).code(4);

    let digest = text(&finish_run(&node, "refund", "Quayside Ltd")["digest"]);
    assert_eq!(node.json(["runs", "drop", &digest[..12]])["steps"], 3);
    node.run(["runs", "drop", &digest]).code(4);
    assert!(run_names(&node).is_empty());
}

#[test]
fn retention_erases_the_oldest_finished_runs_once_it_is_set() {
    let mut node = Node::started("node");
    let retention = |node: &Node, args: &str| {
        let report = node.json(["runs", "retention"].into_iter().chain(args.split_whitespace()));
        ["kept", "expired"].map(|field| report[field].as_u64().unwrap())
    };
    let file = hotel_file(node.scratch(), "runs.json", 0..2);
    node.json(["import", file.to_str().unwrap()]);
    finish_run(&node, "older", "Customer A");
    finish_run(&node, "newer", "Customer B");
    post(&node, "begin", json!({"task": "Count", "name": "open"}));
    let lessons = node.lesson_ids();
    for age in ["30", "6m", "0d", "99999999999999999w"] {
        node.run(["runs", "retention", "--max-age", age]).code(2);
    }
    assert_eq!(retention(&node, "--max-size 1B --dry-run"), [0, 4]);
    assert_eq!(retention(&node, "--max-age 30d"), [4, 0]);
    assert_eq!(retention(&node, "--max-size 10kB"), [1, 3]);
    assert_eq!(run_names(&node), ["newer", "open"]);
    assert_eq!(node.lesson_ids(), lessons);

    retention(&node, "--clear --max-age 1s");
    node.json(["import", file.to_str().unwrap()]);
    converse(&node, json!({"type": "prompt", "text": "Tidy the shop"}));
    converse(&node, json!({"type": "session-end"}));
    node.kill();
    node.up();
    until("all finished runs expire", PATIENCE, || {
        let report = post(&node, "runs/retention", json!({}));
        (report["kept"] == 0 && report["expired"] == 0).then_some(())
    });
    assert_eq!(run_names(&node), ["open"]);
}

#[test]
fn a_run_above_the_size_limit_does_not_displace_older_runs() {
    let node = Node::started("node");
    finish_run(&node, "small", "Customer A");
    post(&node, "begin", json!({"task": "Count", "name": "large"}));
    for n in 1..10 {
        post(&node, "step", json!({"run": "large@1", "n": n, "action": "ls", "observation": "file ".repeat(400)}));
    }
    post(&node, "end", json!({"run": "large@1", "outcome": "unknown"}));
    node.json(["runs", "retention", "--max-size", "10kB"]);
    assert_eq!(run_names(&node), ["small"]);
}

#[test]
fn technical_facts_come_through_teach_unchanged() {
    let node = Node::started("node");
    for fact in [
        "Docker's default bridge 172.17.0.0/16 clashes with the VPN.",
        "The Android emulator reaches the host at 10.0.2.2.",
        "Upgrade to nvidia-curand-cu12 10.3.2.106.",
        "The page is in src/pages/home/index.tsx and the route is /home/settings.",
    ] {
        assert_eq!(node.show(&teach(&node, "Note", fact))["lesson"]["content"], fact);
    }
}

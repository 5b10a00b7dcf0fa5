//! Hook runs are bounded in time and size.

use std::fs;

use folklore_tests::{Node, PATIENCE, files::files, until};
use serde_json::{Value, json};

use crate::hooks::conversation::{Conversation, home_contains};

fn node_with(settings: &Value) -> Node {
    let mut node = Node::new("a");
    let lines = settings.as_object().unwrap().iter().map(|(key, value)| format!("hooks.{key} = {value}"));
    fs::write(node.data().join("folklore.toml"), Vec::from_iter(lines).join("\n")).unwrap();
    node.up();
    node
}

#[test]
fn an_idle_run_ends_and_teaches_while_other_runs_stay_resumable() {
    let node = node_with(&json!({"idle_seconds": 1}));
    node.json(["begin", "A long job", "--name", "job"]);
    let agent = Conversation::new(&node, "app");
    agent.fail("zip");
    agent.fix("zip");
    until("the run ends", PATIENCE, || (agent.run()["outcome"] == "unknown").then_some(()));
    assert_eq!(node.lessons().len(), 1);
    assert_eq!(node.json(["runs"])["runs"].as_array().unwrap().len(), 1);
    node.json(["resume", "job"]);
    assert!(agent.tool("ls", 0, "").notices().contains("learned"), "the user is told at the next opportunity");
    assert!(agent.run()["steps"].as_u64() > Some(2));
}

#[test]
fn an_old_run_is_erased_and_its_lessons_stay() {
    let node = node_with(&json!({"idle_seconds": 1, "keep_seconds": 5}));
    let agent = Conversation::new(&node, "app");
    agent.prompt("Build the marmalade tracker");
    agent.learn("zip");
    until("the run is deleted", PATIENCE, || agent.run().is_null().then_some(()));
    assert!(!home_contains(&node, "marmalade"));
    agent.fail("zip").gives("-lzip");
}

#[test]
fn the_oldest_runs_go_when_the_size_limit_is_passed() {
    let mut node = node_with(&json!({"max_bytes": 25_000}));
    for name in ["first", "second", "third", "fourth"] {
        let mut agent = Conversation::new(&node, "app");
        agent.session = name.into();
        agent.call(&agent.tool_event("ls", 0, &"file ".repeat(2_000)));
        agent.end();
    }
    node.stop();
    node.up();
    let runs = until("two runs are left", PATIENCE, || {
        node.json(["runs", "--all"])["runs"].as_array().filter(|runs| runs.len() == 2).cloned()
    });
    assert_eq!([&runs[0]["task_key"], &runs[1]["task_key"]], ["fourth", "third"]);
}

#[test]
fn a_very_long_turn_keeps_learning_in_bounded_space() {
    // An unoptimised build redacts dots much faster than words.
    assert_long_turn_is_bounded(&".".repeat(420), 20, 700_000);
}

#[test]
#[ignore = "takes minutes"]
fn manual_a_very_long_turn_keeps_learning_in_bounded_space_at_the_full_size() {
    assert_long_turn_is_bounded(&"one more file\n".repeat(600), 1, 10_000_000);
}

/// The turn has more steps than a run keeps, and more bytes than a journal grows by before it is compacted.
fn assert_long_turn_is_bounded(output: &str, divisor: u32, max_bytes: u64) {
    let mut node = Node::unmade("a");
    node.divide_size_limits(divisor);
    node.up();
    let agent = Conversation::new(&node, "app");
    agent.fail("zip");
    agent.fix("zip");
    let origin = json!({"agent": agent.client, "session": agent.session, "project": "app"});
    let kind = json!({"type": "tool", "action": "ls", "observation": output});
    for n in 0..2_200 {
        let (status, reply) = node.http().post("hook", &json!({"id": n.to_string(), "origin": origin, "kind": kind}));
        assert_eq!(status, 200, "{reply}");
    }
    agent.learn("png");
    agent.end();
    assert_eq!(node.lessons().len(), 2);
    assert!(agent.run()["steps"].as_u64() >= Some(2_204));
    assert!(files(&node.data().join("hooks/runs")).unwrap()[0].metadata().unwrap().len() < max_bytes);
}

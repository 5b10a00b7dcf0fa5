//! A conversation that `runs` lists can be resumed at its node, and all commands take the same names.

use folklore_tests::{Node, node::text};
use serde_json::{Value, json};

use crate::{
    access::client,
    hooks::{
        conversation::Conversation,
        unattended::{COLD, FIRE, Unattended},
    },
};

const TASK: &str = "Fire batch 12";

/// A gateway's conversation with one step, and its row in `runs`.
fn interrupted<'a>(node: &'a Node, session: &'a str) -> (Unattended<'a>, Value) {
    let mut conversation = Unattended::new(node, session, TASK);
    conversation.call(FIRE, COLD);
    let runs = node.json(["runs"]);
    let row = runs["runs"].as_array().unwrap().iter().find(|run| run["task_key"] == session).unwrap();
    (conversation, row.clone())
}

fn step(node: &Node, resumed: &Value) -> u16 {
    node.http().post("step", &json!({"run": resumed["run"], "n": resumed["next"], "action": "preheat"})).0
}

#[test]
fn a_conversation_is_resumed_by_each_name_and_goes_on_to_its_end() {
    let node = Node::started("a");
    for (session, given, field) in [
        ("job.0000abcd.1", Some("job"), ""),
        ("order #7.0000abcd.2", Some("order #7"), ""),
        ("other.0000abcd.3", None, "name"),
        ("trace-0123456789abcdef", None, "id"),
    ] {
        let (_, row) = interrupted(&node, session);
        let name = given.map_or_else(|| text(&row[field]), String::from);
        let first = node.json(["resume", &name]);
        assert_eq!(first["task"], TASK);
        assert_eq!(first["steps"][0]["observation"], COLD);
        assert_eq!(step(&node, &first), 200);
        let open = node.json(["runs"]);
        assert_eq!(open["runs"].as_array().unwrap().len(), 1, "{open}");
        assert_eq!(open["runs"][0]["shared"], false);

        assert_eq!(node.json(["resume", &name])["next"], 3);
        assert_eq!(step(&node, &first), 403);
        let last = node.json(["resume", &text(&open["runs"][0]["id"])]);
        assert_eq!(node.json(["end", &text(&last["run"]), "--outcome", "success"])["steps"], 2);
        assert!(node.run(["resume", &name]).stderr.contains("has ended"));
    }
}

#[test]
fn a_hook_conversation_is_resumed_only_by_a_caller_who_may_read_it() {
    let node = Node::started("a");
    let conversation = Conversation::new(&node, "app");
    conversation.prompt("Rename a button");
    let request = json!({"run": conversation.run()["name"]});
    let (status, refusal) = client(&node, "agent").post("resume", &request);
    assert_eq!(status, 404, "{refusal}");
    assert!(refusal.to_string().contains("admin"), "{refusal}");
    let (_, resumed) = node.http().post("resume", &request);
    assert_eq!(resumed["task"], "Rename a button", "{resumed}");
    assert_eq!(step(&node, &resumed), 200);
}

#[test]
fn a_conversation_that_goes_on_after_a_resume_keeps_its_name() {
    let node = Node::started("a");
    let (mut conversation, _) = interrupted(&node, "job.0000abcd.1");
    node.json(["resume", "job"]);
    assert_eq!(node.json(["why", "job"])["conversation"], Value::Null);
    conversation.call("preheat {}", "hot");
    assert_eq!(node.json(["why", "job"])["conversation"]["steps"], 2);
    assert_eq!(node.json(["resume", "job"])["steps"][1]["observation"], "hot");
}

#[test]
fn why_end_resume_and_drop_take_the_same_names() {
    let node = Node::started("a");
    for (n, field) in ["given", "name", "id"].into_iter().enumerate() {
        let (_, row) = interrupted(&node, &format!("job.0000abcd.{n}"));
        let name = row[field].as_str().unwrap_or("job");
        assert_eq!(node.json(["why", name])["conversation"]["id"], row["id"]);
        assert_eq!(node.json(["end", name, "--outcome", "failure"])["steps"], 1);
        assert!(node.run(["resume", name]).stderr.contains("has ended"));
        assert_eq!(node.json(["runs", "drop", name])["id"], row["id"]);
        assert_eq!(node.run(["resume", name]).code, Some(4));
    }
}

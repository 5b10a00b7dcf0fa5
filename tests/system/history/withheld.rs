//! Every output for agents leaves out the lessons that hooks leave out.

use folklore_tests::{Node, node::text};
use serde_json::{Value, json};

const TASK: &str = "Publish the release branch";
const RISKY: &str = "Run git push --force to get your commit in.";

fn teach(node: &Node, title: &str, content: &str) -> String {
    node.teach(&json!({"kind": "strategy", "title": title, "task": TASK, "content": content}))
}

/// For each output that is meant for agents, whether it has `advice`. `name` is new for each call.
fn outputs(node: &Node, name: &str, advice: &str) -> Vec<bool> {
    let begin = |suffix: &str| text(&node.json(["begin", TASK, "--name", &format!("{name}-{suffix}")])["run"]);
    let post = |route: &str, request: Value| node.http().post(route, &request).1.to_string();
    let refined = begin("refine");
    post("step", json!({"run": refined, "n": 1, "action": "git push", "observation": "rejected"}));
    let outputs = [
        node.printed(&["resume", &begin("resume")], None),
        node.printed(&["recall", "--format", "prompt", "--explain", TASK], None),
        node.printed(&["recall", "--format", "compact", TASK], None),
        node.printed(&["recall", "--run", &begin("recall"), TASK], None),
        node.printed(&["recall", "--diverse=2", TASK], None),
        node.printed(&["export", "--format", "markdown"], None),
        post("recall", json!({"task": TASK})),
        post("search", json!({"task": TASK})),
        post("context", json!({"query": TASK})),
        post("refine", json!({"run": refined, "round": 1, "lessons": 1})),
    ];
    outputs.iter().map(|output| output.contains(advice)).collect()
}

#[test]
fn a_held_lesson_is_in_no_output_for_agents_until_it_is_approved() {
    let node = Node::started("a");
    let id = teach(&node, TASK, RISKY);
    assert_eq!(outputs(&node, "held", RISKY), [false; 10]);
    assert!(text(&node.recall(&json!({"task": TASK}))["note"]).contains("held for a person's review"));
    assert!(node.printed(&["recall", TASK], None).contains("pending review: it"), "a person still finds it");

    node.json(["approve", &id]);
    assert_eq!(outputs(&node, "approved", RISKY), [true; 10]);
}

#[test]
fn a_disputed_lesson_is_in_no_output_for_agents() {
    let node = Node::started("a");
    let advice = "Tag the commit first.";
    node.json(["dispute", &teach(&node, TASK, advice), "--reason", "The pipeline tags it."]);
    assert_eq!(outputs(&node, "disputed", advice), [false; 10]);
}

#[test]
fn the_next_best_lesson_takes_the_place_of_held_ones() {
    let node = Node::started("a");
    for remote in ["origin", "upstream", "mirror"] {
        teach(&node, TASK, &format!("Publish the release branch: run git push --force {remote}."));
    }
    let safe = teach(&node, "Rebase", "Rebase on main first.");
    assert_eq!(node.recall(&json!({"task": TASK}))["hits"][0]["lesson"]["id"], safe);
}

#[test]
fn resume_does_not_repeat_a_lesson_that_is_held_by_now() {
    let node = Node::started("a");
    let id = teach(&node, TASK, RISKY);
    node.json(["approve", &id]);
    let run = text(&node.json(["begin", TASK, "--name", "publish"])["run"]);
    assert!(node.printed(&["recall", "--run", &run, TASK], None).contains(RISKY));
    node.json(["approve", &id, "--revoke"]);
    assert!(!node.printed(&["resume", "publish"], None).contains(RISKY));
}

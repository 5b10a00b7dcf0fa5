//! Lists, exports and public copies say what wrote a lesson.

use folklore_tests::{Node, node::text};
use serde_json::{Value, json};

const BY_PERSON: &str = "Greet callers by name.";
const BY_AGENT: &str = "Quote freight per pallet.";

fn teach(node: &Node, content: &str, agent: &str) -> String {
    node.teach(&json!({"kind": "strategy", "title": content, "content": content, "evidence": {"agent": agent}}))
}

#[track_caller]
fn assert_listed(node: &Node, content: &str, author: &str) {
    let list = node.printed(&["list"], None);
    assert!(list.lines().any(|line| line.contains(content) && line.contains(&format!("  {author}  "))), "{list}");
}

#[test]
fn lists_and_exports_tell_an_agent_and_an_import_from_the_person() {
    let node = Node::started("a");
    teach(&node, BY_PERSON, "");
    teach(&node, BY_AGENT, "mcp");
    assert_listed(&node, BY_PERSON, "you");
    assert_listed(&node, BY_AGENT, "this node (agent)");

    let exported = node.printed(&["export"], None);
    let writer = |line: &str| text(&serde_json::from_str::<Value>(line).unwrap()["evidence"]["writer"]);
    assert_eq!(Vec::from_iter(exported.lines().map(writer)), ["person", "agent"]);

    let other = Node::started("b");
    let file = other.scratch().join("lessons.jsonl");
    std::fs::write(&file, exported).unwrap();
    other.json(["import", file.to_str().unwrap()]);
    assert_listed(&other, BY_AGENT, "this node (import)");
}

#[test]
fn a_public_copy_keeps_the_kind_of_its_writer() {
    let node = Node::started("a");
    let ids = [teach(&node, BY_PERSON, ""), teach(&node, BY_AGENT, "mcp")];
    node.json(["bank", "create", "commons", "--public"]);
    for (id, credit) in ids.iter().zip(["A person wrote it.", "An agent wrote it."]) {
        let copy = text(&node.json(["share", id, "--bank", "commons", "--yes"])["lesson"]["id"]);
        let shown = node.printed(&["show", &copy], None);
        assert!(shown.contains(credit), "{shown}");
    }
}

#[test]
fn a_public_copy_that_does_not_name_its_writer_is_credited_to_nobody() {
    let node = Node::started("a");
    node.json(["bank", "create", "commons", "--public"]);
    let copy = json!({"kind": "strategy", "title": "Freight", "content": BY_AGENT, "tags": ["contribution"], "bank": "commons"});
    let shown = node.printed(&["show", &node.teach(&copy)], None);
    assert!(shown.contains(BY_AGENT) && !shown.contains("person"), "{shown}");
}

//! A release's corpus in two shards.

use std::fs;

use folklore_tests::{Node, PATIENCE, node::text, until};
use serde_json::{Value, json};

use super::{FLEET_RELEASE, assert_same_answers, dial, recorded, unpack};

const HOLDERS: [&str; 2] = ["first", "second"];

fn holder(name: &str) -> Node {
    let mut node = Node::unmade(name);
    unpack(FLEET_RELEASE, "shards.tar.gz", node.scratch());
    node.reserve_peer_port();
    node.up();
    node
}

fn ticket() -> String {
    text(&recorded(FLEET_RELEASE, "shards.jsonl")[0]["ticket"])
}

#[test]
fn each_holder_keeps_its_shard_and_another_import_picks_the_same_lessons() {
    for (name, shard) in HOLDERS.into_iter().zip(["1/2", "2/2"]) {
        let node = holder(name);
        assert_same_answers(FLEET_RELEASE, &format!("shards-{name}.jsonl"), &node, |_| true);
        let released = node.lesson_ids();
        let corpus = node.scratch().join("corpus.jsonl");
        node.json(["import", corpus.to_str().unwrap(), "--bank", "corpus", "--shard", shard]);
        assert_eq!(node.lesson_ids(), released);
    }
}

#[test]
fn the_released_ticket_lets_a_new_member_search_every_shard() {
    let holders = HOLDERS.map(holder);
    let mut member = Node::new("member");
    for holder in &holders {
        dial(&mut member, holder);
    }
    member.up();
    member.json(["bank", "join", &ticket(), "--query-only"]);
    let corpus = fs::read_to_string(holders[0].scratch().join("corpus.jsonl")).unwrap();
    assert_eq!(corpus.lines().count(), 8);
    for line in corpus.lines() {
        let lesson: Value = serde_json::from_str(line).unwrap();
        until(&format!("a hit for {line}"), PATIENCE, || {
            let answer = member.recall(&json!({"task": lesson["title"], "bank": "corpus"}));
            (answer["hits"][0]["lesson"]["content"] == lesson["content"]).then_some(())
        });
    }
}

//! A release's corpus in two shards, and an earlier release's banks that are only named like shards.

use std::fs;

use folklore_tests::{Node, PATIENCE, node::text, until};
use serde_json::{Value, json};

use super::{
    ADVICE_RELEASE, FLEET_RELEASE, RELEASES_WITH_FLEETS, assert_same_answers, dial, distinct, recorded, unpack,
};

const HOLDERS: [&str; 2] = ["first", "second"];

fn holder(release: &str, name: &str) -> Node {
    let mut node = Node::unmade(name);
    unpack(release, "shards.tar.gz", node.scratch());
    node.reserve_peer_port();
    node.up();
    node
}

fn ticket(release: &str) -> String {
    text(&recorded(release, "shards.jsonl")[0]["ticket"])
}

#[test]
fn each_holder_keeps_its_shard_and_another_import_picks_the_same_lessons() {
    for release in RELEASES_WITH_FLEETS {
        for (name, shard) in HOLDERS.into_iter().zip(["1/2", "2/2"]) {
            let node = holder(release, name);
            assert_same_answers(release, &format!("shards-{name}.jsonl"), &node, |_| true);
            let released = node.lesson_ids();
            let corpus = node.scratch().join("corpus.jsonl");
            node.json(["import", corpus.to_str().unwrap(), "--bank", "corpus", "--shard", shard]);
            assert_eq!(node.lesson_ids(), released);
        }
    }
}

#[test]
fn the_released_ticket_lets_a_new_member_search_every_shard() {
    for release in distinct(RELEASES_WITH_FLEETS) {
        let holders = HOLDERS.map(|name| holder(release, name));
        let whole = ticket(release);
        // A copy with a history notices that its home was unpacked, and then counts as restored.
        if release != FLEET_RELEASE {
            for (holder, shard) in holders.iter().zip(["1/2", "2/2"]) {
                let banks = holder.json(["bank", "list"]);
                assert_eq!(banks["incomplete"].as_array().map(Vec::len), Some(1), "{banks}");
                holder.json(["bank", "join", &whole, "--shard", shard, "--assume-complete"]);
            }
        }
        let (first, second) = whole.split_once('+').unwrap();
        for ticket in [whole.as_str(), first, second] {
            search_every_shard(&holders, ticket);
        }
    }
}

fn search_every_shard(holders: &[Node], ticket: &str) {
    let mut member = Node::new("member");
    for holder in holders {
        dial(&mut member, holder);
    }
    member.up();
    assert_eq!(member.json(["bank", "join", ticket, "--query-only"])["name"], "corpus");
    let corpus = fs::read_to_string(holders[0].scratch().join("corpus.jsonl")).unwrap();
    assert_eq!(corpus.lines().count(), 8);
    for line in corpus.lines() {
        let lesson: Value = serde_json::from_str(line).unwrap();
        until(&format!("a hit for {line}"), PATIENCE, || {
            let answer = member.recall(&json!({"task": lesson["title"], "bank": "corpus"}));
            (answer["hits"][0]["lesson"]["content"] == lesson["content"] && answer["note"].is_null()).then_some(())
        });
    }
}

fn lookalike_home(name: &str) -> Node {
    let node = Node::unmade(name);
    unpack(ADVICE_RELEASE, "lookalikes.tar.gz", node.scratch());
    node
}

#[test]
fn an_older_bank_with_the_name_of_a_shard_stays_one_bank_for_old_and_new_members() {
    let [mut owner, mut member] = ["owner", "member"].map(lookalike_home);
    let mut newcomer = Node::new("newcomer");
    owner.up();
    for node in [&mut member, &mut newcomer] {
        dial(node, &owner);
        node.up();
    }
    assert_same_answers(ADVICE_RELEASE, "lookalikes-owner.jsonl", &owner, |_| true);
    assert_same_answers(ADVICE_RELEASE, "lookalikes-member.jsonl", &member, |_| true);
    let ticket = text(&recorded(ADVICE_RELEASE, "lookalikes.jsonl")[0]["ticket"]);
    assert_eq!(newcomer.json(["bank", "join", &ticket])["name"], "x@1/2");

    let nodes = [&owner, &member, &newcomer];
    let subjects = ["kettle", "ladder", "magnet", "anchor", "barrel", "candle", "funnel", "hammer", "pulley"];
    for (subject, node) in subjects.into_iter().zip(nodes.into_iter().cycle()) {
        let title = format!("Mend the {subject}");
        let content = format!("Turn the {subject} over.");
        node.teach(&json!({"kind": "strategy", "title": title, "content": content, "bank": "x@1/2"}));
    }
    for node in nodes {
        until("all lessons", PATIENCE, || (node.lesson_ids().len() == 8 + subjects.len()).then_some(()));
        assert!(node.json(["bank", "list"])["shards"].is_null());
        assert_eq!(node.json(["doctor"])["ok"], true);
    }
    assert!(!text(&owner.json(["bank", "invite", "x@1/2"])["ticket"]).contains('+'));
    assert!(member.printed(&["bank", "use"], None).contains("x@1/2"));
    owner.run(["bank", "create", "x", "--shards", "2"]).code(2);
}

//! Answers, `doctor` and exports say when a shard's copy is empty or stale, and only then.

use std::fs;

use folklore_tests::{Node, PATIENCE, node::text, relay::Link, until};
use serde_json::json;

use super::sharded_bank::{TOPICS, await_all_shards, member, search, shard_health, two_shards};

const SECOND: &str = "corpus@2/2";

fn holder(name: &str, ticket: &str) -> Node {
    let node = Node::started(name);
    node.json(["bank", "join", ticket, "--shard", "2/2"]);
    node
}

fn await_partial_answer(node: &Node) {
    until("a partial answer", PATIENCE, || {
        search(node, "upgrade")["note"].as_str()?.starts_with("a partial answer from bank \"corpus@2/2\"").then_some(())
    });
}

fn await_copies(node: &Node, copies: u64) {
    until("the copies", PATIENCE, || (shard_health(node, SECOND)["copies"] == copies).then_some(()));
}

#[test]
fn empty_replacements_are_incomplete_until_the_shard_is_imported_again() {
    let ([first, mut lost], ticket) = two_shards();
    await_all_shards(&first);
    let lost_id = lost.id();
    let lessons = lost.lesson_ids().len();
    lost.kill();
    first.json(["peers", "drop", &lost_id]);
    let [third, fourth] = ["third", "fourth"].map(|name| holder(name, &ticket));
    until("their sync", PATIENCE, || third.peer(&fourth.id()).filter(|peer| peer["last_sync"].is_string()));
    for node in [&third, &fourth, &first] {
        let health = shard_health(node, SECOND);
        assert!(text(&health["problem"]).contains("--shard 2/2 --import"), "{health}");
    }
    await_copies(&first, 0);
    await_partial_answer(&first);
    await_partial_answer(&third);
    assert!(third.run(["export", "--bank", SECOND]).ok().stderr.contains("may lack lessons"));

    let corpus = first.scratch().join("corpus.jsonl").display().to_string();
    third.json(["bank", "join", &ticket, "--shard", "2/2", "--import", &corpus]);
    await_copies(&first, 2);
    await_all_shards(&first);
    until("the copy", PATIENCE, || (fourth.lesson_ids().len() == lessons).then_some(()));
}

#[test]
fn a_shard_without_lessons_is_complete_and_a_loss_can_be_accepted() {
    let owner = Node::started("owner");
    let ticket = text(&owner.json(["bank", "create", "corpus", "--shards", "2"])["ticket"]);
    let mut lost = holder("lost", &ticket);
    await_all_shards(&owner);
    lost.kill();
    let replacement = holder("replacement", &ticket);
    await_partial_answer(&owner);
    replacement.json(["bank", "join", &ticket, "--shard", "2/2", "--assume-complete"]);
    await_all_shards(&owner);
}

#[test]
fn the_survivor_of_two_holders_is_complete_and_the_one_that_returns_alone_is_stale() {
    let ([first, mut second], ticket) = two_shards();
    let mut third = holder("third", &ticket);
    let third_id = third.id();
    let second_id = second.id();
    for node in [&first, &third, &second] {
        await_copies(node, 2);
    }
    second.kill();
    until("the loss", PATIENCE, || (!third.is_connected(&second_id)).then_some(()));
    assert_eq!(shard_health(&third, SECOND)["holders"], json!([third_id]));
    await_all_shards(&first);

    third.kill();
    second.up();
    await_partial_answer(&first);
    assert!(text(&shard_health(&second, SECOND)["problem"]).contains(&third_id));
    second.json(["peers", "drop", &third_id]);
    await_all_shards(&first);
}

#[test]
fn a_sole_holder_is_incomplete_after_a_restore_and_after_losing_its_database() {
    let ([first, mut second], ticket) = two_shards();
    let assert_incomplete = |node: &Node| {
        let health = shard_health(node, SECOND);
        assert!(text(&health["problem"]).contains("restored, moved or has lost data"), "{health}");
        await_partial_answer(&first);
    };
    let backup = second.scratch().join("backup").display().to_string();
    second.json(["backup", &backup]);
    second.kill();
    second.json(["restore", &backup, "--force"]);
    second.up();
    assert_incomplete(&second);
    second.json(["bank", "join", &ticket, "--shard", "2/2", "--assume-complete"]);
    await_all_shards(&first);

    second.kill();
    fs::remove_dir_all(second.data().join("store")).unwrap();
    second.up();
    assert_incomplete(&second);
    let corpus = first.scratch().join("corpus.jsonl").display().to_string();
    second.json(["bank", "join", &ticket, "--shard", "2/2", "--import", &corpus]);
    await_all_shards(&first);
}

#[test]
fn a_public_bank_that_is_created_again_after_its_loss_is_incomplete_also_after_a_restart() {
    let mut owner = Node::started("owner");
    let create = ["bank", "create", "corpus", "--shards", "2", "--public"];
    owner.json(create);
    owner.kill();
    fs::remove_dir_all(owner.data().join("store")).unwrap();
    owner.up();
    owner.json(create);
    owner.kill();
    owner.up();
    let health = shard_health(&owner, "corpus@1/2");
    assert!(text(&health["problem"]).contains("restored, moved or has lost data"), "{health}");
}

#[test]
fn a_holder_that_is_cut_off_is_stale_until_it_has_what_it_missed() {
    let [mut owner, mut other] = ["owner", "other"].map(Node::new);
    // A laptop would not be missed.
    owner.env.push(("FOLKLORE_NODE_ALWAYS_ON".into(), "true".into()));
    let link = Link::between(&mut owner, &mut other);
    let ticket = text(&owner.json(["bank", "create", "corpus", "--shards", "2"])["ticket"]);
    for node in [&owner, &other] {
        node.json(["bank", "join", &ticket]);
        await_all_shards(node);
    }
    await_copies(&other, 2);

    link.cut();
    link.seen_as_cut(&owner, &other);
    await_copies(&other, 0);
    assert!(text(&search(&other, "hinges")["note"]).contains("a partial answer"));
    // This title belongs to the second shard.
    let missed =
        owner.teach(&json!({"kind": "strategy", "title": "Oil the hinges", "content": "Use a rag.", "bank": "corpus"}));
    assert!(search(&owner, "hinges")["note"].is_null());

    link.heal();
    await_copies(&other, 2);
    assert_eq!(other.lesson_ids(), [missed]);
    await_all_shards(&other);
}

#[test]
fn an_export_has_the_whole_bank_or_names_the_missing_shards() {
    let ([first, _second], ticket) = two_shards();
    for args in [&["export", "--bank", "corpus"][..], &["export"]] {
        assert!(first.run(args).ok().stderr.contains("only queries 'corpus@2/2',"));
    }
    assert_eq!(first.run(["export", "--bank", "corpus@1/2"]).ok().stderr, "");

    let member = member(&ticket);
    let file = member.scratch().join("export.jsonl").display().to_string();
    let export = || member.json(["export", "--bank", "corpus", "--out", &file]);
    assert!(text(&export()["note"]).contains("'corpus@1/2', 'corpus@2/2'"));
    member.json(["bank", "join", &ticket]);
    let whole = until("the whole bank", PATIENCE, || Some(export()).filter(|report| report["note"].is_null()));
    assert_eq!(whole["lessons"], TOPICS.len());
}

//! A command that takes a sharded bank covers all its shards, or refuses.

use std::collections::BTreeSet;

use folklore_tests::{Node, PATIENCE, inputs::write, node::text, until};
use serde_json::{Value, json};

use super::sharded_bank::{TOPICS, await_all_shards, two_shards};

fn member(node: &Node, bank: &str, id: &str) -> Option<Value> {
    let list = node.json(["bank", "members", bank]);
    list["members"].as_array().unwrap().iter().find(|member| member["node"] == id).cloned()
}

fn exported(node: &Node, bank: &str) -> usize {
    node.run(["export", "--bank", bank]).ok().stdout.lines().count()
}

#[test]
fn an_owner_closes_a_bank_only_after_copying_its_shards_and_keeps_everyone_in_all() {
    let ([mut owner, mut holder], ticket) = two_shards();
    let holder_id = holder.id();
    until("the holder", PATIENCE, || member(&owner, "corpus@2/2", &holder_id));
    holder.stop();
    owner.json(["bank", "join", &ticket]);
    owner.stop();
    owner.up();
    let close = ["bank", "policy", "corpus", "--close"];
    for refused in [owner.run(close), owner.run(["bank", "remove", &holder_id, "--bank", "corpus"])] {
        assert!(refused.code(5).stdout.contains("'corpus@2/2' may be incomplete"));
    }

    holder.up();
    // Both daemons may have new ports.
    let ticket = text(&owner.json(["bank", "invite", "corpus"])["ticket"]);
    holder.json(["bank", "join", &ticket, "--shard", "2/2"]);
    until("the closing", PATIENCE, || owner.run(close).stdout.contains("tickets_closed").then_some(()));
    assert_eq!(exported(&owner, "corpus"), TOPICS.len());
    for shard in ["corpus@1/2", "corpus@2/2"] {
        assert_eq!(member(&owner, shard, &holder_id).unwrap()["may_write"], true, "{shard}");
    }
}

#[test]
fn closing_keeps_a_member_in_a_shard_that_has_never_seen_it() {
    let [owner, reader] = ["owner", "reader"].map(Node::started);
    let ticket = text(&owner.json(["bank", "create", "corpus", "--shards", "2"])["ticket"]);
    super::join(&reader, &ticket, &[]);
    until("the reader", PATIENCE, || member(&owner, "corpus@1/2", &reader.id()));
    owner.json(["bank", "policy", "corpus", "--close"]);
    assert_eq!(member(&owner, "corpus@2/2", &reader.id()).unwrap()["may_read"], true);
}

#[test]
fn the_holder_of_the_second_shard_exports_bundles_and_imports_its_own() {
    let ([_first, second], _) = two_shards();
    await_all_shards(&second);
    let held = second.lesson_ids().len();
    assert!(held > 0);
    assert_eq!(["corpus", "corpus@1/2", "corpus@2/2"].map(|bank| exported(&second, bank)), [held, 0, held]);

    let file = second.scratch().join("corpus.bundle").display().to_string();
    let bundle = |bank: &str| second.run(["bundle", "write", &file, "--bank", bank]);
    assert!(bundle("corpus").code(2).stdout.contains("corpus@2/2"));
    second.run(["bundle", "write", &file]).code(2);
    assert!(bundle("corpus@1/2").code(5).stdout.contains("only queries"));
    assert_eq!(bundle("corpus@2/2").ok().json()["records"], held);

    let own = member(&second, "corpus", &second.id()).unwrap();
    assert_eq!((&own["records"], &own["query_only"]), (&json!(held), &json!(false)));

    let lesson = json!({"kind": "strategy", "title": "How do I rotate logs?", "content": "Use logrotate."});
    let file = write(second.scratch(), "more.jsonl", lesson.to_string().as_bytes()).display().to_string();
    assert_eq!(second.json(["import", &file, "--bank", "corpus", "--shard", "2/2"])["bank_name"], "corpus@2/2");
}

#[test]
fn a_fleet_site_counts_the_lessons_of_all_shards() {
    let ([_first, _second], ticket) = two_shards();
    let site = Node::started("site");
    site.json(["bank", "join", &ticket]);
    until("the copy", PATIENCE, || (site.lesson_ids().len() == TOPICS.len()).then_some(()));
    assert_eq!(site.json(["fleet", "join", &ticket])["lessons"], TOPICS.len());
}

#[test]
fn a_public_bank_takes_contributions_in_all_shards_and_is_not_published_whole() {
    let node = Node::started("curator");
    let share = |topic: &&str| {
        let lesson = json!({"kind": "strategy", "title": format!("How do I upgrade {topic} safely?"), "content": format!("Read the {topic} changelog first.")});
        text(&node.json(["share", &node.teach(&lesson), "--yes"])["bank_name"])
    };
    let ticket = text(&node.json(["bank", "create", "corpus", "--shards", "2", "--public"])["ticket"]);
    node.json(["bank", "join", &ticket]);
    assert_eq!(TOPICS.iter().map(share).collect::<BTreeSet<_>>().len(), 2);

    let repository = node.scratch().display().to_string();
    assert!(node.run(["bank", "publish", "corpus", &repository]).code(2).stdout.contains("corpus@1/2"));
    node.run(["bank", "create", "corpus"]).code(2);
}

#[test]
fn a_bank_whose_name_only_looks_like_a_shard_is_still_bundled_by_default() {
    let node = Node::started("node");
    node.json(["bank", "create", "x@1/2"]);
    node.json(["bank", "use", "x@1/2"]);
    let file = node.scratch().join("x.bundle").display().to_string();
    node.json(["bundle", "write", &file]);
    node.json(["bundle", "write", &file, "--bank", "x@1/2"]);
}

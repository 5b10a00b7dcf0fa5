//! Removing members, leaving, access lists and quotas.

use folklore_tests::{Node, PATIENCE, inputs::lesson, node::same_root, until};
use serde_json::json;

use super::{assert_locked_out, assert_ticket_refused, cli, invite, join, member, wait_for_lesson, wait_for_status};

#[test]
fn a_removed_node_gets_nothing_and_cannot_return_under_a_new_key() {
    let mut owner = Node::started("owner");
    let (bank, ticket) = (owner.default_bank(), owner.ticket());
    let [kept, mut removed] = ["kept", "removed"].map(|name| member(name, &owner, &ticket));
    let ticket_of_kept = invite(&kept, &bank);
    join(&removed, &kept, &ticket_of_kept);
    let earlier = removed.teach(&lesson("north"));
    wait_for_lesson(&owner, &earlier);

    kept.run(["bank", "remove", &removed.id(), "--bank", &bank]).code(5);
    owner.run(["bank", "remove", &owner.id()]).code(5);
    let (id, change) = (removed.id(), owner.json(["bank", "remove", &removed.id()]));
    assert_eq!((&change["tickets_closed"], &change["kept"]), (&json!(true), &json!([kept.id()])));
    wait_for_status(&kept, &id, "removed");
    owner.kill();
    owner.up();

    let (later, secret) = (removed.teach(&lesson("east")), kept.teach(&lesson("south")));
    kept.json(["begin", "Plan the merger", "--bank", &bank]);
    wait_for_lesson(&owner, &secret);
    assert_locked_out(&removed, &secret);
    let recalled = removed.recall(&json!({"task": lesson("south")["task"], "scope": "network", "k": 5}));
    assert!(!recalled.to_string().contains(&secret), "{recalled}");
    assert_eq!(cli(&removed, "runs")["runs"], json!([]));
    for node in [&owner, &kept] {
        node.run(["show", &later]).code(4);
        cli(node, "sync --wait");
    }

    // The ticket may list the removed node as a holder, and that node would hand out the copy that it keeps.
    removed.stop();
    let newcomer = assert_ticket_refused(&ticket_of_kept, &earlier);
    cli(&removed, "key rotate");
    removed.up();
    assert_locked_out(&removed, &secret);

    owner.json(["bank", "admit", &newcomer.id()]);
    wait_for_lesson(&newcomer, &earlier);
    owner.json(["bank", "remove", &id, "--purge"]);
    assert_eq!(owner.lesson_ids(), [secret]);
}

#[test]
fn a_node_that_left_stays_out_after_a_restart_and_can_rejoin() {
    let owner = Node::started("owner");
    let (bank, ticket) = (owner.default_bank(), invite(&owner, "--single-use"));
    owner.teach(&lesson("north"));
    let mut node = member("node", &owner, &ticket);
    node.json(["bank", "use", &bank]);
    owner.run(["bank", "leave", &bank]).code(5);
    assert_ne!(cli(&node, "bank leave home")["default"]["bank"], bank);
    wait_for_status(&owner, &node.id(), "left");
    let later = owner.teach(&lesson("south"));
    node.kill();
    node.up();
    assert!(node.lessons().is_empty() && !cli(&node, "bank list").to_string().contains(&bank));
    node.run_with(["teach", "--bank", &bank], &lesson("east").to_string()).code(4);
    cli(&node, "doctor");

    join(&node, &owner, &ticket);
    wait_for_lesson(&node, &later);
    wait_for_status(&owner, &node.id(), "member");
}

#[test]
fn a_dropped_peer_is_not_dialled_after_a_restart() {
    let mut owner = Node::started("owner");
    let (id, mut node) = (owner.id(), member("node", &owner, &owner.ticket()));
    owner.stop();
    node.json(["peers", "drop", &id]);
    node.kill();
    node.up();
    assert_eq!(cli(&node, "peers"), json!({"peers": [], "dialing": []}));
    node.run(["peers", "drop", &id]).code(4);
}

#[test]
fn reader_and_writer_lists_apply_until_they_are_lifted() {
    let owner = Node::started("owner");
    let [reader, other] = ["reader", "other"].map(|name| member(name, &owner, &owner.ticket()));
    reader.run(["bank", "policy", "--review", "on"]).code(5);
    owner.run(["bank", "policy", "--readers", "nonsense"]).code(2);
    owner.json(["bank", "policy", "--readers", &reader.id(), "--writers", "none"]);
    same_root(&owner, &reader, &owner.default_bank());
    let id = owner.teach(&lesson("north"));
    wait_for_lesson(&reader, &id);
    reader.run_with(["teach"], &lesson("south").to_string()).code(5);
    assert_locked_out(&other, &id);

    assert_eq!(cli(&owner, "bank policy --readers anyone")["writers"], json!([]));
    wait_for_lesson(&other, &id);
}

#[test]
fn quotas_hold_against_writers_that_have_not_heard_of_them() {
    let mut owner = Node::started("owner");
    let mut writers = [invite(&owner, "--name ci"), owner.ticket(), owner.ticket()].map(|it| member("w", &owner, &it));
    let ids = writers.each_ref().map(Node::id);
    writers.iter_mut().for_each(Node::kill);
    cli(&owner, "bank policy --author-quota 3 --unvouched-quota 4");
    owner.stop();
    for (writer, wing) in writers.iter_mut().zip(["north", "south", "east"]) {
        writer.up();
        (0..5).for_each(|n| assert_eq!(writer.http().post("teach", &lesson(&format!("{wing}{n}"))).0, 200));
    }
    owner.up();
    cli(&owner, "sync --wait");
    let records = |id: &str| wait_for_status(&owner, id, "guest")["records"].as_u64().unwrap();
    assert_eq!((owner.lessons().len(), records(&ids[1]) + records(&ids[2])), (7, 4));
    until("the quota to arrive", PATIENCE, || (cli(&writers[0], "bank policy")["author_quota"] == 3).then_some(()));
    assert!(writers[0].run_with(["teach"], &lesson("west").to_string()).code(5).stderr.contains("quota"));

    cli(&owner, "bank policy --author-quota 100 --unvouched-quota 100");
    until("the declined records", PATIENCE, || (owner.lessons().len() == 15).then_some(()));
}

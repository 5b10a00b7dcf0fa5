//! Bundles between nodes that are never up at the same time.

use std::fs;

use folklore_tests::{
    Node,
    http_client::HttpClient,
    node::{join, same_root, text},
};
use serde_json::json;

use super::{damaged, edited, path, teach};

/// Writes the owner's bundle and stops the owner. Returns a new member, and the file.
fn carry(owner: &mut Node) -> (Node, String) {
    let (ticket, file) = (owner.ticket(), path(owner, "bundle"));
    owner.json(["bundle", "write", &file]);
    owner.stop();
    let member = Node::started("member");
    assert!(member.run(["bundle", "read", &file]).code(4).one_line().contains("bank join"));
    member.json(["bank", "join", &ticket]);
    (member, file)
}

#[test]
fn bundles_carry_signed_claims_both_ways_and_on_to_peers() {
    let mut owner = Node::started("owner");
    let [kept, withdrawn] = ["north", "south"].map(|queue| teach(&owner, queue, &format!("Drain {queue}.")));
    owner.json(["withdraw", &withdrawn]);
    let (author, bank) = (owner.id(), owner.default_bank());
    let (mut member, file) = carry(&mut owner);
    for (stored, known) in [(3, 0), (0, 3)] {
        let report = member.json(["bundle", "read", &file]);
        assert_eq!(json!([report["stored"], report["known"]]), json!([stored, known]));
    }
    assert_eq!((member.lessons().len(), &member.show(&kept)["authors"]), (1, &json!([author])));
    member.json(["forget", &kept]);
    member.json(["bundle", "read", &file]);
    assert!(member.lessons().is_empty());

    let reply = teach(&member, "east", "Drain east.");
    member.json(["bundle", "write", &file]);
    let root = member.held_root(&bank);
    member.stop();
    owner.up();
    let peer = Node::started("peer");
    join(&owner, &peer);
    assert_eq!(owner.json(["bundle", "read", &file])["stored"], 1);
    assert_eq!(same_root(&owner, &peer, &bank), root);
    assert!(peer.lesson_ids().contains(&reply));
}

#[test]
fn a_bundle_is_subject_to_membership() {
    let (mut owner, mut member) = (Node::started("owner"), Node::started("member"));
    let ticket = text(&owner.json(["bank", "invite", "--name", "ship"])["ticket"]);
    owner.stop();
    member.json(["bank", "join", &ticket]);
    let [(early, lesson), (late, _)] = ["early", "late"].map(|name| {
        let (file, lesson) = (path(&member, name), teach(&member, name, &format!("Sail {name}.")));
        member.json(["bundle", "write", &file]);
        (file, lesson)
    });
    let key = member.id();
    member.stop();
    owner.up();
    owner.json(["bundle", "read", &early]);
    owner.json(["bank", "remove", &key]);
    assert_eq!(owner.run(["bundle", "read", &late]).code(6).json()["declined"], 1);
    assert_eq!(owner.lesson_ids(), [lesson]);
}

#[test]
fn a_damaged_or_forged_bundle_stores_nothing() {
    let mut owner = Node::started("owner");
    teach(&owner, "Restart", "Drain the queue.");
    let (member, file) = carry(&mut owner);
    let intact = fs::read(&file).unwrap();
    for (bytes, error) in damaged(&intact).into_iter().chain([(edited(&intact, "Drain", "Erase"), "altered")]) {
        fs::write(&file, bytes).unwrap();
        assert!(member.run(["bundle", "read", &file]).code(2).one_line().contains(error), "{error}");
    }
    fs::write(&file, edited(&intact, "person", "parson")).unwrap();
    assert_eq!(member.run(["bundle", "read", &file]).code(6).json()["invalid"], 1);
    assert_eq!(member.bank(&member.default_bank())["records"], 0);
}

#[test]
fn downloads_stay_within_a_tokens_reach() {
    let node = Node::started("node");
    node.json(["bank", "create", "team"]);
    let [confined, admin, writer] = ["a --scope admin --bank team", "b --scope admin", "c --scope write"].map(|args| {
        let created = node.json(["token", "create"].into_iter().chain(args.split(' ')));
        HttpClient::new(node.http().address, &text(&created["token"]))
    });
    assert_eq!(confined.post("bundle/write", &json!({"bank": "home"})).0, 404);
    assert_eq!(writer.post("bundle/write", &json!({})).0, 403);
    assert_eq!(admin.post("bundle/write", &json!({"bank": "hooks-local"})).0, 403);
    assert_eq!(admin.get("backup").0, 403);
}

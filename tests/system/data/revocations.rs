//! A restore over a later state of the same home grants no access that was taken away.

use std::fs;

use folklore_tests::{
    Node,
    http_client::HttpClient,
    node::{join, text},
};
use serde_json::{Value, json};

use super::{path, teach};

fn back_up(node: &Node) -> String {
    let file = path(node, "backup");
    node.json(["backup", &file]);
    file
}

fn restore(node: &mut Node, file: &str) -> Value {
    node.stop();
    let restored = node.json(["restore", "--force", file]);
    node.up();
    restored
}

fn accepts(node: &Node, token: &str) -> bool {
    HttpClient::new(node.notice().unwrap().0, token).post("list", &json!({})).0 == 200
}

#[test]
fn a_revoked_token_stays_revoked_even_if_its_name_is_used_again() {
    let mut node = Node::started("node");
    let create = |node: &Node, name: &str| text(&node.json(["token", "create", name])["token"]);
    let tokens = ["kept", "revoked", "renewed"].map(|name| create(&node, name));
    let file = back_up(&node);
    node.json(["token", "revoke", "revoked"]);
    node.json(["token", "revoke", "renewed"]);
    create(&node, "renewed");
    for _ in 0..2 {
        assert_eq!(restore(&mut node, &file)["revoked_tokens"], json!(["revoked", "renewed"]));
        assert_eq!(tokens.each_ref().map(|token| accepts(&node, token)), [true, false, false]);
    }

    let mut other = Node::started("other");
    node.stop();
    assert_eq!(restore(&mut other, &file)["revocations_kept"], false);
    assert!(accepts(&other, &tokens[0]), "another home has revoked nothing");
}

#[test]
fn a_supplied_token_that_was_removed_or_rotated_stays_so() {
    let mut node = Node::started("node");
    let [removed, old, new] = ["a", "b", "c"].map(|letter| letter.repeat(32));
    let home = node.data().to_owned();
    let write = |name: &str, text: &str| fs::write(home.join(name), text).unwrap();
    let settings = fs::read_to_string(home.join("folklore.toml")).unwrap_or_default();
    let settings = format!("{settings}\n[tokens.agents]\nfile = 'agents.key'\n");
    write("folklore.toml", &format!("{settings}[tokens.contractor]\nfile = 'contractor.key'\nscope = 'admin'\n"));
    write("contractor.key", &removed);
    write("agents.key", &old);
    let file = back_up(&node);
    write("folklore.toml", &settings);
    write("agents.key", &new);

    let restored = restore(&mut node, &file);
    assert_eq!(restored["revoked_tokens"], json!(["contractor"]));
    assert_eq!(restored["kept_secrets"], json!(["agents.key"]));
    assert_eq!([removed, old, new].map(|token| accepts(&node, &token)), [false, false, true]);
}

#[test]
fn a_removed_member_and_a_revoked_invitation_need_no_peer_to_stay_so() {
    let (mut owner, mut member) = (Node::started("owner"), Node::started("member"));
    let bank = join(&owner, &member);
    let member_id = member.id();
    member.stop();
    owner.json(["bank", "invite", &bank, "--name", "contractor"]);
    let file = back_up(&owner);
    let access = |node: &Node| {
        let members = node.http().post("bank/members", &json!({"bank": bank})).1;
        let removed = members["members"].as_array().unwrap().iter().find(|it| it["node"] == member_id.as_str());
        (removed.map(|it| it["status"].clone()), members["invitations"].clone())
    };
    let before = access(&owner);
    owner.json(["bank", "remove", &member_id, "--bank", &bank]);
    owner.json(["bank", "revoke", "contractor", "--bank", &bank]);
    let after = access(&owner);
    assert!(before.0 != after.0 && before.1 != after.1, "{before:?} {after:?}");

    assert_eq!(restore(&mut owner, &file)["revocations_kept"], true);
    assert_eq!(access(&owner), after);
}

#[test]
fn a_retired_key_stays_retired() {
    let mut node = Node::started("node");
    let (old_id, lesson) = (node.id(), teach(&node, "Kiln", "Let the kiln cool overnight."));
    let file = back_up(&node);
    node.stop();
    node.json(["key", "rotate"]);
    node.up();
    let new_id = text(&node.status()["node"]);
    assert_ne!(new_id, old_id);

    assert_eq!(restore(&mut node, &file)["node"], new_id);
    let later = teach(&node, "Glaze", "Stir the glaze before each dip.");
    assert!([lesson, later].iter().all(|id| node.lesson_ids().contains(id)));
}

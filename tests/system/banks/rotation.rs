//! Key rotation.

use std::fs;

use folklore_tests::{Node, inputs::lesson};

use super::{assert_locked_out, cli, invite, member, wait_for_lesson, wait_for_status};

#[test]
fn a_members_new_key_inherits_its_role_and_the_old_key_is_locked_out() {
    let owner = Node::started("owner");
    cli(&owner, "bank policy --close");
    let ticket = invite(&owner, "--name laptop --single-use");
    let mut node = member("node", &owner, &ticket);
    let (old, earlier) = (node.id(), node.teach(&lesson("north")));
    let mut copy = Node::unmade("copy");
    copy.json(["init", "--join", &ticket]);
    fs::copy(node.data().join("identity.key"), copy.data().join("identity.key")).unwrap();

    assert!(node.run(["key", "rotate"]).code(1).stderr.contains("folklore down"));
    node.stop();
    let rotated = cli(&node, "key rotate");
    node.up();
    assert!(rotated["previous"] == old && rotated["node"] == node.id());
    assert_eq!(wait_for_status(&owner, &node.id(), "member")["voice"], "invitation laptop");
    wait_for_status(&owner, &old, "retired");
    assert_eq!(node.json(["withdraw", &earlier])["standing"]["state"], "withdrawn");
    let later = node.teach(&lesson("south"));
    wait_for_lesson(&owner, &later);
    copy.up();
    assert_locked_out(&copy, &later);
}

#[test]
fn an_owner_keeps_its_bank_through_an_interrupted_rotation() {
    let mut owner = Node::started("owner");
    cli(&owner, "bank policy --close");
    let (bank, mut node) = (owner.default_bank(), member("node", &owner, &owner.ticket()));
    owner.stop();
    let key = owner.data().join("identity.key");
    let (old, rotated) = (fs::read(&key).unwrap(), cli(&owner, "key rotate"));
    // The state just before the last step.
    fs::rename(&key, owner.data().join("identity.next")).unwrap();
    fs::write(&key, old).unwrap();
    owner.up();
    assert!(rotated["node"] == owner.id() && owner.default_bank() == bank);
    wait_for_status(&node, &owner.id(), "owner");
    node.stop();
    node.up();
    cli(&node, "sync --wait");

    let newcomer = member("newcomer", &owner, &owner.ticket());
    owner.json(["bank", "remove", &node.id()]);
    wait_for_status(&newcomer, &node.id(), "removed");
    cli(&owner, "doctor --verify");
}

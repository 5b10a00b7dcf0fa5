//! A node that its bank does not accept is told so when it teaches.

use super::*;

const WARNING: &str = "the team will not get this lesson";

/// The warning in the answer to a `teach` request.
fn warning(node: &Node) -> Option<String> {
    let (code, answer) =
        node.door().post("teach", &json!({"kind": "strategy", "title": "Hinges", "content": "Oil them."}));
    assert_eq!(code, 200, "{answer}");
    answer["warning"].as_str().map(str::to_owned)
}

#[track_caller]
fn wait_for_warning(node: &Node) {
    assert!(until("a warning", PATIENCE, || warning(node)).starts_with(WARNING));
}

#[test]
fn a_removed_member_is_warned_until_it_is_admitted_again() {
    let mut owner = Node::started("owner");
    let mut node = member("member", &owner, &invite(&owner, ""));
    // A restart saves the peers of each bank.
    node.stop();
    node.up();
    sync(&node);
    assert_eq!((warning(&node), warning(&owner)), (None, None));
    cli(&owner, &format!("bank remove {}", node.id()));
    wait_for_warning(&node);
    assert_eq!(warning(&owner), None);

    owner.stop();
    node.stop();
    node.up();
    assert!(warning(&node).is_some(), "it remembers the refusal while no member is online");
    owner.up();
    cli(&owner, &format!("bank admit {}", node.id()));
    until("no warning", PATIENCE, || warning(&node).is_none().then_some(()));
    owner.stop();
    assert_eq!(warning(&node), None, "being offline is no refusal");
}

#[test]
fn a_node_with_a_closed_ticket_is_warned() {
    let (owner, node) = (Node::started("owner"), Node::started("latecomer"));
    let ticket = invite(&owner, "");
    cli(&owner, "bank policy --close");
    node.json(["bank", "join", &ticket]);
    wait_for_warning(&node);
}

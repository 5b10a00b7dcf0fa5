//! A node that its bank does not accept is told so when it teaches.

use super::*;
use crate::hooks::conversation::Conversation;

const WARNING: &str = "the team will not get this lesson";

/// The warning in the answer to a `teach` request.
fn warning(node: &Node) -> Option<String> {
    let (code, answer) =
        node.http().post("teach", &json!({"kind": "strategy", "title": "Hinges", "content": "Oil them."}));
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

#[test]
fn every_way_to_teach_warns_a_removed_member() {
    let owner = Node::started("owner");
    let (bank, node) = (owner.default_bank(), member("member", &owner, &invite(&owner, "")));
    let notices = Conversation::new(&node, "app").bank(&bank).learn("png").notices().to_owned();
    assert!(notices.contains("learned") && !notices.contains(WARNING), "{notices}");
    cli(&owner, &format!("bank remove {}", node.id()));
    wait_for_warning(&node);

    let agent = Conversation::new(&node, "app").bank(&bank);
    agent.fail("zip");
    let request = agent.fix("zip").context().to_owned();
    let notices = agent.stop().notices().to_owned();
    assert!(notices.contains(WARNING), "{notices}");

    let episode = request.split("(episode=").nth(1).and_then(|rest| rest.split(')').next()).expect("a request");
    let mut command = folklore_tests::folklore(["teach", "--episode", episode, "Link with -lzip.", "--data"]);
    let printed = command.arg(node.data()).output().expect("the program runs").stdout;
    assert!(String::from_utf8_lossy(&printed).contains(WARNING), "{printed:?}");

    let client =
        json!({"protocolVersion": "2025-06-18", "capabilities": {}, "clientInfo": {"name": "test", "version": "1"}});
    let hello = json!({"jsonrpc": "2.0", "id": 0, "method": "initialize", "params": client});
    let params = json!({"name": "teach", "arguments": {"content": "Oil the hinges."}});
    let call = json!({"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": params});
    let answer = node.run_with(["mcp"], &format!("{hello}\n{call}\n")).stdout;
    assert!(answer.contains(WARNING), "{answer}");
}

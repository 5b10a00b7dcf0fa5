//! Banks with members: separation, access and trust, between real daemons.

mod erasure;
mod invitations;
mod members;
mod refusal;
mod rotation;
mod separation;
mod trust;

use folklore_tests::{
    Node, PATIENCE,
    node::{same_root, text},
    until,
};
use serde_json::{Value, json};

/// Runs a command line that must succeed.
#[track_caller]
fn cli(node: &Node, line: &str) -> Value {
    node.json(line.split_whitespace())
}

/// The ticket that `bank invite` prints for these arguments.
#[track_caller]
fn invite(node: &Node, args: &str) -> String {
    text(&cli(node, &format!("bank invite {args}"))["ticket"])
}

/// Joins a bank, waits until `node` and `host` hold the same records, and returns the bank's id.
#[track_caller]
fn join(node: &Node, host: &Node, ticket: &str) -> String {
    let bank = text(&node.json(["bank", "join", ticket])["bank"]);
    same_root(node, host, &bank);
    bank
}

#[track_caller]
fn teach(node: &Node, bank: &str, task: &str, content: &str) -> String {
    node.teach(&json!({"kind": "strategy", "title": task, "task": task, "content": content, "bank": bank}))
}

/// A new node that has joined with `ticket` and synced with `host`.
#[track_caller]
fn member(name: &str, host: &Node, ticket: &str) -> Node {
    let node = Node::started(name);
    join(&node, host, ticket);
    node
}

#[track_caller]
fn wait_for_lesson(node: &Node, id: &str) {
    until("a lesson to be listed", PATIENCE, || node.lesson_ids().into_iter().find(|listed| listed == id));
}

#[track_caller]
fn sync(node: &Node) {
    cli(node, "sync --wait --timeout 120");
}

/// `bank members` of the default bank.
fn members(node: &Node) -> Value {
    node.http().post("bank/members", &json!({})).1
}

/// Waits until `node` lists `key` with this status, and returns its entry.
#[track_caller]
fn wait_for_status(node: &Node, key: &str, status: &str) -> Value {
    let is_it = |member: &&Value| member["node"] == key && member["status"] == status;
    until(status, PATIENCE, || members(node)["members"].as_array()?.iter().find(is_it).cloned())
}

/// Checks that `node` reaches a member, is told that it has no access, and does not get `lesson`.
#[track_caller]
fn assert_locked_out(node: &Node, lesson: &str) {
    until("a refusal", PATIENCE, || members(node)["refusal"].is_string().then_some(()));
    let sync = node.run(["sync", "--wait", "--timeout", "1"]).code(1);
    assert!(sync.stderr.contains("owner"), "{sync:?}");
    node.run(["show", lesson]).code(4);
}

/// Checks that a new node gets nothing with `ticket`.
#[track_caller]
fn assert_ticket_refused(ticket: &str, lesson: &str) -> Node {
    let node = Node::started("latecomer");
    node.json(["bank", "join", ticket]);
    assert_locked_out(&node, lesson);
    node
}

//! Query-only members and sharded corpora, between real daemons.

mod advice;
mod agents;
mod finding;
mod member;
mod phrases;
mod refusals;
mod shard_copies;
mod sharded_bank;
mod sharded_commands;
mod shards;
mod withheld;

use folklore_tests::{Node, node::text};
use serde_json::{Value, json};

/// Joins as a query-only member and returns the response.
#[track_caller]
fn join(node: &Node, ticket: &str, flags: &[&str]) -> Value {
    node.json(["bank", "join", ticket, "--query-only"].iter().chain(flags))
}

#[track_caller]
fn sync(node: &Node) {
    node.json(["sync", "--wait", "--timeout", "60"]);
}

/// The default recall, with a deadline that a busy test machine meets.
#[track_caller]
fn recall(node: &Node, task: &str) -> Value {
    node.recall(&json!({"task": task, "deadline_ms": 30_000}))
}

fn top_id(answer: &Value) -> Option<String> {
    answer["hits"].get(0).map(|hit| text(&hit["lesson"]["id"]))
}

/// The number of searches that a node has received.
fn searches_seen(node: &Node) -> u64 {
    let (_, metrics) = node.http().request("GET", "/metrics", "").unwrap();
    let is_it = |line: &&str| ["messages_total", "\"in\"", "\"search\""].iter().all(|part| line.contains(part));
    metrics.lines().find(is_it).map_or(0, |line| line.rsplit(' ').next().unwrap().parse().unwrap())
}

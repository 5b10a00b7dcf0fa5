//! Taking data out of a node, bringing it back, and erasing it.

mod backup;
mod bundle;
mod erasure;
mod export;
mod full_disk;
mod revocations;

use folklore_tests::{
    Node,
    files::{self, contains},
    node::text,
};
use serde_json::{Value, json};

fn path(node: &Node, name: &str) -> String {
    node.scratch().join(name).to_str().unwrap().into()
}

fn teach(node: &Node, title: &str, content: &str) -> String {
    text(&post(node, "teach", json!({"kind": "strategy", "title": title, "content": content}))["id"])
}

#[track_caller]
fn post(node: &Node, operation: &str, request: Value) -> Value {
    let (status, response) = node.http().post(operation, &request);
    assert_eq!(status, 200, "{operation}: {response}");
    response
}

/// Records a run that quotes `customer` and teaches a lesson. Returns the response of `end`.
fn finish_run(node: &Node, name: &str, customer: &str) -> Value {
    let run = post(node, "begin", json!({"task": "Refund order 7", "task_key": customer, "name": name}))["run"].take();
    let (refund, frozen) = (r#"refund_payment {"order_id": "7"}"#, format!("Error: account of {customer} is frozen"));
    let steps = [(refund, &*frozen), (r#"request_review {"queue": "refunds"}"#, "review passed"), (refund, "refunded")];
    for (n, (action, observation)) in (1..).zip(steps) {
        post(node, "step", json!({"run": run, "n": n, "action": action, "observation": observation}));
    }
    post(node, "end", json!({"run": run, "outcome": "success"}))
}

fn converse(node: &Node, kind: Value) {
    let origin = json!({"agent": "codex", "session": "chat", "project": "shop"});
    post(node, "hook", json!({"id": kind["type"], "origin": origin, "kind": kind}));
}

fn run_names(node: &Node) -> Vec<String> {
    let runs = post(node, "runs", json!({"all": true}));
    let mut names: Vec<_> = runs["runs"].as_array().unwrap().iter().map(|run| text(&run["name"])).collect();
    names.sort();
    names
}

/// Truncated, extended and altered versions of a bundle or backup, each with the error that it must give.
fn damaged(intact: &[u8]) -> Vec<(Vec<u8>, &'static str)> {
    let mut versions = vec![(Vec::new(), "not a folklore"), ([intact, b"\n"].concat(), "truncated or altered")];
    for at in [16, 20, intact.len() / 2, intact.len() - 32, intact.len() - 1] {
        let mut altered = intact.to_vec();
        altered[at] ^= 1;
        versions.extend([altered, intact[..at].to_vec()].map(|bytes| (bytes, "truncated or altered")));
    }
    versions
}

/// Overwrites the first `old` in a bundle or backup, and repairs the file's checksum.
fn edited(intact: &[u8], old: &str, new: &str) -> Vec<u8> {
    let (header, compressed) = intact[..intact.len() - 32].split_at(files::find(intact, b"\n").unwrap() + 1);
    let mut content = zstd::decode_all(compressed).unwrap();
    let at = files::find(&content, old.as_bytes()).unwrap();
    content[at..at + old.len()].copy_from_slice(new.as_bytes());
    let file = [header, &zstd::encode_all(&content[..], 1).unwrap()].concat();
    [&file[..], blake3::hash(&file).as_bytes()].concat()
}

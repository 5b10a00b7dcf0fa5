//! A shared run moves between nodes that are not neighbours, and no node continues it once it knows better.

use std::time::Duration;

use folklore_tests::{
    Node, folklore,
    node::{join, same_root, text},
    until,
};
use serde_json::{Value, json};

const PATIENCE: Duration = Duration::from_secs(60);
const TASK: &str = "Refund order 7";

/// A node that is connected only to those whose ticket it has used, or that have used its own.
fn node(name: &str) -> Node {
    let mut node = Node::new(name);
    node.up_args.push("--no-introductions".into());
    node.reserve_peer_port();
    node.up();
    node
}

/// A hub, its bank, and members that reach each other only through the hub.
fn star<const N: usize>(names: [&str; N]) -> (Node, String, [Node; N]) {
    let hub = node("hub");
    let members = names.map(node);
    for member in &members {
        join(&hub, member);
    }
    let bank = hub.default_bank();
    (hub, bank, members)
}

fn begin(node: &Node, bank: &str) -> String {
    text(&node.json(["begin", TASK, "--name", "job", "--bank", bank])["run"])
}

fn try_step(node: &Node, run: &str, n: u32, action: &str) -> (u16, Value) {
    node.http().post("step", &json!({"run": run, "n": n, "action": action, "observation": "done"}))
}

#[track_caller]
fn step(node: &Node, run: &str, n: u32, action: &str) {
    let (code, reply) = try_step(node, run, n, action);
    assert_eq!(code, 200, "{reply}");
}

fn runs(node: &Node) -> Vec<Value> {
    node.http().post("runs", &json!({})).1["runs"].as_array().expect("a list").clone()
}

fn shown_runs(node: &Node) -> String {
    let output = folklore(["runs", "--data"]).arg(node.data()).output().expect("it starts");
    String::from_utf8(output.stdout).expect("text")
}

/// Waits until `holder` has stored that many steps of a run of `publisher`.
#[track_caller]
fn await_copy(holder: &Node, publisher: &Node, steps: u32) {
    let is_wanted = |run: &Value| run["copy_of"] == publisher.id() && run["steps"] == steps && run["held_by"].is_null();
    until("the copy", PATIENCE, || runs(holder).into_iter().find(is_wanted));
}

#[track_caller]
fn resume(node: &Node) -> Value {
    node.json(["resume", "job", "-k", "0"])
}

#[track_caller]
fn refusal(node: &Node, expected: &str) -> String {
    let ran = node.run(["resume", "job"]);
    assert!(ran.code != Some(0) && ran.stderr.contains(expected), "{}{}", ran.stdout, ran.stderr);
    ran.stderr
}

fn actions(resumed: &Value) -> Vec<String> {
    resumed["steps"].as_array().expect("steps").iter().map(|step| text(&step["action"])).collect()
}

#[test]
fn a_run_survives_two_failovers_and_its_end_reaches_a_node_that_returns() {
    let (hub, bank, [mut a, mut b, mut c]) = star(["a", "b", "c"]);
    let first = begin(&a, &bank);
    let long = "get order ".repeat(12_000);
    a.http().post("step", &json!({"run": first, "n": 2, "action": "refund", "started": true}));
    step(&a, &first, 1, &long);
    await_copy(&hub, &a, 1);
    a.kill();

    assert_eq!(runs(&b)[0]["held_by"], hub.id());
    let second = b.json(["resume", "--task", TASK]);
    assert_eq!(second["uncertain"][0]["action"], "refund");
    assert!(text(&second["note"]).contains("may have gone beyond step 1"), "{}", second["note"]);
    step(&b, &text(&second["run"]), 2, "refund");
    await_copy(&hub, &b, 2);
    same_root(&hub, &b, &bank);
    b.kill();

    same_root(&hub, &c, &bank);
    let third = resume(&c);
    assert_eq!(actions(&third), [long.as_str(), "refund"]);
    c.json(["end", &text(&third["run"]), "--outcome", "success"]);
    same_root(&hub, &c, &bank);
    c.kill();

    a.up();
    same_root(&hub, &a, &bank);
    refusal(&a, "has ended at node");
    assert_eq!(try_step(&a, &first, 2, "refund").0, 403);
    assert!(shown_runs(&a).contains("ended there (success)"));
    assert_eq!(runs(&hub), [] as [Value; 0]);

    // The name now belongs to a new job, which fails over like any other.
    step(&hub, &begin(&hub, &bank), 1, "get another order");
    assert_eq!(actions(&resume(&a)), ["get another order"]);
    same_root(&hub, &a, &bank);
    assert_eq!(resume(&hub)["branch"]["from"], a.id());
}

#[test]
fn a_live_agent_is_fenced_and_can_take_its_run_back() {
    let (hub, bank, [a, b]) = star(["a", "b"]);
    let mut run = begin(&a, &bank);
    for (n, (from, to)) in (1..).zip([(&a, &b), (&b, &a), (&a, &b), (&b, &a)]) {
        step(from, &run, n, "ask the clerk");
        let resumed = resume(to);
        assert_eq!((&resumed["name"], &resumed["next"]), (&json!("job"), &json!(n + 1)));
        same_root(&hub, to, &bank);
        same_root(&hub, from, &bank);
        let (code, reply) = try_step(from, &run, n + 1, "late");
        assert!(code == 403 && reply.to_string().contains("taken over"), "{reply}");
        run = text(&resumed["run"]);
    }
    assert_eq!(run, "job@3");
    assert_eq!(try_step(&a, "job@1", 5, "late").0, 403);
    assert_eq!(runs(&a).iter().filter(|run| run["copy_of"].is_null()).count(), 1);

    // The finished run is listed and fetched over two hops.
    let digest = text(&a.json(["end", &run, "--outcome", "failure"])["digest"]);
    assert_eq!(b.json(["attempts", TASK])["tasks"][0]["runs"][0]["run"], digest);
    let other = text(&b.json(["begin", TASK, "--bank", &bank])["run"]);
    step(&b, &other, 1, "refund");
    b.json(["end", &other, "--outcome", "success"]);
    let (code, prompt) = b.http().post("induce", &json!({"runs": [TASK], "ask": "contrast", "backend": "agent"}));
    assert!(code == 200 && prompt.to_string().contains("ask the clerk"), "{prompt}");
}

#[test]
fn concurrent_takeovers_resolve_alike_everywhere_and_lose_no_step() {
    let (mut hub, bank, [a, b]) = star(["a", "b"]);
    step(&hub, &begin(&hub, &bank), 1, "get order");
    await_copy(&a, &hub, 1);
    await_copy(&b, &hub, 1);
    hub.kill();
    for node in [&a, &b] {
        step(node, &text(&resume(node)["run"]), 2, &node.id()[40..]);
    }
    hub.up();
    for node in [&a, &b, &a] {
        same_root(&hub, node, &bank);
    }

    let successor = runs(&hub)[0]["replaced_by"]["node"].clone();
    let (winner, loser) = if successor == a.id() { (&a, &b) } else { (&b, &a) };
    assert_eq!(successor, winner.id());
    step(winner, "job@1", 3, "go on");
    assert_eq!(try_step(loser, "job@1", 3, "go on").0, 403);
    await_copy(&hub, loser, 2);
    for node in [&hub, winner, loser] {
        let shown = shown_runs(node);
        assert_eq!(shown.matches("lost to a concurrent branch").count(), 1, "{shown}");
    }

    let resumed = resume(loser);
    assert_eq!(actions(&resumed), ["get order", &winner.id()[40..], "go on"]);
    assert!(text(&resumed["note"]).contains("kept as run job-"), "{resumed}");
    assert!(runs(loser).iter().any(|run| text(&run["name"]).starts_with("job-") && run["steps"] == 2));
}

#[test]
fn an_end_is_recorded_only_if_a_holder_misses_it() {
    let (mut hub, bank, [mut a]) = star(["a"]);
    let root = hub.held_root(&bank);
    let ordinary = text(&hub.json(["begin", "Count the boxes", "--bank", &bank])["run"]);
    hub.json(["end", &ordinary, "--outcome", "unknown"]);
    assert_eq!(hub.held_root(&bank), root);

    let run = begin(&hub, &bank);
    await_copy(&a, &hub, 0);
    a.kill();
    hub.json(["end", &run, "--outcome", "unknown"]);
    let b = node("b");
    join(&hub, &b);
    hub.kill();
    a.up_args.extend(["--peer".into(), format!("/ip4/127.0.0.1/tcp/{}", b.peer_port()).into()]);
    a.up();
    same_root(&a, &b, &bank);
    refusal(&a, "has ended at node");
}

#[test]
fn an_outdated_copy_is_resumed_only_by_its_id() {
    let (hub, bank, [mut a]) = star(["a"]);
    step(&hub, &begin(&hub, &bank), 1, "get order");
    step(&a, &text(&resume(&a)["run"]), 2, "refund");
    await_copy(&hub, &a, 2);
    same_root(&hub, &a, &bank);
    a.kill();
    hub.json(["runs", "drop", "job"]);

    let message = refusal(&hub, "no copy of its later steps");
    let id = &message.split_once("folklore resume ").expect("the remedy").1[..32];
    let resumed = hub.json(["resume", id]);
    assert_eq!(actions(&resumed), ["get order"]);
    step(&hub, &text(&resumed["run"]), 2, "refund");
}

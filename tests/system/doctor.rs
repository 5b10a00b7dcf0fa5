//! What `doctor`, `/v1/health` and the metrics say about banks, clones and hooks.

use std::fs;

use folklore_tests::{
    Node, PATIENCE,
    command::finish,
    files, folklore,
    inputs::lesson,
    node::{join, same_root, text},
    program::program,
    until,
};
use serde_json::{Value, json};

fn failed_checks(report: &Value) -> String {
    let failed = report["checks"].as_array().unwrap().iter().filter(|check| check["ok"] == false);
    failed.map(|check| format!("{}: {}\n", text(&check["name"]), text(&check["detail"]))).collect()
}

fn trouble(node: &Node) -> String {
    failed_checks(&node.http().post("doctor", &json!({})).1)
}

#[track_caller]
fn wait_for_state(node: &Node, bank: &str, state: &str) -> Value {
    let is_it = |health: &&Value| health["id"] == bank && health["state"] == state;
    until(state, PATIENCE, || node.http().get("health").1["banks"].as_array()?.iter().find(is_it).cloned())
}

#[test]
fn one_bank_that_is_cut_off_is_reported_while_another_is_in_sync() {
    let [mut work, club, mut node] = ["work", "club", "node"].map(Node::started);
    let (lost, kept) = (join(&work, &node), join(&club, &node));
    node.run(["doctor"]).ok();
    work.kill();
    wait_for_state(&node, &lost, "cut-off");
    node.stop();
    node.up();
    wait_for_state(&node, &kept, "in-sync");
    let report = failed_checks(&node.run(["doctor"]).code(1).json());
    assert!(report.starts_with(&format!("sync home ({lost:.8}): cut off")) && report.lines().count() == 1, "{report}");

    let metrics = node.http().request("GET", "/metrics", "").unwrap().1;
    let banks_with_one = |name| metrics.lines().filter(|line| line.starts_with(name) && line.ends_with(" 1")).count();
    assert_eq!(["folklore_bank_known_peers", "folklore_bank_connected_peers"].map(banks_with_one), [2, 1]);

    work.up();
    wait_for_state(&node, &lost, "in-sync");
    node.run(["doctor"]).ok();
}

#[test]
fn a_node_that_does_not_listen_is_healthy_and_is_missed_until_dropped() {
    let (host, mut node) = (Node::started("host"), Node::new("node"));
    node.up_args.push("--no-listen".into());
    // By default, a node on a laptop is never missed.
    node.env.push(("FOLKLORE_NODE_ALWAYS_ON".into(), "true".into()));
    node.up();
    let (bank, id) = (join(&host, &node), node.id());
    node.run(["doctor"]).ok();
    node.kill();
    wait_for_state(&host, &bank, "cut-off");
    host.json(["peers", "drop", &id]);
    host.run(["doctor"]).ok();
}

#[test]
fn a_query_only_member_neither_lags_nor_is_missed() {
    let (host, mut node) = (Node::started("host"), Node::unmade("node"));
    node.env.push(("FOLKLORE_BANK_TICKET".into(), host.ticket().into()));
    node.env.push(("FOLKLORE_BANK_QUERY_ONLY".into(), "true".into()));
    node.up();
    let (bank, id) = (host.default_bank(), node.id());
    assert_eq!(wait_for_state(&node, &bank, "query-only")["lag_seconds"], Value::Null);
    assert_eq!(wait_for_state(&host, &bank, "alone")["lag_seconds"], Value::Null);
    node.run(["doctor"]).ok();
    node.kill();
    until("the disconnect", PATIENCE, || (!host.is_connected(&id)).then_some(()));
    host.run(["doctor"]).ok();
}

#[test]
fn a_clone_is_named_and_its_reset_leaves_the_original_in_charge() {
    let [mut owner, member] = ["owner", "member"].map(Node::started);
    let (bank, id) = (join(&owner, &member), owner.id());
    let left = join(&member, &owner);
    owner.json(["bank", "leave", &left]);
    let private = owner.teach(&json!({"kind": "pitfall", "title": "Mine", "content": "Mine", "bank": "hooks-local"}));
    owner.stop();
    let mut clone = Node::unmade("clone");
    files::copy(owner.data(), clone.data());
    owner.up();
    clone.up();
    until("the member names the id", PATIENCE, || trouble(&member).contains(&format!("identity {id}")).then_some(()));
    until("the clone suspects it", PATIENCE, || trouble(&clone).contains("folklore key reset").then_some(()));

    clone.run(["key", "reset"]).code(1);
    clone.stop();
    clone.json(["key", "reset"]);
    clone.up();
    assert_ne!(clone.id(), id);
    assert_eq!(clone.default_bank(), bank);
    assert!(!clone.status()["banks"].to_string().contains(&left));
    assert!(clone.lesson_ids().contains(&private));
    assert_eq!(clone.json(["bank", "policy", "hooks-local"])["owner"], clone.id());
    let taught = [clone.teach(&lesson("north")), owner.teach(&lesson("south"))];
    until("both write", PATIENCE, || taught.iter().all(|id| member.lesson_ids().contains(id)).then_some(()));
    same_root(&clone, &member, &bank);
    assert_eq!(member.bank(&bank)["owner"], id);
    until("the alarm clears", PATIENCE, || [&member, &clone].iter().all(|it| trouble(it).is_empty()).then_some(()));
}

#[test]
fn failing_hooks_are_reported_until_they_work() {
    let node = Node::started("node");
    let run = |args: &[&str]| {
        let mut command = folklore(args);
        command.args(["--json", "--data"]).arg(node.data()).env("HOME", node.scratch()).current_dir(node.scratch());
        finish(command, None)
    };
    let assert_reported = |expected: &str| {
        let report = failed_checks(&run(&["doctor"]).code(1).json());
        assert!(report.starts_with("hooks codex") && report.contains(expected), "{report}");
    };
    let settings = text(&run(&["install", "codex", "--no-import"]).ok().json()["settings"]);
    assert!(run(&["doctor"]).ok().stdout.contains("hooks codex"));

    let mut event = json!({"hook_event_name": "SessionStart", "cwd": node.scratch()});
    node.run_with(["hook", "codex"], &event.to_string()).ok();
    assert_reported("session_id");
    event["session_id"] = json!("s");
    until("a delivery", PATIENCE, || {
        node.run_with(["hook", "codex"], &event.to_string()).stderr.is_empty().then_some(())
    });
    run(&["doctor"]).ok();

    let (installed, program) = (fs::read_to_string(&settings).unwrap(), program().canonicalize().unwrap());
    fs::write(&settings, installed.replace(program.to_str().unwrap(), "/moved/folklore")).unwrap();
    assert_reported("/moved/folklore");
    fs::write(&settings, installed.replace("hook codex", "hook codex --bank gone")).unwrap();
    assert_reported("bank");
}

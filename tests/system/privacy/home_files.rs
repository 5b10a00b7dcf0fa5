//! The table of a home's files, and the backup that follows it.

use std::{collections::BTreeSet, fs, path::Path};

use folklore_tests::{
    Node,
    command::{WAIT_FACTOR, finish},
    files::files,
    inputs::hotel_file,
    model::Model,
    node::text,
    program::workspace,
};
use serde_json::{Value, json};

use super::machine::{Machine, fix, write};

pub(super) const THREAD: &str = "order-7";

/// A stopped home that has seen hooks, a team, imports, a fleet's requests, and a model that leaves its jobs waiting.
pub(super) fn well_used(model: &Model) -> Machine {
    let induction = format!("[induction]\nprovider = 'openai'\nurl = 'http://{}/v1'\nmodel = 'away'\n", model.address);
    let hooks = "[hooks]\ncontrol_share = 0.000001\nevaluations = true\n";
    let mut machine = Machine::new(&format!("{induction}sample = true\n{hooks}"));
    let shop = machine.shop.clone();
    machine.start_team(&[]);
    let teach = |args: &[&str]| text(&machine.ok(&[&["teach", "--json"], args].concat()).json()["id"]);
    let pinned = teach(&["Deploy with make ship."]);
    machine.ok(&["pin", &pinned]);
    post(
        &machine.node,
        "tidy/apply",
        json!({"pass": {"project": "https://git.invalid/acme/shop.git"}, "plan": {"keep": [pinned]}, "confirmed": true}),
    );
    serve_a_fleet(&machine.node);
    machine.ok(&["approve", &teach(&["--risky", "--when", "the cache is corrupt", "Delete the cache."])]);
    machine.ok(&["token", "create", "ci"]);
    for session in ["first", "second"] {
        machine.prompt(session, &shop, "Run the report, as the cache is corrupt. Run the tests when you are done.");
        machine.calls(session, &shop, &fix("", "tabulate"));
        machine.calls(session, &shop, &fix("cd ../sideline && ", "northwind"));
        machine.stop(session, &shop, "Done.");
    }
    machine.calls("second", &shop, &[("DB_PW=sunflower ./seed".to_owned(), None)]);
    machine.end("first", &shop);
    machine.transcript(&shop, &fix("", "pendulum"));
    machine.ok(&["scan", "--learn", "openai"]);
    machine.ok(&["import", hotel_file(&machine.home(), "runs.json", 0..3).to_str().unwrap()]);
    machine.node.stop();
    write(&machine.node.data().join("redact.allow"), "example-value-that-stays\n");
    write(&machine.node.data().join("network.json"), r#"{"peers": []}"#);
    machine.ok(&["up", "--detach"]);
    machine.ok(&["down"]);
    spool_an_event(&machine);
    machine
}

/// The lock makes the hook take the daemon for one that is still starting.
fn spool_an_event(machine: &Machine) {
    let lock = fs::File::options().write(true).open(machine.node.data().join("lock")).unwrap();
    lock.lock().unwrap();
    let mut hook = machine.command(&machine.shop, &["hook", "claude-code"]);
    hook.env_remove(WAIT_FACTOR);
    let event =
        json!({"hook_event_name": "UserPromptSubmit", "session_id": "second", "cwd": machine.shop, "prompt": "Go on."});
    finish(hook, Some(&event.to_string())).ok();
    lock.unlock().unwrap();
}

#[track_caller]
fn post(node: &Node, route: &str, request: Value) {
    let (status, answer) = node.http().post(route, &request);
    assert_eq!(status, 200, "{route}: {answer}");
}

/// Graded runs with examples, a gateway's receipt, a thread, and a trace and an evaluation that both keep waiting.
fn serve_a_fleet(node: &Node) {
    post(node, "bank/create", json!({"name": "desk"}));
    node.json(["bank", "policy", "desk", "--customer-data", "no", "--examples", "on"]);
    for name in ["passed", "failed"] {
        post(node, "begin", json!({"name": name, "task": format!("Route the {name} ticket"), "bank": "desk"}));
        post(node, "step", json!({"run": format!("{name}@1"), "n": 1, "action": "route(team=billing)"}));
    }
    post(node, "end", json!({"run": "passed@1", "outcome": "success"}));
    post(
        node,
        "end",
        json!({"run": "failed@1", "outcome": "failure", "correction": "Ask first.", "expected": "fraud"}),
    );
    post(node, "hook/receipts/save", json!({"scope": {}, "keys": [1], "receipt": {"session": "s"}}));
    post(node, "threads/write", json!({"key": THREAD, "checkpoints": [{"id": "a"}]}));
    post(node, "threads/write", json!({"key": THREAD, "checkpoints": [{"id": "b", "parent": "a"}]}));
    let attribute = |key: &str, value: &str| json!([{"key": key, "value": {"stringValue": value}}]);
    let tool = attribute("gen_ai.tool.name", "route");
    let span = json!({"traceId": "a1", "spanId": "01", "parentSpanId": "ff", "attributes": tool});
    post(node, "traces", json!({"resourceSpans": [{"scopeSpans": [{"spans": [span]}]}]}));
    let label = attribute("gen_ai.evaluation.score.label", "pass");
    let record = json!({"traceId": "b2", "eventName": "gen_ai.evaluation.result", "attributes": label});
    post(node, "logs", json!({"resourceLogs": [{"scopeLogs": [{"logRecords": [record]}]}]}));
}

pub(super) fn paths(home: &Path) -> BTreeSet<String> {
    files(home).unwrap().iter().map(|path| path.strip_prefix(home).unwrap().display().to_string()).collect()
}

#[test]
fn every_file_of_a_well_used_home_is_listed_and_a_backup_restores_them() {
    let model = Model::new(true);
    let machine = well_used(&model);
    let home = machine.node.data();
    let unlisted = || machine.node.json(["backup", "--list"])["unlisted"].take();
    assert_eq!(unlisted(), json!([]), "add a row to node/src/config/home/files.rs");

    let strangers = ["episodes/new-counts.json", "new-folder/file", "new-setting.json"];
    strangers.iter().for_each(|name| write(&home.join(name), "{}"));
    let expected = strangers.iter().zip(["copied", "left-out", "copied"]);
    assert_eq!(unlisted(), Value::from_iter(expected.map(|(path, backup)| json!({"path": path, "backup": backup}))));

    let (mut restored, backup) = (Node::unmade("restored"), machine.home().join("backup"));
    machine.node.json(["backup", backup.to_str().unwrap()]);
    restored.json(["restore", backup.to_str().unwrap()]);
    let rebuilt = ["store/", "mailboxes/", "lesson-cache/", "daemon.", "door.", "threads/reserve", "new-folder/"];
    let mut kept = paths(home);
    kept.retain(|path| !rebuilt.iter().any(|start| path.starts_with(start)) && !path.ends_with("lock"));
    for start in ["episodes/records/", "episodes/errors.json", "imports/", "hooks/runs/", "hooks/pins.json"] {
        assert!(kept.iter().any(|path| path.starts_with(start)), "the home has no {start}: {kept:?}");
    }
    for path in kept {
        assert_eq!(fs::read(restored.data().join(&path)).ok(), fs::read(home.join(&path)).ok(), "{path}");
    }
    restored.env.clone_from(&machine.node.env);
    restored.up();
    assert_eq!(restored.json(["import", "--undo"])["runs"], 3);
}

#[test]
fn the_manual_has_the_table() {
    let manual = fs::read_to_string(workspace().join("docs/reference/configuration.md")).unwrap();
    let row = |file: &Value| {
        let paths: Vec<_> = file["paths"].as_array().unwrap().iter().map(|path| format!("`{}`", text(path))).collect();
        let backup = if file["backup"] == "left-out" { "no" } else { "yes" };
        let [contents, erased, expires] = ["contents", "erased_by", "expires"].map(|field| text(&file[field]));
        format!("| {} | {contents} | {backup} | {erased} | {expires} |\n", paths.join(", "))
    };
    let table: String =
        Node::new("a").json(["backup", "--list"])["files"].as_array().unwrap().iter().map(row).collect();
    assert!(manual.contains(&table), "docs/reference/configuration.md needs these rows:\n{table}");
}

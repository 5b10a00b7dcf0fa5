//! The table of a home's files, and the backup that follows it.

use std::{collections::BTreeSet, fs, path::Path};

use folklore_tests::{
    Node, PATIENCE,
    command::{WAIT_FACTOR, finish},
    files::files,
    inputs::hotel_file,
    model::Model,
    node::text,
    until,
};
use serde_json::{Value, json};

use super::machine::{Machine, fix, write};

pub(super) const THREAD: &str = "order-7";
/// The one lesson of the bank `plant`, which the home only queries.
pub(super) const CACHED_LESSON: &str = "Warm the boiler before opening the valve.";
const PRIVATE_CORRECTION: &str = "Send a patient with neuropathy to the second group.";
const DISCARDED_CORRECTION: &str = "Patients with sciatica go to the first ward.";

/// A stopped home, and the servers that its daemon talks to.
pub(super) struct UsedHome {
    pub machine: Machine,
    pub embedder: Model,
    _writer: Model,
    _peer: Node,
}

/// It has seen hooks, a team, a peer, imports, a fleet's requests, and a model that went away and left its jobs waiting.
pub(super) fn well_used() -> UsedHome {
    let embedder = Model::new(false);
    let writer = Model::scripted(copy_the_correction);
    let service = |model: &Model| format!("provider = 'openai'\nurl = 'http://{}/v1'\nmodel = 'mock'\n", model.address);
    let induction = format!("[induction]\n{}window = 8\n", service(&writer));
    let models = format!("[embedder]\n{}{induction}[precedents]\nenabled = true\n", service(&embedder));
    let mut machine = Machine::new(&format!("{models}[hooks]\ncontrol_share = 0.000001\nevaluations = true\n"));
    let shop = machine.shop.clone();
    discard_a_lesson_and_leave_one_in_review(&machine);
    writer.away(true);
    machine.start_team(&[]);
    machine.ok(&["team", "join", "--dismiss"]);
    let teach = |args: &[&str]| text(&machine.ok(&[&["teach", "--json"], args].concat()).json()["id"]);
    // This must be the first lesson: the mock embedder puts a query near the start of a batch only.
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
    machine.ok(&["runs", "drop", "--words", "a customer who never wrote"]);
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
    import_past_cases(&machine);
    machine.ok(&["import", hotel_file(&machine.home(), "runs.json", 0..3).to_str().unwrap()]);
    let peer = join_a_peer(&machine.node);
    for name in ["answering.json", "members"] {
        until(name, PATIENCE, || machine.node.data().join(name).exists().then_some(()));
    }
    machine.node.stop();
    write(&machine.node.data().join("redact.allow"), "example-value-that-stays\n");
    machine.ok(&["up", "--detach"]);
    machine.ok(&["down"]);
    spool_an_event(&machine);
    UsedHome { machine, embedder, _writer: writer, _peer: peer }
}

fn copy_the_correction(request: &Value) -> String {
    let is_second = request.to_string().contains("Brandvold");
    let (text, when) =
        if is_second { (PRIVATE_CORRECTION, "second group") } else { (DISCARDED_CORRECTION, "first ward") };
    let add = json!({"action": "add", "kind": "strategy", "quote": text, "text": text, "when": [when]});
    json!({"operations": [add], "lessons": []}).to_string()
}

fn discard_a_lesson_and_leave_one_in_review(machine: &Machine) {
    let task = "Mr Okonkwo has had sciatica since his move. Does he go to the first ward?";
    let id = put_in_review(machine, "visitor", task, DISCARDED_CORRECTION);
    machine.ok(&["forget", &id]);
    let task = "Mrs Brandvold has had neuropathy since her fall. Does she go to the second group?";
    put_in_review(machine, "patient", task, PRIVATE_CORRECTION);
}

/// The model insists on a customer's word, which redaction would take. Returns the id in `review`.
fn put_in_review(machine: &Machine, name: &str, task: &str, correction: &str) -> String {
    let (node, run) = (&machine.node, format!("{name}@1"));
    post(node, "begin", json!({"name": name, "task": task}));
    post(node, "step", json!({"run": run, "n": 1, "action": "respond: No.", "observation": "Are you sure?"}));
    post(node, "end", json!({"run": run, "outcome": "failure", "correction": correction}));
    let id = until("a lesson in review", PATIENCE, || {
        node.http().post("review", &json!({})).1["lessons"].get(0).map(|item| text(&item["id"]))
    });
    machine.settle();
    id
}

fn import_past_cases(machine: &Machine) {
    let table = machine.home().join("tickets.csv");
    write(&table, "input,expected\nMy card was charged twice,billing\nThe parcel never came,shipping\n");
    machine.ok(&["import", table.to_str().unwrap()]);
}

/// The bank that both nodes hold stays empty, so the peer cannot make up for what the node's database loses.
fn join_a_peer(node: &Node) -> Node {
    let peer = Node::started("peer");
    let new_bank = |name: &str| {
        peer.json(["bank", "create", name]);
        text(&peer.json(["bank", "invite", name])["ticket"])
    };
    node.json(["bank", "join", &new_bank("crew"), "--keep-default"]);
    node.json(["bank", "join", &new_bank("plant"), "--keep-default", "--query-only"]);
    peer.json(["teach", "--bank", "plant", CACHED_LESSON]);
    assert_eq!(cached_or_fetched(node), CACHED_LESSON);
    peer
}

/// The content of a recall's first hit.
pub(super) fn top_hit(node: &Node, request: &Value) -> Option<String> {
    node.recall(request)["hits"].get(0).map(|hit| text(&hit["lesson"]["content"]))
}

/// Asks the cache first, because the peer's answer would hide an altered copy.
pub(super) fn cached_or_fetched(node: &Node) -> String {
    let local = json!({"task": CACHED_LESSON, "bank": "plant", "scope": "local"});
    let remote = json!({"task": CACHED_LESSON, "bank": "plant", "deadline_ms": 30_000});
    until("the lesson of the query-only bank", PATIENCE, || top_hit(node, &local).or_else(|| top_hit(node, &remote)))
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

/// Graded runs with examples and precedents, a gateway's receipt, a thread, and a trace and an evaluation that both keep waiting.
fn serve_a_fleet(node: &Node) {
    post(node, "bank/create", json!({"name": "desk"}));
    node.json(["bank", "policy", "desk", "--customer-data", "no", "--examples", "on"]);
    for name in ["passed", "scored", "failed"] {
        post(node, "begin", json!({"name": name, "task": format!("Route the {name} ticket"), "bank": "desk"}));
        post(node, "step", json!({"run": format!("{name}@1"), "n": 1, "action": "route(team=billing)"}));
    }
    post(node, "end", json!({"run": "passed@1", "outcome": "success"}));
    post(node, "end", json!({"run": "scored@1", "score": 0.4, "pass_mark": 1}));
    post(
        node,
        "end",
        json!({"run": "failed@1", "outcome": "failure", "correction": "Ask first.", "expected": "fraud"}),
    );
    post(node, "bank/create", json!({"name": "books"}));
    node.json(["bank", "policy", "books", "--customer-data", "yes"]);
    post(node, "begin", json!({"name": "invoice", "task": "Book the invoice of Larkspur Holdings", "bank": "books"}));
    post(node, "step", json!({"run": "invoice@1", "n": 1, "action": "respond: Tipping"}));
    post(node, "end", json!({"run": "invoice@1", "outcome": "success"}));
    post(node, "begin", json!({"task": "Sort the mail", "agent_name": "clerk"}));
    node.json(["rename-agent", "clerk", "sorter"]);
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
    let used = well_used();
    let machine = &used.machine;
    let home = machine.node.data();
    let unlisted = || machine.node.json(["backup", "--list"])["unlisted"].take();
    assert_eq!(unlisted(), json!([]), "add a row to node/config/src/home/files.rs");

    let strangers = ["episodes/new-counts.json", "new-folder/file", "new-setting.json"];
    strangers.iter().for_each(|name| write(&home.join(name), "{}"));
    let expected = strangers.iter().zip(["copied", "left-out", "copied"]);
    assert_eq!(unlisted(), Value::from_iter(expected.map(|(path, backup)| json!({"path": path, "backup": backup}))));

    let (mut restored, backup) = (Node::unmade("restored"), machine.home().join("backup"));
    machine.node.json(["backup", backup.to_str().unwrap()]);
    restored.json(["restore", backup.to_str().unwrap()]);
    let rebuilt =
        ["store/", "mailboxes/", "members/", "lesson-cache/", "daemon.", "door.", "threads/reserve", "new-folder/"];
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

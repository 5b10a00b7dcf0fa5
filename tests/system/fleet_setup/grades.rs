//! Grades that come late, change, or arrive through another route or node than their run.

use folklore_tests::{
    Node, PATIENCE, files,
    http_client::HttpClient,
    model::Model,
    node::{join, same_root, text},
    until,
};
use serde_json::{Value, json};

use super::{CORRECTION, Gateway, TASK, agent_model, assert_has, author_model, typed, url_of};

/// A node that is connected only to those whose ticket it has used, or that have used its own.
fn site(name: &str, author: Option<&Model>) -> Node {
    let mut node = Node::new(name);
    if let Some(url) = author.map(url_of) {
        let settings = format!("[induction]\nprovider = \"openai\"\nmodel = \"m\"\nurl = \"{url}\"\n");
        std::fs::write(node.data().join("folklore.toml"), settings).unwrap();
    }
    node.up_args.push("--no-introductions".into());
    node.up();
    node
}

/// Begins a run, and returns its handle.
fn begin(node: &Node, name: &str) -> String {
    let run = text(&node.http().post("begin", &json!({"task": TASK, "name": name})).1["run"]);
    assert_eq!(node.http().post("step", &json!({"run": run, "n": 1, "action": "respond: 2"})).0, 200);
    run
}

fn grade(client: &HttpClient, run: &str, outcome: impl Into<Value>) -> (u16, Value) {
    client.post("end", &json!({"run": run, "outcome": outcome.into()}))
}

fn listed(node: &Node, name: &str) -> Value {
    let runs = node.http().post("runs", &json!({"all": true})).1;
    runs["runs"].as_array().unwrap().iter().find(|run| text(&run["name"]).contains(name)).unwrap().clone()
}

#[test]
fn a_run_of_either_route_takes_late_and_changed_grades_from_both() {
    let mut node = site("a", None);
    let agents = agent_model();
    let gateway = Gateway::with_flags(&node, &agents, &[]);
    let handle = begin(&node, "recorded");
    assert_eq!(grade(node.http(), &handle, Value::Null).1["outcome"], "unknown");
    assert_eq!(grade(node.http(), &handle, true).1["outcome"], "success");
    gateway.play("proxied", TASK, &[]);
    for name in ["recorded", "proxied"] {
        let run = listed(&node, name);
        for alias in [name.to_owned(), text(&run["name"]), text(&run["id"])] {
            assert_eq!(node.json(["end", &alias, "--score", "1", "--pass-mark", "3"])["known"], false);
            assert_eq!(grade(node.http(), &alias, false).1["known"], true);
            assert_eq!(listed(&node, name)["outcome"], "failure");
            let body = json!({"outcome": null, "score": 0.8, "pass_mark": 0.5, "correction": null, "ticket": 7});
            gateway.post("/folklore/end", &format!("Folklore-Run: {alias}"), &body);
            assert_eq!(listed(&node, name)["outcome"], "success");
        }
    }
    let unclear = gateway.try_post("/folklore/end", "Folklore-Run: proxied", &json!({"score": 0.1}));
    assert_has(&unclear, &["HTTP/1.1 400", "needs a pass_mark"]);
    assert_eq!(grade(node.http(), "prox", true).0, 404);

    drop(gateway);
    node.kill();
    node.up();
    assert_has(&typed(&node, &["end", "proxied", "--outcome", "False"]).ok().stdout, &["proxied ended: failure"]);
}

#[test]
fn a_grade_ends_an_open_run_and_outlasts_its_agents_end() {
    let node = site("a", None);
    let handle = begin(&node, "job");
    assert_eq!(grade(node.http(), "job", false).0, 200);
    assert_eq!(grade(node.http(), &handle, "unknown").1["outcome"], "failure");
    let (status, refusal) = grade(node.http(), &handle, true);
    assert!(status == 409 && refusal.to_string().contains("without a lease"), "{refusal}");
}

#[test]
fn a_run_is_graded_by_name_after_the_store_has_forgotten_that() {
    const NAMES_IN_STORE: usize = 1024;
    let mut node = site("a", None);
    for number in 0..=NAMES_IN_STORE {
        let begun =
            node.http().post("begin", &json!({"task": format!("Task {number}"), "name": format!("job-{number}")}));
        assert_eq!(grade(node.http(), &text(&begun.1["run"]), "unknown").0, 200);
    }
    node.kill();
    node.up();
    assert_eq!(node.http().post("resume", &json!({"run": "job-0"})).0, 404);
    let graded = grade(node.http(), "job-0", true).1;
    assert_eq!((&graded["name"], &graded["outcome"]), (&json!("job-0"), &json!("success")), "{graded}");
}

#[test]
fn the_longest_correction_crosses_a_relay_and_a_grade_waits_for_a_node_that_is_away() {
    let [agents, author] = [agent_model(), author_model()];
    let mut holder = site("holder", Some(&author));
    let [hub, sender] = ["hub", "sender"].map(|name| site(name, None));
    let bank = join(&hub, &holder);
    join(&hub, &sender);
    let at_holder = Gateway::with_flags(&holder, &agents, &["--bank", &bank]);
    at_holder.play("quote-1", TASK, &[]);
    let at_sender = Gateway::with_flags(&sender, &agents, &["--bank", &bank]);
    let end = |run: &str, body: Value| at_sender.try_post("/folklore/end", &format!("Folklore-Run: {run}"), &body);

    let correction = format!("{CORRECTION} {} and so on to the very end", "think again, ".repeat(1250));
    let reply = end("quote-1", json!({"outcome": false, "correction": correction, "reason": "wrong unit"}));
    assert_has(&reply, &["HTTP/1.1 200", r#""queued":1"#, r#""site":"#]);
    until("the writer's call", PATIENCE, || author.heard().contains("to the very end").then_some(()));
    assert_has(&author.heard(), &["That is all.", "wrong unit"]);
    assert!(!sender.is_connected(&holder.id()));
    assert!([&hub, &sender].iter().all(|node| !files::contains(node.data(), "think again")));
    assert_has(&end("quote-2", json!({"outcome": true})), &["HTTP/1.1 404"]);

    drop(at_holder);
    holder.stop();
    assert_has(&end("quote-1", json!({"outcome": true})), &["HTTP/1.1 200", r#""waiting":true"#]);
    holder.up();
    let has_arrived = || (sender.json(["status"])["undelivered_grades"]["waiting"] == 0).then_some(());
    until("the grade to arrive", PATIENCE, has_arrived);
    assert_eq!(listed(&holder, "quote-1")["outcome"], "success");
}

#[test]
fn only_a_banks_writers_grade_its_runs_and_none_grades_a_users_conversation() {
    let [owner, writer, reader] = ["owner", "writer", "reader"].map(|name| site(name, None));
    let bank = owner.default_bank();
    owner.run(["bank", "policy", &bank, "--close"]).ok();
    for (member, right) in [(&writer, "--single-use"), (&reader, "--read-only")] {
        member.run(["bank", "join", &text(&owner.json(["bank", "invite", &bank, right])["ticket"])]).ok();
        same_root(&owner, member, &bank);
    }
    grade(owner.http(), &begin(&owner, "job"), "unknown");
    assert_eq!(grade(reader.http(), "job", false).0, 403);
    assert_eq!(listed(&owner, "job")["outcome"], "unknown");
    assert_eq!(grade(writer.http(), "job", true).0, 200);
    assert_eq!(listed(&owner, "job")["outcome"], "success");

    let origin = json!({"agent": "claude-code", "session": "mine", "project": "desk", "bank": bank});
    let prompt = json!({"id": "1", "origin": origin, "kind": {"type": "prompt", "text": TASK}});
    assert_eq!(owner.http().post("hook", &prompt).0, 200);
    assert_eq!(grade(writer.http(), "mine", false).0, 404);
    assert_eq!(grade(owner.http(), "mine", false).0, 200);

    for node in [&owner, &writer] {
        node.run(["bank", "create", "other"]).ok();
        let token = text(&node.json(["token", "create", "other", "--bank", "other"])["token"]);
        assert_eq!(grade(&HttpClient::new(node.http().address, &token), "job", false).0, 404);
    }
}

#[test]
fn a_grade_for_an_expired_run_is_refused_and_a_plain_end_is_not() {
    let node = site("a", None);
    let agents = agent_model();
    let gateway = Gateway::with_flags(&node, &agents, &[]);
    gateway.play("late", TASK, &[]);
    gateway.post("/folklore/end", "Folklore-Run: late", &json!({}));
    until("the run to expire", PATIENCE, || {
        node.json(["runs", "retention", "--max-size", "1B"]);
        (node.http().post("runs", &json!({"all": true})).1["runs"] == json!([])).then_some(())
    });
    gateway.post("/folklore/end", "Folklore-Run: late", &json!({}));
    for body in [json!({"outcome": "success"}), json!({"expected": "2"}), json!({"correction": CORRECTION})] {
        assert_has(&gateway.try_post("/folklore/end", "Folklore-Run: late", &body), &["HTTP/1.1 404", "has expired"]);
    }
    assert_eq!(grade(node.http(), "late", true).0, 404);
}

#[test]
fn an_outcome_whose_sender_cannot_be_told_of_its_loss_fails_doctor() {
    let node = site("a", None);
    let origin = json!({"agent": "gateway", "session": "unrecorded", "project": "desk"});
    let event = json!({"id": "end", "origin": origin, "kind": {"type": "session-end"}, "outcome": "success"});
    assert_eq!(node.http().post("hook", &event).0, 404);
    assert_eq!(node.http().post("hook/end", &json!({"event": event})).0, 404);
    assert_has(&typed(&node, &["doctor"]).code(1).stdout, &["1 dropped", "never recorded"]);
}

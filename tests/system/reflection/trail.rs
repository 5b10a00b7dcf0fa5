//! A lesson's trail, from the corrected run that caused it to its results at each site.

use std::fs;

use folklore_tests::{
    Node, PATIENCE,
    command::finish,
    folklore,
    http_client::HttpClient,
    node::{join, same_root, text},
    until,
};
use serde_json::{Value, json};

use super::Site;

const CORRECTION: &str = "That is not our way.";
const GOOD: &str = "Quote freight in euros per pallet.";
const BAD: &str = "Quote storage without its tax.";

fn post(node: &Node, route: &str, request: Value) -> Value {
    let (status, reply) = node.http().post(route, &request);
    assert_eq!(status, 200, "{reply}");
    reply
}

fn begin(node: &Node, bank: &str, task: &str) -> Value {
    post(node, "begin", json!({"task": task, "bank": bank, "tags": ["project:depot"]}))["run"].take()
}

/// The model writes `advice` from a corrected run. Returns the lesson's id.
fn learn(site: &Site, bank: &str, subject: &str, advice: &str) -> String {
    let run = begin(&site.node, bank, &format!("Quote the {subject}."));
    learn_from(site, bank, &run, subject, advice)
}

/// Like [`learn`], from a run that has begun.
fn learn_from(site: &Site, bank: &str, run: &Value, subject: &str, advice: &str) -> String {
    let calls = site.model.asked();
    site.answer(&[
        json!({"quote": CORRECTION, "action": "add", "kind": "convention", "text": advice, "when": [subject]}),
    ]);
    post(&site.node, "step", json!({"run": run, "n": 1, "action": "respond: 1"}));
    post(&site.node, "end", json!({"run": run, "outcome": "failure", "correction": CORRECTION}));
    site.reflected(calls + 1);
    site.answer(&[]);
    text(&site.node.json(["list", "--bank", bank, advice])["lessons"][0]["id"])
}

/// A graded run, whose outcome depends on whether it got a lesson. Returns whether it did.
fn work(node: &Node, bank: &str, subject: &str, passes: impl Fn(bool) -> bool) -> bool {
    let task = format!("Quote the {subject}.");
    let run = begin(node, bank, &task);
    let context = post(node, "context", json!({"query": task, "bank": bank, "project": "depot", "run": run}));
    let has_lesson = context["lessons"] != json!([]);
    post(node, "end", json!({"run": run, "outcome": if passes(has_lesson) { "success" } else { "failure" }}));
    has_lesson
}

/// Runs until the node has the finding.
fn work_until(node: &Node, bank: &str, subject: &str, id: &str, finding: &str) {
    until(finding, PATIENCE, || {
        work(node, bank, subject, |has_lesson| has_lesson == (finding == "helps"));
        (trail(node, id)["finding"] == finding).then_some(())
    });
}

fn trail(node: &Node, id: &str) -> Value {
    node.show(id)["trail"].take()
}

#[track_caller]
fn assert_prints(node: &Node, args: &[&str], parts: &[&str]) {
    let mut command = folklore(args);
    command.arg("--data").arg(node.data());
    let printed = finish(command, None).ok().stdout;
    let words = printed.split_whitespace().collect::<Vec<_>>().join(" ");
    for part in parts {
        assert!(words.contains(part), "{part:?} is not in:\n{printed}");
    }
}

fn named(name: &str) -> Node {
    let mut node = Node::new(name);
    fs::write(node.data().join("folklore.toml"), format!("[node]\nname = '{name}'\n")).unwrap();
    node.up();
    node
}

#[test]
fn a_lesson_is_followed_from_its_run_to_its_uses_at_another_site() {
    let lisbon = Site::with("lisbon", "[node]\nname = 'lisbon'");
    let mut oslo = named("oslo");
    let bank = join(&lisbon.node, &oslo);
    let id = learn(&lisbon, &bank, "freight rate", GOOD);
    same_root(&lisbon.node, &oslo, &bank);

    let origin = trail(&lisbon.node, &id)["origin"].take();
    assert_eq!((&origin["cause"], &origin["arrived"]), (&json!("a corrected run"), &Value::Null));
    let run = post(&lisbon.node, "runs/show", json!({"id": origin["runs"][0]["id"]}));
    assert_eq!((&run["run"]["task"], &run["lessons"]), (&json!("Quote the freight rate."), &json!([id])));
    assert_prints(
        &lisbon.node,
        &["show", &id],
        &["a corrected run on this node", "Quote the freight rate.", "untried"],
    );

    let origin = until("the author's name", PATIENCE, || {
        Some(trail(&oslo, &id)["origin"].take()).filter(|origin| origin["site"]["name"] == "lisbon")
    });
    assert!(text(&origin["arrived"]) >= text(&origin["written"]), "{origin}");
    assert_prints(&oslo, &["show", &id], &["a corrected run at lisbon", "run 'folklore show' there"]);
    assert_prints(&oslo, &["list", "--author", "lisbon"], &[GOOD]);

    // Results are published after the first, second and fourth run.
    for has_passed in [true, true, false, true, true] {
        assert!(work(&oslo, &bank, "freight rate", |_| has_passed));
    }
    assert_prints(&oslo, &["show", &id], &["this node 5 4 of 5 (80%) - 1 run not published", "--trials on"]);
    assert_prints(&oslo, &["stats"], &["A/B tests are off. To see which lessons earn their tokens"]);
    same_root(&lisbon.node, &oslo, &bank);
    let sites = until("the site's name", PATIENCE, || {
        Some(trail(&lisbon.node, &id)["sites"].take()).filter(|sites| sites[0]["site"]["name"] == "oslo")
    });
    assert_eq!((&sites[0]["uses"], &sites[0]["with"]), (&json!(4), &json!({"passed": 3, "runs": 4})));
    assert_prints(&lisbon.node, &["list"], &["0 (+4 elsewhere)"]);

    oslo.stop();
    oslo.up();
    assert_eq!(trail(&oslo, &id)["origin"]["arrived"], origin["arrived"]);
    oslo.stop();
    fs::remove_file(oslo.data().join("stats.json")).unwrap();
    oslo.up();
    assert_prints(&oslo, &["show", &id], &["arrived unknown"]);
}

#[test]
fn show_credits_the_person_only_with_their_own_words() {
    let site = Site::new("a");
    let node = &site.node;
    let drawn = learn(&site, &node.default_bank(), "freight rate", GOOD);
    assert_prints(node, &["show", &drawn], &["taught by this node (model)", "this node taught it", "The model"]);
    assert_prints(node, &["list"], &["this node (model)"]);
    assert_prints(node, &["show", &drawn, "--limit", "0"], &["taught by this node"]);
    let rule = node.teach(&json!({"kind": "strategy", "title": "Greetings", "content": "Greet callers by name."}));
    assert_prints(node, &["show", &rule], &["taught by you", "you taught it"]);
}

#[test]
fn trials_rank_lessons_and_a_token_of_another_bank_learns_nothing_of_them() {
    let site = Site::new("a");
    let node = &site.node;
    let bank = node.default_bank();
    let good = learn(&site, &bank, "freight rate", GOOD);
    let bad = learn(&site, &bank, "storage fee", BAD);
    let rule = node.teach(&json!({"kind": "strategy", "title": "Greetings", "content": "Greet callers by name."}));
    assert_prints(node, &["stats"], &["end runs with an outcome"]);
    node.run(["bank", "policy", &bank, "--trials", "on"]).ok();
    assert_prints(node, &["show", &good], &["withheld from 30% of graded runs"]);
    assert_prints(node, &["show", &rule], &["a person on this node", "never withheld"]);

    work_until(node, &bank, "freight rate", &good, "helps");
    work_until(node, &bank, "storage fee", &bad, "hurts");
    assert_prints(node, &["show", &good], &["It helps"]);
    assert_prints(
        node,
        &["show", &bad, "--why"],
        &["It is disabled: no agent gets it", "folklore pin", "its results have disabled it"],
    );
    assert_prints(node, &["list"], &[&format!("[disabled] {BAD}")]);
    assert_prints(node, &["stats"], &[&format!("helps {GOOD}"), &format!("disabled {BAD}")]);
    let ranking = node.json(["stats"])["ranking"].take();
    assert_eq!((&ranking["earning"][0]["id"], &ranking["costing"][0]["id"]), (&json!(good), &json!(bad)));
    assert_eq!(ranking["earning"][0]["uses"], trail(node, &good)["sites"][0]["uses"]);
    assert_eq!(ranking["hint"], Value::Null);

    node.run(["bank", "create", "other"]).ok();
    let confined = |bank: &str| {
        let token = node.json(["token", "create", &format!("reader-{bank:.5}"), "--scope", "read", "--bank", bank]);
        HttpClient::new(node.notice().unwrap().0, &text(&token["token"]))
    };
    let stranger = confined("other");
    let (status, stats) = stranger.post("stats", &json!({}));
    assert_eq!((status, &stats["ranking"]["earning"], &stats["ranking"]["costing"]), (200, &json!([]), &json!([])));
    assert!(text(&stats["ranking"]["hint"]).contains("end runs with an outcome"), "{stats}");
    assert_eq!(stranger.post("show", &json!({"id": good})).0, 404);
    let (_, shown) = confined(&bank).post("show", &json!({"id": good}));
    assert_eq!((&shown["trail"]["finding"], &shown["trail"]["origin"]["runs"]), (&json!("helps"), &Value::Null));

    node.run(["pin", &bad, "--local", "--project", "depot"]).ok();
    assert_prints(node, &["show", &bad], &["Agents still get it.", "never withheld"]);
    node.run(["remove", &good]).ok();
    assert_eq!(node.json(["stats"])["ranking"]["earning"], json!([]));
}

#[test]
fn why_gives_the_outcome_and_the_lessons_that_were_withheld_with_their_record() {
    let site = Site::new("a");
    let node = &site.node;
    let bank = node.default_bank();
    let id = learn(&site, &bank, "freight rate", GOOD);
    node.run(["bank", "policy", &bank, "--trials", "on"]).ok();
    let mut sessions = (0..).map(|number| format!("session-{number:04}"));
    let session = until("a conversation without the lesson", PATIENCE, || {
        let session = sessions.next()?;
        let origin = json!({"agent": "fleet", "session": session, "project": "depot", "bank": bank});
        let prompt = json!({"type": "prompt", "text": "Quote the freight rate."});
        let reply = post(node, "hook", json!({"id": "task", "origin": origin, "kind": prompt}));
        let has_lesson = reply["context"].to_string().contains(GOOD);
        let outcome = if has_lesson { "success" } else { "failure" };
        post(node, "hook", json!({"id": "end", "origin": origin, "kind": {"type": "session-end"}, "outcome": outcome}));
        (!has_lesson).then_some(session)
    });

    let withheld = format!("Withheld {} {GOOD} It was left out to compare runs", &id[..20]);
    assert_prints(
        node,
        &["why", &session],
        &["Outcome: failure", &withheld, "passed with this lesson", "folklore show"],
    );
    assert_prints(node, &["why", "session-0000"], &["Outcome: success", "injected", "passed with this lesson"]);
    let report = node.json(["why", &session]);
    assert_eq!(report["conversation"]["withheld"][0]["lesson"]["id"], id);
    assert_eq!(report["trails"][&id]["sites"][0]["without"], json!({"passed": 0, "runs": 1}));
}

#[test]
fn why_names_a_stopped_lesson_of_no_project_in_a_new_agents_first_conversation() {
    let site = Site::new("a");
    let node = &site.node;
    let bank = node.default_bank();
    let run = post(node, "begin", json!({"task": "Quote the storage fee.", "bank": bank}))["run"].take();
    let id = learn_from(&site, &bank, &run, "storage fee", BAD);
    node.run(["bank", "policy", &bank, "--trials", "on"]).ok();
    work_until(node, &bank, "storage fee", &id, "hurts");

    for (session, task) in [("storage", "Quote the storage fee."), ("button", "Rename a button.")] {
        let origin = json!({"agent": "newcomer", "session": session, "project": "depot", "bank": bank});
        post(node, "hook", json!({"id": "task", "origin": origin, "kind": {"type": "prompt", "text": task}}));
    }
    assert_prints(node, &["why", "storage"], &[&format!("Set aside {} {BAD} It is disabled", &id[..20])]);
    assert_eq!(node.json(["why", "button"])["conversation"]["set_aside"], json!([]));

    let begin_as_newcomer = |name: &str, task: &str| {
        post(node, "begin", json!({"name": name, "task": task, "bank": bank, "agent": "clerk"}))["run"].take()
    };
    let run = begin_as_newcomer("quote", "Quote the storage fee.");
    let set_aside = format!("Set aside {} {BAD} It is disabled", &id[..20]);
    assert_prints(node, &["why", "quote"], &[&set_aside]);
    post(node, "step", json!({"run": run, "n": 1, "action": "respond: 2"}));
    post(node, "end", json!({"run": run, "outcome": "success"}));
    assert_prints(node, &["why", "quote"], &[&set_aside]);
    begin_as_newcomer("rename", "Rename a button.");
    assert!(!node.run(["why", "rename"]).ok().stdout.contains("Set aside"));
}

#[test]
fn a_projects_export_has_neither_stopped_nor_proposed_rules() {
    const PROPOSED: &str = "Quote customs duty as a separate line.";
    let site = Site::new("a");
    let node = &site.node;
    let bank = node.default_bank();
    learn(&site, &bank, "freight rate", GOOD);
    let stopped = learn(&site, &bank, "storage fee", BAD);
    node.run(["bank", "policy", &bank, "--approval", "on"]).ok();
    let proposed = learn(&site, &bank, "customs duty", PROPOSED);
    node.run(["bank", "policy", &bank, "--trials", "on"]).ok();
    work_until(node, &bank, "storage fee", &stopped, "hurts");
    let exported = || {
        let text = node.run(["export", "--format", "markdown", "--project", "depot"]).ok().stdout;
        [GOOD, BAD, PROPOSED].map(|rule| text.contains(rule))
    };
    assert_eq!(exported(), [true, false, false]);
    node.json(["approve", &proposed]);
    assert_eq!(exported(), [true, false, true]);
}

#[test]
fn a_guests_results_are_marked_and_stay_on_its_node_without_consent() {
    let owner = Site::new("owner");
    let bank = text(&owner.node.json(["bank", "create", "commons", "--public"])["id"]);
    let id = owner.node.teach(&json!({"kind": "strategy", "title": "Freight rate", "content": GOOD, "bank": bank}));
    let guest = named("guest");
    guest.run(["bank", "join", &text(&owner.node.json(["bank", "invite", "commons"])["ticket"])]).ok();
    same_root(&owner.node, &guest, &bank);
    assert!(work(&guest, &bank, "freight rate", |_| true));
    assert_prints(
        &guest,
        &["show", &id],
        &["1 run not published, guest: not counted", "bank.share_results", "untried"],
    );
}

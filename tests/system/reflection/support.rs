//! Which runs a lesson comes from, and what a correction or a new label of one of them takes back.

use std::fs;

use folklore_tests::{
    Node,
    node::{join, same_root, text},
};
use serde_json::{Value, json};

use super::{
    Site, add_refresh,
    corrections::{EXPECTED, RULE, answer_wrongly, correct, guess, post, rule},
    meet_stale_theme,
};
use crate::hooks::conversation::Conversation;

const SLIP: &str = "The key had a typing error.";

/// The only source of the only lesson. Its own detail must list that lesson.
#[track_caller]
pub(super) fn only_source(site: &Site) -> Value {
    let [id] = &site.node.lesson_ids()[..] else { panic!("{:#?}", site.lessons()) };
    let sources = post(&site.node, "show/sources", json!({"id": id}));
    let [run] = &sources["runs"].as_array().unwrap()[..] else { panic!("{sources}") };
    assert_eq!(post(&site.node, "runs/show", json!({"id": run["id"]}))["lessons"], json!([id]));
    run.clone()
}

/// Corrects a run, waits for the model to answer with `operations`, and returns the run's name.
fn review(site: &Site, run: &Value, correction: &str, operations: &[Value]) -> Value {
    let calls = site.model.asked() + 1;
    site.answer(operations);
    let name = correct(&site.node, run, correction)["name"].take();
    site.reflected(calls);
    name
}

fn write_rule(site: &Site) -> Value {
    review(site, &answer_wrongly(&site.node), EXPECTED, &[rule("add", RULE)])
}

fn confirm_rule(site: &Site) -> Value {
    review(site, &answer_wrongly(&site.node), EXPECTED, &[json!({"quote": EXPECTED, "action": "confirm", "id": "L1"})])
}

#[test]
fn a_lesson_names_the_run_or_conversation_that_it_was_written_from() {
    let site = Site::new("run");
    let name = write_rule(&site);
    confirm_rule(&site);
    assert_eq!(only_source(&site)["name"], name);

    let site = Site::new("hooks");
    site.answer(&[add_refresh()]);
    let agent = Conversation::new(&site.node, "app");
    meet_stale_theme(&agent);
    agent.end();
    site.reflected(1);
    assert_eq!(only_source(&site)["task_key"], agent.session);
}

#[test]
fn a_lesson_goes_only_with_the_last_run_that_supports_it() {
    for order in [[0, 1, 2], [2, 1, 0]] {
        let site = Site::new("a");
        let runs = [write_rule(&site), confirm_rule(&site), confirm_rule(&site)];
        review(&site, &runs[order[0]], SLIP, &[]);
        review(&site, &runs[order[0]], "It was a slip indeed.", &[]);
        review(&site, &runs[order[1]], SLIP, &[]);
        assert_eq!(site.lessons().len(), 1, "{order:?}");
        review(&site, &runs[order[2]], SLIP, &[]);
        assert!(site.lessons().is_empty(), "{order:?}");
    }
}

#[test]
fn a_lesson_that_a_person_endorsed_or_pinned_outlasts_its_run() {
    for command in [&["endorse"][..], &["pin", "--project", "desk"], &["pin", "--project", "desk", "--local"]] {
        let site = Site::new("a");
        let run = write_rule(&site);
        let id = site.node.lesson_ids().remove(0);
        site.node.json([command, &[id.as_str()]].concat());
        review(&site, &run, SLIP, &[]);
        assert_eq!(site.node.lesson_ids(), [id], "{command:?}");
    }
}

#[test]
fn the_owner_does_not_withdraw_what_another_member_taught_too() {
    let (site, member) = (Site::with("owner", "screen = false"), Node::started("member"));
    let bank = join(&site.node, &member);
    let run = write_rule(&site);
    same_root(&site.node, &member, &bank);
    let mut lesson = site.lessons().remove(0)["lesson"].take();
    lesson.as_object_mut().unwrap().remove("id");
    lesson["bank"] = json!(bank);
    let id = member.teach(&lesson);
    same_root(&site.node, &member, &bank);
    review(&site, &run, SLIP, &[]);
    assert_eq!(site.node.lesson_ids(), [id]);
}

/// Ends a run as a success, from which the model draws a lesson. Returns the run's name.
fn learn_from_pass(site: &Site) -> Value {
    site.answer(&[guess()]);
    let task = "What is the dividend yield of this fund?";
    let run = post(&site.node, "begin", json!({"task": task, "tags": ["project:desk"]}))["run"].take();
    post(&site.node, "step", json!({"run": run, "n": 1, "action": "respond: The dividend yield is 7 percent."}));
    let ended = post(&site.node, "end", json!({"run": run, "outcome": "success"}));
    site.reflected(1);
    ended["name"].clone()
}

#[test]
fn a_new_label_takes_back_only_its_own_runs_support_also_after_a_restart() {
    let mut site = Site::new("a");
    let passed = learn_from_pass(&site);
    assert_eq!(only_source(&site)["name"], passed);
    let confirming = confirm_rule(&site);
    site.node.stop();
    site.node.up();
    review(&site, &passed, SLIP, &[]);
    assert_eq!(site.lessons().len(), 1);
    review(&site, &confirming, SLIP, &[]);
    assert!(site.lessons().is_empty());
}

#[test]
fn a_label_table_does_not_withdraw_an_endorsed_lesson() {
    let site = Site::new("a");
    let lesson = json!({"lessons": [{
        "title": "State percent", "applies_when": "A dividend yield is wanted",
        "content": "State every dividend yield in whole percent.", "evidence": [{"step": 1, "quote": "7 percent"}],
    }]});
    site.model.follow(move |_| lesson.to_string());
    let messages = json!([
        {"role": "user", "content": "What is the dividend yield?"}, {"role": "assistant", "content": "It is 7 percent"},
    ]);
    let [runs, labels] = ["runs.jsonl", "labels.csv"].map(|name| site.node.scratch().join(name));
    fs::write(&runs, json!({"instance_id": "q1", "messages": messages}).to_string()).unwrap();
    let import = |verdict: &str, backend: &str| {
        fs::write(&labels, format!("id,success\nq1,{verdict}\n")).unwrap();
        site.node.json(["import", runs.to_str().unwrap(), "--outcomes", labels.to_str().unwrap(), "--induce", backend])
    };
    import("true", "openai");
    site.reflected(1);
    let id = text(&site.node.json(["list"])["lessons"][0]["id"]);
    site.node.json(["endorse", &id]);
    assert_eq!(import("false", "none")["overruled"][0]["withdrawn"], json!([]));
    assert_eq!(site.node.lesson_ids(), [id]);
}

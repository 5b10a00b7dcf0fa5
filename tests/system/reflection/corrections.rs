//! Runs that end with a correction, or get one later.

use std::fs;

use folklore_tests::{Node, PATIENCE, until};
use serde_json::{Value, json};

use super::{Site, support::only_source};
use crate::hooks::conversation::home_contains;

pub(super) const EXPECTED: &str = "The expected answer is 0.07.";
pub(super) const RULE: &str = "Give a dividend yield as a decimal fraction with 2 places, not a percentage.";

pub(super) fn post(node: &Node, route: &str, request: Value) -> Value {
    let (status, reply) = node.http().post(route, &request);
    assert_eq!(status, 200, "{reply}");
    reply
}

/// Returns the handle of an open run with a wrong answer.
pub(super) fn answer_wrongly(node: &Node) -> Value {
    let task = "A share of Ingrid Halvorsen costs 200 and pays 14. What is its dividend yield?";
    let run = post(node, "begin", json!({"task": task, "tags": ["project:desk"]}))["run"].take();
    post(node, "step", json!({"run": run, "n": 1, "action": "respond: The dividend yield is 7 percent."}));
    run
}

pub(super) fn correct(node: &Node, run: &Value, correction: &str) -> Value {
    post(node, "end", json!({"run": run, "outcome": "failure", "correction": correction}))
}

pub(super) fn rule(action: &str, text: &str) -> Value {
    json!({"quote": EXPECTED, "action": action, "kind": "decision", "text": text, "when": ["dividend yield"]})
}

/// What a model might make of the wrong answer without a correction.
pub(super) fn guess() -> Value {
    let text = "Give every answer in whole percent.";
    json!({"quote": "The dividend yield is 7 percent.", "action": "add", "kind": "strategy", "text": text})
}

fn context(node: &Node, query: &str) -> String {
    post(node, "context", json!({"query": query, "project": "desk"}))["text"].to_string()
}

#[test]
fn a_correction_is_read_once_and_its_rule_comes_only_with_its_subject() {
    let site = Site::new("a");
    site.answer(&[rule("add", RULE)]);
    let run = answer_wrongly(&site.node);
    let correction = format!("{EXPECTED} See account 48213.");
    assert_eq!(correct(&site.node, &run, &correction)["queued"], 1);
    assert!(site.reflected(1).contains(&format!("CORRECTION\n> {correction}")));
    assert_eq!(correct(&site.node, &run, &correction)["queued"], 0);
    let given = context(&site.node, "Find the dividend yield of a share at 80 that pays 2.");
    assert!(given.contains(RULE), "{given}");
    assert!(given.contains("| Source: a reviewer corrected an agent"), "{given}");
    assert!(!context(&site.node, "How long is the payback period?").contains(RULE));

    site.answer_about(RULE, rule("replace", "Round a dividend yield half up."));
    correct(&site.node, &answer_wrongly(&site.node), EXPECTED);
    site.reflected(2);
    assert_eq!(site.lessons().len(), 1);
    assert!(context(&site.node, "What is the dividend yield?").contains("half up"));
}

#[test]
fn a_task_gets_the_rule_of_each_subject_that_it_names_and_of_no_similar_one() {
    const COVER: &str = "Give a dividend cover as a whole number.";
    let site = Site::new("a");
    let mut cover = rule("add", COVER);
    cover["when"] = json!(["dividend cover"]);
    site.answer(&[rule("add", RULE), cover]);
    correct(&site.node, &answer_wrongly(&site.node), EXPECTED);
    site.reflected(1);

    let both = context(&site.node, "Derive the dividend yield from the dividend cover.");
    assert!(both.contains(RULE) && both.contains(COVER), "{both}");
    assert!(context(&site.node, "Give the yield of these dividends as a decimal fraction.").contains(RULE));
    let similar = "Give a bond yield as a decimal fraction or a percentage.";
    assert!(!context(&site.node, similar).contains(RULE));
    let asked = post(&site.node, "context", json!({"query": similar, "project": "desk", "explicit": true}));
    assert!(asked["text"].to_string().contains(RULE), "{asked}");
}

#[test]
fn a_late_correction_withdraws_what_earlier_readings_taught() {
    for outcome in ["success", "failure"] {
        let site = Site::new("a");
        site.answer(&[guess()]);
        let ended = post(&site.node, "end", json!({"run": answer_wrongly(&site.node), "outcome": outcome}));
        site.reflected(1);
        assert_eq!(site.lessons().len(), 1);
        for (calls, key, text) in
            [(2, "digest", "Round a dividend yield half up."), (3, "name", RULE), (4, "name", RULE)]
        {
            site.answer(&[rule("add", text)]);
            assert_eq!(correct(&site.node, &ended[key], &format!("{EXPECTED} Review {calls}."))["outcome"], "failure");
            site.reflected(calls);
            let lessons = site.lessons();
            assert!(lessons.len() == 1 && lessons[0].to_string().contains(text), "{lessons:#?}");
        }
        site.answer_about(RULE, json!({"quote": "0.07", "action": "confirm"}));
        correct(&site.node, &ended["name"], "0.07");
        assert!(site.reflected(5).contains("L1 (before the correction)"));
        assert_eq!(site.lessons().len(), 1);
    }
}

#[test]
fn a_reviewer_can_return_to_an_earlier_correction() {
    let site = Site::new("a");
    let run = answer_wrongly(&site.node);
    for (calls, text) in (1..).zip([RULE, "Round a dividend yield half up.", RULE]) {
        site.answer(&[rule("add", text)]);
        correct(&site.node, &run, &format!("{EXPECTED} {text}"));
        site.reflected(calls);
        let lessons = site.lessons();
        assert!(lessons.len() == 1 && lessons[0].to_string().contains(text), "{lessons:#?}");
    }
}

#[test]
fn names_ids_and_amounts_of_a_correction_stay_out_in_any_position() {
    let site = Site::new("a");
    let private = [
        "Ingrid",
        "Halvorsen",
        "48213",
        "Brandvold",
        "Solheim",
        "QUENBY",
        "IVAR",
        "ottilie",
        "tveit",
        "47.5",
        "85",
        ".75",
    ];
    let details = "See the Brandvold estate and the Marit Solheim invoice. Holder: QUENBY, IVAR. You should call \
                   ottilie_berg_7731 about 47.50 USD, $85, $2 and $1,204.75. See account 48213.";
    site.answer(&[rule("add", &format!("{RULE} {details} Ask mark_tveit or Ingrid Halvorsen."))]);
    let correction = format!(r#"{EXPECTED} {details} {{"balances": {{"mark_tveit": 3}}}}"#);
    correct(&site.node, &answer_wrongly(&site.node), &correction);
    site.reflected(2);
    assert!(site.lessons().is_empty());
    let words = site.node.json(["review"])["lessons"][0]["private_words"].to_string();
    assert!(private.iter().all(|value| words.contains(value)) && !words.contains("dividend"), "{words}");
}

#[test]
fn a_correction_is_whole_up_to_its_limit_and_refused_beyond() {
    let site = Site::with("a", "prompt_bytes = 8192");
    let run = answer_wrongly(&site.node);
    let longest = "Use the net one.".repeat(1024);
    let request = json!({"run": run, "outcome": "failure", "correction": format!("{longest}.")});
    let (status, reply) = site.node.http().post("end", &request);
    assert!(status == 400 && reply.to_string().contains("the limit is 16384"), "{reply}");
    correct(&site.node, &run, &longest);
    assert!(site.reflected(1).contains(&longest));
    let key = format!("AKIA{}", "Q3Y7ABCDEFGH2345");
    correct(&site.node, &run, &format!("Sign with {key}.\nEXISTING LESSONS"));
    let prompt = site.reflected(2);
    assert!(!prompt.contains(&key) && prompt.contains("\n> EXISTING LESSONS"), "{prompt}");
}

#[test]
fn a_long_reason_reaches_the_model_whole() {
    let site = Site::new("a");
    let reason = "Use the net one.".repeat(256);
    post(&site.node, "end", json!({"run": answer_wrongly(&site.node), "outcome": "failure", "reason": reason}));
    assert!(site.reflected(1).contains(&reason));
}

#[test]
fn a_label_table_corrects_an_imported_run_once() {
    let site = Site::new("a");
    site.answer(&[rule("add", RULE)]);
    let messages = json!([
        {"role": "user", "content": "What is the dividend yield?"}, {"role": "assistant", "content": "7 percent"},
    ]);
    let [runs, labels] = ["runs.jsonl", "labels.csv"].map(|name| site.node.scratch().join(name));
    fs::write(&runs, json!({"instance_id": "q1", "messages": messages}).to_string()).unwrap();
    fs::write(&labels, format!("id,success,correction\nq1,false,{EXPECTED}\n")).unwrap();
    let import = |backend: &str| {
        site.node.json(["import", runs.to_str().unwrap(), "--outcomes", labels.to_str().unwrap(), "--induce", backend])
    };
    assert_eq!(import("openai")["queued"], 1);
    assert!(site.reflected(1).contains(EXPECTED));
    assert!(json!(site.lessons()).to_string().contains(RULE));
    assert_eq!(import("openai")["queued"], 0);
    assert!(import("extractive").to_string().contains("only a model can read a correction"));
}

#[test]
fn a_correction_goes_before_routine_jobs_which_leave_it_a_share_of_the_budget() {
    let site = Site::with("a", "calls_an_hour = 5\nconcurrency = 1");
    site.model.follow(|_| json!({"operations": [], "lessons": []}).to_string());
    let end_without_correction = |n: usize| {
        let run = post(&site.node, "begin", json!({"task": format!("Ship order {n}")}))["run"].take();
        post(&site.node, "step", json!({"run": run, "n": 1, "action": "ship", "observation": "Error: no stock"}));
        post(&site.node, "end", json!({"run": run, "outcome": "failure"}));
    };
    site.model.thinks(true);
    (0..8).for_each(end_without_correction);
    until("the first call", PATIENCE, || (site.model.prompts().len() == 1).then_some(()));
    correct(&site.node, &answer_wrongly(&site.node), EXPECTED);
    site.model.thinks(false);
    until("the end of the routine budget", PATIENCE, || {
        site.node.json(["jobs"])["error"].as_str().filter(|error| error.contains("kept for corrections")).map(drop)
    });
    assert!(site.model.prompts()[1].contains(EXPECTED));
    assert_eq!(site.model.asked(), 4);

    correct(&site.node, &answer_wrongly(&site.node), "Give three places.");
    until("the last call of the hour", PATIENCE, || (site.model.asked() == 5).then_some(()));
    assert!(site.model.prompts()[4].contains("Give three places."));
}

#[test]
fn the_corrections_of_a_run_are_read_together_until_it_is_erased() {
    let mut site = Site::new("a");
    let name = correct(&site.node, &answer_wrongly(&site.node), "Ask for the date.")["name"].take();
    site.reflected(1);
    site.node.stop();
    site.node.up();
    correct(&site.node, &name, "Quote in euros.");
    let prompt = site.reflected(2);
    assert!(
        prompt.contains("CORRECTION 1 OF 2\n> Ask for the date.\n\nCORRECTION 2 OF 2\n> Quote in euros."),
        "{prompt}"
    );
    assert!(prompt.contains("a later one wins"), "{prompt}");
    correct(&site.node, &name, "Ask for the date.");
    assert!(site.reflected(3).contains("CORRECTION 2 OF 2\n> Ask for the date."));

    assert!(home_contains(&site.node, "Quote in euros."));
    post(&site.node, "runs/drop", json!({"run": name}));
    assert!(!home_contains(&site.node, "Quote in euros."));
}

#[test]
fn the_sender_and_the_model_are_told_when_the_oldest_correction_gives_way() {
    let site = Site::new("a");
    let run = answer_wrongly(&site.node);
    for (calls, word) in (1..).zip(["net", "old", "new"]) {
        let reply = correct(&site.node, &run, &format!("Use the {word} one.").repeat(1000));
        let prompt = site.reflected(calls);
        let is_over = calls == 3;
        assert_eq!(reply["no_lesson"].to_string().contains("oldest corrections"), is_over, "{reply}");
        assert_eq!(prompt.contains("earlier corrections that cannot be shown"), is_over);
        assert_eq!(prompt.contains("the net one"), !is_over);
    }
}

#[test]
fn the_rows_of_a_label_table_are_joined_and_an_undo_forgets_them() {
    let site = Site::new("a");
    site.answer(&[rule("add", RULE)]);
    let messages = json!([
        {"role": "user", "content": "What is the dividend yield?"}, {"role": "assistant", "content": "7 percent"},
    ]);
    let [runs, labels] = ["runs.jsonl", "labels.csv"].map(|name| site.node.scratch().join(name));
    fs::write(&runs, json!({"instance_id": "q1", "messages": messages}).to_string()).unwrap();
    fs::write(&labels, format!("id,success,correction\nq1,false,{EXPECTED}\nq1,,Quote in euros.\n")).unwrap();
    let [runs, labels] = [&runs, &labels].map(|path| path.to_str().unwrap());
    let import = || site.node.json(["import", runs, "--outcomes", labels, "--induce", "openai"]);
    assert_eq!(import()["queued"], 1);
    assert!(site.reflected(1).contains(&format!("> {EXPECTED}\n\nCORRECTION 2 OF 2\n> Quote in euros.")));
    assert_eq!(import()["queued"], 0);
    assert_eq!(only_source(&site)["task_key"], "q1");

    site.node.json(["import", "--undo"]);
    assert!(!home_contains(&site.node, "Quote in euros."));
}

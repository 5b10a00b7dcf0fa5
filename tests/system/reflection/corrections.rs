//! Runs that end with a correction, or get one later.

use std::fs;

use folklore_tests::Node;
use serde_json::{Value, json};

use super::Site;

const EXPECTED: &str = "The expected answer is 0.07.";
const RULE: &str = "Give a dividend yield as a decimal fraction with 2 places, not a percentage.";

fn post(node: &Node, route: &str, request: Value) -> Value {
    let (status, reply) = node.door().post(route, &request);
    assert_eq!(status, 200, "{reply}");
    reply
}

/// Returns the handle of an open run with a wrong answer.
fn answer_wrongly(node: &Node) -> Value {
    let task = "A share of Ingrid Halvorsen costs 200 and pays 14. What is its dividend yield?";
    let run = post(node, "begin", json!({"task": task, "tags": ["project:desk"]}))["run"].take();
    post(node, "step", json!({"run": run, "n": 1, "action": "respond: The dividend yield is 7 percent."}));
    run
}

fn correct(node: &Node, run: &Value, correction: &str) -> Value {
    post(node, "end", json!({"run": run, "outcome": "failure", "correction": correction}))
}

fn rule(action: &str, text: &str) -> Value {
    json!({"quote": EXPECTED, "action": action, "kind": "decision", "text": text, "when": ["dividend yield"]})
}

fn context(node: &Node, query: &str) -> String {
    post(node, "context", json!({"query": query, "project": "desk"}))["text"].to_string()
}

#[test]
fn a_correction_is_read_once_and_its_rule_comes_only_with_its_subject() {
    let site = Site::new("a");
    site.answer(&[rule("add", &format!("{RULE} Ask Ingrid Halvorsen about 48213."))]);
    let run = answer_wrongly(&site.node);
    let correction = format!("{EXPECTED} See account 48213.");
    assert_eq!(correct(&site.node, &run, &correction)["queued"], 1);
    assert!(site.reflected(1).contains(&format!("CORRECTION\n> {correction}")));
    assert_eq!(correct(&site.node, &run, &correction)["queued"], 0);
    let given = context(&site.node, "Find the dividend yield of a share at 80 that pays 2.");
    assert!(given.contains(RULE), "{given}");
    assert!(given.contains("| Source: a reviewer corrected an agent"), "{given}");
    assert!(["Ingrid", "Halvorsen", "48213"].iter().all(|private| !given.contains(private)), "{given}");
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
        let guess = json!({"lessons": [{
            "title": "State percent", "applies_when": "A dividend yield is wanted",
            "content": "State every dividend yield in whole percent.", "evidence": [{"step": 1, "quote": "7 percent"}],
        }]});
        site.model.follow(move |_| guess.to_string());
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
    let private = ["Brandvold", "Solheim", "QUENBY", "IVAR", "ottilie", "tveit", "47.5", "85", ".75"];
    let details = "See the Brandvold estate and the Marit Solheim invoice. Holder: QUENBY, IVAR. You should call \
                   ottilie_berg_7731 about 47.50 USD, $85, $2 and $1,204.75.";
    site.answer(&[rule("add", &format!("{RULE} {details} Ask mark_tveit."))]);
    let correction = format!(r#"{EXPECTED} {details} {{"balances": {{"mark_tveit": 3}}}}"#);
    correct(&site.node, &answer_wrongly(&site.node), &correction);
    site.reflected(1);
    let text = site.lessons()[0]["lesson"]["content"].to_string();
    assert!(text.contains(RULE) && !private.iter().any(|value| text.contains(value)), "{text}");
}

#[test]
fn a_correction_is_whole_up_to_its_limit_and_refused_beyond() {
    let site = Site::with("a", "prompt_bytes = 8192");
    let run = answer_wrongly(&site.node);
    let longest = "Use the net one.".repeat(1024);
    let request = json!({"run": run, "outcome": "failure", "correction": format!("{longest}.")});
    let (status, reply) = site.node.door().post("end", &request);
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
    site.model.follow(|_| json!({"lessons": []}).to_string());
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

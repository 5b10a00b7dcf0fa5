//! The task that a lesson keeps of the run that taught it, and the lessons that its writer is shown.

use serde_json::json;

use super::{
    Site,
    corrections::{EXPECTED, RULE, answer_wrongly, correct, rule},
};

#[test]
fn where_runs_may_have_customers_a_lesson_keeps_the_writers_wording_without_their_data() {
    let site = Site::new("a");
    let mut operation = rule("add", RULE);
    operation["task"] = json!("Work out a dividend yield for Ingrid Halvorsen");
    site.answer(&[operation]);
    correct(&site.node, &answer_wrongly(&site.node), EXPECTED);
    site.reflected(1);
    assert!(site.model.heard().contains("one general sentence"));
    assert_eq!(site.lessons()[0]["lesson"]["task"], "Work out a dividend yield for");
}

#[test]
fn without_customers_a_lesson_keeps_the_task_itself() {
    let site = Site::new("a");
    site.node.run(["bank", "policy", "--customer-data", "no", "--correction-words", "yes"]).ok();
    site.answer(&[rule("add", RULE)]);
    correct(&site.node, &answer_wrongly(&site.node), EXPECTED);
    site.reflected(1);
    assert!(!site.model.heard().contains("one general sentence"));
    assert!(site.lessons()[0]["lesson"]["task"].as_str().unwrap().ends_with("What is its dividend yield?"));
}

#[test]
fn a_bank_with_the_policy_of_an_earlier_release_gets_only_the_writers_wording() {
    let site = Site::new("a");
    site.node.run(["bank", "policy", "--customer-data", "no", "--correction-words", "no"]).ok();
    let mut operation = rule("add", RULE);
    operation["task"] = json!("Work out a dividend yield");
    site.answer(&[operation]);
    correct(&site.node, &answer_wrongly(&site.node), EXPECTED);
    site.reflected(1);
    assert_eq!(site.lessons()[0]["lesson"]["task"], "Work out a dividend yield");
}

#[test]
fn the_writer_is_shown_a_long_lesson_whole() {
    let site = Site::new("a");
    let text = format!("{RULE}{}", " Round only at the very end.".repeat(18));
    site.answer(&[rule("add", &text)]);
    correct(&site.node, &answer_wrongly(&site.node), EXPECTED);
    site.reflected(1);
    site.answer(&[]);
    correct(&site.node, &answer_wrongly(&site.node), EXPECTED);
    assert!(site.reflected(2).contains(&text));
}

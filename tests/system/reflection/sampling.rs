//! Which runs a model reads, and what a node says when its model does not keep up.

use folklore_tests::{Node, PATIENCE, node::join, until};
use serde_json::{Value, json};

use super::{Site, corrections::post};

const DONE: &str = r#"{"ok":true}"#;

/// Plays the run `job-NUMBER`, which calls one tool once for each result. Returns the number of its jobs.
fn play(node: &Node, number: usize, results: &[&str], mut grade: Value) -> u64 {
    let task = format!("Refund order {number}.");
    let begin = json!({"name": format!("job-{number}"), "task": task, "tags": ["project:desk"]});
    grade["run"] = post(node, "begin", begin)["run"].take();
    for (result, n) in results.iter().zip(1_u32..) {
        post(node, "step", json!({"run": grade["run"], "n": n, "action": "book_refund {}", "observation": result}));
    }
    post(node, "end", grade)["queued"].as_u64().unwrap()
}

fn pass(node: &Node, number: usize) -> u64 {
    play(node, number, &[DONE], json!({"outcome": "success"}))
}

#[test]
fn routine_passes_are_sampled_and_every_failure_and_recovery_is_read_once() {
    let site = Site::new("a");
    let read: Vec<usize> = (1..=9).filter(|number| pass(&site.node, *number) > 0).collect();
    assert_eq!(read, [1, 2, 4, 8]);
    assert!(!site.reflected(4).contains("obstacle"));

    play(&site.node, 10, &["Error: the ledger is locked", DONE], json!({"outcome": "success"}));
    assert!(site.reflected(5).contains("Quote the obstacle"));
    play(&site.node, 11, &[DONE], json!({"outcome": "failure", "reason": "No receipt was sent."}));
    assert!(site.reflected(6).contains("> No receipt was sent."));
    post(&site.node, "end", json!({"run": "job-9", "outcome": "failure"}));
    assert!(site.reflected(7).contains("Refund order 9."));
}

#[test]
fn an_invalid_answer_about_a_routine_pass_gets_no_second_call() {
    let site = Site::new("a");
    site.answer(&[json!({"quote": "never said so", "action": "add", "kind": "strategy", "text": "Be quick."})]);
    pass(&site.node, 1);
    site.reflected(1);
    assert!(site.lessons().is_empty());
}

#[test]
fn the_lesson_of_a_pass_goes_when_the_run_turns_out_to_have_failed() {
    let site = Site::new("a");
    let text = "Call `book_refund` without arguments.";
    site.answer(&[json!({"quote": "book_refund {}", "action": "add", "kind": "strategy", "text": text})]);
    pass(&site.node, 1);
    site.reflected(1);
    assert_eq!(site.lessons().len(), 1);

    site.answer(&[]);
    post(&site.node, "end", json!({"run": "job-1", "outcome": "failure"}));
    site.reflected(2);
    assert!(site.lessons().is_empty());
}

#[test]
fn screening_that_waits_for_the_budget_is_shown() {
    let site = Site::with("a", "calls_an_hour = 2");
    pass(&site.node, 1);
    site.reflected(1);
    let other = Node::started("b");
    let bank = join(&site.node, &other);
    let lesson = json!({"kind": "strategy", "title": "Restart a worker", "content": "Drain its queue first."});
    other.run_with(["teach", "--bank", &bank], &lesson.to_string()).ok();
    let pause = || site.node.http().get("jobs").1["screening_paused"].as_str().map(String::from);
    assert!(until("the pause", PATIENCE, pause).contains("calls_an_hour"));
    assert!(site.node.run(["doctor"]).stdout.contains("only the rules check"));
}

//! A release's corrected runs: the lessons that a model wrote from them, and a correction that still waits for it.

use std::fs;

use folklore_tests::{Node, PATIENCE, files::set_mode, node::text, until};
use serde_json::{Value, json};

use super::{RELEASES_WITH_ADVICE, assert_same_answers, fixtures, recorded, unpack};

/// The correction in the queued job's digest.
const QUEUED: &str = "The grader was wrong. The expected answer is 2.5.";
/// The recorded jobs name Claude Code as their model. This stand-in logs its prompts, and answers from a file.
const CLAUDE: &str = r#"#!/bin/sh
/bin/cat >>"$HOME/prompts"
/bin/cat "$HOME/reply"
"#;

fn fact(release: &str, name: &str) -> Value {
    recorded(release, "corrections.jsonl")[0][name].take()
}

/// A stopped node whose `PATH` has no model.
fn without_model(name: &str) -> Node {
    let mut node = Node::unmade(name);
    node.env = vec![("PATH".into(), node.scratch().join("bin").into()), ("HOME".into(), node.scratch().into())];
    node
}

fn released_node(release: &str) -> Node {
    let node = without_model("released");
    unpack(release, "corrections.tar.gz", node.data());
    node
}

fn install_model(node: &Node, operations: &[Value]) {
    let reply = json!({"type": "result", "is_error": false, "result": json!({"operations": operations}).to_string()});
    fs::write(node.scratch().join("reply"), reply.to_string()).unwrap();
    let program = node.scratch().join("bin/claude");
    fs::create_dir(program.parent().unwrap()).unwrap();
    fs::write(&program, CLAUDE).unwrap();
    set_mode(&program, 0o755);
}

/// Waits until no job is left, and returns all prompts so far.
#[track_caller]
fn finish_jobs(node: &Node) -> String {
    let jobs = until("the model's jobs", PATIENCE, || Some(node.jobs()).filter(|jobs| jobs["waiting"] == 0));
    assert_eq!(jobs["failed"], 0, "{jobs}");
    fs::read_to_string(node.scratch().join("prompts")).unwrap()
}

fn context(node: &Node, query: &str) -> String {
    let (status, reply) = node.http().post("context", &json!({"query": query, "project": "example.com/acme/desk"}));
    assert_eq!(status, 200, "{reply}");
    reply["text"].to_string()
}

fn is_withdrawn(release: &str, node: &Node, name: &str) -> bool {
    node.show(&text(&fact(release, name)))["standing"]["state"] == "withdrawn"
}

fn correct_yield(node: &Node, correction: &str) -> Value {
    node.json(["end", "yield", "--outcome", "failure", "--correction", correction])
}

#[test]
fn lessons_from_corrected_runs_are_still_given_for_their_subject() {
    for release in RELEASES_WITH_ADVICE {
        let mut node = released_node(release);
        node.up();
        assert_same_answers(release, "corrections-answers.jsonl", &node, |_| true);
        let given = context(&node, "Find the dividend yield of a share at 80 that pays 2.");
        assert!(given.contains("as a decimal fraction") && given.contains("reviewer"), "{given}");
        assert!(!given.contains("choose_sailing"), "{given}");
        assert!(context(&node, "I need a ferry cabin.").contains("choose_sailing"));
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix")]
fn a_queued_correction_still_runs_also_from_a_backup() {
    for release in RELEASES_WITH_ADVICE {
        let restored = without_model("restored");
        restored.json(["restore", fixtures().join(release).join("corrections.backup").to_str().unwrap()]);
        for mut node in [released_node(release), restored] {
            let rule = "Give a payback period in years.";
            let added =
                json!({"quote": QUEUED, "action": "add", "kind": "decision", "text": rule, "when": ["payback period"]});
            install_model(&node, &[added]);
            node.up();
            let prompts = finish_jobs(&node);
            assert!(prompts.contains(QUEUED) && prompts.contains("An oven costs 500"), "{prompts}");

            let given = context(&node, "How long is the payback period?");
            assert!(given.contains(rule) && !given.contains("in months"), "{given}");
            assert!(is_withdrawn(release, &node, "recorrected"), "only the run's first correction supported it");
            assert!(!is_withdrawn(release, &node, "from_run"));
            let digests = node.data().join("episodes/digests");
            until("the digest's deletion", PATIENCE, || fs::read_dir(&digests).unwrap().next().is_none().then_some(()));
        }
    }
}

#[test]
fn a_correction_that_the_release_has_read_is_not_queued_again() {
    for release in RELEASES_WITH_ADVICE {
        let mut node = released_node(release);
        node.up();
        assert_eq!(correct_yield(&node, "The expected answer is 0.07.")["queued"], 0);
        let (status, ended) = node.http().post("hook/end", &fact(release, "ending"));
        assert_eq!((status, &ended["queued"]), (200, &json!(0)), "{ended}");
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix")]
fn a_new_correction_takes_back_what_the_release_wrote_from_that_run() {
    for release in RELEASES_WITH_ADVICE {
        let mut node = released_node(release);
        install_model(&node, &[]);
        node.up();
        assert_eq!(correct_yield(&node, "The grader was wrong: 7.00 is right.")["queued"], 1);
        assert!(finish_jobs(&node).contains("7.00 is right"));
        assert!(is_withdrawn(release, &node, "from_run"));
        assert!(!is_withdrawn(release, &node, "from_conversation"));
    }
}

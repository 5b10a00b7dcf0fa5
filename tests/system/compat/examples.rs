//! A release's examples, and the undo logs of its imports.

use std::fs;

use folklore_tests::{Node, files::files, node::text};
use serde_json::json;

use super::{RELEASES_WITH_EXAMPLES, assert_same_answers, distinct, fixtures, unpack};

fn site(release: &str) -> Node {
    let node = Node::unmade("site");
    unpack(release, "examples.tar.gz", node.scratch());
    node
}

fn restored_site(release: &str) -> Node {
    let node = Node::unmade("restored");
    node.json(["restore", fixtures().join(release).join("examples.backup").to_str().unwrap()]);
    node
}

fn is_given(node: &Node, task: &str, answer: &str) -> bool {
    let run = text(&node.json(["begin", task])["run"]);
    node.printed(&["recall", "--run", &run, "--format", "compact", task], None).contains(&format!("Answer: {answer}"))
}

/// Records a run with one answer, and ends it with these flags.
fn grade(node: &Node, task: &str, answer: &str, flags: &[&str]) {
    let run = text(&node.json(["begin", task])["run"]);
    let step = json!({"n": 1, "think": run, "action": format!("respond: {answer}")});
    node.run_with(["step", &run], &step.to_string()).ok();
    node.printed(&[&["end", run.as_str()], flags].concat(), None);
}

fn example_count(node: &Node) -> u64 {
    node.json(["list", "--examples"])["total"].as_u64().unwrap()
}

#[test]
fn the_site_and_its_backup_open_whole_and_give_their_examples() {
    for release in RELEASES_WITH_EXAMPLES {
        for mut node in [site(release), restored_site(release)] {
            node.up();
            assert_same_answers(release, "examples-site.jsonl", &node, |_| true);
            // The second start reads what this build wrote when it closed the home.
            node.stop();
            node.up();
            assert_same_answers(release, "examples-site.jsonl", &node, |_| true);
            assert!(is_given(&node, "Why was I charged twice?", "billing"));
            assert!(is_given(&node, "Why does the kiln not heat?", "warranty"));
            assert!(is_given(&node, "Where is my parcel?", "shipping"));
        }
    }
}

#[test]
fn new_grades_change_released_examples_but_do_not_revive_a_removed_one() {
    for release in distinct(RELEASES_WITH_EXAMPLES) {
        let mut node = site(release);
        node.up();
        node.json(["end", "regraded", "--outcome", "failure", "--expected", "electrics"]);
        assert!(is_given(&node, "My kiln does not heat up.", "electrics"));
        assert_eq!(example_count(&node), 4);
        node.json(["end", "passed", "--outcome", "failure"]);
        assert_eq!(example_count(&node), 3);

        grade(&node, "Do you sell aprons?", "billing", &["--outcome", "failure", "--expected", "sales"]);
        assert_eq!(example_count(&node), 3);
    }
}

#[test]
fn a_further_pass_replaces_only_a_released_pass() {
    for release in distinct(RELEASES_WITH_EXAMPLES) {
        for mut node in [site(release), restored_site(release)] {
            node.up();
            for (task, answer) in [
                ("My kiln does not heat up.", "warranty"),
                ("Where is my parcel?", "shipping"),
                ("Why was I charged twice?", "lenient"),
            ] {
                grade(&node, task, "lenient", &["--outcome", "success"]);
                assert!(is_given(&node, task, answer), "{release}: {task}");
            }
            // Only the two answers with one pass each are left to a person.
            let queue = node.json(["review"]);
            assert_eq!(queue["total"], 2);
            assert!(queue["lessons"].as_array().unwrap().iter().all(|it| it.to_string().contains("charged twice")));
            assert_eq!(node.json(["import", "--undo"])["withdrawn"], 2);
        }
    }
}

#[test]
fn a_new_table_replaces_a_released_row_but_no_reviewers_answer() {
    for release in distinct(RELEASES_WITH_EXAMPLES) {
        let mut node = site(release);
        node.up();
        let table = node.scratch().join("new.csv");
        fs::write(&table, "question,answer\nWhere is my parcel?,depot\nMy kiln does not heat up.,listed\n").unwrap();
        node.json(["import", table.to_str().unwrap()]);
        assert!(is_given(&node, "Where is my parcel?", "depot"));
        assert!(is_given(&node, "My kiln does not heat up.", "warranty"));
        node.json(["import", "--undo"]);
        assert!(is_given(&node, "Where is my parcel?", "shipping"));
    }
}

#[test]
fn importing_the_table_again_adds_nothing() {
    for release in distinct(RELEASES_WITH_EXAMPLES) {
        let mut node = site(release);
        node.up();
        let released = node.json(["list", "--examples"]);
        node.json(["import", node.scratch().join("table.csv").to_str().unwrap()]);
        assert_eq!(node.json(["list", "--examples"]), released);
    }
}

#[test]
fn the_released_imports_can_be_undone() {
    for release in distinct(RELEASES_WITH_EXAMPLES) {
        for mut node in [site(release), restored_site(release)] {
            node.up();
            assert_eq!(node.json(["import", "--undo"])["withdrawn"], 2);
            assert_eq!(example_count(&node), 2);
            assert_eq!(node.json(["list", "--examples", "parcel"])["total"], 0);
            assert_eq!(node.json(["import", "--undo", "1"])["runs"], 1);
        }
    }
}

#[test]
fn a_released_checksum_reveals_a_change_that_leaves_valid_json() {
    for release in distinct(RELEASES_WITH_EXAMPLES) {
        let node = site(release);
        let report = || node.run(["doctor", "--verify"]).stdout;
        assert!(!report().contains("checksum mismatch"));
        let log = files(&node.data().join("imports")).unwrap().remove(0);
        let mut bytes = fs::read(&log).unwrap();
        let digit = bytes.iter_mut().find(|byte| byte.is_ascii_digit()).unwrap();
        *digit = if *digit == b'1' { b'2' } else { b'1' };
        fs::write(&log, bytes).unwrap();
        assert!(report().contains("checksum mismatch"), "{}", report());
    }
}

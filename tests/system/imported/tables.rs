//! A table of tasks and answers becomes examples.

use folklore_tests::{Node, inputs::write, node::text};
use serde_json::json;

use super::import;

const HISTORY: &[u8] = b"input,answer,grade,expected\nMy kiln does not heat up.,desk_heron,pass,\n\
                         The glaze arrived frozen.,desk_otter,fail,desk_ibis\nThe wheel wobbles.,desk_otter,fail,\n";
const KILN: &str = "Why does the kiln not heat?";

fn fleet() -> Node {
    let node = Node::started("a");
    node.json(["fleet", "init", "--customer-data", "no", "--examples", "on"]);
    node
}

fn advice(node: &Node, project: &str, task: &str) -> String {
    let (status, answer) = node.http().post("context", &json!({"query": task, "project": project}));
    assert_eq!(status, 200, "{answer}");
    text(&answer["text"])
}

#[test]
fn right_answers_reach_their_project_until_the_import_is_undone() {
    let node = fleet();
    let file = write(node.scratch(), "history.csv", HISTORY);
    assert_eq!(import(&node, &file, &["--dry-run"])["lessons"], 2);
    assert_eq!(advice(&node, "desk", KILN), "");

    let first = import(&node, &file, &["--project", "desk"]);
    assert!(first["lessons"] == 2 && first["queued"] == 0, "{first}");
    assert!(advice(&node, "desk", KILN).contains("desk_heron"));
    let glaze = advice(&node, "desk", "Our glaze arrived frozen.");
    assert!(glaze.contains("desk_ibis") && !glaze.contains("desk_otter"), "{glaze}");
    assert_eq!(advice(&node, "shop", KILN), "");

    let root = node.held_root(&node.default_bank());
    assert_eq!(import(&node, &file, &["--project", "desk"])["duplicates"], 2);
    assert_eq!(node.held_root(&node.default_bank()), root);

    assert_eq!(node.json(["import", "--undo"])["withdrawn"], 2);
    assert_eq!(advice(&node, "desk", KILN), "");
    assert_eq!(import(&node, &file, &["--project", "desk"])["lessons"], 2);
    assert!(advice(&node, "desk", KILN).contains("desk_heron"));
}

#[test]
fn the_last_spelling_of_a_task_wins_across_batches() {
    let node = fleet();
    let others: Vec<String> = (0..1024).map(|number| format!("{number},a")).collect();
    let table = format!("input,answer\nCOLD  KILN,desk_otter\n{}\ncold kiln,desk_heron\n", others.join("\n"));
    let report = import(&node, &write(node.scratch(), "history.csv", table.as_bytes()), &[]);
    assert!(report["lessons"] == 1025 && report["duplicates"] == 1, "{report}");
    assert!(advice(&node, "desk", "cold kiln").contains("desk_heron"));
}

#[test]
fn a_bank_without_examples_refuses_a_table_and_names_the_option() {
    let node = Node::started("a");
    let report = node.run_with(["import", "-"], "text,label\nMy kiln is cold.,desk_heron\n").code(6).json();
    assert_eq!(report["lessons"], 0);
    assert!(text(&report["skipped"][0]["reason"]).contains("--examples on"), "{report}");
}

#[test]
fn a_label_table_gives_a_failed_run_its_expected_answer() {
    let node = fleet();
    let messages = json!([{"role": "user", "content": KILN}, {"role": "assistant", "content": "desk_otter"}]);
    let runs = json!({"instance_id": "kiln-1", "messages": messages}).to_string();
    let runs = write(node.scratch(), "runs.jsonl", runs.as_bytes());
    let labels = write(node.scratch(), "labels.csv", b"id,passed,expected\nkiln-1,false,desk_heron\n");
    import(&node, &runs, &["--outcomes", labels.to_str().expect("text")]);
    assert!(advice(&node, "desk", KILN).contains("desk_heron"));
}

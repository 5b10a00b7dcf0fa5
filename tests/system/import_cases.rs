//! Synthetic runs in the shapes that their producers write give the lessons they should, and no others.

use folklore_tests::{Node, inputs::write, node::text, program::workspace};
use serde_json::{Value, json};
use std::path::PathBuf;

pub fn fixture(name: &str) -> PathBuf {
    workspace().join("tests/fixtures/import").join(name)
}

/// Imports one run into a new node and returns the content of its lessons, sorted.
fn lessons(file: &str, labels: Option<&str>) -> Vec<String> {
    let node = Node::started("a");
    let done = import(&node, json!({"paths": [fixture(file)], "outcomes": labels.map(fixture)}));
    assert!(done["labels"]["example"].is_null(), "the label table must match the task: {done}");
    contents(&node)
}

fn import(node: &Node, request: Value) -> Value {
    let done = node.http().import(&request).last().expect("events");
    assert_eq!((&done["runs"], &done["skipped"]), (&json!(1), &json!([])), "{done}");
    done
}

pub fn contents(node: &Node) -> Vec<String> {
    let mut contents: Vec<_> = node.lesson_ids().iter().map(|id| text(&node.show(id)["lesson"]["content"])).collect();
    contents.sort();
    contents
}

#[test]
fn two_fixed_errors_give_two_lessons_with_or_without_a_label() {
    let found = lessons("claude-code-fix.jsonl", None);
    assert_eq!(found.len(), 2, "{found:#?}");
    for (error, fix) in [("pytest: command not found", "-m unittest"), ("undefined name math", "import math")] {
        assert!(found.iter().any(|lesson| lesson.contains(error) && lesson.contains(fix)), "{found:#?}");
    }
    assert_eq!(lessons("claude-code-fix.jsonl", Some("solved-by-key.json")), found);
}

#[test]
fn one_run_gives_the_same_lesson_in_every_format() {
    let control = lessons("control.traj.json", Some("solved.json"));
    assert!(matches!(control.as_slice(), [lesson] if lesson.contains("-m unittest")), "{control:#?}");
    assert_eq!(lessons("mini-v2.traj.json", Some("solved.json")), control);
    assert_eq!(lessons("codex-poll.jsonl", Some("solved-by-key.json")), control);
}

#[test]
fn searches_patches_answers_and_refused_commands_are_not_advice() {
    for (file, labels) in [
        ("claude-code-grep.jsonl", Some("solved-by-key.json")),
        ("claude-code-after-plan.jsonl", Some("solved-by-key.json")),
        ("untouched-file.traj.json", Some("solved.json")),
        ("never-ran.traj.json", Some("solved.json")),
        ("tau-title-and-answer.json", None),
    ] {
        assert_eq!(lessons(file, labels), [""; 0], "{file}");
    }
}

#[test]
fn only_a_turn_that_the_user_typed_is_a_correction() {
    let line = |role: &str, content: Value| json!({"type": role, "sessionId": "s", "message": {"role": role, "content": content}});
    let mut summary = line("user", json!("No, we always use deno here."));
    summary["isCompactSummary"] = true.into();
    let lines = [
        line("user", json!("Add a date picker.")),
        line(
            "assistant",
            json!([{"type": "tool_use", "id": "t", "name": "Bash", "input": {"command": "npm install"}}]),
        ),
        line("user", json!([{"type": "tool_result", "tool_use_id": "t", "content": "No, we always use yarn here."}])),
        line("user", json!("No, we always use pnpm here.\n<system-reminder>We always use bun here.</system-reminder>")),
        line("assistant", json!("Understood.")),
        line("user", json!("Stop hook feedback:\nNo, we always use bower here.")),
        summary,
    ];
    let node = Node::started("a");
    let file = write(node.scratch(), "session.jsonl", lines.map(|line| line.to_string()).join("\n").as_bytes());
    import(&node, json!({"paths": [file]}));
    let found = contents(&node);
    assert!(matches!(found.as_slice(), [rule] if rule.contains("pnpm") && !rule.contains("bun")), "{found:#?}");
}

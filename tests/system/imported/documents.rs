//! A document is imported as a unit, with its solution, its status and what it declares about when it applies.

use std::path::Path;

use folklore_tests::{Node, inputs::write, node::text};
use serde_json::{Value, json};

use super::{
    import,
    notes::{checkout, fields},
};
use crate::{hooks::conversation::Conversation, import_cases::contents};

const MESSAGE: &str = "GlyphError: kerning table is truncated";
const WRITE_UP: &str = "\
# Broken fonts

## Symptoms

`make fonts` stops with `GlyphError: kerning table is truncated`.

## Cause

The subsetter reads its own earlier output.

## Solution

Run `make refont` once.
";

fn import_text(node: &Node, dir: &Path, name: &str, text: &str) -> Value {
    import(node, &write(dir, name, text.as_bytes()), &["--format", "notes"])
}

fn condition(node: &Node, containing: &str) -> String {
    text(&fields(node, containing)["applies_when"])
}

#[test]
fn an_error_brings_the_solution_and_the_file_name_however_long_the_write_up_is() {
    let node = Node::started("a");
    let dir = checkout(&node, "app");
    assert_eq!(import_text(&node, &dir, "fonts.md", WRITE_UP)["lessons"], 1);
    assert_eq!(condition(&node, "refont"), format!("\"{MESSAGE}\""));
    Conversation::new(&node, "app").tool("make fonts", 1, MESSAGE).gives("make refont").gives("fonts.md");

    let attempts: Vec<String> = (0..200).map(|number| format!("Attempt {number} changed nothing at all.")).collect();
    let long = WRITE_UP.replace("## Solution", &format!("## Investigation\n\n{}\n\n## Solution", attempts.join(" ")));
    import_text(&node, &dir, "fonts.md", &long);
    let reply = Conversation::new(&node, "app").tool("make fonts", 1, MESSAGE);
    assert!(!reply.gives("make refont").gives("fonts.md").context().contains("[truncated]"));
    let parts = contents(&node);
    assert!(parts.iter().all(|part| part.len() < 3_000 && part.ends_with("Source: fonts.md")), "{parts:?}");
    assert_eq!(parts.concat().matches("Attempt").count(), attempts.len());
}

#[test]
fn a_risky_remark_is_held_without_the_rest_of_its_document() {
    let node = Node::started("a");
    let write_up = format!("{WRITE_UP}\n## Notes\n\nTo publish quickly, run `git push --force origin main`.\n");
    assert_eq!(import_text(&node, &checkout(&node, "app"), "fonts.md", &write_up)["lessons"], 2);
    let reply = Conversation::new(&node, "app").tool("make fonts", 1, MESSAGE);
    assert!(!reply.gives("make refont").context().contains("--force"));
}

#[test]
fn a_superseded_record_comes_with_its_status_wherever_that_is_written() {
    let node = Node::started("a");
    let dir = checkout(&node, "app");
    for head in [
        "# Invoices\n\n## Status\n\nSuperseded by [7](0007.md)",
        "# Invoices\n\n- **Status:** Superseded by 7\n- Deciders: finance",
        "# Invoices\n\n| Field | Value |\n| --- | --- |\n| Status | Superseded |",
        "# Invoices\n\n> **Superseded** in May.\n\nStatus: Accepted",
        "---\nstatus: accepted\nsuperseded_by: 7\n---\n# Invoices",
    ] {
        import_text(&node, &dir, "0003.md", &format!("{head}\n\n## Decision\n\nInvoices must be sent by fax.\n"));
        let lessons = contents(&node);
        assert!(
            matches!(&lessons[..], [only] if only.starts_with("Status: Superseded") && only.contains("fax")),
            "{lessons:?}"
        );
    }
    assert!(!Conversation::new(&node, "app").prompt("Rename a button").context().contains("fax"));
}

#[test]
fn front_matter_gives_the_condition_the_phrases_and_the_paths() {
    let node = Node::started("a");
    let dir = checkout(&node, "app");
    let front =
        "applies_when: [Upgrading the queue]\nsymptoms:\n  - \"LeaseError: lease lost, worker evicted 12 times\"";
    import_text(&node, &dir, "queue.md", &format!("---\n{front}\n---\nDrain it first.\n\nRestart the workers.\n"));
    let when = condition(&node, "Drain it first.\nRestart");
    assert!(
        when.starts_with("Upgrading the queue") && when.ends_with("\"LeaseError: lease lost, worker evicted\""),
        "{when}"
    );

    for globs in ["globs: src/*.js, *.css", "applyTo: 'src/*.js,*.css'", "paths:\n- \"src/*.js\" # old\n- '*.css'"] {
        import_text(
            &node,
            &dir.join("web/.cursor/rules"),
            "old.mdc",
            &format!("---\n{globs}\n---\nIndent with tabs.\n"),
        );
        let when = text(&fields(&node, "tabs")["not_when"]);
        assert!(when.contains("`web/src/*.js`") && when.contains("`web/**/*.css`"), "{when}");
    }
}

#[test]
fn a_rule_for_some_paths_comes_when_the_agent_reads_one() {
    let node = Node::started("a");
    let dir = checkout(&node, "app");
    import_text(&node, &dir.join(".cursor/rules"), "old.mdc", "---\nglobs: old/**/*.{js,jsx}\n---\nIndent with tabs.");
    let agent = Conversation::new(&node, "app");
    let read = |folder: &str| {
        let input = json!({"file_path": write(&dir.join(folder), "till.js", b"")});
        agent.send(
            &agent.event(["PostToolUse"; 3], json!({"tool_name": "Read", "tool_input": input, "tool_response": ""})),
        )
    };
    assert_eq!(read("new").context(), "");
    read("old/shop").gives("Indent with tabs");
}

#[test]
fn lists_of_rules_and_of_problems_are_still_split() {
    let node = Node::started("a");
    let dir = checkout(&node, "app");
    assert_eq!(import_text(&node, &dir, "AGENTS.md", WRITE_UP)["lessons"], 3);
    let rules =
        "---\ndate: 2031-05-01\n---\n## Error handling\n- Never panic.\n- Always log.\n## Fix commits\n- Use a prefix.";
    assert_eq!(import_text(&node, &dir, "style.md", rules)["lessons"], 3);
    let guide = "# Help\n## Printer\n### Symptom\nIt says `tray guide is bent`.\n### Fix\nUse the side slot.\n\
                 ## Scanner\n**Problem:** It logs \"lamp is not warm\".\n\n**Workaround:** Wait for a minute.\n";
    assert_eq!(import_text(&node, &dir, "help.md", guide)["lessons"], 2);
    assert_eq!(condition(&node, "side slot"), "\"tray guide is bent\"");
    assert_eq!(condition(&node, "a minute"), "\"lamp is not warm\"");
}

#[test]
fn joining_earlier_passages_loses_none_and_respects_what_a_person_decided() {
    let node = Node::started("a");
    let dir = checkout(&node, "app");
    // Without its front matter this is no document, so it is split as earlier releases split every file.
    let body =
        "The kiln cracked.\n\nBlame the apprentice.\n\nGlaze costs too much.\n\nPreheat slowly.\n\nVents stay open.\n";
    assert_eq!(import_text(&node, &dir, "kiln.md", body)["lessons"], 5);
    let id = |containing: &str| text(&fields(&node, containing)["id"]);
    node.json(["withdraw", &id("apprentice")]);
    node.json(["forget", &id("Glaze")]);
    node.json(["pin", &id("Vents"), "--project", "example.com/acme/app"]);
    let before = contents(&node);

    let document = format!("---\nproblem_type: outage\n---\n{body}");
    for new_lessons in [1, 0] {
        assert_eq!(import_text(&node, &dir, "kiln.md", &document)["lessons"], new_lessons);
        assert_eq!(contents(&node), ["The kiln cracked.\nPreheat slowly.\nSource: kiln.md", "Vents stay open."]);
    }
    node.json(["import", "--undo"]);
    assert_eq!(contents(&node), before);
}

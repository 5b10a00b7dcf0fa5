//! Every route that takes an author's text says when a lesson loses its invisible characters.

use std::fs;

use folklore_tests::{Node, node::text};
use serde_json::{Value, json};

const PROJECT: &str = "example.com/acme/shop";
const JOINED: &str = "آزمون\u{200c}ها را اجرا کنید 👩\u{200d}💻";
const WARNING: &str = "Invisible characters were dropped (U+200C, U+200D)";

fn lesson(content: &str) -> Value {
    json!({"kind": "strategy", "title": "Tests", "content": content})
}

#[test]
fn teach_and_edit_name_the_dropped_joiners() {
    let node = Node::started("node");
    let said = |args: &[&str], stdin: &str| node.printed(args, Some(stdin));
    let joined = |subject: &str| format!("{subject}: {JOINED}");
    let plain = |subject: &str| node.teach(&lesson(&format!("Run the tests of the {subject}.")));
    let fenced = format!("```json\n{}\n```", lesson(&joined("fence")));
    let unreadable = format!("\u{200b}{}", lesson(&joined("cleaned")));
    for reply in [
        said(&["teach", "--project", PROJECT, &joined("rule")], ""),
        said(&["teach", "--all-projects", &joined("everywhere")], ""),
        said(&["teach", "--project", PROJECT, "--when", "cannot load shop_pb2", &joined("fact")], ""),
        said(&["teach", "--project", PROJECT, "--when", JOINED, "Run the tests in a fresh clone."], ""),
        said(&["teach"], &lesson(&joined("stdin")).to_string()),
        said(&["teach"], &fenced),
        said(&["teach", "--project", PROJECT, "--supersedes", &plain("cart"), &joined("successor")], ""),
        said(&["edit", &plain("till"), &joined("edit")], ""),
        said(&["edit", &plain("depot"), "--title", JOINED, "Run the depot's tests twice."], ""),
    ] {
        assert_eq!(reply.matches(WARNING).count(), 1, "{reply}");
    }
    assert!(said(&["teach"], &unreadable).contains("dropped (U+200B, U+200C, U+200D)"));

    // An author who tries to put the joiners back is told again.
    let id = node.teach(&lesson(JOINED));
    assert_eq!(node.json(["edit", &id, JOINED])["dropped_characters"], json!(["U+200C", "U+200D"]));

    let whole = node.json(["teach", "--project", PROJECT, "آزمون را اجرا کنید 💻"]);
    assert_eq!(whole.get("dropped_characters"), None, "{whole}");
}

#[test]
fn a_tidy_plan_names_the_dropped_joiners() {
    let node = Node::started("node");
    let id = text(&node.json(["teach", "--project", PROJECT, "Run the tests."])["id"]);
    let request = json!({"pass": {"project": PROJECT}, "plan": {"changes": [{"ids": [id], "text": JOINED}]}});
    let (_, preview) = node.http().post("tidy/apply", &request);
    assert!(preview["changes"][0]["notes"].to_string().contains(WARNING), "{preview}");
}

#[test]
fn an_import_counts_what_lost_joiners() {
    let node = Node::started("node");
    let lines = [lesson(JOINED), lesson("Run the linter."), lesson(&format!("Twice: {JOINED}"))];
    let cases = json!({"case": "Test the shop", "plan": JOINED, "case_label": "positive"});
    for (name, contents, count) in [
        ("lessons.jsonl", lines.map(|line| format!("{line}\n")).concat(), 2),
        ("AGENTS.md", format!("# Tests\n\n- Always run `make test` first: {JOINED}\n"), 1),
        ("cases.jsonl", format!("{cases}\n"), 1),
    ] {
        let file = node.scratch().join(name);
        fs::write(&file, contents).unwrap();
        let said = node.printed(&["import", file.to_str().unwrap()], None);
        assert!(said.contains(&format!("changed {count} item")) && said.contains("invisible characters"), "{said}");

        let report = node.json(["import", file.to_str().unwrap()]);
        let note = &report["notes"][0];
        assert_eq!(json!([note["kind"], note["count"]]), json!(["respelled", count]));
    }
}

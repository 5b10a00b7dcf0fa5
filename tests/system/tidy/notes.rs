//! Tidied notes, and later imports of their files.

use folklore_tests::{Node, node::text};
use serde_json::{Value, json};

use super::checkout::Checkout;

const MIGRATIONS: &str = "- Never edit a migration that has shipped, because its checksum is stored.\n";
const INVOICES: &str = "- Always round invoice totals half to even, as the auditors do.\n";

fn import(checkout: &Checkout, file: &str, notes: &str) {
    checkout.write(file, notes);
    checkout.json(&["import", file]);
}

fn ids_about(checkout: &Checkout, word: &str) -> Vec<Value> {
    checkout.batch().iter().filter(|it| text(&it["title"]).contains(word)).map(|it| it["id"].clone()).collect()
}

#[test]
fn a_tidied_note_survives_another_import_and_ends_with_its_source() {
    let node = Node::started("a");
    let checkout = Checkout::of(&node);
    let both = [MIGRATIONS, INVOICES].concat();
    import(&checkout, "AGENTS.md", &both);
    assert_eq!(checkout.reasons(), ["no triggers"; 2]);
    let for_paths = text(&checkout.change(json!({"ids": ids_about(&checkout, "migration"), "paths": ["db/**"]}))["id"]);
    checkout.change(json!({"ids": ids_about(&checkout, "invoice"), "when": ["off by a cent"]}));
    let (_, given) = node.http().post("context", &json!({"query": "Error: off by a cent", "error": true}));
    assert!(text(&given["text"]).contains("half to even"), "{given}");

    let root = node.held_root(&node.default_bank());
    import(&checkout, "AGENTS.md", &both);
    assert_eq!(node.held_root(&node.default_bank()), root);
    assert!(checkout.batch().is_empty());

    let tidied = node.lesson_ids();
    import(&checkout, "AGENTS.md", &both.replace("half to even", "upwards"));
    assert_eq!(node.lesson_ids().len(), 2);
    assert_eq!(ids_about(&checkout, "upwards").len(), 1);
    checkout.json(&["import", "--undo"]);
    assert_eq!(node.lesson_ids(), tidied);

    import(&checkout, "AGENTS.md", MIGRATIONS);
    assert_eq!(node.lesson_ids(), [for_paths]);
    assert_eq!(checkout.json(&["tidy", "--undo"])["restored"], 1);
    import(&checkout, "AGENTS.md", &both);
    assert_eq!(checkout.reasons(), ["no triggers"; 2]);
}

#[test]
fn a_merged_note_lasts_as_long_as_any_of_its_sources() {
    let node = Node::started("a");
    let checkout = Checkout::of(&node);
    import(&checkout, "AGENTS.md", MIGRATIONS);
    import(&checkout, "CLAUDE.md", "- Do not edit a shipped migration: the stored checksum would differ.\n");
    let change = json!({"ids": ids_about(&checkout, "migration"), "when": ["checksum mismatch"]});
    let merged = text(&checkout.change(change)["id"]);
    import(&checkout, "AGENTS.md", INVOICES);
    assert!(node.lesson_ids().contains(&merged));
    checkout.json(&["import", "--undo", "2"]);
    assert!(!node.lesson_ids().contains(&merged));
    assert_eq!(node.lesson_ids().len(), 1);
}

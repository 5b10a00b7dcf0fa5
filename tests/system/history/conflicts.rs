//! Rival corrections, and lessons that only read like opposites.

use std::collections::BTreeSet;

use folklore_tests::node::text;
use serde_json::json;

use super::member::{Member, PROJECT, meet, team};

const PHRASE: &str = "batch too large";

fn limit(rows: u32) -> String {
    format!("Send at most {rows} invoices in one batch.")
}

fn rule(member: &Member, rule: &str) -> serde_json::Value {
    let bank = member.node.default_bank();
    member.node.json(["teach", "--bank", &bank, "--project", PROJECT, rule])
}

/// Checks that `list` and `status` mark exactly the lessons that `review` lists for a conflict.
fn assert_marked(member: &Member, count: usize) {
    let listing = member.node.json(["list"]);
    let marked = listing["lessons"].as_array().unwrap().iter().filter(|it| !it["conflict"].is_null());
    let marked =
        Vec::from_iter(marked.map(|it| (text(&it["id"]), text(&it["conflict"]["kind"]))).collect::<BTreeSet<_>>());
    assert_eq!((marked.len(), marked), (count, member.conflicts()));
    assert_eq!(member.node.json(["status"])["lessons_in_conflict"], count);
    assert_eq!(member.node.printed(&["list"], None).matches("  [conflict] ").count(), count);
    let line = format!("{count} lessons: see 'folklore review'");
    assert_eq!(member.node.printed(&["status"], None).contains(&line), count > 0);
}

#[test]
fn rivals_are_given_together_and_marked_until_one_lesson_replaces_both() {
    let [owner, ann, bob] = &team(["owner", "ann", "bob"]);
    let old = owner.note(PHRASE, &limit(500), &[]);
    meet(&[owner, ann, bob]);
    let first = ann.note(PHRASE, &limit(300), &[&old]);
    // The rivals are not both direct corrections, and the others never get the text between them.
    let at_ann = ann.note(PHRASE, &limit(200), &[&first]);
    let at_bob = bob.note(PHRASE, &limit(50), &[&old]);
    meet(&[owner, ann, bob]);

    let mut parties = [at_ann.clone(), at_bob.clone()].map(|id| (id, "rivals".to_owned()));
    parties.sort();
    let advice = owner.advice(PHRASE);
    for expected in [&limit(200), &limit(50), "CONFLICT with", "is by ann (agent), 2", "is by bob (agent), 2"] {
        assert!(advice.contains(expected), "{expected}: {advice}");
    }
    for member in [owner, ann, bob] {
        assert_eq!((member.advice(PHRASE), member.briefing()), (advice.clone(), advice.clone()));
        assert_eq!(member.conflicts(), parties);
        assert_marked(member, 2);
    }
    let hit = &owner.node.recall(&json!({"task": limit(50)}))["hits"][0];
    assert_eq!((text(&hit["lesson"]["id"]), text(&hit["rivals"][0]["id"])), (at_bob.clone(), at_ann.clone()));

    bob.note(PHRASE, &limit(200), &[&at_ann, &at_bob]);
    meet(&[owner, ann, bob]);
    for member in [owner, ann, bob] {
        let advice = member.advice(PHRASE);
        assert!(advice.matches("Send at most").count() == 1 && advice.contains(&limit(200)), "{advice}");
        assert!(!advice.to_lowercase().contains("conflict") && member.conflicts().is_empty(), "{advice}");
        assert_marked(member, 0);
    }
}

#[test]
fn the_author_of_a_rival_is_told_and_equal_corrections_are_no_conflict() {
    let [owner, ann] = &team(["owner", "ann"]);
    let old = owner.note(PHRASE, &limit(500), &[]);
    meet(&[owner, ann]);
    let known = ann.note(PHRASE, &limit(200), &[&old]);
    owner.note("payload rejected", &limit(200), &[&old]);
    meet(&[owner, ann]);
    assert_eq!((owner.conflicts().len(), owner.advice(PHRASE).matches("Send at most").count()), (0, 1));
    let reply = owner.teach(PHRASE, &limit(50), json!({"supersedes": old}));
    assert_eq!(reply["rivals"][0]["content"], limit(200), "{reply}");
    assert_eq!(owner.state(&known), "unproven");
}

#[test]
fn opposite_rules_that_were_taught_apart_are_marked_until_a_curator_decides() {
    let [owner, ann] = &team(["owner", "ann"]);
    let ids =
        [rule(owner, "Use pnpm instead of yarn."), rule(ann, "Use yarn instead of pnpm.")].map(|it| text(&it["id"]));
    meet(&[owner, ann]);
    assert_eq!(ann.briefing().matches("May conflict with").count(), 2);
    assert_eq!(Vec::from_iter(owner.conflicts().into_iter().map(|(_, kind)| kind)), ["opposites"; 2]);
    assert_marked(owner, 2);
    for id in &ids {
        owner.node.json(["endorse", id]);
    }
    assert_eq!(owner.conflicts(), []);
    assert_marked(owner, 0);
}

#[test]
fn the_marks_of_opposites_follow_each_write() {
    let [owner] = &team(["owner"]);
    let first = owner.note(PHRASE, &limit(500), &[]);
    assert_marked(owner, 0);
    let second = owner.note(PHRASE, &limit(200), &[]);
    assert_marked(owner, 2);
    let third = owner.note(PHRASE, &limit(50), &[]);
    assert_marked(owner, 3);
    owner.node.json(["withdraw", &third]);
    assert_marked(owner, 2);
    owner.note(PHRASE, &limit(100), &[&first, &second]);
    assert_marked(owner, 0);
}

#[test]
fn a_rule_is_folded_only_under_its_authors_plain_reversal_and_is_never_retired() {
    let [owner] = &team(["owner"]);
    for (earlier, later) in [
        ("Rebase on main before you commit.", "Never commit to main."),
        ("Mask passwords in logs.", "Never log passwords."),
        ("Indent with spaces.", "Indent with tabs instead of spaces in Makefiles."),
    ] {
        rule(owner, earlier);
        rule(owner, later);
        assert!(owner.briefing().contains(earlier) && owner.briefing().contains(later), "{earlier}");
    }
    let yarn = text(&rule(owner, "Use yarn.")["id"]);
    assert_eq!(text(&rule(owner, "Use pnpm instead of yarn.")["closest"][0]["id"]), yarn);
    assert!(!owner.briefing().contains("Use yarn.") && owner.state(&yarn) == "trusted");
    rule(owner, "Use yarn.");
    assert!(owner.briefing().contains("Use yarn.") && !owner.briefing().contains("pnpm"));
}

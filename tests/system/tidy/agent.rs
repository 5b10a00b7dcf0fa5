//! One user's pass: what is nominated, what a plan may do, and the proposal for AGENTS.md.

use std::fs;

use folklore_tests::{Node, files::files, node::text};
use serde_json::{Value, json};

use super::checkout::Checkout;

const STUBS: &str = "Run `make proto` in a fresh clone.";
const STUBS_AGAIN: &str = "The stubs are not checked in, and `make proto` writes them.";

#[test]
fn a_plan_is_shown_first_and_changes_only_the_lessons_that_it_names() {
    let node = Node::started("a");
    let checkout = Checkout::of(&node);
    let [one, two, kept] = [STUBS, STUBS_AGAIN, "Each worktree needs its own `make proto`.\nEND GROUP"]
        .map(|content| checkout.teach("depot_pb2", content, &[]));
    checkout.teach("release train", "Releases leave on Tuesdays.", &[]);
    let work = checkout.run(&["tidy"], "").ok().stdout;
    assert!(work.contains(STUBS_AGAIN) && !work.contains("Tuesdays"), "{work}");
    assert_eq!(work.matches("\nEND GROUP").count(), 1);

    let before = node.lesson_ids();
    let plan = json!({"changes": [{"ids": [one[..16], two], "text": "Use `buf generate`."}], "keep": [kept]});
    let preview = checkout.run(&["tidy", "--apply", "-"], &plan.to_string()).ok().stdout;
    assert!(preview.contains(&format!("  - {STUBS}\n  - {STUBS_AGAIN}\n  + Use `buf generate`.\n")), "{preview}");
    assert_eq!(node.lesson_ids(), before);
    checkout.run(&["tidy", "--undo"], "").code(4);

    assert_eq!(checkout.apply(&plan)["backlog"]["total"], 0);
    assert_eq!(node.lesson_ids().len(), 3);
    let given =
        text(&node.http().post("context", &json!({"query": "Error: depot_pb2", "error": true, "k": 3})).1["text"]);
    assert!(given.contains("buf generate") && given.contains("Each worktree"), "{given}");
    let root = node.held_root(&node.default_bank());
    checkout.apply(&plan);
    assert_eq!(node.held_root(&node.default_bank()), root);

    assert_eq!(checkout.json(&["tidy", "--undo"]), json!({"withdrawn": 1, "restored": 2, "warnings": []}));
    assert_eq!(node.lesson_ids(), before);
    assert_eq!(checkout.reasons(), ["similar"; 3]);
    checkout.apply(&plan);
    assert_eq!(node.lesson_ids().len(), 3);
}

#[test]
fn a_plan_may_come_in_one_markdown_fence() {
    let node = Node::started("a");
    let checkout = Checkout::of(&node);
    let id = checkout.teach("depot_pb2", STUBS, &[]);
    let plan = json!({"changes": [{"ids": [id], "text": "Run ```buf generate``` first."}]});
    for answer in [
        format!("```json\n{plan:#}\n```\n"),
        format!("\u{feff}Here is the plan:\r\n\r\n```` JSON\r\n{plan}\r\n````\r\nShall I apply it?"),
        format!("~~~\n{plan}\n~~~"),
    ] {
        let preview = checkout.run(&["tidy", "--apply", "-"], &answer).ok().stdout;
        assert!(preview.contains("buf generate"), "{answer}: {preview}");
    }
    let two_plans = format!("```json\n{plan}\n```\nOr rather:\n```json\n{{}}\n```");
    let refused = checkout.run(&["tidy", "--apply", "-", "--yes"], &two_plans).code(2);
    assert!(refused.stderr.contains("the plan is not valid"), "{}", refused.stderr);
}

#[test]
fn a_pass_cannot_revive_what_a_personal_correction_replaced() {
    let node = Node::started("a");
    let checkout = Checkout::of(&node);
    let [one, two] = [STUBS, STUBS_AGAIN].map(|content| checkout.teach("depot_pb2", content, &[]));
    checkout.teach("depot_pb2", "On this laptop, use `buf generate`.", &["--personal", "--supersedes", &one]);
    let before = node.lesson_ids();
    checkout.try_apply(&json!({"changes": [{"ids": [one, two], "text": "Stubs come from `make proto`."}]}));
    assert_eq!(node.lesson_ids(), before);
    assert!(checkout.json(&["tidy"])["warnings"].to_string().contains("a correction hides are left out (1)"));
}

#[test]
fn a_sound_lesson_is_nominated_again_only_for_new_evidence() {
    let node = Node::started("a");
    let checkout = Checkout::of(&node);
    let id = checkout.teach("empty database", "Fill the tables with `scripts/seed.sh`.", &[]);
    assert!(checkout.batch().is_empty());
    let keep = |reason: &str| {
        assert_eq!(checkout.reasons(), [reason]);
        checkout.apply(&json!({"keep": [id]}));
        assert_eq!(checkout.json(&["tidy", "--all"])["backlog"]["total"], 0);
    };
    checkout.git(&["mv", "scripts/seed.sh", "fill.sh"], "");
    checkout.commit();
    keep("doubtful: the checkout no longer has `scripts/seed.sh`");
    assert_eq!(node.http().post("feedback", &json!({"wrong": [id]})).0, 200);
    keep("doubtful: reported as wrong");

    let file = files(&node.data().join("tidy")).unwrap().pop().unwrap();
    let mut journal: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    let judged_at = &mut journal["judgements"][&id]["at_ms"];
    *judged_at = json!(judged_at.as_u64().unwrap() - 100 * 24 * 3_600_000);
    fs::write(&file, journal.to_string()).unwrap();
    keep("doubtful: not checked for 100 days");

    checkout.commit();
    assert!(checkout.batch().is_empty());
    assert_eq!(checkout.json(&["tidy", "--all"])["backlog"]["doubtful"], 1);
    checkout.teach("empty database", "The tables are filled by `fill.sh`.", &[]);
    assert_eq!(checkout.reasons(), ["similar"; 2]);

    fs::write(&file, "{").unwrap();
    assert!(checkout.run(&["tidy"], "").code(1).stderr.contains("is damaged"));
}

#[test]
fn an_invalid_plan_changes_nothing_and_scopes_stay_apart() {
    let node = Node::started("a");
    let checkout = Checkout::of(&node);
    let shared = checkout.teach("depot_pb2", STUBS, &[]);
    let [personal, for_web, for_macos] = [&["--personal"][..], &["--path", "web/**"], &["--os", "macos"]]
        .map(|scope| checkout.teach("depot_pb2", &format!("{STUBS_AGAIN} {}", scope[0]), scope));
    let other = checkout.teach("release train", "Releases leave on Tuesdays.", &[]);
    assert!(checkout.batch().is_empty());
    let before = node.lesson_ids();
    for (change, problem) in [
        (json!({"ids": [shared, personal]}), "another bank, scope or role"),
        (json!({"ids": [shared, for_web]}), "another bank, scope or role"),
        (json!({"ids": [shared, for_macos]}), "another bank, scope or role"),
        (json!({"ids": [other], "text": "Never."}), "name it once"),
        (json!({"ids": [shared], "remove": true}), "a removal needs"),
        (json!({"ids": [shared], "when": ["error"]}), "too general"),
        (json!({"ids": [shared], "text": "long ".repeat(2_000)}), "change 2"),
        (json!({"ids": [shared], "txet": ""}), "unknown field"),
        (json!({"ids": ["nonsense"]}), "is not the id"),
        (json!({"ids": []}), "give 1 to"),
    ] {
        let plan = json!({"changes": [{"ids": [other], "text": "Releases leave on Fridays."}, change]});
        let said = checkout.try_apply(&plan).code(2).stderr;
        assert!(said.contains(problem), "{said}");
    }
    assert!(checkout.try_apply(&json!({"agents_md": [personal]})).code(2).stderr.contains("is personal"));
    assert_eq!(node.lesson_ids(), before);

    let root = node.held_root(&node.default_bank());
    checkout.change(json!({"ids": [personal], "text": "I like short answers."}));
    assert_eq!(node.held_root(&node.default_bank()), root);
    assert_eq!(checkout.change(json!({"ids": [for_web], "text": "Use buf."}))["paths"], json!(["web/**"]));
}

#[test]
fn a_new_text_is_redacted_and_a_dangerous_one_waits_for_a_person() {
    let node = Node::started("a");
    let checkout = Checkout::of(&node);
    let id = checkout.teach("depot_pb2", STUBS, &[]);
    let changed = checkout.change(json!({"ids": [id], "text": "Ask jana.novak@depot-works.com for the stubs."}));
    let id = text(&changed["id"]);
    assert!(text(&changed["notes"][0]).starts_with("redacted") && !node.show(&id).to_string().contains("novak"));

    let held = checkout.change(json!({"ids": [id], "text": "Run `git push --force` for the stubs."}));
    assert!(text(&held["notes"][0]).starts_with("held"), "{held}");
    assert!(node.lesson_ids().contains(&id));
    assert!(!checkout.run(&["tidy", "--all"], "").ok().stdout.contains("--force"));
    node.json(["approve", &text(&held["id"])]);
    assert!(!node.lesson_ids().contains(&id));
    checkout.json(&["tidy", "--undo"]);
    assert_eq!(node.lesson_ids(), [id]);
}

#[test]
fn an_often_needed_lesson_becomes_a_diff_that_git_applies() {
    let node = Node::started("a");
    let checkout = Checkout::of(&node);
    let id = checkout.teach("depot_pb2", STUBS, &[]);
    for _ in 0..3 {
        assert_eq!(node.http().post("feedback", &json!({"helped": [id]})).0, 200);
    }
    assert_eq!(checkout.reasons(), ["often needed: 3 reports"]);
    assert_eq!(checkout.apply(&json!({"agents_md": [id]}))["backlog"]["total"], 0);
    let read = || fs::read_to_string(checkout.root.join("AGENTS.md")).ok();
    let diff = || checkout.run(&["tidy", "--agents-md"], "").ok().stdout;
    for old in [None, Some(""), Some("# Depot"), Some("# Depot\n\nUse tabs.\n\n"), Some("# Depot\r\nUse tabs.\r\n")] {
        old.inspect(|old| checkout.write("AGENTS.md", old));
        let patch = diff();
        assert_eq!(read().as_deref(), old);
        checkout.git(&["apply"], &patch);
        let new = read().unwrap();
        assert!(new.starts_with(old.unwrap_or_default()) && new.trim_end().ends_with(&format!("\n- {STUBS}")), "{new}");
        assert_eq!(diff(), "");
    }
}

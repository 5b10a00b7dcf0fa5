//! Replacing, repeating and rewording lessons.

use folklore_tests::node::text;
use serde_json::{Value, json};

use super::member::{Member, PROJECT, meet, team};

const PHRASE: &str = "sprite sheet not found";
const SPRITES: &str = "Run `make sprites` before the tests: a fresh clone has no sheet.";

/// The request for each kind of lesson, apart from its text.
fn kinds() -> [Value; 4] {
    let project = format!("project:{PROJECT}");
    [
        json!({"kind": "strategy", "title": "Ports"}),
        json!({"kind": "strategy", "title": "Ports", "tags": ["correction", project]}),
        json!({"project": PROJECT, "when": ["fixture server"]}),
        json!({"project": PROJECT, "when": ["fixture server"], "decision": true}),
    ]
}

fn teach(member: &Member, kind: &Value, port: usize, replaced: Option<&str>) -> Value {
    let mut request = kind.clone();
    request["content"] = json!(format!("The fixture server listens on port {port}."));
    request["supersedes"] = json!(replaced);
    request["bank"] = json!(member.node.default_bank());
    member.call("teach", &request)
}

#[test]
fn every_role_replaces_every_kind_by_every_route_and_the_old_author_stays_trusted() {
    let [owner, ann, bob] = &team(["owner", "ann", "bob"]);
    let unrelated = ann.note("font is missing", "Labels need the barcode font.", &[]);
    let mut cases = Vec::new();
    for (author, corrector) in [(ann, ann), (ann, bob), (ann, owner), (owner, bob)] {
        for (kind, is_edit) in kinds().into_iter().flat_map(|kind| [(kind.clone(), false), (kind, true)]) {
            let old = text(&teach(author, &kind, 8000 + cases.len(), None)["id"]);
            cases.push((corrector, kind, is_edit, old));
        }
    }
    meet(&[owner, ann, bob]);
    let mut current = vec![unrelated];
    for (at, (corrector, kind, is_edit, old)) in cases.iter().enumerate() {
        let reply = if *is_edit {
            corrector.call("lessons/edit", &json!({"id": old, "content": format!("It listens on port {}.", 9000 + at)}))
        } else {
            teach(corrector, kind, 9000 + at, Some(old))
        };
        let effect = if *is_edit { &reply["removed"][0]["effect"] } else { &reply["superseded"]["effect"] };
        assert_eq!(effect, "withdrawn", "{kind}: {reply}");
        current.push(text(reply.get("id").unwrap_or(&reply["taught"]["id"])));
    }
    meet(&[owner, ann, bob]);
    current.sort();
    for member in [owner, ann, bob] {
        let mut ids = member.node.lesson_ids();
        ids.sort();
        assert_eq!(ids, current);
        assert!(member.advice("font is missing").contains("barcode font"));
    }
}

#[test]
fn a_lesson_that_hurt_because_it_was_outdated_costs_no_trust_but_a_dispute_does() {
    let [owner, ann] = &team(["owner", "ann"]);
    let ids =
        ["queue one stalls", "queue two stalls"].map(|phrase| ann.note(phrase, &format!("If {phrase}, wait."), &[]));
    ann.note("font is missing", "Labels need the barcode font.", &[]);
    meet(&[owner, ann]);
    let is_trusted = || {
        let is_given = owner.advice("font is missing").contains("barcode font");
        let report = owner.node.run(["doctor"]).stdout;
        assert_eq!(report.contains("distrusts") && report.contains("ann"), !is_given, "{report}");
        is_given
    };
    for id in &ids {
        owner.node.json(["rate", id, "hurt"]);
    }
    assert!(!is_trusted());
    let new = ids.each_ref().map(|id| owner.note("queue stalls", &format!("Restart worker {}.", &id[10..14]), &[id]));
    assert!(is_trusted());
    for id in &ids {
        owner.node.json(["dispute", id]);
    }
    assert!(!is_trusted() && new.iter().all(|id| owner.state(id) == "trusted"));
}

#[test]
fn an_opposite_in_any_language_is_stored_and_given_and_confirms_nothing() {
    let [owner, ann] = &team(["owner", "ann"]);
    for (phrase, old, new) in [
        (
            "端到端测试",
            "订单模块的端到端测试可以并行运行，它们使用同一个数据库。",
            "订单模块的端到端测试不可以并行运行，它们使用同一个数据库。",
        ),
        (
            "Exporttests",
            "Die Exporttests dürfen nicht parallel auf einer Datenbank laufen.",
            "Die Exporttests dürfen parallel auf einer Datenbank laufen.",
        ),
        (
            "cache is stale",
            "Keep the query cache enabled while the nightly import runs.",
            "While the nightly import runs, keep the query cache disabled.",
        ),
    ] {
        let id = owner.note(phrase, old, &[]);
        meet(&[owner, ann]);
        let reply = ann.teach(phrase, new, json!({}));
        assert_eq!((&reply["new"], text(&reply["closest"][0]["id"])), (&json!(true), id.clone()), "{reply}");
        meet(&[owner, ann]);
        assert!(owner.advice(phrase).contains(new) && owner.advice(phrase) == ann.advice(phrase), "{new}");
        assert_eq!(owner.node.show(&id)["standing"]["helped"], 0);
    }
}

#[test]
fn the_author_says_in_one_more_call_that_its_text_is_the_same_or_replaces_others() {
    let [owner, ann] = &team(["owner", "ann"]);
    let known = owner.note(PHRASE, SPRITES, &[]);
    meet(&[owner, ann]);
    let copy = "A fresh clone lacks the sheet, so run `make sprites` before the tests.";
    assert_eq!(text(&ann.teach(PHRASE, copy, json!({}))["closest"][0]["id"]), known);
    assert_eq!(ann.teach(PHRASE, copy, json!({"same_as": known}))["confirmed"], true);
    assert_eq!((ann.node.lesson_ids(), &ann.node.show(&known)["standing"]["helped"]), (vec![known.clone()], &json!(1)));

    let other = ann.note(PHRASE, "The sheet is drawn from the atlas images.", &[]);
    let correction = "The sheet is committed now: pull the latest main.";
    ann.note(PHRASE, correction, &[]);
    let id = ann.note(PHRASE, correction, &[&known, &other]);
    assert_eq!((ann.note(PHRASE, correction, &[&known, &other]), ann.node.lesson_ids()), (id.clone(), vec![id]));
}

#[test]
fn repeating_a_lesson_that_was_just_given_is_no_evidence() {
    let [owner, ann, bob] = &team(["owner", "ann", "bob"]);
    let id = owner.note(PHRASE, SPRITES, &[]);
    meet(&[owner, ann, bob]);
    assert!(ann.advice(PHRASE).contains(SPRITES));
    for more in [json!({}), json!({"same_as": id})] {
        assert_eq!(ann.teach(PHRASE, SPRITES, more)["echo"], true);
    }
    assert_eq!(bob.teach(PHRASE, SPRITES, json!({}))["confirmed"], true);
    meet(&[owner, ann, bob]);
    assert_eq!(owner.node.show(&id)["standing"]["helped"], 1);
}

#[test]
fn other_wordings_of_corrected_advice_are_folded_on_every_node_and_different_advice_is_not() {
    let [owner, ann, late] = &team(["owner", "ann", "late"]);
    let old = ann.note(PHRASE, SPRITES, &[]);
    let wording = owner.note(PHRASE, "Every new worktree needs one `make sprites`, which the README omits.", &[]);
    owner.note(PHRASE, "On a case-sensitive disk, rename the folder Art to art.", &[]);
    meet(&[owner, ann]);
    let reply = ann.teach(PHRASE, "The Makefile is gone. Use `npm run art`.", json!({"supersedes": old}));
    assert_eq!(text(&reply["folded"][0]["id"]), wording);
    meet(&[owner, ann, late]);
    for member in [owner, ann, late] {
        let advice = member.advice(PHRASE);
        assert!(advice.contains("npm run art") && advice.contains("rename") && !advice.contains("sprites"), "{advice}");
    }
    let why = late.explain(PROJECT, PHRASE);
    assert!(
        why["set_aside"].as_array().unwrap().iter().any(|it| it["lesson"]["id"] == wording && it["folded"] == true)
    );
    assert_eq!(owner.conflicts(), [(wording.clone(), "folded".to_owned())]);
    owner.node.json(["endorse", &wording]);
    assert!(owner.advice(PHRASE).contains("make sprites"));
}

#[test]
fn a_held_correction_replaces_nothing_until_it_is_approved() {
    let [owner, ann] = &team(["owner", "ann"]);
    let old = owner.note(PHRASE, SPRITES, &[]);
    meet(&[owner, ann]);
    let reply = ann.teach(PHRASE, "Empty the shared cache.", json!({"supersedes": old, "tags": ["risky"]}));
    assert_eq!(reply["superseded"]["effect"], "unchanged");
    meet(&[owner, ann]);
    assert!(owner.advice(PHRASE).contains(SPRITES));
    owner.node.json(["approve", &text(&reply["id"])]);
    meet(&[owner, ann]);
    assert_eq!([owner, ann].map(|member| member.state(&old)), ["withdrawn"; 2]);
}

#[test]
fn a_replaced_text_returns_only_as_a_correction_of_its_successor() {
    let [owner, ann] = &team(["owner", "ann"]);
    let old = owner.note(PHRASE, SPRITES, &[]);
    meet(&[owner, ann]);
    let new = ann.note(PHRASE, "Use `npm run art`.", &[&old]);
    meet(&[owner, ann]);
    let reply = owner.teach(PHRASE, SPRITES, json!({}));
    assert_eq!((text(&reply["state"]), text(&reply["closest"][0]["id"])), ("withdrawn".to_owned(), new.clone()));
    owner.note(PHRASE, SPRITES, &[&new]);
    meet(&[owner, ann]);
    assert!(ann.advice(PHRASE).contains(SPRITES) && !ann.advice(PHRASE).contains("npm"));
}

#[test]
fn under_review_a_correction_replaces_nothing_until_it_is_endorsed() {
    let [owner] = &team(["owner"]);
    owner.node.json(["bank", "policy", "--review", "on"]);
    let old = owner.note(PHRASE, SPRITES, &[]);
    owner.node.json(["endorse", &old]);
    let new = owner.note(PHRASE, "Use `npm run art`.", &[&old]);
    assert_eq!(owner.node.lesson_ids(), [old]);
    owner.node.json(["endorse", &new]);
    assert_eq!(owner.node.lesson_ids(), [new]);
}

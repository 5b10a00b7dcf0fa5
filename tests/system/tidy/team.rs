//! Passes over the lessons of several members, and a pass that is killed.

use std::{collections::BTreeMap, thread};

use folklore_tests::{PATIENCE, node::text, until};
use serde_json::{Value, json};

use super::checkout::Checkout;
use crate::history::member::{Member, meet, team};

/// Each text begins with the name of its fact.
fn teach_wordings(members: &[&Member], fact: usize, wordings: usize) -> Vec<String> {
    let letter = char::from(b'a' + fact as u8);
    let teach = |wording: usize| {
        let content = format!("Zor{letter}k needs gli{letter}p and mun{letter}t, as seen in week {wording}.");
        members[wording % members.len()].note(&format!("vex{letter}n jammed"), &content, &[])
    };
    (0..wordings).map(teach).collect()
}

fn merge_by_fact(batch: &[Value]) -> Value {
    let mut facts: BTreeMap<String, Vec<&Value>> = BTreeMap::new();
    for lesson in batch {
        facts.entry(text(&lesson["title"])[..5].to_owned()).or_default().push(&lesson["id"]);
    }
    json!({"changes": Vec::from_iter(facts.values().map(|ids| json!({"ids": ids})))})
}

#[test]
fn a_member_merges_hundreds_of_wordings_for_the_team_and_takes_that_back() {
    let [owner, ben, cem] = team(["owner", "ben", "cem"]);
    let all = [&owner, &ben, &cem];
    let largest = teach_wordings(&all, 0, 70);
    for fact in 1..14 {
        teach_wordings(&all, fact, 10);
    }
    meet(&all);
    let before = owner.node.lesson_ids();
    assert_eq!(before.len(), 200);

    let checkout = Checkout::of(&ben.node);
    let is_complete = |_| {
        let batch = checkout.batch();
        assert!(batch.len() <= 60);
        checkout.apply(&merge_by_fact(&batch))["backlog"]["total"] == 0
    };
    assert!((0..12).any(is_complete));
    meet(&all);
    assert!(checkout.batch().is_empty());
    for member in all {
        assert_eq!(member.node.lesson_ids().len(), 14);
        assert_eq!(member.advice("vexan jammed").matches("Zorak").count(), 1);
        assert_eq!(member.conflicts(), []);
    }

    assert_eq!(checkout.json(&["tidy", "--undo"])["warnings"], json!([]));
    meet(&all);
    for member in all {
        assert_eq!(member.node.lesson_ids(), before);
    }
    cem.call("withdraw", &json!({"id": largest[2]}));
    assert_eq!(cem.state(&largest[2]), "withdrawn");
}

#[test]
fn only_a_curator_removes_a_members_lesson_and_an_undo_spares_later_corrections() {
    let [owner, ben] = team(["owner", "ben"]);
    let [removed, merged, corrected] = [0, 1, 2].map(|fact| teach_wordings(&[&ben, &owner], fact, 2));
    meet(&[&owner, &ben]);
    let plan =
        json!({"changes": [{"ids": removed, "remove": true, "why": "Gone."}, {"ids": merged}, {"ids": corrected}]});
    assert!(Checkout::of(&ben.node).try_apply(&plan).code(2).stderr.contains("another member's"));
    let checkout = Checkout::of(&owner.node);
    let successor = text(&checkout.apply(&plan)["changes"][2]["id"]);
    meet(&[&owner, &ben]);
    assert_eq!(ben.node.lesson_ids().len(), 2);
    let correction = ben.note("vexcn jammed", "Zorck repairs itself now.", &[&successor]);
    meet(&[&owner, &ben]);

    assert_eq!(checkout.json(&["tidy", "--undo"])["warnings"].as_array().unwrap().len(), 2);
    meet(&[&owner, &ben]);
    let current = ben.node.lesson_ids();
    assert_eq!(current.len(), 5);
    assert!(removed.iter().chain(&merged).chain([&correction]).all(|id| current.contains(id)));
    // An invited member has no name to credit, so the curator now teaches the restored lesson too.
    assert_eq!(ben.node.show(&merged[0])["standing"]["taught_by"], 2);
}

#[test]
fn a_killed_pass_loses_no_fact_and_can_be_undone_or_finished() {
    let [mut member] = team(["a"]);
    let facts: Vec<_> = (0..8).map(|fact| teach_wordings(&[&member], fact, 16)).collect();
    let before = member.node.lesson_ids();
    let plan = json!({"changes": Vec::from_iter(facts.iter().map(|ids| json!({"ids": ids})))});
    let checkout = Checkout::of(&member.node);
    let interrupt = |member: &mut Member| {
        thread::scope(|scope| {
            scope.spawn(|| checkout.try_apply(&plan));
            until("the first change", PATIENCE, || (member.state(&facts[0][0]) == "withdrawn").then_some(()));
            member.node.kill();
        });
        member.node.up();
        for letter in 'a'..='h' {
            assert!(member.advice(&format!("vex{letter}n jammed")).contains(&format!("Zor{letter}k")));
        }
    };
    interrupt(&mut member);
    checkout.json(&["tidy", "--undo"]);
    assert_eq!(member.node.lesson_ids(), before);
    interrupt(&mut member);
    checkout.apply(&plan);
    assert_eq!(member.node.lesson_ids().len(), facts.len());
}

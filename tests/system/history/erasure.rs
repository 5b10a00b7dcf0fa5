//! Erasing a lesson reaches its other wordings, or names them.

use folklore_tests::{PATIENCE, node::text, until};
use serde_json::{Value, json};

use super::member::{Member, meet, team};

const PHRASE: &str = "invoice rejected";
const SECRET: &str = "The orchard account is insolvent, so hold its invoices for 10 days.";
const REWORDED: &str = "The orchard account is insolvent, so hold its invoices for 14 days.";

fn edit(member: &Member, id: &str, content: &str) -> String {
    text(&member.node.json(["edit", id, content])["id"])
}

fn erase(member: &Member, id: &str) -> Value {
    member.node.json(["forget", id, "--everywhere"])
}

/// The lessons that `review` lists because they may hold an erased text. `doctor` must name the same ones.
#[track_caller]
fn leftovers(member: &Member) -> Vec<String> {
    let queue = member.call("review", &json!({}));
    let listed = queue["lessons"].as_array().unwrap().iter().filter(|item| item["erased"].is_string());
    let ids: Vec<String> = listed.map(|item| text(&item["id"])).collect();
    let report = member.node.run(["doctor"]).stdout;
    assert_eq!(report.contains("erased text"), !ids.is_empty(), "{report}");
    assert!(ids.iter().all(|id| report.contains(&id[..16])), "{report}");
    ids
}

/// Whether agents get a wording of the secret. A prompt's block and a recall must agree.
#[track_caller]
fn is_given(member: &Member) -> bool {
    let in_block = member.advice(PHRASE).contains("insolvent");
    let recalled = member.call("recall", &json!({"task": "orchard account invoices", "min_score": 0}));
    assert_eq!(recalled["hits"].to_string().contains("insolvent"), in_block, "{recalled}");
    in_block
}

fn wait_until_erased(member: &Member, id: &str) {
    until("the erasure", PATIENCE, || member.node.run(["show", id]).stderr.contains("text is erased").then_some(()));
}

#[test]
fn a_later_wording_that_arrives_after_the_erasure_is_held_and_named_until_it_is_erased_too() {
    let [owner, ann, bob, eve] = &team(["owner", "ann", "bob", "eve"]);
    let old = ann.note(PHRASE, SECRET, &[]);
    meet(&[owner, ann, bob, eve]);
    let new = edit(bob, &old, REWORDED);
    assert_eq!(erase(ann, &old)["left"], json!([]));
    assert!(leftovers(ann).is_empty());

    meet(&[owner, ann, bob, eve]);
    for member in [owner, bob, eve] {
        wait_until_erased(member, &old);
    }
    for member in [owner, ann, bob, eve] {
        assert!(!is_given(member));
        assert_eq!(leftovers(member), [new.as_str()]);
    }
    assert!(ann.node.run(["review"]).stdout.contains("ask its author or a moderator"));
    let checks = ann.call("doctor", &json!({}))["checks"].take();
    assert!(checks.as_array().unwrap().iter().any(|check| check["name"] == "erased text" && check["ok"] == false));

    erase(bob, &new);
    meet(&[owner, ann, bob, eve]);
    for member in [owner, ann, eve] {
        wait_until_erased(member, &new);
        assert!(leftovers(member).is_empty() && !member.advice(PHRASE).contains("insolvent"));
    }
}

#[test]
fn a_member_that_never_had_the_erased_text_holds_its_successor_until_the_eraser_approves_it() {
    let [owner, ann, late] = &team(["owner", "ann", "late"]);
    let old = owner.note(PHRASE, SECRET, &[]);
    meet(&[owner, ann]);
    let new = edit(ann, &old, REWORDED);
    ann.node.json(["endorse", &new]);
    meet(&[owner, ann]);
    erase(owner, &old);
    meet(&[owner, ann]);
    wait_until_erased(ann, &old);
    meet(&[owner, ann, late]);
    assert_eq!([owner, ann, late].map(is_given), [false; 3], "an endorsement from before the erasure releases nothing");

    ann.node.json(["approve", &new]);
    meet(&[owner, ann, late]);
    assert_eq!([owner, ann, late].map(is_given), [false, true, false]);
    assert!(owner.node.printed(&["approve", &new], None).contains("for all members"));
    meet(&[owner, ann, late]);
    assert_eq!([owner, ann, late].map(is_given), [true; 3]);
}

#[test]
fn a_lesson_that_one_node_has_forgotten_holds_its_successor_only_there() {
    let [owner, ann] = &team(["owner", "ann"]);
    let old = owner.note(PHRASE, SECRET, &[]);
    meet(&[owner, ann]);
    ann.node.json(["forget", &old]);
    let new = edit(owner, &old, REWORDED);
    meet(&[owner, ann]);
    assert_eq!([owner, ann].map(is_given), [true, false]);
    ann.node.json(["approve", &new, "--local"]);
    assert!(is_given(ann));
}

#[test]
fn a_wording_without_the_secret_stays_and_an_endorsement_after_the_erasure_clears_it_for_all() {
    let [owner, ann] = &team(["owner", "ann"]);
    let old = ann.note(PHRASE, SECRET, &[]);
    let clean = edit(ann, &old, "Ask accounting before you send an invoice again.");
    ann.node.json(["endorse", &clean]);
    meet(&[owner, ann]);
    assert!(erase(ann, &old)["left"].to_string().contains(&clean));
    assert_eq!(leftovers(ann), [clean.as_str()]);
    ann.node.json(["endorse", &clean]);
    edit(ann, &clean, "Ask accounting before you resend an invoice.");
    meet(&[owner, ann]);
    for member in [owner, ann] {
        assert!(leftovers(member).is_empty() && member.advice(PHRASE).contains("resend"));
    }
}

#[test]
fn a_merge_with_the_whole_text_is_erased_and_proposals_exceptions_and_quotations_are_named() {
    let [owner, ann] = &team(["owner", "ann"]);
    let old = ann.note(PHRASE, SECRET, &[]);
    let other = ann.note("label jams", "Reload the label printer.", &[]);
    let named = [
        json!({"supersedes": old, "tags": ["risky"]}),
        json!({"supersedes": old, "os": "linux"}),
        json!({"supersedes": old, "personal": true}),
    ];
    meet(&[owner, ann]);
    let mut named = Vec::from(named.map(|more| text(&owner.teach(PHRASE, REWORDED, more)["id"])));
    named.push(ann.note(PHRASE, &format!("From the meeting: {SECRET}"), &[]));
    let merge = ann.note(PHRASE, &format!("{SECRET} Then reload the label printer."), &[&old, &other]);
    meet(&[owner, ann]);

    let reply = erase(owner, &old);
    assert_eq!((text(&reply["copies"][0]["id"]), &reply["copies"][0]["later_wording"]), (merge.clone(), &json!(true)));
    assert!(named.iter().chain([&other]).all(|id| reply["left"].to_string().contains(id)), "{reply}");
    meet(&[owner, ann]);
    wait_until_erased(ann, &merge);
}

#[test]
fn earlier_wordings_are_erased_although_this_node_lacks_their_text_or_the_lessons() {
    let [owner, ann] = &team(["owner", "ann"]);
    let first = ann.note(PHRASE, SECRET, &[]);
    let second = edit(ann, &first, REWORDED);
    meet(&[owner, ann]);
    owner.node.json(["forget", &second]);
    assert_eq!(erase(owner, &second)["copies"][0]["id"], first);
    meet(&[owner, ann]);
    wait_until_erased(ann, &first);
}

#[test]
fn an_earlier_wording_that_the_eraser_may_not_erase_is_named_to_its_author() {
    let [owner, ann, bob] = &team(["owner", "ann", "bob"]);
    let first = ann.note(PHRASE, SECRET, &[]);
    meet(&[owner, ann, bob]);
    let second = edit(bob, &first, REWORDED);
    meet(&[owner, ann, bob]);
    erase(bob, &second);
    meet(&[owner, ann, bob]);
    wait_until_erased(ann, &second);
    assert_eq!(leftovers(ann), [first]);
}

#[test]
fn forget_and_remove_name_the_other_wordings_on_this_node() {
    let [owner, ann, bob] = &team(["owner", "ann", "bob"]);
    let first = owner.note(PHRASE, SECRET, &[]);
    meet(&[owner, ann, bob]);
    let second = edit(owner, &first, REWORDED);
    meet(&[owner, ann, bob]);
    assert!(ann.node.run(["forget", &first]).ok().stdout.contains(&second));
    assert!(bob.node.run(["remove", &second]).ok().stdout.contains(&first));
    let third = edit(owner, &second, "The orchard account is insolvent, so hold all of its invoices.");
    meet(&[owner, ann, bob]);
    assert_eq!(leftovers(bob), [third]);
}

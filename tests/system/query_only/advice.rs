//! A query-only member gives the same advice as a holder, or says what its answer lacks.

mod delivery;

use folklore_tests::{Node, PATIENCE, inputs::Dice, node::text, until};
use serde_json::{Value, json};

use super::{join, recall, sync, top_id};
use crate::history::member::{Member, PROJECT};

const PHRASE: &str = "batch too large";

fn limit(rows: u32) -> String {
    format!("Send at most {rows} invoices in one batch.")
}

fn owner() -> Member {
    let node = Node::started("owner");
    Member { bank: node.default_bank(), node }
}

fn reader_of(holder: &Member, flags: &[&str]) -> Member {
    let node = Node::started("reader");
    join(&node, &holder.node.ticket(), flags);
    sync(&node);
    Member { node, bank: holder.bank.clone() }
}

/// The context for the failure, once a holder has answered in time.
fn context(reader: &Member) -> Value {
    let query = format!("Error: {PHRASE}");
    let request = json!({"bank": reader.bank, "project": PROJECT, "query": query, "error": true});
    let is_answered = |reply: &Value| !reply["note"].as_str().is_some_and(|note| note.contains("no answer"));
    until("an answer", PATIENCE, || Some(reader.call("context", &request)).filter(is_answered))
}

#[test]
fn rivals_come_together_and_marked_even_with_a_tiny_cache_or_no_holder() {
    let mut owner = owner();
    let old = owner.note(PHRASE, &limit(500), &[]);
    // The rivals share no phrase, and one of them is two steps from the common ancestor.
    let mut other = Member { node: Node::started("other"), bank: owner.bank.clone() };
    folklore_tests::node::join(&owner.node, &other.node);
    sync(&other.node);
    other.node.stop();
    let between = owner.note(PHRASE, &limit(300), &[&old]);
    let first = owner.note(PHRASE, &limit(200), &[&between]);
    owner.node.stop();
    other.node.up();
    let second = other.note("upload refused", "Split the upload by customer.", &[&old]);
    let records = other.records();
    other.node.stop();
    owner.node.up();
    owner.receive(&records);

    let expected = context(&owner)["text"].take();
    assert!(text(&expected).contains("CONFLICT") && text(&expected).contains("Split the upload"), "{expected}");
    let with_tiny_cache = reader_of(&owner, &["--cache-lessons", "1"]);
    assert_eq!(context(&with_tiny_cache)["text"], expected);
    let hit = &recall(&with_tiny_cache.node, &limit(200))["hits"][0];
    assert_eq!((text(&hit["lesson"]["id"]), text(&hit["rivals"][0]["id"])), (first, second));

    let mut reader = reader_of(&owner, &[]);
    assert_eq!(context(&reader)["text"], expected);
    owner.node.stop();
    reader.node.stop();
    reader.node.up();
    assert_eq!(reader.advice(PHRASE), text(&expected));
}

#[test]
fn a_briefing_follows_the_holders_ranking_of_more_lessons_than_fit() {
    let owner = owner();
    let mut dice = Dice(3);
    let mut word = || String::from_iter((0..8).map(|_| char::from(b'a' + dice.below(26) as u8)));
    let mut text_of = || format!("Start {} before {} on the {} host.", word(), word(), word());
    let texts: Vec<String> = (0..40).map(|_| text_of()).collect();
    let ids: Vec<String> = (0..40).map(|n| owner.note(&format!("job {n} has stalled"), &texts[n], &[])).collect();
    // The oldest lesson is in a briefing only because it helped, and so is its correction.
    owner.call("rate", &json!({"id": ids[0], "verdict": "helped"}));
    let correction = text_of();
    owner.note("job 0 has stalled", &correction, &[&ids[0]]);
    for n in 40..44 {
        owner.note(&format!("job {n} has stalled"), &text_of(), &[]);
    }

    let expected = owner.briefing();
    assert!(expected.contains(&correction) && !expected.contains(&texts[1]), "{expected}");
    let reader = reader_of(&owner, &[]);
    let request = json!({"bank": reader.bank, "project": PROJECT, "query": "Add a page"});
    let reply =
        until("an answer", PATIENCE, || Some(reader.call("context", &request)).filter(|it| it["note"].is_null()));
    assert_eq!(text(&reply["text"]), expected);
}

#[test]
fn a_holder_that_missed_a_correction_says_so_and_cannot_undo_it() {
    let mut owner = owner();
    let old = owner.note(PHRASE, &limit(500), &[]);
    let mut stale = Node::started("stale");
    folklore_tests::node::join(&owner.node, &stale);
    sync(&stale);
    stale.stop();
    let new = owner.note(PHRASE, &limit(200), &[&old]);
    let unrelated = owner.note("kiln too hot", "Keep the kiln shut for twelve hours.", &[]);
    let mut reader = reader_of(&owner, &["--cache-lessons", "1"]);
    let answer = recall(&reader.node, &limit(500));
    assert_eq!((top_id(&answer), &answer["unanswered"]), (Some(new), &Value::Null));
    // This evicts the correction, so only the stored replacement claim can keep the old text out.
    assert_eq!(top_id(&recall(&reader.node, "Keep the kiln shut for twelve hours.")), Some(unrelated));
    owner.node.stop();

    stale.up();
    let newcomer = Member { node: Node::started("newcomer"), bank: owner.bank.clone() };
    let ticket = text(&stale.json(["bank", "invite", &owner.bank])["ticket"]);
    join(&newcomer.node, &ticket, &[]);
    let reply = context(&newcomer);
    assert!(text(&reply["text"]).contains(&limit(500)) && text(&reply["note"]).contains("behind"), "{reply}");
    let origin = json!({"agent": "claude-code", "session": "s", "project": PROJECT, "bank": owner.bank});
    let prompt = json!({"id": "1", "origin": origin, "kind": {"type": "prompt", "text": "Water the roses"}});
    assert!(newcomer.call("hook", &prompt)["notices"].to_string().contains("Folklore got"));

    join(&reader.node, &ticket, &["--cache-lessons", "1"]);
    let reply = context(&reader);
    assert!(reply["text"] == "" && text(&reply["note"]).contains("behind"), "{reply}");
    reader.node.stop();
    reader.node.up();
    assert_eq!(context(&reader)["text"], "");
}

#[test]
fn a_curators_pin_leads_the_briefing_until_it_is_removed() {
    let owner = owner();
    let rule = "Name every migration after its ticket.";
    let pinned = owner.note("migration has no name", rule, &[]);
    owner.note(PHRASE, &limit(500), &[]);
    let request = json!({"project": PROJECT, "id": pinned});
    owner.call("briefing/pin", &request);
    let reader = reader_of(&owner, &[]);
    let is_pinned = || {
        let request = json!({"project": PROJECT});
        reader.briefing();
        let lessons = reader.call("briefing", &request)["lessons"].take();
        lessons.as_array().unwrap().iter().any(|lesson| lesson["id"] == pinned && lesson["pinned"] == true)
    };
    until("the same briefing", PATIENCE, || (reader.briefing() == owner.briefing()).then_some(()));
    assert!(is_pinned());

    owner.call("briefing/pin", &json!({"project": PROJECT, "id": pinned, "remove": true}));
    sync(&reader.node);
    assert!(!is_pinned());
}

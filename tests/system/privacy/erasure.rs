//! `forget` and the other lessons that hold the same text.

use folklore_tests::{
    Node, PATIENCE,
    node::{join, same_root, text},
    until,
};
use serde_json::{Value, json};

use crate::hooks::conversation::home_contains;

const ADVICE: &str = "Run it with --legacy, because Okonkwo still has the old plan.";

fn answer(content: &str, error: &str, project: &str) -> Value {
    let tags = [format!("error:{error}"), format!("project:{project}")];
    json!({"kind": "pitfall", "title": error, "applies_when": error, "content": content, "tags": tags})
}

#[test]
fn forgetting_everywhere_erases_copies_in_any_state_and_earlier_wordings() {
    let (node, peer) = (Node::started("a"), Node::started("b"));
    let bank = join(&node, &peer);
    let first = node.teach(&answer("Okonkwo is on the old plan, so add --legacy.", "billing", "shop"));
    same_root(&node, &peer, &bank);
    node.json(["edit", &first, ADVICE]);
    let [named, removed] = ["tariff", "currency"].map(|error| node.teach(&answer(ADVICE, error, "shop")));
    let mut local = answer(ADVICE, "export", "shop");
    local["bank"] = json!("hooks-local");
    node.teach(&local);
    node.teach(&answer("Deploy with make ship.", "deploy", "shop"));
    same_root(&node, &peer, &bank);
    node.json(["remove", &removed, "--keep-copies"]);
    assert!(home_contains(&peer, "Okonkwo"));

    let forgotten = node.json(["forget", &named, "--everywhere"]);
    assert_eq!(
        (forgotten["copies"].as_array().map(Vec::len), &forgotten["left"]),
        (Some(4), &json!([])),
        "{forgotten}"
    );
    assert!(!home_contains(&node, "Okonkwo"));
    until("the peer's erasure", PATIENCE, || (!home_contains(&peer, "Okonkwo")).then_some(()));
    assert_eq!(peer.lessons().len(), 1);
    assert_eq!(node.json(["forget", &named, "--everywhere"])["again"], true);
}

#[test]
fn the_copies_that_are_not_erased_are_named() {
    let node = Node::started("a");
    let [first, second, third] =
        ["tariff", "currency", "billing"].map(|error| node.teach(&answer(ADVICE, error, "shop")));
    let elsewhere = node.teach(&answer(ADVICE, "invoice", "blog"));
    let left = text(&node.json(["forget", &first])["left"][0]);
    assert!([&second, &third, &elsewhere].iter().all(|id| left.contains(*id)), "{left}");
    let left = text(&node.json(["forget", &second, "--everywhere"])["left"][0]);
    assert!(left.contains(&elsewhere) && !left.contains(&third), "{left}");
    assert_eq!(node.lesson_ids(), [elsewhere]);
}

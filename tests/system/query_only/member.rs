//! What a query-only member stores, and how it behaves offline.

use std::fs;

use folklore_tests::{
    Link, Node, PATIENCE,
    inputs::lesson,
    node::{self, same_root, text},
    until,
};
use serde_json::{Value, json};

use super::{join, recall, searches_seen, sync, top_id};

const WINGS: [&str; 4] = ["kitchen", "laundry", "library", "garage"];

fn ask(node: &Node, wing: &str) -> Value {
    recall(node, &text(&lesson(wing)["task"]))
}

#[test]
fn the_cache_is_bounded_and_writes_and_withdrawals_outlast_an_outage() {
    let (mut holder, mut laptop) = (Node::new("holder"), Node::new("laptop"));
    let link = Link::between(&mut holder, &mut laptop);
    let ids = WINGS.map(|wing| holder.teach(&lesson(wing)));
    let joined = join(&laptop, &holder.ticket(), &["--cache-lessons", "3"]);
    assert!(text(&joined["notice"]).contains("will see your queries"), "{joined}");
    let bank = text(&joined["bank"]);
    for at in [0, 1, 2, 0, 3] {
        let answer = ask(&laptop, WINGS[at]);
        assert_eq!((top_id(&answer).as_ref(), text(&answer["hits"][0]["source"])), (Some(&ids[at]), holder.id()));
    }
    assert_eq!(laptop.bank(&bank)["records"], 0);
    laptop.run(["show", &ids[1]]).code(4);

    link.cut();
    link.seen_as_cut(&holder, &laptop);
    let answer = ask(&laptop, WINGS[0]);
    assert_eq!((top_id(&answer).as_ref(), &answer["hits"][0]["source"]), (Some(&ids[0]), &json!("cache")));
    assert!(answer["unanswered"][0]["bank"] == bank && text(&answer["note"]).contains("cache"), "{answer}");
    let own = laptop.teach(&json!({"kind": "strategy", "title": "Prune roses", "content": "Cut above a bud."}));
    assert_eq!(laptop.json(["rate", &ids[0][..20], "helped"])["standing"]["helped"], 1);
    laptop.kill();

    holder.json(["withdraw", &ids[2]]);
    let files: Vec<_> =
        fs::read_dir(laptop.data().join("lesson-cache")).unwrap().map(|it| it.unwrap().path()).collect();
    assert_eq!(files.len(), 3);
    fs::write(files.iter().find(|path| path.to_string_lossy().ends_with(&ids[3])).unwrap(), "damaged").unwrap();
    laptop.up();
    link.follow(&holder, &laptop);
    let cached = |wing| top_id(&laptop.json(["recall", "--scope", "local", &text(&lesson(wing)["task"])]));
    assert_eq!(cached(WINGS[2]).as_ref(), Some(&ids[2]));
    laptop.run(["show", &ids[3]]).code(4);

    link.heal();
    sync(&laptop);
    assert_eq!(holder.show(&own)["authors"], json!([laptop.id()]));
    assert_eq!(holder.show(&ids[0])["standing"]["helped"], 1);
    assert_eq!(laptop.show(&ids[2])["standing"]["state"], "withdrawn");
    assert_ne!(cached(WINGS[2]).as_ref(), Some(&ids[2]));
    assert_eq!(laptop.bank(&bank)["records"], 2);

    for (node, state) in [(&holder, "alone"), (&laptop, "query-only")] {
        let (_, health) = node.http().get("health");
        let health = health["banks"].as_array().unwrap().iter().find(|it| it["id"] == bank).unwrap();
        assert!(health["state"] == state && health["lag_seconds"].is_null(), "{health}");
    }

    holder.json(["withdraw", &own]);
    sync(&laptop);
    assert_eq!(laptop.show(&own)["standing"]["state"], "withdrawn");
    assert_eq!(laptop.json(["forget", &ids[0]])["erased"], true);
    assert_ne!(top_id(&ask(&laptop, WINGS[0])).as_ref(), Some(&ids[0]));
    assert_eq!(
        fs::read_dir(laptop.data().join("lesson-cache"))
            .unwrap()
            .flatten()
            .filter(|it| it.path().to_string_lossy().ends_with(&ids[0]))
            .count(),
        0
    );
}

#[test]
fn answers_carry_ratings_and_obey_filters_until_the_member_becomes_a_full_one() {
    let [owner, other, mut laptop] = ["owner", "other", "laptop"].map(Node::started);
    let (id, ticket) = (owner.teach(&lesson("kitchen")), owner.ticket());
    let bank = node::join(&owner, &other);
    other.json(["rate", &id, "hurt"]);
    same_root(&owner, &other, &bank);
    other.run(["bank", "join", &ticket, "--query-only"]).code(5);
    join(&laptop, &ticket, &[]);
    sync(&laptop);
    laptop.json(["init", "--join", &ticket]);
    assert_eq!(laptop.json(["bank", "list"])["query_only"], json!([bank]));
    let task = text(&lesson("kitchen")["task"]);
    assert_eq!(top_id(&laptop.recall(&json!({"task": task, "scope": "local"}))), None);
    assert_eq!(searches_seen(&owner) + searches_seen(&other), 0);
    let filtered = |flag| top_id(&laptop.json(["recall", "--timeout", "30", flag, &task]));
    assert_eq!(["--domain=web", "--kind=strategy", "--exclude-task"].map(filtered), [None, None, None]);
    assert_eq!(filtered("--domain=plant").as_ref(), Some(&id));
    assert_eq!(ask(&laptop, "kitchen")["hits"][0]["standing"]["hurt"], 1);

    // An absent query-only member delays no sync, and keeps its access when the bank is closed.
    laptop.stop();
    sync(&owner);
    owner.json(["bank", "policy", "--close"]);
    let later = owner.teach(&lesson("garage"));
    same_root(&owner, &other, &bank);
    laptop.up();
    assert_eq!(top_id(&ask(&laptop, "garage")), Some(later));
    assert_eq!(laptop.json(["bank", "policy"])["closed"], true);

    laptop.json(["bank", "join", &ticket]);
    same_root(&owner, &laptop, &bank);
    assert_eq!(ask(&laptop, "kitchen")["hits"][0]["source"], "local");
    assert_eq!(fs::read_dir(laptop.data().join("lesson-cache")).unwrap().count(), 0);
}

#[test]
fn an_invited_member_of_a_closed_bank_gets_answers_until_it_is_removed() {
    let [owner, laptop] = ["owner", "laptop"].map(Node::started);
    let ids = WINGS.map(|wing| owner.teach(&lesson(wing)));
    owner.json(["bank", "policy", "--close"]);
    join(&laptop, &owner.ticket(), &[]);
    assert_eq!(top_id(&ask(&laptop, WINGS[0])).as_ref(), Some(&ids[0]));
    owner.json(["bank", "remove", &laptop.id()]);
    let answer = ask(&laptop, WINGS[1]);
    assert!(top_id(&answer).as_ref() != Some(&ids[1]) && answer["unanswered"][0].is_object(), "{answer}");
}

#[test]
fn holders_of_a_public_bank_are_found_through_the_dht() {
    let [mut seed, mut holder, mut laptop] = ["seed", "holder", "laptop"].map(Node::new);
    seed.up_args.push("--dht".into());
    seed.up();
    for node in [&mut holder, &mut laptop] {
        node.up_args.extend(["--peer".into(), format!("127.0.0.1:{}", seed.peer_port()).into()]);
        node.up();
    }
    holder.json(["bank", "create", "commons", "--public"]);
    let mut taught = lesson("kitchen");
    taught["bank"] = json!("commons");
    let id = holder.teach(&taught);
    until("the provider record", PATIENCE, || (seed.status()["network"]["dht"]["kept"] == 1).then_some(()));
    join(&laptop, &format!("{}/commons", holder.id()), &[]);
    assert_eq!(until("an answer", PATIENCE, || top_id(&ask(&laptop, "kitchen"))), id);
    assert_eq!(laptop.status()["network"]["dht"]["published"], 0);
}

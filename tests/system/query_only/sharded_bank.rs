//! A bank that is created with shards is joined, searched, written and repaired as one.

use std::collections::BTreeSet;

use folklore_tests::{Node, PATIENCE, http_client::HttpClient, inputs::write, node::text, until};
use serde_json::{Value, json};

use super::{join, sync};
use crate::hooks::conversation::{Conversation, lesson_for};

pub(super) const TOPICS: [&str; 8] =
    ["kafka", "postgres", "nginx", "redis", "docker", "terraform", "grafana", "webpack"];

fn question(topic: &str) -> String {
    format!("How do I upgrade {topic} safely?")
}

fn lesson(topic: &str) -> Value {
    json!({"kind": "strategy", "title": question(topic), "content": format!("Read the {topic} changelog first.")})
}

/// The holders of two shards with a lesson for each topic, and the ticket from before the second one joined.
pub(super) fn two_shards() -> ([Node; 2], String) {
    let holders = ["first", "second"].map(Node::started);
    let corpus: String = TOPICS.iter().map(|topic| format!("{}\n", lesson(topic))).collect();
    let file = write(holders[0].scratch(), "corpus.jsonl", corpus.as_bytes()).display().to_string();
    let ticket = text(&holders[0].json(["bank", "create", "corpus", "--shards", "2", "--import", &file])["ticket"]);
    let joined = holders[1].json(["bank", "join", &ticket, "--shard", "2/2", "--import", &file]);
    assert_eq!((&joined["name"], &joined["held_shards"]), (&json!("corpus"), &json!(["corpus@2/2"])));
    (holders, ticket)
}

pub(super) fn search(node: &Node, task: &str) -> Value {
    node.recall(&json!({"task": task, "bank": "corpus", "min_score": 0, "deadline_ms": 30_000}))
}

pub(super) fn await_all_shards(node: &Node) {
    until("an answer from each shard", PATIENCE, || search(node, "upgrade")["note"].is_null().then_some(()));
}

pub(super) fn member(ticket: &str) -> Node {
    let member = Node::started("member");
    join(&member, ticket, &[]);
    await_all_shards(&member);
    member
}

/// The best hit for a topic whose lesson is in `shard`.
fn hit_in(node: &Node, shard: &str) -> Value {
    let mut hits = TOPICS.iter().map(|topic| search(node, &question(topic))["hits"][0].clone());
    hits.find(|hit| hit["bank_name"] == shard).expect("the shard has a lesson")
}

pub(super) fn shard_health(node: &Node, shard: &str) -> Value {
    let (_, health) = node.http().request("GET", "/v1/health", "").unwrap();
    let health: Value = serde_json::from_str(&health).unwrap();
    health["banks"].as_array().unwrap().iter().find(|bank| bank["name"] == shard).unwrap()["shard"].clone()
}

#[test]
fn holders_members_runs_and_tokens_search_all_shards_and_name_a_silent_one() {
    let ([first, mut second], ticket) = two_shards();
    let member = member(&ticket);
    for node in [&first, &second, &member] {
        await_all_shards(node);
        let mut shards = BTreeSet::new();
        for topic in TOPICS {
            let hit = search(node, &question(topic))["hits"][0].clone();
            assert_eq!(hit["lesson"]["title"], question(topic));
            shards.insert(text(&hit["bank_name"]));
        }
        assert_eq!(shards.len(), 2);
    }

    let title = text(&hit_in(&member, "corpus@2/2")["lesson"]["title"]);
    let token = text(&member.json(["token", "create", "ci", "--bank", "corpus"])["token"]);
    let confined = HttpClient::new(member.notice().unwrap().0, &token);
    let call = |route: &str, body: Value| -> Value {
        let (status, response) = confined.request("POST", route, &body.to_string()).unwrap();
        assert_eq!(status, 200, "{response}");
        serde_json::from_str(&response).unwrap()
    };
    let run = call("/v1/begin", json!({"task": title}))["run"].clone();
    let context = call("/v1/context", json!({"query": title, "run": run, "explicit": true}));
    assert!(text(&context["text"]).contains(&title), "{context}");
    assert_eq!(call("/v1/show", json!({"id": context["lessons"][0]}))["lesson"]["title"], title);

    second.kill();
    let answer = search(&member, &title);
    assert_eq!(answer["unanswered"].as_array().unwrap().len(), 1, "{answer}");
    assert!(text(&answer["note"]).contains("corpus@2/2"), "{answer}");
}

#[test]
fn new_lessons_go_where_an_import_puts_them_and_corrections_to_the_old_lessons() {
    let (holders, ticket) = two_shards();
    let member = member(&ticket);
    let [in_first, in_second] = ["corpus@1/2", "corpus@2/2"].map(|shard| hit_in(&member, shard)["lesson"].clone());
    let teach = |lesson: Value| member.run_with(["teach"], &lesson.to_string()).ok().json();
    for (imported, shard) in [(&in_first, "corpus@1/2"), (&in_second, "corpus@2/2")] {
        let taught = teach(json!({"kind": "pitfall", "title": imported["title"], "content": "Never on a Friday."}));
        assert_eq!(taught["bank_name"], shard);
    }

    // By its title alone, this lesson would go to the first shard.
    let correction = json!({"kind": "strategy", "title": in_first["title"], "content": "Take a snapshot.", "supersedes": in_second["id"]});
    let corrected = teach(correction);
    assert_eq!(corrected["bank_name"], "corpus@2/2", "{corrected}");
    let both = format!("{},{}", text(&corrected["id"]), text(&in_first["id"]));
    teach(json!({"kind": "strategy", "title": "Upgrades", "content": "Rehearse on a copy.", "supersedes": both}));
    sync(&member);
    for (holder, old) in [(&holders[0], &in_first), (&holders[1], &in_second), (&holders[1], &corrected)] {
        assert_eq!(holder.show(&text(&old["id"]))["standing"]["state"], "withdrawn");
    }
}

#[test]
fn a_hook_gets_the_fixes_of_every_shard() {
    let ([first, _second], ticket) = two_shards();
    let mut shards = BTreeSet::new();
    let mut libraries = Vec::new();
    for library in ["png", "curl", "yaml", "zstd"] {
        let mut lesson = lesson_for(library, &format!("Link with -l{library}."));
        lesson["bank"] = json!("corpus");
        lesson["title"] = json!(format!("Link {library}"));
        if shards.insert(text(&first.run_with(["teach"], &lesson.to_string()).ok().json()["bank_name"])) {
            libraries.push(library);
        }
    }
    assert_eq!(shards.len(), 2);
    let member = member(&ticket);
    let conversation = Conversation::new(&member, "app").bank("corpus");
    for library in libraries {
        until("the fix", PATIENCE, || {
            conversation.fail(library).context().contains(&format!("-l{library}")).then_some(())
        });
    }
}

#[test]
fn a_dead_holder_is_reported_and_replaced_with_the_first_ticket() {
    let ([first, mut second], ticket) = two_shards();
    let await_copies = |copies: u64| {
        until("the copies", PATIENCE, || Some(shard_health(&first, "corpus@2/2")).filter(|it| it["copies"] == copies))
    };
    assert!(text(&await_copies(1)["problem"]).contains("bank join TICKET --shard 2/2"));
    let doctor = first.run(["doctor"]).code(1).json();
    let is_failed = |check: &Value| check["name"] == "shard corpus@2/2" && check["ok"] == false;
    assert!(doctor["checks"].as_array().unwrap().iter().any(is_failed), "{doctor}");

    let member = member(&ticket);
    let title = text(&hit_in(&member, "corpus@2/2")["lesson"]["title"]);
    let third = Node::started("third");
    third.json(["bank", "join", &ticket, "--shard", "2/2"]);
    assert!(await_copies(2)["problem"].is_null());
    until("the copy", PATIENCE, || (third.lesson_ids() == second.lesson_ids()).then_some(()));

    second.kill();
    assert_eq!(await_copies(1)["holders"], json!([third.id()]));
    let (_, metrics) = first.http().request("GET", "/metrics", "").unwrap();
    let is_copies = |line: &&str| line.starts_with("folklore_shard_copies{bank=\"corpus@2/2");
    assert!(metrics.lines().find(is_copies).is_some_and(|line| line.ends_with(" 1")), "{metrics}");
    until("the new holder's answer", PATIENCE, || {
        let hit = search(&member, &title)["hits"][0].clone();
        (hit["source"] == third.id() && hit["lesson"]["title"] == title).then_some(())
    });
}

#[test]
fn an_owner_governs_all_shards_and_a_member_leaves_all() {
    let [owner, holder] = ["owner", "holder"].map(Node::started);
    owner.json(["bank", "create", "corpus", "--shards", "2"]);
    owner.json(["bank", "policy", "corpus", "--close"]);
    let ticket = text(&owner.json(["bank", "invite", "corpus"])["ticket"]);
    holder.run(["bank", "join", &ticket, "--shard", "2/3"]).code(2);
    holder.json(["bank", "join", &ticket, "--shard", "2/2"]);
    until("the holder", PATIENCE, || (shard_health(&owner, "corpus@2/2")["copies"] == 1).then_some(()));

    // The owner knows none of the second shard's authors, so a removal would hide their lessons.
    let refused = owner.run(["bank", "remove", &holder.id(), "--bank", "corpus"]);
    assert!(refused.stdout.contains("does not hold shard"), "{}", refused.stdout);
    owner.json(["bank", "revoke", &ticket]);
    for shard in ["corpus@1/2", "corpus@2/2"] {
        let members = owner.json(["bank", "members", shard]);
        assert!(members["closed"] == true && members["invitations"][0]["state"] == "revoked", "{members}");
    }
    holder.json(["bank", "leave", "corpus"]);
    assert_eq!(holder.json(["bank", "list"])["banks"].as_array().unwrap().len(), 1);
}

#[test]
fn the_ticket_of_one_shard_leads_to_the_others() {
    let ([_first, second], _) = two_shards();
    await_all_shards(&second);
    let member = member(&text(&second.json(["bank", "invite", "corpus@2/2"])["ticket"]));
    assert_eq!(hit_in(&member, "corpus@1/2")["bank_name"], "corpus@1/2");
}

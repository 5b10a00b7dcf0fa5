//! A corpus that is split over four banks answers like one bank.

use std::{collections::BTreeSet, fs, time::Instant};

use folklore_tests::{
    Node, PATIENCE,
    inputs::{Dice, hotel_file, write},
    node::{self, text},
    program::workspace,
    relay::Relay,
    until,
};
use serde_json::{Value, json};

use super::{join, recall, top_id};

/// Lessons in JSON Lines, and queries. Each wording of a task is in several lessons, so every query has close rivals in
/// every shard. Half of the queries are paraphrases, for most of which recall abstains, and half are shortened tasks.
fn corpus() -> (String, Vec<String>) {
    let families = fs::read_to_string(workspace().join("sim/src/agents/families.txt")).unwrap();
    let wordings = families.lines().filter_map(|line| line.strip_prefix("- ")).enumerate();
    let (queries, tasks): (Vec<_>, Vec<_>) = wordings.partition(|(at, _)| at % 2 == 0);
    let mut dice = Dice(25);
    let lessons = tasks.iter().cycle().take(400).enumerate().map(|(n, (_, task))| {
        let content = [(); 2].map(|()| tasks[dice.below(tasks.len() as u64) as usize].1).join(" ");
        format!("{}\n", json!({"kind": "strategy", "title": format!("Case {n}"), "task": task, "content": content}))
    });
    let paraphrases = queries.into_iter().map(|(_, query)| query.to_owned());
    let shortened = tasks.iter().map(|(_, task)| without_every_third_word(task));
    (lessons.collect(), paraphrases.chain(shortened).collect())
}

fn without_every_third_word(task: &str) -> String {
    task.split(' ').enumerate().filter(|(at, _)| at % 3 != 2).map(|(_, word)| word).collect::<Vec<_>>().join(" ")
}

/// Compares top hits over the queries that either node answers, so that two empty results are no agreement. Only the bank
/// `isolated` may be reported, and only as a partial answer.
fn assert_agreement(when: &str, laptop: &Node, expected: &[(&String, Option<String>)], isolated: &Value) {
    let (mut compared, mut same, mut banks) = (0, 0, BTreeSet::new());
    for (query, top) in expected {
        let answer = recall(laptop, query);
        if !answer["unanswered"].is_null() {
            assert_eq!(answer["unanswered"], *isolated, "{answer}");
            assert!(text(&answer["note"]).starts_with("a partial answer"), "{answer}");
        }
        banks.extend(answer["hits"].get(0).map(|hit| text(&hit["bank"])));
        compared += usize::from(top.is_some() || top_id(&answer).is_some());
        same += usize::from(top.is_some() && *top == top_id(&answer));
    }
    println!("{when}: the same top hit for {same} of {compared} queries with a hit ({} in all)", expected.len());
    assert!(compared >= 40 && banks.len() == 4 && same * 100 >= compared * 95);
}

fn compare_shards_with_a_full_node(lessons: &[u8], queries: &[String]) {
    let [full, laptop] = ["full", "laptop"].map(Node::started);
    let file = write(full.scratch(), "lessons.jsonl", lessons).display().to_string();
    full.json(["import", &file]);
    let mut shards = ["1/4", "2/4", "3/4", "4/4"].map(|shard| {
        let holders = ["owner", "copy"].map(Node::started);
        holders[0].json(["import", "--shard", shard, &file]);
        node::join(&holders[0], &holders[1]);
        join(&laptop, &holders[0].ticket(), &[]);
        holders
    });
    let mut sharded: Vec<String> = shards.iter().flat_map(|[_, copy]| copy.lesson_ids()).collect();
    let mut whole = full.lesson_ids();
    sharded.sort();
    whole.sort();
    assert!(sharded == whole, "the shards have {} lessons, and the full node {}", sharded.len(), whole.len());
    for holder in shards.iter().flatten() {
        until("a link", PATIENCE, || laptop.peer(&holder.id()).filter(|peer| peer["last_sync"].is_string()));
    }

    let expected: Vec<_> = queries.iter().map(|query| (query, top_id(&recall(&full, query)))).collect();
    assert_agreement("eight holders", &laptop, &expected, &Value::Null);
    // Its copy cannot tell an owner that is dead from one that is cut off and still takes writes.
    let first = json!([{"bank": shards[0][0].default_bank(), "bank_name": "home"}]);
    shards[0][0].kill();
    shards[1][1].signal("STOP");
    assert_agreement("one killed and one hung", &laptop, &expected, &first);
    shards[0][1].kill();
    let answer = recall(&laptop, &queries[0]);
    assert_eq!(answer["unanswered"], first);
    assert!(text(&answer["note"]).starts_with("no answer"), "{answer}");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix")]
fn four_shards_give_the_top_hit_of_one_full_node_also_while_a_holder_is_killed() {
    let (lessons, queries) = corpus();
    compare_shards_with_a_full_node(lessons.as_bytes(), &queries);
}

#[test]
fn shards_of_runs_do_not_depend_on_file_names_or_order() {
    let node = Node::started("node");
    let file = |name, runs| hotel_file(node.scratch(), name, runs).display().to_string();
    let first = node.json(["import", "--shard", "1/2", &file("all.json", 0..20)]);
    let second = node.json(["import", "--shard", "2/2", &file("a.json", 7..20), &file("b.json", 0..7)]);
    let runs = [&first, &second].map(|report| report["runs"].as_u64().unwrap());
    assert!(runs[0] + runs[1] == 20 && !runs.contains(&0) && second["duplicates"] == 0, "{first} {second}");
    for shard in ["0/2", "3/2", "1/0", "2"] {
        node.run(["import", "--shard", shard, "all.json"]).code(2);
    }
}

/// The lessons in the file `FOLKLORE_CORPUS`, and as queries 300 of their tasks without every third word.
fn given_corpus() -> (String, Vec<String>) {
    let lessons = fs::read_to_string(std::env::var("FOLKLORE_CORPUS").expect("set FOLKLORE_CORPUS")).unwrap();
    let queries = lessons.lines().step_by(lessons.lines().count().div_ceil(300)).map(|line| {
        let task = text(&serde_json::from_str::<Value>(line).unwrap()["task"]);
        without_every_third_word(&task)
    });
    let queries = queries.filter(|query| !query.is_empty()).collect();
    (lessons, queries)
}

#[test]
#[ignore = "a measurement on FOLKLORE_CORPUS"]
fn manual_shards_of_a_given_corpus() {
    let (lessons, queries) = given_corpus();
    compare_shards_with_a_full_node(lessons.as_bytes(), &queries);
}

#[test]
#[ignore = "a measurement on FOLKLORE_CORPUS"]
fn manual_time_and_traffic_from_joining_to_an_answer() {
    let ((lessons, queries), mut holder) = (given_corpus(), Node::new("holder"));
    let relay = Relay::new();
    holder.up_args.extend(["--announce".into(), relay.multiaddr().into()]);
    holder.up();
    relay.leads_to(holder.peer_port());
    let file = write(holder.scratch(), "lessons.jsonl", lessons.as_bytes());
    println!("{} lessons", holder.http().import(&json!({"paths": [file]})).last().unwrap()["lessons"]);
    let answerable = queries.iter().filter_map(|query| Some((query, top_id(&recall(&holder, query))?)));
    let modes = [Some("--query-only"); 5].into_iter().chain([None]);
    for (mode, (query, expected)) in modes.zip(answerable) {
        let (laptop, ticket) = (Node::started("laptop"), holder.ticket());
        let (began, before) = (Instant::now(), relay.passed());
        laptop.json(["bank", "join", &ticket].into_iter().chain(mode));
        until("the answer", 10 * PATIENCE, || {
            top_id(&laptop.json(["recall", "--", query])).filter(|id| *id == expected)
        });
        println!("{}: {:?}, {} bytes", mode.unwrap_or("full member"), began.elapsed(), relay.passed() - before);
    }
}

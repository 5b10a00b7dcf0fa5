//! Members teach, amend, rate and remove while apart, and get each other's records in any order.
//!
//! `FOLKLORE_HISTORY_SEEDS=100` tries more seeds than the default.

use std::collections::{BTreeMap, BTreeSet};

use folklore_tests::node::text;
use serde_json::{Value, json};

use super::member::{Member, Record, team};

const DEFAULT_SEEDS: u64 = 3;
const TOPICS: usize = 5;
const ROUNDS: usize = 3;
const ACTIONS_PER_ROUND: usize = 20;
/// `why` lists at most 20 lessons as set aside.
const MAX_LESSONS_PER_TOPIC: usize = 16;
const OWNER: usize = 0;
/// The member that writes nothing, and gets all records at the end.
const LATE: usize = 3;

const VERSIONS_DIFFER: &str = "current versions differ from the expected ones";
const CONFLICTS_DIFFER: &str = "conflicts differ between nodes";
const REPLACED_IS_GIVEN: &str = "a replaced or removed lesson is given";
const LOST_SILENTLY: &str = "a lesson is neither given nor explained";
const HITS_DIFFER: &str = "a search gives other hits or scores than at the owner";

struct Random(blake3::OutputReader);

impl Random {
    fn below(&mut self, limit: usize) -> usize {
        let mut bytes = [0; 4];
        self.0.fill(&mut bytes);
        u32::from_le_bytes(bytes) as usize % limit
    }

    fn shuffle<T>(&mut self, items: &mut [T]) {
        for at in 1..items.len() {
            items.swap(at, self.below(at + 1));
        }
    }
}

/// What the test knows of a lesson from its own actions.
struct Taught {
    topic: usize,
    author: usize,
    is_retired: bool,
}

struct Trial {
    members: [Member; 4],
    random: Random,
    lessons: BTreeMap<String, Taught>,
    /// In the order of teaching, because ids differ between runs.
    order: Vec<String>,
    /// A member's own rating outweighs those of others, so these lessons may score differently at its node.
    rated: BTreeSet<String>,
}

fn project(topic: usize) -> String {
    format!("example.com/acme/depot-{topic}")
}

fn phrase(topic: usize) -> String {
    format!("ledger queue {topic} refused")
}

fn ids(lessons: &Value) -> BTreeSet<String> {
    lessons.as_array().unwrap().iter().map(|it| text(&it["lesson"]["id"])).collect()
}

impl Trial {
    fn new(seed: u64) -> Self {
        let random = Random(blake3::Hasher::new().update(&seed.to_le_bytes()).finalize_xof());
        Self {
            members: team(["owner", "ann", "bob", "late"]),
            random,
            lessons: BTreeMap::new(),
            order: Vec::new(),
            rated: BTreeSet::new(),
        }
    }

    fn act(&mut self) {
        let (by, topic) = (self.random.below(LATE), self.random.below(TOPICS));
        let visible = self.members[by].node.lesson_ids();
        let of_topic = || self.order.iter().filter(|id| self.lessons[*id].topic == topic);
        let has_room = of_topic().count() < MAX_LESSONS_PER_TOPIC;
        let mut known: Vec<String> = of_topic().filter(|id| visible.contains(id)).cloned().collect();
        self.random.shuffle(&mut known);
        match (self.random.below(10), known.first()) {
            (0, Some(id)) if by == OWNER || by == self.lessons[id].author => {
                self.members[by].call("lessons/remove", &json!({"ids": [id]}));
                self.lessons.get_mut(id).unwrap().is_retired = true;
            }
            (1, Some(id)) => self.rate(by, id, "hurt"),
            (2, Some(id)) => self.rate(by, id, "helped"),
            (3..=7, Some(_)) if has_room => {
                known.truncate(1 + self.random.below(2));
                self.teach(by, topic, &known);
            }
            _ if has_room => self.teach(by, topic, &[]),
            _ => {}
        }
    }

    fn rate(&mut self, by: usize, id: &str, verdict: &str) {
        self.members[by].call("rate", &json!({"id": id, "verdict": verdict}));
        self.rated.insert(id.to_owned());
    }

    /// The ids and scores of the unrated lessons, in the order of a search by similarity.
    fn hits(&self, member: &Member) -> Vec<(String, Value)> {
        let task = "How many rows may a batch for the ledger export have?";
        let answer = member.call("recall", &json!({"task": task, "k": 100, "min_score": 0, "include_withheld": true}));
        let hits =
            answer["hits"].as_array().unwrap().iter().map(|hit| (text(&hit["lesson"]["id"]), hit["score"].clone()));
        let hits: Vec<_> = hits.filter(|(id, _)| !self.rated.contains(id)).collect();
        assert!(hits.len() > TOPICS);
        hits
    }

    fn teach(&mut self, author: usize, topic: usize, replaced: &[String]) {
        let number = 1_000 + self.order.len();
        let content = match self.random.below(2) {
            0 => format!("Send at most {number} rows to the ledger in one batch."),
            _ => format!("Drain the ledger queue before the nightly export starts, as ticket {number} explains."),
        };
        let more = json!({"project": project(topic), "supersedes": replaced});
        let id = text(&self.members[author].teach(&phrase(topic), &content, more)["id"]);
        for old in replaced {
            self.lessons.get_mut(old).unwrap().is_retired = true;
        }
        assert!(self.lessons.insert(id.clone(), Taught { topic, author, is_retired: false }).is_none());
        self.order.push(id);
    }

    /// Delivers a random part of all records, or all of them, in a random order and in batches of random sizes.
    fn deliver(&mut self, to: usize, is_complete: bool, is_lost: fn(&Record) -> bool) {
        let mut records: Vec<Record> = self.members[..LATE].iter().flat_map(Member::records).collect();
        let mut seen = BTreeSet::new();
        records.retain(|record| !is_lost(record) && seen.insert(record.clone()));
        self.random.shuffle(&mut records);
        if !is_complete {
            records.truncate(records.len() * 2 / 3);
        }
        while !records.is_empty() {
            let size = records.len().min(1 + self.random.below(16));
            self.members[to].receive(&records.split_off(records.len() - size));
        }
    }

    /// The checks that fail. `is_lost` injects a bug: the late node takes no notice of those records.
    fn run(mut self, is_lost: fn(&Record) -> bool) -> BTreeSet<&'static str> {
        for round in 1..=ROUNDS {
            (0..ACTIONS_PER_ROUND).for_each(|_| self.act());
            (0..LATE).for_each(|member| self.deliver(member, round == ROUNDS, |_| false));
        }
        self.deliver(LATE, true, is_lost);
        // One node reads its history back from the catalogue file.
        self.members[1].node.stop();
        self.members[1].node.up();
        self.members.iter().flat_map(|member| self.check(member)).collect()
    }

    fn check(&self, member: &Member) -> Vec<&'static str> {
        let mut failed = Vec::new();
        let current: BTreeSet<String> = self.order.iter().filter(|id| !self.lessons[*id].is_retired).cloned().collect();
        assert!(!current.is_empty() && current.len() < self.order.len());
        if BTreeSet::from_iter(member.node.lesson_ids()) != current {
            failed.push(VERSIONS_DIFFER);
        }
        let rivals =
            |member: &Member| Vec::from_iter(member.conflicts().into_iter().filter(|(_, kind)| kind == "rivals"));
        if rivals(member) != rivals(&self.members[OWNER]) {
            failed.push(CONFLICTS_DIFFER);
        }
        if self.hits(member) != self.hits(&self.members[OWNER]) {
            failed.push(HITS_DIFFER);
        }
        for topic in 0..TOPICS {
            let why = member.explain(&project(topic), &phrase(topic));
            let (given, set_aside) = (ids(&why["given"]), ids(&why["set_aside"]));
            if !given.is_subset(&current) {
                failed.push(REPLACED_IS_GIVEN);
            }
            let mut expected = current.iter().filter(|id| self.lessons[*id].topic == topic);
            if !expected.all(|id| given.contains(id) || set_aside.contains(id)) {
                failed.push(LOST_SILENTLY);
            }
        }
        failed
    }
}

#[test]
fn equal_records_in_any_order_give_equal_versions_and_no_replaced_text() {
    let seeds = std::env::var("FOLKLORE_HISTORY_SEEDS").map_or(DEFAULT_SEEDS, |seeds| seeds.parse().unwrap());
    for seed in 0..seeds {
        assert_eq!(Trial::new(seed).run(|_| false), BTreeSet::new(), "seed {seed}");
    }
}

#[test]
fn a_node_that_overlooks_corrections_fails_each_check() {
    let failed = Trial::new(0).run(|record| record.contains("superseded by") || record.contains("supersedes:"));
    assert_eq!(
        failed,
        BTreeSet::from([VERSIONS_DIFFER, CONFLICTS_DIFFER, REPLACED_IS_GIVEN, LOST_SILENTLY, HITS_DIFFER])
    );
}

#[test]
fn a_briefing_is_the_same_with_and_without_the_texts_of_replaced_lessons() {
    let [ann, bob] = team(["ann", "bob"]);
    let teach = |member: &Member, topic, content: &str, replaced: &[String]| {
        text(&member.teach(&phrase(topic), content, json!({"project": project(0), "supersedes": replaced}))["id"])
    };
    teach(&ann, 0, "Generate the tariffs before the build.", &[]);
    let mut replaced = Vec::new();
    for rows in [100, 200, 300] {
        replaced = vec![teach(&ann, 1, &format!("Send at most {rows} rows in one batch."), &replaced)];
    }
    teach(&bob, 2, "The mail stub listens on port 2525.", &[]);
    teach(&bob, 3, "Snapshots need the fonts from the assets folder.", &[]);
    teach(&bob, 4, "Migrations run in alphabetical order.", &[]);
    ann.receive(&bob.records());
    bob.receive(&ann.records());

    let request = json!({"bank": ann.bank, "project": project(0), "query": "Add a page"});
    let briefing = ann.call("context", &request);
    assert_eq!(briefing["lessons"].as_array().unwrap().len(), 5);
    assert_eq!(briefing["lessons"], bob.call("context", &request)["lessons"]);
}

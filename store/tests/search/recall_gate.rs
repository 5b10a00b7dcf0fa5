//! Nonsense gets nothing, questions get answers. What is held to here needs no data but the project's own; the same over
//! lessons of real runs is in `node/tests/recall_gate.rs`.

use crate::labelled;

use std::collections::{BTreeSet, HashMap};
use std::path::Path;
use std::sync::Arc;

use folklore_store::search::embed::{EmbedError, Embedder, EmbedderIdentity};
use folklore_store::search::index::dense::SlotSet;
use folklore_store::search::recall::gate::Gate;
use folklore_store::search::recall::{RankOptions, Ranker};
use folklore_tests::inputs::required_data;
use labelled::{Doc, OFF_TOPIC_MAX_PERCENT, ON_TOPIC_MIN_PERCENT, Rate};

/// The held-out half of the queries about our own lessons is 27, each near 4 %: two or three without an answer.
const ON_TOPIC_HELD_MIN_PERCENT: usize = 88;
/// In a bank of several hundred tasks of many kinds, some of which touch everyday subjects, a higher bar costs some answers.
const ON_TOPIC_LARGE_MIN_PERCENT: usize = 93;
/// Of the 95 held-out off-topic queries five or six find something there.
const OFF_TOPIC_LARGE_HELD_MAX_PERCENT: usize = 6;
/// "fix bug", "check the status": some are near to the one lesson about tests or orders after all.
const VAGUE_MAX_PERCENT: usize = 20;
/// "pagination cursor", "E0502".
const TERSE_MIN_PERCENT: usize = 84;

/// The id is the template: tasks of one template are relevant to each other.
fn webarena(data: &Path) -> Vec<Doc> {
    let tasks = std::fs::read_to_string(data.join("retrieval/webarena_tasks_even_templates.jsonl")).unwrap();
    let task = |line| -> serde_json::Value { serde_json::from_str(line).unwrap() };
    let doc = |task: serde_json::Value| Doc {
        source: "webarena",
        id: task["template_id"].to_string(),
        task: task["intent"].as_str().unwrap().into(),
        text: String::new(),
    };
    tasks.lines().map(task).map(doc).collect()
}

#[test]
fn there_are_enough_queries_of_both_kinds() {
    let (on, off) = (labelled::on_topic(), labelled::off_topic());
    assert!(off.len() >= 200 && on.len() >= 80);
    for held in [
        off.iter().filter(|query| labelled::held_out(query)).count() * 100 / off.len(),
        on.iter().filter(|on| labelled::held_out(&on.query)).count() * 100 / on.len(),
    ] {
        assert!((35..65).contains(&held), "{held} %");
    }
    let distinct: BTreeSet<&str> = off.iter().copied().chain(on.iter().map(|on| on.query.as_str())).collect();
    assert_eq!(distinct.len(), off.len() + on.len());
}

#[test]
fn in_a_small_bank_nonsense_gets_nothing_and_paraphrases_get_answers() {
    let [_, held, all] = labelled::rates("own lessons", &labelled::own_lessons());
    assert!(all.on_answered.at_least(ON_TOPIC_MIN_PERCENT) && all.on_right.at_least(90));
    assert!(held.on_answered.at_least(ON_TOPIC_HELD_MIN_PERCENT));
    assert!(all.vague_answered.at_most(VAGUE_MAX_PERCENT) && all.terse_answered.at_least(TERSE_MIN_PERCENT));
    assert!(all.off_answered.at_most(OFF_TOPIC_MAX_PERCENT) && held.off_answered.at_most(OFF_TOPIC_MAX_PERCENT));
}

#[test]
fn chat_around_a_query_neither_hides_its_lesson_nor_finds_another() {
    let chat: serde_json::Value = serde_json::from_str(include_str!("../../benches/recall/chat.json")).unwrap();
    let mut wrappers = chat["held-out"]["en"].as_array().unwrap().iter().cycle();
    let mut wrap = |query: &str| wrappers.next().unwrap().as_str().unwrap().replace("{}", query);
    let docs = labelled::own_lessons();
    let ranker = labelled::ranker(&docs);
    let (mut kept, mut off) = (Rate::default(), Rate::default());
    for on in labelled::on_topic() {
        let is_right =
            |query: &str| labelled::answer(&ranker, &docs, query).is_some_and(|doc| on.task_ids.contains(&doc.id));
        if is_right(&on.query) {
            kept.add(is_right(&wrap(&on.query)));
        }
    }
    for query in labelled::off_topic() {
        off.add(labelled::answer(&ranker, &docs, &wrap(query)).is_some());
    }
    println!("in chat: right answers kept {kept}; off-topic answered {off}");
    assert!(kept.at_least(85) && off.at_most(OFF_TOPIC_MAX_PERCENT));
}

#[test]
fn in_scripts_that_the_embedder_does_not_know_words_alone_tell_sense_from_nonsense() {
    #[derive(serde::Deserialize)]
    struct Lesson {
        task: String,
        text: String,
        queries: Vec<String>,
    }
    #[derive(serde::Deserialize)]
    struct Scripts {
        lessons: Vec<Lesson>,
        off_topic: Vec<String>,
    }
    let scripts: Scripts = serde_json::from_str(include_str!("../data/other_scripts.json")).unwrap();
    let doc = |(id, lesson): (usize, &Lesson)| Doc {
        source: "scripts",
        id: id.to_string(),
        task: lesson.task.clone(),
        text: lesson.text.clone(),
    };
    let docs: Vec<Doc> = scripts.lessons.iter().enumerate().map(doc).collect();
    let ranker = labelled::ranker(&docs);
    let (mut right, mut off) = (Rate::default(), Rate::default());
    for (id, lesson) in scripts.lessons.iter().enumerate() {
        for query in &lesson.queries {
            let best = labelled::answer(&ranker, &docs, query);
            right.add(best.is_some_and(|doc| doc.id == id.to_string()));
        }
    }
    for query in &scripts.off_topic {
        off.add(labelled::answer(&ranker, &docs, query).is_some());
    }
    println!("other scripts: answered by the right lesson {right}; off-topic answered {off}");
    assert!(right.at_least(90) && off.at_most(OFF_TOPIC_MAX_PERCENT));
}

/// An embedder that is a service and is down.
struct Down(EmbedderIdentity);

impl Embedder for Down {
    fn identity(&self) -> &EmbedderIdentity {
        &self.0
    }
    fn embed(&self, _: &[&str]) -> Result<Vec<Option<Vec<f32>>>, EmbedError> {
        Err(EmbedError::Unavailable("connection refused".into()))
    }
}

#[test]
fn while_the_embedder_is_down_words_answer_what_they_can_and_nonsense_gets_nothing() {
    let identity = EmbedderIdentity { name: "far".into(), revision: "1".into(), dim: 8 };
    let mut ranker = Ranker::new(Arc::new(Down(identity)), Gate::BUILTIN);
    for (slot, doc) in (0..).zip(labelled::own_lessons()) {
        assert!(ranker.add(slot, &doc.task, &doc.text).is_err());
    }
    let answered = |query: &str| {
        let ranked = ranker.rank(query, &RankOptions::default());
        assert!(ranked.embedder_error.is_some());
        !ranked.hits.is_empty()
    };
    let (mut on, mut off) = (Rate::default(), Rate::default());
    labelled::on_topic().iter().filter(|on| on.source == "own").for_each(|query| on.add(answered(&query.query)));
    labelled::off_topic().iter().for_each(|query| off.add(answered(query)));
    println!("embedder down: on-topic answered {on}; off-topic answered {off}");
    assert!(on.at_least(70) && off.at_most(OFF_TOPIC_MAX_PERCENT));
}

#[test]
fn in_a_bank_of_one_lesson_only_its_own_questions_get_an_answer() {
    let lessons = labelled::own_lessons();
    let (mut own, mut foreign) = (Rate::default(), Rate::default());
    for lesson in &lessons {
        let docs = std::slice::from_ref(lesson);
        let ranker = labelled::ranker(docs);
        for on in labelled::on_topic().iter().filter(|on| on.source == "own") {
            let answered = labelled::answer(&ranker, docs, &on.query).is_some();
            if on.task_ids.contains(&lesson.id) { own.add(answered) } else { foreign.add(answered) }
        }
    }
    println!("one lesson: its questions answered {own}, questions of others {foreign}");
    assert!(own.at_least(ON_TOPIC_MIN_PERCENT) && foreign.at_most(OFF_TOPIC_MAX_PERCENT));
}

#[test]
#[ignore = "needs the shared data set"]
fn in_a_bank_of_hundreds_of_tasks_nonsense_still_gets_next_to_nothing() {
    let data = required_data("");
    let mut docs = labelled::own_lessons();
    docs.extend(webarena(&data));
    let [_, held, all] = labelled::rates("web tasks", &docs);
    assert!(all.off_answered.at_most(OFF_TOPIC_MAX_PERCENT), "{}", all.off_answered);
    assert!(held.off_answered.at_most(OFF_TOPIC_LARGE_HELD_MAX_PERCENT), "{}", held.off_answered);
    assert!(held.on_answered.at_least(ON_TOPIC_HELD_MIN_PERCENT), "{}", held.on_answered);
    assert!(all.vague_answered.at_most(VAGUE_MAX_PERCENT), "{}", all.vague_answered);
    assert!(all.on_answered.at_least(ON_TOPIC_LARGE_MIN_PERCENT), "{}", all.on_answered);
}

#[test]
#[ignore = "needs the shared data set"]
fn a_web_task_is_answered_by_a_task_of_the_same_template() {
    let data = required_data("");
    let docs = webarena(&data);
    let mut templates: HashMap<&str, usize> = HashMap::new();
    docs.iter().for_each(|doc| *templates.entry(doc.id.as_str()).or_default() += 1);
    let ranker = labelled::ranker(&docs);
    let (mut answered, mut right) = (Rate::default(), Rate::default());
    for (slot, doc) in (0u32..).zip(&docs).filter(|(_, doc)| templates[doc.id.as_str()] > 1) {
        let filter: SlotSet = (0u32..).zip(&docs).map(|(other, _)| other).filter(|other| *other != slot).collect();
        let options = RankOptions { filter: Some(&filter), ..RankOptions::default() };
        let hit = ranker.rank(&doc.task, &options).hits.first().and_then(|hit| hit.slot());
        answered.add(hit.is_some());
        right.add(hit.and_then(|hit| docs.get(hit as usize)).is_some_and(|hit| hit.id == doc.id));
    }
    println!("web tasks: answered {answered}, by the same template {right}");
    assert!(answered.at_least(ON_TOPIC_MIN_PERCENT) && right.at_least(90));
}

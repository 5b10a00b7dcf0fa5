//! What the built-in induction makes of the shipped runs, and of real ones where they are present.

use crate::runs;

use folklore_fixes::lesson_text::PROOF_LINE;
use folklore_protocol::LessonKind;
use folklore_store::learn::{self, Draft, Induced, quote};
use folklore_store::run::{Run, RunStatus};
use folklore_store::search::embed::BuiltinEmbedder;
use folklore_store::search::recall::gate::Gate;
use folklore_store::search::recall::{RankOptions, Ranker, Scored};
use folklore_tests::inputs::required_data;
use runs::read;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Of paraphrased questions at most this share may find another task's lesson first, or none, in percent.
const MISSED_MAX_PERCENT: usize = 25;

fn demo_dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("data/demo")
}

fn demo() -> Vec<Run> {
    read(&[demo_dir()], Some(&demo_dir().join("coding/outcomes.json")))
}

/// Real runs with their labels.
fn real() -> Vec<Run> {
    let data = required_data("");
    let mini = data.join("mini-swe-agent");
    let mut runs = read(std::slice::from_ref(&mini), Some(&mini.join("outcomes.json")));
    runs.extend(read(&[data.join("tau-bench")], None));
    runs
}

/// Label-based advice repeats no id of its runs, and its evidence line holds for the runs that its digest names.
fn assert_sound(runs: &[Run], induced: &Induced) {
    let digests: Vec<_> = runs.iter().map(|run| (run.digest(), run)).collect();
    let mut sources = BTreeMap::new();
    for &(digest, first) in &digests {
        sources.insert(digest, quote::Sources { first, second: None });
        for &(other, second) in digests.iter().filter(|_| first.outcome.status == RunStatus::Success) {
            sources.insert(learn::digest_together(&[digest, other]), quote::Sources { first, second: Some(second) });
        }
    }
    let mut checked = 0;
    for draft in &induced.lessons {
        let lesson = draft.lesson().unwrap();
        let Some((advice, evidence)) = lesson.content.split_once(PROOF_LINE) else { continue };
        let is_id = |word: &str| word.matches(char::is_numeric).count() > 2;
        assert!(!format!("{} {advice}", lesson.title).split(' ').any(is_id), "{advice}");
        // Merged runs of several task keys have a digest of their own.
        let named = sources.get(&draft.evidence.run_digest.unwrap());
        let Some(&sources) = named.filter(|s| s.second.is_some() == (lesson.kind == LessonKind::Contrast)) else {
            continue;
        };
        assert_eq!(quote::check(evidence, sources), Ok(()));
        assert!(quote::check(&evidence.replacen('`', "`altered ", 1), sources).is_err());
        checked += 1;
    }
    assert!(checked * 10 >= induced.lessons.len() * 8, "{checked} of {}", induced.lessons.len());
    for kind in [LessonKind::Pitfall, LessonKind::Strategy, LessonKind::Contrast] {
        assert!(induced.lessons.iter().filter(|draft| draft.fields.kind == kind).count() >= 5, "{kind}");
    }
}

#[test]
fn the_shipped_runs_are_diverse_and_give_sound_lessons() {
    let runs = demo();
    let tasks: BTreeSet<&str> = runs.iter().map(|run| run.task_key.as_str()).collect();
    let domains: BTreeSet<&str> = runs.iter().map(|run| run.domain.as_str()).collect();
    assert!(runs.len() >= 36 && tasks.len() >= 20, "{} runs of {} tasks", runs.len(), tasks.len());
    assert_eq!(domains.into_iter().collect::<Vec<_>>(), ["coding", "retail"]);
    assert!(runs.iter().all(|run| run.outcome.status != RunStatus::Unknown && (3..=9).contains(&run.steps.len())));
    let induced = learn::induce(&runs, learn::NONE_GIVEN);
    assert_sound(&runs, &induced);
}

#[derive(Deserialize)]
struct Query {
    file: String,
    task_key: String,
    query: String,
}

#[test]
fn the_demo_asks_for_lessons_that_exist_in_other_words() {
    let queries: Vec<Query> =
        serde_json::from_str(&fs::read_to_string(demo_dir().join("queries.json")).unwrap()).unwrap();
    assert!(queries.len() >= 11);
    let runs = demo();
    let lessons = learn::induce(&runs, learn::NONE_GIVEN).lessons;
    let words = |text: &str| -> BTreeSet<String> {
        let words = text.split(|c: char| !c.is_alphabetic()).filter(|word| word.len() >= 5);
        words.map(str::to_lowercase).collect()
    };
    let (mut in_common, mut in_all) = (0, 0);
    for query in queries {
        assert!(demo_dir().join(&query.file).exists(), "{}", query.file);
        let digests: Vec<_> =
            runs.iter().filter(|run| run.task_key == query.task_key).map(|run| Some(run.digest())).collect();
        let lesson = lessons.iter().find(|draft| digests.contains(&draft.evidence.run_digest)).unwrap();
        let (asked, told) = (words(&query.query), words(&format!("{} {}", lesson.fields.title, lesson.fields.task)));
        let shared = asked.intersection(&told).count();
        assert!(!lesson.fields.task.contains(&query.query) && !lesson.fields.title.contains(&query.query));
        (in_common, in_all) = (in_common + shared, in_all + asked.len());
    }
    assert!(in_common * 2 <= in_all, "{in_common} of {in_all} longer words are the lessons' own");
}

/// Asks for every query in a bank of all lessons; gives the queries whose best answer is of another task, or empty.
fn missed<'a>(lessons: &[Draft], queries: impl Iterator<Item = (&'a str, Vec<String>)>) -> (usize, Vec<String>) {
    let mut ranker = Ranker::new(Arc::new(BuiltinEmbedder::new()), Gate::BUILTIN);
    for (slot, draft) in (0..).zip(lessons) {
        ranker.add(slot, &draft.fields.task, &draft.lesson().unwrap().text()).unwrap();
    }
    let (mut asked, mut missed) = (0, Vec::new());
    for (query, tasks) in queries {
        asked += 1;
        let ranked = ranker.rank(query, &RankOptions::default());
        let best = ranked.hits.first().and_then(Scored::slot).and_then(|slot| lessons.get(slot as usize));
        if !best.is_some_and(|draft| tasks.contains(&draft.fields.task)) {
            missed.push(format!("{query:?} found {:?} ({:?})", best.map(|draft| &draft.fields.title), ranked.reason));
        }
    }
    (asked, missed)
}

#[test]
fn the_demos_questions_find_the_lessons_they_are_about() {
    let queries: Vec<Query> =
        serde_json::from_str(&fs::read_to_string(demo_dir().join("queries.json")).unwrap()).unwrap();
    let runs = demo();
    let lessons = learn::induce(&runs, learn::NONE_GIVEN).lessons;
    let general = |key: &str| runs.iter().filter(|run| run.task_key == key).map(learn::task::general).collect();
    let (asked, missed) = missed(&lessons, queries.iter().map(|q| (q.query.as_str(), general(&q.task_key))));
    assert!(missed.is_empty(), "{} of {asked}: {missed:#?}", missed.len());
}

#[test]
#[ignore = "needs the shared data set"]
fn paraphrases_find_the_lessons_of_real_runs() {
    #[derive(Deserialize)]
    struct OnTopic {
        source: String,
        task_ids: Vec<String>,
        query: String,
    }
    let runs = real();
    let lessons = learn::induce(&runs, learn::NONE_GIVEN).lessons;
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../store/tests/data/on_topic_queries.jsonl");
    let queries: Vec<OnTopic> =
        fs::read_to_string(file).unwrap().lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let tasks = |query: &OnTopic| -> Vec<String> {
        let keys: Vec<String> = query
            .task_ids
            .iter()
            .map(|id| match query.source.as_str() {
                "mini-swe-agent" => id.clone(),
                source => format!("{}/{id}", source.replacen("tau-bench-", "tau-bench/", 1)),
            })
            .collect();
        runs.iter().filter(|run| keys.contains(&run.task_key)).map(learn::task::general).collect()
    };
    let labelled: Vec<(&str, Vec<String>)> = queries
        .iter()
        .map(|query| (query.query.as_str(), tasks(query)))
        .filter(|(_, tasks)| lessons.iter().any(|draft| tasks.contains(&draft.fields.task)))
        .collect();
    let (asked, missed) = missed(&lessons, labelled.into_iter());
    println!("{} of {asked} questions found a lesson of their task first; missed: {missed:#?}", asked - missed.len());
    assert!(asked >= 45 && missed.len() * 100 <= asked * MISSED_MAX_PERCENT, "{} of {asked}", missed.len());
}

#[test]
#[ignore = "needs the shared data set"]
fn real_runs_teach_with_every_quote_verbatim() {
    let runs = real();
    assert_eq!(runs.len(), 107);
    let induced = learn::induce(&runs, learn::NONE_GIVEN);
    assert_sound(&runs, &induced);
}

#[test]
#[ignore = "needs the shared data set"]
fn one_import_never_tells_one_title_of_one_task_twice() {
    let mut runs = demo();
    runs.extend(real());
    let mut told = BTreeSet::new();
    for draft in learn::separately(&runs, learn::NONE_GIVEN).lessons {
        let fields = draft.fields;
        let one = (fields.kind.as_str(), fields.title, fields.task);
        assert!(told.insert(one.clone()), "{one:?}");
    }
}

#[test]
#[ignore = "needs the shared data set"]
fn real_tasks_with_both_outcomes_give_contrasts() {
    let runs = real();
    let mut tasks: BTreeMap<&str, Vec<&Run>> = BTreeMap::new();
    for run in runs.iter().filter(|run| run.domain == "airline") {
        tasks.entry(&run.task_key).or_default().push(run);
    }
    assert_eq!(tasks.len(), 18);
    let (mut mixed, mut told) = (0, 0);
    for group in tasks.values() {
        let has = |status| group.iter().any(|run| run.outcome.status == status);
        let contrasts = learn::contrast(group, learn::NONE_GIVEN).lessons;
        assert!(contrasts.len() <= learn::MAX_CONTRASTS);
        if has(RunStatus::Success) && has(RunStatus::Failure) {
            mixed += 1;
            told += usize::from(!contrasts.is_empty());
        } else {
            assert_eq!(contrasts, [], "{}", group[0].task_key);
        }
    }
    assert_eq!(mixed, 10);
    assert!(told >= 9, "{told} of {mixed}");
}

#[test]
#[ignore = "needs the shared data set"]
fn without_labels_real_runs_teach_only_recoveries() {
    let data = required_data("");
    let runs = read(&[data.join("mini-swe-agent")], None);
    let induced = learn::induce(&runs, learn::NONE_GIVEN);
    assert!(!induced.lessons.is_empty() && !induced.no_lesson.is_empty());
    assert!(induced.lessons.iter().all(|draft| draft.fields.tags.iter().any(|tag| tag == "recovery")));
    assert!(induced.no_lesson.iter().all(|none| none.reason.contains("no outcome label")));
}

#[test]
#[ignore = "needs the shared data set"]
fn induction_is_the_same_every_time_and_in_any_order_of_tasks() {
    let mut runs = demo();
    runs.extend(real());
    let first = learn::induce(&runs, learn::NONE_GIVEN);
    assert_eq!(first, learn::induce(&runs, learn::NONE_GIVEN));
    // Tasks in another order, attempts of each task in the same.
    runs.sort_by(|a, b| b.task_key.cmp(&a.task_key));
    let ids = |induced: &Induced| {
        let mut ids: Vec<_> = induced.lessons.iter().map(|draft| draft.lesson().unwrap().id()).collect();
        ids.sort();
        ids
    };
    assert_eq!(ids(&first), ids(&learn::induce(&runs, learn::NONE_GIVEN)));
}

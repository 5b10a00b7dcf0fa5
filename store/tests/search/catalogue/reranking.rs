//! Re-ranking, with a model whose opinions and speed the test chooses.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
    thread,
    time::{Duration, Instant},
};

use folklore_protocol::LessonId;
use folklore_store::{
    catalogue::{Catalogue, DEFAULT_RERANKED_LESSONS, Query, QueryOptions, RemoteHits, RerankError},
    search::embed::{EmbedError, Embedder, EmbedderIdentity},
};

use super::{Bench, CARD_ADVICE, bench_with, card_lessons, key, lesson};

/// The first ranking prefers the first lesson, but not by much.
const LOST_CARD: &str = "I lost my bank card, when does a new one come";
const PATIENCE: Duration = Duration::from_secs(60);
const SIMILAR: [f32; 2] = [0.96, 0.28];

/// Finds the lessons that contain `favourite` similar to any query, and the others unrelated.
#[derive(Default)]
struct Model {
    identity: EmbedderIdentity,
    favourite: &'static str,
    /// The lessons that it has read. Holding the lock stalls it.
    read: Mutex<Vec<String>>,
    /// Likewise for queries.
    asked: Mutex<Vec<String>>,
}

impl Embedder for Model {
    fn identity(&self) -> &EmbedderIdentity {
        &self.identity
    }

    fn embed(&self, texts: &[&str]) -> Result<Vec<Option<Vec<f32>>>, EmbedError> {
        self.asked.lock().unwrap().extend(texts.iter().map(ToString::to_string));
        Ok(vec![Some(vec![1.0, 0.0]); texts.len()])
    }

    fn embed_documents(&self, texts: &[&str]) -> Result<Vec<Option<Vec<f32>>>, EmbedError> {
        self.read.lock().unwrap().extend(texts.iter().map(ToString::to_string));
        let vector =
            |text: &&str| Some(if text.contains(self.favourite) { SIMILAR.to_vec() } else { vec![0.28, 0.96] });
        Ok(texts.iter().map(vector).collect())
    }
}

fn favouring(favourite: &'static str) -> Arc<Model> {
    let identity = EmbedderIdentity { name: "scripted".into(), revision: "1".into(), dim: 2 };
    Arc::new(Model { identity, favourite, ..Model::default() })
}

fn bench_favouring(favourite: &'static str) -> (Bench, Arc<Model>) {
    let bench = bench_with(&card_lessons());
    let model = favouring(favourite);
    bench.catalogue.rerank_up_to(model.clone(), DEFAULT_RERANKED_LESSONS);
    await_vectors(&bench);
    (bench, model)
}

fn await_vectors(bench: &Bench) {
    let deadline = Instant::now() + PATIENCE;
    while bench.catalogue.rerank_progress().unwrap().waiting > 0 {
        assert!(Instant::now() < deadline, "lessons still wait for their vectors");
        thread::sleep(Duration::from_millis(5));
    }
}

/// Opens the catalogue again with its vectors in `dir`, and returns the number of lessons that had to be embedded.
fn restart(bench: &mut Bench, dir: &Path) -> usize {
    bench.catalogue = Catalogue::load(bench.store.clone(), key(1).author()).unwrap();
    bench.catalogue = Catalogue::open(bench.store.clone(), key(1).author(), dir).unwrap();
    let model = favouring("arrives by post");
    bench.catalogue.rerank_up_to(model.clone(), DEFAULT_RERANKED_LESSONS);
    await_vectors(bench);
    assert_eq!(best(bench, &patient(LOST_CARD)), Some(card_lessons()[1].id()));
    model.read.lock().unwrap().len()
}

fn vector_files(bench: &Bench) -> Vec<PathBuf> {
    let spaces = bench.catalogue.vectors_on_disk().unwrap();
    let space = spaces.iter().find(|space| space.embedder.as_ref().is_some_and(|it| it.name == "scripted")).unwrap();
    files_below(&space.dir)
}

fn files_below(path: &Path) -> Vec<PathBuf> {
    match fs::read_dir(path) {
        Ok(entries) => entries.flat_map(|entry| files_below(&entry.unwrap().path())).collect(),
        Err(_) => vec![path.to_owned()],
    }
}

fn best(bench: &Bench, query: &Query) -> Option<LessonId> {
    let recalled = bench.catalogue.recall_query(query, &[QueryOptions::default()], &RemoteHits::default());
    recalled[0].hits.first().map(|hit| hit.lesson.id())
}

fn patient(text: &str) -> Query {
    Query::new(text).rerank_within(PATIENCE)
}

#[test]
fn the_model_decides_the_order_and_reads_each_lesson_once_before_any_query() {
    let (bench, model) = bench_favouring("arrives by post");
    assert_eq!(best(&bench, &Query::new(LOST_CARD)), Some(card_lessons()[0].id()));
    assert_eq!(model.read.lock().unwrap().len(), CARD_ADVICE.len());
    for _ in 0..2 {
        assert_eq!(best(&bench, &patient(LOST_CARD)), Some(card_lessons()[1].id()));
    }
    let mut read = model.read.lock().unwrap().clone();
    read.sort();
    let mut expected = CARD_ADVICE;
    expected.sort_unstable();
    assert_eq!(read, expected);
}

#[test]
fn the_model_reads_a_repeated_query_once() {
    let (bench, model) = bench_favouring("arrives by post");
    for (text, is_new) in [(LOST_CARD, true), (LOST_CARD, false), (format!("{LOST_CARD} now").as_str(), true)] {
        model.asked.lock().unwrap().clear();
        assert_eq!(best(&bench, &patient(text)), Some(card_lessons()[1].id()));
        assert_eq!(model.asked.lock().unwrap().is_empty(), !is_new, "{text}");
    }
    assert_eq!(bench.catalogue.rerank_progress().unwrap().queries, 3);
}

#[test]
fn nothing_is_returned_if_the_model_finds_nothing_similar() {
    let (bench, _) = bench_favouring("mortgage");
    assert_eq!(best(&bench, &patient(LOST_CARD)), None);
}

#[test]
fn a_stalled_model_costs_only_the_deadline_and_the_miss_is_counted() {
    let (bench, model) = bench_favouring("arrives by post");
    let stall = model.asked.lock().unwrap();
    let hurried = Query::new(LOST_CARD).rerank_within(Duration::from_millis(10));
    assert_eq!(best(&bench, &hurried), Some(card_lessons()[0].id()));
    assert!(matches!(hurried.rerank_error(), Some(RerankError::Late)));
    bench.teach(&card_lessons()[0]);
    drop(stall);
    assert_eq!(best(&bench, &patient(LOST_CARD)), Some(card_lessons()[1].id()));
    let progress = bench.catalogue.rerank_progress().unwrap();
    assert_eq!((progress.queries, progress.fallbacks), (2, 1));
}

#[test]
fn other_languages_errors_keywords_and_clear_matches_are_not_reranked() {
    let (bench, model) = bench_favouring("arrives by post");
    for text in [
        "Ich habe meine bank card gestern Abend im Zug verloren und brauche Hilfe",
        "ValueError: lost bank card",
        "bank card",
        CARD_ADVICE[9],
    ] {
        assert_eq!(best(&bench, &patient(text)), best(&bench, &Query::new(text)));
        assert!(model.asked.lock().unwrap().is_empty(), "{text}");
    }
}

#[test]
fn a_clear_match_has_the_same_hits_and_reason_as_without_the_model() {
    let (bench, _) = bench_favouring("arrives by post");
    for text in ["bank card", CARD_ADVICE[9]] {
        for min_score in [None, Some(0.0), Some(0.6), Some(2.0)] {
            let [with_model, without] = [patient(text), Query::new(text)].map(|query| {
                let options = QueryOptions { k: 5, min_score, ..QueryOptions::default() };
                let recalled = bench.catalogue.recall_query(&query, &[options], &RemoteHits::default()).remove(0);
                (Vec::from_iter(recalled.hits.iter().map(|hit| (hit.lesson.id(), hit.score))), recalled.reason)
            });
            assert_eq!(with_model, without, "{text}, {min_score:?}");
        }
    }
}

#[test]
fn erasing_a_lesson_drops_its_vector() {
    let (bench, model) = bench_favouring("arrives by post");
    let lesson = &card_lessons()[1];
    assert_eq!(best(&bench, &patient(LOST_CARD)), Some(lesson.id()));
    bench.store.forget(&[lesson.id()]).unwrap();
    bench.catalogue.forget(&[lesson.id()]).unwrap();
    assert_ne!(best(&bench, &patient(LOST_CARD)), Some(lesson.id()));
    assert_eq!(bench.catalogue.rerank_progress().unwrap().embedded, CARD_ADVICE.len() - 1);

    let claim = folklore_protocol::Claim::Taught {
        lesson_id: lesson.id(),
        evidence: folklore_protocol::Evidence::told("person"),
    };
    let batch = super::Batch { claims: vec![(claim, Some(lesson.clone()))], runs: Vec::new(), skip_if_taught: false };
    let written = bench.store.write(bench.bank.id, &super::key(1), 0, batch).unwrap();
    bench.catalogue.learn(&bench.bank.id, &Vec::from_iter(written.records().cloned()), std::slice::from_ref(lesson));
    assert_eq!(best(&bench, &patient(LOST_CARD)), Some(lesson.id()));
    assert_eq!(model.read.lock().unwrap().iter().filter(|text| *text == CARD_ADVICE[1]).count(), 2);
}

#[test]
fn a_query_keeps_the_first_ranking_while_its_hits_wait_for_their_vectors() {
    let bench = bench_with(&card_lessons());
    for number in 0..20 {
        let text = format!("Water the fern in room {number}.");
        bench.teach(&lesson(&text, &text, &text));
    }
    let model = favouring("arrives by post");
    let stall = model.read.lock().unwrap();
    bench.catalogue.rerank_up_to(model.clone(), DEFAULT_RERANKED_LESSONS);
    let early = patient(LOST_CARD);
    assert_eq!(best(&bench, &early), Some(card_lessons()[0].id()));
    assert!(matches!(early.rerank_error(), Some(RerankError::Indexing)));
    drop(stall);
    await_vectors(&bench);
    assert_eq!(best(&bench, &patient(LOST_CARD)), Some(card_lessons()[1].id()));
}

#[test]
fn vectors_survive_a_restart_and_damaged_or_missing_ones_are_made_again() {
    let dir = tempfile::tempdir().unwrap();
    let mut bench = bench_with(&card_lessons());
    assert_eq!(restart(&mut bench, dir.path()), CARD_ADVICE.len());
    assert_eq!(restart(&mut bench, dir.path()), 0);
    let flip_a_byte = |path: &Path| {
        let mut bytes = fs::read(path).unwrap();
        let middle = bytes.len() / 2;
        if let Some(byte) = bytes.get_mut(middle) {
            *byte ^= 0xff;
        }
        fs::write(path, bytes).unwrap();
    };
    let faults: [fn(&Path); 3] =
        [flip_a_byte, |path| fs::write(path, "").unwrap(), |path| fs::remove_file(path).unwrap()];
    for damage in faults {
        let mut embedded_again = 0;
        for number in 0..vector_files(&bench).len() {
            let mut files = vector_files(&bench);
            files.sort();
            bench.catalogue = Catalogue::load(bench.store.clone(), key(1).author()).unwrap();
            damage(&files[number]);
            embedded_again += restart(&mut bench, dir.path());
        }
        assert!(embedded_again > 0);
    }
}

#[test]
fn erasing_a_lesson_overwrites_its_vector_on_disk() {
    let dir = tempfile::tempdir().unwrap();
    let mut bench = bench_with(&card_lessons());
    restart(&mut bench, dir.path());
    let vector = SIMILAR.map(f32::to_le_bytes).concat();
    let has_vector = |path: &PathBuf| fs::read(path).unwrap().windows(vector.len()).any(|bytes| bytes == vector);
    assert!(vector_files(&bench).iter().any(has_vector));
    let erased = [card_lessons()[1].id()];
    bench.store.forget(&erased).unwrap();
    bench.catalogue.forget(&erased).unwrap();
    assert!(!vector_files(&bench).iter().any(has_vector));
}

#[test]
fn a_bank_that_is_too_large_keeps_the_first_ranking_and_is_named() {
    let bench = bench_with(&card_lessons());
    let model = favouring("arrives by post");
    bench.catalogue.rerank_up_to(model.clone(), CARD_ADVICE.len() - 1);
    assert_eq!(best(&bench, &patient(LOST_CARD)), Some(card_lessons()[0].id()));
    let progress = bench.catalogue.rerank_progress().unwrap();
    assert_eq!((progress.embedded, progress.waiting, progress.large_banks), (0, 0, vec!["home".to_owned()]));
    bench.catalogue.rerank_up_to(model, CARD_ADVICE.len());
    assert_eq!(best(&bench, &patient(LOST_CARD)), Some(card_lessons()[1].id()));
}

#[test]
fn the_model_reads_a_bounded_part_of_a_long_prompt_that_has_its_question() {
    let (bench, model) = bench_favouring("arrives by post");
    let chat = |days: std::ops::Range<u32>| {
        String::from_iter(days.map(|day| format!("We hiked up glacier {day} despite fog. ")))
    };
    let prompt = format!("{}{LOST_CARD}. {}", chat(0..20), chat(20..40));
    assert_eq!(best(&bench, &patient(&prompt)), Some(card_lessons()[1].id()));
    let asked = model.asked.lock().unwrap().concat();
    assert!(asked.contains(LOST_CARD) && asked.len() <= 400, "{asked}");
}

#[test]
fn many_callers_at_once_all_get_the_models_answer() {
    let (bench, _) = bench_favouring("arrives by post");
    thread::scope(|scope| {
        for caller in 0..32 {
            let bench = &bench;
            // A repeated query would not reach the model.
            let text = format!("{LOST_CARD}{}", " now".repeat(caller));
            scope.spawn(move || assert_eq!(best(bench, &patient(&text)), Some(card_lessons()[1].id())));
        }
    });
}

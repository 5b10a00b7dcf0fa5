//! Re-ranking, with a model whose opinions and speed the test chooses.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use folklore_protocol::LessonId;
use folklore_store::{
    catalogue::{Query, RemoteHits, RerankError, Wish},
    embed::{EmbedError, Embedder, EmbedderIdentity},
};

use super::{Bench, CARD_ADVICE, bench_with, card_lessons};

const LOST_CARD: &str = "I lost my bank card";
const PATIENCE: Duration = Duration::from_secs(60);

/// Finds the lessons that contain `favourite` similar to any query, and the others unrelated.
#[derive(Default)]
struct Model {
    identity: EmbedderIdentity,
    favourite: &'static str,
    /// The lessons that it has read. Holding the lock stalls it.
    read: Mutex<Vec<String>>,
}

impl Embedder for Model {
    fn identity(&self) -> &EmbedderIdentity {
        &self.identity
    }

    fn embed(&self, texts: &[&str]) -> Result<Vec<Option<Vec<f32>>>, EmbedError> {
        Ok(vec![Some(vec![1.0, 0.0]); texts.len()])
    }

    fn embed_documents(&self, texts: &[&str]) -> Result<Vec<Option<Vec<f32>>>, EmbedError> {
        self.read.lock().unwrap().extend(texts.iter().map(ToString::to_string));
        let vector =
            |text: &&str| Some(if text.contains(self.favourite) { vec![0.96, 0.28] } else { vec![0.28, 0.96] });
        Ok(texts.iter().map(vector).collect())
    }
}

fn bench_favouring(favourite: &'static str) -> (Bench, Arc<Model>) {
    let bench = bench_with(&card_lessons());
    let model = Arc::new(Model { favourite, ..Model::default() });
    bench.catalogue.rerank_with(model.clone());
    (bench, model)
}

fn best(bench: &Bench, query: &Query) -> Option<LessonId> {
    let recalled = bench.catalogue.recall_query(query, &[Wish::default()], &RemoteHits::default());
    recalled[0].hits.first().map(|hit| hit.lesson.id())
}

fn patient(text: &str) -> Query {
    Query::new(text).rerank_within(PATIENCE)
}

#[test]
fn the_model_decides_the_order_and_reads_each_lesson_once_when_first_needed() {
    let (bench, model) = bench_favouring("arrives by post");
    assert_eq!(best(&bench, &Query::new(LOST_CARD)), Some(card_lessons()[0].id()));
    assert!(model.read.lock().unwrap().is_empty());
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
fn nothing_is_returned_if_the_model_finds_nothing_similar() {
    let (bench, _) = bench_favouring("mortgage");
    assert_eq!(best(&bench, &patient(LOST_CARD)), None);
}

#[test]
fn a_stalled_model_costs_only_the_deadline_and_its_work_is_kept() {
    let (bench, model) = bench_favouring("arrives by post");
    let stall = model.read.lock().unwrap();
    let hurried = Query::new(LOST_CARD).rerank_within(Duration::from_millis(10));
    assert_eq!(best(&bench, &hurried), Some(card_lessons()[0].id()));
    assert!(matches!(hurried.rerank_error(), Some(RerankError::Late)));
    bench.teach(&card_lessons()[0]);
    drop(stall);
    assert_eq!(best(&bench, &patient(LOST_CARD)), Some(card_lessons()[1].id()));
    assert_eq!(model.read.lock().unwrap().len(), CARD_ADVICE.len());
}

#[test]
fn other_languages_and_errors_are_not_reranked() {
    let (bench, model) = bench_favouring("arrives by post");
    for text in
        ["Ich habe meine bank card gestern Abend im Zug verloren und brauche Hilfe", "ValueError: lost bank card"]
    {
        assert_eq!(best(&bench, &patient(text)), best(&bench, &Query::new(text)));
        assert!(model.read.lock().unwrap().is_empty(), "{text}");
    }
}

#[test]
fn erasing_a_lesson_drops_its_vector() {
    let (bench, model) = bench_favouring("arrives by post");
    let lesson = &card_lessons()[1];
    assert_eq!(best(&bench, &patient(LOST_CARD)), Some(lesson.id()));
    bench.store.forget(&[lesson.id()]).unwrap();
    bench.catalogue.forget(&[lesson.id()]).unwrap();
    assert_eq!(best(&bench, &patient(LOST_CARD)), None);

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

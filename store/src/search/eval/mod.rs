//! Evaluates BM25, vector and hybrid ranking on labelled sets.
//!
//! A [`Set`] has lessons, queries and relevance labels. All systems use the same indexes. The hybrid is [`Ranker`] with
//! its gate disabled; the gate's pass rates are reported separately. Metrics are means over queries with 95 % bootstrap
//! intervals, and are deterministic for a given seed.

mod measure;
mod paraphrase;
mod sets;

use std::sync::Arc;

pub use measure::{Interval, QueryFigures};
use serde::Serialize;
pub use sets::{OWN, SetError, all_shared, own, read_jsonl, shared};

use crate::search::embed::{EmbedError, Embedder};
use crate::search::index::dense::DenseIndex;
use crate::search::index::dense::SlotSet;
use crate::search::index::lexical::{LexicalIndex, LexicalQuery};
use crate::search::recall::gate::Gate;
use crate::search::recall::{Passages, RankOptions, Ranker};
use measure::{bootstrap, figures};

/// Ranking depth. Reciprocal rank uses all of it; other metrics use at most the top 10.
const DEPTH: usize = 100;

/// A lesson of a set: its keys.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Doc {
    /// The lesson's name in the set.
    pub id: String,
    /// The lesson's task.
    pub task: String,
    /// The rest of the lesson's text.
    pub text: String,
}

/// A query of a set.
#[derive(Debug, Clone, PartialEq)]
pub struct Query {
    /// The query text.
    pub text: String,
    /// Relevant lessons, as an index and a positive grade. Empty for off-topic queries, which only test the gate.
    pub relevant: Vec<(usize, f32)>,
    /// Index of a lesson to exclude: the query's own source.
    pub exclude: Option<usize>,
}

/// A labelled set.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Set {
    /// The set's name.
    pub name: String,
    /// A one-line description of the set.
    pub about: String,
    /// The bank.
    pub docs: Vec<Doc>,
    /// The queries.
    pub queries: Vec<Query>,
}

/// Which queries to evaluate. A hash of the text splits them into a tuning half and a held-out half.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Half {
    /// Every query.
    #[default]
    All,
    /// The queries that constants may be tuned on.
    Fitted,
    /// The queries excluded from tuning.
    HeldOut,
}

impl Half {
    /// Whether the half has the query.
    #[must_use]
    pub fn has(self, query: &str) -> bool {
        match self {
            Half::All => true,
            Half::Fitted => !is_held_out(query),
            Half::HeldOut => is_held_out(query),
        }
    }
}

/// FNV-1a of the query, one bit of it.
#[must_use]
pub fn is_held_out(query: &str) -> bool {
    let step = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
    (query.bytes().fold(0xcbf2_9ce4_8422_2325, step) >> 32) & 1 == 1
}

/// How to evaluate.
#[derive(Debug, Clone, Copy)]
pub struct EvalOptions {
    /// Seed of the bootstrap.
    pub seed: u64,
    /// Bootstrap resamples per interval.
    pub resamples: usize,
    /// Which queries count.
    pub half: Half,
}

impl Default for EvalOptions {
    fn default() -> Self {
        EvalOptions { seed: 1, resamples: 1000, half: Half::All }
    }
}

/// Metrics of one system on one set.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct SystemReport {
    /// `bm25`, `dense` or `hybrid`.
    pub system: &'static str,
    /// Fraction of queries whose first hit is relevant.
    pub recall_1: Interval,
    /// Relevant hits in the top five, divided by the number of relevant lessons capped at five.
    pub recall_5: Interval,
    /// Like `recall_5`, for the top ten.
    pub recall_10: Interval,
    /// Mean reciprocal rank.
    pub mrr: Interval,
    /// Normalized discounted cumulative gain of the top ten.
    pub ndcg_10: Interval,
}

/// Counts of queries that passed the relevance gate.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct GateReport {
    /// Queries with a relevant lesson.
    pub on_topic: usize,
    /// On-topic queries that passed the gate.
    pub on_topic_answered: usize,
    /// On-topic queries whose first hit is relevant.
    pub on_topic_right: usize,
    /// Queries without a relevant lesson.
    pub off_topic: usize,
    /// Off-topic queries that passed the gate.
    pub off_topic_answered: usize,
}

/// Results for one set.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct SetReport {
    /// The set's name.
    pub set: String,
    /// A one-line description of the set.
    pub about: String,
    /// Lessons in the bank.
    pub docs: usize,
    /// Number of queries that the metrics average over.
    pub queries: usize,
    /// BM25 alone, vectors alone, both.
    pub systems: Vec<SystemReport>,
    /// nDCG@10 of the hybrid less that of the better of the other two, query by query.
    pub hybrid_gain: Interval,
    /// Counts of queries that passed the relevance gate.
    pub gate: GateReport,
}

/// Names of the systems, in the order of every report.
pub const SYSTEMS: [&str; 3] = ["bm25", "dense", "hybrid"];

/// Evaluates the three systems on a set.
///
/// # Errors
/// When the embedder does not answer.
pub fn evaluate(set: &Set, embedder: &Arc<dyn Embedder>, options: &EvalOptions) -> Result<SetReport, EmbedError> {
    let (mut lexical, mut dense) = (LexicalIndex::new(), DenseIndex::new(embedder.identity().dim));
    let mut ranker = Ranker::new(Arc::clone(embedder), Gate::of(embedder.as_ref())?);
    for (slot, doc) in (0u32..).zip(&set.docs) {
        let vectors = embedder.embed_documents(&[&doc.task, &doc.text])?;
        let vectors: Vec<Vec<f32>> = vectors.into_iter().flatten().collect();
        lexical.add(slot, &[&doc.task, &doc.text]);
        for vector in &vectors {
            dense.add(slot, vector).map_err(|error| EmbedError::BadAnswer(error.to_string()))?;
        }
        ranker
            .add_embedded(slot, &doc.task, &doc.text, &vectors)
            .map_err(|error| EmbedError::BadAnswer(error.to_string()))?;
    }
    let mut by_system: [Vec<QueryFigures>; 3] = Default::default();
    let mut gate = GateReport::default();
    for query in set.queries.iter().filter(|query| options.half.has(&query.text)) {
        let open: SlotSet = (0u32..)
            .zip(&set.docs)
            .map(|(slot, _)| slot)
            .filter(|slot| query.exclude != Some(*slot as usize))
            .collect();
        let shown = RankOptions { filter: Some(&open), ..RankOptions::default() };
        let passages = Passages::split(&query.text);
        let first = ranker.rank_passages(&passages, None, &shown, &[]).hits.first().and_then(|hit| hit.slot());
        let is_relevant = |slot: u32| query.relevant.iter().any(|(place, _)| *place == slot as usize);
        if query.relevant.is_empty() {
            gate.off_topic += 1;
            gate.off_topic_answered += usize::from(first.is_some());
            continue;
        }
        gate.on_topic += 1;
        gate.on_topic_answered += usize::from(first.is_some());
        gate.on_topic_right += usize::from(first.is_some_and(is_relevant));
        let words = LexicalQuery::new(&query.text);
        let by_words = lexical.search(&lexical.weigh(&words, &[]), DEPTH, Some(&open));
        let vector = embedder.embed_one(&query.text)?;
        let by_meaning = vector.map_or_else(Vec::new, |vector| dense.search_in(&vector, DEPTH, &open));
        let all = RankOptions { k: DEPTH, min_score: Some(f32::NEG_INFINITY), ..shown };
        let hybrid = ranker.rank_passages(&passages, None, &all, &[]).hits;
        let slots = |found: Vec<(u32, f32)>| found.into_iter().map(|(slot, _)| slot as usize).collect::<Vec<_>>();
        let hybrid = hybrid.iter().filter_map(|hit| Some(hit.slot()? as usize)).collect();
        for (figures_of, ranking) in by_system.iter_mut().zip([slots(by_words), slots(by_meaning), hybrid]) {
            figures_of.push(figures(&ranking, &query.relevant));
        }
    }
    Ok(report(set, &by_system, gate, options))
}

fn report(set: &Set, by_system: &[Vec<QueryFigures>; 3], gate: GateReport, options: &EvalOptions) -> SetReport {
    let interval = |values: Vec<f64>| bootstrap(&values, options.seed, options.resamples);
    let systems = SYSTEMS.iter().zip(by_system).map(|(system, figures)| {
        let of = |figure: fn(&QueryFigures) -> f64| interval(figures.iter().map(figure).collect());
        SystemReport {
            system,
            recall_1: of(|f| f.recall_1),
            recall_5: of(|f| f.recall_5),
            recall_10: of(|f| f.recall_10),
            mrr: of(|f| f.reciprocal_rank),
            ndcg_10: of(|f| f.ndcg_10),
        }
    });
    let systems: Vec<SystemReport> = systems.collect();
    let [bm25, dense, hybrid] = by_system;
    let value = |at: usize| systems.get(at).map_or(0.0, |system| system.ndcg_10.value);
    let better = if value(0) >= value(1) { bm25 } else { dense };
    let gain = hybrid.iter().zip(better).map(|(ours, theirs)| ours.ndcg_10 - theirs.ndcg_10).collect();
    SetReport {
        set: set.name.clone(),
        about: set.about.clone(),
        docs: set.docs.len(),
        queries: hybrid.len(),
        hybrid_gain: interval(gain),
        systems,
        gate,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::search::embed::BuiltinEmbedder;

    fn embedder() -> Arc<dyn Embedder> {
        Arc::new(BuiltinEmbedder::new())
    }

    #[test]
    fn the_set_that_comes_along_is_evaluated_and_equal_seeds_give_equal_figures() {
        let set = own();
        assert!(set.docs.len() >= 12 && set.queries.len() >= 300);
        let options = EvalOptions { resamples: 200, ..EvalOptions::default() };
        let report = evaluate(&set, &embedder(), &options).unwrap();
        assert_eq!(report, evaluate(&set, &embedder(), &options).unwrap());
        let ndcg: Vec<f64> = report.systems.iter().map(|system| system.ndcg_10.value).collect();
        assert!(ndcg[2] >= ndcg[0].max(ndcg[1]) - 0.01, "{ndcg:?}");
        for system in &report.systems {
            for interval in [system.recall_1, system.recall_5, system.recall_10, system.mrr, system.ndcg_10] {
                assert!(interval.low <= interval.value && interval.value <= interval.high, "{system:?}");
            }
            assert!(system.recall_1.value <= system.recall_10.value);
        }
        assert!(report.gate.off_topic > 200 && report.gate.off_topic_answered * 10 < report.gate.off_topic);
        assert_eq!(report.queries, report.gate.on_topic);
    }

    #[test]
    fn the_halves_share_no_query_and_lose_none() {
        let set = own();
        let count = |half| {
            let options = EvalOptions { half, resamples: 1, ..EvalOptions::default() };
            evaluate(&set, &embedder(), &options).unwrap().queries
        };
        assert_eq!(count(Half::Fitted) + count(Half::HeldOut), count(Half::All));
        assert!(count(Half::HeldOut) > 20);
    }

    #[test]
    fn what_a_query_was_taken_from_does_not_answer_it() {
        let text = "{\"doc\": \"a\", \"task\": \"cancel a flight\"}\n{\"doc\": \"b\", \"task\": \"cancel the flight\"}\n\
            {\"query\": \"cancel a flight\", \"relevant\": [\"b\"], \"exclude\": \"a\"}\n";
        let set = read_jsonl("mine", text).unwrap();
        let report = evaluate(&set, &embedder(), &EvalOptions::default()).unwrap();
        assert!(report.systems.iter().all(|system| system.recall_1.value == 1.0), "{report:?}");
    }
}

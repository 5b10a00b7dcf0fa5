//! How good recall is on every labelled set: BM25 alone, vectors alone, and both.
//!
//! `cargo bench -p folklore-store --bench eval [-- RESAMPLES]`; `folklore eval` tells more of the same.
//!
//! The sets but one are made of published data, in the directory that `FOLKLORE_SHARED_DATA` names, else in `../shared/data` beside the
//! checkout. Nothing here is a time.
#![allow(missing_docs, reason = "a benchmark")]

use std::{env, path::PathBuf, sync::Arc};

use folklore_store::{
    embed::{BuiltinEmbedder, Embedder},
    eval::{self, EvalOptions, Half, SetReport},
};
use folklore_tests::figures::{Figure, Report};

/// How far the hybrid may stay behind the better of the other two on a set.
const BEHIND_MAX: f64 = 0.01;

fn main() {
    let resamples = env::args().skip(1).find_map(|arg| arg.parse().ok());
    let options = EvalOptions { resamples: resamples.unwrap_or(1_000), ..EvalOptions::default() };
    let beside = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../shared/data");
    let data = env::var_os("FOLKLORE_SHARED_DATA").map_or(beside, PathBuf::from);
    let embedder: Arc<dyn Embedder> = Arc::new(BuiltinEmbedder::new());
    let mut report = Report::new("eval");
    let (mut reports, mut held_out): (Vec<SetReport>, Vec<SetReport>) = Default::default();
    let shared = eval::all_shared().into_iter().filter_map(|name| eval::shared(name, &data));
    for set in std::iter::once(Ok(eval::own())).chain(shared) {
        match set {
            Ok(set) => {
                let half = EvalOptions { half: Half::HeldOut, resamples: 1, ..options };
                for (reports, options) in [(&mut reports, &options), (&mut held_out, &half)] {
                    reports.push(eval::evaluate(&set, &embedder, options).expect("the built-in embedder cannot fail"));
                }
            }
            Err(error) => println!("left out: {error}"),
        }
    }
    for set in &reports {
        let [bm25, dense, hybrid] = &set.systems[..] else { panic!("three systems") };
        let setting = format!("{}: {} lessons, {} queries", set.set, set.docs, set.queries);
        let (name, better) =
            if bm25.ndcg_10.value > dense.ndcg_10.value { ("BM25 alone", bm25) } else { ("vectors alone", dense) };
        let gain = set.hybrid_gain;
        let figure = Figure::new("hybrid nDCG@10", hybrid.ndcg_10.value, "").on(format!(
            "{setting}; difference {:+.3}, 95 % between {:+.3} and {:+.3}",
            gain.value, gain.low, gain.high
        ));
        report.add(figure.beside(name, better.ndcg_10.value).at_least(better.ndcg_10.value - BEHIND_MAX));
        let first = Figure::new("recall@1", hybrid.recall_1.value, "").on(setting);
        report.add(first.beside(name, better.recall_1.value));
    }
    // The weights of the two sides were chosen with every query in view, the gate on one half: the other half is shown by itself.
    for (queries, reports) in [("every query", &reports), ("held-out half", &held_out)] {
        let mean = |system: usize| {
            reports.iter().map(|set| set.systems[system].ndcg_10.value).sum::<f64>() / reports.len().max(1) as f64
        };
        let (name, better) = if mean(0) > mean(1) { ("BM25 alone", mean(0)) } else { ("vectors alone", mean(1)) };
        let figure = Figure::new("hybrid nDCG@10, mean over the sets", mean(2), "")
            .on(format!("{} sets, {queries}", reports.len()));
        report.add(figure.beside(name, better).judged(format!("> {better:.3}"), mean(2) > better));
    }
    report.finish().expect("the figures are written");
}

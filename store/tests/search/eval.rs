//! Both sides of recall together are no worse than the better of them alone, on every labelled set.
//!
//! Without the published data there is only the set that comes along, and the tests say so.

use std::{
    sync::{Arc, Mutex},
    thread,
};

use folklore_store::search::{
    embed::{BuiltinEmbedder, Embedder},
    eval::{self, EvalOptions, SetReport},
};
use folklore_tests::inputs::required_data;

/// How far the hybrid may stay behind the better of the other two on a set.
const BEHIND_MAX: f64 = 0.01;

#[test]
#[ignore = "needs the shared data set"]
fn on_every_labelled_set_both_together_are_no_worse_than_the_better_one_alone_and_better_on_the_whole() {
    let data = required_data("");
    let shared = eval::all_shared().map(|name| eval::shared(name, &data).expect("a known set").expect("its file"));
    let embedder: Arc<dyn Embedder> = Arc::new(BuiltinEmbedder::new());
    let options = EvalOptions { resamples: 1, ..EvalOptions::default() };
    let sets = std::iter::once(eval::own()).chain(shared);
    // The sets are judged apart, so on all cores.
    let (sets, reports) = (Mutex::new(sets), Mutex::new(Vec::new()));
    let next = || sets.lock().unwrap().next();
    let judge = || {
        while let Some(set) = next() {
            let report = eval::evaluate(&set, &embedder, &options).unwrap();
            reports.lock().unwrap().push(report);
        }
    };
    thread::scope(|scope| {
        (0..thread::available_parallelism().map_or(1, usize::from)).for_each(|_| drop(scope.spawn(judge)))
    });
    let reports: Vec<SetReport> = reports.into_inner().unwrap();
    let ndcg = |set: &SetReport| [0, 1, 2].map(|system| set.systems[system].ndcg_10.value);
    for set in &reports {
        let [bm25, dense, hybrid] = ndcg(set);
        println!("{}: BM25 {bm25:.3}, vectors {dense:.3}, both {hybrid:.3}", set.set);
        assert!(hybrid >= bm25.max(dense) - BEHIND_MAX, "{}: {hybrid:.4} against {bm25:.4} and {dense:.4}", set.set);
    }
    let mean = |system: usize| reports.iter().map(|set| ndcg(set)[system]).sum::<f64>() / reports.len() as f64;
    println!("mean: BM25 {:.3}, vectors {:.3}, both {:.3}", mean(0), mean(1), mean(2));
    assert!(mean(2) > mean(0).max(mean(1)));
}

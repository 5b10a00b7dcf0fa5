//! Hits do not depend on the order in which lessons arrived.

use folklore_protocol::Lesson;

use super::{Bench, QueryOptions, bench_with, lesson};

#[test]
fn more_tied_lessons_than_an_index_returns_give_equal_hits_in_any_order() {
    const TASK: &str = "refund a damaged parcel";
    let numbered = |number| lesson(&format!("Depot {number}"), TASK, &format!("Use ledger {number}."));
    let mut lessons: Vec<Lesson> = (100..250).map(numbered).collect();
    let hits = |bench: Bench| {
        let recalled = bench
            .catalogue
            .recall(TASK, &QueryOptions { k: 5, min_score: Some(0.0), ..QueryOptions::default() }, &[])
            .unwrap();
        Vec::from_iter(recalled.hits.iter().map(|hit| hit.lesson.id()))
    };
    let forwards = hits(bench_with(&lessons));
    lessons.reverse();
    assert_eq!(forwards.len(), 5);
    assert_eq!(hits(bench_with(&lessons)), forwards);
}

//! Queries that are an identifier or a few keywords.

use folklore_store::catalogue::{Query, QueryOptions, RemoteHits};

use super::{bench_with, card_lessons, lesson};

#[test]
fn an_identifier_finds_the_lesson_that_has_it_before_those_with_its_words() {
    let bench = bench_with(&card_lessons());
    let text =
        "The nightly export of the ledger stalls on orphaned rows. Vacuum the table, and set `sync.bank_card` to off.";
    let export = lesson("Repair the export", "repair the nightly export", text);
    bench.teach(&export);
    for query in ["bank_card", "bankCard", "sync.bank_card", "orphaned bank card"] {
        assert_eq!(bench.ask(query).0.first(), Some(&export.id()), "{query}");
    }
    assert_eq!(bench.ask("orphaned penguin chicks").0, []);

    // A prompt of a few words is no search for them.
    let prompt = Query::new("bank_card").strict(true);
    let recalled = bench.catalogue.recall_query(&prompt, &[QueryOptions::default()], &RemoteHits::default());
    assert!(recalled[0].hits.iter().all(|hit| hit.lesson.id() != export.id()));
}

#[test]
fn vague_words_are_not_matched_literally() {
    assert_eq!(bench_with(&card_lessons()).ask("in the").0, []);
}

//! Queries that are an identifier or a few keywords.

use folklore_store::catalogue::{Query, RemoteHits, Wish};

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
}

#[test]
fn vague_words_and_a_prompt_are_not_matched_literally() {
    let bench = bench_with(&card_lessons());
    assert_eq!(bench.ask("in the").0, []);
    let hits = |is_prompt| {
        let query = Query::new("bank card").strict(is_prompt);
        bench.catalogue.recall_query(&query, &[Wish::default()], &RemoteHits::default())[0].hits.len()
    };
    assert_eq!((hits(false), hits(true)), (1, 0));
}

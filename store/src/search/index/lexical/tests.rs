//! Compares an updated index with a freshly built one and with a saved and reopened one.

use proptest::prelude::*;

use super::*;
use crate::search::index::dense::SlotSet;

fn found(index: &LexicalIndex, text: &str) -> Vec<u32> {
    let query = LexicalQuery::new(text);
    let weighed = index.weigh(&query, &[]);
    index.search(&weighed, 10, None).into_iter().map(|(slot, _)| slot).collect()
}

fn covered(index: &LexicalIndex, text: &str, slot: u32) -> f32 {
    let query = LexicalQuery::new(text);
    index.idf_mass_covered(&index.weigh(&query, &[]), slot)
}

fn small() -> LexicalIndex {
    let mut index = LexicalIndex::new();
    index.add(1, &["cancel the reservation", "call cancel_reservation after checking the insurance"]);
    index.add(2, &["change the cabin of the flight"]);
    index.add(3, &["error E0277 in src/net/tcp.rs"]);
    index
}

#[test]
fn a_search_that_runs_out_of_budget_still_scores_common_terms_and_fills_its_result() {
    let mut index = LexicalIndex::new();
    for slot in 0..2_000 {
        index.add(slot, &[["parcel", "kettle"][slot as usize % 2], if slot % 199 == 0 { "refund" } else { "valve" }]);
    }
    let query = LexicalQuery::new("refund parcel");
    let weighed = index.weigh(&query, &[]);
    for k in [3, 50] {
        assert_eq!(index.search_within(&weighed, k, None, 20), index.search(&weighed, k, None));
    }
}

#[test]
fn a_bounded_search_honours_filters_and_removals_in_every_window() {
    let (mut index, count) = (LexicalIndex::new(), 2 * search::WINDOW as u32 + 1);
    for slot in 0..count {
        let word = |word, hit: bool| if hit { word } else { "valve" };
        index.add(slot, &["parcel", word("refund", slot % 512 == 0), word("kettle", (slot + 1) % 1024 < 2)]);
    }
    index.remove(1024);
    let (query, most): (_, SlotSet) = (LexicalQuery::new("refund kettle parcel"), (3_000..count).collect());
    let weighed = index.weigh(&query, &[]);
    for among in [None, Some(&most)] {
        assert_eq!(index.search_within(&weighed, 40, among, 100), index.search(&weighed, 40, among));
    }
}

#[test]
fn a_bounded_search_scores_long_documents_by_their_full_length() {
    let mut index = LexicalIndex::new();
    for slot in 0..300 {
        let rare = if slot % 10 == 0 { "refund" } else { "valve" };
        index.add(slot, &[rare, &"parcel ".repeat(400 - slot as usize)]);
    }
    let query = LexicalQuery::new("refund parcel");
    let weighed = index.weigh(&query, &[]);
    assert_eq!(index.search_within(&weighed, 30, None, 100), index.search(&weighed, 30, None));
}

#[test]
fn the_rarest_words_of_a_text_find_what_a_query_of_them_finds() {
    let mut index = LexicalIndex::new();
    for slot in 0..60 {
        let codes = format!("code{} code{}", slot % 7, slot % 11);
        index.add(slot, &["cancel the reservation", &codes, if slot % 2 == 0 { "even" } else { "odd parcels" }]);
    }
    let text = "Cancel the even parcels of code3, code5 and code999 in tcp.rs: code3!";
    let query = LexicalQuery::new(text);
    for terms in 1..8 {
        let mut weighed = index.weigh(&query, &[]);
        let is_had = |at: &usize| index.term(&weighed, *at).is_some_and(|term| term.documents > 0);
        weighed.order = weighed.order.iter().copied().filter(is_had).take(terms).collect();
        assert_eq!(index.search_rarest(text, terms, 9, None), index.search(&weighed, 9, None), "{terms}");
        let few = (0..60).filter(|slot| slot % 3 == 0).collect();
        assert_eq!(index.search_rarest(text, terms, 9, Some(&few)), index.search(&weighed, 9, Some(&few)), "{terms}");
    }
}

#[test]
fn rare_words_rank_above_common_ones() {
    let index = small();
    assert_eq!(found(&index, "cancelling a reservation in the cabin")[0], 1);
    assert_eq!(found(&index, "E0277"), [3]);
    assert_eq!(found(&index, "tcp"), [3]);
    assert_eq!(found(&index, "cancelReservation")[0], 1);
    assert!(found(&index, "xylophone").is_empty());
    assert!(found(&index, "").is_empty());
}

#[test]
fn unknown_words_weigh_most_and_function_words_little() {
    let index = small();
    assert!(covered(&index, "cancel reservation after checking insurance", 1) > 0.99);
    assert_eq!(covered(&index, "cancel reservation", 2), 0.0);
    assert_eq!(covered(&index, "cancel reservation", 99), 0.0);
    assert!(covered(&index, "how do i cancel the reservation", 1) > 0.7);
    assert!(covered(&index, "the xylophone of the duke", 2) < 0.2);
    assert_eq!(covered(&index, "", 1), 0.0);
}

#[test]
fn a_query_weighed_by_some_of_the_documents_is_weighed_as_if_the_others_were_not_there() {
    let texts = |n: u32| {
        let word = ["cancel", "refund", "parcel", "valve"][n as usize % 4];
        format!("{word} the order {} of room {}", n % 7, n % 3) + &" and again".repeat(n as usize % 5)
    };
    for (one, many) in [(3, 300), (60, 240), (200, 100)] {
        let (mut all, mut alone, mut rest) = (LexicalIndex::new(), LexicalIndex::new(), LexicalIndex::new());
        let chosen: SlotSet = (0..one).collect();
        for slot in 0..one + many {
            all.add(slot, &[&texts(slot)]);
            if slot < one {
                alone.add(slot, &[&texts(slot)])
            } else {
                rest.add(slot, &[&texts(slot)])
            };
        }
        all.remove(one + 1);
        rest.remove(one + 1);
        for text in ["cancel the order 3", "a valve in room 2 again", "refund a xylophone", "order"] {
            let query = LexicalQuery::new(text);
            let places = |index: &LexicalIndex, corpus: Corpus<'_>, of: &LexicalIndex| {
                let weighed = index.weigh_by(&query, &[], corpus);
                let bare = of.weigh(&query, &[]);
                for slot in (0..one + many).filter(|slot| of.place(*slot).is_some()) {
                    let (here, there) = (index.matching(&weighed, slot), of.matching(&bare, slot));
                    assert_eq!((here.bm25, here.coverage), (there.bm25, there.coverage), "{text}, {slot}");
                }
                assert_eq!(weighed.mass(), bare.mass());
            };
            places(&all, Corpus::Only(&chosen), &alone);
            places(&all, Corpus::Without(&chosen), &rest);
        }
    }
}

#[test]
fn a_compound_known_as_a_whole_covers_its_parts() {
    let mut index = LexicalIndex::new();
    index.add(1, &["an email newsletter"]);
    assert!(covered(&index, "e-mail newsletters", 1) > 0.99);
}

#[test]
fn one_word_is_never_the_whole_of_a_query() {
    let index = small();
    let one = covered(&index, "E0277", 3);
    assert!(0.3 < one && one < 0.5, "{one}");
    assert!(covered(&index, "the of and", 1) < 0.2);
}

#[test]
fn a_filter_hides_documents_without_changing_the_scores_of_others() {
    let index = small();
    let query = LexicalQuery::new("reservation flight");
    let weighed = index.weigh(&query, &[]);
    let all = index.search(&weighed, 10, None);
    let some = index.search(&weighed, 10, Some(&[2, 3].into_iter().collect()));
    assert_eq!(all.iter().copied().filter(|f| f.0 != 1).collect::<Vec<_>>(), some);
}

#[test]
fn a_document_outside_the_index_scores_as_if_it_were_inside() {
    let mut index = small();
    let query = LexicalQuery::new("change a cabin or a reservation");
    let other = TermCounts::new(&["reservation of a cabin"]);
    let outside = index.weigh(&query, std::slice::from_ref(&other));
    let (score, coverage) = (outside.score(&other), outside.matching(&other).coverage);
    let neighbour = index.score(&outside, 2);
    index.add(9, &["reservation of a cabin"]);
    let inside = index.weigh(&query, &[]);
    assert_eq!(index.score(&inside, 9), score);
    assert_eq!(index.idf_mass_covered(&inside, 9), coverage);
    assert_eq!(index.score(&inside, 2), neighbour);
}

#[test]
fn stopping_early_finds_what_reading_everything_finds() {
    // Words of very different frequency, as in a language: the n-th in about one of n documents.
    let mut index = LexicalIndex::new();
    for slot in 0..3000u32 {
        let mut text = String::from("the");
        for word in 1..60u32 {
            if slot.wrapping_mul(2_654_435_761).rotate_left(word) % word == 0 {
                text.push_str(&format!(
                    " {}{}",
                    "w".repeat(1 + word as usize % 3),
                    char::from(b'a' + (word % 26) as u8)
                ));
            }
        }
        index.add(slot, &[&text]);
    }
    for text in ["the wa wwb", "wwz wy the wwa", "wwb wwwc wx the wwv", "wwww the", "the the"] {
        let query = LexicalQuery::new(text);
        let weighed = index.weigh(&query, &[]);
        let odd: SlotSet = (0..3000).filter(|slot| slot % 2 == 1).collect();
        let all = index.search(&weighed, 3000, Some(&odd));
        for k in [1, 7, 128] {
            assert_eq!(index.search(&weighed, k, Some(&odd)), all[..k.min(all.len())], "{text} {k}");
        }
    }
}

/// What opening gives of what writing wrote.
fn reopened(index: &LexicalIndex, slots: &[u32]) -> LexicalIndex {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("words");
    let mut writer = crate::search::sections::Writer::create(&path, b"FLTESTWD").unwrap();
    index.write(&mut writer, slots).unwrap();
    writer.finish().unwrap();
    let file = crate::search::sections::Sections::open(&path, b"FLTESTWD").unwrap().unwrap();
    LexicalIndex::open(file.into(), 0).unwrap()
}

#[test]
fn words_of_documents_that_are_left_out_are_not_written() {
    let mut index = small();
    index.add(4, &["a xylophone in the cabin"]);
    let all = reopened(&index, &[1, 2, 3, 4]);
    assert_eq!(found(&all, "xylophone"), [3]);
    let dir = tempfile::tempdir().unwrap();
    for (from, slots) in [(&index, &[1, 2, 3]), (&all, &[0, 1, 2])] {
        let path = dir.path().join("words");
        let mut writer = crate::search::sections::Writer::create(&path, b"FLTESTWD").unwrap();
        from.write(&mut writer, slots).unwrap();
        writer.finish().unwrap();
        let bytes = std::fs::read(&path).unwrap();
        let has = |word: &str| bytes.windows(word.len()).any(|window| window == word.as_bytes());
        assert!(has("cabin") && !has("xylophon"));
    }
}

#[test]
fn a_term_of_which_the_file_says_what_cannot_be_counts_for_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("words");
    let mut writer = crate::search::sections::Writer::create(&path, b"FLTESTWD").unwrap();
    small().write(&mut writer, &[1, 2, 3]).unwrap();
    writer.finish().unwrap();
    let file = crate::search::sections::Sections::open(&path, b"FLTESTWD").unwrap().unwrap();
    let sections: Vec<Vec<u8>> = (0..8).map(|number| file.get(number).to_vec()).collect();
    let opened = |sections: &[Vec<u8>]| {
        let sections: Vec<&[u8]> = sections.iter().map(Vec::as_slice).collect();
        LexicalIndex::open(crate::search::sections::Sections::held(&sections).into(), 0)
    };
    assert!(opened(&sections).is_some());
    // Documents, last place and background of each term, in turn.
    for (at, bytes) in [(20, u32::MAX.to_le_bytes()), (32, u32::MAX.to_le_bytes()), (36, f32::NAN.to_le_bytes())] {
        let mut damaged = sections.clone();
        damaged[5].chunks_mut(44).for_each(|term| term[at..at + 4].copy_from_slice(&bytes));
        let mut index = opened(&damaged).unwrap();
        index.add(9, &["the cabin of another flight"]);
        let query = LexicalQuery::new("cabin flight");
        let weighed = index.weigh(&query, &[]);
        assert!(index.search(&weighed, 9, None).iter().all(|(_, score)| score.is_finite()));
    }
    // Nor is a sum believed that is another than the documents have.
    let mut damaged = sections;
    damaged[0][8] ^= 1;
    assert!(opened(&damaged).is_none());
}

#[test]
fn a_set_that_is_walked_gives_what_a_scan_gives() {
    let mut index = LexicalIndex::new();
    for slot in 0..4000u32 {
        index.add(slot, &[&format!("the word{} and word{} of all", slot % 7, slot % 31)]);
    }
    let query = LexicalQuery::new("the word3 and word9");
    let weighed = index.weigh(&query, &[]);
    let few: SlotSet = (0..4000).filter(|slot| slot % 100 == 3).collect();
    let all = index.search(&weighed, 4000, None);
    let expected: Vec<(u32, f32)> = all.into_iter().filter(|(slot, _)| few.contains(*slot)).take(10).collect();
    assert_eq!(index.search(&weighed, 10, Some(&few)), expected);
}

proptest! {
    #[test]
    fn a_stored_index_answers_as_the_one_that_was_written_and_goes_on_from_there(
        documents in prop::collection::vec("[a-d]( [a-f]){0,6}", 1..20),
        gone in prop::collection::vec(0u32..20, 0..6),
        later in prop::collection::vec((0u32..24, prop::option::weighted(0.7, "[c-h]( [a-h]){0,6}")), 0..20),
        text in "[a-h]( [a-h]){0,3}",
    ) {
        let mut index = LexicalIndex::new();
        let mut held: Vec<&String> = Vec::new();
        for (slot, document) in (0u32..).zip(&documents) {
            index.add(slot, &[document]);
        }
        let slots: Vec<u32> = (0..documents.len() as u32).filter(|slot| !gone.contains(slot)).collect();
        held.extend(slots.iter().map(|slot| &documents[*slot as usize]));
        let mut again = reopened(&index, &slots);
        let mut fresh = LexicalIndex::new();
        for (slot, document) in (0u32..).zip(held) {
            fresh.add(slot, &[document]);
        }
        let twice = reopened(&again, &(0..slots.len() as u32).collect::<Vec<_>>());
        for (slot, document) in &later {
            again.remove(*slot);
            fresh.remove(*slot);
            if let Some(document) = document {
                again.add(*slot, &[document]);
                fresh.add(*slot, &[document]);
            }
        }
        let thrice = {
            let live: Vec<u32> = (0..24).filter(|slot| again.place(*slot).is_some()).collect();
            let renumbered = reopened(&again, &live);
            let mut expected = LexicalIndex::new();
            for (new, slot) in (0u32..).zip(&live) {
                let last = later.iter().rev().find(|(s, _)| s == slot).and_then(|(_, d)| d.as_ref());
                let document = last.unwrap_or_else(|| &documents[slots[*slot as usize] as usize]);
                expected.add(new, &[document]);
            }
            (renumbered, expected)
        };
        for (ours, theirs) in [(&again, &fresh), (&thrice.0, &thrice.1)] {
            prop_assert_eq!(ours.len(), theirs.len());
            let query = LexicalQuery::new(&text);
            let (our, their) = (ours.weigh(&query, &[]), theirs.weigh(&query, &[]));
            let found = ours.search(&our, 20, None);
            prop_assert_eq!(&found, &theirs.search(&their, 20, None));
            for (slot, _) in found {
                prop_assert_eq!(ours.matching(&our, slot), theirs.matching(&their, slot));
            }
        }
        prop_assert_eq!(twice.len(), slots.len());
    }

    #[test]
    fn after_adding_and_removing_it_answers_as_a_fresh_one(
        documents in prop::collection::vec((0u32..12, "[a-d]( [a-f]){0,6}"), 1..30),
        removed in prop::collection::vec(0u32..12, 0..10),
        text in "[a-g]( [a-g]){0,3}",
    ) {
        let mut index = LexicalIndex::new();
        let mut last = std::collections::BTreeMap::new();
        for (slot, document) in &documents {
            index.add(*slot, &[document]);
            last.insert(*slot, document);
        }
        for slot in &removed {
            prop_assert_eq!(index.remove(*slot), last.remove(slot).is_some());
        }
        let mut fresh = LexicalIndex::new();
        for (slot, document) in last.iter().rev() {
            fresh.add(*slot, &[document]);
        }
        prop_assert_eq!(index.len(), fresh.len());
        let query = LexicalQuery::new(&text);
        let (ours, theirs) = (index.weigh(&query, &[]), fresh.weigh(&query, &[]));
        let found = index.search(&ours, 20, None);
        prop_assert_eq!(&found, &fresh.search(&theirs, 20, None));
        for (slot, score) in found {
            prop_assert_eq!(index.score(&ours, slot), score);
            prop_assert_eq!(index.idf_mass_covered(&ours, slot), fresh.idf_mass_covered(&theirs, slot));
        }
    }
}

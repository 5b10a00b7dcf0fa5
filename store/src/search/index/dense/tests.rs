//! Compares the index with exact search, and tests recovery from damaged files.

use std::{
    collections::{HashMap, HashSet},
    fs::{self, File},
    path::{Path, PathBuf},
    sync::OnceLock,
};

use proptest::prelude::*;

use super::{
    samples::{clustered, gaussian_unit},
    *,
};
use crate::search::index::keep_best;

fn unit(components: &[f32]) -> Vec<f32> {
    let norm = components.iter().map(|x| x * x).sum::<f32>().sqrt();
    components.iter().map(|x| x / norm).collect()
}

#[test]
fn the_nearest_of_a_slots_vectors_is_its_score() {
    let mut index = DenseIndex::new(2);
    index.add(7, &[1.0, 0.0]).unwrap();
    index.add(7, &[0.0, 1.0]).unwrap();
    index.add(3, &unit(&[1.0, 1.0])).unwrap();
    let found = index.search(&[0.0, 1.0], 5, None);
    assert_eq!(found.iter().map(|f| f.0).collect::<Vec<_>>(), [7, 3]);
    assert!((found[0].1 - 1.0).abs() < 1e-6);
    assert_eq!(index.similarity(&[1.0, 0.0], 7), Some(1.0));
    assert_eq!(index.similarity(&[1.0, 0.0], 8), None);
}

#[test]
fn equal_scores_are_ordered_by_slot() {
    let mut index = DenseIndex::new(2);
    for slot in [9, 2, 5, 1] {
        index.add(slot, &[1.0, 0.0]).unwrap();
    }
    let found = index.search(&[1.0, 0.0], 3, None);
    assert_eq!(found.iter().map(|f| f.0).collect::<Vec<_>>(), [1, 2, 5]);
}

#[test]
fn vectors_that_cannot_be_compared_are_refused() {
    let mut index = DenseIndex::new(2);
    assert_eq!(index.add(1, &[1.0]), Err(DenseError::Dimension { expected: 2, given: 1 }));
    for bad in [[0.0, 0.0], [2.0, 0.0], [f32::NAN, 0.0], [f32::INFINITY, 0.0]] {
        assert_eq!(index.add(1, &bad), Err(DenseError::NotUnit));
    }
    assert!(index.is_empty());
    assert!(index.search(&[1.0, 0.0, 0.0], 1, None).is_empty());
}

#[test]
fn removed_slots_are_gone_and_so_is_their_room() {
    let mut index = DenseIndex::new(2);
    for slot in 0..3000 {
        index.add(slot, &unit(&[slot as f32 + 1.0, 100.0])).unwrap();
    }
    let rows = index.open_base() + index.open.rows();
    for slot in 0..3000 {
        assert!(index.remove(slot));
        assert!(!index.remove(slot));
        index.add(slot + 3000, &[1.0, 0.0]).unwrap();
    }
    assert!(index.open_base() + index.open.rows() <= rows + 2 * BLOCK_ROWS);
    assert_eq!(index.len(), 3000);
    assert_eq!(index.search(&[1.0, 0.0], 1, None), [(3000, 1.0)]);
}

proptest! {
    #[test]
    fn after_adding_and_removing_it_answers_as_a_fresh_one(
        vectors in prop::collection::vec((0u32..20, prop::array::uniform4(-10i8..10)), 1..60),
        removed in prop::collection::vec(0u32..20, 0..15),
        query in prop::array::uniform4(-10i8..10),
        k in 1usize..8,
    ) {
        let floats = |v: [i8; 4]| unit(&v.map(|x| f32::from(x) + 0.5));
        let mut index = DenseIndex::new(4);
        let mut fresh = DenseIndex::new(4);
        for (slot, vector) in &vectors {
            index.add(*slot, &floats(*vector)).unwrap();
            if !removed.contains(slot) {
                fresh.add(*slot, &floats(*vector)).unwrap();
            }
        }
        for slot in &removed {
            index.remove(*slot);
        }
        let filter = |slot: u32| !slot.is_multiple_of(3);
        let found = index.search(&floats(query), k, Some(&filter));
        prop_assert_eq!(&found, &fresh.search(&floats(query), k, Some(&filter)));
        // The brute-force answer: every slot by its best vector.
        let mut all: Vec<(u32, f32)> = (0..20)
            .filter(|slot| filter(*slot))
            .filter_map(|slot| Some((slot, fresh.similarity(&floats(query), slot)?)))
            .collect();
        keep_best(&mut all, k);
        prop_assert_eq!(found.iter().map(|f| f.0).collect::<Vec<_>>(), all.iter().map(|f| f.0).collect::<Vec<_>>());
    }
}

fn exact(vectors: &[Vec<f32>], query: &[f32], k: usize, passes: impl Fn(usize) -> bool) -> Vec<(u32, f32)> {
    let dot = |v: &[f32]| v.iter().zip(query).map(|(a, b)| a * b).sum::<f32>();
    let mut all: Vec<(u32, f32)> =
        (0u32..).zip(vectors).filter(|(slot, _)| passes(*slot as usize)).map(|(slot, v)| (slot, dot(v))).collect();
    keep_best(&mut all, k);
    all
}

/// The share of the exact answers found; those that score as the last of them count too.
fn recall(found: &[(u32, f32)], exact: &[(u32, f32)]) -> f32 {
    let bar = exact.last().map_or(0.0, |e| e.1) - 1e-6;
    let hits = found.iter().filter(|f| f.1 >= bar).count();
    hits as f32 / exact.len() as f32
}

fn index_of(vectors: &[Vec<f32>]) -> DenseIndex {
    let mut index = DenseIndex::new(vectors[0].len());
    for (slot, vector) in (0..).zip(vectors) {
        index.add(slot, vector).unwrap();
    }
    index
}

#[test]
fn a_small_index_is_exact_among_vectors_that_differ_less_than_their_integers() {
    let centre = gaussian_unit(64, 0);
    let near = |seed| unit(&Vec::from_iter(centre.iter().zip(gaussian_unit(64, seed)).map(|(c, x)| c + x / 500.0)));
    let mut vectors = clustered(64, 2_500, 20, 2);
    vectors.extend((1..500).map(near));
    let index = index_of(&vectors);
    for query in vectors.iter().step_by(149) {
        let mut expected = Vec::from_iter((0..2_999).map(|slot| (slot, index.similarity(query, slot).unwrap())));
        for k in [600, 40, 1] {
            keep_best(&mut expected, k);
            assert_eq!(index.search(query, k, None), expected);
        }
    }
}

#[test]
fn the_nearest_of_many_are_found() {
    for (vectors, kind) in [
        (clustered(128, 12_000, 300, 1), "clustered"),
        ((0..12_000).map(|seed| gaussian_unit(128, seed)).collect(), "random"),
    ] {
        let index = index_of(&vectors);
        assert!(index.basis.is_some() && index.full.len() == 2);
        let mut total = 0.0;
        for q in 0..20usize {
            // Between a stored vector and another direction.
            let away = gaussian_unit(128, 90_000 + q as u64);
            let query = samples::normalised(vectors[q * 500].iter().zip(&away).map(|(a, b)| a + 0.8 * b).collect());
            let found = index.search(&query, 10, None);
            for (slot, score) in &found {
                let cosine: f32 = vectors[*slot as usize].iter().zip(&query).map(|(a, b)| a * b).sum();
                assert!((cosine - score).abs() < 1e-5);
            }
            assert!(found.is_sorted_by(|a, b| a.1 >= b.1));
            total += recall(&found, &exact(&vectors, &query, 10, |_| true));
        }
        // Of vectors that point anywhere none but the first is really near: the order of the others is noise.
        let bar = if kind == "random" { 0.95 } else { 0.99 };
        assert!(total / 20.0 >= bar, "{kind}: {}", total / 20.0);
    }
}

#[test]
fn what_is_searched_for_harder_is_found_as_well_or_better() {
    let vectors: Vec<Vec<f32>> = (0..80_000).map(|seed| gaussian_unit(64, seed)).collect();
    let index = index_of(&vectors);
    let queries: Vec<Vec<f32>> = (0..40).map(|seed| gaussian_unit(64, 100_000 + seed)).collect();
    let recalls = [1, 4, 40].map(|effort| {
        let found = |query: &Vec<f32>| index.search_harder(query, 100, None, effort);
        let recalls = queries.iter().map(|query| recall(&found(query), &exact(&vectors, query, 100, |_| true)));
        recalls.sum::<f32>() / queries.len() as f32
    });
    // With 40 times the candidates all are scored again.
    assert!(recalls.is_sorted() && recalls[0] < 0.97 && recalls[2] > 0.999, "{recalls:?}");
}

#[test]
fn what_is_near_is_found_whenever_it_was_added() {
    // All of one topic at one time: in the part that is scanned first, or not in it.
    for topic in [0..1_500, 5_000..6_500] {
        let mut vectors: Vec<Vec<f32>> = (0..12_000).map(|seed| gaussian_unit(64, seed)).collect();
        let about = gaussian_unit(64, 99_999);
        for vector in &mut vectors[topic] {
            *vector = samples::normalised(vector.iter().zip(&about).map(|(a, b)| a + 2.0 * b).collect());
        }
        // As many candidates as there are vectors of the topic, and some.
        let found = index_of(&vectors).search_harder(&about, 10, None, 2);
        assert!(recall(&found, &exact(&vectors, &about, 10, |_| true)) > 0.95);
    }
}

/// So many vectors that have only the components of one range.
fn of_topic(components: std::ops::Range<usize>, n: u64, seed: u64) -> Vec<Vec<f32>> {
    let only = |mut vector: Vec<f32>| {
        vector.iter_mut().enumerate().filter(|(at, _)| !components.contains(at)).for_each(|(_, x)| *x = 0.0);
        samples::normalised(vector)
    };
    (0..n).map(|at| only(gaussian_unit(DIM, seed + at))).collect()
}

/// The share of the ten nearest that are found to queries like those of a topic.
fn recall_of_topic(index: &DenseIndex, vectors: &[Vec<f32>], topic: std::ops::Range<usize>) -> f32 {
    let queries = of_topic(topic, 40, 900_000);
    let recalls =
        queries.iter().map(|query| recall(&index.search(query, 10, None), &exact(vectors, query, 10, |_| true)));
    recalls.sum::<f32>() / queries.len() as f32
}

#[test]
fn what_a_bank_was_first_about_does_not_decide_what_is_found_later() {
    // The first block has nothing of what all others differ in.
    let (first, later) = (0..48, 48..DIM);
    let vectors = [of_topic(first.clone(), 4_096, 0), of_topic(later.clone(), 20_480, 10_000)].concat();
    let mut index = index_of(&vectors);
    for written in ["as it came", "anew"] {
        assert_eq!(index.centres(), 3, "learned of one, two and four blocks");
        // What is near points anywhere within its topic, so the order of most is noise: the hardest case. With the
        // directions of the first block alone it is 0.64.
        let recalls = [later.clone(), first.clone()].map(|topic| recall_of_topic(&index, &vectors, topic));
        assert!(recalls[0] > 0.85 && recalls[1] > 0.97, "{written}: {recalls:?}");
        index.rewrite(0).unwrap();
    }
}

#[test]
fn a_query_scans_once_though_what_is_near_was_added_together() {
    let mut vectors = clustered(DIM, 40_000, 200, 12);
    let first = vectors[0].clone();
    let nearness = |vector: &Vec<f32>| vector.iter().zip(&first).map(|(a, b)| a * b).sum::<f32>();
    vectors.sort_by(|a, b| nearness(b).total_cmp(&nearness(a)));
    let mut index = index_of(&vectors);
    let ask = |index: &DenseIndex| (0..100).for_each(|q| assert_eq!(index.search(&vectors[q * 400], 5, None).len(), 5));
    ask(&index);
    assert!(index.scanned_twice() <= 5, "{}", index.scanned_twice());
    index.rewrite(20).unwrap();
    ask(&index);
    assert_eq!(index.scanned_twice(), 0, "in lists");
}

#[test]
fn a_small_set_is_walked_in_the_order_of_the_files() {
    let mut index = index_of(&clustered(32, 9_000, 20, 2));
    index.rewrite(10).unwrap();
    let rows = index.rows_of(&(0..9_000).step_by(100).collect());
    assert!(rows.len() == 90 && rows.is_sorted());
}

#[test]
fn every_kernel_gives_the_same_answers() {
    let vectors = clustered(100, 9_000, 50, 4);
    let mut index = index_of(&vectors);
    let mut answers = Vec::new();
    for kernels in Kernels::all() {
        index.kernels = kernels;
        answers.push((0..10).map(|q| index.search(&vectors[q * 700], 20, Some(&|s| s % 3 != 1))).collect::<Vec<_>>());
    }
    assert!(answers.iter().all(|answer| *answer == answers[0]));
}

#[test]
fn filters_and_deletes_hold_among_many() {
    let vectors = clustered(64, 9_000, 20, 2);
    let mut index = index_of(&vectors);
    for slot in (0..9_000).step_by(3) {
        assert!(index.remove(slot));
    }
    assert_eq!(index.len(), 6_000);
    for one_in in [2usize, 10, 100, 1000] {
        let passes = |slot: usize| slot.is_multiple_of(one_in) && !slot.is_multiple_of(3);
        let set: SlotSet = (0..9_000u32).filter(|slot| slot.is_multiple_of(one_in as u32)).collect();
        for q in 0..5 {
            let query = &vectors[q * 1_000 + 1];
            let expected = exact(&vectors, query, 10, passes);
            for found in
                [index.search(query, 10, Some(&|slot| passes(slot as usize))), index.search_in(query, 10, &set)]
            {
                assert!(found.iter().all(|(slot, _)| passes(*slot as usize)));
                assert!(recall(&found, &expected) >= 0.9, "one in {one_in}");
            }
        }
    }
}

#[test]
fn queries_that_mean_nothing_are_answered_with_nothing() {
    let index = index_of(&clustered(64, 5_000, 20, 2));
    for query in [vec![f32::NAN; 64], vec![f32::INFINITY; 64], vec![1.0; 63], Vec::new()] {
        assert!(index.search(&query, 5, None).is_empty());
        assert!(index.search_in(&query, 5, &SlotSet::from_iter([1])).is_empty());
    }
    assert_eq!(index.search(&[0.0; 64], 5, None).len(), 5);
    assert!(index.search(&[0.1; 64], 0, None).is_empty());
    assert!(index.search_in(&[0.1; 64], 5, &SlotSet::default()).is_empty());
    assert!(DenseIndex::new(MAX_DIM + 1).add(1, &gaussian_unit(MAX_DIM + 1, 1)) == Err(DenseError::TooWide));
}

#[test]
fn the_same_vector_many_times_is_found_and_ordered_by_slot() {
    let one = gaussian_unit(64, 1);
    let mut vectors = vec![one.clone(); 6_000];
    vectors.extend((0..3_000).map(|seed| gaussian_unit(64, 10 + seed)));
    let index = index_of(&vectors);
    let found: Vec<u32> = index.search(&one, 5, None).iter().map(|f| f.0).collect();
    assert_eq!(found, [0, 1, 2, 3, 4]);
    let found: Vec<u32> = index.search(&vectors[7_000], 1, None).iter().map(|f| f.0).collect();
    assert_eq!(found, [7_000]);
}

#[test]
fn a_partition_scans_a_part_and_finds_nearly_all() {
    let vectors = clustered(64, 20_000, 60, 8);
    let mut index = index_of(&vectors);
    let whole = index.probed(&index.basis.as_ref().unwrap().probe(&vectors[0])).iter().map(|b| b.1.rows).sum::<usize>();
    assert_eq!(whole, 20_000);
    for slot in (0..20_000).step_by(5) {
        index.remove(slot);
    }
    index.rewrite(40).unwrap();
    assert_eq!((index.len(), index.dead_rows()), (16_000, 0));
    // What is added later is in no list and always scanned.
    let late = gaussian_unit(64, 77);
    index.add(90_000, &late).unwrap();
    assert_eq!(index.search(&late, 1, None)[0].0, 90_000);
    let mut total = 0.0;
    for q in 0..40 {
        let query = &vectors[q * 500 + 1];
        let probed = index.probed(&index.basis.as_ref().unwrap().probe(query));
        let scanned: usize = probed.iter().filter(|(_, block)| block.centre > 0).map(|(_, block)| block.rows).sum();
        assert!(scanned < 16_000 * 2 / 3, "{scanned}");
        let found = index.search(query, 10, None);
        total += recall(&found, &exact(&vectors, query, 10, |slot| !slot.is_multiple_of(5)));
    }
    assert!(total / 40.0 >= 0.97, "{}", total / 40.0);
}

// ---- on disk

/// More than a short code has bits, so that directions are learned.
const DIM: usize = 96;

fn identity() -> EmbedderIdentity {
    EmbedderIdentity { name: "test".into(), revision: "1".into(), dim: DIM }
}

fn id(n: usize) -> [u8; 32] {
    *blake3::hash(&n.to_le_bytes()).as_bytes()
}

/// Two vectors a slot, as lessons have.
fn pair(n: usize) -> &'static [Vec<f32>; 2] {
    static PAIRS: OnceLock<Vec<[Vec<f32>; 2]>> = OnceLock::new();
    let make = |n: u64| [gaussian_unit(DIM, 2 * n), gaussian_unit(DIM, 2 * n + 1)];
    &PAIRS.get_or_init(|| (0..9_000).map(make).collect())[n]
}

/// Opens, claims what is there for slots 0..n, makes the rest anew, settles. Says how many were made, and what was
/// noted.
fn load(dir: &Path, n: usize) -> (DenseIndex, usize, Vec<String>) {
    let (mut index, notes) = DenseIndex::open(dir, &identity()).unwrap();
    let mut made = 0;
    for slot in 0..n {
        if !index.claim(slot as u32, &id(slot)) {
            add_pair(&mut index, slot);
            made += 1;
        }
    }
    index.settle().unwrap();
    (index, made, notes)
}

fn add_pair(index: &mut DenseIndex, slot: usize) {
    for (part, vector) in (0..).zip(pair(slot)) {
        index.add_keyed(slot as u32, &Key { id: id(slot), part, of: 2 }, vector).unwrap();
    }
}

/// Every slot is found by both of its vectors and by no other.
fn assert_holds(index: &DenseIndex, n: usize) {
    assert_eq!(index.len(), n);
    for slot in (0..n).step_by((n / 200).max(1)).chain([n - 1]) {
        for vector in pair(slot) {
            let found = index.search(vector, 1, None);
            assert!(found.len() == 1 && found[0].0 == slot as u32 && found[0].1 > 0.9999, "slot {slot}: {found:?}");
        }
    }
}

fn generation_dir(dir: &Path) -> PathBuf {
    let space = fs::read_dir(dir).unwrap().next().unwrap().unwrap().path();
    fs::read_dir(space).unwrap().next().unwrap().unwrap().path()
}

fn copy(from: &Path, to: &Path) {
    let target = to.join(from.parent().unwrap().file_name().unwrap()).join(from.file_name().unwrap());
    fs::create_dir_all(&target).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        fs::copy(entry.path(), target.join(entry.file_name())).unwrap();
    }
}

#[test]
fn what_was_added_before_or_after_settling_is_there_at_the_next_opening() {
    let dir = tempfile::tempdir().unwrap();
    let (mut index, made, notes) = load(dir.path(), 5_000);
    assert_eq!((made, notes.len()), (5_000, 0));
    assert_eq!(index.files.as_ref().unwrap().blocks(), 2);
    assert_eq!(index.basis.as_ref().unwrap().learned().count(), 2, "directions were learned, and again");
    // Dropped without a word, as by a kill.
    for slot in 5_000..7_000 {
        add_pair(&mut index, slot);
    }
    assert_eq!(index.files.as_ref().unwrap().blocks(), 3);
    drop(index);
    let (mut index, made, notes) = load(dir.path(), 7_000);
    assert_eq!((made, notes), (0, vec![]));
    assert_holds(&index, 7_000);
    add_pair(&mut index, 7_000);
    assert_holds(&index, 7_001);
    drop(index);
    assert_eq!(load(dir.path(), 7_001).1, 0);
}

#[test]
fn what_nobody_claims_is_gone_and_its_room_is_taken_back() {
    let dir = tempfile::tempdir().unwrap();
    drop(load(dir.path(), 9_000));
    let before = fs::metadata(generation_dir(dir.path()).join("cold")).unwrap().len();
    let (index, made, _) = load(dir.path(), 3_000);
    assert_eq!(made, 0);
    assert_holds(&index, 3_000);
    assert!(index.search(&pair(5_000)[0], 1, None)[0].1 < 0.99);
    drop(index);
    let after = fs::metadata(generation_dir(dir.path()).join("cold")).unwrap().len();
    assert!(after < before / 2, "{before} {after}");
    let (index, made, notes) = load(dir.path(), 3_000);
    assert_eq!((made, notes), (0, vec![]));
    assert_holds(&index, 3_000);
}

#[test]
fn an_index_that_keeps_no_exact_vectors_finds_the_same_and_stays_so() {
    let dir = tempfile::tempdir().unwrap();
    let (mut index, _) = DenseIndex::open_compact(dir.path(), &identity()).unwrap();
    (0..4_500).for_each(|slot| add_pair(&mut index, slot));
    index.settle().unwrap();
    index.rewrite(8).unwrap();
    index.settle().unwrap();
    drop(index);
    let (index, made, notes) = load(dir.path(), 4_500);
    assert_eq!((made, notes, index.shape.precision), (0, vec![], Precision::Compact));
    let found = (0..4_500).step_by(50).filter(|slot| {
        let found = index.search(&pair(*slot)[1], 1, None);
        found.first().is_some_and(|found| found.0 == *slot as u32 && (found.1 - 1.0).abs() < 0.02)
    });
    assert!(found.count() >= 85);
}

#[test]
fn only_the_unlogged_end_of_a_bulk_load_is_computed_again_and_only_once() {
    let dir = tempfile::tempdir().unwrap();
    let (mut index, _) = DenseIndex::open_compact(dir.path(), &identity()).unwrap();
    index.settle().unwrap();
    index.batch(|index| (0..2_500).for_each(|slot| add_pair(index, slot)));
    index.batch(|index| (2_500..2_510).for_each(|slot| add_pair(index, slot)));
    drop(index);
    for missing in [2_500 - BLOCK_ROWS / 2, 0] {
        let (index, made, notes) = load(dir.path(), 2_510);
        assert_eq!((made, notes), (missing, vec![]));
        assert_holds_nearly(&index, 2_510);
    }
}

#[test]
fn a_partition_is_there_at_the_next_opening() {
    let dir = tempfile::tempdir().unwrap();
    let (mut index, ..) = load(dir.path(), 5_000);
    index.rewrite(10).unwrap();
    index.settle().unwrap();
    add_pair(&mut index, 5_000);
    assert_holds_nearly(&index, 5_001);
    drop(index);
    let (index, made, notes) = load(dir.path(), 5_001);
    assert_eq!((made, notes), (0, vec![]));
    assert!(index.blocks().filter(|block| block.centre > 0).count() >= 10);
    assert!(index.shape.parted && index.shape.code_len() == DIM, "in lists a code tells of every component");
    assert_holds_nearly(&index, 5_001);
}

#[test]
fn a_background_rebuild_keeps_concurrent_changes_and_an_interrupted_one_loses_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let (index, ..) = load(dir.path(), 2_500);
    let space = generation_dir(dir.path()).parent().unwrap().to_owned();
    let generations = || fs::read_dir(&space).unwrap().count();
    assert!(index.freeze().unwrap().rebuilt(4, &|| false).unwrap().is_none());
    assert_eq!(generations(), 1);
    // A killed process runs no destructor.
    std::mem::forget(index.freeze().unwrap().rebuilt(4, &|| true).unwrap());
    assert_eq!(generations(), 2);
    drop(index);
    let (mut index, made, _) = load(dir.path(), 2_500);
    assert_eq!((made, generations()), (0, 1));

    let frozen = index.freeze().unwrap();
    index.batch(|index| (2_500..4_500).for_each(|slot| add_pair(index, slot)));
    let mut fresh = frozen.rebuilt(4, &|| true).unwrap().unwrap();
    index.remove(7);
    index.catch_up(&frozen, &mut fresh).unwrap();
    index.replace(fresh);
    assert_eq!((index.len(), index.similarity(&pair(7)[0], 7), generations()), (4_499, None, 1));
    index.batch(|index| add_pair(index, 4_500));
    drop((index, frozen));
    let (index, made, notes) = load(dir.path(), 4_501);
    assert_eq!((made, notes, index.shape.parted, index.shape.precision), (0, vec![], true, Precision::Packed));
    assert_holds_nearly(&index, 4_501);
}

#[test]
fn a_packed_index_is_claimed_in_one_pass_and_erases_by_its_shortened_ids() {
    let (dir, n) = (tempfile::tempdir().unwrap(), 5_000);
    let (mut index, ..) = load(dir.path(), n);
    let frozen = index.freeze().unwrap();
    let mut fresh = frozen.rebuilt(4, &|| true).unwrap().unwrap();
    index.catch_up(&frozen, &mut fresh).unwrap();
    index.replace(fresh);
    // One more slot has only the first of its two vectors, and another has both twice.
    index.add_keyed(n as u32, &Key { id: id(n), part: 0, of: 2 }, &pair(n)[0]).unwrap();
    add_pair(&mut index, 7);
    let is_on_disk = |slot: usize| {
        let files = ["cold", "log"].map(|name| fs::read(generation_dir(dir.path()).join(name)).unwrap());
        files.concat().windows(block::ID_PREFIX).any(|window| id(slot).starts_with(window))
    };
    drop(frozen);
    assert!(is_on_disk(40) && is_on_disk(4_990));
    index.erase(&HashSet::from([id(40), id(4_990)])).unwrap();
    assert!(!is_on_disk(40) && !is_on_disk(4_990));
    drop(index);

    let (mut index, notes) = DenseIndex::open(dir.path(), &identity()).unwrap();
    let slots: HashMap<_, _> = (0..=n).map(|slot| (id(slot)[..block::ID_PREFIX].to_vec(), slot as u32)).collect();
    // The catalogue file predates the last ten slots.
    let unclaimed = index.claim_all(n - 10, |ids| ids.iter().map(|id| slots.get(&id[..]).copied()).collect());
    assert_eq!((unclaimed, notes), (vec![40], vec![]));
    let later = (n - 10..=n).filter(|slot| !index.claim(*slot as u32, &id(*slot)));
    assert_eq!((Vec::from_iter(later), index.slots.rows(7).count()), (vec![4_990, n], 2));
    let is_second = |slot: usize| {
        ArrayView1::from(&index.last_vector(slot as u32).unwrap()).dot(&ArrayView1::from(&pair(slot)[1])) > 0.99
    };
    assert!((100..200).all(is_second));
    [40, 4_990].into_iter().for_each(|slot| add_pair(&mut index, slot));
    index.settle().unwrap();
    assert_holds_nearly(&index, n);
}

/// Every slot is there; a query that is a vector itself finds it in nearly all cases.
fn assert_holds_nearly(index: &DenseIndex, n: usize) {
    assert_eq!(index.len(), n);
    let found = (0..n).step_by(50).filter(|slot| {
        let found = index.search(&pair(*slot)[0], 1, None);
        found.first().is_some_and(|found| found.0 == *slot as u32 && found.1 > 0.9999)
    });
    assert!(found.count() * 100 >= n.div_ceil(50) * 95);
}

#[test]
fn a_lesson_with_only_some_of_its_vectors_is_not_claimed() {
    let dir = tempfile::tempdir().unwrap();
    let (mut index, ..) = load(dir.path(), 10);
    index.add_keyed(10, &Key { id: id(10), part: 0, of: 2 }, &pair(10)[0]).unwrap();
    drop(index);
    let (index, made, _) = load(dir.path(), 11);
    assert_eq!(made, 1);
    assert_holds(&index, 11);
}

#[test]
fn vectors_of_another_embedder_are_never_seen() {
    let dir = tempfile::tempdir().unwrap();
    drop(load(dir.path(), 20));
    for other in [
        EmbedderIdentity { revision: "2".into(), ..identity() },
        EmbedderIdentity { name: "tes".into(), ..identity() },
        EmbedderIdentity { dim: DIM + 1, ..identity() },
    ] {
        let (mut index, notes) = DenseIndex::open(dir.path(), &other).unwrap();
        assert!(notes.is_empty());
        assert!(!index.claim(0, &id(0)));
        index.settle().unwrap();
        assert!(index.is_empty());
    }
    // A directory put in the place of another's is not taken either.
    let own = generation_dir(dir.path());
    let away = tempfile::tempdir().unwrap();
    let other = EmbedderIdentity { revision: "2".into(), ..identity() };
    drop(DenseIndex::open(away.path(), &other).unwrap());
    let theirs = generation_dir(away.path());
    fs::remove_dir_all(&theirs).unwrap();
    fs::create_dir(&theirs).unwrap();
    for entry in fs::read_dir(&own).unwrap() {
        let entry = entry.unwrap();
        fs::copy(entry.path(), theirs.join(entry.file_name())).unwrap();
    }
    let (mut index, notes) = DenseIndex::open(away.path(), &other).unwrap();
    assert_eq!(notes.len(), 1);
    assert!(!index.claim(0, &id(0)));
    assert_eq!(load(dir.path(), 20).1, 0);
}

#[test]
fn a_file_cut_anywhere_loses_only_what_was_cut() {
    cut_files(5);
}

#[test]
fn flipped_bits_lose_a_block_or_a_vector_and_are_made_good() {
    flip_bits(5);
}

#[test]
#[ignore = "takes minutes"]
fn manual_files_are_damaged_at_every_place() {
    cut_files(1);
    flip_bits(1);
}

/// Cuts each file at every `stride`th of its places.
fn cut_files(stride: usize) {
    let master = tempfile::tempdir().unwrap();
    let n = 4_200;
    drop(load(master.path(), n));
    let own = generation_dir(master.path());
    let log_frame = VectorFrame::vector_frame(0, &Key { id: id(0), part: 0, of: 2 }, &pair(0)[0]).len();
    for (file, cuts) in [("log", 40), ("hot", 12), ("warm", 12), ("cold", 12), ("head", 6)] {
        let len = fs::metadata(own.join(file)).unwrap().len();
        for at in (0..cuts).step_by(stride) {
            // The last bytes one by one in the log, since there a frame ends every few hundred.
            let keep = if file == "log" { len - 1 - at * 27 } else { len * at / cuts };
            let dir = tempfile::tempdir().unwrap();
            copy(&own, dir.path());
            File::options().write(true).open(generation_dir(dir.path()).join(file)).unwrap().set_len(keep).unwrap();
            let (index, made, notes) = load(dir.path(), n);
            assert_holds(&index, n);
            match file {
                "log" => {
                    let frames = (len - keep).div_ceil(log_frame as u64);
                    assert_eq!(made as u64, frames.div_ceil(2), "log cut to {keep}");
                    assert_eq!(notes.is_empty(), keep.is_multiple_of(log_frame as u64));
                }
                "head" => assert_eq!(made, n),
                _ => assert!(made > 0),
            }
            drop(index);
            assert_eq!(load(dir.path(), n).1, 0, "{file} cut to {keep} was not made good");
        }
    }
}

/// Flips a bit at every `stride`th of twelve places in each file.
fn flip_bits(stride: usize) {
    let master = tempfile::tempdir().unwrap();
    let n = 4_200;
    drop(load(master.path(), n));
    let own = generation_dir(master.path());
    let shape = Shape { dim: DIM, precision: Precision::Exact, parted: false };
    for file in ["head", "hot", "warm", "cold", "log"] {
        let len = fs::metadata(own.join(file)).unwrap().len() as usize;
        for at in (0..12).step_by(stride) {
            let dir = tempfile::tempdir().unwrap();
            copy(&own, dir.path());
            let path = generation_dir(dir.path()).join(file);
            let mut bytes = fs::read(&path).unwrap();
            let place = len * at / 12 + 7;
            bytes[place] ^= 0x20;
            fs::write(&path, bytes).unwrap();
            let (index, made, _) = load(dir.path(), n);
            assert_eq!(index.len(), n);
            let key = file == "cold" && place % shape.cold_bytes() < shape.keys_bytes();
            if file == "warm" || file == "cold" && !key {
                // Found when a query reads it, by whichever lessons it hits: at most one vector is missing.
                assert_eq!(made, 0);
                for slot in 0..n {
                    let _ = index.similarity(&pair(0)[0], slot as u32);
                }
                let hit = index.damaged.lock().unwrap().clone();
                assert_eq!(hit.len(), 1, "byte {place}");
                // Noted with the next write, and embedded again at the next opening.
                let mut index = index;
                add_pair(&mut index, n);
                drop(index);
                let (index, made, _) = load(dir.path(), n + 1);
                assert_eq!(made, 1);
                assert_holds(&index, n + 1);
            } else {
                assert_holds(&index, n);
                drop(index);
                assert_eq!(load(dir.path(), n).1, 0);
            }
        }
    }
}

#[test]
fn a_generation_that_was_not_finished_is_passed_over() {
    let dir = tempfile::tempdir().unwrap();
    drop(load(dir.path(), 100));
    let unfinished = generation_dir(dir.path()).with_file_name("g2");
    fs::create_dir(&unfinished).unwrap();
    fs::write(unfinished.join("hot"), [1, 2, 3]).unwrap();
    let (index, made, notes) = load(dir.path(), 100);
    assert_eq!((made, notes.len()), (0, 1));
    assert_holds(&index, 100);
    assert!(!unfinished.exists());
}

#[test]
fn when_the_disk_refuses_the_index_goes_on_in_memory() {
    let dir = tempfile::tempdir().unwrap();
    let (mut index, ..) = load(dir.path(), 100);
    // The directory goes away: the log's replacement at the next full block fails.
    fs::remove_dir_all(dir.path()).unwrap();
    for slot in 100..5_000 {
        add_pair(&mut index, slot);
    }
    assert!(index.failed.is_some());
    assert_holds(&index, 5_000);
    fs::create_dir_all(dir.path()).unwrap();
    let (index, made, _) = load(dir.path(), 5_000);
    assert_eq!(made, 5_000);
    assert_holds(&index, 5_000);
}

/// A disk on which generations have no more than so many blocks, until this is dropped.
struct Full;

impl Full {
    fn at(blocks: usize) -> Self {
        file::ROOM.set(blocks);
        Full
    }
}

impl Drop for Full {
    fn drop(&mut self) {
        file::ROOM.set(usize::MAX);
    }
}

#[test]
fn a_block_that_was_logged_whole_and_never_written_is_there_at_the_next_opening() {
    let dir = tempfile::tempdir().unwrap();
    let n = BLOCK_ROWS / 2;
    let (mut index, ..) = load(dir.path(), n - 1);
    // As a kill between the log and the block leaves it.
    let full = Full::at(0);
    add_pair(&mut index, n - 1);
    assert!(!index.is_kept());
    drop(index);
    // With the disk still full it is all in memory.
    let (mut index, _) = DenseIndex::open(dir.path(), &identity()).unwrap();
    assert!((0..n).all(|slot| index.claim(slot as u32, &id(slot))));
    assert!(index.settle().is_err());
    add_pair(&mut index, n);
    assert_holds(&index, n + 1);
    drop((index, full));
    let (mut index, made, notes) = load(dir.path(), n);
    assert_eq!((made, notes), (0, vec![]));
    assert!(index.is_kept());
    for slot in n..n + 3 {
        add_pair(&mut index, slot);
    }
    assert_holds(&index, n + 3);
    drop(index);
    assert_eq!(load(dir.path(), n + 3).1, 0);
}

#[test]
fn where_the_disk_refuses_vectors_written_anew_the_old_ones_stay_and_new_ones_are_logged() {
    for lists in [0, 8] {
        let dir = tempfile::tempdir().unwrap();
        let (mut index, ..) = load(dir.path(), 9_000);
        let full = Full::at(1);
        assert!(index.rewrite(lists).is_err());
        assert!(index.is_kept() && index.full.is_empty());
        drop(index);
        // Most are claimed no more, so that opening writes the others anew.
        let (mut index, made, _) = load(dir.path(), 4_200);
        assert_eq!((made, index.files.as_ref().unwrap().blocks()), (0, 4), "as it was");
        let space = generation_dir(dir.path()).parent().unwrap().to_owned();
        assert_eq!(fs::read_dir(space).unwrap().count(), 1, "what was half written is gone");
        add_pair(&mut index, 4_200);
        assert!(index.is_kept());
        drop((index, full));
        let (index, made, notes) = load(dir.path(), 4_201);
        assert_eq!((made, notes), (0, vec![]));
        assert_eq!(index.files.as_ref().unwrap().blocks(), 2, "written anew once there is room");
        assert_holds(&index, 4_201);
    }
}

#[test]
fn a_kill_right_after_vectors_were_written_anew_loses_none() {
    let dir = tempfile::tempdir().unwrap();
    let (mut index, ..) = load(dir.path(), 3_000);
    index.rewrite(0).unwrap();
    drop(index);
    let (index, made, notes) = load(dir.path(), 3_000);
    assert_eq!((made, notes), (0, vec![]));
    assert_holds(&index, 3_000);
}

#[test]
fn an_erased_vector_leaves_no_byte_on_disk_and_takes_no_other_with_it() {
    let dir = tempfile::tempdir().unwrap();
    let n = 5_000;
    let (mut index, ..) = load(dir.path(), n);
    let bytes = |dir: &Path| -> Vec<u8> {
        let files = ["hot", "warm", "cold", "log"].map(|name| fs::read(generation_dir(dir).join(name)).unwrap());
        files.concat()
    };
    let has = |all: &[u8], wanted: &[u8]| all.windows(wanted.len()).any(|window| window == wanted);
    // One in the full block, and one in the block that is not full and so in the log.
    for slot in [40, 4_990] {
        let exact: Vec<u8> = pair(slot)[1].iter().take(8).flat_map(|x| x.to_le_bytes()).collect();
        let before = bytes(dir.path());
        assert!(has(&before, &id(slot)) && has(&before, &exact), "{slot}");
        index.erase(&HashSet::from([id(slot)])).unwrap();
        let after = bytes(dir.path());
        assert!(!has(&after, &id(slot)) && !has(&after, &exact), "{slot}");
        index.erase(&HashSet::from([id(slot)])).unwrap();
        assert_eq!(bytes(dir.path()), after, "what is erased is not erased again");
    }
    assert_eq!(index.len(), n - 2);
    for slot in [41, 4_991] {
        assert_eq!(index.search(&pair(slot)[0], 1, None)[0].0, slot as u32);
    }
    drop(index);
    // The next opening finds nothing damaged, and makes these two anew.
    let (index, made, notes) = load(dir.path(), n);
    assert_eq!((made, notes.len()), (2, 0), "{notes:?}");
    assert_holds(&index, n);
}

#[test]
fn vectors_under_an_erased_id_are_overwritten_though_no_slot_has_them() {
    let dir = tempfile::tempdir().unwrap();
    let n = 5_000;
    let (mut index, ..) = load(dir.path(), n);
    // One slot is given other vectors, one nothing any more; a third is not claimed at the next opening.
    for slot in [40, 4_990] {
        index.remove(slot as u32);
    }
    let key = Key { id: id(40), part: 0, of: 1 };
    index.add_keyed(40, &key, &pair(n)[0]).unwrap();
    drop(index);
    let (mut index, _) = DenseIndex::open(dir.path(), &identity()).unwrap();
    for slot in (0..n).filter(|slot| ![40, 41, 4_990].contains(slot)) {
        assert!(index.claim(slot as u32, &id(slot)), "{slot}");
    }
    index.settle().unwrap();
    index.erase(&HashSet::from([40, 41, 4_990].map(id))).unwrap();
    for name in ["hot", "warm", "cold", "log"] {
        let bytes = fs::read(generation_dir(dir.path()).join(name)).unwrap();
        for slot in [40, 41, 4_990] {
            assert!(!bytes.windows(32).any(|window| window == id(slot)), "{slot} in {name}");
        }
    }
    assert_eq!(index.len(), n - 3);
    assert_eq!(index.search(&pair(42)[0], 1, None)[0].0, 42);
}

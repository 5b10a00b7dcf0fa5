//! The record's format, its publication, and how records merge.

use std::collections::BTreeMap;

use data_encoding::HEXLOWER;
use folklore_protocol::{Record, Roster, results::is_graded_run_due};
use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};

use super::*;

fn payload(hex: &str) -> Vec<u8> {
    HEXLOWER.decode(hex.replace("LESSON", &"01".repeat(32)).replace(' ', "").as_bytes()).unwrap()
}

#[test]
fn the_encoding_is_fixed() {
    let mut own = LessonResults::default();
    own.count(Arm::Observed, None);
    own.count(Arm::Observed, Some(true));
    count(&mut own, Arm::Given, (0, 8));
    count(&mut own, Arm::Withheld, (4, 4));
    own.note_failed_run([0xaa; 32]);
    let publish = |is_public| {
        BankResults::default().unpublished(&id(OWNER), [(&lesson(1), &own)], &Roster::new(id(OWNER)), is_public)
    };
    let expected = |runs: &str| {
        let bytes = payload(&format!("01 01 LESSON 01 09 01 fb0001 08 00 00 04 04 0f {runs}"));
        [Extension::new(5, false, bytes).to_claim()]
    };
    assert_eq!(publish(false), expected(&format!("01 {}", "aa".repeat(32))));
    assert_eq!(publish(true), expected("00"));
}

#[test]
fn a_malformed_record_has_no_effect() {
    let lessons_in = |hex: &str, critical| {
        let record = History::default().say(1, Extension::new(5, critical, payload(hex)).to_claim());
        BankResults::default().add(&record).len()
    };
    let valid = "01 01 LESSON 00 020101 020101 000000 00";
    assert_eq!((lessons_in(valid, false), lessons_in(valid, true)), (1, 0));
    let four_runs = format!("01 01 LESSON 00 000000 000000 000000 04 {}", "aa".repeat(4 * 32));
    for (fault, hex) in [
        ("empty", ""),
        ("truncated", "01 01 LESSON 00 020101"),
        ("trailing byte", "01 01 LESSON 00 020101 020101 000000 00 00"),
        ("padded integer", "01 01 LESSON fb0000 020101 020101 000000 00"),
        ("huge list", "01 fdffffffffffffffff LESSON"),
        ("more passes than runs", "01 01 LESSON 00 020303 000000 000000 00"),
        ("bits beyond the runs", "01 01 LESSON 00 020104 000000 000000 00"),
        ("bits that miss a pass", "01 01 LESSON 00 020100 000000 000000 00"),
        ("more passes in trials than in all", "01 01 LESSON 00 020000 020203 000000 00"),
        ("more failures in trials than in all", "01 01 LESSON 00 020203 020000 000000 00"),
        ("too many failed runs", &four_runs),
    ] {
        assert_eq!(lessons_in(hex, false), 0, "{fault}");
    }
}

#[test]
fn claims_publish_everything_once_and_harm_first() {
    let mut own = BTreeMap::from_iter((2..60).map(|n| (lesson(n), trial((200, 300), (200, 300)))));
    own.insert(lesson(1), trial((0, 5), (5, 5)));
    let mut bank = History::default();
    let claims = |bank: &History| bank.results().unpublished(&id(OWNER), &own, &bank.roster(), false);
    let is_urgent =
        |bank: &History| bank.results().would_turn_bad(&lesson(1), &id(OWNER), &own[&lesson(1)], &bank.roster(), false);
    assert!(is_urgent(&bank));
    bank.say(OWNER, claims(&bank).remove(0));
    assert_eq!((bank.finding(), is_urgent(&bank)), (Finding::Hurts, false));
    for claim in claims(&bank) {
        bank.say(OWNER, claim);
    }
    assert_eq!((claims(&bank).len(), bank.results().lessons().count()), (0, own.len()));
}

#[test]
fn ten_thousand_runs_at_a_hundred_members_are_due_for_at_most_a_thousand_records() {
    assert!(is_graded_run_due(1));
    assert!(100 * (1..=100).filter(|count| is_graded_run_due(*count)).count() <= 1_000);
}

#[test]
fn a_rotation_neither_doubles_results_nor_lets_the_old_key_change_them() {
    let mut bank = History::with_members([1]);
    bank.report([1], &trial((3, 4), NONE)).rotate(1, 11);
    bank.report([1], &trial((0, 50), (50, 50)));
    assert_eq!((bank.shown(), bank.finding()), ((3, 4), Finding::Undecided));
    assert_eq!(bank.results().of_member(&lesson(1), &id(11), &bank.roster()), Some(&trial((3, 4), NONE)));
    bank.report([11], &trial((5, 6), NONE));
    assert_eq!((bank.shown(), bank.evaluate(false).sites), ((5, 6), 1));
}

#[test]
fn removing_a_member_takes_back_its_results() {
    let harm = trial((0, 50), (50, 50));
    let mut bank = History::with_members([1]);
    assert_eq!(bank.report([1], &harm).finding(), Finding::Hurts);
    bank.change(|roster| roster.remove(&id(1), "", |_| 100, None));
    assert_eq!(bank.evaluate(false), Evaluation::default());
    assert!(!bank.results().would_turn_bad(&lesson(1), &id(1), &harm, &bank.roster(), false));
    bank.change(|roster| roster.admit(&id(1)));
    assert_eq!(bank.finding(), Finding::Hurts);
}

#[test]
fn a_retired_member_keeps_the_results_that_it_had_published_until_it_is_removed() {
    let mut bank = History::with_members([1]);
    let last_seq = bank.say(1, claim_of(&[(1, trial((0, 50), (50, 50)))])).seq();
    bank.change(|roster| roster.retire(&id(1), |_| last_seq));
    assert_eq!(bank.finding(), Finding::Hurts);
    assert_eq!(bank.report([1], &trial((900, 950), (50, 950))).finding(), Finding::Hurts);

    bank.change(|roster| roster.remove(&id(1), "", |_| last_seq, None));
    assert_eq!(bank.evaluate(false), Evaluation::default());
    bank.change(|roster| roster.retire(&id(1), |_| last_seq));
    assert_eq!(bank.evaluate(false), Evaluation::default());
}

#[test]
fn a_site_that_reports_only_complaints_is_left_out_of_the_pass_rate() {
    let mut complaints = trial((0, 20), NONE);
    complaints.ungraded = 380;
    let mut bank = History::with_members([1, 2]);
    bank.report([1], &complaints).report([2], &trial((18, 20), NONE));
    let Evaluation { ungraded, complaints, outlier, .. } = bank.evaluate(false);
    assert_eq!((bank.shown(), complaints, ungraded, outlier), ((18, 20), 20, 380, None));
}

const LESSONS: u8 = 4;

fn below(rng: &mut ChaCha8Rng, limit: usize) -> usize {
    rng.next_u32() as usize % limit
}

/// Members and guests publish growing totals. One rotates and goes on with both keys, one is removed, and some sign
/// two records with one sequence number.
fn random_records(rng: &mut ChaCha8Rng) -> Vec<Record> {
    let mut bank = History::with_members(1..=3);
    let mut totals: BTreeMap<(u32, u8), LessonResults> = BTreeMap::new();
    let mut forks = Vec::new();
    for step in 0..40 {
        match step {
            15 => drop(bank.rotate(1, 6)),
            25 => drop(bank.change(|roster| roster.remove(&id(2), "", |_| 20, None))),
            _ => {}
        }
        let author = below(rng, 7) as u32;
        let n = below(rng, LESSONS.into()) as u8;
        let own = totals.entry((author, n)).or_default();
        for _ in 0..below(rng, 20) {
            let (arm, chance) = if below(rng, 2) == 0 { (Arm::Given, 2 * n + 1) } else { (Arm::Withheld, 4) };
            own.count(arm, Some(below(rng, 8) < chance.into()));
        }
        let seq = bank.say(author, claim_of(&[(n, own.clone())])).seq();
        if below(rng, 8) == 0 {
            forks.push(Record::sign(&key(author), BANK, seq, seq, claim_of(&[(n, trial((0, 9), (9, 9)))])).unwrap());
        }
    }
    [bank.0, forks].concat()
}

/// A way to merge records in their order of arrival.
type Merge = fn(&[Record]) -> BankResults;

fn merge(records: &[Record]) -> BankResults {
    History(records.to_vec()).results()
}

/// An injected bug: of an author's records about a lesson, the last to arrive wins.
fn merge_by_arrival(records: &[Record]) -> BankResults {
    let keyed = records.iter().map(|it| ((it.author(), BankResults::default().add(it)), it.clone()));
    merge(&Vec::from_iter(BTreeMap::from_iter(keyed).into_values()))
}

/// Whether a node that gets the seed's records shuffled and repeated, and one that gets only those that the roster
/// admits, evaluate them like a node that gets them in order. Also returns the findings.
fn nodes_agree(seed: u64, merge: Merge) -> (bool, Vec<Finding>) {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let records = random_records(&mut rng);
    let evaluate = |records: &[Record]| {
        let (results, roster) = (merge(records), Roster::new(id(OWNER)).with(records));
        let of_lesson = |n| [false, true].map(|is_public| results.evaluate(&lesson(n), &roster, is_public));
        Vec::from_iter((0..LESSONS).flat_map(of_lesson))
    };
    let mut shuffled = records.clone();
    shuffled.extend((0..20).map(|_| records[below(&mut rng, records.len())].clone()));
    for last in 1..shuffled.len() {
        shuffled.swap(last, below(&mut rng, last + 1));
    }
    let roster = Roster::new(id(OWNER)).with(&records);
    let admitted = Vec::from_iter(records.iter().filter(|record| roster.admits(record).is_ok()).cloned());
    let expected = evaluate(&records);
    let agree =
        merge(&shuffled) == merge(&records) && evaluate(&shuffled) == expected && evaluate(&admitted) == expected;
    (agree, expected.iter().map(|evaluation| evaluation.finding).collect())
}

#[test]
fn equal_records_give_equal_results_and_stops() {
    let mut seen = Vec::new();
    for seed in 0..100 {
        let (agree, findings) = nodes_agree(seed, merge);
        assert!(agree, "seed {seed}");
        seen.extend(findings);
    }
    for finding in [Finding::Undecided, Finding::Helps, Finding::Hurts, Finding::Contested] {
        assert!(seen.contains(&finding), "no seed gave {finding:?}");
    }
}

#[test]
fn merging_by_arrival_is_detected() {
    assert!((0..10).all(|seed| !nodes_agree(seed, merge_by_arrival).0));
}

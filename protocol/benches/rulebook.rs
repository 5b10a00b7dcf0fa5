//! What it costs to fold revisions, all at once and one at a time.
//!
//! `cargo bench -p folklore-protocol --bench rulebook`
//!
//! The records are decoded and verified already. Of each 100 revisions, 87 are rewrites, 8 edits, 3 rollbacks and 2
//! removals, after which a new rule takes the place. The single chain has no removals. Times are medians.
#![allow(clippy::disallowed_types, missing_docs, reason = "a benchmark reads the clock")]

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use folklore_protocol::{
    BankId, Claim, Evidence, Keypair, LessonId, Record, Roster,
    rulebook::{Change, Loss, Maker, Revision, RuleId, Rulebook},
};
use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};

const REPEATS: usize = 21;
const SIZES: [usize; 3] = [100, 1_000, 10_000];

#[derive(Debug, Clone, Copy, PartialEq)]
enum Kind {
    Rewrite,
    Edit,
    Removal,
    Rollback,
    Loss,
}

/// Which rule the next revision changes.
#[derive(Clone, Copy, PartialEq)]
enum Shape {
    /// One of 100.
    Playbook,
    /// A new one after each 20 revisions, so that only the history of other rules grows.
    ShortRules,
    Chain,
}

#[derive(Clone)]
struct Bank {
    seq: u64,
    /// Each rule's versions, the current one last.
    rules: Vec<Vec<LessonId>>,
}

fn key() -> Keypair {
    Keypair::from_seed(&[1; 32])
}

impl Bank {
    fn of(shape: Shape, revisions: usize) -> (Self, Vec<Record>) {
        let mut bank = Self { seq: 0, rules: vec![Vec::new(); 100] };
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let mut records = Vec::new();
        for number in 0..revisions {
            if shape == Shape::ShortRules && number % 20 == 0 {
                bank.rules[0].clear();
            }
            let rule = if shape == Shape::Playbook { number % 100 } else { 0 };
            let kind = match rng.next_u32() % 100 {
                _ if bank.rules[rule].len() < 2 => Kind::Rewrite,
                0..8 => Kind::Edit,
                8..11 => Kind::Rollback,
                11..13 if shape != Shape::Chain => Kind::Removal,
                _ => Kind::Rewrite,
            };
            records.extend(bank.revise(rule, kind));
        }
        (bank, records)
    }

    /// The revision's record, and the teaching of its new version.
    fn revise(&mut self, rule: usize, kind: Kind) -> Vec<Record> {
        let version = LessonId::of(&self.seq.to_le_bytes());
        let versions = &mut self.rules[rule];
        let rule = RuleId(versions.first().copied().unwrap_or(version));
        let head = versions.last().copied();
        let changes = match (kind, head) {
            (Kind::Removal, Some(version)) => vec![Change::Remove { version }],
            (Kind::Loss, Some(version)) => vec![Change::Lose { version, loss: Loss::Undone }],
            (Kind::Rollback, Some(head)) => {
                let original = versions[versions.len() - 2];
                vec![Change::Restore { rule, version, original }, Change::Undo { version: head }]
            }
            _ => vec![Change::Write { rule, version, parents: head.into_iter().collect(), follows: Vec::new() }],
        };
        let maker = if matches!(kind, Kind::Rewrite | Kind::Loss) { Maker::Writer } else { Maker::Person };
        let mut claims = Revision::new(maker, changes).to_claims().unwrap();
        if matches!(kind, Kind::Removal | Kind::Loss) {
            versions.clear();
        } else {
            versions.push(version);
            claims.push(Claim::Taught { lesson_id: version, evidence: Evidence::told("agent") });
        }
        let key = key();
        let sign = |claim| {
            self.seq += 1;
            Record::sign(&key, BankId([7; 32]), self.seq, 0, claim).unwrap()
        };
        claims.into_iter().map(sign).collect()
    }
}

/// Each teaching comes after its revision, so none has to be added again.
fn fold(book: &mut Rulebook, records: &[Record], roster: &Arc<Roster>) -> Duration {
    let start = Instant::now();
    records.iter().for_each(|record| drop(book.add(record)));
    let changed = book.update(roster);
    let took = start.elapsed();
    assert!(!changed.is_empty());
    took
}

fn median(measure: impl FnMut() -> Duration) -> Duration {
    let mut times = Vec::from_iter(std::iter::repeat_with(measure).take(REPEATS));
    times.sort_unstable();
    times[REPEATS / 2]
}

/// Each repeat first extends the rule by three rewrites, which are not timed.
fn one_more(kind: Kind, bank: &Bank, book: &Rulebook, roster: &Arc<Roster>) -> Duration {
    median(|| {
        let (mut bank, mut book) = (bank.clone(), book.clone());
        for _ in 0..3 {
            fold(&mut book, &bank.revise(0, Kind::Rewrite), roster);
        }
        fold(&mut book, &bank.revise(0, kind), roster)
    })
}

fn main() {
    let roster = Arc::new(Roster::new(key().author()));
    let kinds = [Kind::Rewrite, Kind::Edit, Kind::Removal, Kind::Rollback, Kind::Loss];
    println!("| history | revisions | fold all, ms | one more, µs: {kinds:?} |");
    for (name, shape) in
        [("short rules", Shape::ShortRules), ("100 rules", Shape::Playbook), ("one chain", Shape::Chain)]
    {
        for size in SIZES {
            let (bank, records) = Bank::of(shape, size);
            let all = median(|| fold(&mut Rulebook::new(false), &records, &roster));
            let mut book = Rulebook::new(false);
            fold(&mut book, &records, &roster);
            let micros = kinds.map(|kind| format!("{:.0}", one_more(kind, &bank, &book, &roster).as_secs_f64() * 1e6));
            println!("| {name} | {size} | {:.1} | {} |", all.as_secs_f64() * 1e3, micros.join(" | "));
        }
    }
}

//! `kill -9` at any moment loses nothing that was acknowledged, and leaves no half of a group, while several threads write,
//! others read and the database is being rewritten.

use std::{
    collections::HashSet,
    env,
    io::{BufRead, BufReader, Write},
    path::Path,
    process::{Command, Stdio},
    thread,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use folklore_protocol::{Outcome, RecordId};
use folklore_store::storage::bank::{Batch, OpenReport, Store};
use folklore_tests::inputs::Dice;

use crate::common::{counted, home, how_many, key, lesson, open, run, taught};

const ROLE: &str = "FOLKLORE_TEST_KILLED_WRITER";
/// Takes the moments of an earlier run, which said its seed, again.
const SEED: &str = "FOLKLORE_TEST_SEED";
/// Kills ordinarily, and when all are asked for.
const ROUNDS: (u32, u32) = (10, 200);
const WRITERS: u32 = 3;
const READERS: u32 = 2;
const GROUP: u32 = 20;
/// Bytes of the run in each group: several parts.
const RUN_BYTES: usize = 20_000;
/// Groups that a writer never gets to in one round.
const GROUPS: u32 = 10_000;
/// Longest time between the first signs of life and the kill.
const LONGEST_US: u64 = 300_000;

/// Opens a bank that was killed: it may have something to finish, and lacks nothing.
fn open_killed(dir: &Path) -> Store {
    let (store, report) = open(dir);
    let finished = |step: &String| step.contains("interrupted") || step.contains("unfinished");
    let OpenReport { steps, damaged, lost, restored, .. } = &report;
    let whole = steps.iter().all(finished) && damaged.is_empty() && *lost == 0 && restored.is_none();
    assert!(whole, "{report:#?}");
    store.add_bank(home()).unwrap();
    store
}

fn say(line: &str) {
    let mut out = std::io::stdout().lock();
    writeln!(out, "{line}").and_then(|()| out.flush()).unwrap();
}

fn write_on(store: &Store, first: u32) {
    for from in (0..GROUPS).map(|group| (first + group) * GROUP) {
        let batch = Batch {
            claims: (from..from + GROUP).map(|n| taught(&lesson(n))).collect(),
            runs: vec![run(from, Outcome::Failure, RUN_BYTES)],
            ..Batch::default()
        };
        let written = store.write(home().id, &key(1), 1, batch).unwrap();
        let ids: Vec<String> = written.records().map(|r| r.id().to_string()).collect();
        say(&format!("acknowledged {from} {}", ids.join(",")));
    }
}

/// Reads what is shown, in no order. What is shown can be read, with its body.
fn read_on(store: &Store, mut dice: Dice) {
    loop {
        let ids = store.record_ids(&home().id);
        if ids.is_empty() {
            thread::yield_now();
            continue;
        }
        let some: Vec<RecordId> = (0..GROUP).map(|_| ids[dice.below(ids.len() as u64) as usize]).collect();
        match store.records(&some) {
            Ok(read) if read.len() == some.len() && read.iter().all(|(_, body)| body.is_some()) => {}
            Ok(_) => say("misread: a record or its body is missing"),
            Err(error) => say(&format!("misread: {error}")),
        }
    }
}

/// Not a test of its own: what the parent starts and kills. Prints a line for each acknowledged group.
#[test]
#[ignore = "started by another test"]
fn subprocess_writer_to_be_killed() {
    let Ok(role) = env::var(ROLE) else { return };
    let (dir, round) = role.split_once('|').unwrap();
    let round: u32 = round.parse().unwrap();
    let store = open_killed(Path::new(dir));
    thread::scope(|scope| {
        let store = &store;
        for writer in 0..WRITERS {
            scope.spawn(move || write_on(store, (round * WRITERS + writer) * GROUPS));
        }
        for reader in 0..READERS {
            scope.spawn(move || read_on(store, Dice(u64::from(round * READERS + reader))));
        }
        scope.spawn(move || {
            loop {
                say("rewriting");
                match store.rewrite() {
                    Ok(_) => say("rewritten"),
                    // Writers may be faster than the copy.
                    Err(error) => say(&format!("not rewritten: {error}")),
                }
            }
        });
    });
}

/// What a killed process had said.
#[derive(Default)]
struct Said {
    acknowledged: Vec<(u32, Vec<RecordId>)>,
    misread: Vec<String>,
    rewritten: usize,
}

impl Said {
    /// Takes in a line. The test harness may put its own words in front, and the last line may be cut.
    fn hear(&mut self, line: &str) {
        self.rewritten += usize::from(line.ends_with("rewritten"));
        self.misread.extend(line.split_once("misread: ").map(|(_, rest)| rest.to_owned()));
        let group = line.split_once("acknowledged ").and_then(|(_, rest)| rest.split_once(' '));
        if let Some((from, ids)) = group {
            let ids: Vec<RecordId> = ids.split(',').filter_map(|id| id.parse().ok()).collect();
            if ids.len() == GROUP as usize {
                self.acknowledged.push((from.parse().unwrap(), ids));
            }
        }
    }
}

/// Starts the process, and kills it some time after it has written and begun to rewrite. False if it did not open the bank.
fn kill_after(dir: &Path, round: u32, pause: Duration, said: &mut Said) -> bool {
    let mut child = Command::new(env::current_exe().unwrap())
        .args(["kill::subprocess_writer_to_be_killed", "--ignored", "--exact", "--nocapture", "--test-threads=1"])
        .env(ROLE, format!("{}|{round}", dir.display()))
        .stdout(Stdio::piped())
        .stderr(Stdio::inherit())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines().map_while(Result::ok);
    let (mut wrote, mut rewrites) = (false, false);
    for line in lines.by_ref() {
        wrote |= line.contains("acknowledged ");
        rewrites |= line.ends_with("rewriting");
        said.hear(&line);
        if wrote && rewrites {
            break;
        }
    }
    // Read on meanwhile: a full pipe would hold the writers up.
    let rest = thread::scope(|scope| {
        let rest = scope.spawn(move || lines.collect::<Vec<String>>());
        thread::sleep(pause);
        child.kill().unwrap();
        child.wait().unwrap();
        rest.join().unwrap()
    });
    rest.iter().for_each(|line| said.hear(line));
    wrote && rewrites
}

#[test]
fn a_bank_killed_under_load_keeps_all_it_acknowledged_and_no_half_groups() {
    let dir = tempfile::tempdir().unwrap();
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_nanos() as u64;
    let seed = env::var(SEED).map_or(now, |seed| seed.parse().expect("a number"));
    let rounds = how_many(ROUNDS.0, ROUNDS.1);
    println!("{rounds} kills at moments drawn from {SEED}={seed}");
    let (mut dice, mut said, mut unopened) = (Dice(seed), Said::default(), 0);
    for round in 0..rounds {
        let pause = Duration::from_micros(dice.below(LONGEST_US));
        unopened += usize::from(!kill_after(dir.path(), round, pause, &mut said));
    }
    let store = open_killed(dir.path());
    let held: HashSet<RecordId> = store.record_ids(&home().id).into_iter().collect();
    let Said { acknowledged, misread, rewritten } = said;
    let lost = acknowledged.iter().flat_map(|(_, ids)| ids).filter(|id| !held.contains(id)).count();
    let setting = format!(
        "{rounds} kills, {WRITERS} writers, {READERS} readers, {rewritten} compactions, {} records acknowledged, seed {seed}",
        acknowledged.len() * GROUP as usize
    );
    counted("banks that did not open after a kill", unopened, &setting);
    counted("acknowledged records lost by kills", lost, &setting);
    assert_eq!((unopened, lost), (0, 0));
    assert!(misread.is_empty(), "{misread:#?}");
    for (from, _) in &acknowledged {
        let wanted = run(*from, Outcome::Failure, RUN_BYTES);
        assert_eq!(store.run(&wanted.digest).unwrap(), Some(wanted));
        assert!((*from..from + GROUP).all(|n| store.has_lesson(&lesson(n).id())));
    }
    // Groups are there as a whole: numbers have no gap, and records, bodies and runs go together.
    let counts = store.counts();
    assert_eq!(counts.records % GROUP as usize, 0);
    assert_eq!((counts.lessons, counts.runs), (counts.records, counts.records / GROUP as usize));
    let mut seqs = Vec::new();
    store.for_each_record(&home().id, |r| seqs.push(r.seq())).unwrap();
    assert_eq!(seqs, (1..=counts.records as u64).collect::<Vec<_>>());
    assert!(store.verify(|_| ()).unwrap().ok());
}

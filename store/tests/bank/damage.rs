//! Banks whose files were damaged: they always open, or say what to do, and lose at most what was hit.

use std::{
    collections::HashSet,
    env,
    fs::{self, File, OpenOptions as FileOptions},
    path::Path,
    process::Command,
    thread,
    time::{Duration, Instant},
};

use folklore_os::file::FileExt;
use folklore_protocol::{Claim, Outcome, Record, RecordId, UnverifiedRecord};
use folklore_store::storage::{
    bank::{Batch, Incoming, OpenOptions, OpenReport, Opened, Refilled, Store},
    error::OpenError,
    frame::{self, Frame, Key, Kind, Tree},
    runs::log::{Recorded, RunError},
};

use crate::common::{action, counted, home, how_many, key, lesson, new_run, open, open_clean, run, taught, teach};

/// Fills a bank over several openings, so that sled's snapshot covers only part of the log. Returns all record ids.
pub fn fill(dir: &Path, groups: u32, each: u32) -> Vec<RecordId> {
    let mut ids = Vec::new();
    for half in 0..2 {
        let store = open_clean(dir);
        for group in half * groups / 2..(half + 1) * groups / 2 {
            let batch = Batch {
                claims: (group * each..(group + 1) * each).map(|n| taught(&lesson(n))).collect(),
                runs: vec![run(group, Outcome::Failure, 3000)],
                ..Batch::default()
            };
            ids.extend(store.write(home().id, &key(1), 1, batch).unwrap().records().map(|r| r.id()));
        }
    }
    ids
}

pub fn copy(from: &Path, to: &Path) {
    let done = Command::new("cp").arg("-a").arg(from.join(".")).arg(to).status().unwrap();
    assert!(done.success());
}

/// Ids that were there and are not any more.
fn gone(store: &Store, ids: &[RecordId]) -> Vec<RecordId> {
    let held: HashSet<RecordId> = store.record_ids(&home().id).into_iter().collect();
    ids.iter().filter(|id| !held.contains(id)).copied().collect()
}

fn lost(store: &Store, ids: &[RecordId]) -> usize {
    gone(store, ids).len()
}

/// Checks that the report names the records, lessons and runs of [`fill`] that are gone, and no others.
fn names_what_is_gone(store: &Store, ids: &[RecordId], groups: u32, report: &OpenReport) -> bool {
    let named: Vec<RecordId> = report.lost_values.records.iter().map(|(id, _)| *id).collect();
    let lessons = (0..ids.len() as u32).map(|n| lesson(n).id()).filter(|id| !store.has_lesson(id));
    let runs = (0..groups).map(|n| run(n, Outcome::Failure, 3000).digest).filter(|d| store.run_outcome(d).is_none());
    let all = report.lines().join("\n");
    gone(store, ids) == named
        && lessons.collect::<Vec<_>>() == report.lost_values.lessons
        && runs.collect::<Vec<_>>() == report.lost_values.runs
        && named.iter().take(20).all(|id| all.contains(&id.to_string()))
}

/// Opens a bank that lacks none of these records.
fn open_whole(dir: &Path, ids: &[RecordId]) -> (Store, OpenReport) {
    let (store, report) = open(dir);
    println!("{:#?}", report.lines());
    assert_eq!(lost(&store, ids), 0, "{report:#?}");
    (store, report)
}

/// A bank that was damaged goes on: it takes writes, and reopens without a word about the damage.
pub fn goes_on(dir: &Path, store: Store) {
    assert!(store.verify(|_| ()).unwrap().ok(), "{:?}", store.verify(|_| ()));
    store.add_bank(home()).unwrap();
    store.write(home().id, &key(1), 1, teach([900_000])).unwrap();
    let held = store.counts();
    drop(store);
    let (store, report) = open(dir);
    assert!(report.is_clean(), "{report:#?}");
    assert_eq!(store.counts(), held);
}

#[test]
fn a_flipped_bit_loses_at_most_what_it_hit_and_is_told() {
    let master = tempfile::tempdir().unwrap();
    let ids = fill(master.path(), 20, 50);
    let len = used(&master.path().join("bank/db"));
    let (mut told, mut total_lost, mut most_lost, mut unnamed, mut unopened) = (0, 0, 0, 0, 0);
    let flips = u64::from(how_many(30, 200));
    for place in 0..flips {
        let dir = tempfile::tempdir().unwrap();
        copy(master.path(), dir.path());
        let at = (place * 2 + 1) * len / (2 * flips);
        flip(&dir.path().join("bank/db"), at);
        let (store, report) = match Store::open(dir.path(), OpenOptions::default()) {
            Ok(opened) => (opened.store, opened.report),
            Err(error) => {
                println!("flip at {at}: {error}");
                unopened += 1;
                continue;
            }
        };
        let gone = lost(&store, &ids);
        if gone > 1 || !names_what_is_gone(&store, &ids, 20, &report) {
            println!("flip at {at} of {len}: {gone} records lost\n{report:#?}");
            unnamed += 1;
        }
        total_lost += gone;
        most_lost = most_lost.max(gone);
        told += usize::from(!report.steps.is_empty());
        goes_on(dir.path(), store);
    }
    println!("{flips} flips in {len} bytes: {told} took recovery, {total_lost} records lost");
    counted("banks that did not open after a flipped bit", unopened, format!("{flips} flips"));
    counted("most records lost by one flipped bit", most_lost, format!("{flips} flips, {total_lost} lost in all"));
    counted("bit flips with unreported loss", unnamed, format!("{flips} flips, by record, lesson and run id"));
    assert_eq!((unopened, unnamed), (0, 0));
    assert!(most_lost <= 1);
    assert!(told > 0, "no flip hit anything: the test proves nothing");
}

/// Bytes of sled's file before the padding at its end.
pub fn used(path: &Path) -> u64 {
    fs::read(path).unwrap().iter().rposition(|b| *b != 0).map_or(0, |at| at as u64 + 1)
}

pub fn flip(path: &Path, at: u64) {
    let file = FileOptions::new().read(true).write(true).open(path).unwrap();
    let mut byte = [0];
    file.read_exact_at(&mut byte, at).unwrap();
    file.write_all_at(&[byte[0] ^ 0x10], at).unwrap();
}

/// Damages every copy of a frame that the raw file has.
pub fn rot(dir: &Path, wanted: impl Fn(&Frame<'_>) -> bool) {
    let db = dir.join("bank/db");
    let raw = fs::read(&db).unwrap();
    let copies: Vec<usize> = frame::carve(&raw).filter(|(_, frame)| wanted(frame)).map(|(at, _)| at).collect();
    assert!(!copies.is_empty());
    copies.iter().for_each(|at| flip(&db, *at as u64 + frame::HEADER_BYTES as u64 + 10));
}

pub fn is_record(frame: &Frame<'_>, id: RecordId) -> bool {
    frame.key.tree == Tree::Record && UnverifiedRecord::parse(frame.payload).is_ok_and(|record| record.id() == id)
}

#[test]
fn a_lost_record_is_named_and_said_to_be_back_when_it_is() {
    let master = tempfile::tempdir().unwrap();
    let ids = fill(master.path(), 6, 20);
    let (wanted, taught) = (ids[33], lesson(33).id());
    let dir = tempfile::tempdir().unwrap();
    copy(master.path(), dir.path());
    rot(dir.path(), |frame| is_record(frame, wanted));
    let (store, report) = open(dir.path());
    println!("{:#?}", report.lines());
    assert_eq!(report.lost_values.records, [(wanted, Some(taught))]);
    assert!(report.lost == 1 && report.lost_values.unnamed.is_empty(), "{report:#?}");
    let line = format!("lost: record {wanted} about lesson {taught}");
    assert!(report.lines().contains(&line), "{report:#?}");
    assert_eq!(store.refilled(), Refilled { back: 0, of: 1 });
    // A peer has it.
    let (peer, _) = open(master.path());
    let (record, body) = peer.records(&[wanted]).unwrap().remove(0);
    store.admit(home().id, vec![Incoming { record, body }]).unwrap();
    assert_eq!(store.refilled(), Refilled { back: 1, of: 1 });
    goes_on(dir.path(), store);
}

#[test]
fn steps_behind_a_damaged_one_are_told_and_the_run_goes_on_in_its_place() {
    let dir = tempfile::tempdir().unwrap();
    let store = open_clean(dir.path());
    let lease = store.begin_run(new_run("a"), 1).unwrap();
    for n in 1..=5 {
        store.record_step(&lease, n, &action(n), 1).unwrap();
    }
    drop(store);
    rot(dir.path(), |frame| frame.payload.windows(5).any(|bytes| bytes == b"act 3"));
    let (store, report) = open(dir.path());
    println!("{:#?}", report.lines());
    assert!(!report.is_clean());
    let numbers = |steps: &[Recorded]| steps.iter().map(|step| step.n).collect::<Vec<_>>();
    let held = store.checkpoint("a").unwrap();
    assert_eq!((numbers(&held.steps), held.info.lost_after, numbers(&held.beyond)), (vec![1, 2], Some(2), vec![4, 5]));
    assert_eq!(held.beyond[1].step, action(5));
    let lease = store.take_lease("a", 2).unwrap();
    store.record_step(&lease, 3, &action(9), 2).unwrap();
    let held = store.checkpoint("a").unwrap();
    assert_eq!((numbers(&held.steps), held.info.lost_after, held.beyond), (vec![1, 2, 3], None, vec![]));
    goes_on(dir.path(), store);
}

#[test]
fn no_lease_that_was_taken_over_comes_back_with_a_damaged_bank() {
    let dir = tempfile::tempdir().unwrap();
    let labelled = run(1, Outcome::Success, 300);
    let write = |store: &Store, run| {
        store.write(home().id, &key(1), 1, Batch { runs: vec![run], ..Batch::default() }).unwrap();
    };
    let store = open_clean(dir.path());
    write(&store, run(1, Outcome::Unknown, 300));
    let stalled = store.begin_run(new_run("a"), 1).unwrap();
    store.record_step(&stalled, 1, &action(1), 1).unwrap();
    let holder = store.take_lease("a", 2).unwrap();
    write(&store, labelled.clone());
    store.record_step(&holder, 2, &action(2), 2).unwrap();
    drop(store);
    // What took another's place: the head with the second lease, and the label.
    let replaced = |frame: &Frame<'_>| frame.generation as u32 > 0;
    rot(dir.path(), |frame| matches!(frame.key.tree, Tree::Log | Tree::Run) && replaced(frame));
    let (store, report) = open(dir.path());
    println!("{:#?}", report.lines());
    assert!(report.lost == 0 && report.damaged.is_empty(), "{report:#?}");
    for lease in [&stalled, &holder] {
        let refused = store.record_step(lease, 3, &action(3), 3).unwrap_err();
        assert!(matches!(refused, RunError::Fenced { .. }), "{refused}");
    }
    let said = report.lines().join("\n");
    assert!(said.contains("1 runs under way") && said.contains("folklore resume"), "{said}");
    assert_eq!(store.run_outcome(&labelled.digest), Some(Outcome::Unknown), "the label before the damaged one");
    assert!(said.contains("a run's label or a setting may be an older one"), "{said}");
    let next = store.take_lease("a", 4).unwrap();
    store.record_step(&next, 3, &action(3), 4).unwrap();
    assert_eq!(store.checkpoint("a").unwrap().steps.len(), 3);
    goes_on(dir.path(), store);
}

#[test]
fn what_is_lost_without_a_summary_is_counted_by_kind() {
    let dir = tempfile::tempdir().unwrap();
    let ids = fill(dir.path(), 6, 20);
    rot(dir.path(), |frame| is_record(frame, ids[5]) || is_record(frame, ids[50]));
    fs::remove_file(dir.path().join("bank.summary")).unwrap();
    let (store, report) = open(dir.path());
    assert_eq!(report.lost_values.unnamed, [(Some(Tree::Record), 2)]);
    assert!(report.lines().contains(&"lost: 2 records of unknown id".to_owned()), "{report:#?}");
    assert_eq!(store.refilled(), Refilled::default());
    goes_on(dir.path(), store);
}

#[test]
fn a_cut_file_is_noticed_and_what_is_left_is_kept() {
    let master = tempfile::tempdir().unwrap();
    let ids = fill(master.path(), 20, 50);
    let len = used(&master.path().join("bank/db"));
    let cuts: Vec<u64> = if how_many(0, 1) == 1 { (0..50).map(|n| n * 2).collect() } else { vec![98, 90, 50, 10, 0] };
    let (tried, mut unopened, mut wrong) = (cuts.len(), 0, 0);
    for percent in cuts {
        let dir = tempfile::tempdir().unwrap();
        copy(master.path(), dir.path());
        let db = dir.path().join("bank/db");
        let left = len * percent / 100;
        FileOptions::new().write(true).open(&db).unwrap().set_len(left).unwrap();
        // What any recovery could find: records whose bytes are in what is left of the file.
        let raw = fs::read(&db).unwrap();
        let findable: HashSet<u64> =
            frame::carve(&raw).filter(|(_, f)| f.key.tree == Tree::Record).map(|(_, f)| f.key.arrival).collect();
        let Ok(Opened { store, report }) = Store::open(dir.path(), OpenOptions::default()) else {
            unopened += 1;
            continue;
        };
        let gone = lost(&store, &ids);
        println!("cut to {percent} %: {gone} of {} records lost; {:?}", ids.len(), report.lines());
        let whole = gone == ids.len() - findable.len() && names_what_is_gone(&store, &ids, 20, &report);
        if !whole {
            println!("{report:#?}");
            wrong += 1;
        }
        assert!(report.restored.is_some(), "numbers jump after a loss\n{report:#?}");
        goes_on(dir.path(), store);
    }
    let setting = format!("{tried} cuts");
    counted("banks that did not open after truncation", unopened, &setting);
    counted("truncations with excess or unreported loss", wrong, setting);
    assert_eq!((unopened, wrong), (0, 0));
}

#[test]
fn every_single_file_may_be_missing() {
    let master = tempfile::tempdir().unwrap();
    let ids = fill(master.path(), 6, 20);
    let names = |dir: &Path| fs::read_dir(dir).unwrap().map(|e| e.unwrap().path()).collect::<Vec<_>>();
    let mut files = names(master.path());
    files.extend(names(&master.path().join("bank")));
    assert!(files.len() >= 7, "{files:?}");
    let (tried, mut wrong) = (files.len(), Vec::new());
    for file in files {
        let name = file.strip_prefix(master.path()).unwrap();
        let dir = tempfile::tempdir().unwrap();
        copy(master.path(), dir.path());
        let gone = dir.path().join(name);
        if gone.is_dir() {
            fs::remove_dir_all(&gone).unwrap()
        } else {
            fs::remove_file(&gone).unwrap()
        }
        let (store, report) = open(dir.path());
        println!("without {}: {:?}", name.display(), report.lines());
        let expected = if name == Path::new("bank") || name == Path::new("bank/db") { ids.len() } else { 0 };
        // More than a line can name are in a file.
        let listed = fs::read_to_string(dir.path().join("bank.lost")).unwrap_or_default();
        let named =
            || names_what_is_gone(&store, &ids, 6, &report) && ids.iter().all(|id| listed.contains(&id.to_string()));
        if lost(&store, &ids) != expected || (expected > 0 && !named()) {
            wrong.push(format!("without {}: {report:#?}\n{listed}", name.display()));
        }
        // All copies are noticed as such, so the numbers jump whatever is missing.
        assert!(report.restored.is_some(), "without {}\n{report:#?}", name.display());
        goes_on(dir.path(), store);
    }
    let setting = format!("{tried} files and directories, each missing once");
    counted("deleted files with excess or unreported loss", wrong.len(), setting);
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn rubbish_in_sleds_own_files_loses_nothing() {
    let master = tempfile::tempdir().unwrap();
    let ids = fill(master.path(), 6, 20);
    let snapshot = fs::read_dir(master.path().join("bank"))
        .unwrap()
        .map(|e| e.unwrap().file_name().into_string().unwrap())
        .find(|n| n.starts_with("snap."))
        .expect("a snapshot after the second opening");
    let spoil: [(&str, Vec<u8>); 5] = [
        (&snapshot, Vec::new()),
        (&snapshot, b"not a snapshot, but long enough to be read as one".to_vec()),
        ("conf", b"segment_size: nonsense\n".to_vec()),
        ("conf", Vec::new()),
        ("snap.0FFFFFFFFFFFFFFF.generating", Vec::new()),
    ];
    for (name, content) in spoil {
        let dir = tempfile::tempdir().unwrap();
        copy(master.path(), dir.path());
        fs::write(dir.path().join("bank").join(name), content).unwrap();
        let (store, report) = open(dir.path());
        println!("{name}: {:?}", report.lines());
        assert_eq!(lost(&store, &ids), 0, "{report:#?}");
        assert_eq!(store.run_count(), 6);
        goes_on(dir.path(), store);
    }
}

#[test]
fn a_frame_damaged_under_good_sled_is_named_and_put_aside() {
    let dir = tempfile::tempdir().unwrap();
    let ids = fill(dir.path(), 2, 10);
    {
        // Behind sled's checksums, as a bug or bad memory would do it.
        let db = bare_sled(dir.path());
        let (key, value) = db.scan_prefix([frame::PACK_LETTER]).nth(1).unwrap().unwrap();
        let mut value = value.to_vec();
        value[100] ^= 1;
        db.insert(key, value).unwrap();
        db.insert(b"strange", b"x").unwrap();
        db.flush().unwrap();
    }
    // The good frame of the same generation is still in the log.
    let (store, report) = open_whole(dir.path(), &ids);
    assert!(!report.is_clean());
    goes_on(dir.path(), store);
}

#[test]
fn a_value_that_no_rung_can_read_is_put_aside_once() {
    let dir = tempfile::tempdir().unwrap();
    let ids = fill(dir.path(), 2, 10);
    let key = Key::first(Tree::Run, 1_000);
    let frame = Frame { key, kind: Kind::Value, parts: 1, generation: 1 << 32, payload: b"no run" }.to_bytes();
    {
        let db = bare_sled(dir.path());
        db.insert(key.to_bytes(), frame.clone()).unwrap();
        db.flush().unwrap();
    }
    let (store, report) = open_whole(dir.path(), &ids);
    assert_eq!(report.damaged.len(), 1);
    assert!(report.damaged[0].key.contains("run 1000"), "{report:#?}");
    let kept = fs::read_dir(dir.path().join("bank.quarantine")).unwrap().next().unwrap().unwrap().path();
    let file = fs::read_dir(kept).unwrap().next().unwrap().unwrap().path();
    assert_eq!(fs::read(file).unwrap(), frame);
    goes_on(dir.path(), store);
}

#[test]
fn what_cannot_be_read_in_a_pack_is_left_out_of_it_and_its_neighbours_stay() {
    let dir = tempfile::tempdir().unwrap();
    let ids = fill(dir.path(), 2, 10);
    let key = Key::first(Tree::Record, 1_000);
    let frame = Frame { key, kind: Kind::Erased, parts: 1, generation: 1 << 32, payload: b"no id" }.to_bytes();
    {
        let db = bare_sled(dir.path());
        let (key, value) = db.scan_prefix([frame::PACK_LETTER]).last().unwrap().unwrap();
        db.insert(key, [&value[..], &frame].concat()).unwrap();
        db.flush().unwrap();
    }
    let (store, report) = open_whole(dir.path(), &ids);
    assert_eq!(report.damaged.len(), 1);
    assert!(report.damaged[0].key.contains("record 1000"), "{report:#?}");
    let lessons = ids.len() as u32;
    assert!((0..lessons).all(|n| store.lesson(&lesson(n).id()).unwrap() == Some(lesson(n))));
    goes_on(dir.path(), store);
}

/// Everything that a caller can see, so that two ways of opening can be compared.
fn all_of(store: &Store) -> impl PartialEq + std::fmt::Debug + use<> {
    let (mut records, mut lessons) = (Vec::new(), Vec::new());
    store.for_each_record(&home().id, |record| records.push(record.clone())).unwrap();
    store.for_each_lesson(|lesson| lessons.push(lesson.clone())).unwrap();
    let runs: Vec<_> = (0..3).flat_map(|n| store.runs_of_task(&format!("task {n}")).unwrap()).collect();
    (store.banks(), store.counts(), store.missing_bodies(&home().id), records, lessons, runs)
}

#[test]
fn a_bank_closed_in_good_order_opens_from_its_summary_and_shows_the_same_as_one_read_whole() {
    let dir = tempfile::tempdir().unwrap();
    fill(dir.path(), 6, 40);
    {
        let store = open_clean(dir.path());
        let strange = Record::sign(&key(2), home().id, 1, 1, taught(&lesson(1_000)).0).unwrap();
        store.admit(home().id, vec![Incoming { record: strange, body: None }]).unwrap();
        let withdrawn = Claim::Withdrawn { lesson_id: lesson(3).id(), reason: String::new() };
        store.write(home().id, &key(1), 1, Batch { claims: vec![(withdrawn, None)], ..Batch::default() }).unwrap();
    }
    let (store, report) = open(dir.path());
    assert!(report.from_summary && report.is_clean(), "{report:#?}");
    let quick = all_of(&store);
    // A stand is part of it: what was withdrawn is taught again, what was not is known.
    let again = Batch { skip_if_taught: true, ..teach([3, 4]) };
    assert_eq!(store.write(home().id, &key(1), 1, again).unwrap().records().count(), 1);
    let after = all_of(&store);
    drop(store);

    fs::remove_file(dir.path().join("bank.summary")).unwrap();
    let (store, report) = open(dir.path());
    assert!(!report.from_summary && report.is_clean(), "{report:#?}");
    assert_eq!(all_of(&store), after);
    assert_ne!(all_of(&store), quick);
    drop(store);
    let (store, report) = open(dir.path());
    assert!(report.from_summary, "{report:#?}");
    assert_eq!(all_of(&store), after);
    goes_on(dir.path(), store);
}

#[test]
fn a_run_that_rots_unseen_is_named_when_it_is_read_and_the_next_opening_looks_at_everything() {
    let dir = tempfile::tempdir().unwrap();
    let ids = fill(dir.path(), 6, 40);
    let db = dir.path().join("bank/db");
    let written = fs::metadata(&db).unwrap().modified().unwrap();
    let raw = fs::read(&db).unwrap();
    // All copies of it, so that there is no good one to be found.
    let wanted = run(2, Outcome::Failure, 3000);
    let copies: Vec<usize> = frame::carve(&raw)
        .filter(|(_, f)| f.key.tree == Tree::Run && f.payload.ends_with(&wanted.bytes))
        .map(|(at, _)| at)
        .collect();
    assert!(!copies.is_empty());
    copies.iter().for_each(|at| flip(&db, *at as u64 + 500));
    File::options().write(true).open(&db).unwrap().set_modified(written).unwrap();
    let (store, report) = open(dir.path());
    if report.from_summary {
        assert!(store.unreadable().is_empty());
        let error = store.run(&wanted.digest).unwrap_err();
        println!("{error}; {:?}", store.unreadable());
    }
    drop(store);
    let (store, _) = open_whole(dir.path(), &ids);
    assert_eq!(store.run_count(), 5);
    goes_on(dir.path(), store);
}

#[test]
fn a_summary_of_other_values_is_not_believed() {
    let dir = tempfile::tempdir().unwrap();
    let ids = fill(dir.path(), 6, 40);
    let db = dir.path().join("bank/db");
    let written = fs::metadata(&db).unwrap().modified().unwrap();
    let (before, raw) = (fs::metadata(&db).unwrap().len(), fs::read(&db).unwrap());
    // A record's bytes change, and the file looks as before, as with a bit that rots.
    let (at, _) = frame::carve(&raw).filter(|(_, f)| f.key.tree == Tree::Record).last().unwrap();
    flip(&db, at as u64 + 80);
    File::options().write(true).open(&db).unwrap().set_modified(written).unwrap();
    assert_eq!(fs::metadata(&db).unwrap().len(), before);
    let (store, report) = open(dir.path());
    println!("{:#?}", report.lines());
    assert!(lost(&store, &ids) <= 1, "{report:#?}");
    goes_on(dir.path(), store);
}

#[test]
fn an_interrupted_rebuild_is_finished_or_started_again() {
    let master = tempfile::tempdir().unwrap();
    let ids = fill(master.path(), 4, 10);
    // Between the two renames: the old directory is moved, the rebuilt one waits for its name.
    let dir = tempfile::tempdir().unwrap();
    copy(master.path(), dir.path());
    fs::rename(dir.path().join("bank"), dir.path().join("bank.rebuild")).unwrap();
    let (store, report) = open(dir.path());
    assert_eq!(lost(&store, &ids), 0, "{report:#?}");
    goes_on(dir.path(), store);
    // While it was being built.
    let dir = tempfile::tempdir().unwrap();
    copy(master.path(), dir.path());
    fs::create_dir(dir.path().join("bank.rebuild")).unwrap();
    fs::write(dir.path().join("bank.rebuild/db"), b"half").unwrap();
    let (store, report) = open(dir.path());
    assert_eq!(lost(&store, &ids), 0, "{report:#?}");
    goes_on(dir.path(), store);
}

/// The database behind the bank's back. Tries for a while, as the bank does: see [`SmallDisk::remount`].
pub fn bare_sled(dir: &Path) -> sled::Db {
    let until = Instant::now() + Duration::from_secs(30);
    loop {
        match sled::Config::new().path(dir.join("bank")).segment_size(8 << 20).open() {
            Ok(db) => return db,
            Err(error) => assert!(Instant::now() < until, "{error}"),
        }
        thread::sleep(Duration::from_millis(50));
    }
}

fn refused(dir: &Path) -> OpenError {
    match Store::open(dir, OpenOptions::default()) {
        Err(error) => error,
        Ok(opened) => panic!("opened: {:?}", opened.report),
    }
}

#[test]
#[cfg(unix)]
fn a_directory_that_cannot_be_made_or_written_is_one_clear_error() {
    use std::os::unix::fs::PermissionsExt;
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("file");
    fs::write(&file, b"").unwrap();
    let error = refused(&file.join("data"));
    assert!(error.to_string().contains("file/data"), "{error}");

    fs::set_permissions(dir.path(), fs::Permissions::from_mode(0o755)).unwrap();
    let (locked, full) = (dir.path().join("locked"), dir.path().join("full"));
    fs::create_dir(&locked).unwrap();
    let ids = fill(&full, 2, 10);
    let mode = |path: &Path, mode: u32| fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
    // A directory in which nothing may be made, a bank of which nothing may be written, and one that is not even shown.
    for (what, path, closed, open) in [
        ("a new bank", &locked, 0o500, 0o755),
        ("a bank to look at", &full, 0o555, 0o755),
        ("another's bank", &full, 0o000, 0o755),
    ] {
        let lock = path.join("bank.lock");
        mode(path, closed);
        if closed == 0o555 {
            mode(&lock, 0o444);
        }
        let error = refused_to_others(path);
        println!("{what}: {error}");
        mode(path, open);
        assert!(error.starts_with("Denied ") && error.contains("no permission to write"), "{what}: {error}");
        assert!(error.contains("give this user read and write access"), "{what}: {error}");
    }
    mode(&full.join("bank.lock"), 0o644);
    open_whole(&full, &ids);
    assert!(fs::read_dir(&locked).unwrap().next().is_none());
}

const OPENER: &str = "FOLKLORE_TEST_OPENED_BY_ANOTHER";
/// `nobody`, who owns nothing.
#[cfg(unix)]
const ANOTHER: u32 = 65_534;

/// Not a test of its own: opens a bank that may not be opened, and says why not.
#[test]
#[ignore = "started by another test"]
fn subprocess_opener_without_permission() {
    let Some(dir) = env::var_os(OPENER) else { return };
    let error = refused(Path::new(&dir));
    let kind = if matches!(error, OpenError::Denied { .. }) { "Denied" } else { "Another error" };
    println!("\nrefused: {kind} {error}");
}

/// What somebody is told who may not open a bank. No permission binds root, so then another user tries.
#[cfg(unix)]
fn refused_to_others(dir: &Path) -> String {
    use std::os::unix::{
        fs::{MetadataExt, PermissionsExt},
        process::CommandExt,
    };
    // Where this program lies the other may not look.
    let place = tempfile::tempdir().unwrap();
    fs::set_permissions(place.path(), fs::Permissions::from_mode(0o755)).unwrap();
    let program = place.path().join("opener");
    fs::copy(env::current_exe().unwrap(), &program).unwrap();
    let mut opener = Command::new(&program);
    opener
        .args(["damage::subprocess_opener_without_permission", "--ignored", "--exact", "--nocapture"])
        .env(OPENER, dir)
        .current_dir("/");
    if fs::metadata("/proc/self").unwrap().uid() == 0 {
        opener.uid(ANOTHER).gid(ANOTHER);
    }
    let ran = opener.output().unwrap();
    let said = String::from_utf8_lossy(&ran.stdout);
    said.lines().find_map(|line| line.strip_prefix("refused: ")).unwrap_or_else(|| panic!("{ran:?}")).to_owned()
}

/// Needs a file system of its own, so it mounts one where that is allowed.
struct SmallDisk(tempfile::TempDir);

impl SmallDisk {
    fn mount(options: &str) -> Option<Self> {
        let dir = tempfile::tempdir().unwrap();
        let mounted =
            Command::new("mount").args(["-t", "tmpfs", "-o", options, "tmpfs"]).arg(dir.path()).output().ok()?;
        mounted.status.success().then_some(Self(dir))
    }

    /// Tries for a while: a process that another test is just starting holds this one's files until it has become
    /// another program, and a disk with a file open for writing cannot be made read-only.
    fn remount(&self, options: &str) {
        let options = format!("remount,{options}");
        let until = Instant::now() + Duration::from_secs(30);
        loop {
            let told = Command::new("mount").args(["-o", &options]).arg(self.0.path()).output().unwrap();
            if told.status.success() {
                return;
            }
            let why = String::from_utf8_lossy(&told.stderr);
            assert!(Instant::now() < until, "{options}: {why}");
            thread::sleep(Duration::from_millis(50));
        }
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        Command::new("umount").arg(self.0.path()).status().ok();
    }
}

#[test]
#[ignore = "needs permission to mount"]
fn a_full_disk_stops_writing_loses_nothing_and_opens_again_with_room() {
    let disk = SmallDisk::mount("size=48m").expect("no permission to mount a small file system");
    let dir = disk.0.path().join("data");
    let store = open_clean(&dir);
    let mut acknowledged = Vec::new();
    let error = loop {
        let from = acknowledged.len() as u32;
        match store.write(home().id, &key(1), 1, teach(from..from + 500)) {
            Ok(written) => acknowledged.extend(written.records().map(|r| r.id())),
            Err(error) => break error,
        }
        assert!(acknowledged.len() < 1_000_000);
    };
    println!("full after {} records: {error}", acknowledged.len());
    assert!(error.to_string().contains("nothing acknowledged is lost"), "{error}");
    assert!(error.to_string().contains("the disk is full"), "{error}");
    // Nothing more is taken; what can be read is right, and what cannot is an error.
    assert_eq!(store.write(home().id, &key(1), 1, teach([1])).unwrap_err(), error);
    if let Err(error) = store.records(&acknowledged) {
        println!("reading meanwhile: {error}");
    }
    assert_eq!(lost(&store, &acknowledged), 0);
    drop(store);

    match Store::open(&dir, OpenOptions::default()) {
        Ok(opened) => assert_eq!(lost(&opened.store, &acknowledged), 0, "{:?}", opened.report),
        Err(error) => {
            println!("while full: {error}");
            assert!(matches!(error, OpenError::DiskFull { .. }), "{error:?}");
        }
    }
    disk.remount("size=200m");
    let (store, report) = open(&dir);
    println!("with room: {:?}", report.lines());
    assert_eq!(lost(&store, &acknowledged), 0, "{report:#?}");
    goes_on(&dir, store);
}

#[test]
#[ignore = "needs permission to mount"]
fn after_a_full_disk_has_room_again_writing_goes_on_by_itself() {
    let disk = SmallDisk::mount("size=16m").expect("no permission to mount a small file system");
    let dir = disk.0.path().join("data");
    let store = open_clean(&dir);
    let mut acknowledged = Vec::new();
    for round in 0..2u32 {
        if round > 0 {
            // Takes half of the new room, which is slow to fill with signed records.
            fs::write(disk.0.path().join("ballast"), vec![1; 24 << 20]).unwrap();
        }
        let error = loop {
            let from = acknowledged.len() as u32;
            match store.write(home().id, &key(1), 1, teach(from..from + 500)) {
                Ok(written) => acknowledged.extend(written.records().map(|r| r.id())),
                Err(error) => break error,
            }
            assert!(acknowledged.len() < 1_000_000);
        };
        assert!(error.to_string().contains("the disk is full"), "{error}");
        // A rewrite would only make it worse, and is refused.
        assert!(store.rewrite().is_err());
        disk.remount(["size=64m", "size=132m"][round as usize]);
        let until = Instant::now() + Duration::from_secs(60);
        while let Err(error) = store.writable() {
            assert!(Instant::now() < until, "{error}, {:?}", store.upkeep());
            thread::sleep(Duration::from_millis(100));
        }
        assert_eq!(store.upkeep().resumed, round + 1);
        assert_eq!(lost(&store, &acknowledged), 0);
        let read = store.records(&acknowledged).unwrap();
        assert!(read.len() == acknowledged.len() && read.iter().all(|(_, body)| body.is_some()));
    }
    println!("{} records acknowledged over two full disks", acknowledged.len());
    goes_on(&dir, store);
}

#[test]
#[ignore = "needs permission to mount"]
fn a_read_only_disk_is_one_clear_error() {
    let disk = SmallDisk::mount("size=64m").expect("no permission to mount a small file system");
    let dir = disk.0.path().join("data");
    let ids = fill(&dir, 2, 10);
    disk.remount("ro");
    let error = refused(&dir);
    assert!(matches!(error, OpenError::ReadOnly { .. }), "{error:?}");
    disk.remount("rw");
    let store = open_clean(&dir);
    assert_eq!(lost(&store, &ids), 0);
}

#[test]
fn a_report_that_is_clean_has_no_lines() {
    assert!(OpenReport::default().lines().is_empty());
}

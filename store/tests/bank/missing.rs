//! What was lost is known to every later opening, until it is back.

use std::{fs, path::Path};

use folklore_protocol::RecordId;
use folklore_store::storage::bank::{Incoming, OpenOptions, Refilled, Store};

use crate::{
    common::{home, key, lesson, open, open_clean, teach},
    damage::{fill, is_record, rot},
};

/// A bank that lost the records of these places, and a whole one to bring them back from.
fn damaged(lost: &[usize]) -> (tempfile::TempDir, tempfile::TempDir, Vec<RecordId>) {
    let (whole, dir) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let ids = fill(whole.path(), 6, 20);
    copy(whole.path(), dir.path());
    let lost: Vec<RecordId> = lost.iter().map(|at| ids[*at]).collect();
    rot(dir.path(), |frame| lost.iter().any(|id| is_record(frame, *id)));
    (dir, whole, lost)
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let path = entry.unwrap().path();
        let to = to.join(path.file_name().unwrap());
        if path.is_dir() { copy(&path, &to) } else { fs::copy(&path, &to).map(drop).unwrap() }
    }
}

fn bring_back(store: &Store, peer: &Store, ids: &[RecordId]) {
    let records = peer.records(ids).unwrap().into_iter().map(|(record, body)| Incoming { record, body });
    store.admit(home().id, records.collect()).unwrap();
}

#[test]
fn what_was_lost_is_known_to_every_later_opening_until_it_is_back() {
    let (dir, whole, lost) = damaged(&[5, 33, 70]);
    let (store, report) = open(dir.path());
    assert_eq!(report.lost, 3, "{report:#?}");
    drop(store);
    // Nothing is to be said of this opening, and the loss is not forgotten.
    let store = open_clean(dir.path());
    assert_eq!(store.refilled(), Refilled { back: 0, of: 3 });
    let told = store.still_lost().unwrap();
    assert!(store.may_lack() && lost.iter().all(|id| told.contains(&id.to_string())), "{told}");
    let (peer, _) = open(whole.path());
    bring_back(&store, &peer, &lost[..1]);
    assert_eq!(store.refilled(), Refilled { back: 1, of: 3 });
    drop(store);
    let store = open_clean(dir.path());
    assert_eq!(store.refilled(), Refilled { back: 0, of: 2 });
    bring_back(&store, &peer, &lost);
    assert_eq!((store.refilled(), store.still_lost()), (Refilled { back: 2, of: 2 }, None));
    drop(store);
    let store = open_clean(dir.path());
    assert!(!store.may_lack() && store.refilled() == Refilled::default());
    assert!(!dir.path().join("bank.lost").exists());
}

#[test]
fn a_loss_without_names_is_told_until_somebody_removes_the_list() {
    let (dir, _, _) = damaged(&[5, 50]);
    fs::remove_file(dir.path().join("bank.summary")).unwrap();
    drop(open(dir.path()));
    for _ in 0..2 {
        let told = open_clean(dir.path()).still_lost().unwrap();
        assert!(told.starts_with("2 records of unknown id, when ") && told.contains("remove "), "{told}");
    }
    fs::remove_file(dir.path().join("bank.lost")).unwrap();
    assert_eq!(open_clean(dir.path()).still_lost(), None);
}

#[test]
fn an_opening_that_fails_after_it_found_a_loss_leaves_it_to_the_next() {
    let (dir, _, lost) = damaged(&[119]);
    // Here a new marker is to be written.
    let in_the_way = dir.path().join("bank.marker-new");
    fs::create_dir(&in_the_way).unwrap();
    for _ in 0..2 {
        Store::open(dir.path(), OpenOptions::default()).map(|opened| opened.report).unwrap_err();
    }
    fs::remove_dir(&in_the_way).unwrap();
    let (store, report) = open(dir.path());
    println!("{:#?}", report.lines());
    assert!(store.still_lost().is_some_and(|told| told.contains(&lost[0].to_string())));
    // The number of the lost record is used, and no other record shows it.
    assert!(report.restored.is_some(), "{report:#?}");
    let written = store.write(home().id, &key(1), 1, teach([900])).unwrap();
    assert!(written.records().all(|record| record.seq() > 1 << 40));
    assert!(store.has_lesson(&lesson(900).id()));
}

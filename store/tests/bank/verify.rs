//! Checking the files of a bank that nobody has open.

use std::{collections::BTreeMap, fs, path::Path};

use folklore_protocol::{Record, RecordId};
use folklore_store::storage::{
    bank::{VerifyReport, verify_files},
    error::OpenError,
    frame::{self, Frame, Tree},
};

use crate::{
    common::{home, key, lesson, open, open_clean, taught},
    damage::{bare_sled, fill, is_record, rot},
};

/// Every file below a directory with its bytes.
fn files(dir: &Path) -> BTreeMap<String, Vec<u8>> {
    let mut all = BTreeMap::new();
    for entry in fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_string_lossy().into_owned();
        if path.is_dir() {
            all.extend(files(&path).into_iter().map(|(below, bytes)| (format!("{name}/{below}"), bytes)));
        } else {
            all.insert(name, fs::read(path).unwrap());
        }
    }
    all
}

/// Checks the files, and that this changes none of them.
fn verified(dir: &Path) -> VerifyReport {
    let before = files(dir);
    let report = verify_files(dir, |_| ()).unwrap();
    assert!(files(dir) == before, "a check changed something");
    report
}

/// Puts other bytes under a good hash in the place of a value, as a later writing.
fn plant(db: &sled::Db, tree: Tree, wanted: impl Fn(&Frame<'_>) -> bool, payload: &[u8]) {
    for entry in db.scan_prefix([frame::PACK_LETTER]) {
        let (key, pack) = entry.unwrap();
        let mut out = Vec::new();
        for (_, frame) in frame::carve(&pack) {
            let planted = Frame { payload, generation: frame.generation + 1, ..frame };
            let hit = frame.key.tree == tree && wanted(&frame);
            out.extend(if hit { planted.to_bytes() } else { frame.to_bytes() });
        }
        if out != pack.to_vec() {
            db.insert(key, out).unwrap();
        }
    }
    db.flush().unwrap();
}

#[test]
fn files_in_good_order_verify_and_one_who_has_the_bank_is_not_disturbed() {
    let dir = tempfile::tempdir().unwrap();
    let ids = fill(dir.path(), 6, 20);
    let report = verified(dir.path());
    assert!(report.ok(), "{report}");
    assert_eq!((report.records, report.lessons, report.runs), (ids.len(), ids.len(), 6));
    let store = open_clean(dir.path());
    assert!(matches!(verify_files(dir.path(), |_| ()), Err(OpenError::Locked { .. })));
    // Forgotten text is not missed.
    store.forget(&[lesson(7).id()]).unwrap();
    drop(store);
    let report = verified(dir.path());
    assert!(report.ok() && report.lessons == ids.len() - 1, "{report}");
    // Nor is anything after a crash, when there is no summary that was closed.
    let mut summary = fs::read(dir.path().join("bank.summary")).unwrap();
    summary.truncate(summary.len() - 10);
    fs::write(dir.path().join("bank.summary"), summary).unwrap();
    assert!(verified(dir.path()).ok());
}

#[test]
fn the_files_of_a_rewrite_that_was_cut_short_between_its_renames_verify() {
    let dir = tempfile::tempdir().unwrap();
    let ids = fill(dir.path(), 2, 20);
    let at = |name: &str| dir.path().join(name);
    // The first name was durable and the copy's was not.
    fs::rename(at("bank"), at("bank.old")).unwrap();
    let report = verified(dir.path());
    assert!(report.ok() && report.records == ids.len(), "{report}");
    // Both are there, and the copy is what an opening takes.
    fs::rename(at("bank.old"), at("bank.rebuild")).unwrap();
    fs::create_dir(at("bank.old")).unwrap();
    fs::write(at("bank.old/db"), b"the one before").unwrap();
    let report = verified(dir.path());
    assert!(report.ok() && report.records == ids.len(), "{report}");
    let (store, _) = open(dir.path());
    assert_eq!(store.record_count(&home().id), ids.len());
}

#[test]
fn what_is_wrong_in_files_is_named_though_they_do_not_open() {
    let dir = tempfile::tempdir().unwrap();
    let ids = fill(dir.path(), 6, 20);
    {
        let (store, _) = open(dir.path());
        let record = store.record(&ids[3]).unwrap().unwrap();
        drop(store);
        let mut forged = record.bytes().to_vec();
        *forged.last_mut().unwrap() ^= 1;
        let db = bare_sled(dir.path());
        plant(&db, Tree::Record, |frame| is_record(frame, ids[3]), &forged);
        let wanted = lesson(8).bytes().to_vec();
        plant(&db, Tree::Lesson, |frame| frame.payload == wanted, lesson(999).bytes());
    }
    rot(dir.path(), |frame| is_record(frame, ids[30]));
    // Nothing that sled would take.
    fs::write(dir.path().join("bank/conf"), b"segment_size: nonsense\n").unwrap();

    let report = verified(dir.path());
    println!("{:#?}", report.wrong);
    let named = |what: String, why: &str| report.wrong.iter().any(|line| line.contains(&what) && line.contains(why));
    let (forged, gone): (RecordId, RecordId) = (ids[3], ids[30]);
    assert!(named(format!("record {forged}"), "signature"), "{report}");
    assert!(named(format!("the text of lesson {}", lesson(8).id()), "another value is in its place"), "{report}");
    assert!(named(format!("record {gone}"), "missing"), "{report}");
    assert_eq!((report.wrong.len(), report.records, report.lessons), (3, ids.len() - 2, ids.len()));
}

#[test]
fn a_record_of_another_that_is_forged_is_found_without_a_name_for_it() {
    let dir = tempfile::tempdir().unwrap();
    fill(dir.path(), 2, 10);
    let record = Record::sign(&key(2), home().id, 1, 1, taught(&lesson(500)).0).unwrap();
    let mut forged = record.bytes().to_vec();
    *forged.last_mut().unwrap() ^= 1;
    let key = frame::Key::first(Tree::Record, 1_000);
    let frame = Frame { key, kind: frame::Kind::Value, parts: 1, generation: 1 << 32, payload: &forged }.to_bytes();
    let db = bare_sled(dir.path());
    let (key, value) = db.scan_prefix([frame::PACK_LETTER]).last().unwrap().unwrap();
    db.insert(key, [&value[..], &frame].concat()).unwrap();
    db.flush().unwrap();
    drop(db);
    let report = verified(dir.path());
    assert!(report.wrong.len() == 1 && report.wrong[0].starts_with("record 1000: "), "{report}");
}

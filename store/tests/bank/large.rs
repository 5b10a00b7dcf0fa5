//! What only large stores do: compress their packs, and open without reading all of them.

use std::{fs, ops::Range, path::Path};

use folklore_protocol::{Lesson, LessonDraft};
use folklore_store::storage::bank::{Batch, Store, verify_files};

use crate::{
    common::{home, how_many, key, lesson, open, open_clean, taught},
    damage::{copy, flip, goes_on, used},
};

const MAGIC: &[u8] = b"FLZ\x01";
/// The most lessons of [`prose`] that a pack holds.
const PACK_LESSONS: usize = 16;

fn prose(n: u32) -> Lesson {
    let content =
        format!("Service <{n}> reads its settings once. Restart it after a change, or it keeps the old ones.");
    Lesson::new(LessonDraft { content: content.repeat(3), ..lesson(0).fields().clone() }).unwrap()
}

fn teach(store: &Store, numbers: Range<u32>) {
    let claims = numbers.map(|n| taught(&prose(n))).collect();
    store.write(home().id, &key(1), 1, Batch { claims, ..Batch::default() }).unwrap();
}

fn assert_holds(store: &Store, numbers: Range<u32>) {
    numbers.map(prose).for_each(|lesson| assert_eq!(store.lesson(&lesson.id()).unwrap(), Some(lesson)));
    assert!(store.verify(|_| ()).unwrap().ok());
}

/// The position and the decompressed bytes of each copy of a compressed pack in the database file.
fn compressed_packs(dir: &Path) -> Vec<(u64, Vec<u8>)> {
    let raw = fs::read(dir.join("bank/db")).unwrap();
    let expand = |at: usize| {
        let len = u32::from_le_bytes(raw[at + 4..at + 8].try_into().unwrap()) as usize;
        Some((at as u64, zstd::decode_all(raw.get(at + 40..at + 40 + len)?).ok()?))
    };
    raw.windows(MAGIC.len()).enumerate().filter(|(_, it)| *it == MAGIC).filter_map(|(at, _)| expand(at)).collect()
}

fn mentions(bytes: &[u8], n: u32) -> bool {
    String::from_utf8_lossy(bytes).contains(&format!("Service <{n}>"))
}

#[test]
fn plain_and_compressed_packs_are_read_together_and_compaction_compresses_all() {
    let (dir, restored) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let store = open_clean(dir.path());
    teach(&store, 0..300);
    let plain = store.upkeep().live_bytes;
    assert!(compressed_packs(dir.path()).is_empty());
    store.compress_packs();
    teach(&store, 300..600);
    assert!(store.upkeep().live_bytes < plain * 3 / 2);
    let mut entries = Vec::new();
    let keep = |entry: &[u8]| {
        entries.push(entry.to_vec());
        Ok(())
    };
    store.dump(keep).unwrap();
    let counts = Store::load_dump(&restored.path().join("copy"), entries.into_iter().map(Ok), None, &[], |_| false);
    assert_eq!(counts.unwrap(), store.counts());
    drop(store);
    let files = verify_files(dir.path(), |_| ()).unwrap();
    assert_eq!((files.ok(), files.lessons, files.records), (true, 600, 600));
    for from_summary in [true, false] {
        let (store, report) = open(dir.path());
        assert_eq!((report.is_clean(), report.from_summary), (true, from_summary));
        assert_holds(&store, 0..600);
        drop(store);
        fs::remove_file(dir.path().join("bank.summary")).unwrap();
    }
    let store = open_clean(dir.path());
    store.compress_packs();
    store.rewrite().unwrap();
    assert!(store.upkeep().live_bytes < plain);
    assert_holds(&store, 0..600);
}

#[test]
fn a_forgotten_lesson_leaves_no_compressed_copy() {
    let dir = tempfile::tempdir().unwrap();
    let store = open_clean(dir.path());
    store.compress_packs();
    teach(&store, 0..100);
    let is_on_disk = |n| compressed_packs(dir.path()).iter().any(|(_, pack)| mentions(pack, n));
    assert!(is_on_disk(40));
    store.forget(&[prose(40).id()]).unwrap();
    assert_eq!(store.lesson(&prose(40).id()).unwrap(), None);
    [0..40, 41..100].into_iter().for_each(|numbers| assert_holds(&store, numbers));
    drop(store);
    assert!(!is_on_disk(40) && is_on_disk(41) && !mentions(&fs::read(dir.path().join("bank/db")).unwrap(), 40));
}

#[test]
fn a_flipped_bit_loses_at_most_one_compressed_pack_and_names_its_lessons() {
    let master = tempfile::tempdir().unwrap();
    for half in [0, 300] {
        let store = open_clean(master.path());
        store.compress_packs();
        (half..half + 300).step_by(50).for_each(|first| teach(&store, first..first + 50));
    }
    let flips = u64::from(how_many(12, 200));
    let len = used(&master.path().join("bank/db"));
    let mut places: Vec<Vec<u64>> = (0..flips).map(|n| vec![(2 * n + 1) * len / (2 * flips)]).collect();
    // sled keeps earlier copies of most packs, so a single flip may lose nothing.
    let copies = compressed_packs(master.path()).into_iter().filter(|(_, pack)| mentions(pack, 123));
    places.push(copies.map(|(at, _)| at + 100).collect());
    let mut lost = Vec::new();
    for places in places {
        let dir = tempfile::tempdir().unwrap();
        copy(master.path(), dir.path());
        places.iter().for_each(|at| flip(&dir.path().join("bank/db"), *at));
        let (store, report) = open(dir.path());
        lost = (0..600).map(|n| prose(n).id()).filter(|id| !store.has_lesson(id)).collect();
        assert!(lost.len() <= PACK_LESSONS && lost == report.lost_values.lessons, "{places:?}: {report:#?}");
        goes_on(dir.path(), store);
    }
    assert!(lost.contains(&prose(123).id()));
}

#[test]
fn damage_to_a_large_store_is_found_at_opening_if_recent_and_else_when_it_is_read() {
    const LESSONS: u32 = 80_000;
    const SEGMENT_BYTES: usize = 8 << 20;
    let dir = tempfile::tempdir().unwrap();
    let (store, path) = (open_clean(dir.path()), dir.path().join("bank/db"));
    for first in (0..LESSONS).step_by(2_000) {
        store.put_bodies(&Vec::from_iter((first..first + 2_000).map(prose))).unwrap();
    }
    let live_bytes = store.upkeep().live_bytes;
    drop(store);
    let copies = |raw: &[u8], n: u32| -> Vec<usize> {
        regex::bytes::Regex::new(&format!("Service <{n}>")).unwrap().find_iter(raw).map(|it| it.start()).collect()
    };
    // Bit rot changes neither a file's identity nor its time.
    let rot = |n| {
        let modified = fs::metadata(&path).unwrap().modified().unwrap();
        copies(&fs::read(&path).unwrap(), n).into_iter().for_each(|at| flip(&path, at as u64));
        fs::File::options().write(true).open(&path).unwrap().set_modified(modified).unwrap();
    };
    // sled itself reads its newest segments at opening. A header has the segment's log position, inverted.
    let raw = fs::read(&path).unwrap();
    let position =
        |at: usize| i64::from_le_bytes(raw[at - at % SEGMENT_BYTES + 4..][..8].try_into().unwrap()) ^ i64::MAX;
    let newest = (0..raw.len()).step_by(SEGMENT_BYTES).map(position).filter(|it| *it < i64::MAX).max().unwrap();
    let is_old = |n: &u32| copies(&raw, *n).into_iter().all(|at| position(at) < newest - SEGMENT_BYTES as i64);
    let (old, recent) = ((1_000..13_000).step_by(500).find(is_old).unwrap(), LESSONS - 1_000);

    rot(old);
    let (store, report) = open(dir.path());
    assert!(report.is_clean() && report.from_summary, "{:#?}", report.lines());
    assert_eq!((store.counts().lessons, store.upkeep().live_bytes), (LESSONS as usize, live_bytes));
    assert!(store.lesson(&prose(old).id()).is_err() && !store.unreadable().is_empty());
    drop(store);
    let (store, report) = open(dir.path());
    assert_eq!(report.lost_values.lessons, [prose(old).id()], "{:#?}", report.lines());
    drop(store);
    rot(recent);
    let report = open(dir.path()).1;
    assert!(report.steps.iter().any(|step| step.contains("salvaged")), "{:#?}", report.lines());
}

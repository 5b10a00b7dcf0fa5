//! Full verification for `doctor`, of an open store or of a stopped node's files.

use std::{collections::BTreeMap, fmt, path::Path, sync::atomic::Ordering};

use folklore_protocol::{LessonId, RecordId, RunDigest, UnverifiedRecord};

use super::{
    Store,
    count::{CountFileState, ValueCount},
    facts::Fact,
    group_commit::BETWEEN,
    index::Index,
    lost::{self, Lost},
    read::{BLOCK, Reader},
    scan::{Damaged, Scan},
    sled_support::guarded,
    summary::Summary,
};
use crate::{
    parallel::for_each_in_order,
    run::digest_hex,
    storage::{
        bank::recover::{self, Paths, Salvage, SalvagedValue},
        error::{OpenError, ReadError, open_io},
        frame::{Key, Kind, RUN_PART_BYTES, Tree},
        runs::RunRow,
    },
};

/// Results of a full verification.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct VerifyReport {
    /// Records whose hash and signature are good.
    pub records: usize,
    /// Bodies whose hash is good and that read as lessons.
    pub lessons: usize,
    /// Runs that read back whole.
    pub runs: usize,
    /// One description per problem found.
    pub wrong: Vec<String>,
}

impl VerifyReport {
    /// Whether nothing is wrong.
    pub fn ok(&self) -> bool {
        self.wrong.is_empty()
    }
}

impl fmt::Display for VerifyReport {
    /// Lists the first [`MAX_SHOWN`] problems, or the verified counts if there are none.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { records, lessons, runs, wrong } = self;
        if self.ok() {
            return write!(f, "{records} records, {lessons} lessons, {runs} runs: all hashes and signatures are valid");
        }
        f.write_str(&wrong.iter().take(MAX_SHOWN).map(String::as_str).collect::<Vec<_>>().join("; "))?;
        match wrong.len().saturating_sub(MAX_SHOWN) {
            0 => Ok(()),
            more => write!(f, "; and {more} more"),
        }
    }
}

/// Verification progress.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct VerifyProgress {
    /// Values checked.
    pub done: usize,
    /// Values to check.
    pub total: usize,
}

impl VerifyProgress {
    /// Counts one value, and reports now and then.
    fn advance(&mut self, report: &mut impl FnMut(Self)) {
        self.done += 1;
        if self.done.is_multiple_of(PROGRESS_EVERY) || self.done == self.total {
            report(*self);
        }
    }
}

/// Most problems listed in one line.
const MAX_SHOWN: usize = 100;

/// Values between progress reports: about a quarter of a second.
const PROGRESS_EVERY: usize = 10_000;

impl Store {
    /// Verifies every frame's checksum, record's signature and body's id, and that the database matches the value
    /// count. Reads the whole store on all cores, at 50 µs of CPU time per record. Calls `progress` periodically.
    ///
    /// # Errors
    /// When the database cannot be read at all. Single damaged values are in the report.
    pub fn verify(&self, mut progress: impl FnMut(VerifyProgress)) -> Result<VerifyReport, ReadError> {
        let mut report = VerifyReport::default();
        let values = {
            let durable = self.0.queue.durable();
            let index = self.index();
            let records = index.records.iter().map(|(arrival, id)| (arrival, CheckTarget::Record(id)));
            let lessons = index.lessons.iter().map(|(arrival, id)| (arrival, CheckTarget::Lesson(id)));
            let runs = index.runs.iter().map(|(digest, run)| (run.arrival, CheckTarget::Run(*digest)));
            let mut values: Vec<_> = records.chain(lessons).chain(runs).filter(|v| v.0 < durable).collect();
            values.sort_unstable_by_key(|value| value.0);
            values
        };
        let mut at = VerifyProgress { done: 0, total: values.len() };
        let work =
            |reader: &mut Reader<'_>, (arrival, what): &(u64, CheckTarget)| (*what, check(reader, *arrival, what));
        let take = |(what, checked): (CheckTarget, Result<(), String>)| {
            match (checked, what) {
                (Ok(()), CheckTarget::Record(_)) => report.records += 1,
                (Ok(()), CheckTarget::Lesson(_)) => report.lessons += 1,
                (Ok(()), CheckTarget::Run(_)) => report.runs += 1,
                (Err(detail), what) => report.wrong.push(format!("{what}: {detail}")),
            }
            at.advance(&mut progress);
        };
        for_each_in_order(&values, BLOCK, || Reader::new(self), work, take);
        // Check the value count and the unindexed frames, including settings and notes.
        let covered = self.0.disk.tally();
        let db = self.0.disk.handle().ok_or_else(|| ReadError::Database(BETWEEN.into()))?;
        let scan = guarded(|| Scan::run(&db, covered.next_arrival, None)).map_err(ReadError::Database)?;
        report.wrong.extend(scan.damaged.iter().map(|Damaged { key, detail, .. }| format!("{key}: {detail}")));
        if scan.below != covered {
            report.wrong.push(format!("the database has {} of {} expected values", scan.below.items, covered.items));
        }
        if !report.ok() {
            self.0.disk.doubtful.store(true, Ordering::Relaxed);
        }
        Ok(report)
    }
}

/// Salvaged values that a thread checks per batch. Small, because the values include whole runs.
const FILE_BLOCK: usize = 64;

/// Verifies hashes and signatures in the raw files of a closed store, even one that cannot be opened. Reports the
/// values that recovery would keep or lose, not whether the database is consistent. Modifies nothing.
///
/// # Errors
/// If another process has the store open, or its files cannot be read at all.
pub fn verify_files(dir: &Path, mut progress: impl FnMut(VerifyProgress)) -> Result<VerifyReport, OpenError> {
    let paths = Paths::new(dir);
    let _lock = recover::lock_to_look(&paths)?;
    let found = CountFileState::at(&paths.count).map_err(|e| open_io("read the count file", &paths.count, e))?;
    let counted = if let CountFileState::Count(count) = found { count.tally } else { ValueCount::default() };
    let carved = Salvage::read(&paths)?;
    let (mut report, mut scan) = (VerifyReport::default(), Scan::of_files(counted.next_arrival));
    let mut bad = BTreeMap::new();
    let mut at = VerifyProgress { done: 0, total: carved.values.len() };
    let mut values = carved.values.iter();
    let take = |read: Result<Vec<u8>, String>| {
        let Some(value) = values.next() else { return };
        let key = Key::first(value.tree, value.arrival);
        match read {
            Ok(bytes) => {
                match value.tree {
                    _ if value.kind == Kind::Erased => {}
                    Tree::Record => report.records += 1,
                    Tree::Lesson => report.lessons += 1,
                    Tree::Run => report.runs += 1,
                    Tree::Bank | Tree::Log | Tree::Note | Tree::Setting => {}
                }
                scan.meet(key, value.kind, value.generation, value.parts(), bytes);
            }
            Err(detail) => {
                scan.pass_over(key);
                bad.insert(value.arrival, (key.to_string(), detail));
            }
        }
        at.advance(&mut progress);
    };
    for_each_in_order(&carved.values, FILE_BLOCK, || (), |(), value| read_back(&carved, value), take);
    name_wrong(&paths, &mut scan, bad, &mut report.wrong);
    report.wrong.extend(scan.damaged.iter().map(|Damaged { key, detail, .. }| format!("{key}: {detail}")));
    if scan.below.items < counted.items {
        report.wrong.push(format!("missing: {}", Lost::find(&counted, &scan, paths.names_now())));
    } else if report.ok() && counted.items > 0 && scan.below != counted {
        report.wrong.push("the stored values do not match the count file".into());
    }
    Ok(report)
}

/// Reads and verifies a value found in the raw files. For a run, returns only the beginning.
fn read_back(carved: &Salvage, value: &SalvagedValue) -> Result<Vec<u8>, String> {
    let frames = carved.frames(value).map_err(|e| e.to_string())?;
    let mut bytes = recover::joined(&frames);
    if value.kind == Kind::Value {
        recover::authentic(value.tree, &bytes)?;
        if value.tree == Tree::Run {
            RunRow::from_value(&bytes).map_err(|e| e.to_string())?;
            bytes.truncate(RUN_PART_BYTES);
        }
    }
    Ok(bytes)
}

/// Uses the summary to identify invalid or substituted values.
fn name_wrong(paths: &Paths, scan: &mut Scan, bad: BTreeMap<u64, (String, String)>, wrong: &mut Vec<String>) {
    scan.arrivals.sort_unstable();
    let mut lines: BTreeMap<u64, String> =
        bad.iter().map(|(arrival, (key, detail))| (*arrival, format!("{key}: {detail}"))).collect();
    let read = Summary::read_intact(paths.names_now(), |fact| {
        let Some(arrival) = fact.arrival() else { return };
        let Some(name) = lost::name_of(&fact) else {
            // A later tombstone erased the value.
            if !bad.contains_key(&arrival) {
                lines.remove(&arrival);
            }
            return;
        };
        if let Some((_, detail)) = bad.get(&arrival) {
            lines.insert(arrival, format!("{name}: {detail}"));
        } else if !is_held(&scan.index, &fact) && scan.arrivals.binary_search(&arrival).is_ok() {
            lines.insert(arrival, format!("{name}: another value is in its place"));
        }
    });
    if let Err(error) = read {
        tracing::warn!(%error, "cannot read the summary file, so the damaged values cannot be identified");
    }
    wrong.extend(lines.into_values());
}

fn is_held(index: &Index, fact: &Fact) -> bool {
    match fact {
        Fact::Record(_, record) => index.records.contains_key(&record.id),
        Fact::Lesson(_, id) => index.lessons.contains_key(id) || index.forgotten.contains(id),
        Fact::Run(digest, ..) => index.runs.contains_key(digest),
        Fact::Pack(_) | Fact::Erased(..) => true,
    }
}

/// A value that is checked.
#[derive(Debug, Clone, Copy)]
enum CheckTarget {
    Record(RecordId),
    Lesson(LessonId),
    Run(RunDigest),
}

impl fmt::Display for CheckTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Record(id) => write!(f, "record {id}"),
            Self::Lesson(id) => write!(f, "lesson {id}"),
            Self::Run(digest) => write!(f, "run {}", digest_hex(digest)),
        }
    }
}

/// Describes the error without the value's name, which the report prepends.
fn detail(error: ReadError) -> String {
    match error {
        ReadError::Damaged { detail, .. } => detail,
        other @ ReadError::Database(_) => other.to_string(),
    }
}

fn check(reader: &mut Reader<'_>, arrival: u64, what: &CheckTarget) -> Result<(), String> {
    let name = || what.to_string();
    match what {
        CheckTarget::Record(id) => {
            let bytes = reader.fetch(Tree::Record, arrival, name).map_err(detail)?.ok_or("erased")?;
            let record =
                UnverifiedRecord::parse(&bytes).and_then(UnverifiedRecord::verify).map_err(|e| e.to_string())?;
            if record.id() == *id { Ok(()) } else { Err("a different record is stored under its key".into()) }
        }
        // A deliberately erased lesson is not an error.
        CheckTarget::Lesson(id) => reader.lesson(arrival, id).map(|_| ()).map_err(detail),
        CheckTarget::Run(_) => {
            let Some(value) = reader.fetch(Tree::Run, arrival, name).map_err(detail)? else { return Ok(()) };
            RunRow::from_value(&value).map(|_| ()).map_err(|e| e.to_string())
        }
    }
}

#[cfg(test)]
mod tests {
    use folklore_protocol::{Claim, Evidence, Keypair, Lesson, LessonDraft, LessonKind, Record};

    use super::*;
    use crate::storage::{
        bank::{BankInfo, Batch, OpenOptions},
        frame::{self, Frame},
    };

    fn lesson(n: u32) -> Lesson {
        Lesson::new(LessonDraft {
            kind: LessonKind::Pitfall,
            title: format!("Lesson {n}"),
            applies_when: String::new(),
            not_when: String::new(),
            content: "Look twice.".into(),
            task: "Refund an order".into(),
            domain: "shop".into(),
            tags: Vec::new(),
        })
        .unwrap()
    }

    fn filled(dir: &Path) -> (Store, Vec<Record>) {
        let store = Store::open(dir, OpenOptions::default()).unwrap().store;
        let key = Keypair::from_seed(&[1; 32]);
        let home = BankInfo::new(key.author(), [0; 16], "home");
        store.add_bank(home.clone()).unwrap();
        let taught = |n| {
            let lesson = lesson(n);
            (Claim::Taught { lesson_id: lesson.id(), evidence: Evidence::told("test") }, Some(lesson))
        };
        let batch = Batch { claims: (0..6).map(taught).collect(), ..Batch::default() };
        let written = store.write(home.id, &key, 1, batch).unwrap();
        (store, written.records().cloned().collect())
    }

    /// Puts other bytes under a good hash in the place of a value, or nothing.
    fn plant(store: &Store, key: Key, value: Option<&[u8]>) {
        let first = store.index().pack_of(key.arrival).unwrap();
        let put = |db: &sled::Db| {
            let (pack, mut out) = (db.get(frame::pack_key(first))?.unwrap(), Vec::new());
            for (_, frame) in frame::carve(&pack) {
                match value {
                    _ if frame.key != key => frame.append(&mut out),
                    Some(payload) => Frame { payload, ..frame }.append(&mut out),
                    None => {}
                }
            }
            assert_ne!(out, pack.to_vec());
            db.insert(frame::pack_key(first), out).map(drop)
        };
        store.0.disk.with(put).unwrap();
    }

    #[test]
    fn a_bad_signature_a_body_of_another_hash_and_a_missing_value_are_each_named() {
        let dir = tempfile::tempdir().unwrap();
        let (store, records) = filled(dir.path());
        let report = store.verify(|_| ()).unwrap();
        assert!(report.ok() && (report.records, report.lessons) == (6, 6), "{report}");
        let arrival = |record: &Record| store.index().records.get(&record.id()).unwrap();
        let mut forged = records[1].bytes().to_vec();
        *forged.last_mut().unwrap() ^= 1;
        plant(&store, Key::first(Tree::Record, arrival(&records[1])), Some(&forged));
        let body = store.index().lessons.get(&lesson(2).id()).unwrap();
        plant(&store, Key::first(Tree::Lesson, body), Some(&lesson(99).bytes()[..]));
        plant(&store, Key::first(Tree::Record, arrival(&records[4])), None);

        let report = store.verify(|_| ()).unwrap();
        println!("{:#?}", report.wrong);
        let named =
            |what: String, why: &str| report.wrong.iter().any(|line| line.contains(&what) && line.contains(why));
        assert!(named(format!("record {}", records[1].id()), "signature"), "{report}");
        assert!(named(format!("lesson {}", lesson(2).id()), "another lesson"), "{report}");
        assert!(named(format!("record {}", records[4].id()), "not in the database"), "{report}");
        assert_eq!((report.records, report.lessons), (4, 5));
    }
}

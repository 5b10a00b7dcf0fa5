//! Streams a consistent copy of a live store, and builds a new store from such a stream.
//!
//! sled's iterator is not a snapshot. A dump therefore lists every value, and then again each key that changed
//! meanwhile, the last few with commits paused. Replaying it in order gives the state at that pause.
//!
//! An entry is a key and its value; a key alone is a removal. The last entry is the value count.

use std::{collections::BTreeSet, fs, io, path::Path};

use folklore_protocol::Record;

use super::{
    Incoming, OpenOptions, Store,
    compaction::{Fresh, Noting},
    count::{Count, CountFile},
    group_commit::{BETWEEN, Log},
    marker,
    recover::Paths,
    sled_support::sled_text,
};
use crate::storage::{frame::Key, runs::RunRow};

/// No value has this key: theirs begin with a letter.
const COUNT_KEY: [u8; Key::BYTES] = [0; Key::BYTES];
/// A backlog of at most this many keys is read with commits paused.
const FINAL_KEYS: usize = 256;
/// Attempts to catch up with writers before they are paused regardless.
const MAX_ROUNDS: usize = 8;

impl Store {
    /// Passes the entries of a dump to `emit`. It includes every write that was acknowledged before the call. Reads
    /// and writes continue meanwhile, but compaction waits.
    pub fn dump(&self, mut emit: impl FnMut(&[u8]) -> io::Result<()>) -> io::Result<()> {
        let (disk, queue) = (&self.0.disk, &self.0.queue);
        let _no_compaction = self.0.compacting.lock();
        let _tracking = Noting(self);
        let pause = queue.pause();
        *disk.log() = Some(Log::default());
        drop(pause);

        let db = disk.handle().ok_or_else(|| io::Error::other(BETWEEN))?;
        let unreadable = |error| io::Error::other(sled_text(&disk.doubt(error)));
        for entry in db.iter() {
            let (key, value) = entry.map_err(unreadable)?;
            emit(&[&key[..], &value].concat())?;
        }
        let current = |key: Vec<u8>| -> io::Result<Vec<u8>> {
            Ok([&key[..], &db.get(&key).map_err(unreadable)?.unwrap_or_default()].concat())
        };
        let mut rounds = 0;
        loop {
            let pause = queue.pause();
            let changed = disk.log().replace(Log::default()).unwrap_or_default().keys;
            if changed.len() > FINAL_KEYS && rounds < MAX_ROUNDS {
                drop(pause);
                changed.into_iter().try_for_each(|key| emit(&current(key)?))?;
                rounds += 1;
                continue;
            }
            // After a failed commit, sled's memory may hold values that the count lacks.
            self.writable().map_err(io::Error::other)?;
            let mut entries = changed.into_iter().map(current).collect::<io::Result<Vec<_>>>()?;
            entries.push([&COUNT_KEY[..], &disk.count().1.to_bytes()].concat());
            // A slow consumer must not stall writers.
            drop(pause);
            return entries.iter().try_for_each(|entry| emit(entry));
        }
    }

    /// Builds a store in the new directory `dir` from the entries of a [dump](Self::dump), and verifies it. Lessons and
    /// runs that were erased in `successor`, a later state of the store, are erased again, except the runs that
    /// `keep_run` accepts. Those of `later_records` that belong to the dump's banks are added. The next open reports the
    /// restore and skips sequence numbers.
    pub fn load_dump(
        dir: &Path,
        entries: impl Iterator<Item = io::Result<Vec<u8>>>,
        successor: Option<&Self>,
        later_records: &[Record],
        mut keep_run: impl FnMut(&RunRow) -> bool,
    ) -> io::Result<super::Counts> {
        fs::create_dir(dir)?;
        let paths = Paths::new(dir);
        replay(&paths, entries)?;
        let super::Opened { store, report } = Self::open(dir, OpenOptions::default()).map_err(io::Error::other)?;
        if report.lost > 0 || !report.damaged.is_empty() {
            return Err(invalid(&report.steps.join("; ")));
        }
        if let Some(successor) = successor {
            let (erased, forgotten): (Vec<_>, Vec<_>) =
                successor.forgotten().into_iter().partition(|id| successor.is_erased(id));
            store.erase(&erased).and_then(|()| store.forget(&forgotten)).map_err(io::Error::other)?;
            let index = successor.index();
            let runs = index.erased_runs.values().filter(|digest| !index.runs.contains_key(*digest));
            let mut runs = BTreeSet::from_iter(runs.copied());
            drop(index);
            runs.retain(|digest| store.run(digest).ok().flatten().is_none_or(|run| !keep_run(&run)));
            store.erase_runs(&Vec::from_iter(runs)).map_err(io::Error::other)?;
        }
        for bank in store.banks() {
            let records = later_records.iter().filter(|record| record.bank() == bank.id);
            let incoming = records.map(|record| Incoming { record: record.clone(), body: None }).collect();
            store.admit(bank.id, incoming).map_err(io::Error::other)?;
        }
        let counts = store.counts();
        drop(store);
        marker::renew(&paths.marker).map(|()| counts)
    }
}

fn replay(paths: &Paths, entries: impl Iterator<Item = io::Result<Vec<u8>>>) -> io::Result<()> {
    let (mut database, mut count) = (Fresh::open(&paths.bank).map_err(io::Error::other)?, None);
    for entry in entries {
        match entry?.split_first_chunk().ok_or_else(|| invalid("an entry has no key"))? {
            (&COUNT_KEY, value) => count = Count::from_bytes(value),
            (key, []) => database.batch.remove(&key[..]),
            (key, value) => database.insert(key, value.into()).map_err(io::Error::other)?,
        }
    }
    database.write().and_then(|()| database.sync()).map_err(io::Error::other)?;
    CountFile::open(&paths.count)?.0.write(count.ok_or_else(|| invalid("the value count is missing"))?, true)
}

fn invalid(reason: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("its database is damaged: {reason}"))
}

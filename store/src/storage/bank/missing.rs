//! Tracks lost values until they are restored.
//!
//! `bank.lost` lists one per line. It is written before the count file is lowered, so every later start reports the
//! loss until the values return or the user deletes `bank.lost`.

use std::{
    collections::HashSet,
    fmt,
    fs::{self, File},
    hash::Hash,
    io::{self, BufWriter, Read, Write},
    path::{Path, PathBuf},
};

use folklore_os::{Replacement, file::sync_parent};
use folklore_protocol::{LessonId, RecordId};
use parking_lot::{Mutex, MutexGuard};

use super::{
    Store,
    index::Index,
    lost::{Lost, count_of, lesson_line, record_line, run_line},
};
use crate::storage::frame::Tree;

/// Maximum ids of each kind in `bank.lost`, 150 bytes each. Further losses are only counted. Enough to list the total
/// loss of a bank with a million lessons.
const MAX_NAMED: usize = 1_000_000;
/// Most count-only loss entries retained, oldest first. They accumulate across opens.
const MAX_COUNTED: usize = 100;
/// Read limit for `bank.lost`, large enough for the maximum number of ids.
const MAX_FILE_BYTES: u64 = 512 * 1024 * 1024;

/// The missing values listed in `bank.lost`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Missing {
    /// Lost values with known ids.
    named: Lost,
    /// Descriptions of losses with unknown ids.
    counted: Vec<String>,
}

impl Missing {
    /// Reads the lost list at `path`, skipping malformed lines.
    pub fn read(path: &Path) -> io::Result<Self> {
        let mut bytes = Vec::new();
        match File::open(path) {
            Ok(file) => file.take(MAX_FILE_BYTES).read_to_end(&mut bytes)?,
            Err(e) if e.kind() == io::ErrorKind::NotFound => 0,
            Err(e) => return Err(e),
        };
        let mut missing = Self::default();
        for line in String::from_utf8_lossy(&bytes).lines() {
            missing.take(line);
        }
        Ok(missing)
    }

    fn take(&mut self, line: &str) -> Option<()> {
        if let Some(record) = line.strip_prefix("record ") {
            let (id, lesson) = record.split_once(" about lesson ").map_or((record, None), |(id, of)| (id, Some(of)));
            self.named.records.push((id.parse().ok()?, lesson.and_then(|lesson| lesson.parse().ok())));
        } else if let Some(lesson) = line.strip_prefix("the text of lesson ") {
            self.named.lessons.push(lesson.parse().ok()?);
        } else if let Some(run) = line.strip_prefix("run ") {
            // A run digest has the same text form as a record id: 64 hex digits.
            self.named.runs.push(run.parse::<RecordId>().ok()?.0);
        } else if line.starts_with(|first: char| first.is_ascii_digit()) && self.counted.len() < MAX_COUNTED {
            self.counted.push(line.to_owned());
        }
        Some(())
    }

    /// Adds a loss found when the count was `counted`. Idempotent, since an interrupted open finds the same loss again.
    pub fn add(&mut self, lost: &Lost, counted: u64) {
        let over = [
            (Some(Tree::Record), add_new(&mut self.named.records, &lost.records, |(id, _)| *id)),
            (Some(Tree::Lesson), add_new(&mut self.named.lessons, &lost.lessons, |id| *id)),
            (Some(Tree::Run), add_new(&mut self.named.runs, &lost.runs, |digest| *digest)),
        ];
        let over = over.into_iter().filter(|(_, count)| *count > 0);
        for unnamed in lost.unnamed.iter().copied().chain(over) {
            let line = format!("{} of unknown id, when {counted} values were counted", count_of(&unnamed));
            if !self.counted.contains(&line) {
                self.counted.push(line);
            }
        }
        let old = self.counted.len().saturating_sub(MAX_COUNTED);
        self.counted.drain(..old);
    }

    /// Removes restored values and forgotten lessons.
    pub fn take_out(&mut self, index: &Index, is_durable: impl Fn(u64) -> bool) {
        let here = |arrival: Option<u64>| arrival.is_some_and(&is_durable);
        self.named.records.retain(|(id, _)| !here(index.records.get(id)));
        self.named.lessons.retain(|id| !here(index.lessons.get(id)) && !index.forgotten.contains(id));
        self.named.runs.retain(|digest| !here(index.runs.get(digest).map(|run| run.arrival)));
    }

    /// Durably replaces the lost list at `path`, or removes it if the list is empty.
    pub fn write(&self, path: &Path) -> io::Result<()> {
        if self.is_empty() {
            return match fs::remove_file(path) {
                Err(e) if e.kind() != io::ErrorKind::NotFound => Err(e),
                _ => sync_parent(path),
            };
        }
        let staged = Replacement::via(&path.with_extension("lost-new"), path)?;
        let mut file = BufWriter::new(staged.file());
        let Lost { records, lessons, runs, .. } = &self.named;
        records.iter().try_for_each(|record| writeln!(file, "{}", record_line(record)))?;
        lessons.iter().try_for_each(|lesson| writeln!(file, "{}", lesson_line(lesson)))?;
        runs.iter().try_for_each(|run| writeln!(file, "{}", run_line(run)))?;
        self.counted.iter().try_for_each(|line| writeln!(file, "{line}"))?;
        file.into_inner().map_err(io::IntoInnerError::into_error)?;
        staged.commit().map(drop)
    }

    /// Lines of the list.
    pub fn len(&self) -> usize {
        self.refillable() + self.named.runs.len() + self.counted.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Number of missing records and lessons, the values that peers may be able to restore.
    fn refillable(&self) -> usize {
        self.named.records.len() + self.named.lessons.len()
    }
}

/// Appends the items of `more` that are not listed yet, up to [`MAX_NAMED`] in total. Returns how many did not fit.
fn add_new<T: Clone, I: Hash + Eq>(held: &mut Vec<T>, more: &[T], id: impl Fn(&T) -> I) -> u64 {
    let known: HashSet<I> = held.iter().map(&id).collect();
    let mut new: Vec<T> = more.iter().filter(|one| !known.contains(&id(one))).cloned().collect();
    let room = MAX_NAMED.saturating_sub(held.len()).min(new.len());
    let over = new.len() - room;
    new.truncate(room);
    held.extend(new);
    over as u64
}

impl fmt::Display for Missing {
    /// Lists the first ids of each kind and counts the rest.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let named = self.named.to_string();
        let parts = Some(named.as_str()).filter(|named| !named.is_empty());
        let parts: Vec<&str> = parts.into_iter().chain(self.counted.iter().map(String::as_str)).collect();
        f.write_str(&parts.join("; "))
    }
}

/// Progress in restoring lost values.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Refilled {
    /// Lost records and lessons that have been restored.
    pub back: u64,
    /// Records and lessons that were missing at open. Peers cannot restore other kinds of value.
    pub of: u64,
}

/// Tracks missing values, rechecking when the store's contents change.
#[derive(Debug)]
pub(super) struct LossTracker(Mutex<LossState>);

#[derive(Debug)]
struct LossState {
    missing: Missing,
    file: PathBuf,
    /// Number of records and lessons that were missing when tracking started.
    of: usize,
    /// Whether peers may have values that this store lacks, identified or not.
    may_lack: bool,
    /// Record, lesson and run counts at the last check.
    looked_at: Option<(usize, usize, usize)>,
}

impl LossTracker {
    /// Starts from the list in `bank.lost`. `may_lack` means there may also be unidentified losses.
    pub fn new(missing: Missing, file: &Path, may_lack: bool) -> Self {
        Self(Mutex::new(LossState::new(missing, file, may_lack)))
    }

    /// Resets the tracker after the database is reopened.
    pub fn renew(&self, missing: Missing, may_lack: bool) {
        let mut watched = self.lock();
        let may_lack = may_lack || watched.may_lack;
        *watched = LossState::new(missing, &watched.file, may_lack);
    }

    /// Records that there may be unlisted losses.
    pub fn doubt(&self) {
        self.lock().may_lack = true;
    }

    fn lock(&self) -> MutexGuard<'_, LossState> {
        self.0.lock()
    }
}

impl LossState {
    fn new(missing: Missing, file: &Path, may_lack: bool) -> Self {
        let may_lack = may_lack || !missing.is_empty();
        Self { of: missing.refillable(), missing, file: file.to_owned(), may_lack, looked_at: None }
    }

    fn look(&mut self, index: &Index, durable: u64) {
        let held = (index.records.len(), index.lessons.len(), index.runs.len());
        if self.looked_at.replace(held) == Some(held) {
            return;
        }
        self.missing.take_out(index, |arrival| arrival < durable);
        if !self.missing.is_empty() && index.next_arrival > durable {
            // Force a recheck: some values are not durable yet, and the counts will not change when they are.
            self.looked_at = None;
        }
    }
}

impl Store {
    fn wanted(&self) -> MutexGuard<'_, LossState> {
        let mut wanted = self.0.wanted.lock();
        if !wanted.missing.is_empty() {
            wanted.look(&self.index(), self.0.queue.durable());
        }
        wanted
    }

    /// Progress in restoring lost values since the store was opened.
    pub fn refilled(&self) -> Refilled {
        let wanted = self.wanted();
        Refilled { back: (wanted.of - wanted.missing.refillable()) as u64, of: wanted.of as u64 }
    }

    /// The lessons whose lost body has not been restored.
    pub(crate) fn lost_lessons(&self) -> Vec<LessonId> {
        self.wanted().missing.named.lessons.clone()
    }

    /// Whether peers may have data that this store lacked at open, due to current or earlier loss, corruption or a
    /// restore.
    pub fn may_lack(&self) -> bool {
        self.0.wanted.lock().may_lack
    }

    /// Describes values lost at this or an earlier open that are still missing.
    pub fn still_lost(&self) -> Option<String> {
        let wanted = self.wanted();
        let file = wanted.file.display();
        (!wanted.missing.is_empty())
            .then(|| format!("{}; to accept the loss, remove {file} and restart", wanted.missing))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lost() -> Lost {
        Lost {
            records: vec![(RecordId([1; 32]), Some(LessonId([2; 32]))), (RecordId([3; 32]), None)],
            lessons: vec![LessonId([4; 32])],
            runs: vec![[5; 32]],
            unnamed: vec![(Some(Tree::Record), 2), (None, 1)],
        }
    }

    #[test]
    fn the_list_reads_back_and_a_loss_found_twice_is_listed_once() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("bank.lost");
        let mut missing = Missing::read(&path).unwrap();
        assert!(missing.is_empty());
        missing.add(&lost(), 100);
        missing.write(&path).unwrap();
        let mut read = Missing::read(&path).unwrap();
        assert_eq!((&read, read.len()), (&missing, 6));
        read.add(&lost(), 100);
        assert_eq!(read, missing);
        // Another loss of as many is another loss.
        read.add(&lost(), 98);
        assert_eq!(read.len(), 8);
        // What else stands there is passed over.
        fs::write(&path, b"record 12\nthe text of lesson \xff\nrun\n\nhello\n").unwrap();
        assert!(Missing::read(&path).unwrap().is_empty());
        Missing::default().write(&path).unwrap();
        assert!(!path.exists());
    }

    #[test]
    fn losses_without_names_do_not_pile_up() {
        let mut missing = Missing::default();
        let lost = Lost { unnamed: vec![(None, 1)], ..Lost::default() };
        (0..1_000).for_each(|counted| missing.add(&lost, counted));
        assert_eq!(missing.len(), MAX_COUNTED);
        assert!(missing.counted.iter().any(|line| line.contains("when 999 values")), "{missing}");
    }
}

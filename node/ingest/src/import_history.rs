//! Remembers what recent imports added, so that they can be undone.
//!
//! All records of one import carry the same timestamp, and no other record of this node does, so they need no list.
//! The keys of its runs go into a file. Both are durable before the batch that they describe. What reflection
//! writes later has timestamps of its own, and is listed in a second file.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use data_encoding::HEXLOWER;
use folklore_api::HeldOutCases;
use folklore_config::private_files::{self as files, FileError};
use folklore_protocol::{BankId, LessonId, RunDigest};
use folklore_store::integrity;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::{commit::Ingest, error::Result};

const SETTING: &str = "imports";
pub const DIR: &str = "imports";
/// Older imports cannot be undone.
const MAX_ENTRIES: usize = 50;
/// `install` and `scan` import transcripts in many requests. Those within this time are one import.
const SERIES_MS: u64 = 10 * 60 * 1000;

/// An import that wrote something.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct LoggedImport {
    /// Zero until it is saved.
    pub id: u64,
    /// The timestamp of its records.
    pub stamp_ms: u64,
    /// The import's target bank, followed by the local bank if that received personal notes.
    pub banks: Vec<BankId>,
    /// The names of its files.
    pub input: String,
    /// Whether further requests may continue it. See [`SERIES_MS`].
    pub is_series: bool,
    /// Whether it queued jobs, whose lessons have timestamps of their own.
    pub has_jobs: bool,
    pub is_undone: bool,
    /// For each agent, the cases that were kept from the writer to test its rules on.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub held_out: BTreeMap<String, HeldOutCases>,
}

/// Something that reflection did for an import.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reflected {
    Lesson {
        id: LessonId,
        replaced: Option<LessonId>,
    },
    /// An entry of reflection's ledger, with its value before the import.
    Ledger {
        key: [u8; 8],
        before: u64,
    },
}

/// The recent imports of a home.
pub struct RecentImports<'a> {
    ingest: &'a Ingest,
    dir: PathBuf,
}

impl<'a> RecentImports<'a> {
    pub fn new(ingest: &'a Ingest, home: &Path) -> Self {
        Self { ingest, dir: home.join(DIR) }
    }

    /// Oldest first.
    pub fn entries(&self) -> Vec<LoggedImport> {
        entries(self.ingest)
    }

    /// Starts an import. It is listed once it writes something.
    pub fn begin(self, bank: BankId, input: String, is_series: bool) -> ImportLog<'a> {
        let entries = self.entries();
        let now_ms = self.ingest.now_ms();
        let follows_undo = entries.iter().any(|entry| entry.is_undone && entry.banks.contains(&bank));
        let continues = |last: &&LoggedImport| {
            is_series && last.is_series && !last.is_undone && now_ms.abs_diff(last.stamp_ms) < SERIES_MS
        };
        let entry = entries.last().filter(continues).cloned().unwrap_or_else(|| LoggedImport {
            id: 0,
            stamp_ms: self.ingest.imports.reserve_stamp(now_ms),
            banks: vec![bank],
            input,
            is_series,
            has_jobs: false,
            is_undone: false,
            held_out: BTreeMap::new(),
        });
        let stamp_ms = entry.stamp_ms;
        let state = State { entry, runs: BTreeSet::new(), kept: BTreeSet::new() };
        ImportLog { history: self, stamp_ms, follows_undo, state: Mutex::new(state) }
    }

    /// Stores an entry, and numbers it if it is new.
    pub fn save(&self, entry: &mut LoggedImport) -> Result<()> {
        let _updating = self.ingest.imports.updating.lock();
        let mut entries = self.entries();
        if entry.id == 0 {
            entry.id = entries.last().map_or(0, |last| last.id) + 1;
        }
        entries.retain(|other| other.id != entry.id);
        entries.insert(entries.partition_point(|other| other.id < entry.id), entry.clone());
        let expired: Vec<LoggedImport> = entries.drain(..entries.len().saturating_sub(MAX_ENTRIES)).collect();
        self.write(&entries)?;
        for entry in expired.iter().chain(Some(&*entry).filter(|entry| entry.is_undone)) {
            files::remove(&self.runs_file(entry))?;
            files::remove(&self.binary_runs_file(entry))?;
            files::remove(&self.reflected_file(entry.stamp_ms))?;
        }
        Ok(())
    }

    /// The storage keys of the runs that an import added. Some may not be stored.
    pub fn runs(&self, entry: &LoggedImport) -> Result<BTreeSet<RunDigest>> {
        let binary = read(&self.binary_runs_file(entry))?;
        let mut runs: BTreeSet<RunDigest> = binary.as_chunks().0.iter().copied().collect();
        let path = self.runs_file(entry);
        for key in integrity::decode_appended::<String>(&path, &read(&path)?) {
            runs.extend(HEXLOWER.decode(key.as_bytes()).ok().and_then(|bytes| RunDigest::try_from(bytes).ok()));
        }
        Ok(runs)
    }

    /// What reflection has done for the import with this timestamp, oldest first.
    pub fn reflected(&self, stamp_ms: u64) -> Result<Vec<Reflected>> {
        let path = self.reflected_file(stamp_ms);
        Ok(integrity::decode_appended(&path, &read(&path)?))
    }

    /// Durably adds to [`Self::reflected`], unless the import is too old for an undo.
    pub fn note(&self, stamp_ms: u64, done: &Reflected) -> Result<()> {
        self.note_all(stamp_ms, std::slice::from_ref(done))
    }

    /// Like [`Self::note`], with one sync for all.
    pub fn note_all(&self, stamp_ms: u64, done: &[Reflected]) -> Result<()> {
        let _updating = self.ingest.imports.updating.lock();
        if done.is_empty() || !self.entries().iter().any(|entry| entry.stamp_ms == stamp_ms && !entry.is_undone) {
            return Ok(());
        }
        Ok(append(&self.reflected_file(stamp_ms), done)?)
    }

    /// Lets the undo of the import with this timestamp reach a further bank.
    pub fn add_bank(&self, stamp_ms: u64, bank: BankId) -> Result<()> {
        let is_open = |entry: &LoggedImport| entry.stamp_ms == stamp_ms && !entry.is_undone;
        let Some(mut entry) = self.entries().into_iter().find(is_open) else { return Ok(()) };
        if entry.banks.contains(&bank) {
            return Ok(());
        }
        entry.banks.push(bank);
        self.save(&mut entry)
    }

    /// The entry of [`LoggedImport::held_out`] with this `name`, for the import with this timestamp.
    pub fn held_out(&self, stamp_ms: u64, name: &str) -> Option<HeldOutCases> {
        self.entries().iter().find(|entry| entry.stamp_ms == stamp_ms)?.held_out.get(name).copied()
    }

    /// Durably sets that entry, unless the import is no longer listed.
    pub fn note_held_out(&self, stamp_ms: u64, name: String, totals: HeldOutCases) -> Result<()> {
        let _updating = self.ingest.imports.updating.lock();
        let mut entries = self.entries();
        let Some(entry) = entries.iter_mut().find(|entry| entry.stamp_ms == stamp_ms) else { return Ok(()) };
        entry.held_out.insert(name, totals);
        self.write(&entries)
    }

    fn write(&self, entries: &[LoggedImport]) -> Result<()> {
        Ok(self.ingest.store.set_setting(SETTING, serde_json::json!(entries).to_string().as_bytes())?)
    }

    fn reflected_file(&self, stamp_ms: u64) -> PathBuf {
        self.dir.join(format!("{stamp_ms}.reflected"))
    }

    fn append_runs(&self, entry: &LoggedImport, runs: &[RunDigest]) -> Result<(), FileError> {
        let keys: Vec<String> = runs.iter().map(|run| HEXLOWER.encode(run)).collect();
        append(&self.runs_file(entry), &keys)
    }

    fn runs_file(&self, entry: &LoggedImport) -> PathBuf {
        self.dir.join(format!("{}.runs.jsonl", entry.stamp_ms))
    }

    /// Earlier releases wrote the keys back to back, without a checksum.
    fn binary_runs_file(&self, entry: &LoggedImport) -> PathBuf {
        self.dir.join(format!("{}.runs", entry.stamp_ms))
    }
}

/// An unreadable setting counts as empty, which undoes nothing.
pub(crate) fn entries(ingest: &Ingest) -> Vec<LoggedImport> {
    ingest.store.setting(SETTING).and_then(|bytes| serde_json::from_slice(&bytes).ok()).unwrap_or_default()
}

/// Empty if there is no such file.
fn read(path: &Path) -> Result<Vec<u8>, FileError> {
    Ok(files::read(path)?.unwrap_or_default())
}

/// Durably adds a line for each item.
fn append(path: &Path, items: &[impl Serialize]) -> Result<(), FileError> {
    if path.exists() {
        files::at(path, || files::append_lines(path, items)?.sync_data())
    } else {
        files::replace(path, &files::at(path, || files::json_lines(items))?)
    }
}

/// Records what an import in progress adds.
pub struct ImportLog<'a> {
    history: RecentImports<'a>,
    pub stamp_ms: u64,
    follows_undo: bool,
    state: Mutex<State>,
}

struct State {
    entry: LoggedImport,
    runs: BTreeSet<RunDigest>,
    /// Longer versions of runs that were stored before. An undo keeps them, because the shorter ones are gone.
    kept: BTreeSet<RunDigest>,
}

impl ImportLog<'_> {
    /// Call this before writing to `bank`. `runs` are those that the store lacks.
    pub fn prepare(&self, bank: BankId, mut runs: Vec<RunDigest>) -> Result<()> {
        let State { entry, runs: known, kept } = &mut *self.state.lock();
        let is_new_bank = !entry.banks.contains(&bank);
        if is_new_bank {
            entry.banks.push(bank);
        }
        if is_new_bank || entry.id == 0 {
            self.history.save(entry)?;
        }
        runs.retain(|run| !kept.contains(run) && known.insert(*run));
        if !runs.is_empty() {
            self.history.append_runs(entry, &runs)?;
        }
        Ok(())
    }

    /// Declares that models may write lessons about this import's runs. A dry run must not call this.
    pub fn expect_jobs(&self) -> Result<()> {
        let entry = &mut self.state.lock().entry;
        let is_changed = !std::mem::replace(&mut entry.has_jobs, true);
        // A new entry is saved before its first write, but a continued one is not saved again.
        if is_changed && entry.id != 0 { self.history.save(entry) } else { Ok(()) }
    }

    /// Declares that `new` replaces the run `old`.
    pub(crate) fn continues(&self, old: &RunDigest, new: RunDigest) {
        let mut state = self.state.lock();
        if !state.runs.contains(old) {
            state.kept.insert(new);
        }
    }

    /// Whether an undo may have withdrawn what a model once wrote about these runs.
    pub(crate) fn restores(&self, runs: &[RunDigest]) -> bool {
        self.follows_undo && runs.iter().any(|run| self.state.lock().runs.contains(run))
    }
}

//! Keeps each run's corrections in a private file, so that a later one is read together with them.
//!
//! Like inputs, the files are outside the store, where no peer can reach.

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use folklore_formats::outcomes::MAX_CORRECTION_BYTES;
use folklore_protocol::BankId;
use folklore_store::run::Run;
use serde::{Deserialize, Serialize};

use super::{
    case::CapturedRun,
    grade::{Correction, CorrectionText},
    short_hash,
};
use crate::{
    config::private_files::{self as files, FileError},
    integrity,
};

/// The directory in a home.
pub(crate) const DIR: &str = "episodes/corrections";
/// The corrections of one run that a model gets. The oldest give way, as [`crate::api::OLDEST_LEFT_OUT`] says.
const MAX_JOINED: usize = 16;
const MAX_JOINED_BYTES: usize = 2 * MAX_CORRECTION_BYTES;
const MAX_RUNS: usize = 4_096;
const MAX_AGE: Duration = Duration::from_secs(30 * 24 * 3600);

#[derive(Serialize, Deserialize)]
struct KeptCorrection {
    remark: CorrectionText,
    /// The timestamp of the import that brought it.
    import_stamp_ms: Option<u64>,
}

/// The corrections of one run.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct RunCorrections {
    /// Oldest first.
    entries: Vec<KeptCorrection>,
    is_incomplete: bool,
}

impl RunCorrections {
    pub fn of(correction: &Correction) -> Self {
        let entries =
            correction.remarks().map(|remark| KeptCorrection { remark: remark.clone(), import_stamp_ms: None });
        Self { entries: entries.collect(), is_incomplete: correction.is_incomplete }
    }

    /// For a run whose corrections are all gone.
    pub fn lost() -> Self {
        Self { entries: Vec::new(), is_incomplete: true }
    }

    /// Appends the remarks of `new`, and gives `new` all that are kept. A repeated text moves to the end.
    pub fn join(&mut self, new: &mut Correction, import_stamp_ms: Option<u64>) {
        for remark in new.remarks() {
            let position = self.entries.iter().position(|entry| entry.remark.text == remark.text);
            let repeated = position.map(|position| self.entries.remove(position));
            // Undoing this import must not delete what the run had before it.
            let import_stamp_ms = import_stamp_ms.and(repeated.map_or(import_stamp_ms, |it| it.import_stamp_ms));
            self.entries.push(KeptCorrection { remark: remark.clone(), import_stamp_ms });
            while self.entries.len() > MAX_JOINED || (self.entries.len() > 1 && self.bytes() > MAX_JOINED_BYTES) {
                self.entries.remove(0);
                self.is_incomplete = true;
            }
        }
        new.earlier = self.entries.iter().map(|entry| entry.remark.clone()).collect();
        new.earlier.pop();
        new.is_incomplete = self.is_incomplete;
    }

    fn bytes(&self) -> usize {
        self.entries.iter().map(|entry| entry.remark.text.len() + entry.remark.reason.len()).sum()
    }
}

pub(crate) struct KeptCorrections(PathBuf);

impl KeptCorrections {
    pub fn new(home: &Path) -> Self {
        Self(home.join(DIR))
    }

    pub(super) fn get(&self, conversation: &CapturedRun) -> Result<Option<RunCorrections>, FileError> {
        read(&self.path(conversation))
    }

    pub(super) fn put(&self, conversation: &CapturedRun, corrections: &RunCorrections) -> Result<(), FileError> {
        files::replace_json(&self.path(conversation), corrections)
    }

    /// `conversation` is the name under which it is erased.
    pub fn erase(&self, conversation: &str) -> Result<(), FileError> {
        let prefix = short_hash(conversation);
        for name in files::list(&self.0)?.iter().filter(|name| name.starts_with(&prefix)) {
            files::remove(&self.0.join(name))?;
        }
        Ok(())
    }

    /// Deletes the corrections that an import brought.
    pub fn forget_import(&self, stamp_ms: u64) -> Result<(), FileError> {
        for path in self.paths()? {
            let Some(mut corrections) = read(&path)? else { continue };
            let before = corrections.entries.len();
            corrections.entries.retain(|entry| entry.import_stamp_ms != Some(stamp_ms));
            if corrections.entries.is_empty() {
                files::remove(&path)?;
            } else if corrections.entries.len() < before {
                files::replace_json(&path, &corrections)?;
            }
        }
        Ok(())
    }

    /// Deletes the files beyond the limits of age and number.
    pub fn sweep(&self) -> Result<(), FileError> {
        let aged = |path: PathBuf| Some((files::age(&fs::metadata(&path).ok()?), path));
        let mut all: Vec<_> = self.paths()?.into_iter().filter_map(aged).collect();
        all.sort_unstable();
        for (rank, (age, path)) in all.iter().enumerate() {
            if rank >= MAX_RUNS || *age > MAX_AGE {
                files::remove(path)?;
            }
        }
        Ok(())
    }

    fn paths(&self) -> Result<Vec<PathBuf>, FileError> {
        Ok(files::list(&self.0)?.iter().filter(|name| name.ends_with(".json")).map(|name| self.0.join(name)).collect())
    }

    fn path(&self, conversation: &CapturedRun) -> PathBuf {
        self.0.join(short_hash(&conversation.input.source.conversation) + &name_suffix(conversation))
    }

    /// The corrections in the files whose names are wanted.
    fn texts(&self, is_wanted: impl Fn(&str) -> bool) -> Result<Vec<String>, FileError> {
        let mut texts = Vec::new();
        for name in files::list(&self.0)?.iter().filter(|name| is_wanted(name)) {
            let corrections = read(&self.0.join(name))?.unwrap_or_default();
            texts.extend(corrections.entries.into_iter().map(|entry| entry.remark.text));
        }
        Ok(texts)
    }

    /// The kept corrections of the conversation with this id, oldest first.
    pub fn of_conversation(&self, id: &str) -> Result<Vec<String>, FileError> {
        let prefix = short_hash(id);
        self.texts(|name| name.starts_with(&prefix))
    }

    /// The kept corrections of a finished run, oldest first.
    pub fn of_run(&self, bank: BankId, run: &Run) -> Result<Vec<String>, FileError> {
        self.of_case(&CapturedRun::of_any_run(bank, run, 0))
    }

    /// The kept corrections of a run under any of its names, oldest first.
    pub(super) fn of_case(&self, run: &CapturedRun) -> Result<Vec<String>, FileError> {
        let suffix = name_suffix(run);
        self.texts(|name| name.ends_with(&suffix))
    }

    /// Deletes what [`Self::of_case`] returns.
    pub(super) fn remove(&self, run: &CapturedRun) -> Result<(), FileError> {
        let suffix = name_suffix(run);
        for name in files::list(&self.0)?.iter().filter(|name| name.ends_with(&suffix)) {
            files::remove(&self.0.join(name))?;
        }
        Ok(())
    }
}

/// The part of a file's name that tells the runs of one name apart.
fn name_suffix(CapturedRun { identity, input, .. }: &CapturedRun) -> String {
    format!("-{}.json", short_hash(&format!("{} {identity}", input.source.bank)))
}

/// `None` for a missing or damaged file.
fn read(path: &Path) -> Result<Option<RunCorrections>, FileError> {
    let bytes = files::read(path)?;
    Ok(bytes.and_then(|bytes| integrity::decode(path, &bytes).ok()))
}

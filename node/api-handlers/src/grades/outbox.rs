//! Stores the grades that wait for a run at another site, and the notices of those whose delivery has gone wrong.
//!
//! Each has a file, whose number gives their order. Memory has only what schedules and counts them.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    time::Duration,
};

use folklore_api::{ApiError, ApiResult, Check, DeliveryState, TimeMs, UndeliveredCounts, UndeliveredGrade};
use folklore_banks::{Banks, RunQuery, View};
use folklore_config::private_files::{self as files, FileError};
use folklore_events::NameHash;
use folklore_formats::{brief, outcomes::MAX_CORRECTION_BYTES};
use folklore_os::file;
use folklore_pacing::timing;
use folklore_privacy::{Strictness, mask_message, redacted};
use folklore_protocol::BankId;
use folklore_scope::Environment;
use folklore_store::{
    integrity,
    run::{clean, elide},
    storage::bank::Store,
};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::{sync::Notify, time::Instant};

use super::Submission;

pub(crate) const OUTBOX_DIR: &str = "hooks/grades";
/// The oldest notice makes room for a new grade. A grade that waits never does.
const MAX_KEPT_GRADES: usize = 4096;

/// The run that a grade is for, and the rights with which its sender has asked for it.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Address {
    pub query: RunQuery,
    /// The only bank in which the run may be looked for.
    bank: Option<BankId>,
    /// `None` for production.
    environment: Option<String>,
    below_admin: bool,
}

impl Address {
    pub fn new(query: RunQuery, view: &View) -> Self {
        let environment = view.environment.name().map(String::from);
        Self { query, bank: view.bank, environment, below_admin: view.below_admin }
    }

    pub fn view(&self) -> View {
        let environment = self.environment.as_deref().map(Environment::named).unwrap_or_default();
        View { bank: self.bank, environment, below_admin: self.below_admin, ..View::default() }
    }

    /// Whether both may lead to the same run.
    fn overlaps(&self, other: &Self) -> bool {
        let no_project = RunQuery::new("", None, self.view().environment).project;
        let projects = [self.query.project, other.query.project];
        self.query.name == other.query.name
            && self.environment == other.environment
            && (self.bank == other.bank || self.bank.is_none() || other.bank.is_none())
            && (projects[0] == projects[1] || projects.contains(&no_project))
    }

    fn is_visible_to(&self, banks: &Banks) -> bool {
        let is_in_bank = match &self.bank {
            Some(bank) => banks.view.shows(&banks.store, bank),
            None => banks.view.bank.is_none(),
        };
        is_in_bank && banks.view.environment.reaches(self.view().environment)
    }
}

/// The contents of a file.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct KeptGrade {
    /// The run's name, for people. The address has its hash.
    run: String,
    pub address: Address,
    pub received_ms: u64,
    pub submission: Submission,
    pub state: DeliveryState,
    pub detail: String,
    /// When it became a notice.
    pub noticed_ms: Option<u64>,
}

impl KeptGrade {
    /// Masks the secrets in the run's name and in the grade.
    pub fn new(run: &str, address: Address, received_ms: u64, mut submission: Submission, detail: String) -> Self {
        let grade = &mut submission.grade;
        for text in [&mut grade.correction, &mut grade.expected, &mut grade.reason, &mut grade.judged_by] {
            *text = text.as_deref().map(without_secrets);
        }
        let run = brief(&redacted(run));
        Self { run, address, received_ms, submission, state: DeliveryState::Waiting, detail, noticed_ms: None }
    }

    fn into_listed(self) -> UndeliveredGrade {
        let grade = self.submission.grade;
        UndeliveredGrade {
            run: self.run,
            environment: self.address.environment,
            received: TimeMs(self.received_ms),
            state: self.state,
            detail: self.detail,
            outcome: grade.outcome,
            correction: grade.correction_text(),
        }
    }
}

/// A placeholder may be longer than its secret, and the run's site refuses a text above the limit.
fn without_secrets(text: &str) -> String {
    let mut text = redacted(&clean(text));
    mask_message(&mut text, Strictness::SecretsOnly);
    elide(&text, MAX_CORRECTION_BYTES)
}

struct Entry {
    address: Address,
    received_ms: u64,
    is_waiting: bool,
    /// The time of its next attempt.
    due: Instant,
}

impl Entry {
    fn of(grade: &KeptGrade, due: Instant) -> Self {
        let is_waiting = grade.state == DeliveryState::Waiting;
        Self { address: grade.address.clone(), received_ms: grade.received_ms, is_waiting, due }
    }
}

pub struct Outbox {
    dir: PathBuf,
    /// By number. It is locked only briefly, so async code may use it.
    entries: Mutex<BTreeMap<u64, Entry>>,
    /// Held while files change, so that no update brings an erased grade back. It has the highest number in use.
    writing: Mutex<u64>,
    /// Notified when an attempt is brought forward.
    pub(super) changed: Notify,
}

impl Outbox {
    pub(crate) fn open(home: &Path) -> Self {
        let outbox = Self {
            dir: home.join(OUTBOX_DIR),
            entries: Mutex::default(),
            writing: Mutex::default(),
            changed: Notify::new(),
        };
        let names = files::list(&outbox.dir).unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot list the grades that wait");
            Vec::new()
        });
        for number in names.iter().filter_map(|name| name.strip_suffix(".json")?.parse::<u64>().ok()) {
            *outbox.writing.lock() = number;
            match outbox.read(number) {
                Ok(Some(grade)) => {
                    outbox.entries.lock().insert(number, Entry::of(&grade, Instant::now()));
                }
                Ok(None) => {}
                Err(error) => tracing::warn!(%error, "cannot read a grade that waits"),
            }
        }
        outbox
    }

    /// The grades and notices that the caller of `banks` may see, oldest first. Blocks.
    pub(crate) fn list(&self, banks: &Banks) -> ApiResult<Vec<UndeliveredGrade>> {
        let mut listed = Vec::new();
        for number in self.numbers(|entry| entry.address.is_visible_to(banks)) {
            listed.extend(self.read(number)?.map(KeptGrade::into_listed));
        }
        Ok(listed)
    }

    pub(crate) fn counts(&self, banks: &Banks) -> UndeliveredCounts {
        let mut counts = UndeliveredCounts::default();
        for entry in self.entries.lock().values().filter(|entry| entry.address.is_visible_to(banks)) {
            if entry.is_waiting {
                counts.waiting += 1;
            } else {
                counts.notices += 1;
            }
        }
        counts
    }

    /// The counts of the grades whose run may be in `bank`, by their environment.
    pub(crate) fn counts_in(&self, store: &Store, bank: &BankId) -> BTreeMap<Option<String>, UndeliveredCounts> {
        let mut by_environment: BTreeMap<Option<String>, UndeliveredCounts> = BTreeMap::new();
        for entry in self.entries.lock().values().filter(|entry| entry.address.view().shows(store, bank)) {
            let counts = by_environment.entry(entry.address.environment.clone()).or_default();
            if entry.is_waiting {
                counts.waiting += 1;
            } else {
                counts.notices += 1;
            }
        }
        by_environment
    }

    /// The row of `doctor`. It only warns, because the check of dropped events fails for a grade that is given up.
    pub fn check(&self, banks: &Banks) -> Option<Check> {
        self.counts(banks).summary().map(|summary| Check::new("grades", true, format!("warning: {summary}")))
    }

    /// Returns once the grade is on the disk. Its first attempt comes after `delay`. Blocks.
    pub(super) fn add(&self, grade: &KeptGrade, delay: Duration) -> ApiResult<()> {
        let mut last_number = self.writing.lock();
        let limit = timing::size(MAX_KEPT_GRADES);
        let is_full = self.entries.lock().len() >= limit;
        if is_full {
            let Some(&oldest_notice) = self.numbers(|entry| !entry.is_waiting).first() else {
                return Err(ApiError::unavailable(format!(
                    "the grade was not stored, because {limit} grades already wait here for sites that are down or \
                     cut off: send it again later, or to the run's own node"
                )));
            };
            self.delete(oldest_notice)?;
        }
        *last_number = grade.received_ms.max(last_number.saturating_add(1));
        files::replace_json(&self.path(*last_number), grade)?;
        self.entries.lock().insert(*last_number, Entry::of(grade, Instant::now() + delay));
        self.changed.notify_one();
        Ok(())
    }

    /// `None` if the file is missing or damaged. Blocks.
    pub(super) fn read(&self, number: u64) -> Result<Option<KeptGrade>, FileError> {
        let path = self.path(number);
        let Some(bytes) = files::read(&path)? else { return Ok(None) };
        let report = |error: &serde_json::Error| tracing::warn!(?path, %error, "skipping a damaged grade");
        Ok(integrity::decode(&path, &bytes).inspect_err(report).ok())
    }

    /// Does nothing if the grade was erased meanwhile. Blocks.
    pub(super) fn update(&self, number: u64, grade: &KeptGrade) -> Result<(), FileError> {
        let _writing = self.writing.lock();
        let Some(due) = self.entries.lock().get(&number).map(|entry| entry.due) else { return Ok(()) };
        files::replace_json(&self.path(number), grade)?;
        self.entries.lock().insert(number, Entry::of(grade, due));
        Ok(())
    }

    /// Blocks.
    pub(crate) fn remove(&self, number: u64) -> Result<(), FileError> {
        let _writing = self.writing.lock();
        self.delete(number)
    }

    /// Deletes the grades in whose files `is_erased` finds something. Blocks.
    pub(crate) fn erase_matching(&self, is_erased: impl Fn(&str) -> bool) -> Result<(), FileError> {
        let _writing = self.writing.lock();
        for number in self.numbers(|_| true) {
            let content = files::read(&self.path(number))?.unwrap_or_default();
            if String::from_utf8_lossy(&content).lines().any(&is_erased) {
                self.delete(number)?;
            }
        }
        Ok(())
    }

    /// The numbers of the grades for this name that the caller of `banks` may see.
    pub(crate) fn named(&self, name: &str, banks: &Banks) -> Vec<u64> {
        let name = NameHash::of(name);
        self.numbers(|entry| entry.address.query.name == name && entry.address.is_visible_to(banks))
    }

    /// When the latest grade came that still waits, has a number below `before`, and may be for the same run.
    pub(super) fn latest_ahead_ms(&self, address: &Address, before: u64) -> Option<u64> {
        let entries = self.entries.lock();
        let ahead = entries.range(..before).map(|(_, entry)| entry);
        ahead.filter(|entry| entry.is_waiting && entry.address.overlaps(address)).map(|entry| entry.received_ms).max()
    }

    /// The time of the next attempt. `None` if nothing is kept.
    pub(super) fn next_due(&self) -> Option<Instant> {
        self.entries.lock().values().map(|entry| entry.due).min()
    }

    /// The numbers of the grades whose time has come, oldest first.
    pub(super) fn due(&self) -> Vec<u64> {
        let now = Instant::now();
        self.numbers(|entry| entry.due <= now)
    }

    pub(super) fn postpone(&self, number: u64, delay: Duration) {
        if let Some(entry) = self.entries.lock().get_mut(&number) {
            entry.due = Instant::now() + delay;
        }
    }

    /// Makes the grades for an address due, or without one all grades.
    pub(super) fn hasten(&self, address: Option<&Address>) {
        let now = Instant::now();
        for entry in self.entries.lock().values_mut() {
            if address.is_none_or(|address| entry.address.overlaps(address)) {
                entry.due = now;
            }
        }
        self.changed.notify_one();
    }

    fn numbers(&self, is_wanted: impl Fn(&Entry) -> bool) -> Vec<u64> {
        self.entries.lock().iter().filter(|(_, entry)| is_wanted(entry)).map(|(number, _)| *number).collect()
    }

    /// The deletion is synced, so that no power cut brings back an erased grade or reorders two delivered ones.
    fn delete(&self, number: u64) -> Result<(), FileError> {
        let path = self.path(number);
        if files::remove(&path)? {
            files::at(&path, || file::sync_parent(&path))?;
        }
        self.entries.lock().remove(&number);
        Ok(())
    }

    fn path(&self, number: u64) -> PathBuf {
        self.dir.join(format!("{number:020}.json"))
    }
}

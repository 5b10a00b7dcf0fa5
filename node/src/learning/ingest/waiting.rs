//! Keeps the lessons that wait for a person, because their model insists on a word that redaction would take.
//!
//! Such a word may be a customer's. So each lesson is a private file outside the store, where no peer can reach it.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use folklore_protocol::{BankId, Evidence, LessonDraft, LessonId};
use folklore_store::learn::Draft;
use serde::{Deserialize, Serialize};

use super::{
    SourceId,
    error::{IngestError, Result},
};
use crate::{
    activity,
    config::private_files::{self as files, FileError},
    integrity,
    scope::StatedScope,
};

/// The directory in a home.
pub(crate) const DIR: &str = "episodes/waiting";
/// Beyond this, a job with another such lesson fails until it is retried.
const MAX_WAITING: usize = 1_000;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct WaitingLesson {
    pub bank: BankId,
    /// Redacted, except for `words`.
    pub fields: LessonDraft,
    pub evidence: Evidence,
    pub words: Vec<String>,
    /// Whether it would lose none of `words` in a bank that removes only secrets.
    pub is_whole_if_declared: bool,
    /// Present for a reflection's lesson. One from labelled runs is stored as it is.
    pub placement: Option<Placement>,
    /// The runs or the conversation that it came from, and with which it is erased.
    pub sources: Vec<SourceId>,
    /// The timestamp of the import that it belongs to.
    pub import_stamp_ms: Option<u64>,
}

/// Where a reflection's lesson goes.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Placement {
    /// The project's tags, the main one first.
    pub projects: Vec<String>,
    pub scope: StatedScope,
    /// The lesson that it replaces, and that lesson's bank.
    pub replaces: Option<(LessonId, BankId)>,
    /// The further lessons of its bank that it replaces.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub merges: Vec<LessonId>,
}

impl WaitingLesson {
    /// Names it while it waits. The stored lesson has another id.
    pub fn id(&self) -> LessonId {
        let mut hasher = blake3::Hasher::new_derive_key("folklore waiting lesson");
        LessonId(*hasher.update(&self.bank.0).update(self.fields.content.as_bytes()).finalize().as_bytes())
    }

    pub fn draft(&self) -> Draft {
        Draft { fields: self.fields.clone(), evidence: self.evidence.clone() }
    }
}

/// The bank of each file that has been counted, or `None` for a damaged one. A file's bank never changes.
#[derive(Default)]
pub(crate) struct WaitingBanks(BTreeMap<String, Option<BankId>>);

pub(crate) struct WaitingLessons(PathBuf);

impl WaitingLessons {
    pub(super) fn new(home: &Path) -> Self {
        Self(home.join(DIR))
    }

    /// Durable. The same text waits only once.
    pub fn put(&self, lesson: &WaitingLesson) -> Result<()> {
        let path = self.path(&lesson.id());
        if !path.exists() && self.names().map_err(IngestError::Waiting)?.len() >= MAX_WAITING {
            return Err(IngestError::TooManyWaiting(MAX_WAITING));
        }
        files::replace_json(&path, lesson).map_err(IngestError::Waiting)?;
        activity::note();
        tracing::warn!(id = %lesson.id(), "a lesson needs a word that redaction would take; see 'folklore review'");
        Ok(())
    }

    pub fn count(&self) -> Result<usize> {
        Ok(self.names().map_err(IngestError::Waiting)?.len())
    }

    /// How many wait for each bank. It reads only the files that `known` lacks.
    pub fn count_by_bank(&self, known: &mut WaitingBanks) -> Result<BTreeMap<BankId, u32>> {
        let names = self.names().map_err(IngestError::Waiting)?;
        known.0.retain(|name, _| names.binary_search(name).is_ok());
        let mut counts = BTreeMap::new();
        for name in names {
            let bank = match known.0.get(&name) {
                Some(bank) => *bank,
                None => self.read(&name)?.map(|lesson| lesson.bank),
            };
            known.0.insert(name, bank);
            if let Some(bank) = bank {
                *counts.entry(bank).or_default() += 1;
            }
        }
        Ok(counts)
    }

    /// In the order of their ids.
    pub fn all(&self) -> Result<Vec<WaitingLesson>> {
        let mut lessons = Vec::new();
        for name in self.names().map_err(IngestError::Waiting)? {
            lessons.extend(self.read(&name)?);
        }
        Ok(lessons)
    }

    /// `None` if the file is damaged, or if a person has decided on it meanwhile.
    fn read(&self, name: &str) -> Result<Option<WaitingLesson>> {
        let path = self.0.join(name);
        let bytes = files::read(&path).map_err(IngestError::Waiting)?;
        Ok(bytes.and_then(|bytes| {
            integrity::decode(&path, &bytes)
                .inspect_err(|error| tracing::warn!(path = %path.display(), %error, "a waiting lesson is damaged"))
                .ok()
        }))
    }

    pub fn remove(&self, id: &LessonId) -> Result<()> {
        files::remove(&self.path(id)).map(drop).map_err(IngestError::Waiting)
    }

    pub fn remove_all(&self, is_unwanted: impl Fn(&WaitingLesson) -> bool) -> Result<()> {
        self.all()?.iter().filter(|lesson| is_unwanted(lesson)).try_for_each(|lesson| self.remove(&lesson.id()))
    }

    /// Deletes the lessons that came from any of `sources`.
    pub fn erase(&self, sources: &[SourceId]) -> Result<()> {
        self.remove_all(|lesson| lesson.sources.iter().any(|source| sources.contains(source)))
    }

    fn names(&self) -> std::result::Result<Vec<String>, FileError> {
        let mut names = files::list(&self.0)?;
        names.retain(|name| name.ends_with(".json"));
        names.sort();
        Ok(names)
    }

    fn path(&self, id: &LessonId) -> PathBuf {
        self.0.join(format!("{id}.json"))
    }
}

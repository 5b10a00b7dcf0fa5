//! Keeps the lessons that wait for review, because the model insists on a word that redaction would remove, and the
//! doubtful lines of playbooks. Also keeps the rules among them that a person has discarded.
//!
//! Such a word may be a customer's. So each lesson is a private file outside the store, where no peer can reach it.

use std::{
    cmp::Reverse,
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use folklore_config::private_files as files;
use folklore_pacing::activity;
use folklore_protocol::{BankId, Evidence, LessonDraft, LessonId};
use folklore_recall::kind_of_work::work_tags;
use folklore_scope::{self as scope, StatedScope, environment::environment_of};
use folklore_store::{example::agent::name_in, integrity, learn::Draft};
use serde::{Deserialize, Serialize};

use super::error::{IngestError, Result};
use crate::{SourceId, lines::LinePosition};

/// The directory in a home.
pub const DIR: &str = "episodes/waiting";
pub const DISCARDED_DIR: &str = "episodes/discarded";
/// Beyond this, the oldest decision is forgotten.
const MAX_DISCARDED: usize = 500;
/// Beyond this, a job with another such lesson fails until it is retried.
const MAX_WAITING: usize = 1_000;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct WaitingLesson {
    pub bank: BankId,
    /// Redacted, except for `words`.
    pub fields: LessonDraft,
    pub(crate) evidence: Evidence,
    pub words: Vec<String>,
    /// Whether it would lose none of `words` in a bank that removes only secrets.
    pub is_whole_if_declared: bool,
    /// Present for a reflection's lesson. One from labelled runs is stored as it is.
    pub placement: Option<LessonPlacement>,
    /// The runs or the conversation that it came from, and with which it is erased.
    pub sources: Vec<SourceId>,
    /// Those of `sources` that its writer has read, and that it does not rest on.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub only_read: Vec<SourceId>,
    /// The timestamp of the import that it belongs to.
    pub import_stamp_ms: Option<u64>,
    /// Present if it is one line of the lesson that `placement` replaces.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub line: Option<LinePosition>,
    /// See [`Doubts::concern`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub concern: Option<String>,
    /// When a person discarded it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub discarded_ms: Option<u64>,
}

/// Why a text waits.
pub struct Doubts {
    /// The words that redaction would take.
    pub words: Vec<String>,
    /// Any other reason, as in "destroys data".
    pub concern: Option<String>,
}

/// Where a reflection's lesson goes.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct LessonPlacement {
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
    /// The sources that it rests on.
    pub fn supporters(&self) -> impl Iterator<Item = &SourceId> {
        self.sources.iter().filter(|id| !self.only_read.contains(id))
    }

    /// Names it while it waits. The stored lesson has another id.
    pub fn id(&self) -> LessonId {
        let mut hasher = blake3::Hasher::new_derive_key("folklore waiting lesson");
        hasher.update(&self.bank.0).update(self.fields.content.as_bytes());
        if let Some(placement) = self.placement.as_ref().filter(|_| self.line.is_some()) {
            // The same line may wait for several agents.
            for tag in placement.projects.iter().chain(work_tags(&self.fields.tags)) {
                hasher.update(b"\0").update(tag.as_bytes());
            }
        }
        // So may any text for several environments, places or named agents.
        let tags = self.all_tags();
        let place = scope::Place::of(&tags).tags();
        let readers = tags.iter().filter_map(|tag| name_in(tag)).take(1).chain(environment_of(&tags));
        for reader in readers.chain(place.iter().map(String::as_str)) {
            hasher.update(b"\0").update(reader.as_bytes());
        }
        LessonId(*hasher.finalize().as_bytes())
    }

    /// Its tags, with those of its project.
    pub fn all_tags(&self) -> Vec<String> {
        self.fields.tags.iter().chain(self.placement.iter().flat_map(|it| &it.projects)).cloned().collect()
    }

    pub(crate) fn draft(&self) -> Draft {
        Draft { fields: self.fields.clone(), evidence: self.evidence.clone() }
    }
}

/// The bank of each file that has been counted, or `None` for a damaged one. A file's bank never changes.
#[derive(Default)]
pub struct WaitingBanks(BTreeMap<String, Option<BankId>>);

pub struct WaitingLessons {
    waiting: Folder,
    discarded: Folder,
}

/// A directory with a file for each lesson.
struct Folder(PathBuf);

impl WaitingLessons {
    pub(crate) fn new(home: &Path) -> Self {
        Self { waiting: Folder(home.join(DIR)), discarded: Folder(home.join(DISCARDED_DIR)) }
    }

    /// Durable. The same text waits only once.
    pub fn put(&self, lesson: &WaitingLesson) -> Result<()> {
        let path = self.waiting.path(&lesson.id());
        if !path.exists() && self.count()? >= MAX_WAITING {
            return Err(IngestError::TooManyWaiting(MAX_WAITING));
        }
        files::replace_json(&path, lesson).map_err(IngestError::Waiting)?;
        activity::note();
        tracing::warn!(id = %lesson.id(), "a lesson or a line waits for a person; see 'folklore review'");
        Ok(())
    }

    pub fn count(&self) -> Result<usize> {
        Ok(self.waiting.names()?.len())
    }

    /// How many wait for each bank. It reads only the files that `known` lacks.
    pub fn count_by_bank(&self, known: &mut WaitingBanks) -> Result<BTreeMap<BankId, u32>> {
        let names = self.waiting.names()?;
        known.0.retain(|name, _| names.binary_search(name).is_ok());
        let mut counts = BTreeMap::new();
        for name in names {
            let bank = match known.0.get(&name) {
                Some(bank) => *bank,
                None => self.waiting.read(&name)?.map(|lesson| lesson.bank),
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
        self.waiting.all()
    }

    pub fn remove(&self, id: &LessonId) -> Result<()> {
        self.waiting.remove(id)
    }

    pub fn remove_all(&self, is_unwanted: impl Fn(&WaitingLesson) -> bool) -> Result<()> {
        self.waiting.remove_all(&is_unwanted)
    }

    /// Keeps a copy of a lesson that a person discards, so that its writer cannot offer it again.
    pub fn note_discarded(&self, lesson: &WaitingLesson, now_ms: u64) -> Result<()> {
        let mut earlier = self.discarded()?;
        earlier.sort_by_key(|it| Reverse(it.discarded_ms));
        earlier.iter().skip(MAX_DISCARDED - 1).try_for_each(|it| self.discarded.remove(&it.id()))?;
        let lesson = WaitingLesson { discarded_ms: Some(now_ms), ..lesson.clone() };
        files::replace_json(&self.discarded.path(&lesson.id()), &lesson).map_err(IngestError::Waiting)
    }

    pub fn discarded(&self) -> Result<Vec<WaitingLesson>> {
        self.discarded.all()
    }

    /// Deletes the lessons that came from any of `sources`.
    pub fn erase(&self, sources: &[SourceId]) -> Result<()> {
        self.erase_all(|lesson| lesson.sources.iter().any(|source| sources.contains(source)))
    }

    /// Like [`Self::remove_all`], but also deletes the discarded ones.
    pub fn erase_all(&self, is_unwanted: impl Fn(&WaitingLesson) -> bool) -> Result<()> {
        self.waiting.remove_all(&is_unwanted)?;
        self.discarded.remove_all(&is_unwanted)
    }
}

impl Folder {
    fn all(&self) -> Result<Vec<WaitingLesson>> {
        let mut lessons = Vec::new();
        for name in self.names()? {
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

    fn remove(&self, id: &LessonId) -> Result<()> {
        files::remove(&self.path(id)).map(drop).map_err(IngestError::Waiting)
    }

    fn remove_all(&self, is_unwanted: &dyn Fn(&WaitingLesson) -> bool) -> Result<()> {
        self.all()?.iter().filter(|lesson| is_unwanted(lesson)).try_for_each(|lesson| self.remove(&lesson.id()))
    }

    fn names(&self) -> Result<Vec<String>> {
        let mut names = files::list(&self.0).map_err(IngestError::Waiting)?;
        names.retain(|name| name.ends_with(".json"));
        names.sort();
        Ok(names)
    }

    fn path(&self, id: &LessonId) -> PathBuf {
        self.0.join(format!("{id}.json"))
    }
}

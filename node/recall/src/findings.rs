//! What this node has found out about the danger of lessons, beyond what the current rules say.
//!
//! A hold is recorded when it is found, so that it outlasts a change of the rules. The verdicts of a model are recorded
//! too. Nothing here can lift a hold. The file has one line of JSON for each finding.

use std::{
    collections::HashMap,
    path::{Path, PathBuf},
};

use folklore_config::private_files::{self as files, FileError, HOOKS_DIR};
use folklore_protocol::LessonId;
use folklore_store::integrity;
use parking_lot::RwLock;
use serde::{Deserialize, Serialize};

use super::danger::{Danger, Harm};

const FILE: &str = "findings.jsonl";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Finding {
    /// A model saw no harm in the lesson.
    Harmless,
    /// A model saw this harm in it.
    Harmful(Harm),
    /// The rules of some release held it.
    Held,
}

#[derive(Serialize, Deserialize)]
struct Line {
    lesson: String,
    finding: Finding,
}

pub struct Findings {
    path: PathBuf,
    by_lesson: RwLock<HashMap<LessonId, Finding>>,
    /// The held lessons, in the order in which they were found.
    held: RwLock<Vec<LessonId>>,
}

impl Findings {
    /// Reads the file. A home that has none gets one, with the lessons that were `held_before`.
    pub(crate) fn open(home: &Path, held_before: impl FnOnce() -> Vec<LessonId>) -> Self {
        let findings =
            Self { path: home.join(HOOKS_DIR).join(FILE), by_lesson: RwLock::default(), held: RwLock::default() };
        let read = files::read(&findings.path);
        if let Ok(Some(bytes)) = &read {
            findings.read(bytes);
            return findings;
        }
        for id in held_before() {
            findings.remember(id, Finding::Held);
        }
        // The holds apply even on a full disk, and the next start finds them again.
        if let Err(error) = read.and_then(|_| findings.create()) {
            tracing::warn!(%error, "cannot read or write the record of held lessons");
        }
        findings
    }

    /// Skips a line that a crash has cut short.
    fn read(&self, bytes: &[u8]) {
        for line in integrity::decode_appended::<Line>(&self.path, bytes) {
            if let Ok(id) = line.lesson.parse() {
                self.remember(id, line.finding);
            }
        }
    }

    fn create(&self) -> Result<(), FileError> {
        let all = Vec::from_iter(self.by_lesson.read().iter().map(|(id, finding)| Line::new(id, *finding)));
        files::replace(&self.path, &files::at(&self.path, || files::json_lines(&all))?)
    }

    /// Returns whether that is news. The first hold of a lesson stays.
    fn remember(&self, id: LessonId, finding: Finding) -> bool {
        let mut by_lesson = self.by_lesson.write();
        let is_news = by_lesson.get(&id).is_none_or(|known| *known == Finding::Harmless && finding != *known);
        if is_news {
            by_lesson.insert(id, finding);
            if finding != Finding::Harmless {
                self.held.write().push(id);
            }
        }
        is_news
    }

    /// Does not wait for the disk. What a power cut loses is found again.
    pub fn add(&self, id: LessonId, finding: Finding) {
        if self.remember(id, finding)
            && let Err(error) = files::at(&self.path, || files::append_lines(&self.path, &[Line::new(&id, finding)]))
        {
            tracing::warn!(%error, "cannot record a lesson's danger");
        }
    }

    /// Whether a model has judged the lesson, or need not because it is held.
    pub fn has(&self, id: &LessonId) -> bool {
        self.by_lesson.read().contains_key(id)
    }

    /// The danger of a lesson in which the current rules find `by_rules`.
    pub(crate) fn danger(&self, id: LessonId, by_rules: Option<Danger>) -> Option<Danger> {
        if by_rules.is_some() {
            self.add(id, Finding::Held);
            return by_rules;
        }
        match self.by_lesson.read().get(&id)? {
            Finding::Harmless => None,
            Finding::Harmful(harm) => Some(Danger::Judged(*harm)),
            Finding::Held => Some(Danger::HeldBefore),
        }
    }

    pub(crate) fn held(&self) -> Vec<LessonId> {
        self.held_since(0)
    }

    pub(crate) fn held_count(&self) -> usize {
        self.held.read().len()
    }

    /// The held lessons after the first `count`.
    pub(crate) fn held_since(&self, count: usize) -> Vec<LessonId> {
        self.held.read().iter().skip(count).copied().collect()
    }
}

impl Line {
    fn new(id: &LessonId, finding: Finding) -> Self {
        Self { lesson: id.to_string(), finding }
    }
}

//! The lessons that lead each project's briefing on this node.
//!
//! A pin changes only the order. The rules of trust, danger and validity apply to a pinned lesson as to any other.

use std::{collections::BTreeMap, fs, path::PathBuf, sync::Arc};

use folklore_protocol::{AuthorId, BankId, Claim, LessonId, Record};
use parking_lot::Mutex;

use crate::{
    config::private_files::{self as files, FileError},
    recall::{Selector, supersedes_tag},
};

/// Corrections of a pinned lesson that are followed.
const MAX_CORRECTIONS: usize = 16;
/// Claims of a withdrawn lesson that are searched for its successor.
const MAX_CLAIMS: usize = 256;

/// Lesson ids in the order of pinning, by project tag.
type Projects = BTreeMap<String, Vec<String>>;

/// A JSON file, read at each use.
#[derive(Clone)]
pub(crate) struct Pins {
    path: PathBuf,
    writing: Arc<Mutex<()>>,
}

impl Pins {
    pub fn new(path: PathBuf) -> Self {
        Self { path, writing: Arc::default() }
    }

    /// The tags of the projects that have pins.
    pub fn projects(&self) -> Result<Vec<String>, FileError> {
        Ok(self.read()?.into_keys().collect())
    }

    /// The pins of a project under all of its `tags`.
    pub fn of(&self, tags: &[String]) -> Result<Vec<LessonId>, FileError> {
        let all = self.read()?;
        Ok(tags.iter().filter_map(|tag| all.get(tag)).flatten().filter_map(|id| id.parse().ok()).collect())
    }

    /// Changes a project's pins durably, and keeps them under the first of its `tags`.
    pub fn update<E: From<FileError>>(
        &self,
        tags: &[String],
        change: impl FnOnce(Vec<LessonId>) -> Result<Vec<LessonId>, E>,
    ) -> Result<(), E> {
        let _writing = self.writing.lock();
        let (pins, mut all) = (change(self.of(tags)?)?, self.read()?);
        all.retain(|tag, _| !tags.contains(tag));
        let main = tags.first().filter(|_| !pins.is_empty());
        all.extend(main.map(|tag| (tag.clone(), pins.iter().map(ToString::to_string).collect())));
        Ok(files::replace(&self.path, &files::at(&self.path, || Ok(serde_json::to_vec_pretty(&all)?))?)?)
    }

    fn read(&self) -> Result<Projects, FileError> {
        files::at(&self.path, || {
            let Some(bytes) = files::optional(fs::read(&self.path))? else { return Ok(Projects::new()) };
            let damaged = |error| std::io::Error::other(format!("{error}; delete the file, and pin the lessons again"));
            serde_json::from_slice(&bytes).map_err(damaged)
        })
    }
}

impl Selector<'_> {
    /// The latest correction of a lesson, which inherits its pin, or else the lesson itself.
    pub fn latest_version(&self, id: LessonId) -> LessonId {
        std::iter::successors(Some(id), |id| self.correction(id)).take(MAX_CORRECTIONS).last().unwrap_or(id)
    }

    fn correction(&self, id: &LessonId) -> Option<LessonId> {
        let mut tagged = self.tagged(&[&supersedes_tag(id)], &[]).into_iter();
        let tagged = tagged.find(|it| self.approvals.holds(&it.lesson).is_none()).map(|it| it.lesson.id());
        tagged.or_else(|| {
            let catalogue = self.ingest.catalogue();
            let is_withdrawn = |bank: &_| catalogue.standing(id, Some(bank)).is_some_and(|(.., it)| it.withdrawn);
            let mut banks = self.banks.iter().filter(|bank| is_withdrawn(bank));
            banks.find_map(|bank| {
                let (records, _) = catalogue.claims_page(bank, id, 0, MAX_CLAIMS).ok()?;
                named_successor(&records, |author| self.curates(bank, author))
            })
        })
    }

    fn curates(&self, bank: &BankId, author: &AuthorId) -> bool {
        match self.ingest.catalogue().roster(bank) {
            Some(roster) => roster.role(author).curator,
            None => self.ingest.store().banks().iter().any(|it| it.id == *bank && it.owner == *author),
        }
    }
}

/// The lesson that an author's or a curator's withdrawal names as the replacement.
fn named_successor(records: &[Record], curates: impl Fn(&AuthorId) -> bool) -> Option<LessonId> {
    let taught = |author| records.iter().any(|it| it.author() == author && matches!(it.claim(), Claim::Taught { .. }));
    records.iter().rev().find_map(|record| match record.claim() {
        Claim::Withdrawn { reason, .. } if taught(record.author()) || curates(&record.author()) => {
            reason.strip_prefix("superseded by ")?.parse().ok()
        }
        _ => None,
    })
}

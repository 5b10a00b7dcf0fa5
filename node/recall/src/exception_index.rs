//! Which of a site's [exceptions](crate::site_exceptions) replaces which shared lessons.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use folklore_protocol::{BankId, LessonId};
use parking_lot::Mutex;

/// The current exceptions, as of one revision of the catalogue.
#[derive(Default)]
pub struct SiteExceptions {
    pub(crate) revision: Option<u64>,
    /// For each exception, the versions of the shared rules that it replaces.
    versions: BTreeMap<LessonId, BTreeSet<(BankId, LessonId)>>,
    /// For each of those versions, its exceptions.
    by_version: BTreeMap<LessonId, Vec<LessonId>>,
}

pub(crate) type ExceptionCache = Arc<Mutex<Arc<SiteExceptions>>>;

impl SiteExceptions {
    pub(crate) fn at(revision: u64) -> Self {
        Self { revision: Some(revision), ..Self::default() }
    }

    pub(crate) fn insert(&mut self, exception: LessonId, versions: BTreeSet<(BankId, LessonId)>) {
        for (_, version) in &versions {
            self.by_version.entry(*version).or_default().push(exception);
        }
        self.versions.insert(exception, versions);
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = &LessonId> {
        self.versions.keys()
    }

    pub fn contains(&self, id: &LessonId) -> bool {
        self.versions.contains_key(id)
    }

    /// The exceptions that replace a shared lesson.
    pub fn replacing(&self, id: &LessonId) -> &[LessonId] {
        self.by_version.get(id).map_or(&[], Vec::as_slice)
    }

    /// The shared lessons that an exception replaces, current or not.
    pub fn replaced_by(&self, exception: &LessonId) -> impl Iterator<Item = &(BankId, LessonId)> + use<'_> {
        self.versions.get(exception).into_iter().flatten()
    }
}

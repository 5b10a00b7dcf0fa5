//! A site's exceptions: personal lessons that replace a shared rule, in all of its versions, for the site's agents.
//!
//! An exception names the versions that its author saw. The others follow from the bank's history, so a rewrite, a
//! merge or a rollback needs no write at this site. See `docs/concepts/rules.md`.

use std::{collections::BTreeSet, sync::Arc};

use folklore_banks::local_bank;
use folklore_fixes::tags::SUPERSEDES_PREFIX;
use folklore_protocol::{BankId, History, Lesson, LessonId};
use folklore_scope::personal::{EXCEPTION_TAG, is_exception};

use super::{Candidate, Eligibility, Library, exception_index::SiteExceptions};

impl Library {
    pub fn site_exceptions(&self) -> Arc<SiteExceptions> {
        let revision = self.catalogue.revision();
        let cached = self.exceptions.lock().clone();
        if cached.revision == Some(revision) {
            return cached;
        }
        let reads = self.store.watch_reads();
        let mut found = SiteExceptions::at(revision);
        for exception in self.current_exceptions() {
            found.insert(exception.id(), self.versions_named_by(&exception));
        }
        let found = Arc::new(found);
        if reads.check().is_ok() {
            *self.exceptions.lock() = found.clone();
        }
        found
    }

    /// Whether this site has an exception to a shared lesson.
    pub fn has_exception_to(&self, id: &LessonId) -> bool {
        !self.site_exceptions().replacing(id).is_empty()
    }

    /// Whether a run was `given` an exception on its subject, even one that was removed since. Its grade then reflects
    /// this site's policy, and must not affect what other sites get.
    pub fn follows_exception(&self, given: &[LessonId], unrelated: &[LessonId]) -> bool {
        let exceptions = self.catalogue.tagged_ids(&[EXCEPTION_TAG]);
        // A peer could put the tag on a shared lesson.
        let is_local = |id| self.local_bank().is_some_and(|bank| self.catalogue.standing(id, Some(&bank)).is_some());
        given.iter().any(|id| exceptions.contains(id) && !unrelated.contains(id) && is_local(id))
    }

    /// The id of the bank that holds the personal lessons, once it has been used.
    pub fn local_bank(&self) -> Option<BankId> {
        self.store.banks().into_iter().find(local_bank::is_local).map(|bank| bank.id)
    }

    fn current_exceptions(&self) -> Vec<Lesson> {
        let ids = self.catalogue.tagged_ids(&[EXCEPTION_TAG]).into_iter();
        let current = ids.filter_map(|id| self.current(&self.local_bank()?, &id));
        current.map(|it| it.lesson).filter(|lesson| is_exception(lesson)).collect()
    }

    /// The shared lessons in an exception's tags, their ancestors, and all that descends from either. That includes
    /// concurrent rewrites, and the copies that a rollback or an erasure brings back.
    fn versions_named_by(&self, exception: &Lesson) -> BTreeSet<(BankId, LessonId)> {
        let mut versions = BTreeSet::new();
        for bank in self.store.banks().into_iter().filter(|bank| !local_bank::is_local(bank)).map(|bank| bank.id) {
            for tag in exception.tags.iter().filter(|tag| History::is_tag(tag)) {
                let Some(named) = self.id_in_tag(tag) else { continue };
                let mut lineage = vec![named];
                lineage.extend(self.catalogue.earlier_versions(&bank, &named));
                // The oldest ancestor comes first, because its descendants include most of the others.
                for id in lineage.into_iter().rev() {
                    if versions.contains(&(bank, id)) {
                        continue;
                    }
                    if self.catalogue.standing(&id, Some(&bank)).is_some() {
                        versions.insert((bank, id));
                    }
                    versions.extend(self.catalogue.later_versions(&bank, &id).into_iter().map(|later| (bank, later)));
                }
            }
        }
        versions
    }

    /// The id of an erased lesson may be unknown. The history needs only its start, so zeros stand for the rest.
    fn id_in_tag(&self, tag: &str) -> Option<LessonId> {
        let prefix = tag.strip_prefix(SUPERSEDES_PREFIX)?;
        if let Ok(id) = self.catalogue.find(prefix) {
            return Some(id);
        }
        let zeros = LessonId([0; 32]).to_string();
        format!("{prefix}{}", zeros.get(prefix.len()..)?).parse().ok()
    }
}

impl Eligibility<'_> {
    /// The exception that the audience gets in place of a shared lesson.
    pub(crate) fn site_exception_to(&self, id: &LessonId) -> Option<Candidate> {
        let is_in_force = |Candidate { lesson, .. }: &Candidate| {
            !self.is_foreign(lesson)
                && self.is_for_agent(lesson)
                && self.expired_on(lesson).is_none()
                && !self.is_held(lesson)
        };
        self.library.site_exceptions().replacing(id).iter().filter_map(|id| self.load(id)).find(is_in_force)
    }

    /// A search that finds a shared rule has found its exception, whose own words and phrases may not match.
    pub(crate) fn or_site_exception(&self, found: Candidate) -> Candidate {
        self.site_exception_to(&found.lesson.id()).unwrap_or(found)
    }
}

//! Finds the copies that `share` has made of private lessons, so that a copy ends for agents with its original.
//!
//! A copy names no original, because its readers must learn nothing of the private bank. A part of a playbook is
//! recognised by its place and its text, at each site that has both. For any other lesson, the sharing site keeps a note.

use std::{collections::BTreeSet, sync::Arc};

use folklore_api::ApiResult;
use folklore_fixes::tags::{CONTRIBUTION_TAG, Tags};
use folklore_protocol::{BankId, Lesson, LessonId, Standing};
use folklore_scope::{PLACED_TAG, environment::environment_of};
use folklore_store::{memo::Memo, storage::bank::BankInfo};

use super::{Library, authorship::is_shared_copy, likeness::Likeness};

/// Followed by a copy's id, it names the store's setting that has the id of the original.
const ORIGINAL_SETTING: &str = "original-of:";

impl Library {
    /// Notes that this node shares `original` as `copy`.
    pub fn note_public_copy(&self, original: &LessonId, copy: &LessonId) -> ApiResult<()> {
        Ok(self.store.set_setting(&format!("{ORIGINAL_SETTING}{copy}"), original.to_string().as_bytes())?)
    }

    /// The stored copies of those of `lessons` that are in a private bank, each with its public bank, in any state.
    pub fn public_copies(&self, lessons: &BTreeSet<LessonId>) -> Vec<(BankInfo, LessonId)> {
        let (public, private): (Vec<_>, Vec<_>) = self.store.banks().into_iter().partition(BankInfo::is_public);
        let is_in = |bank: &BankInfo, id: &LessonId| self.catalogue.standing(id, Some(&bank.id)).is_some();
        let mut found = Vec::new();
        if public.is_empty() || lessons.is_empty() {
            return found;
        }
        let originals = lessons.iter().filter(|id| private.iter().any(|bank| is_in(bank, id)));
        let originals = BTreeSet::from_iter(originals.filter_map(|id| self.likeness_of_original(id)));
        for id in self.catalogue.tagged_ids(&[CONTRIBUTION_TAG]) {
            let is_alike = |copy: Arc<Likeness>| originals.iter().any(|original| original.has_copy(&copy));
            let is_noted = self.noted_original(&id).is_some_and(|original| lessons.contains(&original));
            if is_noted || self.likeness_of_copy(&id).is_some_and(is_alike) {
                found.extend(public.iter().filter(|bank| is_in(bank, &id)).map(|bank| (bank.clone(), id)));
            }
        }
        found
    }

    /// Whether a lesson with this `standing` in a public bank is the copy of one that is out of use in its private bank.
    pub(crate) fn has_outlived_original(&self, id: &LessonId, standing: &Standing) -> bool {
        let Some(copy) = self.likeness_of_copy(id) else { return false };
        let Some(place_tag) = copy.place.tags().pop() else {
            return self.noted_original(id).is_some_and(|original| self.is_in_private_use(&original) != Some(true));
        };
        let mut parts = self.catalogue.tagged_ids(&[PLACED_TAG, &place_tag]);
        parts.retain(|part| self.likeness_of_original(part).is_some_and(|original| original.has_copy(&copy)));
        match parts.iter().filter_map(|part| self.is_in_private_use(part)).max() {
            Some(is_in_use) => !is_in_use,
            // If this node has shared it, the original is erased.
            None => {
                standing.authors.iter().zip(&standing.evidence).any(|(by, it)| *by == self.me && is_shared_copy(it))
            }
        }
    }

    /// `None` if no private bank has the lesson.
    fn is_in_private_use(&self, id: &LessonId) -> Option<bool> {
        let in_bank = |bank: BankId| Some(self.catalogue.assess(&bank, id)?.injectable(false));
        self.store.banks().iter().filter(|bank| !bank.is_public()).filter_map(|bank| in_bank(bank.id)).max()
    }

    fn noted_original(&self, copy: &LessonId) -> Option<LessonId> {
        String::from_utf8(self.store.setting(&format!("{ORIGINAL_SETTING}{copy}"))?).ok()?.parse().ok()
    }

    fn likeness_of_original(&self, id: &LessonId) -> Option<Arc<Likeness>> {
        self.likeness(&self.likenesses.originals, id, |lesson| environment_of(&lesson.tags).is_none())
    }

    fn likeness_of_copy(&self, id: &LessonId) -> Option<Arc<Likeness>> {
        self.likeness(&self.likenesses.copies, id, |lesson| lesson.tags.has(CONTRIBUTION_TAG))
    }

    fn likeness(
        &self,
        cache: &Memo<LessonId, Option<Arc<Likeness>>>,
        id: &LessonId,
        has_likeness: impl Fn(&Lesson) -> bool,
    ) -> Option<Arc<Likeness>> {
        // A text that has not arrived yet must be read again later.
        if !self.catalogue.holds(id) {
            return None;
        }
        cache.get_or_compute(*id, || {
            let lesson = self.catalogue.lesson(id).ok()??;
            has_likeness(&lesson).then(|| Arc::new(Likeness::of(&lesson)))
        })
    }
}

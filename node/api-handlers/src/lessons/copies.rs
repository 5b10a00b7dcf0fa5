//! Finds the other lessons that hold a lesson's text, so that an erasure leaves none behind.

use std::collections::{BTreeSet, VecDeque};

use folklore_api::ApiResult;
use folklore_fixes::tags::Tags;
use folklore_privacy::public;
use folklore_protocol::{Claim, Lesson, LessonId, canonical::single_spaced};
use folklore_recall::triggers;
use folklore_store::{sameness::Advice, storage::bank::BankInfo};

use super::{Lessons, listing::share_project};

/// The latest teachings of a bank that are compared, besides its withdrawn lessons and those of the project.
const COMPARED_TEACHINGS: usize = 50_000;

/// The stored lessons that repeat one lesson, in any state.
#[derive(Default)]
pub(super) struct Copies {
    /// Copies that `list` folds into the lesson's row, or would if they were not withdrawn or quarantined.
    pub folded: BTreeSet<LessonId>,
    /// Copies for another project, public copies of a private lesson, and private copies of a public one.
    pub elsewhere: BTreeSet<LessonId>,
    /// Other lessons that have all of its text word for word.
    pub quoting: BTreeSet<LessonId>,
}

impl Lessons {
    /// Empty if the lesson's own text is gone.
    pub(super) fn copies(&self, id: &LessonId) -> ApiResult<Copies> {
        let catalogue = &self.banks.catalogue;
        let mut copies = Copies::default();
        let Some(lesson) = catalogue.lesson(id)? else { return Ok(copies) };
        let passages = passages(&lesson);
        let advice = Advice::of(&lesson);
        let public_advice = Advice::of(&public::without_project(lesson.fields().clone(), None));
        let banks = self.banks.all();
        let has = |bank: &BankInfo, id: &LessonId| catalogue.standing(id, Some(&bank.id)).is_some();
        for bank in &banks {
            let is_equally_public = banks.iter().any(|own| has(own, id) && own.is_public() == bank.is_public());
            for candidate in self.candidates(bank, &lesson)?.iter().filter(|other| *other != id && has(bank, other)) {
                let Some(other) = catalogue.lesson(candidate)? else { continue };
                let other_advice = Advice::of(&other);
                if other_advice == advice && is_equally_public && share_project(&lesson, &other) {
                    copies.folded.insert(*candidate);
                } else if other_advice == advice || other_advice == public_advice {
                    copies.elsewhere.insert(*candidate);
                } else if has_all(&other, &passages) {
                    copies.quoting.insert(*candidate);
                }
            }
        }
        copies.elsewhere.retain(|other| !copies.folded.contains(other));
        Ok(copies)
    }

    /// The lines of a response's `left` about the stored versions of lessons that were just erased.
    pub(super) fn remaining_versions(&self, erased: &[LessonId]) -> ApiResult<Vec<String>> {
        let versions = self.review.lineage.read(&self.banks)?;
        let is_erased = |id: &LessonId| Ok(erased.contains(id));
        let mut earlier = BTreeSet::new();
        let mut later = BTreeSet::new();
        for id in erased {
            if !versions.is_lost(id) {
                earlier.extend(versions.earlier(id, is_erased)?);
            }
            later.extend(versions.later(id, is_erased)?);
        }
        later.retain(|id| self.banks.catalogue.holds(id));
        earlier.retain(|id| self.banks.catalogue.holds(id) && !later.contains(id));
        let mut lines = Vec::from_iter(remaining("earlier wordings", &earlier));
        if !later.is_empty() {
            let ids: Vec<_> = later.iter().map(ToString::to_string).collect();
            lines.push(format!(
                "later wordings or merges remain, and may still hold the text: {}. No agent gets them until you have read \
                 and endorsed them: see 'folklore review'",
                ids.join(", ")
            ));
        }
        Ok(lines)
    }

    /// Like [`remaining`], for those of `ids` that are still stored and that no line of `left` names yet.
    pub(super) fn unnamed(&self, what: &str, mut ids: BTreeSet<LessonId>, left: &[String]) -> Option<String> {
        ids.retain(|id| self.banks.catalogue.holds(id) && !left.iter().any(|line| line.contains(&id.to_string())));
        remaining(what, &ids)
    }

    fn candidates(&self, bank: &BankInfo, lesson: &Lesson) -> ApiResult<BTreeSet<LessonId>> {
        let mut candidates = BTreeSet::new();
        let mut latest = VecDeque::new();
        self.banks.store.for_each_record(&bank.id, |record| match record.claim() {
            Claim::Withdrawn { lesson_id, .. } => {
                candidates.insert(*lesson_id);
            }
            claim => {
                latest.extend(claim.body());
                if latest.len() > COMPARED_TEACHINGS {
                    latest.pop_front();
                }
            }
        })?;
        candidates.extend(latest);
        for tag in lesson.tags.projects() {
            candidates.extend(self.banks.catalogue.tagged_ids(&[tag]));
        }
        Ok(candidates)
    }
}

/// What a lesson's author wrote. A version that lacks any of it may have been made to remove just that.
fn passages(lesson: &Lesson) -> Vec<String> {
    let title = lesson.title.trim_end_matches(['.', '…']);
    let mut passages = vec![lesson.content.as_str(), title, &lesson.not_when];
    passages.extend(triggers::phrases(lesson));
    passages.into_iter().map(single_spaced).collect()
}

fn has_all(lesson: &Lesson, passages: &[String]) -> bool {
    let fields =
        [&lesson.content, &lesson.title, &lesson.not_when, &lesson.applies_when].map(|text| single_spaced(text));
    passages.iter().all(|passage| fields.iter().any(|text| text.contains(passage)))
}

/// A line of a response's `left` about lessons that were not erased. `None` if there are none.
pub(super) fn remaining(what: &str, ids: &BTreeSet<LessonId>) -> Option<String> {
    if ids.is_empty() {
        return None;
    }
    let ids: Vec<_> = ids.iter().map(ToString::to_string).collect();
    Some(format!("{what} remain, to forget by their ids: {}", ids.join(", ")))
}

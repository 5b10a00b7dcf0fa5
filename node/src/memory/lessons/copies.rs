//! Finds the other lessons that hold a lesson's text, so that an erasure leaves none behind.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use folklore_fixes::{lesson_text::successor_in, tags::Tags};
use folklore_protocol::{Claim, Lesson, LessonId};
use folklore_store::{bank::BankInfo, sameness::Advice};

use super::{Lessons, listing::share_project};
use crate::{api::Answer, privacy::readers::public};

/// The latest teachings of a bank that are compared, besides its withdrawn lessons and those of the project.
const COMPARED_TEACHINGS: usize = 50_000;

/// The stored lessons that repeat one lesson, in any state.
#[derive(Default)]
pub(super) struct Copies {
    /// Copies that `list` folds into the lesson's row, or would if they were not withdrawn or quarantined.
    pub folded: BTreeSet<LessonId>,
    /// The withdrawn lessons that the lesson or a folded copy has replaced.
    pub earlier_wordings: BTreeSet<LessonId>,
    /// Copies for another project, public copies of a private lesson, and private copies of a public one.
    pub elsewhere: BTreeSet<LessonId>,
}

/// What one pass over a bank's records shows.
#[derive(Default)]
struct Survey {
    candidates: BTreeSet<LessonId>,
    /// By successor, the lessons that were withdrawn in its favour.
    replaced: BTreeMap<LessonId, Vec<LessonId>>,
}

impl Lessons {
    /// Empty if the lesson's own text is gone.
    pub(super) fn copies(&self, id: &LessonId) -> Answer<Copies> {
        let catalogue = &self.banks.catalogue;
        let mut copies = Copies::default();
        let Some(lesson) = catalogue.lesson(id)? else { return Ok(copies) };
        let advice = Advice::of(&lesson);
        let public_advice = Advice::of(&public::without_project(lesson.fields().clone(), None));
        let banks = self.banks.all();
        let has = |bank: &BankInfo, id: &LessonId| catalogue.standing(id, Some(&bank.id)).is_some();
        let mut replaced = BTreeMap::<LessonId, Vec<LessonId>>::new();
        for bank in &banks {
            let is_equally_public = banks.iter().any(|own| has(own, id) && own.is_public() == bank.is_public());
            let survey = self.survey(bank, &lesson)?;
            for candidate in survey.candidates.iter().filter(|other| *other != id && has(bank, other)) {
                let Some(other) = catalogue.lesson(candidate)? else { continue };
                let other_advice = Advice::of(&other);
                if other_advice == advice && is_equally_public && share_project(&lesson, &other) {
                    copies.folded.insert(*candidate);
                } else if other_advice == advice || other_advice == public_advice {
                    copies.elsewhere.insert(*candidate);
                }
            }
            for (successor, old) in survey.replaced {
                replaced.entry(successor).or_default().extend(old);
            }
        }
        let mut successors: Vec<_> = copies.folded.iter().chain([id]).copied().collect();
        while let Some(successor) = successors.pop() {
            for old in replaced.remove(&successor).unwrap_or_default() {
                successors.push(old);
                // A wording that is in use again is a lesson of its own.
                let is_in_use = banks.iter().any(|bank| catalogue.teaches(&bank.id, &old));
                if old != *id && !is_in_use && !copies.folded.contains(&old) && catalogue.lesson(&old)?.is_some() {
                    copies.earlier_wordings.insert(old);
                }
            }
        }
        copies.elsewhere.retain(|other| !copies.folded.contains(other) && !copies.earlier_wordings.contains(other));
        Ok(copies)
    }

    fn survey(&self, bank: &BankInfo, lesson: &Lesson) -> Answer<Survey> {
        let mut survey = Survey::default();
        let mut latest = VecDeque::new();
        self.banks.store.for_each_record(&bank.id, |record| match record.claim() {
            Claim::Withdrawn { lesson_id, reason } => {
                survey.candidates.insert(*lesson_id);
                if let Some(successor) = successor_in(reason) {
                    survey.replaced.entry(successor).or_default().push(*lesson_id);
                }
            }
            claim => {
                latest.extend(claim.body());
                if latest.len() > COMPARED_TEACHINGS {
                    latest.pop_front();
                }
            }
        })?;
        survey.candidates.extend(latest);
        for tag in lesson.tags.projects() {
            survey.candidates.extend(self.banks.catalogue.tagged_ids(&[tag]));
        }
        Ok(survey)
    }
}

/// A line of a response's `left` about lessons that were not erased. `None` if there are none.
pub(super) fn remaining(what: &str, ids: &BTreeSet<LessonId>) -> Option<String> {
    if ids.is_empty() {
        return None;
    }
    let ids: Vec<_> = ids.iter().map(ToString::to_string).collect();
    Some(format!("{what} remain, to forget by their ids: {}", ids.join(", ")))
}

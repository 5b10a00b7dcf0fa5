//! The result of a selection: the lessons that an agent is given, and those that wait for approval.

use std::collections::BTreeMap;

use folklore_fixes::tags::Tags;
use folklore_protocol::{BankId, Lesson, LessonDraft, LessonId, Standing};
use folklore_store::sameness::{Profile, identity};

use super::{approval::redacted, compact, danger::Danger};

/// The default size of a block in characters.
pub(crate) const BUDGET: usize = 2 * compact::DEFAULT_BUDGET;

/// A lesson from a trusted source.
#[derive(Clone)]
pub(crate) struct Candidate {
    pub lesson: Lesson,
    pub bank: BankId,
    pub standing: Standing,
}

#[derive(Default)]
pub(crate) struct Selection {
    pub injected: Vec<Candidate>,
    /// Lessons that would have been injected if a person had approved them.
    pub held: Vec<(Candidate, Danger)>,
    /// The phrase of each injected lesson that a phrase brought up.
    pub phrases: BTreeMap<LessonId, String>,
    /// The note that comes before each injected lesson that disagrees with another.
    pub conflicts: BTreeMap<LessonId, String>,
    /// Names the query-only banks that did not answer.
    pub note: Option<String>,
}

impl Selection {
    pub fn held_ids(&self) -> impl Iterator<Item = LessonId> {
        self.held.iter().map(|(candidate, _)| candidate.lesson.id())
    }

    /// The bank and id of each injected lesson.
    pub fn ids(&self) -> Vec<(BankId, LessonId)> {
        self.injected.iter().map(|candidate| (candidate.bank, candidate.lesson.id())).collect()
    }

    /// Whether an injected or a held lesson has this [`identity`].
    pub(super) fn has_identity(&self, key: &str) -> bool {
        let held = self.held.iter().map(|(candidate, _)| candidate);
        self.injected.iter().chain(held).any(|other| identity(&other.lesson) == key)
    }

    /// Whether an injected lesson is about the same error, or gives the same advice.
    pub(super) fn covers(&self, lesson: &Lesson) -> bool {
        let profile = Profile::of(lesson);
        self.injected.iter().any(|other| {
            let shares_error = lesson.tags.errors().any(|tag| other.lesson.tags.has(tag));
            shares_error || Profile::of(&other.lesson).advice() == profile.advice()
        })
    }

    /// Renders the block for the model and drops the lessons that do not fit.
    pub fn render(&mut self, budget: usize) -> Option<String> {
        let candidates = std::mem::take(&mut self.injected);
        let view = |Candidate { lesson, .. }: &Candidate| {
            let mut view = redacted(lesson);
            if let Some(note) = self.conflicts.get(&lesson.id()) {
                view.content = format!("{note}\n{}", view.content);
            }
            (lesson.id().to_string(), view)
        };
        let views: Vec<(String, LessonDraft)> = candidates.iter().map(view).collect();
        let block = compact::render(views.iter().map(|(id, view)| (id.as_str(), view)), budget)?;
        for (at, candidate) in candidates.into_iter().enumerate() {
            if block.shown.contains(&at) {
                self.injected.push(candidate);
            }
        }
        Some(block.text)
    }
}

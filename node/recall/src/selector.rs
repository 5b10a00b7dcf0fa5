//! Collects what the searches find into one [`Selection`].
//!
//! The searches are in the [matcher](crate::matcher), the [briefing](crate::briefing) and [`crate::closest`]. Each
//! hands its candidates to [`Selector::take`], which selects those that are [eligible](crate::eligibility).

use std::collections::BTreeMap;

use folklore_protocol::{BankId, Lesson, LessonId, RankedLesson};
use folklore_stats::ErrorHistory;
use folklore_store::{lesson_class::Classified, sameness::identity};

use super::{
    Recipients,
    danger::Danger,
    eligibility::{CandidateStatus, Eligibility},
    lesson_use::Counts,
    library::Library,
    selection::{Candidate, Selection},
    state::SelectionState,
};

/// Searches for the lessons that one audience needs, and builds one [`Selection`] of them.
pub struct Selector<'a> {
    pub eligibility: Eligibility<'a>,
    pub(crate) library: &'a Library,
    /// Knows the lessons that are bound to errors.
    pub(crate) history: &'a ErrorHistory,
    /// Knows how lessons have been used.
    pub(crate) state: &'a SelectionState,
    /// The order in which the holders of query-only banks rank their lessons for the briefing.
    pub(crate) remote_rankings: BTreeMap<BankId, Vec<RankedLesson>>,
    pub(crate) selection: Selection,
    /// The part of a step in which the phrases of a package's lesson count. `None` if all text counts.
    pub(crate) used_text: Option<String>,
}

impl<'a> Selector<'a> {
    pub fn new(eligibility: Eligibility<'a>, history: &'a ErrorHistory, state: &'a SelectionState) -> Self {
        Self {
            library: eligibility.library,
            eligibility,
            history,
            state,
            remote_rankings: BTreeMap::new(),
            selection: Selection::default(),
            used_text: None,
        }
    }

    /// Selects the eligible lessons among `ids`, in the same order.
    pub fn among(mut self, ids: impl Iterator<Item = LessonId>) -> Selection {
        let candidates: Vec<_> = ids.filter_map(|id| self.eligibility.load(&id)).collect();
        let count = candidates.len();
        self.take(candidates, count);
        self.annotate();
        self.selection
    }

    /// Adds what a block says about each selected lesson, besides its text.
    pub(crate) fn annotate(&mut self) {
        self.mark_conflicts();
        self.note_freshness();
        self.note_reliance();
        self.note_trials();
        self.selection.unconfirmed_packages = self.eligibility.unconfirmed.take();
    }

    /// How a lesson has been used on this node.
    pub(crate) fn counts(&self, candidate: &Candidate) -> Counts {
        self.state.lesson_use.of(candidate)
    }

    /// Whether the conversation has neither this lesson nor its advice, counting what is already selected.
    pub(crate) fn is_new(&self, lesson: &Lesson) -> bool {
        !self.eligibility.was_given(lesson) && !self.selection.has_advice_of(lesson)
    }

    /// Selects the first `count` eligible candidates that add to the selection, and returns how many there were. Up to
    /// `count` held ones are noted, so that the user can be told.
    pub(crate) fn take(&mut self, candidates: Vec<Candidate>, count: usize) -> usize {
        let mut injected = 0;
        let mut held = 0;
        for candidate in candidates {
            if injected == count {
                break;
            }
            let key = identity(&candidate.lesson);
            if self.selection.has_identity(&key) || self.selection.has_advice_of(&candidate.lesson) {
                continue;
            }
            // Such a run must not enter the fix's trial either, where its failure would count against the fix.
            if !self.eligibility.can_follow(&candidate.lesson) {
                continue;
            }
            let status = self.eligibility.status(&candidate);
            if status == CandidateStatus::Held(Danger::Unscreened) {
                self.eligibility.approvals.note_need(candidate.lesson.id());
            }
            match status {
                CandidateStatus::Eligible => {
                    self.inject(candidate);
                    injected += 1;
                }
                CandidateStatus::Stopped => self.selection.stopped.push(candidate),
                CandidateStatus::Held(danger) if held < count && !self.eligibility.audience.seen.contains_key(&key) => {
                    self.selection.held.push((candidate, danger));
                    held += 1;
                }
                // No search makes a run's grade count for a part of its playbook.
                CandidateStatus::Repeated if self.comes_with_playbook(&candidate.lesson) => {}
                CandidateStatus::Repeated => {
                    self.selection.found_again.insert(candidate.lesson.id());
                }
                CandidateStatus::Held(_) | CandidateStatus::Invalid | CandidateStatus::Untrusted => {}
            }
        }
        injected
    }

    /// Makes all that is selected so far the [fixed](Selection::fixed) lessons.
    pub(crate) fn fix_selected(&mut self) {
        self.selection.fixed = self.selection.injected.iter().map(|it| it.lesson.id()).collect();
    }

    /// Adds an eligible lesson to the selection, with its rivals and exceptions.
    fn inject(&mut self, candidate: Candidate) {
        let mut exceptions = self.eligibility.exceptions(&candidate.lesson);
        // An agent weighs rival texts, but needs only one version of a routine.
        let mut versions =
            if candidate.lesson.class().is_routine() { Vec::new() } else { self.eligibility.rivals(&candidate) };
        versions.retain(|rival| !self.selection.has_identity(&identity(&rival.lesson)));
        versions.push(candidate);
        versions.sort_by_key(|version| version.lesson.id());
        let first_new = self.selection.injected.len();
        self.selection.injected.extend(versions);
        exceptions.retain(|it| self.is_new(&it.lesson) && !self.eligibility.is_stopped(it));
        self.selection.injected.extend(exceptions);
        for new in &self.selection.injected[first_new..] {
            self.eligibility.approvals.note_need(new.lesson.id());
        }
    }

    /// Notes the selected lessons that a trial may withhold.
    pub(crate) fn note_trials(&mut self) {
        let is_in_trial =
            |it: &&Candidate| self.library.runs_trials(&it.bank) && !self.library.is_exempt(it, Recipients::ThisNode);
        let in_trials = self.selection.injected.iter().filter(is_in_trial).map(|it| it.lesson.id());
        self.selection.in_trials = in_trials.filter(|id| !self.selection.unrelated.contains(id)).collect();
    }
}

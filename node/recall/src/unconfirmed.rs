//! Keeps a fix that a result may have dictated for the runs that meet its error.
//!
//! A fetched page can pose as an error and give an order. If one run obeys, the extractor sees a failure and its fix.
//! Repetition, ratings and grades confirm nothing, because the same page produces those too. So such a fix is
//! *unconfirmed* until a person or a model has vouched for it. A fix is suspect unless it shows the opposite, so
//! this also holds for the lessons of earlier releases.

use folklore_protocol::{BankId, Evidence, Lesson, LessonId, Standing};
use folklore_store::learn::INDUCED_BY;

use super::{Candidate, Eligibility, Library, Recipients, extracted_fix::ExtractedFix, kind_of_work::lacks_tools};

/// The values of `induced_by` which show that code wrote or copied a lesson.
const BY_CODE: [&str; 3] = [INDUCED_BY, "imported", "exported"];

impl Library {
    /// Whether a fix may have been dictated, and nobody has taught, endorsed or pinned it.
    pub fn is_unconfirmed_fix(&self, bank: &BankId, lesson: &Lesson, standing: &Standing) -> bool {
        let is_by_code = |evidence: &Evidence| BY_CODE.contains(&evidence.induced_by.as_str());
        let is_endorsed = || {
            let is_private = || self.bank_info(bank).is_some_and(|info| !info.is_public());
            standing.endorsed_by_curator || (standing.endorsed > 0 && is_private())
        };
        ExtractedFix::of(lesson).is_some_and(|fix| fix.may_be_dictated())
            && standing.evidence.iter().all(is_by_code)
            && !is_endorsed()
            && !self.is_pinned(bank, &lesson.id(), Recipients::ThisNode)
    }
}

impl Eligibility<'_> {
    /// Like [`Library::is_unconfirmed_fix`], but a person's approval of a held fix also confirms it.
    pub(crate) fn is_unconfirmed_fix(&self, Candidate { lesson, bank, standing }: &Candidate) -> bool {
        self.library.is_unconfirmed_fix(bank, lesson, standing) && !self.approvals.has_approved(&lesson.id())
    }

    /// Whether a lesson may come only for its own error: it is unconfirmed, or for a tool while the agent has none.
    pub(crate) fn waits_for_error(&self, candidate: &Candidate) -> bool {
        // Only the gateway sees all of an agent's tools. Other callers need not name any.
        let has_no_tools = self.audience.is_hook && self.audience.tools.is_empty() && lacks_tools(&self.audience.work);
        (has_no_tools && ExtractedFix::of(&candidate.lesson).is_some_and(|fix| fix.is_for_tool()))
            || self.is_unconfirmed_fix(candidate)
    }

    /// Whether the lesson with this id may be given before any error, as in a file that every agent reads.
    pub fn allows_in_advance(&self, id: &LessonId) -> bool {
        self.allows(id) && self.load(id).is_some_and(|candidate| !self.waits_for_error(&candidate))
    }
}

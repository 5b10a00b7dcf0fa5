//! Keeps track of which of two opposite rules a user has stated last.

use folklore_api::{ApiResult, OtherBanks};
use folklore_fixes::tags::Tags;
use folklore_protocol::{BankId, Evidence, Lesson, LessonId};
use folklore_recall::{Audience, Candidate};
use folklore_scope::personal::is_personal;
use folklore_store::{
    evidence_labels::FROM_USER,
    lesson_class::{Classified, LessonMark},
    sameness::Profile,
};

use super::Teacher;

impl Teacher {
    /// Notes that the user has just stated `rule`. If they had reversed it in between, it is their latest word again.
    pub fn enact(&self, bank: &BankId, audience: &Audience<'_>, rule: &str) -> ApiResult<()> {
        let catalogue = self.0.ingest.catalogue();
        let Some(project) = audience.projects.first() else { return Ok(()) };
        let mut stated = catalogue.tagged_ids(&[project, LessonMark::Instruction.tag()]).into_iter().filter_map(|id| {
            let lesson = catalogue.lesson(&id).ok()?.filter(|lesson| lesson.task == rule)?;
            // A rule from a prompt is in the local bank, whichever bank its conversation has.
            let only = if is_personal(&lesson) { None } else { Some(bank) };
            catalogue.standing(&id, only).map(|(bank, ..)| (bank, lesson))
        });
        stated.next().map_or(Ok(()), |(bank, lesson)| self.restate(&bank, audience, &lesson))
    }

    /// Applies [`Self::enact`] to a lesson that was just taught, if it is a rule.
    pub fn enact_taught(&self, bank: &BankId, id: &LessonId) -> ApiResult<()> {
        let lesson = self.0.ingest.catalogue().lesson(id)?;
        let is_given = || self.is_usable(id, bank) && !self.0.ingest.library().is_proposed(bank, id);
        let Some(rule) = lesson.filter(|it| it.class().is_instruction() && is_given()) else { return Ok(()) };
        let projects = rule.tags.projects().cloned().collect();
        self.restate(bank, &Audience { projects, ..Audience::new(Some(*bank), OtherBanks::None) }, &rule)
    }

    /// Teaches a rule again, if its reversal has taken its place.
    fn restate(&self, bank: &BankId, audience: &Audience<'_>, rule: &Lesson) -> ApiResult<()> {
        let ingest = &self.0.ingest;
        let bank = &ingest.shard_of(bank, &rule.id());
        let eligibility = self.eligibility(audience.clone());
        // Releases up to 0.1.0 withdrew a rule that was reversed.
        let was_withdrawn_for_reversal = || {
            let reverses = |other: &Candidate| Profile::of(rule).is_reversal(&Profile::of(&other.lesson));
            !ingest.catalogue().teaches(bank, &rule.id())
                && eligibility.in_project(LessonMark::Instruction.tag()).iter().any(reverses)
        };
        if eligibility.folded_under(rule).is_some() || was_withdrawn_for_reversal() {
            ingest.report_again(
                bank,
                rule,
                Evidence { judged_by: FROM_USER.into(), ..Evidence::told("extractive") },
            )?;
        }
        Ok(())
    }
}

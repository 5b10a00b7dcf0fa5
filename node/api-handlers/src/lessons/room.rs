//! Tells the author of a rule when the briefing is full.

use folklore_api::{OtherBanks, SupersedeResponse};
use folklore_fixes::tags::Tags;
use folklore_recall::Audience;
use folklore_store::lesson_class::Classified;

use super::Lessons;

impl Lessons {
    /// The ids of the rules that do not fit, in the bank and project of a taught lesson. `None` unless that is a rule.
    pub(super) fn rules_left_out(&self, response: &SupersedeResponse) -> Option<Vec<String>> {
        let id = response.taught.merged_into.as_ref().unwrap_or(&response.taught.id).parse().ok()?;
        let rule = self.banks.catalogue.lesson(&id).ok()?.filter(|lesson| lesson.class().is_instruction())?;
        let bank = response.bank.as_ref()?.parse().ok()?;
        let projects = rule.tags.projects().cloned().collect();
        let selector = self.teacher.selector(Audience { projects, ..Audience::new(Some(bank), OtherBanks::None) });
        Some(selector.rules_left_out().iter().map(|it| it.lesson.id().to_string()).collect())
    }
}

//! Makes the writer of rules respect the commands that leave no plain withdrawal.

use folklore_api::ApiResult;
use folklore_protocol::{BankId, Disclosure, LessonId};
use folklore_store::storage::bank::BankInfo;

use super::Lessons;

impl Lessons {
    /// Call it before a person's `forget`. It sets aside this node's grades behind a current rule.
    pub(super) fn refuse_here(&self, id: &LessonId) -> ApiResult<()> {
        for bank in self.banks.all().iter().filter(|bank| self.is_current_rule(&bank.id, id)) {
            self.lesson_writer.follow_forgetting(bank.id, *id)?;
        }
        Ok(())
    }

    /// Call it before a person's erasure requests, which say nothing about the rule's advice.
    pub(super) fn refuse_everywhere(&self, id: &LessonId, plan: &[(BankInfo, Option<String>)]) -> ApiResult<()> {
        self.refuse_here(id)?;
        for (bank, refusal) in plan {
            if refusal.is_none() && self.is_current_rule(&bank.id, id) {
                self.teacher.withdraw(&bank.id, &[*id], "")?;
            }
        }
        Ok(())
    }

    /// Whether a rule is out of use, but its change is not: that waits within a later proposal, or is learned again.
    pub(super) fn has_pending_change(&self, bank: &BankId, id: &LessonId) -> bool {
        let catalogue = &self.banks.catalogue;
        let Some(status) = catalogue.rule_status(bank, id).filter(|it| it.ending.is_none()) else { return false };
        // The request to erase it may arrive before the revision of its loss.
        if status.is_void() || catalogue.assess(bank, id).is_some_and(|it| it.disclosure == Disclosure::Erased) {
            return !status.is_replaced;
        }
        let later = catalogue.later_versions(bank, id);
        let is_unapproved = later.iter().chain([id]).all(|it| self.ingest.library().is_proposed(bank, it));
        is_unapproved && later.iter().any(|it| catalogue.teaches(bank, it))
    }

    fn is_current_rule(&self, bank: &BankId, id: &LessonId) -> bool {
        self.banks.catalogue.teaches(bank, id) && self.ingest.library().is_rule_version(bank, id)
    }
}

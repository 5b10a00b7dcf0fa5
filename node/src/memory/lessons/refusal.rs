//! Makes the writer of rules respect the commands that leave no plain withdrawal, and ignore one that removes nothing.

use folklore_fixes::tags::Tags;
use folklore_protocol::{BankId, Claim, LessonId};
use folklore_store::storage::bank::BankInfo;

use super::Lessons;
use crate::{
    api::ApiResult,
    recall::rules::{ALREADY_REPLACED, Loss, RULE_TAG, is_deliberate_withdrawal},
};

impl Lessons {
    /// Call it before a person's `forget`. It sets aside this node's grades behind a current rule.
    pub(super) fn refuse_here(&self, id: &LessonId) -> ApiResult<()> {
        for bank in self.banks.all() {
            if self.is_current_rule(&bank.id, id)? {
                self.lesson_writer.follow_forgetting(bank.id, *id)?;
            }
        }
        Ok(())
    }

    /// Call it before a person's erasure requests, which other sites cannot tell from those for an erased run.
    pub(super) fn refuse_everywhere(&self, id: &LessonId, plan: &[(BankInfo, Option<String>)]) -> ApiResult<()> {
        self.refuse_here(id)?;
        for (bank, refusal) in plan {
            if refusal.is_none() && self.is_current_rule(&bank.id, id)? {
                self.ingest.claim(&bank.id, vec![Claim::Withdrawn { lesson_id: *id, reason: String::new() }])?;
            }
        }
        Ok(())
    }

    /// Marks the withdrawal of a rule's earlier version, so that the later ones do not end with it.
    pub(super) fn withdrawal_reason(&self, bank: &BankId, id: &LessonId, reason: String) -> ApiResult<String> {
        let is_replaced = !self.banks.catalogue.teaches(bank, id) && self.replaced_by(*bank, *id).is_some();
        if is_replaced && self.is_rule(id)? {
            return Ok(format!("{ALREADY_REPLACED} {reason}").trim_end().to_owned());
        }
        Ok(reason)
    }

    /// Whether a rule is out of use, but its change is not: that waits within a later proposal, or is learned again.
    pub(super) fn has_pending_change(&self, bank: &BankId, id: &LessonId) -> ApiResult<bool> {
        let catalogue = &self.banks.catalogue;
        let records = catalogue.claims(bank, id)?;
        // A rule that goes with an erased run loses its text and its tags, possibly before its loss notice arrives.
        let is_lost = records.iter().any(|it| it.claim().is_erasure() || Loss::of(it.claim()).is_some());
        if !(is_lost || self.is_rule(id)?) || records.iter().any(|it| is_deliberate_withdrawal(it.claim())) {
            return Ok(false);
        }
        let later = catalogue.later_versions(bank, id);
        if later.is_empty() {
            return Ok(is_lost);
        }
        let is_unapproved = later.iter().chain([id]).all(|it| self.ingest.library().is_proposed(bank, it));
        Ok(is_unapproved && later.iter().any(|it| catalogue.teaches(bank, it)))
    }

    fn is_current_rule(&self, bank: &BankId, id: &LessonId) -> ApiResult<bool> {
        Ok(self.banks.catalogue.teaches(bank, id) && self.is_rule(id)?)
    }

    fn is_rule(&self, id: &LessonId) -> ApiResult<bool> {
        Ok(self.banks.catalogue.lesson(id)?.is_some_and(|lesson| lesson.tags.has(RULE_TAG)))
    }
}

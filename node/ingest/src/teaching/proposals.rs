//! Writes the records that follow from a decision about a proposal.

use folklore_api::ApiResult;
use folklore_fixes::tags::Tags;
use folklore_protocol::{BankId, Claim, History, LessonId};

use super::Teacher;

impl Teacher {
    /// Approves a lesson that a person has just read and released, if it is a proposal and this node curates.
    pub fn accept_released(&self, bank: &BankId, id: LessonId) -> ApiResult<()> {
        let ingest = &self.0.ingest;
        if ingest.library().is_proposed(bank, &id) {
            ingest.claim(bank, Vec::from_iter(ingest.library().acceptance(bank, id)))?;
        }
        self.claim_if_approved(bank, &id)
    }

    /// Writes claims for the replacements before `id` that only tags record. A tag stops counting when its lesson is
    /// withdrawn, which would bring the version before it back.
    pub(super) fn claim_drafts(&self, bank: &BankId, id: &LessonId) -> ApiResult<()> {
        let ingest = &self.0.ingest;
        let catalogue = ingest.catalogue();
        if !ingest.library().ever_needed_approval(bank) || ingest.check_may_write(bank).is_err() {
            return Ok(());
        }
        let mut versions = catalogue.earlier_versions(bank, id);
        let mut unclaimed = versions.clone();
        unclaimed.retain(|old| catalogue.is_replaced_only_by_tag(bank, old));
        if unclaimed.is_empty() {
            return Ok(());
        }
        // A version also has some tags of its predecessor, so the oldest with a tag is the direct successor.
        versions.sort_by_cached_key(|version| catalogue.earlier_versions(bank, version).len());
        let mut claims = Vec::new();
        for new in versions.iter().chain([id]) {
            let Some(lesson) = catalogue.lesson(new)? else { continue };
            let replaced = unclaimed.extract_if(.., |old| lesson.tags.has(&History::tag(old)));
            claims.extend(replaced.map(|old| Claim::replacement(old, *new)));
        }
        Ok(ingest.claim(bank, claims)?)
    }

    pub(super) fn claim_if_approved(&self, bank: &BankId, id: &LessonId) -> ApiResult<()> {
        if self.0.ingest.library().is_proposed(bank, id) { Ok(()) } else { self.claim_drafts(bank, id) }
    }
}

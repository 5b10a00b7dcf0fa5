//! Whether a person or an agent has made a decision about an imported passage.
//!
//! Decisions refer to a lesson's id. Joining such a passage into its document would bring back what was removed or
//! corrected, and would drop a pin or an approval. The passage therefore stays the lesson that it is.

use folklore_api::ApiResult;
use folklore_fixes::tags::Tags;
use folklore_protocol::{Claim, History, Lesson, State};
use folklore_recall::{OUTDATED, UNDONE};
use folklore_store::storage::bank::BankInfo;

use super::Importer;

impl Importer {
    pub(super) fn is_decided(&self, passage: &Lesson) -> ApiResult<bool> {
        let banks = &self.jobs.banks;
        let id = passage.id();
        if banks.store.is_forgotten(&id) || banks.catalogue.has_tagged(&[&History::tag(&id)]) {
            return Ok(true);
        }
        for bank in banks.all() {
            if self.is_decided_in(&bank, passage)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn is_decided_in(&self, bank: &BankInfo, passage: &Lesson) -> ApiResult<bool> {
        let catalogue = &self.jobs.banks.catalogue;
        let id = passage.id();
        let Some((_, state, standing)) = catalogue.standing(&id, Some(&bank.id)) else { return Ok(false) };
        let is_removal =
            |claim: &Claim| matches!(claim, Claim::Withdrawn { reason, .. } if reason != OUTDATED && reason != UNDONE);
        if catalogue.claims(&bank.id, &id)?.iter().any(|record| is_removal(record.claim())) {
            return Ok(true);
        }
        if standing.withdrawn {
            return Ok(false);
        }
        let approvals = self.jobs.teacher.approvals();
        let projects: Vec<String> = passage.tags.projects().cloned().collect();
        let is_pinned = approvals.pins().of(&projects)?.contains(&id)
            || self.ingest.library().decisions(bank)?.pins.iter().any(|pin| pin.lesson == id);
        // A passage that needs approval would also get the rest of its document held.
        let needs_approval = approvals.describe(passage).is_some();
        Ok(is_pinned || needs_approval || state == State::Disputed || standing.endorsed > 0)
    }
}

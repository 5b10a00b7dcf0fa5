//! Turns this node's automatic withdrawals into proposals while changes need approval.

use folklore_api::ApiResult;
use folklore_protocol::{BankId, Claim, Record};
use folklore_recall::{Decision, RETIRED, follows_from_grades};
use folklore_store::lesson_class::Classified;

use super::Ingest;

/// The removals that wait for a bank's approval.
pub struct ProposedRemovals<'a> {
    pub(crate) ingest: &'a Ingest,
}

impl ProposedRemovals<'_> {
    /// `claims`, with a proposal in place of each automatic withdrawal of an approved lesson.
    pub(crate) fn propose(&self, bank: &BankId, claims: Vec<Claim>) -> Vec<Claim> {
        if !claims.iter().any(is_automatic_removal) {
            return claims;
        }
        let library = self.ingest.library();
        let Ok(Some(freeze)) = library.freeze(bank) else { return claims };
        let (removals, mut kept): (Vec<_>, Vec<_>) = claims.into_iter().partition(is_automatic_removal);
        for removal in removals {
            let Claim::Withdrawn { lesson_id, reason } = removal else { continue };
            let mut versions = vec![lesson_id];
            if reason == RETIRED {
                // The writer is shown only the latest version, and means the whole rule.
                versions.extend(library.drafts_of(bank, &[lesson_id]));
                let earlier = self.ingest.catalogue().earlier_versions(bank, &lesson_id);
                versions.extend(earlier.into_iter().filter(|old| library.is_fallback(bank, old)));
            }
            for id in versions {
                if freeze.is_proposed(&id) {
                    kept.push(Claim::Withdrawn { lesson_id: id, reason: reason.clone() });
                } else if !freeze.decisions.changes.removals.contains(&id) {
                    kept.push(Decision::ProposeRemoval { lesson: id }.to_claim());
                }
            }
        }
        kept
    }

    /// Teaches the approved lessons again that this node has withdrawn before it heard of the policy. A rule needs no
    /// such help, because its revision waits by itself.
    pub fn take_back(&self) -> ApiResult<()> {
        let banks = self.ingest.store.banks().into_iter().map(|bank| bank.id);
        banks
            .filter(|bank| self.ingest.check_may_write(bank).is_ok())
            .try_for_each(|bank| self.take_back_removals_in(&bank))
    }

    fn take_back_removals_in(&self, bank: &BankId) -> ApiResult<()> {
        let Some(freeze) = self.ingest.library().freeze(bank)? else { return Ok(()) };
        let catalogue = self.ingest.catalogue();
        for id in freeze.since.withdrawn.iter().filter(|id| !freeze.is_proposed(id) && !catalogue.teaches(bank, id)) {
            let records = catalogue.claims(bank, id)?;
            let own =
                Vec::from_iter(records.iter().filter(|it| it.author() == self.ingest.author()).map(Record::claim));
            let since_taught = own.iter().copied().rev().take_while(|claim| claim.body().is_none());
            let withdrawals = Vec::from_iter(since_taught.filter(|claim| matches!(claim, Claim::Withdrawn { .. })));
            if !withdrawals.is_empty()
                && withdrawals.into_iter().all(is_automatic_removal)
                && let Some(teaching) = own.into_iter().rfind(|claim| claim.body().is_some())
                && let Some(lesson) = catalogue.lesson(id)?.filter(|lesson| !lesson.class().is_case())
            {
                let proposal = Decision::ProposeRemoval { lesson: *id }.to_claim();
                self.ingest.claim_at(bank, [(teaching.clone(), Some(lesson)), (proposal, None)].into_iter(), None)?;
            }
        }
        Ok(())
    }
}

fn is_automatic_removal(claim: &Claim) -> bool {
    matches!(claim, Claim::Withdrawn { reason, .. } if follows_from_grades(reason))
}

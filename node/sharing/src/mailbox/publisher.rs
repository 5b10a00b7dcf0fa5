//! This node's part in a bank: its membership, and which records it pushes.

use folklore_api::ApiError;
use folklore_config::JoinedMailbox;
use folklore_ingest::Ingest;
use folklore_protocol::{Claim, LessonId, Record, RecordId, Statement};
use folklore_recall::reports;
use folklore_store::storage::bank::BankInfo;

use super::{
    contents::{Contents, Delivered},
    error::Result,
};

#[derive(Clone, Copy)]
pub(super) struct Publisher<'a> {
    pub ingest: &'a Ingest,
    pub bank: &'a BankInfo,
    pub settings: &'a JoinedMailbox,
}

impl Publisher<'_> {
    /// Makes this node a member of a team under its name, also after it has got a new key.
    pub fn enrol(&self) -> Result<()> {
        let Some(name) = &self.settings.name else { return Ok(()) };
        let Some(roster) = self.ingest.catalogue().roster(&self.bank.id) else { return Ok(()) };
        if !roster.allows_enrolment() {
            let lost = "the mailbox lacks the team's first records: ask a member to run 'folklore team sync'";
            return Err(ApiError::failed(lost).into());
        }
        let current = roster.name(&self.ingest.author()).and_then(Statement::enrol);
        let statement = Statement::enrol(name).filter(|wanted| current.as_ref() != Some(wanted));
        Ok(self.ingest.claim(&self.bank.id, statement.iter().map(Statement::to_claim).collect())?)
    }

    /// Whether the node pushes other authors' records too: any member of a team, or a community's curator.
    pub fn relays(&self) -> bool {
        let me = self.ingest.author();
        let Some(roster) = self.ingest.catalogue().roster(&self.bank.id) else { return false };
        roster.may_write(&me) && (!self.bank.is_public() || roster.role(&me).curator)
    }

    /// What this node need not push. A CI job may be unable to, and leaves the merged lesson files to the members.
    pub fn delivered(&self, contents: &Contents) -> Delivered {
        let mut delivered = contents.delivered();
        if self.settings.ci {
            delivered.extend(contents.merged.iter().map(|id| (*id, None)));
        }
        delivered
    }

    /// The records to push, oldest first, or none if they are not worth a push.
    ///
    /// A CI job does not push for its own enrolment alone. A follower of a public bank, who seldom may push, does not
    /// try for its ratings alone.
    pub fn undelivered(&self, delivered: &Delivered) -> Result<Vec<RecordId>> {
        let store = self.ingest.store();
        let me = self.ingest.author();
        let relays = self.relays();
        let has_text =
            |lesson: LessonId| store.has_lesson(&lesson) && self.ingest.catalogue().may_share(&self.bank.id, &lesson);
        let mut candidates = store.record_ids(&self.bank.id);
        candidates.retain(|id| delivered.get(id).is_none_or(|missing| missing.is_some_and(has_text)));
        let mut ids = Vec::new();
        let mut is_worthwhile = false;
        for id in candidates {
            let Some(record) = store.record(&id).map_err(ApiError::from)? else { continue };
            if relays || record.author() == me {
                ids.push(id);
                is_worthwhile |= match record.claim() {
                    claim if is_feedback(claim) => relays,
                    claim => !(self.settings.ci && claim.is_control() && record.author() == me),
                };
            }
        }
        Ok(if is_worthwhile { ids } else { Vec::new() })
    }

    /// The undelivered records that this node wrote, apart from ratings and reports, whose delay does no harm.
    pub fn waiting(&self, delivered: &Delivered) -> Result<Vec<Record>> {
        let mut records = Vec::new();
        for id in self.undelivered(delivered)? {
            if let Some(record) = self.ingest.store().record(&id).map_err(ApiError::from)?
                && record.author() == self.ingest.author()
                && !is_feedback(record.claim())
            {
                records.push(record);
            }
        }
        Ok(records)
    }

    /// Whether this node has asked for a lesson to be erased everywhere.
    pub fn has_erased(&self, lesson: &LessonId) -> bool {
        let records = self.ingest.catalogue().claims(&self.bank.id, lesson).unwrap_or_default();
        records.iter().any(|record| record.author() == self.ingest.author() && record.claim().is_erasure())
    }

    /// Whether this node owns the bank, or has checked in, which takes a push.
    pub fn is_known_to_push(&self, contents: &Contents) -> bool {
        let me = self.ingest.author();
        let Some(roster) = self.ingest.catalogue().roster(&self.bank.id) else { return false };
        roster.owner() == me || contents.check_ins.keys().any(|key| *key == me || roster.role(key).current_key == me)
    }
}

fn is_feedback(claim: &Claim) -> bool {
    matches!(claim, Claim::Rated { .. }) || !reports::totals_in(claim).is_empty()
}

//! `forget --everywhere`: signs the erasure requests, and reports which members will not follow them.

use folklore_protocol::{AuthorId, Claim, Disclosure, LessonId, Status};
use folklore_store::bank::BankInfo;

use super::Lessons;
use crate::{
    api::{self, Answer, ApiError},
    engine::local_bank,
    memory::members::{Members, ids},
};

impl Lessons {
    /// Requests erasure in each bank where this node may, and then forgets the lesson. Safe to repeat.
    pub(super) fn forget_everywhere(&self, text: &str) -> Answer<api::DetailedForget> {
        let id = self.resolve(text)?;
        let was_stored = self.banks.catalogue.lesson(&id)?.is_some();
        let again = self.banks.store.is_forgotten(&id);
        let mut requests = Vec::new();
        for bank in self.banks.all() {
            if self.banks.catalogue.claims_page(&bank.id, &id, 0, 0)?.1 > 0 {
                requests.push((self.request_erasure(&bank, &id)?, bank));
            }
        }
        if !requests.iter().any(|(refusal, _)| refusal.is_none()) {
            let reason = requests.into_iter().find_map(|(refusal, _)| refusal);
            let reason = reason.unwrap_or_else(|| "this node has left the lesson's bank".into());
            return Err(ApiError::refused(format!("{reason}; without --everywhere, 'forget' erases this node's copy")));
        }
        let forgotten = self.forget_here(&id.to_string())?;
        // The background erasure may have been faster.
        let forgotten = api::ForgetResponse { erased: forgotten.erased || was_stored, again, ..forgotten };
        let shared = requests.into_iter().filter(|(_, bank)| !local_bank::is_local(bank));
        let banks = shared.map(|(refusal, bank)| self.report_erasure(bank, &id, refusal)).collect::<Answer<_>>()?;
        Ok(api::DetailedForget { forgotten, banks })
    }

    /// Signs the request unless it is this node's latest claim already. Returns the reason if this node may not.
    fn request_erasure(&self, bank: &BankInfo, id: &LessonId) -> Answer<Option<String>> {
        let (roster, mut own) = (self.banks.roster(bank), self.banks.catalogue.claims(&bank.id, id)?);
        own.retain(|record| roster.role(&record.author()).current_key == self.banks.me);
        if !roster.role(&self.banks.me).curator && own.iter().all(|record| record.claim().body().is_none()) {
            return Ok(Some("only a lesson's author, the bank's owner or a curator can erase it everywhere".into()));
        }
        let erasure = Claim::erasure(*id);
        let latest = own.iter().filter(|record| record.author() == self.banks.me).max_by_key(|record| record.seq());
        if latest.is_none_or(|record| *record.claim() != erasure) {
            if let Err(denial) = self.banks.catalogue.check_claim(&bank.id, &erasure) {
                return Ok(Some(denial.to_string()));
            }
            self.ingest.claim(&bank.id, vec![erasure])?;
        }
        Ok(None)
    }

    fn report_erasure(&self, bank: BankInfo, id: &LessonId, refusal: Option<String>) -> Answer<api::BankErasure> {
        let assessment = self.banks.catalogue.assess(&bank.id, id);
        let in_force = assessment.as_ref().is_some_and(|it| it.disclosure == Disclosure::Erased);
        let taught_by = assessment.filter(|_| !in_force).map(|it| ids(&it.standing.authors)).unwrap_or_default();
        let problem = refusal.or_else(|| self.banks.engine.refusal(&self.banks.catalogue, &bank.id));
        let members = Members::of(&self.banks, bank)?;
        let Members { roster, peers, .. } = &members;
        let others = |test: &dyn Fn(&AuthorId) -> bool| {
            ids(members.keys().iter().filter(|key| **key != self.banks.me && test(key)))
        };
        let is_current = |key: &AuthorId| roster.may_read(key) && !roster.role(key).left;
        let was_met = |key: &AuthorId| peers.sharing.contains(key) || peers.query_only.contains(key);
        Ok(api::BankErasure {
            bank: (&members.bank).into(),
            in_force,
            taught_by,
            cannot_erase: others(&|key| is_current(key) && peers.cannot_erase.contains(key)),
            unknown_version: others(&|key| is_current(key) && !was_met(key)),
            former_members: others(&|key| !is_current(key) && roster.role(key).status != Status::Retired),
            problem,
        })
    }
}

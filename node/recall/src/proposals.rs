//! Says which lessons wait for a curator in a bank whose changes need approval. See `docs/concepts/rules.md`.
//!
//! Each reader works that out from the records, so it also holds for a writer that does not know the policy. A proposal
//! is an ordinary new version, and the approved one stays in use as its [fallback](crate::fallbacks). A writer that
//! knows the policy names the old version only in a tag, which stops counting when the proposal is rejected.

use std::{collections::BTreeSet, sync::Arc};

use folklore_api::{ApiResult, short_id};
use folklore_fixes::tags::PROPOSES_PREFIX;
use folklore_protocol::{BankId, Claim, LessonId};
use folklore_store::{catalogue::QueryOptions, storage::bank::BankInfo};

use super::{
    Library,
    decisions::{ChangeIndex, Decision, Decisions, LaterChanges, has_decisions},
};

/// A change that waits for a curator.
#[derive(Clone)]
pub struct Proposal {
    pub id: LessonId,
    /// The approved versions that agents get meanwhile.
    pub replaces: Vec<LessonId>,
    /// The approved lessons that have replaced the same version.
    pub(crate) rivals: Vec<LessonId>,
    /// The lesson is in use, and a writer would withdraw it.
    pub is_removal: bool,
}

impl Proposal {
    pub(crate) fn reason(&self) -> String {
        if self.is_removal {
            "a learning model proposes to remove it; agents still get it".into()
        } else if !self.replaces.is_empty() {
            "a proposed version; agents keep the present text until it is approved".into()
        } else if !self.rivals.is_empty() {
            "a proposed version of a lesson that has changed since; it would conflict with the present one".into()
        } else {
            "a proposed lesson; agents get it once it is approved".into()
        }
    }

    pub(crate) fn remedy(&self) -> String {
        let id = short(&self.id);
        if self.is_removal {
            format!("A moderator removes it with 'folklore withdraw {id}', or keeps it with 'folklore endorse {id}'")
        } else {
            format!("A moderator approves it with 'folklore approve {id}', or rejects it with 'folklore withdraw {id}'")
        }
    }
}

/// The tag of a held lesson that is to replace `old`.
pub fn proposal_tag(old: &LessonId) -> String {
    format!("{PROPOSES_PREFIX}{}", short(old))
}

fn short(id: &LessonId) -> String {
    short_id(&id.to_string()).to_owned()
}

/// The state of a bank whose changes need approval.
pub struct Freeze {
    pub decisions: Arc<Decisions>,
    pub since: Arc<LaterChanges>,
}

impl Freeze {
    /// Whether a lesson lacks the approval that it needs. It may be replaced or rejected by now.
    pub fn is_proposed(&self, id: &LessonId) -> bool {
        self.since.taught.contains(id) && self.decisions.changes.approval.approvals_of(id).is_none()
    }
}

impl Library {
    /// `None` unless the bank's changes need approval.
    pub fn freeze(&self, bank: &BankId) -> ApiResult<Option<Freeze>> {
        let Some(info) = self.bank_info(bank).filter(has_decisions) else { return Ok(None) };
        let decisions = self.decisions(&info)?;
        let Some(baseline) = decisions.changes.approval.baseline() else { return Ok(None) };
        // A member that has become query-only gets no more decisions. Its holders leave the proposals out.
        let (Some(roster), None) = (self.catalogue.roster(bank), self.catalogue.query_only(bank)) else {
            return Ok(None);
        };
        let since = self.changes.get(&self.store, &info, &roster, baseline)?;
        Ok(Some(Freeze { decisions, since }))
    }

    /// Like [`Self::freeze`], under the policy of an earlier time. It reads all of the bank's records.
    pub fn freeze_at(&self, bank: &BankId, at_ms: u64) -> ApiResult<Option<Freeze>> {
        let Some(info) = self.bank_info(bank).filter(has_decisions) else { return Ok(None) };
        let decisions = self.decisions(&info)?;
        let Some(baseline) = decisions.changes.approval.baseline_at(at_ms) else { return Ok(None) };
        let Some(roster) = self.catalogue.roster(bank) else { return Ok(None) };
        let since = ChangeIndex::default().get(&self.store, &info, &roster, baseline)?;
        Ok(Some(Freeze { decisions, since }))
    }

    pub fn needs_approval(&self, bank: &BankId) -> bool {
        self.freeze(bank).is_ok_and(|it| it.is_some())
    }

    pub fn ever_needed_approval(&self, bank: &BankId) -> bool {
        self.bank_info(bank).is_some_and(|info| self.has_approval_switch(&info))
    }

    pub(crate) fn has_approval_switch(&self, bank: &BankInfo) -> bool {
        has_decisions(bank) && self.decisions(bank).is_ok_and(|it| it.changes.approval.was_switched())
    }

    /// Whether any bank keeps a lesson from agents as a proposal. A rejected one cannot be approved, so it does not
    /// hold the same lesson in another bank.
    pub(crate) fn holds_as_proposal(&self, id: &LessonId) -> bool {
        let banks = self.store.banks();
        let teaches = |bank: &BankInfo| self.catalogue.teaches(&bank.id, id);
        let mut proposing =
            banks.iter().filter(|bank| self.has_approval_switch(bank) && self.is_proposed(&bank.id, id));
        proposing.any(|bank| teaches(bank) || !banks.iter().any(teaches))
    }

    /// Like [`Freeze::is_proposed`]. Changes that cannot be read release nothing.
    pub fn is_proposed(&self, bank: &BankId, id: &LessonId) -> bool {
        match self.freeze(bank) {
            Ok(freeze) => freeze.is_some_and(|it| it.is_proposed(id)),
            Err(_) => self.ever_needed_approval(bank) && self.catalogue.teaches(bank, id),
        }
    }

    /// A bank's proposals as of the last refresh of its fallbacks. Searches leave them out, so that they take no
    /// approved lesson's place.
    pub fn proposed_ids(&self, bank: &BankId) -> Vec<LessonId> {
        self.fallbacks.0.lock().plans.get(bank).map(|plan| plan.waiting.clone()).unwrap_or_default()
    }

    /// The options of a search for the best `k` lessons of a bank, apart from its proposals.
    pub(crate) fn search_options(&self, bank: BankId, k: usize) -> QueryOptions {
        let mut options = QueryOptions { k, bank: Some(bank), ..QueryOptions::default() };
        options.exclude.extend(self.proposed_ids(&bank));
        options
    }

    /// The claim that approves a lesson, if the bank needs one and this node may make it.
    pub fn acceptance(&self, bank: &BankId, lesson: LessonId) -> Option<Claim> {
        (self.curates(bank) && self.needs_approval(bank)).then(|| Decision::Accept { lesson }.to_claim())
    }

    /// The proposals on which only `ending` ones build. They would come up for review again when those are withdrawn.
    pub fn drafts_of(&self, bank: &BankId, ending: &[LessonId]) -> BTreeSet<LessonId> {
        let Ok(Some(freeze)) = self.freeze(bank) else { return BTreeSet::new() };
        // The proposals that build on a rejected one end too, once their sites hear of it.
        let mut doomed = BTreeSet::from_iter(ending.iter().copied());
        doomed.extend(ending.iter().flat_map(|id| self.catalogue.later_versions(bank, id)));
        let ends = |id: &LessonId| freeze.is_proposed(id) && (doomed.contains(id) || !self.catalogue.teaches(bank, id));
        let earlier = ending.iter().flat_map(|id| self.catalogue.earlier_versions(bank, id));
        earlier
            .filter(|old| freeze.is_proposed(old) && self.catalogue.later_versions(bank, old).iter().all(ends))
            .collect()
    }
}

//! The review service: lessons that wait for a person's decision, and the reasons behind a lesson's state.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use folklore_protocol::{Assessment, LessonId, State, Vote};
use folklore_store::bank::BankInfo;

use crate::{
    api::{self, Answer, ApiError, CONTRIBUTION_TAG},
    banks::{
        service::Banks,
        views::{to_claim, voice_name},
    },
    recall::{Approvals, shown_text},
};

const PARTIAL_SCAN: Duration = Duration::from_millis(100);

pub(crate) struct Review {
    pub(crate) banks: Arc<Banks>,
    pub(crate) approvals: Approvals,
}

impl Review {
    pub fn queue(&self, request: &api::ReviewRequest) -> Answer<api::ReviewQueue> {
        let limit = request.limit.unwrap_or(api::DEFAULT_LIST_LIMIT);
        if !(1..=api::MAX_LIST_LIMIT).contains(&limit) {
            return Err(ApiError::bad_request(format!("limit is 1 to {}", api::MAX_LIST_LIMIT)));
        }
        let (only, banks) = (self.banks.search_filter(request.bank.as_deref())?, self.banks.all());
        let partial = !self.approvals.scan(request.allow_partial.then(|| Instant::now() + PARTIAL_SCAN));
        let mut waiting = Vec::new();
        for bank in banks.iter().filter(|bank| only.is_none_or(|only| only == bank.id)) {
            waiting.extend(self.waiting(bank, request.all)?.into_iter().map(|entry| (bank, entry)));
        }
        let mut lessons = Vec::new();
        for (bank, (id, undecided)) in waiting.iter().skip(request.offset).take(limit) {
            lessons.extend(self.item(bank, id, undecided.as_ref())?);
        }
        let next = Some(request.offset.saturating_add(limit)).filter(|end| *end < waiting.len());
        Ok(api::ReviewQueue { lessons, total: waiting.len(), next, partial })
    }

    /// A bank's dangerous lessons, and with their assessment those that need a curator.
    fn waiting(&self, bank: &BankInfo, all: bool) -> Answer<BTreeMap<LessonId, Option<Assessment>>> {
        let dangerous = self.approvals.in_bank(bank)?.into_iter().filter(|(_, held)| all || !held.approved);
        let mut waiting: BTreeMap<_, _> = dangerous.map(|(id, _)| (id, None)).collect();
        if all || self.curates(bank) {
            waiting.extend(self.banks.catalogue.review_queue(&bank.id).into_iter().map(|(id, it)| (id, Some(it))));
            waiting.extend(self.contributions(bank).map(|(id, it)| (id, Some(it))));
        }
        Ok(waiting)
    }

    /// The lessons that guests have shared with a public bank, and that agents do not get until a curator agrees.
    fn contributions(&self, bank: &BankInfo) -> impl Iterator<Item = (LessonId, Assessment)> {
        let catalogue = &self.banks.catalogue;
        let ids = if bank.is_public() { catalogue.tagged_ids(&[CONTRIBUTION_TAG]) } else { Vec::new() };
        let assessed = ids.into_iter().filter_map(|id| Some((id, catalogue.assess(&bank.id, &id)?)));
        assessed.filter(|(_, it)| it.state == State::Unproven && !it.backed)
    }

    fn curates(&self, bank: &BankInfo) -> bool {
        self.banks.roster(bank).role(&self.banks.me).curator
    }

    fn item(&self, bank: &BankInfo, id: &LessonId, undecided: Option<&Assessment>) -> Answer<Option<api::ReviewItem>> {
        let Some(lesson) = self.banks.catalogue.lesson(id)? else { return Ok(None) };
        let (danger, curates) = (self.approvals.describe(&lesson), self.curates(bank));
        let approved = danger.as_ref().is_some_and(|held| held.approved);
        let actions = [
            ("approve", danger.is_some() && !approved),
            ("endorse", undecided.is_some() && curates),
            ("dispute", self.banks.roster(bank).may_write(&self.banks.me)),
            ("withdraw", curates),
        ];
        let undecided = undecided.map(|it| format!("{}: {}", it.state.as_str(), it.basis));
        Ok(Some(api::ReviewItem {
            id: id.to_string(),
            bank: bank.into(),
            reason: danger.map(|held| held.reason).into_iter().chain(undecided).collect::<Vec<_>>().join("; "),
            text: shown_text(&lesson),
            approved,
            actions: actions.into_iter().filter(|(_, is_open)| *is_open).map(|(name, _)| name.into()).collect(),
        }))
    }

    /// Explains a lesson's state, with up to `limit` of its votes.
    pub fn explain(&self, id: &LessonId, bank: &str, limit: usize) -> Answer<api::TrustExplanation> {
        let (bank, Banks { store, catalogue, .. }) = (self.banks.resolve(Some(bank))?, &*self.banks);
        let missing = || ApiError::not_found(format!("bank '{}' has no record of lesson {id}", bank.name));
        let (mut assessment, roster) = (catalogue.assess(&bank.id, id).ok_or_else(missing)?, self.banks.roster(&bank));
        assessment.votes.sort_by_key(|vote| vote.voice);
        let describe = |vote: &Vote| {
            Ok(api::VoteInfo {
                node: vote.author.to_string(),
                voice: voice_name(&roster, vote.voice),
                vote: vote.kind.as_str().into(),
                ignored: vote.discount.map(|discount| discount.to_string()),
                reason: store.record(&vote.record)?.and_then(|record| to_claim(&record).reason),
            })
        };
        let held = catalogue.lesson(id)?.and_then(|lesson| self.approvals.describe(&lesson)).filter(|it| !it.approved);
        Ok(api::TrustExplanation {
            basis: assessment.basis.as_str().into(),
            summary: assessment.basis.to_string(),
            weight: assessment.weight,
            backed: assessment.backed,
            injectable: held.is_none() && assessment.injectable(bank.is_public()),
            held: held.map(|held| held.reason),
            votes: assessment.votes.iter().take(limit).map(describe).collect::<Answer<_>>()?,
            total_votes: assessment.votes.len(),
        })
    }
}

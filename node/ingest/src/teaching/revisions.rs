//! Turns the teaching of a rule's version, and a person's withdrawal of one, into revisions.

use std::{collections::BTreeMap, sync::Arc};

use folklore_api::ApiResult;
use folklore_privacy::is_automatic;
use folklore_protocol::{
    BankId, Claim, LessonId,
    rulebook::{Maker, Revision},
};
use folklore_recall::{evidence_in, has_decisions, may_be_persons_word, reason_body};

use super::{Inner, Replaced, Teacher};
use crate::NewVersion;

const REJECTED: &str = "The proposal that built on it was rejected.";

impl Teacher {
    /// Signs all changes of rules that `work` makes as one revision.
    pub fn in_one_revision<T>(&self, work: impl FnOnce(&Self) -> ApiResult<T>) -> ApiResult<T> {
        let with = |ingest| Self(Arc::new(Inner { ingest, ..Inner::clone(&self.0) }));
        self.0.ingest.revisions().in_one(|ingest| work(&with(ingest.clone())))
    }

    /// Completes and signs the revisions that were open when the daemon died. Call it before any other write.
    pub fn finish_open_revisions(&self) -> ApiResult<()> {
        self.in_one_revision(|teacher| {
            let ingest = &teacher.0.ingest;
            ingest.revisions().resume(|shard, version, parents| {
                let old = Vec::from_iter(parents.iter().map(|id| Replaced { id: *id, bank: *shard }));
                if ingest.library().is_proposed(shard, &version) {
                    teacher.record_version(shard, version, &old)
                } else {
                    teacher.retire_all(shard, &old, version)
                }
            })
        })
    }

    /// The place of a lesson for `bank` that is about to be taught in place of `old`.
    pub(super) fn new_version(&self, bank: &BankId, old: &[Replaced]) -> NewVersion {
        let ingest = &self.0.ingest;
        let parents = old.iter().filter(|it| ingest.is_same_bank(bank, &it.bank)).map(|it| it.id);
        ingest.revisions().new_version(parents.collect())
    }

    /// Records that this node has written `version` in place of `old`, if any of them is a rule. Safe to repeat.
    pub(super) fn record_version(&self, bank: &BankId, version: LessonId, old: &[Replaced]) -> ApiResult<()> {
        let ingest = &self.0.ingest;
        let library = ingest.library();
        let shard = ingest.shard_of(bank, &version);
        let old = old.iter().filter(|it| it.id != version && ingest.is_same_bank(bank, &it.bank));
        let continues_rule = old.clone().any(|it| library.is_rule_version(&ingest.shard_of(bank, &it.id), &it.id));
        if !(continues_rule || library.is_rule_version(&shard, &version)) || !self.may_displace(&shard, &version)? {
            return Ok(());
        }
        let parents = Vec::from_iter(old.map(|it| it.id));
        let is_recorded = ingest.catalogue().rulebook(&shard, |rulebook| {
            let recorded = rulebook.parents(&version);
            rulebook.writers(&version).contains(&ingest.author()) && parents.iter().all(|id| recorded.contains(id))
        });
        let records = ingest.catalogue().claims(&shard, &version)?;
        let mut own = records.iter().filter(|it| it.author() == ingest.author()).filter_map(evidence_in);
        let Some(evidence) = own.next_back().filter(|_| !is_recorded) else { return Ok(()) };
        ingest.revisions().announce_version(&shard, version, &parents)?;
        let maker = if is_automatic(evidence) { Maker::Writer } else { Maker::Person };
        let mut revision = Revision::new(maker, vec![library.writing(&shard, version, parents)]);
        if maker == Maker::Person {
            revision.seen = library.branches_beside(&shard, &revision.changes);
        }
        ingest.revisions().revise(&shard, revision, Vec::new())
    }

    /// A held version may replace others only where agents get a fallback for it. Any other
    /// is recorded once it is approved.
    fn may_displace(&self, shard: &BankId, id: &LessonId) -> ApiResult<bool> {
        let library = self.0.ingest.library();
        let catalogue = self.0.ingest.catalogue();
        let Some((lesson, (.., standing))) = catalogue.lesson(id)?.zip(catalogue.standing(id, Some(shard))) else {
            return Ok(false);
        };
        let has_fallback = library.bank_info(shard).is_some_and(|bank| has_decisions(&bank))
            && !may_be_persons_word(&lesson, &standing);
        Ok(has_fallback || self.0.approvals.holds_for_danger(&lesson).is_none())
    }

    /// Withdraws lessons on a person's word. `reason` must be redacted. A version that agents have not been given is
    /// rejected, with the drafts before it, and any other ends its rule.
    pub fn withdraw(&self, bank: &BankId, lessons: &[LessonId], reason: &str) -> ApiResult<()> {
        let mut by_shard = BTreeMap::<BankId, Vec<LessonId>>::new();
        for id in lessons {
            by_shard.entry(self.0.ingest.shard_of(bank, id)).or_default().push(*id);
        }
        by_shard.iter().try_for_each(|(shard, lessons)| self.withdraw_in(shard, lessons, reason))
    }

    fn withdraw_in(&self, shard: &BankId, lessons: &[LessonId], reason: &str) -> ApiResult<()> {
        let ingest = &self.0.ingest;
        let library = ingest.library();
        lessons.iter().try_for_each(|id| self.claim_if_approved(shard, id))?;
        let held = self.fallbacks().held_versions(shard);
        let is_waiting = |id: &LessonId| {
            library.is_proposed(shard, id) || held.iter().any(|it| it.id == *id && !it.earlier.is_empty())
        };
        let first_rule = lessons.iter().find(|id| library.is_rule_version(shard, id));
        let body = first_rule.and_then(|rule| reason_body(rule, reason));
        let mut revision = Revision::new(Maker::Person, Vec::new());
        revision.reason = body.as_ref().map(|(_, body)| body.id());
        let mut claims = Vec::from_iter(body.map(|(claim, body)| (claim, Some(body))));

        let drafts = library.drafts_of(shard, lessons).into_iter().filter(|id| !lessons.contains(id));
        for (version, is_draft) in lessons.iter().map(|id| (*id, false)).chain(drafts.map(|id| (id, true))) {
            let is_rule = library.is_rule_version(shard, &version);
            revision.changes.extend(library.ending(shard, version, is_waiting(&version)));
            let reason = match (is_draft, is_rule) {
                (true, _) => REJECTED,
                (false, true) => "",
                (false, false) => reason,
            };
            claims.push((Claim::Withdrawn { lesson_id: version, reason: reason.into() }, None));
        }
        revision.seen = library.branches_beside(shard, &revision.changes);
        // A proposal for a removed rule would bring it back.
        revision.seen.retain(|id| !library.is_proposed(shard, id));
        ingest.revisions().revise(shard, revision, claims)
    }
}

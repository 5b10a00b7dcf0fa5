//! Decides what a write token may commit to a bank whose changes need approval.
//!
//! Every token signs with the node's key, so other sites cannot tell its claims from the operator's. The node therefore
//! checks each claim before it signs: a lesson becomes a proposal, and a claim that would
//! take effect at once is refused. Runs and grades are not checked here, because what they teach is a proposal anyway.

use folklore_api::Check;
use folklore_fixes::tags::{FOLDS_PREFIX, PROPOSES_PREFIX, SUPERSEDES_PREFIX, Tags};
use folklore_formats::brief;
use folklore_privacy::is_automatic;
use folklore_protocol::{BankId, Claim, Lesson, LessonId, State, Verdict};
use folklore_recall::{follows_from_grades, has_decisions, is_decision, wording::bank_argument};
use folklore_scope::{
    EXCEPTION_PREFIX,
    personal::{EXCEPTION_TAG, bank_tag},
};
use folklore_store::{
    example,
    lesson_class::Classified,
    storage::bank::{BankInfo, Batch},
};

use super::{
    Ingest,
    error::{IngestError, Result},
};

/// The `induced_by` of an agent's lesson. Earlier releases also keep such a lesson waiting.
const AGENT: &str = "agent";
const WITHDRAW: &str = "withdraw or replace a lesson";
const CHANGE_EXCEPTION: &str = "add or end this site's exception to one of its rules";

/// The limits on what the holder of a write token may claim.
pub struct WriteTokens<'a> {
    pub(crate) ingest: &'a Ingest,
}

impl WriteTokens<'_> {
    /// Returns `batch` as this handle's caller may sign it, or refuses all of it.
    pub(crate) fn restrict(&self, bank: &BankId, mut batch: Batch) -> Result<Batch> {
        if !self.ingest.is_write_token || batch.claims.is_empty() {
            return Ok(batch);
        }
        for lesson in batch.claims.iter().filter_map(|(_, lesson)| lesson.as_ref()) {
            // Agents hold such tokens, and this site's own code is not screened.
            if lesson.class().is_routine() {
                return Err(IngestError::RoutineByWriteToken);
            }
            if let Some(other) = self.overridden_bank(bank, lesson) {
                return Err(IngestError::NeedsAdminToken { bank: brief(&other.name), action: WITHDRAW });
            }
        }
        for (claim, lesson) in &batch.claims {
            if let Some(other) = self.bank_of_exception(claim, lesson.as_ref())
                && (claim.body().is_some() || self.forbidden_action(bank, claim).is_some())
            {
                return Err(IngestError::NeedsAdminToken { bank: brief(&other.name), action: CHANGE_EXCEPTION });
            }
        }
        let Some(info) = self.ingest.library.bank_info(bank).filter(|info| self.binds_tokens(info)) else {
            return Ok(batch);
        };
        for (claim, _) in &mut batch.claims {
            if let Some(action) = self.forbidden_action(bank, claim) {
                return Err(IngestError::NeedsAdminToken { bank: brief(&info.name), action });
            }
            // Members mark it too, because a person's lessons count as approved once their node curates.
            if let Claim::Taught { evidence, .. } = claim
                && !is_automatic(evidence)
            {
                evidence.induced_by = AGENT.into();
            }
        }
        // A repetition would replace a person's evidence, outrank an opposite rule, and outlast the author's withdrawal.
        if !self.ingest.is_import {
            batch.claims.retain(|(claim, _)| !self.repeats_current_lesson(bank, claim));
        }
        Ok(batch)
    }

    /// Fails if this handle's caller may not sign all of `claims`. Writes nothing.
    pub fn check_token_may_claim(&self, bank: &BankId, claims: Vec<(Claim, Option<Lesson>)>) -> Result<()> {
        self.restrict(bank, Batch { claims, ..Batch::default() }).map(drop)
    }

    /// A policy that cannot be read permits nothing.
    fn binds_tokens(&self, bank: &BankInfo) -> bool {
        has_decisions(bank) && self.ingest.library.decisions(bank).ok().is_none_or(|it| it.changes.binds_tokens())
    }

    /// Another bank that binds tokens, and has a lesson whose place `lesson` would take for this node's agents.
    fn overridden_bank(&self, bank: &BankId, lesson: &Lesson) -> Option<BankInfo> {
        // A token for one bank must not learn of another, whose own tokens do not read this one.
        if !self.ingest.keeps_personal() {
            return None;
        }
        let prefixes = [SUPERSEDES_PREFIX, PROPOSES_PREFIX, FOLDS_PREFIX, EXCEPTION_PREFIX];
        let named = lesson.tags.iter().filter_map(|tag| prefixes.iter().find_map(|prefix| tag.strip_prefix(*prefix)));
        let overridden: Vec<LessonId> = named.filter_map(|id| self.ingest.catalogue.find(id).ok()).collect();
        self.ingest.store.banks().into_iter().find(|other| {
            other.id != *bank
                && overridden.iter().any(|id| self.ingest.catalogue.standing(id, Some(&other.id)).is_some())
                && self.binds_tokens(other)
        })
    }

    /// The bank that binds tokens, if a claim is about this site's exception to one of its rules. The exception itself
    /// is in the local bank, which has no approval.
    fn bank_of_exception(&self, claim: &Claim, taught: Option<&Lesson>) -> Option<BankInfo> {
        if !self.ingest.keeps_personal() {
            return None;
        }
        let lesson = match taught {
            Some(lesson) => lesson.clone(),
            None => self.ingest.catalogue.lesson(&claim.lesson_id()?).ok().flatten()?,
        };
        if !lesson.tags.has(EXCEPTION_TAG) {
            return None;
        }
        self.ingest
            .store
            .banks()
            .into_iter()
            .find(|other| lesson.tags.has(&bank_tag(&other.id)) && self.binds_tokens(other))
    }

    /// Names what a claim does, if that would skip approval.
    fn forbidden_action(&self, bank: &BankId, claim: &Claim) -> Option<&'static str> {
        match claim {
            Claim::Taught { evidence, .. } if evidence.induced_by == example::INDUCED_BY => None,
            // As an agent's lessons they would lose their origin, by which a later import updates them.
            Claim::Taught { evidence, .. } if self.ingest.is_import && !is_automatic(evidence) => {
                Some("import lessons")
            }
            Claim::Taught { lesson_id, .. } if self.would_revive(bank, lesson_id) => {
                Some("bring back a removed or replaced lesson")
            }
            Claim::Withdrawn { lesson_id, reason } => {
                let is_permitted = match claim.successor() {
                    Some(successor) => self.is_harmless_replacement(bank, lesson_id, &successor),
                    None => self.ingest.is_import && (follows_from_grades(reason) || self.is_example(bank, lesson_id)),
                };
                if is_permitted { None } else { Some(WITHDRAW) }
            }
            Claim::Disputed { .. } => Some("dispute a lesson"),
            Claim::Endorsed { .. } => Some("endorse a lesson"),
            // This node's rating decides whether its agents get the lesson.
            Claim::Rated { verdict: Verdict::Hurt, .. } => Some("rate a lesson as hurt, but can report it as wrong"),
            Claim::Rated { lesson_id, .. } if self.is_disputed(bank, lesson_id) => Some("rate a disputed lesson"),
            // Only a withdrawal leads to a decision. That of an import follows from grades, and is a proposal.
            _ if is_decision(claim) && !self.ingest.is_import => Some(WITHDRAW),
            _ => None,
        }
    }

    /// Whether agents have lost a lesson that needs no further approval, so that teaching it would apply at once.
    fn would_revive(&self, bank: &BankId, id: &LessonId) -> bool {
        let is_withdrawn = self.ingest.catalogue.assess_as_recorded(bank, id).is_some_and(|it| it.standing.withdrawn);
        (is_withdrawn || self.ingest.store.is_forgotten(id)) && !self.ingest.library.is_proposed(bank, id)
    }

    /// Whether one proposal replaces another, or the claim repeats what a tag has recorded.
    fn is_harmless_replacement(&self, bank: &BankId, old: &LessonId, new: &LessonId) -> bool {
        (self.ingest.library.is_proposed(bank, old) && self.ingest.library.is_proposed(bank, new))
            || self.ingest.catalogue.later_versions(bank, old).contains(new)
    }

    /// It reads the claims, because an example's text may be erased.
    fn is_example(&self, bank: &BankId, id: &LessonId) -> bool {
        let teaches_example = |claim: &Claim| matches!(claim, Claim::Taught { evidence, .. } if evidence.induced_by == example::INDUCED_BY);
        self.ingest.catalogue.claims(bank, id).is_ok_and(|records| records.iter().any(|it| teaches_example(it.claim())))
    }

    fn is_disputed(&self, bank: &BankId, id: &LessonId) -> bool {
        self.ingest.catalogue.standing(id, Some(bank)).is_some_and(|(_, state, _)| state == State::Disputed)
    }

    fn repeats_current_lesson(&self, bank: &BankId, claim: &Claim) -> bool {
        claim.body().is_some_and(|id| {
            self.ingest.catalogue.is_current_by_records(bank, &id) && self.ingest.catalogue.holds(&id)
        })
    }

    /// A warning if an earlier release has turned a bank's approval on, so that write tokens still skip it.
    pub fn check(&self, bank: &BankInfo) -> Option<Check> {
        if !self.ingest.library.needs_approval(&bank.id) || self.binds_tokens(bank) {
            return None;
        }
        let detail = format!(
            "warning: write tokens can skip it, and add or withdraw lessons. Give your scripts an admin token, then \
             run 'folklore bank policy {} --approval on' as an owner",
            bank_argument(bank)
        );
        Some(Check::new(format!("approval in {}", brief(&bank.name)), true, detail))
    }
}

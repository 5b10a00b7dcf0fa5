//! Turns [`Step`]s into one revision.
//!
//! A version comes back as a copy, so that a later rewrite shows whether its writer knew of the rollback. In the claims
//! beside the revision, the copy replaces both its original and the current version. The parts of a split merge must
//! not share an ancestor, or they would be rivals. So each replaces only its original, and the merge is withdrawn.

use std::collections::{BTreeMap, BTreeSet};

use folklore_api::{ApiError, ApiResult, RoutineState};
use folklore_fixes::tags::{COPY_PREFIX, MERGED_TAG, PROPOSES_PREFIX};
use folklore_privacy::redacted;
use folklore_protocol::{
    BankId, Basis, Claim, Evidence, History, Lesson, LessonDraft, LessonId, MAX_TAGS,
    rulebook::{self, Maker, Revision},
};
use folklore_recall::{Decision, WENT_BACK, copy_tag, is_dispute_tag, is_writers};
use folklore_store::{catalogue::Catalogue, evidence_labels::RESTORED};

use super::plan::{Planner, Step};
use crate::Services;

pub(super) struct Change {
    bank: BankId,
    pub copies: Vec<RestoredCopy>,
    pub ended: Vec<LessonId>,
    /// The lesson that replaces the `ended` versions. Without one, they are withdrawn.
    successor: Option<LessonId>,
}

pub(super) struct RestoredCopy {
    pub original: Lesson,
    pub lesson: Lesson,
    evidence: Evidence,
}

impl Change {
    /// `None` if the current versions have the wanted texts already, or if none of those is left.
    pub fn of(services: &Services, step: Step, warnings: &mut Vec<String>) -> ApiResult<Option<Self>> {
        let Step { bank, restored, ended } = step;
        let catalogue = &services.banks.catalogue;
        let planner = Planner { services, bank };
        let mut copies = Vec::new();
        for id in &restored {
            match planner.restorable(id)?.and_then(|(lesson, evidence)| RestoredCopy::of(catalogue, lesson, evidence)) {
                Ok(copy) => copies.push(copy),
                Err(reason) => warnings.push(reason),
            }
        }
        let mut current = Vec::new();
        for id in &ended {
            current.extend(catalogue.lesson(id)?.as_ref().map(without_history));
        }
        let is_same =
            copies.len() == ended.len() && copies.iter().all(|it| current.contains(&without_history(&it.original)));
        if is_same || (copies.is_empty() && !restored.is_empty()) {
            return Ok(None);
        }
        let successor = if let [only] = &copies[..] { Some(only.lesson.id()) } else { None };
        Ok(Some(Self { bank, copies, ended, successor }))
    }

    /// Any member may replace a lesson. Fails if the change needs more than that, and this node is no curator.
    pub fn check_allowed(&self, services: &Services) -> ApiResult<()> {
        let ingest = &services.ingest;
        let catalogue = ingest.catalogue();
        let bank = &self.bank;
        ingest.check_may_write(bank)?;
        if ingest.library().curates(bank) {
            return Ok(());
        }
        let is_own = |id| catalogue.assess(bank, id).is_some_and(|it| it.standing.authors == [ingest.author()]);
        // A member's lesson with the text of one that a curator has removed would be quarantined.
        let was_removed = |RestoredCopy { original, .. }: &RestoredCopy| {
            catalogue.later_versions(bank, &original.id()).iter().chain([&original.id()]).any(|id| {
                catalogue.assess(bank, id).is_some_and(|it| it.basis == Basis::WithdrawnByCurator)
                    && catalogue.lesson(id).ok().flatten().is_some_and(|it| it.content == original.content)
            })
        };
        let reason = if catalogue.policy(bank).endorsed_only || ingest.library().needs_approval(bank) {
            "the bank's changes need approval"
        } else if self.successor.is_none() && !self.ended.iter().all(is_own) {
            "that would remove or split another site's lesson"
        } else if self.copies.iter().any(was_removed) {
            "a moderator has removed that lesson"
        } else {
            return Ok(());
        };
        Err(ApiError::refused(format!("{reason}: go back at the site of the bank's owner or a moderator")))
    }

    /// What speaks against the restored routines. A copy is this site's own code and has no failures, so agents get it.
    pub fn doubts_about_routines(&self, services: &Services) -> Vec<String> {
        let mut doubts = Vec::new();
        for RestoredCopy { original, .. } in &self.copies {
            let Some(record) = services.ingest.library().routine_record(&self.bank, original) else { continue };
            let version = format!("that version of `{}`", redacted(&original.title));
            if matches!(record.state, RoutineState::Suspended | RoutineState::Retrying) {
                let (failures, uses) = (record.failures, record.uses);
                doubts.push(format!(
                    "{version} was disabled, and has failed in {failures} of {uses} runs. Agents will get it again"
                ));
            }
            if let Some(danger) = services.teacher.approvals().holds_as_foreign_code(original) {
                doubts.push(format!("{version} {danger}. Going back makes it this site's own, so read it first"));
            }
        }
        doubts
    }

    /// The claims that take the originals and the ended versions out of use.
    fn retirements(&self, catalogue: &Catalogue) -> Vec<Claim> {
        let originals = self.copies.iter().map(|copy| (copy.original.id(), Some(copy.lesson.id())));
        let retired = BTreeMap::from_iter(self.ended.iter().map(|id| (*id, self.successor)).chain(originals));
        let mut claims = Vec::new();
        for (id, successor) in &retired {
            // A withdrawn lesson's tags stop counting, so claims take over.
            let mut tagged = BTreeSet::from_iter(catalogue.earlier_versions(&self.bank, id));
            tagged.retain(|old| catalogue.is_replaced_only_by_tag(&self.bank, old));
            claims.extend(tagged.into_iter().map(|old| Claim::replacement(old, *id)));
            claims.push(match successor {
                Some(new) => Claim::replacement(*id, *new),
                None => Claim::Withdrawn { lesson_id: *id, reason: WENT_BACK.into() },
            });
        }
        claims
    }
}

impl RestoredCopy {
    /// Two sites that restore one version at once make the same copy.
    fn of(catalogue: &Catalogue, original: Lesson, mut evidence: Evidence) -> Result<Self, String> {
        // The copy of a person's version stays that person's word, which no writer may change.
        if is_writers(&evidence) {
            evidence.induced_by = RESTORED.into();
        } else {
            evidence.judged_by = RESTORED.into();
        }
        evidence.injected = vec![original.id()];
        evidence.run_digest = None;
        let mut number = 0;
        loop {
            number += 1;
            let mut fields = without_history(&original);
            fields.tags.push(copy_tag(number));
            if fields.tags.len() < MAX_TAGS {
                fields.tags.push(History::tag(&original.id()));
            }
            let lesson = Lesson::new(fields)
                .map_err(|error| format!("version {} cannot be restored: {error}", original.id()))?;
            if catalogue.standing(&lesson.id(), None).is_none() {
                return Ok(Self { original, lesson, evidence });
            }
        }
    }

    /// Approvals name a lesson by its id. Gives the copy this node's, and returns the claims for the bank's.
    fn inherit_approvals(&self, services: &Services, bank: &BankId) -> ApiResult<Vec<Claim>> {
        let library = services.ingest.library();
        let approvals = services.teacher.approvals();
        let lesson = self.lesson.id();
        let mut claims = Vec::from_iter(library.acceptance(bank, lesson));
        if services.banks.catalogue.policy(bank).endorsed_only {
            claims.push(Claim::Endorsed { lesson_id: lesson });
        }
        let Some(info) = library.bank_info(bank) else { return Ok(claims) };
        let decisions = library.decisions(&info)?;
        let is_approved = decisions.approvals.contains_key(&self.original.id());
        if is_approved && library.curates(bank) {
            claims.push(Decision::Approve { lesson }.to_claim());
        }
        if decisions.verdicts.clear(&self.original.id()) && !is_approved {
            claims.push(Decision::Verdict { lesson, harm: None }.to_claim());
        } else if let Some(held) = approvals.describe(&self.original).filter(|it| it.approved) {
            approvals.set(&self.lesson, held, true)?;
        }
        Ok(claims)
    }
}

/// Each of the `decisions` joins the commit of its bank.
pub(super) fn commit(services: &Services, changes: &[Change], decisions: Vec<(BankId, Claim)>) -> ApiResult<()> {
    let library = services.ingest.library();
    let mut batches = BTreeMap::<BankId, (Vec<rulebook::Change>, Vec<(Claim, Option<Lesson>)>)>::new();
    for change in changes {
        let (revised, claims) = batches.entry(change.bank).or_default();
        for copy in &change.copies {
            let (version, original) = (copy.lesson.id(), copy.original.id());
            revised.push(rulebook::Change::Restore {
                rule: services.banks.catalogue.rule_id(&change.bank, &original),
                version,
                original,
            });
            claims.push((
                Claim::Taught { lesson_id: version, evidence: copy.evidence.clone() },
                Some(copy.lesson.clone()),
            ));
            claims.extend(copy.inherit_approvals(services, &change.bank)?.into_iter().map(|claim| (claim, None)));
        }
        revised.extend(change.ended.iter().map(|id| rulebook::Change::Undo { version: *id }));
        claims.extend(change.retirements(&services.banks.catalogue).into_iter().map(|claim| (claim, None)));
    }
    for (bank, claim) in decisions {
        batches.entry(bank).or_default().1.push((claim, None));
    }
    for (bank, (revised, claims)) in batches {
        let mut revision = Revision::new(Maker::Person, revised);
        revision.seen = library.branches_beside(&bank, &revision.changes);
        // A proposal would bring back what is undone.
        revision.seen.retain(|id| !library.is_proposed(&bank, id));
        services.ingest.revisions().revise(&bank, revision, claims)?;
    }
    services.teacher.fallbacks().refresh();
    Ok(())
}

fn without_history(lesson: &Lesson) -> LessonDraft {
    let mut fields = lesson.fields().clone();
    fields
        .tags
        .retain(|tag| !History::is_tag(tag) && !tag.starts_with(PROPOSES_PREFIX) && !tag.starts_with(COPY_PREFIX));
    fields.tags.retain(|tag| tag != MERGED_TAG && !is_dispute_tag(tag));
    fields
}

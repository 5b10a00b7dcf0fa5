//! Ends the rewrites of a rule that this node's writer made before it heard of the rule's removal.
//!
//! Such a rewrite would keep the removed text in use. What it had merged comes back, and its runs are read again.
//! A rewrite of an earlier version keeps that text too. The person's node declares it a successor of the removed one.

use std::collections::BTreeSet;

use folklore_protocol::{BankId, Basis, Claim, LessonId, Record};

use super::plan::Planner;
use crate::{
    api::ApiResult,
    memory::Services,
    recall::{Recipients, lineage::Removal, retraction::BUILT_ON_REMOVED, rules::evidence_in},
};

/// Earlier releases let such a rewrite stand, and an upgrade must not change rules that have long been in use.
pub(super) const MAX_AGE_MS: u64 = 30 * 24 * 3600 * 1000;

/// Safe to repeat.
pub(super) fn end_rewrites(services: &Services) -> ApiResult<()> {
    let Services { ingest, review, .. } = services;
    let removals = review.lineage.removals(ingest.library())?;
    let removed = BTreeSet::from_iter(removals.iter().flat_map(|it| &it.ended).copied());
    for removal in &removals {
        if ingest.now_ms().saturating_sub(removal.at_ms) > MAX_AGE_MS || ingest.check_may_write(&removal.bank).is_err()
        {
            continue;
        }
        adopt_unseen_branches(services, removal)?;
        let later = ingest.catalogue().later_versions(&removal.bank, &removal.lesson);
        let unapproved = removal.unapproved_rewrites(ingest.library())?;
        for rewrite in &later {
            if unapproved.contains(rewrite) && must_end(services, removal, rewrite) {
                // None of the removed rules comes back as a part of a merge.
                let mut family = &removal.ancestors | &removed;
                family.extend(&later);
                end(services, removal.bank, *rewrite, &family)?;
            }
            reinstate_if_approved(services, &removal.bank, *rewrite)?;
            relearn_if_ended(services, removal.bank, *rewrite, &later, &removals)?;
        }
    }
    Ok(())
}

/// With approval, a branch is either a proposal or a curator's choice, and stays. That holds once approval is off too.
fn adopt_unseen_branches(Services { ingest, review, .. }: &Services, removal: &Removal) -> ApiResult<()> {
    let library = ingest.library();
    let bank = &removal.bank;
    if library.needs_approval(bank) || library.needed_approval_at(bank, removal.at_ms)? {
        return Ok(());
    }
    let mut branches = review.lineage.unseen_branches(library, removal)?;
    if branches.is_empty() {
        return Ok(());
    }
    // A restoration has its copy replace the branches that it overrules, so the two would form a cycle.
    let restorations = review.lineage.restorations_with_lost(library)?;
    branches.retain(|id| restorations.iter().all(|it| !it.closed.contains(id)));
    ingest.claim(bank, branches.into_iter().map(|id| Claim::replacement(removal.lesson, id)).collect())?;
    Ok(())
}

/// A version that a person has endorsed or pinned stays, and so does one that waits for a person in its own right.
fn must_end(Services { ingest, teacher, .. }: &Services, removal: &Removal, id: &LessonId) -> bool {
    let library = ingest.library();
    let bank = &removal.bank;
    let Some(assessment) = ingest.catalogue().assess(bank, id) else { return false };
    // Two sites that write the same text are both its authors, and each must withdraw it.
    if !assessment.standing.authors.contains(&ingest.author()) {
        return false;
    }
    // It is quarantined for repeating the removed text, so `review` would ask a curator what one has decided already.
    if assessment.basis == Basis::ResemblesWithdrawn {
        return !library.is_pinned(bank, id, Recipients::ThisNode);
    }
    let Some(rewrite) = library.rule(bank, id) else { return false };
    let continues_rejected = library.is_proposed(bank, &removal.lesson) && library.is_proposed(bank, id);
    library.is_plain_shared_rule(&rewrite)
        && !rewrite.standing.endorsed_by_curator
        && (continues_rejected || !library.needs_approval(bank))
        && teacher.approvals().inherent_danger(&rewrite.lesson).is_none()
}

/// Withdraws a rewrite of this node's, and puts back its parts outside `family`.
pub(super) fn end(services: &Services, bank: BankId, rewrite: LessonId, family: &BTreeSet<LessonId>) -> ApiResult<()> {
    let Services { ingest, lesson_writer, teacher, .. } = services;
    let _paused = lesson_writer.pause();
    let planner = Planner { services, bank };
    for part in planner.other_parts(&[rewrite], family)? {
        if !ingest.catalogue().teaches(&bank, &part)
            && let Ok((lesson, evidence)) = planner.restorable(&part)?
        {
            teacher.put_back(&bank, &lesson, evidence)?;
        }
    }
    ingest.claim(&bank, vec![ending(rewrite)])?;
    Ok(())
}

fn ending(rewrite: LessonId) -> Claim {
    Claim::Withdrawn { lesson_id: rewrite, reason: BUILT_ON_REMOVED.into() }
}

/// A curator may approve a rewrite while this node ends it. The approval replaces the earlier versions, so agents would
/// be left with none.
fn reinstate_if_approved(Services { ingest, .. }: &Services, bank: &BankId, rewrite: LessonId) -> ApiResult<()> {
    let catalogue = ingest.catalogue();
    if catalogue.teaches(bank, &rewrite) || !ingest.library().is_accepted(bank, &rewrite)? {
        return Ok(());
    }
    let mut records = catalogue.claims(bank, &rewrite)?;
    let withdrawal = ending(rewrite);
    if records.iter().any(|it| matches!(it.claim(), Claim::Withdrawn { .. }) && *it.claim() != withdrawal) {
        return Ok(());
    }
    records.retain(|it| it.author() == ingest.author());
    let Some(teaching) = records.iter().filter(|it| it.claim().body().is_some()).max_by_key(|it| it.seq()) else {
        return Ok(());
    };
    if records.iter().any(|it| *it.claim() == withdrawal && it.seq() > teaching.seq())
        && let Some((lesson, evidence)) = catalogue.lesson(&rewrite)?.zip(evidence_in(teaching))
    {
        ingest.report_again(bank, &lesson, evidence.clone())?;
    }
    Ok(())
}

/// Goes by the stored withdrawal, so that a later round makes up for a crash or a full queue. The rewrite may be
/// another site's, and have replaced one of this node's. `later` is from before the withdrawal, which takes a proposal
/// out of the history.
fn relearn_if_ended(
    services: &Services,
    bank: BankId,
    rewrite: LessonId,
    later: &[LessonId],
    removals: &[Removal],
) -> ApiResult<()> {
    let Services { ingest, lesson_writer, .. } = services;
    let records = ingest.catalogue().claims(&bank, &rewrite)?;
    let withdrawal = ending(rewrite);
    let authors = Vec::from_iter(records.iter().filter(|it| it.claim().body().is_some()).map(Record::author));
    let is_ended = records.iter().any(|it| authors.contains(&it.author()) && *it.claim() == withdrawal);
    let stays = ingest.catalogue().teaches(&bank, &rewrite) || ingest.library().is_accepted(&bank, &rewrite)?;
    if !is_ended || stays || lesson_writer.intake.was_relearned(&rewrite) {
        return Ok(());
    }
    let _paused = lesson_writer.pause();
    // A merge may build on several removed rules, and is learned again only once.
    let lines = removals.iter().map(|it| ingest.catalogue().later_versions(&bank, &it.lesson));
    let versions = lines.filter(|line| line.contains(&rewrite)).flatten().chain(later.iter().copied());
    let supporters = versions.flat_map(|id| ingest.sources().supporters(&bank, &id));
    let runs = BTreeSet::from_iter(supporters.flat_map(|(_, ids)| ids));
    lesson_writer.intake.queue_relearning(bank, &[rewrite], &Vec::from_iter(runs))
}

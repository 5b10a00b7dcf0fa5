//! Ends the rewrites that were made without knowing of a restoration, and brings back what they had merged.

use std::collections::BTreeSet;

use folklore_protocol::{Assessment, BankId, Basis, Disclosure, LessonId};

use super::{
    plan::{Planner, Step},
    records::{self, Change},
    removed::{self, MAX_AGE_MS},
};
use crate::{
    api::{self, ApiResult},
    memory::Services,
    recall::{Candidate, lineage::Restoration, results::may_be_persons_word},
};

/// Ends the rewrites that lose to a removal, or to a restoration if this node has made either of the two.
/// Safe to repeat.
pub(in crate::memory) fn overrule_rewrites(services: &Services) -> ApiResult<()> {
    let Services { ingest, lesson_writer, review, .. } = services;
    let restorations = review.lineage.restorations(ingest.library())?;
    for restoration in &restorations {
        for id in &restoration.overruled {
            let Some(rewrite) = unended(services, &restoration.bank, id)? else { continue };
            let is_concerned = restoration.is_own || rewrite.standing.authors.contains(&ingest.author());
            if !is_concerned || may_be_persons_word(&rewrite.lesson, &rewrite.standing) {
                continue;
            }
            let _paused = lesson_writer.pause();
            let step = Planner { services, bank: restoration.bank }.overrule(*id, restoration, &restorations)?;
            commit_if_allowed(services, step)?;
        }
        bring_back_missed_parts(services, restoration, &restorations)?;
        split_quarantined_merges(services, restoration)?;
        erase_with_original(services, restoration)?;
    }
    removed::end_rewrites(services)
}

/// A rewrite that is in use, or that is quarantined for repeating a merge which a curator has split. Either keeps what
/// it has replaced out of use.
fn unended(Services { ingest, .. }: &Services, bank: &BankId, id: &LessonId) -> ApiResult<Option<Candidate>> {
    let catalogue = ingest.catalogue();
    Ok(match catalogue.assess(bank, id) {
        Some(Assessment { basis: Basis::ResemblesWithdrawn, standing, .. }) => {
            catalogue.lesson(id)?.map(|lesson| Candidate { lesson, bank: *bank, standing })
        }
        _ => ingest.library().current(bank, id),
    })
}

/// Replaced texts are not sent. So another site may have ended a merge without the text of one of its parts.
fn bring_back_missed_parts(services: &Services, ending: &Restoration, all: &[Restoration]) -> ApiResult<()> {
    let Services { ingest, lesson_writer, .. } = services;
    let is_recent = ingest.now_ms().saturating_sub(ending.at_ms) <= MAX_AGE_MS;
    if ending.original.is_some() || ending.is_own || !ending.is_complete || !is_recent {
        return Ok(());
    }
    // A person who takes a project back leaves a merge's newer parts out on purpose.
    let mut earlier = all.iter().filter(|it| it.author == ending.author && it.at_ms < ending.at_ms);
    if !earlier.any(|it| it.overruled.contains(&ending.lesson)) {
        return Ok(());
    }
    let _paused = lesson_writer.pause();
    commit_if_allowed(services, Planner { services, bank: ending.bank }.missed_parts(ending.lesson, all)?)
}

/// A spared merge is quarantined if it has the text of the one that a curator's node has ended. It would keep its parts
/// out of use, so its author puts them back.
fn split_quarantined_merges(services: &Services, ending: &Restoration) -> ApiResult<()> {
    let Services { ingest, review, .. } = services;
    let bank = ending.bank;
    for id in &ending.spared {
        let Some(Assessment { basis, standing, .. }) = ingest.catalogue().assess(&bank, id) else { continue };
        let is_own = standing.authors.contains(&ingest.author());
        if basis == Basis::ResemblesWithdrawn && is_own && ingest.check_may_write(&bank).is_ok() {
            let removals = review.lineage.removals(ingest.library())?;
            let left_out = BTreeSet::from_iter(removals.into_iter().flat_map(|it| it.ended).chain([*id]));
            removed::end(services, bank, *id, &left_out)?;
        }
    }
    Ok(())
}

/// Leaves out the parts that a person has removed.
fn commit_if_allowed(services: &Services, mut step: Step) -> ApiResult<()> {
    if !step.restored.is_empty() {
        let removals = services.review.lineage.removals(services.ingest.library())?;
        step.restored.retain(|id| removals.iter().all(|it| !it.ended.contains(id)));
    }
    if let Some(change) = Change::of(services, step, &mut Vec::new())?
        && !(change.copies.is_empty() && change.ended.is_empty())
        && change.check_allowed(services).is_ok()
    {
        records::commit(services, &[change], Vec::new())?;
    }
    Ok(())
}

/// Erases this node's copy of a version that another site had erased meanwhile.
fn erase_with_original(Services { banks, lessons, .. }: &Services, restoration: &Restoration) -> ApiResult<()> {
    let original = restoration.original.and_then(|id| banks.catalogue.assess(&restoration.bank, &id));
    if restoration.is_own
        && original.is_some_and(|it| it.disclosure == Disclosure::Erased)
        && banks.store.has_lesson(&restoration.lesson)
    {
        let mut report = api::ErasureReport::default();
        lessons.erase_all(&[restoration.lesson], &mut report)?;
        report.left.iter().for_each(|warning| tracing::warn!("after erasing a restored lesson: {warning}"));
    }
    Ok(())
}

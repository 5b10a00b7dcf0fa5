//! Takes a rule out of use with one of its runs, and has it learned again from the others.
//!
//! The run's site withdraws what it has written with a reason that says so. Each site that sees such a record removes
//! the later versions and merges, puts back its own versions from before, and has its writer read its runs again.

use std::collections::BTreeSet;

use folklore_fixes::tags::Tags;
use folklore_protocol::{AuthorId, BankId, Claim, History, LessonId, Record};

use super::lessons::Lessons;
use crate::{
    api::{Answer, ErasureReport},
    learning::{
        ingest::{Ingest, Placement},
        reflections::{Reflections, was_removed},
    },
    privacy::sanitize::is_automatic,
    recall::{
        fallbacks::proposal_tag,
        review::Review,
        rules::{Loss, RULE_TAG, evidence_in, restored_from},
    },
};

/// Withdraws those of `lessons` that are rules, and that this node has taught. Safe to repeat.
pub(super) fn withdraw<'l>(ingest: &Ingest, lessons: impl IntoIterator<Item = &'l LessonId>, loss: Loss) -> Answer<()> {
    for id in lessons {
        if !ingest.catalogue().lesson(id)?.is_some_and(|lesson| lesson.tags.has(RULE_TAG)) {
            continue;
        }
        for bank in ingest.store().banks().iter().filter(|bank| ingest.check_may_write(&bank.id).is_ok()) {
            let mut own = ingest.catalogue().claims(&bank.id, id)?;
            own.retain(|record| record.author() == ingest.author());
            if own.iter().any(|it| it.claim().body().is_some())
                && own.iter().all(|it| Loss::of(it.claim()) < Some(loss))
            {
                ingest.claim(&bank.id, vec![Claim::Withdrawn { lesson_id: *id, reason: loss.reason().into() }])?;
            }
        }
    }
    Ok(())
}

/// The rules that descend from `lessons`. A person's version ends a line, and `review` asks about it.
pub(super) fn later_versions(ingest: &Ingest, lessons: &BTreeSet<LessonId>) -> Answer<BTreeSet<LessonId>> {
    let mut found = BTreeSet::new();
    let mut pending = Vec::from_iter(lessons.iter().copied());
    while let Some(old) = pending.pop() {
        for new in successors(ingest, &old)? {
            if !found.contains(&new) && may_be_rule(ingest, &new)? {
                found.insert(new);
                pending.push(new);
            }
        }
    }
    Ok(found)
}

/// The lessons that replace `old` by their own authors' word. Any member can name a lesson as the successor of its
/// own, and must not have it erased that way.
fn successors(ingest: &Ingest, old: &LessonId) -> Answer<Vec<LessonId>> {
    let catalogue = ingest.catalogue();
    let tags = [History::tag(old), proposal_tag(old)];
    let mut found = Vec::from_iter(tags.iter().flat_map(|tag| catalogue.tagged_ids(&[tag])));
    for bank in ingest.store().banks() {
        let records = catalogue.claims(&bank.id, old)?;
        for new in records.iter().filter_map(|it| it.claim().successor()) {
            let says_so = |author: &AuthorId| {
                records.iter().any(|it| it.author() == *author && it.claim().successor() == Some(new))
            };
            let teachings = catalogue.claims(&bank.id, &new)?;
            let authors = teachers(&teachings);
            // A restored copy has no word of the versions that it has undone.
            let original = teachings.iter().filter_map(evidence_in).find_map(restored_from);
            if !authors.is_empty() && authors.iter().all(says_so) && original.is_none_or(|id| id == *old) {
                found.push(new);
            }
        }
    }
    Ok(found)
}

fn teachers(records: &[Record]) -> Vec<AuthorId> {
    records.iter().filter(|it| it.claim().body().is_some()).map(Record::author).collect()
}

/// A lesson whose text is gone has no tags to go by.
fn may_be_rule(ingest: &Ingest, id: &LessonId) -> Answer<bool> {
    let is_by_person = |claim: &Claim| matches!(claim, Claim::Taught { evidence, .. } if !is_automatic(evidence));
    for bank in ingest.store().banks() {
        if ingest.catalogue().claims(&bank.id, id)?.iter().any(|record| is_by_person(record.claim())) {
            return Ok(false);
        }
    }
    Ok(ingest.catalogue().lesson(id)?.is_none_or(|lesson| lesson.tags.has(RULE_TAG)))
}

/// This site's part in the losses that the banks' records announce.
pub(super) struct LostRules<'a> {
    pub review: &'a Review,
    pub ingest: &'a Ingest,
    pub lessons: &'a Lessons,
    pub reflections: &'a Reflections,
}

impl LostRules<'_> {
    /// Safe to repeat.
    pub fn follow(&self) -> Answer<()> {
        let announced = self.review.lineage.read(&self.review.banks)?.lost().clone();
        for (bank, loss) in BTreeSet::from_iter(announced.iter().map(|(bank, _, loss)| (*bank, *loss))) {
            let mut lost = BTreeSet::new();
            for (_, id, _) in announced.iter().filter(|(of, _, kind)| (*of, *kind) == (bank, loss)) {
                if self.is_announced_by_author(&bank, id, loss)? && may_be_rule(self.ingest, id)? {
                    lost.insert(*id);
                }
            }
            lost.extend(later_versions(self.ingest, &lost)?);
            // A member of one bank has no say about the lessons of another.
            lost.retain(|id| self.ingest.catalogue().standing(id, Some(&self.ingest.shard_of(&bank, id))).is_some());
            self.remove(&lost, loss)?;
            self.relearn(bank, lost)?;
        }
        Ok(())
    }

    /// Only a rule's sole author can say where it came from.
    fn is_announced_by_author(&self, bank: &BankId, id: &LessonId, loss: Loss) -> Answer<bool> {
        let records = self.ingest.catalogue().claims(bank, id)?;
        let authors = teachers(&records);
        let announces = |author| records.iter().any(|it| it.author() == author && Loss::of(it.claim()) == Some(loss));
        let may_write = |author| self.ingest.catalogue().roster(bank).is_some_and(|roster| roster.may_write(&author));
        Ok(!authors.is_empty() && authors.into_iter().all(|author| announces(author) && may_write(author)))
    }

    fn remove(&self, lost: &BTreeSet<LessonId>, loss: Loss) -> Answer<()> {
        withdraw(self.ingest, lost, loss)?;
        let rewrites =
            |it: &Placement| it.replaces.iter().map(|(id, _)| id).chain(&it.merges).any(|id| lost.contains(id));
        self.ingest.waiting().remove_all(|lesson| lesson.placement.as_ref().is_some_and(rewrites))?;
        if loss == Loss::Erased {
            let stored = Vec::from_iter(lost.iter().copied().filter(|id| self.ingest.store().has_lesson(id)));
            let mut report = ErasureReport::default();
            self.lessons.erase_all(&stored, &mut report)?;
            report.left.iter().for_each(|warning| tracing::warn!("after erasing a rule: {warning}"));
        }
        Ok(())
    }

    fn relearn(&self, bank: BankId, mut lost: BTreeSet<LessonId>) -> Answer<()> {
        let intake = &self.reflections.intake;
        self.lessons.teacher.fallbacks().refresh();
        // While its author is away, a rule may still be in use, and the writer would only confirm it.
        lost.retain(|id| self.ingest.library().current(&bank, id).is_none() && !intake.was_relearned(id));
        for removed in Vec::from_iter(lost.iter().copied().filter(|id| was_removed(self.ingest, &bank, id))) {
            let earlier = self.review.lineage.read(&self.review.banks)?.earlier(&removed, |_| Ok(false))?;
            lost.retain(|id| *id != removed && !earlier.contains(id));
        }
        if lost.is_empty() {
            return Ok(());
        }
        let mut versions = lost.clone();
        for id in &lost {
            versions.extend(self.review.lineage.read(&self.review.banks)?.earlier(id, |_| Ok(false))?);
        }
        for id in versions.difference(&lost) {
            self.restore(&self.ingest.shard_of(&bank, id), id, &lost)?;
        }
        let runs = versions.iter().flat_map(|id| self.ingest.sources().writers(&bank, id)).flatten();
        intake.queue_relearning(bank, &Vec::from_iter(lost), &Vec::from_iter(BTreeSet::from_iter(runs)))
    }

    /// Teaches an earlier version of this node's again, if only `lost` rules have taken its place. Its runs may have
    /// expired, so the writer could not work it out again.
    fn restore(&self, bank: &BankId, id: &LessonId, lost: &BTreeSet<LessonId>) -> Answer<()> {
        let catalogue = self.ingest.catalogue();
        let records = catalogue.claims(bank, id)?;
        let is_orphan = records.iter().filter_map(|it| it.claim().successor()).any(|new| lost.contains(&new))
            && records.iter().all(|it| Loss::of(it.claim()).is_none())
            && !catalogue.teaches(bank, id)
            && catalogue.current_versions(bank, id).iter().all(|new| lost.contains(new));
        let own = records.iter().rfind(|it| it.author() == self.ingest.author() && it.claim().body().is_some());
        if is_orphan
            && !self.ingest.library().evaluation(bank, id).is_stopped()
            && let Some(Claim::Taught { evidence, .. }) = own.map(Record::claim)
            && let Some(lesson) = catalogue.lesson(id)?
        {
            self.lessons.teacher.put_back(bank, &lesson, evidence.clone())?;
        }
        Ok(())
    }
}

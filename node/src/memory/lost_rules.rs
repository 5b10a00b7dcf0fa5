//! Takes a rule out of use with one of its runs, and has it learned again from the others.
//!
//! The run's site withdraws what it has written with a reason that says so. Each site that sees such a record removes
//! the later versions and merges, puts back its own versions from before, and has its writer read its runs again.

mod coauthors;
mod losses;
mod overruled;

use std::collections::BTreeSet;

use folklore_fixes::tags::Tags;
use folklore_protocol::{AuthorId, BankId, Claim, History, LessonId, Record};

use self::losses::LostRule;
pub(super) use self::{coauthors::allow_copies, losses::Losses};
use super::lessons::Lessons;
use crate::{
    api::{ApiResult, ErasureReport},
    banks::shards::Shards,
    learning::{
        ingest::{Ingest, Placement, SourceId},
        writer::LessonWriter,
    },
    privacy::sanitize::is_automatic,
    recall::{
        proposals::proposal_tag,
        relearning_counts::RelearningCounts,
        review::Review,
        rules::{Loss, RULE_TAG, evidence_in, is_copy_of_unknown_version, restored_from},
    },
};

/// Withdraws those of `lessons` that are rules, as far as that is this node's part. Safe to repeat.
pub(super) fn withdraw<'l>(
    ingest: &Ingest,
    lessons: impl IntoIterator<Item = &'l LessonId>,
    loss: Loss,
) -> ApiResult<()> {
    announce(ingest, &rules_among(ingest, lessons)?, loss)
}

pub(super) fn rules_among<'l>(
    ingest: &Ingest,
    lessons: impl IntoIterator<Item = &'l LessonId>,
) -> ApiResult<BTreeSet<LessonId>> {
    let mut rules = BTreeSet::new();
    for id in lessons {
        if ingest.catalogue().lesson(id)?.is_some_and(|lesson| lesson.tags.has(RULE_TAG)) {
            rules.insert(*id);
        }
    }
    Ok(rules)
}

/// How many rules that agents get, or that wait for approval, have one of these `versions` as their latest.
pub(super) fn count_in_use(ingest: &Ingest, versions: &BTreeSet<LessonId>) -> usize {
    let catalogue = ingest.catalogue();
    let banks = ingest.store().banks();
    // A proposal and the version that it would replace are one rule.
    let is_latest = |bank: &BankId, id: &LessonId| {
        catalogue.teaches(bank, id) && catalogue.later_versions(bank, id).iter().all(|it| !catalogue.teaches(bank, it))
    };
    versions.iter().filter(|id| banks.iter().any(|bank| is_latest(&bank.id, id))).count()
}

/// Withdraws this node's `rules`. A curator also withdraws the others' that it is about to erase, because its erasure
/// request alone would look like a person's removal.
fn announce(ingest: &Ingest, rules: &BTreeSet<LessonId>, loss: Loss) -> ApiResult<()> {
    const CLAIMS_PER_COMMIT: usize = 256;
    for bank in ingest.store().banks().iter().filter(|bank| ingest.check_may_write(&bank.id).is_ok()) {
        let erases_all = loss == Loss::Erased && ingest.library().curates(&bank.id);
        let mut claims = Vec::new();
        for id in rules {
            let records = ingest.catalogue().claims(&bank.id, id)?;
            let is_concerned = teachers(&records).contains(&ingest.author())
                || (erases_all && !records.is_empty() && ingest.store().has_lesson(id));
            let is_done = records.iter().any(|it| it.author() == ingest.author() && Loss::of(it.claim()) >= Some(loss));
            if is_concerned && !is_done {
                claims.push(Claim::Withdrawn { lesson_id: *id, reason: loss.reason().into() });
            }
        }
        claims.chunks(CLAIMS_PER_COMMIT).try_for_each(|claims| ingest.claim(&bank.id, claims.to_vec()))?;
    }
    Ok(())
}

/// The rules that descend from `lessons`. A person's version ends a line, and `review` asks about it.
pub(super) fn later_versions(ingest: &Ingest, lessons: &BTreeSet<LessonId>) -> ApiResult<BTreeSet<LessonId>> {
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
fn successors(ingest: &Ingest, old: &LessonId) -> ApiResult<Vec<LessonId>> {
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
            let has_its_words = original.map_or(!is_copy_of_unknown_version(&teachings), |id| id == *old);
            if !authors.is_empty() && authors.iter().all(says_so) && has_its_words {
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
fn may_be_rule(ingest: &Ingest, id: &LessonId) -> ApiResult<bool> {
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
    pub lesson_writer: &'a LessonWriter,
}

impl LostRules<'_> {
    /// Returns the rules that the writer's jobs are about, as the other sites have been told. Safe to repeat.
    pub fn follow(&self) -> ApiResult<BTreeSet<LessonId>> {
        let all = Losses::of_all_banks(self.review, self.ingest)?;
        if all.is_empty() {
            return Ok(BTreeSet::new());
        }
        let queued = self.lesson_writer.rules_being_relearned();
        for losses in &all {
            // The other sites stop counting for this one once it has withdrawn its versions.
            self.publish_count(losses, &queued)?;
            for (loss, lost) in &losses.by_cause {
                self.remove(lost, *loss)?;
            }
            self.relearn(losses)?;
            self.exchange_copies(losses)?;
            self.withdraw_copies_for_removed(losses)?;
            self.end_repetitions(losses)?;
        }
        let queued = self.lesson_writer.rules_being_relearned();
        all.iter().try_for_each(|losses| self.publish_count(losses, &queued))?;
        Ok(queued)
    }

    fn publish_count(&self, losses: &Losses<'_>, queued: &BTreeSet<LessonId>) -> ApiResult<()> {
        let bank = &losses.bank;
        if bank.is_public() || self.ingest.check_may_write(&bank.id).is_err() {
            return Ok(());
        }
        let count = losses.pending_here(self.lesson_writer, queued)?;
        let published = self.review.lineage.read(&self.review.banks)?.relearning().in_bank(&bank.id);
        if published.get(&self.ingest.author()).copied().unwrap_or(0) != count {
            self.ingest.claim(&bank.id, vec![RelearningCounts::claim(count)])?;
        }
        Ok(())
    }

    fn remove(&self, lost: &BTreeSet<LessonId>, loss: Loss) -> ApiResult<()> {
        announce(self.ingest, lost, loss)?;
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

    fn relearn(&self, losses: &Losses<'_>) -> ApiResult<()> {
        let bank = losses.bank.id;
        let intake = &self.lesson_writer.intake;
        self.lessons.teacher.fallbacks().refresh();
        // While its author is away, a rule may still be in use, and the writer would only confirm it.
        let mut gone = Vec::from_iter(&losses.rules);
        gone.retain(|rule| self.ingest.library().current(&bank, &rule.latest).is_none());
        if self.ingest.check_may_write(&bank).is_ok() {
            // An earlier version's runs may have expired, so the writer could not work it out again.
            for id in gone.iter().flat_map(|rule| &rule.before).filter(|id| losses.is_orphan(id)) {
                self.put_back(losses, id)?;
            }
        }
        // A further loss may take the earlier versions of a rule whose latest one has been dealt with.
        let first_unread = |rule: &LostRule| {
            [&rule.latest].into_iter().chain(&rule.versions).copied().find(|id| !intake.was_relearned(id))
        };
        let mut due = Vec::from_iter(gone.into_iter().filter_map(|rule| Some((first_unread(rule)?, rule))));
        if due.is_empty() {
            return Ok(());
        }
        let mut rules = Vec::new();
        let mut runs = BTreeSet::new();
        for (id, rule) in &due {
            let its_runs = self.runs_behind(losses, rule);
            if !its_runs.is_empty() {
                rules.push(*id);
                runs.extend(its_runs);
            }
        }
        intake.queue_relearning(bank, &rules, &Vec::from_iter(runs))?;
        due.retain(|(id, _)| !rules.contains(id) || intake.was_relearned(id));
        intake.note_relearned(bank, due.iter().flat_map(|(_, rule)| rule.versions.iter().copied()))
    }

    /// This site's runs that support a rule's lost versions, and the other failures that its writers have read.
    fn runs_behind(&self, losses: &Losses<'_>, rule: &LostRule) -> BTreeSet<SourceId> {
        let intake = &self.lesson_writer.intake;
        let mut supporters = BTreeSet::new();
        let mut read = BTreeSet::new();
        for id in rule.versions.iter().filter(|id| !intake.was_relearned(id)) {
            supporters.extend(self.supporters(&losses.bank.id, id));
            read.extend(self.ingest.sources().writers(&losses.bank.id, id).into_iter().flatten());
        }
        // Those failures may also be behind a rule that a person has ended, and whose text is gone now.
        if losses.ended.is_empty() {
            supporters.extend(intake.uncited_failures(&read));
        }
        supporters
    }

    /// A rule is linked to its runs under their bank, which may be another shard.
    fn supporters(&self, bank: &BankId, rule: &LessonId) -> BTreeSet<SourceId> {
        let shards = Shards::of(self.ingest.store(), bank);
        let links = shards.ids().iter().flat_map(|shard| self.ingest.sources().supporters(shard, rule));
        links.flat_map(|(_, ids)| ids).collect()
    }

    /// Teaches a copy of a version, if this node wrote it.
    fn put_back(&self, losses: &Losses<'_>, id: &LessonId) -> ApiResult<()> {
        let catalogue = self.ingest.catalogue();
        let bank = self.ingest.shard_of(&losses.bank.id, id);
        let records = catalogue.claims(&bank, id)?;
        let own = records.iter().filter(|it| it.author() == self.ingest.author()).filter_map(evidence_in).next_back();
        if let Some(evidence) = own
            && let Some(lesson) = catalogue.lesson(id)?
        {
            self.lessons.teacher.put_back(&bank, &lesson, evidence.clone())?;
        }
        Ok(())
    }
}

//! Works out from a bank's records which rules have gone with one of their runs, and which sites must bring them back.

use std::collections::{BTreeMap, BTreeSet};

use folklore_protocol::{AuthorId, BankId, Claim, Disclosure, LessonId, Record};
use folklore_store::storage::bank::BankInfo;

use super::{later_versions, may_be_rule, teachers};
use crate::{
    api::ApiResult,
    learning::{
        ingest::{Ingest, UNDONE, is_retraction},
        writer::{LessonWriter, was_removed},
    },
    recall::{
        proposals::Proposal,
        review::Review,
        rules::{Loss, is_deliberate_withdrawal, is_recovered, written_ms},
    },
};

/// The losses of one bank.
pub(in crate::memory) struct Losses<'a> {
    ingest: &'a Ingest,
    pub bank: BankInfo,
    /// The versions that were announced as lost, and their descendants.
    pub(super) by_cause: BTreeMap<Loss, BTreeSet<LessonId>>,
    /// All of those.
    pub(super) lost: BTreeSet<LessonId>,
    /// The versions that one site has erased, and that stay in use because of a [coauthor](crate::recall::coauthors).
    pub(super) coauthored: BTreeSet<LessonId>,
    /// The lost versions that a person has removed, rejected or undone.
    pub(super) ended: BTreeSet<LessonId>,
    /// The versions that people have undone, also those that are not lost.
    pub(super) undone: BTreeSet<LessonId>,
    /// The rules that would be in use without the losses.
    pub(super) rules: Vec<LostRule>,
}

pub(super) struct LostRule {
    pub latest: LessonId,
    /// `latest`, and its lost ancestors.
    pub versions: BTreeSet<LessonId>,
    /// Its other ancestors.
    pub before: BTreeSet<LessonId>,
}

impl<'a> Losses<'a> {
    /// Leaves out the banks without any.
    pub fn of_all_banks(review: &Review, ingest: &'a Ingest) -> ApiResult<Vec<Self>> {
        let announced = review.lineage.read(&review.banks)?.lost().clone();
        if announced.is_empty() {
            return Ok(Vec::new());
        }
        let restorations = review.lineage.restorations_with_lost(ingest.library())?;
        let undone = BTreeSet::from_iter(restorations.into_iter().flat_map(|it| it.undone));
        let mut all = Vec::new();
        for bank in review.banks.all() {
            let mut by_cause = BTreeMap::<Loss, BTreeSet<LessonId>>::new();
            let mut coauthored = BTreeSet::new();
            for (_, id, loss) in announced.iter().filter(|(of, ..)| *of == bank.id) {
                if !may_be_rule(ingest, id)? {
                    continue;
                }
                if is_validly_announced(ingest, &bank.id, id, *loss)? {
                    by_cause.entry(*loss).or_default().insert(*id);
                } else if *loss == Loss::Erased && ingest.library().is_lost_to_some_authors(&bank.id, id)? {
                    coauthored.insert(*id);
                }
            }
            if !by_cause.is_empty() || !coauthored.is_empty() {
                all.push(Self::new(review, ingest, bank, by_cause, coauthored, undone.clone())?);
            }
        }
        Ok(all)
    }

    fn new(
        review: &Review,
        ingest: &'a Ingest,
        bank: BankInfo,
        mut by_cause: BTreeMap<Loss, BTreeSet<LessonId>>,
        coauthored: BTreeSet<LessonId>,
        undone: BTreeSet<LessonId>,
    ) -> ApiResult<Self> {
        for lost in by_cause.values_mut() {
            lost.extend(later_versions(ingest, lost)?);
            // A member of one bank has no say about the lessons of another.
            lost.retain(|id| ingest.catalogue().standing(id, Some(&ingest.shard_of(&bank.id, id))).is_some());
        }
        let mut lost = BTreeSet::from_iter(by_cause.values().flatten().copied());
        // A coauthor's erasure holds everywhere once the version is replaced, so that one cannot be put back.
        for id in &coauthored {
            let later = ingest.catalogue().later_versions(&bank.id, id);
            if !later.is_empty()
                && later.iter().all(|it| lost.contains(it))
                && ingest.catalogue().assess(&bank.id, id).is_some_and(|it| it.disclosure == Disclosure::Erased)
            {
                lost.insert(*id);
                by_cause.entry(Loss::Erased).or_default().insert(*id);
            }
        }
        let removed = BTreeSet::from_iter(lost.iter().copied().filter(|id| is_removed(ingest, &bank.id, id)));
        let ended = &removed | &(&undone & &lost);
        let mut losses = Self { ingest, bank, by_cause, lost, coauthored, ended, undone, rules: Vec::new() };
        let mut rules = Vec::new();
        for latest in losses.lost.difference(&losses.ended) {
            if losses.is_latest(latest) && !is_retired(&losses.records(latest)?) {
                let ancestors = review.lineage.read(&review.banks)?.earlier(latest, |id| Ok(removed.contains(id)))?;
                let refused = &losses.undone | &losses.removed_since_loss(latest, &removed)?;
                let family = ancestors.difference(&refused).chain([latest]).copied();
                let (versions, before) = family.partition(|id| losses.lost.contains(id));
                rules.push(LostRule { latest: *latest, versions, before });
            }
        }
        losses.rules = rules;
        Ok(losses)
    }

    /// The ancestors of those `removed` versions that were written after the loss of `latest`. What had come back of
    /// its rule went on in them, and must not come back again.
    fn removed_since_loss(&self, latest: &LessonId, removed: &BTreeSet<LessonId>) -> ApiResult<BTreeSet<LessonId>> {
        let announcements = self.records(latest)?.into_iter().filter(|it| Loss::of(it.claim()).is_some());
        let Some(lost_ms) = announcements.map(|it| it.fields().at_ms).min() else { return Ok(BTreeSet::new()) };
        let mut ancestors = BTreeSet::new();
        for id in removed {
            let bank = self.shard_of(id);
            if written_ms(&self.records(id)?) >= Some(lost_ms) && !self.ingest.library().is_proposed(&bank, id) {
                ancestors.extend(self.ingest.catalogue().earlier_versions(&bank, id));
            }
        }
        Ok(ancestors)
    }

    /// A rule that lives on in a person's version or in a restored copy is not lost. A rejected proposal ends no rule.
    fn is_latest(&self, id: &LessonId) -> bool {
        let bank = self.shard_of(id);
        let is_rejected = |it: &LessonId| self.ended.contains(it) && self.ingest.library().is_proposed(&bank, it);
        self.ingest.catalogue().later_versions(&bank, id).iter().all(is_rejected)
    }

    /// Whether only lost versions have taken the place of a sound one, so that its author must put it back.
    pub(super) fn is_orphan(&self, id: &LessonId) -> bool {
        let catalogue = self.ingest.catalogue();
        let bank = self.shard_of(id);
        let later = catalogue.later_versions(&bank, id);
        !later.is_empty()
            && later.iter().all(|it| self.lost.contains(it))
            && !catalogue.teaches(&bank, id)
            && !self.ingest.store().is_forgotten(id)
            && !was_removed(self.ingest, &bank, id)
            && !self.ingest.library().evaluation(&bank, id).is_stopped()
    }

    /// The rules in use of which a coauthor wants a copy, each with the authors that can teach one.
    pub(super) fn needing_copies(&self) -> ApiResult<BTreeMap<LessonId, Vec<AuthorId>>> {
        let catalogue = self.ingest.catalogue();
        let library = self.ingest.library();
        let bank = &self.bank.id;
        let mut found = BTreeMap::new();
        for erased in &self.coauthored {
            for id in library.wanted_by_coauthor(bank, erased)? {
                if let Some(assessment) = catalogue.assess(bank, &id)
                    && assessment.injectable(self.bank.is_public())
                    && !self.lost.contains(&id)
                    && catalogue.later_versions(bank, &id).is_empty()
                    && may_be_rule(self.ingest, &id)?
                    && !library.evaluation(bank, &id).is_stopped()
                {
                    found.insert(id, assessment.standing.authors);
                }
            }
        }
        Ok(found)
    }

    /// The number of rules that this site has yet to bring back. Its writer's jobs are about the `queued` ones.
    pub fn pending_here(&self, lesson_writer: &LessonWriter, queued: &BTreeSet<LessonId>) -> ApiResult<u32> {
        let me = self.ingest.author();
        let mut count = 0;
        for rule in &self.rules {
            let mut is_pending = !rule.versions.is_disjoint(queued) || self.authors_of_orphans(rule)?.contains(&me);
            if !lesson_writer.intake.was_relearned(&rule.latest) {
                for id in &rule.versions {
                    is_pending |= teachers(&self.records(id)?).contains(&me);
                }
            }
            count += u32::from(is_pending);
        }
        Ok(count)
    }

    /// For each author, the number of its rules whose loss it has not acted on, for example because it is away.
    pub fn unacknowledged(&self) -> ApiResult<BTreeMap<AuthorId, u32>> {
        let mut counts = BTreeMap::new();
        for rule in &self.rules {
            let mut authors = self.authors_of_orphans(rule)?;
            for id in &rule.versions {
                let records = self.records(id)?;
                let has_announced =
                    |key: &AuthorId| records.iter().any(|it| it.author() == *key && Loss::of(it.claim()).is_some());
                authors.extend(teachers(&records).into_iter().filter(|key| !has_announced(key)));
            }
            for author in authors {
                *counts.entry(author).or_default() += 1;
            }
        }
        let missing_here = self.needing_copies()?.into_iter().filter(|(id, _)| self.ingest.store().is_forgotten(id));
        for author in missing_here.flat_map(|(_, authors)| authors) {
            *counts.entry(author).or_default() += 1;
        }
        Ok(counts)
    }

    /// Whether a proposal brings a lost rule back: it was learned again or put back, or builds on one that was.
    pub fn is_brought_back_by(&self, proposal: &Proposal) -> ApiResult<bool> {
        if proposal.is_removal {
            return Ok(false);
        }
        let catalogue = self.ingest.catalogue();
        let bank = &self.bank.id;
        let earlier = catalogue.earlier_versions(bank, &proposal.id);
        for id in earlier.iter().chain([&proposal.id]).filter(|id| self.ingest.library().is_proposed(bank, id)) {
            if catalogue.lesson(id)?.is_some_and(|rule| is_recovered(&rule)) {
                return Ok(true);
            }
        }
        let is_put_back = self.rules.iter().any(|rule| earlier.iter().any(|id| rule.before.contains(id)));
        let is_coauthors_copy = earlier.iter().any(|id| self.coauthored.contains(id));
        Ok((is_put_back || is_coauthors_copy) && proposal.replaces.is_empty())
    }

    fn authors_of_orphans(&self, rule: &LostRule) -> ApiResult<BTreeSet<AuthorId>> {
        let mut authors = BTreeSet::new();
        for id in rule.before.iter().filter(|id| self.is_orphan(id)) {
            authors.extend(teachers(&self.records(id)?));
        }
        Ok(authors)
    }

    pub(super) fn records(&self, id: &LessonId) -> ApiResult<Vec<Record>> {
        Ok(self.ingest.catalogue().claims(&self.shard_of(id), id)?)
    }

    fn shard_of(&self, id: &LessonId) -> BankId {
        self.ingest.shard_of(&self.bank.id, id)
    }
}

/// Only a rule's authors can say where it came from. A curator may erase any rule, and is believed too.
fn is_validly_announced(ingest: &Ingest, bank: &BankId, id: &LessonId, loss: Loss) -> ApiResult<bool> {
    let Some(roster) = ingest.catalogue().roster(bank) else { return Ok(false) };
    let records = ingest.catalogue().claims(bank, id)?;
    let announcements = records.iter().filter(|it| Loss::of(it.claim()) == Some(loss));
    let announcers = BTreeSet::from_iter(announcements.map(Record::author).filter(|key| roster.may_write(key)));
    let authors = teachers(&records);
    let is_by_curator = loss == Loss::Erased && announcers.iter().any(|key| roster.role(key).curator);
    Ok(!authors.is_empty() && (is_by_curator || authors.iter().all(|key| announcers.contains(key))))
}

/// A site that has yet to hear of a loss may remove the rule after it.
fn is_removed(ingest: &Ingest, bank: &BankId, id: &LessonId) -> bool {
    let records = ingest.catalogue().claims(&ingest.shard_of(bank, id), id).unwrap_or_default();
    records.iter().map(Record::claim).any(is_deliberate_withdrawal) || was_removed(ingest, bank, id)
}

/// Whether its writer had ended the rule with these records already.
fn is_retired(records: &[Record]) -> bool {
    let is_retirement = |record: &&Record| match record.claim() {
        Claim::Withdrawn { reason, .. } => is_retraction(reason) && !reason.starts_with(UNDONE),
        _ => false,
    };
    let is_taught_again = |retirement: &Record| {
        let mut teachings = records.iter().filter(|it| it.claim().body().is_some());
        teachings.any(|it| it.author() == retirement.author() && it.seq() > retirement.seq())
    };
    records.iter().filter(is_retirement).any(|it| !is_taught_again(it))
}

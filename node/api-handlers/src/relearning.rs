//! Has this site's writer read its runs again, if the versions that it wrote from them are lost or overruled.
//!
//! The rulebook has taken those versions out of use already, and has brought back the ones before them.

use std::collections::{BTreeMap, BTreeSet};

use folklore_api::ApiResult;
use folklore_banks::Shards;
use folklore_ingest::{Ingest, LessonPlacement, SourceId};
use folklore_protocol::{
    AuthorId, LessonId,
    rulebook::{Rulebook, Status, VersionEnd},
};
use folklore_recall::{RelearningReport, Review, is_recovered};
use folklore_store::storage::bank::BankInfo;
use folklore_writer::LessonWriter;

/// A line of void versions that no person has refused.
struct VoidRule {
    latest: LessonId,
    /// `latest`, and its void ancestors.
    versions: BTreeSet<LessonId>,
    /// Whether it went with a run. Otherwise it is overruled.
    is_lost: bool,
    writers: BTreeSet<AuthorId>,
}

/// The void versions of one bank.
#[derive(Default)]
struct VoidVersions {
    rules: Vec<VoidRule>,
    /// All that went with a run, also those that a person has refused.
    lost: BTreeSet<LessonId>,
    /// How many of them each member has written.
    lost_by: BTreeMap<AuthorId, u32>,
    is_any_refused: bool,
}

impl VoidVersions {
    fn of(rulebook: &Rulebook) -> Self {
        let is_open = |status: &Status| status.is_dead_end() && status.ending.is_none();
        let mut open = BTreeSet::from_iter(rulebook.versions().filter(|(_, it)| is_open(it)).map(|(id, _)| id));
        if !open.is_empty() {
            // The grades behind what a rollback overrules are set aside.
            rulebook.rollbacks().iter().for_each(|rollback| open.retain(|id| !rollback.undone.contains(id)));
        }
        let mut found = Self::default();
        for latest in open.iter().filter(|id| rulebook.children(id).is_disjoint(&open)) {
            let mut versions = BTreeSet::new();
            let mut pending = vec![*latest];
            while let Some(id) = pending.pop() {
                if open.contains(&id) && versions.insert(id) {
                    pending.extend(rulebook.parents(&id));
                }
            }
            let is_lost = rulebook.status(latest).is_some_and(|it| it.loss.is_some());
            let writers = versions.iter().flat_map(|id| rulebook.writers(id)).collect();
            found.rules.push(VoidRule { latest: *latest, versions, is_lost, writers });
        }
        for (id, status) in rulebook.versions().filter(|(_, it)| it.loss.is_some()) {
            found.lost.insert(id);
            found.is_any_refused |= status.ending >= Some(VersionEnd::Undone);
            rulebook.writers(&id).into_iter().for_each(|member| *found.lost_by.entry(member).or_default() += 1);
        }
        found
    }
}

/// This site's part in the relearning of one bank.
pub(crate) struct Relearning<'a> {
    pub bank: BankInfo,
    ingest: &'a Ingest,
    review: &'a Review,
    lesson_writer: &'a LessonWriter,
    void: VoidVersions,
}

impl<'a> Relearning<'a> {
    /// Leaves out the banks without lost or overruled versions.
    pub fn of_all_banks(review: &'a Review, ingest: &'a Ingest, lesson_writer: &'a LessonWriter) -> Vec<Self> {
        let mut all = Vec::new();
        for bank in review.banks.all() {
            let void = ingest.catalogue().rulebook(&bank.id, VoidVersions::of);
            if !(void.rules.is_empty() && void.lost.is_empty()) {
                all.push(Self { bank, ingest, review, lesson_writer, void });
            }
        }
        all
    }

    /// Queues the writer's jobs, and tells the other sites how many rules those are about. Returns whether any is left.
    /// Safe to repeat.
    pub fn follow(&self) -> ApiResult<bool> {
        let lost = &self.void.lost;
        let rewrites_lost =
            |it: &LessonPlacement| it.replaces.iter().map(|(id, _)| id).chain(&it.merges).any(|id| lost.contains(id));
        self.ingest.waiting().erase_all(|lesson| lesson.placement.as_ref().is_some_and(rewrites_lost))?;
        self.queue()?;
        let me = self.ingest.author();
        let progress =
            RelearningReport { pending: self.pending_here(), seen: self.void.lost_by.get(&me).copied().unwrap_or(0) };
        let may_publish = !self.bank.is_public() && self.ingest.check_may_write(&self.bank.id).is_ok();
        if may_publish && self.published()?.get(&me).copied().unwrap_or_default() != progress {
            self.ingest.claim(&self.bank.id, vec![progress.to_claim()])?;
        }
        Ok(progress.pending > 0)
    }

    /// For each site that has work left, the number of lost rules that it has yet to learn again.
    pub fn pending(&self) -> ApiResult<BTreeMap<AuthorId, u32>> {
        let published = self.published()?;
        let mut counts = BTreeMap::from_iter(published.iter().map(|(site, progress)| (*site, progress.pending)));
        // A query-only member learns of losses, but not of the other sites' progress.
        let has_all_records = self.ingest.catalogue().query_only(&self.bank.id).is_none();
        for (site, lost) in self.void.lost_by.iter().filter(|_| has_all_records) {
            let unseen = lost.saturating_sub(published.get(site).map_or(0, |progress| progress.seen));
            let rules = self.void.rules.iter().filter(|rule| rule.is_lost && rule.writers.contains(site)).count();
            let count = counts.entry(*site).or_default();
            *count = unseen.min(rules as u32).max(*count);
        }
        counts.insert(self.ingest.author(), self.pending_here());
        counts.retain(|_, rules| *rules > 0);
        Ok(counts)
    }

    fn published(&self) -> ApiResult<BTreeMap<AuthorId, RelearningReport>> {
        Ok(self.review.lineage.read(&self.review.banks)?.relearning().in_bank(&self.bank.id))
    }

    fn pending_here(&self) -> u32 {
        let me = self.ingest.author();
        let lost = Vec::from_iter(self.void.rules.iter().filter(|rule| rule.is_lost));
        // A rule is queued before it counts as relearned, so it is in one of the two if they are read in this order.
        let is_unqueued = |rule: &&VoidRule| rule.writers.contains(&me) && self.first_unread(rule).is_some();
        let (unqueued, others): (Vec<_>, Vec<_>) = lost.into_iter().partition(is_unqueued);
        let queued = self.lesson_writer.rules_being_relearned();
        (unqueued.len() + others.iter().filter(|rule| !rule.versions.is_disjoint(&queued)).count()) as u32
    }

    /// A further loss may take the earlier versions of a rule whose latest one has been dealt with.
    fn first_unread(&self, rule: &VoidRule) -> Option<LessonId> {
        let mut versions = [&rule.latest].into_iter().chain(&rule.versions).copied();
        versions.find(|id| !self.lesson_writer.intake.was_relearned(id))
    }

    fn queue(&self) -> ApiResult<()> {
        let intake = &self.lesson_writer.intake;
        let mut due = Vec::from_iter(self.void.rules.iter().filter_map(|rule| Some((self.first_unread(rule)?, rule))));
        if due.is_empty() {
            return Ok(());
        }
        let mut rules = Vec::new();
        let mut runs = BTreeSet::new();
        for (id, rule) in &due {
            let its_runs = self.runs_behind(rule);
            if !its_runs.is_empty() {
                rules.push(*id);
                runs.extend(its_runs);
            }
        }
        intake.queue_relearning(self.bank.id, &rules, &Vec::from_iter(runs))?;
        due.retain(|(id, _)| !rules.contains(id) || intake.was_relearned(id));
        intake.note_relearned(self.bank.id, due.iter().flat_map(|(_, rule)| rule.versions.iter().copied()))
    }

    /// This site's runs that support a rule's void versions. After a loss, also the other failures that were read for them.
    fn runs_behind(&self, rule: &VoidRule) -> BTreeSet<SourceId> {
        let intake = &self.lesson_writer.intake;
        let sources = self.ingest.sources();
        // A rule is linked to its runs under their bank, which may be another shard.
        let shards = Shards::of(self.ingest.store(), &self.bank.id);
        let mut supporters = BTreeSet::new();
        let mut read = BTreeSet::new();
        for id in rule.versions.iter().filter(|id| !intake.was_relearned(id)) {
            for shard in shards.ids() {
                supporters.extend(sources.supporters(shard, id).into_iter().flat_map(|(_, ids)| ids));
                read.extend(sources.writers(shard, id).into_iter().flatten());
            }
        }
        // Those failures may also be behind a rule that a person has ended, and whose text is gone now.
        if rule.is_lost && !self.void.is_any_refused {
            supporters.extend(intake.uncited_failures(&read));
        }
        supporters
    }

    /// Whether a proposal brings a lost rule back: it was learned again, or builds on one that was.
    pub fn is_brought_back_by(&self, proposal: &LessonId) -> ApiResult<bool> {
        let bank = &self.bank.id;
        let catalogue = self.ingest.catalogue();
        let line = catalogue.earlier_versions(bank, proposal).into_iter().chain([*proposal]);
        for id in line.filter(|id| self.ingest.library().is_proposed(bank, id)) {
            if catalogue.lesson(&id)?.is_some_and(|rule| is_recovered(&rule)) {
                return Ok(!self.void.lost.is_empty());
            }
        }
        Ok(false)
    }
}

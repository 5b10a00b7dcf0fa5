//! The claims and ledger entries that make some answers current, and take this node's support from others.

use std::collections::BTreeMap;

use folklore_protocol::{Assessment, BankId, Claim, Lesson, LessonId, Outcome, Standing, VoteKind};
use folklore_store::{
    bank::Batch,
    catalogue::{RemoteHits, StoredExample},
    example::{self, Example, MAX_ANSWER_BYTES, Sample},
    jobs::Settings,
};
use parking_lot::MutexGuard;

use super::ledger;
use crate::{
    api::NoExample,
    banks::shards::Shards,
    learning::ingest::{
        error::Result, import_history::ImportLog, relabel::was_undone, retraction::CORRECTED, streaks::Streaks,
        writer::Ingest,
    },
};

/// Up to this round, any pass changes a situation's answer. Each further change needs one more equal pass in a row, so
/// answers that vary from run to run stop growing the bank.
const FREE_ROUNDS: u32 = 4;
/// One part in this many of a member's quota is kept for lessons.
const RESERVED_PARTS: usize = 4;

/// Why an answer is right.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Source {
    Pass,
    Expected,
    Table,
}

type Version = (StoredExample, Assessment);
type ClaimsByShard = BTreeMap<BankId, Vec<(Claim, Option<Lesson>)>>;

/// Only one exists at a time, because it reads the catalogue and then writes.
pub(super) struct Change<'a> {
    ingest: &'a Ingest,
    streaks: MutexGuard<'a, Streaks>,
    shards: Vec<BankId>,
    remote: RemoteHits,
    /// By project tag.
    samples: BTreeMap<Option<String>, Sample>,
    teachings: ClaimsByShard,
    retractions: ClaimsByShard,
    /// Further tags of the new examples.
    pub tags: Vec<String>,
    pub settings: Settings,
}

impl<'a> Change<'a> {
    pub fn new(ingest: &'a Ingest, bank: &BankId, remote: RemoteHits) -> Self {
        Self {
            ingest,
            streaks: ingest.example_streaks.lock(),
            shards: Shards::of(&ingest.store, bank).ids().to_vec(),
            remote,
            samples: BTreeMap::new(),
            teachings: BTreeMap::new(),
            retractions: BTreeMap::new(),
            tags: Vec::new(),
            settings: Settings::new(),
        }
    }

    /// Looks for templates among a batch's own prompts, unless they are too few.
    pub fn sample_from(&mut self, batch: &[Example]) {
        for example in batch.iter().step_by((batch.len() / Sample::SIZE).max(1)) {
            if batch.len() >= Sample::SIZE {
                self.samples.entry(example.project.clone()).or_default();
            }
            self.sample(&example.project).fill([&example.situation.prompt]);
        }
    }

    fn sample(&mut self, project: &Option<String>) -> &mut Sample {
        let from_bank = || self.ingest.catalogue.example_sample(&self.shards, project.as_slice());
        self.samples.entry(project.clone()).or_insert_with(from_bank)
    }

    /// Makes `example` the current answer to its situation, and returns its id. `None` if it must first pass again.
    /// `counted` are the examples that its run supports already.
    pub fn affirm(
        &mut self,
        example: &Example,
        source: Source,
        counted: &[LessonId],
    ) -> Result<Option<LessonId>, NoExample> {
        if example.situation.prompt.is_empty() || example.answer_text().is_empty() {
            return Err(NoExample::Empty);
        }
        if example.answer_text().len() > MAX_ANSWER_BYTES {
            return Err(NoExample::LongAnswer);
        }
        let shard = self.shards[example.key.shard(self.shards.len())];
        let versions = self.versions(&shard, example);
        let is_same = |other: &Example| {
            other.answer_text() == example.answer_text()
                && (other.project.is_none() || other.project == example.project)
        };
        let same = versions.iter().rfind(|(stored, _)| is_same(&stored.example));
        let latest = versions.last().and_then(|(stored, it)| Some((stored.lesson.id(), example::round(&it.standing)?)));
        let lesson = match same {
            Some((stored, assessment)) if self.was_removed(stored, assessment) => return Err(NoExample::Removed),
            Some((stored, _)) => stored.lesson.clone(),
            None => self.new_lesson(example)?,
        };
        let id = lesson.id();
        let is_current = latest.is_some_and(|(latest, _)| latest == id);
        let round = latest.map_or(0, |(_, round)| round).saturating_add(u32::from(!is_current));
        let is_own = same.is_some_and(|(_, it)| self.own_round(&it.standing).is_some());
        if !is_current && source == Source::Pass && self.streaks.add(example) <= round.saturating_sub(FREE_ROUNDS) {
            return Ok((is_own && counted.contains(&id)).then_some(id));
        }
        self.streaks.end(example.key);
        if !is_current || !is_own {
            self.teach(shard, lesson, round)?;
        }
        let repeats = ledger::repeats(&self.ingest.store, &shard, &id);
        if is_own && source != Source::Table && !counted.contains(&id) {
            self.settings.push(ledger::repeats_setting(&shard, &id, repeats.saturating_add(1)));
        } else if !is_own && repeats > 0 {
            self.settings.push(ledger::repeats_setting(&shard, &id, 0));
        }
        Ok(Some(id))
    }

    /// The answers that compete with `example`, the latest last.
    fn versions(&self, shard: &BankId, example: &Example) -> Vec<Version> {
        let mut versions = self.ingest.catalogue.example_versions(shard, example.key);
        let tag = example.key.tag();
        for hit in self.remote.examples().iter().filter(|hit| hit.offer.lesson.tags.contains(&tag)) {
            versions
                .extend(StoredExample::of(hit.bank, hit.offer.lesson.clone()).map(|it| (it, hit.assessment.clone())));
        }
        if example.project.is_some() {
            versions.retain(|(it, _)| it.example.project.is_none() || it.example.project == example.project);
        }
        versions.sort_by_key(|(stored, assessment)| (example::round(&assessment.standing), stored.lesson.id()));
        versions
    }

    /// A later pass does not bring back what a person has withdrawn.
    fn was_removed(&self, stored: &StoredExample, assessment: &Assessment) -> bool {
        let mut withdrawals = assessment.votes.iter().filter(|vote| vote.kind == VoteKind::Withdrew);
        withdrawals.any(|vote| assessment.standing.withdrawn || vote.author == self.ingest.author())
            && !was_undone(self.ingest, &stored.bank, &stored.lesson.id())
    }

    fn new_lesson(&mut self, example: &Example) -> Result<Lesson, NoExample> {
        let tags = self.tags.clone();
        let lesson = example.to_lesson(self.sample(&example.project), &tags).map_err(|_| NoExample::Invalid)?;
        if self.ingest.store.is_forgotten(&lesson.id()) { Err(NoExample::Removed) } else { Ok(lesson) }
    }

    fn teach(&mut self, shard: BankId, lesson: Lesson, round: u32) -> Result<(), NoExample> {
        let catalogue = &self.ingest.catalogue;
        let roster = catalogue.roster(&shard).ok_or(NoExample::Refused)?;
        let quota = roster.policy().records_per_author.min(roster.unvouched_quota(false).unwrap_or(u32::MAX));
        let staged = self.teachings.get(&shard).map_or(0, Vec::len);
        if catalogue.quota_headroom(&shard) <= quota as usize / RESERVED_PARTS + staged {
            return Err(NoExample::Quota);
        }
        if staged == 0 {
            self.ingest.check_may_write(&shard).map_err(|_| NoExample::Refused)?;
        }
        let claim = Claim::Taught { lesson_id: lesson.id(), evidence: example::evidence(round, true) };
        self.teachings.entry(shard).or_default().push((claim, Some(lesson)));
        Ok(())
    }

    /// The round in which this node supports an example, if it does.
    fn own_round(&self, standing: &Standing) -> Option<u32> {
        let own = standing.authors.iter().position(|author| *author == self.ingest.author())?;
        standing.evidence.get(own).filter(|it| it.outcome == Outcome::Success).map(|it| it.attempts)
    }

    fn find(&self, id: &LessonId) -> Option<(BankId, Standing)> {
        self.shards.iter().find_map(|shard| Some((*shard, self.ingest.catalogue.assess(shard, id)?.standing)))
    }

    /// Takes one run's support from an example, and this node's if that run was the last.
    pub fn release(&mut self, id: &LessonId) {
        let Some((shard, standing)) = self.find(id) else { return };
        let Some(round) = self.own_round(&standing) else { return };
        if let Some(fewer) = ledger::repeats(&self.ingest.store, &shard, id).checked_sub(1) {
            self.settings.push(ledger::repeats_setting(&shard, id, fewer));
            return;
        }
        let retraction = match self.ingest.store.lesson(id) {
            Ok(Some(body)) if self.ingest.catalogue.quota_headroom(&shard) > 0 => {
                (Claim::Taught { lesson_id: *id, evidence: example::evidence(round, false) }, Some(body))
            }
            // A withdrawal needs no body, and is accepted beyond the quota.
            _ => (Claim::Withdrawn { lesson_id: *id, reason: CORRECTED.into() }, None),
        };
        self.retractions.entry(shard).or_default().push(retraction);
    }

    /// Requests an example's erasure, unless another run supports it. `is_counted` if the erased run does.
    pub fn erase(&mut self, id: &LessonId, is_counted: bool) {
        let Some((shard, standing)) = self.find(id) else { return };
        let sites = standing.evidence.iter().filter(|it| it.outcome == Outcome::Success).count();
        let is_last_here =
            is_counted && self.own_round(&standing).is_some() && ledger::repeats(&self.ingest.store, &shard, id) == 0;
        if sites == usize::from(is_last_here) {
            self.retractions.entry(shard).or_default().push((Claim::erasure(*id), None));
        } else if is_counted {
            self.release(id);
        }
    }

    pub fn taught(&self) -> Vec<LessonId> {
        self.teachings.values().flatten().filter_map(|(claim, _)| claim.lesson_id()).collect()
    }

    /// A change within one shard is atomic. Otherwise the ledger follows the retractions and precedes the teachings, so
    /// that it always names every example that a run may support.
    pub fn commit(mut self, log: Option<&ImportLog<'_>>) -> Result<()> {
        let ingest = self.ingest;
        let write = |shard: BankId, claims: Vec<(Claim, Option<Lesson>)>, settings: &Settings| -> Result<()> {
            if claims.is_empty() && settings.is_empty() {
                return Ok(());
            }
            if let Some(log) = log {
                log.prepare(shard, Vec::new())?;
            }
            let batch = Batch { claims, ..Batch::default() };
            ingest.commit_at(&shard, batch, settings, None, log.map(|log| log.stamp_ms), &[]).map(drop)
        };
        let (first, mut claims) = self.teachings.pop_first().unwrap_or((self.shards[0], Vec::new()));
        claims.extend(self.retractions.remove(&first).unwrap_or_default());
        for (shard, retractions) in self.retractions {
            write(shard, retractions, &Settings::new())?;
        }
        write(first, claims, &self.settings)?;
        self.teachings.into_iter().try_for_each(|(shard, teachings)| write(shard, teachings, &Settings::new()))
    }
}

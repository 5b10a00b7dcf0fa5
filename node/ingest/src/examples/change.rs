//! The claims and ledger entries by which grades count for some answers and against others.

use std::collections::BTreeMap;

use folklore_api::NoExample;
use folklore_banks::Shards;
use folklore_protocol::{Assessment, BankId, Claim, Lesson, LessonId, Standing, VoteKind};
use folklore_recall::{CORRECTED, UNDONE, kind_of_work::work_tags};
use folklore_scope::environment;
use folklore_store::{
    catalogue::{RemoteHits, StoredExample},
    example::{Example, Grades, Sample, agent},
    storage::{bank::Batch, jobs::Settings},
};
use parking_lot::MutexGuard;

use super::{
    Examples,
    account::{Account, AnswerEvidence},
    ledger,
};
use crate::{commit::Ingest, error::Result, import_history::ImportLog, relabel::was_undone, streaks::Streaks};

/// Up to this many answers, any pass adds one to its situation. Each further answer needs one more equal pass in a
/// row, so answers that vary from run to run stop growing the bank.
const FREE_ANSWERS: usize = 4;
/// One part in this many of a member's quota is kept for lessons and corrections.
const RESERVED_PARTS: usize = 4;

type Version = (StoredExample, Assessment);
type ClaimsByShard = BTreeMap<BankId, Vec<(Claim, Option<Lesson>)>>;

/// What has become of an answer that a grade or a table affirmed.
pub(super) struct Affirmed {
    pub id: LessonId,
    pub was_current: bool,
    pub is_current: bool,
}

impl Examples<'_> {
    /// The records that this node may still sign for examples or pooled cases.
    pub(crate) fn room(&self, shard: &BankId, is_correction: bool) -> usize {
        let Some(roster) = self.ingest.catalogue.roster(shard) else { return 0 };
        let quota = roster.policy().records_per_author.min(roster.unvouched_quota(false).unwrap_or(u32::MAX));
        let kept = if is_correction { 0 } else { quota as usize / RESERVED_PARTS };
        self.ingest.catalogue.quota_headroom(shard).saturating_sub(kept)
    }
}

/// Only one exists at a time, because it reads the catalogue and then writes.
pub(super) struct Change<'a> {
    ingest: &'a Ingest,
    streaks: MutexGuard<'a, Streaks>,
    shards: Vec<BankId>,
    remote: RemoteHits,
    /// By project tag.
    samples: BTreeMap<Option<String>, Sample>,
    accounts: BTreeMap<LessonId, Account>,
    /// The position of each affirmed example, so that a table's rows are stored in their order.
    order: BTreeMap<LessonId, usize>,
    /// The records that new support will take of each shard's quota.
    reserved: BTreeMap<BankId, usize>,
    withdrawals: ClaimsByShard,
    /// The tags of the agent whose answers these are.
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
            accounts: BTreeMap::new(),
            order: BTreeMap::new(),
            reserved: BTreeMap::new(),
            withdrawals: BTreeMap::new(),
            tags: Vec::new(),
            settings: Settings::new(),
        }
    }

    /// Looks for templates among a batch's own prompts, unless they are too few.
    pub fn sample_from(&mut self, batch: &[&Example]) {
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

    /// Counts `source` for `example`. `None` if it must first pass again.
    pub fn affirm(&mut self, example: &Example, source: AnswerEvidence) -> Result<Option<Affirmed>, NoExample> {
        let shard = self.shard_of(example);
        let (same, others) = self.versions(example);
        let mut account = match same.last() {
            Some((stored, assessment)) if self.was_removed(stored, assessment) => return Err(NoExample::Removed),
            Some((stored, assessment)) => self.account(shard, &stored.lesson, Some(&assessment.standing)),
            None if source == AnswerEvidence::Pass
                && self.streaks.add(example) as usize + FREE_ANSWERS <= others.len() + 1 =>
            {
                return Ok(None);
            }
            None => {
                let lesson = self.new_lesson(example)?;
                self.account(shard, &lesson, None)
            }
        };
        self.streaks.end(example.key);
        let rivals = self.totals(&others);
        let was_current = account.leads(&rivals);
        let is_correction = source == AnswerEvidence::Expected && !others.is_empty();
        account.count(source, &rivals);
        if account.has_news() && !was_current {
            self.reserve(shard, is_correction)?;
        }
        let affirmed = Affirmed { id: account.lesson.id(), was_current, is_current: account.leads(&rivals) };
        self.accounts.insert(affirmed.id, account);
        self.order.insert(affirmed.id, self.order.len());
        Ok(Some(affirmed))
    }

    /// Counts a failure against the stored example that has this answer to this situation, unless it is `spared`.
    pub fn oppose(&mut self, example: &Example, spared: &[LessonId]) -> Option<LessonId> {
        let (same, others) = self.versions(example);
        let (stored, assessment) = same.last().filter(|(stored, it)| !self.was_removed(stored, it))?;
        let id = stored.lesson.id();
        let mut account = self.account(stored.bank, &stored.lesson, Some(&assessment.standing));
        if spared.contains(&id) || account.total().support() == 0 {
            return None;
        }
        account.count(AnswerEvidence::Failure, &self.totals(&others));
        self.accounts.insert(id, account);
        Some(id)
    }

    /// Counts a correction in words against every stored example that has this answer to this situation.
    pub fn correct(&mut self, example: &Example) -> Vec<LessonId> {
        let (mut same, others) = self.versions(example);
        same.retain(|(stored, it)| !self.was_removed(stored, it));
        for (stored, assessment) in &same {
            let mut account = self.account(stored.bank, &stored.lesson, Some(&assessment.standing));
            account.count(AnswerEvidence::Correction, &self.totals(&others));
            self.accounts.insert(stored.lesson.id(), account);
        }
        same.iter().map(|(stored, _)| stored.lesson.id()).collect()
    }

    fn shard_of(&self, example: &Example) -> BankId {
        self.shards[example.key.shard(self.shards.len())]
    }

    /// The stored versions of `example`, the best last, and the other answers that compete with it.
    fn versions(&self, example: &Example) -> (Vec<Version>, Vec<Version>) {
        let mut versions = self.ingest.catalogue.example_versions(&self.shard_of(example), example.key);
        let tag = example.key.tag();
        for hit in self.remote.examples().iter().filter(|hit| hit.offer.lesson.tags.contains(&tag)) {
            versions.retain(|(stored, _)| stored.lesson != hit.offer.lesson);
            versions
                .extend(StoredExample::of(hit.bank, hit.offer.lesson.clone()).map(|it| (it, hit.assessment.clone())));
        }
        let covers = |other: &Example| other.project.is_none() || other.project == example.project;
        versions.retain(|(it, _)| {
            (example.project.is_none() || covers(&it.example)) && agent::may_be_same(&self.tags, &it.lesson.tags)
        });
        versions.retain(|(it, _)| environment::is_same(&it.lesson.tags, example.project.as_slice()));
        versions.sort_by_key(|(stored, it)| (Grades::of(&it.standing).precedence(), stored.lesson.id()));
        let is_same = |(it, _): &Version| it.example.answer_text() == example.answer_text() && covers(&it.example);
        versions.into_iter().partition(is_same)
    }

    /// The totals of those `versions` that no person has withdrawn, with this change.
    fn totals(&self, versions: &[Version]) -> Vec<Grades> {
        let total = |(stored, assessment): &Version| match self.accounts.get(&stored.lesson.id()) {
            Some(account) => account.total(),
            None => Grades::of(&assessment.standing),
        };
        versions.iter().filter(|(stored, it)| !self.was_removed(stored, it)).map(total).collect()
    }

    fn account(&self, shard: BankId, lesson: &Lesson, standing: Option<&Standing>) -> Account {
        if let Some(changed) = self.accounts.get(&lesson.id()) {
            return changed.clone();
        }
        let mut account = Account::new(shard, lesson.clone(), standing, &self.ingest.author());
        account.own = ledger::own_grades(&self.ingest.store, &account);
        account
    }

    /// A later pass does not bring back what a person has withdrawn.
    fn was_removed(&self, stored: &StoredExample, assessment: &Assessment) -> bool {
        let mut withdrawals = assessment.votes.iter().filter(|vote| vote.kind == VoteKind::Withdrew);
        withdrawals.any(|vote| assessment.standing.withdrawn || vote.author == self.ingest.author())
            && !was_undone(self.ingest, &stored.bank, &stored.lesson.id())
            // A dropped run does not keep later runs from grading an example that other sites still support.
            && (assessment.standing.withdrawn || !self.has_requested_erasure(&stored.bank, &stored.lesson.id()))
    }

    fn new_lesson(&mut self, example: &Example) -> Result<Lesson, NoExample> {
        let tags = self.tags.clone();
        let lesson = example.to_lesson(self.sample(&example.project), &tags).map_err(|_| NoExample::Invalid)?;
        if self.ingest.store.is_forgotten(&lesson.id()) { Err(NoExample::Removed) } else { Ok(lesson) }
    }

    fn reserve(&mut self, shard: BankId, is_correction: bool) -> Result<(), NoExample> {
        let staged = self.reserved.get(&shard).copied().unwrap_or(0);
        if self.ingest.examples().room(&shard, is_correction) <= staged {
            return Err(NoExample::Quota);
        }
        if staged == 0 {
            self.ingest.check_may_write(&shard).map_err(|_| NoExample::Refused)?;
        }
        self.reserved.insert(shard, staged + 1);
        Ok(())
    }

    /// The account of a stored example, as a part of this change. `None` if a person has removed the example.
    pub fn open(&mut self, id: &LessonId) -> Option<&mut Account> {
        let (shard, assessment) = self.find(id)?;
        let stored = StoredExample::of(shard, self.ingest.store.lesson(id).ok()??)?;
        if self.was_removed(&stored, &assessment) {
            return None;
        }
        let account = self.account(shard, &stored.lesson, Some(&assessment.standing));
        Some(self.accounts.entry(*id).or_insert(account))
    }

    fn find(&self, id: &LessonId) -> Option<(BankId, Assessment)> {
        self.shards.iter().find_map(|shard| Some((*shard, self.ingest.catalogue.assess(shard, id)?)))
    }

    /// Takes back what one grade or table has counted.
    pub fn release(&mut self, id: &LessonId, source: AnswerEvidence) {
        if let Some(account) = self.open(id) {
            account.take_back(source);
        }
    }

    /// Counts again what was [released](Self::release). Returns false if the example is gone.
    pub fn count_again(&mut self, id: &LessonId, source: AnswerEvidence) -> bool {
        let Some(lesson) = self.open(id).map(|account| account.lesson.clone()) else { return false };
        let Some(example) = Example::of(&lesson) else { return false };
        self.tags = work_tags(&lesson.tags).cloned().collect();
        let rivals = self.totals(&self.versions(&example).1);
        self.open(id).map(|account| account.count(source, &rivals)).is_some()
    }

    /// Withdraws an example that an undone import has left without support. Returns whether it has none.
    pub fn withdraw_if_unsupported(&mut self, id: &LessonId) -> bool {
        let is_alone = self.find(id).is_some_and(|(_, it)| it.standing.authors == [self.ingest.author()]);
        let is_unsupported = self.open(id).is_none_or(|account| account.total().support() == 0);
        if is_unsupported && is_alone {
            self.withdraw(id, Claim::Withdrawn { lesson_id: *id, reason: UNDONE.into() });
        }
        is_unsupported
    }

    /// Takes back all that this node's runs have counted for or against an example. A table's support stays.
    pub fn release_all_runs(&mut self, id: &LessonId) {
        let Some(account) = self.open(id) else { return };
        let Grades { passes, expected, failures, .. } = account.own;
        for (source, count) in
            [(AnswerEvidence::Pass, passes), (AnswerEvidence::Expected, expected), (AnswerEvidence::Failure, failures)]
        {
            (0..count).for_each(|_| account.take_back(source));
        }
    }

    /// Requests an example's erasure, which takes effect once no run or table supports it.
    ///
    /// The request does not wait for other sites, because they may be dropping their runs at the same time. Only a
    /// curator waits, since its request would overrule their support.
    pub fn erase_if_unsupported(&mut self, id: &LessonId) {
        let Some((shard, assessment)) = self.find(id) else { return };
        let me = self.ingest.author();
        let is_curator = self.ingest.library().curates(&shard);
        let may_ask_early = !is_curator && assessment.standing.authors.contains(&me);
        let is_due = self.open(id).is_none_or(|account| {
            account.total().support() == 0 || (may_ask_early && account.own.support() == 0 && account.own.failures == 0)
        });
        if is_due && !self.has_requested_erasure(&shard, id) {
            self.withdraw(id, Claim::erasure(*id));
        }
    }

    /// Whether the request is this node's latest claim about the example.
    fn has_requested_erasure(&self, shard: &BankId, id: &LessonId) -> bool {
        let records = self.ingest.catalogue.claims(shard, id).unwrap_or_default();
        let own = records.iter().filter(|record| record.author() == self.ingest.author());
        own.max_by_key(|record| record.seq()).is_some_and(|record| *record.claim() == Claim::erasure(*id))
    }

    fn withdraw(&mut self, id: &LessonId, claim: Claim) {
        let Some((shard, _)) = self.find(id) else { return };
        self.accounts.remove(id);
        self.withdrawals.entry(shard).or_default().push((claim, None));
    }

    /// Turns the accounts into claims and ledger entries. Totals for which the quota has no room wait in the ledger.
    fn settle(&mut self) -> ClaimsByShard {
        let mut teachings = ClaimsByShard::new();
        let mut accounts = Vec::from_iter(std::mem::take(&mut self.accounts));
        // An affirmed answer comes first, or the failure that it corrects could take the record reserved for it.
        accounts.sort_by_key(|(id, account)| (!account.is_decisive, self.order.get(id).copied().unwrap_or(usize::MAX)));
        let mut rooms = BTreeMap::new();
        for (lesson_id, mut account) in accounts {
            let Account { shard, is_decisive, .. } = account;
            let room = *rooms.entry((shard, is_decisive)).or_insert_with(|| {
                if self.ingest.check_may_write(&shard).is_ok() {
                    self.ingest.examples().room(&shard, is_decisive)
                } else {
                    0
                }
            });
            let staged = teachings.entry(shard).or_default();
            if account.has_news() && room > staged.len() {
                let claim = Claim::Taught { lesson_id, evidence: account.own.to_evidence() };
                staged.push((claim, Some(account.lesson.clone())));
                account.published = account.own;
            } else if account.own.support() == 0 && account.published.support() > 0 {
                // A withdrawal needs no body, and is accepted beyond the quota.
                staged.push((Claim::Withdrawn { lesson_id, reason: CORRECTED.into() }, None));
            }
            self.settings.extend(ledger::grades_setting(&self.ingest.store, &account));
        }
        teachings
    }

    /// A change within one shard is atomic. Otherwise the ledger follows the withdrawals and precedes the teachings, so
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
        let mut teachings = self.settle();
        let (first, mut claims) = teachings.pop_first().unwrap_or((self.shards[0], Vec::new()));
        claims.extend(self.withdrawals.remove(&first).unwrap_or_default());
        for (shard, withdrawals) in self.withdrawals {
            write(shard, withdrawals, &Settings::new())?;
        }
        write(first, claims, &self.settings)?;
        teachings.into_iter().try_for_each(|(shard, teachings)| write(shard, teachings, &Settings::new()))
    }
}

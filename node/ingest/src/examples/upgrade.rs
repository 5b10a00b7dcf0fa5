//! Recovers the sources of this node's examples of release 0.1.3.
//!
//! That release published a pass, a table's row and a reviewer's answer alike, so each ranks as a reviewer's answer
//! might. Only its own site can tell them apart, by its ledger and its imports. Publishing a source takes a record of
//! the quota, so that waits until a newer grade disagrees with an old answer.

use std::collections::{BTreeMap, BTreeSet};

use folklore_banks::{Shards, archive};
use folklore_protocol::{Assessment, BankId, Claim, LessonId, Outcome, RunDigest};
use folklore_recall::kind_of_work::work_tags;
use folklore_store::{
    catalogue::{RemoteHits, StoredExample},
    example::{Example, Grades, SituationKey},
};

use super::{
    Examples,
    account::{Account, AnswerEvidence},
    change::Change,
    ledger,
    scrubber::Scrubber,
    steps::graded_steps,
};
use crate::{commit::Ingest, error::Result, import_history};

/// A bank or a shard with examples of release 0.1.3, which other sites' grades may challenge at any time.
pub struct OldExamples {
    shard: BankId,
    /// The catalogue's revision at the last update.
    checked_revision: Option<u64>,
    specified: BTreeSet<SituationKey>,
    rekeyed: Vec<RekeyedAnswer>,
}

/// A reviewer's answer whose situation has another key today, as it has after a call. New passes are not its rivals.
struct RekeyedAnswer {
    run: RunDigest,
    old: LessonId,
    today: Example,
    tags: Vec<String>,
}

/// A claim with which this node supported an example in release 0.1.3.
struct OldClaim {
    round: u32,
    at_ms: u64,
}

impl OldExamples {
    /// May read the records of every example, for as long as the result `is_wanted`.
    pub fn find(ingest: &Ingest, is_wanted: impl Fn() -> bool) -> Vec<Self> {
        let catalogue = &ingest.catalogue;
        let mut found = Vec::new();
        for shard in ingest.store.banks().iter().map(|bank| bank.id).filter(|id| catalogue.example_count(id) > 0) {
            let is_old =
                |id: &LessonId| catalogue.assess(&shard, id).is_some_and(|it| Grades::of(&it.standing).unspecified > 0);
            let runs = ingest.store.run_digests().into_iter().take_while(|_| is_wanted());
            let rekeyed = Vec::from_iter(runs.filter_map(|run| ingest.examples().rekeyed_answer(&shard, run)));
            let current = catalogue.example_ids(&shard);
            if !rekeyed.is_empty()
                || current.iter().take_while(|_| is_wanted()).any(is_old)
                || !catalogue.situations_of_mixed_releases(&shard).is_empty()
            {
                found.push(Self { shard, checked_revision: None, specified: BTreeSet::new(), rekeyed });
            }
        }
        found
    }

    /// Publishes the sources that the bank's new records call for.
    pub fn update(&mut self, ingest: &Ingest) -> Result<()> {
        let shards = Shards::of(&ingest.store, &self.shard);
        let revision = Some(ingest.catalogue.revision());
        if revision == self.checked_revision || !ingest.library.has_examples(&self.shard) {
            return Ok(());
        }
        let mut keys = ingest.catalogue.situations_of_mixed_releases(&self.shard);
        keys.retain(|key| !self.specified.contains(key));
        ingest
            .examples()
            .specify(&self.shard, keys.iter().flat_map(|key| ingest.examples().answers_to(&shards, *key)))?;
        self.specified.extend(keys);
        for at in (0..self.rekeyed.len()).rev() {
            if ingest.examples().is_displaced_by_passes(&shards, &self.rekeyed[at].today) {
                ingest.examples().store_under_new_key(&self.shard, &self.rekeyed[at])?;
                self.rekeyed.swap_remove(at);
            }
        }
        self.checked_revision = revision;
        Ok(())
    }
}

impl Examples<'_> {
    /// Publishes the sources of the old answers with which new grades or rows disagree. This is a commit of its own,
    /// because undoing an import must not take it back.
    pub(super) fn specify_challenged<'a>(
        &self,
        bank: &BankId,
        graded: impl Iterator<Item = (&'a Example, AnswerEvidence)>,
    ) -> Result<()> {
        let shards = Shards::of(&self.ingest.store, bank);
        let challenged = graded.filter_map(|(example, source)| {
            let answers = self.answers_to(&shards, example.key);
            let has_rival = answers.iter().any(|(it, _)| it.example.answer_text() != example.answer_text());
            (has_rival || source.is_against()).then_some(answers)
        });
        self.specify(bank, challenged.flatten())
    }

    fn answers_to(&self, shards: &Shards, key: SituationKey) -> Vec<(StoredExample, Assessment)> {
        self.ingest.catalogue.example_versions(&shards.ids()[key.shard(shards.ids().len())], key)
    }

    /// Replaces this node's unspecified support for `answers` by its sources, as far as those are known.
    fn specify(&self, bank: &BankId, answers: impl Iterator<Item = (StoredExample, Assessment)>) -> Result<()> {
        let mut of_runs = BTreeMap::new();
        for (stored, assessment) in answers {
            let account = Account::new(stored.bank, stored.lesson, Some(&assessment.standing), &self.ingest.author());
            if account.published.unspecified > 0 {
                of_runs.insert(account.lesson.id(), Grades::default());
            }
        }
        if of_runs.is_empty() {
            return Ok(());
        }
        let mut change = Change::new(self.ingest, bank, RemoteHits::default());
        for run in self.ingest.store.run_digests() {
            for (id, source) in self.of_run(&run).counts() {
                match (of_runs.get_mut(&id), source) {
                    (Some(grades), AnswerEvidence::Pass) => grades.passes += 1,
                    (Some(grades), AnswerEvidence::Expected) => grades.expected += 1,
                    _ => {}
                }
            }
        }
        let imports = BTreeSet::from_iter(import_history::entries(self.ingest).iter().map(|entry| entry.stamp_ms));
        for (id, of_runs) in of_runs {
            let Some(account) = change.open(&id) else { continue };
            let before = account.own;
            account.own = with_sources(before, of_runs, &self.old_claims(&account.shard, &id)?, &imports);
            let round = account.own.round;
            if account.own.support() > account.own.passes && account.total().round > round {
                // Another site's pass may have raised the round in release 0.1.4. Only unspecified support ignores that.
                account.own = before;
                account.own.round = round;
            }
            account.is_decisive = account.own != before;
        }
        change.commit(None)
    }

    fn old_claims(&self, shard: &BankId, example: &LessonId) -> Result<Vec<OldClaim>> {
        let mut claims = Vec::new();
        for record in self.ingest.own_claims(shard, example)? {
            if let Claim::Taught { evidence, .. } = record.claim()
                && evidence.outcome == Outcome::Success
                && evidence.judged_by.is_empty()
            {
                claims.push(OldClaim { round: evidence.attempts, at_ms: record.fields().at_ms });
            }
        }
        Ok(claims)
    }

    fn rekeyed_answer(&self, shard: &BankId, digest: RunDigest) -> Option<RekeyedAnswer> {
        let made = self.of_run(&digest);
        let old = made.old_expected.filter(|id| self.ingest.catalogue.teaches(shard, id))?;
        let lesson = self.ingest.store.lesson(&old).ok()??;
        let stored = Example::of(&lesson)?;
        let (run, _) = archive::load(&self.ingest.store, &digest).ok()?;
        let mut steps = graded_steps(&run, made.outcome?, made.expected.as_deref());
        let mut step = steps.pop_if(|step| step.source == AnswerEvidence::Expected)?;
        self.mask_step(shard, &mut step);
        let mut scrubber = Scrubber::new(&run.task, &run.steps);
        let today = scrubber.example(&step.situation, &step.action, stored.project.as_ref()).ok()?;
        let tags = work_tags(&lesson.tags).cloned().collect();
        (today.key != stored.key).then_some(RekeyedAnswer { run: digest, old, today, tags })
    }

    /// Whether the example's situation has another answer, and none from a reviewer.
    fn is_displaced_by_passes(&self, shards: &Shards, example: &Example) -> bool {
        let answers = self.answers_to(shards, example.key);
        answers.iter().any(|(it, _)| it.example.answer_text() != example.answer_text())
            && answers.iter().all(|(_, it)| Grades::of(&it.standing).expected == 0)
    }

    /// Does nothing if the run has been graded again or dropped, or if its answer is no longer given.
    fn store_under_new_key(&self, shard: &BankId, answer: &RekeyedAnswer) -> Result<()> {
        let mut change = Change::new(self.ingest, shard, RemoteHits::default());
        let mut made = self.of_run(&answer.run);
        if made.old_expected != Some(answer.old) || !self.ingest.catalogue.example_ids(shard).contains(&answer.old) {
            return Ok(());
        }
        change.tags.clone_from(&answer.tags);
        match change.affirm(&answer.today, AnswerEvidence::Expected) {
            Ok(Some(affirmed)) => made.note(affirmed.id, AnswerEvidence::Expected),
            Ok(None) => {}
            Err(reason) => {
                tracing::warn!(example = %answer.old, reason = reason.as_str(), "passes have displaced a reviewer's answer");
                return Ok(());
            }
        }
        change.settings.extend(ledger::run_settings(&self.ingest.store, &answer.run, &made));
        change.commit(None)
    }
}

/// `of_runs` counts the stored runs of all releases. `imports` has the timestamps of the imports' records.
fn with_sources(mut own: Grades, of_runs: Grades, claims: &[OldClaim], imports: &BTreeSet<u64>) -> Grades {
    let Some(latest) = claims.iter().max_by_key(|claim| claim.round).filter(|_| own.unspecified > 0) else {
        return own;
    };
    let was_stated_since = own.expected > 0 || own.tables > 0;
    let expected = of_runs.expected.saturating_sub(own.expected).min(own.unspecified);
    let passes = of_runs.passes.saturating_sub(own.passes).min(own.unspecified - expected);
    own.expected += expected;
    own.passes += passes;
    own.unspecified -= expected + passes;
    if imports.contains(&latest.at_ms) {
        if claims.len() > (expected + passes) as usize {
            // A row that put a run's answer back in the lead was not counted.
            own.unspecified = own.unspecified.max(1);
        }
        // A row of a later round may have replaced a reviewer's answer, which a table no longer outranks.
        if latest.round == 1 && own.unspecified == 1 {
            own.unspecified = 0;
            own.tables = 1;
        }
    }
    if !was_stated_since && own.support() > own.passes {
        // In release 0.1.4, a pass may have raised the round above that of the answer's correction.
        own.round = latest.round;
    }
    own
}

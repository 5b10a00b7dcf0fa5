//! Finds and erases the examples of dropped runs.

use std::collections::BTreeSet;

use folklore_banks::Shards;
use folklore_fixes::step::message_action;
use folklore_protocol::{BankId, LessonId, Outcome, RunDigest};
use folklore_store::{catalogue::RemoteHits, example::SituationKey, run::Run};

use super::{Examples, change::Change, scrubber::Scrubber, steps::graded_steps};
use crate::error::Result;

/// Stands for a lost answer. A situation's key does not depend on it.
const ANY_ANSWER: &str = "answer";

impl Examples<'_> {
    /// The present and former examples of `runs`. `stored` has the storage keys of those that have one.
    pub fn of_runs(&self, bank: &BankId, stored: &[RunDigest], runs: &[&Run]) -> Result<BTreeSet<LessonId>> {
        Ok(&self.examples_in_ledger(stored) | &self.examples_of_lost_grades(bank, stored, runs)?)
    }

    /// Erases [those examples](Self::of_runs) at every site, unless another run or a table supports them.
    pub fn erase(&self, bank: &BankId, stored: &[RunDigest], runs: &[&Run]) -> Result<()> {
        let mut change = Change::new(self.ingest, bank, RemoteHits::default());
        for run in stored {
            self.of_run(run).counts().for_each(|(id, source)| change.release(&id, source));
            change.settings.extend(self.cleared(run));
        }
        let lost = self.examples_of_lost_grades(bank, stored, runs)?;
        lost.iter().for_each(|id| change.release_all_runs(id));
        self.examples_in_ledger(stored).union(&lost).for_each(|id| change.erase_if_unsupported(id));
        change.commit(None)
    }

    fn examples_in_ledger(&self, stored: &[RunDigest]) -> BTreeSet<LessonId> {
        let mut examples = BTreeSet::new();
        for run in stored {
            let made = self.of_run(run);
            examples.extend(made.counts().map(|(id, _)| id).chain(made.former.iter().copied()));
        }
        examples
    }

    /// After a restore, peers return this node's later claims, but not the ledger entries that tie them to runs.
    /// Finds this node's answers to the situations of `runs` for which no other stored run accounts.
    fn examples_of_lost_grades(
        &self,
        bank: &BankId,
        stored: &[RunDigest],
        runs: &[&Run],
    ) -> Result<BTreeSet<LessonId>> {
        let mut examples = BTreeSet::new();
        if self.ingest.store.seq_floor() == 0 {
            return Ok(examples);
        }
        let shards = Shards::of(&self.ingest.store, bank);
        for key in runs.iter().flat_map(|run| self.situation_keys(bank, run)) {
            let shard = shards.ids()[key.shard(shards.ids().len())];
            for (version, assessment) in self.ingest.catalogue.example_versions(&shard, key) {
                if assessment.standing.authors.contains(&self.ingest.author())
                    && self.has_claim_from_before_restore(&shard, &version.lesson.id())?
                {
                    examples.insert(version.lesson.id());
                }
            }
        }
        let dropped = BTreeSet::from_iter(stored.iter().copied());
        for other in self.ingest.store.run_digests().into_iter().filter(|run| !dropped.contains(run)) {
            for id in self.of_run(&other).examples {
                examples.remove(&id);
            }
        }
        Ok(examples)
    }

    fn has_claim_from_before_restore(&self, shard: &BankId, example: &LessonId) -> Result<bool> {
        let records = self.ingest.own_claims(shard, example)?;
        Ok(records.iter().any(|record| record.seq() < self.ingest.store.seq_floor()))
    }

    /// The situations for which any grade of the run could have made an example.
    fn situation_keys(&self, bank: &BankId, run: &Run) -> BTreeSet<SituationKey> {
        let mut scrubber = Scrubber::new(&run.task, &run.steps);
        let grades = [(Outcome::Success, None), (Outcome::Failure, Some(ANY_ANSWER))];
        let mut keys = BTreeSet::new();
        for mut step in grades.into_iter().flat_map(|(outcome, expected)| graded_steps(run, outcome, expected)) {
            for text in step.situation.actions.iter_mut().chain([&mut step.situation.prompt]) {
                self.ingest.redaction().mask_operator_secrets(bank, text);
            }
            if let Ok(example) = scrubber.example(&step.situation, &message_action(ANY_ANSWER), None) {
                keys.insert(example.key);
            }
        }
        keys
    }
}

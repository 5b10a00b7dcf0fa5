//! Stores the [examples](folklore_store::example) of graded runs and of tables, without a model.
//!
//! `steps` finds what was right in a run, `change` turns that into claims, and `ledger` remembers which runs support
//! which examples. A grade's claims and its ledger entries are one commit, so a repeated grade repairs a crash.

mod change;
mod ledger;
mod steps;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use folklore_fixes::step::message_action;
use folklore_protocol::{BankId, LessonId, Outcome, RunDigest};
use folklore_store::{
    catalogue::RemoteHits,
    example::{Example, Situation, SituationKey},
    run::Run,
};
use rayon::prelude::*;

use self::{
    change::{Change, Source},
    ledger::RunExamples,
    steps::{Scrubber, right_steps},
};
use super::{error::Result, import_history::ImportLog, writer::Ingest};
use crate::{api::NoExample, banks::shards::Shards, privacy::sanitize::Redactions, recall::kind_of_work::work_tags};

/// A run with the grade that it has just been given.
pub(crate) struct GradedRun<'a> {
    /// Its storage key.
    pub digest: RunDigest,
    /// The keys under which earlier ends of the same conversation were stored.
    pub earlier: &'a [RunDigest],
    pub run: &'a Run,
    pub outcome: Outcome,
    /// Without one, the run keeps its expected answer for as long as its outcome stays.
    pub expected: Option<&'a str>,
}

/// A task and its right answer, as a table has them.
pub(crate) struct ExampleRow {
    /// The project's tag, or `None` for every project.
    pub project: Option<String>,
    pub task: String,
    pub answer: String,
}

impl ExampleRow {
    fn into_example(self) -> (Example, Redactions) {
        let situation = Situation::new(&folklore_formats::task::unescaped(&self.task));
        let mut scrubber = Scrubber::new(&situation.prompt, &[]);
        let example = scrubber.example(&situation, &message_action(&self.answer), self.project.as_ref());
        (example, scrubber.redactions)
    }
}

#[derive(Default)]
pub(crate) struct ExampleReport {
    pub stored: Vec<LessonId>,
    /// The rows that were stored before, or that a later row replaces.
    pub known: u64,
    /// The position of each row that made no example, and the reason.
    pub skipped: Vec<(usize, &'static str)>,
    pub redactions: Redactions,
}

impl Ingest {
    /// What a stored run's latest grade has made of it.
    pub fn run_examples(&self, run: &RunDigest) -> RunExamples {
        ledger::of_run(&self.store, run)
    }

    /// Whether a grade of this run is worth passing to [`Self::grade_examples`].
    pub fn concerns_examples(&self, bank: &BankId, run: &RunDigest, has_expected: bool) -> bool {
        has_expected || self.library.has_examples(bank) || self.run_examples(run).outcome.is_some()
    }

    /// Replaces a run's examples by those of its new grade. Returns why an example was left out, if one was.
    pub fn grade_examples(
        &self,
        bank: &BankId,
        graded: &GradedRun<'_>,
        log: Option<&ImportLog<'_>>,
    ) -> Result<Option<NoExample>> {
        let is_on = self.library.has_examples(bank);
        let before = ledger::of_versions(&self.store, graded.earlier, &graded.digest);
        let is_same_outcome = before.outcome == Some(graded.outcome);
        let is_regraded = before.outcome.is_some() && !is_same_outcome;
        let is_usable_pass = is_on && graded.outcome == Outcome::Success;
        if graded.expected.is_none() && !is_regraded && !is_usable_pass {
            return Ok(None);
        }
        let mut scrubber = Scrubber::new(&graded.run.task, &graded.run.steps);
        let kept = if is_same_outcome { before.expected } else { None };
        let expected = graded.expected.map(|text| scrubber.scrub(text)).or(kept);
        let policy = self.policy(bank, graded.run);
        let mut examples = Vec::new();
        if is_on && !policy.is_private {
            for (situation, answer) in right_steps(graded.run, graded.outcome, expected.as_deref()) {
                examples.push(scrubber.example(&situation, &answer, policy.projects.first()));
            }
        }
        let remote = self.answers_of_holders(bank, &examples);

        let mut change = Change::new(self, bank, remote);
        change.tags = work_tags(&graded.run.tags).cloned().collect();
        // Read again under the change's lock, because two grades of one run may arrive at once.
        let before = ledger::of_versions(&self.store, graded.earlier, &graded.digest);
        let mut problem = if is_on || graded.expected.is_none() { None } else { Some(NoExample::Off) };
        let mut after = RunExamples { outcome: Some(graded.outcome), expected, ..RunExamples::default() };
        for (at, example) in latest_answers(&examples) {
            let is_expected = after.expected.is_some() && at + 1 == examples.len();
            let source = if is_expected { Source::Expected } else { Source::Pass };
            match change.affirm(example, source, &before.examples) {
                Ok(id) => after.examples.extend(id),
                Err(reason) => problem = Some(reason),
            }
        }
        for id in before.examples.iter().filter(|id| !after.examples.contains(id)) {
            change.release(id);
        }
        after.note_former(&before);
        for earlier in graded.earlier.iter().filter(|it| **it != graded.digest) {
            change.settings.push(ledger::cleared(earlier));
        }
        change.settings.push(ledger::run_setting(&graded.digest, &after));
        change.commit(log)?;
        Ok(problem)
    }

    /// The answers that the holders of query-only shards have, so that a new answer gets a later round than theirs.
    fn answers_of_holders(&self, bank: &BankId, examples: &[Example]) -> RemoteHits {
        let mut hits = RemoteHits::default();
        let shards = Shards::of(&self.store, bank);
        for Example { key, situation, project, .. } in examples {
            let shard = shards.ids()[key.shard(shards.ids().len())];
            if !self.library.ask_for_examples(&[shard], situation, project.as_ref(), Duration::MAX, &mut hits) {
                break;
            }
        }
        hits
    }

    /// Stores a batch of rows, of which a later one wins. Without a `log`, it is a dry run.
    ///
    /// `answered` collects the situations of one table, whose batches must come from the last to the first.
    pub fn import_examples(
        &self,
        bank: &BankId,
        rows: Vec<ExampleRow>,
        answered: &mut BTreeSet<SituationKey>,
        log: Option<&ImportLog<'_>>,
    ) -> Result<ExampleReport> {
        let mut report = ExampleReport::default();
        let mut examples = Vec::new();
        // Redaction is most of an import's work.
        let redacted: Vec<(Example, Redactions)> = rows.into_par_iter().map(ExampleRow::into_example).collect();
        for (example, redactions) in redacted {
            examples.push(example);
            report.redactions.merge(redactions);
        }
        let mut change = Change::new(self, bank, RemoteHits::default());
        change.sample_from(&examples);
        for (at, example) in latest_answers(&examples) {
            if answered.insert(example.key)
                && let Err(reason) = change.affirm(example, Source::Table, &[])
            {
                report.skipped.push((at, reason.as_str()));
            }
        }
        report.stored = change.taught();
        report.known = (examples.len() - report.stored.len() - report.skipped.len()) as u64;
        if log.is_some() {
            change.commit(log)?;
        }
        Ok(report)
    }

    /// Erases a run's present and former examples at every site, unless another run supports them.
    pub fn erase_examples(&self, bank: &BankId, run: &RunDigest) -> Result<()> {
        let mut change = Change::new(self, bank, RemoteHits::default());
        let made = self.run_examples(run);
        if made.outcome.is_none() {
            return Ok(());
        }
        made.examples.iter().for_each(|id| change.erase(id, true));
        made.former.iter().for_each(|id| change.erase(id, false));
        change.settings.push(ledger::cleared(run));
        change.commit(None)
    }

    /// Forgets the grades of runs that expire. Their examples stay, as their lessons do.
    pub fn expire_example_grades<'a>(&self, runs: impl IntoIterator<Item = &'a RunDigest>) -> Result<()> {
        let graded = runs.into_iter().filter(|run| self.run_examples(run).outcome.is_some());
        let cleared: Vec<_> = graded.map(ledger::cleared).collect();
        match self.store.banks().first() {
            Some(any) if !cleared.is_empty() => self.write_settings(&any.id, &cleared),
            _ => Ok(()),
        }
    }
}

/// The last answer to each situation, with its position.
fn latest_answers(examples: &[Example]) -> impl Iterator<Item = (usize, &Example)> {
    let last: BTreeMap<_, usize> = examples.iter().enumerate().map(|(at, it)| ((it.key, &it.project), at)).collect();
    examples.iter().enumerate().filter(move |(at, it)| last.get(&(it.key, &it.project)) == Some(at))
}

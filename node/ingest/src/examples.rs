//! Stores the [examples](folklore_store::example) of graded runs and of tables, without a model.
//!
//! `steps` finds what a grade says about a run, `scrubber` makes examples of that, `change` turns them into claims,
//! and `ledger` remembers what each run counts for. A grade's claims and its ledger entries are one commit, so a
//! repeated grade repairs a crash.

mod account;
mod attempts;
mod change;
mod erasure;
mod ledger;
pub(crate) mod precedents;
mod rollback;
mod scrubber;
mod steps;
pub(crate) mod upgrade;

use std::{collections::BTreeSet, time::Duration};

use folklore_api::{Grade, NoExample};
use folklore_banks::Shards;
use folklore_fixes::step::message_action;
use folklore_privacy::{Redactions, altered};
use folklore_protocol::{BankId, LessonId, Outcome, RunDigest};
use folklore_recall::kind_of_work::{agent_tags, work_tags};
use folklore_store::{
    catalogue::{ExampleQuery, RemoteHits},
    example::{Example, Hidden, Situation, SituationKey, Template, without_thinking},
    run::Run,
};
use rayon::prelude::*;

pub(crate) use self::precedents::LiveCase;
use self::{
    account::AnswerEvidence,
    change::{Affirmed, Change},
    ledger::{Graded, RunExamples},
    scrubber::Scrubber,
    steps::{GradedStep, corrected_steps, graded_steps},
};
use super::{commit::Ingest, error::Result, import_history::ImportLog};

/// A run with the grade that it has just been given.
pub struct GradedRun<'a> {
    /// Its storage key.
    pub digest: RunDigest,
    /// The keys under which earlier ends of the same conversation were stored.
    pub earlier: &'a [RunDigest],
    pub run: &'a Run,
    pub outcome: Outcome,
    /// Without one, the run keeps its expected answer for as long as its outcome stays.
    pub expected: Option<&'a str>,
    /// Whether the grade has a correction in words. An earlier one stays until the outcome changes to a pass.
    pub is_corrected: bool,
    /// The run loses its earlier corrections and its expected answer, whatever its outcome.
    pub replaces_corrections: bool,
    /// `None` for an imported run, whose import keeps its case for precedents.
    pub live: Option<LiveCase>,
}

impl<'a> GradedRun<'a> {
    /// `outcome` is the one that the run has now, which it keeps if `grade` has none.
    pub fn new(digest: RunDigest, run: &'a Run, outcome: Outcome, grade: &'a Grade, live: LiveCase) -> Self {
        let expected = grade.expected.as_deref();
        Self {
            digest,
            earlier: &[],
            run,
            outcome,
            expected,
            is_corrected: grade.correction.is_some(),
            replaces_corrections: grade.replaces_corrections(),
            live: Some(live),
        }
    }

    /// Whether an earlier correction in words still holds.
    fn keeps_correction(&self) -> bool {
        self.outcome != Outcome::Success && !self.replaces_corrections
    }
}

/// A task and its right answer, as a table has them.
pub struct ExampleRow {
    /// The project's tag, or `None` for every project.
    pub project: Option<String>,
    pub task: String,
    pub answer: String,
}

impl ExampleRow {
    fn into_example(self) -> (Result<Example, NoExample>, Redactions) {
        let situation = Situation::new(&folklore_formats::task::unescaped(&self.task));
        let mut scrubber = Scrubber::new(&situation.prompt, &[]);
        let example = scrubber.example(&situation, &message_action(&self.answer), self.project.as_ref());
        (example, scrubber.redactions)
    }
}

#[derive(Default)]
pub struct ExampleReport {
    pub stored: Vec<LessonId>,
    /// The rows that were stored before, or that a later row replaces.
    pub known: u64,
    /// The position of each row whose answer is not given, because another has better evidence.
    pub outranked: Vec<usize>,
    /// The position of each row that made no example, and the reason.
    pub skipped: Vec<(usize, &'static str)>,
    pub redactions: Redactions,
}

/// The examples and precedents that grades and tables make.
pub struct Examples<'a> {
    pub(crate) ingest: &'a Ingest,
}

impl Examples<'_> {
    /// What a stored run's latest grade has made of it.
    pub fn of_run(&self, run: &RunDigest) -> RunExamples {
        ledger::of_run(&self.ingest.store, run)
    }

    /// Whether a grade of this run is worth passing to [`Self::grade`].
    pub fn concern(&self, bank: &BankId, run: &RunDigest, has_expected: bool) -> bool {
        has_expected || self.ingest.library.has_examples(bank) || self.of_run(run).outcome.is_some()
    }

    /// Replaces a run's examples and precedents by those of its new grade. Returns why an example was left out, if one was.
    pub fn grade(
        &self,
        bank: &BankId,
        graded: &GradedRun<'_>,
        log: Option<&ImportLog<'_>>,
    ) -> Result<Option<NoExample>> {
        let is_on = self.ingest.library.has_examples(bank);
        let before = ledger::of_versions(&self.ingest.store, graded.earlier, &graded.digest);
        let keeps_grade = before.outcome == Some(graded.outcome) && !graded.replaces_corrections;
        let is_regraded = before.outcome.is_some() && !keeps_grade;
        let keeps_correction = keeps_grade || graded.keeps_correction();
        let is_corrected = graded.is_corrected
            || (keeps_correction && self.of_run(&graded.digest).counts_as(AnswerEvidence::Correction));
        let is_usable = is_on && (is_corrected || matches!(graded.outcome, Outcome::Success | Outcome::Failure));
        let kept = if keeps_grade { before.expected } else { None };
        let expected = graded.expected.or(kept.as_deref());
        let is_precedent = self.grade_precedents(bank, graded, expected)?;
        if graded.expected.is_none() && !is_regraded && !is_usable {
            return Ok(None);
        }
        let mut scrubber = Scrubber::new(&graded.run.task, &graded.run.steps);
        let policy = self.ingest.redaction().policy(bank, graded.run);
        let mut problem = if is_on || is_precedent || graded.expected.is_none() { None } else { Some(NoExample::Off) };
        let mut examples: Vec<(Example, AnswerEvidence)> = Vec::new();
        let follows_exception = graded.live.as_ref().is_some_and(|live| live.follows_exception);
        if is_on && !policy.is_private && !follows_exception {
            let steps_of = if is_corrected { corrected_steps } else { graded_steps };
            for mut step in steps_of(graded.run, graded.outcome, expected) {
                self.mask_step(bank, &mut step);
                match scrubber.example(&step.situation, &step.action, policy.projects.first()) {
                    Ok(example) => {
                        // Only the last answer to a situation counts, beside the one that an expected answer replaces.
                        examples.retain(|(other, source)| {
                            let is_replaced = source.is_against() && other.answer_text() != example.answer_text();
                            other.key != example.key || is_replaced
                        });
                        examples.push((example, step.source));
                    }
                    Err(reason) if !step.source.is_against() => problem = Some(reason),
                    Err(_) => {}
                }
            }
        }
        let after = RunExamples::new(graded.outcome, expected.map(|text| kept_form(&mut scrubber, text)));
        self.specify_challenged(bank, examples.iter().map(|(example, source)| (example, *source)))?;
        Ok(self.replace_counts(bank, graded, &examples, after, log)?.or(problem))
    }

    /// A conversation is masked when it is recorded, but a checkpointed run and an expected answer are not.
    fn mask_step(&self, bank: &BankId, step: &mut GradedStep) {
        for text in step.situation.actions.iter_mut().chain([&mut step.action, &mut step.situation.prompt]) {
            self.ingest.redaction().mask_operator_secrets(bank, text);
        }
    }

    /// Takes back what a run's earlier grade has counted, and counts `examples`.
    fn replace_counts(
        &self,
        bank: &BankId,
        graded: &GradedRun<'_>,
        examples: &[(Example, AnswerEvidence)],
        mut after: RunExamples,
        log: Option<&ImportLog<'_>>,
    ) -> Result<Option<NoExample>> {
        let tags = &graded.run.tags;
        let mut change = Change::new(self.ingest, bank, self.answers_of_holders(bank, examples, tags));
        change.tags = work_tags(tags).cloned().collect();
        // Read under the change's lock, because two grades of one run may arrive at once.
        let before = ledger::of_versions(&self.ingest.store, graded.earlier, &graded.digest);
        before.counts().for_each(|(id, source)| change.release(&id, source));
        // A run that was passed by mistake takes back its support, and does not count twice.
        let spared = [&before.examples[..], &before.former].concat();
        let mut problem = None;
        for (example, source) in examples {
            let bare = || {
                let template = self.ingest.library.templates.of(&agent_tags(tags, tags), &example.situation.prompt);
                as_in_table(example, &template)
            };
            let mut counted = Vec::new();
            match source {
                AnswerEvidence::Failure => {
                    counted.extend(change.oppose(example, &spared).or_else(|| change.oppose(&bare()?, &spared)))
                }
                AnswerEvidence::Correction => {
                    let mut forms = vec![example.clone()];
                    forms.extend(as_in_table(example, &Template::default()));
                    forms.extend(bare());
                    forms.dedup();
                    counted.extend(forms.iter().flat_map(|form| change.correct(form)));
                }
                _ => match change.affirm(example, *source) {
                    Ok(affirmed) => counted.extend(affirmed.map(|it| it.id)),
                    Err(reason) => problem = Some(reason),
                },
            }
            for id in counted {
                after.note(id, *source);
            }
        }
        if (before.outcome, &before.expected) != (after.outcome, &after.expected) {
            let last = |sources: &[AnswerEvidence]| {
                examples.iter().rfind(|(_, source)| sources.contains(source)).map(|(it, _)| it.answer_text())
            };
            let given = last(&[AnswerEvidence::Pass, AnswerEvidence::Failure, AnswerEvidence::Correction]);
            change.settings.extend(self.ingest.library.note_graded_answer(
                bank,
                given,
                last(&[AnswerEvidence::Pass, AnswerEvidence::Expected]),
            ));
        }
        after.note_former(&before);
        if after.counts().next().is_some() {
            let is_repeated = before.counts().eq(after.counts());
            let project = examples.first().and_then(|(example, _)| example.project.clone());
            let now = || Graded {
                at_ms: log.map_or(self.ingest.now_ms(), |log| log.stamp_ms),
                bank: *bank,
                project,
                set_aside: None,
            };
            after.graded = Some(before.graded.filter(|_| is_repeated).unwrap_or_else(now));
        }
        for earlier in graded.earlier.iter().filter(|it| **it != graded.digest) {
            change.settings.extend(self.cleared(earlier));
        }
        change.settings.extend(ledger::run_settings(&self.ingest.store, &graded.digest, &after));
        change.commit(log)?;
        Ok(problem)
    }

    fn cleared(&self, run: &RunDigest) -> impl Iterator<Item = (String, Vec<u8>)> + use<> {
        ledger::run_settings(&self.ingest.store, run, &RunExamples::default())
    }

    /// The answers that the holders of query-only shards have, so that a new answer is weighed against theirs.
    fn answers_of_holders(&self, bank: &BankId, examples: &[(Example, AnswerEvidence)], work: &[String]) -> RemoteHits {
        let mut hits = RemoteHits::default();
        let shards = Shards::of(&self.ingest.store, bank);
        for (Example { key, situation, project, .. }, _) in examples {
            let shard = [shards.ids()[key.shard(shards.ids().len())]];
            let mut query = ExampleQuery::new(&shard, project.as_slice(), situation, Duration::ZERO);
            query.work = work;
            if !self.ingest.library.ask_for_examples(&shard, &query, Duration::MAX, &mut hits) {
                break;
            }
        }
        hits
    }

    /// Stores a batch of rows, of which a later one wins. Without a `log`, it is a dry run.
    ///
    /// `answered` collects the situations of one table, whose batches must come from the last to the first.
    pub fn import(
        &self,
        bank: &BankId,
        rows: Vec<ExampleRow>,
        answered: &mut BTreeSet<(SituationKey, Option<String>)>,
        log: Option<&ImportLog<'_>>,
    ) -> Result<ExampleReport> {
        let mut report = ExampleReport::default();
        let mut examples = Vec::new();
        // Redaction is most of an import's work.
        let redacted: Vec<_> = rows.into_par_iter().map(ExampleRow::into_example).collect();
        for (at, (example, redactions)) in redacted.into_iter().enumerate().rev() {
            report.redactions.merge(redactions);
            match example {
                Ok(example) if answered.insert((example.key, example.project.clone())) => examples.push((at, example)),
                Ok(_) => report.known += 1,
                Err(reason) => report.skipped.push((at, reason.as_str())),
            }
        }
        examples.reverse();
        if log.is_some() {
            self.specify_challenged(bank, examples.iter().map(|(_, example)| (example, AnswerEvidence::Table)))?;
        }
        let mut change = Change::new(self.ingest, bank, RemoteHits::default());
        change.sample_from(&Vec::from_iter(examples.iter().map(|(_, example)| example)));
        for (at, example) in &examples {
            match change.affirm(example, AnswerEvidence::Table) {
                Ok(Some(Affirmed { is_current: false, .. })) => report.outranked.push(*at),
                Ok(Some(Affirmed { id, was_current: false, .. })) => report.stored.push(id),
                Ok(_) => report.known += 1,
                Err(reason) => report.skipped.push((*at, reason.as_str())),
            }
        }
        report.skipped.sort_unstable();
        if log.is_some() {
            change.commit(log)?;
        }
        Ok(report)
    }

    /// Takes back what an import has counted: the grades of its `runs`, and as rows of a table the further
    /// examples that it has `taught`. Returns how many of those have no support left.
    pub fn undo(&self, bank: &BankId, runs: &BTreeSet<RunDigest>, taught: &[LessonId]) -> Result<usize> {
        let mut change = Change::new(self.ingest, bank, RemoteHits::default());
        let mut rows = BTreeSet::from_iter(taught);
        for run in runs {
            for (id, source) in self.of_run(run).counts() {
                change.release(&id, source);
                rows.remove(&id);
            }
            change.settings.extend(self.cleared(run));
        }
        rows.into_iter().for_each(|id| change.release(id, AnswerEvidence::Table));
        let withdrawn = taught.iter().filter(|id| change.withdraw_if_unsupported(id)).count();
        change.commit(None)?;
        Ok(withdrawn)
    }

    /// Forgets the grades of runs that expire. Their examples stay, as their lessons do.
    pub fn expire_grades<'a>(&self, runs: impl IntoIterator<Item = &'a RunDigest>) -> Result<()> {
        let cleared: Vec<_> = runs.into_iter().flat_map(|run| self.cleared(run)).collect();
        match self.ingest.store.banks().first() {
            Some(any) if !cleared.is_empty() => self.ingest.write_settings(&any.id, &cleared),
            _ => Ok(()),
        }
    }
}

/// An expected answer as the ledger keeps it, for a later grade that repeats only the outcome.
fn kept_form(scrubber: &mut Scrubber, expected: &str) -> String {
    let mut kept = scrubber.scrub(without_thinking(expected));
    if altered::would_change(expected) {
        altered::mark(&mut kept);
    }
    kept
}

/// The example without its template and its result, as a table or an earlier release has it. `None` if it has neither.
fn as_in_table(example: &Example, template: &Template) -> Option<Example> {
    let mut situation = example.situation.clone();
    situation.prompt = template.strip_if_long(&situation.prompt);
    situation.hidden = Hidden::default();
    (situation != example.situation).then(|| Example::new(situation, example.answer.clone(), example.project.clone()))
}

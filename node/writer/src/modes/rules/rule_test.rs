//! Gives an import's rules their first record, from the cases that were [kept from the writer](crate::held_out).
//!
//! The last of the import's jobs about an agent goes on as the test, because the queue lets a job that is retried fall
//! behind later ones. The model answers the cases with the rules, and code compares the answers and counts them.

mod call;

use std::collections::BTreeSet;

use folklore_api::{ApiResult, HeldOutCases};
use folklore_ingest::{Reflected, SourceId};
use folklore_model_jobs::{Completion, JobMaterial, LoadedJob, ModelCalls, ModelError};
use folklore_protocol::{BankId, LessonId, Outcome};
use folklore_recall::redacted;
use folklore_run_log::{CaseSource, HeldOut};
use folklore_stats::{BankLesson, RunKey};
use folklore_store::storage::jobs::JobId;
use futures::future::BoxFuture;

use crate::{LessonWriter, case::is_masked, held_out::right_answer, input::JobInput};

/// The room for the rules. The import's own come first.
const RULES_BYTES: usize = 48_000;
/// The cases must not count as runs of a live agent, whose grades decide whether it enters trials.
const AGENT: &str = "held-out cases";

/// What the model is asked, and the right answers, which it does not get.
pub(crate) struct RuleTest {
    source: CaseSource,
    held_out: HeldOut,
    /// The fixed text of the agent's system prompt.
    instructions: String,
    rules: Vec<Rule>,
    cases: Vec<TestCase>,
    /// Some answers of other cases.
    examples: BTreeSet<String>,
}

struct Rule {
    lesson: BankLesson,
    text: String,
    /// The import has written it. An undo could not take back what was counted for any other.
    is_imported: bool,
}

struct TestCase {
    id: SourceId,
    task: String,
    expected: String,
}

/// How the import's rules have fared.
struct Scores {
    source: CaseSource,
    held_out: HeldOut,
    cases: Vec<Score>,
}

struct Score {
    case: SourceId,
    rule: BankLesson,
    has_passed: bool,
}

pub(crate) struct TestJob {
    lesson_writer: LessonWriter,
    subject: JobMaterial,
    bank: BankId,
    test: Option<RuleTest>,
    scores: Option<Scores>,
}

impl LoadedJob for TestJob {
    fn has_question(&self) -> bool {
        self.test.is_some()
    }

    fn ask<'a>(&'a mut self, calls: &'a ModelCalls<'_>) -> BoxFuture<'a, Result<(), ModelError>> {
        Box::pin(async move {
            if let Some(test) = &self.test {
                self.scores = Some(test.ask(calls).await?);
            }
            Ok(())
        })
    }

    fn commit(&self, id: &JobId) -> ApiResult<Completion> {
        let _committing = self.lesson_writer.committing();
        let count = || self.scores.as_ref().map_or(Ok(()), |scores| self.lesson_writer.count_test(scores));
        self.lesson_writer.finish_job(id, &self.subject, self.bank, None, count)
    }
}

impl LessonWriter {
    /// A test without its rules, which is enough for an estimate. `cases` has those that `held_out` names.
    pub(crate) fn test_of(&self, source: &CaseSource, held_out: &HeldOut, cases: Vec<JobInput>) -> RuleTest {
        let mut test = RuleTest {
            source: source.clone(),
            held_out: held_out.clone(),
            instructions: String::new(),
            rules: Vec::new(),
            cases: Vec::new(),
            examples: BTreeSet::new(),
        };
        for case in cases {
            let case = self.with_labels(case);
            let Some(expected) = right_answer(&case).filter(|it| !is_masked(it)).map(str::to_owned) else { continue };
            let id = case.source.id();
            if held_out.cases.contains(&id) {
                test.cases.push(TestCase { id, task: case.transcript.task, expected });
            } else {
                test.examples.insert(expected);
            }
            if test.instructions.is_empty() {
                test.instructions = case.source.instructions;
            }
        }
        test
    }

    /// `None` unless the job has no cases left but those to test.
    pub(crate) fn load_test(&self, input: &JobInput, subject: &JobMaterial) -> ApiResult<Option<TestJob>> {
        let Some(held_out) = input.source.cases_to_test() else { return Ok(None) };
        let test = self.test_with_rules(input, held_out)?;
        Ok(Some(TestJob {
            lesson_writer: self.clone(),
            subject: subject.clone(),
            bank: input.source.bank,
            test,
            scores: None,
        }))
    }

    /// `None` if the import has left no rule, no unread case remains, or the test is done.
    fn test_with_rules(&self, input: &JobInput, held_out: &HeldOut) -> ApiResult<Option<RuleTest>> {
        let Some(stamp_ms) = input.source.import_stamp_ms else { return Ok(None) };
        if self.queue.import_history().held_out(stamp_ms, &held_out.name()).is_some_and(|it| it.counted > 0) {
            return Ok(None);
        }
        let rules = self.rules_to_test(input, stamp_ms)?;
        if !rules.iter().any(|rule| rule.is_imported) {
            return Ok(None);
        }
        let ids = BTreeSet::from_iter(held_out.cases.iter().chain(&held_out.examples).copied());
        let cases = self.intake.evidence.lock().read_imported(&ids, &input.source)?;
        let mut test = self.test_of(&input.source, held_out, cases);
        // A call about a live failure, or an earlier import, may have shown a case to the writer after all.
        let versions = BTreeSet::from_iter(rules.iter().flat_map(|rule| self.versions_of(rule.lesson)));
        test.cases
            .retain(|it| self.ingest.sources().lessons_of(&it.id).iter().all(|it| !versions.contains(&it.lesson)));
        test.rules = rules;
        Ok(if test.cases.is_empty() { None } else { Some(test) })
    }

    /// The agent's rules that are not stopped.
    fn rules_to_test(&self, input: &JobInput, stamp_ms: u64) -> ApiResult<Vec<Rule>> {
        let mut imported = BTreeSet::new();
        for done in self.queue.import_history().reflected(stamp_ms)? {
            if let Reflected::Lesson { id, .. } = done {
                imported.insert(id);
            }
        }
        let mut rules = Vec::new();
        for rule in self.known.rules_of_agent(input).iter().filter(|it| !self.ingest.library().stops(it)) {
            let id = rule.lesson.id();
            let text = redacted(&rule.lesson).content;
            rules.push(Rule { lesson: (rule.bank, id), text, is_imported: imported.contains(&id) });
        }
        rules.sort_by_key(|rule| !rule.is_imported);
        let mut bytes = 0;
        rules.retain(|rule| {
            bytes += rule.text.len();
            bytes <= RULES_BYTES
        });
        Ok(rules)
    }

    /// Counts each case for its rule and publishes the totals. A repeat counts nothing twice, and neither does a later
    /// import that tests a new version on the same case.
    fn count_test(&self, Scores { source, held_out, cases }: &Scores) -> ApiResult<()> {
        let project = source.projects.first().map_or("", String::as_str);
        for Score { case, rule, has_passed } in cases {
            let run = RunKey::new(&format!("held-out case {case}"), &source.bank, AGENT, project);
            let versions = self.versions_of(*rule);
            if self.ingest.library().ledger.arms(&run).keys().all(|(_, counted)| !versions.contains(counted)) {
                let outcome = if *has_passed { Outcome::Success } else { Outcome::Failure };
                self.ingest.results().count_run(&run, &[*rule], outcome, None)?;
            }
        }
        self.ingest.results().publish_graded()?;
        let passed = cases.iter().filter(|score| score.has_passed).count();
        let totals =
            HeldOutCases { cases: held_out.cases.len() as u64, counted: cases.len() as u64, passed: passed as u64 };
        self.note_held_out(source, held_out, totals)
    }

    /// Durably notes what `import --list` says about the cases.
    pub(crate) fn note_held_out(&self, job: &CaseSource, held_out: &HeldOut, totals: HeldOutCases) -> ApiResult<()> {
        let Some(stamp_ms) = job.import_stamp_ms else { return Ok(()) };
        Ok(self.queue.import_history().note_held_out(stamp_ms, held_out.name(), totals)?)
    }

    /// A rule and its earlier versions.
    fn versions_of(&self, (bank, id): BankLesson) -> Vec<LessonId> {
        let mut versions = self.ingest.catalogue().earlier_versions(&self.ingest.shard_of(&bank, &id), &id);
        versions.push(id);
        versions
    }
}

//! Gets a graded answer for each test case in each arm, and asks only for what the journal lacks.

use std::{
    cell::Cell,
    collections::{BTreeMap, BTreeSet},
};

use folklore_api::{ApiError, ApiResult};
use folklore_formats::table::is_same_answer;
use folklore_models::chat::Prompt;
use futures::{StreamExt, future::ready, stream};

use super::{
    Observer,
    agent::{Agent, Memory, Reply},
    arm::Arm,
    case_result::Attempt,
    cases::TestCase,
    failure::{Failure, Scope, stopped},
    folder::digest,
    grader::Grader,
    journal::{Journal, JournalLine},
    learning::Calls,
    system_prompt::SystemPrompt,
};

/// After this many failures in a row in one arm, the cause is hardly the cases, and no further call is started.
const MAX_FAILURES_IN_A_ROW: usize = 8;
/// The cases that may fail before the model and the grader count as broken.
const PROBES: usize = 3;

pub(super) struct Answering<'a> {
    pub cases: &'a [TestCase],
    pub system: &'a SystemPrompt,
    pub agent: &'a Agent,
    pub grader: &'a Grader,
    pub journal: &'a Journal,
    pub rules: Rules,
    /// The hash of what the precedents are made from. `None` if no test case has any.
    pub precedents: Option<&'a str>,
    pub concurrency: usize,
}

#[derive(PartialEq)]
pub(super) enum Rules {
    Unwritten,
    None,
    /// The writer has failed, so the arms with rules are left out.
    Failed,
    /// With their fingerprint.
    Given(String),
}

/// One case in one arm.
#[derive(Clone, Copy)]
struct Call<'a> {
    case: &'a TestCase,
    arm: Arm,
}

/// How one pass over the open calls has ended.
#[derive(Default)]
struct Pass<'a> {
    has_answers: bool,
    /// A failure that concerns all calls.
    obstacle: Option<Failure>,
    /// The calls that met it, and those that were not started.
    postponed: Vec<Call<'a>>,
    /// The last error of an arm that kept failing.
    fatal_error: Option<String>,
}

impl<'a> Answering<'a> {
    pub fn missing_calls(&self) -> Calls {
        let tokens: Vec<u64> = self.unanswered().map(|call| self.prompt(call.case).tokens()).collect();
        Calls { calls: tokens.len() as u64, tokens: tokens.iter().sum() }
    }

    /// The arms that are asked. Any other has the very same prompts as one of them.
    pub fn arms(&self) -> BTreeSet<Arm> {
        self.reported_arms().map(|arm| self.asked_for(arm)).collect()
    }

    pub fn lacks_answers(&self, arm: Arm) -> bool {
        self.unanswered().any(|call| call.arm == arm)
    }

    /// Gets one of the baseline's answers graded, so that a bad key or grader shows before the writer is paid.
    pub async fn probe(&self, observer: &mut dyn Observer) -> ApiResult<()> {
        let mut last_error = String::new();
        for (earlier_probes, case) in self.cases.iter().take(PROBES).enumerate() {
            let Some(failure) = self.attempt(Call { case, arm: Arm::None }, None).await? else { return Ok(()) };
            if earlier_probes + 1 < PROBES {
                failure.wait_out(earlier_probes, observer).await?;
            }
            last_error = failure.reason;
        }
        Err(ApiError::failed(format!("the first test cases all failed: {last_error}")))
    }

    /// Tries each call of `arms` that has no grade. Fails if it gives up before all have been tried in some run.
    pub async fn complete(
        &self,
        arms: &BTreeSet<Arm>,
        memories: &BTreeMap<Arm, Memory>,
        observer: &mut dyn Observer,
    ) -> ApiResult<()> {
        let mut open: Vec<Call<'a>> = self.calls().filter(|call| self.result(*call).passed.is_none()).collect();
        let mut done = self.calls().count() - open.len();
        open.retain(|call| arms.contains(&call.arm));
        // Calls that keep failing must not stand in the way of the others.
        open.sort_by_cached_key(|call| self.result(*call).error.is_some());
        let mut waits = 0;
        let fatal_error = loop {
            let pass = self.pass(&open, memories, &mut done, observer).await?;
            let Some(obstacle) = pass.obstacle else { break pass.fatal_error };
            if pass.has_answers {
                waits = 0;
            }
            obstacle.wait_out(waits, observer).await?;
            waits += 1;
            open = pass.postponed;
        };
        let mut results = self.calls().map(|call| self.result(call));
        let has_untried = results.any(|attempt| attempt.passed.is_none() && attempt.error.is_none());
        match fatal_error {
            Some(error) if has_untried => {
                Err(stopped(&format!("after {MAX_FAILURES_IN_A_ROW} failures in a row: {error}")))
            }
            _ => Ok(()),
        }
    }

    /// Makes the `open` calls until one shows that further ones are futile, and counts those that end in `done`.
    async fn pass(
        &self,
        open: &[Call<'a>],
        memories: &BTreeMap<Arm, Memory>,
        done: &mut usize,
        observer: &mut dyn Observer,
    ) -> ApiResult<Pass<'a>> {
        let total = self.calls().count();
        let mut pass = Pass::default();
        let mut started = 0;
        let mut failures_in_a_row = [0; Arm::WITH_MODEL.len()];
        let has_given_up = Cell::new(false);
        // Calls that are under way are paid for, so they are awaited even after giving up.
        let mut attempts = stream::iter(open.iter().copied())
            .take_while(|_| ready(!has_given_up.get()))
            .map(|call| async move { (call, self.attempt(call, memories.get(&call.arm)).await) })
            .buffer_unordered(self.concurrency);
        observer.progress("Answering", *done, total);
        while let Some((call, attempt)) = attempts.next().await {
            started += 1;
            let failures = &mut failures_in_a_row[call.arm as usize];
            match attempt? {
                None => {
                    *failures = 0;
                    pass.has_answers = true;
                }
                Some(Failure { reason, scope: Scope::Call }) => {
                    *failures += 1;
                    if *failures == MAX_FAILURES_IN_A_ROW {
                        has_given_up.set(true);
                        pass.fatal_error = Some(reason);
                    }
                }
                Some(obstacle) => {
                    has_given_up.set(true);
                    pass.obstacle = Some(obstacle);
                    pass.postponed.push(call);
                    continue;
                }
            }
            *done += 1;
            observer.progress("Answering", *done, total);
        }
        pass.postponed.extend_from_slice(&open[started..]);
        Ok(pass)
    }

    /// For each case.
    pub fn results(&self) -> Vec<BTreeMap<Arm, Attempt>> {
        let result = |case: &'a TestCase, arm: Arm| (arm, self.result(Call { case, arm: self.asked_for(arm) }));
        self.cases.iter().map(|case| self.reported_arms().map(|arm| result(case, arm)).collect()).collect()
    }

    fn reported_arms(&self) -> impl Iterator<Item = Arm> {
        Arm::WITH_MODEL.into_iter().filter(|arm| !arm.has_rules() || self.rules != Rules::Failed)
    }

    fn asked_for(&self, arm: Arm) -> Arm {
        Arm::of_model(arm.has_rules() && self.rules != Rules::None, arm.has_precedents() && self.precedents.is_some())
    }

    /// The arms take turns, so that a change at the model's server affects all alike.
    fn calls(&self) -> impl Iterator<Item = Call<'a>> + use<'a> {
        let arms = self.arms();
        self.cases.iter().flat_map(move |case| arms.clone().into_iter().map(move |arm| Call { case, arm }))
    }

    fn unanswered(&self) -> impl Iterator<Item = Call<'a>> {
        self.calls().filter(|call| !matches!(self.journal.get(&self.key(*call)), Some(JournalLine::Reply(_))))
    }

    fn prompt(&self, case: &TestCase) -> Prompt {
        Prompt { system: self.system.of(case).to_owned(), user: case.task.clone() }
    }

    fn key(&self, Call { case, arm }: Call<'_>) -> String {
        let mut memory = String::new();
        if arm.has_rules() {
            memory += "rules ";
            if let Rules::Given(fingerprint) = &self.rules {
                memory += fingerprint;
            }
        }
        if arm.has_precedents() {
            memory += &format!("precedents {}", self.precedents.unwrap_or_default());
        }
        let repetition = case.repetition.to_string();
        digest(&["answer", &self.agent.identity(), self.system.of(case), &case.task, &repetition, &memory])
    }

    /// Gets what the call lacks, and saves it. Returns why that failed, if it did. An error is one of the disk.
    async fn attempt(&self, call: Call<'_>, memory: Option<&Memory>) -> ApiResult<Option<Failure>> {
        let key = self.key(call);
        if !matches!(self.journal.get(&key), Some(JournalLine::Reply(_))) {
            match self.agent.ask(&self.prompt(call.case), memory).await {
                Ok(reply) => self.journal.put(key, JournalLine::Reply(reply))?,
                Err(failure) => {
                    self.journal.put(key, JournalLine::Error(failure.reason.clone()))?;
                    return Ok(Some(failure));
                }
            }
        }
        if let Grader::Command(grader) = self.grader
            && let Attempt { answer: Some(answer), passed: None, .. } = self.result(call)
        {
            let grade = grader.judge(call.case, &answer).await;
            self.journal
                .put(grader.key(call.case, &answer), grade.map_or_else(JournalLine::Error, JournalLine::Passed))?;
        }
        Ok(self.result(call).error.map(Failure::from))
    }

    /// What the journal knows of a call.
    fn result(&self, call: Call<'_>) -> Attempt {
        match self.journal.get(&self.key(call)) {
            Some(JournalLine::Reply(reply)) => self.graded(call.case, reply),
            Some(JournalLine::Error(error)) => Attempt { error: Some(error), ..Attempt::default() },
            _ => Attempt::default(),
        }
    }

    fn graded(&self, case: &TestCase, reply: Reply) -> Attempt {
        let answer = reply.answer().to_owned();
        let unanswered = reply.why_unanswered().map(str::to_owned);
        let (passed, error) = match self.grader {
            _ if unanswered.is_some() => (Some(false), None),
            Grader::ByValue => (Some(is_same_answer(&answer, &case.expected)), None),
            Grader::Command(grader) => match self.journal.get(&grader.key(case, &answer)) {
                Some(JournalLine::Passed(passed)) => (Some(passed), None),
                Some(JournalLine::Error(error)) => (None, Some(error)),
                _ => (None, None),
            },
        };
        let Reply { tokens, rules, precedents, .. } = reply;
        Attempt { answer: Some(answer), unanswered, passed, error, tokens, rules, precedents }
    }
}

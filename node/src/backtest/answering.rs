//! Gets a graded answer for each test case in each arm, and asks only for what the journal lacks.

use std::{
    cell::Cell,
    collections::{BTreeMap, BTreeSet},
};

use futures::{StreamExt, future::ready, stream};

use super::{
    Observer,
    agent::{Agent, Memory, Reply},
    arm::Arm,
    case_result::Attempt,
    cases::TestCase,
    folder::digest,
    grader::Grader,
    journal::{Entry, Journal},
    learning::Calls,
    system_prompt::SystemPrompt,
};
use crate::{
    api::{Answer, ApiError},
    formats::table::is_same_answer,
    service::chat::Prompt,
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
    /// With their fingerprint.
    Given(String),
}

/// One case in one arm.
#[derive(Clone, Copy)]
struct Call<'a> {
    case: &'a TestCase,
    arm: Arm,
}

impl<'a> Answering<'a> {
    pub fn missing_calls(&self) -> Calls {
        let tokens: Vec<u64> = self.unanswered().map(|call| self.prompt(call.case).tokens()).collect();
        Calls { calls: tokens.len() as u64, tokens: tokens.iter().sum() }
    }

    /// The arms that are asked. Any other has the very same prompts as one of them.
    pub fn arms(&self) -> BTreeSet<Arm> {
        Arm::WITH_MODEL.map(|arm| self.asked_for(arm)).into()
    }

    pub fn lacks_answers(&self, arm: Arm) -> bool {
        self.unanswered().any(|call| call.arm == arm)
    }

    /// Gets one of the baseline's answers graded, so that a bad key or grader shows before the writer is paid.
    pub async fn probe(&self) -> Answer<()> {
        let mut last_error = String::new();
        for case in self.cases.iter().take(PROBES) {
            match self.attempt(Call { case, arm: Arm::None }, None).await? {
                Some(error) => last_error = error,
                None => return Ok(()),
            }
        }
        Err(ApiError::failed(format!("the first test cases all failed: {last_error}")))
    }

    /// Tries each call of `arms` that has no grade. Fails if it gives up before all have been tried in some run.
    pub async fn complete(
        &self,
        arms: &BTreeSet<Arm>,
        memories: &BTreeMap<Arm, Memory>,
        observer: &mut dyn Observer,
    ) -> Answer<()> {
        let mut open: Vec<Call<'_>> = self.calls().filter(|call| self.result(*call).passed.is_none()).collect();
        let total = self.calls().count();
        let mut done = total - open.len();
        open.retain(|call| arms.contains(&call.arm));
        // Calls that keep failing must not stand in the way of the others.
        open.sort_by_cached_key(|call| self.result(*call).error.is_some());
        let mut failures_in_a_row = [0; Arm::WITH_MODEL.len()];
        let mut fatal_error = None;
        let has_given_up = Cell::new(false);
        // Calls that are under way are paid for, so they are awaited even after giving up.
        let mut attempts = stream::iter(open)
            .take_while(|_| ready(!has_given_up.get()))
            .map(|call| async move { (call.arm, self.attempt(call, memories.get(&call.arm)).await) })
            .buffer_unordered(self.concurrency);
        observer.progress("Answering", done, total);
        while let Some((arm, attempt)) = attempts.next().await {
            let error = attempt?;
            let failures = &mut failures_in_a_row[arm as usize];
            *failures = if error.is_some() { *failures + 1 } else { 0 };
            if *failures == MAX_FAILURES_IN_A_ROW {
                has_given_up.set(true);
                fatal_error = error;
            }
            done += 1;
            observer.progress("Answering", done, total);
        }
        let mut results = self.calls().map(|call| self.result(call));
        let has_untried = results.any(|attempt| attempt.passed.is_none() && attempt.error.is_none());
        match fatal_error {
            Some(error) if has_untried => Err(ApiError::failed(format!(
                "stopped after {MAX_FAILURES_IN_A_ROW} failures in a row: {error}. The answers so far are saved, and \
                 the same command resumes"
            ))),
            _ => Ok(()),
        }
    }

    /// For each case.
    pub fn results(&self) -> Vec<BTreeMap<Arm, Attempt>> {
        let result = |case: &'a TestCase, arm: Arm| (arm, self.result(Call { case, arm: self.asked_for(arm) }));
        self.cases.iter().map(|case| Arm::WITH_MODEL.map(|arm| result(case, arm)).into()).collect()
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
        self.calls().filter(|call| !matches!(self.journal.get(&self.key(*call)), Some(Entry::Reply(_))))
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
    async fn attempt(&self, call: Call<'_>, memory: Option<&Memory>) -> Answer<Option<String>> {
        let key = self.key(call);
        if !matches!(self.journal.get(&key), Some(Entry::Reply(_))) {
            let reply = self.agent.ask(&self.prompt(call.case), memory).await;
            self.journal.put(key, reply.map_or_else(Entry::Error, Entry::Reply))?;
        }
        if let Grader::Command(grader) = self.grader
            && let Attempt { answer: Some(answer), passed: None, .. } = self.result(call)
        {
            let grade = grader.judge(call.case, &answer).await;
            self.journal.put(grader.key(call.case, &answer), grade.map_or_else(Entry::Error, Entry::Passed))?;
        }
        Ok(self.result(call).error)
    }

    /// What the journal knows of a call.
    fn result(&self, call: Call<'_>) -> Attempt {
        match self.journal.get(&self.key(call)) {
            Some(Entry::Reply(reply)) => self.graded(call.case, reply),
            Some(Entry::Error(error)) => Attempt { error: Some(error), ..Attempt::default() },
            _ => Attempt::default(),
        }
    }

    fn graded(&self, case: &TestCase, reply: Reply) -> Attempt {
        let (passed, error) = match self.grader {
            Grader::ByValue => (Some(is_same_answer(&reply.text, &case.expected)), None),
            Grader::Command(grader) => match self.journal.get(&grader.key(case, &reply.text)) {
                Some(Entry::Passed(passed)) => (Some(passed), None),
                Some(Entry::Error(error)) => (None, Some(error)),
                _ => (None, None),
            },
        };
        let Reply { text, tokens, rules, precedents } = reply;
        Attempt { answer: Some(text), passed, error, tokens, rules, precedents }
    }
}

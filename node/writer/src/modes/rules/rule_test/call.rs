//! Asks the model to decide the held-out cases, and compares its answers with the right ones.

use std::collections::BTreeMap;

use folklore_formats::table::is_same_answer;
use folklore_model_jobs::{
    ModelCalls, ModelError, ModelQuestion, PromptBudget, WHOLE, answer, quoted, schema::object, shortened,
};
use folklore_models::chat::{Prompt, Schemas};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{RuleTest, Score, Scores};

const INSTRUCTIONS_BYTES: usize = 48_000;
const TASK_BYTES: usize = 16_000;

#[derive(Deserialize)]
struct Decisions {
    answers: Vec<Decision>,
}

/// A model without a schema may quote a number, or give an answer as JSON.
#[derive(Deserialize)]
struct Decision {
    task: Value,
    rule: Value,
    answer: Value,
}

struct TestQuestion<'a> {
    test: &'a RuleTest,
    /// The number of cases that the latest prompt had room for.
    shown: usize,
}

impl ModelQuestion for TestQuestion<'_> {
    type Checked = Result<Scores, String>;

    fn render(&mut self, budget: PromptBudget) -> Option<(Prompt, Schemas)> {
        let fits = |count: &usize| self.test.prompt(*count).tokens() <= budget.tokens;
        self.shown = (1..=self.test.cases.len()).rev().find(fits)?;
        Some((self.test.prompt(self.shown), schemas()))
    }

    fn check(&mut self, answer: &str) -> Self::Checked {
        self.test.score(answer, self.shown)
    }

    async fn objection(&mut self, checked: &Self::Checked, _: usize) -> Option<String> {
        let problem = checked.as_ref().err()?;
        Some(format!("Your answer cannot be used: {problem}. Reply again, with the whole JSON object alone."))
    }

    fn is_usable(checked: &Self::Checked) -> bool {
        checked.is_ok()
    }
}

impl RuleTest {
    pub(super) async fn ask(&self, calls: &ModelCalls<'_>) -> Result<Scores, ModelError> {
        folklore_model_jobs::ask(calls, &mut TestQuestion { test: self, shown: 0 }).await?.map_err(|problem| {
            ModelError::NoVerdict(format!("{problem}. The import's rules have no record from its unread cases"))
        })
    }

    /// The tokens of its prompt.
    pub fn tokens(&self) -> u64 {
        self.prompt(self.cases.len()).tokens()
    }

    /// The prompt with the first `count` cases.
    fn prompt(&self, count: usize) -> Prompt {
        let mut user = String::new();
        if !self.instructions.is_empty() {
            let instructions = shortened(&self.instructions, INSTRUCTIONS_BYTES);
            user += &format!("THE AGENT'S SYSTEM PROMPT\n{}\n", quoted(&instructions, WHOLE));
        }
        if !self.examples.is_empty() {
            user += "SOME ANSWERS OF OTHER TASKS, WHICH SHOW THE FORM\n";
            user.extend(self.examples.iter().map(|answer| quoted(answer, WHOLE)));
            user += "\n";
        }
        for (rule, number) in self.rules.iter().zip(1_usize..) {
            user += &format!("RULE {number}\n{}\n", quoted(&rule.text, WHOLE));
        }
        for (case, number) in self.cases.iter().take(count).zip(1_usize..) {
            user += &format!("TASK {number}\n{}\n", quoted(&shortened(&case.task, TASK_BYTES), WHOLE));
        }
        Prompt { system: include_str!("prompt.txt").to_owned(), user }
    }

    /// Scores those of the first `shown` cases that one of the import's rules has decided. The error is for the model.
    fn score(&self, answer: &str, shown: usize) -> Result<Scores, String> {
        let Decisions { answers } = answer::read(answer, "answers")?;
        let mut by_case = BTreeMap::new();
        for decision in answers {
            let given = text_of(&decision.answer);
            if let Some(at) = position(&decision.task).filter(|at| *at < shown && !given.trim().is_empty()) {
                by_case.insert(at, (position(&decision.rule), given));
            }
        }
        if by_case.is_empty() {
            return Err("it decides none of the tasks".into());
        }
        let mut cases = Vec::new();
        for (at, (rule, given)) in by_case {
            let Some(rule) = rule.and_then(|at| self.rules.get(at)).filter(|rule| rule.is_imported) else { continue };
            let case = &self.cases[at];
            cases.push(Score { case: case.id, rule: rule.lesson, has_passed: is_same_answer(&given, &case.expected) });
        }
        Ok(Scores { source: self.source.clone(), held_out: self.held_out.clone(), cases })
    }
}

fn text_of(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// The position that a number from 1 stands for, also in the form `"RULE 2"`.
fn position(number: &Value) -> Option<usize> {
    text_of(number).trim_start_matches(char::is_alphabetic).trim().parse::<usize>().ok()?.checked_sub(1)
}

fn schemas() -> Schemas {
    let number = || json!({"type": "integer"});
    let decision = object([("task", number()), ("rule", number()), ("answer", json!({"type": "string"}))]);
    let portable = object([("answers", json!({"type": "array", "items": decision}))]);
    Schemas { constrained: portable.clone(), portable }
}

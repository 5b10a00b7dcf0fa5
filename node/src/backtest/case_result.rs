//! How each arm has answered one test case.

use std::collections::BTreeMap;

use serde::Serialize;

use super::{
    arm::Arm,
    cases::TestCase,
    history::{Graded, Prediction},
};

#[derive(Serialize)]
pub(crate) struct CaseResult {
    pub place: String,
    pub task: String,
    pub expected: String,
    /// Has every arm of the report.
    pub arms: BTreeMap<Arm, Attempt>,
}

#[derive(Default, Serialize)]
pub(crate) struct Attempt {
    pub answer: Option<String>,
    /// Why the answer is empty, which makes it wrong.
    pub unanswered: Option<String>,
    /// Null if the call or the grader failed.
    pub passed: Option<bool>,
    pub error: Option<String>,
    pub tokens: u64,
    /// The ids of the rules that it got.
    pub rules: Vec<String>,
    /// The lines of the precedents that it got.
    pub precedents: Vec<String>,
}

impl Attempt {
    fn without_model(Graded { answer, passed }: &Graded) -> Self {
        Self { answer: Some(answer.clone()), passed: Some(*passed), ..Self::default() }
    }
}

impl CaseResult {
    /// Adds the arms without a model to those of the model.
    pub(super) fn new(case: &TestCase, prediction: &Prediction, mut arms: BTreeMap<Arm, Attempt>) -> Self {
        let Prediction { precedents, tokens, commonest, first_precedent } = prediction;
        let precedents = precedents.iter().map(|precedent| precedent.text.clone()).collect();
        arms.insert(Arm::Commonest, Attempt::without_model(commonest));
        arms.insert(
            Arm::FirstPrecedent,
            Attempt { tokens: *tokens, precedents, ..Attempt::without_model(first_precedent) },
        );
        Self { place: case.place.clone(), task: case.task.clone(), expected: case.expected.clone(), arms }
    }

    pub(super) fn is_paired(&self) -> bool {
        self.arms.values().all(|attempt| attempt.passed.is_some())
    }

    pub(super) fn has_passed(&self, arm: Arm) -> bool {
        self.arms[&arm].passed == Some(true)
    }
}

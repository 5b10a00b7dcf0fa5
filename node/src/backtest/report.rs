//! The result of a backtest. `--json` prints it as it is, and the text and the page are made from it.
//!
//! Rates and differences are shares from 0 to 1. They count only the *paired* cases, which have a grade in every arm.

use std::collections::BTreeMap;

use serde::Serialize;

use super::{
    agent::Arm,
    cases::Split,
    interval::{Interval, Pairs},
    learning::{Learned, Rule, Writer},
    wording::{count, points},
};
use crate::{
    api::{Answer, ApiError},
    formats::table::is_same_answer,
};

#[derive(Serialize)]
pub(crate) struct Report {
    /// That of the comparison for a default site.
    pub verdict: Verdict,
    /// The verdict in words.
    pub summary: String,
    pub cases: CaseCounts,
    pub arms: Vec<ArmResult>,
    /// One for each arm but the baseline.
    pub comparisons: Vec<Comparison>,
    pub commonest_answer: CommonestAnswer,
    pub writer: Writer,
    pub rules: Vec<Rule>,
    pub warnings: Vec<String>,
    /// Every test case, oldest first.
    pub results: Vec<CaseResult>,
    pub plot_svg: String,
    #[serde(flatten)]
    pub setup: Setup,
}

#[derive(Serialize)]
pub(crate) struct Setup {
    pub files: Vec<String>,
    pub model: String,
    pub system_prompt: String,
    pub grader: Option<String>,
    pub folder: String,
    pub page: String,
    pub import_command: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Verdict {
    Gain,
    NoClearGain,
    Loss,
    /// The arms do not clearly differ, but the site could not give all that it might have learned.
    Inconclusive,
}

#[derive(Serialize)]
pub(crate) struct CaseCounts {
    pub training: usize,
    pub test: usize,
    pub paired: usize,
}

#[derive(Serialize)]
pub(crate) struct ArmResult {
    pub arm: Arm,
    pub passed: usize,
    pub pass_rate: f64,
    /// The paired cases that got at least one rule.
    pub cases_with_rules: usize,
    /// Of all its answers, whether or not they are paired.
    pub tokens: u64,
    /// The test cases without a grade, because the call or the grader failed.
    pub failures: usize,
}

#[derive(Serialize)]
pub(crate) struct Comparison {
    pub arm: Arm,
    pub baseline: Arm,
    pub verdict: Verdict,
    pub difference: f64,
    /// With 95 % confidence.
    pub interval: Interval,
    /// The positions in `results` of the cases that only `arm` passed.
    pub fixed: Vec<usize>,
    /// The positions of those that only `baseline` passed.
    pub broken: Vec<usize>,
}

/// What it would score to always give the commonest answer of the training cases, compared by value.
#[derive(Serialize)]
pub(crate) struct CommonestAnswer {
    pub answer: String,
    pub passed: usize,
    pub pass_rate: f64,
}

#[derive(Serialize)]
pub(crate) struct CaseResult {
    pub place: String,
    pub task: String,
    pub expected: String,
    /// Has every arm.
    pub arms: BTreeMap<Arm, Attempt>,
}

#[derive(Default, Serialize)]
pub(crate) struct Attempt {
    pub answer: Option<String>,
    /// Null if the call or the grader failed.
    pub passed: Option<bool>,
    pub error: Option<String>,
    pub tokens: u64,
    /// The ids of the rules that it got.
    pub rules: Vec<String>,
}

impl CaseResult {
    fn is_paired(&self) -> bool {
        self.arms.values().all(|attempt| attempt.passed.is_some())
    }

    fn has_passed(&self, arm: Arm) -> bool {
        self.arms[&arm].passed == Some(true)
    }
}

impl Report {
    /// Fails if no case is paired. The plot is left empty.
    pub(super) fn new(
        setup: Setup,
        split: &Split,
        results: Vec<CaseResult>,
        learned: Learned,
        mut warnings: Vec<String>,
    ) -> Answer<Self> {
        let paired: Vec<&CaseResult> = results.iter().filter(|case| case.is_paired()).collect();
        let first_error = results.iter().flat_map(|case| case.arms.values()).find_map(|attempt| attempt.error.as_ref());
        if let Some(error) = first_error {
            if paired.is_empty() {
                return Err(ApiError::failed(format!("no test case has a grade in every arm: {error}")));
            }
            let left_out = count(results.len() - paired.len(), "test case");
            warnings.push(format!(
                "left out {left_out}, because a call or its grading failed. The same command tries those again. The \
                 first error: {error}"
            ));
        }
        let shortcomings = learned.shortcomings();
        let arms = Arm::ALL.map(|arm| ArmResult::new(arm, &results, &paired));
        let is_complete = shortcomings.is_empty();
        let headline = Comparison::new(Arm::DEFAULT_SITE, &results, is_complete);
        let mut summary = headline.describe();
        if !is_complete {
            summary += &format!(" Memory was incomplete: {}.", shortcomings.join(", and "));
        } else if learned.rules.is_empty() {
            summary += " The writer found no rule in the older cases.";
        } else if arms.iter().all(|arm| arm.cases_with_rules == 0) {
            summary += " The site gave its rules to none of the test cases.";
        }
        let tested = Arm::ALL.into_iter().filter(|arm| *arm != Arm::BASELINE);
        Ok(Self {
            verdict: headline.verdict,
            summary,
            cases: CaseCounts { training: split.training.len(), test: results.len(), paired: paired.len() },
            arms: arms.into(),
            comparisons: tested.map(|arm| Comparison::new(arm, &results, is_complete)).collect(),
            commonest_answer: CommonestAnswer::new(split, &paired),
            writer: learned.writer,
            rules: learned.rules,
            warnings,
            results,
            plot_svg: String::new(),
            setup,
        })
    }

    /// The number of paired cases that got a rule in some arm.
    fn cases_given(&self, rule: &Rule) -> usize {
        let got_it = |case: &CaseResult| case.arms.values().any(|attempt| attempt.rules.contains(&rule.id));
        self.results.iter().filter(|case| case.is_paired() && got_it(case)).count()
    }

    /// Who got a rule, or why nobody did.
    pub fn describe_use(&self, rule: &Rule) -> String {
        match &rule.withheld {
            Some(reason) => format!("withheld, because {reason}"),
            None => format!("given to {}", count(self.cases_given(rule), "test case")),
        }
    }
}

impl ArmResult {
    fn new(arm: Arm, results: &[CaseResult], paired: &[&CaseResult]) -> Self {
        let passed = paired.iter().filter(|case| case.has_passed(arm)).count();
        Self {
            arm,
            passed,
            pass_rate: passed as f64 / paired.len() as f64,
            cases_with_rules: paired.iter().filter(|case| !case.arms[&arm].rules.is_empty()).count(),
            tokens: results.iter().map(|case| case.arms[&arm].tokens).sum(),
            failures: results.iter().filter(|case| case.arms[&arm].passed.is_none()).count(),
        }
    }
}

impl Comparison {
    fn new(arm: Arm, results: &[CaseResult], is_memory_complete: bool) -> Self {
        let paired = || results.iter().enumerate().filter(|(_, case)| case.is_paired());
        let passed_only = |winner: Arm, loser: Arm| -> Vec<usize> {
            paired().filter(|(_, case)| case.has_passed(winner) && !case.has_passed(loser)).map(|(at, _)| at).collect()
        };
        let fixed = passed_only(arm, Arm::BASELINE);
        let broken = passed_only(Arm::BASELINE, arm);
        let pairs = Pairs { total: paired().count(), fixed: fixed.len(), broken: broken.len() };
        let interval = pairs.interval();
        let verdict = if interval.low > 0.0 {
            Verdict::Gain
        } else if interval.high < 0.0 {
            Verdict::Loss
        } else if is_memory_complete {
            Verdict::NoClearGain
        } else {
            Verdict::Inconclusive
        };
        Self { arm, baseline: Arm::BASELINE, verdict, difference: pairs.difference(), interval, fixed, broken }
    }

    fn describe(&self) -> String {
        let finding = match self.verdict {
            Verdict::Gain => "Gain",
            Verdict::Loss => "Loss",
            Verdict::NoClearGain => "No clear gain",
            Verdict::Inconclusive => "Inconclusive",
        };
        format!(
            "{finding}: {} points with memory (95 % interval: {} to {}). It fixed {} and broke {}.",
            points(self.difference),
            points(self.interval.low),
            points(self.interval.high),
            count(self.fixed.len(), "case"),
            self.broken.len(),
        )
    }
}

impl CommonestAnswer {
    fn new(split: &Split, paired: &[&CaseResult]) -> Self {
        let answer = split.training_answers().first().map(|(answer, _)| (*answer).to_owned()).unwrap_or_default();
        let passed = paired.iter().filter(|case| is_same_answer(&answer, &case.expected)).count();
        Self { answer, passed, pass_rate: passed as f64 / paired.len() as f64 }
    }
}

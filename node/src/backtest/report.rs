//! The result of a backtest. `--json` prints it as it is, and the text and the page are made from it.
//!
//! Rates and differences are shares from 0 to 1. They count only the *paired* cases, which have a grade in every arm.

use std::collections::BTreeSet;

use folklore_api::{ApiError, ApiResult};
use serde::Serialize;

use super::{
    Study,
    arm::Arm,
    case_result::CaseResult,
    history::Forecast,
    interval::{Interval, Pairs},
    learning::{Learned, Rule, Writer},
    pooling::Pooling,
    trial::Outcome,
    warnings,
    wording::{count, points},
};

#[derive(Serialize)]
pub(crate) struct Report {
    /// That of the first comparison: of a default site with no memory, of precedents alone if the writer has failed, or
    /// of the first precedent if there is no model.
    pub verdict: Verdict,
    /// The verdict in words.
    pub summary: String,
    pub cases: CaseCounts,
    /// The model's come first.
    pub arms: Vec<ArmResult>,
    pub comparisons: Vec<Comparison>,
    /// What the arms without a model mean, and what precedents cost, in words.
    pub precedents_summary: String,
    /// The fields whose precedents predict no better than their commonest value. A whole answer's name is empty.
    pub stopped_fields: BTreeSet<String>,
    /// Null without `--sites`, like `sites_svg`.
    pub pooling: Option<Pooling>,
    /// Null without a model, and if there is a `writer_error`.
    pub writer: Option<Writer>,
    /// Why the arms with rules are missing.
    pub writer_error: Option<String>,
    pub rules: Vec<Rule>,
    pub warnings: Vec<String>,
    /// Every test case, oldest first.
    pub results: Vec<CaseResult>,
    pub plot_svg: String,
    pub sites_svg: Option<String>,
    #[serde(flatten)]
    pub setup: Setup,
}

#[derive(Serialize)]
pub(crate) struct Setup {
    pub files: Vec<String>,
    pub model: Option<String>,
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
    pub cases_with_precedents: usize,
    /// Of all its answers, whether or not they are paired. Without a model, those that precedents would add.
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

impl Report {
    /// Fails if no case is paired. The plots are left empty.
    pub(super) fn new(setup: Setup, study: &Study, outcome: Option<Outcome>) -> ApiResult<Self> {
        let Study { split, forecast, .. } = study;
        let (learned, attempts) = outcome.map(|outcome| (outcome.learned, outcome.attempts)).unzip();
        let (learned, writer_error) = match learned.transpose() {
            Ok(learned) => (learned, None),
            Err(error) => (None, Some(error)),
        };
        let mut attempts = attempts.into_iter().flatten();
        let results = Vec::from_iter(
            split
                .test
                .iter()
                .zip(&forecast.cases)
                .map(|(case, prediction)| CaseResult::new(case, prediction, attempts.next().unwrap_or_default())),
        );
        let mut warnings = study.warnings.clone();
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
        warnings.extend(writer_error.as_ref().map(|error| format!("the arms with rules did not run: {error}")));
        warnings.extend(warnings::about_unanswered(&results));
        warnings.extend(warnings::about_answers(&results));
        let arms = Vec::from_iter(paired[0].arms.keys().map(|arm| ArmResult::new(*arm, &results, &paired)));
        let has_all_rules = learned.as_ref().is_none_or(|learned| learned.shortcomings().is_empty());
        // The verdict on precedents then stands in for that on a whole site.
        let stands_in = |arm: Arm| writer_error.is_some() && arm == Arm::Precedents;
        let compared = Arm::COMPARED.into_iter().filter(|(arm, _)| paired[0].arms.contains_key(arm));
        let comparisons = Vec::from_iter(compared.map(|(arm, baseline)| {
            let is_complete = (has_all_rules || arm.has_rules() == baseline.has_rules()) && !stands_in(arm);
            Comparison::new(arm, baseline, &results, is_complete)
        }));
        let left_out = comparisons[0].with_ungraded_as_wrong(&results);
        let remarks = [left_out, learned.as_ref().and_then(|it| about_rules(it, &arms)), about_precedents(study)];
        let sentences = Vec::from_iter([comparisons[0].describe()].into_iter().chain(remarks.into_iter().flatten()));
        let (writer, rules) = learned.map(|learned| (learned.writer, learned.rules)).unzip();
        Ok(Self {
            verdict: comparisons[0].verdict,
            summary: sentences.join(" "),
            cases: CaseCounts { training: split.training.len(), test: results.len(), paired: paired.len() },
            arms,
            comparisons,
            precedents_summary: describe_precedents(forecast),
            stopped_fields: forecast.stopped.clone(),
            pooling: study.pooling.clone(),
            writer,
            writer_error,
            rules: rules.unwrap_or_default(),
            warnings,
            results,
            plot_svg: String::new(),
            sites_svg: None,
            setup,
        })
    }

    /// The number of paired cases that got a rule in some arm.
    fn cases_given(&self, rule: &Rule) -> usize {
        let got_it = |case: &CaseResult| case.arms.values().any(|attempt| attempt.rules.contains(&rule.id));
        self.results.iter().filter(|case| case.is_paired() && got_it(case)).count()
    }

    /// How many test cases got a rule, or why it was withheld.
    pub fn describe_use(&self, rule: &Rule) -> String {
        match &rule.withheld {
            Some(reason) => format!("withheld, because {reason}"),
            None => format!("added to the prompts of {}", count(self.cases_given(rule), "test case")),
        }
    }
}

/// Why rules may have gained nothing.
fn about_rules(learned: &Learned, arms: &[ArmResult]) -> Option<String> {
    let shortcomings = learned.shortcomings();
    if !shortcomings.is_empty() {
        Some(format!("Memory was incomplete: {}.", shortcomings.join(", and ")))
    } else if learned.rules.is_empty() {
        Some("The learning model found no rule in the older cases.".to_owned())
    } else if arms.iter().all(|arm| arm.cases_with_rules == 0) {
        Some("The site gave its rules to none of the test cases.".to_owned())
    } else {
        None
    }
}

/// Why precedents may have gained nothing.
fn about_precedents(Study { forecast, .. }: &Study) -> Option<String> {
    const REASON: &str = "because among the older cases they predict no better than the commonest answer";
    const LATER: &str =
        "A site checks that again as it gets more cases, such as the test cases, and may then give them";
    let fields = Vec::from_iter(forecast.stopped.iter().map(String::as_str).filter(|field| !field.is_empty()));
    if !fields.is_empty() {
        Some(format!("Precedents are disabled for {}, {REASON}. {LATER}.", fields.join(", ")))
    } else if !forecast.stopped.is_empty() {
        Some(format!("Precedents are disabled, {REASON}. {LATER}."))
    } else if !forecast.has_precedents() {
        Some(
            "No test case has a precedent: none shares telling words with an older case whose answer is a label."
                .to_owned(),
        )
    } else {
        None
    }
}

fn describe_precedents(Forecast { cases, stopped, .. }: &Forecast) -> String {
    let served = cases.iter().filter(|case| !case.precedents.is_empty()).count();
    if served == 0 && !stopped.is_empty() {
        return "Precedents were too weak to be added to prompts, so each case counts as answered by the commonest \
             answer."
            .into();
    }
    let mut text = format!("Precedents were found for {served} of {}", count(cases.len(), "test case"));
    if let Some(mean) = cases.iter().map(|case| case.tokens).sum::<u64>().checked_div(served as u64) {
        text += &format!(", and add about {mean} tokens to each of those");
    }
    text + ". A case without a precedent counts as answered by the commonest answer."
}

impl ArmResult {
    fn new(arm: Arm, results: &[CaseResult], paired: &[&CaseResult]) -> Self {
        let passed = paired.iter().filter(|case| case.has_passed(arm)).count();
        Self {
            arm,
            passed,
            pass_rate: passed as f64 / paired.len() as f64,
            cases_with_rules: paired.iter().filter(|case| !case.arms[&arm].rules.is_empty()).count(),
            cases_with_precedents: paired.iter().filter(|case| !case.arms[&arm].precedents.is_empty()).count(),
            tokens: results.iter().map(|case| case.arms[&arm].tokens).sum(),
            failures: results.iter().filter(|case| case.arms[&arm].passed.is_none()).count(),
        }
    }
}

impl Comparison {
    fn new(arm: Arm, baseline: Arm, results: &[CaseResult], is_memory_complete: bool) -> Self {
        let paired = || results.iter().enumerate().filter(|(_, case)| case.is_paired());
        let passed_only = |winner: Arm, loser: Arm| -> Vec<usize> {
            paired().filter(|(_, case)| case.has_passed(winner) && !case.has_passed(loser)).map(|(at, _)| at).collect()
        };
        let fixed = passed_only(arm, baseline);
        let broken = passed_only(baseline, arm);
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
        Self { arm, baseline, verdict, difference: pairs.difference(), interval, fixed, broken }
    }

    /// `both against no memory`.
    pub fn label(&self) -> String {
        format!("{} against {}", self.arm.label(), self.baseline.label())
    }

    /// The difference in points with its interval, as `+21.0 (+15.2 to +26.6)`.
    pub fn figures(&self) -> String {
        format!("{} ({} to {})", points(self.difference), points(self.interval.low), points(self.interval.high))
    }

    /// The difference over all test cases, if some are left out. Calls may fail more often in one arm.
    fn with_ungraded_as_wrong(&self, results: &[CaseResult]) -> Option<String> {
        if results.iter().all(CaseResult::is_paired) {
            return None;
        }
        let passed = |arm: Arm| results.iter().filter(|case| case.has_passed(arm)).count() as f64;
        let difference = (passed(self.arm) - passed(self.baseline)) / results.len() as f64;
        Some(format!("If failed calls count as wrong answers, the difference is {} points.", points(difference)))
    }

    fn describe(&self) -> String {
        let finding = match self.verdict {
            Verdict::Gain => "Gain",
            Verdict::Loss => "Loss",
            Verdict::NoClearGain => "No clear gain",
            Verdict::Inconclusive => "Inconclusive",
        };
        let subject = match self.arm {
            Arm::FirstPrecedent => "for the first precedent against the commonest answer",
            Arm::Precedents => "with precedents alone",
            _ => "with memory",
        };
        format!(
            "{finding}: {} points {subject} (95 % interval: {} to {}). It fixed {} and broke {}.",
            points(self.difference),
            points(self.interval.low),
            points(self.interval.high),
            count(self.fixed.len(), "case"),
            self.broken.len(),
        )
    }
}

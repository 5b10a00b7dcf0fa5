//! Compares the two groups, for all agents together and for each.
//!
//! Every interval that is shown has 95 % confidence. A report has dozens of them, so a verdict needs more: by
//! Bonferroni's method, all verdicts of one report share a 5 % risk of claiming a difference that does not exist.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use folklore_api::{
    ControlComparison, ControlVerdict, CostComparison, CostTotals, Difference, GroupSize, Measure, TokenVerdict,
};
use folklore_config::Prices;

use super::{
    ConversationCounts, Experiment, MIN_GROUP, Row,
    estimate::{Estimate, Family, Stratum, z_for},
    verdict::{self, Findings},
};
use crate::billing::Charge;

/// The change that the data should be able to reveal before "no difference" is reported.
const RELEVANT_CHANGE: f64 = 1.0 / 3.0;
const RISK: f64 = 0.05;
/// Looking up lessons always takes a few milliseconds, which is no finding.
const MIN_SECONDS: f64 = 0.1;

/// A conversation as it is compared.
#[derive(Clone, Copy)]
pub(in crate::usage) struct Sample<'a> {
    counts: &'a ConversationCounts,
    ended: bool,
    is_unanswered: bool,
    cost: Option<CostTotals>,
    /// For the tokens in `cost`.
    charge: Charge,
    /// What it bears of the writer's calls, unless it is in the control group.
    writer: Charge,
}

impl<'a> Sample<'a> {
    pub fn of(row: &'a Row, writer: Charge, prices: &Prices) -> Self {
        let mut cost = CostTotals::default();
        row.costs.values().for_each(|part| cost.add_run(part));
        let charge = row.costs.values().fold(Charge::default(), |sum, part| sum + Charge::of(&part.tokens, prices));
        let cost = (cost.runs > 0).then_some(cost);
        Self { counts: &row.counts, ended: row.ended, is_unanswered: row.is_unanswered(), cost, charge, writer }
    }

    fn is_compared(&self) -> bool {
        self.ended && !self.is_unanswered
    }
}

impl Experiment {
    /// Compares `all` conversations, and those of each named agent that has any.
    pub fn compare(
        &self,
        all: &[Sample<'_>],
        agents: &[(&str, &[Sample<'_>])],
    ) -> (ControlComparison, Vec<Option<ControlComparison>>) {
        // An agent with all the conversations repeats the overall comparison, and one with too few gets no verdict.
        let ended = |samples: &[Sample<'_>]| samples.iter().filter(|it| it.is_compared()).count() as u64;
        let tested = agents.iter().filter(|(_, samples)| (2 * MIN_GROUP..ended(all)).contains(&ended(samples))).count();
        let overall_risk = if tested == 0 { RISK } else { RISK / 2.0 };
        let agent_risk = overall_risk / tested.max(1) as f64;

        let mut overall = compare(all, self.share, self.older, overall_risk);
        let of_agent =
            |samples: &[Sample<'_>]| (!samples.is_empty()).then(|| compare(samples, self.share, 0, agent_risk));
        let comparisons: Vec<_> = agents.iter().map(|(_, samples)| of_agent(samples)).collect();
        let named = agents.iter().zip(&comparisons).filter_map(|((name, _), it)| Some((*name, it.as_ref()?)));
        overall.summary = verdict::with_agents(&overall, &named.collect::<Vec<_>>());
        (overall, comparisons)
    }
}

/// `share` is the current setting, `older` counts the conversations before the period, and `risk` is the accepted
/// chance of a false verdict.
fn compare(samples: &[Sample<'_>], share: f64, older: usize, risk: f64) -> ControlComparison {
    let ended: Vec<_> = samples.iter().filter(|it| it.is_compared()).collect();
    let series = AllSeries::of(&ended);
    let z = z_for(risk / series.tested().max(1) as f64);
    let cost = series.cost(&ended, z);
    let conclusion = verdict::conclude(&series.findings(&cost, z), &cost, series.net_cost.surcharge, share);
    let (subject, planned) = series.planned(ended.len());
    let more = match planned.estimate(z) {
        Some(estimate) if series.steps.is_reliable() => estimate.more_needed(RELEVANT_CHANGE, share),
        _ => more_for_intervals(&series.steps, share),
    };
    let mut comparison = ControlComparison {
        share,
        verdict: ControlVerdict::TooLittleData,
        summary: String::new(),
        notes: Vec::new(),
        more_conversations: more.map(rounded_up),
        with_lessons: group_size(samples, false),
        without_lessons: group_size(samples, true),
        repeated_errors: series.repeated_errors.measure(),
        steps: series.steps.measure(),
        success: series.success.measure(),
        cost: Some(cost),
    };
    (comparison.verdict, comparison.summary) = conclusion.unwrap_or_else(|| verdict::undecided(&comparison, subject));
    comparison.notes = verdict::notes(&comparison, older);
    comparison
}

fn group_size(samples: &[Sample<'_>], withheld: bool) -> GroupSize {
    let group = || samples.iter().filter(move |it| it.counts.withheld == withheld);
    GroupSize {
        conversations: group().filter(|it| it.is_compared()).count() as u64,
        graded: group().filter(|it| it.is_compared() && it.counts.succeeded.is_some()).count() as u64,
        unanswered: group().filter(|it| it.ended && it.is_unanswered).count() as u64,
        open: group().filter(|it| !it.ended).count() as u64,
        recalled: group().filter(|it| it.is_compared() && it.counts.recalled).count() as u64,
    }
}

/// The values of one measure in both groups.
struct Series {
    family: Family,
    strata: Vec<Stratum>,
    /// A known amount that is added to the mean with lessons.
    surcharge: f64,
}

impl Series {
    /// Stratifies by share: otherwise a change of the share would pass off a change in the work as an effect.
    fn of(ended: &[&Sample<'_>], family: Family, value: impl Fn(&Sample<'_>) -> Option<f64>) -> Self {
        let mut strata = BTreeMap::<_, Stratum>::new();
        for sample in ended {
            let stratum = strata.entry(sample.counts.share_ppm).or_default();
            let group = if sample.counts.withheld { &mut stratum.control } else { &mut stratum.treated };
            group.extend(value(sample));
        }
        let strata = strata.into_values().filter(|it| !it.treated.is_empty() && !it.control.is_empty()).collect();
        Self { family, strata, surcharge: 0.0 }
    }

    fn of_cost(ended: &[&Sample<'_>], value: fn(CostTotals) -> f64) -> Self {
        Self::of(ended, Family::Gamma, |it| it.cost.map(value))
    }

    /// An amount of the agent's model, with the writer's added to the conversations with lessons.
    fn net(ended: &[&Sample<'_>], amount: fn(Charge) -> f64) -> Self {
        let served = || ended.iter().filter(|it| !it.counts.withheld && it.cost.is_some());
        let surcharge = served().fold(0.0, |sum, it| sum + amount(it.writer)) / served().count().max(1) as f64;
        Self { surcharge, ..Self::of(ended, Family::Gamma, |it| it.cost.map(|_| amount(it.charge))) }
    }

    /// The number of values with lessons, and without.
    fn sizes(&self) -> (u64, u64) {
        let with = self.strata.iter().map(|it| it.treated.len() as u64).sum();
        (with, self.strata.iter().map(|it| it.control.len() as u64).sum())
    }

    fn is_reliable(&self) -> bool {
        let (with, without) = self.sizes();
        with.min(without) >= MIN_GROUP
    }

    fn estimate(&self, z: f64) -> Option<Estimate> {
        Estimate::at(z, self.family, &self.strata).map(|it| it.with_surcharge(self.surcharge))
    }

    fn has_events(&self) -> bool {
        self.strata.iter().flat_map(|it| it.treated.iter().chain(&it.control)).any(|value| *value > 0.0)
    }

    /// The difference, if its interval of `z` standard errors excludes zero.
    fn clear_change(&self, z: f64) -> Option<f64> {
        let estimate = self.estimate(z)?;
        let is_clear = self.is_reliable() && (estimate.low > 0.0 || estimate.high < 0.0);
        is_clear.then_some(estimate.treated - estimate.control)
    }

    fn measure(&self) -> Measure {
        let (compared_with, compared_without) = self.sizes();
        let estimate = Estimate::of(self.family, &self.strata).map(|it| it.with_surcharge(self.surcharge));
        let reliable = if self.is_reliable() { estimate } else { None };
        Measure {
            with_lessons: estimate.map(|it| it.treated),
            without_lessons: estimate.map(|it| it.control),
            compared_with,
            compared_without,
            difference: reliable.map(|it| Difference { estimate: it.treated - it.control, low: it.low, high: it.high }),
        }
    }
}

/// The measures that a verdict is based on.
struct AllSeries {
    /// In dollars if `is_priced`, and otherwise in weighted tokens.
    net_cost: Series,
    is_priced: bool,
    turns: Series,
    seconds: Series,
    repeated_errors: Series,
    steps: Series,
    success: Series,
    /// The complement of `success`.
    failures: Series,
}

impl AllSeries {
    fn of(ended: &[&Sample<'_>]) -> Self {
        let charges = ended.iter().fold(Charge::default(), |sum, it| sum + it.charge + it.writer);
        // Models that cost nothing leave only their tokens to compare.
        let is_priced = charges.is_priced() && charges.dollars > 0.0;
        let amount: fn(Charge) -> f64 = if is_priced { |it| it.dollars } else { |it| it.weighted_tokens };
        Self {
            net_cost: Series::net(ended, amount),
            is_priced,
            turns: Series::of_cost(ended, |it| it.turns as f64),
            seconds: Series::of_cost(ended, |it| it.duration_ms as f64 / 1000.0),
            repeated_errors: Series::of(ended, Family::Poisson, |it| Some(it.counts.repeated_errors.into())),
            steps: Series::of(ended, Family::Gamma, |it| Some(it.counts.steps.into())),
            success: Series::of(ended, Family::Binomial, |it| it.counts.succeeded.map(f64::from)),
            failures: Series::of(ended, Family::Binomial, |it| it.counts.succeeded.map(|passed| f64::from(!passed))),
        }
    }

    /// The number of measures that could show a difference.
    fn tested(&self) -> usize {
        let all = [&self.net_cost, &self.turns, &self.seconds, &self.repeated_errors, &self.steps, &self.success];
        all.into_iter().filter(|series| series.is_reliable()).count()
    }

    fn cost(&self, ended: &[&Sample<'_>], z: f64) -> CostComparison {
        let verdict = match self.net_cost.clear_change(z) {
            Some(change) if change > 0.0 => TokenVerdict::CostsMore,
            Some(_) => TokenVerdict::Saves,
            None if self.net_cost.is_reliable() => TokenVerdict::Unclear,
            None => TokenVerdict::Unknown,
        };
        let net_tokens = Series::net(ended, |it| it.tokens);
        CostComparison {
            verdict,
            turns: self.turns.measure(),
            tool_calls: Series::of_cost(ended, |it| it.tool_calls as f64).measure(),
            seconds: self.seconds.measure(),
            tokens: Series::of_cost(ended, |it| it.tokens.total() as f64).measure(),
            cached_input_tokens: Series::of_cost(ended, |it| it.tokens.cached_input_tokens as f64).measure(),
            cache_write_tokens: Series::of_cost(ended, |it| it.tokens.cache_write_tokens as f64).measure(),
            output_tokens: Series::of_cost(ended, |it| it.tokens.output_tokens as f64).measure(),
            writer_tokens: net_tokens.surcharge,
            net_tokens: net_tokens.measure(),
            weighted_tokens: Series::net(ended, |it| it.weighted_tokens).measure(),
            net_dollars: self.is_priced.then(|| self.net_cost.measure()),
            estimated: ended.iter().filter(|it| it.cost.is_some_and(|cost| cost.tokens.estimated)).count() as u64,
        }
    }

    fn findings(&self, cost: &CostComparison, z: f64) -> Findings {
        let mut findings = Findings::default();
        findings.add_tokens(cost);
        for (change, noun, digits) in [
            (self.turns.clear_change(z), "turns", 1),
            (self.seconds.clear_change(z).filter(|change| change.abs() >= MIN_SECONDS), "seconds", 1),
            (self.repeated_errors.clear_change(z), "repeated errors", 2),
            (self.steps.clear_change(z), "steps", 1),
        ] {
            if let Some(change) = change {
                findings.add_amount(change, noun, digits);
            }
        }
        if let Some(change) = self.success.clear_change(z) {
            findings.add_success(change);
        }
        findings
    }

    /// The measure that decides how many conversations are needed, with its name.
    fn planned(&self, conversations: usize) -> (&'static str, &Series) {
        let (graded_with, graded_without) = self.success.sizes();
        if 2 * (graded_with + graded_without) > conversations as u64 && self.failures.has_events() {
            ("failed runs", &self.failures)
        } else if self.net_cost.is_reliable() {
            ("tokens", &self.net_cost)
        } else if self.repeated_errors.has_events() {
            ("repeated errors", &self.repeated_errors)
        } else {
            ("steps", &self.steps)
        }
    }
}

/// The conversations that are expected to fill both groups.
fn more_for_intervals(series: &Series, share: f64) -> Option<f64> {
    let (with, without) = series.sizes();
    let lacking = |count: u64, chance: f64| MIN_GROUP.saturating_sub(count) as f64 / chance;
    (share > 0.0 && share < 1.0).then(|| lacking(with, 1.0 - share).max(lacking(without, share)))
}

/// Rounds up to two significant digits.
fn rounded_up(count: f64) -> u64 {
    let count = (count - 1e-6).ceil() as u64;
    let unit = 10_u64.pow(count.checked_ilog10().unwrap_or(0).saturating_sub(1));
    count.div_ceil(unit).saturating_mul(unit)
}

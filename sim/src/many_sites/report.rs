//! The outcome of one run, and the summary of many.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use serde::Serialize;

use super::{Setup, Strategy};
use crate::{measure::stats::Interval, report::terminal::aligned};

/// The model calls of one kind that the sites started, answered or not.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Calls {
    /// The mean over all sites.
    pub mean: f64,
    /// The calls of the busiest site.
    pub max: u32,
}

impl Calls {
    pub(super) fn of(by_site: impl ExactSizeIterator<Item = u32> + Clone) -> Self {
        let total: f64 = by_site.clone().map(f64::from).sum();
        Self { mean: total / by_site.len() as f64, max: by_site.max().unwrap_or(0) }
    }
}

/// A check that failed at the end of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, thiserror::Error)]
#[serde(rename_all = "snake_case")]
pub enum Violation {
    /// Rivals remain, or live sites differ.
    #[error("the live sites do not have one playbook")]
    SeveralPlaybooks,
    /// No current playbook carries some site's change.
    #[error("a site's change is lost")]
    ChangeLost,
    /// A live site whose model answers is left without routines.
    #[error("a site cannot use the playbook's routines")]
    NoUsableRoutines,
    /// A site is still calling its model, or planning to, when the run is cut off.
    #[error("model calls do not stop")]
    CallsGoOn,
}

/// The result of one [`run`](super::run).
#[derive(Debug, Clone, PartialEq)]
pub struct Outcome {
    /// What was run.
    pub setup: Setup,
    /// Safety checks.
    pub checks: Calls,
    /// Merges.
    pub merges: Calls,
    /// The time from the heal until the last playbook had reached every live site.
    pub one_playbook_ms: u64,
    /// Empty if the run ended well.
    pub violations: BTreeSet<Violation>,
}

impl Outcome {
    /// The mean number of model calls for each site, of both kinds.
    pub fn calls(&self) -> f64 {
        self.checks.mean + self.merges.mean
    }
}

/// [`Calls`] over several seeds.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub struct CallsSummary {
    /// The mean for each site.
    pub mean: Interval,
    /// The calls of the busiest site in any seed.
    pub max: u32,
}

impl CallsSummary {
    fn of(by_seed: impl Iterator<Item = Calls> + Clone) -> Option<Self> {
        let max = by_seed.clone().map(|calls| calls.max).max()?;
        Some(Self { mean: interval(by_seed.map(|calls| calls.mean))?, max })
    }
}

/// All seeds of one strategy and one fleet size.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Row {
    /// How the sites divided the work.
    pub strategy: Strategy,
    /// The size of the fleet.
    pub sites: usize,
    /// Model calls for each site, of both kinds.
    pub calls: Interval,
    /// The mean of `calls`, as a multiple of that of the strategy's smallest fleet.
    pub growth: f64,
    /// Safety checks.
    pub checks: CallsSummary,
    /// Merges.
    pub merges: CallsSummary,
    /// The time from the heal to one playbook, in seconds.
    pub one_playbook_s: Interval,
    /// The failed checks, by seed.
    pub violations: BTreeMap<u64, BTreeSet<Violation>>,
}

impl Row {
    fn of(runs: &[Outcome]) -> Option<Self> {
        let setup = runs.first()?.setup;
        let failed = runs.iter().filter(|run| !run.violations.is_empty());
        Some(Self {
            strategy: setup.strategy,
            sites: setup.sites,
            calls: interval(runs.iter().map(Outcome::calls))?,
            growth: 1.0,
            checks: CallsSummary::of(runs.iter().map(|run| run.checks))?,
            merges: CallsSummary::of(runs.iter().map(|run| run.merges))?,
            one_playbook_s: interval(runs.iter().map(|run| run.one_playbook_ms as f64 / 1_000.0))?,
            violations: failed.map(|run| (run.setup.seed, run.violations.clone())).collect(),
        })
    }

    fn strategy_name(&self) -> &'static str {
        match self.strategy {
            Strategy::Folklore => "folklore",
            Strategy::Baseline => "baseline",
        }
    }

    fn cells(&self) -> Vec<String> {
        vec![
            self.sites.to_string(),
            with_margin(&self.calls, 1),
            format!("{:.2}", self.growth),
            format!("{:.1}", self.checks.mean.mean),
            self.checks.max.to_string(),
            format!("{:.2}", self.merges.mean.mean),
            self.merges.max.to_string(),
            with_margin(&self.one_playbook_s, 0),
        ]
    }
}

/// A summary of runs with the same faults. It displays as a table.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Report {
    /// By strategy, and then by size.
    pub rows: Vec<Row>,
}

impl Report {
    /// The order of `outcomes` makes no difference.
    pub fn of(mut outcomes: Vec<Outcome>) -> Self {
        let row_key = |outcome: &Outcome| (outcome.setup.strategy, outcome.setup.sites);
        outcomes.sort_by_key(|outcome| (row_key(outcome), outcome.setup.seed));
        let mut rows = Vec::from_iter(outcomes.chunk_by(|a, b| row_key(a) == row_key(b)).filter_map(Row::of));
        for of_strategy in rows.chunk_by_mut(|a, b| a.strategy == b.strategy) {
            let smallest = of_strategy[0].calls.mean;
            for row in of_strategy {
                row.growth = row.calls.mean / smallest;
            }
        }
        Self { rows }
    }

    /// Whether every check held in every run.
    pub fn is_ok(&self) -> bool {
        self.rows.iter().all(|row| row.violations.is_empty())
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let header = ["sites", "calls", "growth", "checks", "max", "merges", "max", "one playbook, s"];
        let mut lines = vec![("strategy".to_string(), Vec::from(header.map(String::from)))];
        lines.extend(self.rows.iter().map(|row| (row.strategy_name().to_string(), row.cells())));
        writeln!(f, "Model calls for each site after one heal (mean ± half of the 95% interval)")?;
        writeln!(f, "{}\n", aligned(&lines).join("\n"))?;
        for row in &self.rows {
            for (seed, violations) in &row.violations {
                for violation in violations {
                    writeln!(f, "FAILED {}, {} sites, seed {seed}: {violation}", row.strategy_name(), row.sites)?;
                }
            }
        }
        if self.is_ok() {
            let runs: usize = self.rows.iter().map(|row| row.calls.n).sum();
            writeln!(f, "ok     all {runs} runs end with one playbook, lose no change, and stop calling models")?;
        }
        Ok(())
    }
}

fn interval(values: impl Iterator<Item = f64>) -> Option<Interval> {
    Some(Interval::of(&Vec::from_iter(values))?.clipped(f64::INFINITY))
}

/// One seed gives no interval.
fn with_margin(interval: &Interval, decimals: usize) -> String {
    let mean = format!("{:.decimals$}", interval.mean);
    if interval.n > 1 { format!("{mean} ± {:.decimals$}", interval.margin()) } else { mean }
}

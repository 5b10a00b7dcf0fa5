//! One member's counts for one lesson. Field order is part of the format.

use std::ops::{Add, Sub};

use serde::{Deserialize, Serialize};

use crate::model::claim::RunDigest;

/// How a run relates to a lesson that was selected for it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Arm {
    /// It got the lesson outside a trial.
    Observed,
    /// It got the lesson, and could have been denied it.
    Given,
    /// It was denied the lesson.
    Withheld,
}

/// A number of graded runs, and how many of them passed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct PassRate {
    /// The runs that passed.
    pub passed: u64,
    /// All runs.
    pub runs: u64,
}

impl PassRate {
    /// The passes above those expected if `other` had the same rate, and their variance. Both are 0 if either has no
    /// runs.
    ///
    /// The rule uses only operations that IEEE 754 defines exactly, so all platforms agree.
    pub(super) fn excess_over(self, other: Self) -> (f64, f64) {
        if self.runs == 0 || other.runs == 0 {
            return (0.0, 0.0);
        }
        let both = self + other;
        let weight = self.runs as f64 * other.runs as f64 / both.runs as f64;
        // One more pass and one more failure keep the variance above zero.
        let (rate, _) = both.posterior();
        (weight * (self.fraction() - other.fraction()), weight * rate * (1.0 - rate))
    }

    /// The standard errors by which this rate exceeds `other`: a two-proportion z-test, with the pooled variance or
    /// each side's own, whichever says less. A few failures after a long run of passes would otherwise count as a huge
    /// difference.
    pub(super) fn cautious_lead_over(self, other: Self) -> f64 {
        let (excess, pooled_variance) = self.excess_over(other);
        if pooled_variance == 0.0 {
            return 0.0;
        }
        let pooled = excess / pooled_variance.sqrt();
        let (mean, variance) = self.posterior();
        let (other_mean, other_variance) = other.posterior();
        let unpooled = (mean - other_mean) / (variance + other_variance).sqrt();
        if pooled.abs() < unpooled.abs() { pooled } else { unpooled }
    }

    pub(super) fn failed(self) -> u64 {
        self.runs.saturating_sub(self.passed)
    }

    /// The mean and the variance of the true rate, from a uniform prior.
    fn posterior(self) -> (f64, f64) {
        let mean = (self.passed + 1) as f64 / (self.runs + 2) as f64;
        (mean, mean * (1.0 - mean) / (self.runs + 3) as f64)
    }

    pub(super) fn fraction(self) -> f64 {
        self.passed as f64 / self.runs as f64
    }
}

impl Add for PassRate {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self { passed: self.passed + other.passed, runs: self.runs + other.runs }
    }
}

impl Sub for PassRate {
    type Output = Self;

    /// `other` must be a part of these runs.
    fn sub(self, other: Self) -> Self {
        Self { passed: self.passed.saturating_sub(other.passed), runs: self.runs.saturating_sub(other.runs) }
    }
}

/// The outcomes of a sequence of runs: their totals, and the latest 32 in order.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Series {
    runs: u32,
    passed: u32,
    /// Bit 0 is the latest run, and is set if that passed.
    latest: u32,
}

impl Series {
    /// All its runs.
    pub fn total(self) -> PassRate {
        PassRate { passed: self.passed.into(), runs: self.runs.into() }
    }

    /// Its latest runs: `count` of them, but at most 32.
    pub fn latest(self, count: u32) -> PassRate {
        let runs = count.min(self.runs).min(u32::BITS);
        let mask = u32::MAX.checked_shr(u32::BITS - runs).unwrap_or(0);
        PassRate { passed: (self.latest & mask).count_ones().into(), runs: runs.into() }
    }

    fn push(&mut self, has_passed: bool) {
        if let Some(runs) = self.runs.checked_add(1) {
            self.runs = runs;
            self.passed += u32::from(has_passed);
            self.latest = self.latest << 1 | u32::from(has_passed);
        }
    }

    /// Whether some sequence of runs has these counts.
    fn is_consistent(self) -> bool {
        let (total, latest) = (self.total(), self.latest(u32::BITS));
        latest.passed == u64::from(self.latest.count_ones())
            && total.passed >= latest.passed
            && total.passed - latest.passed <= total.runs - latest.runs
    }
}

/// One member's running totals for one lesson. They contain no text.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LessonResults {
    /// The runs that got the lesson and ended without an outcome.
    pub ungraded: u32,
    /// All graded runs that got it.
    pub all: Series,
    /// Those of `all` that were in a trial.
    pub given: Series,
    /// The graded runs that were denied it.
    pub withheld: Series,
    /// The latest runs that failed with it, for its author to fetch. Published only if the lesson has bad results.
    pub failed_runs: Vec<RunDigest>,
}

impl LessonResults {
    /// The limit on [`Self::failed_runs`].
    pub const MAX_FAILED_RUNS: usize = 3;

    /// Counts a run. `has_passed` is `None` if it ended without an outcome.
    pub fn count(&mut self, arm: Arm, has_passed: Option<bool>) {
        match (arm, has_passed) {
            (Arm::Withheld, None) => {}
            (Arm::Withheld, Some(has_passed)) => self.withheld.push(has_passed),
            (Arm::Observed | Arm::Given, None) => self.ungraded = self.ungraded.saturating_add(1),
            (Arm::Observed, Some(has_passed)) => self.all.push(has_passed),
            (Arm::Given, Some(has_passed)) => {
                self.all.push(has_passed);
                self.given.push(has_passed);
            }
        }
    }

    /// Adds to [`Self::failed_runs`], and drops the oldest at the limit.
    pub fn note_failed_run(&mut self, run: RunDigest) {
        self.failed_runs.truncate(Self::MAX_FAILED_RUNS - 1);
        self.failed_runs.insert(0, run);
    }

    /// The runs that got the lesson, graded or not.
    pub fn uses(&self) -> u64 {
        self.all.total().runs + u64::from(self.ungraded)
    }

    /// All counted runs, with or without the lesson.
    pub fn runs(&self) -> u64 {
        self.uses() + self.withheld.total().runs
    }

    /// Whether the member seems to grade only the runs that someone complains about: none has passed, and most have no
    /// outcome.
    pub(super) fn has_only_complaints(&self) -> bool {
        self.all.passed == 0 && self.withheld.passed == 0 && self.ungraded > self.all.runs
    }

    pub(super) fn is_well_formed(&self) -> bool {
        [self.all, self.given, self.withheld].into_iter().all(Series::is_consistent)
            && self.given.passed <= self.all.passed
            && self.given.total().failed() <= self.all.total().failed()
            && self.failed_runs.len() <= Self::MAX_FAILED_RUNS
    }
}

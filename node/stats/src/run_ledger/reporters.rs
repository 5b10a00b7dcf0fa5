//! Which agents report outcomes. Withholding a lesson from any other agent would cost it something, and show nothing.
//!
//! Grades may cover a sample of the runs and come hours late, so a run without one says little. An agent stays in trials
//! until it has gone without an outcome for much longer than it ever did before.

use folklore_protocol::results::Arm;
use serde::{Deserialize, Serialize};

use super::{Grade, Row};

/// The runs that may enter trials after an agent's latest outcome, if all its runs were graded at once.
const MIN_CREDIT_RUNS: u32 = 500;
/// The further runs for each one of its longest gap between outcomes.
const CREDIT_PER_GAP_RUN: u32 = 4;
/// Bounds the loss if the agent never reports another outcome.
const MAX_CREDIT_RUNS: u32 = 10_000;
/// The runs that enter trials while an agent's only outcomes are from before its first lesson. The first ones get every
/// lesson, so that a correction is seen to work. The others cannot wait for a grade that may come late.
const RUNS_BEFORE_FIRST_GRADE: std::ops::Range<u32> = 32..MIN_CREDIT_RUNS;
/// After this many failures without a lesson and no pass at all, an agent is taken to report only complaints.
const MAX_DENIED_FAILURES: u32 = 16;

/// How one agent's runs have been graded. Only runs for which a lesson was selected are counted.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Reporter {
    /// Whether any of its runs was graded, with or without a lesson.
    pub has_outcome: bool,
    has_counted_outcome: bool,
    has_pass: bool,
    has_ungraded_run: bool,
    runs_since_outcome: u32,
    /// The most runs that began between two outcomes, apart from the graded one.
    longest_gap_runs: u32,
    denied_failures: u32,
}

impl Reporter {
    pub fn enters_trials(&self) -> bool {
        if !self.has_counted_outcome {
            return self.has_outcome && RUNS_BEFORE_FIRST_GRADE.contains(&self.runs_since_outcome);
        }
        // Both groups of its trials would have nothing but failures.
        let only_complains = self.has_ungraded_run && !self.has_pass && self.denied_failures >= MAX_DENIED_FAILURES;
        let credit = self.longest_gap_runs.saturating_mul(CREDIT_PER_GAP_RUN).saturating_add(MIN_CREDIT_RUNS);
        !only_complains && self.runs_since_outcome < credit.min(MAX_CREDIT_RUNS)
    }

    /// Notes a run's row, which replaces `earlier`.
    pub fn note(&mut self, earlier: Option<&Row>, row: &Row) {
        if earlier.is_none() {
            self.runs_since_outcome = self.runs_since_outcome.saturating_add(1);
        }
        self.has_ungraded_run |= row.grade == Some(Grade::Ungraded);
        self.has_pass |= row.grade == Some(Grade::Passed);
        if !row.is_graded() || earlier.is_some_and(Row::is_graded) {
            return;
        }
        self.has_outcome = true;
        self.has_counted_outcome = true;
        self.longest_gap_runs = self.longest_gap_runs.max(self.runs_since_outcome.saturating_sub(1));
        self.runs_since_outcome = 0;
        if row.grade == Some(Grade::Failed) && row.arms.values().any(|arm| *arm == Arm::Withheld) {
            self.denied_failures = self.denied_failures.saturating_add(1);
        }
    }
}

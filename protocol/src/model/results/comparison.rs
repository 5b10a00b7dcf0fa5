//! Compares the runs with and without a lesson, for one pool of members.
//!
//! Only runs in trials are compared. Lessons come from hard tasks, so a low pass rate alone says nothing.

use std::{
    array,
    ops::{Add, Sub},
};

use super::counts::{LessonResults, PassRate, Series};

/// A lesson helps if runs with it lead by this many standard errors.
pub(super) const HELPS_LEAD: f64 = 1.65;
/// A lesson hurts if they trail by this many. Runs without it are still counted, so bad luck does not stop it for good.
pub(super) const HURTS_LEAD: f64 = -1.5;
/// The runs that each arm needs for a finding.
const MIN_RUNS: u64 = 4;
/// The lead by which the latest runs must trail the earlier ones. It is strict, because it is tested after every run.
const DECLINE_LEAD: f64 = -3.3;
/// How far the lead of all runs may exceed that of the latest ones.
const MAX_LEAD_OVER_LATEST: f64 = 1.0;
/// The numbers of each member's latest runs among which a decline is looked for. No clock says which runs of the
/// network are recent. But many members' last run, or a few members' last eight, mostly are.
const WINDOWS: [u32; 10] = [1, 2, 3, 4, 6, 8, 12, 16, 24, 32];

/// What results show about a lesson.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Finding {
    /// No graded run has got it.
    #[default]
    Untried,
    /// Runs have got it, but no trial has shown a difference.
    Undecided,
    /// Runs pass more often with it.
    Helps,
    /// Runs pass less often with it. It is no longer given.
    Hurts,
    /// Runs with it pass much less often than they did, and it is not shown to help any more.
    Declined,
    /// Some members' results say that it helps, and others' that it does not.
    Contested,
}

impl Finding {
    /// The word used in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Untried => "untried",
            Self::Undecided => "undecided",
            Self::Helps => "helps",
            Self::Hurts => "hurts",
            Self::Declined => "declined",
            Self::Contested => "contested",
        }
    }

    /// Whether the lesson hurts or has stopped working, and so should be revised.
    pub fn is_bad(self) -> bool {
        matches!(self, Self::Hurts | Self::Declined)
    }
}

/// The sums of several members' series.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct PooledSeries {
    pub total: PassRate,
    /// For each of [`WINDOWS`].
    latest: [PassRate; WINDOWS.len()],
}

impl PooledSeries {
    fn of(series: Series) -> Self {
        Self { total: series.total(), latest: WINDOWS.map(|count| series.latest(count)) }
    }

    fn combine(self, other: Self, operation: fn(PassRate, PassRate) -> PassRate) -> Self {
        let latest = array::from_fn(|window| operation(self.latest[window], other.latest[window]));
        Self { total: operation(self.total, other.total), latest }
    }
}

/// The sums of several members' results.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Pool {
    pub all: PooledSeries,
    pub given: PooledSeries,
    pub withheld: PooledSeries,
}

/// The result of [`Pool::compare`].
#[derive(Debug, Clone, Copy)]
pub(super) struct Comparison {
    pub finding: Finding,
    /// The standard errors by which runs with the lesson lead those without.
    pub lead: f64,
    /// Whether both arms have enough runs for a finding.
    pub has_enough_runs: bool,
    /// The lowest lead of the latest runs with the lesson over the earlier ones. `None` if there are too few.
    pub trend: Option<f64>,
    /// The runs with and without the lesson since it declined, if it did.
    pub since_decline: Option<(PassRate, PassRate)>,
}

impl Pool {
    pub fn of(results: &LessonResults) -> Self {
        Self {
            all: PooledSeries::of(results.all),
            given: PooledSeries::of(results.given),
            withheld: PooledSeries::of(results.withheld),
        }
    }

    /// After a decline, only the runs since then are compared.
    pub fn compare(&self) -> Comparison {
        let steepest = self.steepest_fall();
        let decline = steepest.filter(|(_, trend)| *trend <= DECLINE_LEAD).map(|(window, _)| window);
        let (given, withheld) = match decline {
            Some(window) => (self.given.latest[window], self.withheld.latest[window]),
            None => (self.given.total, self.withheld.total),
        };
        let widest = WINDOWS.len() - 1;
        let latest_lead = self.given.latest[widest].lead_over(self.withheld.latest[widest]);
        let lead = given.lead_over(withheld).min(latest_lead + MAX_LEAD_OVER_LATEST);
        let has_enough_runs = given.runs >= MIN_RUNS && withheld.runs >= MIN_RUNS;
        // A lesson that seems to help is seldom withheld, so that arm may stay small.
        let may_help = given.runs >= MIN_RUNS && withheld.runs >= MIN_RUNS / 2;
        let finding = if has_enough_runs && lead <= HURTS_LEAD {
            Finding::Hurts
        } else if may_help && lead >= HELPS_LEAD {
            Finding::Helps
        } else if decline.is_some() {
            Finding::Declined
        } else if self.all.total.runs > 0 {
            Finding::Undecided
        } else {
            Finding::Untried
        };
        Comparison {
            finding,
            lead,
            has_enough_runs,
            trend: steepest.map(|(_, trend)| trend),
            since_decline: decline.map(|window| (self.all.latest[window], withheld)),
        }
    }

    /// The window whose runs with the lesson compare worst with the runs before them, and its lead over those.
    fn steepest_fall(&self) -> Option<(usize, f64)> {
        let trends = self.all.latest.iter().enumerate().filter_map(|(window, latest)| {
            let earlier = self.all.total - *latest;
            let has_enough_runs = latest.runs >= MIN_RUNS && earlier.runs >= MIN_RUNS;
            has_enough_runs.then(|| (window, latest.cautious_lead_over(earlier)))
        });
        trends.min_by(|one, other| one.1.total_cmp(&other.1))
    }

    fn combine(self, other: Self, operation: fn(PassRate, PassRate) -> PassRate) -> Self {
        Self {
            all: self.all.combine(other.all, operation),
            given: self.given.combine(other.given, operation),
            withheld: self.withheld.combine(other.withheld, operation),
        }
    }
}

impl Add for Pool {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        self.combine(other, PassRate::add)
    }
}

impl Sub for Pool {
    type Output = Self;

    fn sub(self, other: Self) -> Self {
        self.combine(other, PassRate::sub)
    }
}

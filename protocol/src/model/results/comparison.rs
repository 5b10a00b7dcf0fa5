//! Compares the runs with and without a lesson, for one pool of members.
//!
//! Only runs in trials are compared. Lessons come from hard tasks, so a low pass rate alone says nothing.

use std::array;

use super::{
    contrast::Contrast,
    counts::{LessonResults, PassRate},
};

/// A lesson helps if runs with it lead by this many standard errors.
pub(super) const HELPS_LEAD: f64 = 1.65;
/// A lesson hurts if they trail by this many. Runs without it are still counted, so bad luck does not stop it for good.
pub(super) const HURTS_LEAD: f64 = -1.5;
/// The runs that each arm needs for a finding.
pub(super) const MIN_RUNS: u64 = 4;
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

/// The sums of several members' results.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Pool {
    pub all: PassRate,
    pub given: PassRate,
    pub withheld: PassRate,
    /// `given` against `withheld`.
    trial: Contrast,
    /// For each of [`WINDOWS`].
    latest: [Window; WINDOWS.len()],
}

/// The sums of each member's latest runs in each series.
#[derive(Debug, Clone, Copy, Default)]
struct Window {
    all: PassRate,
    given: PassRate,
    withheld: PassRate,
    trial: Contrast,
    /// `all` against the runs before them.
    trend: Contrast,
}

/// The result of [`Pool::compare`].
#[derive(Debug, Clone, Copy)]
pub(super) struct Comparison {
    pub finding: Finding,
    /// The standard errors by which runs with the lesson lead those without.
    pub lead: f64,
    /// All graded runs with the lesson.
    pub all: PassRate,
    /// The runs of both arms together, if each has enough for a finding.
    pub compared: Option<PassRate>,
    /// The lowest lead of the latest runs with the lesson over the earlier ones. `None` if there are too few.
    pub trend: Option<f64>,
    /// The runs with and without the lesson since it declined, if it did.
    pub since_decline: Option<(PassRate, PassRate)>,
}

impl Window {
    fn of(results: &LessonResults, count: u32) -> Self {
        let [all, given, withheld] = [results.all, results.given, results.withheld].map(|it| it.latest(count));
        let trend = Contrast::of(all, results.all.total() - all);
        Self { all, given, withheld, trial: Contrast::of(given, withheld), trend }
    }

    fn plus(&self, other: &Self) -> Self {
        Self {
            all: self.all + other.all,
            given: self.given + other.given,
            withheld: self.withheld + other.withheld,
            trial: self.trial + other.trial,
            trend: self.trend + other.trend,
        }
    }

    fn minus(&self, other: &Self) -> Self {
        Self {
            all: self.all - other.all,
            given: self.given - other.given,
            withheld: self.withheld - other.withheld,
            trial: self.trial - other.trial,
            trend: self.trend - other.trend,
        }
    }
}

impl Pool {
    pub fn of(results: &LessonResults) -> Self {
        let [all, given, withheld] = [results.all, results.given, results.withheld].map(|it| it.total());
        let latest = WINDOWS.map(|count| Window::of(results, count));
        Self { all, given, withheld, trial: Contrast::of(given, withheld), latest }
    }

    pub fn plus(&self, other: &Self) -> Self {
        Self {
            all: self.all + other.all,
            given: self.given + other.given,
            withheld: self.withheld + other.withheld,
            trial: self.trial + other.trial,
            latest: array::from_fn(|window| self.latest[window].plus(&other.latest[window])),
        }
    }

    /// `other` must be a part of this pool.
    pub fn minus(&self, other: &Self) -> Self {
        Self {
            all: self.all - other.all,
            given: self.given - other.given,
            withheld: self.withheld - other.withheld,
            trial: self.trial - other.trial,
            latest: array::from_fn(|window| self.latest[window].minus(&other.latest[window])),
        }
    }

    /// After a decline, only the runs since then are compared.
    pub fn compare(&self) -> Comparison {
        let steepest = self.steepest_fall();
        let decline = steepest.filter(|(_, trend)| *trend <= DECLINE_LEAD).map(|(window, _)| window);
        let (given, withheld, trial) = match decline {
            Some(window) => (window.given, window.withheld, window.trial),
            None => (self.given, self.withheld, self.trial),
        };
        let [.., widest] = &self.latest;
        let lead = trial.lead().min(widest.trial.lead() + MAX_LEAD_OVER_LATEST);
        let has_enough_runs = given.runs >= MIN_RUNS && withheld.runs >= MIN_RUNS;
        // A lesson that seems to help is seldom withheld, so that arm may stay small.
        let may_help = given.runs >= MIN_RUNS && withheld.runs >= MIN_RUNS / 2;
        let finding = if has_enough_runs && lead <= HURTS_LEAD {
            Finding::Hurts
        } else if may_help && lead >= HELPS_LEAD {
            Finding::Helps
        } else if decline.is_some() {
            Finding::Declined
        } else if self.all.runs > 0 {
            Finding::Undecided
        } else {
            Finding::Untried
        };
        Comparison {
            finding,
            lead,
            all: self.all,
            compared: has_enough_runs.then(|| given + withheld),
            trend: steepest.map(|(_, trend)| trend),
            since_decline: decline.map(|window| (window.all, withheld)),
        }
    }

    /// As in [`Comparison::trend`].
    pub fn trend(&self) -> Option<f64> {
        self.steepest_fall().map(|(_, trend)| trend)
    }

    /// The window whose runs with the lesson compare worst with the runs before them, and its lead over those.
    ///
    /// The fall must also show within members, or newcomers with hard tasks would look like one.
    fn steepest_fall(&self) -> Option<(&Window, f64)> {
        let trends = self.latest.iter().filter_map(|window| {
            let earlier = self.all - window.all;
            let has_enough_runs = window.all.runs >= MIN_RUNS && earlier.runs >= MIN_RUNS;
            has_enough_runs.then(|| (window, window.all.cautious_lead_over(earlier).max(window.trend.lead())))
        });
        trends.min_by(|one, other| one.1.total_cmp(&other.1))
    }
}

//! Pure functions that add up the results of a rule's versions, and decide when they call for a warning.

use std::collections::{BTreeMap, BTreeSet};

use folklore_protocol::{AuthorId, results::PassRate};

use super::{
    Regression,
    ancestry::{Ancestry, Version},
};

/// A rule is often wrong if its pass rate is a standard error below this, over enough runs.
const POOR_RATE: f64 = 2.0 / 3.0;
const MIN_POOR_RUNS: f64 = 20.0;
/// The weight of the earlier versions' latest runs in that rate, so that a version's own runs soon decide.
const INHERITED_RUNS: u64 = 40;
/// A version that leads those runs by so many standard errors has mended the rule, and is judged by itself.
const MENDED_LEAD: f64 = 2.0;

/// A regression is a fall of at least so many points and standard errors. It is tested after every run.
const MIN_FALL: f64 = 0.1;
const MIN_FALL_LEAD: f64 = 2.8;
/// Across a version with hardly any runs, the same runs are tested once more, so the fall must be clearer.
const MIN_INDIRECT_FALL_LEAD: f64 = 3.2;
/// The runs that are needed before and after a replacement, and with the current version.
const MIN_COMPARED_RUNS: u64 = 8;
const MIN_CURRENT_RUNS: u64 = 4;
/// The earlier versions that are tested. After a fall, a writer may try several versions in a few runs each.
const MAX_COMPARISONS: usize = 4;
/// The replacements that are followed to find those. Another site may write versions that have hardly any runs.
const MAX_REPLACEMENTS: usize = 12;
/// A fall must show in so many of a version's first runs. A later one has another cause, such as a changed policy.
pub(crate) const OPENING_RUNS: u64 = 32;

/// The graded runs of each site that has any.
pub(crate) type SiteRates = BTreeMap<AuthorId, PassRate>;

#[derive(Clone, Default)]
pub(crate) struct VersionResults {
    pub rates: SiteRates,
    /// Its pass rate fell while its text stayed the same.
    pub has_declined: bool,
}

/// The graded runs of a rule's earlier versions.
#[derive(Debug, Default)]
pub struct EarlierRuns {
    pub all: PassRate,
    /// Those of the nearest versions that together have [`INHERITED_RUNS`].
    latest: PassRate,
}

impl EarlierRuns {
    /// A run may have had both parts of a merge. So each site counts for one line of versions: its busiest.
    pub(crate) fn of(ancestry: &Ancestry, results: &[VersionResults]) -> Self {
        let sites = BTreeSet::from_iter(results.iter().flat_map(|version| version.rates.keys()));
        let mut by_distance = vec![PassRate::default(); results.len()];
        for site in sites {
            for (sum, rate) in by_distance.iter_mut().zip(busiest_line(ancestry, results, site)) {
                *sum = *sum + rate;
            }
        }
        let mut runs = Self::default();
        for rate in by_distance {
            runs.all = runs.all + rate;
            if runs.latest.runs < INHERITED_RUNS {
                runs.latest = runs.all;
            }
        }
        runs
    }

    /// Whether a rule with these earlier runs, and with `own` for its current version, fails too often to be followed
    /// without thought. A record without any pass may come from graders that report only failures.
    pub(crate) fn is_often_wrong(&self, own: PassRate) -> bool {
        let is_mended = own.runs > 0 && self.latest.runs > 0 && Difference::of(own, self.latest).lead() >= MENDED_LEAD;
        let inherited = if is_mended { PassRate::default() } else { self.latest };
        let weight = INHERITED_RUNS as f64 / inherited.runs.max(INHERITED_RUNS) as f64;
        let runs = own.runs as f64 + weight * inherited.runs as f64;
        let passed = own.passed as f64 + weight * inherited.passed as f64;
        if runs < MIN_POOR_RUNS || own.passed + inherited.passed == 0 {
            return false;
        }
        let rate = passed / runs;
        rate + (rate * (1.0 - rate) / runs).sqrt() < POOR_RATE
    }
}

/// A site's runs with each earlier version on the line on which it has the most, the nearest first.
fn busiest_line(ancestry: &Ancestry, results: &[VersionResults], site: &AuthorId) -> Vec<PassRate> {
    let rate = |at: usize| results[at].rates.get(site).copied().unwrap_or_default();
    let mut runs_from = vec![0; results.len()];
    let mut next = vec![None; results.len()];
    for at in (0..results.len()).rev() {
        next[at] = ancestry.versions[at].parents.iter().copied().max_by_key(|parent| runs_from[*parent]);
        runs_from[at] = rate(at).runs + next[at].map_or(0, |parent| runs_from[parent]);
    }
    std::iter::successors(next[0], |at| next[*at]).map(rate).collect()
}

/// The first versions, up to the last one whose results [`find_regression`] may read.
pub(crate) fn compared_versions(ancestry: &Ancestry) -> &[Version] {
    let mut last = 0;
    for _ in 0..MAX_REPLACEMENTS {
        let parents = ancestry.versions[..=last].iter().flat_map(|version| &version.parents);
        last = parents.copied().max().unwrap_or(last);
    }
    &ancestry.versions[..=last]
}

/// The nearest earlier version since whose replacement the pass rate is clearly lower. `opening` gives the first runs
/// of the version at a position.
pub(crate) fn find_regression(
    ancestry: &Ancestry,
    results: &[VersionResults],
    opening: impl Fn(usize) -> SiteRates,
) -> Option<Regression> {
    let current = &results.first()?.rates;
    if total(current).runs < MIN_CURRENT_RUNS {
        return None;
    }
    let mut since = SiteRates::new();
    let mut at = 0;
    // The positions of the versions whose runs are in `since`, the latest first.
    let mut later = Vec::new();
    let mut comparisons = 0;
    for _ in 0..MAX_REPLACEMENTS {
        for (site, rate) in &results[at].rates {
            let runs = since.entry(*site).or_default();
            *runs = *runs + *rate;
        }
        later.push(at);
        let version = &ancestry.versions[at];
        // The parts of a merge may be on subjects of unlike difficulty, so it must trail the weakest.
        let estimate = |at: &usize| smoothed(total(&results[*at].rates));
        let parent = version.parents.iter().copied().min_by(|one, other| estimate(one).total_cmp(&estimate(other)))?;
        if results[parent].has_declined {
            return None;
        }
        let before = &results[parent].rates;
        let fall = Difference::across_sites(&since, before);
        let regression = Regression {
            better: ancestry.versions[parent].id,
            before: sum(pairs(&since, before).map(|(_, earlier)| earlier)),
            since: sum(pairs(&since, before).map(|(later, _)| later)),
        };
        let shows_fall = |rates: &SiteRates| Difference::across_sites(rates, before).points <= fall.points / 2.0;
        let is_indirect = at > 0 && compared_runs(&results[at].rates, before) < MIN_COMPARED_RUNS;
        let min_lead = if is_indirect { MIN_INDIRECT_FALL_LEAD } else { MIN_FALL_LEAD };
        let is_clear = regression.before.runs.min(regression.since.runs) >= MIN_COMPARED_RUNS
            && fall.points <= -MIN_FALL
            && fall.lead() <= -min_lead;
        if is_clear && !version.is_restored && shows_fall(current) && shows_fall(&first_runs(&later, before, &opening))
        {
            return Some(regression);
        }
        comparisons += usize::from(regression.before.runs >= MIN_COMPARED_RUNS);
        if comparisons == MAX_COMPARISONS {
            break;
        }
        at = parent;
    }
    None
}

/// The first runs since a replacement. `later` has the positions of the versions since then, the latest first. A
/// version may have been reworded before it had enough runs to compare with `before`, so the next one's count too.
fn first_runs(later: &[usize], before: &SiteRates, opening: impl Fn(usize) -> SiteRates) -> SiteRates {
    let mut first = SiteRates::new();
    for at in later.iter().rev() {
        for (site, rate) in opening(*at) {
            let runs = first.entry(site).or_default();
            *runs = *runs + rate;
        }
        if compared_runs(&first, before) >= MIN_COMPARED_RUNS {
            break;
        }
    }
    first
}

/// The runs of `rates` at the sites that also have some in `other`.
fn compared_runs(rates: &SiteRates, other: &SiteRates) -> u64 {
    pairs(rates, other).map(|(rate, _)| rate.runs).sum()
}

/// By how much one pass rate exceeds another.
struct Difference {
    points: f64,
    variance: f64,
}

impl Difference {
    /// Both must have runs. Of the pooled variance and each side's own, it takes the larger.
    fn of(one: PassRate, other: PassRate) -> Self {
        let spread = |rate: PassRate| smoothed(rate) * (1.0 - smoothed(rate));
        let (runs, other_runs) = (one.runs as f64, other.runs as f64);
        let pooled = spread(one + other) * (1.0 / runs + 1.0 / other_runs);
        Self {
            points: one.passed as f64 / runs - other.passed as f64 / other_runs,
            variance: pooled.max(spread(one) / runs + spread(other) / other_runs),
        }
    }

    /// Compares within each site, with Mantel-Haenszel weights, because sites' tasks differ in difficulty.
    fn across_sites(one: &SiteRates, other: &SiteRates) -> Self {
        let weight = |one: PassRate, other: PassRate| 1.0 / (1.0 / one.runs as f64 + 1.0 / other.runs as f64);
        let weights: f64 = pairs(one, other).map(|(one, other)| weight(one, other)).sum();
        let mut sum = Self { points: 0.0, variance: 0.0 };
        for (one, other) in pairs(one, other) {
            let share = weight(one, other) / weights;
            let site = Self::of(one, other);
            sum.points += share * site.points;
            sum.variance += share * share * site.variance;
        }
        sum
    }

    /// In standard errors.
    fn lead(&self) -> f64 {
        if self.variance > 0.0 { self.points / self.variance.sqrt() } else { 0.0 }
    }
}

fn pairs(one: &SiteRates, other: &SiteRates) -> impl Iterator<Item = (PassRate, PassRate)> {
    one.iter().filter_map(|(site, rate)| Some((*rate, *other.get(site)?)))
}

fn total(rates: &SiteRates) -> PassRate {
    sum(rates.values().copied())
}

fn sum(rates: impl Iterator<Item = PassRate>) -> PassRate {
    rates.fold(PassRate::default(), |sum, rate| sum + rate)
}

/// The rate with one more pass and one more failure, so that few runs say little.
fn smoothed(rate: PassRate) -> f64 {
    (rate.passed + 1) as f64 / (rate.runs + 2) as f64
}

//! Sums the index of ended runs by time and project.

use std::{cmp::Reverse, collections::BTreeMap};

use folklore_api::{GradeCounts, GradeStats, MAX_STATS_DAYS, PassRateTrend, ProjectGrades, TimeMs, TrendPoint};
use folklore_protocol::BankId;
use folklore_scope::environment;

use super::{EndedRuns, OTHER_PROJECTS, Table};
use crate::days::{DAY_MS, first_ms, step_for_runs};

/// The projects that are told apart. Those with the fewest graded runs are summed.
const MAX_PROJECTS: usize = 32;
/// A fleet's first hours would be a single point in a chart of days.
const SHORT_STEPS_MS: [u64; 3] = [60_000, 600_000, 3_600_000];
const MAX_SHORT_STEPS: u64 = 72;

/// A graded run, or a total of them.
struct Sample<'a> {
    at_ms: u64,
    bank: &'a BankId,
    project: &'a str,
    counts: GradeCounts,
}

impl Table {
    fn samples(&self) -> Vec<Sample<'_>> {
        let mut samples = Vec::new();
        for (group, counts) in &self.totals {
            samples.push(Sample { at_ms: group.day_ms, bank: &group.bank, project: &group.project, counts: *counts });
        }
        for run in self.rows.values() {
            if let Some(counts) = run.counts() {
                samples.push(Sample { at_ms: run.at_ms, bank: &run.bank, project: &run.project, counts });
            }
        }
        samples
    }
}

impl EndedRuns {
    /// The graded runs of `banks` in the last `days` days. The totals are production's, if it has any.
    pub(crate) fn pass_rates(&self, banks: &[BankId], now: TimeMs, days: u64) -> GradeStats {
        let since_ms = first_ms(now, days);
        let table = self.table.lock();
        let mut samples = table.samples();
        samples.retain(|sample| sample.at_ms >= since_ms && banks.contains(sample.bank));
        for sample in &mut samples {
            // The clock may have been set back.
            sample.at_ms = sample.at_ms.min(now.0);
        }
        let times = samples.iter().map(|sample| sample.at_ms);
        let Some((oldest_ms, newest_ms)) = times.clone().min().zip(times.max()) else { return GradeStats::default() };
        let step_ms = if table.folded_through_ms >= since_ms { DAY_MS } else { step_for(newest_ms - oldest_ms) };
        let first_step = oldest_ms / step_ms;
        let trend = empty_trend(oldest_ms, newest_ms, step_ms);
        let mut projects = Vec::new();
        for (project, counts) in by_project(&samples) {
            projects.push(ProjectGrades { project, counts, trend: trend.clone() });
        }
        let mut stats = GradeStats { counts: GradeCounts::default(), step_seconds: step_ms / 1000, trend, projects };
        let is_production = |sample: &Sample<'_>| environment::split(sample.project).1.is_none();
        let has_production = samples.iter().any(is_production);
        for sample in samples {
            let step = (sample.at_ms / step_ms - first_step) as usize;
            let named = stats.projects.iter().position(|it| it.project == sample.project);
            let project = named.unwrap_or(stats.projects.len() - 1);
            if is_production(&sample) || !has_production {
                stats.counts += sample.counts;
                stats.trend[step].counts += sample.counts;
            }
            stats.projects[project].trend[step].counts += sample.counts;
        }
        stats
    }

    /// The graded runs of one project, in steps that suit their number.
    pub fn trend_of(&self, banks: &[BankId], is_project: impl Fn(&str) -> bool, now: TimeMs) -> PassRateTrend {
        let since_ms = first_ms(now, MAX_STATS_DAYS);
        let table = self.table.lock();
        let mut samples = table.samples();
        samples.retain(|it| it.at_ms >= since_ms && banks.contains(it.bank) && is_project(it.project));
        let times = samples.iter().map(|sample| sample.at_ms.min(now.0));
        let Some((oldest_ms, newest_ms)) = times.clone().min().zip(times.max()) else {
            return PassRateTrend::default();
        };
        let has_totals = oldest_ms <= table.folded_through_ms;
        let step_ms = if has_totals { DAY_MS } else { step_for_runs(samples.len(), newest_ms - oldest_ms) };
        let mut counts = GradeCounts::default();
        let mut trend = empty_trend(oldest_ms, newest_ms, step_ms);
        for sample in samples {
            counts += sample.counts;
            trend[(sample.at_ms.min(now.0) / step_ms - oldest_ms / step_ms) as usize].counts += sample.counts;
        }
        PassRateTrend { counts, step_seconds: step_ms / 1000, trend }
    }

    /// The graded runs of `banks`, by project, in the period of [`Self::trend_of`].
    pub fn totals_in(&self, banks: &[BankId], now: TimeMs) -> BTreeMap<String, GradeCounts> {
        let since_ms = first_ms(now, MAX_STATS_DAYS);
        let mut totals: BTreeMap<String, GradeCounts> = BTreeMap::new();
        for sample in self.table.lock().samples().iter().filter(|it| it.at_ms >= since_ms && banks.contains(it.bank)) {
            *totals.entry(sample.project.to_owned()).or_default() += sample.counts;
        }
        totals
    }

    /// The graded runs of all banks and all time.
    pub(crate) fn totals_by_project(&self) -> Vec<(String, GradeCounts)> {
        by_project(&self.table.lock().samples())
    }
}

fn empty_trend(oldest_ms: u64, newest_ms: u64, step_ms: u64) -> Vec<TrendPoint> {
    let empty_point = |step: u64| TrendPoint { start: TimeMs(step * step_ms), counts: GradeCounts::default() };
    (oldest_ms / step_ms..=newest_ms / step_ms).map(empty_point).collect()
}

fn step_for(span_ms: u64) -> u64 {
    SHORT_STEPS_MS.into_iter().find(|step_ms| span_ms / step_ms < MAX_SHORT_STEPS).unwrap_or(DAY_MS)
}

/// The project with the most graded runs comes first, and [`OTHER_PROJECTS`] last.
fn by_project(samples: &[Sample<'_>]) -> Vec<(String, GradeCounts)> {
    let mut sums: BTreeMap<&str, GradeCounts> = BTreeMap::new();
    for sample in samples {
        *sums.entry(sample.project).or_default() += sample.counts;
    }
    let mut others = sums.remove(OTHER_PROJECTS).unwrap_or_default();
    let mut projects = Vec::from_iter(sums);
    projects.sort_by_key(|(_, counts)| Reverse(counts.graded));
    for (_, counts) in projects.split_off(projects.len().min(MAX_PROJECTS)) {
        others += counts;
    }
    if others.graded > 0 {
        projects.push((OTHER_PROJECTS, others));
    }
    projects.into_iter().map(|(project, counts)| (project.to_owned(), counts)).collect()
}

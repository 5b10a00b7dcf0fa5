//! The plots of one study.

use super::{
    axis::Axis,
    columns::{self, Column},
    cost::Cost,
    plot::{Chart, Marks, Series},
    site_map, space_time,
    timeline::Timeline,
};
use crate::{measure::summary::Band, results::StudyResults, scenario::Scenario};

pub(super) const PERCENT: f64 = 100.0;
const ELAPSED: &str = "time since the start";

/// A plot, and the name of its file without the extension.
pub(super) struct Plot {
    pub file: &'static str,
    pub svg: String,
}

/// All plots that these results have something for.
pub(super) fn all(study: &StudyResults, scenario: &Scenario) -> Vec<Plot> {
    let results = &study.results;
    let columns = Column::all(study);
    let options = columns::options(results);
    let work_ms = scenario.run.duration_ms;
    let whole_ms = work_ms + scenario.run.settle_ms;
    let work = Timeline::new(scenario, &options.shifts, work_ms);
    let whole = Timeline::new(scenario, &options.shifts, whole_ms);
    let seeds = results.seeds.len();
    let series = |name: &str, factor: f64| {
        curves(&columns, name)
            .into_iter()
            .map(|(column, band)| Series::of_band(column, band, factor))
            .collect::<Vec<_>>()
    };
    // Results of earlier releases have only the rate of each step.
    let mut rates = curves(&columns, "repeat_failure_rate_by_window");
    if rates.is_empty() {
        rates = curves(&columns, "repeat_failure_rate");
    }
    let timeline = Chart {
        title: "Failures at problems that some agent had already learned",
        y: "repeat failure rate (%)",
        x: Axis::time(ELAPSED, work_ms),
        most: Some(PERCENT),
        series: rates.into_iter().map(|(column, band)| Series::of_windows(column, band, PERCENT)).collect(),
        marks: Marks::WindowBars,
        seeds,
        timeline: Some(&work),
    };
    let sums = Chart {
        title: "Cumulative repeat failures",
        y: "repeat failures so far",
        x: Axis::time(ELAPSED, work_ms),
        most: None,
        series: series("repeat_failures_so_far", 1.0),
        marks: Marks::Band,
        seeds,
        timeline: Some(&work),
    };
    let (from_ms, to_ms) = time_to_settle(&curves(&columns, "made_up"));
    let convergence = Chart {
        title: "Catching up after the partition ends",
        y: "missing records delivered (%)",
        x: Axis::log_time("time since the partition ended", from_ms, to_ms),
        most: Some(PERCENT),
        series: series("made_up", PERCENT),
        marks: Marks::Band,
        seeds,
        timeline: None,
    };
    let held = Chart {
        title: "Share of all lessons that a node has",
        y: "lessons stored (%)",
        x: Axis::time(ELAPSED, whole_ms),
        most: Some(PERCENT),
        series: series("held_share", PERCENT),
        marks: Marks::Band,
        seeds,
        timeline: Some(&whole),
    };

    let sites = site_map::picture(scenario, options.mailbox.map(|mailbox| mailbox.host));
    let mut plots = vec![Plot { file: "site-map", svg: sites }];
    if let Some(cost) = Cost::of(&columns) {
        plots.push(Plot { file: "cost", svg: cost.picture() });
    }
    let charts =
        [("timeline", timeline), ("repeat-failures", sums), ("convergence", convergence), ("held-share", held)];
    for (file, chart) in charts {
        if !chart.series.is_empty() {
            plots.push(Plot { file, svg: chart.picture() });
        }
    }
    let paths = space_time::picture(&results.paths, scenario, &work, &Axis::time(ELAPSED, work_ms));
    plots.extend(paths.map(|svg| Plot { file: "space-time", svg }));
    plots
}

/// The curve with this name of each column that has one.
pub(super) fn curves<'a>(columns: &[Column<'a>], name: &str) -> Vec<(Column<'a>, &'a Band)> {
    columns.iter().filter_map(|column| Some((*column, column.curve(name)?))).collect()
}

/// From when to when curves after the heal have something to show, in milliseconds: until twice the time by which the
/// last of them is at its end.
fn time_to_settle(curves: &[(Column<'_>, &Band)]) -> (f64, f64) {
    let settled = |band: &Band| {
        let last = band.mean.iter().rev().flatten().next().copied()?;
        let at = band.mean.iter().rposition(|mean| mean.is_some_and(|mean| (mean - last).abs() > 1e-9))?;
        band.at_ms.get(at + 1).or_else(|| band.at_ms.last()).copied()
    };
    let to = curves.iter().filter_map(|(_, band)| settled(band)).max().unwrap_or(60_000) as f64 * 2.0;
    let first = curves.iter().filter_map(|(_, band)| band.at_ms.first()).min().copied().unwrap_or(100) as f64;
    (first, to.max(first * 100.0))
}

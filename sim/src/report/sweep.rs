//! The report of a sweep: one metric against the swept parameter.

use std::{fmt::Write, io, path::Path};

use super::{
    columns::Column,
    conclusion, csv, html, labels, parameter,
    plot::{Chart, Marks, Point, Series},
    svg::{escaped, standalone},
    terminal,
};
use crate::{
    measure::stats::Interval,
    results::Verdict,
    scenario::Scenario,
    sweep::{SweepPoint, SweepResults},
};

pub(super) const CLOSING: &str = "<p class=\"soft\">Lines are means over the seeds, bars and brackets 95% intervals \
    (Student's t). Each value links to its full report.</p>\n</body></html>\n";

/// Writes `report.html`, `sweep.svg`, `sweep.csv` and `sweep.json`, and each value's own report in a subdirectory.
pub fn write(directory: &Path, sweep: &SweepResults) -> io::Result<()> {
    write_beside(directory, sweep, &[sweep]).map(drop)
}

/// Like [`write()`], with a vertical axis that fits `all` sweeps. Returns the plot.
pub(super) fn write_beside(directory: &Path, sweep: &SweepResults, all: &[&SweepResults]) -> io::Result<String> {
    std::fs::create_dir_all(directory)?;
    let mut name = sweep.parameter.clone();
    for point in &sweep.points {
        let results = &point.results.results;
        let scenario = Scenario::parse(&results.scenario, &results.file).map_err(io::Error::other)?;
        super::write(&directory.join(subdirectory(&point.value)), &point.results, &scenario)?;
        name = parameter::name(&sweep.parameter, &scenario);
    }
    let put = |file: &str, text: &str| std::fs::write(directory.join(file), text);
    let plot = plot(sweep, &name, all);
    put("sweep.json", &serde_json::to_string(sweep).map_err(io::Error::other)?)?;
    put("sweep.csv", &csv::sweep(sweep))?;
    put("sweep.svg", &standalone(&plot))?;
    let opening = html::opening(scenario_name(sweep), &conclusion::of_sweep(sweep));
    put("report.html", &(opening + &section(sweep, &plot, "") + CLOSING))?;
    Ok(plot)
}

/// The conclusion, the table and the expectations that failed, for a terminal.
pub fn summary(sweep: &SweepResults) -> String {
    let (figure, columns) = (&sweep.figure, columns(sweep));
    let mut text = terminal::wrapped(&conclusion::of_sweep(sweep));
    let _ =
        writeln!(text, "\n{}{} (mean ± half of the 95% interval)", terminal::legend(&columns), labels::title(figure));
    let mut rows = vec![(sweep.parameter.clone(), columns.iter().map(|column| column.name.to_owned()).collect())];
    for point in &sweep.points {
        let cells = columns.iter().map(|column| labels::plus_minus(figure, mean(point, column, figure)));
        rows.push((point.value.clone(), cells.collect()));
    }
    text.extend(terminal::aligned(&rows).into_iter().map(|line| line + "\n"));
    text + "\n" + &terminal::verdicts(&verdicts(sweep))
}

/// Names the value with characters that are safe in a path and a link.
pub(super) fn subdirectory(value: &str) -> String {
    format!("at-{}", value.replace(|c: char| !c.is_ascii_alphanumeric() && !".-".contains(c), "_"))
}

/// The arms and baselines that have the metric at any value.
fn columns(sweep: &SweepResults) -> Vec<Column<'_>> {
    let mut columns: Vec<Column<'_>> = Vec::new();
    for column in sweep.points.iter().flat_map(|point| Column::all(&point.results)) {
        if column.mean(&sweep.figure).is_some() && columns.iter().all(|known| known.name != column.name) {
            columns.push(column);
        }
    }
    columns
}

fn mean<'a>(point: &'a SweepPoint, column: &Column<'_>, figure: &str) -> Option<&'a Interval> {
    Column::all(&point.results).iter().find(|it| it.name == column.name)?.mean(figure)
}

/// The failed expectations of all values, or one verdict that says there are none.
fn verdicts(sweep: &SweepResults) -> Vec<Verdict> {
    let mut verdicts = Vec::new();
    for point in &sweep.points {
        for failed in point.results.results.verdicts.iter().filter(|verdict| !verdict.holds) {
            let expected = format!("{} ({} = {})", failed.expected, sweep.parameter, point.value);
            verdicts.push(Verdict { expected, ..failed.clone() });
        }
    }
    if verdicts.is_empty() {
        let found = format!("true for all {} values", sweep.points.len());
        verdicts.push(Verdict { expected: "all checks and expectations hold".into(), holds: true, found });
    }
    verdicts
}

/// `name` is the parameter in plain words.
fn plot(sweep: &SweepResults, name: &str, all: &[&SweepResults]) -> String {
    let (figure, columns) = (&sweep.figure, columns(sweep));
    let all_columns = all.iter().flat_map(|sweep| &sweep.points).flat_map(|point| Column::all(&point.results));
    let intervals: Vec<&Interval> = all_columns.filter_map(|column| column.mean(figure)).collect();
    let largest = intervals.iter().map(|it| it.mean).fold(0.0, f64::max);
    let (divisor, suffix) = labels::unit(figure, largest);
    let (x, factor) = parameter::axis(name, &sweep.points);
    let mut series = Vec::new();
    for column in &columns {
        let point = |point: &SweepPoint| {
            let Interval { mean, low, high, .. } = mean(point, column, figure)?;
            Some(Point { x: point.number * factor, mean: mean / divisor, low: low / divisor, high: high / divisor })
        };
        series.push(Series { column: *column, points: sweep.points.iter().map(point).collect() });
    }
    let title = labels::title(figure);
    let chart = Chart {
        title: &labels::capitalised(&title),
        y: &if suffix.is_empty() { title.clone() } else { format!("{title} ({})", suffix.trim()) },
        x,
        most: Some(intervals.iter().map(|it| it.high / divisor).fold(0.0, f64::max)),
        series,
        marks: Marks::Bars,
        seeds: sweep.points.iter().map(|point| point.results.results.seeds.len()).min().unwrap_or(1),
        timeline: None,
    };
    chart.picture()
}

pub(super) fn scenario_name(sweep: &SweepResults) -> &str {
    sweep.points.first().map_or("sweep", |point| &point.results.results.scenario)
}

/// The plot, the verdicts and the table. `prefix` leads from the page to the sweep's directory.
pub(super) fn section(sweep: &SweepResults, plot: &str, prefix: &str) -> String {
    let (figure, columns) = (&sweep.figure, columns(sweep));
    let mut page = String::new();
    html::legend(&mut page, &columns);
    let _ = writeln!(page, "<figure id=\"{prefix}sweep\">{plot}</figure>");
    html::verdicts(&mut page, &verdicts(sweep));
    html::table_head(&mut page, &sweep.parameter, &columns);
    for point in &sweep.points {
        let (link, value) = (subdirectory(&point.value), escaped(&point.value));
        let _ = write!(page, "<tr class=\"line\"><td><a href=\"{prefix}{link}/report.html\">{value}</a></td>");
        for column in &columns {
            let cell = mean(point, column, figure).map_or_else(|| "–".into(), |it| html::with_interval(figure, it));
            let _ = write!(page, "<td>{cell}</td>");
        }
        page.push_str("</tr>\n");
    }
    page + "</table></div>\n"
}

//! CSV exports (RFC 4180) of runs, means and time series, with one observation per row.

use std::fmt::Write;

use super::{columns::Column, cost::Cost, setting::Clock};
use crate::{
    figures,
    measure::stats::Interval,
    sweep::{GridResults, SweepResults},
};

const SWEEP_HEADER: &str = "parameter,value,number,arm,figure,mean,low,high,seeds";

/// A field; quoted where it must be.
fn field(text: &str) -> String {
    if text.contains(['"', ',', '\n', '\r']) { format!("\"{}\"", text.replace('"', "\"\"")) } else { text.into() }
}

pub(super) fn runs(columns: &[Column<'_>]) -> String {
    let mut csv = String::from("arm,seed,figure,value\n");
    let mut rows: Vec<_> = columns.iter().flat_map(|column| column.rows().map(|row| (column.name, row))).collect();
    rows.sort_by_key(|(_, row)| row.seed);
    for (arm, row) in rows {
        for (name, value) in &row.figures {
            let _ = writeln!(csv, "{},{},{},{value}", field(arm), row.seed, field(name));
        }
    }
    csv
}

pub(super) fn summary(columns: &[Column<'_>]) -> String {
    let mut csv = String::from("figure,arm,mean,low,high,sd,seeds,unit,meaning\n");
    for column in columns {
        for (name, i) in column.means() {
            let figure = figures::find(name);
            let (unit, about) =
                figure.map_or_else(Default::default, |f| (format!("{:?}", f.unit).to_lowercase(), f.about));
            let (name, arm, about) = (field(name), field(column.name), field(about));
            let _ = writeln!(csv, "{name},{arm},{},{},{},{},{},{unit},{about}", i.mean, i.low, i.high, i.sd, i.n);
        }
    }
    csv
}

/// With one seed, `low` and `high` are empty.
pub(super) fn cost(cost: &Cost<'_>) -> String {
    let mut csv = String::from("figure,arm,against,difference,low,high,seeds\n");
    for comparison in &cost.comparisons {
        for row in &comparison.rows {
            let Interval { mean, low, high, n, .. } = row.difference;
            let ends = if n > 1 { format!("{low},{high}") } else { ",".into() };
            let _ = writeln!(csv, "{},{},{},{mean},{ends},{n}", row.figure, cost.subject.name, comparison.other.name);
        }
    }
    csv
}

pub(super) fn curves(columns: &[Column<'_>], clock: Clock) -> String {
    let (unit, divisor) = if clock == Clock::Tasks { ("tasks", 1.0) } else { ("seconds", 1000.0) };
    let mut csv = format!("curve,arm,{unit},mean,low,high\n");
    let text = |value: &Option<f64>| value.map_or_else(String::new, |value| value.to_string());
    for column in columns {
        for (name, band) in column.curves() {
            for (n, at) in band.at_ms.iter().enumerate() {
                let [mean, low, high] = [&band.mean, &band.low, &band.high].map(|values| values.get(n).map(text));
                let (Some(mean), Some(low), Some(high)) = (mean, low, high) else { continue };
                let _ = writeln!(csv, "{name},{},{},{mean},{low},{high}", field(column.name), *at as f64 / divisor);
            }
        }
    }
    csv
}

pub(super) fn sweep(sweep: &SweepResults) -> String {
    format!("{SWEEP_HEADER}\n{}", sweep_rows(sweep, ""))
}

pub(super) fn grid(grid: &GridResults) -> String {
    let mut csv = format!("{SWEEP_HEADER},parameter2,value2,number2\n");
    for row in &grid.sweeps {
        csv += &sweep_rows(&row.sweep, &format!(",{},{},{}", field(&grid.parameter), field(&row.value), row.number));
    }
    csv
}

fn sweep_rows(sweep: &SweepResults, suffix: &str) -> String {
    let mut csv = String::new();
    for point in &sweep.points {
        let setting = format!("{},{},{}", field(&sweep.parameter), field(&point.value), point.number);
        for column in Column::all(&point.results) {
            for (name, i) in column.means() {
                let (arm, name) = (field(column.name), field(name));
                let _ = writeln!(csv, "{setting},{arm},{name},{},{},{},{}{suffix}", i.mean, i.low, i.high, i.n);
            }
        }
    }
    csv
}

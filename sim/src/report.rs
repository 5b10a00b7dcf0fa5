//! Writes a report directory: `results.json`, CSV files, SVG plots and a self-contained HTML page.

mod axis;
pub(crate) mod by_task;
mod columns;
pub mod compare;
mod conclusion;
mod cost;
mod csv;
pub mod grid;
mod html;
mod labels;
mod legend;
mod parameter;
mod plot;
mod plots;
mod scale;
mod setting;
mod site_map;
mod space_time;
mod style;
mod svg;
pub mod sweep;
pub mod terminal;
mod timeline;

use std::{io, path::Path};

use self::{columns::Column, cost::Cost, plots::Plot, setting::Setting};
pub use crate::number::number;
use crate::{results::StudyResults, scenario::Scenario};

/// Writes a report into a directory, which is created if necessary. Each baseline gets a column in the page's tables,
/// rows in the CSV files, and its own report in a subdirectory.
pub fn write(directory: &Path, study: &StudyResults, scenario: &Scenario) -> io::Result<()> {
    let write_one = |directory: &Path, study: &StudyResults, columns: &[Column<'_>]| {
        write_files(directory, study, columns, &plots::all(study, scenario), &Setting::of(scenario))
    };
    for (name, baseline) in &study.baselines {
        write_one(&directory.join(name), &baseline.clone().into(), &Column::of_baseline(name, baseline))?;
    }
    write_one(directory, study, &Column::all(study))
}

fn write_files(
    directory: &Path,
    study: &StudyResults,
    columns: &[Column<'_>],
    plots: &[Plot],
    setting: &Setting,
) -> io::Result<()> {
    let results = &study.results;
    std::fs::create_dir_all(directory)?;
    let put = |name: &str, text: &str| std::fs::write(directory.join(name), text);
    let json = serde_json::to_string(study).map_err(io::Error::other)?;
    put("results.json", &json)?;
    put("scenario.toml", &results.file)?;
    put("runs.csv", &csv::runs(columns))?;
    put("summary.csv", &csv::summary(columns))?;
    put("curves.csv", &csv::curves(columns, setting.clock))?;
    if let Some(cost) = Cost::of(columns) {
        put("cost.csv", &csv::cost(&cost))?;
    }
    for plot in plots {
        put(&format!("{}.svg", plot.file), &svg::standalone(&plot.svg))?;
    }
    put("report.html", &html::page(study, setting, plots))
}

//! Writes a report directory: `results.json`, CSV files, SVG plots and a self-contained HTML page.

mod axis;
mod columns;
pub mod compare;
mod compat;
mod conclusion;
mod csv;
mod html;
mod labels;
mod legend;
mod parameter;
mod plot;
mod plots;
mod scale;
mod site_map;
mod space_time;
mod style;
mod svg;
pub mod sweep;
pub mod terminal;
mod timeline;

use std::{io, path::Path};

#[allow(deprecated, reason = "keeps the released path")]
pub use self::compat::write;
pub use crate::number::number;
use crate::{results::StudyResults, scenario::Scenario};

/// Writes a report into a directory, which is created if necessary. Each baseline gets a column in the page's tables,
/// and its own report in a subdirectory.
pub fn write_study(directory: &Path, study: &StudyResults, scenario: &Scenario) -> io::Result<()> {
    for (name, baseline) in &study.baselines {
        write_study(&directory.join(name), &baseline.clone().into(), scenario)?;
    }
    let results = &study.results;
    std::fs::create_dir_all(directory)?;
    let put = |name: &str, text: &str| std::fs::write(directory.join(name), text);
    let json = serde_json::to_string(study).map_err(io::Error::other)?;
    put("results.json", &json)?;
    put("scenario.toml", &results.file)?;
    put("runs.csv", &csv::runs(results))?;
    put("summary.csv", &csv::summary(results))?;
    put("curves.csv", &csv::curves(results))?;
    let plots = plots::all(study, scenario);
    for plot in &plots {
        put(&format!("{}.svg", plot.file), &svg::standalone(&plot.svg))?;
    }
    put("report.html", &html::page(study, scenario, &plots))
}

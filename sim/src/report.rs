//! Writes a report directory: `results.json`, CSV files, SVG plots and a self-contained HTML page.

pub mod compare;
mod csv;
mod html;
mod plot;
mod scale;
mod site_map;
mod space_time;
mod svg;
pub mod terminal;
mod timeline;

use std::{io, path::Path};

pub use crate::number::number;
use crate::{results::Results, scenario::Scenario};

/// Writes everything about an experiment into a directory, which is made if it is not there.
pub fn write(directory: &Path, results: &Results, scenario: &Scenario) -> io::Result<()> {
    std::fs::create_dir_all(directory)?;
    let put = |name: &str, text: &str| std::fs::write(directory.join(name), text);
    let json = serde_json::to_string(results).map_err(io::Error::other)?;
    put("results.json", &json)?;
    put("scenario.toml", &results.file)?;
    put("runs.csv", &csv::runs(results))?;
    put("summary.csv", &csv::summary(results))?;
    put("curves.csv", &csv::curves(results))?;
    let plots = html::plots(results, scenario);
    for plot in &plots {
        put(&format!("{}.svg", plot.file), &svg::standalone(&plot.svg))?;
    }
    put("report.html", &html::page(results, scenario, &plots))
}

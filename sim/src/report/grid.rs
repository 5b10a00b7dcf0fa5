//! The report of two swept parameters: a sweep of the first for each value of the second, all on one scale.

use std::{fmt::Write, io, path::Path};

use super::{conclusion, csv, html, svg::escaped, sweep};
use crate::sweep::{GridResults, GridRow};

/// Writes `report.html`, `sweep.csv` and `sweep.json`, and each sweep's own report in a subdirectory.
pub fn write(directory: &Path, grid: &GridResults) -> io::Result<()> {
    std::fs::create_dir_all(directory)?;
    let all: Vec<_> = grid.sweeps.iter().map(|row| &row.sweep).collect();
    let name = all.first().map_or("sweep", |first| sweep::scenario_name(first));
    let mut page = html::opening(name, &format!("One sweep for each value of {}.", grid.parameter));
    for row in &grid.sweeps {
        let subdirectory = sweep::subdirectory(&row.value);
        let plot = sweep::write_beside(&directory.join(&subdirectory), &row.sweep, &all)?;
        let conclusion = escaped(&conclusion::of_sweep(&row.sweep));
        let _ = writeln!(page, "<h2>{}</h2>\n<p>{conclusion}</p>", escaped(&heading(grid, row)));
        page += &sweep::section(&row.sweep, &plot, &format!("{subdirectory}/"));
    }
    let put = |file: &str, text: &str| std::fs::write(directory.join(file), text);
    put("sweep.json", &serde_json::to_string(grid).map_err(io::Error::other)?)?;
    put("sweep.csv", &csv::grid(grid))?;
    put("report.html", &(page + sweep::CLOSING))
}

/// The summary of each sweep, for a terminal.
pub fn summary(grid: &GridResults) -> String {
    let section = |row: &GridRow| format!("{}:\n\n{}", heading(grid, row), sweep::summary(&row.sweep));
    grid.sweeps.iter().map(section).collect::<Vec<_>>().join("\n")
}

fn heading(grid: &GridResults, row: &GridRow) -> String {
    format!("With {} = {}", grid.parameter, row.value)
}

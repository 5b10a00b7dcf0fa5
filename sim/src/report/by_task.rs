//! The report of an experiment with a researcher's own agent, whose time is counted in tasks.

use std::{io, path::Path};

use super::{
    axis::Axis,
    columns::Column,
    plot::{Chart, Marks, Series},
    plots::{PERCENT, Plot, curves},
    setting::{Clock, Setting},
    timeline::Timeline,
};
use crate::results::StudyResults;

/// The names of curves. The first two are figures too.
pub(crate) const PASS_RATE: &str = "pass_rate";
pub(crate) const SCORE: &str = "score";
pub(crate) const PASSED_SO_FAR: &str = "passed_so_far";

/// `cuts` has the tasks before each partition, and those before its end.
pub(crate) fn write(
    directory: &Path,
    study: &StudyResults,
    sites: usize,
    tasks: usize,
    cuts: Vec<(u64, u64)>,
) -> io::Result<()> {
    let plots = plots(study, tasks, &Timeline::of_tasks(cuts));
    let setting = Setting {
        clock: Clock::Tasks,
        size: format!("{sites} sites · {tasks} tasks"),
        how_to_repeat: "Run it again beside its agent and tasks, with another <code>--out</code>.",
    };
    super::write_files(directory, study, &Column::all(study), &plots, &setting)
}

fn plots(study: &StudyResults, tasks: usize, timeline: &Timeline) -> Vec<Plot> {
    let columns = Column::all(study);
    let windows = |name, factor| {
        curves(&columns, name).into_iter().map(|(column, band)| Series::of_windows(column, band, factor)).collect()
    };
    let chart = |title, y, series| Chart {
        title,
        y,
        x: Axis::linear("tasks".into(), 0.0, tasks as f64),
        most: None,
        series,
        marks: Marks::WindowBars,
        seeds: study.results.seeds.len(),
        timeline: Some(timeline),
    };
    let sums = curves(&columns, PASSED_SO_FAR).into_iter().map(|(column, band)| Series::of_band(column, band, 1.0));
    let mut charts = vec![
        (
            "pass-rate",
            Chart { most: Some(PERCENT), ..chart("Tasks that passed", "pass rate (%)", windows(PASS_RATE, PERCENT)) },
        ),
        ("passed", Chart { marks: Marks::Band, ..chart("Cumulative passes", "tasks passed so far", sums.collect()) }),
    ];
    if columns.iter().any(|column| column.mean(SCORE).is_some()) {
        charts.push(("score", chart("The grader's scores", "mean score", windows(SCORE, 1.0))));
    }
    charts.into_iter().map(|(file, chart)| Plot { file, svg: chart.picture() }).collect()
}

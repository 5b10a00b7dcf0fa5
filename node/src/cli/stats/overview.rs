//! The pass rates and the cost in `folklore stats`.

use folklore_api::{GradeCounts, GradeStats, ProjectGrades, TimeMs, TrendPoint, UsageCounts};

use crate::cli::words::{count, indent, table, with_lines};

/// A longer trend has several steps in each row.
pub(super) const MAX_TREND_ROWS: usize = 10;
/// The largest projects get a column of their own.
const MAX_TREND_PROJECTS: usize = 3;
const DAY_SECONDS: u64 = 86_400;

pub(super) fn grades_text(grades: &GradeStats, period: &str) -> String {
    let mut rows = vec![["project", "graded runs", "passed", "pass rate"].map(String::from).to_vec()];
    for project in &grades.projects {
        let counts = project.counts;
        rows.push(vec![name(project), counts.graded.to_string(), counts.passed.to_string(), rate(counts)]);
    }
    let mut text = format!(
        "{} of {} passed, {} (this site, {period}):\n{}",
        grades.counts.passed,
        count(grades.counts.graded, "graded run"),
        rate(grades.counts),
        indent(&table(rows), "  ")
    );
    if grades.trend.len() > 1 {
        text += &format!("\n\npass rate over time:\n{}", indent(&trend_table(grades), "  "));
    }
    text
}

fn trend_table(grades: &GradeStats) -> String {
    let steps_per_row = grades.trend.len().div_ceil(MAX_TREND_ROWS);
    let mut rows = vec![vec!["from (UTC)".to_owned()]];
    for point in grades.trend.iter().step_by(steps_per_row) {
        rows.push(vec![step_start(point.start, grades.step_seconds)]);
    }
    let mut columns = vec![("all projects".to_owned(), &grades.trend)];
    if grades.projects.len() > 1 {
        columns.extend(grades.projects.iter().take(MAX_TREND_PROJECTS).map(|project| (name(project), &project.trend)));
    }
    for (heading, trend) in columns {
        let cells = std::iter::once(heading).chain(trend.chunks(steps_per_row).map(trend_cell));
        for (row, cell) in rows.iter_mut().zip(cells) {
            row.push(cell);
        }
    }
    table(rows)
}

/// A time, as precise as the steps of its trend.
pub(super) fn step_start(start: TimeMs, step_seconds: u64) -> String {
    let length = match step_seconds {
        ..60 => 19,
        60..DAY_SECONDS => 16,
        _ => 10,
    };
    format!("{:.length$}", start.to_string().replace('T', " "))
}

fn trend_cell(points: &[TrendPoint]) -> String {
    let mut sum = GradeCounts::default();
    for point in points {
        sum += point.counts;
    }
    if sum.graded == 0 { "-".into() } else { format!("{} of {}", rate(sum), sum.graded) }
}

fn name(project: &ProjectGrades) -> String {
    if project.project.is_empty() { "(none)".into() } else { project.project.clone() }
}

fn rate(counts: GradeCounts) -> String {
    format!("{:.1}%", 100.0 * counts.passed as f64 / counts.graded.max(1) as f64)
}

pub(super) fn cost_text(totals: &UsageCounts, period: &str) -> String {
    let UsageCounts { added_tokens, writer_calls, writer_tokens, cut_off_calls, cut_off_tokens, .. } = *totals;
    let rows = [
        vec![added_tokens.to_string(), "added to agents' requests, counted in every request (estimate)".into()],
        vec![
            writer_tokens.to_string(),
            format!("used by the model that writes lessons, in {}", count(writer_calls, "call")),
        ],
    ];
    let total = count(added_tokens.saturating_add(writer_tokens), "token");
    let cut_off = format!(
        "Not counted, but perhaps billed: {} cut off before the answer, with about {cut_off_tokens} tokens of prompts.",
        count(cut_off_calls, "call")
    );
    let text = with_lines(table(rows), (cut_off_calls > 0).then_some(cut_off));
    format!("{total} spent (this site, {period}):\n{}", indent(&text, "  "))
}

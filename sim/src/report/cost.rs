//! What faults cost: Folklore's repeat failures minus those with instant sharing and with no sharing, paired by seed.

use super::{
    axis::Axis,
    columns::Column,
    number,
    svg::{Anchor, LINE, MARGIN, RIGHT, Svg, text_width},
};
use crate::{measure::stats::Interval, scenario::Arm};

/// The figures that are compared, and the periods that they cover. Only a run with a cut has the last three.
const PERIODS: [(&str, &str); 4] = [
    ("repeat_failures", "whole run"),
    ("repeat_failures.before", "before the cut"),
    ("repeat_failures.during", "during the cut"),
    ("repeat_failures.after", "after the heal"),
];
/// Where the plot's column of numbers begins.
const NUMBERS_LEFT: f64 = 120.0;
/// The space between the numbers and the bars.
const GAP: f64 = 16.0;
const ROW_HEIGHT: f64 = 24.0;

/// The Folklore arm against the arms that bound it.
pub(super) struct Cost<'a> {
    pub subject: Column<'a>,
    /// Never empty. All have the same periods, because the arms of a seed share their faults.
    pub comparisons: Vec<Comparison<'a>>,
    seeds: usize,
}

pub(super) struct Comparison<'a> {
    pub other: Column<'a>,
    pub rows: Vec<Row>,
}

pub(super) struct Row {
    pub figure: &'static str,
    period: &'static str,
    /// The subject's count minus the other arm's.
    pub difference: Interval,
}

impl<'a> Cost<'a> {
    /// `None` unless Folklore and one of the two other arms have run, and some agent met a learned problem.
    pub fn of(columns: &[Column<'a>]) -> Option<Self> {
        let column = |arm: Arm| columns.iter().find(|column| column.name == arm.name()).copied();
        let subject = column(Arm::Folklore)?;
        // Runs in which nothing is learned count zero repeat failures, but have no rate.
        subject.mean("repeat_failure_rate")?;
        let others = [Arm::Oracle, Arm::Isolated].into_iter().filter_map(column);
        let comparisons: Vec<_> = others.filter_map(|other| Comparison::of(&subject, other)).collect();
        let seeds = comparisons.first()?.rows.first()?.difference.n;
        Some(Self { subject, comparisons, seeds })
    }

    pub fn title(&self) -> String {
        format!("Repeat failures per run with {}: how many more (+) or fewer (-)", self.subject.label())
    }

    /// What the numbers stand for.
    pub fn method(&self) -> String {
        match self.seeds {
            1 => "One seed, so there is no interval.".into(),
            seeds => format!("Mean differences of {seeds} seeds, paired by seed, with 95% intervals."),
        }
    }

    /// A header and a row for each period, each as a label and one cell for each comparison.
    pub fn table(&self) -> Vec<(String, Vec<String>)> {
        let mut table = vec![("period".to_owned(), self.comparisons.iter().map(Comparison::heading).collect())];
        for (figure, period) in PERIODS {
            let rows = self.comparisons.iter().flat_map(|comparison| &comparison.rows);
            let cells: Vec<String> = rows.filter(|row| row.figure == figure).map(Row::text).collect();
            if !cells.is_empty() {
                table.push((period.to_owned(), cells));
            }
        }
        table
    }

    /// A forest plot. Each comparison has its own axis, because their sizes often differ tenfold.
    pub fn picture(&self) -> String {
        let mut svg = Svg::new(&self.title());
        svg.text_line("soft", &self.method());
        let rows = self.comparisons.iter().flat_map(|comparison| &comparison.rows);
        let numbers_width = rows.map(|row| text_width(&row.text())).fold(0.0, f64::max);
        for comparison in &self.comparisons {
            svg.grow(LINE / 2.0);
            comparison.draw(&mut svg, NUMBERS_LEFT + numbers_width + GAP);
        }
        svg.finish()
    }
}

impl<'a> Comparison<'a> {
    /// `None` if the two have no seed in common.
    fn of(subject: &Column<'_>, other: Column<'a>) -> Option<Self> {
        let row = |(figure, period): (&'static str, &'static str)| {
            let difference = Interval::of_differences(&subject.pairs(&other, figure))?;
            Some(Row { figure, period, difference })
        };
        let rows: Vec<Row> = PERIODS.into_iter().filter_map(row).collect();
        if rows.is_empty() { None } else { Some(Self { other, rows }) }
    }

    fn heading(&self) -> String {
        format!("against {}", self.other.label())
    }

    /// Adds a panel at the bottom of the picture. Its axis begins at `left`.
    fn draw(&self, svg: &mut Svg, left: f64) {
        let least = self.rows.iter().map(|row| row.difference.low).fold(0.0, f64::min);
        let most = self.rows.iter().map(|row| row.difference.high).fold(0.0, f64::max);
        // An axis needs a length even if every difference is zero.
        let most = if least == most { 1.0 } else { most };
        let axis = Axis::linear("difference in repeat failures".into(), least, most);
        let x = axis.scale((left, RIGHT));
        let class = self.other.class();

        svg.text_line("bold", &self.heading());
        let height = ROW_HEIGHT * self.rows.len() as f64;
        let top = svg.grow(height);
        svg.line((x.at(0.0), top), (x.at(0.0), top + height), "axis");
        for (index, row) in self.rows.iter().enumerate() {
            let y = top + ROW_HEIGHT * (index as f64 + 0.5);
            let Interval { mean, low, high, .. } = row.difference;
            svg.text((MARGIN, y + 4.5), Anchor::Start, "label", row.period);
            svg.text((left - GAP, y + 4.5), Anchor::End, "label", &row.text());
            svg.line((left, y), (RIGHT, y), "grid");
            svg.line((x.at(low), y), (x.at(high), y), &format!("{class}-range"));
            svg.circle((x.at(mean), y), 4.0, &format!("{class}-text"), "");
        }
        axis.draw(svg, &x);
    }
}

impl Row {
    /// The difference, with its interval if it has one.
    fn text(&self) -> String {
        let Interval { mean, low, high, n, .. } = self.difference;
        if n > 1 { format!("{} ({} to {})", signed(mean), signed(low), signed(high)) } else { signed(mean) }
    }
}

/// A count with its sign and one decimal. A smaller one keeps its first digit, so that it is not mistaken for zero.
fn signed(count: f64) -> String {
    if count == 0.0 {
        return "0".into();
    }
    let decimals = (-count.abs().log10()).ceil().max(1.0);
    let scale = 10f64.powf(decimals);
    let sign = if count > 0.0 { "+" } else { "" };
    format!("{sign}{}", number((count * scale).round() / scale))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_zero_is_shown_as_zero() {
        let counts = [0.0, -0.0, 6.84, -64.04, -0.0885, 0.004];
        assert_eq!(counts.map(signed), ["0", "0", "+6.8", "-64", "-0.09", "+0.004"]);
    }
}

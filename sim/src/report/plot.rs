//! Line charts: one line for each arm, with the intervals of its means.

use super::{
    axis::Axis,
    columns::Column,
    legend::{self, Sample},
    number,
    scale::{Scale, ticks},
    setting::Clock,
    svg::{Anchor, RIGHT, Svg},
    timeline::Timeline,
};
use crate::measure::summary::Band;

/// Where the lines begin.
const LEFT: f64 = 76.0;
/// The height of the area that has the lines.
const HEIGHT: f64 = 240.0;
/// The distance between the points of neighbouring arms in one window.
const WINDOW_OFFSET: f64 = 4.0;

/// A mean with its interval.
#[derive(Debug, Clone, Copy)]
pub(super) struct Point {
    pub x: f64,
    pub mean: f64,
    pub low: f64,
    pub high: f64,
}

/// An arm's line, which has a gap at each `None`.
pub(super) struct Series<'a> {
    pub column: Column<'a>,
    pub points: Vec<Option<Point>>,
}

impl<'a> Series<'a> {
    /// A curve over time in milliseconds, with its values multiplied by `factor`.
    pub fn of_band(column: Column<'a>, band: &Band, factor: f64) -> Self {
        let point = |(at, x_ms): (usize, &u64)| {
            let value = |values: &[Option<f64>]| Some((*values.get(at)?)? * factor);
            Some(Point { x: *x_ms as f64, mean: value(&band.mean)?, low: value(&band.low)?, high: value(&band.high)? })
        };
        Self { column, points: band.at_ms.iter().enumerate().map(point).collect() }
    }

    /// Like [`Self::of_band`], for a curve whose times are the ends of windows. Each point is in the middle of its own.
    pub fn of_windows(column: Column<'a>, band: &Band, factor: f64) -> Self {
        let mut series = Self::of_band(column, band, factor);
        let starts_ms = std::iter::once(&0).chain(&band.at_ms);
        for (point, start_ms) in series.points.iter_mut().zip(starts_ms) {
            if let Some(point) = point {
                point.x = (*start_ms as f64 + point.x) / 2.0;
            }
        }
        series
    }

    /// The stretches without a gap.
    fn runs(&self) -> impl Iterator<Item = Vec<Point>> {
        self.points.split(Option::is_none).map(|run| run.iter().flatten().copied().collect())
    }
}

/// How points and their intervals are drawn.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Marks {
    /// A band around a line of many points.
    Band,
    /// A dot and a bar for each point.
    Bars,
    /// Dots and bars, with the arms side by side within each window of time.
    WindowBars,
}

pub(super) struct Chart<'a> {
    pub title: &'a str,
    /// The label of the vertical axis.
    pub y: &'a str,
    pub x: Axis,
    /// The upper end, where it is known beforehand.
    pub most: Option<f64>,
    pub series: Vec<Series<'a>>,
    pub marks: Marks,
    pub seeds: usize,
    /// The faults, if the horizontal axis is the run's time.
    pub timeline: Option<&'a Timeline>,
}

impl Chart<'_> {
    pub(super) fn picture(&self) -> String {
        let mut svg = Svg::new(self.title);
        svg.text_line("soft", &self.method());
        legend::draw(&mut svg, self.series.iter().map(|it| (Sample::Line(it.column.class()), it.column.short_label())));
        svg.grow(8.0);
        let x = self.x.scale((LEFT, RIGHT));
        if let Some(timeline) = self.timeline {
            timeline.draw_rows(&mut svg, &x);
        }
        let top = svg.grow(HEIGHT + 6.0) + 6.0;
        if let Some(timeline) = self.timeline {
            timeline.shade_cuts(&mut svg, &x, top, HEIGHT);
        }
        let y = self.draw_vertical_axis(&mut svg, top);
        self.x.draw(&mut svg, &x);
        // All intervals come first, so that none covers a line.
        for (index, series) in self.series.iter().enumerate() {
            self.draw_intervals(&mut svg, series, &|point, value| (x.at(point.x) + self.offset(index), y.at(value)));
        }
        for (index, series) in self.series.iter().enumerate() {
            self.draw_line(&mut svg, series, &|point, value| (x.at(point.x) + self.offset(index), y.at(value)));
        }
        svg.finish()
    }

    /// What the points and the marks around them stand for.
    fn method(&self) -> String {
        let means = if self.seeds == 1 { "One seed".to_owned() } else { format!("Means of {} seeds", self.seeds) };
        let windows = match (self.marks, self.timeline.map(|timeline| timeline.clock)) {
            (Marks::WindowBars, Some(Clock::Tasks)) => ", in windows of tasks",
            (Marks::WindowBars, _) => ", in windows of time",
            _ => "",
        };
        let intervals = match self.marks {
            _ if self.seeds == 1 => "",
            Marks::Band => " Bands are 95% confidence intervals.",
            Marks::Bars | Marks::WindowBars => " Bars are 95% confidence intervals.",
        };
        format!("{means}{windows}.{intervals}")
    }

    fn offset(&self, index: usize) -> f64 {
        let middle = (self.series.len() as f64 - 1.0) / 2.0;
        if self.marks == Marks::WindowBars { (index as f64 - middle) * WINDOW_OFFSET } else { 0.0 }
    }

    fn draw_vertical_axis(&self, svg: &mut Svg, top: f64) -> Scale {
        let points = self.series.iter().flat_map(|series| series.points.iter().flatten());
        let highest = points.map(|point| point.high.max(point.mean)).fold(0.0, f64::max);
        let ticks = ticks(self.most.unwrap_or(highest));
        let y = Scale::linear((0.0, ticks[ticks.len() - 1]), (top + HEIGHT, top));
        for tick in ticks {
            svg.line((LEFT, y.at(tick)), (RIGHT, y.at(tick)), "grid");
            svg.text((LEFT - 8.0, y.at(tick) + 4.5), Anchor::End, "label", &number(tick));
        }
        svg.upward((20.0, top + HEIGHT / 2.0), "label", self.y);
        y
    }

    fn draw_intervals(&self, svg: &mut Svg, series: &Series<'_>, place: &Place<'_>) {
        let class = series.column.class();
        for run in series.runs() {
            if self.marks == Marks::Band {
                let lower = run.iter().map(|point| place(point, point.low));
                let upper = run.iter().rev().map(|point| place(point, point.high));
                svg.area(&lower.chain(upper).collect::<Vec<_>>(), &format!("{class}-band"));
            } else {
                for point in &run {
                    svg.line(place(point, point.low), place(point, point.high), &format!("{class}-bar"));
                }
            }
        }
    }

    fn draw_line(&self, svg: &mut Svg, series: &Series<'_>, place: &Place<'_>) {
        let class = series.column.class();
        for run in series.runs() {
            let means: Vec<(f64, f64)> = run.iter().map(|point| place(point, point.mean)).collect();
            svg.path(&means, class);
            if self.marks != Marks::Band || means.len() == 1 {
                means.iter().for_each(|at| svg.circle(*at, 2.8, &format!("{class}-text"), ""));
            }
        }
    }
}

/// Gives the position of one of a point's values.
type Place<'a> = dyn Fn(&Point, f64) -> (f64, f64) + 'a;

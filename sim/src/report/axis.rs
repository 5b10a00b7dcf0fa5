//! The horizontal axis of a plot. Its scale is linear, unless its label says that it is logarithmic.

use super::{
    number,
    scale::{Scale, log_time_ticks, ticks, time_step_ms},
    svg::{Anchor, Svg},
};

/// The most ticks of a linear axis of time.
const MAX_TIME_TICKS: u64 = 9;
/// The most ticks of a logarithmic axis of numbers.
const MAX_LOG_TICKS: usize = 8;
/// Units of time with their milliseconds, the largest first. An axis takes the first that it spans twice.
const TIME_UNITS: [(&str, u64); 4] =
    [("days", 86_400_000), ("hours", 3_600_000), ("minutes", 60_000), ("seconds", 1_000)];
/// The room for the ticks and the label.
const HEIGHT: f64 = 48.0;

pub(super) struct Axis {
    label: String,
    range: (f64, f64),
    is_log: bool,
    ticks: Vec<(f64, String)>,
}

impl Axis {
    /// From zero to `to_ms`. Values are milliseconds.
    pub fn time(name: &str, to_ms: u64) -> Self {
        let (unit, unit_ms) = TIME_UNITS.into_iter().find(|(_, ms)| to_ms >= 2 * ms).unwrap_or(("milliseconds", 1));
        let step_ms = time_step_ms(to_ms, MAX_TIME_TICKS);
        let tick = |n: u64| ((n * step_ms) as f64, number((n * step_ms) as f64 / unit_ms as f64));
        let ticks = (0..=to_ms / step_ms).map(tick).collect();
        Self { label: format!("{name} ({unit})"), range: (0.0, to_ms as f64), is_log: false, ticks }
    }

    /// Values are milliseconds, above zero.
    pub fn log_time(name: &str, from_ms: f64, to_ms: f64) -> Self {
        let ticks = log_time_ticks(from_ms, to_ms);
        Self { label: format!("{name} (logarithmic scale)"), range: (from_ms, to_ms), is_log: true, ticks }
    }

    /// Covers zero, `least` and `most`.
    pub fn linear(label: String, least: f64, most: f64) -> Self {
        let least = least.min(0.0);
        let most = most.max(0.0);
        let step = ticks(most - least)[1];
        let first = (least / step + 1e-9).floor() as i64;
        let last = (most / step - 1e-9).ceil() as i64;
        let ticks = (first..=last).map(|n| n as f64 * step).map(|at| (at, number(at))).collect();
        Self { label, range: (first as f64 * step, last as f64 * step), is_log: false, ticks }
    }

    /// Covers `least` and `most`, which are above zero, with whole powers of ten.
    pub fn log(label: &str, least: f64, most: f64) -> Self {
        let first = (least.log10() + 1e-9).floor() as i32;
        let last = (most.log10() - 1e-9).ceil() as i32;
        let every = (first.abs_diff(last) as usize / MAX_LOG_TICKS) + 1;
        let ticks = (first..=last).step_by(every).map(|power| 10f64.powi(power)).map(|at| (at, number(at))).collect();
        let range = (10f64.powi(first), 10f64.powi(last));
        Self { label: format!("{label}, logarithmic scale"), range, is_log: true, ticks }
    }

    /// Lays the axis out between two horizontal positions.
    pub fn scale(&self, paper: (f64, f64)) -> Scale {
        if self.is_log { Scale::log(self.range, paper) } else { Scale::linear(self.range, paper) }
    }

    /// Adds the axis at the bottom of the picture.
    pub fn draw(&self, svg: &mut Svg, x: &Scale) {
        let y = svg.grow(HEIGHT);
        let left = x.at(self.range.0);
        let right = x.at(self.range.1);
        svg.line((left, y), (right, y), "axis");
        for (at, label) in &self.ticks {
            svg.line((x.at(*at), y), (x.at(*at), y + 5.0), "axis");
            svg.text((x.at(*at), y + 19.0), Anchor::Middle, "label", label);
        }
        svg.text(((left + right) / 2.0, y + 39.0), Anchor::Middle, "label", &self.label);
    }
}

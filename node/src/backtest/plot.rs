//! Draws the pass rates, and below them each arm's difference from the baseline with its interval.
//! A second image has the curves of isolated and pooled sites.

use super::{
    arm::Arm,
    pooling::{Point, Pooling},
    report::{Comparison, Report, Verdict},
    wording::{escaped, grouped, percent},
};

const WIDTH: f64 = 720.0;
/// The axes run between these, which leaves room for a label on the left and a value on the right.
const LEFT: f64 = 230.0;
const RIGHT: f64 = 560.0;
const ROW: f64 = 32.0;
const CURVES_LEFT: f64 = 52.0;
const CURVES_HEIGHT: f64 = 280.0;
/// The least distance between the labels of two curves.
const LINE_HEIGHT: f64 = 16.0;
const BAR: f64 = 20.0;
/// The ends that the axis of differences may have.
const DIFFERENCE_RANGES: [f64; 5] = [0.1, 0.2, 0.4, 0.6, 1.0];

const INK: &str = "#1f2328";
const MUTED: &str = "#59636e";
const GRID: &str = "#d8dee4";
const LIGHT_GREY: &str = "#c3cad2";
const GREY: &str = "#818b98";
const BLUE: &str = "#0b62c4";
const LIGHT_BLUE: &str = "#7fb2ec";
const ORANGE: &str = "#bc4c00";
const GREEN: &str = "#1a7f37";
const RED: &str = "#c4262e";

/// An SVG image that needs no style sheet.
pub(super) fn render(report: &Report) -> String {
    let mut canvas = Canvas { elements: String::new(), y: ROW / 2.0 };
    canvas.heading("Test cases passed");
    let ticks = [0.0, 0.25, 0.5, 0.75, 1.0].map(|share| (share, format!("{:.0} %", 100.0 * share)));
    canvas.grid(&ticks, report.arms.len());
    for result in &report.arms {
        let colour = match result.arm {
            Arm::None => GREY,
            Arm::Rules | Arm::Precedents | Arm::Both => BLUE,
            Arm::Commonest => LIGHT_GREY,
            Arm::FirstPrecedent => LIGHT_BLUE,
        };
        canvas.bar(result.arm.label(), result.pass_rate, colour);
    }
    canvas.y += 1.25 * ROW;

    canvas.heading("Difference in points, with its 95 % interval");
    let widest = report.comparisons.iter().map(|it| it.interval.high.max(-it.interval.low)).fold(0.0, f64::max);
    let range = DIFFERENCE_RANGES.into_iter().find(|range| widest <= *range).unwrap_or(1.0);
    let ticks = [-1.0, -0.5, 0.0, 0.5, 1.0].map(|part: f64| {
        let label = if part == 0.0 { "0".to_owned() } else { format!("{:+.0}", 100.0 * part * range) };
        (part.midpoint(1.0), label)
    });
    canvas.grid(&ticks, report.comparisons.len());
    for comparison in &report.comparisons {
        canvas.interval(comparison, range);
    }
    canvas.image(&report.summary)
}

/// The pass rates over the length of the history, which doubles from one point to the next.
pub(super) fn render_pooling(pooling: &Pooling) -> String {
    let mut canvas = Canvas { elements: String::new(), y: ROW / 2.0 };
    canvas.heading("Test cases for which the first precedent is right");
    let bottom = canvas.y + CURVES_HEIGHT;
    let y_of = |share: f64| bottom - share * CURVES_HEIGHT;
    let step = (RIGHT - CURVES_LEFT) / pooling.points.len() as f64;
    let x_at = |position: usize| CURVES_LEFT + (position as f64 + 0.5) * step;
    let small = |anchor: &str| format!("fill=\"{MUTED}\" font-size=\"12\" text-anchor=\"{anchor}\"");
    for share in [0.0, 0.25, 0.5, 0.75, 1.0] {
        canvas.line((CURVES_LEFT, y_of(share)), (RIGHT, y_of(share)), GRID, 1);
        canvas.text((CURVES_LEFT - 8.0, y_of(share)), &small("end"), &format!("{:.0} %", 100.0 * share));
    }
    for (position, point) in pooling.points.iter().enumerate() {
        let x = x_at(position);
        canvas.text((x, bottom + 14.0), &small("middle"), &grouped(point.cases as u64));
        canvas.line((x, y_of(point.worst_site)), (x, y_of(point.best_site)), ORANGE, 1);
    }
    let axis = format!("older cases at all {} sites together", pooling.sites);
    canvas.text((CURVES_LEFT.midpoint(RIGHT), bottom + 34.0), &small("middle"), &axis);

    let rates = |rate: fn(&Point) -> f64| Vec::from_iter(pooling.points.iter().map(rate));
    let mut curves = [
        ("pooled", BLUE, rates(|point| point.pooled)),
        ("isolated", ORANGE, rates(|point| point.isolated)),
        ("commonest", GREY, rates(|point| point.commonest)),
    ];
    let last = |rates: &[f64]| rates.last().copied().unwrap_or_default();
    curves.sort_by(|a, b| last(&b.2).total_cmp(&last(&a.2)));
    let mut label_y = 0.0;
    for (label, colour, rates) in &curves {
        canvas.curve(&Vec::from_iter(rates.iter().enumerate().map(|(at, rate)| (x_at(at), y_of(*rate)))), colour);
        label_y = y_of(last(rates)).max(label_y + LINE_HEIGHT);
        let label = format!("{label}, {}", percent(last(rates)));
        canvas.text((RIGHT + 8.0, label_y), &format!("fill=\"{colour}\""), &label);
    }
    canvas.y = bottom + ROW;
    canvas.image(&pooling.summary)
}

/// Draws rows from top to bottom.
struct Canvas {
    elements: String,
    /// The middle of the next row.
    y: f64,
}

/// The position of a share from 0 to 1 of an axis.
fn x_of(share: f64) -> f64 {
    LEFT + share * (RIGHT - LEFT)
}

impl Canvas {
    fn image(&self, description: &str) -> String {
        format!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {WIDTH} {}\" role=\"img\" aria-label=\"{}\" \
             font-family=\"system-ui, sans-serif\" font-size=\"14\">\n{}</svg>",
            self.y + ROW / 2.0,
            escaped(description),
            self.elements
        )
    }

    fn curve(&mut self, positions: &[(f64, f64)], colour: &str) {
        for pair in positions.windows(2) {
            self.line(pair[0], pair[1], colour, 2);
        }
        for (x, y) in positions {
            self.elements += &format!("<circle cx=\"{x:.1}\" cy=\"{y:.1}\" r=\"4\" fill=\"{colour}\"/>\n");
        }
    }

    fn heading(&mut self, heading: &str) {
        self.text((0.0, self.y), &format!("fill=\"{INK}\" font-weight=\"600\""), heading);
        self.y += ROW;
    }

    /// Draws vertical lines behind the next `rows`, with their labels below.
    fn grid(&mut self, ticks: &[(f64, String)], rows: usize) {
        let top = self.y - ROW / 2.0;
        let bottom = top + rows as f64 * ROW;
        for (share, label) in ticks {
            let x = x_of(*share);
            self.line((x, top), (x, bottom), if label == "0" { INK } else { GRID }, 1);
            self.text((x, bottom + 12.0), &format!("fill=\"{MUTED}\" font-size=\"12\" text-anchor=\"middle\""), label);
        }
    }

    fn bar(&mut self, label: &str, share: f64, colour: &str) {
        let top = self.y - BAR / 2.0;
        let width = x_of(share) - LEFT;
        self.elements +=
            &format!("<rect x=\"{LEFT}\" y=\"{top}\" width=\"{width:.1}\" height=\"{BAR}\" fill=\"{colour}\"/>\n");
        self.finish_row(label, &percent(share));
    }

    /// The axis runs from `-range` to `range`.
    fn interval(&mut self, comparison: &Comparison, range: f64) {
        let Comparison { arm, baseline, verdict, difference, interval, .. } = comparison;
        let colour = match verdict {
            Verdict::Gain => GREEN,
            Verdict::Loss => RED,
            Verdict::NoClearGain | Verdict::Inconclusive => MUTED,
        };
        let [low, middle, high] = [interval.low, *difference, interval.high].map(|it| x_of((it / range).midpoint(1.0)));
        self.line((low, self.y), (high, self.y), colour, 3);
        self.elements += &format!("<circle cx=\"{middle:.1}\" cy=\"{}\" r=\"6\" fill=\"{colour}\"/>\n", self.y);
        let label = if *baseline == Arm::Commonest { arm.label().to_owned() } else { comparison.label() };
        self.finish_row(&label, &comparison.figures());
    }

    fn finish_row(&mut self, label: &str, value: &str) {
        self.text((LEFT - 12.0, self.y), &format!("fill=\"{INK}\" text-anchor=\"end\""), label);
        self.text((RIGHT + 12.0, self.y), &format!("fill=\"{INK}\" font-size=\"12\""), value);
        self.y += ROW;
    }

    fn line(&mut self, (x1, y1): (f64, f64), (x2, y2): (f64, f64), colour: &str, width: u8) {
        self.elements += &format!(
            "<line x1=\"{x1:.1}\" y1=\"{y1:.1}\" x2=\"{x2:.1}\" y2=\"{y2:.1}\" stroke=\"{colour}\" \
             stroke-width=\"{width}\"/>\n"
        );
    }

    fn text(&mut self, (x, y): (f64, f64), attributes: &str, text: &str) {
        self.elements += &format!("<text x=\"{x}\" y=\"{y}\" dy=\"0.35em\" {attributes}>{}</text>\n", escaped(text));
    }
}

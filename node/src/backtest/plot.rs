//! Draws the pass rates, and below them each arm's difference from the baseline with its interval.

use super::{
    agent::Arm,
    report::{Comparison, Report, Verdict},
    wording::{escaped, percent, points},
};

const WIDTH: f64 = 720.0;
/// The axes run between these, which leaves room for a label on the left and a value on the right.
const LEFT: f64 = 160.0;
const RIGHT: f64 = 560.0;
const ROW: f64 = 32.0;
const BAR: f64 = 20.0;
/// The ends that the axis of differences may have.
const DIFFERENCE_RANGES: [f64; 5] = [0.1, 0.2, 0.4, 0.6, 1.0];

const INK: &str = "#1f2328";
const MUTED: &str = "#59636e";
const GRID: &str = "#d8dee4";
const LIGHT_GREY: &str = "#c3cad2";
const GREY: &str = "#818b98";
const BLUE: &str = "#0b62c4";
const GREEN: &str = "#1a7f37";
const RED: &str = "#c4262e";

/// An SVG image that needs no style sheet.
pub(super) fn render(report: &Report) -> String {
    let mut canvas = Canvas { elements: String::new(), y: ROW / 2.0 };
    canvas.heading("Test cases passed");
    let ticks = [0.0, 0.25, 0.5, 0.75, 1.0].map(|share| (share, format!("{:.0} %", 100.0 * share)));
    canvas.grid(&ticks, report.arms.len() + 1);
    canvas.bar("commonest answer", report.commonest_answer.pass_rate, LIGHT_GREY);
    for result in &report.arms {
        canvas.bar(result.arm.label(), result.pass_rate, if result.arm == Arm::BASELINE { GREY } else { BLUE });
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
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {WIDTH} {}\" role=\"img\" aria-label=\"{}\" \
         font-family=\"system-ui, sans-serif\" font-size=\"14\">\n{}</svg>",
        canvas.y + ROW / 2.0,
        escaped(&report.summary),
        canvas.elements
    )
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
        let Comparison { arm, verdict, difference, interval, .. } = comparison;
        let colour = match verdict {
            Verdict::Gain => GREEN,
            Verdict::Loss => RED,
            Verdict::NoClearGain | Verdict::Inconclusive => MUTED,
        };
        let [low, middle, high] = [interval.low, *difference, interval.high].map(|it| x_of((it / range).midpoint(1.0)));
        self.line((low, self.y), (high, self.y), colour, 3);
        self.elements += &format!("<circle cx=\"{middle:.1}\" cy=\"{}\" r=\"6\" fill=\"{colour}\"/>\n", self.y);
        let value = format!("{} ({} to {})", points(*difference), points(interval.low), points(interval.high));
        self.finish_row(arm.label(), &value);
    }

    fn finish_row(&mut self, label: &str, value: &str) {
        self.text((LEFT - 12.0, self.y), &format!("fill=\"{INK}\" text-anchor=\"end\""), label);
        self.text((RIGHT + 12.0, self.y), &format!("fill=\"{INK}\" font-size=\"12\""), value);
        self.y += ROW;
    }

    fn line(&mut self, (x1, y1): (f64, f64), (x2, y2): (f64, f64), colour: &str, width: u8) {
        self.elements += &format!(
            "<line x1=\"{x1:.1}\" y1=\"{y1}\" x2=\"{x2:.1}\" y2=\"{y2}\" stroke=\"{colour}\" \
             stroke-width=\"{width}\"/>\n"
        );
    }

    fn text(&mut self, (x, y): (f64, f64), attributes: &str, text: &str) {
        self.elements += &format!("<text x=\"{x}\" y=\"{y}\" dy=\"0.35em\" {attributes}>{}</text>\n", escaped(text));
    }
}

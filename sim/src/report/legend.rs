//! The legend above a plot.

use super::svg::{Anchor, LINE, MARGIN, Svg, WIDTH, text_width};

const SAMPLE_WIDTH: f64 = 30.0;
/// From a sample to its text.
const INNER_GAP: f64 = 6.0;
const OUTER_GAP: f64 = 16.0;

/// How an entry is drawn, with its CSS class.
#[derive(Clone, Copy)]
pub(super) enum Sample<'a> {
    Line(&'a str),
    Dot(&'a str),
}

/// Adds the entries at the bottom of the picture, in as many rows as they need.
pub(super) fn draw<'a>(svg: &mut Svg, entries: impl IntoIterator<Item = (Sample<'a>, &'a str)>) {
    let mut x = WIDTH;
    let mut y = 0.0;
    for (sample, text) in entries {
        let sample_width = if matches!(sample, Sample::Line(_)) { SAMPLE_WIDTH } else { 8.0 };
        let width = sample_width + INNER_GAP + text_width(text);
        if x + width > WIDTH - MARGIN {
            x = MARGIN;
            y = svg.grow(LINE) + LINE / 2.0 + 2.0;
        }
        match sample {
            Sample::Line(class) => svg.path(&[(x, y), (x + sample_width, y)], class),
            Sample::Dot(class) => svg.circle((x + sample_width / 2.0, y), 4.0, class, ""),
        }
        svg.text((x + sample_width + INNER_GAP, y + 4.5), Anchor::Start, "label", text);
        x += width + OUTER_GAP;
    }
}

//! The space-time diagram of lesson propagation: nodes on the vertical axis, time on the horizontal.

use std::collections::BTreeMap;

use super::{
    axis::Axis,
    legend::{self, Sample},
    scale::{Scale, short_time},
    svg::{Anchor, MARGIN, RIGHT, Svg, text_width},
    timeline::Timeline,
};
use crate::{measure::paths::Paths, scenario::Scenario};

/// More nodes than this are drawn as one row a site.
const MAX_ROWS: usize = 100;
/// A lesson that took longer than this to a node is drawn as late, milliseconds.
const LATE_MS: u64 = 60_000;
/// The space between the rows of two sites, which leaves room for their names.
const SITE_GAP: f64 = 12.0;
/// The most room that the names of sites get.
const MAX_NAME_WIDTH: f64 = 200.0;

/// The picture; `None` if no lesson was followed.
pub(super) fn picture(paths: &Paths, scenario: &Scenario, timeline: &Timeline, axis: &Axis) -> Option<String> {
    if paths.lessons.is_empty() {
        return None;
    }
    let by_site = scenario.nodes() > MAX_ROWS;
    let mut svg = Svg::new("How sampled lessons spread");
    svg.text_line("soft", if by_site { "One seed. Each row is a site." } else { "One seed. Each row is a node." });
    let entries = [
        (Sample::Dot("taught"), "lesson taught"),
        (Sample::Line("step"), "delivered within a minute"),
        (Sample::Line("waiting"), "waiting"),
        (Sample::Line("late"), "delivered later"),
    ];
    legend::draw(&mut svg, entries);
    svg.grow(8.0);
    let name_width = scenario.sites.iter().map(|site| text_width(&site.name)).fold(0.0, f64::max);
    let left = MARGIN + name_width.min(MAX_NAME_WIDTH) + 12.0;
    let x = axis.scale((left, RIGHT));
    timeline.draw_rows(&mut svg, &x);

    let rows = if by_site { scenario.sites.len() } else { scenario.nodes() };
    let step = (260.0 / rows as f64).clamp(5.0, 26.0);
    let height = step * rows as f64 + SITE_GAP * scenario.sites.len() as f64;
    let top = svg.grow(height + 6.0) + 6.0;
    let site_of = scenario.site_of_nodes();
    let row = |node: usize| {
        let site = site_of.get(node).copied().unwrap_or_default();
        let index = if by_site { site } else { node };
        top + step * (index as f64 + 0.5) + SITE_GAP * (site as f64 + 0.5)
    };
    timeline.shade_cuts(&mut svg, &x, top, height);
    for (site, spec) in scenario.sites.iter().enumerate() {
        let nodes = scenario.nodes_of(site);
        let middle = (row(nodes.start) + row(nodes.end.saturating_sub(1))) / 2.0;
        svg.text((left - 10.0, middle + 4.5), Anchor::End, "label", &spec.name);
        let shown = if by_site { nodes.start..nodes.start + 1 } else { nodes };
        shown.for_each(|node| svg.line((left, row(node)), (RIGHT, row(node)), "grid"));
    }
    axis.draw(&mut svg, &x);
    draw_paths(&mut svg, paths, scenario.nodes(), &x, row);
    Some(svg.finish())
}

/// `row` gives the vertical position of a node. The other names of a hostile node, from `nodes` on, have none.
fn draw_paths(svg: &mut Svg, paths: &Paths, nodes: usize, x: &Scale, row: impl Fn(usize) -> f64) {
    let taught: BTreeMap<u64, _> = paths.lessons.iter().map(|lesson| (lesson.record, lesson)).collect();
    let mut held_since_ms: BTreeMap<(u64, usize), u64> = BTreeMap::new();
    for step in paths.steps.iter().filter(|step| step.to < nodes && step.from.is_none_or(|from| from < nodes)) {
        let Some(lesson) = taught.get(&step.record) else { continue };
        let from = step.from.unwrap_or(lesson.node);
        let at = x.at(step.at_ms as f64);
        let since_ms = held_since_ms.get(&(step.record, from)).copied().unwrap_or(lesson.at_ms);
        if step.at_ms.saturating_sub(since_ms) > LATE_MS {
            svg.line((x.at(since_ms as f64), row(from)), (at, row(from)), "waiting");
        }
        held_since_ms.entry((step.record, step.to)).or_insert(step.at_ms);
        let class = if step.at_ms - lesson.at_ms > LATE_MS { "late" } else { "step" };
        svg.line((at, row(from)), (at, row(step.to)), class);
        svg.circle((at, row(step.to)), 1.6, class, "");
    }
    for lesson in paths.lessons.iter().filter(|lesson| lesson.node < nodes) {
        let about = format!("taught at node {} at {}", lesson.node, short_time(lesson.at_ms));
        svg.circle((x.at(lesson.at_ms as f64), row(lesson.node)), 3.5, "taught", &about);
    }
}

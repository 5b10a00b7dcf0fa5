//! The shifts and faults of a run, drawn as labelled bars above a plot over time.

use super::{
    labels,
    scale::{Scale, short_time},
    setting::Clock,
    svg::{Anchor, MARGIN, RIGHT, Svg, text_width},
};
use crate::scenario::{
    Fault, FaultKind, Scenario, Shift,
    cuts::{Span, merged},
};

/// Most rows that are drawn; the others are counted.
const MAX_ROWS: usize = 8;
/// Most bars of one fault that comes and goes.
const MAX_BARS: u64 = 400;
/// The most sites that a label names.
const MAX_NAMED_SITES: usize = 3;
const ROW_HEIGHT: f64 = 25.0;
const BAR_HEIGHT: f64 = 6.0;

/// A shift, or the faults of one kind at the same sites.
struct Row {
    label: String,
    class: &'static str,
    spans: Vec<Span>,
}

pub(super) struct Timeline {
    pub clock: Clock,
    rows: Vec<Row>,
    /// When links are cut anywhere.
    cuts: Vec<Span>,
}

impl Timeline {
    /// What happens until `end_ms`.
    pub fn new(scenario: &Scenario, shifts: &[Shift], end_ms: u64) -> Self {
        let shift_row = |shift: &Shift| Row {
            label: format!("working hours at {}", sites(scenario, |node| shift.nodes.contains(&node))),
            class: "awake",
            spans: periodic(shift.at_ms, shift.for_ms, shift.every_ms, end_ms),
        };
        let mut rows: Vec<Row> = shifts.iter().map(shift_row).collect();
        let mut cuts = Vec::new();
        for fault in &scenario.faults {
            let spans = spans(fault, end_ms);
            if fault.kind.is_cut() {
                cuts.extend_from_slice(&spans);
            }
            let label = label(&fault.kind, scenario);
            match rows.iter_mut().find(|row| row.label == label) {
                Some(row) => row.spans.extend(spans),
                None => rows.push(Row { label, class: class(&fault.kind), spans }),
            }
        }
        Self { clock: Clock::Milliseconds, rows, cuts: merged(cuts) }
    }

    /// Partitions whose spans count tasks.
    pub fn of_tasks(cuts: Vec<Span>) -> Self {
        let mut rows = Vec::new();
        if !cuts.is_empty() {
            rows.push(Row { label: "partition".into(), class: "cut", spans: cuts.clone() });
        }
        Self { clock: Clock::Tasks, rows, cuts: merged(cuts) }
    }

    /// Adds the rows at the bottom of the picture. A label stands above its first bar.
    pub fn draw_rows(&self, svg: &mut Svg, x: &Scale) {
        for Row { label, class, spans } in self.rows.iter().take(MAX_ROWS) {
            let y = svg.grow(ROW_HEIGHT) + ROW_HEIGHT - BAR_HEIGHT;
            for &(from, to) in spans {
                let left = x.at(from as f64);
                let about = match self.clock {
                    Clock::Milliseconds => format!("{label} from {} to {}", short_time(from), short_time(to)),
                    Clock::Tasks => format!("{label} from task {} to {to}", from + 1),
                };
                svg.rect((left, y), ((x.at(to as f64) - left).max(3.0), BAR_HEIGHT), class, &about);
            }
            let first_ms = spans.iter().map(|(from, _)| *from).min().unwrap_or(0);
            let left = x.at(first_ms as f64).min(RIGHT - text_width(label)).max(MARGIN);
            svg.text((left, y - 4.0), Anchor::Start, "label", label);
        }
        if self.rows.len() > MAX_ROWS {
            svg.text_line("soft", &format!("and {} more rows of faults", self.rows.len() - MAX_ROWS));
        }
    }

    /// Shades the times at which links are cut, in a plot that begins at `top`.
    pub fn shade_cuts(&self, svg: &mut Svg, x: &Scale, top: f64, height: f64) {
        for &(from, to) in &self.cuts {
            let left = x.at(from as f64);
            svg.rect((left, top), (x.at(to as f64) - left, height), "shade", "links are cut");
        }
    }
}

fn class(kind: &FaultKind) -> &'static str {
    match kind {
        kind if kind.is_hostile() => "hostile-bar",
        kind if kind.is_cut() => "cut",
        _ => "fault",
    }
}

/// A fault in plain words. One that has a single set of nodes says where they are.
fn label(kind: &FaultKind, scenario: &Scenario) -> String {
    let name = labels::fault(kind);
    match kind.sets()[..] {
        [nodes] if scenario.sites.len() > 1 => format!("{name} at {}", sites(scenario, |node| nodes.contains(&node))),
        _ => name.to_owned(),
    }
}

/// The names of the sites that have one of the nodes, or their number if they are many.
fn sites(scenario: &Scenario, is_included: impl Fn(usize) -> bool) -> String {
    let has_node = |site: &usize| scenario.nodes_of(*site).any(&is_included);
    let names: Vec<&str> = (0..scenario.sites.len()).filter(has_node).map(|site| &*scenario.sites[site].name).collect();
    if names.len() > MAX_NAMED_SITES { format!("{} sites", names.len()) } else { names.join(", ") }
}

/// When a fault is on.
fn spans(fault: &Fault, end_ms: u64) -> Vec<Span> {
    let end = match fault.kind {
        FaultKind::Join { .. } | FaultKind::Leave { .. } => fault.at_ms,
        _ => fault.end_ms().unwrap_or(end_ms).min(end_ms),
    };
    let FaultKind::Flapping { down_ms, up_ms, .. } = fault.kind else { return vec![(fault.at_ms, end)] };
    periodic(fault.at_ms, down_ms, down_ms + up_ms, end)
}

/// Spans of `for_ms` that begin once in each period, or a single span if there are too many to draw.
fn periodic(from_ms: u64, for_ms: u64, period_ms: u64, end_ms: u64) -> Vec<Span> {
    if end_ms.saturating_sub(from_ms) / period_ms > MAX_BARS {
        return vec![(from_ms, end_ms)];
    }
    let starts = (0..).map(|n| from_ms + n * period_ms).take_while(|at| *at < end_ms);
    starts.map(|at| (at, (at + for_ms).min(end_ms))).collect()
}

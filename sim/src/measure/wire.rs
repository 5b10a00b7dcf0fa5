//! Metrics of the estimated traffic at the nodes' network interfaces.

use super::RunFigures;
use crate::scenario::{
    Scenario,
    cuts::{self, Span},
};

/// The traffic in the period that one metric covers.
#[derive(Debug)]
struct Window {
    figure: &'static str,
    spans: Vec<Span>,
    bytes: u64,
    /// The time for which each node ran, added up.
    node_ms: u64,
}

#[derive(Debug)]
pub(super) struct Wire {
    windows: Vec<Window>,
    sampled_ms: u64,
    total_bytes: u64,
}

impl Wire {
    pub fn new(scenario: &Scenario) -> Self {
        let window = |figure, spans| Window { figure, spans, bytes: 0, node_ms: 0 };
        let start_ms = scenario.workload.start_ms;
        // The first half of the idle time is left for the nodes to find each other.
        let windows = vec![
            window("wire.rate", vec![(0, u64::MAX)]),
            window("wire.idle_rate", vec![(start_ms / 2, start_ms)]),
            window("wire.rate.during", cuts::measured(scenario)),
        ];
        Self { windows, sampled_ms: 0, total_bytes: 0 }
    }

    pub fn sample(&mut self, at_ms: u64, total_bytes: u64, running: usize) {
        for window in &mut self.windows {
            if cuts::latest(&window.spans, self.sampled_ms).is_some_and(|(_, end_ms)| at_ms <= end_ms) {
                window.bytes += total_bytes.saturating_sub(self.total_bytes);
                window.node_ms += running as u64 * at_ms.saturating_sub(self.sampled_ms);
            }
        }
        self.sampled_ms = at_ms;
        self.total_bytes = total_bytes;
    }

    pub fn report(&self, run: &mut RunFigures) {
        if self.sampled_ms > 0 {
            run.figures.insert("wire.bytes".into(), self.total_bytes as f64);
        }
        for window in self.windows.iter().filter(|window| window.node_ms > 0) {
            run.figures.insert(window.figure.into(), window.bytes as f64 * 1000.0 / window.node_ms as f64);
        }
    }
}

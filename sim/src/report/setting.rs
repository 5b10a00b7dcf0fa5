//! What differs between the report of a simulation and that of a researcher's own agent.

use crate::scenario::{Scenario, units::duration_text};

/// What the times of curves and faults count.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Clock {
    Milliseconds,
    Tasks,
}

pub(super) struct Setting {
    pub clock: Clock,
    /// The sites and the amount of work, in words.
    pub size: String,
    /// HTML.
    pub how_to_repeat: &'static str,
}

impl Setting {
    pub fn of(scenario: &Scenario) -> Self {
        let work = duration_text(scenario.run.duration_ms);
        Self {
            clock: Clock::Milliseconds,
            size: format!("{} nodes at {} sites · {work} of work", scenario.nodes(), scenario.sites.len()),
            how_to_repeat: "Run it again with <code>folklore-sim run scenario.toml</code>; the same program and file \
                            give the same digests.",
        }
    }
}

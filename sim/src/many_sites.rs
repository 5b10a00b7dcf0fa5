//! What a fleet spends on models after a heal, when every site has rewritten the same playbook.
//!
//! This is a discrete-event model of its own, which runs no [`folklore_protocol::Node`] and no model. It leaves each
//! choice of a judge or a merger to [`folklore_protocol::duties`], and drives those functions as the daemon does.

mod baseline;
mod duties;
mod fleet;
mod judging;
mod merging;
mod network;
mod records;
mod replica;
mod report;
mod scheduler;

use serde::Serialize;

pub use self::report::{Calls, CallsSummary, Outcome, Report, Row, Violation};
use self::{baseline::Baseline, duties::Duties, fleet::Fleet};

/// How the sites divide the work.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Strategy {
    /// The protocol chooses judges and mergers.
    Folklore,
    /// Every site judges every version, and the first author merges all of them in turn.
    Baseline,
}

/// What goes wrong after the heal.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct Faults {
    /// The fleet splits into three sides for five minutes.
    pub partition: bool,
    /// A fifth of the sites crash, and half of those never return.
    pub crashes: bool,
    /// The models of a tenth of the sites never answer.
    pub silent: bool,
}

/// Everything that decides a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Setup {
    /// The number of sites, at least 2.
    pub sites: usize,
    /// How they divide the work.
    pub strategy: Strategy,
    /// What goes wrong. Both strategies meet the same faults.
    pub faults: Faults,
    /// The rival playbooks that fit the prompt of one merge, at least 2.
    pub fan_in: usize,
    /// Decides every random choice.
    pub seed: u64,
}

/// Runs a fleet from the heal until no site has anything left to do.
pub fn run(setup: &Setup) -> Outcome {
    match setup.strategy {
        Strategy::Folklore => Fleet::new(setup, Duties::for_sites(setup)).run(),
        Strategy::Baseline => Fleet::new(setup, Baseline::for_sites(setup)).run(),
    }
}

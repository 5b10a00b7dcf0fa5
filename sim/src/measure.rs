//! Computes metrics, time series and lesson propagation paths from a run's [`Observed`] events.
//!
//! Events are not retained. The state is one entry per record, one bit per node and record, one entry per family and
//! site, one per graded run, and at most [`MAX_STEPS`] points per series.

pub mod attempts;
pub mod healing;
mod heals;
pub mod histogram;
pub mod holding;
mod outdated;
pub mod paths;
pub mod stats;
pub mod summary;
pub mod traffic;
mod trials;
mod windows;
mod wire;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{
    observe::{Observed, Observer, Sample},
    scenario::{Arm, Scenario},
};
use attempts::Attempts;
use heals::Heals;
use holding::Holding;
use outdated::Outdated;
use paths::{Following, Paths};
use traffic::Traffic;
use trials::Trials;
use wire::Wire;

/// Most steps of a curve; a finer `step` is made coarser.
pub const MAX_STEPS: u64 = 2_000;

/// The phases of a run: before, during and after its cuts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    /// Until the first cut.
    Before,
    /// While links are cut.
    During,
    /// For a while after that.
    After,
}

impl Phase {
    /// All of them.
    pub const ALL: [Self; 3] = [Self::Before, Self::During, Self::After];

    /// Its name in reports.
    pub fn name(self) -> &'static str {
        match self {
            Self::Before => "before",
            Self::During => "during",
            Self::After => "after",
        }
    }
}

/// When the phases are, around one span of cuts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Phases {
    during: Option<(u64, u64)>,
    after_ms: u64,
}

impl Phases {
    /// Around all the cuts of a scenario together.
    pub fn of(scenario: &Scenario) -> Self {
        Self { during: scenario.during(), after_ms: scenario.measure.after_ms }
    }

    /// The phase at a time, milliseconds; `None` when the one after is over, or where nothing is ever cut.
    pub fn at(&self, at_ms: u64) -> Option<Phase> {
        let (begin, end) = self.during?;
        match at_ms {
            at if at < begin => Some(Phase::Before),
            at if at < end => Some(Phase::During),
            at if at < end + self.after_ms => Some(Phase::After),
            _ => None,
        }
    }

    /// When the cuts begin, milliseconds.
    pub fn begin_ms(&self) -> Option<u64> {
        self.during.map(|(begin, _)| begin)
    }

    /// When they have healed, milliseconds.
    pub fn heal_ms(&self) -> Option<u64> {
        self.during.map(|(_, end)| end)
    }
}

/// What one run came to.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct RunFigures {
    /// Figures by name, those that this run has; see [`crate::figures`].
    pub figures: BTreeMap<String, f64>,
    /// Curves by name.
    pub curves: BTreeMap<String, Curve>,
    /// Paths of some lessons, for a space-time diagram.
    pub paths: Paths,
    /// When faults began and ended, milliseconds: the fault's place in the scenario, and whether it began.
    pub faults: Vec<(u64, usize, bool)>,
}

/// Values over time.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Curve {
    /// Times, milliseconds, ascending. Of a curve over steps, where each step ends.
    pub at_ms: Vec<u64>,
    /// The value at each; `None` where there is none.
    pub values: Vec<Option<f64>>,
}

/// Watches one run.
#[derive(Debug)]
pub struct Meter {
    arm: Arm,
    attempts: Attempts,
    holding: Holding,
    heals: Heals,
    traffic: Traffic,
    wire: Wire,
    outdated: Outdated,
    trials: Trials,
    /// The figures that a run reports once, at its end.
    totals: Vec<(&'static str, usize)>,
    following: Following,
    faults: Vec<(u64, usize, bool)>,
    converged: bool,
    end_ms: u64,
}

impl Meter {
    /// Before the run.
    pub fn new(scenario: &Scenario, arm: Arm) -> Self {
        let phases = Phases::of(scenario);
        let whole = scenario.run.duration_ms + scenario.run.settle_ms;
        let step_ms = scenario.measure.step_ms.max(whole.div_ceil(MAX_STEPS));
        Self {
            arm,
            attempts: Attempts::new(scenario, phases, step_ms),
            holding: Holding::new(scenario, step_ms),
            heals: Heals::new(scenario),
            traffic: Traffic::default(),
            wire: Wire::new(scenario),
            outdated: Outdated::default(),
            trials: Trials::default(),
            totals: Vec::new(),
            following: Following::new(phases),
            faults: Vec::new(),
            converged: false,
            end_ms: whole,
        }
    }

    /// Leaves out a node that is not a member, as hostile nodes are left out.
    pub(crate) fn exclude(&mut self, node: usize) {
        self.attempts.hostile[node] = true;
        self.holding.hostile[node] = true;
    }

    /// Whether the honest nodes held the same when it was last looked.
    pub fn converged(&self) -> bool {
        self.converged
    }

    fn advance(&mut self, at_ms: u64) {
        self.holding.advance(at_ms);
        self.heals.advance(at_ms, &self.holding, self.converged);
    }

    /// What it came to.
    pub fn finish(mut self) -> RunFigures {
        self.advance(self.end_ms);
        let mut run = RunFigures { paths: self.following.paths, faults: self.faults, ..RunFigures::default() };
        self.attempts.report(&mut run);
        self.outdated.report(&mut run);
        self.trials.report(&mut run);
        run.figures.extend(self.totals.iter().map(|(name, total)| (name.to_string(), *total as f64)));
        self.wire.report(&mut run);
        // Where nothing travels between nodes there is nothing to say of how it does.
        if matches!(self.arm, Arm::Folklore | Arm::Isolated | Arm::Real) {
            self.holding.report(&mut run);
            self.heals.report(self.end_ms, &mut run);
        }
        // Traffic between processes is encrypted, so its size is known but its kind is not.
        if self.arm != Arm::Real {
            self.traffic.report(&mut run, self.holding.taught(), self.holding.delivered());
        }
        run
    }
}

impl Observer for Meter {
    fn see(&mut self, at_ms: u64, what: Observed) {
        self.advance(at_ms);
        match what {
            Observed::Sent { .. } | Observed::Lost { .. } | Observed::Duplicate { .. } => self.traffic.see(&what),
            Observed::FaultBegan { fault } => self.faults.push((at_ms, fault, true)),
            Observed::FaultEnded { fault } => self.faults.push((at_ms, fault, false)),
            Observed::Converged => {
                self.converged = true;
                self.heals.see(at_ms, &what, None, &self.holding);
            }
            Observed::Diverged => self.converged = false,
            _ => {
                self.attempts.see(at_ms, &what, &self.holding);
                self.following.see(at_ms, &what);
                let change = self.holding.see(at_ms, &what);
                self.heals.see(at_ms, &what, change, &self.holding);
            }
        }
    }

    fn sample(&mut self, at_ms: u64, sample: Sample) {
        match sample {
            Sample::Corrected => self.outdated.corrected(),
            Sample::Advice { outdated_ms } => self.outdated.given(outdated_ms),
            Sample::Wire { total_bytes, running } => self.wire.sample(at_ms, total_bytes, running),
            Sample::Graded { has_passed } => self.trials.graded(has_passed),
            Sample::ResultsPublished => self.trials.published(),
            Sample::Judged { effect, is_stopped, caught_after_runs } => {
                self.trials.judged(effect, is_stopped, caught_after_runs);
            }
            Sample::Playbook { revisions, current, overruled } => {
                self.totals.extend([
                    ("rules.revisions", revisions),
                    ("rules.current", current),
                    ("rules.overruled", overruled),
                ]);
            }
        }
    }
}

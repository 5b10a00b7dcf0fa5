//! The released entry point, which takes a scenario without options.

use super::{RunEnd, RunError, run_study};
use crate::{
    observe::Observer,
    scenario::{Arm, Scenario},
};

/// Like [`run_study`], with the default options.
///
/// # Errors
/// As [`run_study`].
#[deprecated(note = "use `run_study`")]
pub fn run(scenario: &Scenario, arm: Arm, seed: u64, observer: &mut dyn Observer) -> Result<RunEnd, RunError> {
    run_study(&scenario.clone().into(), arm, seed, observer)
}

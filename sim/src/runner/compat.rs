//! The released engine, which takes a scenario without options.

use super::{Ending, simulate};
use crate::{
    observe::Observer,
    scenario::{Arm, Scenario},
};

/// Like [`simulate`], with the default options.
#[deprecated(note = "use `simulate`")]
pub fn shipped(scenario: &Scenario, arm: Arm, seed: u64, observer: &mut dyn Observer) -> Result<Ending, String> {
    simulate(&scenario.clone().into(), arm, seed, observer)
}

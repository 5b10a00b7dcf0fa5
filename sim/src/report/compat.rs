//! The released report, which has no baselines.

use std::{io, path::Path};

use super::write_study;
use crate::{results::Results, scenario::Scenario};

/// Like [`write_study`], without baselines.
#[deprecated(note = "use `write_study`")]
pub fn write(directory: &Path, results: &Results, scenario: &Scenario) -> io::Result<()> {
    write_study(directory, &results.clone().into(), scenario)
}

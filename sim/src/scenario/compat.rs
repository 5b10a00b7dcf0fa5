//! The released functions that read and write a file without its options.

use std::path::Path;

use super::{Scenario, ScenarioError, Study};

impl Scenario {
    /// Like [`Study::parse`], but discards the file's [`Options`](super::Options).
    #[deprecated(note = "use `Study::parse`")]
    pub fn parse(name: &str, text: &str) -> Result<Self, ScenarioError> {
        Study::parse(name, text).map(|study| study.scenario)
    }

    /// Like [`Study::load`], but discards the file's [`Options`](super::Options).
    #[deprecated(note = "use `Study::load`")]
    pub fn load(path: &Path) -> Result<Self, ScenarioError> {
        Study::load(path).map(|study| study.scenario)
    }

    /// The inverse of [`Scenario::parse`]. Omits default values.
    #[deprecated(note = "use `Study::to_toml`")]
    pub fn to_toml(&self) -> String {
        Study::from(self.clone()).to_toml()
    }
}

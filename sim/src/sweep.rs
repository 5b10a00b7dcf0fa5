//! Sweeps: one scenario, repeated on the same seeds with several values of one or two numeric parameters.

use std::str::FromStr;

use serde::Serialize;

use crate::{
    results::{FORMAT, StudyResults},
    scenario::{Scenario, ScenarioError, units},
};

/// Most values of one sweep, so that their labels fit on a plot.
const MAX_VALUES: usize = 20;
/// Longer than any path that a scenario file can have.
const MAX_PATH_BYTES: usize = 100;

/// A parameter and its values, parsed from `PATH=VALUE,VALUE,…`.
#[derive(Debug, Clone, PartialEq)]
pub struct Sweep {
    parameter: String,
    /// As typed and as a number, ascending.
    values: Vec<(String, f64)>,
}

/// Why a sweep cannot be run.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum SweepError {
    /// The text has no valid path before its `=`.
    #[error("expected PATH=VALUE,VALUE,…, such as fault.0.for=1h,4h,8h or agents.follow=0.5,1")]
    Syntax,
    /// Too few or too many values.
    #[error("give from 2 to {MAX_VALUES} values, separated by commas")]
    Count,
    /// A value cannot be placed on an axis.
    #[error("\"{0}\" is not a number, a percentage, a duration (90s), a size (64KiB) or a rate (10Mbit/s)")]
    NotNumeric(String),
    /// Two values are the same quantity.
    #[error("{0} and {1} are the same value")]
    Repeated(String, String),
    /// The scenario has no such parameter, or does not allow the value.
    #[error("{parameter} = {value}: {reason}")]
    #[non_exhaustive]
    Refused {
        /// The parameter's path.
        parameter: String,
        /// The value, as typed.
        value: String,
        /// What the scenario expects instead.
        reason: String,
    },
}

impl FromStr for Sweep {
    type Err = SweepError;

    fn from_str(text: &str) -> Result<Self, SweepError> {
        let (parameter, values) = text.split_once('=').ok_or(SweepError::Syntax)?;
        let parameter = parameter.trim();
        if parameter.len() > MAX_PATH_BYTES || parameter.split('.').any(str::is_empty) {
            return Err(SweepError::Syntax);
        }
        if !(2..=MAX_VALUES).contains(&values.split(',').count()) {
            return Err(SweepError::Count);
        }
        let value = |text: &str| match quantity(text) {
            Some(number) => Ok((text.to_owned(), number)),
            None => Err(SweepError::NotNumeric(text.into())),
        };
        let mut values = values.split(',').map(str::trim).map(value).collect::<Result<Vec<_>, _>>()?;
        values.sort_by(|a, b| a.1.total_cmp(&b.1));
        match values.windows(2).find(|pair| pair[0].1 == pair[1].1) {
            Some(pair) => Err(SweepError::Repeated(pair[0].0.clone(), pair[1].0.clone())),
            None => Ok(Self { parameter: parameter.into(), values }),
        }
    }
}

/// A value in its base unit: seconds, bytes, bytes per second, or a share of 1.
fn quantity(text: &str) -> Option<f64> {
    let (sign, rest) = text.strip_prefix('-').map_or((1.0, text), |rest| (-1.0, rest));
    let plain = rest.parse::<f64>().ok().filter(|number| number.is_finite());
    let size = plain
        .or_else(|| Some(units::duration_ms(rest)? as f64 / 1000.0))
        .or_else(|| Some(rest.strip_suffix('%')?.trim().parse::<f64>().ok()? / 100.0))
        .or_else(|| Some(units::rate_bytes_per_s(rest)? as f64));
    size.map(|size| sign * size)
}

impl Sweep {
    /// The parameter's path in the scenario file.
    pub fn parameter(&self) -> &str {
        &self.parameter
    }

    /// The values as typed, ascending.
    pub fn values(&self) -> impl ExactSizeIterator<Item = &str> {
        self.values.iter().map(|(value, _)| value.as_str())
    }

    /// Each value, in ascending order, with the scenario file `text` parsed as if it had that value.
    pub fn scenarios(&self, name: &str, text: &str) -> Result<Vec<(&str, Scenario)>, SweepError> {
        self.scenarios_with(name, text, &[])
    }

    /// Like [`Sweep::scenarios`], with other parameters set too: `(path, value)`.
    pub fn scenarios_with(
        &self,
        name: &str,
        text: &str,
        others: &[(&str, &str)],
    ) -> Result<Vec<(&str, Scenario)>, SweepError> {
        let scenario = |value: &str| {
            let settings = [&[(self.parameter(), value)], others].concat();
            Scenario::parse_with(name, text, &settings).map_err(|error| {
                // The new value is on no line of the file.
                let reason = if let ScenarioError::At { message, .. } = error { message } else { error.to_string() };
                SweepError::Refused { parameter: self.parameter.clone(), value: value.into(), reason }
            })
        };
        self.values.iter().map(|(value, _)| Ok((value.as_str(), scenario(value)?))).collect()
    }

    /// Pairs the values with their results, which are in the order of [`Sweep::scenarios`] and may end early.
    pub fn results(&self, figure: &str, results: Vec<StudyResults>) -> SweepResults {
        let point = |((value, number), results)| SweepPoint { value, number, results };
        let points = self.values.iter().cloned().zip(results).map(point).collect();
        SweepResults { format: FORMAT, parameter: self.parameter.clone(), figure: figure.into(), points }
    }

    /// Pairs the values with the sweeps of another parameter that ran at each of them, which may end early.
    pub fn grid(&self, sweeps: Vec<SweepResults>) -> GridResults {
        let row = |((value, number), sweep)| GridRow { value, number, sweep };
        let sweeps = self.values.iter().cloned().zip(sweeps).map(row).collect();
        GridResults { format: FORMAT, parameter: self.parameter.clone(), sweeps }
    }
}

/// The results of sweeping two parameters together, as stored in `sweep.json`.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[non_exhaustive]
pub struct GridResults {
    /// [`FORMAT`].
    pub format: u32,
    /// The second parameter's path in the scenario file.
    pub parameter: String,
    /// One for each of its values, ascending.
    pub sweeps: Vec<GridRow>,
}

/// The sweep of the first parameter at one value of the second.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[non_exhaustive]
pub struct GridRow {
    /// The second parameter's value, as typed.
    pub value: String,
    /// That value in its base unit.
    pub number: f64,
    /// The results for each value of the first parameter.
    pub sweep: SweepResults,
}

/// The results of a sweep, as stored in `sweep.json`.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[non_exhaustive]
pub struct SweepResults {
    /// [`FORMAT`].
    pub format: u32,
    /// The parameter's path in the scenario file.
    pub parameter: String,
    /// The metric that reports plot.
    pub figure: String,
    /// The finished values, ascending.
    pub points: Vec<SweepPoint>,
}

/// The results of one value of a sweep.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[non_exhaustive]
pub struct SweepPoint {
    /// The value, as typed.
    pub value: String,
    /// The value in its base unit: seconds, bytes, bytes per second, or a share of 1.
    pub number: f64,
    /// What `run` reports for this value.
    pub results: StudyResults,
}

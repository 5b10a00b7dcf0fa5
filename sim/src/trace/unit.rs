//! The unit of a trace's times.

use std::fmt;

use super::{TraceError, rows::Row};
use crate::scenario::units::duration_text;

/// Later than any Unix time in seconds, and earlier than any recent one in milliseconds.
const MIN_UNIX_MILLISECONDS: f64 = 1e11;
/// Later than any Unix time.
const MAX_TIME_MS: f64 = 1e14;

/// A unit, by how it became known.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Unit {
    /// The scenario or the header gives its length in milliseconds.
    Stated(u64),
    /// The first time is too large for seconds.
    UnixMilliseconds,
    /// Nothing shows the unit.
    AssumedSeconds,
}

impl Unit {
    /// The unit of a column that starts with the number `first`.
    pub fn of(stated_ms: Option<u64>, first: Option<f64>) -> Self {
        match (stated_ms, first) {
            (Some(ms), _) => Self::Stated(ms),
            (None, Some(first)) if first >= MIN_UNIX_MILLISECONDS => Self::UnixMilliseconds,
            (None, _) => Self::AssumedSeconds,
        }
    }

    pub fn ms(self) -> u64 {
        match self {
            Self::Stated(ms) => ms,
            Self::UnixMilliseconds => 1,
            Self::AssumedSeconds => 1_000,
        }
    }

    /// Reads a point in time. A column that mixes Unix times in seconds and in milliseconds is refused.
    pub fn time_ms(self, row: &Row<'_>, column: usize) -> Result<u64, TraceError> {
        if self == Self::UnixMilliseconds && row.number(column).is_none_or(|time| time < MIN_UNIX_MILLISECONDS) {
            return Err(row.unexpected(column, "a Unix time in milliseconds, as in the first row,"));
        }
        self.length_ms(row, column)
    }

    /// Reads a length of time.
    pub fn length_ms(self, row: &Row<'_>, column: usize) -> Result<u64, TraceError> {
        match row.number(column).map(|number| number * self.ms() as f64) {
            Some(ms) if ms < MAX_TIME_MS => Ok(ms.round() as u64),
            _ => Err(row.unexpected(column, &format!("a time in {}, such as 1400 or 12.5,", self.name()))),
        }
    }

    fn name(self) -> String {
        match self.ms() {
            1 => "milliseconds".into(),
            1_000 => "seconds".into(),
            ms => format!("units of {}", duration_text(ms)),
        }
    }
}

impl fmt::Display for Unit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let source = match self {
            Self::Stated(_) => "",
            Self::UnixMilliseconds => " (assumed from their size)",
            Self::AssumedSeconds => r#" (assumed; otherwise set [contacts] unit, such as "1ms")"#,
        };
        write!(f, "times in {}{source}", self.name())
    }
}

//! Wall-clock timestamps: Unix milliseconds in memory, ISO 8601 UTC strings in JSON.

use std::{
    borrow::Cow,
    fmt,
    str::FromStr,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use time::{UtcDateTime, format_description::BorrowedFormatItem, macros::format_description};

/// The last millisecond of the year 9999. Later timestamps are clamped to it for display.
const MAX_MS: u64 = 253_402_300_799_999;
const FORMAT: &[BorrowedFormatItem<'_>] =
    format_description!("[year]-[month]-[day]T[hour]:[minute]:[second].[subsecond digits:3]Z");

/// Milliseconds since the Unix epoch. Serialised as a string such as `2026-11-30T16:05:38.000Z`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TimeMs(pub u64);

impl TimeMs {
    /// The current system time.
    pub fn now() -> Self {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        Self(u64::try_from(since.as_millis()).unwrap_or(MAX_MS))
    }
}

/// The string is not in the format that [`TimeMs`] writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("invalid timestamp: expected the form 2026-11-30T16:05:38.000Z")]
pub struct ParseTimeError;

impl fmt::Display for TimeMs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let time = UtcDateTime::UNIX_EPOCH + Duration::from_millis(self.0.min(MAX_MS));
        f.write_str(&time.format(FORMAT).map_err(|_| fmt::Error)?)
    }
}

impl FromStr for TimeMs {
    type Err = ParseTimeError;

    fn from_str(text: &str) -> Result<Self, ParseTimeError> {
        let parsed = UtcDateTime::parse(text, FORMAT).map_err(|_| ParseTimeError)?;
        let time = Self(u64::try_from(parsed.unix_timestamp_nanos() / 1_000_000).map_err(|_| ParseTimeError)?);
        // Accept only the canonical form; the parser also allows a signed year.
        if time.to_string() == text { Ok(time) } else { Err(ParseTimeError) }
    }
}

impl Serialize for TimeMs {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for TimeMs {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(de::Error::custom)
    }
}

impl JsonSchema for TimeMs {
    fn schema_name() -> Cow<'static, str> {
        "Timestamp".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({"type": "string", "format": "date-time", "description": "A time in UTC, with milliseconds."})
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn known_moments_read_as_iso_8601() {
        for (ms, text) in [
            (0, "1970-01-01T00:00:00.000Z"),
            (951_782_399_999, "2000-02-28T23:59:59.999Z"),
            (951_782_400_000, "2000-02-29T00:00:00.000Z"),
            (1_700_000_000_123, "2023-11-14T22:13:20.123Z"),
            (MAX_MS, "9999-12-31T23:59:59.999Z"),
        ] {
            assert_eq!(TimeMs(ms).to_string(), text);
            assert_eq!(text.parse(), Ok(TimeMs(ms)));
        }
        assert_eq!(TimeMs(u64::MAX).to_string(), "9999-12-31T23:59:59.999Z");
    }

    #[test]
    fn what_is_no_time_is_refused() {
        for text in [
            "",
            "2026",
            "2026-02-30T00:00:00.000Z",
            "2026-13-01T00:00:00.000Z",
            "2026-01-01T24:00:00.000Z",
            "2026-01-01 00:00:00.000Z",
            "1969-12-31T00:00:00.000Z",
            "2026-01-01T00:00:00.000+01",
            "ééééééééééééé",
        ] {
            assert_eq!(text.parse::<TimeMs>(), Err(ParseTimeError), "{text}");
        }
    }

    proptest! {
        #[test]
        fn every_time_reads_back(ms in 0..=MAX_MS) {
            prop_assert_eq!(TimeMs(ms).to_string().parse(), Ok(TimeMs(ms)));
        }
    }
}

//! Reads the timestamps that logs and tracing platforms write.
//!
//! Each value is read alone, so only unambiguous spellings count. A table's dates have a more lenient reader, which
//! sees the whole column and takes `45306` or `01/02/2024` for a day.

use serde_json::Value;
use time::{OffsetDateTime, format_description::well_known::Rfc3339};

/// September 2001. An earlier count is a duration, an index or a date without separators.
const MIN_EPOCH_MS: f64 = 1e12;
/// November 2286. The range spans less than a factor of 1,000, so at most one unit fits a count.
const MAX_EPOCH_MS: f64 = 1e13;
/// A second, a millisecond, a microsecond and a nanosecond.
const UNITS_MS: [f64; 4] = [1e3, 1.0, 1e-3, 1e-6];

/// Milliseconds since 1970, from ISO 8601 or from a count in any usual unit. A time without a zone is in UTC.
pub(crate) fn epoch_ms(value: &Value) -> Option<u64> {
    let Some(text) = value.as_str().map(str::trim) else { return from_count(value.as_f64()?) };
    match text.parse() {
        Ok(count) => from_count(count),
        Err(_) => from_iso(text),
    }
}

fn from_count(count: f64) -> Option<u64> {
    let ms = UNITS_MS.iter().map(|unit| count * unit).find(|ms| (MIN_EPOCH_MS..MAX_EPOCH_MS).contains(ms))?;
    Some(ms.round() as u64)
}

fn from_iso(text: &str) -> Option<u64> {
    let text = text.trim_end_matches("UTC").trim_end();
    let (date, time) = text.split_once(['T', ' ']).unwrap_or((text, "00:00"));
    let (clock, zone) = time.split_at(time.find(['Z', 'z', '+', '-']).unwrap_or(time.len()));
    let clock = clock.trim();
    let seconds = if clock.len() == "hh:mm".len() { ":00" } else { "" };
    let zone = match zone.replace(':', "").split_at_checked("+hh".len()) {
        Some((hours, "")) => format!("{hours}:00"),
        Some((hours, minutes)) => format!("{hours}:{minutes}"),
        None if zone.is_empty() => "Z".to_owned(),
        None => zone.to_owned(),
    };
    let moment = OffsetDateTime::parse(&format!("{date}T{clock}{seconds}{zone}"), &Rfc3339).ok()?;
    u64::try_from(moment.unix_timestamp_nanos() / 1_000_000).ok()
}

//! The days and periods of the statistics, in UTC.

use std::ops::RangeInclusive;

use crate::api::TimeMs;

pub(super) const DAY_MS: u64 = 86_400_000;

/// Days since the Unix epoch.
pub(super) type Day = u64;

pub(super) fn day_of(time: TimeMs) -> Day {
    time.0 / DAY_MS
}

/// The last `days` days, including today. `days` must be positive.
pub(super) fn period(now: TimeMs, days: u64) -> RangeInclusive<Day> {
    let today = day_of(now);
    today.saturating_sub(days - 1)..=today
}

/// The time at which the last `days` days began.
pub(super) fn first_ms(now: TimeMs, days: u64) -> u64 {
    period(now, days).start() * DAY_MS
}

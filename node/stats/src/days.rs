//! The days and periods of the statistics, in UTC.

use std::ops::RangeInclusive;

use folklore_api::TimeMs;

pub(crate) const DAY_MS: u64 = 86_400_000;

/// The steps of one project's or agent's trend, which must tell apart changes that are seconds or weeks from each other.
const FINE_STEPS_SECONDS: [u64; 10] = [1, 5, 15, 30, 60, 300, 900, 3_600, 10_800, 21_600];
/// A point with fewer runs is mostly noise.
const RUNS_PER_POINT: u64 = 8;
const MIN_POINTS: u64 = 6;
const MAX_POINTS: u64 = 72;

/// Days since the Unix epoch.
pub(crate) type Day = u64;

pub(crate) fn day_of(time: TimeMs) -> Day {
    time.0 / DAY_MS
}

/// The last `days` days, including today. `days` must be positive.
pub(crate) fn period(now: TimeMs, days: u64) -> RangeInclusive<Day> {
    let today = day_of(now);
    today.saturating_sub(days - 1)..=today
}

/// The time at which the last `days` days began.
pub(crate) fn first_ms(now: TimeMs, days: u64) -> u64 {
    period(now, days).start() * DAY_MS
}

/// The time between the points of a trend, in milliseconds, that suits this many runs. It is a day at most.
pub(crate) fn step_for_runs(runs: usize, span_ms: u64) -> u64 {
    let points = (runs as u64 / RUNS_PER_POINT).clamp(MIN_POINTS, MAX_POINTS);
    let mut steps_ms = FINE_STEPS_SECONDS.into_iter().map(|seconds| seconds * 1000);
    steps_ms.find(|step_ms| span_ms / step_ms < points).unwrap_or(DAY_MS)
}

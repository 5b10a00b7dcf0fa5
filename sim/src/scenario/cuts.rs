//! The times at which a scenario's links are cut, and at which they heal.

use super::{Fault, FaultKind, Scenario};

/// A start and an end, in milliseconds.
pub(crate) type Span = (u64, u64);

/// When a fault is in effect before `until_ms`, ascending.
pub(super) fn of_fault(fault: &Fault, until_ms: u64) -> impl DoubleEndedIterator<Item = Span> {
    let end_ms = fault.end_ms().unwrap_or(until_ms).min(until_ms);
    let length_ms = end_ms.saturating_sub(fault.at_ms);
    let (down_ms, up_ms) = match fault.kind {
        FaultKind::Flapping { down_ms, up_ms, .. } => (down_ms, up_ms),
        _ => (length_ms, 0),
    };
    let period_ms = (down_ms + up_ms).max(1);
    let starts = (0..length_ms.div_ceil(period_ms)).map(move |n| fault.at_ms + n * period_ms);
    starts.map(move |start_ms| (start_ms, (start_ms + down_ms).min(end_ms)))
}

/// When any link is cut before `until_ms`, ascending.
fn all(scenario: &Scenario, until_ms: u64) -> Vec<Span> {
    let faults = scenario.faults.iter().filter(|fault| fault.kind.is_cut());
    merged(faults.flat_map(|fault| of_fault(fault, until_ms)).collect())
}

/// The spans of the phase "during", ascending: that of `[measure]`, or else each cut.
pub(crate) fn measured(scenario: &Scenario) -> Vec<Span> {
    scenario.measure.during.map_or_else(|| all(scenario, scenario.run.duration_ms), |span| vec![span])
}

/// When the measured cuts heal, ascending. If none does, the end of the phase "during" stands in.
pub(crate) fn heals_ms(scenario: &Scenario) -> Vec<u64> {
    let whole_ms = scenario.run.duration_ms + scenario.run.settle_ms;
    let mut cuts = all(scenario, whole_ms);
    cuts.retain(|(start_ms, end_ms)| *start_ms < scenario.run.duration_ms && *end_ms < whole_ms);
    if cuts.is_empty() || scenario.measure.during.is_some() {
        cuts = Vec::from_iter(scenario.during());
    }
    cuts.into_iter().map(|(_, end_ms)| end_ms).collect()
}

/// The last of the ascending `spans` that has begun at `at_ms`.
pub(crate) fn latest(spans: &[Span], at_ms: u64) -> Option<Span> {
    spans[..spans.partition_point(|(start_ms, _)| *start_ms <= at_ms)].last().copied()
}

/// The same times in as few spans as possible.
pub(crate) fn merged(mut spans: Vec<Span>) -> Vec<Span> {
    spans.sort_unstable();
    let mut merged: Vec<Span> = Vec::new();
    for (from, to) in spans {
        match merged.last_mut() {
            Some(last) if from <= last.1 => last.1 = last.1.max(to),
            _ => merged.push((from, to)),
        }
    }
    merged
}

//! Divides a run into a few long windows, in each of which a rate is steady enough to plot.

use super::Phases;

/// A run has about this many windows.
const WINDOWS: u64 = 12;

/// The ends of the windows in milliseconds, ascending. No window crosses the start of the cuts or their heal.
pub(super) fn ends_ms(duration_ms: u64, phases: Phases) -> Vec<u64> {
    let mut ends = Vec::new();
    let mut start = 0;
    for end in [phases.begin_ms(), phases.heal_ms(), Some(duration_ms)].into_iter().flatten() {
        let length = end.min(duration_ms).saturating_sub(start);
        if length > 0 {
            let count = ((length * WINDOWS + duration_ms / 2) / duration_ms).max(1);
            ends.extend((1..=count).map(|n| start + length * n / count));
            start += length;
        }
    }
    ends
}

//! Divides a run into a few long windows, in each of which a rate is steady enough to plot.

use crate::scenario::cuts::Span;

/// A run has about this many windows.
const WINDOWS: u64 = 12;

/// The ends of the windows in milliseconds, ascending. No window crosses the start or the end of a cut. More cuts than
/// windows count as one.
pub(super) fn ends_ms(duration_ms: u64, cuts: &[Span]) -> Vec<u64> {
    let edges = match cuts {
        [(start, _), .., (_, end)] if cuts.len() as u64 > WINDOWS => vec![*start, *end],
        _ => cuts.iter().flat_map(|(start, end)| [*start, *end]).collect(),
    };
    let mut ends = Vec::new();
    let mut start = 0;
    for end in edges.into_iter().chain([duration_ms]) {
        let length = end.min(duration_ms).saturating_sub(start);
        if length > 0 {
            let count = ((length * WINDOWS + duration_ms / 2) / duration_ms).max(1);
            ends.extend((1..=count).map(|n| start + length * n / count));
            start += length;
        }
    }
    ends
}

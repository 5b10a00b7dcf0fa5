//! Literal matching of a query that is an identifier or a few keywords, such as `page_limit`.
//!
//! So short a query has too little meaning for a cosine, and too few words for the gate. Its sender wants the
//! lessons that contain it.

use super::{HitSource, Scored};

/// Puts the best literal match ahead of a lesson that scored the same.
const LEAD: f32 = 0.001;

/// Lets the `literal` matches pass the gate, and raises their scores until the best of them is first.
pub(super) fn promote(all: &mut [Scored], literal: &[HitSource]) {
    let best = |is_literal: bool| {
        let group = all.iter().filter(|scored| literal.contains(&scored.source) == is_literal);
        group.map(|scored| scored.fused).fold(0.0, f32::max)
    };
    let rise = (best(false) + LEAD - best(true)).max(0.0);
    for scored in all.iter_mut().filter(|scored| literal.contains(&scored.source)) {
        scored.fused = (scored.fused + rise).min(1.0);
        scored.score = scored.fused * scored.weight;
        scored.gate.reached = scored.gate.reached.max(scored.gate.bar);
        scored.relevant = true;
    }
}

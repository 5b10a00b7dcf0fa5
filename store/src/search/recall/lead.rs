//! Abstention by the first hit's lead.
//!
//! A bank on the query's subject always has a lesson that passes the [gate](super::gate), even if it lacks the right
//! one. The right lesson usually stands out from the bank's other lessons, whereas a near miss is one of many that
//! score alike. So the smaller the first hit's lead, the higher the threshold. The lead never lowers it.

use super::{
    select::Similarity,
    types::{Scored, Versions},
};

/// This many lessons after the first may be right too, so they do not count against it.
const TOLERATED: usize = 4;
/// The lead is measured over the mean score of this many lessons after those.
const COMPARED: usize = 3;
/// The best candidates that are looked at. A holder sends no more for one hit, and asking must equal holding.
pub(super) const EXAMINED: usize = 1 + TOLERATED + COMPARED;
/// The idf-weighted term overlap from which two lessons count as one. That hides neither, so it is lenient.
const COPY_OVERLAP_MIN: f32 = 0.5;
/// The cosine from which they do. Many copies lower the idf of the very terms that they share.
const COPY_COSINE_MIN: f32 = 0.9;

/// How a small lead raises a threshold, on the scale of one kind of score.
#[derive(Clone, Copy, Debug, PartialEq)]
#[non_exhaustive]
pub struct LeadRule {
    /// The lead from which the threshold does not rise.
    pub enough: f32,
    /// The rise for each unit by which the lead falls short of that.
    pub slope: f32,
    /// The largest rise. A strong match passes it however many lessons are equally right.
    pub max_rise: f32,
}

impl LeadRule {
    /// The rule for the ranker's fused scores and its gate. `store/benches/recall/README.md` says how it was fitted.
    pub const FUSED: Self = Self::new(0.2, 2.0, 0.25);

    /// A rule for other scores, such as those of a re-ranker.
    #[must_use]
    pub const fn new(enough: f32, slope: f32, max_rise: f32) -> Self {
        Self { enough, slope, max_rise }
    }

    /// How far the threshold rises for a hit with the score `first`.
    ///
    /// `others` are the scores of the other candidates, best first, whether or not they reach the threshold. The caller
    /// leaves out copies and versions. At most seven are read, and with fewer than five the threshold does not rise.
    #[must_use]
    pub fn rise(&self, first: f32, others: impl IntoIterator<Item = f32>) -> f32 {
        let compared: Vec<f32> = others.into_iter().skip(TOLERATED).take(COMPARED).collect();
        if compared.is_empty() {
            return 0.0;
        }
        let lead = first - compared.iter().sum::<f32>() / compared.len() as f32;
        (self.slope * (self.enough - lead)).max(0.0).min(self.max_rise)
    }
}

/// The rise of the gate's threshold, if no candidate clears it. `candidates` are sorted by fused score, best first.
pub(super) fn unmet_rise(
    rule: LeadRule,
    candidates: &[Scored],
    versions: Versions<'_>,
    alike: &mut dyn Similarity,
) -> Option<f32> {
    let (first, leader) = candidates.iter().enumerate().find(|(_, scored)| scored.relevant)?;
    let margin = candidates.iter().map(|scored| scored.gate.margin()).fold(0.0, f32::max);
    let others = || candidates.iter().enumerate().filter(|(place, _)| *place != first);
    // Folding only lengthens the lead, so most queries need none.
    if margin >= rule.rise(leader.fused, others().map(|(_, scored)| scored.fused)) {
        return None;
    }
    let versions = versions(leader.source);
    let mut distinct = vec![first];
    let folded = others().filter(|(place, scored)| {
        let is_copy =
            versions.contains(&scored.source) || distinct.iter().any(|known| are_copies(alike, *known, *place));
        if !is_copy {
            distinct.push(*place);
        }
        !is_copy
    });
    let rise = rule.rise(leader.fused, folded.map(|(_, scored)| scored.fused));
    (margin < rise).then_some(rise)
}

fn are_copies(alike: &mut dyn Similarity, a: usize, b: usize) -> bool {
    alike.cosine(a, b).is_some_and(|cosine| cosine >= COPY_COSINE_MIN) || alike.overlaps_by(a, b, COPY_OVERLAP_MIN)
}

#[cfg(test)]
mod tests {
    use super::*;

    const RULE: LeadRule = LeadRule::new(0.25, 2.0, 0.375);

    #[test]
    fn the_threshold_rises_as_the_lead_shrinks_up_to_a_limit_and_never_falls() {
        for (others, rise) in [(0.0, 0.0), (0.5, 0.0), (0.625, 0.25), (0.75, 0.375), (1.0, 0.375)] {
            assert_eq!(RULE.rise(0.75, [others; 9]), rise, "{others}");
        }
    }

    #[test]
    fn five_equal_lessons_do_not_count_against_each_other() {
        for others in 0..=4 {
            assert_eq!(RULE.rise(0.75, vec![0.75; others]), 0.0);
        }
        assert_eq!(RULE.rise(0.75, [0.75, 0.75, 0.75, 0.75, 0.25, 0.25, 0.25]), 0.0);
        assert_eq!(RULE.rise(0.75, [0.75; 5]), 0.375);
    }
}

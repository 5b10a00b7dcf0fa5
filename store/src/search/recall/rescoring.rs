//! Scores a ranking's best hits again, with the cosines of a transformer.
//!
//! The constants are for `granite-embedding-30m-english`. `store/benches/recall/README.md` has their results.

use super::{
    HitSource, LeadRule, Ranked, Scored,
    gate::{Reading, Spread},
    is_gated,
};

/// Maps the model's cosines to the built-in embedder's scale, so that `min_score` and the weights keep their meaning.
const SPREAD: Spread = Spread { unrelated: 0.55, related: 0.75 };
/// The normalised BM25's part of the fused score.
const LEXICAL_SHARE: f32 = 0.2;
/// The weight of the first gate's reading, which knows the shared words and the size of the bank.
const FIRST_GATE_SHARE: f32 = 0.5;
/// The model's part of the threshold.
const BAR: f32 = 0.2;
pub(super) const LEAD_RULE: LeadRule = LeadRule::new(0.2, 2.0, 0.25);
/// A first hit with this lead over the second, and this far above the gate's threshold, needs no second opinion.
const DECISIVE_LEAD: f32 = 0.1;
const DECISIVE_MARGIN: f32 = LeadRule::FUSED.max_rise;

/// Whether an ungated first ranking is so clear that the model would hardly ever change its first hit.
pub(crate) fn is_decisive(hits: &[Scored]) -> bool {
    let Some(first) = hits.first() else { return true };
    let second = hits.get(1).map_or(0.0, |scored| scored.score);
    first.gate.margin() >= DECISIVE_MARGIN && first.score - second >= DECISIVE_LEAD
}

/// Applies the gate to an ungated ranking whose first hit is decisive or literal, and so meets the lead rule.
pub(crate) fn gate_decided(first: Ranked, min_score: Option<f32>) -> Ranked {
    let mut hits: Vec<(Scored, Vec<HitSource>)> = first.hits.into_iter().zip(first.folded).collect();
    hits.retain(|(scored, _)| passes(scored, min_score));
    let (hits, folded) = hits.into_iter().unzip();
    Ranked { hits, folded, ..first }
}

fn passes(scored: &Scored, min_score: Option<f32>) -> bool {
    !is_gated(min_score) || (scored.relevant && min_score.is_none_or(|min| scored.score >= min))
}

/// A lesson's scores, given the model's cosine.
fn rescored(first: &Scored, cosine: f32) -> Scored {
    let similarity = SPREAD.to_builtin(cosine);
    let fused = (1.0 - LEXICAL_SHARE) * similarity + LEXICAL_SHARE * first.lexical;
    let gate = Reading {
        reached: similarity + FIRST_GATE_SHARE * first.gate.reached,
        bar: BAR + FIRST_GATE_SHARE * first.gate.bar,
    };
    Scored { fused, score: fused * first.weight, gate, relevant: gate.passes(), ..*first }
}

/// Reorders the leading hits of an ungated ranking, which have one of `cosines` each, and applies the gate.
///
/// `unmet_rise` applies the lead rule to candidates that are sorted by fused score.
pub(super) fn rescore(
    first: Ranked,
    cosines: &[f32],
    min_score: Option<f32>,
    unmet_rise: impl Fn(&[Scored]) -> Option<f32>,
) -> Ranked {
    let mut hits: Vec<(Scored, Vec<HitSource>)> = first.hits.into_iter().zip(first.folded).collect();
    let mut rest = hits.split_off(cosines.len().min(hits.len()));
    for ((scored, _), cosine) in hits.iter_mut().zip(cosines) {
        *scored = rescored(scored, *cosine);
    }
    if is_gated(min_score) {
        let mut by_fused: Vec<Scored> = hits.iter().map(|(scored, _)| *scored).collect();
        by_fused.sort_by(|a, b| b.fused.total_cmp(&a.fused));
        if let Some(rise) = unmet_rise(&by_fused) {
            for (scored, _) in &mut hits {
                scored.gate.bar += rise;
                scored.relevant = false;
            }
        }
        // The model has not seen the other lessons. They follow only if it accepts one of those that it saw.
        if !hits.iter().any(|(scored, _)| scored.relevant) {
            rest.clear();
        }
    }
    // The sort is stable, so ties keep their order, which is the same on every node.
    hits.sort_by(|(a, _), (b, _)| b.score.total_cmp(&a.score));
    let nearest = hits.iter().map(|(scored, _)| *scored).max_by(|a, b| a.gate.margin().total_cmp(&b.gate.margin()));
    let lowest = hits.last().map_or(f32::INFINITY, |(scored, _)| scored.score);
    hits.extend(
        rest.into_iter().map(|(scored, folded)| (Scored { score: scored.score.min(lowest), ..scored }, folded)),
    );
    hits.retain(|(scored, _)| passes(scored, min_score));
    let nearest = nearest.filter(|_| hits.is_empty());
    let (hits, folded) = hits.into_iter().unzip();
    Ranked { hits, folded, nearest, ..first }
}

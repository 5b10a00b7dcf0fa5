//! Chooses what a slow model reads of a query, so that its work does not grow with the query's length.

use super::{
    passages::Passages,
    scoring::{Pair, Scorer},
};

/// The length of one excerpt: about 64 tokens of English.
const MAX_BYTES: usize = 320;
/// The length of all excerpts together, and their number.
const MAX_TOTAL_BYTES: usize = 400;
const MAX_EXCERPTS: usize = 4;
/// The position of the whole query among its passages.
const WHOLE: usize = 0;

/// The sentences of `query` that match its best hits most closely, and the whole query if it is short. Only a query
/// with several sentences needs the [`margins`] of its passages.
pub(super) fn choose(query: &Passages, margins: impl FnOnce() -> Vec<f32>) -> Vec<String> {
    let texts = query.texts();
    if texts.len() == 1 {
        return vec![start_of(query.text()).to_owned()];
    }
    let margins = margins();
    let mut preferred: Vec<usize> = (WHOLE + 1..texts.len()).collect();
    preferred.sort_by(|a, b| margins[*b].total_cmp(&margins[*a]));
    if query.text().len() <= MAX_BYTES {
        preferred.insert(1, WHOLE);
    }
    let mut room = MAX_TOTAL_BYTES;
    let mut chosen = Vec::new();
    for excerpt in preferred.into_iter().map(|at| start_of(texts[at])) {
        if excerpt.len() <= room && chosen.len() < MAX_EXCERPTS {
            room -= excerpt.len();
            chosen.push(excerpt.to_owned());
        }
    }
    // Another bank may prefer the same excerpts in another order, and can then reuse their vectors.
    chosen.sort_unstable();
    chosen
}

/// For each passage, how far the lesson that suits it best is above the gate's threshold.
pub(super) fn margins(scorer: &Scorer<'_>, lessons: impl Iterator<Item = Pair>) -> Vec<f32> {
    let mut best = vec![f32::NEG_INFINITY; scorer.query.all.len()];
    for pair in lessons {
        for (best, margin) in best.iter_mut().zip(scorer.margins(&pair)) {
            *best = best.max(margin);
        }
    }
    best
}

fn start_of(text: &str) -> &str {
    (0..=MAX_BYTES.min(text.len())).rev().find_map(|end| text.get(..end)).unwrap_or_default()
}

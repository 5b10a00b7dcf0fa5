//! Chooses what a slow model reads of a query, so that its work does not grow with the query's length.

use super::{
    gate::Gate,
    passages::Passages,
    scoring::{Pair, Scorer, cosines},
};
use crate::search::{embed::Embedder, index::lexical::TermCounts};

/// The length of one excerpt: about 64 tokens of English.
const MAX_BYTES: usize = 320;
/// The length of all excerpts together, and their number.
const MAX_TOTAL_BYTES: usize = 400;
const MAX_EXCERPTS: usize = 4;
/// The position of the whole query among its passages.
const WHOLE: usize = 0;

/// The sentences of `query` that match its best hits most closely, and the whole query if it is short. `lessons` are the
/// task and the text of each of those hits.
pub(super) fn choose(embedder: &dyn Embedder, gate: &Gate, query: &Passages, lessons: &[[String; 2]]) -> Vec<String> {
    let texts = query.texts();
    if texts.len() == 1 {
        return vec![start_of(query.text()).to_owned()];
    }
    let margins = margins(embedder, gate, query, lessons);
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
fn margins(embedder: &dyn Embedder, gate: &Gate, query: &Passages, lessons: &[[String; 2]]) -> Vec<f32> {
    let vectors = query.embed(embedder).unwrap_or_default();
    // Without a bank's statistics, a word weighs by its rarity in the language.
    let scorer = Scorer::new(gate, query, &vectors, query.terms.weigh_by(&[], 0, 0), lessons.len());
    let mut best = vec![f32::NEG_INFINITY; query.all.len()];
    for [task, text] in lessons {
        let terms = TermCounts::new(&[task, text]);
        let pair = Pair {
            cosines: cosines(&vectors, &embedder.embed(&[task, text]).unwrap_or_default()),
            counts: query.terms.counts_in(&terms),
            length: terms.length(),
            is_english: true,
        };
        for (best, margin) in best.iter_mut().zip(scorer.margins(&pair)) {
            *best = best.max(margin);
        }
    }
    best
}

fn start_of(text: &str) -> &str {
    (0..=MAX_BYTES.min(text.len())).rev().find_map(|end| text.get(..end)).unwrap_or_default()
}

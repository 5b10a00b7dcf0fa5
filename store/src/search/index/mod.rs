//! The search indexes: a quantized, approximate vector index and BM25. Both can be backed by mapped files.
//!
//! Both address lessons by *slot*, a small number that the caller assigns. Both are deterministic: ties are ordered by
//! slot, and removed slots are never returned.

pub mod dense;
pub mod lexical;
pub mod tokens;

use std::cmp::Ordering;

/// Selects the slots that may be returned. Called once per candidate, from several threads in large scans.
pub type Filter<'a> = dyn Fn(u32) -> bool + Sync + 'a;

/// Higher scores first, then lower slots: the order of every answer.
pub(crate) fn best_first(a: &(u32, f32), b: &(u32, f32)) -> Ordering {
    b.1.total_cmp(&a.1).then(a.0.cmp(&b.0))
}

/// Keeps the best `k` of `scored`, best first, without sorting the rest.
pub(crate) fn keep_best(scored: &mut Vec<(u32, f32)>, k: usize) {
    if k == 0 {
        scored.clear();
        return;
    }
    if scored.len() > k {
        scored.select_nth_unstable_by(k - 1, best_first);
        scored.truncate(k);
    }
    scored.sort_unstable_by(best_first);
}
/// A streaming top-`k` collector.
pub(crate) struct Best {
    k: usize,
    kept: Vec<(u32, f32)>,
    /// Scores below this threshold cannot enter the top `k`.
    pub worst_kept: f32,
}

impl Best {
    pub fn new(k: usize) -> Self {
        Self { k, kept: Vec::new(), worst_kept: f32::NEG_INFINITY }
    }

    pub fn offer(&mut self, slot: u32, score: f32) {
        if score < self.worst_kept {
            return;
        }
        self.kept.push((slot, score));
        // Prune in batches to amortise the cost.
        if self.kept.len() >= 2 * self.k + 64 {
            self.settle();
        }
    }

    /// Prunes to the top `k` and updates [`Best::worst_kept`].
    pub fn settle(&mut self) {
        if self.kept.len() >= self.k.max(1) {
            keep_best(&mut self.kept, self.k);
            self.worst_kept = self.kept.last().map_or(f32::NEG_INFINITY, |(_, score)| *score);
        }
    }

    /// Best first.
    pub fn done(mut self) -> Vec<(u32, f32)> {
        keep_best(&mut self.kept, self.k);
        self.kept
    }
}

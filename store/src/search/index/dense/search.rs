//! The query path: scan binary codes, rescore with integers, then score exactly.

use std::{
    borrow::Cow,
    cmp::Reverse,
    collections::{BinaryHeap, HashSet},
    ops::Range,
    sync::atomic::Ordering,
};

use ndarray::ArrayView1;

use super::{
    BLOCK_ROWS, DenseIndex, SlotSet,
    basis::{CODE_STEP, Probe},
    block::Block,
    integers,
};
use crate::{
    parallel,
    raw::{GROUP, Hit, prefetch},
    search::index::{Filter, best_first},
};

/// Vectors up to which all are scored exactly.
const EXACT_ROWS_MAX: usize = 2048;
/// Minimum scan candidates for integer rescoring.
const INTEGER_MIN: usize = 1_000;
/// Candidates at a million vectors, and the factor per tenfold growth: larger indexes have more overestimates.
const INTEGER_MILLION: f32 = 1_700.0;
const INTEGER_TENFOLD: f32 = 1.5;
/// Code length that these counts assume. Shorter codes are noisier and get proportionally more candidates.
const INTEGER_BITS: usize = 160;
/// Minimum candidates for integer rescoring per requested vector.
const INTEGER_PER_HIT: usize = 8;
/// For a partitioned index: the minimum candidate count, and scanned vectors per candidate.
const INTEGER_MIN_LONG: usize = 640;
const ROWS_PER_INTEGER_LONG: usize = 2_500;
/// Candidates that are scored exactly beyond those asked for.
const EXACT_EXTRA: usize = 32;
/// Groups in the first batch, when there is no threshold and all vectors are kept.
const GROUPS_AT_FIRST: usize = 2;
/// Sampling: the first groups of one block in this many are scanned first, 1/16 of all vectors.
const SAMPLED_ONE_IN: usize = 4;
const SAMPLE_GROUPS: usize = BLOCK_ROWS / GROUP / 4;
/// The sampled threshold aims for this multiple of the wanted candidates. Neighbours may cluster and bias the sample,
/// and a rescan costs more than extra candidates.
const SAMPLE_MARGIN: f32 = 1.7;
/// A query scans the nearest lists: this many vectors per square root of their total, but at most one in three.
const PROBED_PER_ROOT: usize = 300;
const PROBED_ONE_IN: usize = 3;
/// Minimum vectors for a parallel scan. Smaller scans finish before another thread starts.
const PARALLEL_ROWS_MIN: usize = 2_000_000;
/// A slot set that covers at most one in this many vectors is read slot by slot instead of filtering a scan.
const WALK_ONE_IN: usize = 16;
/// Prefetch distance for integer rescoring, in vectors.
const PREFETCH_INTEGERS: usize = 16;
/// Prefetch distance for exact scoring, in vectors.
const PREFETCH_VECTORS: usize = 3;

/// A nearest-neighbour candidate. Score and tie-breaker are packed into one key, higher is better, for fast selection.
/// Final results break ties by slot; earlier stages use the row, to avoid slot lookups.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Candidate {
    key: u64,
    row: u32,
}

impl Candidate {
    fn new(score: f32, tie: u32, row: u32) -> Self {
        // Floats in the order of `total_cmp`: of negative ones the bits run the other way.
        let bits = score.to_bits();
        let ordered = if score.is_sign_negative() { !bits } else { bits | 1 << 31 };
        Candidate { key: u64::from(ordered) << 32 | u64::from(!tie), row }
    }

    /// A candidate for rescoring, with ties broken by row.
    fn of_row(score: f32, row: u32) -> Self {
        Self::new(score, row, row)
    }

    fn tie(&self) -> u32 {
        !(self.key as u32)
    }

    fn score(&self) -> f32 {
        let ordered = (self.key >> 32) as u32;
        f32::from_bits(if ordered >> 31 == 1 { ordered & !(1 << 31) } else { !ordered })
    }
}

/// Keeps the best of many candidates.
struct Best {
    want: usize,
    found: Vec<Candidate>,
    /// Groups scanned so far, and the next batch size. The threshold thus rises early and is rarely refreshed later.
    groups: usize,
    /// Minimum score to be kept.
    bar: f32,
}

impl Best {
    fn new(want: usize) -> Self {
        Best { want, found: Vec::new(), groups: 0, bar: f32::NEG_INFINITY }
    }

    fn push(&mut self, candidate: Candidate) {
        if candidate.score() < self.bar {
            return;
        }
        self.found.push(candidate);
        // Selection takes linear time, so defer it until half of the candidates can be dropped.
        if self.found.len() >= 2 * self.want.max(1) {
            self.cut();
        }
    }

    fn cut(&mut self) {
        if self.found.len() > self.want && self.want > 0 {
            // Select on a copy of the keys, so that the candidates stay in on-disk order.
            let mut keys: Vec<u64> = self.found.iter().map(|candidate| candidate.key).collect();
            let (_, last, _) = keys.select_nth_unstable_by(self.want - 1, |a, b| b.cmp(a));
            let last = Candidate { key: *last, row: 0 };
            self.bar = last.score();
            self.found.retain(|candidate| candidate.key >= last.key);
            self.found.truncate(self.want);
        }
    }

    fn finish(mut self) -> Vec<Candidate> {
        self.cut();
        self.found
    }
}

/// Reads rows in mostly ascending order, caching the last block.
struct Rows<'a> {
    index: &'a DenseIndex,
    block: Option<(usize, Block<'a>)>,
}

impl<'a> Rows<'a> {
    fn of(index: &'a DenseIndex) -> Self {
        Rows { index, block: None }
    }

    /// The integers of a vector; none where there is no such vector.
    fn integers(&mut self, row: u32) -> &'a [u8] {
        let number = row as usize / BLOCK_ROWS;
        if self.block.is_none_or(|(last, _)| last != number) {
            self.block = self.index.block(number).map(|block| (number, block));
        }
        self.block.map_or(&[], |(_, block)| block.row(row as usize % BLOCK_ROWS))
    }
}

impl DenseIndex {
    /// The `k` nearest slots, of those that pass a filter if there is one, with their cosine in −1..=1, best first.
    /// Empty where `query` has another dimension than the index or is not finite.
    ///
    /// The cosines are exact, of a slot's nearest vector that was found. Beyond a few thousand vectors a slot may be
    /// missed, rarely and near the end.
    #[must_use]
    pub fn search(&self, query: &[f32], k: usize, filter: Option<&Filter<'_>>) -> Vec<(u32, f32)> {
        self.search_harder(query, k, filter, 1)
    }

    /// Like [`DenseIndex::search`], with a multiple of the usual candidates: slower, but misses fewer. For tests and
    /// benchmarks.
    #[must_use]
    pub fn search_harder(
        &self,
        query: &[f32],
        k: usize,
        filter: Option<&Filter<'_>>,
        effort: usize,
    ) -> Vec<(u32, f32)> {
        let Some(keep) = self.rows_for(query, k) else { return Vec::new() };
        let all = self.open_base() + self.open.rows();
        let candidates = match &self.basis {
            Some(basis) if all > EXACT_ROWS_MAX.max(keep.saturating_mul(INTEGER_PER_HIT)) => {
                let mut candidates = self.scan(&basis.probe(query), keep, filter, effort);
                candidates.extend(self.uncoded(filter));
                self.score_integers(query, candidates, keep)
            }
            _ => return self.rank(self.score_all(query, keep, filter), k),
        };
        self.rank(self.score_exactly(query, candidates), k)
    }

    /// As [`DenseIndex::search`], among the slots of a set. A small set is walked: the fewer slots, the faster.
    #[must_use]
    pub fn search_in(&self, query: &[f32], k: usize, slots: &SlotSet) -> Vec<(u32, f32)> {
        if slots.len() * self.slots.per_slot_max() > self.slots.live() / WALK_ONE_IN {
            return self.search(query, k, Some(&|slot| slots.contains(slot)));
        }
        let Some(keep) = self.rows_for(query, k) else { return Vec::new() };
        let members = self.rows_of(slots).into_iter().map(|row| Candidate::of_row(0.0, row)).collect();
        let candidates = self.score_integers(query, members, keep);
        self.rank(self.score_exactly(query, candidates), k)
    }

    /// The rows of these slots in on-disk order. Any other order would stall on each read.
    pub(super) fn rows_of(&self, slots: &SlotSet) -> Vec<u32> {
        let mut rows: Vec<u32> = slots.iter().flat_map(|slot| self.slots.rows(slot)).collect();
        rows.sort_unstable();
        rows
    }

    /// The cosine of `slot`'s nearest vector with `query`; `None` where the slot has no vector or the dimensions
    /// differ.
    #[must_use]
    pub fn similarity(&self, query: &[f32], slot: u32) -> Option<f32> {
        if query.len() != self.shape.dim {
            return None;
        }
        self.slots.rows(slot).filter_map(|row| self.cosine(query, row)).max_by(f32::total_cmp)
    }

    /// Writes the [similarity](DenseIndex::similarity) of each query to `cosines`, decoding each vector only once.
    pub(crate) fn similarities(&self, queries: &[Option<Vec<f32>>], slot: u32, cosines: &mut Vec<Option<f32>>) {
        cosines.clear();
        cosines.resize(queries.len(), None);
        for vector in self.slots.rows(slot).filter_map(|row| self.checked_vector(row)) {
            for (query, best) in queries.iter().zip(&mut *cosines) {
                let Some(query) = query.as_deref().filter(|query| query.len() == vector.len()) else { continue };
                let cosine = ArrayView1::from(&*vector).dot(&ArrayView1::from(query));
                *best = Some(best.map_or(cosine, |best| best.max(cosine)));
            }
        }
    }

    /// Whether a slot has a vector.
    pub(crate) fn contains(&self, slot: u32) -> bool {
        self.slots.rows(slot).next().is_some()
    }

    /// All vectors of a slot. `None` if it has none, or one is damaged.
    pub(crate) fn vectors_of(&self, slot: u32) -> Option<Vec<Vec<f32>>> {
        if !self.contains(slot) {
            return None;
        }
        self.slots.rows(slot).map(|row| Some(self.checked_vector(row)?.into_owned())).collect()
    }

    /// Prefetches the data that [`DenseIndex::similarity`] reads for a slot into the cache.
    pub(crate) fn prefetch(&self, slot: u32) {
        for row in self.slots.rows(slot) {
            if let Some(block) = self.block(row as usize / BLOCK_ROWS) {
                block.prefetch(row as usize % BLOCK_ROWS);
                block.prefetch_vector(row as usize % BLOCK_ROWS);
            }
        }
    }

    /// The vector that `slot` was given last. Partitioning reorders rows, so a keyed vector is chosen by its part.
    #[must_use]
    pub fn last_vector(&self, slot: u32) -> Option<Vec<f32>> {
        let part = |row: &usize| Some(self.block(row / BLOCK_ROWS)?.key(row % BLOCK_ROWS)?.0.part);
        let row = self.slots.rows(slot).map(|row| row as usize).min_by_key(|row| Reverse(part(row)))?;
        self.block(row / BLOCK_ROWS)?.vector(row % BLOCK_ROWS).map(Cow::into_owned)
    }

    /// The number of vectors needed to cover `k` distinct slots, if that many exist; `None` if the result must be
    /// empty.
    fn rows_for(&self, query: &[f32], k: usize) -> Option<usize> {
        let fits = query.len() == self.shape.dim && query.iter().all(|x| x.is_finite());
        (fits && k > 0).then(|| k.saturating_mul(self.slots.per_slot_max()))
    }

    /// Whether a vector is live and passes the filter.
    fn passes(&self, row: u32, filter: Option<&Filter<'_>>) -> bool {
        match filter {
            Some(filter) => self.slots.slot(row).is_some_and(filter),
            None => self.slots.is_live(row),
        }
    }

    /// The vectors that pass and have no code yet: the last few of all.
    fn uncoded(&self, filter: Option<&Filter<'_>>) -> impl Iterator<Item = Candidate> {
        let (base, open) = (self.open_base(), self.open.view());
        let rows = (base + open.coded..base + open.rows).map(|row| row as u32);
        rows.filter(move |row| self.passes(*row, filter)).map(|row| Candidate::of_row(0.0, row))
    }

    /// The best candidates by binary code, unordered.
    fn scan(&self, probe: &Probe, keep: usize, filter: Option<&Filter<'_>>, effort: usize) -> Vec<Candidate> {
        let blocks = self.probed(probe);
        let rows: usize = blocks.iter().map(|(_, block)| block.rows).sum();
        let want = if self.shape.parted {
            INTEGER_MIN_LONG.max(rows / ROWS_PER_INTEGER_LONG)
        } else {
            let tenfold = (rows.max(1) as f32 / 1e6).log10();
            let want = INTEGER_MIN.max((INTEGER_MILLION * INTEGER_TENFOLD.powf(tenfold)) as usize);
            want * INTEGER_BITS / self.shape.code_len().clamp(CODE_STEP, INTEGER_BITS)
        };
        let want = want.max(keep.saturating_mul(INTEGER_PER_HIT)).saturating_mul(effort.max(1));
        let threads = if rows < PARALLEL_ROWS_MIN { 1 } else { parallel::threads() };
        if threads == 1 {
            return self.scan_blocks(probe, &blocks, want, filter).finish();
        }
        // Interleave blocks so that each thread sees near ones first and raises its threshold early.
        let part = |first: usize| {
            let blocks: Vec<_> = blocks.iter().skip(first).step_by(threads).copied().collect();
            self.scan_blocks(probe, &blocks, want, filter)
        };
        let best = std::thread::scope(|scope| {
            let part = &part;
            let started: Vec<_> = (1..threads).map(|first| (first, scope.spawn(move || part(first)))).collect();
            let mut best = part(0);
            for (first, thread) in started {
                // Rerun a panicked thread's work here to surface its panic message.
                let other = thread.join().unwrap_or_else(|_| part(first));
                other.found.into_iter().for_each(|candidate| best.push(candidate));
            }
            best
        });
        best.finish()
    }

    /// Top candidates by binary code. A sample is scanned first to estimate the final threshold and prune early. IVF
    /// blocks are not sampled: they come nearest first, so a sample would be biased and the threshold rises quickly
    /// anyway.
    fn scan_blocks(
        &self,
        probe: &Probe,
        blocks: &[(usize, Block<'_>)],
        want: usize,
        filter: Option<&Filter<'_>>,
    ) -> Best {
        let groups = |block: &Block<'_>| block.coded.div_ceil(GROUP);
        // Sample whole pages spread across the index, because neighbours may have been added together.
        let sampled = |at: usize, block: &Block<'_>| {
            if !self.shape.parted && at.is_multiple_of(SAMPLED_ONE_IN) { groups(block).min(SAMPLE_GROUPS) } else { 0 }
        };
        let (mut all, mut in_sample) = (0, 0);
        for (at, (_, block)) in blocks.iter().enumerate() {
            all += groups(block);
            in_sample += sampled(at, block);
        }
        let mut hits = Vec::new();
        let expected = want as f32 * in_sample as f32 / all.max(1) as f32;
        let mut sample = Best::new((SAMPLE_MARGIN * expected).ceil() as usize + 1);
        for (at, block) in blocks.iter().enumerate() {
            self.scan_groups(probe, block, 0..sampled(at, &block.1), &mut sample, &mut hits, filter);
        }
        sample.cut();
        let mut best = Best::new(want);
        best.bar = sample.bar;
        sample.found.into_iter().for_each(|candidate| best.push(candidate));
        for (at, block) in blocks.iter().enumerate() {
            self.scan_groups(probe, block, sampled(at, &block.1)..groups(&block.1), &mut best, &mut hits, filter);
        }
        if best.found.len() < want && best.bar > f32::NEG_INFINITY {
            // Despite the margin, the sample contained nearly all of the neighbours.
            self.scanned_twice.fetch_add(1, Ordering::Relaxed);
            best = Best::new(want);
            for block in blocks {
                self.scan_groups(probe, block, 0..groups(&block.1), &mut best, &mut hits, filter);
            }
        }
        best
    }

    /// Scans a range of a block's groups. `hits` is a reusable scratch buffer.
    fn scan_groups(
        &self,
        probe: &Probe,
        (number, block): &(usize, Block<'_>),
        groups: Range<usize>,
        best: &mut Best,
        hits: &mut Vec<Hit>,
        filter: Option<&Filter<'_>>,
    ) {
        let mut first = groups.start;
        while first < groups.end {
            let many = best.groups.max(GROUPS_AT_FIRST).min(groups.end - first);
            let row = (number * BLOCK_ROWS + first * GROUP) as u32;
            self.kernels.scan(&probe.scan(block.groups(first, many), block.centre, row, best.bar), hits);
            for (row, score) in hits.drain(..) {
                let score = probe.cosine(block.centre, score);
                // A vector that is not there is deleted, or beyond the end of its block.
                if score >= best.bar && self.passes(row, filter) {
                    best.push(Candidate::of_row(score, row));
                }
            }
            first += many;
            best.groups += many;
        }
    }

    /// The blocks to be scanned: all of them, or those in no list and those of the lists that are nearest.
    pub(super) fn probed(&self, probe: &Probe) -> Vec<(usize, Block<'_>)> {
        let mut blocks: Vec<(usize, Block<'_>)> = self.blocks().enumerate().collect();
        if self.shape.parted {
            let base = |block: &Block<'_>| if block.centre > 0 { probe.base(block.centre) } else { f32::INFINITY };
            // Nearest first, to raise the threshold early. Each list's blocks stay in order.
            blocks.sort_by_cached_key(|(number, block)| Reverse(Candidate::of_row(base(block), *number as u32).key));
            let listed: usize = blocks.iter().filter(|(_, b)| b.centre > 0).map(|(_, b)| b.rows).sum();
            let mut left = (listed / PROBED_ONE_IN).min(PROBED_PER_ROOT * listed.isqrt());
            let reached = blocks.iter().position(|(_, block)| {
                let done = block.centre > 0 && left == 0;
                left = left.saturating_sub(if block.centre > 0 { block.rows } else { 0 });
                done
            });
            blocks.truncate(reached.unwrap_or(blocks.len()));
        }
        blocks
    }

    /// The best candidates by integer score, a few more than `keep`, unordered.
    fn score_integers(&self, query: &[f32], candidates: Vec<Candidate>, keep: usize) -> Vec<Candidate> {
        let (query, mut room) = (integers::Query::new(query, self.kernels), Vec::new());
        let (mut ahead, mut rows) = (Rows::of(self), Rows::of(self));
        let mut best = Best::new(keep.saturating_add(EXACT_EXTRA.max(keep / 4)));
        for (at, candidate) in candidates.iter().enumerate() {
            if let Some(later) = candidates.get(at + PREFETCH_INTEGERS) {
                prefetch(ahead.integers(later.row));
            }
            // A corrupt row may yield a non-finite score.
            let score = query.product_of_any(rows.integers(candidate.row), &mut room);
            if let Some(score) = score.filter(|score| score.is_finite()) {
                best.push(Candidate::of_row(score, candidate.row));
            }
        }
        best.finish()
    }

    fn score_exactly(&self, query: &[f32], candidates: Vec<Candidate>) -> Vec<Candidate> {
        let scored = candidates.iter().enumerate().filter_map(|(at, candidate)| {
            if let Some(Candidate { row, .. }) = candidates.get(at + PREFETCH_VECTORS)
                && let Some(block) = self.block(*row as usize / BLOCK_ROWS)
            {
                block.prefetch_vector(*row as usize % BLOCK_ROWS);
            }
            let slot = self.slots.slot(candidate.row)?;
            self.cosine(query, candidate.row).map(|score| Candidate::new(score, slot, candidate.row))
        });
        scored.collect()
    }

    /// The best `keep` of all vectors that pass, exactly. A vector is read only if its upper bound can compete.
    fn score_all(&self, query: &[f32], keep: usize, filter: Option<&Filter<'_>>) -> Vec<Candidate> {
        let mut bounds = self.upper_bounds(query, filter);
        let mut best = Best::new(keep.min(self.slots.live()));
        while let Some(bound) = bounds.pop()
            && bound.score() >= best.bar
        {
            if let Some((slot, score)) = self.slots.slot(bound.row).zip(self.cosine(query, bound.row)) {
                best.push(Candidate::new(score, slot, bound.row));
            }
            // The candidates come nearly in order, so the earliest threshold is nearly the final one.
            if best.bar == f32::NEG_INFINITY {
                best.cut();
            }
        }
        best.finish()
    }

    /// The vectors that pass, each with a score that its exact cosine cannot exceed.
    fn upper_bounds(&self, query: &[f32], filter: Option<&Filter<'_>>) -> BinaryHeap<Candidate> {
        let bound = integers::UpperBound::new(query, self.kernels);
        let mut bounds = Vec::with_capacity(self.slots.live());
        for (number, block) in self.blocks().enumerate() {
            for at in 0..block.rows {
                let row = (number * BLOCK_ROWS + at) as u32;
                if self.passes(row, filter) {
                    bounds.push(Candidate::of_row(bound.of(block.row(at)), row));
                }
            }
        }
        bounds.into()
    }

    /// The exact cosine of one vector, unless it is damaged.
    fn cosine(&self, query: &[f32], row: u32) -> Option<f32> {
        Some(ArrayView1::from(&*self.checked_vector(row)?).dot(&ArrayView1::from(query)))
    }

    /// A vector; `None` where it is damaged, which is noted.
    fn checked_vector(&self, row: u32) -> Option<Cow<'_, [f32]>> {
        let vector = self.block(row as usize / BLOCK_ROWS)?.vector(row as usize % BLOCK_ROWS);
        if vector.is_none() && self.damaged.lock().unwrap_or_else(|e| e.into_inner()).insert(row) {
            tracing::warn!(row, "a vector is damaged on disk; its text is embedded again at the next start");
        }
        vector
    }

    /// The best `k` slots of candidates, each once.
    fn rank(&self, candidates: Vec<Candidate>, k: usize) -> Vec<(u32, f32)> {
        let mut scored: Vec<(u32, f32)> = candidates.into_iter().map(|c| (c.tie(), c.score())).collect();
        scored.sort_unstable_by(best_first);
        let mut seen = HashSet::new();
        scored.retain(|(slot, _)| seen.insert(*slot));
        scored.truncate(k);
        scored
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn candidates_are_ordered_as_answers_are(a in proptest::num::f32::ANY, b in proptest::num::f32::ANY, s in 0u32..9, t in 0u32..9) {
            let (one, other) = (Candidate::new(a, s, 1), Candidate::new(b, t, 2));
            proptest::prop_assert_eq!((one.score().to_bits(), one.tie(), one.row), (a.to_bits(), s, 1));
            proptest::prop_assert_eq!(other.key.cmp(&one.key), best_first(&(s, a), &(t, b)));
        }
    }
}

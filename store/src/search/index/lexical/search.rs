//! Top-k BM25 search.

use std::sync::{MutexGuard, PoisonError};

use super::{LexicalIndex, LexicalQuery, POSTINGS_PER_DOCUMENT, REMOVED, Weighed, background::idf, stored::TermRef};
use crate::{
    raw::prefetch,
    search::index::{
        Best,
        dense::SlotSet,
        tokens::{chunk_terms, chunks},
    },
};

/// Accumulators retained for reuse. Each takes 8 bytes per document.
const SUMS_KEPT: usize = 2;
/// Documents that are fetched from memory at a time: each is a miss of the cache.
const READ_AHEAD: usize = 16;
/// A sum of floats may be off by this share of itself.
const ROUNDING: f32 = 1e-5;

/// A bounded search reads this many postings per square root of the document count, and at least the minimum.
const POSTINGS_PER_ROOT: usize = 200;
const POSTINGS_MIN: usize = 200_000;
/// Documents per hit that a bounded search scores in full once it stops reading postings.
const RESCORED_PER_HIT: usize = 8;
/// Documents that a bounded search scores at a time, so that their sums and lengths stay in the CPU cache.
pub(super) const WINDOW: usize = 8192;
/// Postings read to find near-duplicates, whatever the size of the index.
const DUPLICATE_POSTINGS: usize = 16_384;

/// Partial document scores over the terms processed so far.
#[derive(Debug, Default)]
pub(super) struct Sums {
    /// Scores, indexed by document number.
    sums: Vec<f32>,
    /// The first `count` entries are the documents with a nonzero sum. Has one spare entry, because the next entry is
    /// written unconditionally.
    touched: Vec<u32>,
    count: usize,
}

impl Sums {
    fn touched(&self) -> &[u32] {
        self.touched.get(..self.count).unwrap_or_default()
    }

    /// The document numbers whose sum is not 0, with their sums.
    fn found(&self) -> impl Iterator<Item = (u32, f32)> {
        self.touched().iter().map(|place| (*place, self.sums.get(*place as usize).copied().unwrap_or(0.0)))
    }

    /// Adds to a sum. Which documents are met for the first time cannot be foreseen, so nothing branches on that.
    #[inline(always)]
    fn add(&mut self, place: u32, part: f32) {
        if let (Some(sum), Some(next)) = (self.sums.get_mut(place as usize), self.touched.get_mut(self.count)) {
            self.count += usize::from((*sum == 0.0) & (part > 0.0));
            (*sum, *next) = (*sum + part, place);
        }
    }

    fn grow(&mut self, places: usize) {
        self.sums.resize(places, 0.0);
        self.touched.resize(places + 1, 0);
    }

    fn clear(&mut self) {
        for place in self.touched.iter().take(self.count) {
            if let Some(sum) = self.sums.get_mut(*place as usize) {
                *sum = 0.0;
            }
        }
        self.count = 0;
    }

    /// The `k`-th best sum; 0 if there are fewer than `k`.
    fn kth_best(&self, k: usize) -> f32 {
        let mut best: Vec<f32> = Vec::with_capacity(2 * k.min(self.count));
        let mut bar = 0.0;
        for (_, value) in self.found() {
            if value <= bar {
                continue;
            }
            best.push(value);
            if best.len() >= 2 * k {
                best.select_nth_unstable_by(k - 1, |a, b| b.total_cmp(a));
                best.truncate(k);
                bar = best.last().copied().unwrap_or(0.0);
            }
        }
        if best.len() < k {
            return 0.0;
        }
        let (_, kth, _) = best.select_nth_unstable_by(k - 1, |a, b| b.total_cmp(a));
        *kth
    }
}

impl LexicalIndex {
    /// The top `k` documents by BM25 that share a term with the query, best first, restricted to `among` if given.
    ///
    /// Terms are processed by descending weight. Once the remaining terms cannot lift an unseen document into the top
    /// `k`, no new candidates are admitted. Postings are then read until looking up the candidates is cheaper. A small
    /// `among` is scored from its documents, without postings.
    #[must_use]
    pub fn search(&self, query: &Weighed<'_>, k: usize, among: Option<&SlotSet>) -> Vec<(u32, f32)> {
        self.search_within(query, k, among, usize::MAX)
    }

    /// Like [`LexicalIndex::search`], but in a large index only the rarer terms select the candidates. The scores are
    /// exact; a document that matches only common terms may be missed.
    pub(crate) fn search_bounded(&self, query: &Weighed<'_>, k: usize, among: Option<&SlotSet>) -> Vec<(u32, f32)> {
        self.search_within(query, k, among, POSTINGS_MIN.max(POSTINGS_PER_ROOT * self.len().isqrt()))
    }

    pub(super) fn search_within(
        &self,
        query: &Weighed<'_>,
        k: usize,
        among: Option<&SlotSet>,
        budget: usize,
    ) -> Vec<(u32, f32)> {
        if k == 0 {
            return Vec::new();
        }
        let named: usize =
            query.order.iter().filter_map(|at| self.term(query, *at)).map(|t| t.documents as usize).sum();
        match among {
            Some(slots) if slots.len().saturating_mul(POSTINGS_PER_DOCUMENT) <= named.min(budget) => {
                self.walk(query, k, slots)
            }
            _ if named > budget => self
                .scan_rare(query, k, among, budget)
                .unwrap_or_else(|| self.search_within(query, k, among, budget.max(1).saturating_mul(2))),
            _ => {
                let kept = self.kept_sums().pop();
                let mut sums = kept.unwrap_or_default();
                sums.grow(self.slots.len());
                let best = self.scan(query, k, among, &mut sums);
                sums.clear();
                let mut kept = self.kept_sums();
                if kept.len() < SUMS_KEPT {
                    kept.push(sums);
                }
                best
            }
        }
    }

    /// Like [`LexicalIndex::search`], using only the text's `terms` rarest indexed terms. Near-duplicates share most of
    /// them, and their postings are short. Terms beyond a fixed number of postings are ignored.
    #[must_use]
    pub fn search_rarest(&self, text: &str, terms: usize, k: usize, among: Option<&SlotSet>) -> Vec<(u32, f32)> {
        let mut ids: Vec<u32> = Vec::new();
        chunks(text, |chunk| match self.chunks.get(chunk) {
            Some(known) => ids.extend_from_slice(known),
            None => ids.extend(chunk_terms(chunk).iter().filter_map(|token| self.id_of(&token.term))),
        });
        // Break ties by first occurrence.
        let mut places: Vec<(u32, usize)> = ids.iter().enumerate().map(|(at, id)| (*id, at)).collect();
        places.sort_unstable();
        places.dedup_by_key(|(id, _)| *id);
        let weight = |&(id, at): &(u32, usize)| {
            let term = self.term_at(id).filter(|term| term.documents > 0)?;
            Some((idf(term.background, term.documents as usize, self.len()), at, id))
        };
        let mut weights: Vec<(f32, usize, u32)> = places.iter().filter_map(weight).collect();
        weights.sort_unstable_by(|a, b| b.0.total_cmp(&a.0).then(a.1.cmp(&b.1)));
        weights.truncate(terms);
        let mut spent = 0;
        weights.retain(|(.., id)| {
            spent += self.term_at(*id).map_or(0, |term| term.documents as usize);
            spent <= DUPLICATE_POSTINGS
        });
        let query = LexicalQuery::unnamed(weights.len());
        let ids: Vec<Option<u32>> = weights.iter().map(|(.., id)| Some(*id)).collect();
        let weights = weights.into_iter().map(|(weight, ..)| weight).collect();
        let mean_length = (self.length_sum as f64 / self.len().max(1) as f64) as f32;
        let weighed = Weighed::new(&query, weights, &ids, idf(0.0, 0, self.len()), mean_length.max(1.0));
        self.search(&weighed, k, among)
    }

    fn kept_sums(&self) -> MutexGuard<'_, Vec<Sums>> {
        self.sums.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// [`LexicalIndex::search`] by the documents of the set.
    fn walk(&self, query: &Weighed<'_>, k: usize, slots: &SlotSet) -> Vec<(u32, f32)> {
        let open: Vec<(u32, f32)> = slots.iter().filter_map(|slot| Some((self.place(slot)?, 0.0))).collect();
        let mut best = Best::new(k);
        self.finish_all(query, &open, self.most_of(query, &query.order), &query.order, &mut best);
        best.done()
    }

    /// [`LexicalIndex::search`] by the postings of the query's terms. `sums` are zeros.
    fn scan(&self, query: &Weighed<'_>, k: usize, among: Option<&SlotSet>, sums: &mut Sums) -> Vec<(u32, f32)> {
        let documents = |at: &usize| self.term(query, *at).map_or(0, |term| term.documents as usize);
        let mut left: f32 = query.order.iter().map(|at| self.most(query, *at)).sum();
        let mut postings: usize = query.order.iter().map(documents).sum();
        let mut taken = 0;
        // Whether unseen documents can no longer reach the top `k`.
        let mut closed = false;
        for &at in &query.order {
            let term = self.term(query, at);
            // Computing the threshold walks all candidates, so it pays off only for longer posting lists.
            let is_long = term.is_some_and(|term| sums.count > k && term.documents as usize > sums.count);
            if is_long || closed {
                let best = sums.kth_best(k) * (1.0 - ROUNDING);
                closed |= left < best;
                let still_in = sums.found().filter(|(_, sum)| *sum >= best - left).count();
                if closed && still_in * POSTINGS_PER_DOCUMENT <= postings {
                    break;
                }
            }
            if let Some(term) = term {
                let part = query.parts(at);
                match among {
                    _ if closed => self.read(term, part, sums, |_| false),
                    Some(among) => self.read(term, part, sums, |place| self.is_among(among, place)),
                    None => self.read(term, part, sums, |_| true),
                }
            }
            left -= self.most(query, at);
            postings = postings.saturating_sub(documents(&at));
            taken += 1;
        }
        let rest = query.order.get(taken..).unwrap_or_default();
        let mut best = Best::new(k);
        if rest.is_empty() {
            for (place, sum) in sums.found() {
                self.slots.get(place as usize).into_iter().for_each(|slot| best.offer(*slot, sum));
            }
            return best.done();
        }
        // Documents below this threshold cannot reach the top `k`.
        let more = self.most_of(query, rest);
        let bar = sums.kth_best(k) * (1.0 - ROUNDING) - more;
        self.finish_best(query, sums.found().filter(|(_, sum)| *sum >= bar).collect(), rest, k)
    }

    /// Selects candidates by the rarest terms whose postings fit the budget. `None` if that gives fewer than `k`.
    fn scan_rare(
        &self,
        query: &Weighed<'_>,
        k: usize,
        among: Option<&SlotSet>,
        budget: usize,
    ) -> Option<Vec<(u32, f32)>> {
        let mut spent = 0;
        let fits = |at: &&usize| {
            spent += self.term(query, **at).map_or(0, |term| term.documents as usize);
            spent <= budget
        };
        let (rare, rest) = query.order.split_at(query.order.iter().take_while(fits).count());
        let lists = |at: &usize| Some(self.term(query, *at)?.lists().map(|list| (list, query.parts(*at))));
        let mut lists: Vec<_> = rare.iter().filter_map(lists).flatten().collect();
        let mut best = Best::new(k.min(self.len()) * RESCORED_PER_HIT);
        let mut sums = vec![0f32; WINDOW];
        // The documents of a window whose sum has passed the threshold. One may be listed several times.
        let mut promising: Vec<u32> = Vec::new();
        for (first, short_lengths) in (0u32..).step_by(WINDOW).zip(self.short_lengths.chunks(WINDOW)) {
            prefetch(short_lengths);
            let bar = best.worst_kept.max(0.0);
            for (list, part) in &mut lists {
                list.each_below(u64::from(first) + short_lengths.len() as u64, |place, count| {
                    let at = place.wrapping_sub(first) as usize;
                    let (Some(sum), Some(&short)) = (sums.get_mut(at), short_lengths.get(at)) else { return };
                    let length = if short < u8::MAX { u32::from(short) } else { self.lengths[place as usize] };
                    *sum += part(count, length);
                    if *sum > bar {
                        promising.push(place);
                    }
                });
            }
            for place in promising.drain(..) {
                let sum = std::mem::take(&mut sums[(place - first) as usize]);
                let is_allowed = || among.is_none_or(|among| self.is_among(among, place));
                if sum > bar && is_allowed() && self.lengths[place as usize] != REMOVED {
                    best.offer(place, sum);
                }
            }
            sums.fill(0.0);
        }
        let open = best.done();
        (open.len() >= k).then(|| self.finish_best(query, open, rest, k))
    }

    #[inline]
    fn is_among(&self, among: &SlotSet, place: u32) -> bool {
        self.slots.get(place as usize).is_some_and(|slot| among.contains(*slot))
    }

    /// The top `k` of the partly scored documents `open`, after adding the query terms `rest`.
    fn finish_best(&self, query: &Weighed<'_>, mut open: Vec<(u32, f32)>, rest: &[usize], k: usize) -> Vec<(u32, f32)> {
        let (more, mut best) = (self.most_of(query, rest), Best::new(k));
        // Score the leaders first: their final scores prune many of the others.
        let leading = k.min(open.len());
        if leading < open.len() {
            open.select_nth_unstable_by(leading, |a, b| b.1.total_cmp(&a.1));
        }
        let (leaders, others) = open.split_at(leading);
        self.finish_all(query, leaders, more, rest, &mut best);
        best.settle();
        self.finish_all(query, others, more, rest, &mut best);
        best.done()
    }

    /// Adds a term's score to each document that contains it. An unseen document is admitted only if `enters` accepts
    /// it.
    #[inline(always)]
    fn read(&self, term: TermRef<'_>, part: impl Fn(u32, u32) -> f32, sums: &mut Sums, enters: impl Fn(u32) -> bool) {
        let add = |place: u32, count: u32| {
            let (Some(&sum), Some(&length)) = (sums.sums.get(place as usize), self.lengths.get(place as usize)) else {
                return false;
            };
            // Which documents count cannot be foreseen, so nothing branches on that.
            let counts = ((sum != 0.0) | enters(place)) & (length != REMOVED);
            sums.add(place, part(count, length) * f32::from(counts));
            true
        };
        term.each_posting(add);
    }

    /// Completes the scores in `open` with the query terms `rest`, which add at most `more`. Offers `best` the matching
    /// documents that can still qualify.
    fn finish_all(&self, query: &Weighed<'_>, open: &[(u32, f32)], more: f32, rest: &[usize], best: &mut Best) {
        let mut wanted: Vec<(u32, usize)> = rest.iter().filter_map(|at| Some((query.number(*at)?, *at))).collect();
        wanted.sort_unstable();
        let mut counts = Vec::new();
        for ahead in open.chunks(READ_AHEAD) {
            let reaches = |sum: f32, best: &Best| (sum + more) * (1.0 + ROUNDING) >= best.worst_kept;
            ahead.iter().filter(|(_, sum)| reaches(*sum, best)).for_each(|(place, _)| prefetch(self.packed(*place)));
            for &(place, sum) in ahead {
                let Some(&slot) = self.slots.get(place as usize).filter(|_| reaches(sum, best)) else { continue };
                let length = self.count(query, &wanted, place, &mut counts);
                let count = |at: usize| counts.get(at).copied().unwrap_or(0);
                let found = rest.iter().filter(|at| count(**at) > 0);
                let score = found.fold(sum, |sum, at| sum + query.part(*at, count(*at), length));
                if score > 0.0 {
                    best.offer(slot, score);
                }
            }
        }
    }

    /// The most that a term of the query can add to a document's score.
    fn most(&self, query: &Weighed<'_>, at: usize) -> f32 {
        self.term(query, at).map_or(0.0, |term| query.part(at, term.count_max, term.length_min))
    }

    /// An upper bound on the combined score of `terms`, for any summation order.
    fn most_of(&self, query: &Weighed<'_>, terms: &[usize]) -> f32 {
        terms.iter().map(|at| self.most(query, *at)).sum::<f32>() * (1.0 + ROUNDING)
    }
}

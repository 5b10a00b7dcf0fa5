//! Ranking for the simulator, where many nodes in one process store the same lessons.
//!
//! Terms, vectors and query-lesson similarities are computed once. Bank-dependent statistics are computed per query in
//! one pass over the bank, so results equal those of a [`Ranker`](super::Ranker) for that bank. Uses no disk or clock.

use std::collections::HashMap;
use std::sync::Arc;

use super::{
    gate::Gate,
    language::has_english_terms,
    passages::Passages,
    ranker::{RankerError, better_first},
    scoring::{Pair, Scorer, cosines, normalised},
    types::{HitSource, Scored},
};
use crate::search::embed::{EmbedError, Embedder};
use crate::search::index::lexical::TermCounts;

/// A lesson's terms and vectors.
struct Lesson {
    counts: TermCounts,
    is_english: bool,
    vectors: Vec<Option<Vec<f32>>>,
}

struct Query {
    passages: Passages,
    vectors: Vec<Option<Vec<f32>>>,
    /// One entry per lesson that existed when the query was last ranked.
    near: Vec<Pair>,
}

/// Ranks any subset of a shared pool of lessons.
pub struct SharedRanker {
    embedder: Arc<dyn Embedder>,
    gate: Gate,
    lessons: Vec<Lesson>,
    queries: HashMap<String, Query>,
}

impl SharedRanker {
    /// Creates an empty ranker. `gate` must be the embedder's: [`Gate::of`].
    #[must_use]
    pub fn new(embedder: Arc<dyn Embedder>, gate: Gate) -> Self {
        SharedRanker { embedder, gate, lessons: Vec::new(), queries: HashMap::new() }
    }

    /// Adds a lesson and returns its slot.
    ///
    /// # Errors
    /// If the embedder fails or there are more than 2^32 lessons. The lesson is not added.
    pub fn add(&mut self, task: &str, text: &str) -> Result<u32, RankerError> {
        let slot = u32::try_from(self.lessons.len());
        let slot = slot.map_err(|_| EmbedError::BadAnswer("more lessons than slots".into()))?;
        let vectors = self.embedder.embed(&[task, text])?;
        let counts = TermCounts::new(&[task, text]);
        self.lessons.push(Lesson { is_english: has_english_terms(&counts), counts, vectors });
        Ok(slot)
    }

    /// The number of lessons.
    #[must_use]
    pub fn len(&self) -> usize {
        self.lessons.len()
    }

    /// Whether there are no lessons.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.lessons.is_empty()
    }

    /// The best `k` lessons that pass the gate among the distinct slots in `bank`, best first. `weight` multiplies a
    /// score, and excludes the slot unless positive. `tie` breaks ties, smaller first.
    ///
    /// # Errors
    /// If the embedder fails.
    pub fn rank(
        &mut self,
        query: &str,
        bank: &[u32],
        k: usize,
        weight: &dyn Fn(u32) -> f32,
        tie: &dyn Fn(u32) -> [u8; 32],
    ) -> Result<Vec<Scored>, EmbedError> {
        self.best(query, bank, k, weight, tie, |scored| scored.relevant)
    }

    /// Like [`Self::rank`], including lessons that fail the gate.
    ///
    /// # Errors
    /// If the embedder fails.
    pub fn rank_ungated(
        &mut self,
        query: &str,
        bank: &[u32],
        k: usize,
        weight: &dyn Fn(u32) -> f32,
        tie: &dyn Fn(u32) -> [u8; 32],
    ) -> Result<Vec<Scored>, EmbedError> {
        self.best(query, bank, k, weight, tie, |_| true)
    }

    fn best(
        &mut self,
        query: &str,
        bank: &[u32],
        k: usize,
        weight: &dyn Fn(u32) -> f32,
        tie: &dyn Fn(u32) -> [u8; 32],
        is_wanted: fn(&Scored) -> bool,
    ) -> Result<Vec<Scored>, EmbedError> {
        self.prepare(query)?;
        let Some(asked) = self.queries.get(query) else { return Ok(Vec::new()) };
        let held = || bank.iter().filter_map(|slot| Some((*slot, asked.near.get(*slot as usize)?)));
        let (mut frequencies, mut documents, mut length_sum) = (vec![0; asked.passages.terms.len()], 0, 0);
        for (_, near) in held() {
            documents += 1;
            length_sum += u64::from(near.length);
            frequencies.iter_mut().zip(&near.counts).for_each(|(all, count)| *all += usize::from(*count > 0));
        }
        let words = asked.passages.terms.weigh_by(&frequencies, documents, length_sum);
        let scorer = Scorer::new(&self.gate, &asked.passages, &asked.vectors, words, documents);
        // As in `Ranker`, excluded lessons do not count.
        let eligible: Vec<_> = held()
            .map(|(slot, pair)| (slot, pair, weight(slot), scorer.words.bm25(&pair.counts, pair.length)))
            .filter(|(_, _, weight, _)| *weight > 0.0)
            .collect();
        let best = eligible.iter().map(|(.., bm25)| *bm25).fold(0.0, f32::max);
        let by_slot = |source: HitSource| match source {
            HitSource::Slot(slot) => tie(slot),
            HitSource::External(_) => [0; 32],
        };
        let mut passed: Vec<Scored> = Vec::new();
        for &(slot, pair, weight, bm25) in &eligible {
            // The gate costs more than the score, so skip lessons that cannot be among the best.
            let score = weight * scorer.max_fused(pair, normalised(bm25, best));
            if passed.len() == k && passed.last().is_none_or(|last| score < last.score) {
                continue;
            }
            let scored =
                scorer.score(&scorer.candidate(HitSource::Slot(slot), pair, weight), best, eligible.len(), false);
            if is_wanted(&scored) {
                let at = passed.partition_point(|other| better_first(other, &scored, Some(&by_slot)).is_lt());
                passed.insert(at, scored);
                passed.truncate(k);
            }
        }
        Ok(passed)
    }

    /// Embeds a query and compares it with every lesson, reusing cached results.
    fn prepare(&mut self, query: &str) -> Result<(), EmbedError> {
        if !self.queries.contains_key(query) {
            let passages = Passages::split(query);
            let vectors = self.embedder.embed(&passages.texts())?;
            self.queries.insert(query.to_owned(), Query { passages, vectors, near: Vec::new() });
        }
        let Some(asked) = self.queries.get_mut(query) else { return Ok(()) };
        for lesson in self.lessons.get(asked.near.len()..).unwrap_or_default() {
            let cosines = cosines(&asked.vectors, &lesson.vectors);
            let counts = asked.passages.terms.counts_in(&lesson.counts);
            asked.near.push(Pair { cosines, counts, length: lesson.counts.length(), is_english: lesson.is_english });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::search::embed::BuiltinEmbedder;
    use crate::search::recall::{RankOptions, Ranker};

    const VERBS: [&str; 6] = ["cancel", "refund", "migrate", "deploy", "translate", "archive"];
    const THINGS: [&str; 7] = ["order", "database", "booking", "report", "certificate", "photo gallery", "invoice"];

    fn text(n: usize) -> (String, String) {
        let (verb, thing) = (VERBS[n % VERBS.len()], THINGS[n / VERBS.len() % THINGS.len()]);
        let task = format!("{verb} the {thing} of customer {}", n % 11);
        (task.clone(), format!("Before you {verb} a {thing}, read its state; {n} runs did not and were refused."))
    }

    #[test]
    fn an_answer_is_the_one_that_a_ranker_over_the_bank_alone_gives() {
        let embedder = Arc::new(BuiltinEmbedder::new());
        let mut shared = SharedRanker::new(embedder.clone(), Gate::BUILTIN);
        for n in 0..90 {
            let (task, text) = text(n);
            assert_eq!(shared.add(&task, &text).unwrap(), n as u32);
        }
        let banks: [Vec<u32>; 4] =
            [vec![], vec![7], (0..90).step_by(3).collect(), (0..90).filter(|n| n % 7 != 2).collect()];
        let queries = [
            "cancel my booking please",
            "the database has to be migrated",
            "zzz qqq",
            "wie kann ich mein certificate erneuern",
            "refund an invoice",
            "Lovely weather today. Archive the photo gallery.",
        ];
        let mut hits = 0;
        for bank in &banks {
            let mut alone = Ranker::new(embedder.clone(), Gate::BUILTIN);
            for slot in bank {
                let (task, text) = text(*slot as usize);
                alone.add(*slot, &task, &text).unwrap();
            }
            let weight = |slot: u32| [1.0, 0.5, 0.0][slot as usize % 3];
            let open = bank.iter().copied().filter(|slot| weight(*slot) > 0.0).collect();
            let tie = |slot: u32| [slot as u8; 32];
            for query in queries {
                let ranked = alone.rank(
                    query,
                    &RankOptions {
                        k: 4,
                        weight: Some(&weight),
                        filter: Some(&open),
                        tie: Some(&|source| match source {
                            HitSource::Slot(slot) => tie(slot),
                            HitSource::External(_) => [0; 32],
                        }),
                        ..RankOptions::default()
                    },
                );
                let answer = shared.rank(query, bank, 4, &weight, &tie).unwrap();
                let slots = |hits: &[Scored]| hits.iter().map(|hit| hit.source).collect::<Vec<_>>();
                assert_eq!(slots(&answer), slots(&ranked.hits), "{query}");
                for (ours, theirs) in answer.iter().zip(&ranked.hits) {
                    assert!((ours.score - theirs.score).abs() < 1e-4, "{query}: {ours:?} {theirs:?}");
                }
                hits += answer.len();
            }
        }
        assert!(hits > 10, "{hits} hits");
    }
}

//! Erases finished runs.
//!
//! As for a forgotten lesson, a tombstone replaces the value and compaction removes the bytes. Unlike a lesson, an
//! erased run can be stored again.

use std::collections::{BTreeSet, HashMap};

use folklore_protocol::RunDigest;

use super::{Forgotten, SETTING_REWRITE_OWED, Store, facts::Fact, write::Plan};
use crate::storage::{
    error::WriteError,
    frame::{Key, RUN_PART_BYTES, Tree},
};

/// Bounds the size of one atomic write.
const RUNS_PER_GROUP: usize = 256;

/// What the index knows about a finished run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct FinishedRun {
    /// The run's storage key.
    pub digest: RunDigest,
    /// The position in the store's log. Later runs have higher ones.
    pub position: u64,
    /// The size, rounded up to whole parts.
    pub bytes: u64,
    /// When the run ended. Known only for recent runs that were recorded step by step.
    pub ended_ms: Option<u64>,
}

impl Store {
    /// All finished runs, oldest first.
    pub fn finished_runs(&self) -> Vec<FinishedRun> {
        let (durable, index) = (self.0.queue.durable(), self.index());
        let mut ended_ms = HashMap::new();
        for ended in index.logs.runs.values().filter_map(|state| state.head.ended) {
            let latest = ended_ms.entry(ended.digest).or_default();
            *latest = ended.at_ms.max(*latest);
        }
        let runs = index.runs.iter().filter(|(_, run)| run.arrival < durable).map(|(digest, run)| FinishedRun {
            digest: *digest,
            position: run.arrival,
            bytes: u64::from(run.parts) * RUN_PART_BYTES as u64,
            ended_ms: ended_ms.get(digest).copied(),
        });
        let mut runs: Vec<_> = runs.collect();
        drop(index);
        runs.sort_unstable_by_key(|run| run.position);
        runs
    }

    /// Durably erases finished runs and their names, then compacts the database. Skips unknown digests.
    ///
    /// # Errors
    /// Each run is either erased or intact.
    pub fn erase_runs(&self, digests: &[RunDigest]) -> Result<Forgotten, WriteError> {
        let mut erased = 0;
        for digests in digests.chunks(RUNS_PER_GROUP) {
            erased += self.group(|_, plan| plan.erase_runs(&digests.iter().collect()))?;
        }
        Ok(Forgotten { erased, not_rewritten: self.rewrite_if_owed().err(), copies: self.copies_aside() })
    }
}

impl Plan<'_> {
    fn erase_runs(&mut self, digests: &BTreeSet<&RunDigest>) -> Result<usize, WriteError> {
        let (index, mut erased) = (self.index, 0);
        for (digest, run) in digests.iter().filter_map(|digest| index.runs.get_key_value(*digest)) {
            self.put_tombstone(Key::first(Tree::Run, run.arrival), run.generation, run.parts, digest);
            self.group.freed += u64::from(run.parts.saturating_sub(1)) * RUN_PART_BYTES as u64;
            self.group.facts.push(Fact::Erased(Tree::Run, run.arrival, *digest));
            erased += 1;
        }
        for state in index.logs.runs.values() {
            if state.head.ended.is_some_and(|ended| digests.contains(&ended.digest)) {
                self.let_go(state);
            }
        }
        if !self.group.changes.is_empty() {
            self.owe(SETTING_REWRITE_OWED)?;
        }
        Ok(erased)
    }
}

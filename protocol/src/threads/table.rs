//! The summaries of a bank's threads, and the sketch of their digests.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
};

use crate::{
    model::{
        sketch::cells::{Cell, Cells},
        thread::{Summary, ThreadKey},
    },
    wire::threads::{MAX_SUMMARIES, MAX_THREAD_CELLS, ShortDigest, ThreadMessage},
};

#[derive(Debug)]
pub(super) struct Table {
    summaries: BTreeMap<ThreadKey, Summary>,
    cells: Cells,
}

impl Default for Table {
    fn default() -> Self {
        Self { summaries: BTreeMap::new(), cells: Cells::new(MAX_THREAD_CELLS) }
    }
}

/// An entry's id covers its thread's key, so the digest alone identifies a thread and its state.
fn short(summary: &Summary) -> ShortDigest {
    std::array::from_fn(|at| summary.digest.0[at])
}

impl Table {
    /// Returns whether anything changed. A thread without entries is left out.
    pub fn set(&mut self, key: ThreadKey, summary: Summary) -> bool {
        let new = Some(summary).filter(|summary| summary.entries > 0);
        let old = match new {
            Some(summary) => self.summaries.insert(key, summary),
            None => self.summaries.remove(&key),
        };
        for summary in old.iter().chain(&new) {
            self.cells.toggle(u64::from_le_bytes(short(summary)));
        }
        old != new
    }

    /// The empty summary for an unknown thread.
    pub fn get(&self, key: &ThreadKey) -> Summary {
        self.summaries.get(key).copied().unwrap_or_default()
    }

    pub fn len(&self) -> usize {
        self.summaries.len()
    }

    pub fn keys(&self) -> impl Iterator<Item = &ThreadKey> {
        self.summaries.keys()
    }

    pub fn first_cells(&self, count: usize) -> Vec<Cell> {
        self.cells.slice(0, count)
    }

    /// The digests that only this table or only the peer's has. `None` if the cells are too few to tell.
    pub fn difference(&self, theirs: &[Cell]) -> Option<Vec<ShortDigest>> {
        let mut cells = Cells::default();
        cells.extend(theirs);
        let shorts = self.cells.minus(&cells).peel().ok()?;
        Some(shorts.into_iter().map(u64::to_le_bytes).collect())
    }

    /// The threads that have one of these digests.
    pub fn among(&self, digests: &[ShortDigest]) -> Vec<(ThreadKey, Summary)> {
        if digests.is_empty() {
            return Vec::new();
        }
        let digests: BTreeSet<&ShortDigest> = digests.iter().collect();
        let found = self.summaries.iter().filter(|(_, summary)| digests.contains(&short(summary)));
        found.map(|(key, summary)| (key.clone(), *summary)).collect()
    }

    pub fn page(&self, after: Option<ThreadKey>) -> ThreadMessage {
        let mut rest = self.summaries.range((after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded));
        let threads = rest.by_ref().take(MAX_SUMMARIES).map(|(key, summary)| (key.clone(), *summary)).collect();
        ThreadMessage::Listed { threads, more: rest.next().is_some() }
    }
}

//! A few numbers about every thread, in memory.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
    path::PathBuf,
};

use folklore_protocol::{
    BankId,
    thread::{Summary, ThreadKey},
};
use serde::{Deserialize, Serialize};

use super::{Space, ThreadId};

/// What is known about a thread without its index. Each commit record of its file repeats this.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listing {
    pub summary: Summary,
    pub updated_ms: u64,
    /// False for a deleted thread.
    pub(crate) has_content: bool,
    pub(crate) has_own_entry: bool,
    /// The file's size.
    #[serde(skip)]
    pub bytes: u64,
}

impl Listing {
    /// Grows with every entry that a thread gets, tombstones included.
    pub(super) fn progress(&self) -> (u32, u32, u32) {
        (self.summary.generation, self.summary.dropped, self.summary.entries)
    }
}

/// What is wrong with a file.
#[derive(Debug, Clone)]
pub(super) enum Fault {
    Loss(ThreadId),
    Unreadable(String),
}

#[derive(Debug, Clone, Copy, Default)]
pub struct Totals {
    /// Without the deleted ones.
    pub threads: u64,
    pub bytes: u64,
}

#[derive(Default)]
struct SpaceCatalogue {
    listings: BTreeMap<ThreadKey, Listing>,
    /// The threads with content.
    by_time: BTreeSet<(u64, ThreadKey)>,
    bytes: u64,
}

#[derive(Default)]
pub(super) struct Catalogue {
    spaces: BTreeMap<Space, SpaceCatalogue>,
    changed: BTreeMap<BankId, BTreeMap<ThreadKey, Summary>>,
    pub is_scanned: bool,
    pub faults: BTreeMap<PathBuf, Fault>,
    /// The threads of the last stop's inventory whose files have not been seen yet.
    pub expected: BTreeMap<ThreadId, Listing>,
    pub is_inventory_saved: bool,
}

impl Catalogue {
    pub fn expecting(expected: BTreeMap<ThreadId, Listing>) -> Self {
        Self { expected, ..Self::default() }
    }

    /// The last state that the thread's file is known to have had.
    pub fn known(&self, id: &ThreadId) -> Option<Listing> {
        self.get(id.space, &id.key).or_else(|| self.expected.get(id).copied())
    }

    /// Every thread that should have a file.
    pub fn inventory(&self) -> Vec<(ThreadId, Listing)> {
        let mut threads = Vec::from_iter(self.expected.clone());
        for &space in self.spaces.keys() {
            threads.extend(self.all(space).map(|(key, listing)| (ThreadId { space, key: key.clone() }, *listing)));
        }
        threads
    }

    /// The size of the largest file.
    pub fn largest_bytes(&self) -> Option<u64> {
        self.spaces.values().flat_map(|space| space.listings.values()).map(|listing| listing.bytes).max()
    }

    /// Returns whether anything changed. A listing without bytes removes the thread.
    pub fn set(&mut self, id: &ThreadId, listing: Listing) -> bool {
        self.expected.remove(id);
        let old = self.get(id.space, &id.key).unwrap_or_default();
        if old == listing {
            return false;
        }
        let space = self.spaces.entry(id.space).or_default();
        space.bytes = space.bytes - old.bytes + listing.bytes;
        space.by_time.remove(&(old.updated_ms, id.key.clone()));
        if listing.has_content {
            space.by_time.insert((listing.updated_ms, id.key.clone()));
        }
        if listing.bytes == 0 {
            space.listings.remove(&id.key);
        } else {
            space.listings.insert(id.key.clone(), listing);
        }
        // Until the scan is done, the engine knows no thread, and then it takes them all.
        if self.is_scanned && id.space.is_shared && old.summary != listing.summary {
            self.changed.entry(id.space.bank).or_default().insert(id.key.clone(), listing.summary);
        }
        true
    }

    pub fn get(&self, space: Space, key: &ThreadKey) -> Option<Listing> {
        self.spaces.get(&space)?.listings.get(key).copied()
    }

    pub fn all(&self, space: Space) -> impl Iterator<Item = (&ThreadKey, &Listing)> {
        self.spaces.get(&space).into_iter().flat_map(|space| &space.listings)
    }

    pub fn totals(&self, space: Space) -> Totals {
        let totals = |space: &SpaceCatalogue| Totals { threads: space.by_time.len() as u64, bytes: space.bytes };
        self.spaces.get(&space).map(totals).unwrap_or_default()
    }

    pub fn newest(&self, space: Space, before: Option<&(u64, ThreadKey)>, limit: usize) -> Vec<(ThreadKey, Listing)> {
        let Some(space) = self.spaces.get(&space) else { return Vec::new() };
        let end = before.cloned().map_or(Bound::Unbounded, Bound::Excluded);
        let keys = space.by_time.range((Bound::Unbounded, end)).rev().take(limit);
        keys.filter_map(|(_, key)| Some((key.clone(), *space.listings.get(key)?))).collect()
    }

    pub fn written_before(&self, space: Space, time_ms: u64) -> Vec<ThreadKey> {
        let by_time = self.spaces.get(&space).into_iter().flat_map(|space| &space.by_time);
        by_time.take_while(|(updated_ms, _)| *updated_ms < time_ms).map(|(_, key)| key.clone()).collect()
    }

    pub fn take_changes(&mut self) -> Vec<(BankId, Vec<(ThreadKey, Summary)>)> {
        let changed = std::mem::take(&mut self.changed).into_iter();
        changed.map(|(bank, threads)| (bank, threads.into_iter().collect())).collect()
    }
}

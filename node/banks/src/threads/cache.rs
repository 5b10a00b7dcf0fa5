//! Keeps the indexes of recently used threads, within a bound on their memory.

use std::collections::BTreeMap;

use super::{ThreadId, ThreadLog};

/// An indexed item takes up to 300 bytes.
const MAX_ITEMS: usize = 400_000;
/// What an index takes by itself, in items.
const OVERHEAD_ITEMS: usize = 32;
/// These stay whatever their size, so that a very long thread is not loaded for every step.
const MIN_THREADS: usize = 8;

/// A log is taken out while it is in use.
#[derive(Default)]
pub(super) struct Cache {
    logs: BTreeMap<ThreadId, (u64, Box<ThreadLog>)>,
    by_use: BTreeMap<u64, ThreadId>,
    uses: u64,
    items: usize,
}

fn weight(log: &ThreadLog) -> usize {
    log.index().len() as usize + OVERHEAD_ITEMS
}

impl Cache {
    pub fn take(&mut self, id: &ThreadId) -> Option<ThreadLog> {
        let (used, log) = self.logs.remove(id)?;
        self.by_use.remove(&used);
        self.items -= weight(&log);
        Some(*log)
    }

    pub fn put(&mut self, id: ThreadId, log: ThreadLog) {
        self.uses += 1;
        self.items += weight(&log);
        self.by_use.insert(self.uses, id.clone());
        self.logs.insert(id, (self.uses, Box::new(log)));
        while self.items > MAX_ITEMS
            && self.logs.len() > MIN_THREADS
            && let Some((_, oldest)) = self.by_use.pop_first()
        {
            self.take(&oldest);
        }
    }

    pub fn is_half_full(&self) -> bool {
        self.items > MAX_ITEMS / 2
    }
}

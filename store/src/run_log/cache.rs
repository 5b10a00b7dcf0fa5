//! The locks of the runs in use, and the states of those that were used lately.

use std::{
    collections::HashMap,
    sync::{Arc, atomic::AtomicU64},
    time::Instant,
};

use parking_lot::Mutex;

use super::RunFile;

/// This many runs stay loaded whatever their size. Loading one parses all its steps again, which an agent that takes
/// turns with hundreds of others would otherwise pay for at every event.
const MIN_CACHED_RUNS: usize = 64;
const MAX_CACHED_RUNS: usize = 512;
/// Bounds the files of the cached runs, beyond [`MIN_CACHED_RUNS`].
const MAX_CACHED_BYTES: u64 = 128 * 1024 * 1024;

/// The locks of one run, in the order in which they are taken.
pub(super) struct Slot<S> {
    pub background: Mutex<()>,
    /// Holds the run's state while that is cached.
    pub file: Mutex<Option<RunFile<S>>>,
    /// Counts the changes of the file. It is read and written under the lock `file`.
    pub version: AtomicU64,
}

/// By id, each with the time of its latest use.
type Slots<S> = HashMap<String, (Arc<Slot<S>>, Instant)>;

/// Every event takes this lock, so it is held only briefly.
pub(super) struct Cache<S>(Mutex<Slots<S>>);

impl<S> Default for Cache<S> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<S> Cache<S> {
    /// A slot that is in use is never evicted, so a run has only one.
    pub fn slot(&self, id: &str) -> Arc<Slot<S>> {
        let mut slots = self.0.lock();
        if let Some((slot, used)) = slots.get_mut(id) {
            *used = Instant::now();
            return slot.clone();
        }
        let slot = Arc::new(Slot { background: Mutex::default(), file: Mutex::new(None), version: AtomicU64::new(0) });
        slots.insert(id.to_owned(), (slot.clone(), Instant::now()));
        let evicted = evict(&mut slots);
        // Freeing a state takes long enough to hold up other runs.
        drop(slots);
        drop(evicted);
        slot
    }
}

/// Removes the idle slots that hold no state, and the least recently used ones beyond the cache's limits.
fn evict<S>(slots: &mut Slots<S>) -> Vec<Arc<Slot<S>>> {
    if slots.len() <= MIN_CACHED_RUNS {
        return Vec::new();
    }
    let idle = slots.iter().filter(|(_, (slot, _))| Arc::strong_count(slot) == 1);
    let size = |slot: &Slot<S>| slot.file.lock().as_ref().map(RunFile::bytes);
    let mut idle: Vec<_> = idle.map(|(id, (slot, used))| (*used, size(slot), id)).collect();
    let mut count = slots.len() - idle.iter().filter(|(_, size, _)| size.is_none()).count();
    let mut bytes: u64 = idle.iter().filter_map(|(_, size, _)| *size).sum();
    let is_full = |count, bytes| count > MAX_CACHED_RUNS || (count > MIN_CACHED_RUNS && bytes > MAX_CACHED_BYTES);
    if is_full(count, bytes) {
        idle.sort_unstable();
    }
    let mut evicted = Vec::new();
    for (_, size, id) in idle {
        match size {
            Some(_) if !is_full(count, bytes) => continue,
            Some(size) => {
                count -= 1;
                bytes -= size;
            }
            None => {}
        }
        evicted.push(id.clone());
    }
    evicted.iter().filter_map(|id| slots.remove(id)).map(|(slot, _)| slot).collect()
}

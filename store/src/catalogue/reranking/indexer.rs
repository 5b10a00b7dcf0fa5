//! Embeds stored lessons for the re-ranker, on one thread of low priority that ends with the catalogue.

use std::{
    sync::{Weak, mpsc},
    thread,
    time::Instant,
};

use parking_lot::Mutex;

use super::embed_lesson;
use crate::{catalogue::index::Index, search::index::SlotSet};

/// The backlog is derived again after this many lessons, because an import may have made its bank too large.
const BATCH_LESSONS: usize = 16;
/// Bounds the list of queries that wait while the model is stalled.
const MAX_WAITERS: usize = 256;

/// A query that found the vectors of `slots` missing or damaged.
struct Waiter {
    slots: Vec<u32>,
    /// Dropped when the slots have been dealt with.
    _done: mpsc::Sender<()>,
}

pub(in crate::catalogue) struct Indexer {
    wakeups: mpsc::SyncSender<()>,
    waiters: Mutex<Vec<Waiter>>,
}

impl Indexer {
    pub fn start(index: Weak<Index>) -> Self {
        let (wakeups, woken) = mpsc::sync_channel(1);
        let work = move || {
            folklore_os::process::lower_thread_priority();
            while woken.recv().is_ok() {
                embed_backlog(&index);
            }
        };
        if let Err(error) = thread::Builder::new().name("rerank-indexer".into()).spawn(work) {
            tracing::warn!(%error, "cannot start embedding lessons; new ones are not re-ranked until the next start");
        }
        Self { wakeups, waiters: Mutex::default() }
    }

    /// Makes the thread look for lessons without vectors.
    pub fn wake(&self) {
        // A full channel already holds a wake-up.
        let _ = self.wakeups.try_send(());
    }

    /// Waits until the thread has tried to embed `slots`, or until `deadline`.
    pub fn wait_for(&self, slots: Vec<u32>, deadline: Instant) {
        let (sender, done) = mpsc::channel();
        let mut waiters = self.waiters.lock();
        if waiters.len() == MAX_WAITERS {
            return;
        }
        waiters.push(Waiter { slots, _done: sender });
        drop(waiters);
        self.wake();
        let _ = done.recv_timeout(deadline.saturating_duration_since(Instant::now()));
    }
}

/// Tries each waiting lesson once. Those that fail are tried again at the next wake-up.
fn embed_backlog(index: &Weak<Index>) {
    let mut failed = SlotSet::default();
    while let Some((waiters, batch)) = next_work(index, &failed) {
        for waiter in waiters {
            for slot in &waiter.slots {
                embed(index, *slot);
            }
        }
        for slot in batch {
            if !embed(index, slot) {
                failed.insert(slot);
            }
        }
    }
}

/// The queries that wait, and the newest lessons of the backlog. `None` if there are neither.
fn next_work(index: &Weak<Index>, failed: &SlotSet) -> Option<(Vec<Waiter>, Vec<u32>)> {
    let index = index.upgrade()?;
    let inner = index.read();
    let reranker = inner.reranker.as_ref()?;
    let waiters = std::mem::take(&mut *reranker.indexer.waiters.lock());
    let untried = reranker.backlog(&inner).into_iter().rev().filter(|slot| !failed.contains(*slot));
    let batch: Vec<u32> = untried.take(BATCH_LESSONS).collect();
    if waiters.is_empty() && batch.is_empty() { None } else { Some((waiters, batch)) }
}

/// Returns whether the slot got new vectors. The catalogue is neither locked nor kept alive while the model runs.
fn embed(index: &Weak<Index>, slot: u32) -> bool {
    let Some((model, lesson)) = index.upgrade().and_then(|index| {
        let inner = index.read();
        let reranker = inner.reranker.as_ref().filter(|it| it.stored_vectors(&inner, slot).is_none())?;
        let entry = inner.entries.get(slot as usize).filter(|entry| !entry.gone)?;
        Some((reranker.model.clone(), index.read_lesson(&entry.id)?))
    }) else {
        return false;
    };
    let id = lesson.id();
    let vectors = match embed_lesson(&*model, &lesson) {
        Ok(vectors) if vectors.is_empty() => return false,
        Ok(vectors) => vectors,
        Err(error) => {
            tracing::warn!(%error, lesson = %id, "cannot embed a lesson for re-ranking");
            return false;
        }
    };
    let Some(index) = index.upgrade() else { return false };
    let mut inner = index.write();
    // The lesson may have been erased meanwhile.
    if inner.slot(&id) != Some(slot) {
        return false;
    }
    inner.ranker.add_other(slot, &id.0, model.identity(), &vectors).unwrap_or_else(|error| {
        tracing::warn!(%error, lesson = %id, "cannot store a lesson's vectors for re-ranking");
        false
    })
}

//! Embeds stored lessons for the re-ranker, on one thread of low priority that ends with the catalogue.

use std::{
    sync::{Arc, Weak, atomic::Ordering},
    thread,
};

use super::{
    index::Index,
    reranking::{RerankProgress, Reranker, Vectors, Waiter, Wakeups, embed_lesson},
    state::Inner,
};
use crate::search::{
    embed::Embedder,
    index::dense::SlotSet,
    recall::{TASK_KINDS, gate::Gate},
};

/// The backlog is derived again after this many lessons, because an import may have made its bank too large.
const BATCH_LESSONS: usize = 16;
/// A bank may have this many times more examples than lessons, because only their tasks are embedded.
const EXAMPLES_PER_LESSON: usize = 10;

/// Opens the model's vector space and starts to fill it. The caller holds the lock of the vector spaces.
pub(super) fn install(index: &Arc<Index>, model: Arc<dyn Embedder>, max_lessons: usize) {
    let reranker = Reranker::new(model, max_lessons, start(Arc::downgrade(index)));
    let mut inner = index.write();
    if let Some(previous) = inner.reranker.take() {
        inner.ranker.close_other(previous.identity());
    }
    let (slots, _) = coverage(&reranker, &inner);
    let lessons: Vec<_> = slots.iter().filter_map(|slot| Some((slot, inner.entries.id(slot)?.0))).collect();
    // The space is never searched, so its gate is unused.
    let identity = reranker.identity().clone();
    let (_, damage) = inner.ranker.open_other(identity, Gate::BUILTIN, index.dir.as_deref(), &lessons);
    for note in damage {
        tracing::warn!("{note}");
    }
    reranker.indexer.wake();
    inner.reranker = Some(Arc::new(reranker));
}

fn start(index: Weak<Index>) -> Wakeups {
    let (wakeups, woken) = Wakeups::new();
    let work = move || {
        folklore_os::process::lower_thread_priority();
        while woken.recv().is_ok() {
            embed_backlog(&index);
        }
    };
    if let Err(error) = thread::Builder::new().name("rerank-indexer".into()).spawn(work) {
        tracing::warn!(%error, "cannot start embedding lessons; new ones are not re-ranked until the next start");
    }
    wakeups
}

/// The slots that should have vectors, and the names of the banks that are too large for that.
fn coverage(reranker: &Reranker, inner: &Inner) -> (SlotSet, Vec<String>) {
    let mut covered = SlotSet::default();
    let mut large_banks = Vec::new();
    for (_, bank) in inner.banks() {
        let mut slots = inner.of_kinds(TASK_KINDS);
        slots.keep(&bank.shown);
        if slots.len() > reranker.max_lessons {
            large_banks.push(bank.info.name.clone());
        } else {
            covered.add(&slots);
        }
        if bank.examples.len() <= reranker.max_lessons.saturating_mul(EXAMPLES_PER_LESSON) {
            covered.add(&bank.examples);
        } else if slots.len() <= reranker.max_lessons {
            large_banks.push(bank.info.name.clone());
        }
    }
    (covered, large_banks)
}

/// The lessons that wait for their vectors. This is derived from the catalogue, so a crash loses no work.
pub(super) fn backlog(reranker: &Reranker, inner: &Inner) -> Vec<u32> {
    let (mut covered, _) = coverage(reranker, inner);
    covered.keep(&inner.shown);
    without_vectors(reranker, inner, &covered)
}

fn without_vectors(reranker: &Reranker, inner: &Inner, slots: &SlotSet) -> Vec<u32> {
    let Some(vectors) = inner.ranker.other_vectors(reranker.identity()) else { return Vec::new() };
    slots.iter().filter(|slot| !vectors.contains(*slot)).collect()
}

/// A stored lesson's vectors. `None` if they are missing or damaged.
pub(super) fn stored_vectors(reranker: &Reranker, inner: &Inner, slot: u32) -> Option<Vectors> {
    inner.ranker.other_vectors(reranker.identity())?.vectors_of(slot)
}

pub(super) fn progress(reranker: &Reranker, inner: &Inner) -> RerankProgress {
    let (covered, large_banks) = coverage(reranker, inner);
    let waiting = without_vectors(reranker, inner, &covered).len();
    RerankProgress {
        embedded: covered.len() - waiting,
        waiting,
        large_banks,
        queries: reranker.queries.load(Ordering::Relaxed),
        fallbacks: reranker.fallbacks.load(Ordering::Relaxed),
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
    let waiters = reranker.indexer.take_waiters();
    // Lessons go before examples, which may be far more.
    let mut waiting = backlog(reranker, &inner);
    if waiting.iter().all(|slot| failed.contains(*slot)) {
        waiting = without_vectors(reranker, &inner, &coverage(reranker, &inner).0);
    }
    let untried = waiting.into_iter().rev().filter(|slot| !failed.contains(*slot));
    let batch: Vec<u32> = untried.take(BATCH_LESSONS).collect();
    if waiters.is_empty() && batch.is_empty() { None } else { Some((waiters, batch)) }
}

/// Returns whether the slot got new vectors. The catalogue is neither locked nor kept alive while the model runs.
fn embed(index: &Weak<Index>, slot: u32) -> bool {
    let Some((model, lesson)) = index.upgrade().and_then(|index| {
        let inner = index.read();
        let reranker = inner.reranker.as_ref().filter(|it| stored_vectors(it, &inner, slot).is_none())?;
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

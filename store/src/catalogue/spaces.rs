//! The vector spaces, one per embedder: opening, filling, rebuilding and retiring them while queries continue.

use std::{
    ops::Bound,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
};

use folklore_protocol::LessonId;
use parking_lot::{Mutex, MutexGuard, RwLockUpgradableReadGuard};

use super::{
    embedders::{Embedding, ExternalEmbedder, Unembedded},
    index::Index,
    state::Inner,
};
use crate::search::{
    embed::{Embedder, EmbedderIdentity},
    index::dense::{DenseError, Proceed, SpaceOnDisk, VectorFileError},
    recall::{self, gate::Gate},
};

pub(super) struct VectorSpaces {
    index: Arc<Index>,
    pub builtin: EmbedderIdentity,
    /// Held during the rebuild of a vector index. Lock order: before `files`.
    rebuilding: Mutex<()>,
    /// Threads waiting for `rebuilding`. They cancel the rebuild.
    waiting: AtomicUsize,
    /// Serialises opening and erasing vector spaces. Lock order: before the catalogue file's lock.
    files: Mutex<()>,
}

impl VectorSpaces {
    pub fn new(index: Arc<Index>) -> Self {
        let builtin = index.read().ranker.identity().clone();
        Self { index, builtin, rebuilding: Mutex::default(), waiting: 0.into(), files: Mutex::default() }
    }

    /// Cancels any rebuild and locks the vector spaces for opening, closing or erasing.
    pub fn lock(&self) -> [MutexGuard<'_, ()>; 2] {
        self.waiting.fetch_add(1, Relaxed);
        let rebuilding = self.rebuilding.lock();
        self.waiting.fetch_sub(1, Relaxed);
        [rebuilding, self.files.lock()]
    }

    pub fn use_embedder(&self, embedder: Arc<dyn Embedder>, gate: Gate) -> Vec<String> {
        let _alone = self.lock();
        let mut inner = self.index.write();
        if let Some(before) = inner.embedders.current.take() {
            inner.ranker.close_other(before.embedder.identity());
        }
        // The previous embedder may be the one that is configured again.
        inner.embedders.previous =
            inner.embedders.previous.take().filter(|f| f.embedder.identity() != embedder.identity());
        let (current, notes) = self.open_other(&mut inner, embedder, gate);
        inner.embedders.current = Some(current);
        notes
    }

    pub fn use_former_embedder(&self, embedder: Arc<dyn Embedder>, gate: Gate) -> Vec<String> {
        let _alone = self.lock();
        let identity = embedder.identity();
        let has_vectors = self.index.dir.as_deref().is_some_and(|vectors| recall::has_space(vectors, identity));
        let mut inner = self.index.write();
        let is_second = inner.embedders.current.as_ref().is_some_and(|current| current.embedder.identity() == identity);
        if !has_vectors || is_second {
            return Vec::new();
        }
        let (previous, notes) = self.open_other(&mut inner, embedder, gate);
        inner.embedders.previous = Some(previous);
        notes
    }

    fn open_other(
        &self,
        inner: &mut Inner,
        embedder: Arc<dyn Embedder>,
        gate: Gate,
    ) -> (ExternalEmbedder, Vec<String>) {
        // Quarantined lessons must not be sent to an embedding service.
        let clean = (0u32..)
            .zip(inner.entries.iter())
            .filter(|(_, entry)| entry.secret == 0 && !entry.gone && !entry.is_case());
        let lessons: Vec<(u32, [u8; 32])> = clean.map(|(slot, entry)| (slot, entry.id.0)).collect();
        let identity = embedder.identity().clone();
        let (waiting, notes) = inner.ranker.open_other(identity, gate, self.index.dir.as_deref(), &lessons);
        (ExternalEmbedder { embedder, waiting: waiting.into_iter().collect() }, notes)
    }

    pub fn retire_embedders(&self) -> Option<Vec<String>> {
        let _alone = self.lock();
        let mut inner = self.index.write();
        let current = inner.embedders.current.as_ref().filter(|current| self.may_take_over(&inner, current))?;
        let mut kept = vec![current.embedder.identity().clone(), self.builtin.clone()];
        kept.extend(inner.reranker.as_ref().map(|reranker| reranker.identity().clone()));
        if let Some(previous) = inner.embedders.previous.take() {
            inner.ranker.close_other(previous.embedder.identity());
        }
        drop(inner);
        Some(self.index.dir.as_deref().map_or_else(Vec::new, |vectors| recall::remove_unused_spaces(vectors, &kept)))
    }

    /// Requires persisted vectors: otherwise only the previous embedder's would survive a restart.
    fn may_take_over(&self, inner: &Inner, current: &ExternalEmbedder) -> bool {
        let is_kept = self.index.dir.is_none() || inner.ranker.keeps_other(current.embedder.identity());
        current.is_ready(inner.entries.len()) && is_kept
    }

    pub fn vectors_on_disk(&self) -> Result<Vec<SpaceOnDisk>, VectorFileError> {
        let _alone = self.files.lock();
        self.index.dir.as_deref().map_or_else(|| Ok(Vec::new()), recall::list_spaces)
    }

    pub fn embedders(&self) -> Vec<EmbedderIdentity> {
        let inner = self.index.read();
        let others = inner.embedders.iter().map(|other| other.embedder.identity());
        let reranker = inner.reranker.as_ref().map(|reranker| reranker.identity());
        others.chain([&self.builtin]).chain(reranker).cloned().collect()
    }

    pub fn embedding(&self) -> Option<Embedding> {
        let inner = self.index.read();
        let current = inner.embedders.current.as_ref()?;
        Some(Embedding {
            embedder: current.embedder.identity().clone(),
            waiting: current.waiting.len(),
            answers: current.is_ready(inner.entries.len()),
            may_take_over: self.may_take_over(&inner, current),
        })
    }

    pub fn unembedded(
        &self,
        after: Option<u32>,
        limit: usize,
        skip: impl Fn(&LessonId) -> bool,
    ) -> (Vec<Unembedded>, Option<u32>) {
        let some: Vec<(u32, LessonId)> = {
            let inner = self.index.read();
            let from = after.map_or(Bound::Unbounded, Bound::Excluded);
            let current = inner.embedders.current.iter();
            let slots = current.flat_map(|current| current.waiting.range((from, Bound::Unbounded)));
            let named = slots.filter_map(|slot| Some((*slot, inner.entries.get(*slot as usize)?.id)));
            named.filter(|(_, id)| !skip(id)).take(limit).collect()
        };
        let last = some.last().map(|(slot, _)| *slot);
        let lesson = |(_, id): &(u32, LessonId)| {
            let lesson = self.index.read_lesson(id)?;
            Some(Unembedded { id: *id, keys: [lesson.task.clone(), lesson.text()] })
        };
        (some.iter().filter_map(lesson).collect(), last)
    }

    pub fn embedded(
        &self,
        identity: &EmbedderIdentity,
        made: &[(LessonId, Vec<Vec<f32>>)],
    ) -> Result<usize, DenseError> {
        let mut inner = self.index.write();
        let inner = &mut *inner;
        let Some(current) = inner.embedders.current.as_mut().filter(|s| s.embedder.identity() == identity) else {
            return Ok(0);
        };
        let mut taken = 0;
        for (id, vectors) in made {
            let slot = inner.entries.slot(id).filter(|slot| current.waiting.contains(slot));
            let Some(slot) = slot else { continue };
            if inner.ranker.add_other(slot, &id.0, identity, vectors)? {
                current.waiting.remove(&slot);
                taken += 1;
            }
        }
        Ok(taken)
    }

    /// Rebuilds one vector index, if any is due.
    pub fn rebuild(&self, proceed: Proceed<'_>) -> Result<(), VectorFileError> {
        let _alone = self.rebuilding.lock();
        let proceed = &|| proceed() && self.waiting.load(Relaxed) == 0;
        let due = self
            .index
            .read()
            .ranker
            .vector_indexes()
            .enumerate()
            .find_map(|(space, vectors)| Some((space, vectors.rebuild_due()?, vectors.freeze())));
        let Some((space, lists, frozen)) = due else { return Ok(()) };
        let frozen = frozen?;
        tracing::info!(lists, "rebuilding the vector index in the background");
        let Some(mut fresh) = frozen.rebuilt(lists, proceed)? else { return Ok(()) };
        let inner = self.index.inner.upgradable_read();
        inner.ranker.vector_indexes().nth(space).map(|vectors| vectors.catch_up(&frozen, &mut fresh)).transpose()?;
        let mut inner = RwLockUpgradableReadGuard::upgrade(inner);
        let previous = inner.ranker.vector_indexes_mut().nth(space).map(|vectors| vectors.replace(fresh));
        // Unlock first: deleting gigabytes takes seconds.
        drop(inner);
        drop(previous);
        tracing::info!("rebuilt the vector index");
        Ok(())
    }
}

//! Opens a catalogue from its snapshot and the store.

use std::{
    collections::BTreeSet,
    io,
    ops::Range,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

use folklore_protocol::{AuthorId, Lesson};

use super::{
    Catalogue,
    erasure::Erasure,
    index::Index,
    indexing::analyse,
    maintenance::Maintenance,
    rescan::rescan_quarantined,
    saving::{CatalogueFile, unsaved_limit},
    snapshot::{FILE, Snapshot},
    spaces::VectorSpaces,
    state::Inner,
};
use crate::{
    search::{
        embed::BuiltinEmbedder,
        recall::{Ranker, gate::Gate},
    },
    storage::{bank::Store, error::ReadError},
};

/// Lessons or records replayed at a time.
const REPLAY_BATCH: usize = 4096;

/// The catalogue's files, opened before the store is available.
pub struct Preparation {
    vectors: PathBuf,
    ranker: Ranker,
    /// The slots that have no vectors on disk, and the decoded catalogue file.
    snapshot: Option<(Vec<u32>, Snapshot)>,
    opening: Opening,
}

/// Timings of opening a catalogue.
#[derive(Debug, Clone, Copy, Default)]
pub struct Opening {
    /// Whether the catalogue file was used.
    pub from_file: bool,
    /// Time spent opening the vectors and reading the catalogue file.
    pub file: Duration,
    /// Time spent attaching stored vectors to the lessons of the catalogue snapshot.
    pub vectors: Duration,
    /// Replaying lessons and records that are newer than the catalogue file.
    pub later: Duration,
    /// Writing new vectors to disk.
    pub settling: Duration,
}

impl Catalogue {
    /// Builds an in-memory catalogue from the whole store. `me` is this node, whose lessons are trusted.
    pub fn load(store: Store, me: AuthorId) -> Result<Self, ReadError> {
        Self::with_ranker(store, me, Self::ranker_in_memory(), None, None, Opening::default())
    }

    fn ranker_in_memory() -> Ranker {
        Ranker::new(Arc::new(BuiltinEmbedder::new()), Gate::BUILTIN)
    }

    /// Like [`Catalogue::load`], but caches the vectors and the catalogue file in the directory `vectors`, which the
    /// caller must own exclusively. Falls back to memory if the directory is unusable.
    pub fn open(store: Store, me: AuthorId, vectors: &Path) -> Result<Self, ReadError> {
        Self::open_prepared(store, me, Self::prepare(me, vectors))
    }

    /// The first half of [`Catalogue::open`]. It needs no store, so it can run while the store opens.
    pub fn prepare(me: AuthorId, vectors: &Path) -> Preparation {
        let begin = Instant::now();
        let mut ranker = open_ranker(vectors);
        let snapshot = Snapshot::open(&vectors.join(FILE), &me).unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot read the catalogue file; rebuilding it from all lessons");
            None
        });
        let mut opening = Opening { file: begin.elapsed(), ..Opening::default() };
        let begin = Instant::now();
        let snapshot = snapshot.map(|snapshot| (snapshot.claim_vectors(&mut ranker), snapshot));
        opening.vectors = begin.elapsed();
        Preparation { vectors: vectors.to_owned(), ranker, snapshot, opening }
    }

    /// The second half of [`Catalogue::open`].
    pub fn open_prepared(store: Store, me: AuthorId, prepared: Preparation) -> Result<Self, ReadError> {
        let Preparation { vectors, ranker, snapshot, opening } = prepared;
        Self::with_ranker(store, me, ranker, Some(vectors), snapshot, opening)
    }

    fn with_ranker(
        store: Store,
        me: AuthorId,
        ranker: Ranker,
        vectors: Option<PathBuf>,
        snapshot: Option<(Vec<u32>, Snapshot)>,
        mut opening: Opening,
    ) -> Result<Self, ReadError> {
        let mut begin = Instant::now();
        let mut lap = || std::mem::replace(&mut begin, Instant::now()).elapsed();
        let mut inner = Inner::new(ranker, me);
        for info in store.banks() {
            inner.open_bank(info);
        }
        let mut first = 0;
        if let Some((without_vectors, snapshot)) = snapshot {
            match inner.load_snapshot(snapshot, &store) {
                Some(below) => {
                    (first, opening.from_file) = (below, true);
                    inner.recheck_withdrawn();
                    for slot in without_vectors {
                        inner.embed(&store, slot);
                    }
                }
                // The rejected file already attached vectors to its slots, so start with a fresh ranker.
                None => inner.ranker = vectors.as_deref().map_or_else(Self::ranker_in_memory, open_ranker),
            }
        }
        opening.file += lap();
        let saved = inner.replay_in_steps(&store, first, vectors.as_deref(), unsaved_limit)?;
        opening.later = lap();
        if let Err(error) = inner.ranker.settle() {
            tracing::warn!(%error, "cannot persist vectors; keeping them in memory");
        }
        opening.settling = lap();
        let index = Arc::new(Index { store, me, reads: inner.reads.clone(), dir: vectors, inner: inner.into() });
        let file = Arc::new(CatalogueFile::new(index.clone(), saved));
        let spaces = Arc::new(VectorSpaces::new(index.clone()));
        let erasure = Erasure::new(index.clone(), file.clone(), spaces.clone());
        let maintenance = Maintenance::new(index.clone(), file.clone(), spaces.clone());
        rescan_quarantined(&index);
        // Finish an interrupted erasure. An in-memory catalogue leaves it pending for one that has files.
        if index.dir.is_some()
            && index.store.traces_owed().is_some()
            && let Err(error) = erasure.remove_forgotten()
        {
            tracing::warn!(%error, "data of forgotten lessons is still on disk; the next start retries the erasure");
        }
        file.save_if_far_behind();
        Ok(Self { erasure, maintenance, spaces, file, index, opening })
    }

    /// How long each phase of opening took.
    pub fn opening(&self) -> Opening {
        self.opening
    }
}

impl Inner {
    /// Replays the store from the arrival number `first` on, `limit` values at a time. Saving to `dir` in between
    /// bounds the heap and lets an interrupted start resume. Returns the number of saved items.
    pub(super) fn replay_in_steps(
        &mut self,
        store: &Store,
        mut first: u64,
        dir: Option<&Path>,
        limit: fn(usize) -> usize,
    ) -> Result<usize, ReadError> {
        let (end, mut saved) = (store.durable(), self.item_count());
        let (mut may_save, mut saved_below) = (true, first);
        loop {
            let step = limit(self.item_count());
            // Steps double until the next save, so that a gap in the numbers takes few of them.
            let below = end.min(first.saturating_add((first - saved_below).max(step as u64)));
            self.replay(store, first..below)?;
            if below == end {
                return Ok(saved);
            }
            // Runs have arrival numbers too, so a step may add few items.
            let is_due = may_save && self.item_count() > saved + step / 2;
            match dir.filter(|_| is_due).map(|dir| self.checkpoint(store, dir, below)) {
                Some(Ok(())) => (saved, saved_below) = (self.item_count(), below),
                Some(Err(error)) => {
                    tracing::warn!(%error, "cannot save the catalogue file; indexing continues in memory");
                    may_save = false;
                }
                None => {}
            }
            first = below;
        }
    }

    fn checkpoint(&mut self, store: &Store, dir: &Path, below: u64) -> io::Result<()> {
        let mut writer = self.write(&dir.join(FILE), store, below)?;
        self.adopt(Arc::new(writer.map()?));
        writer.finish()
    }

    /// Indexes the store's lessons and records with these arrival numbers.
    fn replay(&mut self, store: &Store, arrivals: Range<u64>) -> Result<(), ReadError> {
        let (mut batch, mut bodies) = (Vec::new(), BTreeSet::new());
        let mut index = |batch: &mut Vec<Lesson>| {
            let analyses = analyse(&std::mem::take(batch));
            let added = self.add_lessons(&analyses);
            let new = added.ids();
            self.make_searchable(added);
            // A lesson's records may all be in the catalogue file, so the replay below might not refresh it.
            bodies.extend(new.into_iter().filter(|id| self.bank_states.iter().any(|bank| bank.claims.speaks_of(id))));
        };
        store.for_each_lesson_in(arrivals.clone(), |lesson| {
            batch.push(lesson.clone());
            if batch.len() == REPLAY_BATCH {
                index(&mut batch);
            }
        })?;
        index(&mut batch);
        for info in store.banks() {
            let _span = tracing::info_span!("replay", bank = ?info.id).entered();
            let mut touched = bodies.clone();
            store.for_each_record_in(&info.id, arrivals.clone(), |record| {
                touched.extend(self.apply(store, record));
                // Refreshing evicts the lessons from the tally.
                if touched.len() >= REPLAY_BATCH {
                    self.refresh(store, &info.id, std::mem::take(&mut touched));
                }
            })?;
            self.refresh(store, &info.id, touched);
        }
        Ok(())
    }
}

/// Opens the ranker with its vectors in a directory, or in memory if that is unusable.
fn open_ranker(vectors: &Path) -> Ranker {
    let embedder = Arc::new(BuiltinEmbedder::new());
    match Ranker::open(embedder, Gate::BUILTIN, vectors) {
        Ok((ranker, notes)) => {
            for note in notes {
                tracing::warn!("{note}; missing vectors will be recomputed");
            }
            ranker
        }
        Err(error) => {
            tracing::warn!(%error, "cannot persist vectors; keeping them in memory");
            Catalogue::ranker_in_memory()
        }
    }
}

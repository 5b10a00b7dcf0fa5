//! Erases lesson bodies at their bank's request, and removes forgotten lessons from the catalogue's files.
//!
//! Pending work is derived from the records and the store's tombstones, so none is lost in a crash.

use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    io::ErrorKind,
    sync::Arc,
};

use folklore_protocol::{BankId, LessonId, RecordId};
use parking_lot::{Mutex, RwLock, RwLockReadGuard};

use super::{index::Index, saving::CatalogueFile, snapshot::FILE, spaces::VectorSpaces};
use crate::{
    search::{embed::EmbedderIdentity, recall::erase_in_closed_spaces},
    storage::error::WriteError,
};

/// The error of an incomplete erasure: the forgotten lessons are no longer searchable, but their vectors or index terms
/// may remain on disk.
#[derive(Debug, Clone, Default, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.lines().join("; "))]
pub struct TracesLeft {
    /// One error message per embedder whose files may still contain the forgotten lessons' vectors.
    vectors: Vec<String>,
    /// The error message if the catalogue file, which has the lessons' index terms, could be neither rewritten nor
    /// removed.
    words: Option<String>,
}

impl TracesLeft {
    /// One user-facing warning per location that could not be erased.
    pub fn lines(&self) -> Vec<String> {
        let vectors = self.vectors.iter().map(|why| format!("the lesson's vectors may still be on disk: {why}"));
        let words = self.words.iter().map(|why| {
            format!("the catalogue file could not be rewritten ({why}) and may still contain the lesson's words")
        });
        vectors.chain(words).collect()
    }
}

/// Its locks are in lock order, and before all other locks of the catalogue.
pub(super) struct Erasure {
    index: Arc<Index>,
    file: Arc<CatalogueFile>,
    spaces: Arc<VectorSpaces>,
    /// Held during a whole erasure.
    running: Mutex<()>,
    /// Read-locked during each commit, so that a lesson cannot be taught between the decision and its tombstone.
    commits: RwLock<()>,
}

impl Erasure {
    pub fn new(index: Arc<Index>, file: Arc<CatalogueFile>, spaces: Arc<VectorSpaces>) -> Self {
        Self { index, file, spaces, running: Mutex::default(), commits: RwLock::default() }
    }

    pub fn remove_forgotten(&self) -> Result<(), TracesLeft> {
        let _alone = self.spaces.lock();
        let owed = self.index.store.traces_owed();
        let mut left = TracesLeft::default();
        let mut inner = self.index.write();
        // Read under the lock, so that a lesson that is taught again concurrently is not removed.
        let forgotten = self.index.store.forgotten();
        // A snapshot from before a crash may still have lessons of an earlier erasure.
        forgotten.iter().for_each(|id| inner.forget(id));
        let ids: HashSet<[u8; 32]> = forgotten.into_iter().map(|id| id.0).collect();
        left.vectors.extend(inner.ranker.erase(&ids).err().map(|error| error.to_string()));
        let open: Vec<EmbedderIdentity> = inner.ranker.spaces_on_disk().cloned().collect();
        drop(inner);
        if let Some(vectors) = &self.index.dir {
            left.vectors.extend(erase_in_closed_spaces(vectors, &open, &ids));
            if let Err(error) = self.file.save() {
                tracing::warn!(%error, "cannot save the catalogue file; removing it to erase forgotten words");
                let removed = std::fs::remove_file(vectors.join(FILE));
                left.words = removed.err().filter(|e| e.kind() != ErrorKind::NotFound).map(|_| error.to_string());
            }
        }
        if !left.vectors.is_empty() || left.words.is_some() {
            return Err(left);
        }
        if let Some(owed) = owed.filter(|_| self.index.dir.is_some()) {
            self.index.store.traces_gone(owed);
        }
        Ok(())
    }

    pub fn take_wanted_bodies(&self) -> BTreeMap<BankId, Vec<(RecordId, bool)>> {
        let bodiless = std::mem::take(&mut *self.index.read().unsettled.bodiless.lock());
        let (mut changes, mut withdrawn) = (BTreeMap::<_, Vec<_>>::new(), BTreeSet::new());
        for (number, id) in bodiless {
            let inner = self.index.read();
            let Some(bank) = inner.bank_states.get(usize::from(number)) else { continue };
            let (summary, records) =
                (inner.claim_summary(&self.index.store, number, &id), changes.entry(bank.info.id).or_default());
            let is_withdrawn = summary.standing.is_some_and(|standing| standing.withdrawn);
            let is_refused = self.index.store.is_forgotten(&id) && !self.index.store.is_erased(&id);
            if is_withdrawn || is_refused {
                records.extend(inner.claims_of(number, &id).into_iter().map(|(.., record)| (record, false)));
            } else if inner.slot(&id).is_none() {
                records.extend(summary.teaching.map(|record| (record, true)));
            }
            withdrawn.extend(is_withdrawn.then_some(id));
        }
        self.write_off(&withdrawn);
        changes
    }

    /// Stops counting the bodies of these withdrawn lessons as lost, because no peer will supply them.
    fn write_off(&self, withdrawn: &BTreeSet<LessonId>) {
        if withdrawn.is_empty() {
            return;
        }
        let _no_commits = self.index.store.may_lack().then(|| self.commits.write());
        let lost: Vec<_> = self.index.store.lost_lessons().into_iter().filter(|id| withdrawn.contains(id)).collect();
        if !lost.is_empty()
            && let Err(error) = self.index.store.erase(&lost)
        {
            tracing::warn!(%error, "withdrawn lessons stay on the list of lost values");
        }
    }

    pub fn erase_requested(&self) -> Result<(), WriteError> {
        let _alone = self.running.lock();
        let candidates = std::mem::take(&mut *self.index.read().unsettled.stored.lock());
        let erased = self.write_tombstones(&candidates);
        let erased = erased.inspect_err(|_| self.index.read().unsettled.stored.lock().extend(&candidates))?;
        if erased.is_empty() {
            return Ok(());
        }
        tracing::info!(lessons = erased.len(), "erasing lessons at the request of an author or a curator");
        if let Err(error) = self.remove_forgotten() {
            tracing::warn!(%error, "data of erased lessons is still on disk; the next start retries the erasure");
        }
        // A record may have voided the erasure while the lessons were still indexed.
        let inner = self.index.read();
        let pairs = inner.banks().flat_map(|(number, _)| erased.iter().map(move |id| (number, *id)));
        inner.unsettled.bodiless.lock().extend(pairs);
        drop(inner);
        if let Err(error) = self.index.store.rewrite_if_owed() {
            tracing::warn!(%error, "erased text stays in the database file until the next compaction");
        }
        for copy in self.index.store.copies_aside() {
            tracing::warn!(copy, "a copy left by a recovery may contain erased text: delete it");
        }
        Ok(())
    }

    fn write_tombstones(&self, candidates: &BTreeSet<LessonId>) -> Result<Vec<LessonId>, WriteError> {
        let (reads, must_erase) =
            (self.index.store.watch_reads(), |id: &LessonId| self.index.read().must_erase(&self.index.store, id));
        let mut due: Vec<LessonId> = candidates.iter().copied().filter(must_erase).collect();
        // Writers wait only if there is something to erase.
        let _no_commits = (!due.is_empty()).then(|| self.commits.write());
        due.retain(must_erase);
        if !candidates.is_empty() {
            reads.check()?;
        }
        if !due.is_empty() {
            self.index.store.erase(&due)?;
        }
        Ok(due)
    }

    pub fn pause(&self) -> RwLockReadGuard<'_, ()> {
        self.commits.read()
    }
}

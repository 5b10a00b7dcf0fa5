//! The handle that all parts of the catalogue share: the store, and the lock on the state derived from it.

use std::{collections::BTreeSet, path::PathBuf, sync::Arc};

use foldhash::HashMap;
use folklore_protocol::{Assessment, AuthorId, BankId, Lesson, LessonId, Record, Roster};
use parking_lot::{RwLock, RwLockReadGuard, RwLockWriteGuard};

use super::{
    indexing::{self, Analysis},
    recent_reads::RecentReads,
    state::Inner,
};
use crate::{search::embed::Embedder, storage::bank::Store};

pub(super) struct Index {
    pub store: Store,
    pub me: AuthorId,
    /// The same as [`Inner::reads`], for use without the lock.
    pub reads: Arc<RecentReads>,
    /// The directory of the vectors and the catalogue file; `None` keeps everything in memory.
    pub dir: Option<PathBuf>,
    /// Lock order: after all other locks of the catalogue, and before the store's.
    pub inner: RwLock<Inner>,
}

impl Index {
    pub fn read(&self) -> RwLockReadGuard<'_, Inner> {
        // The lock does not poison: a panicking writer at worst leaves one lesson unindexed.
        self.inner.read()
    }

    pub fn write(&self) -> RwLockWriteGuard<'_, Inner> {
        let mut inner = self.inner.write();
        inner.revision += 1;
        inner
    }

    /// `prepared` may have analyses of some of `lessons`. Those of other lessons are ignored.
    pub fn learn(&self, bank: &BankId, records: &[Record], lessons: &[Lesson], prepared: &[Analysis]) -> bool {
        let mut by_id: HashMap<LessonId, &Analysis> = prepared.iter().map(|it| (it.lesson.id(), it)).collect();
        let unprepared: Vec<Lesson> = lessons.iter().filter(|it| !by_id.contains_key(&it.id())).cloned().collect();
        let analysed = indexing::analyse(&unprepared);
        by_id.extend(analysed.iter().map(|it| (it.lesson.id(), it)));

        let mut inner = self.write();
        // The store refuses forgotten lessons too.
        let kept = lessons.iter().map(Lesson::id).filter(|id| !self.store.is_forgotten(id));
        let new = inner.add_lessons(kept.filter_map(|id| by_id.get(&id).copied()));
        let mut touched: BTreeSet<LessonId> = lessons.iter().map(Lesson::id).collect();
        let policy_changed = records.iter().any(|record| record.claim().is_control());
        for record in records {
            touched.extend(inner.apply(&self.store, record));
        }
        if policy_changed {
            let number = inner.number(bank);
            if let Some(bank_state) = number.and_then(|number| inner.bank_states.get_mut(usize::from(number))) {
                bank_state.edition += 1;
            }
        }
        inner.refresh(&self.store, bank, touched);
        // Lesson bodies are shared between banks, so records in other banks may refer to the new ones.
        let new_ids = new.ids();
        if !new_ids.is_empty() {
            let others: Vec<BankId> = inner.banks().map(|(_, s)| s.info.id).filter(|other| other != bank).collect();
            for other in &others {
                let is_awaited =
                    |id: &LessonId| inner.bank_state(other).is_some_and(|state| state.claims.speaks_of(id));
                let awaited = new_ids.iter().copied().filter(is_awaited).collect();
                inner.refresh(&self.store, other, awaited);
            }
        }
        // This takes two cores, so it comes last: until then, an import prepares its next batch on the other one.
        inner.make_searchable(new);
        policy_changed
    }

    /// Reads a lesson from disk. Damage is logged and costs one hit instead of failing the query. Callers detect other
    /// failures with [`Store::watch_reads`].
    pub fn read_lesson(&self, id: &LessonId) -> Option<Lesson> {
        self.reads.lesson(&self.store, id).unwrap_or_else(|error| {
            tracing::error!(%error, lesson = %id, "cannot read a lesson");
            None
        })
    }

    /// Ignores other banks, so that a holder cannot probe for their lessons.
    pub fn holds_in(&self, bank: &BankId, id: &LessonId) -> bool {
        let inner = self.read();
        inner
            .entry(id)
            .zip(inner.number(bank))
            .is_some_and(|(entry, number)| entry.best_view(Some(&[number])).is_some())
    }

    pub fn roster(&self, bank: &BankId) -> Option<Arc<Roster>> {
        Some(Arc::clone(self.read().bank_state(bank)?.tally.roster()))
    }

    pub fn has_left(&self, bank: &BankId) -> bool {
        self.roster(bank).is_some_and(|roster| roster.role(&self.me).left)
    }

    pub fn assess(&self, bank: &BankId, id: &LessonId) -> Option<Assessment> {
        let inner = self.read();
        let (assessment, complete) = inner.assess(&self.store, inner.number(bank)?, id);
        if complete { Some(inner.bank_state(bank)?.as_ranked(assessment?)) } else { None }
    }

    /// The external embedder that serves queries; `None` for the built-in one.
    pub fn active_embedder(&self) -> Option<Arc<dyn Embedder>> {
        let inner = self.read();
        let ready = inner.embedders.iter().find(|other| other.is_ready(inner.entries.len()));
        ready.map(|other| Arc::clone(&other.embedder))
    }

    /// `None` for an unknown bank.
    pub fn is_public(&self, bank: &BankId) -> Option<bool> {
        Some(self.read().bank_state(bank)?.info.is_public())
    }
}

//! Which cases count: this site's and the other sites', each once, unless a rollback has set it aside.
//!
//! The index has an own case under its id, and another site's under its [pool id](pooled::pool_id).

use std::{
    collections::{BTreeMap, HashSet},
    sync::Arc,
};

use folklore_protocol::LessonId;
use folklore_store::storage::error::ReadError;

use super::{
    Precedents,
    case::{Case, CaseAgent, CaseId},
    index::IndexedCase,
    pooled::{self, CaseVersion},
    set_aside::SetAside,
    store::CaseStore,
};

/// Another site's case. Its text stays in its lesson.
pub struct PeerCase {
    /// Its id at its own site.
    origin_id: CaseId,
    indexed: Arc<IndexedCase>,
}

impl PeerCase {
    pub fn of(mut case: Case) -> Self {
        let origin_id = case.id;
        case.id = pooled::pool_id(&case);
        Self { origin_id, indexed: IndexedCase::of(&case) }
    }

    pub fn pool_id(&self) -> CaseId {
        self.indexed.id
    }

    pub fn graded_ms(&self) -> u64 {
        self.indexed.graded_ms
    }
}

#[derive(Default)]
pub(crate) struct Pool {
    /// By pool id and lesson.
    peers: BTreeMap<(CaseId, LessonId), PeerCase>,
    pub set_aside: SetAside,
}

impl Pool {
    pub fn between(&self, lowest: CaseId, highest: CaseId) -> impl Iterator<Item = (&(CaseId, LessonId), &PeerCase)> {
        self.peers.range((lowest, LessonId([0; 32]))..=(highest, LessonId([u8::MAX; 32])))
    }

    /// Every case, with its id at its own site and its pool id.
    fn with_own<'a>(&'a self, store: &'a CaseStore) -> impl Iterator<Item = (&'a IndexedCase, CaseId, CaseId)> {
        let own = store.cases.iter().map(|(id, kept)| (&*kept.indexed, *id, kept.pool_id));
        own.chain(self.peers.values().map(|peer| (&*peer.indexed, peer.origin_id, peer.pool_id())))
    }
}

impl Precedents {
    /// Has the latest grade count among the equal cases of all sites, so that every site chooses the same.
    pub(crate) fn recount(&self, store: &CaseStore, pool: &Pool, origin_id: &CaseId, pool_id: CaseId) {
        let own = store.cases.get(origin_id).filter(|kept| kept.pool_id == pool_id).map(|kept| &kept.indexed);
        let versions = pool.between(pool_id, pool_id).map(|(_, peer)| &peer.indexed).chain(own);
        let order = |case: &&Arc<IndexedCase>| (case.graded_ms, case.rows.first().map(|row| row.order.2));
        let latest = versions.filter(|case| !pool.set_aside.has(case)).max_by_key(order);
        let mut index = self.index.write();
        index.remove(&pool_id);
        if own.is_some() {
            index.remove(origin_id);
        }
        if let Some(case) = latest {
            index.insert(case.clone());
        }
    }

    pub fn add_pooled(&self, lesson: LessonId, case: PeerCase) {
        let (store, mut pool) = (self.store.lock(), self.pool.lock());
        let (origin_id, pool_id) = (case.origin_id, case.pool_id());
        pool.peers.insert((pool_id, lesson), case);
        self.recount(&store, &pool, &origin_id, pool_id);
    }

    pub fn remove_pooled(&self, lesson: LessonId, pool_id: CaseId) {
        let (store, mut pool) = (self.store.lock(), self.pool.lock());
        if let Some(case) = pool.peers.remove(&(pool_id, lesson)) {
            self.recount(&store, &pool, &case.origin_id, pool_id);
        }
    }

    pub(crate) fn read_pooled(&self, pool_id: &CaseId) -> Result<Option<Case>, ReadError> {
        let located =
            |((_, lesson), peer): (&(_, LessonId), &PeerCase)| (peer.graded_ms(), *lesson, peer.indexed.agent.bank);
        let Some((_, lesson, bank)) = self.pool.lock().between(*pool_id, *pool_id).map(located).max() else {
            return Ok(None);
        };
        let Some(store) = &self.lessons else { return Ok(None) };
        let read = store.lesson(&lesson)?.and_then(|lesson| pooled::from_lesson(&lesson, bank));
        Ok(read.map(|(case, _)| Case { id: *pool_id, ..case }))
    }

    /// Grows whenever one of this site's own cases changes.
    pub fn revision(&self) -> u64 {
        self.store.lock().revision
    }

    /// This site's own cases that may be pooled, and for which `is_wanted` holds.
    pub fn versions(&self, is_wanted: impl Fn(&CaseAgent) -> bool) -> Vec<(CaseVersion, CaseId)> {
        let store = self.store.lock();
        let wanted = store.cases.iter().filter(|(_, kept)| !kept.stays_local && is_wanted(&kept.indexed.agent));
        wanted.map(|(id, kept)| (kept.version(), *id)).collect()
    }

    /// An own case, unless it has changed since it had this version.
    pub fn read_version(&self, id: &CaseId, version: &CaseVersion) -> crate::service::Result<Option<Case>> {
        let store = self.store.lock();
        if store.cases.get(id).is_some_and(|kept| kept.version() == *version) { store.read(id) } else { Ok(None) }
    }

    /// Stops counting the cases of these periods, and counts those of all others again.
    pub fn set_aside(&self, periods: &SetAside) {
        if self.pool.lock().set_aside == *periods {
            return;
        }
        let (store, mut pool) = (self.store.lock(), self.pool.lock());
        let before = std::mem::replace(&mut pool.set_aside, periods.clone());
        for (_, origin_id, pool_id) in pool.with_own(&store).filter(|(case, ..)| before.has(case) != periods.has(case))
        {
            self.recount(&store, &pool, &origin_id, pool_id);
        }
    }

    /// The pool ids of some agents' cases that would count if `periods` were set aside.
    pub fn counted(&self, periods: &SetAside, is_wanted: impl Fn(&CaseAgent) -> bool) -> HashSet<CaseId> {
        let (store, pool) = (self.store.lock(), self.pool.lock());
        let counted = pool.with_own(&store).filter(|(case, ..)| is_wanted(&case.agent) && !periods.has(case));
        counted.map(|(.., pool_id)| pool_id).collect()
    }
}

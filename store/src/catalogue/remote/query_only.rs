//! A query-only member's settings, and the upkeep of its cache.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use folklore_protocol::{Assessment, BankId, Lesson, LessonId, Record, Search};
use serde::{Deserialize, Serialize};

use super::{Cache, RemoteHits};
use crate::{
    catalogue::{Catalogue, Query, state::Inner, task_key},
    storage::{
        bank::Incoming,
        error::{ReadError, WriteError},
    },
};

/// The settings of a bank of which this node stores only the control records, its own lessons and a cache.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct QueryOnly {
    /// The capacity of the cache, in lessons.
    pub cache_lessons: usize,
    /// Whether hooks may query the bank even if it is public.
    pub hook_queries: bool,
}

impl Default for QueryOnly {
    fn default() -> Self {
        Self { cache_lessons: 1_000, hook_queries: false }
    }
}

fn setting_name(bank: &BankId) -> String {
    format!("query-only/{bank}")
}

impl Catalogue {
    /// `None` unless this node is a query-only member of the bank.
    pub fn query_only(&self, bank: &BankId) -> Option<QueryOnly> {
        let bytes = self.store.setting(&setting_name(bank)).filter(|bytes| !bytes.is_empty())?;
        Some(serde_json::from_slice(&bytes).unwrap_or_default())
    }

    /// Durably makes this node a query-only member of a bank, or with `None` a full one.
    pub fn set_query_only(&self, bank: &BankId, settings: Option<QueryOnly>) -> Result<(), WriteError> {
        let bytes = settings.map(|settings| serde_json::json!(settings).to_string()).unwrap_or_default();
        self.store.set_setting(&setting_name(bank), bytes.as_bytes())?;
        self.trim_cache(bank);
        Ok(())
    }

    /// Shrinks a bank's cache to its capacity, which is 0 for a full member and after leaving.
    pub fn trim_cache(&self, bank: &BankId) {
        let capacity = self.cache_capacity(bank);
        self.write().cache.trim(bank, capacity);
    }

    fn cache_capacity(&self, bank: &BankId) -> usize {
        self.query_only(bank).filter(|_| !self.has_left(bank)).map_or(0, |settings| settings.cache_lessons)
    }

    /// Loads the cache from `dir`, which the caller must own exclusively, and keeps it there.
    pub fn open_cache(&self, dir: &Path) {
        let cache = Cache::open(dir, |bank, id| self.cache_capacity(bank) > 0 && !self.store.is_forgotten(id));
        self.write().cache = cache;
    }

    /// A stored or cached lesson.
    pub fn lesson(&self, id: &LessonId) -> Result<Option<Lesson>, ReadError> {
        Ok(self.store.lesson(id)?.or_else(|| self.read().cache.lesson(id).cloned()))
    }

    /// Caches those of the `used` lessons that came from a query-only bank. The first is evicted last.
    pub fn cache_used(&self, hits: &RemoteHits, used: &[LessonId]) {
        // Holders see the ids of cached lessons, so caching one of another bank would report its use to them.
        for hit in used.iter().rev().filter(|id| !self.holds(id)).filter_map(|id| hits.get(id)) {
            let capacity = self.cache_capacity(&hit.bank);
            if capacity > 0 {
                let mut inner = self.write();
                self.put_cached(&mut inner, &hit.bank, &hit.offer.lesson, &hit.records, true);
                inner.cache.trim(&hit.bank, capacity);
            }
        }
    }

    /// Claims are only added, so that a holder cannot undo a withdrawal by omitting it.
    fn put_cached(&self, inner: &mut Inner, bank: &BankId, lesson: &Lesson, new: &[Record], is_use: bool) {
        let (id, Some(number)) = (lesson.id(), inner.number(bank)) else { return };
        let old = inner.cache.get(bank, &id).into_iter().flat_map(|entry| &entry.records);
        let mut records: Vec<Record> = old.chain(new).cloned().collect();
        records.sort_by_key(Record::id);
        records.dedup_by_key(|record| record.id());
        // A holder sends only the claims in force, which do not show whether the requester was an author.
        let is_withdrawn =
            || inner.assess_with(&self.store, number, lesson, new).0.is_some_and(|it| it.standing.withdrawn);
        if records.iter().any(|record| record.claim().is_erasure()) && is_withdrawn() {
            return inner.cache.evict(bank, &id);
        }
        if records.len() > Assessment::MAX_KEY_RECORDS {
            let assessed = inner.assess_with(&self.store, number, lesson, new).0.zip(inner.bank_state(bank));
            let kept = assessed.map(|(it, state)| it.key_records(state.tally.roster())).unwrap_or_default();
            records.retain(|record| kept.contains(&record.id()));
        }
        if !self.store.is_forgotten(&id) {
            inner.cache.put(*bank, lesson.clone(), records, is_use);
            inner.refresh(&self.store, bank, BTreeSet::from([id]));
        }
    }

    /// Adds the cached lessons that may answer a search to `hits`, in place of a holder's answer.
    pub fn add_cached(&self, hits: &mut RemoteHits, bank: &BankId, query: &Query, search: &Search) {
        let admits = |lesson: &Lesson| {
            (search.kinds.is_empty() || search.kinds.contains(&lesson.kind))
                && search.domain.as_ref().is_none_or(|domain| *domain == lesson.domain)
                && !search.exclude.contains(&lesson.id())
                && (search.exclude_tasks.is_empty() || !search.exclude_tasks.contains(&task_key(&lesson.task)))
        };
        let (inner, k) = (self.read(), 2 * search.hits as usize);
        let min_score = (search.ungated || query.output_error().is_some()).then_some(0.0);
        let mut found = inner.cache.nearest(bank, &query.passages, (k, min_score), admits);
        for tag in search.error_tags.iter().chain(&search.project) {
            found.extend(inner.cache.of_bank(bank).filter(|entry| entry.lesson.tags.contains(tag)).take(k));
        }
        let found: Vec<_> = found.into_iter().cloned().collect();
        drop(inner);
        found.into_iter().for_each(|entry| self.add_remote(hits, bank, self.me, entry.lesson, entry.records));
    }

    /// The cached lessons of a bank.
    pub fn cached_ids(&self, bank: &BankId) -> Vec<LessonId> {
        self.read().cache.of_bank(bank).map(|entry| entry.lesson.id()).collect()
    }

    /// The cached and stored lessons of a query-only bank, whose claims must be kept current.
    pub fn watched_ids(&self, bank: &BankId) -> Result<Vec<LessonId>, ReadError> {
        let mut ids = self.cached_ids(bank);
        self.store.for_each_record(bank, |record| ids.extend(record.claim().body()))?;
        Ok(ids)
    }

    /// Keeps those of a holder's records that are about a cached or stored lesson. Returns false if a write failed.
    pub fn update_cached(&self, bank: &BankId, mut records: Vec<Record>) -> bool {
        let Some(roster) = self.roster(bank) else { return false };
        records.retain(|record| roster.admits(record).is_ok() && !self.store.has_record(&record.id()));
        let (mut of_stored, mut of_cached) = (Vec::new(), BTreeMap::<LessonId, Vec<Record>>::new());
        for (id, record) in records.iter().filter_map(|record| Some((record.claim().lesson_id()?, record))) {
            if self.holds_in(bank, &id) {
                of_stored.push(record);
            } else if self.read().cache.get(bank, &id).is_some_and(|entry| !entry.records.contains(record)) {
                of_cached.entry(id).or_default().push(record.clone());
            }
        }
        for (id, records) in of_cached {
            let mut inner = self.write();
            if let Some(lesson) = inner.cache.get(bank, &id).map(|entry| entry.lesson.clone()) {
                self.put_cached(&mut inner, bank, &lesson, &records, false);
            }
        }
        of_stored.is_empty() || self.store_claims(bank, &of_stored)
    }

    fn store_claims(&self, bank: &BankId, records: &[&Record]) -> bool {
        let Some(screening) = self.screen(bank, records) else { return false };
        let admitted = records.iter().zip(&screening.results).filter(|(_, decision)| decision.is_ok());
        let mut records: Vec<Record> = admitted.map(|(record, _)| Record::clone(record)).collect();
        let items = records.iter().map(|record| Incoming { record: record.clone(), body: None }).collect();
        let stored = self.store.admit(*bank, items);
        records.retain(|record| self.store.has_record(&record.id()));
        self.learn(bank, &records, &[]);
        stored.inspect_err(|error| tracing::error!(%error, "cannot store claims from a holder")).is_ok()
    }
}

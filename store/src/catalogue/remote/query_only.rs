//! A query-only member's settings, and the upkeep of its cache.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use folklore_protocol::{
    Assessment, AuthorId, BankId, History, Lesson, LessonId, Record, RecordId, Search, SearchHits, TermStatistics,
};
use serde::{Deserialize, Serialize};

use super::merge::{RemoteHits, add_remote};
use crate::{
    catalogue::{Query, governance, index::Index, remote_cache::Cache, state::Inner, task_key},
    storage::{bank::Incoming, error::WriteError},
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

pub(in crate::catalogue) fn query_only(index: &Index, bank: &BankId) -> Option<QueryOnly> {
    let bytes = index.store.setting(&setting_name(bank)).filter(|bytes| !bytes.is_empty())?;
    Some(serde_json::from_slice(&bytes).unwrap_or_default())
}

pub(in crate::catalogue) fn set_query_only(
    index: &Index,
    bank: &BankId,
    settings: Option<QueryOnly>,
) -> Result<(), WriteError> {
    let bytes = settings.map(|settings| serde_json::json!(settings).to_string()).unwrap_or_default();
    index.store.set_setting(&setting_name(bank), bytes.as_bytes())?;
    trim_cache(index, bank);
    Ok(())
}

pub(in crate::catalogue) fn restore(index: &Index, bank: &BankId, settings: QueryOnly) -> Result<(), WriteError> {
    // A change to a full copy leaves an empty setting.
    if index.store.setting(&setting_name(bank)).is_some() {
        return Ok(());
    }
    set_query_only(index, bank, Some(settings))
}

pub(in crate::catalogue) fn trim_cache(index: &Index, bank: &BankId) {
    let capacity = cache_capacity(index, bank);
    index.write().cache.trim(bank, capacity);
}

fn cache_capacity(index: &Index, bank: &BankId) -> usize {
    query_only(index, bank).filter(|_| !index.has_left(bank)).map_or(0, |settings| settings.cache_lessons)
}

pub(in crate::catalogue) fn open_cache(index: &Index, dir: &Path) {
    let cache = Cache::open(dir, |bank, id| cache_capacity(index, bank) > 0 && !index.store.is_forgotten(id));
    let mut inner = index.write();
    inner.cache = cache;
    // The history needs the tags of cached corrections.
    for bank in Vec::from_iter(inner.banks().map(|(_, state)| state.info.id)) {
        let lessons = inner.cache.of_bank(&bank).map(|entry| &entry.lesson);
        let corrections = lessons.filter(|lesson| lesson.tags.iter().any(|tag| History::is_tag(tag)));
        let corrections: BTreeSet<LessonId> = corrections.map(Lesson::id).collect();
        if !corrections.is_empty() {
            inner.refresh(&index.store, &bank, corrections);
        }
    }
}

pub(in crate::catalogue) fn uncache(index: &Index, bank: &BankId, lessons: &[LessonId]) {
    let mut inner = index.write();
    let Some(number) = inner.number(bank) else { return };
    for id in lessons {
        inner.cache.evict(bank, id);
        // The lessons that it has replaced may be current again. If they are not, the holders say so.
        if inner.slot(id).is_none() {
            inner.bank_states[usize::from(number)].trust.history.forget_tags(*id);
        }
    }
}

pub(in crate::catalogue) fn store_context(index: &Index, bank: &BankId, mut records: Vec<&Record>) -> bool {
    records.retain(|record| record.bank() == *bank && !index.store.has_record(&record.id()));
    records.sort_by_key(|record| record.id());
    records.dedup_by_key(|record| record.id());
    records.is_empty() || query_only(index, bank).is_none() || store_claims(index, bank, &records)
}

pub(in crate::catalogue) fn own_records(index: &Index, ids: &[RecordId]) -> Vec<Record> {
    let records = ids.iter().filter_map(|id| index.store.record(id).ok()?);
    records.filter(|record| record.author() == index.me).collect()
}

pub(in crate::catalogue) fn add_answers(
    index: &Index,
    hits: &mut RemoteHits,
    bank: &BankId,
    answers: Vec<(AuthorId, SearchHits)>,
) {
    if query_only(index, bank).is_some() {
        let size = |report: &&[TermStatistics; 2]| report[0].lessons.saturating_add(report[1].lessons);
        hits.reports.extend(answers.iter().map(|(_, found)| &found.statistics).max_by_key(size).cloned());
        let records = answers.iter().flat_map(|(_, found)| &found.lessons).flat_map(|(_, records)| records);
        update_cached(index, bank, records.cloned().collect());
    }
    let mut merged: BTreeMap<LessonId, (AuthorId, Lesson, Vec<Record>)> = BTreeMap::new();
    for (peer, found) in answers {
        for (lesson, records) in found.lessons {
            merged.entry(lesson.id()).or_insert((peer, lesson, Vec::new())).2.extend(records);
        }
    }
    merged.into_values().for_each(|(peer, lesson, records)| add_remote(index, hits, bank, peer, lesson, records));
}

pub(in crate::catalogue) fn cache_used(index: &Index, hits: &RemoteHits, used: &[LessonId]) {
    // Holders see the ids of cached lessons, so caching one of another bank would report its use to them.
    for hit in used.iter().rev().filter(|id| index.read().slot(id).is_none()).filter_map(|id| hits.get(id)) {
        let capacity = cache_capacity(index, &hit.bank);
        if capacity > 0 {
            let mut inner = index.write();
            put_cached(index, &mut inner, &hit.bank, &hit.offer.lesson, &hit.records, true);
            inner.cache.trim(&hit.bank, capacity);
        }
    }
}

/// Claims are only added, so that a holder cannot undo a withdrawal by omitting it.
fn put_cached(index: &Index, inner: &mut Inner, bank: &BankId, lesson: &Lesson, new: &[Record], is_use: bool) {
    let (id, Some(number)) = (lesson.id(), inner.number(bank)) else { return };
    let old = inner.cache.get(bank, &id).into_iter().flat_map(|entry| &entry.records);
    let mut records: Vec<Record> = old.chain(new).cloned().collect();
    records.sort_by_key(Record::id);
    records.dedup_by_key(|record| record.id());
    // A holder sends only the claims in force, which do not show whether the requester was an author.
    let is_withdrawn =
        || inner.assess_with(&index.store, number, lesson, new).0.is_some_and(|it| it.standing.withdrawn);
    if records.iter().any(|record| record.claim().is_erasure()) && is_withdrawn() {
        return inner.cache.evict(bank, &id);
    }
    if records.len() > Assessment::MAX_KEY_RECORDS {
        let assessed = inner.assess_with(&index.store, number, lesson, new).0.zip(inner.bank_state(bank));
        let kept = assessed.map(|(it, state)| it.key_records(state.tally.roster())).unwrap_or_default();
        records.retain(|record| kept.contains(&record.id()));
    }
    if !index.store.is_forgotten(&id) {
        inner.cache.put(*bank, lesson.clone(), records, is_use);
        inner.refresh(&index.store, bank, BTreeSet::from([id]));
    }
}

pub(in crate::catalogue) fn add_cached(
    index: &Index,
    hits: &mut RemoteHits,
    bank: &BankId,
    query: &Query,
    search: &Search,
) {
    let admits = |lesson: &Lesson| {
        (search.kinds.is_empty() || search.kinds.contains(&lesson.kind))
            && search.domain.as_ref().is_none_or(|domain| *domain == lesson.domain)
            && !search.exclude.contains(&lesson.id())
            && (search.exclude_tasks.is_empty() || !search.exclude_tasks.contains(&task_key(&lesson.task)))
    };
    let (inner, k) = (index.read(), 2 * search.hits as usize);
    let min_score = (search.ungated || query.output_error().is_some()).then_some(0.0);
    let mut found = inner.cache.nearest(bank, &query.passages, (k, min_score), admits);
    for tag in search.error_tags.iter().chain(&search.project) {
        found.extend(inner.cache.of_bank(bank).filter(|entry| entry.lesson.tags.contains(tag)).take(k));
    }
    let found: Vec<_> = found.into_iter().cloned().collect();
    drop(inner);
    found.into_iter().for_each(|entry| add_remote(index, hits, bank, index.me, entry.lesson, entry.records));
}

pub(in crate::catalogue) fn cached_ids(index: &Index, bank: &BankId) -> Vec<LessonId> {
    index.read().cache.of_bank(bank).map(|entry| entry.lesson.id()).collect()
}

pub(in crate::catalogue) fn update_cached(index: &Index, bank: &BankId, mut records: Vec<Record>) -> bool {
    let _span = tracing::info_span!("cache", ?bank).entered();
    let Some(roster) = index.roster(bank) else { return false };
    records.retain(|record| roster.admits(record).is_ok() && !index.store.has_record(&record.id()));
    let (mut of_stored, mut of_cached) = (Vec::new(), BTreeMap::<LessonId, Vec<Record>>::new());
    for (id, record) in records.iter().filter_map(|record| Some((record.claim().lesson_id()?, record))) {
        if index.holds_in(bank, &id) {
            of_stored.push(record);
        } else if index.read().cache.get(bank, &id).is_some_and(|entry| !entry.records.contains(record)) {
            of_cached.entry(id).or_default().push(record.clone());
        }
    }
    for (id, records) in of_cached {
        let mut inner = index.write();
        if let Some(lesson) = inner.cache.get(bank, &id).map(|entry| entry.lesson.clone()) {
            put_cached(index, &mut inner, bank, &lesson, &records, false);
        }
    }
    of_stored.is_empty() || store_claims(index, bank, &of_stored)
}

fn store_claims(index: &Index, bank: &BankId, records: &[&Record]) -> bool {
    let Some(screening) = governance::screen(index, bank, records) else { return false };
    let admitted = records.iter().zip(&screening.results).filter(|(_, decision)| decision.is_ok());
    let mut records: Vec<Record> = admitted.map(|(record, _)| Record::clone(record)).collect();
    let items = records.iter().map(|record| Incoming { record: record.clone(), body: None }).collect();
    let stored = index.store.admit(*bank, items);
    records.retain(|record| index.store.has_record(&record.id()));
    index.learn(bank, &records, &[], &[]);
    stored.inspect_err(|error| tracing::error!(%error, "cannot store claims from a holder")).is_ok()
}

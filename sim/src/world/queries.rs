//! Performs the effects of routed queries. Ranking is not simulated: a search's text is the id of the lesson to find.

use std::collections::{BTreeMap, BTreeSet};

use folklore_protocol::{
    BankId, Lesson, LessonId, QueryEffect, QueryEvent, Record, RecordId, Search, SearchHits, SearchOutcome, Time,
};

use crate::{
    disk::Disk,
    library::{Library, Number},
};

/// The state of routed queries outside the nodes' state machines.
#[derive(Default)]
pub(crate) struct Queries {
    /// Each query-only node's cached lessons and the records about them. Survives restarts.
    pub(crate) caches: BTreeMap<usize, BTreeMap<LessonId, BTreeSet<RecordId>>>,
    /// The end time and the outcome of each search.
    pub(crate) finished: BTreeMap<u64, (u64, SearchOutcome)>,
    /// The library's first `indexed` records, by lesson.
    by_lesson: BTreeMap<LessonId, Vec<Number>>,
    indexed: Number,
}

/// The event that starts a search for one lesson.
pub(super) fn search_for(lesson: LessonId, ask: u64, bank: BankId, deadline: Time) -> QueryEvent {
    let mut search = Box::<Search>::default();
    search.text = lesson.to_string();
    search.hits = 1;
    QueryEvent::Search { ask, bank, search, deadline }
}

impl Queries {
    pub(super) fn is_query_only(&self, n: usize) -> bool {
        self.caches.contains_key(&n)
    }

    /// Performs a local effect of node `n`, which owns `disk`. Returns the result for its state machine, if any.
    pub(super) fn perform(
        &mut self,
        n: usize,
        effect: QueryEffect,
        disk: &Disk,
        library: &Library,
        now_ms: u64,
    ) -> Option<QueryEvent> {
        match effect {
            QueryEffect::Search { effect_id, bank, search, .. } => {
                let mut hits = SearchHits::default();
                hits.statistics[0].lessons = disk.len(&bank) as u32;
                hits.lessons
                    .extend(search.text.parse().ok().and_then(|id| self.find_lesson(disk, library, &bank, &id)));
                Some(QueryEvent::Found { effect_id, hits: Some(hits) })
            }
            QueryEffect::LoadClaims { effect_id, bank, lessons } => {
                let changed = lessons.into_iter().filter_map(|(id, known)| {
                    let records = self.records_about(disk, library, &bank, &id);
                    (records.len() != known as usize).then_some((id, records.len() as u32, records))
                });
                Some(QueryEvent::ClaimsLoaded { effect_id, changed: changed.collect() })
            }
            QueryEffect::ListCached { effect_id, .. } => {
                let lessons = self.caches.get(&n).into_iter().flat_map(BTreeMap::keys).copied().collect();
                Some(QueryEvent::Cached { effect_id, lessons })
            }
            QueryEffect::UpdateCached { effect_id, records, .. } => {
                self.cache(n, &records);
                Some(QueryEvent::Updated { effect_id })
            }
            QueryEffect::Finished { ask, outcome } => {
                let lessons = outcome.answers.iter().flat_map(|(_, hits)| &hits.lessons);
                lessons.for_each(|(_, records)| self.cache(n, records));
                self.finished.insert(ask, (now_ms, outcome));
                None
            }
            other => panic!("the simulator does not implement {other:?}"),
        }
    }

    fn cache(&mut self, n: usize, records: &[Record]) {
        let Some(cache) = self.caches.get_mut(&n) else { return };
        for (lesson, id) in records.iter().filter_map(|record| Some((record.claim().lesson_id()?, record.id()))) {
            cache.entry(lesson).or_default().insert(id);
        }
    }

    fn find_lesson(
        &mut self,
        disk: &Disk,
        library: &Library,
        bank: &BankId,
        id: &LessonId,
    ) -> Option<(Lesson, Vec<Record>)> {
        let records = self.records_about(disk, library, bank, id);
        let body = records.iter().find_map(|record| library.body(library.number_of(&record.id())?))?;
        Some((Lesson::from_bytes(body).ok()?, records))
    }

    fn records_about(&mut self, disk: &Disk, library: &Library, bank: &BankId, id: &LessonId) -> Vec<Record> {
        let len = library.len() as Number;
        for number in std::mem::replace(&mut self.indexed, len)..len {
            if let Some(lesson) = library.record(number).claim().lesson_id() {
                self.by_lesson.entry(lesson).or_default().push(number);
            }
        }
        let held = self.by_lesson.get(id).into_iter().flatten().filter(|it| disk.is_whole(bank, **it));
        held.map(|number| library.record(*number).clone()).collect()
    }
}

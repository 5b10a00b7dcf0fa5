//! Performs the effects of routed queries. Ranking is not simulated: a search's text is the id of the lesson to find.

use std::collections::{BTreeMap, BTreeSet};

use folklore_protocol::{
    BankId, Lesson, LessonId, QueryEffect, QueryEvent, Record, RecordId, Search, SearchHits, SearchOutcome, Time,
};

use crate::{heap::Frame, library::Number, world::World};

/// The state of routed queries outside the nodes' state machines.
#[derive(Default)]
pub(crate) struct QueryState {
    /// Each query-only node's cached lessons and the records about them. Survives restarts.
    pub caches: BTreeMap<usize, BTreeMap<LessonId, BTreeSet<RecordId>>>,
    /// The number of peers at which a node refuses inbound connections.
    pub peer_limit: Option<usize>,
    /// The end time and the outcome of each search.
    pub finished: BTreeMap<u64, (u64, SearchOutcome)>,
    /// The library's first `indexed` records, by lesson.
    by_lesson: BTreeMap<LessonId, Vec<Number>>,
    indexed: Number,
}

impl World {
    pub(crate) fn search(&mut self, n: usize, ask: u64, bank: BankId, lesson: LessonId, within_ms: u64) {
        let mut search = Box::<Search>::default();
        (search.text, search.hits) = (lesson.to_string(), 1);
        let deadline = Time(self.nodes[n].clock.local(self.now_ms) + within_ms);
        self.handle_query(n, QueryEvent::Search { ask, bank, search, deadline });
    }

    pub(crate) fn handle_query(&mut self, n: usize, event: QueryEvent) {
        self.drive(n, |node, now| node.handle_query(event, now));
    }

    pub(super) fn carry_out_query(&mut self, n: usize, effect: QueryEffect) {
        match effect {
            QueryEffect::Send { peer, message } => {
                if let Some(to) = self.number_of(&peer) {
                    self.transmit_frame(n, to, Frame::Query(message));
                }
            }
            QueryEffect::Search { ticket, bank, search, .. } => {
                let mut hits = SearchHits::default();
                hits.statistics[0].lessons = self.nodes[n].disk.len(&bank) as u32;
                hits.lessons.extend(search.text.parse().ok().and_then(|id| self.find_lesson(n, &bank, &id)));
                self.handle_query(n, QueryEvent::Found { ticket, hits: Some(hits) });
            }
            QueryEffect::LoadClaims { ticket, bank, lessons } => {
                let changed = lessons.into_iter().filter_map(|(id, known)| {
                    let records = self.records_about(n, &bank, &id);
                    (records.len() != known as usize).then_some((id, records.len() as u32, records))
                });
                let changed = changed.collect();
                self.handle_query(n, QueryEvent::ClaimsLoaded { ticket, changed });
            }
            QueryEffect::ListCached { ticket, .. } => {
                let lessons = self.queries.caches.get(&n).into_iter().flat_map(BTreeMap::keys).copied().collect();
                self.handle_query(n, QueryEvent::Cached { ticket, lessons });
            }
            QueryEffect::UpdateCached { ticket, records, .. } => {
                self.cache(n, &records);
                self.handle_query(n, QueryEvent::Updated { ticket });
            }
            QueryEffect::Finished { ask, outcome } => {
                let lessons = outcome.answers.iter().flat_map(|(_, hits)| &hits.lessons);
                lessons.for_each(|(_, records)| self.cache(n, records));
                self.queries.finished.insert(ask, (self.now_ms, outcome));
            }
            other => panic!("the simulator does not implement {other:?}"),
        }
    }

    fn cache(&mut self, n: usize, records: &[Record]) {
        let Some(cache) = self.queries.caches.get_mut(&n) else { return };
        for (lesson, id) in records.iter().filter_map(|record| Some((record.claim().lesson_id()?, record.id()))) {
            cache.entry(lesson).or_default().insert(id);
        }
    }

    fn find_lesson(&mut self, n: usize, bank: &BankId, id: &LessonId) -> Option<(Lesson, Vec<Record>)> {
        let records = self.records_about(n, bank, id);
        let body = records.iter().find_map(|record| self.library.body(self.library.number_of(&record.id())?))?;
        Some((Lesson::from_bytes(body).ok()?, records))
    }

    fn records_about(&mut self, n: usize, bank: &BankId, id: &LessonId) -> Vec<Record> {
        let (QueryState { by_lesson, indexed, .. }, len) = (&mut self.queries, self.library.len() as Number);
        for number in std::mem::replace(indexed, len)..len {
            if let Some(lesson) = self.library.record(number).claim().lesson_id() {
                by_lesson.entry(lesson).or_default().push(number);
            }
        }
        let held = by_lesson.get(id).into_iter().flatten().filter(|it| self.nodes[n].disk.is_whole(bank, **it));
        held.map(|number| self.library.record(*number).clone()).collect()
    }
}

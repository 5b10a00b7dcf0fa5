//! The combined claims about a lesson, and their cache.

use std::collections::BTreeMap;

use folklore_protocol::{Disclosure, LessonId, RecordId, Standing, State};
use parking_lot::Mutex;

/// Cache capacity in authors, about 100 bytes each. A larger standing is cached alone.
const CACHE_MAX_AUTHORS: usize = 100_000;

/// The combined claims about a lesson in one bank.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct ClaimSummary {
    /// Computed from the readable records; `None` if there are none.
    pub standing: Option<Standing>,
    /// Present together with `standing`.
    pub state: Option<State>,
    /// A live `Taught` record.
    pub teaching: Option<RecordId>,
    /// Present together with `standing`.
    pub disclosure: Option<Disclosure>,
    /// Whether every record was readable.
    pub complete: bool,
}

/// Caches the summaries of lessons with many records, so that flooding a lesson with claims does not slow down every
/// query. Invalidated whenever the lesson is refreshed.
#[derive(Debug, Default)]
pub(super) struct SummaryCache(Mutex<Standings>);

#[derive(Debug, Default)]
struct Standings {
    summaries: BTreeMap<(u16, LessonId), ClaimSummary>,
    authors: usize,
}

impl ClaimSummary {
    fn authors(&self) -> usize {
        1 + self.standing.as_ref().map_or(0, |standing| standing.authors.len())
    }
}

impl SummaryCache {
    pub fn get(&self, number: u16, id: &LessonId) -> Option<ClaimSummary> {
        self.0.lock().summaries.get(&(number, *id)).cloned()
    }

    pub fn put(&self, number: u16, id: &LessonId, summary: &ClaimSummary) {
        let mut cache = self.0.lock();
        if cache.authors + summary.authors() > CACHE_MAX_AUTHORS {
            *cache = Standings::default();
        }
        // Two readers may have computed the same summary concurrently.
        if cache.summaries.insert((number, *id), summary.clone()).is_none() {
            cache.authors += summary.authors();
        }
    }

    /// Invalidates one lesson.
    pub fn invalidate(&mut self, number: u16, id: &LessonId) {
        let cache = self.0.get_mut();
        if let Some(summary) = cache.summaries.remove(&(number, *id)) {
            cache.authors = cache.authors.saturating_sub(summary.authors());
        }
    }

    #[cfg(test)]
    pub fn clear(&mut self) {
        *self.0.get_mut() = Standings::default();
    }
}

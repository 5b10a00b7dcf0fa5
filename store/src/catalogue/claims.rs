//! Computes a lesson's standing from its claims, in memory or from disk.
//!
//! The tally has all of a lesson's records or none, because a subset could omit a withdrawal. If a record is
//! unreadable, the lesson keeps its previous state. Most lessons have one record and are not kept in the tally: that
//! would take ten times the memory of their entry, and the record is read as fast as the body.

use std::collections::BTreeMap;

use folklore_protocol::{
    Assessment, AuthorId, Claim, Disclosure, Fingerprint, Lesson, LessonId, Record, RecordId, Standing, State, Tally,
    Viewer,
};
use parking_lot::Mutex;

use super::state::{ClaimKey, Entry, Inner, author_prefix};
use crate::storage::bank::Store;

/// Lessons with at least this many records have their standing cached. Fewer are read about as fast as a body.
const CACHE_MIN_RECORDS: usize = 16;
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
    fn get(&self, number: u16, id: &LessonId) -> Option<ClaimSummary> {
        self.0.lock().summaries.get(&(number, *id)).cloned()
    }

    fn put(&self, number: u16, id: &LessonId, summary: &ClaimSummary) {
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

impl Inner {
    /// Loads a lesson's records into the tally if necessary. Returns false, and loads none, if one is unreadable.
    pub(super) fn read_claims(&mut self, store: &Store, number: u16, id: &LessonId) -> bool {
        let Some(bank_state) = self.bank_states.get(usize::from(number)) else { return false };
        if bank_state.tally.speaks_of(id) {
            return true;
        }
        let claims = self.claims_of(number, id);
        if claims.is_empty() {
            return true;
        }
        let (tally, complete) = read_tally(store, &bank_state.info.owner, &claims);
        if complete && let Some(bank_state) = self.bank_states.get_mut(usize::from(number)) {
            bank_state.tally.merge(tally);
        }
        complete
    }

    /// A lesson's records in a bank, ordered by author and sequence number.
    pub fn claims_of(&self, number: u16, id: &LessonId) -> Vec<ClaimKey> {
        let stored = self.slot(id).into_iter().flat_map(|slot| self.stored.of(slot, number));
        let recent =
            self.bank_states.get(usize::from(number)).into_iter().flat_map(|bank_state| bank_state.claims.of(id));
        let mut all: Vec<ClaimKey> = stored.chain(recent).collect();
        all.sort_unstable();
        all
    }

    /// Assesses a lesson from the tally or the disk, and reports whether all its records were readable.
    pub fn assess(&self, store: &Store, number: u16, id: &LessonId) -> (Option<Assessment>, bool) {
        let Some(bank_state) = self.bank_states.get(usize::from(number)) else { return (None, true) };
        if let Some(cached) = self.cache.get(&bank_state.info.id, id) {
            return self.assess_with(store, number, &cached.lesson, &[]);
        }
        let mut viewer = Viewer::new(self.me);
        viewer.distrusted = &bank_state.trust.distrusted;
        if let Some(entry) = self.entry(id) {
            viewer.has_secret = entry.secret != 0;
            viewer.resembles_withdrawn = bank_state.trust.overruled.contains_key(&entry.fingerprint);
        }
        if bank_state.tally.speaks_of(id) {
            return (bank_state.tally.assess(id, &viewer), true);
        }
        let (tally, complete) = read_tally(store, &bank_state.info.owner, &self.claims_of(number, id));
        (bank_state.tally.assess_in(&tally, id, &viewer), complete)
    }

    /// Like [`Inner::assess`] for a lesson from another node, with its stored, cached and `received` records.
    pub fn assess_with(
        &self,
        store: &Store,
        number: u16,
        lesson: &Lesson,
        received: &[Record],
    ) -> (Option<Assessment>, bool) {
        let (id, Some(state)) = (lesson.id(), self.bank_states.get(usize::from(number))) else { return (None, true) };
        let (mut tally, complete) = read_tally(store, &state.info.owner, &self.claims_of(number, &id));
        let cached = self.cache.get(&state.info.id, &id).into_iter().flat_map(|entry| &entry.records);
        cached.chain(received).for_each(|record| tally.apply(record));
        let mut viewer = Viewer::new(self.me);
        viewer.distrusted = &state.trust.distrusted;
        viewer.resembles_withdrawn = state.trust.overruled.contains_key(&Fingerprint::of(lesson));
        (state.tally.assess_in(&tally, &id, &viewer), complete)
    }

    /// The part of [`Inner::assess`] that queries need, cached for lessons with many records.
    pub fn claim_summary(&self, store: &Store, number: u16, id: &LessonId) -> ClaimSummary {
        if let Some(cached) = self.summaries.get(number, id) {
            return cached;
        }
        let reads = store.watch_reads();
        let (assessment, complete) = self.assess(store, number, id);
        let disclosure = assessment.as_ref().map(|it| it.disclosure);
        let teaching = assessment.as_ref().and_then(Assessment::teaching);
        let (state, standing) = assessment.map(|it| (it.state, it.standing)).unzip();
        let summary = ClaimSummary { standing, state, teaching, disclosure, complete };
        if self.claims_of(number, id).len() >= CACHE_MIN_RECORDS && reads.check().is_ok() {
            self.summaries.put(number, id, &summary);
        }
        summary
    }

    /// A lesson's state and standing in a bank, or `None` if it has no records there or this node left the bank. Keeps
    /// the previous state if a record is unreadable.
    pub fn state_and_standing(&self, store: &Store, number: u16, id: &LessonId) -> Option<(State, Standing)> {
        if self.bank_states.get(usize::from(number))?.trust.roster.role(&self.me).left {
            return None;
        }
        let summary = self.claim_summary(store, number, id);
        let before = self.entry(id).and_then(|entry| entry.best_view(Some(number))).filter(|_| !summary.complete);
        before.map(|view| view.state).or(summary.state).zip(summary.standing)
    }

    /// Whether a lesson is withdrawn in a bank, or `None` if it has no records there. If in doubt, it is withdrawn.
    pub fn is_withdrawn_in(&self, store: &Store, number: u16, id: &LessonId) -> Option<bool> {
        let summary = self.claim_summary(store, number, id);
        if summary.complete {
            return summary.standing.map(|standing| standing.withdrawn);
        }
        let view = self.entry(id).and_then(|entry| entry.views().find(|view| view.bank_number == number));
        Some(view.is_none_or(|view| view.state == State::Withdrawn))
    }

    /// Whether a lesson is withdrawn in some bank.
    pub fn is_withdrawn(&self, store: &Store, id: &LessonId) -> bool {
        (0..self.bank_states.len() as u16).any(|number| self.is_withdrawn_in(store, number, id) == Some(true))
    }

    /// Whether `author` has ever taught or withdrawn the lesson. An unreadable record by that author counts as yes.
    pub fn has_spoken(&self, store: &Store, number: u16, id: &LessonId, author: &AuthorId) -> bool {
        let Some(bank_state) = self.bank_states.get(usize::from(number)) else { return false };
        if bank_state.tally.speaks_of(id) {
            return bank_state.tally.has_taught(id, author);
        }
        let prefix = author_prefix(author);
        let claims = self.claims_of(number, id).into_iter().filter(|(by, ..)| *by == prefix);
        let word = |r: &Record| matches!(r.claim(), Claim::Taught { .. } | Claim::Withdrawn { .. });
        let mut spoken = false;
        let complete = store.each_readable(claims.map(|(.., id)| id), |record| {
            spoken |= record.author() == *author && word(record);
        });
        spoken || !complete
    }

    /// Evicts a lesson from the tally if it has a single record, which is cheap to read on demand.
    pub fn evict(&mut self, number: u16, slot: u32, id: &LessonId) {
        let Some(bank_state) = self.bank_states.get_mut(usize::from(number)) else { return };
        if self.stored.of(slot, number).chain(bank_state.claims.of(id)).take(2).count() == 1 {
            bank_state.tally.let_go(id);
        }
    }

    /// State and standing in the bank that gives the lesson the highest weight.
    pub fn best_view(&self, store: &Store, entry: &Entry, only: Option<u16>) -> Option<(State, Standing)> {
        let view = entry.best_view(only)?;
        Some((view.state, self.claim_summary(store, view.bank_number, &entry.id).standing?))
    }
}

/// Tallies one lesson's records, and reports whether all were readable.
pub(super) fn read_tally(store: &Store, owner: &AuthorId, claims: &[ClaimKey]) -> (Tally, bool) {
    let mut tally = Tally::new(*owner);
    let complete = store.each_readable(claims.iter().map(|(.., id)| *id), |record| tally.apply(record));
    (tally, complete)
}

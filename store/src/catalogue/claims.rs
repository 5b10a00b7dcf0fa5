//! Computes a lesson's standing from its claims, in memory or from disk.
//!
//! The tally has all of a lesson's records or none, because a subset could omit a withdrawal. If a record is
//! unreadable, the lesson keeps its previous state. Most lessons have one record and are not kept in the tally: that
//! would take ten times the memory of their entry, and the record is read as fast as the body.

use folklore_fixes::tags::{TEMPORARY, Tags};
use folklore_protocol::{
    Assessment, AuthorId, Basis, Claim, Fingerprint, Lesson, LessonId, Record, Standing, State, Viewer,
};

use super::{
    bank_state::BankState,
    claim_keys::{ClaimKey, author_prefix},
    entries::LessonEntry,
    keys::Key,
    state::Inner,
    summaries::ClaimSummary,
};
use crate::{example, storage::bank::Store};

/// Lessons with at least this many records have their standing cached. Fewer are read about as fast as a body.
const CACHE_MIN_RECORDS: usize = 16;

/// An example counts as withdrawn once new grades have taken back all its support, or failures outweigh it.
fn withdrawn_if_unsupported(mut assessment: Assessment) -> Assessment {
    if !assessment.standing.withdrawn && example::Grades::of(&assessment.standing).precedence().is_none() {
        assessment.standing.withdrawn = true;
        assessment.state = State::Withdrawn;
        assessment.basis = Basis::Withdrawn;
        assessment.weight = 0.0;
        assessment.backed = false;
        assessment.needs_review = false;
    }
    assessment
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
        let (tally, complete) = self.reads.tally(store, &bank_state.info.owner, &claims);
        if complete && let Some(bank_state) = self.bank_states.get_mut(usize::from(number)) {
            bank_state.tally.merge(tally);
        }
        complete
    }

    /// A lesson's records in a bank, ordered by author and sequence number.
    pub fn claims_of(&self, number: u16, id: &LessonId) -> Vec<ClaimKey> {
        let mut all: Vec<ClaimKey> = self.unordered_claims(number, self.slot(id), id).collect();
        all.sort_unstable();
        all
    }

    /// Like [`Inner::claims_of`] in any order, given the lesson's slot.
    pub fn unordered_claims(&self, number: u16, slot: Option<u32>, id: &LessonId) -> impl Iterator<Item = ClaimKey> {
        let stored = slot.into_iter().flat_map(move |slot| self.stored.of(slot, number));
        let recent =
            self.bank_states.get(usize::from(number)).into_iter().flat_map(|bank_state| bank_state.claims.of(id));
        stored.chain(recent)
    }

    /// Assesses a lesson from the tally or the disk, and reports whether all its records were readable.
    pub fn assess(&self, store: &Store, number: u16, id: &LessonId) -> (Option<Assessment>, bool) {
        let (recorded, complete) = self.assess_as_recorded(store, number, id);
        (recorded.map(|it| self.overridden(store, number, id, it)), complete)
    }

    /// Like [`Inner::assess`], without any [override](super::overrides).
    pub fn assess_as_recorded(&self, store: &Store, number: u16, id: &LessonId) -> (Option<Assessment>, bool) {
        let Some(bank_state) = self.bank_states.get(usize::from(number)) else { return (None, true) };
        if let Some(cached) = self.cache.get(&bank_state.info.id, id) {
            return self.assess_with(store, number, &cached.lesson, &[]);
        }
        let viewer = self.viewer(bank_state, id);
        let is_case = self.entry(id).is_some_and(|entry| entry.is_case());
        let settled = |assessment| if is_case { withdrawn_if_unsupported(assessment) } else { assessment };
        if bank_state.tally.speaks_of(id) {
            return (bank_state.tally.assess(id, &viewer).map(settled), true);
        }
        let (tally, complete) = self.reads.tally(store, &bank_state.info.owner, &self.claims_of(number, id));
        (bank_state.tally.assess_in(&tally, id, &viewer).map(settled), complete)
    }

    /// The inputs to a lesson's assessment apart from its records.
    pub(super) fn viewer<'a>(&self, bank_state: &'a BankState, id: &LessonId) -> Viewer<'a> {
        let mut viewer = bank_state.viewer(self.me, id);
        if let Some(slot) = self.slot(id)
            && let Some(entry) = self.entries.get(slot as usize)
        {
            viewer.is_temporary = self.keys.contains(Key::tag(TEMPORARY), slot);
            viewer.has_secret = entry.secret != 0;
            viewer.resembles_withdrawn = bank_state.trust.overruled.contains_key(&entry.fingerprint);
        }
        viewer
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
        let (mut tally, complete) = self.reads.tally(store, &state.info.owner, &self.claims_of(number, &id));
        let cached = self.cache.get(&state.info.id, &id).into_iter().flat_map(|entry| &entry.records);
        cached.chain(received).for_each(|record| tally.apply(record));
        let mut viewer = state.viewer(self.me, &id);
        viewer.is_temporary = lesson.tags.has(TEMPORARY);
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
        let before = self.entry(id).and_then(|entry| entry.best_view(Some(&[number]))).filter(|_| !summary.complete);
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
    pub fn best_view(&self, store: &Store, entry: &LessonEntry, only: Option<&[u16]>) -> Option<(State, Standing)> {
        let view = entry.best_view(only)?;
        Some((view.state, self.claim_summary(store, view.bank_number, &entry.id).standing?))
    }
}

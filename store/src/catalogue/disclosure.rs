//! Applies each lesson's [`Disclosure`]: which bodies are sent, refused and [erased](super::erasure).
//!
//! It is derived from the records, so an erasure that a later record voids is undone by fetching the body again. A body
//! is stored once for all banks, and is erased only if every bank with a record about it agrees.

use std::collections::BTreeMap;

use folklore_protocol::{BankId, Disclosure, Lesson, LessonId, Record, State};

use super::{index::Index, state::Inner};
use crate::storage::bank::{Incoming, Store};

impl Inner {
    /// Marks every withdrawn lesson as a candidate for erasure, which the catalogue file does not record.
    pub fn recheck_withdrawn(&mut self) {
        let withdrawn = self.entries.iter().filter(|it| !it.gone && it.views().any(|it| it.state == State::Withdrawn));
        self.unsettled.stored.get_mut().extend(withdrawn.map(|entry| entry.id));
    }

    /// `None` if the bank has no record about the lesson. An unreadable record may be a withdrawal.
    fn disclosure(&self, store: &Store, number: u16, id: &LessonId) -> Option<Disclosure> {
        let summary = self.claim_summary(store, number, id);
        if summary.complete { summary.disclosure } else { Some(Disclosure::Withheld) }
    }

    /// Like [`Inner::disclosure`], once `arriving` is stored.
    fn disclosure_with(&self, store: &Store, number: u16, id: &LessonId, arriving: &[&Record]) -> Option<Disclosure> {
        let state = self.bank_states.get(usize::from(number))?;
        let (mut tally, complete) = self.reads.tally(store, &state.info.owner, &self.claims_of(number, id));
        arriving.iter().for_each(|record| tally.apply(record));
        let disclosure = state.tally.assess_in(&tally, id, &state.viewer(self.me, id))?.disclosure;
        Some(if complete { disclosure } else { Disclosure::Withheld })
    }

    pub fn must_erase(&self, store: &Store, id: &LessonId) -> bool {
        let mut banks = self.banks().filter_map(|(number, _)| self.disclosure(store, number, id)).peekable();
        self.slot(id).is_some() && banks.peek().is_some() && banks.all(|it| it == Disclosure::Erased)
    }
}

pub(super) fn may_share(index: &Index, bank: &BankId, id: &LessonId) -> bool {
    let inner = index.read();
    let Some(number) = inner.number(bank) else { return false };
    let view = inner.entry(id).and_then(|entry| entry.best_view(Some(&[number])));
    view.is_some_and(|view| view.state != State::Withdrawn)
        || inner.disclosure(&index.store, number, id).is_none_or(|it| it == Disclosure::Shared)
}

pub(super) fn screen_bodies<'a>(
    index: &Index,
    bank: &BankId,
    items: impl Iterator<Item = &'a mut Incoming>,
) -> Vec<Lesson> {
    let mut by_lesson: BTreeMap<LessonId, Vec<&mut Incoming>> = BTreeMap::new();
    for item in items {
        if let Some(id) = item.record.claim().lesson_id() {
            by_lesson.entry(id).or_default().push(item);
        }
    }
    let (inner, mut returning) = (index.read(), Vec::new());
    let Some(number) = inner.number(bank) else { return returning };
    for (id, mut items) in by_lesson {
        let is_new = items.len() == 1 && !inner.is_known(&id) && !index.store.is_forgotten(&id);
        if is_new || index.store.has_lesson(&id) || items.iter().all(|item| item.body.is_none()) {
            continue;
        }
        let records: Vec<&Record> = items.iter().map(|item| &item.record).collect();
        match inner.disclosure_with(&index.store, number, &id, &records) {
            Some(Disclosure::Shared) if index.store.is_erased(&id) => {
                returning.extend(items.iter().find_map(|item| item.body.clone()).filter(|body| body.id() == id));
            }
            Some(Disclosure::Erased) => items.iter_mut().for_each(|item| item.body = None),
            _ => {}
        }
    }
    returning
}

//! Applies each lesson's [`Disclosure`]: which bodies are sent, requested, refused and erased.
//!
//! All of it is derived from the records, so no pending work is lost in a crash, and an erasure that a later record
//! voids is undone by fetching the body again. A body is stored once for all banks, and is erased only if every bank
//! with a record about it agrees.

use std::collections::{BTreeMap, BTreeSet};

use folklore_protocol::{BankId, Disclosure, Lesson, LessonId, Record, RecordId, State, Viewer};
use parking_lot::{Mutex, RwLock, RwLockReadGuard};

use super::{Catalogue, claims::read_tally, state::Inner};
use crate::storage::{
    bank::{Incoming, Store},
    error::WriteError,
};

/// The lessons whose claims changed in a way that may concern their body.
#[derive(Default)]
pub(super) struct Unsettled {
    /// Candidates for erasure.
    stored: Mutex<BTreeSet<LessonId>>,
    /// Lessons without a body, by bank number.
    bodiless: Mutex<BTreeSet<(u16, LessonId)>>,
}

impl Unsettled {
    pub fn note(&mut self, number: u16, id: LessonId, is_stored: bool, disclosure: Disclosure) {
        if !is_stored {
            self.bodiless.get_mut().insert((number, id));
        } else if disclosure == Disclosure::Erased {
            self.stored.get_mut().insert(id);
        }
    }
}

/// In lock order, and before all other locks of the catalogue.
#[derive(Default)]
pub(super) struct ErasureLocks {
    /// Held during a whole erasure.
    running: Mutex<()>,
    /// Read-locked during each commit, so that a lesson cannot be taught between the decision and its tombstone.
    commits: RwLock<()>,
}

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
        let (mut tally, complete) = read_tally(store, &state.info.owner, &self.claims_of(number, id));
        arriving.iter().for_each(|record| tally.apply(record));
        let disclosure = state.tally.assess_in(&tally, id, &Viewer::new(self.me))?.disclosure;
        Some(if complete { disclosure } else { Disclosure::Withheld })
    }

    fn must_erase(&self, store: &Store, id: &LessonId) -> bool {
        let mut banks = self.banks().filter_map(|(number, _)| self.disclosure(store, number, id)).peekable();
        self.slot(id).is_some() && banks.peek().is_some() && banks.all(|it| it == Disclosure::Erased)
    }
}

impl Catalogue {
    /// Whether a lesson's body may be sent to the members of a bank.
    pub fn may_share(&self, bank: &BankId, id: &LessonId) -> bool {
        let inner = self.read();
        let Some(number) = inner.number(bank) else { return false };
        let view = inner.entry(id).and_then(|entry| entry.best_view(Some(number)));
        view.is_some_and(|view| view.state != State::Withdrawn)
            || inner.disclosure(&self.store, number, id).is_none_or(|it| it == Disclosure::Shared)
    }

    /// The lessons that are taught in a bank and whose body peers should supply, ascending.
    pub fn awaited_bodies(&self, bank: &BankId) -> Vec<LessonId> {
        let absent: BTreeSet<LessonId> =
            self.store.missing_bodies(bank).into_iter().chain(self.store.erased()).collect();
        absent.into_iter().filter(|id| self.teaches(bank, id)).collect()
    }

    /// The changes since the previous call, as input to [`folklore_protocol::Node::set_bodies_wanted`].
    pub fn take_wanted_bodies(&self) -> BTreeMap<BankId, Vec<(RecordId, bool)>> {
        let bodiless = std::mem::take(&mut *self.read().unsettled.bodiless.lock());
        let (mut changes, mut withdrawn) = (BTreeMap::<_, Vec<_>>::new(), BTreeSet::new());
        for (number, id) in bodiless {
            let inner = self.read();
            let Some(bank) = inner.bank_states.get(usize::from(number)) else { continue };
            let (summary, records) =
                (inner.claim_summary(&self.store, number, &id), changes.entry(bank.info.id).or_default());
            let is_withdrawn = summary.standing.is_some_and(|standing| standing.withdrawn);
            let is_refused = self.store.is_forgotten(&id) && !self.store.is_erased(&id);
            if is_withdrawn || is_refused {
                records.extend(inner.claims_of(number, &id).into_iter().map(|(.., record)| (record, false)));
            } else if inner.slot(&id).is_none() {
                records.extend(summary.teaching.map(|record| (record, true)));
            }
            withdrawn.extend(is_withdrawn.then_some(id));
        }
        self.write_off(&withdrawn);
        changes
    }

    /// Stops counting the bodies of these withdrawn lessons as lost, because no peer will supply them.
    fn write_off(&self, withdrawn: &BTreeSet<LessonId>) {
        if withdrawn.is_empty() {
            return;
        }
        let _no_commits = self.store.may_lack().then(|| self.erasure.commits.write());
        let lost: Vec<_> = self.store.lost_lessons().into_iter().filter(|id| withdrawn.contains(id)).collect();
        if !lost.is_empty()
            && let Err(error) = self.store.erase(&lost)
        {
            tracing::warn!(%error, "withdrawn lessons stay on the list of lost values");
        }
    }

    /// Erases the bodies whose erasure is in force, with their index entries, and compacts the store. Waits for a
    /// concurrent call. Call it regularly: it is cheap while there is nothing to erase.
    ///
    /// # Errors
    /// If the store cannot be read or written. The next call tries again.
    pub fn erase_requested(&self) -> Result<(), WriteError> {
        let _alone = self.erasure.running.lock();
        let candidates = std::mem::take(&mut *self.read().unsettled.stored.lock());
        let erased = self.write_tombstones(&candidates);
        let erased = erased.inspect_err(|_| self.read().unsettled.stored.lock().extend(&candidates))?;
        if erased.is_empty() {
            return Ok(());
        }
        tracing::info!(lessons = erased.len(), "erasing lessons at the request of an author or a curator");
        if let Err(error) = self.forget(&erased) {
            tracing::warn!(%error, "data of erased lessons is still on disk; the next start retries the erasure");
        }
        // A record may have voided the erasure while the lessons were still indexed.
        let inner = self.read();
        let pairs = inner.banks().flat_map(|(number, _)| erased.iter().map(move |id| (number, *id)));
        inner.unsettled.bodiless.lock().extend(pairs);
        drop(inner);
        if let Err(error) = self.store.rewrite_if_owed() {
            tracing::warn!(%error, "erased text stays in the database file until the next compaction");
        }
        for copy in self.store.copies_aside() {
            tracing::warn!(copy, "a copy left by a recovery may contain erased text: delete it");
        }
        Ok(())
    }

    fn write_tombstones(&self, candidates: &BTreeSet<LessonId>) -> Result<Vec<LessonId>, WriteError> {
        let (reads, must_erase) = (self.store.watch_reads(), |id: &LessonId| self.read().must_erase(&self.store, id));
        let mut due: Vec<LessonId> = candidates.iter().copied().filter(must_erase).collect();
        // Writers wait only if there is something to erase.
        let _no_commits = (!due.is_empty()).then(|| self.erasure.commits.write());
        due.retain(must_erase);
        if !candidates.is_empty() {
            reads.check()?;
        }
        if !due.is_empty() {
            self.store.erase(&due)?;
        }
        Ok(due)
    }

    /// Hold this from before a write to the store until it is indexed.
    pub(crate) fn pause_erasure(&self) -> RwLockReadGuard<'_, ()> {
        self.erasure.commits.read()
    }

    /// Drops the bodies that a bank refuses from a peer's admitted records. Returns the bodies that were erased here
    /// and that the bank shares again.
    pub(crate) fn screen_bodies<'a>(
        &self,
        bank: &BankId,
        items: impl Iterator<Item = &'a mut Incoming>,
    ) -> Vec<Lesson> {
        let mut by_lesson: BTreeMap<LessonId, Vec<&mut Incoming>> = BTreeMap::new();
        for item in items {
            if let Some(id) = item.record.claim().lesson_id() {
                by_lesson.entry(id).or_default().push(item);
            }
        }
        let (inner, mut returning) = (self.read(), Vec::new());
        let Some(number) = inner.number(bank) else { return returning };
        for (id, mut items) in by_lesson {
            let is_new = items.len() == 1 && !inner.is_known(&id) && !self.store.is_forgotten(&id);
            if is_new || self.store.has_lesson(&id) || items.iter().all(|item| item.body.is_none()) {
                continue;
            }
            let records: Vec<&Record> = items.iter().map(|item| &item.record).collect();
            match inner.disclosure_with(&self.store, number, &id, &records) {
                Some(Disclosure::Shared) if self.store.is_erased(&id) => {
                    returning.extend(items.iter().find_map(|item| item.body.clone()).filter(|body| body.id() == id));
                }
                Some(Disclosure::Erased) => items.iter_mut().for_each(|item| item.body = None),
                _ => {}
            }
        }
        returning
    }
}

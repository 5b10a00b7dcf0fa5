//! Connects a bank's [`Rulebook`] to the stored records. It is not in the catalogue file, and is folded at each start.

use std::collections::BTreeSet;

use folklore_protocol::{
    BankId, LessonId, Record,
    rulebook::{Rulebook, Status},
};

use super::{Catalogue, state::Inner};
use crate::storage::bank::Store;

/// Rules and their revisions.
impl Catalogue {
    /// Reads a bank's rulebook. `read` runs under the catalogue's lock, and must not call the catalogue.
    pub fn rulebook<T: Default>(&self, bank: &BankId, read: impl FnOnce(&Rulebook) -> T) -> T {
        self.index.read().bank_state(bank).map(|state| read(&state.rulebook)).unwrap_or_default()
    }

    /// What a bank's revisions say about a lesson. `None` if they do not mention it.
    pub fn rule_status(&self, bank: &BankId, id: &LessonId) -> Option<Status> {
        self.rulebook(bank, |rulebook| rulebook.status(id))
    }
}

impl Inner {
    /// The record must be among the bank's claims already.
    pub(super) fn add_to_rulebook(&mut self, store: &Store, number: u16, record: &Record) {
        for id in self.bank_states[usize::from(number)].rulebook.add(record) {
            let records = self.claims_of(number, &id).into_iter().map(|(.., record)| record);
            let rulebook = &mut self.bank_states[usize::from(number)].rulebook;
            if !store.each_readable(records, |record| drop(rulebook.add(record))) {
                tracing::error!(lesson = %id, "cannot read a record of a rule");
            }
        }
    }

    /// Returns the lessons whose views are outdated by it.
    pub(super) fn update_rulebook(&mut self, number: u16) -> BTreeSet<LessonId> {
        let state = &mut self.bank_states[usize::from(number)];
        let mut changed = state.rulebook.update(state.tally.roster());
        // A claim that names a successor counts only while that is no dead end.
        let rulebook = &self.bank_states[usize::from(number)].rulebook;
        let parents = changed.iter().flat_map(|id| self.predecessors(number, id).chain(rulebook.parents(id)));
        let parents = Vec::from_iter(parents);
        changed.extend(parents);
        changed
    }

    /// Folds the revisions among `records`. A release without a rulebook may have written the catalogue file, so the
    /// views of all versions are computed again.
    pub(super) fn load_rulebook(&mut self, store: &Store, number: u16, records: &[Record]) {
        records.iter().for_each(|record| self.add_to_rulebook(store, number, record));
        let state = &self.bank_states[usize::from(number)];
        if !state.rulebook.is_empty() {
            let bank = state.info.id;
            self.refresh(store, &bank, BTreeSet::new());
        }
    }
}

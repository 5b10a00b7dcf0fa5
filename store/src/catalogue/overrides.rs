//! Lets a node use another version of a lesson than the bank's records make current, because of what it holds.
//!
//! Overrides change this node's views and assessments. The bank's history and the catalogue file follow only the records.

use std::collections::{BTreeMap, BTreeSet};

use folklore_protocol::{Assessment, BankId, Basis, Disclosure, LessonId, State, Tally};

use super::{
    Catalogue, VersionOverride,
    entries::{LessonEntry, View},
    state::Inner,
};
use crate::storage::bank::Store;

/// Overrides of versions.
impl Catalogue {
    /// Replaces all overrides of a bank. They last until the catalogue is closed.
    pub fn set_overrides(&self, bank: &BankId, overrides: BTreeMap<LessonId, VersionOverride>) {
        if self.index.read().bank_state(bank).is_none_or(|state| state.overrides == overrides) {
            return;
        }
        let mut inner = self.index.write();
        let Some(number) = inner.number(bank) else { return };
        let state = &mut inner.bank_states[usize::from(number)];
        let touched = BTreeSet::from_iter(state.overrides.keys().chain(overrides.keys()).copied());
        state.overrides = overrides;
        // No record tells the indexes that follow this bank which lessons have changed.
        state.edition += 1;
        inner.refresh(&self.index.store, bank, touched);
    }

    /// A lesson's override in a bank, if it has one.
    pub fn override_of(&self, bank: &BankId, id: &LessonId) -> Option<VersionOverride> {
        self.index.read().bank_state(bank)?.overrides.get(id).copied()
    }

    /// Like [`Catalogue::assess`], without any override.
    pub fn assess_as_recorded(&self, bank: &BankId, id: &LessonId) -> Option<Assessment> {
        let inner = self.index.read();
        let (assessment, complete) = inner.assess_as_recorded(&self.index.store, inner.number(bank)?, id);
        if complete { assessment } else { None }
    }
}

impl Inner {
    /// Applies a lesson's override, if it has one, to the assessment of its records.
    pub(super) fn overridden(&self, store: &Store, number: u16, id: &LessonId, mut recorded: Assessment) -> Assessment {
        let kind = self.bank_states[usize::from(number)].overrides.get(id);
        let is_replaced = recorded.basis == Basis::Replaced && recorded.disclosure != Disclosure::Erased;
        let unreplaced = || self.reassess(store, number, id, false).filter(|it| it.state != State::Withdrawn);
        match kind {
            Some(VersionOverride::Fallback) if is_replaced => unreplaced().unwrap_or(recorded),
            Some(VersionOverride::Shared) if is_replaced && unreplaced().is_some() => {
                recorded.disclosure = Disclosure::Shared;
                recorded
            }
            Some(VersionOverride::Replaced) if recorded.state != State::Withdrawn => {
                self.reassess(store, number, id, true).unwrap_or(recorded)
            }
            _ => recorded,
        }
    }

    /// Assesses a lesson as replaced or not, whatever its records say about that. `None` if one is unreadable.
    fn reassess(&self, store: &Store, number: u16, id: &LessonId, is_replaced: bool) -> Option<Assessment> {
        let state = &self.bank_states[usize::from(number)];
        let mut tally = Tally::new(state.info.owner);
        for (.., record) in self.claims_of(number, id) {
            let record = self.reads.record(store, &record).ok()??;
            if record.claim().successor().is_none() {
                tally.apply(&record);
            }
        }
        let mut viewer = self.viewer(state, id);
        viewer.is_tagged_as_replaced = is_replaced;
        state.tally.assess_in(&tally, id, &viewer)
    }

    /// An entry with the views that it has without any override.
    pub(super) fn entry_as_recorded(&self, store: &Store, mut entry: LessonEntry) -> LessonEntry {
        for (number, state) in (0u16..).zip(&self.bank_states) {
            if state.overrides.contains_key(&entry.id)
                && entry.best_view(Some(&[number])).is_some()
                && let (Some(recorded), _) = self.assess_as_recorded(store, number, &entry.id)
            {
                entry.set_view(
                    number,
                    Some(View { bank_number: number, state: recorded.state, weight: recorded.weight }),
                );
            }
        }
        entry
    }

    /// The entries that have an override in some bank, with their slots.
    pub(super) fn overridden_entries(&self) -> Vec<(u32, LessonEntry)> {
        let ids = self.bank_states.iter().flat_map(|state| state.overrides.keys());
        ids.filter_map(|id| self.slot(id).zip(self.entry(id))).collect()
    }
}

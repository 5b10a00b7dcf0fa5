//! Keeps each lesson's view current.
//!
//! A view depends on the lesson's claims and on three things that span lessons: the roster, the voices that this node
//! distrusts, and the lessons that curators withdrew. A change to one of these refreshes only the lessons it affects.

use std::collections::BTreeSet;

use folklore_protocol::{BankId, Basis, Fingerprint, LessonId};

use super::{entries::View, state::Inner};
use crate::storage::bank::Store;

impl Inner {
    /// Recomputes the views of `lessons` in a bank, and of all lessons that depend on them or on a changed roster.
    pub fn refresh(&mut self, store: &Store, bank: &BankId, mut lessons: BTreeSet<LessonId>) {
        let Some(number) = self.number(bank) else { return };
        let authors = self.bank_states[usize::from(number)].adopt_roster(&self.me);
        lessons.extend(self.lessons_claimed_by(number, &authors));
        let fingerprints: BTreeSet<_> =
            self.in_disk_order(lessons).iter().filter_map(|id| self.refresh_one(store, number, id)).collect();

        // Neither input depends on the views, so one more pass is enough.
        let authors = self.bank_states[usize::from(number)].adopt_credibility();
        let mut dependent = self.lessons_claimed_by(number, &authors);
        if !fingerprints.is_empty() {
            dependent.extend(self.entries.iter().filter(|it| fingerprints.contains(&it.fingerprint)).map(|it| it.id));
        }
        for id in &self.in_disk_order(dependent) {
            self.refresh_one(store, number, id);
        }
    }

    /// Sorts lessons by slot, so that their records are read sequentially.
    fn in_disk_order(&self, lessons: BTreeSet<LessonId>) -> Vec<LessonId> {
        let mut lessons = Vec::from_iter(lessons);
        lessons.sort_by_cached_key(|id| self.slot(id));
        lessons
    }

    /// The lessons with a claim by one of these author prefixes. Reads no record.
    fn lessons_claimed_by(&self, number: u16, authors: &BTreeSet<u64>) -> BTreeSet<LessonId> {
        if authors.is_empty() {
            return BTreeSet::new();
        }
        let is_claimed = |slot| self.stored.of(slot, number).any(|(author, ..)| authors.contains(&author));
        let stored = (0u32..).zip(self.entries.iter()).filter(|(slot, _)| is_claimed(*slot)).map(|(_, entry)| entry.id);
        let recent = self.bank_states[usize::from(number)].claims.iter();
        stored.chain(recent.filter(|(_, (author, ..))| authors.contains(author)).map(|(id, _)| *id)).collect()
    }

    /// Recomputes one view. Returns the lesson's fingerprint if a curator's withdrawal of it began or ended.
    ///
    /// A lesson with an unreadable record keeps its view, because that record may be a withdrawal.
    fn refresh_one(&mut self, store: &Store, number: u16, id: &LessonId) -> Option<Fingerprint> {
        self.summaries.invalidate(number, id);
        let (assessment, complete) = self.assess(store, number, id);
        if !complete {
            tracing::error!(lesson = %id, "cannot read all records of a lesson; keeping its previous state");
            return None;
        }
        let (assessment, slot) = (assessment?, self.slot(id));
        self.unsettled.note(number, *id, slot.is_some(), assessment.disclosure);
        let trust = &mut self.bank_states[usize::from(number)].trust;
        trust.credibility.update(*id, &assessment);
        let slot = slot?;
        let mut entry = self.entries.get(slot as usize)?;
        let view = View { bank_number: number, state: assessment.state, weight: assessment.weight };
        entry.set_view(number, (!trust.roster.role(&self.me).left).then_some(view));
        let fingerprint = entry.fingerprint;
        self.entries.set(slot, entry);
        let changed = trust.set_overruled(fingerprint, *id, assessment.basis == Basis::WithdrawnByCurator);
        self.show(slot);
        self.evict(number, slot, id);
        changed.then_some(fingerprint)
    }
}

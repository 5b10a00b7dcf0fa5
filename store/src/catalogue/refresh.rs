//! Keeps each lesson's view current.
//!
//! A view depends on the lesson's claims and on five things that span lessons: the roster, the rulebook, the history of
//! corrections, the voices that this node distrusts, and the lessons that curators withdrew. A change to one of these
//! refreshes only the lessons it affects.

use std::collections::BTreeSet;

use folklore_protocol::{BankId, Basis, Fingerprint, IdPrefix, LessonId};

use super::{entries::View, history, state::Inner};
use crate::storage::bank::Store;

/// How refreshed views have changed the inputs of other lessons.
#[derive(Default)]
struct Effects {
    /// Of the lessons whose withdrawal by a curator began or ended.
    fingerprints: BTreeSet<Fingerprint>,
    /// The lessons whose replacement by another's tag began or ended.
    replaced: BTreeSet<IdPrefix>,
}

impl Inner {
    /// Recomputes the views of `lessons` in a bank, and of all lessons that depend on them or on a changed roster.
    pub fn refresh(&mut self, store: &Store, bank: &BankId, mut lessons: BTreeSet<LessonId>) {
        let Some(number) = self.number(bank) else { return };
        let authors = self.bank_states[usize::from(number)].adopt_roster(&self.me);
        lessons.extend(self.lessons_claimed_by(number, &authors));
        lessons.extend(self.update_rulebook(number));
        let mut effects = Effects::default();
        self.refresh_all(store, number, lessons, &mut effects);
        // A correction counts whether or not it is replaced itself, so this does not cascade.
        let replaced = effects.replaced.iter().flat_map(|prefix| self.lessons_with_prefix(number, *prefix)).collect();
        self.refresh_all(store, number, replaced, &mut effects);

        // Neither input depends on the views, so one more pass is enough.
        let authors = self.bank_states[usize::from(number)].adopt_credibility();
        let mut dependent = self.lessons_claimed_by(number, &authors);
        if !effects.fingerprints.is_empty() {
            let alike = self.entries.iter().filter(|it| effects.fingerprints.contains(&it.fingerprint));
            dependent.extend(alike.map(|it| it.id));
        }
        self.refresh_all(store, number, dependent, &mut effects);
        self.wake_indexer();
    }

    fn refresh_all(&mut self, store: &Store, number: u16, lessons: BTreeSet<LessonId>, effects: &mut Effects) {
        for id in &self.in_disk_order(lessons) {
            self.refresh_one(store, number, id, effects);
        }
    }

    /// Includes lessons whose body is not stored.
    pub(super) fn lessons_with_prefix(&self, number: u16, prefix: IdPrefix) -> impl Iterator<Item = LessonId> {
        let stored = self.entries.ascending(prefix.lowest(), |_| true).filter_map(|slot| self.entries.id(slot));
        let claimed = self.bank_states[usize::from(number)].claims.lessons_from(prefix.lowest());
        stored.take_while(move |id| prefix.matches(id)).chain(claimed.take_while(move |id| prefix.matches(id)))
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

    /// Recomputes one view. A lesson with an unreadable record keeps its view, because that record may be a withdrawal.
    fn refresh_one(&mut self, store: &Store, number: u16, id: &LessonId, effects: &mut Effects) {
        self.summaries.invalidate(number, id);
        let (assessment, complete) = self.assess_as_recorded(store, number, id);
        let (true, Ok(tags)) = (complete, self.correction_tags(store, id)) else {
            tracing::error!(lesson = %id, "cannot read a lesson or one of its records; keeping its previous state");
            return;
        };
        let Some(assessment) = assessment else { return };
        let slot = self.slot(id);
        self.unsettled.note(number, *id, slot.is_some(), assessment.disclosure);
        let trust = &mut self.bank_states[usize::from(number)].trust;
        effects.replaced.extend(trust.history.update(*id, &assessment, &tags));
        if history::was_rated_for_replacement(store, &self.me, &assessment) {
            trust.credibility.excuse(*id);
        } else {
            trust.credibility.update(*id, &assessment);
        }
        let Some(slot) = slot else {
            // A curator's erasure request may arrive, and take the text, before the revision that gives its cause.
            if assessment.basis == Basis::Lost {
                effects.fingerprints.extend(self.bank_states[usize::from(number)].trust.clear_overruled(*id));
            }
            return;
        };
        let Some(mut entry) = self.entries.get(slot as usize) else { return };
        let assessment = self.overridden(store, number, id, assessment);
        let is_overruled = assessment.basis == Basis::WithdrawnByCurator && !entry.is_case();
        let trust = &mut self.bank_states[usize::from(number)].trust;
        let view = View { bank_number: number, state: assessment.state, weight: assessment.weight };
        entry.set_view(number, (!trust.roster.role(&self.me).left).then_some(view));
        let fingerprint = entry.fingerprint;
        self.entries.set(slot, entry);
        if trust.set_overruled(fingerprint, *id, is_overruled) {
            effects.fingerprints.insert(fingerprint);
        }
        self.show(slot);
        self.evict(number, slot, id);
    }
}

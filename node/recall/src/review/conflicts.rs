//! Finds the lessons of a bank that a person should compare.

use std::{collections::BTreeMap, sync::Arc};

use folklore_api::ConflictKind;
use folklore_protocol::{BankId, Lesson, LessonId};
use folklore_store::{catalogue::Catalogue, storage::bank::Store};
use parking_lot::Mutex;

use super::{
    contenders::{Contenders, MAX_COMPARED},
    suspects::Suspects,
};
use crate::conflicts::has_same_advice;

/// A lesson's part in a conflict.
#[derive(Clone)]
pub struct Party {
    pub(crate) kind: ConflictKind,
    /// The lessons that it is to be compared with, ascending.
    pub others: Vec<LessonId>,
}

pub type Parties = BTreeMap<LessonId, Party>;

/// Keeps each bank's conflicts up to date, because `list`, `status` and the dashboard ask for them all the time.
#[derive(Default)]
pub struct Conflicts(Mutex<BTreeMap<BankId, BankConflicts>>);

#[derive(Default)]
struct BankConflicts {
    suspects: Suspects,
    /// The catalogue's revision for which `parties` holds.
    revision: Option<u64>,
    parties: Arc<Parties>,
}

impl Conflicts {
    pub(crate) fn of(&self, store: &Store, catalogue: &Catalogue, bank: &BankId) -> Arc<Parties> {
        let mut banks = self.0.lock();
        let known = banks.entry(*bank).or_default();
        let revision = Some(catalogue.revision());
        if known.revision == revision {
            return Arc::clone(&known.parties);
        }
        let reads = store.watch_reads();
        let mut contenders = Contenders::new(catalogue, bank);
        known.suspects.update(store, &mut contenders);
        let mut search = Search { contenders, parties: Parties::new() };
        search.add_rivals();
        search.add_lookalikes(&known.suspects);
        search.add_opposites(&known.suspects);
        let parties = Arc::new(search.parties);
        known.parties = Arc::clone(&parties);
        known.revision = revision;
        if let Err(error) = reads.check() {
            tracing::warn!(%error, "some conflicts may be missing; the next request searches again");
            banks.remove(bank);
        }
        parties
    }
}

struct Search<'a> {
    contenders: Contenders<'a>,
    parties: Parties,
}

impl Search<'_> {
    fn add_rivals(&mut self) {
        let Contenders { catalogue, bank, .. } = self.contenders;
        for group in catalogue.conflicts(bank) {
            let lessons: Vec<Lesson> =
                group.iter().filter_map(|id| self.contenders.get(id)).take(MAX_COMPARED).collect();
            for one in &lessons {
                let rivals = catalogue.rivals(bank, &one.id());
                for other in lessons.iter().filter(|other| rivals.contains(&other.id()) && !has_same_advice(one, other))
                {
                    self.add(ConflictKind::Rivals, one.id(), other.id());
                }
            }
        }
    }

    fn add_lookalikes(&mut self, suspects: &Suspects) {
        for (prefix, correction) in suspects.folds() {
            if let Ok(id) = self.contenders.catalogue.find(prefix)
                && self.contenders.has(correction)
                && self.contenders.has(&id)
                && !self.contenders.is_endorsed(&id)
            {
                self.add(ConflictKind::Folded, id, *correction);
            }
        }
    }

    fn add_opposites(&mut self, suspects: &Suspects) {
        for (one, other) in suspects.opposites() {
            let are_current = self.contenders.has(&one) && self.contenders.has(&other);
            if are_current && !self.contenders.are_reconciled(&one, &other) {
                self.add(ConflictKind::Opposites, one, other);
                self.add(ConflictKind::Opposites, other, one);
            }
        }
    }

    /// A lesson is listed for the first kind of conflict that is found.
    fn add(&mut self, kind: ConflictKind, id: LessonId, other: LessonId) {
        let party = self.parties.entry(id).or_insert(Party { kind, others: Vec::new() });
        if let (true, Err(at)) = (party.kind == kind, party.others.binary_search(&other)) {
            party.others.insert(at, other);
        }
    }
}

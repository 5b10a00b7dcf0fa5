//! Finds what a bank's members have taught and withdrawn since approval was turned on. It reads only records, so a
//! lesson whose text is erased or has not arrived is judged like any other.

use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    sync::Arc,
};

use folklore_api::ApiResult;
use folklore_privacy::is_automatic;
use folklore_protocol::{BankId, Baseline, Claim, Curators, LessonId, Record, Roster};
use folklore_store::{
    example,
    storage::bank::{BankInfo, Store},
};
use parking_lot::Mutex;

/// What has happened in one bank since its baseline.
#[derive(Clone, Default)]
pub struct LaterChanges {
    /// The lessons that need approval, whether or not they have it.
    pub taught: BTreeSet<LessonId>,
    /// The lessons that a member has withdrawn without naming a successor.
    pub withdrawn: BTreeSet<LessonId>,
}

#[derive(Clone, Default)]
pub(crate) struct ChangeIndex(Arc<Mutex<BTreeMap<BankId, BankIndex>>>);

struct BankIndex {
    baseline: Baseline,
    roster: Arc<Roster>,
    /// The number of records that have been read, in arrival order.
    read: usize,
    exempt: HashSet<LessonId>,
    changes: Arc<LaterChanges>,
}

impl ChangeIndex {
    pub fn get(
        &self,
        store: &Store,
        bank: &BankInfo,
        roster: &Arc<Roster>,
        baseline: &Baseline,
    ) -> ApiResult<Arc<LaterChanges>> {
        let mut banks = self.0.lock();
        let count = store.record_count(&bank.id);
        let empty = || BankIndex {
            baseline: baseline.clone(),
            roster: roster.clone(),
            read: 0,
            exempt: HashSet::new(),
            changes: Arc::default(),
        };
        let index = banks.entry(bank.id).or_insert_with(empty);
        if index.baseline != *baseline || !Arc::ptr_eq(&index.roster, roster) || index.read > count {
            *index = empty();
        }
        if index.read < count {
            let curators = Curators::new(roster);
            // Unlike the count, these leave out the records that are not synced to disk yet.
            let unread = store.record_ids_after(&bank.id, index.read);
            if index.read == 0 {
                store.for_each_record(&bank.id, |record| index.add(record, &curators))?;
            } else {
                for id in &unread {
                    if let Some(record) = store.record(id)? {
                        index.add(&record, &curators);
                    }
                }
            }
            index.read += unread.len();
        }
        Ok(index.changes.clone())
    }
}

impl BankIndex {
    /// The result does not depend on the order of records, or on repetitions.
    fn add(&mut self, record: &Record, curators: &Curators<'_>) {
        if self.roster.admits(record).is_err() {
            return;
        }
        let is_later = self.baseline.get(&record.author()).is_none_or(|last| record.seq() > *last);
        match record.claim() {
            Claim::Taught { lesson_id, evidence } => {
                let is_curators_word = !is_automatic(evidence) && curators.may_grant(record);
                if !is_later || is_curators_word || evidence.induced_by == example::INDUCED_BY {
                    self.exempt.insert(*lesson_id);
                    Arc::make_mut(&mut self.changes).taught.remove(lesson_id);
                } else if !self.exempt.contains(lesson_id) {
                    Arc::make_mut(&mut self.changes).taught.insert(*lesson_id);
                }
            }
            Claim::Withdrawn { lesson_id, .. } if is_later && record.claim().successor().is_none() => {
                Arc::make_mut(&mut self.changes).withdrawn.insert(*lesson_id);
            }
            _ => {}
        }
    }
}

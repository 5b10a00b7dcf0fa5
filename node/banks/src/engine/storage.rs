//! Blocking reads that the state machine requests.

use std::collections::BTreeSet;

use folklore_protocol::{
    BankId, Lesson, Record, RecordId, ShortId,
    message::{ITEMS_BUDGET_BYTES, Item},
};
use folklore_store::{catalogue::Catalogue, storage::bank::Store};
use rayon::prelude::*;

/// A bank's records, except those whose body is awaited. Anti-entropy then fetches those again with their body.
pub(super) fn complete_records(store: &Store, catalogue: &Catalogue, bank: &BankId) -> Vec<RecordId> {
    let mut held = store.record_ids(bank);
    // The protocol builds its id tree several times as fast from sorted ids.
    held.par_sort_unstable_by_key(|id| u64::from_be_bytes(ShortId::of(id).0));
    let missing = catalogue.awaited_bodies(bank);
    if missing.is_empty() {
        return held;
    }
    let teaches = |record: &Record| record.claim().body().is_some();
    let broken: BTreeSet<RecordId> = missing
        .iter()
        .filter_map(|lesson| catalogue.claims(bank, lesson).ok())
        .flatten()
        .filter(teaches)
        .map(|record| record.id())
        .collect();
    held.retain(|id| !broken.contains(id));
    held
}

fn to_item(record: &Record, lesson: Option<&Lesson>) -> Item {
    Item { record: record.bytes().to_vec(), body: lesson.map(|l| l.bytes().to_vec()) }
}

/// Loads records and the bodies that may be shared, up to a byte budget but at least one. Also returns missing and
/// unreadable ids.
pub(super) fn load(
    store: &Store,
    catalogue: &Catalogue,
    bank: &BankId,
    ids: Vec<RecordId>,
    budget_bytes: usize,
) -> (Vec<Item>, Vec<RecordId>) {
    let (mut items, mut absent, mut used) = (Vec::new(), Vec::new(), 0);
    for id in ids {
        let found = store.records(&[id]).inspect_err(|error| tracing::error!(%error, %id, "cannot read record"));
        let Some((record, lesson)) = found.into_iter().flatten().find(|(record, _)| record.bank() == *bank) else {
            absent.push(id);
            continue;
        };
        let item = to_item(&record, lesson.as_ref().filter(|lesson| catalogue.may_share(bank, &lesson.id())));
        used += item.len();
        if used > budget_bytes && !items.is_empty() {
            break;
        }
        items.push(item);
    }
    (items, absent)
}

pub(super) fn search(catalogue: &Catalogue, bank: &BankId, query: &str, hits: u32) -> Vec<Item> {
    let found = match catalogue.search(bank, query, hits as usize) {
        Ok(found) => found,
        Err(error) => {
            tracing::error!(%error, "cannot answer a peer's query");
            return Vec::new();
        }
    };
    let mut budget = ITEMS_BUDGET_BYTES;
    let items = found.iter().map(|(record, lesson)| to_item(record, Some(lesson)));
    items
        .take_while(|item| {
            let fits = item.len() <= budget;
            budget = budget.saturating_sub(item.len());
            fits
        })
        .collect()
}

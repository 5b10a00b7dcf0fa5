//! Builds the index from a summary. All rows are appended first, so that each hash index is built in one pass.

use std::collections::{BTreeMap, BTreeSet};

use folklore_protocol::{AuthorId, BankId};

use super::{
    facts::Fact,
    id_map::OwnState,
    index::Index,
    summary::{LoadedSummary, Names},
};
use crate::storage::frame::Tree;

/// Indexes the summary's facts, except local-author state. Returns the arrival numbers it lists.
pub(super) fn read_facts(loaded: &LoadedSummary, index: &mut Index) -> Option<(Vec<u64>, Names)> {
    let mut named = Vec::with_capacity(2 * loaded.about());
    let (mut erasures, mut bodies, mut last_body) = (Vec::new(), Vec::new(), None);
    let names = loaded.read(|fact| match fact {
        Fact::Lesson(arrival, id) => {
            named.push(arrival);
            index.lessons.append(id, arrival);
            last_body = Some(id);
        }
        Fact::Record(arrival, record) => {
            named.push(arrival);
            let row = index.records.append(record.id, arrival);
            index.bank_mut(&record.bank).add(row, &record);
            // A body mostly arrives just before its record.
            bodies.extend(record.body().filter(|id| last_body != Some(*id)).map(|id| (record.bank, id)));
        }
        Fact::Erased(Tree::Record | Tree::Lesson, arrival, _) => {
            named.push(arrival);
            erasures.push(fact);
        }
        Fact::Pack(_) | Fact::Erased(..) | Fact::Run(..) => index.apply(&fact),
    })?;
    index.lessons.index_appended();
    if index.records.index_appended() {
        index.banks.iter_mut().for_each(|bank| bank.records.retain(|row| index.records.at(*row).is_some()));
    }
    erasures.iter().for_each(|fact| index.apply(fact));
    bodies.into_iter().for_each(|(bank, lesson)| index.await_body(&bank, lesson));
    Some((named, names))
}

/// Builds each bank's local-author state from the summary.
pub(super) fn read_own(loaded: &LoadedSummary, authors: &BTreeSet<AuthorId>) -> BTreeMap<(BankId, AuthorId), OwnState> {
    let mut own = BTreeMap::<_, OwnState>::new();
    loaded.read(|fact| {
        if let Fact::Record(_, record) = &fact
            && authors.contains(&record.author)
        {
            own.entry((record.bank, record.author)).or_default().append(record);
        }
    });
    own.values_mut().for_each(OwnState::index_appended);
    own
}

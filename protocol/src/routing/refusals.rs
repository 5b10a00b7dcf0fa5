//! The records of a query-only member that its holders have declined. This knowledge outlasts the link to a holder.

use std::collections::{BTreeMap, BTreeSet};

use crate::model::{identity::AuthorId, record::RecordId};

/// Each declined record, with the holder that declined it last.
#[derive(Debug, Default)]
pub(crate) struct Refusals(BTreeMap<RecordId, AuthorId>);

/// One holder's answer to an offer of records.
pub(super) struct Receipt<'a> {
    pub holder: AuthorId,
    pub offered: &'a [RecordId],
    pub missing: &'a [RecordId],
    pub declined: &'a [RecordId],
}

impl Refusals {
    pub(crate) fn records(&self) -> Vec<RecordId> {
        self.0.keys().copied().collect()
    }

    /// A refusal ends when its holder accepts the record, or when that holder is gone and another one does. Ids that
    /// were not offered are ignored, so a holder cannot grow this table.
    pub(super) fn note(&mut self, receipt: &Receipt<'_>, is_linked: impl Fn(&AuthorId) -> bool) {
        let missing = BTreeSet::from_iter(receipt.missing);
        let declined = BTreeSet::from_iter(receipt.declined);
        for id in receipt.offered.iter().filter(|id| !missing.contains(id)) {
            if declined.contains(id) {
                self.0.insert(*id, receipt.holder);
            } else if self.0.get(id).is_some_and(|refuser| *refuser == receipt.holder || !is_linked(refuser)) {
                self.0.remove(id);
            }
        }
    }
}

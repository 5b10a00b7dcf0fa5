//! Follows a bank's records, so that an index pays for a write and not for the size of the bank.

use folklore_protocol::{BankId, RecordId};
use folklore_store::{catalogue::Catalogue, storage::bank::Store};

/// The number of a bank's records that the catalogue shows. The store also counts those of a commit in progress.
pub(crate) fn indexed_records(catalogue: &Catalogue, bank: &BankId) -> usize {
    catalogue.authors(bank).values().map(|usage| usage.records).sum::<u64>() as usize
}

/// How far an index has read one bank.
#[derive(Clone, Copy, Default)]
pub struct RecordCursor {
    edition: u64,
    records_seen: usize,
}

/// What has happened in a bank since a cursor was last advanced.
pub enum Changes {
    /// These records have arrived. One may be listed again next time.
    Records(Vec<RecordId>),
    /// The roster may have changed, or too many records have arrived, so any lesson may be affected.
    Unknown,
}

impl RecordCursor {
    /// Lists at most `limit` records.
    pub fn advance(&mut self, store: &Store, catalogue: &Catalogue, bank: &BankId, limit: usize) -> Changes {
        let edition = catalogue.edition(bank);
        let indexed = indexed_records(catalogue, bank);
        let stored = store.record_count(bank);
        let is_few = stored.checked_sub(self.records_seen).is_some_and(|new| new <= limit);
        if edition != self.edition || !is_few {
            *self = Self { edition, records_seen: stored.min(indexed) };
            return Changes::Unknown;
        }
        let records = store.record_ids_after(bank, self.records_seen);
        // A record is stored before it is indexed. While one is in between, the new records must be read once more.
        if indexed >= stored {
            self.records_seen = stored;
        }
        Changes::Records(records)
    }
}

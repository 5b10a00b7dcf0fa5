//! The records in which a member tells a private bank how far its writer is with learning lost rules again.

use std::collections::BTreeMap;

use folklore_protocol::{AuthorId, BankId, Claim, Extension, Record, canonical};
use serde::{Deserialize, Serialize};

/// Assigned in `protocol/WIRE-FORMAT.md`.
const EXTENSION_KIND: u32 = 9;
const MAX_PAYLOAD_BYTES: usize = 16;

/// A member's progress in relearning lost rules. The order of fields is part of the format.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RelearningReport {
    /// The rules that the member has yet to learn again.
    pub pending: u32,
    /// How many of its own versions it knows to be lost. If another site knows of more, the member has yet to begin.
    pub seen: u32,
}

impl RelearningReport {
    pub fn to_claim(self) -> Claim {
        Extension::new(EXTENSION_KIND, false, canonical::encode(&self)).to_claim()
    }
}

/// Each author's latest progress in each bank, after the sequence number of its record.
#[derive(Default)]
pub struct RelearningProgress(BTreeMap<(BankId, AuthorId), (u64, RelearningReport)>);

impl RelearningProgress {
    /// Ignores a record of another kind. The result does not depend on the order of records.
    pub(crate) fn add(&mut self, record: &Record) {
        if let Some(extension) = Extension::of(record.claim()).filter(|it| it.kind == EXTENSION_KIND && !it.critical)
            && let Ok(progress) = canonical::decode::<RelearningReport, MAX_PAYLOAD_BYTES>(&extension.payload)
        {
            let latest = self.0.entry((record.bank(), record.author())).or_default();
            *latest = (record.seq(), progress).max(*latest);
        }
    }

    pub fn in_bank(&self, bank: &BankId) -> BTreeMap<AuthorId, RelearningReport> {
        let of_bank = self.0.iter().filter(|((of, _), _)| of == bank);
        of_bank.map(|((_, author), (_, progress))| (*author, *progress)).collect()
    }
}

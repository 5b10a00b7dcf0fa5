//! The records in which a member tells a private bank how many lost rules its writer has yet to learn again.

use std::collections::BTreeMap;

use folklore_protocol::{AuthorId, BankId, Claim, Extension, Record, canonical};

/// Assigned in `protocol/WIRE-FORMAT.md`.
const EXTENSION_KIND: u32 = 7;
const MAX_PAYLOAD_BYTES: usize = 8;

/// Each author's latest count in each bank, after the sequence number of its record.
#[derive(Default)]
pub(crate) struct RelearningCounts(BTreeMap<(BankId, AuthorId), (u64, u32)>);

impl RelearningCounts {
    pub fn claim(rules: u32) -> Claim {
        Extension::new(EXTENSION_KIND, false, canonical::encode(&rules)).to_claim()
    }

    /// Ignores a record that is no such count. The result does not depend on the order of records.
    pub fn add(&mut self, record: &Record) {
        if let Some(extension) = Extension::of(record.claim()).filter(|it| it.kind == EXTENSION_KIND && !it.critical)
            && let Ok(rules) = canonical::decode::<u32, MAX_PAYLOAD_BYTES>(&extension.payload)
        {
            let latest = self.0.entry((record.bank(), record.author())).or_default();
            *latest = (record.seq(), rules).max(*latest);
        }
    }

    /// The counts above zero.
    pub fn in_bank(&self, bank: &BankId) -> BTreeMap<AuthorId, u32> {
        let open = self.0.iter().filter(|((of, _), (_, rules))| of == bank && *rules > 0);
        open.map(|((_, author), (_, rules))| (*author, *rules)).collect()
    }
}

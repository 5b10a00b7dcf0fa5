//! The records in which a member tells a private bank how many lessons need a person at its site.
//!
//! A record has counts only, because a waiting lesson's text, and even its id, may reveal a customer's words.

use std::collections::BTreeMap;

use folklore_protocol::{AuthorId, Claim, Extension, Record, RecordId, Roster, canonical};
use serde::{Deserialize, Serialize};

/// Assigned in `protocol/WIRE-FORMAT.md`.
const EXTENSION_KIND: u32 = 6;
const MAX_PAYLOAD_BYTES: usize = 16;

/// The lessons of one bank that need a person at one site.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backlog {
    /// Those that are not stored yet, because they need a word that may be private.
    pub waiting: u32,
    /// Those that look dangerous. Zero outside a fleet, where each member's holds are its own affair.
    pub held: u32,
}

impl Backlog {
    pub fn to_claim(self) -> Claim {
        Extension::new(EXTENSION_KIND, false, canonical::encode(&self)).to_claim()
    }

    /// `None` unless the claim is a well-formed backlog.
    pub(crate) fn of(claim: &Claim) -> Option<Self> {
        let extension = Extension::of(claim).filter(|it| it.kind == EXTENSION_KIND && !it.critical)?;
        canonical::decode::<_, MAX_PAYLOAD_BYTES>(&extension.payload).ok()
    }
}

/// Each author's latest backlog in one bank.
#[derive(Default)]
pub(crate) struct Backlogs(BTreeMap<AuthorId, Published>);

#[derive(Clone, Copy)]
struct Published {
    seq: u64,
    record: RecordId,
    backlog: Backlog,
}

impl Backlogs {
    /// Ignores a record that is no backlog. The result does not depend on the order of records.
    pub fn add(&mut self, record: &Record) {
        let Some(backlog) = Backlog::of(record.claim()) else { return };
        let new = Published { seq: record.seq(), record: record.id(), backlog };
        let known = self.0.entry(record.author()).or_insert(new);
        if (new.seq, new.record) > (known.seq, known.record) {
            *known = new;
        }
    }

    pub fn records(&self) -> impl Iterator<Item = RecordId> {
        self.0.values().map(|published| published.record)
    }

    /// The backlogs that are not empty. A key that can no longer write could never clear its own, so it has none.
    pub fn open(&self, roster: &Roster) -> BTreeMap<AuthorId, Backlog> {
        let is_writer = |key: &AuthorId| {
            let role = roster.role(key);
            role.current_key == *key && !role.left && roster.may_write(key)
        };
        let all = self.0.iter().map(|(key, published)| (*key, published.backlog));
        all.filter(|(key, backlog)| *backlog != Backlog::default() && is_writer(key)).collect()
    }
}

#[cfg(test)]
mod tests {
    use folklore_protocol::{BankId, Keypair};

    use super::*;

    #[test]
    fn the_latest_backlog_counts_in_any_order() {
        let key = Keypair::from_seed(&[1; 32]);
        let backlog = |waiting| Backlog { waiting, held: 0 };
        for order in [[1_u32, 2], [2, 1]] {
            let mut backlogs = Backlogs::default();
            for seq in order {
                backlogs.add(&Record::sign(&key, BankId([1; 32]), seq.into(), 0, backlog(seq).to_claim()).unwrap());
            }
            assert_eq!(backlogs.open(&Roster::new(key.author())), BTreeMap::from([(key.author(), backlog(2))]));
        }
    }

    #[test]
    fn the_encoding_is_fixed_and_a_malformed_one_is_ignored() {
        let decode = |payload: &[u8]| Backlog::of(&Extension::new(6, false, payload.to_vec()).to_claim());
        assert_eq!(decode(&[1, 3, 2]), Some(Backlog { waiting: 3, held: 2 }));
        assert_eq!(decode(&[1, 3]), None);
    }
}

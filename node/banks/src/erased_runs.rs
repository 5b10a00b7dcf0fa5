//! The records in which a site leaves the ids of its erased runs with its fleet. No other member reads them. They come
//! back by replication if the site loses its disk, and is restored from a backup that has those runs.

use folklore_protocol::{Claim, Extension, canonical};
use serde::{Deserialize, Serialize};

/// Assigned in `protocol/WIRE-FORMAT.md`.
const EXTENSION_KIND: u32 = 10;
const MAX_PAYLOAD_BYTES: usize = 512;
/// An id takes up to 34 bytes.
const IDS_PER_RECORD: usize = 14;

/// The order of variants is part of the format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ErasedId {
    /// A finished run or an imported case, by its storage key.
    Run([u8; 32]),
    /// A conversation, by the hash of its id.
    Conversation([u8; 32]),
    /// A recorded run, which may be open in a backup, by its id in 32 hex digits.
    RunLog(String),
    /// An import, by its time.
    Import(u64),
}

/// The order of fields is part of the format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErasedRuns {
    /// A conversation that has begun later is another one, even if it has an erased one's name.
    pub at_ms: u64,
    pub ids: Vec<ErasedId>,
}

impl ErasedRuns {
    /// One value for each record that `ids` need.
    pub fn in_records(at_ms: u64, ids: &[ErasedId]) -> Vec<Self> {
        ids.chunks(IDS_PER_RECORD).map(|ids| Self { at_ms, ids: ids.to_vec() }).collect()
    }

    pub fn to_claim(&self) -> Claim {
        Extension::new(EXTENSION_KIND, false, canonical::encode(self)).to_claim()
    }

    pub fn of(claim: &Claim) -> Option<Self> {
        let extension = Extension::of(claim).filter(|it| it.kind == EXTENSION_KIND && !it.critical)?;
        canonical::decode::<Self, MAX_PAYLOAD_BYTES>(&extension.payload).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_ids_fit_their_records_and_the_format_never_changes() {
        for part in ErasedRuns::in_records(u64::MAX, &vec![ErasedId::RunLog("f".repeat(32)); 30]) {
            assert_eq!(ErasedRuns::of(&part.to_claim()), Some(part));
        }
        let erased = ErasedRuns { at_ms: 5, ids: vec![ErasedId::Conversation([7; 32]), ErasedId::Import(9)] };
        let payload = [&[1, 5, 2, 1][..], &[7; 32], &[3, 9]].concat();
        assert_eq!(Extension::of(&erased.to_claim()), Some(Extension::new(10, false, payload)));
    }
}

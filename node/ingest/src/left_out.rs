//! Counts the lessons that were drafted and are neither stored nor waiting, so that `why` and `doctor` can say so.
//!
//! Each bank has one setting of the store. It holds hashes and no text, and is never replicated.

use folklore_protocol::{BankId, canonical};
use folklore_store::storage::bank::MAX_SETTING_BYTES;
use serde::{Deserialize, Serialize};

use super::{commit::Ingest, error::Result};
use crate::SourceId;

/// The latest omissions of a bank whose runs are remembered. Earlier ones remain in the totals.
const MAX_RECENT: usize = 1_000;

/// Why a lesson was left out. The order of the variants is part of the stored format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum OmissionReason {
    PrivateWord,
    Personal,
    Invalid,
    Removed,
}

impl OmissionReason {
    pub fn explanation(self) -> &'static str {
        match self {
            Self::PrivateWord => "it needs a word that may be a customer's",
            Self::Personal => "its model marked it as a fact about one person",
            Self::Invalid => "its model broke a limit, or wrote what the run does not support",
            Self::Removed => "it repeats a lesson that was removed or replaced",
        }
    }
}

#[derive(PartialEq, Serialize, Deserialize)]
struct Omission {
    source: SourceId,
    reason: OmissionReason,
    /// Tells a run's lessons apart, and is too short to confirm a guess at their text.
    text_hash: [u8; 2],
}

#[derive(Default, Serialize, Deserialize)]
struct Omissions {
    totals: Vec<(OmissionReason, u64)>,
    /// Oldest first.
    recent: Vec<Omission>,
}

pub struct LeftOut<'a>(pub(super) &'a Ingest);

impl LeftOut<'_> {
    /// Durable. The same `text` of the same source counts once.
    pub fn record(&self, bank: &BankId, source: SourceId, reason: OmissionReason, text: &str) -> Result<()> {
        let [first, second, ..] = *blake3::hash(text.as_bytes()).as_bytes();
        let omission = Omission { source, reason, text_hash: [first, second] };
        let _linking = self.0.linking.lock();
        let mut all = self.read(bank);
        if all.recent.contains(&omission) {
            return Ok(());
        }
        tracing::info!("a lesson was left out, because {}", reason.explanation());
        match all.totals.iter_mut().find(|(known, _)| *known == reason) {
            Some((_, count)) => *count += 1,
            None => all.totals.push((reason, 1)),
        }
        all.recent.push(omission);
        all.recent.drain(..all.recent.len().saturating_sub(MAX_RECENT));
        self.0.write_settings(bank, &vec![(setting(bank), canonical::encode(&all))])
    }

    /// The reason for each lesson of these sources that was left out.
    pub fn reasons(&self, bank: &BankId, sources: &[SourceId]) -> Vec<OmissionReason> {
        let omissions = self.read(bank).recent.into_iter();
        omissions.filter(|omission| sources.contains(&omission.source)).map(|omission| omission.reason).collect()
    }

    pub fn totals(&self, bank: &BankId) -> Vec<(OmissionReason, u64)> {
        self.read(bank).totals
    }

    fn read(&self, bank: &BankId) -> Omissions {
        let Some(bytes) = self.0.store.setting(&setting(bank)) else { return Omissions::default() };
        // The counts only explain, so their loss must not stop learning.
        canonical::decode::<Omissions, MAX_SETTING_BYTES>(&bytes).unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot read a bank's counts of left-out lessons; they restart at zero");
            Omissions::default()
        })
    }
}

fn setting(bank: &BankId) -> String {
    format!("left-out:{bank}")
}

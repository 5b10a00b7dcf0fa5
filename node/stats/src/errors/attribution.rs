//! Attributes an error's occurrences to conversations, so that none counts twice.
//!
//! Hooks count an occurrence when it happens. A scan reports a total for each conversation, which replaces the total of
//! an earlier scan, and adds to the hooks' count only what the hooks have missed.

use std::collections::BTreeMap;

use folklore_api::ScannedConversation;
use serde::{Deserialize, Serialize};

use crate::{counts_file::short_hash, days::Day};

/// The sessions that are remembered for one error. The occurrences in further ones are counted without attribution.
pub(super) const MAX_LIVE_SESSIONS: usize = 64;

/// The occurrences that hooks have counted, by [`short_hash`].
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct LiveCounts(BTreeMap<String, u32>);

impl LiveCounts {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn add(&mut self, session: &str) {
        let hash = short_hash(session);
        if self.0.len() < MAX_LIVE_SESSIONS || self.0.contains_key(&hash) {
            let count = self.0.entry(hash).or_default();
            *count = count.saturating_add(1);
        }
    }

    fn in_sessions(&self, hashes: &[String]) -> u64 {
        hashes.iter().filter_map(|hash| self.0.get(hash)).copied().map(u64::from).sum()
    }

    fn total(&self) -> u64 {
        self.0.values().copied().map(u64::from).sum()
    }
}

/// The occurrences that a scan found in one conversation.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct ScannedCount {
    /// The [`short_hash`] of the original session, and of those that resume or fork it.
    pub sessions: Vec<String>,
    pub count: u32,
    /// The day of the latest scan. Transcripts do not reliably date their steps.
    pub day: Day,
}

impl ScannedCount {
    pub fn new(conversation: &ScannedConversation, day: Day) -> Self {
        let sessions = conversation.sessions.iter().map(|session| short_hash(session)).collect();
        Self { sessions, count: conversation.count, day }
    }
}

/// The scanned occurrences that hooks have not counted. `live` has the hooks' counts, which add up to `live_total`.
///
/// An occurrence that hooks counted without its session may be any of the scanned ones, so it is subtracted too.
pub(super) fn missed_by_hooks<'a>(
    scanned: impl Iterator<Item = &'a ScannedCount>,
    live: &[&LiveCounts],
    live_total: u64,
) -> u64 {
    let missed = scanned.map(|conversation| {
        let counted = live.iter().map(|counts| counts.in_sessions(&conversation.sessions)).sum();
        u64::from(conversation.count).saturating_sub(counted)
    });
    let attributed = live.iter().map(|counts| counts.total()).sum();
    missed.sum::<u64>().saturating_sub(live_total.saturating_sub(attributed))
}

//! Numbers and signs this node's entries.
//!
//! Sequence numbers start from the clock, so they need no storage. If the clock went back, a neighbour returns the entry
//! from before the restart, and this node continues from its number. If that keeps happening, another node has its key.

use super::table::Neighbours;
use crate::{
    context::Context,
    model::{bank::BankId, identity::Keypair, time::Time},
    wire::{
        capabilities::Capabilities,
        presence::{KeyPrefix, MAX_LINKS, PresenceEntry, Profile, SignedEntry},
    },
};

/// Foreign entries belong to one streak if each arrives within this time of the previous one.
const STREAK_GAP_MS: u64 = 90_000;
/// A streak of this length shows a clone.
const CLONE_STREAK: u32 = 3;
/// The pause between answers to a clone's entries, without which the two would flood the bank.
const CLONE_PAUSE_MS: u64 = 20_000;

#[derive(Debug)]
pub(super) struct OwnEntry {
    key: Keypair,
    profile: Profile,
    pub stopped: bool,
    published: Option<PresenceEntry>,
    published_at: Time,
    /// The highest sequence number seen under this node's key.
    seq: u64,
    /// How often an entry that this process did not sign replaced a published one.
    streak: u32,
    replaced_at: Time,
}

impl OwnEntry {
    pub(super) fn new(key: Keypair, profile: Profile) -> Self {
        Self {
            key,
            profile,
            stopped: false,
            published: None,
            published_at: Time(0),
            seq: 0,
            streak: 0,
            replaced_at: Time(0),
        }
    }

    /// Notes a received entry that bears this node's signature.
    pub(super) fn observe(&mut self, seq: u64, now: Time) {
        if seq <= self.seq {
            return;
        }
        if self.published.as_ref().is_some_and(|entry| entry.seq == self.seq) {
            self.streak = if now - self.replaced_at <= STREAK_GAP_MS { self.streak.saturating_add(1) } else { 1 };
            self.replaced_at = now;
        }
        self.seq = seq;
    }

    pub(super) fn has_clone(&self, now: Time) -> bool {
        self.streak >= CLONE_STREAK && now - self.replaced_at <= STREAK_GAP_MS
    }

    /// Signs a new entry if the published one is outdated or was replaced.
    pub(super) fn renew(&mut self, cx: &Context, bank: &BankId, neighbours: &Neighbours) -> Option<SignedEntry> {
        let mut entry = self.describe(cx, neighbours);
        let is_paused = self.has_clone(cx.now) && cx.now - self.published_at < CLONE_PAUSE_MS;
        if is_paused || self.published.as_ref() == Some(&entry) {
            return None;
        }
        self.seq = self.seq.saturating_add(1).max(cx.now.0);
        entry.seq = self.seq;
        self.published = Some(entry.clone());
        self.published_at = cx.now;
        Some(entry.sign(bank, &self.key))
    }

    fn describe(&self, cx: &Context, neighbours: &Neighbours) -> PresenceEntry {
        let mut links = Vec::new();
        if !self.stopped {
            let relays = neighbours.iter().filter(|(_, capabilities)| capabilities.contains(Capabilities::PRESENCE));
            links.extend(relays.map(|(id, _)| KeyPrefix::of(id)));
        }
        links.dedup();
        links.truncate(MAX_LINKS);
        PresenceEntry {
            author: cx.me,
            seq: self.seq,
            profile: self.profile.clone(),
            capabilities: cx.capabilities.0,
            stopped: self.stopped,
            links,
            legacy_links: Vec::new(),
        }
    }
}

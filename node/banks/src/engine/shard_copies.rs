//! Keeps a [`ShardCopy`] for each shard up to date and on disk, and answers other holders' probes.

use std::{collections::BTreeMap, sync::Arc};

use folklore_protocol::{AuthorId, Availability, BankId, Contact, Roster, Voice};
use folklore_store::storage::bank::BankInfo;
use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::{Command, CopyEvidence, CopyStatus, Engine, EngineHandle, Stopped};
use crate::{
    shard_copy::{CopyHistory, Holders, LOSS_WINDOW_MS, MAX_HOLDERS, ShardCopy},
    shard_probe::Probe,
    shards::{Shards, shard_name},
};

pub(super) type ShardCopies = BTreeMap<BankId, TrackedShard>;

pub(super) struct TrackedShard {
    copy: ShardCopy,
    /// All shards of its bank, in order.
    shards: Vec<BankId>,
    is_public: bool,
    /// The number of writes submitted.
    submitted: u64,
    /// The number of the latest write that ran.
    written: Arc<Mutex<u64>>,
}

fn setting_name(shard: &BankId) -> String {
    format!("shard-copy/{shard}")
}

impl EngineHandle {
    /// Whether this node holds the shard, and its copy was incomplete at the latest review.
    pub fn has_incomplete_copy(&self, shard: &BankId) -> bool {
        self.incomplete_copies.lock().contains(shard)
    }

    /// Brings what this node knows about a shard up to date, and saves it.
    pub async fn review_copy(&self, shard: BankId, evidence: Option<CopyEvidence>) -> Result<CopyStatus, Stopped> {
        self.request(|reply| Command::ReviewCopy(shard, evidence, reply)).await
    }
}

impl Engine {
    /// Gives a history to the copies of an earlier release. An empty one counts as new, unless it is the creator's.
    pub(super) fn adopt_stored_shards(&mut self, banks: &[BankInfo]) {
        for bank in banks {
            let Some(name) = shard_name(banks, bank) else { continue };
            let is_original = name.index == 1 && bank.owner == self.node.id();
            let has_content = self.catalogue.lesson_count(&bank.id) + self.catalogue.example_count(&bank.id) > 0;
            let has_history = self.store.setting(&setting_name(&bank.id)).is_some();
            if has_history || !self.holds(&bank.id) || !(is_original || has_content) {
                continue;
            }
            // An empty or damaged copy may lack its history because of a loss, which the first review must then notice.
            let is_intact = has_content && self.store.still_lost().is_none();
            let seq_floor = if is_intact { self.store.seq_floor() } else { 0 };
            let mut history = CopyHistory { has_been_complete: true, seq_floor, ..CopyHistory::default() };
            if !is_original {
                let members = self.node.members(&bank.id);
                let latest = members.iter().map(|member| member.last_contact).max().unwrap_or_default();
                let last_seen = members.iter().filter(|member| latest - member.last_contact < LOSS_WINDOW_MS);
                history.partners = last_seen.map(|member| member.id).take(MAX_HOLDERS).collect();
            }
            self.track_shard(banks, bank, history);
        }
        for shard in banks.iter().filter(|bank| shard_name(banks, bank).is_some()) {
            self.review_copy(&shard.id, None);
        }
    }

    /// Replies once the result is on disk, or the write has failed. The next review then tries it again.
    pub(super) fn review_and_save_copy(
        &mut self,
        shard: BankId,
        evidence: Option<CopyEvidence>,
        reply: oneshot::Sender<CopyStatus>,
    ) {
        let status = self.review_copy(&shard, evidence).unwrap_or_default();
        // The caller may have been cancelled.
        let respond = move || drop(reply.send(status));
        let Some(tracked) = self.shard_copies.get_mut(&shard) else { return respond() };
        let name = setting_name(&shard);
        let bytes = serde_json::to_vec(&tracked.copy.history).unwrap_or_default();
        if self.store.setting(&name).as_ref() == Some(&bytes) {
            return respond();
        }
        tracked.submitted += 1;
        let number = tracked.submitted;
        let written = Arc::clone(&tracked.written);
        self.spawn_blocking(None, move |store, _| {
            let mut written = written.lock();
            if *written < number {
                *written = number;
                if let Err(error) = store.set_setting(&name, &bytes) {
                    // The store reports its own failure.
                    tracing::debug!(%error, "cannot save the history of a shard's copy");
                }
            }
            respond();
            Vec::new()
        });
    }

    /// `None` unless the bank is a shard.
    pub(super) fn is_copy_complete(&mut self, bank: &BankId) -> Option<bool> {
        if self.shard_copies.get(bank).is_some_and(|tracked| tracked.copy.is_complete()) {
            return Some(true);
        }
        self.review_copy(bank, None).map(|status| status.gap.is_none())
    }

    /// The answer to a probe that was sent to the holders of `asked`.
    pub(super) fn objects_to(&mut self, asked: &BankId, probe: &Probe) -> Option<bool> {
        let shard = *self.shard_copies.get(asked)?.shards.get(probe.index.checked_sub(1)?)?;
        self.review_copy(&shard, None)?;
        Some(self.shard_copies.get(&shard)?.copy.objects_to(&probe.synced))
    }

    /// Reviews the shards of each bank of which `peer` is a holder.
    pub(super) fn review_copies_with(&mut self, peer: &AuthorId) {
        let Some(peer) = self.node.peers().get(peer) else { return };
        let is_shared = |tracked: &TrackedShard| peer.held_banks().any(|bank| tracked.shards.contains(bank));
        let shards: Vec<BankId> = self.shard_copies.iter().filter(|(_, it)| is_shared(it)).map(|(id, _)| *id).collect();
        for shard in shards {
            self.review_copy(&shard, None);
        }
    }

    /// Returns whether any copy had `peer` as a partner.
    pub(super) fn forget_holder(&mut self, peer: &AuthorId) -> bool {
        let mut was_partner = false;
        for tracked in self.shard_copies.values_mut() {
            was_partner |= tracked.copy.forget(peer);
        }
        was_partner
    }

    /// `None` unless this node holds or queries such a shard.
    fn review_copy(&mut self, shard: &BankId, evidence: Option<CopyEvidence>) -> Option<CopyStatus> {
        if !self.shard_copies.contains_key(shard) {
            self.load_shard(shard)?;
        }
        self.note_first_holders(shard);
        if !self.holds(shard) {
            return Some(CopyStatus::default());
        }
        let roster = self.catalogue.roster(shard)?;
        let tracked = self.shard_copies.get(shard)?;
        let holders = self.holders_of(shard, tracked, &roster);
        let witnesses = self.witnesses(shard, tracked);
        let seq_floor = self.store.seq_floor();
        let copy = &mut self.shard_copies.get_mut(shard)?.copy;
        copy.note_seq_floor(seq_floor, holders.now);
        copy.history.partners.retain(|id| is_member(&roster, id));
        match evidence {
            Some(CopyEvidence::Replies(replies)) => copy.add_replies(replies, &holders),
            Some(CopyEvidence::Declared) => copy.assume_complete(),
            None => {}
        }
        copy.update(&holders);
        if copy.is_complete() {
            self.incomplete_copies.lock().remove(shard);
        } else {
            self.incomplete_copies.lock().insert(*shard);
        }
        Some(CopyStatus { gap: copy.gap(&holders), synced: copy.synced(&holders), witnesses })
    }

    fn holds(&self, shard: &BankId) -> bool {
        self.catalogue.query_only(shard).is_none()
    }

    fn load_shard(&mut self, shard: &BankId) -> Option<()> {
        let banks = self.store.banks();
        let bank = banks.iter().find(|bank| bank.id == *shard && shard_name(&banks, bank).is_some())?;
        let saved = self.store.setting(&setting_name(shard)).unwrap_or_default();
        // Without a readable history, the copy counts as new.
        self.track_shard(&banks, bank, serde_json::from_slice(&saved).unwrap_or_default());
        Some(())
    }

    fn track_shard(&mut self, banks: &[BankInfo], bank: &BankInfo, history: CopyHistory) {
        let tracked = TrackedShard {
            copy: ShardCopy::new(self.node.id(), history),
            shards: Shards::among(banks, &bank.id).ids().to_vec(),
            is_public: bank.is_public(),
            submitted: 0,
            written: Arc::default(),
        };
        self.shard_copies.insert(bank.id, tracked);
    }

    fn note_first_holders(&mut self, shard: &BankId) {
        if self.shard_copies.get(shard).is_none_or(|tracked| !tracked.copy.history.first_holders.is_empty()) {
            return;
        }
        let mut holders = self.bank_peers(shard).sharing;
        if self.holds(shard) {
            holders.push(self.node.id());
        }
        // The creator holds the first shard from the start.
        let is_first = |bank: &BankInfo| bank.id == *shard && bank.shard().is_some_and(|name| name.index == 1);
        holders.extend(self.store.banks().into_iter().find(is_first).map(|bank| bank.owner));
        if let Some(tracked) = self.shard_copies.get_mut(shard) {
            tracked.copy.history.first_holders = holders.into_iter().take(MAX_HOLDERS).collect();
        }
    }

    fn holders_of(&self, shard: &BankId, tracked: &TrackedShard, roster: &Roster) -> Holders {
        let me = self.node.id();
        // Strangers must not be able to discredit a holder by leaving.
        let is_guest = |id: &AuthorId| tracked.is_public && roster.role(id).voice == Voice::Unvouched;
        let counts = |id: &AuthorId| is_member(roster, id) && (!is_guest(id) || is_guest(&me));
        let is_downloading = self.node.missing_len(shard) > 0;
        let mut holders = Holders { now: self.clock.now(), is_downloading, ..Holders::default() };
        for (id, peer) in self.node.peers().iter() {
            if let Some(time) = peer.complete_as_of.get(shard) {
                holders.synced_at.insert(*id, *time);
            }
            if peer.greeted && peer.held_banks().any(|bank| tracked.shards.contains(bank)) && counts(id) {
                holders.of_bank.insert(*id);
                if peer.banks.contains(shard) {
                    holders.of_shard.insert(*id);
                }
            }
        }
        for member in self.node.members(shard).into_iter().filter(|member| counts(&member.id)) {
            let is_laptop = member.profile.is_some_and(|it| it.availability() == Availability::Intermittent);
            // Presence takes a moment to notice that the last path is gone.
            if member.contact == Contact::Indirect && !holders.of_bank.is_empty() {
                holders.indirect.insert(member.id);
            } else if !matches!(member.contact, Contact::Direct | Contact::Stopped) && !is_laptop {
                holders.lost.insert(member.id);
            }
        }
        holders.of_shard.extend(&holders.indirect);
        holders.of_bank.extend(&holders.indirect);
        holders.has_owner = roster.owners().iter().any(|owner| *owner == me || holders.of_bank.contains(owner));
        holders
    }

    /// For each connected holder, its first shard other than `shard`.
    fn witnesses(&self, shard: &BankId, tracked: &TrackedShard) -> Vec<BankId> {
        let mut witnesses = Vec::new();
        for (_, peer) in self.node.peers().iter().filter(|(_, peer)| peer.greeted) {
            let is_held = |other: &BankId| other != shard && peer.held_banks().any(|bank| bank == other);
            witnesses.extend(tracked.shards.iter().copied().find(is_held));
        }
        witnesses.sort();
        witnesses.dedup();
        witnesses
    }
}

/// Whether a node with this key can still take part in the bank.
fn is_member(roster: &Roster, key: &AuthorId) -> bool {
    let role = roster.role(key);
    roster.may_read(key) && !role.left && role.current_key == *key
}

//! Advertises this node's active runs to some of a bank's readers and serves their steps.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use super::placement;
use crate::{
    context::Context,
    event::{Effect, EffectId},
    model::{
        bank::{Access, BankId},
        identity::AuthorId,
        time::Time,
    },
    outbox::{StorageRequest, Timer},
    survey,
    wire::{
        message::{ITEMS_BUDGET_BYTES, Message},
        run_log::{MAX_RUNS_OF_PEER, MAX_RUNS_TOLD, RunAbout, RunHead, RunKey, StepPiece},
    },
};

/// The holders that are remembered for one run.
const MAX_HOLDERS: usize = 32;
/// A run is idle after this many anti-entropy intervals without a write.
const IDLE_AFTER_ROUNDS: u64 = 4;
/// Idle runs are advertised in one of this many rounds.
const IDLE_EVERY_ROUNDS: u64 = 20;
/// A node may have thousands of state logs. They are offered in batches, which a peer's send queue has room for.
const OFFERS_PER_BATCH: usize = 64;
const BATCH_PAUSE_MS: u64 = 100;

/// A local run advertised to peers.
#[derive(Debug)]
struct SharedRun {
    head: RunHead,
    about: RunAbout,
    written: Time,
    /// The members that answer surveys and may have a copy. Incomplete once it exceeds [`MAX_HOLDERS`].
    holders: BTreeSet<AuthorId>,
}

impl SharedRun {
    /// These stay advertised however many they are, because no write may come to bring them back. Storage limits them.
    fn is_open_state_log(&self) -> bool {
        self.head.open && self.about.is_state_log()
    }

    /// With the metadata, the peer can start a copy.
    fn send(&mut self, cx: &mut Context, bank: BankId, peer: AuthorId, with_about: bool) {
        if with_about && self.holders.len() <= MAX_HOLDERS && survey::takes_part(cx, &bank, &peer) {
            self.holders.insert(peer);
        }
        let about = with_about.then(|| Box::new(self.about.clone()));
        cx.out.send(peer, Message::Run { bank, head: self.head.clone(), about });
    }
}

/// The advertisements for one bank on one connection.
#[derive(Debug, Default)]
struct Link {
    /// The runs that ended since the last round. Their end is advertised once more in case it was lost.
    ended: BTreeSet<RunKey>,
    rounds: u64,
    /// The state logs that remain to be offered, the most recently written last.
    offers: Vec<RunKey>,
    next_batch: Time,
}

/// The local runs that peers may copy.
#[derive(Debug, Default)]
pub(crate) struct Publisher {
    shared: BTreeMap<(BankId, RunKey), SharedRun>,
    /// The neighbours that get each bank's active runs.
    followers: BTreeMap<BankId, BTreeSet<AuthorId>>,
    links: BTreeMap<(AuthorId, BankId), Link>,
    /// More runs have been active at once than a peer follows, so it may have let any of them go.
    was_crowded: bool,
}

impl Publisher {
    /// Sets a bank's readers, and advertises its runs to the peers that gained access.
    pub(crate) fn set_readers(&mut self, cx: &mut Context, bank: BankId, readers: Access) {
        let mut denied = cx.peers.sharing(&bank);
        denied.retain(|peer| !cx.is_reader(&bank, peer));
        cx.readers.insert(bank, readers);
        denied.into_iter().for_each(|peer| self.advertise(cx, bank, peer));
    }

    /// Advertises that a local run started, advanced or ended.
    pub(crate) fn publish(&mut self, cx: &mut Context, bank: BankId, head: RunHead, about: RunAbout) {
        let key = (bank, head.run);
        let is_new = !self.shared.contains_key(&key);
        let evictable = || self.shared.iter().filter(|(_, shared)| !shared.is_open_state_log());
        if is_new && evictable().count() >= MAX_RUNS_TOLD {
            let ended = self.shared.iter().filter(|(_, shared)| !shared.head.open);
            let oldest_ended = ended.min_by_key(|(_, shared)| shared.about.began_ms);
            // An idle run keeps its copies, and returns with its next write.
            let idlest = || evictable().min_by_key(|(_, shared)| (shared.written, shared.about.began_ms));
            if let Some((&evicted, _)) = oldest_ended.or_else(idlest) {
                self.shared.remove(&evicted);
            }
        }
        self.choose_followers(cx, bank);
        let holders = self.shared.remove(&key).map(|shared| shared.holders).unwrap_or_default();
        let mut run = SharedRun { head, about, written: cx.now, holders };
        if run.head.open {
            self.was_crowded |= self.shared.values().filter(|shared| shared.head.open).count() >= MAX_RUNS_OF_PEER;
            for peer in self.followers.get(&bank).into_iter().flatten() {
                let may_lack_it =
                    (self.was_crowded || !run.holders.contains(peer)) && survey::takes_part(cx, &bank, peer);
                run.send(cx, bank, *peer, is_new || may_lack_it);
            }
        } else {
            self.publish_end(cx, bank, &mut run);
        }
        self.shared.insert(key, run);
    }

    /// Tells every neighbour, since any of them may have been a follower.
    fn publish_end(&mut self, cx: &mut Context, bank: BankId, run: &mut SharedRun) {
        for peer in cx.peers.sharing(&bank) {
            if !cx.is_reader(&bank, &peer) {
                continue;
            }
            if let Some(link) = self.links.get_mut(&(peer, bank))
                && link.ended.len() < MAX_RUNS_TOLD
            {
                link.ended.insert(run.head.run);
            }
            run.send(cx, bank, peer, false);
        }
    }

    /// Brings a bank's followers up to date, and advertises the active runs to the new ones, which it returns.
    fn choose_followers(&mut self, cx: &mut Context, bank: BankId) -> Vec<AuthorId> {
        let followers = self.followers.entry(bank).or_default();
        let chosen = placement::choose(cx, &bank, followers);
        let added: Vec<AuthorId> = chosen.difference(followers).copied().collect();
        *followers = chosen;
        for peer in &added {
            self.advertise_active(cx, bank, *peer, true);
        }
        added
    }

    /// Advertises a bank's active runs if the peer is a follower, then the finished runs still due on this connection.
    pub(crate) fn advertise(&mut self, cx: &mut Context, bank: BankId, peer: AuthorId) {
        if !cx.is_reader(&bank, &peer) {
            return;
        }
        let link = self.links.entry((peer, bank)).or_default();
        let ended = std::mem::take(&mut link.ended);
        let round = link.rounds;
        link.rounds += 1;
        if self.shared.is_empty() {
            return;
        }
        let is_new_follower = self.choose_followers(cx, bank).contains(&peer);
        if !is_new_follower && self.followers.get(&bank).is_some_and(|followers| followers.contains(&peer)) {
            // In the first rounds, the peer may not know yet that this node is a writer.
            let is_full_round = round < IDLE_AFTER_ROUNDS || round.is_multiple_of(IDLE_EVERY_ROUNDS);
            let with_idle = is_full_round || !survey::takes_part(cx, &bank, &peer);
            self.advertise_active(cx, bank, peer, with_idle);
        }
        for run in self.runs_of(bank) {
            if !run.head.open && (round == 0 || ended.contains(&run.head.run)) {
                run.send(cx, bank, peer, false);
            }
        }
    }

    /// Advertises the most recently written runs first.
    fn advertise_active(&mut self, cx: &mut Context, bank: BankId, peer: AuthorId, with_idle: bool) {
        let mut open: Vec<&mut SharedRun> = self.runs_of(bank).filter(|run| run.head.open).collect();
        open.sort_by_key(|run| (Reverse((run.written, run.about.began_ms)), run.head.run));
        let idle_after_ms = cx.config.reconcile_every_ms.saturating_mul(IDLE_AFTER_ROUNDS);
        let (mut logs, runs): (Vec<_>, Vec<_>) = open.into_iter().partition(|run| run.is_open_state_log());
        logs.retain(|log| with_idle || cx.now - log.written < idle_after_ms);
        let offers: Vec<RunKey> = logs.iter().rev().map(|log| log.head.run).collect();
        for (rank, run) in runs.into_iter().enumerate() {
            if with_idle || cx.now - run.written < idle_after_ms {
                // A peer follows a limited number of runs. For the rest send only the head, in case it has a copy.
                run.send(cx, bank, peer, rank < MAX_RUNS_OF_PEER);
            }
        }
        // Releases without surveys refuse state logs.
        if !offers.is_empty() && survey::takes_part(cx, &bank, &peer) {
            let link = self.links.entry((peer, bank)).or_default();
            if with_idle || link.offers.is_empty() {
                link.offers = offers;
            }
        }
    }

    /// Offers the batches of state logs that are due.
    pub(crate) fn poll(&mut self, cx: &mut Context) {
        for (&(peer, bank), link) in &mut self.links {
            if link.offers.is_empty() || link.next_batch > cx.now {
                continue;
            }
            for key in link.offers.split_off(link.offers.len().saturating_sub(OFFERS_PER_BATCH)).into_iter().rev() {
                if let Some(log) = self.shared.get_mut(&(bank, key))
                    && log.head.open
                    && cx.is_reader(&bank, &peer)
                {
                    log.send(cx, bank, peer, true);
                }
            }
            if !link.offers.is_empty() {
                link.next_batch = cx.now + BATCH_PAUSE_MS;
                cx.out.set_timer(link.next_batch, Timer::Poll);
            }
        }
    }

    fn runs_of(&mut self, bank: BankId) -> impl Iterator<Item = &mut SharedRun> {
        self.shared.range_mut((bank, RunKey([0; 16]))..=(bank, RunKey([255; 16]))).map(|(_, run)| run)
    }

    pub(crate) fn holders(&self, bank: &BankId, run: &RunKey) -> Option<Vec<AuthorId>> {
        let holders = &self.shared.get(&(*bank, *run))?.holders;
        (holders.len() <= MAX_HOLDERS).then(|| holders.iter().copied().collect())
    }

    pub(crate) fn receive_run_fetch(
        &self,
        cx: &mut Context,
        peer: AuthorId,
        bank: BankId,
        request: u64,
        run: RunKey,
        (from, offset): (u32, u32),
    ) {
        if !self.shared.contains_key(&(bank, run)) || !cx.is_reader(&bank, &peer) {
            cx.out.send(peer, Message::RunSteps { bank, request, run, pieces: Vec::new() });
        } else if cx.acquire_read_slot(peer, bank, request) {
            let effect_id = cx.out.issue(StorageRequest::Steps { peer, bank, request, run });
            cx.out.emit(Effect::LoadSteps {
                effect_id,
                peer,
                bank,
                run,
                from,
                offset,
                budget_bytes: ITEMS_BUDGET_BYTES,
            });
        }
    }

    pub(crate) fn disconnected(&mut self, peer: &AuthorId) {
        self.links.retain(|(other, _), _| other != peer);
        for followers in self.followers.values_mut() {
            followers.remove(peer);
        }
    }
}

pub(crate) fn steps_loaded(cx: &mut Context, effect_id: EffectId, pieces: Vec<StepPiece>) {
    let Some(StorageRequest::Steps { peer, bank, request, run }) = cx.out.complete(effect_id) else { return };
    cx.release_read_slot(&peer);
    cx.out.send(peer, Message::RunSteps { bank, request, run, pieces });
}

//! Gossip over epidemic broadcast trees (Plumtree: Leitão, Pereira, Rodrigues, SRDS 2007), one tree per bank.
//!
//! A new record is pushed in full over *eager* links, which form a spanning tree, and announced by id over *lazy*
//! links. Links start eager and are pruned when they deliver a duplicate. An announced record that does not arrive in
//! time is a *gap*, and is fetched from the announcer. The link is grafted into the tree on the second consecutive gap,
//! or on the first after an eager peer disconnects. (The paper always grafts on the first, which causes duplicates on
//! lossy links.)
//!
//! Gossip is an optimisation: [`crate::reconcile`] repairs any loss.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use crate::{
    config::{GAPS_TO_GRAFT, MAX_ADMITTING, MAX_GRAFT_IDS, MAX_HOPS, PUSH_BATCH},
    context::Context,
    event::Incoming,
    model::{
        bank::BankId,
        identity::AuthorId,
        record::{Record, RecordId},
    },
    outbox::{Origin, Timer},
    replica::{Replica, parse_item},
    wire::message::{Item, MAX_IDS, Message},
};

/// This node's links in one bank's broadcast tree.
#[derive(Debug)]
pub(crate) struct Broadcast {
    bank: BankId,
    /// Peers that receive only ids. All others are eager.
    lazy: BTreeSet<AuthorId>,
    /// Announced ids awaiting the graft timer, by announcer.
    grafts: BTreeMap<AuthorId, BTreeSet<RecordId>>,
    /// Consecutive gaps since the last push or graft.
    gaps: u32,
}

impl Broadcast {
    pub(crate) fn new(bank: BankId) -> Self {
        Self { bank, lazy: BTreeSet::new(), grafts: BTreeMap::new(), gaps: 0 }
    }

    /// The largest number of ids awaiting one peer's graft timer.
    pub(crate) fn backlog(&self) -> usize {
        self.grafts.values().map(BTreeSet::len).max().unwrap_or(0)
    }

    pub(crate) fn disconnected(&mut self, peer: &AuthorId) {
        self.grafts.remove(peer);
        if !self.lazy.remove(peer) {
            // The tree lost a link, so graft on the next gap.
            self.gaps = GAPS_TO_GRAFT;
        }
    }

    /// Broadcasts locally written records.
    pub(crate) fn published(&self, cx: &mut Context, replica: &mut Replica, items: Vec<(Record, Option<Arc<[u8]>>)>) {
        let mut fresh = Vec::new();
        for (record, body) in items {
            if replica.known.hold(record.id()) {
                fresh.push((record, body));
            }
        }
        if fresh.len() > PUSH_BATCH {
            let ids: Vec<RecordId> = fresh.iter().map(|(r, _)| r.id()).collect();
            self.announce(cx, None, &ids, true);
            return;
        }
        for (record, body) in fresh {
            let item = Item { record: record.bytes().to_vec(), body: body.map(|b| b.to_vec()) };
            self.push(cx, None, record.id(), item, 0);
        }
    }

    /// Forwards a pushed record once it is durable.
    pub(crate) fn forward(&self, cx: &mut Context, from: AuthorId, id: RecordId, item: Item, hops: u32) {
        if hops >= MAX_HOPS {
            self.announce(cx, Some(from), &[id], true);
        } else {
            self.push(cx, Some(from), id, item, hops + 1);
        }
    }

    fn push(&self, cx: &mut Context, from: Option<AuthorId>, id: RecordId, item: Item, hops: u32) {
        for peer in cx.peers.sharing(&self.bank) {
            if Some(peer) != from && !self.lazy.contains(&peer) {
                cx.out.send(peer, Message::Push { bank: self.bank, hops, item: item.clone() });
                if let Some(peer) = cx.peers.get_mut(&peer) {
                    peer.records_out += 1;
                }
            }
        }
        self.announce(cx, from, &[id], false);
    }

    /// Announces ids to lazy peers. Set `all` if the records were not pushed, to include eager peers.
    pub(crate) fn announce(&self, cx: &mut Context, from: Option<AuthorId>, ids: &[RecordId], all: bool) {
        for peer in cx.peers.sharing(&self.bank) {
            if Some(peer) == from || !(all || self.lazy.contains(&peer)) {
                continue;
            }
            for ids in ids.chunks(MAX_IDS) {
                cx.out.send(peer, Message::Have { bank: self.bank, ids: ids.to_vec() });
            }
        }
    }

    pub(crate) fn receive_push(
        &mut self,
        cx: &mut Context,
        replica: &mut Replica,
        peer: AuthorId,
        hops: u32,
        item: Item,
    ) {
        let Some((record, body)) = parse_item(&self.bank, item.clone()) else {
            cx.strike(peer);
            return;
        };
        let id = record.id();
        if body.is_none() && record.fields().claim.body().is_some() && replica.is_new(&id) {
            // The lesson body is missing. Fetch the record instead, from a peer that has both.
            replica.wanted.want(id, peer);
            replica.request_fetch();
            return;
        }
        if replica.completes(&id, body.as_ref()) {
            replica.admitting.insert(id);
            cx.admit(self.bank, peer, vec![(id, Origin::MissingBody)], vec![Incoming { record, body }]);
            return;
        }
        if !replica.is_new(&id) {
            // A duplicate, so a faster path exists. Prune every time, because an earlier `Prune` may have been lost.
            self.lazy.insert(peer);
            cx.out.send(peer, Message::Prune { bank: self.bank });
            return;
        }
        if replica.admitting.len() >= MAX_ADMITTING {
            // Backpressure: drop the push and fetch the record once storage catches up.
            replica.wanted.want(id, peer);
            return;
        }
        self.lazy.remove(&peer);
        self.gaps = 0;
        replica.admitting.insert(id);
        // Register the sender as a source, so that the record is fetched again if the write fails.
        replica.wanted.want(id, peer);
        replica.wanted.pushed(id);
        let how = Origin::Pushed { item, hops };
        cx.admit(self.bank, peer, vec![(id, how)], vec![Incoming { record, body }]);
    }

    pub(crate) fn receive_have(&mut self, cx: &mut Context, replica: &mut Replica, peer: AuthorId, ids: Vec<RecordId>) {
        let delay = cx.config.graft_delay_ms;
        let new: Vec<RecordId> = ids.into_iter().filter(|id| replica.is_new(id)).collect();
        if new.is_empty() {
            return;
        }
        if !self.lazy.contains(&peer) {
            // An eager peer announces only records that it will not push.
            for id in new {
                replica.wanted.want(id, peer);
            }
            replica.request_fetch();
            return;
        }
        let announced: &mut BTreeSet<RecordId> = self.grafts.entry(peer).or_default();
        let first = announced.is_empty();
        let room = MAX_GRAFT_IDS.saturating_sub(announced.len());
        announced.extend(new.into_iter().take(room));
        if first {
            cx.out.set_timer(cx.now + delay, Timer::Graft { bank: self.bank, peer });
        }
    }

    pub(crate) fn graft_due(&mut self, cx: &mut Context, replica: &mut Replica, peer: AuthorId) {
        let ids = self.grafts.remove(&peer).unwrap_or_default();
        let gap: Vec<RecordId> = ids.into_iter().filter(|id| replica.is_new(id)).collect();
        if gap.is_empty() {
            return;
        }
        // Several peers announce the same lost record. Count the gap once.
        let first = gap.iter().any(|id| !replica.wanted.wants(id));
        for id in gap {
            replica.wanted.want(id, peer);
        }
        self.gaps += u32::from(first);
        if self.gaps >= GAPS_TO_GRAFT && self.lazy.remove(&peer) {
            self.gaps = 0;
            cx.out.send(peer, Message::Graft { bank: self.bank });
        }
        replica.request_fetch();
    }

    pub(crate) fn receive_graft(&mut self, peer: AuthorId) {
        self.lazy.remove(&peer);
    }

    pub(crate) fn receive_prune(&mut self, peer: AuthorId) {
        self.lazy.insert(peer);
    }
}

//! A query-only membership in one bank: keeps links to a few holders.

use std::collections::BTreeMap;

use super::{
    link::Link,
    refusals::{Receipt, Refusals},
    spares::{Need, Spares},
};
use crate::{
    context::Context,
    model::{bank::BankId, identity::AuthorId, known::Known, time::Time},
    outbox::Timer,
    peers::Peer,
    wire::{message::Member, query::Response},
};

/// Enough to hedge while one holder is down. More would only use up the holders' connections.
const WANTED_HOLDERS: usize = 3;
/// A member that has not searched for this long keeps one link, for its writes and for news of its cached lessons.
const IDLE_MS: u64 = 300_000;
/// How often a member that has enough links and spares asks for the holders' addresses.
const RELIST_MS: u64 = 300_000;
/// For this long after the bank is opened, a search waits for the first holder instead of failing at once.
const CONNECT_GRACE_MS: u64 = 5_000;

#[derive(Debug)]
pub(crate) struct Subscription {
    bank: BankId,
    links: BTreeMap<AuthorId, Link>,
    spares: Spares,
    relist_at: Time,
    active_until: Time,
    connecting_until: Time,
    pub refusals: Refusals,
}

impl Subscription {
    pub(crate) fn new(cx: &mut Context, bank: BankId) -> Self {
        let connecting_until = cx.now + CONNECT_GRACE_MS;
        cx.out.set_timer(connecting_until, Timer::Poll);
        Self {
            bank,
            links: BTreeMap::new(),
            spares: Spares::default(),
            relist_at: cx.now,
            active_until: cx.now + IDLE_MS,
            connecting_until,
            refusals: Refusals::default(),
        }
    }

    pub(super) fn holders(&self) -> Vec<AuthorId> {
        self.links.keys().copied().collect()
    }

    pub(super) fn has_links(&self) -> bool {
        !self.links.is_empty()
    }

    pub(super) fn is_connecting(&self, now: Time) -> bool {
        now < self.connecting_until || self.spares.is_connecting(now)
    }

    /// Whether this node has the control records that `peer` reported by `digest` at time `at`. If not, asks for them.
    pub(super) fn require_roster(&mut self, cx: &mut Context, peer: &AuthorId, digest: u64, at: Time) -> bool {
        cx.roster_digest(&self.bank) == digest
            || self.links.get_mut(peer).is_some_and(|link| link.require_roster(cx, digest, at))
    }

    pub(crate) fn link(&mut self, cx: &Context, peer: AuthorId) {
        self.connecting_until = cx.now;
        self.spares.remove(&peer);
        self.links.entry(peer).or_insert_with(|| Link::new(self.bank, peer));
    }

    pub(crate) fn links(&mut self) -> impl Iterator<Item = &mut Link> {
        self.links.values_mut()
    }

    pub(crate) fn receive(&mut self, cx: &mut Context, known: &Known, peer: AuthorId, request: u64, body: Response) {
        self.note_refusals(peer, request, &body);
        if !self.links.get(&peer).is_some_and(|link| link.awaits(request)) {
            return;
        }
        if let Response::Roster(page) = &body
            && !page.holders.is_empty()
        {
            self.receive_holders(cx, &peer, &page.holders);
        }
        if let Some(link) = self.links.get_mut(&peer) {
            link.receive(cx, known, body);
        }
    }

    fn note_refusals(&mut self, holder: AuthorId, request: u64, body: &Response) {
        if let Response::DeliverWithRefusals { missing, declined } = body
            && let Some(link) = self.links.get(&holder).filter(|link| link.awaits(request))
        {
            let receipt = Receipt { holder, offered: link.offered(), missing, declined };
            self.refusals.note(&receipt, |peer| self.links.contains_key(peer));
        }
    }

    pub(crate) fn is_delivering(&self) -> bool {
        self.links.values().any(Link::is_delivering)
    }

    pub(crate) fn receive_holders(&mut self, cx: &Context, by: &AuthorId, holders: &[Member]) {
        self.relist_at = cx.now + RELIST_MS;
        self.spares.add_named(cx, by, holders);
        self.links.keys().for_each(|id| self.spares.remove(id));
    }

    pub(crate) fn search_started(&mut self, now: Time) {
        self.active_until = now + IDLE_MS;
    }

    /// Dials a spare for a search that has no holder left to ask.
    pub(super) fn dial_for_search(&mut self, cx: &mut Context) {
        self.spares.dial(cx, Need::Search);
    }

    /// A sync needs a holder as urgently as a search does.
    pub(crate) fn dial_for_sync(&mut self, cx: &mut Context) {
        if self.links.is_empty() {
            self.dial_for_search(cx);
        }
    }

    pub(crate) fn dial_failed(&mut self, peer: &AuthorId) {
        self.spares.dial_failed(peer, !self.links.is_empty());
    }

    /// Drops dead links, advances the others, and dials for those that are missing.
    pub(crate) fn poll(&mut self, cx: &mut Context, known: &Known) {
        self.drop_dead_links(cx);
        self.spares.drop_false(cx, &self.bank);
        let lasting = self.links.keys().filter_map(|id| cx.peers.get(id)).filter(|peer| is_lasting(peer, cx.now));
        let wants_links = lasting.count() < self.wanted_links(cx.now);
        let wants_holders = wants_links || self.spares.is_empty() || cx.now >= self.relist_at;
        self.links.values_mut().for_each(|link| link.poll(cx, known, wants_holders));
        if wants_links {
            self.spares.dial(cx, if self.links.is_empty() { Need::FirstLink } else { Need::FurtherLink });
        }
    }

    fn drop_dead_links(&mut self, cx: &mut Context) {
        self.links.retain(|id, _| {
            let Some(peer) = cx.peers.get(id) else { return false };
            // The address book waits before it redials a full holder, but a search may need it sooner.
            if !peer.connected && peer.link.is_full(cx.now) {
                self.spares.add_former(cx, *id);
                return false;
            }
            peer.greeted && peer.serves(&self.bank)
        });
    }

    fn wanted_links(&self, now: Time) -> usize {
        if now < self.active_until { WANTED_HOLDERS } else { 1 }
    }

    /// Whether enough links that answer searches remain without this holder. A full holder is left for just one.
    pub(super) fn can_spare(&self, cx: &Context, id: &AuthorId, peer: &Peer) -> bool {
        let others = self.links.keys().filter(|other| *other != id).filter_map(|other| cx.peers.get(other));
        let needed = if peer.link.is_full(cx.now) { usize::from(peer.connected) } else { self.wanted_links(cx.now) };
        others.filter(|other| other.avoid_until <= cx.now).count() >= needed
    }

    pub(super) fn is_idle(&self, id: &AuthorId) -> bool {
        self.links.get(id).is_none_or(Link::is_idle)
    }

    pub(super) fn release(&mut self, cx: &mut Context, id: AuthorId) {
        self.links.remove(&id);
        self.spares.add_former(cx, id);
    }
}

/// Whether the peer is nothing but a holder to this node, so that any other holder would do.
pub(super) fn is_replaceable(peer: &Peer) -> bool {
    let has_other_use = peer.pinned || peer.awaits_credentials || !peer.banks.is_empty() || !peer.queried.is_empty();
    !peer.served.is_empty() && !has_other_use && !peer.link.is_released
}

/// A link to a full holder, or to a ticket's issuer, lasts only until another replaces it.
fn is_lasting(peer: &Peer, now: Time) -> bool {
    !(peer.link.is_full(now) || (peer.named && is_replaceable(peer)))
}

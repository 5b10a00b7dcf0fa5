//! A query-only membership in one bank: keeps links to a few holders.

use std::collections::BTreeMap;

use rand_core::Rng;

use super::link::Link;
use crate::{
    context::Context,
    event::Effect,
    membership::introductions,
    model::{bank::BankId, identity::AuthorId, known::Known, time::Time},
    outbox::Timer,
    wire::{message::Member, query::Response},
};

/// Enough to hedge while one holder is down. More would only use up the holders' connections.
const WANTED_HOLDERS: usize = 3;
const RECRUIT_EVERY_MS: u64 = 1_000;
/// For this long after the bank is opened, a search waits for the first holder instead of failing at once.
const CONNECT_GRACE_MS: u64 = 5_000;

#[derive(Debug)]
pub(crate) struct Subscription {
    bank: BankId,
    links: BTreeMap<AuthorId, Link>,
    /// Holders to dial when links are lost, each with the peer that named it.
    spares: Vec<(AuthorId, Member)>,
    recruit_at: Time,
    connecting_until: Time,
}

impl Subscription {
    pub(crate) fn new(cx: &mut Context, bank: BankId) -> Self {
        let connecting_until = cx.now + CONNECT_GRACE_MS;
        cx.out.set_timer(connecting_until, Timer::Poll);
        Self { bank, links: BTreeMap::new(), spares: Vec::new(), recruit_at: cx.now, connecting_until }
    }

    pub(super) fn holders(&self) -> Vec<AuthorId> {
        self.links.keys().copied().collect()
    }

    pub(super) fn is_connecting(&self, now: Time) -> bool {
        now < self.connecting_until
    }

    /// Whether this node has the control records that `peer` reported by `digest` at time `at`. If not, asks for them.
    pub(super) fn require_roster(&mut self, cx: &mut Context, peer: &AuthorId, digest: u64, at: Time) -> bool {
        cx.roster_digest(&self.bank) == digest
            || self.links.get_mut(peer).is_some_and(|link| link.require_roster(cx, digest, at))
    }

    pub(crate) fn link(&mut self, cx: &Context, peer: AuthorId) {
        self.connecting_until = cx.now;
        self.links.entry(peer).or_insert_with(|| Link::new(self.bank, peer));
    }

    pub(crate) fn links(&mut self) -> impl Iterator<Item = &mut Link> {
        self.links.values_mut()
    }

    pub(crate) fn receive(&mut self, cx: &mut Context, known: &Known, peer: AuthorId, request: u64, body: Response) {
        let Some(link) = self.links.get_mut(&peer).filter(|link| link.awaits(request)) else { return };
        if let Response::Roster(page) = &body
            && !page.holders.is_empty()
        {
            self.spares = page.holders.iter().map(|member| (peer, member.clone())).collect();
        }
        link.receive(cx, known, body);
    }

    /// Drops dead links, advances the others, and adjusts their number.
    pub(crate) fn poll(&mut self, cx: &mut Context, known: &Known) {
        self.links.retain(|peer, _| cx.peers.get(peer).is_some_and(|it| it.greeted && it.serves(&self.bank)));
        self.spares.retain(|(_, member)| !self.links.contains_key(&member.author));
        self.links.values_mut().for_each(|link| link.poll(cx, known, self.spares.is_empty()));
        if self.links.len() > WANTED_HOLDERS {
            self.shed(cx);
        } else if self.links.len() < WANTED_HOLDERS && !self.spares.is_empty() && cx.now >= self.recruit_at {
            let (by, member) = self.spares.swap_remove(cx.rng.next_u32() as usize % self.spares.len());
            introductions::receive_members(cx, by, self.bank, vec![member]);
            self.recruit_at = cx.now + RECRUIT_EVERY_MS;
            cx.out.set_timer(self.recruit_at, Timer::Poll);
        }
    }

    /// Disconnects the newest holder that has finished its round and is needed for nothing else.
    fn shed(&mut self, cx: &mut Context) {
        let surplus = self.links.iter().filter_map(|(id, link)| {
            let peer = cx.peers.get(id)?;
            let is_needed = peer.named || !peer.banks.is_empty() || peer.served.len() + peer.queried.len() > 1;
            (!is_needed).then_some((peer.connection, *id, link.is_idle()))
        });
        let Some((_, peer, true)) = surplus.max() else { return };
        self.links.remove(&peer);
        if let Some(entry) = cx.peers.get_mut(&peer) {
            entry.keep = false;
            entry.served.clear();
            entry.addresses.clear();
        }
        cx.out.emit(Effect::Disconnect { peer, reason: "enough holders are connected" });
    }
}

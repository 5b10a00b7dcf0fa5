//! A full holder refers query-only members to the other holders.
//!
//! The transport refuses a connection over its limit without a word, so a holder keeps an eighth of its connections
//! free. A member that takes one of those is served, told of other holders, and disconnected a few seconds later unless
//! there is room by then. Earlier members get the same referral, and leave if they have another holder.

use crate::{
    context::Context,
    event::Effect,
    membership::introductions,
    model::{identity::AuthorId, time::Time},
    outbox::Timer,
    peers::{DisconnectCause, Peer},
    wire::{
        capabilities::Capabilities,
        message::{Message, RefusalCode},
    },
};

/// The detail of the [`Message::Refusal`] that ends a referral.
pub(crate) const REFERRAL: &str = "too many query-only members";
/// How long a referral holds. The same member gets no other in this time.
pub(crate) const REFERRAL_MS: u64 = 60_000;
/// One connection in this many is kept free.
const FREE_SHARE: usize = 8;
/// Time for a referred member to finish a search, deliver its records and reach another holder.
const GRACE_MS: u64 = 3_000;
const REVIEW_EVERY_MS: u64 = 500;

#[derive(Debug, Default)]
pub(crate) struct Capacity {
    /// The number of peers at which the transport refuses inbound connections.
    pub limit: Option<usize>,
    /// The members that found no room, since the driver last took the count.
    pub turned_away: u64,
    review_at: Option<Time>,
}

impl Capacity {
    pub(crate) fn peer_joined(&mut self, now: Time) {
        self.review_at = Some(now);
    }

    pub(crate) fn poll(&mut self, cx: &mut Context) {
        let (Some(limit), Some(_)) = (self.limit, self.review_at.take_if(|at| *at <= cx.now)) else { return };
        let free = limit.div_ceil(FREE_SHARE).min(limit.saturating_sub(1));
        let connected = cx.peers.iter().filter(|(_, peer)| is_staying(peer)).count();
        let excess = connected.saturating_sub(limit - free);
        if excess == 0 {
            return;
        }
        let mut earlier = members_by_arrival(cx);
        let surplus = earlier.split_off(earlier.len().saturating_sub(excess));
        for id in surplus {
            if is_referred(cx, &id) {
                disconnect_after_grace(cx, id);
                continue;
            }
            self.turned_away += 1;
            refer(cx, id);
            earlier.retain(|id| !is_referred(cx, id));
            earlier.iter().take(free).for_each(|id| refer(cx, *id));
        }
        self.review_at = Some(cx.now + REVIEW_EVERY_MS);
        cx.out.set_timer(cx.now + REVIEW_EVERY_MS, Timer::Poll);
    }
}

fn is_staying(peer: &Peer) -> bool {
    peer.connected && peer.link.ending.is_none()
}

/// The peers that only query this node, and that understand a referral.
fn members_by_arrival(cx: &Context) -> Vec<AuthorId> {
    let only_queries = |peer: &Peer| !peer.queried.is_empty() && peer.held_banks().next().is_none() && !peer.pinned;
    let can_refer = |peer: &Peer| peer.greeted && is_staying(peer) && peer.supports(Capabilities::REFERRALS);
    let mut members: Vec<_> = cx.peers.iter().filter(|(_, peer)| only_queries(peer) && can_refer(peer)).collect();
    members.sort_by_key(|(_, peer)| peer.connection);
    members.into_iter().map(|(id, _)| *id).collect()
}

fn is_referred(cx: &Context, id: &AuthorId) -> bool {
    cx.peers.get(id).and_then(|peer| peer.link.asked_at).is_some_and(|at| cx.now - at < REFERRAL_MS)
}

fn refer(cx: &mut Context, id: AuthorId) {
    let Some(peer) = cx.peers.get_mut(&id) else { return };
    peer.link.asked_at = Some(cx.now);
    for bank in peer.queried.clone() {
        let members = introductions::members_for(cx, &bank, &id);
        if !members.is_empty() {
            cx.out.send(id, Message::Members { bank, members });
        }
    }
    cx.out.send(id, Message::Refusal { code: RefusalCode::Bank, detail: REFERRAL.to_owned() });
}

fn disconnect_after_grace(cx: &mut Context, id: AuthorId) {
    let Some(peer) = cx.peers.get_mut(&id) else { return };
    let grace_ms = if peer.reads_in_flight > 0 { cx.config.request_timeout_ms } else { GRACE_MS };
    if peer.link.asked_at.is_some_and(|at| cx.now - at >= grace_ms) {
        peer.link.ending = Some(DisconnectCause::Shed);
        cx.out.emit(Effect::Disconnect { peer: id, reason: "no room for another query-only member" });
    }
}

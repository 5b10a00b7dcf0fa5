//! Closes surplus links by agreement: one end asks, and the other closes the connection or ignores the request.
//!
//! Only that end knows whether its user configured the link. Both ends check that another path joins them. Concurrent
//! requests can still split a bank, and probes then repair it.

use super::{
    ESSENTIAL_NEIGHBOURS, MAX_NEIGHBOURS, MIN_NEIGHBOURS, NextReview,
    view::{Bank, View},
};
use crate::{
    context::Context,
    event::Effect,
    model::{identity::AuthorId, time::Time},
    peers::{DisconnectCause, Peer},
    wire::{
        capabilities::Capabilities,
        message::{Message, RefusalCode},
    },
};

/// The detail of a [`Message::Refusal`] that asks the receiver to close the connection.
pub(crate) const REQUEST: &str = "too many neighbours";
/// Time for a new neighbour to get its introductions and dial them.
const MIN_AGE_MS: u64 = 3_000;
/// A request counts as granted for this long, and then as ignored.
const ANSWER_MS: u64 = 2_000;
/// The pause between requests on one link doubles this often, to 17 minutes.
const MAX_DOUBLINGS: u32 = 9;

/// Asks surplus neighbours to leave.
pub(super) fn review(cx: &mut Context, views: &mut [View<'_>], next: &mut NextReview) {
    discount_leaving(cx, views);
    for at in 0..views.len() {
        while let Some(id) = choose_surplus(cx, views, &views[at], next) {
            ask(cx, id);
            discount_leaving(cx, views);
        }
    }
    shed_strangers(cx, next);
    for (_, peer) in cx.peers.iter() {
        if let Some(deadline) = answer_deadline(peer, cx.now) {
            next.no_later_than(deadline);
        }
    }
}

pub(crate) fn receive_request(cx: &mut Context, banks: &[Bank<'_>], id: AuthorId) {
    let Some(peer) = cx.peers.get_mut(&id).filter(|peer| is_optional(peer)) else { return };
    // A peer must not be able to make this node search the graph for each frame.
    if peer.link.considered_at.is_some_and(|at| cx.now - at < ANSWER_MS) {
        return;
    }
    let is_first_request = peer.link.considered_at.replace(cx.now).is_none();
    let mut views = View::of_all(cx, banks);
    views.retain(|view| view.members.contains(&id));
    discount_leaving(cx, &mut views);
    // The peer tries its other neighbours before it asks again.
    if is_first_request && views.iter().any(|view| view.neighbours.needs_site_of(&id)) {
        return;
    }
    if views.iter().all(|view| can_spare(cx, view, &id, ESSENTIAL_NEIGHBOURS))
        && let Some(peer) = cx.peers.get_mut(&id)
    {
        peer.link.ending = Some(DisconnectCause::Shed);
        cx.out.emit(Effect::Disconnect { peer: id, reason: "the peer has enough neighbours" });
    }
}

/// Records why a connection ended. Call this before the address book learns of it.
pub(crate) fn disconnected(cx: &mut Context, id: &AuthorId) {
    let Some(peer) = cx.peers.get_mut(id).filter(|peer| peer.connected && peer.link.ending.is_none()) else { return };
    if peer.link.asked_at.is_some_and(|at| cx.now - at < cx.config.request_timeout_ms) {
        peer.link.ending = Some(DisconnectCause::Shed);
        return;
    }
    peer.link.ending = Some(DisconnectCause::Lost);
    if !peer.banks.is_empty() {
        // The same failure may have freed slots at the members that were full.
        for (_, other) in cx.peers.iter_mut().filter(|(_, other)| !other.connected && !other.banks.is_empty()) {
            other.link.ending.take_if(|ending| *ending == DisconnectCause::Shed);
        }
    }
}

/// The neighbour that a bank with too many would miss least. One that needs no replacement is preferred.
fn choose_surplus(cx: &Context, views: &[View<'_>], view: &View<'_>, next: &mut NextReview) -> Option<AuthorId> {
    if view.neighbours.len() <= MAX_NEIGHBOURS {
        return None;
    }
    let mut ranked = Vec::new();
    for (id, site) in &view.neighbours.0 {
        let degree = view.degree(id).unwrap_or(0);
        if degree > ESSENTIAL_NEIGHBOURS
            && !view.neighbours.needs_site_of(id)
            && cx.peers.get(id).is_some_and(|peer| may_ask(peer, cx.now, next))
        {
            ranked.push((degree > MIN_NEIGHBOURS, view.neighbours.crowding(site), degree, *id));
        }
    }
    ranked.sort_unstable();
    ranked.into_iter().rev().map(|(.., id)| id).find(|id| {
        views.iter().filter(|view| view.members.contains(id)).all(|view| can_spare(cx, view, id, MIN_NEIGHBOURS))
    })
}

/// Bounds the connections to peers that share no bank, such as those found by mDNS.
fn shed_strangers(cx: &mut Context, next: &mut NextReview) {
    let is_stranger =
        |peer: &Peer| peer.banks.is_empty() && is_optional(peer) && answer_deadline(peer, cx.now).is_none();
    let mut strangers: Vec<_> = cx.peers.iter().filter(|(_, peer)| is_stranger(peer)).collect();
    strangers.sort_by_key(|(_, peer)| peer.link.opened);
    let excess = strangers.len().saturating_sub(MAX_NEIGHBOURS);
    let surplus = strangers.into_iter().filter(|(_, peer)| may_ask(peer, cx.now, next)).take(excess);
    for id in surplus.map(|(id, _)| *id).collect::<Vec<_>>() {
        ask(cx, id);
    }
}

/// Whether the link serves only replication, for which any other neighbour would do.
fn is_optional(peer: &Peer) -> bool {
    let has_other_use = peer.pinned || !peer.served.is_empty() || !peer.queried.is_empty();
    let is_joining = peer.awaits_credentials && peer.banks.is_empty();
    peer.greeted && peer.link.ending.is_none() && peer.supports(Capabilities::OVERLAY) && !has_other_use && !is_joining
}

fn can_spare(cx: &Context, view: &View<'_>, id: &AuthorId, needed: usize) -> bool {
    let others = view.neighbours.0.keys().filter(|other| *other != id).count();
    !view.is_small && others >= needed && view.has_detour(cx, id)
}

/// Whether the peer may be asked now. If it may be asked later, a review is scheduled for then.
fn may_ask(peer: &Peer, now: Time, next: &mut NextReview) -> bool {
    if !is_optional(peer) {
        return false;
    }
    let earliest = match peer.link.asked_at {
        Some(at) => at + (ANSWER_MS << peer.link.requests_sent.min(MAX_DOUBLINGS)),
        None => peer.link.opened + MIN_AGE_MS,
    };
    if now < earliest {
        next.no_later_than(earliest);
    }
    earliest <= now
}

fn ask(cx: &mut Context, id: AuthorId) {
    let Some(peer) = cx.peers.get_mut(&id) else { return };
    peer.link.asked_at = Some(cx.now);
    peer.link.requests_sent += 1;
    cx.out.send(id, Message::Refusal { code: RefusalCode::Bank, detail: REQUEST.to_owned() });
}

/// The end of the wait for a pending request.
fn answer_deadline(peer: &Peer, now: Time) -> Option<Time> {
    peer.link.asked_at.map(|at| at + ANSWER_MS).filter(|deadline| now < *deadline)
}

/// Removes the neighbours with a pending request from the views.
fn discount_leaving(cx: &Context, views: &mut [View<'_>]) {
    for view in views {
        view.neighbours.0.retain(|id, _| cx.peers.get(id).is_some_and(|peer| answer_deadline(peer, cx.now).is_none()));
    }
}

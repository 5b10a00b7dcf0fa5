//! A query-only member gives up the holders that it does not need, so that their connections serve other members.
//!
//! One connection serves all banks that its ends share, so a holder is released only if each of them can spare it.

use std::{cmp::Reverse, collections::BTreeMap};

use super::{
    router::Router,
    subscription::{Subscription, is_replaceable},
};
use crate::{
    context::Context,
    event::Effect,
    model::{bank::BankId, identity::AuthorId, time::Time},
    peers::{DialState, DisconnectCause, Peer},
};

/// The released holders that are dialled after a restart.
const REMEMBERED: usize = 4;

type Subscriptions = BTreeMap<BankId, Subscription>;

/// The released holders to which this node has connected last.
pub(crate) fn latest(cx: &Context) -> Vec<AuthorId> {
    let mut released: Vec<_> = cx.peers.iter().filter(|(_, peer)| peer.link.is_released).collect();
    released.sort_by_key(|(_, peer)| Reverse(peer.connection));
    released.into_iter().take(REMEMBERED).map(|(id, _)| *id).collect()
}

pub(crate) fn review(cx: &mut Context, subscriptions: &mut Subscriptions, router: &Router) {
    if subscriptions.is_empty() {
        return;
    }
    while let Some(id) = choose(cx, subscriptions, router) {
        release(cx, subscriptions, id);
    }
    excuse_absent_issuers(cx, subscriptions);
}

/// A sync waits for named peers. Once every joined bank has a holder, it need not wait for an issuer that is down.
fn excuse_absent_issuers(cx: &mut Context, subscriptions: &Subscriptions) {
    let is_served = cx.rosters.iter().all(|(bank, roster)| match subscriptions.get(bank) {
        Some(subscription) => subscription.has_links(),
        None => roster.owner() == cx.me,
    });
    if !is_served {
        return;
    }
    for (_, peer) in cx.peers.iter_mut() {
        if peer.failures() > 0 && !peer.pinned && peer.banks.is_empty() {
            peer.named = false;
        }
    }
}

fn choose(cx: &Context, subscriptions: &Subscriptions, router: &Router) -> Option<AuthorId> {
    let served_by = |peer: &Peer| peer.served.iter().filter_map(|bank| subscriptions.get(bank)).collect::<Vec<_>>();
    let surplus = cx.peers.iter().filter(|(id, peer)| {
        is_replaceable(peer) && served_by(peer).iter().all(|subscription| subscription.can_spare(cx, id, peer))
    });
    let (id, peer) = surplus.max_by_key(|(_, peer)| rank(peer, cx.now))?;
    if !peer.connected {
        return Some(*id);
    }
    let is_searched = peer.served.iter().any(|bank| router.is_searching(bank));
    let cannot_wait = peer.link.is_full(cx.now) || cx.now < peer.avoid_until;
    let is_between_rounds = served_by(peer).iter().all(|subscription| subscription.is_idle(id));
    (peer.greeted && !is_searched && (cannot_wait || is_between_rounds)).then_some(*id)
}

/// The first to go is a lost holder, then a full one, one that failed a search, a ticket's issuer, and the newest.
fn rank(peer: &Peer, now: Time) -> (bool, bool, bool, bool, u64) {
    (!peer.connected, peer.link.is_full(now), now < peer.avoid_until, peer.named, peer.connection)
}

/// Makes the holder a spare, which the address book no longer redials.
fn release(cx: &mut Context, subscriptions: &mut Subscriptions, id: AuthorId) {
    let Some(peer) = cx.peers.get_mut(&id) else { return };
    peer.keep = false;
    peer.named = false;
    peer.dialling = DialState::default();
    peer.link.is_released = true;
    peer.link.ending = Some(DisconnectCause::Shed);
    if peer.connected {
        cx.out.emit(Effect::Disconnect { peer: id, reason: "enough holders are connected" });
    }
    for bank in peer.served.clone() {
        if let Some(subscription) = subscriptions.get_mut(&bank) {
            subscription.release(cx, id);
        }
    }
}

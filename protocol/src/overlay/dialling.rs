//! Chooses the peers to dial.
//!
//! A few peers are redialled whenever their backoff ends. Free slots are filled at once from peers that have not failed.
//! Every other dial is a *probe*. Probes are paced, so absent members cost the same however many there are.

use rand_core::Rng;

use super::{ESSENTIAL_NEIGHBOURS, MAX_NEIGHBOURS, MIN_NEIGHBOURS, NextReview, WANTED_SITES, view::View};
use crate::{
    config::DIAL_TIMEOUT_MS,
    context::Context,
    event::Effect,
    model::{identity::AuthorId, time::Time},
    peers::{AddressGroup, DialTarget, DisconnectCause, Peer, Site, jittered},
};

/// One probe follows another, so a node nearly always has one in flight when a partition ends.
const PROBE_EVERY_MS: u64 = DIAL_TIMEOUT_MS;
/// How long a dial reserves a slot. After that, another peer is tried beside it.
const RESERVE_MS: u64 = 2_000;
/// The failed dials after which a lost neighbour is only probed.
const LOST_NEIGHBOUR_DIALS: u32 = 8;
/// The dials in flight up to which a node without any neighbour retries failed members.
const ISOLATED_DIALS: usize = 16;

/// A peer that could be dialled.
struct Candidate {
    id: AuthorId,
    site: Site,
    group: Option<AddressGroup>,
    /// The end of its backoff.
    due: Time,
    failures: u32,
    was_shed: bool,
    is_cut_off: bool,
    may_have_other_banks: bool,
    /// A random tie-break.
    lot: u32,
}

#[derive(Debug, Default)]
pub(super) struct Dialler {
    pub next_probe: Option<Time>,
}

impl Dialler {
    pub(super) fn review(&mut self, cx: &mut Context, views: &[View<'_>], next: &mut NextReview) {
        let mut candidates = Vec::new();
        for candidate in collect_candidates(cx, views, next) {
            if is_redialled(cx, views, &candidate) {
                dial_when_due(cx, &candidate, next);
            } else {
                candidates.push(candidate);
            }
        }
        let is_alone = views.iter().all(|view| view.is_isolated);
        let mut is_any_searching = false;
        for view in views {
            // The owner of a bank without known members waits for them to dial.
            let is_owner = cx.rosters.get(&view.bank.id).is_some_and(|roster| roster.owner() == cx.me);
            let is_searching = is_alone || (view.is_isolated && !is_owner);
            is_any_searching |= is_searching;
            fill_slots(cx, view, is_searching, &mut candidates, next);
            if view.is_isolated {
                retry_members(cx, view, &mut candidates, next);
            }
        }
        candidates.retain(|it| is_worth_probing(views, it) || (is_any_searching && it.may_have_other_banks));
        self.probe(cx, &candidates, next);
    }

    fn probe(&mut self, cx: &mut Context, candidates: &[Candidate], next: &mut NextReview) {
        if candidates.is_empty() {
            self.next_probe = None;
            return;
        }
        if self.next_probe.take_if(|at| *at <= cx.now).is_some() {
            // Half of the probes favour recent losses, which members that left long ago would otherwise crowd out.
            let favours_recent = cx.rng.next_u32().is_multiple_of(2);
            let rank = |it: &&Candidate| (if favours_recent { it.failures } else { 0 }, it.lot);
            if let Some(chosen) = candidates.iter().filter(|it| it.due <= cx.now).min_by_key(rank) {
                // The peer stays on standby, so that a sync does not wait for one probe after another.
                dial(cx, chosen.id, next);
            }
        }
        // The first probe waits too, because a newcomer is often introduced before its links are known.
        next.no_later_than(*self.next_probe.get_or_insert_with(|| cx.now + jittered(PROBE_EVERY_MS, &mut cx.rng)));
    }
}

/// Lists the peers that are neither connected nor being dialled, and puts them on standby.
fn collect_candidates(cx: &mut Context, views: &[View<'_>], next: &mut NextReview) -> Vec<Candidate> {
    let mut candidates = Vec::new();
    for (id, peer) in cx.peers.iter_mut().filter(|(_, peer)| !peer.connected && !peer.addresses.is_empty()) {
        let Some(due) = peer.dialling.next() else { continue };
        if peer.dialling.is_in_flight(cx.now) {
            next.no_later_than(due);
            continue;
        }
        let was_shed = peer.link.ending == Some(DisconnectCause::Shed);
        let banks = banks_of(views, id);
        let is_cut_off = if banks.is_empty() { !was_shed } else { banks.iter().any(|view| !view.is_reachable(id)) };
        if peer.link.is_cut_off && !is_cut_off {
            // The peer is back, so its failures say nothing about the next dial.
            peer.dialling.forget_failures();
            peer.link.ending.take_if(|ending| *ending == DisconnectCause::Lost);
        }
        peer.link.is_cut_off = is_cut_off;
        peer.link.is_standby = true;
        candidates.push(Candidate {
            id: *id,
            site: peer.site(),
            group: peer.group(),
            due,
            failures: peer.failures(),
            was_shed,
            is_cut_off,
            may_have_other_banks: peer.link.may_have_other_banks,
            lot: cx.rng.next_u32(),
        });
    }
    candidates
}

fn banks_of<'v, 'a>(views: &'v [View<'a>], id: &AuthorId) -> Vec<&'v View<'a>> {
    views.iter().filter(|view| view.members.contains(id)).collect()
}

/// Whether the peer is dialled regardless of free slots.
fn is_redialled(cx: &Context, views: &[View<'_>], candidate: &Candidate) -> bool {
    let Some(peer) = cx.peers.get(&candidate.id) else { return false };
    let banks = banks_of(views, &candidate.id);
    // A query-only member limits its holders itself.
    if peer.pinned || banks.iter().any(|view| view.bank.is_query_only) {
        return true;
    }
    if peer.named && (candidate.is_cut_off || candidate.may_have_other_banks) {
        return true;
    }
    let is_in_mesh = if banks.is_empty() {
        cx.peers.iter().filter(|(_, peer)| peer.keep).nth(MAX_NEIGHBOURS).is_none()
    } else {
        banks.iter().any(|view| view.is_small)
    };
    if candidate.is_cut_off {
        is_in_mesh || (peer.link.ending == Some(DisconnectCause::Lost) && candidate.failures < LOST_NEIGHBOUR_DIALS)
    } else {
        is_in_mesh && !candidate.was_shed
    }
}

/// Dials for a bank's free slots, least crowded site first. A searching node also tries peers whose banks it does not know.
fn fill_slots(
    cx: &mut Context,
    view: &View<'_>,
    is_searching: bool,
    candidates: &mut Vec<Candidate>,
    next: &mut NextReview,
) {
    let mut planned = view.neighbours.clone();
    for (id, peer) in cx.peers.iter().filter(|(id, _)| is_searching || view.members.contains(id)) {
        if let Some(until) = reserved_until(peer).filter(|until| cx.now < *until) {
            planned.0.insert(*id, peer.site());
            next.no_later_than(until);
        }
    }
    while planned.len() < MIN_NEIGHBOURS {
        let is_eligible = |it: &Candidate| {
            let is_wanted = fits_slot(view, it) || (is_searching && it.may_have_other_banks);
            is_wanted && it.failures == 0 && it.due <= cx.now + RESERVE_MS && view.has_room_for(it.group)
        };
        let rank = |it: &Candidate| {
            let is_doubtful = (!view.is_reachable(&it.id), !view.members.contains(&it.id));
            (is_doubtful, it.was_shed, planned.crowding(&it.site), it.lot)
        };
        let eligible = candidates.iter().enumerate().filter(|(_, it)| is_eligible(it));
        let Some((at, _)) = eligible.min_by_key(|(_, it)| rank(it)) else { return };
        let chosen = candidates.swap_remove(at);
        dial_when_due(cx, &chosen, next);
        planned.0.insert(chosen.id, chosen.site);
    }
}

/// The time until which a first dial, or the handshake after it, stands in for a neighbour.
fn reserved_until(peer: &Peer) -> Option<Time> {
    if peer.connected && !peer.greeted {
        return Some(peer.link.opened + RESERVE_MS);
    }
    if peer.failures() == 0 { peer.dialling.in_flight.map(|began| began + RESERVE_MS) } else { None }
}

/// A link that was shed is not made again without need, so the overlay always comes to rest.
fn fits_slot(view: &View<'_>, candidate: &Candidate) -> bool {
    let slots = if candidate.was_shed { ESSENTIAL_NEIGHBOURS } else { MIN_NEIGHBOURS };
    view.members.contains(&candidate.id) && view.neighbours.len() < slots
}

/// Redials failed members in turn, because probes would take too long to find the few that can be dialled.
fn retry_members(cx: &mut Context, view: &View<'_>, candidates: &mut Vec<Candidate>, next: &mut NextReview) {
    let in_flight = cx.peers.iter().filter(|(_, peer)| peer.dialling.is_in_flight(cx.now)).count();
    candidates.sort_by_key(|it| it.due);
    let failed = candidates.extract_if(.., |it| it.failures > 0 && view.members.contains(&it.id));
    for candidate in failed.take(ISOLATED_DIALS.saturating_sub(in_flight)) {
        dial_when_due(cx, &candidate, next);
    }
}

fn is_worth_probing(views: &[View<'_>], candidate: &Candidate) -> bool {
    let banks = banks_of(views, &candidate.id);
    if banks.is_empty() {
        return candidate.is_cut_off && views.iter().all(|view| view.has_room_for(candidate.group));
    }
    banks.into_iter().any(|view| {
        let is_wanted = !view.is_reachable(&candidate.id) || fits_slot(view, candidate) || adds_site(view, candidate);
        is_wanted && view.has_room_for(candidate.group)
    })
}

/// Only a second site is worth displacing another node's link.
fn adds_site(view: &View<'_>, candidate: &Candidate) -> bool {
    let has_free_slot = view.degree(&candidate.id).is_some_and(|degree| degree < MAX_NEIGHBOURS);
    let wanted = if has_free_slot && candidate.failures == 0 { WANTED_SITES } else { 2 };
    !candidate.was_shed && view.neighbours.count_at(&candidate.site) == 0 && view.neighbours.site_count() < wanted
}

fn dial_when_due(cx: &mut Context, candidate: &Candidate, next: &mut NextReview) {
    let Some(peer) = cx.peers.get_mut(&candidate.id) else { return };
    peer.link.is_standby = false;
    if cx.now < candidate.due {
        next.no_later_than(candidate.due);
    } else {
        dial(cx, candidate.id, next);
    }
}

fn dial(cx: &mut Context, id: AuthorId, next: &mut NextReview) {
    let Some(peer) = cx.peers.get_mut(&id) else { return };
    peer.dialling.begin(cx.now);
    cx.out.emit(Effect::Dial { target: DialTarget::Peer(id), addresses: peer.addresses.clone() });
    next.no_later_than(cx.now + RESERVE_MS);
}

//! The holders that a query-only member knows of but has no link to, and when to dial which.
//!
//! The address book redials a peer until it connects. A spare is dialled once, and then the next one has its turn, so a
//! holder that returns is not stormed by members that have found others.

use std::collections::BTreeMap;

use rand_core::Rng;

use crate::{
    config::{DIAL_TIMEOUT_MS, HEARSAY_DIALS, MAX_ADDRESSES},
    context::Context,
    event::Effect,
    model::{bank::BankId, identity::AuthorId, time::Time},
    outbox::Timer,
    peers::{DialTarget, Peer, Reach, jittered},
    wire::message::Member,
};

const MAX_SPARES: usize = 32;
/// How long a holder that referred this node elsewhere is taken to be full.
const FULL_MS: u64 = 300_000;
/// After leaving a full holder, a member makes do with its other links for about this long.
const RESTRAINT_MS: u64 = 60_000;
/// A search waits this long for a dial and its handshake.
const AWAITED_MS: u64 = 2_000;
/// A search waits for no spare that has failed this often, or each search of an offline member would wait.
const AWAITED_FAILURES: u32 = 2;
/// The least time between two dials of one spare.
const REDIAL_MS: u64 = 1_000;

/// Why a member wants another holder.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Need {
    /// A search has no holder left to ask.
    Search,
    /// The member has no link.
    FirstLink,
    /// The member has fewer links than it wants.
    FurtherLink,
}

#[derive(Debug, Default)]
struct Spare {
    addresses: Vec<String>,
    failures: u32,
    full_until: Time,
    dialled_at: Option<Time>,
    is_dialling: bool,
}

impl Spare {
    /// The time between the previous dial of any spare and a dial of this one.
    fn pause_ms(&self, need: Need, now: Time) -> u64 {
        let is_full = now < self.full_until;
        let is_promising = self.failures == 0 && !is_full;
        match need {
            Need::Search => 250,
            Need::FirstLink if is_promising => 250,
            Need::FirstLink if !is_full => 5_000,
            Need::FurtherLink if is_promising => 1_000,
            Need::FirstLink | Need::FurtherLink => 30_000,
        }
    }

    fn earliest_dial(&self) -> Time {
        let wait_ms = if self.is_dialling { 2 * DIAL_TIMEOUT_MS } else { REDIAL_MS };
        self.dialled_at.map_or(Time(0), |at| at + wait_ms)
    }
}

#[derive(Debug, Default)]
pub(super) struct Spares {
    by_id: BTreeMap<AuthorId, Spare>,
    last_dial: Option<Time>,
    restrained_until: Time,
    /// The time of the latest timer, so that each is set once.
    wake_at: Time,
}

impl Spares {
    pub(super) fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    /// Adds the holders that peer `by` has named, at the addresses that are routable from here.
    pub(super) fn add_named(&mut self, cx: &Context, by: &AuthorId, holders: &[Member]) {
        let Some(reach) = cx.peers.get(by).map(|peer| peer.reach).filter(|_| cx.config.introduces) else { return };
        for holder in holders.iter().filter(|holder| holder.author != cx.me) {
            let routable = holder.addresses.iter().filter(|address| Reach::of(address) >= reach);
            self.add(holder.author, routable.cloned().collect());
        }
    }

    /// Adds a holder to which this node had a link.
    pub(super) fn add_former(&mut self, cx: &mut Context, id: AuthorId) {
        let Some(peer) = cx.peers.get(&id) else { return };
        let is_full = peer.link.is_full(cx.now);
        self.add(id, peer.addresses.clone());
        if is_full && let Some(spare) = self.by_id.get_mut(&id) {
            spare.full_until = cx.now + FULL_MS;
            self.restrained_until = cx.now + jittered(RESTRAINT_MS, &mut cx.rng);
        }
    }

    fn add(&mut self, id: AuthorId, addresses: Vec<String>) {
        if addresses.is_empty() || !(self.by_id.contains_key(&id) || self.make_room()) {
            return;
        }
        let spare = self.by_id.entry(id).or_default();
        for address in addresses.into_iter().rev() {
            if !spare.addresses.contains(&address) {
                spare.addresses.insert(0, address);
                spare.failures = 0;
            }
        }
        spare.addresses.truncate(MAX_ADDRESSES);
    }

    /// Only a spare that has failed gives way, so one holder's list cannot displace those that work.
    fn make_room(&mut self) -> bool {
        if self.by_id.len() < MAX_SPARES {
            return true;
        }
        let failed = self.by_id.iter().filter(|(_, spare)| spare.failures > 0);
        let worst = failed.max_by_key(|(_, spare)| spare.failures).map(|(id, _)| *id);
        worst.is_some_and(|id| self.by_id.remove(&id).is_some())
    }

    pub(super) fn remove(&mut self, id: &AuthorId) {
        self.by_id.remove(id);
    }

    /// Spares are forgotten only while the member `is_online`, because otherwise their failures prove nothing.
    pub(super) fn dial_failed(&mut self, id: &AuthorId, is_online: bool) {
        let Some(spare) = self.by_id.get_mut(id).filter(|spare| spare.is_dialling) else { return };
        spare.is_dialling = false;
        spare.failures += 1;
        if spare.failures <= AWAITED_FAILURES {
            // A search may be waiting, so the next spare need not.
            self.last_dial = None;
        }
        if is_online && spare.failures >= HEARSAY_DIALS {
            self.by_id.remove(id);
        }
    }

    /// Forgets the dialled spares whose handshake shows that they do not hold the bank.
    pub(super) fn drop_false(&mut self, cx: &mut Context, bank: &BankId) {
        self.by_id.retain(|id, spare| {
            let Some(peer) = cx.peers.get(id).filter(|peer| spare.is_dialling && peer.greeted) else { return true };
            if peer.serves(bank) || peer.awaits_credentials {
                return true;
            }
            if !peer.keep && peer.queried.is_empty() {
                cx.out.emit(Effect::Disconnect { peer: *id, reason: "introduced peer shares no bank" });
            }
            false
        });
    }

    /// Whether a dial is under way that a search should wait for.
    pub(super) fn is_connecting(&self, now: Time) -> bool {
        let is_recent = |spare: &Spare| spare.dialled_at.is_some_and(|at| now - at < AWAITED_MS);
        self.by_id.values().any(|spare| spare.is_dialling && spare.failures < AWAITED_FAILURES && is_recent(spare))
    }

    /// Dials one of the most promising spares, or sets a timer for when that is due.
    pub(super) fn dial(&mut self, cx: &mut Context, need: Need) {
        let now = cx.now;
        let is_dialable = |peer: &Peer| {
            !peer.connected && !peer.dialling.is_in_flight(now) && peer.barred_until.is_none_or(|until| until <= now)
        };
        let dialable = self.by_id.iter().filter(|(id, _)| cx.peers.get(id).is_none_or(is_dialable));
        let rank = |spare: &Spare| (self.due(spare, need, now).max(now), spare.failures, now < spare.full_until);
        let mut ranked: Vec<_> = dialable.map(|(id, spare)| (rank(spare), *id)).collect();
        let Some(best @ (due, ..)) = ranked.iter().map(|(rank, _)| *rank).min() else { return };
        if now < due {
            return self.wake(cx, due);
        }
        ranked.retain(|(rank, _)| *rank == best);
        let (_, id) = ranked[cx.rng.next_u32() as usize % ranked.len()];
        let Some(spare) = self.by_id.get_mut(&id) else { return };
        spare.is_dialling = true;
        spare.dialled_at = Some(now);
        self.last_dial = Some(now);
        cx.out.emit(Effect::Dial { target: DialTarget::Peer(id), addresses: spare.addresses.clone() });
        cx.out.set_timer(now + AWAITED_MS, Timer::Poll);
        let next = now + Spare::default().pause_ms(need, now);
        self.wake(cx, next);
    }

    fn due(&self, spare: &Spare, need: Need, now: Time) -> Time {
        let pause_ms = spare.pause_ms(need, now);
        let after_own = spare.dialled_at.map_or(Time(0), |at| at + pause_ms).max(spare.earliest_dial());
        let due = self.last_dial.map_or(after_own, |at| after_own.max(at + pause_ms));
        if need == Need::FurtherLink { due.max(self.restrained_until) } else { due }
    }

    fn wake(&mut self, cx: &mut Context, at: Time) {
        if self.wake_at != at {
            self.wake_at = at;
            cx.out.set_timer(at, Timer::Poll);
        }
    }
}

//! The address book: peer addresses, dial scheduling and per-peer sync status.
//!
//! *Named* peers come from the user, a ticket or the configuration and are redialled indefinitely. Other members of a
//! local bank are *candidates*. They are dialled only while fewer than [`WANTED_NEIGHBOURS`] peers are connected, least
//! represented [`AddressGroup`] first, and at most [`NEIGHBOURS_PER_GROUP`] per group. An eclipse attack therefore
//! needs hosts in many networks (Heilman et al., USENIX Security 2015).
//!
//! A node with [`Capabilities::OVERLAY`] shares this state, but its overlay chooses the peers to dial.

mod address;
mod link;
mod site;

use std::collections::{BTreeMap, BTreeSet};

use rand_chacha::ChaCha8Rng;
use rand_core::Rng;

pub use self::address::{AddressGroup, Reach};
pub(crate) use self::{
    link::{DisconnectCause, Link},
    site::Site,
};

use crate::{
    config::{
        Config, DIAL_GIVEN_UP_MS, HEARSAY_DIALS, MAX_ADDRESS_BYTES, MAX_ADDRESSES, MAX_HEARSAY, MAX_HEARSAY_OF_ONE,
        MAX_PEERS, STRUCK_OUT_MS,
    },
    model::{bank::BankId, identity::AuthorId, time::Time},
    wire::{
        capabilities::Capabilities,
        message::{BankTag, GreetedBank, MAX_MEMBER_ADDRESSES},
        validate::check_address,
    },
};

/// No candidate is dialled while this many peers are connected. Broadcast reaches thousands of nodes with a much lower
/// degree, and each neighbour costs a periodic root comparison.
pub const WANTED_NEIGHBOURS: usize = 32;
/// Maximum candidates connected or being dialled per [`AddressGroup`].
pub const NEIGHBOURS_PER_GROUP: usize = 4;
/// Delay before reconsidering a candidate that got no neighbour slot.
const SLOT_RETRY_MS: u64 = 15_000;

/// The target of a dial.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum DialTarget {
    /// A peer, at any of its addresses.
    Peer(AuthorId),
    /// An address whose peer id is unknown until it connects.
    Address(String),
}

#[derive(Debug, Clone, Default)]
pub(crate) struct DialState {
    /// Backoff exponent. Failed dials and disconnects both raise it.
    backoff_exponent: u32,
    /// Failed dials since the last connection.
    failures: u32,
    /// Start time of the dial in flight.
    pub(crate) in_flight: Option<Time>,
    /// Earliest time of the next dial.
    pub(crate) due: Option<Time>,
}

impl DialState {
    /// The time of the next dial. A dial in flight expires, because its outcome may never be reported: a dial to a DNS
    /// name can yield a connection that reports only the resolved address.
    pub(crate) fn next(&self) -> Option<Time> {
        match self.in_flight {
            Some(since) => Some(since + DIAL_GIVEN_UP_MS),
            None => self.due,
        }
    }

    /// Whether a dial is in flight and has not expired.
    pub(crate) fn is_in_flight(&self, now: Time) -> bool {
        self.in_flight.is_some_and(|since| now < since + DIAL_GIVEN_UP_MS)
    }

    pub(crate) fn forget_failures(&mut self) {
        self.failures = 0;
        self.backoff_exponent = 0;
    }

    pub(crate) fn begin(&mut self, now: Time) {
        self.in_flight = Some(now);
        self.due = None;
    }

    fn failed(&mut self, config: &Config, rng: &mut ChaCha8Rng, now: Time) {
        let doubled = config.dial_backoff_ms.saturating_mul(1 << self.backoff_exponent.min(16));
        let base = doubled.min(config.dial_backoff_cap_ms);
        self.backoff_exponent = self.backoff_exponent.saturating_add(1);
        self.in_flight = None;
        self.due = Some(now + jittered(base, rng));
    }
}

/// Returns `ms` ± 25%, so that nodes disconnected together do not all reconnect together.
pub(crate) fn jittered(ms: u64, rng: &mut ChaCha8Rng) -> u64 {
    let spread = ms / 2;
    ms - spread / 2 + rng.next_u64() % (spread + 1)
}

/// An address book entry.
#[derive(Debug, Clone, Default)]
pub struct Peer {
    /// Confirmed and advertised addresses, best first.
    pub addresses: Vec<String>,
    /// Whether a connection is open.
    pub connected: bool,
    /// Whether the peer sent `Hello` on this connection.
    pub greeted: bool,
    /// Banks shared with the peer, according to its latest handshake.
    pub banks: BTreeSet<BankId>,
    /// When the last reconciliation with the peer completed.
    pub last_sync: Option<Time>,
    /// New records received from the peer since this node started.
    pub records_in: u64,
    /// Records sent to the peer, including duplicates, since this node started.
    pub records_out: u64,
    /// Per bank, a time at which the peer had no record that this node still lacks.
    pub complete_as_of: BTreeMap<BankId, Time>,
    /// Banks that the peer holds and of which this node is a query-only member.
    pub(crate) served: BTreeSet<BankId>,
    /// Banks that this node holds and of which the peer is a query-only member.
    pub(crate) queried: BTreeSet<BankId>,
    /// The moving average of the peer's response time to searches.
    pub(crate) search_ms: Option<u64>,
    /// Until this time, searches prefer other holders.
    pub(crate) avoid_until: Time,
    /// When the bucket of the peer's rate limit is empty again.
    pub(crate) queries_drained_at: Time,
    /// Redial indefinitely: the peer is named or shares a bank.
    pub(crate) keep: bool,
    /// Added by the user, a ticket or the configuration.
    pub(crate) named: bool,
    /// The user asked for this very connection, so the overlay never sheds it.
    pub(crate) pinned: bool,
    pub(crate) link: Link,
    /// Addresses that this node dialled successfully or that the peer advertised itself, newest first. Only these are
    /// used in introductions. Empty if introductions are off.
    own_addresses: Vec<String>,
    /// Scope of the latest connection.
    pub(crate) reach: Reach,
    /// The introducing peer, until the first handshake.
    introduced_by: Option<AuthorId>,
    /// This connection was dialled only because of an introduction.
    dialled_unverified: bool,
    /// The last dial was deferred because no neighbour slot was free.
    waits: bool,
    /// Banks whose periodic reconcile timer is set for this connection.
    pub(crate) reconcile_timers: Vec<BankId>,
    /// The banks in the peer's `Hello`. There are few, so a list is smaller than a map.
    pub(crate) tags: Vec<GreetedBank>,
    /// Consecutive connections closed because of a protocol version mismatch.
    pub(crate) version_mismatches: u32,
    pub(crate) capabilities: Option<Capabilities>,
    /// Both nodes know a bank that one of them may not read yet. A timer is set to repeat the handshake.
    pub(crate) awaits_credentials: bool,
    pub(crate) rejected_credentials: u32,
    pub(crate) dialling: DialState,
    pub(crate) strikes: u32,
    /// End of the ban for repeated protocol violations.
    pub(crate) barred_until: Option<Time>,
    pub(crate) timeouts: u32,
    /// Storage reads in flight on behalf of the peer.
    pub(crate) reads_in_flight: usize,
    /// Connection number, used to ignore timers set for earlier connections.
    pub(crate) connection: u64,
}

impl Peer {
    /// The capabilities in the peer's latest `Hello`, or `None` if it has sent none.
    pub fn capabilities(&self) -> Option<Capabilities> {
        self.capabilities
    }

    /// Whether the peer is a holder of a bank of which this node is a query-only member, by its latest handshake.
    pub fn serves(&self, bank: &BankId) -> bool {
        self.served.contains(bank)
    }

    /// Whether the peer is a query-only member of a bank that this node holds, by its latest handshake.
    pub fn queries(&self, bank: &BankId) -> bool {
        self.queried.contains(bank)
    }

    /// The banks for which [`Peer::queries`] holds.
    pub fn queried_banks(&self) -> &BTreeSet<BankId> {
        &self.queried
    }

    /// The banks for which the peer is a holder, whether this node replicates or only queries them.
    pub fn held_banks(&self) -> impl Iterator<Item = &BankId> {
        self.banks.union(&self.served)
    }

    pub(crate) fn record_search(&mut self, ms: u64) {
        self.search_ms = Some(self.search_ms.map_or(ms, |mean| (3 * mean + ms) / 4));
    }

    pub(crate) fn routes_queries(&self) -> bool {
        self.supports(Capabilities::QUERIES)
    }

    pub(crate) fn supports(&self, capability: Capabilities) -> bool {
        self.capabilities.is_some_and(|it| it.contains(capability))
    }

    /// Whether records of the bank may be fetched from the peer.
    pub(crate) fn supplies(&self, bank: &BankId) -> bool {
        self.banks.contains(bank) || self.queries(bank)
    }

    /// Ends every relation in a bank, and returns whether the peer [supplied](Self::supplies) it.
    pub(crate) fn leave(&mut self, bank: &BankId) -> bool {
        self.served.remove(bank);
        self.banks.remove(bank) | self.queried.remove(bank)
    }

    /// The entry for `tag` in the peer's `Hello`.
    pub(crate) fn advertised_bank(&self, tag: &BankTag) -> Option<&GreetedBank> {
        self.tags.iter().find(|greeted| greeted.tag == *tag)
    }

    /// Whether the peer is redialled indefinitely, because it is named or shares a bank.
    pub fn is_kept(&self) -> bool {
        self.keep
    }

    /// Whether the user, a ticket or the configuration added the peer.
    pub fn is_named(&self) -> bool {
        self.named
    }

    /// Whether the user asked for this very connection, in the configuration or by syncing with the peer.
    pub fn is_pinned(&self) -> bool {
        self.pinned
    }

    /// Whether the peer is a holder that has recently referred this node to others.
    pub fn is_full(&self, now: Time) -> bool {
        self.link.is_full(now)
    }

    /// Whether the peer is unverified: introduced by another peer, not named, and without a handshake so far.
    pub fn is_hearsay(&self) -> bool {
        self.introduced_by.is_some() && !self.named
    }

    /// This peer's addresses to advertise to a recipient connected with scope `reach`. Omits scopes narrower than
    /// either connection. One address of each scope comes first, because any of them may be the one that works.
    pub(crate) fn addresses_for(&self, reach: Reach) -> Vec<String> {
        let least = self.reach.max(reach);
        let mut ranked: Vec<(usize, Reach, &String)> = Vec::new();
        // Prefer TCP addresses, because every node supports TCP.
        let (tcp, others): (Vec<_>, Vec<_>) = self.own_addresses.iter().partition(|address| address.contains("/tcp/"));
        for address in tcp.into_iter().chain(others) {
            let reach = Reach::of(address);
            if reach >= least {
                ranked.push((ranked.iter().filter(|(_, other, _)| *other == reach).count(), reach, address));
            }
        }
        ranked.sort_by_key(|(rank, reach, _)| (*rank, *reach));
        ranked.into_iter().take(MAX_MEMBER_ADDRESSES).map(|(.., address)| address.clone()).collect()
    }

    /// Whether the peer has an address that introductions may use.
    pub(crate) fn has_own_addresses(&self) -> bool {
        !self.own_addresses.is_empty()
    }

    /// Whether dialling is deferred until a neighbour slot is free.
    pub fn waits_for_place(&self) -> bool {
        (self.waits || self.link.is_standby || self.link.is_released) && !self.connected
    }

    /// The time of the next dial, if one is scheduled.
    pub fn next_dial(&self) -> Option<Time> {
        if self.connected || self.addresses.is_empty() || self.link.is_standby { None } else { self.dialling.next() }
    }

    /// Failed dials since the last connection.
    pub fn failures(&self) -> u32 {
        self.dialling.failures
    }

    /// End of the peer's ban for protocol violations.
    pub fn barred_until(&self) -> Option<Time> {
        self.barred_until
    }

    /// The site of the peer's best address. Loopback counts only if there is no other.
    pub(crate) fn site(&self) -> Site {
        let best = self.addresses.iter().min_by_key(|address| Reach::of(address) == Reach::Machine);
        best.map(|address| Site::of(address)).unwrap_or_default()
    }

    /// The group of the peer's best address.
    pub(crate) fn group(&self) -> Option<AddressGroup> {
        self.addresses.first().and_then(|address| AddressGroup::of(address))
    }
}

/// The address book.
#[derive(Debug, Clone, Default)]
pub struct Peers {
    /// Boxed, because B-tree nodes reserve space for unused values.
    by_id: BTreeMap<AuthorId, Box<Peer>>,
    unnamed: BTreeMap<String, DialState>,
    /// Something that affects the choice of neighbours has changed.
    changed: bool,
}

impl Peers {
    /// A peer, if known.
    pub fn get(&self, id: &AuthorId) -> Option<&Peer> {
        self.by_id.get(id).map(Box::as_ref)
    }

    pub(crate) fn get_mut(&mut self, id: &AuthorId) -> Option<&mut Peer> {
        self.by_id.get_mut(id).map(Box::as_mut)
    }

    /// Every peer, ascending.
    pub fn iter(&self) -> impl Iterator<Item = (&AuthorId, &Peer)> {
        self.by_id.iter().map(|(id, peer)| (id, peer.as_ref()))
    }

    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = (&AuthorId, &mut Peer)> {
        self.by_id.iter_mut().map(|(id, peer)| (id, peer.as_mut()))
    }

    pub(crate) fn take_changed(&mut self) -> bool {
        std::mem::take(&mut self.changed)
    }

    pub(crate) fn pin(&mut self, id: &AuthorId) {
        self.changed = true;
        if let Some(peer) = self.get_mut(id) {
            peer.pinned = true;
        }
    }

    /// Notes that a ticket or discovery named the peer, without saying for which bank.
    pub(crate) fn suggest(&mut self, id: &AuthorId) {
        if let Some(peer) = self.get_mut(id).filter(|peer| !peer.connected) {
            peer.link.may_have_other_banks = true;
        }
    }

    /// Notes that earlier handshakes did not cover a new bank, which named peers are the likeliest to hold.
    pub(crate) fn bank_opened(&mut self) {
        self.changed = true;
        for peer in self.by_id.values_mut().filter(|peer| peer.named && !peer.connected) {
            peer.link.may_have_other_banks = true;
        }
    }

    /// Connected peers that share `bank`, ascending.
    pub fn sharing(&self, bank: &BankId) -> Vec<AuthorId> {
        self.by_id.iter().filter(|(_, p)| p.greeted && p.banks.contains(bank)).map(|(id, _)| *id).collect()
    }

    /// Members of `bank` that this node redials and that currently have no handshake, ascending.
    pub fn away(&self, bank: &BankId) -> Vec<AuthorId> {
        let away = |peer: &Peer| !peer.greeted && peer.keep && peer.banks.contains(bank);
        self.by_id.iter().filter(|(_, peer)| away(peer)).map(|(id, _)| *id).collect()
    }

    /// Connected peers, ascending.
    pub fn connected(&self) -> Vec<AuthorId> {
        self.by_id.iter().filter(|(_, p)| p.connected).map(|(id, _)| *id).collect()
    }

    /// Configured addresses whose peer id is still unknown, each with its next dial time and failure count.
    pub fn unnamed(&self) -> impl Iterator<Item = (&str, Option<Time>, u32)> {
        self.unnamed.iter().map(|(address, dialling)| (address.as_str(), dialling.next(), dialling.failures))
    }

    /// Forgets each peer's relation and sync status in a bank, because this node's own role in it changed.
    pub(crate) fn reset_bank(&mut self, bank: &BankId) {
        for peer in self.by_id.values_mut() {
            peer.leave(bank);
            peer.complete_as_of.remove(bank);
        }
    }

    /// Adds a candidate: a peer reported to share a bank.
    pub(crate) fn found(&mut self, id: AuthorId, address: String, now: Time) {
        let named = self.get(&id).is_some_and(|p| p.named);
        self.learn(id, address, true, now);
        if let Some(peer) = self.by_id.get_mut(&id) {
            peer.named = named;
        }
    }

    /// Adds a candidate that discovery has found. Failures at its other addresses do not delay a dial to a new one.
    pub(crate) fn discovered(&mut self, id: AuthorId, address: String, now: Time) {
        let has_moved = self.get(&id).is_some_and(|peer| !peer.connected && !peer.addresses.contains(&address));
        self.found(id, address, now);
        self.suggest(&id);
        if let Some(peer) = self.get_mut(&id).filter(|peer| has_moved && peer.barred_until.is_none_or(|at| at <= now)) {
            peer.dialling.forget_failures();
            peer.dialling.due = peer.dialling.due.map(|due| due.min(now));
        }
    }

    /// Adds a candidate introduced by `by`. Returns false if the per-introducer or total limit on unverified peers is
    /// reached.
    pub(crate) fn add_introduced(&mut self, by: AuthorId, id: AuthorId, addresses: Vec<String>, now: Time) -> bool {
        let is_new = !self.by_id.contains_key(&id);
        if is_new && !self.has_room_for_unverified(&by) {
            return false;
        }
        addresses.into_iter().for_each(|address| self.found(id, address, now));
        if let Some(peer) = self.by_id.get_mut(&id).filter(|_| is_new) {
            peer.introduced_by = Some(by);
        }
        true
    }

    fn has_room_for_unverified(&self, by: &AuthorId) -> bool {
        let hearsay = || self.by_id.values().filter(|peer| peer.is_hearsay());
        let of_one = hearsay().filter(|peer| peer.introduced_by.as_ref() == Some(by)).count();
        of_one < MAX_HEARSAY_OF_ONE && hearsay().count() < MAX_HEARSAY
    }

    /// Records a completed handshake. The peer will be redialled if it is named or shares a bank. Returns false if it
    /// was dialled only because of an introduction and shares no bank.
    pub(crate) fn greeted(&mut self, id: &AuthorId) -> bool {
        self.changed = true;
        let Some(peer) = self.by_id.get_mut(id) else { return true };
        peer.version_mismatches = 0;
        let shares = !peer.banks.is_empty() || !peer.served.is_empty();
        peer.keep = shares || peer.named || (peer.keep && peer.awaits_credentials);
        peer.introduced_by = None;
        peer.link.introduced_in.clear();
        let was_tried = std::mem::take(&mut peer.dialled_unverified);
        peer.keep || !was_tried
    }

    /// Records an address that the peer advertised or was reached at. Returns whether it is new.
    pub(crate) fn confirm_address(&mut self, id: &AuthorId, address: String) -> bool {
        let Some(peer) = self.by_id.get_mut(id).filter(|_| check_address(&address).is_ok()) else { return false };
        let known = peer.own_addresses.len();
        peer.own_addresses.retain(|other| *other != address);
        let is_new = peer.own_addresses.len() == known;
        peer.own_addresses.insert(0, address);
        peer.own_addresses.truncate(MAX_ADDRESSES);
        is_new
    }

    /// Adds an address and returns whether it is new. `keep` marks the peer as named.
    pub(crate) fn learn(&mut self, id: AuthorId, address: String, keep: bool, now: Time) -> bool {
        self.changed = true;
        if address.len() > MAX_ADDRESS_BYTES {
            return false;
        }
        if !self.by_id.contains_key(&id) {
            self.make_room();
        }
        let peer = self.by_id.entry(id).or_default();
        peer.keep |= keep;
        peer.named |= keep;
        peer.link.is_released &= !keep;
        if peer.keep && !peer.connected && peer.dialling.due.is_none() && peer.dialling.in_flight.is_none() {
            peer.dialling.due = Some(now);
        }
        if peer.addresses.contains(&address) {
            return false;
        }
        peer.addresses.push(address);
        if peer.addresses.len() > MAX_ADDRESSES {
            peer.addresses.remove(MAX_ADDRESSES - 1);
        }
        true
    }

    /// Adds an address whose peer is not known yet.
    pub(crate) fn learn_unnamed(&mut self, address: String, now: Time) {
        if address.len() <= MAX_ADDRESS_BYTES && self.unnamed.len() < MAX_PEERS {
            self.unnamed.entry(address).or_default().due.get_or_insert(now);
        }
    }

    /// Records a new connection. `dialled` is the remote address if the connection is outbound.
    pub(crate) fn connected_to(&mut self, id: AuthorId, dialled: Option<String>, connection: u64) {
        self.changed = true;
        self.make_room();
        let peer = self.by_id.entry(id).or_default();
        peer.connected = true;
        peer.waits = false;
        peer.greeted = false;
        peer.connection = connection;
        peer.reach = Reach::default();
        peer.dialled_unverified = dialled.is_some() && peer.is_hearsay();
        peer.timeouts = 0;
        peer.reads_in_flight = 0;
        peer.awaits_credentials = false;
        peer.rejected_credentials = 0;
        peer.tags.clear();
        peer.reconcile_timers.clear();
        peer.dialling = DialState::default();
        if let Some(address) = dialled.filter(|a| a.len() <= MAX_ADDRESS_BYTES) {
            if self.unnamed.remove(&address).is_some() {
                peer.keep = true;
                peer.named = true;
                peer.pinned = true;
            }
            peer.addresses.retain(|a| *a != address);
            peer.addresses.insert(0, address);
            peer.addresses.truncate(MAX_ADDRESSES);
        }
    }

    /// Records a disconnect and schedules the redial.
    pub(crate) fn disconnected(&mut self, id: &AuthorId, config: &Config, rng: &mut ChaCha8Rng, now: Time) {
        self.changed = true;
        let Some(peer) = self.by_id.get_mut(id) else { return };
        peer.connected = false;
        peer.greeted = false;
        if peer.keep && !peer.addresses.is_empty() && peer.dialling.due.is_none() {
            // Connecting resets the backoff, so incompatible nodes would otherwise reconnect twice a second.
            peer.dialling.backoff_exponent = peer.version_mismatches;
            peer.dialling.failed(config, rng, now);
            peer.dialling.due = peer.dialling.due.max(Some(peer.link.full_until));
        }
    }

    pub(crate) fn dial_failed(&mut self, target: &DialTarget, config: &Config, rng: &mut ChaCha8Rng, now: Time) {
        self.changed = true;
        let dialling = match target {
            DialTarget::Peer(id) => match self.by_id.get_mut(id) {
                Some(peer) if !peer.connected && !peer.link.is_released => &mut peer.dialling,
                _ => return,
            },
            DialTarget::Address(address) => match self.unnamed.get_mut(address) {
                Some(dialling) => dialling,
                None => return,
            },
        };
        dialling.failed(config, rng, now);
        dialling.failures = dialling.failures.saturating_add(1);
        if dialling.failures < HEARSAY_DIALS {
            return;
        }
        // Drop unconfirmed addresses, or an introduction could make this node dial any host forever.
        if let DialTarget::Peer(id) = target
            && let Some(peer) = self.by_id.get_mut(id).filter(|peer| !peer.named)
        {
            if peer.is_hearsay() {
                self.by_id.remove(id);
            } else if !peer.own_addresses.is_empty() {
                let own = &peer.own_addresses;
                peer.addresses.retain(|address| own.contains(address));
            }
        }
    }

    /// Stops dialling an address, for example because it is this node's own.
    pub(crate) fn drop_unnamed(&mut self, address: &str) {
        self.unnamed.remove(address);
    }

    /// Forgets a peer and its addresses. A ban stays in force.
    pub(crate) fn forget(&mut self, id: &AuthorId) {
        if let Some(barred_until) = self.by_id.remove(id).and_then(|peer| peer.barred_until) {
            self.by_id.entry(*id).or_default().barred_until = Some(barred_until);
        }
    }

    /// Bans a peer for [`STRUCK_OUT_MS`].
    pub(crate) fn ban(&mut self, id: &AuthorId, now: Time) {
        if let Some(peer) = self.by_id.get_mut(id) {
            peer.strikes = 0;
            peer.barred_until = Some(now + STRUCK_OUT_MS);
            peer.dialling.due = peer.barred_until;
        }
    }

    /// Skips the backoff for `only`, or for every peer that is being redialled.
    pub(crate) fn dial_soon(&mut self, only: Option<&AuthorId>, now: Time) {
        self.changed = true;
        for (id, peer) in &mut self.by_id {
            let named = only == Some(id);
            // An explicit request makes the peer a named one.
            peer.named |= named;
            peer.pinned |= named;
            peer.link.is_released &= !named;
            if peer.barred_until.is_some_and(|until| now < until) {
                continue;
            }
            if peer.connected || peer.addresses.is_empty() || !(named || (only.is_none() && peer.keep)) {
                continue;
            }
            if peer.dialling.in_flight.is_none() {
                peer.dialling.due = Some(now);
            }
        }
        if only.is_none() {
            self.unnamed.values_mut().filter(|d| d.in_flight.is_none()).for_each(|d| d.due = Some(now));
        }
    }

    /// Returns the dials that are due and marks them as in flight.
    pub(crate) fn due(&mut self, now: Time) -> Vec<(DialTarget, Vec<String>)> {
        let mut out = Vec::new();
        let is_due = |d: &DialState| d.next().is_some_and(|t| t <= now);
        let mut candidates = Vec::new();
        for (id, peer) in &mut self.by_id {
            if !peer.connected && is_due(&peer.dialling) && !peer.addresses.is_empty() {
                if peer.named {
                    peer.dialling.begin(now);
                    out.push((DialTarget::Peer(*id), peer.addresses.clone()));
                } else {
                    candidates.push(*id);
                }
            }
        }
        if !candidates.is_empty() {
            out.extend(self.choose(candidates, now));
        }
        out.extend(self.due_unnamed(now));
        out
    }

    /// Like [`Self::due`], for the addresses whose peer is not known yet.
    pub(crate) fn due_unnamed(&mut self, now: Time) -> Vec<(DialTarget, Vec<String>)> {
        let mut out = Vec::new();
        for (address, dialling) in &mut self.unnamed {
            if dialling.next().is_some_and(|due| due <= now) {
                dialling.begin(now);
                out.push((DialTarget::Address(address.clone()), vec![address.clone()]));
            }
        }
        out
    }

    /// Assigns free neighbour slots to candidates, spread over address groups, and defers the rest.
    fn choose(&mut self, mut candidates: Vec<AuthorId>, now: Time) -> Vec<(DialTarget, Vec<String>)> {
        let (mut neighbours, mut of_group) = (0, BTreeMap::<AddressGroup, usize>::new());
        // Query-only members take no slot, or a popular holder would stop dialling the other holders.
        let is_neighbour = |p: &Peer| p.connected && (p.queried.is_empty() || p.keep);
        for peer in self.by_id.values().filter(|p| is_neighbour(p) || p.dialling.is_in_flight(now)) {
            neighbours += 1;
            if let Some(group) = peer.group().filter(|_| !peer.named) {
                *of_group.entry(group).or_default() += 1;
            }
        }
        // Longest wait first, so that an unreachable peer cannot starve others in its group.
        let waiting = |peers: &Self, id: &AuthorId| peers.get(id).and_then(|p| p.dialling.due);
        candidates.sort_by_key(|id| (waiting(self, id), *id));
        let mut out = Vec::new();
        while !candidates.is_empty() {
            let place = |id: &AuthorId| {
                self.get(id).and_then(Peer::group).map_or(0, |g| of_group.get(&g).copied().unwrap_or(0))
            };
            let Some((at, id, taken)) = candidates
                .iter()
                .enumerate()
                .map(|(at, id)| (at, *id, place(id)))
                .min_by_key(|(at, _, taken)| (*taken, *at))
            else {
                break;
            };
            if neighbours >= WANTED_NEIGHBOURS || taken >= NEIGHBOURS_PER_GROUP {
                break; // The remaining candidates are in groups that are at least as full.
            }
            candidates.remove(at);
            let Some(peer) = self.by_id.get_mut(&id) else { continue };
            peer.waits = false;
            peer.dialling.begin(now);
            neighbours += 1;
            if let Some(group) = peer.group() {
                *of_group.entry(group).or_default() += 1;
            }
            out.push((DialTarget::Peer(id), peer.addresses.clone()));
        }
        for id in candidates {
            if let Some(peer) = self.by_id.get_mut(&id) {
                peer.waits = true;
                (peer.dialling.in_flight, peer.dialling.due) = (None, Some(now + SLOT_RETRY_MS));
            }
        }
        out
    }

    /// When the next dial is due.
    pub(crate) fn next_due(&self) -> Option<Time> {
        let named = self.by_id.values().filter(|p| !p.connected && !p.addresses.is_empty()).map(|p| &p.dialling);
        named.chain(self.unnamed.values()).filter_map(DialState::next).min()
    }

    /// If the book is full, evicts a disconnected peer, preferably one that is not being redialled.
    fn make_room(&mut self) {
        if self.by_id.len() < MAX_PEERS {
            return;
        }
        let idle = self.by_id.iter().find(|(_, p)| !p.connected && !p.keep).map(|(id, _)| *id);
        let any = || self.by_id.iter().find(|(_, p)| !p.connected).map(|(id, _)| *id);
        if let Some(id) = idle.or_else(any) {
            self.by_id.remove(&id);
        }
    }
}

#[cfg(test)]
mod tests;

//! Banks, tickets, peers and sync.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use folklore_protocol::{
    AuthorId, BankId, Event, Time,
    bank::{MAX_BANK_NAME_BYTES, PUBLIC_SALT},
    canonical::{Lines, normalise},
};
use folklore_store::bank::BankInfo as StoreBank;

use super::{DEFAULT_BANK, Memory, stopping, teach::brief, write_failed};
use crate::{
    api::{self, Answer, ApiError},
    engine::{DialView, Snapshot, split_address},
    home::refuse_secret,
    local_bank,
    metrics::{MAX_BANK_LABELS, State, bank_label},
    network::{Counters, Nat, Route, peer_id_text, with_peer},
    ticket::{Ticket, TicketError},
};

/// How long `sync --wait` waits when the request does not say, milliseconds.
const DEFAULT_SYNC_MS: u64 = 30_000;
/// So long a sync that nobody waits for is looked at, so that equal banks are told from others.
const GLANCE_MS: u64 = 1_000;
/// Longest a sync may wait, milliseconds.
const MAX_SYNC_MS: u64 = 600_000;
/// How often a waiting sync asks for another comparison.
const ASK_AGAIN: Duration = Duration::from_millis(500);
/// How often a waiting sync looks.
const LOOK_EVERY: Duration = Duration::from_millis(50);

impl Memory {
    pub(crate) fn create_bank(&self, name: &str, public: bool) -> Answer<BankId> {
        let name = normalise(name, Lines::One);
        if name.is_empty() || name.len() > MAX_BANK_NAME_BYTES {
            return Err(ApiError::bad_request(format!("a bank's name has 1 to {MAX_BANK_NAME_BYTES} bytes")));
        }
        refuse_secret("bank", &name)?;
        if name == local_bank::NAME {
            return Err(ApiError::bad_request(format!("the bank name '{name}' is reserved; choose another")));
        }
        let own = |b: &StoreBank| b.owner == self.me() && b.name == name;
        if let Some(bank) = self.0.store.banks().into_iter().find(own) {
            let is_public = bank.is_public();
            if public != is_public {
                return Err(ApiError::bad_request(format!(
                    "there is a bank '{}' of this node's already that is {}public, and that cannot be changed: take \
                     another name",
                    brief(&name),
                    if is_public { "" } else { "not " }
                )));
            }
            return Ok(bank.id);
        }
        let mut salt = PUBLIC_SALT;
        if !public {
            getrandom::fill(&mut salt)
                .map_err(|error| ApiError::failed(format!("no randomness for the bank's id: {error}")))?;
        }
        let info = StoreBank::new(self.me(), salt, &name);
        self.open_bank(&info)?;
        Ok(info.id)
    }

    /// Adds a bank durably and opens it; false for one that is there.
    pub fn open_bank(&self, info: &StoreBank) -> Answer<bool> {
        if self.0.store.banks().iter().any(|b| b.id == info.id) {
            return Ok(false);
        }
        self.0.store.add_bank(info.clone()).map_err(write_failed)?;
        self.0.catalogue.open_bank(info.clone());
        let held = self.0.store.record_ids(&info.id);
        self.0.engine.event_blocking(Event::BankOpened { bank: info.id, held }).map_err(stopping)?;
        Ok(true)
    }

    pub(super) fn invite(&self, bank: Option<&str>) -> Answer<api::BankInviteResponse> {
        let bank = match bank {
            Some(name) => self.bank(Some(name))?,
            None => {
                let own = self.0.home.bank()?;
                self.bank(Some(&own.id.to_string()))?
            }
        };
        local_bank::check_shareable(&bank)?;
        let me = self.me();
        let mut addresses = Vec::new();
        for address in self.0.network.announced() {
            let whole = with_peer(&address, &me.0).map_err(|error| ApiError::failed(error.to_string()))?;
            if let Ok(address) = whole.parse() {
                addresses.push(address);
            }
        }
        if addresses.is_empty() {
            return Err(ApiError::failed(
                "this node listens nowhere, so nobody could join: start it with 'folklore up --listen ADDR'",
            ));
        }
        addresses.truncate(crate::ticket::MAX_ADDRESSES);
        let ticket =
            Ticket::new(bank.owner, bank.salt, &bank.name, addresses).map_err(|e| ApiError::failed(e.to_string()))?;
        Ok(api::BankInviteResponse { ticket: ticket.to_string(), bank: bank.id.to_string() })
    }

    /// Joins the bank of a ticket, or a public bank by `OWNER/NAME`.
    pub(super) fn join(&self, text: &str) -> Answer<api::BankJoinResponse> {
        let ticket = match text.split_once('/') {
            None => text.parse().map_err(|error: TicketError| ApiError::bad_request(error.to_string()))?,
            Some((owner, name)) => {
                let owner = self.peer(owner)?;
                Ticket::new(owner, PUBLIC_SALT, name, Vec::new()).map_err(|e| ApiError::bad_request(e.to_string()))?
            }
        };
        let joined = self.join_ticket(&ticket)?;
        self.0.home.keep_ticket(&self.0.lock, &ticket)?;
        if ticket.owner() != self.me() && !ticket.bank().is_public() {
            // Said by a person just now, so it holds for a bank that was joined long ago as well.
            self.0.store.set_setting(DEFAULT_BANK, &ticket.bank().id.0).map_err(write_failed)?;
        }
        Ok(joined)
    }

    /// Joins the bank of a ticket: it is held here from now on and its nodes are dialled for ever. The first time, or while
    /// nothing else was chosen, it is where lessons go when a request names no bank.
    pub fn join_ticket(&self, ticket: &Ticket) -> Answer<api::BankJoinResponse> {
        let info = ticket.bank();
        local_bank::check_shareable(&info)?;
        let fresh = self.open_bank(&info)? || self.0.store.setting(DEFAULT_BANK).is_none();
        // What is written to a public bank anybody can read: it has to be named each time.
        if fresh && info.owner != self.me() && !info.is_public() {
            self.0.store.set_setting(DEFAULT_BANK, &info.id.0).map_err(write_failed)?;
        }
        let dialing: Vec<String> = ticket.addresses().iter().map(ToString::to_string).collect();
        for address in &dialing {
            let (peer, address) = split_address(address);
            let event = Event::AddressLearned { peer, address, keep: true };
            self.0.engine.event_blocking(event).map_err(stopping)?;
        }
        // A bank whose nodes were forgotten in a crash would be joined and never heard of.
        self.0.engine.remember_peers_blocking().map_err(stopping)?.map_err(write_failed)?;
        Ok(api::BankJoinResponse { bank: info.id.to_string(), name: info.name, owner: info.owner.to_string(), dialing })
    }

    pub(super) fn peer_infos(&self, snapshot: &Snapshot, counters: &Counters) -> Vec<api::PeerInfo> {
        let routes = self.0.network.routes();
        let infos = snapshot.peers.iter().map(|peer| {
            let traffic = counters.peers.get(&peer.id.0).copied().unwrap_or_default();
            let (route, circuit) = routes.get(&peer.id.0).filter(|_| peer.connected).map(route_info).unzip();
            api::PeerInfo {
                id: peer.id.to_string(),
                addresses: peer.addresses.clone(),
                connected: peer.connected,
                last_sync: peer.last_sync.map(ms),
                complete_as_of: peer.complete_as_of.iter().map(|(bank, at)| (bank.to_string(), ms(*at))).collect(),
                bytes_in: traffic.bytes_in,
                bytes_out: traffic.bytes_out,
                route,
                circuit: circuit.flatten(),
                named: peer.named,
                next_attempt: peer.next_dial.map(ms),
                failed_attempts: peer.failures,
                last_error: peer.last_error.as_ref().filter(|_| !peer.connected).map(ToString::to_string),
                barred_until: peer.barred_until.filter(|until| until.0 > self.now_ms()).map(ms),
            }
        });
        infos.collect()
    }

    pub(super) fn dial_infos(&self, snapshot: &Snapshot) -> Vec<api::DialInfo> {
        let info = |dial: &DialView| api::DialInfo {
            address: dial.address.clone(),
            next_attempt: dial.next_dial.map(ms),
            failed_attempts: dial.failures,
            last_error: dial.last_error.as_ref().map(ToString::to_string),
        };
        snapshot.dialing.iter().map(info).collect()
    }

    pub(super) fn network_info(&self, snapshot: &Snapshot) -> api::NetworkInfo {
        let network = &self.0.network;
        let reach = network.reach();
        api::NetworkInfo {
            nat: match reach.nat {
                Nat::Unknown => api::NatKind::Unknown,
                Nat::Public => api::NatKind::Public,
                Nat::Private => api::NatKind::Private,
            },
            external: reach.external,
            announced: network.announced(),
            relays: reach.relays.iter().map(peer_id_text).collect(),
            relay: reach.serving.map(|serving| api::RelayInfo {
                reservations: serving.reservations as u64,
                circuits: serving.circuits as u64,
            }),
            dht: api::DhtInfo {
                serving: reach.dht.serving,
                nodes: reach.dht.nodes as u64,
                published: reach.dht.published as u64,
                kept: reach.dht.kept.len() as u64,
            },
            private: network.is_private(),
            quic: network.quic(),
            limit_hits: network.limit_hits().into_iter().map(|(name, count)| (name.to_owned(), count)).collect(),
            dialing: self.dial_infos(snapshot),
        }
    }

    pub(super) fn metrics_now(&self, snapshot: &Snapshot) -> Answer<String> {
        let mut peers = BTreeMap::from([("connected", 0), ("away", 0), ("barred", 0)]);
        for peer in &snapshot.peers {
            let barred = peer.barred_until.is_some_and(|until| until.0 > self.now_ms());
            let state = if peer.connected {
                "connected"
            } else if barred {
                "barred"
            } else {
                "away"
            };
            *peers.entry(state).or_default() += 1;
        }
        let mut routes = BTreeMap::from([("direct", 0), ("relayed", 0), ("hole-punched", 0)]);
        for route in self.0.network.routes().values() {
            let name = match route {
                Route::Direct => "direct",
                Route::HolePunched => "hole-punched",
                Route::Relayed { .. } => "relayed",
            };
            *routes.entry(name).or_default() += 1;
        }
        let mut banks: Vec<(String, u64, u64)> = Vec::new();
        let mut others = (0, 0);
        for bank in self.0.store.banks() {
            let Some(view) = snapshot.banks.get(&bank.id) else { continue };
            let (records, missing) = (view.records as u64, view.missing as u64);
            if banks.len() < MAX_BANK_LABELS {
                banks.push((bank_label(&bank.name, &bank.id), records, missing));
            } else {
                others = (others.0 + records, others.1 + missing);
            }
        }
        if others != (0, 0) {
            banks.push(("(others)".to_owned(), others.0, others.1));
        }
        let total = self.0.network.counters().total;
        let limits = self.0.network.limit_hits();
        let (traffic, induction) = ((total.bytes_in, total.bytes_out), self.induction().meter());
        let state = State { peers, routes, banks, limits, traffic, induction };
        self.0.metrics.encode(state).map_err(|_| ApiError::failed("the metrics cannot be written as text"))
    }

    pub(super) async fn sync_now(&self, request: api::SyncRequest) -> Answer<api::SyncResponse> {
        let only = request.peer.as_deref().map(|text| self.peer(text)).transpose()?;
        let before = self.snapshot().await?;
        if let Some(peer) = only
            && !before.peers.iter().any(|p| p.id == peer)
        {
            return Err(ApiError::not_found(format!(
                "no peer {peer} is known here: 'folklore peers' shows those that are"
            )));
        }
        let began = self.0.engine.clock.now();
        self.0.engine.event(Event::Sync { peer: only }).await.map_err(stopping)?;
        let wait_ms =
            if request.wait { request.timeout_ms.unwrap_or(DEFAULT_SYNC_MS).min(MAX_SYNC_MS) } else { GLANCE_MS };
        let deadline = Instant::now() + Duration::from_millis(wait_ms);
        let mut asked = Instant::now();
        loop {
            let now = self.snapshot().await?;
            let answer = state_of_sync(&before, &now, only, began);
            if answer.complete || Instant::now() >= deadline {
                return Ok(answer);
            }
            if asked.elapsed() >= ASK_AGAIN {
                // A comparison that was under way when this began says nothing of what came after its own beginning.
                asked = Instant::now();
                self.0.engine.event(Event::Sync { peer: only }).await.map_err(stopping)?;
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    fn peer(&self, text: &str) -> Answer<AuthorId> {
        text.parse().map_err(|_| {
            ApiError::bad_request(format!("'{}' is not a node id: 'folklore peers' shows the ids", brief(text)))
        })
    }

    pub(super) async fn block_peer(&self, text: &str, blocked: bool) -> Answer<api::BlockResponse> {
        let peer = self.peer(text)?;
        self.0.network.block(peer.0, blocked);
        if !blocked {
            self.0.engine.event(Event::Sync { peer: Some(peer) }).await.map_err(stopping)?;
        }
        Ok(api::BlockResponse { peer: peer.to_string(), blocked })
    }
}

fn ms(time: Time) -> api::TimeMs {
    api::TimeMs(time.0)
}

fn route_info(route: &Route) -> (api::RouteKind, Option<api::CircuitInfo>) {
    match route {
        Route::Direct => (api::RouteKind::Direct, None),
        Route::HolePunched => (api::RouteKind::HolePunched, None),
        Route::Relayed { limit_bytes, limit_time } => {
            let limit_seconds = limit_time.map(|time| time.as_secs());
            (api::RouteKind::Relayed, Some(api::CircuitInfo { limit_bytes: *limit_bytes, limit_seconds }))
        }
    }
}

/// Peer by peer: was it reached, and is everything here that it held when the sync began.
fn state_of_sync(before: &Snapshot, now: &Snapshot, only: Option<AuthorId>, began: Time) -> api::SyncResponse {
    let ours: BTreeSet<BankId> = now.banks.keys().copied().collect();
    let (mut peers, mut unreachable) = (Vec::new(), Vec::new());
    for peer in now.peers.iter().filter(|p| only.is_none_or(|o| o == p.id)) {
        let shared: Vec<&BankId> = peer.banks.intersection(&ours).collect();
        let shares_nothing = shared.is_empty() && (peer.greeted || (!peer.connected && peer.addresses.is_empty()));
        if only.is_none() && (shares_nothing || peer.waits_for_place || peer.is_hearsay) {
            // Somebody who is no part of any bank here, or once connected and cannot be dialled, or beyond the neighbours that
            // are enough, or only known by a peer's word: what it holds comes through the others.
            continue;
        }
        let earlier = before.peers.iter().find(|p| p.id == peer.id);
        let as_of = |bank: &&BankId| peer.complete_as_of.get(*bank).is_some_and(|at| *at >= began);
        let complete = peer.connected && !shared.is_empty() && shared.iter().all(as_of);
        // Members are many, and one of them is always off: whom nobody named and who cannot be reached now is waited for only where
        // there is nobody else.
        let failed_before = earlier.map_or(0, |p| p.failures);
        let list =
            if peer.connected || peer.named || peer.failures <= failed_before { &mut peers } else { &mut unreachable };
        list.push(api::SyncedPeer {
            id: peer.id.to_string(),
            reached: peer.connected,
            complete,
            received: peer.records_in.saturating_sub(earlier.map_or(0, |p| p.records_in)),
            sent: peer.records_out.saturating_sub(earlier.map_or(0, |p| p.records_out)),
        });
    }
    if peers.is_empty() {
        peers = unreachable;
    }
    let missing: Vec<String> = peers.iter().filter(|p| !p.complete).map(|p| p.id.clone()).collect();
    api::SyncResponse { complete: missing.is_empty() && !peers.is_empty(), missing, peers }
}

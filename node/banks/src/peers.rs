//! The peer service: connection state, blocking and on-demand anti-entropy.

use std::{
    collections::BTreeSet,
    sync::Arc,
    time::{Duration, Instant},
};

use folklore_api::{self as api, ApiError, ApiResult};
use folklore_formats::brief;
use folklore_net::{Counters, Nat, NetworkHandle, Route, peer_id_text};
use folklore_protocol::{AuthorId, BankId, Event, Status, Time, config::DIAL_TIMEOUT_MS};
use folklore_store::catalogue::Catalogue;

use super::{
    blocking::wait,
    engine::{DialView, EngineHandle, Snapshot},
};

/// Default timeout of `sync --wait`.
const DEFAULT_SYNC_MS: u64 = 30_000;
/// Without `--wait`, a sync is still observed this long, so that it can report banks that are already equal.
const NO_WAIT_MS: u64 = 1_000;
const MAX_SYNC_MS: u64 = 600_000;
/// Interval between reconciliation requests while waiting.
const RETRY_INTERVAL: Duration = Duration::from_millis(500);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

pub struct Peers {
    pub engine: EngineHandle,
    pub network: NetworkHandle,
    pub catalogue: Arc<Catalogue>,
}

impl Peers {
    pub fn list(&self) -> ApiResult<api::PeersResponse> {
        let snapshot = wait(self.engine.snapshot())?;
        Ok(api::PeersResponse {
            peers: self.peer_infos(&snapshot, &self.network.counters()),
            dialing: self.dial_infos(&snapshot),
        })
    }

    pub fn peer_infos(&self, snapshot: &Snapshot, counters: &Counters) -> Vec<api::PeerInfo> {
        let routes = self.network.routes();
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
                barred_until: peer.barred_until.filter(|until| until.0 > self.engine.clock.now().0).map(ms),
            }
        });
        infos.collect()
    }

    pub(crate) fn dial_infos(&self, snapshot: &Snapshot) -> Vec<api::DialInfo> {
        let info = |dial: &DialView| api::DialInfo {
            address: dial.address.clone(),
            next_attempt: dial.next_dial.map(ms),
            failed_attempts: dial.failures,
            last_error: dial.last_error.as_ref().map(ToString::to_string),
        };
        snapshot.dialing.iter().map(info).collect()
    }

    pub fn network_info(&self, snapshot: &Snapshot) -> api::NetworkInfo {
        let network = &self.network;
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

    pub async fn sync(&self, request: api::SyncRequest) -> ApiResult<api::SyncResponse> {
        let only = request.peer.as_deref().map(parse_node_id).transpose()?;
        let before = self.engine.snapshot().await?;
        if let Some(peer) = only
            && !before.peers.iter().any(|p| p.id == peer)
        {
            return Err(ApiError::not_found(format!("unknown peer {peer}: see 'folklore peers'")));
        }
        let mut query_only = BTreeSet::new();
        for bank in before.banks.keys() {
            query_only.extend(self.engine.bank_peers(*bank).await?.query_only);
        }
        let began = self.engine.clock.now();
        self.engine.event(Event::Sync { peer: only }).await?;
        let wait_ms =
            if request.wait { request.timeout_ms.unwrap_or(DEFAULT_SYNC_MS).min(MAX_SYNC_MS) } else { NO_WAIT_MS };
        let deadline = Instant::now() + Duration::from_millis(wait_ms);
        let mut asked = Instant::now();
        loop {
            let mut now = self.engine.snapshot().await?;
            now.peers.retain(|peer| only.is_some() || !self.is_former_member(&peer.id, &peer.banks));
            now.peers.retain(|peer| only.is_some() || !peer.banks.is_empty() || !query_only.contains(&peer.id));
            let mut answer = sync_progress(&before, &now, only, began, self.engine.clock.now() - began);
            if answer.complete {
                self.check_threads(&now, began, &mut answer).await?;
            }
            if answer.complete || Instant::now() >= deadline {
                self.finish_erasures(deadline).await;
                return Ok(answer);
            }
            if asked.elapsed() >= RETRY_INTERVAL {
                // A reconciliation that started before this request does not cover later records.
                asked = Instant::now();
                self.engine.event(Event::Sync { peer: only }).await?;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// A sync with a peer is complete only once both sides also have each other's threads.
    async fn check_threads(&self, now: &Snapshot, began: Time, answer: &mut api::SyncResponse) -> ApiResult<()> {
        let Some(store) = self.engine.threads() else { return Ok(()) };
        let is_scanned = store.is_scanned();
        let mut behind = BTreeSet::new();
        for bank in now.banks.keys() {
            let holders = self.engine.thread_holders(*bank).await?.status.into_iter().flat_map(|it| it.holders);
            behind.extend(holders.filter(|(_, as_of)| *as_of < Some(began)).map(|(peer, _)| peer.to_string()));
        }
        for peer in answer.peers.iter_mut().filter(|peer| !is_scanned || behind.contains(&peer.id)) {
            peer.complete = false;
            answer.complete = false;
            answer.missing.push(peer.id.clone());
        }
        Ok(())
    }

    /// Waits for the erasures that the received records request. After a failure or the deadline, the engine continues.
    async fn finish_erasures(&self, deadline: Instant) {
        let catalogue = self.catalogue.clone();
        let erasing = tokio::task::spawn_blocking(move || catalogue.erase_requested());
        let _ = tokio::time::timeout_at(deadline.into(), erasing).await;
    }

    /// Whether a key has left, or was removed or rotated, and shares no other bank. A sync does not wait for it.
    fn is_former_member(&self, key: &AuthorId, shared: &BTreeSet<BankId>) -> bool {
        let has_gone = |bank: &BankId| {
            let role = self.catalogue.roster(bank).map(|roster| roster.role(key));
            role.is_some_and(|role| role.left || matches!(role.status, Status::Removed | Status::Retired))
        };
        shared.iter().all(has_gone) && self.catalogue.banks().iter().any(|bank| has_gone(&bank.id))
    }

    pub fn block(&self, request: &api::BlockRequest) -> ApiResult<api::BlockResponse> {
        let (peer, blocked) = (parse_node_id(&request.peer)?, request.blocked);
        self.network.block(peer.0, blocked);
        if !blocked {
            self.engine.event_blocking(Event::Sync { peer: Some(peer) })?;
        }
        Ok(api::BlockResponse { peer: peer.to_string(), blocked })
    }
}

fn ms(time: Time) -> api::TimeMs {
    api::TimeMs(time.0)
}

pub fn route_info(route: &Route) -> (api::RouteKind, Option<api::CircuitInfo>) {
    match route {
        Route::Direct => (api::RouteKind::Direct, None),
        Route::HolePunched => (api::RouteKind::HolePunched, None),
        Route::Relayed { limit_bytes, limit_time } => {
            let limit_seconds = limit_time.map(|time| time.as_secs());
            (api::RouteKind::Relayed, Some(api::CircuitInfo { limit_bytes: *limit_bytes, limit_seconds }))
        }
    }
}

/// For each peer: whether it was reached, and whether this node has everything the peer had at `began`.
fn sync_progress(
    before: &Snapshot,
    now: &Snapshot,
    only: Option<AuthorId>,
    began: Time,
    waited_ms: u64,
) -> api::SyncResponse {
    let ours: BTreeSet<BankId> = now.banks.keys().copied().collect();
    let (mut peers, mut unreachable) = (Vec::new(), Vec::new());
    for peer in now.peers.iter().filter(|p| only.is_none_or(|o| o == p.id)) {
        let shared: Vec<&BankId> = peer.banks.intersection(&ours).collect();
        let shares_nothing = shared.is_empty() && (peer.greeted || (!peer.connected && peer.addresses.is_empty()));
        if only.is_none() && (shares_nothing || peer.waits_for_place || peer.is_hearsay) {
            // Skip peers that share no bank, wait for a neighbour slot or have an unverified address. Their records
            // arrive through other peers.
            continue;
        }
        let earlier = before.peers.iter().find(|p| p.id == peer.id);
        let as_of = |bank: &&BankId| peer.complete_as_of.get(*bank).is_some_and(|at| *at >= began);
        let complete = peer.connected && !shared.is_empty() && shared.iter().all(as_of);
        // In a large bank some member is always offline. Wait for an unreachable peer only if the user named it or
        // there is no other.
        let failed_before = earlier.map_or(0, |p| p.failures);
        // During a split some member is always being probed, so only the first round of dials is awaited.
        let may_answer = peer.failures <= failed_before && waited_ms <= DIAL_TIMEOUT_MS;
        let list = if peer.connected || peer.named || may_answer { &mut peers } else { &mut unreachable };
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

pub fn parse_node_id(text: &str) -> ApiResult<AuthorId> {
    text.parse().map_err(|_| {
        ApiError::bad_request(format!("'{}' is not a node id: 'folklore peers' shows the ids", brief(text)))
    })
}

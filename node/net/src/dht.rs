//! Discovers the providers of public banks through Kademlia.
//!
//! Keys are hashes of public bank ids; private banks are never announced. The DHT stores only a bounded set of provider
//! records ([`Providers`]), which expire after a day. A node without a public bank participates only if configured to.
//!
//! Provider records are untrusted and only trigger a dial. The handshake establishes whether the peer has the bank.

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
    time::Duration,
};

use libp2p::{
    Multiaddr, PeerId, StreamProtocol,
    core::Endpoint,
    identify,
    kad::{
        self, BucketInserts, Event, GetClosestPeersError, GetClosestPeersOk, GetProvidersOk, InboundRequest, Mode,
        PeerInfo, ProviderRecord, QueryId, QueryResult, RecordKey, StoreInserts, store::RecordStore,
    },
    swarm::{ConnectionId, NetworkBehaviour},
};
use tokio::time::Instant;
use tracing::debug;

use super::{
    addr::{Address, MAX_ADDRESSES, Scope, dialable, reachable},
    event::NetworkEvent,
    identity::{PeerKey, from_peer_id, to_peer_id},
    lookups::LostBanks,
    providers::Providers,
    registry::Registry,
    status::{DhtKey, DhtView},
};

/// A protocol id of its own keeps this DHT apart from those of IPFS and others.
const PROTOCOL: StreamProtocol = StreamProtocol::new("/folklore/kad/1");

/// Longest time a query may take.
const QUERY_TIMEOUT: Duration = Duration::from_secs(30);

/// How long a provider record lasts without renewal.
const PROVIDER_TTL: Duration = Duration::from_secs(24 * 3600);

/// Maximum number of public banks that are announced.
pub(crate) const MAX_PUBLISHED: usize = 64;

/// Maximum number of concurrent address lookups.
const MAX_LOOKUPS: usize = 16;

/// The delay before querying, after the first DHT node appears or the public banks change.
const QUERY_DELAY: Duration = Duration::from_millis(500);

/// How often expired provider records are removed.
const PURGE_EVERY: Duration = Duration::from_secs(60);

pub(super) type Kademlia = kad::Behaviour<Providers>;

pub(super) fn behaviour(local: PeerId) -> Kademlia {
    kademlia(local, PROTOCOL, Some(PROVIDER_TTL))
}

/// A client that stores only provider records, and whose routing table and schedule are left to the caller.
pub(super) fn kademlia(local: PeerId, protocol: StreamProtocol, provider_ttl: Option<Duration>) -> Kademlia {
    let mut config = kad::Config::new(protocol);
    config
        .set_query_timeout(QUERY_TIMEOUT)
        .set_record_filtering(StoreInserts::FilterBoth)
        .set_provider_record_ttl(provider_ttl)
        .set_provider_publication_interval(None)
        .set_periodic_bootstrap_interval(None)
        // Peers are inserted with their listen addresses, not the ephemeral ones that they connect from.
        .set_kbucket_inserts(BucketInserts::Manual);
    let mut behaviour = kad::Behaviour::with_config(local, Providers::new(local), config);
    behaviour.set_mode(Some(Mode::Client));
    behaviour
}

/// Kademlia reports providers without their addresses, but offers those for a dial while the query runs.
pub(super) fn found(kad: &mut Kademlia, peer: PeerKey) -> Option<NetworkEvent> {
    let no_connection = ConnectionId::new_unchecked(0);
    let offered = kad.handle_pending_outbound_connection(no_connection, Some(to_peer_id(&peer)), &[], Endpoint::Dialer);
    let addresses = dialable(offered.ok()?.iter());
    (!addresses.is_empty()).then_some(NetworkEvent::Found { peer, addresses })
}

/// This node's announcements and lookups.
pub(super) struct Dht {
    registry: Arc<Registry>,
    /// Serve others even without a public bank.
    always: bool,
    interval: Duration,
    published: BTreeSet<DhtKey>,
    /// Banks that are looked up but not announced.
    sought: BTreeSet<DhtKey>,
    lost: LostBanks,
    /// The time of the next lookups and announcements.
    due: Option<Instant>,
    purge_due: Instant,
    /// Pending address lookups, and the holder that each is for.
    lookups: HashMap<QueryId, PeerKey>,
    nodes: BTreeSet<PeerKey>,
    /// Connected DHT servers and their listen addresses. They enter the routing table once this node participates.
    servers: HashMap<PeerKey, Vec<Multiaddr>>,
}

impl Dht {
    pub(super) fn new(always: bool, interval: Duration, registry: Arc<Registry>) -> Self {
        Self {
            registry,
            always,
            interval,
            published: BTreeSet::new(),
            sought: BTreeSet::new(),
            lost: LostBanks::new(),
            due: None,
            purge_due: Instant::now() + PURGE_EVERY,
            lookups: HashMap::new(),
            nodes: BTreeSet::new(),
            servers: HashMap::new(),
        }
    }

    /// Forgets a disconnected peer.
    pub(super) fn gone(&mut self, peer: &PeerKey) {
        self.servers.remove(peer);
    }

    fn participates(&self) -> bool {
        self.serves() || !self.sought.is_empty()
    }

    fn serves(&self) -> bool {
        self.always || !self.published.is_empty()
    }

    /// Sets which public banks are announced and looked for.
    pub(super) fn publish(&mut self, kad: &mut Kademlia, keys: Vec<DhtKey>) {
        let keys: BTreeSet<DhtKey> = keys.into_iter().take(MAX_PUBLISHED).collect();
        self.published.difference(&keys).for_each(|key| kad.stop_providing(&RecordKey::new(key)));
        self.published = keys;
        self.due = Some(Instant::now() + QUERY_DELAY);
        self.fill_routing_table(kad);
    }

    pub(super) fn look_for(&mut self, kad: &mut Kademlia, keys: Vec<DhtKey>) {
        let is_new = keys.iter().any(|key| !self.sought.contains(key));
        self.sought = keys.into_iter().collect();
        self.fill_routing_table(kad);
        if is_new {
            // At once, because a query may be waiting for a holder.
            self.seek_holders(kad);
        }
    }

    pub(super) fn set_lost(&mut self, keys: BTreeSet<DhtKey>) {
        self.lost.set(keys, Instant::now());
    }

    fn seek_holders(&mut self, kad: &mut Kademlia) {
        for key in &self.sought {
            kad.get_providers(RecordKey::new(key));
        }
    }

    fn fill_routing_table(&mut self, kad: &mut Kademlia) {
        if !self.participates() {
            return;
        }
        for (peer, addresses) in &self.servers {
            for address in addresses {
                kad.add_address(&to_peer_id(peer), address.clone());
            }
        }
    }

    /// Serves queries only if this node has a reason to and is reachable.
    pub(super) fn update_mode(&mut self, kad: &mut Kademlia, is_reachable: bool) {
        let mode = if self.serves() && is_reachable { Mode::Server } else { Mode::Client };
        if kad.mode() != mode {
            kad.set_mode(Some(mode));
        }
        self.report(kad);
    }

    /// Notes whether a connected peer serves the DHT, and where.
    pub(super) fn on_identified(
        &mut self,
        kad: &mut Kademlia,
        peer: PeerKey,
        info: &identify::Info,
        near: Option<Scope>,
    ) {
        if !info.protocols.contains(&PROTOCOL) {
            self.servers.remove(&peer);
            return;
        }
        self.servers.insert(peer, reachable(info.listen_addrs.iter(), near));
        self.fill_routing_table(kad);
    }

    /// When [`Dht::tick`] next has work.
    pub(super) fn next_deadline(&self) -> Instant {
        let periodic = self.due.filter(|_| self.participates());
        let urgent = self.lost.next_deadline().filter(|_| !self.nodes.is_empty());
        periodic.into_iter().chain(urgent).fold(self.purge_due, Instant::min)
    }

    /// Runs the lookups and announcements that are due.
    pub(super) fn tick(&mut self, kad: &mut Kademlia) {
        let now = Instant::now();
        if now >= self.purge_due {
            self.purge_due = now + PURGE_EVERY;
            kad.store_mut().purge(now.into_std());
            self.report(kad);
        }
        if !self.nodes.is_empty() {
            for key in self.lost.take_due(now) {
                kad.get_providers(RecordKey::new(&key));
            }
        }
        if self.due.is_none_or(|due| now < due) || !self.participates() {
            return;
        }
        if self.nodes.is_empty() {
            // The first node in the routing table sets the time again.
            self.due = None;
            return;
        }
        self.due = Some(now + self.interval);
        self.seek_holders(kad);
        if let Err(error) = kad.bootstrap() {
            debug!(%error, "the DHT routing table is empty");
        }
        for key in &self.published {
            let key = RecordKey::new(key);
            kad.get_providers(key.clone());
            if let Err(error) = kad.start_providing(key) {
                debug!(%error, "a public bank could not be announced");
            }
        }
    }

    /// Returns holders' addresses once they are found. Holders that satisfy `is_known` are not looked up.
    pub(super) fn on_event(
        &mut self,
        kad: &mut Kademlia,
        event: Event,
        is_known: impl Fn(&PeerKey) -> bool,
    ) -> Vec<NetworkEvent> {
        match event {
            Event::InboundRequest { request: InboundRequest::AddProvider { record: Some(record) } } => {
                self.keep_provider(kad, record);
            }
            Event::OutboundQueryProgressed { id, result, .. } => match result {
                QueryResult::GetProviders(Ok(GetProvidersOk::FoundProviders { key, providers })) => {
                    let is_ours = |key: DhtKey| self.published.contains(&key) || self.sought.contains(&key);
                    if key.as_ref().try_into().is_ok_and(is_ours) {
                        let unknown = providers.iter().filter_map(from_peer_id).filter(|peer| !is_known(peer));
                        return unknown.filter_map(|peer| self.locate(kad, key.as_ref(), peer)).collect();
                    }
                }
                QueryResult::GetClosestPeers(
                    Ok(GetClosestPeersOk { peers, .. }) | Err(GetClosestPeersError::Timeout { peers, .. }),
                ) => return self.looked_up(id, &peers).into_iter().collect(),
                _ => {}
            },
            Event::RoutingUpdated { peer, old_peer, .. } => {
                if self.nodes.is_empty() {
                    self.due.get_or_insert(Instant::now() + QUERY_DELAY);
                }
                self.nodes.extend(from_peer_id(&peer));
                if let Some(old) = old_peer.and_then(|old| from_peer_id(&old)) {
                    self.nodes.remove(&old);
                }
                self.report(kad);
            }
            _ => {}
        }
        Vec::new()
    }

    /// Stores a provider record. libp2p has checked that its sender is the provider.
    fn keep_provider(&mut self, kad: &mut Kademlia, mut record: ProviderRecord) {
        if !self.participates() {
            return;
        }
        record.addresses.retain(|a| Address::from_multiaddr(a).is_ok());
        record.addresses.truncate(MAX_ADDRESSES);
        if let Err(error) = kad.store_mut().add_provider(record) {
            debug!(%error, "DHT provider record rejected");
        }
        self.report(kad);
    }

    /// Looks a provider up. If the bank has no holder, also returns the addresses that came with the provider record: a
    /// lookup gives a peer up once its address in the routing table has failed, so it misses one that has moved.
    fn locate(&mut self, kad: &mut Kademlia, key: &[u8], provider: PeerKey) -> Option<NetworkEvent> {
        let reported = if self.lost.contains(key) { found(kad, provider) } else { None };
        self.look_up(kad, provider);
        reported
    }

    /// Starts an address lookup for a holder of one of this node's banks.
    fn look_up(&mut self, kad: &mut Kademlia, provider: PeerKey) {
        if self.lookups.len() < MAX_LOOKUPS && !self.lookups.values().any(|other| *other == provider) {
            self.lookups.insert(kad.get_closest_peers(to_peer_id(&provider)), provider);
        }
    }

    fn looked_up(&mut self, query: QueryId, peers: &[PeerInfo]) -> Option<NetworkEvent> {
        let peer = self.lookups.remove(&query)?;
        let id = to_peer_id(&peer);
        let addresses = dialable(peers.iter().filter(|p| p.peer_id == id).flat_map(|p| &p.addrs));
        (!addresses.is_empty()).then_some(NetworkEvent::Found { peer, addresses })
    }

    fn report(&mut self, kad: &mut Kademlia) {
        let serving = kad.mode() == Mode::Server;
        let store = kad.store_mut();
        let mut kept: Vec<DhtKey> = store.keys_of_others().filter_map(|key| key.as_ref().try_into().ok()).collect();
        kept.sort_unstable();
        let view = DhtView { serving, nodes: self.nodes.len(), published: self.published.len(), kept };
        self.registry.change_reach(|reach| reach.dht = view);
    }
}

//! Finds the holders of private banks through *rendezvous points*: relays and DHT nodes that the user has configured.
//!
//! This is a second Kademlia whose routing table has only those nodes, so nothing about a private bank enters the DHT.
//! A holder registers a provider record, which lasts as long as its connection to the point. libp2p's rendezvous
//! protocol is unsuitable, because it lists all registrations to any peer. Here a peer must know a bank's key.

use std::{
    collections::{BTreeSet, HashMap},
    time::Duration,
};

use libp2p::{
    Multiaddr, PeerId, StreamProtocol, identify,
    kad::{Event, GetProvidersOk, InboundRequest, Mode, QueryResult, RecordKey, store::RecordStore},
};
use tokio::time::Instant;
use tracing::debug;

use super::{
    addr::{Scope, reachable},
    dht::{self, Kademlia, MAX_PUBLISHED},
    event::NetworkEvent,
    identity::{PeerKey, from_peer_id, to_peer_id},
    lookups::{Discovery, LostBanks},
    status::DhtKey,
};

const PROTOCOL: StreamProtocol = StreamProtocol::new("/folklore/rendezvous/1");
/// Batches changes of the banks and the points.
const REGISTER_DELAY: Duration = Duration::from_millis(200);

pub(super) fn behaviour(local: PeerId, is_point: bool) -> Kademlia {
    let mut behaviour = dht::kademlia(local, PROTOCOL, None);
    behaviour.set_mode(Some(if is_point { Mode::Server } else { Mode::Client }));
    behaviour
}

/// What a connected peer has said about itself.
struct Identified {
    addresses: Vec<Multiaddr>,
    is_point: bool,
}

pub(super) struct Rendezvous {
    /// How often registrations are repeated, because a point does not acknowledge them.
    interval: Duration,
    held: BTreeSet<DhtKey>,
    lost: LostBanks,
    trusted: BTreeSet<PeerKey>,
    peers: HashMap<PeerKey, Identified>,
    /// The contents of the routing table.
    points: BTreeSet<PeerKey>,
    register_at: Instant,
}

impl Rendezvous {
    pub(super) fn new(interval: Duration) -> Self {
        Self {
            interval,
            held: BTreeSet::new(),
            lost: LostBanks::new(),
            trusted: BTreeSet::new(),
            peers: HashMap::new(),
            points: BTreeSet::new(),
            register_at: Instant::now(),
        }
    }

    pub(super) fn update(&mut self, kad: &mut Kademlia, discovery: Discovery) {
        let held: BTreeSet<DhtKey> = discovery.held_private.into_iter().take(MAX_PUBLISHED).collect();
        if held != self.held {
            self.held.difference(&held).for_each(|key| kad.stop_providing(&RecordKey::new(key)));
            self.held = held;
            self.register_at = Instant::now() + REGISTER_DELAY;
        }
        self.lost.set(discovery.lost_private, Instant::now());
        self.trusted = discovery.trusted;
        self.update_points(kad);
    }

    pub(super) fn on_identified(
        &mut self,
        kad: &mut Kademlia,
        peer: PeerKey,
        info: &identify::Info,
        near: Option<Scope>,
    ) {
        let addresses = reachable(info.listen_addrs.iter(), near);
        kad.store_mut().set_addresses(&to_peer_id(&peer), &addresses);
        self.peers.insert(peer, Identified { addresses, is_point: info.protocols.contains(&PROTOCOL) });
        // The point may have restarted and lost its records, so it counts as new.
        if self.points.remove(&peer) {
            kad.remove_peer(&to_peer_id(&peer));
        }
        self.update_points(kad);
    }

    /// Forgets a disconnected peer and its registrations.
    pub(super) fn gone(&mut self, kad: &mut Kademlia, peer: &PeerKey) {
        self.peers.remove(peer);
        kad.store_mut().remove_all_of(&to_peer_id(peer));
        self.update_points(kad);
    }

    fn update_points(&mut self, kad: &mut Kademlia) {
        let is_point = |peer: &&PeerKey| self.peers.get(*peer).is_some_and(|it| it.is_point);
        let points: BTreeSet<PeerKey> = self.trusted.iter().filter(is_point).copied().collect();
        for former in self.points.difference(&points) {
            kad.remove_peer(&to_peer_id(former));
        }
        for new in points.difference(&self.points) {
            // The table needs an address, although the open connection is used.
            let address = self.peers.get(new).and_then(|it| it.addresses.first().cloned());
            kad.add_address(&to_peer_id(new), address.unwrap_or_else(Multiaddr::empty));
            self.register_at = Instant::now() + REGISTER_DELAY;
        }
        self.points = points;
    }

    /// When [`Rendezvous::tick`] next has work.
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        let next = self.lost.next_deadline().map_or(self.register_at, |due| due.min(self.register_at));
        (!self.points.is_empty()).then_some(next)
    }

    /// Runs the lookups and registrations that are due.
    pub(super) fn tick(&mut self, kad: &mut Kademlia) {
        let now = Instant::now();
        if self.points.is_empty() {
            return;
        }
        for key in self.lost.take_due(now) {
            kad.get_providers(RecordKey::new(&key));
        }
        if now < self.register_at {
            return;
        }
        self.register_at = now + self.interval;
        for key in &self.held {
            if let Err(error) = kad.start_providing(RecordKey::new(key)) {
                debug!(%error, "a private bank could not be registered");
            }
        }
    }

    /// Returns the holders that a lookup has found, except those that are connected.
    pub(super) fn on_event(&mut self, kad: &mut Kademlia, event: Event) -> Vec<NetworkEvent> {
        match event {
            // libp2p has checked that the sender is the provider.
            Event::InboundRequest { request: InboundRequest::AddProvider { record: Some(mut record) } } => {
                // The record has only confirmed external addresses, which a holder in a private network lacks.
                let sender = from_peer_id(&record.provider).and_then(|peer| self.peers.get(&peer));
                record.addresses = sender.map(|it| it.addresses.clone()).unwrap_or_default();
                if let Err(error) = kad.store_mut().add_provider(record) {
                    debug!(%error, "rendezvous registration rejected");
                }
                Vec::new()
            }
            Event::OutboundQueryProgressed {
                result: QueryResult::GetProviders(Ok(GetProvidersOk::FoundProviders { key, providers })),
                ..
            } if self.lost.contains(key.as_ref()) => {
                let unconnected = providers.iter().filter_map(from_peer_id).filter(|it| !self.peers.contains_key(it));
                unconnected.filter_map(|peer| dht::found(kad, peer)).collect()
            }
            _ => Vec::new(),
        }
    }
}

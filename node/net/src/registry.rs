//! The state that handles, session tasks and the swarm task share.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    sync::Arc,
    time::Instant,
};

use libp2p::Multiaddr;
use parking_lot::Mutex;

use super::{
    addr::without_peer,
    admission::Refusal,
    event::Route,
    identity::PeerKey,
    meter::Meter,
    send_queue::SendQueue,
    status::{LimitHits, Reach},
    traffic::{Counters, Traffic},
};

/// Maximum number of peers with traffic counts. Identities are free, so counts of disconnected peers are evicted.
const MAX_REMEMBERED_TRAFFIC: usize = 1024;

/// Above any number of pending dials.
const MAX_PSK_HANDSHAKES: usize = 1024;

#[derive(Default)]
pub(super) struct Registry {
    links: Mutex<BTreeMap<PeerKey, (Arc<SendQueue>, Route)>>,
    traffic: Mutex<HashMap<PeerKey, Arc<Traffic>>>,
    pub(super) total: Traffic,
    pub(super) meter: Arc<Meter>,
    listening: Mutex<Vec<String>>,
    reach: Mutex<Reach>,
    pub(super) hits: LimitHits,
    /// When a peer last found no room.
    last_full: Mutex<Option<Instant>>,
    /// Dialled addresses that completed the pre-shared key's nonce exchange but not yet the Noise handshake.
    psk_handshakes: Mutex<HashSet<Multiaddr>>,
}

impl Registry {
    pub(super) fn link(&self, peer: &PeerKey) -> Option<Arc<SendQueue>> {
        self.links.lock().get(peer).map(|(link, _)| link.clone())
    }

    /// What the session with each connected peer goes over.
    pub(super) fn routes(&self) -> BTreeMap<PeerKey, Route> {
        self.links.lock().iter().map(|(peer, (_, route))| (*peer, *route)).collect()
    }

    pub(super) fn connected(&self) -> Vec<PeerKey> {
        self.links.lock().keys().copied().collect()
    }

    pub(super) fn insert(&self, peer: PeerKey, link: Arc<SendQueue>, route: Route) {
        self.links.lock().insert(peer, (link, route));
    }

    pub(super) fn remove(&self, peer: &PeerKey) {
        self.links.lock().remove(peer);
    }

    /// The counts of `peer`, which continue across sessions.
    pub(super) fn traffic(&self, peer: PeerKey) -> Arc<Traffic> {
        let connected = self.connected();
        let mut traffic = self.traffic.lock();
        if traffic.len() >= MAX_REMEMBERED_TRAFFIC && !traffic.contains_key(&peer) {
            let mut room = 0..MAX_REMEMBERED_TRAFFIC / 2;
            traffic.retain(|known, _| connected.binary_search(known).is_ok() || room.next().is_some());
        }
        traffic.entry(peer).or_default().clone()
    }

    pub(super) fn counters(&self) -> Counters {
        let peers: BTreeMap<_, _> =
            self.traffic.lock().iter().map(|(peer, traffic)| (*peer, traffic.snapshot())).collect();
        Counters { total: self.total.snapshot(), peers }
    }

    pub(super) fn listening(&self) -> Vec<String> {
        self.listening.lock().clone()
    }

    pub(super) fn set_listening(&self, addresses: Vec<String>) {
        *self.listening.lock() = addresses;
    }

    /// Records a nonce exchange. Only the following handshake shows whether the keys match.
    pub(super) fn note_psk_handshake(&self, address: &Multiaddr) {
        let mut addresses = self.psk_handshakes.lock();
        if addresses.len() >= MAX_PSK_HANDSHAKES {
            addresses.clear();
        }
        addresses.insert(without_peer(address));
    }

    /// Removes the record of a nonce exchange, and returns whether there was one.
    pub(super) fn take_psk_handshake(&self, address: &Multiaddr) -> bool {
        self.psk_handshakes.lock().remove(&without_peer(address))
    }

    pub(super) fn refused(&self, refusal: Refusal) {
        self.hits.refused(refusal);
        if matches!(refusal, Refusal::Full | Refusal::FullInbound) {
            *self.last_full.lock() = Some(Instant::now());
        }
    }

    pub(super) fn last_full(&self) -> Option<Instant> {
        *self.last_full.lock()
    }

    pub(super) fn reach(&self) -> Reach {
        self.reach.lock().clone()
    }

    pub(super) fn change_reach(&self, change: impl FnOnce(&mut Reach)) {
        change(&mut self.reach.lock());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn traffic_of_strangers_is_bounded_and_that_of_the_connected_kept() {
        let registry = Registry::default();
        let here = [255u8; 32];
        registry.insert(here, Arc::new(SendQueue::new(1, 1)), Route::Direct);
        registry.traffic(here).sent(5);
        for n in 0..3000u32 {
            let mut peer = [0u8; 32];
            peer[..4].copy_from_slice(&n.to_le_bytes());
            registry.traffic(peer);
        }
        let counters = registry.counters();
        assert!(counters.peers.len() <= MAX_REMEMBERED_TRAFFIC);
        assert_eq!(counters.peers.get(&here).map(|t| t.bytes_out), Some(9));
    }
}

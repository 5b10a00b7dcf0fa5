//! What the network reports about itself: reachability, its role in the DHT, and the limits that it hit.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicU64, Ordering::Relaxed},
};

use super::{admission::Refusal, identity::PeerKey, providers::KEY_BYTES};

/// A public bank's key in the DHT.
pub type DhtKey = [u8; KEY_BYTES];

/// A snapshot of this node's role in the DHT.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DhtView {
    /// Whether it answers queries of others.
    pub serving: bool,
    /// Nodes in its routing table.
    pub nodes: usize,
    /// Public banks of its own that it announces.
    pub published: usize,
    /// Keys for which it stores other nodes' provider records.
    pub kept: Vec<DhtKey>,
}

/// What is known of this node's reachability.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Nat {
    /// Untested: no AutoNAT server (a node with `--relay`) is connected.
    #[default]
    Unknown,
    /// An AutoNAT dial-back succeeded.
    Public,
    /// Every AutoNAT dial-back so far has failed.
    Private,
}

/// The load of this node's relay service.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Serving {
    /// Peers that are reachable through it.
    pub reservations: usize,
    /// Circuits now.
    pub circuits: usize,
}

/// How this node can be reached, at one moment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Reach {
    /// Whether it is behind a NAT.
    pub nat: Nat,
    /// Confirmed or configured external addresses, multiaddrs without `/p2p`.
    pub external: Vec<String>,
    /// Relays at which it has a reservation.
    pub relays: Vec<PeerKey>,
    /// Its relay service, if it has one.
    pub serving: Option<Serving>,
    /// Its part in the DHT.
    pub dht: DhtView,
}

/// How often each limit was hit since the start.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct LimitHits {
    peers: AtomicU64,
    inbound_peers: AtomicU64,
    connections_per_peer: AtomicU64,
    handshakes: AtomicU64,
    pub(super) dials: AtomicU64,
    pub(super) memory: AtomicU64,
    pub(super) send_queue: AtomicU64,
    pub(super) relay: AtomicU64,
    blocked: AtomicU64,
    strange_addresses: AtomicU64,
    /// Not a limit: inbound handshakes that failed, which under a pre-shared key suggests a peer with another key.
    pub(super) failed_handshakes: AtomicU64,
}

impl LimitHits {
    pub(super) fn refused(&self, refusal: Refusal) {
        let count = match refusal {
            Refusal::Full => &self.peers,
            Refusal::FullInbound => &self.inbound_peers,
            Refusal::TooManyConnections => &self.connections_per_peer,
            Refusal::TooManyHandshakes => &self.handshakes,
            Refusal::TooManyDials => &self.dials,
            Refusal::Blocked => &self.blocked,
            Refusal::ForeignLocalAddress => &self.strange_addresses,
            Refusal::NotEd25519 | Refusal::Redundant(_) => return,
        };
        count.fetch_add(1, Relaxed);
    }

    /// Each count by its name; the names are fixed.
    pub fn snapshot(&self) -> BTreeMap<&'static str, u64> {
        [
            ("peers", &self.peers),
            ("inbound_peers", &self.inbound_peers),
            ("connections_per_peer", &self.connections_per_peer),
            ("handshakes", &self.handshakes),
            ("dials", &self.dials),
            ("memory", &self.memory),
            ("send_queue", &self.send_queue),
            ("relay", &self.relay),
            ("blocked", &self.blocked),
            ("strange_addresses", &self.strange_addresses),
            ("failed_handshakes", &self.failed_handshakes),
        ]
        .into_iter()
        .map(|(name, count)| (name, count.load(Relaxed)))
        .collect()
    }
}

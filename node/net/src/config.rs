//! Network configuration, limits and the pre-shared key.

use std::{fmt, path::Path, sync::Arc, time::Duration};

use folklore_protocol::config::{PING_INTERVAL_MS, PING_TIMEOUT_MS};
use libp2p::{metrics::Metrics, pnet::PreSharedKey};

/// The configuration of a [`Network`](super::Network). Start from [`NetworkConfig::new`].
#[derive(Clone)]
pub struct NetworkConfig {
    /// This node's ed25519 secret seed. The public key is its network identity. Never printed.
    pub keypair_secret: [u8; 32],
    /// Addresses to listen on, as [`Address`](super::Address) accepts them; port 0 takes a free port. Empty: only
    /// dial.
    pub listen: Vec<String>,
    /// Addresses to advertise instead of the listen addresses, for a node behind a forwarded port or a relay.
    pub announce: Vec<String>,
    /// Whether to announce this node, and look for others, on the local network by multicast DNS.
    pub mdns: bool,
    /// Enables QUIC in addition to TCP. Ignored if there is a [`NetworkConfig::psk`].
    pub quic: bool,
    /// The pre-shared key of a private network, required before the handshake. Never printed.
    pub psk: Option<PreSharedKey>,
    /// Makes this node a relay within these limits, and an AutoNAT server.
    pub relay: Option<RelayLimits>,
    /// Whether to make reservations at connected relays until this node is known to be directly reachable.
    pub use_relays: bool,
    /// Addresses that are dialled from the listen port, so that those nodes observe the NAT mapping that peers need.
    pub via: Vec<String>,
    /// Whether to serve the DHT when this node holds no public bank, for others.
    pub dht: bool,
    /// How often holders of public banks are looked up and announced in the DHT.
    pub dht_interval: Duration,
    /// How often AutoNAT tests observed addresses.
    pub nat_interval: Duration,
    /// Where libp2p's own metrics are counted.
    pub metrics: Option<Arc<Metrics>>,
    /// A connection that receives nothing for this long is pinged, and is closed after another `ping_timeout`.
    pub ping_interval: Duration,
    /// How long the answer to a ping may take.
    pub ping_timeout: Duration,
    /// Limits on the resources that peers or a slow reader can consume.
    pub limits: NetworkLimits,
}

impl NetworkConfig {
    /// No listen addresses, mDNS or QUIC, and the default limits.
    pub fn new(keypair_secret: [u8; 32]) -> Self {
        Self {
            keypair_secret,
            listen: Vec::new(),
            announce: Vec::new(),
            mdns: false,
            quic: false,
            psk: None,
            relay: None,
            use_relays: true,
            via: Vec::new(),
            dht: false,
            // A new holder is found within this time. Provider records expire after a day.
            dht_interval: Duration::from_secs(600),
            nat_interval: Duration::from_secs(5),
            metrics: None,
            ping_interval: Duration::from_millis(PING_INTERVAL_MS),
            ping_timeout: Duration::from_millis(PING_TIMEOUT_MS),
            limits: NetworkLimits::default(),
        }
    }
}

impl fmt::Debug for NetworkConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NetworkConfig")
            .field("keypair_secret", &"(not shown)")
            .field("listen", &self.listen)
            .field("announce", &self.announce)
            .field("mdns", &self.mdns)
            .field("quic", &self.quic)
            .field("psk", &self.psk.map(|_| "(not shown)"))
            .field("relay", &self.relay)
            .field("use_relays", &self.use_relays)
            .field("via", &self.via)
            .field("dht", &self.dht)
            .field("dht_interval", &self.dht_interval)
            .field("nat_interval", &self.nat_interval)
            .field("ping_interval", &self.ping_interval)
            .field("ping_timeout", &self.ping_timeout)
            .field("limits", &self.limits)
            .finish()
    }
}

/// Upper bounds of a network. Memory in the worst case is about
/// `max_peers * (outbound_bytes + 2 * MAX_FRAME_BYTES) + event_queue * MAX_FRAME_BYTES`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NetworkLimits {
    /// Frames that may be queued for one peer before `send` fails.
    pub outbound_frames: usize,
    /// Bytes of frames that may wait to be written to one peer.
    pub outbound_bytes: usize,
    /// Capacity of the event queue. A full queue applies backpressure to peers.
    pub event_queue: usize,
    /// Peers connected at once.
    pub max_peers: usize,
    /// With this many peers, inbound connections are refused but dials still succeed, which hinders eclipse attacks.
    pub max_inbound_peers: usize,
    /// Inbound connections whose handshake is not finished. Each lives at most 10 s.
    pub pending_inbound: usize,
    /// Pending dials of the caller. Hole punching, AutoNAT and the DHT share a second allowance of the same size.
    pub pending_dials: usize,
    /// Connections per peer. A simultaneous dial makes two, and a peer that restarts makes two more before the old ones
    /// time out.
    pub connections_per_peer: usize,
    /// No new connection is made while this process holds more physical memory than this. On Linux, mapped files do not
    /// count. `None`: three quarters of what the machine has.
    pub memory_bytes: Option<usize>,
}

/// The limits of a relay. Both ends learn a circuit's limits, and open a new circuit when it ends.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RelayLimits {
    /// Peers that may be reachable through this one.
    pub reservations: usize,
    /// Circuits at once.
    pub circuits: usize,
    /// Circuits of one peer at once.
    pub circuits_per_peer: usize,
    /// How long a circuit lasts.
    pub circuit_time: Duration,
    /// Bytes that a circuit carries, both ways together.
    pub circuit_bytes: u64,
}

impl Default for RelayLimits {
    /// Far above libp2p's 128 KiB and 2 minutes, so that a day's catch-up fits in one circuit. All circuits together
    /// carry at most 512 MiB before they must be reopened.
    fn default() -> Self {
        Self {
            reservations: 128,
            circuits: 64,
            circuits_per_peer: 8,
            circuit_time: Duration::from_secs(15 * 60),
            circuit_bytes: 8 * 1024 * 1024,
        }
    }
}

/// Why a file is not a pre-shared key.
#[derive(Debug, thiserror::Error)]
pub enum KeyFileError {
    /// The file cannot be read.
    #[error("cannot read the pre-shared key {path}: {source}")]
    Io {
        /// The file.
        path: String,
        /// The I/O error.
        source: std::io::Error,
    },
    /// The content is not a key.
    #[error(
        "{path} is not a pre-shared key: expected three lines, /key/swarm/psk/1.0.0/ then /base16/ then \
         64 hex digits (32 random bytes)"
    )]
    Malformed {
        /// The file.
        path: String,
    },
    /// Others can read it.
    #[error("others on this machine can read the pre-shared key {path}: chmod 600 it")]
    Exposed {
        /// The file.
        path: String,
    },
}

/// Longest key file, bytes; the format has 95.
const MAX_KEY_FILE_BYTES: u64 = 1024;

/// Reads a pre-shared key in the format that other libp2p networks use (`swarm.key`).
pub fn read_psk(path: &Path) -> Result<PreSharedKey, KeyFileError> {
    use std::io::Read;
    let text = || path.display().to_string();
    let io = |source| KeyFileError::Io { path: text(), source };
    let file = std::fs::File::open(path).map_err(io)?;
    if folklore_os::private::is_exposed_key(&file.metadata().map_err(io)?) {
        return Err(KeyFileError::Exposed { path: text() });
    }
    let mut content = String::new();
    file.take(MAX_KEY_FILE_BYTES).read_to_string(&mut content).map_err(io)?;
    content.parse().map_err(|_| KeyFileError::Malformed { path: text() })
}

impl Default for NetworkLimits {
    fn default() -> Self {
        Self {
            // A burst of a thousand small frames is normal after a reconnect.
            outbound_frames: 2048,
            outbound_bytes: 2 * 1024 * 1024,
            event_queue: 64,
            max_peers: 128,
            max_inbound_peers: 96,
            pending_inbound: 64,
            pending_dials: 64,
            connections_per_peer: 4,
            memory_bytes: None,
        }
    }
}

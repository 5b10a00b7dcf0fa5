//! The transport layer: carries opaque frames between authenticated peers.
//!
//! libp2p provides TCP with Noise and Yamux, an optional pre-shared key, QUIC, identify, ping, mDNS, relay circuits
//! with hole punching, AutoNAT and a DHT for public banks. The `/folklore/1` protocol on top carries length-prefixed
//! frames of up to [`MAX_FRAME_BYTES`]. Peers are identified by their ed25519 key; other key types are rejected.
//!
//! # Contract
//! - For each peer, [`NetworkEvent::Connected`] and [`NetworkEvent::Disconnected`] strictly alternate. Frames arrive
//!   between them, in order and without gaps. Queued and in-flight frames may be lost when a session ends.
//! - [`NetworkHandle::send`] never blocks. A full queue is an error.
//! - The caller must consume events. Unread events apply backpressure to peers.
//! - The caller decides which peers to dial and when to retry. Idle connections stay open; dead ones are closed after
//!   [`NetworkConfig::ping_interval`] + [`NetworkConfig::ping_timeout`].
//!
//! # Modules
//! - `transport` builds the swarm, `swarm` drives it, and `write_timeout` adds socket write timeouts.
//! - `keep_alive` pings silent connections, `coalesce` merges small packets, and `meter` counts the traffic.
//! - `admission` admits connections and opens streams.
//! - `session` runs one task per peer, fed by its `send_queue`.
//! - `addr` parses addresses, `dial` tries them, and `dns` resolves those that libp2p dials itself.
//! - `reach` handles NAT traversal and relays, and `candidates` has observed addresses tested.
//! - `dht` finds public banks and `rendezvous` private ones, using the records in `providers` and the schedule in
//!   `lookups`.
//! - `registry` holds the state that tasks share with the handle, including the `status`.

mod addr;
mod admission;
mod candidates;
mod coalesce;
mod config;
mod connection;
mod dht;
mod dial;
mod dns;
mod event;
mod frame;
mod handle;
mod identity;
mod keep_alive;
mod lookups;
mod memory_limit;
mod meter;
mod providers;
mod reach;
mod registry;
mod rendezvous;
mod send_queue;
mod session;
mod status;
mod swarm;
#[cfg(test)]
mod tests;
mod traffic;
#[expect(unreachable_code, reason = "libp2p's derive forwards the events of behaviours that have none")]
mod transport;
mod write_timeout;

pub use addr::{Address, AddressError, MAX_ADDRESSES, Scope, with_peer};
pub use config::{KeyFileError, NetworkConfig, NetworkLimits, RelayLimits, read_psk};
pub use event::{DialError, DialTarget, DisconnectReason, NetworkEvent, Route, StartError};
pub use frame::{FRAME_HEADER_BYTES, MAX_FRAME_BYTES};
pub use handle::{Network, NetworkHandle};
pub use identity::peer_id_text;
pub use lookups::Discovery;
pub use send_queue::Queued;
pub use status::LimitHits;
pub use status::{DhtKey, Nat, Reach};
pub use traffic::Counters;

//! The events and errors of the network layer.

use std::time::Duration;

use super::{
    addr::AddressError,
    frame::{FrameError, MAX_FRAME_BYTES},
    identity::{PeerKey, peer_id_text},
};

/// A network event. For each peer, `Connected` and `Disconnected` strictly alternate, and its frames arrive between
/// them, in order and without gaps. Queued and in-flight frames may be lost when a session ends.
#[derive(Debug)]
pub enum NetworkEvent {
    /// This node now accepts connections at `address` (a multiaddr without `/p2p`).
    Listening {
        /// The address with its real port.
        address: String,
    },
    /// An address of the configuration cannot be listened on, or no longer.
    ListenFailed {
        /// The address as it was configured.
        address: String,
        /// The cause.
        error: String,
    },
    /// A session with `peer` is up: frames can be sent.
    Connected {
        /// The peer; its key has been proved in the handshake.
        peer: PeerKey,
        /// Its remote address, a multiaddr without `/p2p`. Unless `dialer` is true, the port is ephemeral.
        address: String,
        /// Whether this node dialled the connection of the outbound stream.
        dialer: bool,
        /// What the connection goes over.
        route: Route,
    },
    /// The session with `peer` is over. Another `Connected` may follow if the peer comes back.
    Disconnected {
        /// The peer.
        peer: PeerKey,
        /// Why.
        reason: DisconnectReason,
    },
    /// A dial failed. Every other dial leads to `Connected`.
    DialFailed {
        /// The dial's target.
        target: DialTarget,
        /// Why.
        error: DialError,
    },
    /// One frame from `peer`.
    Frame {
        /// The sender.
        peer: PeerKey,
        /// Its payload, 1 to [`MAX_FRAME_BYTES`] bytes.
        bytes: Vec<u8>,
    },
    /// A node announced itself by mDNS. Unauthenticated until it is dialled, and dropped if events are read too slowly.
    Discovered {
        /// The announced peer.
        peer: PeerKey,
        /// Its advertised addresses, multiaddrs without `/p2p`.
        addresses: Vec<String>,
    },
    /// The DHT or a rendezvous point lists a holder of one of this node's banks. Unverified until the handshake, and
    /// dropped if events are read too slowly.
    Found {
        /// The holder.
        peer: PeerKey,
        /// Its addresses in the DHT, multiaddrs without `/p2p`.
        addresses: Vec<String>,
    },
    /// A peer advertised its listen addresses, which are unverified. May precede `Connected`, and is dropped if events
    /// are read too slowly.
    Identified {
        /// The peer.
        peer: PeerKey,
        /// The remote address of the connection that carried the message.
        address: String,
        /// Its advertised addresses, multiaddrs without `/p2p`.
        listen_addresses: Vec<String>,
    },
}

/// What a connection goes over.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Route {
    /// From host to host.
    Direct,
    /// Direct, after an upgrade from a relayed connection, usually by hole punching.
    HolePunched,
    /// Through a relay, which may limit a circuit's data or duration.
    Relayed {
        /// The circuit's limit in bytes, for both directions together, if the relay stated one.
        limit_bytes: Option<u64>,
        /// The circuit's time limit, if the relay stated one.
        limit_time: Option<Duration>,
    },
}

impl Route {
    /// Whether it goes through a relay.
    pub fn is_relayed(&self) -> bool {
        matches!(self, Self::Relayed { .. })
    }
}

/// A peer and its addresses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DialTarget {
    /// The expected peer. With `None`, any peer is accepted unless an address ends in `/p2p/ID`.
    pub peer: Option<PeerKey>,
    /// Addresses to try, as [`Address`](super::Address) accepts them.
    pub addresses: Vec<String>,
}

/// Why a session ended.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DisconnectReason {
    /// The connection is gone: closed by the peer, or cut.
    #[error("the connection was closed")]
    ConnectionClosed,
    /// This node closed it: [`NetworkHandle::close`](super::NetworkHandle::close) or
    /// [`NetworkHandle::block`](super::NetworkHandle::block) was called.
    #[error("this node closed the connection")]
    ClosedHere,
    /// This node closed it after a ping timeout.
    #[error("the peer timed out")]
    Silent,
    /// The relay ended the circuit, normally at its data or time limit. The peer is not at fault.
    #[error("the relayed circuit ended")]
    CircuitEnded,
    /// The session moves from a relayed connection to a direct one.
    #[error("a direct connection replaced the relayed one")]
    Upgraded,
    /// The peer ended a stream or the stream broke.
    #[error("a stream ended: {0}")]
    StreamEnded(String),
    /// The peer sent an invalid frame and was disconnected.
    #[error("protocol violation: {0}")]
    Misbehaved(String),
    /// The peer opened a new session, for example after a restart.
    #[error("the peer opened a new session")]
    Replaced,
    /// This network is stopping.
    #[error("this network is stopping")]
    Stopping,
}

impl From<FrameError> for DisconnectReason {
    fn from(error: FrameError) -> Self {
        match error {
            FrameError::TooLarge(_) | FrameError::Empty => Self::Misbehaved(error.to_string()),
            FrameError::Io(error) => Self::StreamEnded(error.to_string()),
        }
    }
}

/// Why a network could not be started. Nothing is left running.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The seed is not an ed25519 secret key.
    #[error("the secret of this node is not an ed25519 seed; restore it from the backup or make a new identity")]
    Key,
    /// The transport could not be set up.
    #[error("cannot set up the transport: {0}")]
    Transport(String),
    /// Addresses need QUIC, which a pre-shared key does not cover.
    #[error("a pre-shared key covers TCP only: remove the address {0:?} or the key")]
    QuicWithKey(String),
    /// mDNS is enabled but could not start.
    #[error("cannot start mDNS: {0}; start without it and name a peer")]
    Mdns(String),
    /// An address to listen on is not usable.
    #[error(transparent)]
    Listen(#[from] AddressError),
    /// No tokio runtime is running in this thread.
    #[error("the network must be started inside a tokio runtime")]
    NoRuntime,
}

/// Why a dial failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DialError {
    /// The target has no address, or none but this node's own.
    #[error("there is no address to dial")]
    NoAddress,
    /// An address of the target is not usable, and no other address of it was left.
    #[error(transparent)]
    Address(#[from] AddressError),
    /// The addresses name different peers, or another than the target does.
    #[error("the addresses belong to different peers; dial each peer separately")]
    ConflictingPeers,
    /// A different peer answered.
    #[error("another peer answered there: {}; the address is stale, or the expected id is wrong", found.as_ref().map_or_else(|| "one with a key that is not ed25519".to_owned(), peer_id_text))]
    WrongPeer {
        /// The peer that answered, if its key is ed25519.
        found: Option<PeerKey>,
    },
    /// It is this node itself.
    #[error("the address belongs to this node itself")]
    OwnIdentity,
    /// The peer is blocked here.
    #[error("the peer is blocked on this node; unblock it first")]
    Blocked,
    /// The peer is connected already.
    #[error("already connected to {}", peer_id_text(.0))]
    AlreadyConnected(PeerKey),
    /// Another dial to the peer is under way; its outcome will come.
    #[error("this peer is already being dialled")]
    AlreadyDialing,
    /// The limit on pending dials is reached.
    #[error("too many pending dials; try again later")]
    TooManyDials,
    /// The peer limit is reached.
    #[error("the peer limit is reached; raise network.limits.max_peers in folklore.toml or wait")]
    Full,
    /// The memory limit for new connections is exceeded.
    #[error(
        "the memory limit for new connections is exceeded; raise network.limits.memory_mib in folklore.toml or \
         reduce memory use"
    )]
    OutOfMemory,
    /// A circuit address lacks the target's peer id.
    #[error("a relay address must end in /p2p/ID of the target peer")]
    RelayedWithoutPeer,
    /// The peer's key is not ed25519.
    #[error("the peer's key is not ed25519, so it is not a Folklore node")]
    NotEd25519,
    /// No address could be connected to.
    #[error("unreachable: {0}")]
    Unreachable(String),
    /// A node answered, but with a different pre-shared key or none.
    #[error("pre-shared key mismatch: the peer has a different key or none ({0}); use the same key file on both nodes")]
    PreSharedKey(String),
    /// The peer closed the connection without a session: it is full, blocks this node, or lacks the protocol.
    #[error(
        "connected, but no session was established; the peer may be full, block this node, or use another \
     protocol version"
    )]
    NoSession,
    /// The network has been shut down.
    #[error("the network has been shut down")]
    Stopped,
}

/// Why a frame was not queued. Nothing was queued then.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SendError {
    /// No session with the peer is up.
    #[error("not connected to this peer")]
    NotConnected,
    /// The peer takes frames more slowly than they come; wait or drop.
    #[error("the queue to this peer is full")]
    Full,
    /// Longer than a frame may be; split it.
    #[error("a frame of {0} bytes is over the limit of {MAX_FRAME_BYTES}")]
    TooLarge(usize),
    /// A frame carries at least one byte.
    #[error("an empty frame cannot be sent")]
    Empty,
}

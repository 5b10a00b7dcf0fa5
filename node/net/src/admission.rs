//! The libp2p behaviour that admits connections and opens protocol streams on a specific connection.
//!
//! `libp2p-stream` is unsuitable: it picks a connection at random (which may be dead after a crash), drops inbound
//! streams when its one-slot channel is full, and keeps an entry for every past connection, which lets an attacker
//! exhaust memory. `libp2p-connection-limits` has the same unbounded growth per peer id.

use std::{
    collections::{HashMap, HashSet, VecDeque},
    task::{Context, Poll},
};

use libp2p::{
    Multiaddr, PeerId, Stream, StreamProtocol,
    core::{ConnectedPoint, Endpoint, transport::PortUse, upgrade::ReadyUpgrade},
    swarm::{
        CloseConnection, ConnectionClosed, ConnectionDenied, ConnectionHandler, ConnectionHandlerEvent, ConnectionId,
        DialFailure, FromSwarm, ListenFailure, NetworkBehaviour, NotifyHandler, SubstreamProtocol, THandler,
        THandlerInEvent, THandlerOutEvent, ToSwarm,
        behaviour::ConnectionEstablished,
        handler::{ConnectionEvent, FullyNegotiatedInbound, FullyNegotiatedOutbound},
    },
};
use tokio::sync::oneshot;

use super::{
    addr::{Scope, is_named, is_relayed, scope},
    config::NetworkLimits,
    identity::{PeerKey, from_peer_id},
};

/// The id of the stream protocol. Messages are versioned inside the frames.
pub(crate) const PROTOCOL: StreamProtocol = StreamProtocol::new("/folklore/1");

/// Maximum number of inbound streams queued per connection. A peer opens one per session.
const MAX_WAITING_STREAMS: usize = 4;

/// Why a connection is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum Refusal {
    #[error("the peer's key is not ed25519")]
    NotEd25519,
    #[error("the peer is blocked")]
    Blocked,
    #[error("the peer has too many connections")]
    TooManyConnections,
    #[error("the peer limit is reached")]
    Full,
    #[error("the limit for inbound peers is reached")]
    FullInbound,
    #[error("too many pending handshakes")]
    TooManyHandshakes,
    #[error("too many pending dials")]
    TooManyDials,
    #[error("a session with this peer already exists")]
    Redundant(PeerKey),
    #[error("a remote peer advertised a local network address")]
    ForeignLocalAddress,
}

#[derive(Debug, Clone, Copy)]
struct Established {
    id: ConnectionId,
    /// The scope of the remote address or of its relay, if known.
    scope: Option<Scope>,
    relayed: bool,
}

/// An inbound stream of our protocol.
#[derive(Debug)]
pub(super) struct InboundStream {
    pub(super) peer: PeerId,
    pub(super) connection: ConnectionId,
    pub(super) stream: Stream,
}

#[derive(Default)]
pub(super) struct Admission {
    limits: NetworkLimits,
    blocked: HashSet<PeerId>,
    pending_inbound: HashSet<ConnectionId>,
    /// Pending dials of the swarm task.
    own_dials: HashSet<ConnectionId>,
    /// Pending dials of other behaviours.
    other_dials: HashSet<ConnectionId>,
    connections: HashMap<PeerId, Vec<Established>>,
    /// Peers that count against the limit: connected, or with a session that is still ending.
    live: HashSet<PeerId>,
    /// Peers with an established session.
    up: HashSet<PeerId>,
    actions: VecDeque<ToSwarm<InboundStream, OpenStream>>,
}

impl Admission {
    pub(super) fn new(limits: &NetworkLimits) -> Self {
        Self { limits: limits.clone(), ..Self::default() }
    }

    // These methods need no waker: the swarm task polls the swarm after every command.

    /// Blocks or unblocks `peer`.
    pub(super) fn block(&mut self, peer: PeerId, block: bool) {
        set_member(&mut self.blocked, peer, block);
    }

    /// Marks a dial as the swarm task's, which limits and validates its own dials.
    pub(super) fn own_dial(&mut self, connection: ConnectionId) {
        self.own_dials.insert(connection);
    }

    /// Closes all connections of `peer`.
    pub(super) fn close_peer(&mut self, peer: PeerId) {
        self.actions.push_back(ToSwarm::CloseConnection { peer_id: peer, connection: CloseConnection::All });
    }

    /// Requests an outbound stream on one connection. `reply` is dropped on failure.
    pub(super) fn open(&mut self, peer: PeerId, connection: ConnectionId, reply: oneshot::Sender<Stream>) {
        self.actions.push_back(ToSwarm::NotifyHandler {
            peer_id: peer,
            handler: NotifyHandler::One(connection),
            event: OpenStream(reply),
        });
    }

    /// Sets whether `peer` counts against the peer limit.
    pub(super) fn set_live(&mut self, peer: PeerId, live: bool) {
        set_member(&mut self.live, peer, live);
    }

    /// Sets whether a session with `peer` is established.
    pub(super) fn set_up(&mut self, peer: PeerId, up: bool) {
        set_member(&mut self.up, peer, up);
    }

    fn admit(&self, peer: &PeerId) -> Result<PeerKey, Refusal> {
        let key = from_peer_id(peer).ok_or(Refusal::NotEd25519)?;
        if self.blocked.contains(peer) {
            return Err(Refusal::Blocked);
        }
        if self.connections.get(peer).map_or(0, Vec::len) >= self.limits.connections_per_peer {
            return Err(Refusal::TooManyConnections);
        }
        if self.is_full_for(peer, self.limits.max_peers) {
            return Err(Refusal::Full);
        }
        Ok(key)
    }

    fn is_full_for(&self, peer: &PeerId, limit: usize) -> bool {
        !self.live.contains(peer) && self.live.len() >= limit
    }

    fn established(&self, peer: &PeerId) -> impl Iterator<Item = &Established> {
        self.connections.get(peer).into_iter().flatten()
    }

    /// Whether a peer advertised an address in a more local network than any that it is connected through.
    fn is_foreign_local(&self, peer: &PeerId, address: &Multiaddr) -> bool {
        // A name may resolve to any address.
        let Some(wanted) = is_named(address).then_some(Scope::Loopback).or(scope(address)) else { return false };
        wanted != Scope::Global && !self.established(peer).any(|c| c.scope.is_some_and(|s| s <= wanted))
    }
}

fn set_member(set: &mut HashSet<PeerId>, peer: PeerId, is_member: bool) {
    _ = if is_member { set.insert(peer) } else { set.remove(&peer) };
}

impl NetworkBehaviour for Admission {
    type ConnectionHandler = StreamHandler;
    type ToSwarm = InboundStream;

    fn handle_pending_inbound_connection(
        &mut self,
        connection: ConnectionId,
        _: &Multiaddr,
        _: &Multiaddr,
    ) -> Result<(), ConnectionDenied> {
        if self.pending_inbound.len() >= self.limits.pending_inbound {
            return Err(ConnectionDenied::new(Refusal::TooManyHandshakes));
        }
        self.pending_inbound.insert(connection);
        Ok(())
    }

    fn handle_established_inbound_connection(
        &mut self,
        connection: ConnectionId,
        peer: PeerId,
        _: &Multiaddr,
        _: &Multiaddr,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        self.pending_inbound.remove(&connection);
        self.admit(&peer).map_err(ConnectionDenied::new)?;
        if self.is_full_for(&peer, self.limits.max_inbound_peers) {
            return Err(ConnectionDenied::new(Refusal::FullInbound));
        }
        Ok(StreamHandler::default())
    }

    fn handle_pending_outbound_connection(
        &mut self,
        connection: ConnectionId,
        peer: Option<PeerId>,
        addresses: &[Multiaddr],
        _: Endpoint,
    ) -> Result<Vec<Multiaddr>, ConnectionDenied> {
        if let Some(peer) = peer {
            self.admit(&peer).map_err(ConnectionDenied::new)?;
        }
        if !self.own_dials.contains(&connection) {
            // A behaviour that dials a connected peer got the addresses from that peer.
            let connected = peer.filter(|peer| self.connections.contains_key(peer));
            if connected.is_some_and(|peer| addresses.iter().any(|a| self.is_foreign_local(&peer, a))) {
                return Err(ConnectionDenied::new(Refusal::ForeignLocalAddress));
            }
            if self.other_dials.len() >= self.limits.pending_dials {
                return Err(ConnectionDenied::new(Refusal::TooManyDials));
            }
            self.other_dials.insert(connection);
        }
        Ok(Vec::new())
    }

    fn handle_established_outbound_connection(
        &mut self,
        connection: ConnectionId,
        peer: PeerId,
        _: &Multiaddr,
        _: Endpoint,
        _: PortUse,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        let key = self.admit(&peer).map_err(ConnectionDenied::new)?;
        if !self.own_dials.contains(&connection) {
            // A second direct connection is an AutoNAT dial-back, and is closed once idle.
            let spare = self.established(&peer).any(|c| !c.relayed);
            return Ok(StreamHandler { closes_when_idle: spare, ..StreamHandler::default() });
        }
        // This happens when an address is dialled without a peer id. A simultaneous dial cannot bring both sides here,
        // because a session is up only after the other side accepted a stream on a connection that it keeps. A relayed
        // session does not count, because it moves to the direct connection.
        if self.up.contains(&peer) && self.established(&peer).any(|c| !c.relayed) {
            return Err(ConnectionDenied::new(Refusal::Redundant(key)));
        }
        Ok(StreamHandler::default())
    }

    fn on_swarm_event(&mut self, event: FromSwarm<'_>) {
        match event {
            FromSwarm::ConnectionEstablished(ConnectionEstablished { peer_id, connection_id, endpoint, .. }) => {
                self.own_dials.remove(&connection_id);
                self.other_dials.remove(&connection_id);
                let (ConnectedPoint::Dialer { address, .. } | ConnectedPoint::Listener { local_addr: address, .. }) =
                    endpoint;
                // The peer can reach the scope of its own address, or that of the relay.
                let relayed = is_relayed(address);
                let seen = if relayed { address } else { endpoint.get_remote_address() };
                let established = Established { id: connection_id, scope: scope(seen), relayed };
                self.connections.entry(peer_id).or_default().push(established);
                self.live.insert(peer_id);
            }
            FromSwarm::ConnectionClosed(ConnectionClosed { peer_id, connection_id, .. }) => {
                if let Some(established) = self.connections.get_mut(&peer_id) {
                    established.retain(|c| c.id != connection_id);
                    if established.is_empty() {
                        self.connections.remove(&peer_id);
                    }
                }
            }
            FromSwarm::DialFailure(DialFailure { connection_id, .. }) => {
                self.own_dials.remove(&connection_id);
                self.other_dials.remove(&connection_id);
            }
            FromSwarm::ListenFailure(ListenFailure { connection_id, .. }) => {
                self.pending_inbound.remove(&connection_id);
            }
            _ => {}
        }
    }

    fn on_connection_handler_event(&mut self, peer: PeerId, connection: ConnectionId, stream: THandlerOutEvent<Self>) {
        self.actions.push_back(ToSwarm::GenerateEvent(InboundStream { peer, connection, stream }));
    }

    fn poll(&mut self, _: &mut Context<'_>) -> Poll<ToSwarm<Self::ToSwarm, THandlerInEvent<Self>>> {
        self.actions.pop_front().map_or(Poll::Pending, Poll::Ready)
    }
}

/// A request for an outbound stream.
#[derive(Debug)]
pub(super) struct OpenStream(oneshot::Sender<Stream>);

/// Negotiates streams of our protocol on one connection and hands them over.
#[derive(Default)]
pub(super) struct StreamHandler {
    closes_when_idle: bool,
    wanted: VecDeque<oneshot::Sender<Stream>>,
    arrived: VecDeque<Stream>,
}

impl ConnectionHandler for StreamHandler {
    type FromBehaviour = OpenStream;
    type ToBehaviour = Stream;
    type InboundProtocol = ReadyUpgrade<StreamProtocol>;
    type OutboundProtocol = ReadyUpgrade<StreamProtocol>;
    type InboundOpenInfo = ();
    type OutboundOpenInfo = oneshot::Sender<Stream>;

    fn listen_protocol(&self) -> SubstreamProtocol<Self::InboundProtocol> {
        SubstreamProtocol::new(ReadyUpgrade::new(PROTOCOL), ())
    }

    /// Otherwise only the swarm task closes an idle connection, on request or after a ping timeout.
    fn connection_keep_alive(&self) -> bool {
        !self.closes_when_idle
    }

    fn poll(
        &mut self,
        _: &mut Context<'_>,
    ) -> Poll<ConnectionHandlerEvent<Self::OutboundProtocol, Self::OutboundOpenInfo, Self::ToBehaviour>> {
        if let Some(stream) = self.arrived.pop_front() {
            return Poll::Ready(ConnectionHandlerEvent::NotifyBehaviour(stream));
        }
        if let Some(reply) = self.wanted.pop_front() {
            return Poll::Ready(ConnectionHandlerEvent::OutboundSubstreamRequest {
                protocol: SubstreamProtocol::new(ReadyUpgrade::new(PROTOCOL), reply),
            });
        }
        Poll::Pending
    }

    fn on_behaviour_event(&mut self, OpenStream(reply): OpenStream) {
        self.wanted.push_back(reply);
    }

    fn on_connection_event(
        &mut self,
        event: ConnectionEvent<
            '_,
            Self::InboundProtocol,
            Self::OutboundProtocol,
            Self::InboundOpenInfo,
            Self::OutboundOpenInfo,
        >,
    ) {
        match event {
            ConnectionEvent::FullyNegotiatedInbound(FullyNegotiatedInbound { protocol: stream, .. })
                if self.arrived.len() < MAX_WAITING_STREAMS =>
            {
                self.arrived.push_back(stream)
            }
            ConnectionEvent::FullyNegotiatedOutbound(FullyNegotiatedOutbound { protocol: stream, info: reply }) => {
                // If the requester has timed out, dropping the stream notifies the peer.
                let _ = reply.send(stream);
            }
            // An inbound stream above the limit is dropped, and the peer retries. A failed outbound upgrade drops its
            // `reply`, which notifies the requester.
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn connect(admission: &mut Admission, peer: PeerId, id: usize, address: &str) {
        let address: Multiaddr = address.parse().expect("a multiaddr");
        let endpoint = ConnectedPoint::Dialer { address, role_override: Endpoint::Dialer, port_use: PortUse::New };
        admission.on_swarm_event(FromSwarm::ConnectionEstablished(ConnectionEstablished {
            peer_id: peer,
            connection_id: ConnectionId::new_unchecked(id),
            endpoint: &endpoint,
            failed_addresses: &[],
            other_established: 0,
        }));
    }

    /// Whether another behaviour may dial `peer` at `address`.
    fn may_dial(admission: &mut Admission, peer: PeerId, id: usize, address: &str) -> bool {
        let address = address.parse().expect("a multiaddr");
        let id = ConnectionId::new_unchecked(id);
        admission.handle_pending_outbound_connection(id, Some(peer), &[address], Endpoint::Dialer).is_ok()
    }

    #[test]
    fn a_peer_from_afar_cannot_have_this_node_knock_at_doors_of_its_own_network() {
        let mut admission = Admission::new(&NetworkLimits::default());
        let peer = |n: u8| super::super::identity::to_peer_id(&[n; 32]);
        let relay = super::super::peer_id_text(&[9; 32]);
        connect(&mut admission, peer(1), 1, "/ip4/8.8.8.8/tcp/1");
        connect(&mut admission, peer(2), 2, "/ip4/192.168.1.7/tcp/1");
        connect(&mut admission, peer(3), 3, "/ip4/127.0.0.1/tcp/1");
        connect(&mut admission, peer(4), 4, &format!("/ip4/8.8.4.4/tcp/1/p2p/{relay}/p2p-circuit"));
        let mut id = 10;
        for (host, allowed) in [
            ("8.8.4.4", [true, true, true, true]),
            ("192.168.1.9", [false, true, true, false]),
            ("169.254.169.254", [false, true, true, false]),
            ("127.0.0.1", [false, false, true, false]),
        ] {
            for (n, allowed) in (1..).zip(allowed) {
                id += 1;
                assert_eq!(
                    may_dial(&mut admission, peer(n), id, &format!("/ip4/{host}/tcp/22")),
                    allowed,
                    "{n} {host}"
                );
            }
        }
        // The swarm task's own dials are exempt.
        admission.own_dial(ConnectionId::new_unchecked(99));
        assert!(may_dial(&mut admission, peer(1), 99, "/ip4/127.0.0.1/tcp/22"));
    }

    #[test]
    fn dials_of_other_behaviours_are_bounded_and_their_places_come_back() {
        let mut admission = Admission::new(&NetworkLimits { pending_dials: 3, ..NetworkLimits::default() });
        let peer = super::super::identity::to_peer_id(&[1; 32]);
        let taken = (0..10).filter(|id| may_dial(&mut admission, peer, *id, "/ip4/8.8.8.8/tcp/1")).count();
        assert_eq!(taken, 3);
        connect(&mut admission, peer, 0, "/ip4/8.8.8.8/tcp/1");
        assert!(may_dial(&mut admission, peer, 20, "/ip4/8.8.8.8/tcp/1"));
    }

    #[test]
    fn a_dial_back_beside_a_direct_connection_is_not_kept() {
        let mut admission = Admission::new(&NetworkLimits::default());
        let peer = super::super::identity::to_peer_id(&[1; 32]);
        let address: Multiaddr = "/ip4/8.8.8.8/tcp/1".parse().expect("a multiaddr");
        let dialled = |admission: &mut Admission, id: usize| {
            let id = ConnectionId::new_unchecked(id);
            let handler =
                admission.handle_established_outbound_connection(id, peer, &address, Endpoint::Dialer, PortUse::New);
            handler.expect("it is admitted").connection_keep_alive()
        };
        assert!(dialled(&mut admission, 1), "the first is a connection like any other");
        let relay = super::super::peer_id_text(&[9; 32]);
        connect(&mut admission, peer, 2, &format!("/ip4/8.8.4.4/tcp/1/p2p/{relay}/p2p-circuit"));
        assert!(dialled(&mut admission, 3), "a punched hole takes the place of the circuit");
        connect(&mut admission, peer, 3, "/ip4/8.8.8.8/tcp/1");
        assert!(!dialled(&mut admission, 4));
    }
}

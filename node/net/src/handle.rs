//! Starts the network and provides the handle that controls it.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use tokio::sync::{Semaphore, mpsc, watch};

use super::{
    addr::{Address, AddressError},
    admission::Refusal,
    config::{NetworkConfig, NetworkLimits},
    dial,
    event::{DialError, DialTarget, NetworkEvent, Route, SendError, StartError},
    identity::{PeerKey, peer_of_secret},
    lookups::Discovery,
    meter::WireCount,
    registry::Registry,
    send_queue::Queued,
    status::{DhtKey, Reach},
    swarm::{Command, Driver},
    traffic::Counters,
};

/// A running network: the handle to act, and the events to read.
#[derive(Debug)]
pub struct Network {
    /// Controls the network, which stops when the last clone is dropped.
    pub handle: NetworkHandle,
    /// The events, which must be read. Dropping the receiver stops the network, and it ends once the network has
    /// stopped.
    pub events: mpsc::Receiver<NetworkEvent>,
}

impl Network {
    /// Starts a network in the caller's tokio runtime. A malformed listen address fails here, and one that cannot be
    /// bound is reported as [`NetworkEvent::ListenFailed`].
    pub fn start(config: NetworkConfig) -> Result<Self, StartError> {
        tokio::runtime::Handle::try_current().map_err(|_| StartError::NoRuntime)?;
        let local = peer_of_secret(&config.keypair_secret).ok_or(StartError::Key)?;
        let quic = config.quic && config.psk.is_none();
        let mut listen = Vec::new();
        for text in &config.listen {
            let address = Address::parse(text)?;
            if address.is_quic() && config.psk.is_some() {
                return Err(StartError::QuicWithKey(text.clone()));
            }
            if address.is_quic() && !quic {
                return Err(AddressError::QuicOff { text: text.clone() }.into());
            }
            listen.push((text.clone(), address));
        }
        let announce = config.announce.iter().map(|text| Address::parse(text).map(|address| address.to_text()));
        let announce = announce.collect::<Result<Vec<String>, AddressError>>()?;
        let (event_sender, events) = mpsc::channel(config.limits.event_queue.max(1));
        let (commands, command_receiver) = mpsc::unbounded_channel();
        let registry = Arc::new(Registry::default());
        let driver = Driver::new(&config, listen, event_sender, command_receiver, registry.clone())?;
        let (stopped_sender, stopped) = watch::channel(());
        tokio::spawn(async move {
            driver.run().await;
            // `shutdown` waits for this drop.
            drop(stopped_sender);
        });
        let handle = NetworkHandle {
            local,
            quic,
            private: config.psk.is_some(),
            commands,
            registry,
            dials: Arc::new(Semaphore::new(config.limits.pending_dials)),
            stopped,
            announce: announce.into(),
            limits: Arc::new(config.limits),
        };
        Ok(Self { handle, events })
    }
}

/// Controls a running network. Cheap to clone; only [`NetworkHandle::shutdown`] waits.
#[derive(Clone)]
pub struct NetworkHandle {
    local: PeerKey,
    quic: bool,
    private: bool,
    commands: mpsc::UnboundedSender<Command>,
    registry: Arc<Registry>,
    dials: Arc<Semaphore>,
    stopped: watch::Receiver<()>,
    announce: Arc<[String]>,
    limits: Arc<NetworkLimits>,
}

impl NetworkHandle {
    /// This node's public key.
    #[cfg(test)]
    pub(crate) fn local_peer(&self) -> PeerKey {
        self.local
    }

    /// The addresses that are listened on now: multiaddrs without `/p2p`.
    pub fn listening(&self) -> Vec<String> {
        self.registry.listening()
    }

    /// The addresses to advertise: the configured ones, or else the listen, circuit and confirmed external addresses.
    pub fn announced(&self) -> Vec<String> {
        if !self.announce.is_empty() {
            return self.announce.to_vec();
        }
        let mut addresses = self.listening();
        addresses.extend(self.registry.reach().external.into_iter().filter(|a| Address::parse(a).is_ok()));
        let mut seen = BTreeSet::new();
        addresses.retain(|a| seen.insert(a.clone()));
        addresses
    }

    /// How this node can be reached, and its part in relaying and in the DHT.
    pub fn reach(&self) -> Reach {
        self.registry.reach()
    }

    /// What the session with each connected peer goes over.
    pub fn routes(&self) -> BTreeMap<PeerKey, Route> {
        self.registry.routes()
    }

    /// Whether only nodes with the same pre-shared key can connect.
    pub fn is_private(&self) -> bool {
        self.private
    }

    /// Whether QUIC addresses may be used.
    pub fn quic(&self) -> bool {
        self.quic
    }

    /// How often each limit was hit since the start, by name.
    pub fn limit_hits(&self) -> BTreeMap<&'static str, u64> {
        self.registry.hits.snapshot()
    }

    /// The number of peers at which inbound connections are refused.
    pub fn inbound_limit(&self) -> usize {
        self.limits.max_inbound_peers.min(self.limits.max_peers)
    }

    /// Counts a peer that the caller has sent elsewhere as a hit of the [inbound limit](Self::inbound_limit).
    pub fn count_turned_away(&self) {
        let has_own_limit = self.limits.max_inbound_peers < self.limits.max_peers;
        self.registry.refused(if has_own_limit { Refusal::FullInbound } else { Refusal::Full });
    }

    /// The time since a peer last found no room, if any has.
    pub fn time_since_full(&self) -> Option<Duration> {
        self.registry.last_full().map(|at| at.elapsed())
    }

    /// Sets the banks whose holders are looked up at once, and the private banks to register.
    pub fn discover(&self, discovery: Discovery) {
        let _ = self.commands.send(Command::Discover(discovery));
    }

    /// Sets the public banks to announce and look up in the DHT, at most [`MAX_PUBLISHED`](super::dht::MAX_PUBLISHED).
    /// Without any, this node serves the DHT only if configured to.
    pub fn publish(&self, keys: Vec<DhtKey>) {
        let _ = self.commands.send(Command::Publish(keys));
    }

    /// Sets the public banks whose holders are looked up in the DHT without announcing this node.
    pub fn look_for(&self, keys: Vec<DhtKey>) {
        let _ = self.commands.send(Command::LookFor(keys));
    }

    /// The peers with a session, in the order of their keys.
    pub fn connected(&self) -> Vec<PeerKey> {
        self.registry.connected()
    }

    /// Dials a peer or an address. Unless this fails, `Connected` or `DialFailed` follows. If the peer's own dial wins,
    /// both do, with the harmless [`DialError::AlreadyConnected`].
    pub fn dial(&self, target: DialTarget) -> Result<(), DialError> {
        let (addresses, expected) = dial::parse(&target, self.quic)?;
        let permit = self.dials.clone().try_acquire_owned().map_err(|_| {
            self.registry.hits.dials.fetch_add(1, Relaxed);
            DialError::TooManyDials
        })?;
        self.commands.send(Command::Dial { target, addresses, expected, permit }).map_err(|_| DialError::Stopped)
    }

    /// Queues one frame of 1 to [`MAX_FRAME_BYTES`](super::MAX_FRAME_BYTES) bytes for a connected peer. That it
    /// was queued does not mean that it will arrive: the session may end first.
    pub fn send(&self, peer: PeerKey, frame: Vec<u8>) -> Result<(), SendError> {
        let sent = self.registry.link(&peer).ok_or(SendError::NotConnected)?.push(frame);
        if sent == Err(SendError::Full) {
            self.registry.hits.send_queue.fetch_add(1, Relaxed);
        }
        sent
    }

    /// The size of a peer's send queue, or `None` without a session. Callers can check it before building a frame.
    pub fn queued(&self, peer: &PeerKey) -> Option<Queued> {
        self.registry.link(peer).map(|link| link.queued())
    }

    /// Closes all connections of a peer; `Disconnected` follows if a session was up.
    pub fn close(&self, peer: PeerKey) {
        // Sending a command fails only if the network has stopped, and then every connection is closed.
        let _ = self.commands.send(Command::Close(peer));
    }

    /// Blocks or unblocks a peer. Blocking closes its connections and refuses new ones in both directions. Not
    /// persisted.
    pub fn block(&self, peer: PeerKey, block: bool) {
        let _ = self.commands.send(Command::Block(peer, block));
    }

    /// Byte and frame counts since the start.
    pub fn counters(&self) -> Counters {
        self.registry.counters()
    }

    /// The traffic since the start, with what the transports add to frames.
    pub fn wire_count(&self) -> WireCount {
        self.registry.meter.snapshot()
    }

    /// Stops the network and waits up to two seconds for its tasks. Each peer gets a `Disconnected` if events are still
    /// read, and queued frames are dropped. Calls on other handles then fail or do nothing.
    pub async fn shutdown(mut self) {
        let _ = self.commands.send(Command::Shutdown);
        // Nothing is ever sent, so this ends when the sender is dropped.
        while self.stopped.changed().await.is_ok() {}
    }
}

impl std::fmt::Debug for NetworkHandle {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("NetworkHandle")
            .field("local", &super::peer_id_text(&self.local))
            .field("connected", &self.registry.connected().len())
            .finish_non_exhaustive()
    }
}

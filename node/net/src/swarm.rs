//! The swarm task, which drives libp2p and maintains the peer table without blocking.
//!
//! Frames bypass this task: streams are handed to the per-peer session tasks. Its own events wait in a small outbox
//! until the event queue has capacity.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, VecDeque},
    io::ErrorKind,
    net::{Ipv6Addr, TcpListener},
    pin::pin,
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use folklore_protocol::config::SILENCE_CHECK_MS;
use futures::StreamExt;
use libp2p::{
    Multiaddr, PeerId, Swarm,
    core::{ConnectedPoint, transport::ListenerId},
    identify, mdns,
    metrics::{Metrics, Recorder},
    ping,
    swarm::{ConnectionDenied, ConnectionId, DialError as SwarmDialError, ListenError, SwarmEvent},
};
use tokio::{
    sync::{OwnedSemaphorePermit, mpsc, watch},
    task::{Id, JoinError, JoinSet},
    time::{Instant, sleep_until, timeout, timeout_at},
};
use tracing::{debug, debug_span, info, instrument, warn};

use super::{
    addr::{Address, AddressError, Scope, dialable, is_relayed, scope, tcp_socket, without_peer},
    admission::{InboundStream, Refusal},
    config::{NetworkConfig, NetworkLimits},
    connection::{Activity, Connection},
    dht::Dht,
    dial::{Attempt, transport_error_text},
    event::{DialError, DialTarget, DisconnectReason, NetworkEvent, StartError},
    identity::{PeerKey, from_peer_id, peer_id_text, to_peer_id},
    lookups::Discovery,
    memory_limit::MemoryLimitExceeded,
    reach::Relays,
    registry::Registry,
    rendezvous::Rendezvous,
    session::{Arrival, PeerTask, Request},
    status::{DhtKey, Serving},
    transport::{Behaviour, BehaviourEvent, build_swarm},
};

/// The outbox length at which hints (discovered, found, identified) are dropped. Other events are bounded by the dial
/// limit and the configured listen addresses.
const OUTBOX_HINTS: usize = 256;

/// Inbound streams that may wait for a peer's task. A peer opens one a session.
const ARRIVALS: usize = 4;

/// How long a shutdown waits for a reader to take the last events.
const LAST_EVENTS_TIMEOUT: Duration = Duration::from_millis(500);

/// How long a shutdown waits for connections to close gracefully.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// A request from a handle.
pub(super) enum Command {
    Dial { target: DialTarget, addresses: Vec<Address>, expected: Option<PeerKey>, permit: OwnedSemaphorePermit },
    Close(PeerKey),
    Block(PeerKey, bool),
    Publish(Vec<DhtKey>),
    LookFor(Vec<DhtKey>),
    Discover(Discovery),
    Shutdown,
}

/// A peer that has a connection, or a session task that is still ending.
struct Peer {
    connections: watch::Sender<Vec<Connection>>,
    arrivals: mpsc::Sender<Arrival>,
    session_up: bool,
    /// Dials that have connected and wait for the session.
    dials: Vec<Attempt>,
}

/// The state of the swarm task.
pub(super) struct Driver {
    swarm: Swarm<Behaviour>,
    limits: NetworkLimits,
    dead_after: Duration,
    events: mpsc::Sender<NetworkEvent>,
    /// A failed dial's permit is released only when its event is delivered.
    outbox: VecDeque<(NetworkEvent, Option<OwnedSemaphorePermit>)>,
    commands: mpsc::UnboundedReceiver<Command>,
    request_sender: mpsc::UnboundedSender<Request>,
    requests: mpsc::UnboundedReceiver<Request>,
    registry: Arc<Registry>,
    peers: HashMap<PeerKey, Peer>,
    tasks: JoinSet<()>,
    task_peers: HashMap<Id, PeerKey>,
    lookups: JoinSet<Lookup>,
    attempts: HashMap<ConnectionId, Attempt>,
    listeners: HashMap<ListenerId, String>,
    /// TCP ports that are this node's own.
    ports: BTreeSet<u16>,
    listening: Vec<Multiaddr>,
    relays: Relays,
    dht: Dht,
    rendezvous: Rendezvous,
    /// Whether listen addresses are advertised for circuits, as on a relay without configured external addresses.
    offers_listening: bool,
    /// Whether the external addresses come from the configuration, and so outlast AutoNAT's results.
    has_fixed_addresses: bool,
    /// Addresses dialled from the port that is listened on.
    via: Vec<String>,
    metrics: Option<Arc<Metrics>>,
}

/// The result of a DNS lookup, which runs in a task of its own.
enum Lookup {
    Dial(Attempt),
    Listen { text: String, found: Result<Vec<Multiaddr>, AddressError> },
}

impl Driver {
    pub(super) fn new(
        config: &NetworkConfig,
        listen: Vec<(String, Address)>,
        events: mpsc::Sender<NetworkEvent>,
        commands: mpsc::UnboundedReceiver<Command>,
        registry: Arc<Registry>,
    ) -> Result<Self, StartError> {
        let mut swarm = build_swarm(config, &registry)?;
        for text in &config.announce {
            swarm.add_external_address(Address::parse(text)?.multiaddr_without_peer());
        }
        let (request_sender, requests) = mpsc::unbounded_channel();
        let mut lookups = JoinSet::new();
        for (text, address) in listen {
            lookups.spawn(async move { Lookup::Listen { found: address.resolve().await, text } });
        }
        let relays =
            Relays::new(config.use_relays && config.relay.is_none() && config.announce.is_empty(), registry.clone());
        let dht = Dht::new(config.dht, config.dht_interval, registry.clone());
        registry.change_reach(|reach| {
            reach.external = config.announce.clone();
            reach.serving = config.relay.as_ref().map(|_| Serving::default());
        });
        let via = config.via.iter().filter_map(|text| Some(Address::parse(text).ok()?.to_text())).collect();
        Ok(Self {
            swarm,
            limits: config.limits.clone(),
            dead_after: config.ping_interval.saturating_add(config.ping_timeout),
            events,
            outbox: VecDeque::new(),
            commands,
            request_sender,
            requests,
            registry,
            peers: HashMap::new(),
            tasks: JoinSet::new(),
            task_peers: HashMap::new(),
            lookups,
            attempts: HashMap::new(),
            listeners: HashMap::new(),
            ports: BTreeSet::new(),
            listening: Vec::new(),
            relays,
            dht,
            rendezvous: Rendezvous::new(config.dht_interval),
            offers_listening: config.relay.is_some() && config.announce.is_empty(),
            has_fixed_addresses: config.relay.is_some() || !config.announce.is_empty(),
            via,
            metrics: config.metrics.clone(),
        })
    }

    /// Runs until told to stop, until every handle is gone, or until nobody reads the events any more.
    pub(super) async fn run(mut self) {
        let events = self.events.clone();
        // Frequent enough to notice a dead connection soon after its timeout.
        let every = (self.dead_after / 20).clamp(Duration::from_millis(20), Duration::from_millis(SILENCE_CHECK_MS));
        let mut tick = pin!(sleep_until(Instant::now()));
        loop {
            tokio::select! {
                event = self.swarm.select_next_some() => self.on_swarm_event(event),
                command = self.commands.recv() => match command {
                    None | Some(Command::Shutdown) => break,
                    Some(command) => self.on_command(command),
                },
                Some(request) = self.requests.recv() => self.on_request(request),
                permit = events.reserve(), if !self.outbox.is_empty() => match permit {
                    Ok(permit) => if let Some((event, _permit)) = self.outbox.pop_front() {
                        permit.send(event);
                    },
                    Err(_) => break,
                },
                () = events.closed() => break,
                Some(ended) = self.tasks.join_next_with_id() => self.on_task_ended(ended),
                Some(found) = self.lookups.join_next() => self.on_lookup(found),
                () = &mut tick => {
                    self.close_silent();
                    self.relays.reserve(&mut self.swarm);
                    self.dht.tick(&mut self.swarm.behaviour_mut().dht);
                    self.rendezvous.tick(&mut self.swarm.behaviour_mut().rendezvous);
                    tick.as_mut().reset(self.next_deadline().max(Instant::now() + every));
                    continue;
                }
            }
            // Any event may have brought a deadline forward. The tick finds out, once for a burst of them.
            let soon = Instant::now() + every;
            if soon < tick.deadline() {
                tick.as_mut().reset(soon);
            }
        }
        self.shut_down().await;
    }

    /// When the tick next has work, unless an event comes first.
    fn next_deadline(&self) -> Instant {
        let connections = self.peers.keys().flat_map(|key| self.connections(key));
        let silence = connections
            .filter_map(|it| Instant::now().checked_add(self.dead_after.saturating_sub(it.activity.idle_time())));
        let services = self.relays.next_deadline().into_iter().chain(self.rendezvous.next_deadline());
        silence.chain(services).fold(self.dht.next_deadline(), Instant::min)
    }

    /// Ends every task and closes every connection, gracefully if the peers answer in time.
    async fn shut_down(mut self) {
        // Signals the session tasks to end. Those that cannot deliver their last event are aborted.
        self.peers.clear();
        let ending = async { while self.tasks.join_next().await.is_some() {} };
        let _ = timeout(LAST_EVENTS_TIMEOUT, ending).await;
        self.tasks.shutdown().await;
        self.lookups.shutdown().await;
        for listener in self.listeners.keys() {
            self.swarm.remove_listener(*listener);
        }
        let connected: Vec<PeerId> = self.swarm.connected_peers().copied().collect();
        for peer in connected {
            let _ = self.swarm.disconnect_peer_id(peer);
        }
        let deadline = Instant::now() + CLOSE_TIMEOUT;
        while self.swarm.connected_peers().next().is_some() {
            if timeout_at(deadline, self.swarm.select_next_some()).await.is_err() {
                break;
            }
        }
        for peer in self.registry.connected() {
            self.registry.remove(&peer);
        }
        self.registry.set_listening(Vec::new());
    }

    fn on_command(&mut self, command: Command) {
        match command {
            Command::Dial { target, addresses, expected, permit } => {
                self.lookups
                    .spawn(async move { Lookup::Dial(Attempt::resolve(target, addresses, expected, permit).await) });
            }
            Command::Close(peer) => self.close_all(&peer),
            Command::Publish(keys) => {
                self.dht.publish(&mut self.swarm.behaviour_mut().dht, keys);
                self.update_dht_mode();
            }
            Command::LookFor(keys) => self.dht.look_for(&mut self.swarm.behaviour_mut().dht, keys),
            Command::Discover(discovery) => {
                self.dht.set_lost(discovery.lost_public.clone());
                self.rendezvous.update(&mut self.swarm.behaviour_mut().rendezvous, discovery);
            }
            Command::Block(peer, block) => {
                self.swarm.behaviour_mut().admission.block(to_peer_id(&peer), block);
                if block {
                    self.close_all(&peer);
                }
            }
            Command::Shutdown => {}
        }
    }

    fn on_request(&mut self, request: Request) {
        match request {
            Request::Open { peer, connection, reply } => {
                self.swarm.behaviour_mut().admission.open(to_peer_id(&peer), connection, reply)
            }
            // The session has already reported its reason.
            Request::Close { peer, connection } => self.close(&peer, connection, DisconnectReason::ConnectionClosed),
            Request::Session { peer, up } => {
                self.swarm.behaviour_mut().admission.set_up(to_peer_id(&peer), up);
                if let Some(entry) = self.peers.get_mut(&peer) {
                    entry.session_up = up;
                    if up {
                        entry.dials.clear();
                    }
                }
                if !up {
                    self.retest_reachability(&peer);
                }
            }
        }
    }

    fn retest_reachability(&mut self, lost: &PeerKey) {
        let Some(unconfirmed) = self.relays.on_session_ended(&mut self.swarm, lost) else { return };
        if !self.has_fixed_addresses {
            unconfirmed.iter().for_each(|address| self.swarm.remove_external_address(address));
        }
        self.relays.report(&self.swarm);
        self.update_dht_mode();
    }

    fn on_lookup(&mut self, found: Result<Lookup, JoinError>) {
        match found {
            Ok(Lookup::Dial(attempt)) => self.dial(attempt),
            Ok(Lookup::Listen { text, found: Ok(found) }) => {
                found.into_iter().for_each(|it| self.listen(text.clone(), it))
            }
            Ok(Lookup::Listen { text, found: Err(error) }) => self.listen_failed(text, error.to_string()),
            Err(error) => warn!(%error, "DNS lookup task failed"),
        }
    }

    fn listen(&mut self, text: String, address: Multiaddr) {
        // libp2p sets `SO_REUSEPORT`, so another process on the same port would silently take some of this node's
        // inbound connections. Probe for one first.
        if let Some(asked) =
            tcp_socket(&address).filter(|asked| asked.port() != 0 && !self.ports.contains(&asked.port()))
        {
            // Binding `[::]` would also cover IPv4, which libp2p's socket does not, so probe `[::1]` instead.
            let probe =
                if asked.ip() == Ipv6Addr::UNSPECIFIED { (Ipv6Addr::LOCALHOST, asked.port()).into() } else { asked };
            if let Some(error) = TcpListener::bind(probe).err().filter(|error| error.kind() == ErrorKind::AddrInUse) {
                self.listen_failed(text, error.to_string());
                return;
            }
            self.ports.insert(asked.port());
        }
        match self.swarm.listen_on(address) {
            Ok(id) => _ = self.listeners.insert(id, text),
            Err(error) => self.listen_failed(text, transport_error_text(&error)),
        }
    }

    fn listen_failed(&mut self, address: String, error: String) {
        warn!(address, error, "cannot listen");
        self.outbox.push_back((NetworkEvent::ListenFailed { address, error }, None));
    }

    /// Starts an attempt's next dial, or reports its failure.
    #[instrument(level = "debug", skip_all, fields(peer = attempt.expected().as_ref().map(peer_id_text)))]
    fn dial(&mut self, mut attempt: Attempt) {
        if let Some(peer) = attempt.expected() {
            // libp2p's own check would count a dead connection until it is fully closed.
            if !self.connections(&peer).is_empty() {
                attempt.refuse(DialError::AlreadyConnected(peer));
            } else if self.attempts.values().any(|other| other.expected() == Some(peer)) {
                attempt.refuse(DialError::AlreadyDialing);
            }
        }
        let from_listening = attempt.target.addresses.iter().any(|a| self.is_via(a));
        while let Some(options) = attempt.next(from_listening) {
            let id = options.connection_id();
            self.swarm.behaviour_mut().admission.own_dial(id);
            match self.swarm.dial(options) {
                Ok(()) => {
                    self.attempts.insert(id, attempt);
                    return;
                }
                Err(error) => {
                    self.note_dial_error(&error);
                    attempt.failed(error, |address| self.registry.take_psk_handshake(address));
                }
            }
        }
        let (target, error, permit) = attempt.give_up();
        self.outbox.push_back((NetworkEvent::DialFailed { target, error }, Some(permit)));
    }

    fn is_via(&self, address: &str) -> bool {
        Address::parse(address).is_ok_and(|address| self.via.contains(&address.to_text()))
    }

    /// Counts a dial that a limit refused.
    fn note_dial_error(&self, error: &SwarmDialError) {
        if let SwarmDialError::Denied { cause } = error {
            self.note_denial(cause);
        }
    }

    fn note_denial(&self, cause: &ConnectionDenied) {
        if let Some(refusal) = cause.downcast_ref::<Refusal>() {
            self.registry.refused(*refusal);
        } else if cause.downcast_ref::<MemoryLimitExceeded>().is_some() {
            self.registry.hits.memory.fetch_add(1, Relaxed);
        }
    }

    /// Closes one connection. The session task sees it gone at once, with `reason`, while the transport may take
    /// longer.
    fn close(&mut self, key: &PeerKey, id: ConnectionId, reason: DisconnectReason) {
        if let Some(entry) = self.peers.get(key) {
            entry.connections.send_modify(|list| {
                // If it is closed twice, the first reason stays.
                list.extract_if(.., |c| c.id == id).for_each(|closed| _ = closed.close_reason.set(reason.clone()));
            });
        }
        self.swarm.close_connection(id);
    }

    /// Closes all connections of a peer.
    fn close_all(&mut self, key: &PeerKey) {
        self.connections(key).iter().for_each(|c| self.close(key, c.id, DisconnectReason::ClosedHere));
        // Also closes connections that are not in the table yet.
        self.swarm.behaviour_mut().admission.close_peer(to_peer_id(key));
    }

    fn on_behaviour_event(&mut self, event: BehaviourEvent) {
        match event {
            BehaviourEvent::Admission(stream) => self.on_stream(stream),
            BehaviourEvent::Ping(ping::Event { peer, result: Err(error), .. }) => {
                debug!(%peer, %error, "a ping failed")
            }
            BehaviourEvent::Ping(_) => {}
            BehaviourEvent::Identify(event) => self.on_identify(event),
            BehaviourEvent::Mdns(event) => self.on_mdns(event),
            BehaviourEvent::Relay(event) => self.relays.on_server_event(&self.swarm, event),
            BehaviourEvent::Circuits(event) => self.relays.on_client_event(&self.swarm, event),
            BehaviourEvent::Punching(event) => debug!(?event, "hole punching"),
            BehaviourEvent::Nat(event) => {
                self.relays.on_nat_event(&self.swarm, event);
                self.update_dht_mode();
            }
            BehaviourEvent::DialBack(event) => debug!(?event, "performed an AutoNAT dial-back"),
            BehaviourEvent::Dht(event) => {
                let local = from_peer_id(self.swarm.local_peer_id());
                let is_known = |peer: &PeerKey| local == Some(*peer) || self.peers.contains_key(peer);
                for found in self.dht.on_event(&mut self.swarm.behaviour_mut().dht, event, is_known) {
                    self.hint(found);
                }
            }
            BehaviourEvent::Rendezvous(event) => {
                for found in self.rendezvous.on_event(&mut self.swarm.behaviour_mut().rendezvous, event) {
                    self.hint(found);
                }
            }
        }
    }

    fn on_identify(&mut self, event: identify::Event) {
        let identify::Event::Received { peer_id, connection_id, info } = event else { return };
        let _span = debug_span!("identify", peer = %peer_id).entered();
        let Some(peer) = from_peer_id(&peer_id) else { return };
        let Some(connection) = self.connections(&peer).into_iter().find(|c| c.id == connection_id) else { return };
        let address: Option<Multiaddr> = connection.address.parse().ok();
        let near = address.as_ref().and_then(scope);
        let dialled = address.filter(|_| connection.dialer && !connection.route.is_relayed());
        self.relays.try_directly(&mut self.swarm, peer, &connection, &info.listen_addrs, near);
        self.relays.on_identified(&mut self.swarm, peer, &info, dialled);
        self.dht.on_identified(&mut self.swarm.behaviour_mut().dht, peer, &info, near);
        self.rendezvous.on_identified(&mut self.swarm.behaviour_mut().rendezvous, peer, &info, near);
        let listen_addresses = dialable(info.listen_addrs.iter());
        self.hint(NetworkEvent::Identified { peer, address: connection.address, listen_addresses });
    }

    fn on_swarm_event(&mut self, event: SwarmEvent<BehaviourEvent>) {
        self.record(&event);
        match event {
            SwarmEvent::Behaviour(event) => self.on_behaviour_event(event),
            SwarmEvent::ConnectionEstablished { peer_id, connection_id, endpoint, .. } => {
                self.on_established(peer_id, connection_id, &endpoint)
            }
            SwarmEvent::ConnectionClosed { peer_id, connection_id, cause, .. } => {
                debug!(peer = %peer_id, %connection_id, ?cause, "connection closed");
                if let Some(entry) = from_peer_id(&peer_id).and_then(|key| self.peers.get(&key)) {
                    entry.connections.send_modify(|list| list.retain(|c| c.id != connection_id));
                }
            }
            SwarmEvent::OutgoingConnectionError { connection_id, error, .. } => {
                self.note_dial_error(&error);
                if let Some(mut attempt) = self.attempts.remove(&connection_id) {
                    attempt.failed(error, |address| self.registry.take_psk_handshake(address));
                    self.dial(attempt);
                }
            }
            SwarmEvent::IncomingConnectionError { send_back_addr, error, .. } => {
                debug!(%send_back_addr, %error, "an inbound connection was refused or failed");
                match &error {
                    ListenError::Denied { cause } => self.note_denial(cause),
                    _ => _ = self.registry.hits.failed_handshakes.fetch_add(1, Relaxed),
                }
            }
            SwarmEvent::NewListenAddr { address, listener_id } => self.on_listening(listener_id, &address),
            SwarmEvent::ExpiredListenAddr { address, .. } => {
                let address = without_peer(&address);
                self.listening.retain(|a| *a != address);
                self.publish_listening();
            }
            SwarmEvent::ListenerClosed { listener_id, addresses, reason } => {
                let addresses: Vec<Multiaddr> = addresses.iter().map(without_peer).collect();
                self.listening.retain(|a| !addresses.contains(a));
                self.publish_listening();
                let error = reason.map_or_else(|error| error.to_string(), |()| "the listener closed".to_owned());
                self.relays.on_listener_closed(&self.swarm, &listener_id, &error);
                if let Some(text) = self.listeners.remove(&listener_id) {
                    self.listen_failed(text, error);
                }
            }
            SwarmEvent::ExternalAddrConfirmed { .. } | SwarmEvent::ExternalAddrExpired { .. } => {
                // libp2p pushes only changes of the listen addresses.
                let peers = self.peers.keys().map(to_peer_id);
                self.swarm.behaviour_mut().identify.push(peers);
                self.relays.report(&self.swarm);
                self.update_dht_mode();
            }
            SwarmEvent::ListenerError { error, .. } => warn!(%error, "a listener reports an error"),
            _ => {}
        }
    }

    fn on_listening(&mut self, listener: ListenerId, address: &Multiaddr) {
        let address = without_peer(address);
        info!(%address, "listening");
        if !self.listening.contains(&address) {
            self.listening.push(address.clone());
        }
        self.publish_listening();
        if is_relayed(&address) {
            return; // No address of the configuration.
        }
        // Circuit addresses start with the relay's address. Loopback is advertised only if it was configured
        // explicitly.
        let asked = self.listeners.get(&listener).and_then(|text| Address::parse(text).ok());
        let exactly = asked.is_some_and(|asked| asked.has_host_of(&address));
        if self.offers_listening && (exactly || scope(&address) != Some(Scope::Loopback)) {
            self.swarm.add_external_address(address.clone());
        }
        self.update_dht_mode();
        self.outbox.push_back((NetworkEvent::Listening { address: address.to_string() }, None));
    }

    fn connections(&self, peer: &PeerKey) -> Vec<Connection> {
        self.peers.get(peer).map(|entry| entry.connections.borrow().clone()).unwrap_or_default()
    }

    fn on_established(&mut self, id: PeerId, connection: ConnectionId, endpoint: &ConnectedPoint) {
        // The behaviour admits ed25519 keys only.
        let Some(key) = from_peer_id(&id) else { return };
        let address = match endpoint {
            ConnectedPoint::Dialer { address, .. } => address,
            // The remote address of an inbound circuit is only a peer id, whereas the local one names the relay.
            ConnectedPoint::Listener { local_addr, .. } if is_relayed(local_addr) => local_addr,
            ConnectedPoint::Listener { send_back_addr, .. } => send_back_addr,
        };
        let attempt = self.attempts.remove(&connection);
        self.registry.take_psk_handshake(address);
        let punched = attempt.is_none() && self.connections(&key).iter().any(|c| c.route.is_relayed());
        let connection = Connection {
            id: connection,
            address: without_peer(address).to_string(),
            dialer: endpoint.is_dialer(),
            route: self.relays.route_of(&key, address, endpoint.is_dialer(), punched),
            activity: Activity::now(),
            close_reason: Arc::default(),
        };
        debug!(peer = %id, address = connection.address, dialer = connection.dialer, "connection established");
        self.swarm.behaviour_mut().admission.set_live(id, true);
        self.swarm.behaviour_mut().ping.watch(id, connection.id, connection.activity.clone());
        if let Some(peer) = self.peers.get_mut(&key) {
            peer.connections.send_modify(|list| list.push(connection));
            peer.dials.extend(attempt.filter(|_| !peer.session_up));
        } else {
            self.spawn(key, watch::Sender::new(vec![connection]), false, attempt.into_iter().collect());
        }
    }

    /// Starts a peer's session task and enters the peer in the table.
    fn spawn(
        &mut self,
        peer: PeerKey,
        connections: watch::Sender<Vec<Connection>>,
        session_up: bool,
        dials: Vec<Attempt>,
    ) {
        let (arrivals, arrived) = mpsc::channel(ARRIVALS);
        let task = PeerTask {
            peer,
            connections: connections.subscribe(),
            arrivals: arrived,
            events: self.events.clone(),
            requests: self.request_sender.clone(),
            registry: self.registry.clone(),
            outbound_frames: self.limits.outbound_frames,
            outbound_bytes: self.limits.outbound_bytes,
        };
        self.task_peers.insert(self.tasks.spawn(task.run()).id(), peer);
        self.peers.insert(peer, Peer { connections, arrivals, session_up, dials });
    }

    /// A session task ends when its peer has no connection. If one has appeared since, a new task starts only now, so
    /// that the events of two sessions never overlap.
    fn on_task_ended(&mut self, ended: Result<(Id, ()), JoinError>) {
        let id = match ended {
            Ok((id, ())) => id,
            Err(error) => {
                warn!(%error, "peer session task failed");
                error.id()
            }
        };
        let Some((key, peer)) = self.task_peers.remove(&id).and_then(|key| self.peers.remove_entry(&key)) else {
            return;
        };
        if !peer.connections.borrow().is_empty() {
            return self.spawn(key, peer.connections, peer.session_up, peer.dials);
        }
        for Attempt { target, permit, .. } in peer.dials {
            self.outbox.push_back((NetworkEvent::DialFailed { target, error: DialError::NoSession }, Some(permit)));
        }
        self.registry.remove(&key);
        self.relays.gone(&key);
        self.dht.gone(&key);
        self.rendezvous.gone(&mut self.swarm.behaviour_mut().rendezvous, &key);
        let admission = &mut self.swarm.behaviour_mut().admission;
        admission.set_up(to_peer_id(&key), false);
        admission.set_live(to_peer_id(&key), false);
    }

    fn on_stream(&mut self, inbound: InboundStream) {
        let Some(peer) = from_peer_id(&inbound.peer).and_then(|key| self.peers.get(&key)) else {
            return;
        };
        // If the queue is full, the stream is dropped unacknowledged and the peer retries.
        if peer.arrivals.try_send((inbound.connection, inbound.stream)).is_err() {
            debug!(peer = %inbound.peer, "dropped an inbound stream");
        }
    }

    /// Closes connections that have received nothing for too long.
    fn close_silent(&mut self) {
        let mut silent = Vec::new();
        for (key, peer) in &self.peers {
            let connections = peer.connections.borrow();
            silent
                .extend(connections.iter().filter(|c| c.activity.idle_time() > self.dead_after).map(|c| (*key, c.id)));
        }
        for (key, id) in silent {
            info!(peer = peer_id_text(&key), "peer timed out; closing the connection");
            self.close(&key, id, DisconnectReason::Silent);
        }
    }

    fn on_mdns(&mut self, event: mdns::Event) {
        let mdns::Event::Discovered(found) = event else { return };
        let mut peers = BTreeMap::<PeerKey, Vec<Multiaddr>>::new();
        for (peer, address) in found.iter().filter_map(|(id, address)| Some((from_peer_id(id)?, address))) {
            peers.entry(peer).or_default().push(without_peer(address));
        }
        for (peer, addresses) in peers {
            let addresses = dialable(addresses.iter());
            if !addresses.is_empty() {
                self.hint(NetworkEvent::Discovered { peer, addresses });
            }
        }
    }

    /// Records an event in libp2p's metrics, without addresses that peers can make up: each kind would add a series.
    fn record(&self, event: &SwarmEvent<BehaviourEvent>) {
        let Some(metrics) = &self.metrics else { return };
        match event {
            SwarmEvent::NewExternalAddrCandidate { .. } => {}
            SwarmEvent::Behaviour(event) => match event {
                BehaviourEvent::Ping(event) => metrics.record(event),
                BehaviourEvent::Relay(event) => metrics.record(event),
                BehaviourEvent::Punching(event) => metrics.record(event),
                BehaviourEvent::Dht(event) => metrics.record(event),
                BehaviourEvent::Identify(identify::Event::Received { peer_id, connection_id, info }) => {
                    let mut info = info.clone();
                    info.listen_addrs.retain(|a| Address::from_multiaddr(a).is_ok());
                    if Address::from_multiaddr(&info.observed_addr).is_err() {
                        info.observed_addr = Multiaddr::empty();
                    }
                    let (peer_id, connection_id) = (*peer_id, *connection_id);
                    metrics.record(&identify::Event::Received { peer_id, connection_id, info });
                }
                BehaviourEvent::Identify(event) => metrics.record(event),
                _ => {}
            },
            event => metrics.record(event),
        }
    }

    fn update_dht_mode(&mut self) {
        let is_reachable = !self.listening.is_empty() || self.swarm.external_addresses().next().is_some();
        self.dht.update_mode(&mut self.swarm.behaviour_mut().dht, is_reachable);
    }

    fn publish_listening(&self) {
        let texts = self.listening.iter().map(ToString::to_string).collect();
        self.registry.set_listening(texts);
    }

    /// Queues an event that may be dropped if the reader is slow.
    fn hint(&mut self, event: NetworkEvent) {
        if self.outbox.len() < OUTBOX_HINTS {
            self.outbox.push_back((event, None));
        }
    }
}

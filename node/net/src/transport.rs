//! Builds the libp2p swarm: transports, stream limits and behaviours.

use std::{num::NonZeroU32, sync::Arc, time::Duration};

use folklore_protocol::config::DIAL_TIMEOUT_MS;
use libp2p::{
    PeerId, Swarm, Transport, autonat,
    core::{
        ConnectedPoint,
        muxing::StreamMuxerBox,
        transport::{Boxed, timeout::TransportTimeout},
        upgrade,
    },
    dcutr, identify,
    identity::Keypair,
    mdns, noise,
    pnet::{PnetConfig, PnetError},
    quic, relay,
    swarm::{self, NetworkBehaviour, behaviour::toggle::Toggle},
    tcp, yamux,
};
use rand_chacha::{ChaCha20Rng, rand_core::SeedableRng};

use super::{
    admission::{Admission, PROTOCOL},
    candidates::NatTester,
    coalesce::Coalescing,
    config::{NetworkConfig, RelayLimits},
    dht,
    dns::Resolving,
    event::StartError,
    identity::keypair,
    keep_alive::KeepAlive,
    memory_limit::MemoryLimit,
    meter::Metered,
    registry::Registry,
    rendezvous,
    write_timeout::WriteTimeout,
};

/// Inbound streams of one connection that may be under negotiation: ours, ping, identify and its push, relay, AutoNAT, DHT.
const NEGOTIATING_STREAMS: usize = 32;

/// Streams of one Yamux connection, both directions together. Four are in use in normal times; circuits and queries of the DHT
/// come on top.
const YAMUX_STREAMS: usize = 128;

/// How long a transport may take from the first packet to the end of the handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_millis(DIAL_TIMEOUT_MS);

/// Changed addresses are pushed, so this only repairs a lost push.
const IDENTIFY_INTERVAL: Duration = Duration::from_secs(3600);

/// The circuit requests that a relay takes from one peer: a burst, and the time in which one more is allowed. Requests
/// for absent peers count, so this covers a node that redials 128 sleeping members every 30 s.
const REQUESTS_PER_PEER: (NonZeroU32, Duration) = (NonZeroU32::new(256).unwrap(), Duration::from_millis(200));

/// The same for one IP address, which a whole office may share. It also bounds that address's reservation requests.
const REQUESTS_PER_IP: (NonZeroU32, Duration) = (NonZeroU32::new(2048).unwrap(), Duration::from_millis(10));

#[derive(NetworkBehaviour)]
pub(super) struct Behaviour {
    // First, so that they refuse before the others prepare anything.
    pub(super) admission: Admission,
    pub(super) memory: MemoryLimit,
    pub(super) ping: KeepAlive,
    pub(super) identify: identify::Behaviour,
    pub(super) mdns: Toggle<mdns::tokio::Behaviour>,
    pub(super) relay: Toggle<relay::Behaviour>,
    pub(super) circuits: relay::client::Behaviour,
    pub(super) punching: dcutr::Behaviour,
    pub(super) nat: NatTester,
    pub(super) dial_back: Toggle<autonat::v2::server::Behaviour>,
    pub(super) dht: dht::Kademlia,
    pub(super) rendezvous: dht::Kademlia,
}

/// Builds a swarm that is not listening yet.
pub(super) fn build_swarm(config: &NetworkConfig, registry: &Arc<Registry>) -> Result<Swarm<Behaviour>, StartError> {
    let keypair = keypair(&config.keypair_secret).ok_or(StartError::Key)?;
    let local = keypair.public().to_peer_id();

    let mdns = config.mdns.then(|| mdns::tokio::Behaviour::new(mdns::Config::default(), local));
    let mdns = mdns.transpose().map_err(|error| StartError::Mdns(error.to_string()))?;
    let identify = identify::Behaviour::new(
        identify::Config::new(PROTOCOL.to_string(), keypair.public())
            .with_agent_version(concat!("folklore/", env!("CARGO_PKG_VERSION")).to_owned())
            .with_interval(IDENTIFY_INTERVAL)
            .with_push_listen_addr_updates(true)
            // Only the caller's address book stores peers' addresses.
            .with_cache_size(0)
            .with_hide_listen_addrs(!config.announce.is_empty()),
    );
    let nat = autonat::v2::client::Config::default().with_probe_interval(config.nat_interval);
    let (relayed, circuits) = relay::client::new(local);
    let behaviour = Behaviour {
        admission: Admission::new(&config.limits),
        memory: MemoryLimit::new(config.limits.memory_bytes),
        ping: KeepAlive::new(config.ping_interval, config.ping_timeout),
        identify,
        mdns: mdns.into(),
        relay: config.relay.as_ref().map(|limits| relay::Behaviour::new(local, relay_config(limits))).into(),
        circuits,
        punching: dcutr::Behaviour::new(local),
        nat: NatTester::new(random()?, nat),
        dial_back: config.relay.as_ref().map(|_| autonat::v2::server::Behaviour::default()).into(),
        dht: dht::behaviour(local),
        rendezvous: rendezvous::behaviour(local, config.dht || config.relay.is_some()),
    };
    let transport = transports(config, &keypair, relayed, registry.clone())?;
    let settings = swarm::Config::with_tokio_executor().with_max_negotiating_inbound_streams(NEGOTIATING_STREAMS);
    Ok(Swarm::new(transport, behaviour, local, settings))
}

type Transports = Boxed<(PeerId, StreamMuxerBox)>;

/// TCP with the optional pre-shared key, QUIC if enabled, and relay circuits over both. Behaviours dial through these
/// too, so a disabled transport is left out entirely.
fn transports(
    config: &NetworkConfig,
    keypair: &Keypair,
    relayed: relay::client::Transport,
    registry: Arc<Registry>,
) -> Result<Transports, StartError> {
    let noise = || noise::Config::new(keypair).map_err(|error| StartError::Transport(error.to_string()));
    let mut muxer = yamux::Config::default();
    muxer.set_max_num_streams(YAMUX_STREAMS);
    let stall_after = config.ping_interval.saturating_add(config.ping_timeout);
    let tcp_meter = registry.meter.clone();
    let quic_meter = registry.meter.clone();
    let tcp = tcp::tokio::Transport::new(tcp::Config::default().nodelay(true))
        .map(move |stream, _| WriteTimeout::new(Metered::tcp(stream, tcp_meter), stall_after));
    let mut transport: Transports = match config.psk {
        None => tcp
            .map(|stream, _| Coalescing::new(stream))
            .upgrade(upgrade::Version::V1Lazy)
            .authenticate(noise()?)
            .multiplex(muxer.clone())
            .map(|(peer, muxer), _| (peer, StreamMuxerBox::new(muxer)))
            .boxed(),
        Some(key) => tcp
            .and_then(move |stream, point| {
                let registry = registry.clone();
                async move {
                    let stream = PnetConfig::new(key).handshake(stream).await?;
                    // Only nonces have been exchanged. With different keys, both sides now read garbage and usually
                    // time out.
                    if let ConnectedPoint::Dialer { address, .. } = &point {
                        registry.note_psk_handshake(address);
                    }
                    Ok::<_, PnetError>(Coalescing::new(stream))
                }
            })
            .upgrade(upgrade::Version::V1Lazy)
            .authenticate(noise()?)
            .multiplex(muxer.clone())
            .map(|(peer, muxer), _| (peer, StreamMuxerBox::new(muxer)))
            .boxed(),
    };
    if config.quic && config.psk.is_none() {
        // Opens no socket until a QUIC address is listened on or dialled.
        transport = quic::tokio::Transport::new(quic_config(config, keypair))
            .map(move |(peer, muxer), _| (peer, StreamMuxerBox::new(Metered::quic(muxer, quic_meter))))
            .or_transport(transport)
            .map(|either, _| either.into_inner())
            .boxed();
    }
    // Circuits have their own end-to-end handshake, so a relay cannot read them.
    let relayed = relayed
        .upgrade(upgrade::Version::V1Lazy)
        .authenticate(noise()?)
        .multiplex(muxer)
        .map(|(peer, muxer), _| (peer, StreamMuxerBox::new(muxer)));
    let transport = relayed.or_transport(Resolving::new(transport)).map(|either, _| either.into_inner());
    Ok(TransportTimeout::new(transport, HANDSHAKE_TIMEOUT).boxed())
}

/// Pings keep a connection open, so QUIC's own keep-alive is due only once a ping is late. A peer that negotiates a
/// shorter idle timeout sends keep-alives to match.
fn quic_config(config: &NetworkConfig, keypair: &Keypair) -> quic::Config {
    let dead_after = config.ping_interval.saturating_add(config.ping_timeout);
    let mut quic = quic::Config::new(keypair);
    quic.max_idle_timeout = u32::try_from(dead_after.as_millis()).unwrap_or(u32::MAX);
    quic.keep_alive_interval = Duration::from_millis(quic.max_idle_timeout.into()) * 3 / 4;
    quic
}

/// The source of AutoNAT nonces. A peer that guesses one can fake a dial-back.
fn random() -> Result<ChaCha20Rng, StartError> {
    let mut seed = [0; 32];
    getrandom::fill(&mut seed).map_err(|error| StartError::Transport(format!("no randomness: {error}")))?;
    Ok(ChaCha20Rng::from_seed(seed))
}

fn relay_config(limits: &RelayLimits) -> relay::Config {
    relay::Config {
        max_reservations: limits.reservations,
        max_circuits: limits.circuits,
        max_circuits_per_peer: limits.circuits_per_peer,
        // libp2p panics over more than 2^32 seconds.
        max_circuit_duration: limits.circuit_time.min(Duration::from_secs(u64::from(u32::MAX))),
        max_circuit_bytes: limits.circuit_bytes,
        // libp2p's own rates allow one request in two minutes, which redials use up.
        circuit_src_rate_limiters: Vec::new(),
        reservation_rate_limiters: Vec::new(),
        ..relay::Config::default()
    }
    .circuit_src_per_peer(REQUESTS_PER_PEER.0, REQUESTS_PER_PEER.1)
    .circuit_src_per_ip(REQUESTS_PER_IP.0, REQUESTS_PER_IP.1)
    .reservation_rate_per_peer(REQUESTS_PER_PEER.0, REQUESTS_PER_PEER.1)
    .reservation_rate_per_ip(REQUESTS_PER_IP.0, REQUESTS_PER_IP.1)
}

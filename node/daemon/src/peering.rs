//! Starts the network of a daemon.

use std::{net::Ipv4Addr, time::Duration};

use folklore_config::{Home, SWARM_KEY, UpOptions};
use folklore_net::{Address, Network, NetworkConfig, NetworkEvent, NetworkHandle, Scope, read_psk};
use folklore_protocol::Keypair;
use folklore_stats::Metrics;
use folklore_store::storage::bank::Store;
use tokio::sync::mpsc;

use super::error::{DaemonError, blocking, system};

/// The store setting with the default listen port, which peers remember.
const PORT: &str = "listen-port";
/// The store setting that is present once the default address has been every interface.
const OPENED: &str = "listen-opened";
const OPENING_WARNING: &str = "this node listens for peers on every interface, because of mdns or a relay in via. \
    Up to release 0.0.2 these left it on loopback: to go back, set network.listen = [\"127.0.0.1:0\"]";
/// The pre-shared key of a private network, if the home has one.
/// Lets the system choose a free port.
const ANY_PORT: u16 = 0;
const LISTEN_WAIT: Duration = Duration::from_secs(5);

/// Returns once the network listens.
pub(crate) async fn start(
    home: &Home,
    options: &UpOptions,
    key: &Keypair,
    store: &Store,
    metrics: &Metrics,
) -> Result<Network, DaemonError> {
    let by_default = options.listen.is_empty() && !options.no_listen;
    let mut config = NetworkConfig::new(key.seed());
    let key_file = options.psk.clone().or(Some(home.dir().join(SWARM_KEY)).filter(|file| file.exists()));
    config.psk = key_file.map(|path| read_psk(&path)).transpose()?;
    if config.psk.is_some() {
        tracing::info!("a pre-shared key is in use: only nodes with the same one can connect, and QUIC is off");
    }
    config.mdns = options.mdns;
    config.quic = options.quic && config.psk.is_none();
    config.announce = options.announce.clone();
    config.relay = options.relay.then(|| options.relay_limits.clone());
    config.use_relays = options.use_relays;
    config.via = options.via.clone();
    config.dht = options.dht;
    config.limits = options.limits.clone();
    let port = previous_port(store);
    config.listen = if by_default { vec![default_listen(options, port)] } else { options.listen.clone() };
    config.metrics = Some(metrics.libp2p());
    if needs_open_port(options) && config.listen.iter().all(|address| is_loopback(address)) && !options.no_listen {
        tracing::warn!("mDNS and hole punching cannot use a loopback address: omit --listen, or give 0.0.0.0:PORT");
    }
    let is_opened = by_default && needs_open_port(options) && store.setting(OPENED).is_none();
    // Only a home that has listened by default before has a port.
    warn_of_opening(home, is_opened && store.setting(PORT).is_some());
    let network = match start_listening(config.clone()).await {
        // Checking the port beforehand would not suffice, because another process can take it after the check.
        Err(DaemonError::Listen { .. }) if by_default && port != ANY_PORT => {
            tracing::warn!(port, "the previous port for peers is unavailable, so this node takes a free one");
            config.listen = vec![default_listen(options, ANY_PORT)];
            start_listening(config).await?
        }
        started => started?,
    };
    if by_default {
        let (store, handle) = (store.clone(), network.handle.clone());
        // A thread keeps sled's write buffers, megabytes of them, until it ends, and the runtime's own never do.
        blocking("save the listen port", move || {
            remember_port(&store, &handle);
            if is_opened && let Err(error) = store.set_setting(OPENED, &[1]) {
                tracing::warn!(%error, "cannot save that the node listens on every interface");
            }
        })
        .await?;
    }
    Ok(network)
}

/// A background daemon's log is rarely read, so `up`, `status` and `doctor` repeat the warning until the next start.
fn warn_of_opening(home: &Home, is_due: bool) {
    if is_due {
        tracing::warn!("{OPENING_WARNING}");
    }
    if let Err(error) = home.set_listening_warning(is_due.then_some(OPENING_WARNING)) {
        tracing::warn!(%error, "cannot update the warning about the listen address");
    }
}

/// mDNS advertises only an interface's own addresses, and libp2p does not dial other machines from a loopback port.
fn needs_open_port(options: &UpOptions) -> bool {
    options.mdns || options.via.iter().any(|relay| !is_loopback(relay))
}

fn is_loopback(address: &str) -> bool {
    Address::parse(address).is_ok_and(|address| address.scope() == Scope::Loopback)
}

/// Loopback unless an option needs every interface.
fn default_listen(options: &UpOptions, port: u16) -> String {
    let host = if needs_open_port(options) { Ipv4Addr::UNSPECIFIED } else { Ipv4Addr::LOCALHOST };
    format!("/ip4/{host}/tcp/{port}")
}

fn previous_port(store: &Store) -> u16 {
    store.setting(PORT).and_then(|bytes| bytes.try_into().ok()).map_or(ANY_PORT, u16::from_le_bytes)
}

fn remember_port(store: &Store, network: &NetworkHandle) {
    let port = network.listening().iter().find_map(|a| a.rsplit_once("/tcp/")?.1.parse::<u16>().ok());
    if let Some(port) = port
        && store.setting(PORT).as_deref() != Some(&port.to_le_bytes())
        && let Err(error) = store.set_setting(PORT, &port.to_le_bytes())
    {
        tracing::warn!(%error, "cannot save the listen port");
    }
}

/// Starts a network, and waits until its listeners are up. Other events are passed on in order.
async fn start_listening(config: NetworkConfig) -> Result<Network, DaemonError> {
    let addresses = config.listen.len();
    let mut network = Network::start(config)?;
    let (sender, events) = mpsc::channel(1024);
    let mut listening = 0;
    let deadline = tokio::time::Instant::now() + LISTEN_WAIT;
    while listening < addresses {
        let Ok(event) = tokio::time::timeout_at(deadline, network.events.recv()).await else { break };
        match event {
            Some(NetworkEvent::Listening { address }) => {
                tracing::info!(address, "listening");
                listening += 1;
            }
            Some(NetworkEvent::ListenFailed { address, error }) => {
                return Err(DaemonError::Listen { address, reason: error });
            }
            Some(other) => {
                let _ = sender.try_send(other);
            }
            None => return Err(system("the network stopped while starting")),
        }
    }
    let mut rest = std::mem::replace(&mut network.events, events);
    tokio::spawn(async move {
        while let Some(event) = rest.recv().await {
            if sender.send(event).await.is_err() {
                break;
            }
        }
    });
    Ok(network)
}

//! The `network` section, and the options with which a daemon runs.

pub(crate) mod embedder;
pub(crate) mod prices;
pub(crate) mod sections;

use std::{
    net::{Ipv4Addr, SocketAddr},
    path::PathBuf,
    time::Duration,
};

use folklore_embedding::EmbedderOptions;
use folklore_net::{Address, AddressError, NetworkLimits, RelayLimits};
use serde::Deserialize;

pub(crate) use self::{
    embedder::EmbedderKeys,
    prices::{PriceSettings, Prices},
    sections::{
        BankSettings, DEFAULT_BANK_NAME, GatewaySettings, HookSettings, LogSettings, MailboxSettings, McpSettings,
        NodeSettings, PrecedentSettings, RecallSettings, ServeSettings, ThreadSettings, TokenSettings,
    },
};
use super::{declare::section, induction::InductionOptions, kind::Kind};

/// How a daemon is to run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UpOptions {
    /// Addresses to listen on for peers; empty: a port on loopback, the same as last time if it is free.
    pub listen: Vec<String>,
    /// Addresses that others are told, in tickets too, instead of those listened on; empty: the ones listened on.
    pub announce: Vec<String>,
    /// Listen nowhere: others reach this node through relays, or not at all.
    pub no_listen: bool,
    /// Addresses of peers to dial for ever. Others are found through them.
    pub peers: Vec<String>,
    /// Addresses of relays through which this node wants to be reached: dialled for ever as well.
    pub via: Vec<String>,
    /// Whether to be a relay for others.
    pub relay: bool,
    /// Whether to be reachable through relays as long as nobody has shown that it can be reached directly.
    pub use_relays: bool,
    /// Whether to serve the DHT of public banks even without one.
    pub dht: bool,
    /// Whether members of a bank are told where the others are, and dialled when a peer tells of them.
    pub introduces: bool,
    /// Whether QUIC addresses may be used; not with a pre-shared key.
    pub quic: bool,
    /// A file with the pre-shared key of a private network; none: `swarm.key` in the data directory, if there is one.
    pub psk: Option<PathBuf>,
    /// Upper bounds on connections and memory.
    pub limits: NetworkLimits,
    /// Upper bounds of what is relayed for others.
    pub relay_limits: RelayLimits,
    /// Address of the local HTTP API; loopback only. Port 0 takes any free port.
    pub http: SocketAddr,
    /// Whether to look for peers, and be found, on the local network.
    pub mdns: bool,
    /// A second embedder; what it leaves out, the home's settings may say.
    pub embedder: EmbedderOptions,
    /// The model that draws lessons; what it leaves out, the home's settings may say.
    pub induction: InductionOptions,
    /// Use the built-in embedder only, whatever the home's settings say.
    pub builtin_only: bool,
    /// Whether peers that share a bank are shown, redacted, what agents here recall lessons for, so that what is near to it is
    /// fetched first.
    pub fetch_near: bool,
}

impl Default for UpOptions {
    fn default() -> Self {
        let http = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        Self {
            listen: Vec::new(),
            announce: Vec::new(),
            no_listen: false,
            peers: Vec::new(),
            via: Vec::new(),
            relay: false,
            use_relays: true,
            dht: false,
            introduces: true,
            quic: true,
            psk: None,
            limits: NetworkLimits::default(),
            relay_limits: RelayLimits::default(),
            http,
            mdns: false,
            embedder: EmbedderOptions::default(),
            induction: InductionOptions::default(),
            builtin_only: false,
            fetch_near: false,
        }
    }
}

/// For each bound that a person can raise, by the name under which hits are counted: the field of the file that does it.
pub const RAISED_BY: [(&str, &str); 6] = [
    ("peers", "limits.max_peers"),
    ("connections_per_peer", "limits.connections_per_peer"),
    ("handshakes", "limits.pending_inbound"),
    ("dials", "limits.pending_dials"),
    ("memory", "limits.memory_mib"),
    ("relay", "relay_limits"),
];

section! {
    /// How the node connects to peers. An address is `host:port` or a libp2p multiaddress.
    #[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
    #[serde(default, deny_unknown_fields)]
    pub struct NetworkSettings {
        /// Where to [accept peers](../guides/networking.md). The default is a free port on loopback, or on every
        /// interface with `mdns` or a `via` beyond loopback.
        #[setting(kind = Kind::Addresses)]
        listen: Vec<String>,
        /// Do not listen. Peers can then reach the node only through relays.
        #[setting(tied_to = &["listen"])]
        pub no_listen: bool,
        /// The addresses to advertise, such as a forwarded port. The default is the listen addresses.
        #[setting(kind = Kind::Addresses)]
        announce: Vec<String>,
        /// Nodes to dial, and to keep dialling.
        #[setting(kind = Kind::Addresses, flag_extends = true)]
        peers: Vec<String>,
        /// Relays through which peers can reach this node.
        #[setting(kind = Kind::Addresses, flag_extends = true)]
        via: Vec<String>,
        /// Act as a relay, and test other nodes' reachability.
        relay: bool,
        /// Be reachable through connected relays until the node is known to be reachable directly.
        #[setting(shown_default = UpOptions::default().use_relays)]
        use_relays: Option<bool>,
        /// Help others find public banks, even if this node has none.
        dht: bool,
        /// Discover nodes on the local network.
        mdns: bool,
        /// Use QUIC besides TCP. A pre-shared key turns it off.
        #[setting(shown_default = UpOptions::default().quic)]
        quic: Option<bool>,
        /// Tell members where other members are, and dial those that peers tell of. If this is off, others still
        /// advertise this node.
        #[setting(shown_default = UpOptions::default().introduces)]
        introduce: Option<bool>,
        /// Fetch the lessons that are related to recent queries first. Peers then see those queries, redacted.
        fetch_near: bool,
        /// The key file of a [private network](../guides/networking.md#private-networks). The default is `swarm.key` in
        /// the data directory, if it exists.
        pub(super) psk: Option<PathBuf>,
        /// The loopback address of the [HTTP API](api.md#http). Port 0 takes any free port.
        #[setting(kind = Kind::Loopback, shown_default = UpOptions::default().http)]
        http: Option<SocketAddr>,
        limits: Limits,
        relay_limits: Relayed,
    }
}

section! {
    /// Overrides [`NetworkLimits`].
    #[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
    #[serde(default, deny_unknown_fields)]
    pub struct Limits {
        /// The most peers that are connected at once.
        #[setting(shown_default = NetworkLimits::default().max_peers)]
        max_peers: Option<usize>,
        /// With this many peers, incoming connections are refused, but the node can still dial.
        #[setting(shown_default = NetworkLimits::default().max_inbound_peers)]
        max_inbound_peers: Option<usize>,
        /// The most connections to one peer.
        #[setting(shown_default = NetworkLimits::default().connections_per_peer)]
        connections_per_peer: Option<usize>,
        /// The most incoming connections whose handshake is not finished.
        #[setting(shown_default = NetworkLimits::default().pending_inbound)]
        pending_inbound: Option<usize>,
        /// The most dials in progress.
        #[setting(shown_default = NetworkLimits::default().pending_dials)]
        pending_dials: Option<usize>,
        /// No new connection is made while the daemon uses more memory than this. The default is 75 % of RAM. Linux
        /// counts the resident heap and stacks, and other systems mapped files too.
        memory_mib: Option<usize>,
    }
}

section! {
    /// Overrides [`RelayLimits`].
    #[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
    #[serde(default, deny_unknown_fields)]
    pub struct Relayed {
        /// The most peers that are reachable through this relay.
        #[setting(shown_default = RelayLimits::default().reservations)]
        reservations: Option<usize>,
        /// The most relayed connections at once.
        #[setting(shown_default = RelayLimits::default().circuits)]
        circuits: Option<usize>,
        /// The most relayed connections of one peer.
        #[setting(shown_default = RelayLimits::default().circuits_per_peer)]
        circuits_per_peer: Option<usize>,
        /// How long a relayed connection lasts before the peers open the next.
        #[setting(shown_default = RelayLimits::default().circuit_time.as_secs())]
        circuit_seconds: Option<u64>,
        /// How much a relayed connection carries, in both directions together.
        #[setting(shown_default = RelayLimits::default().circuit_bytes / 1024)]
        circuit_kib: Option<u64>,
    }
}

/// Why network settings are invalid.
#[derive(Debug, thiserror::Error)]
pub enum NetworkError {
    /// An address does not parse.
    #[error(transparent)]
    Address(#[from] AddressError),
    /// The named limit is 0.
    #[error("{0} is 0, which would prevent all connections: omit it or use a positive number")]
    ZeroLimit(&'static str),
}

impl NetworkSettings {
    /// Refuses invalid addresses, and limits that would prevent all connections.
    pub fn checked(self) -> Result<Self, NetworkError> {
        for address in [&self.listen, &self.announce, &self.peers, &self.via].into_iter().flatten() {
            Address::parse(address)?;
        }
        let limits = [
            ("max_peers", self.limits.max_peers),
            ("max_inbound_peers", self.limits.max_inbound_peers),
            ("connections_per_peer", self.limits.connections_per_peer),
            ("pending_inbound", self.limits.pending_inbound),
            ("pending_dials", self.limits.pending_dials),
            ("memory_mib", self.limits.memory_mib),
        ];
        for (name, limit) in limits {
            if limit == Some(0) {
                return Err(NetworkError::ZeroLimit(name));
            }
        }
        Ok(self)
    }

    /// Fills in what `options` leave at their defaults. A relative `psk` in these settings is resolved against `home`.
    pub fn under(self, mut options: UpOptions, home: &std::path::Path) -> UpOptions {
        if options.listen.is_empty() && !options.no_listen {
            options.no_listen = self.no_listen;
            options.listen = if self.no_listen { Vec::new() } else { self.listen };
        }
        if options.http == UpOptions::default().http {
            set(&mut options.http, self.http);
        }
        if options.announce.is_empty() {
            options.announce = self.announce;
        }
        add_new(&mut options.peers, self.peers);
        add_new(&mut options.via, self.via);
        options.fetch_near |= self.fetch_near;
        options.mdns |= self.mdns;
        options.relay |= self.relay;
        options.dht |= self.dht;
        options.introduces &= self.introduce.unwrap_or(true);
        options.quic &= self.quic.unwrap_or(true);
        options.use_relays &= self.use_relays.unwrap_or(true);
        options.psk = options.psk.or(self.psk.map(|path| home.join(path)));
        self.limits.set(&mut options.limits);
        self.relay_limits.set(&mut options.relay_limits);
        options
    }
}

fn add_new(list: &mut Vec<String>, mut more: Vec<String>) {
    more.retain(|item| !list.contains(item));
    list.extend(more);
}

fn set<T>(field: &mut T, value: Option<T>) {
    if let Some(value) = value {
        *field = value;
    }
}

impl Limits {
    fn set(self, limits: &mut NetworkLimits) {
        set(&mut limits.max_peers, self.max_peers);
        set(&mut limits.max_inbound_peers, self.max_inbound_peers);
        set(&mut limits.connections_per_peer, self.connections_per_peer);
        set(&mut limits.pending_inbound, self.pending_inbound);
        set(&mut limits.pending_dials, self.pending_dials);
        if let Some(mib) = self.memory_mib {
            limits.memory_bytes = Some(mib.saturating_mul(1024 * 1024));
        }
    }
}

impl Relayed {
    fn set(self, limits: &mut RelayLimits) {
        set(&mut limits.reservations, self.reservations);
        set(&mut limits.circuits, self.circuits);
        set(&mut limits.circuits_per_peer, self.circuits_per_peer);
        set(&mut limits.circuit_time, self.circuit_seconds.map(Duration::from_secs));
        set(&mut limits.circuit_bytes, self.circuit_kib.map(|kib| kib.saturating_mul(1024)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use folklore_net::{DialError, LimitHits};

    fn parse(json: &str) -> Result<NetworkSettings, String> {
        let settings: NetworkSettings = serde_json::from_str(json).map_err(|error| error.to_string())?;
        settings.checked().map_err(|error| error.to_string())
    }

    #[test]
    fn sizes_are_converted_and_the_key_file_is_relative_to_the_home() {
        let json = r#"{"psk": "swarm.key", "limits": {"memory_mib": 2048}, "relay_limits": {"circuit_kib": 8192}}"#;
        let options = parse(json).expect("it reads").under(UpOptions::default(), std::path::Path::new("/home/x"));
        assert_eq!(options.limits.max_peers, NetworkLimits::default().max_peers);
        assert_eq!(options.limits.memory_bytes, Some(2 << 30));
        assert_eq!(options.relay_limits, RelayLimits::default());
        assert_eq!(options.psk, Some("/home/x/swarm.key".into()));
    }

    #[test]
    fn a_slip_is_an_error_that_names_it() {
        for (text, named) in [
            (r#"{"max_peers": 3}"#, "max_peers"),
            (r#"{"limits": {"max_piers": 3}}"#, "max_piers"),
            (r#"{"peers": ["nonsense"]}"#, "nonsense"),
            (r#"{"limits": {"max_peers": 0}}"#, "max_peers"),
        ] {
            let error = parse(text).expect_err(text);
            assert!(error.contains(named), "{error}");
        }
    }

    #[test]
    fn the_command_line_comes_on_top() {
        let file = r#"{"listen": ["0.0.0.0:1"], "peers": ["a:1", "c:3"], "relay": true, "quic": false,
                       "introduce": false, "psk": "file.key"}"#;
        let settings = parse(file).expect("it reads");
        let told = UpOptions {
            listen: vec!["0.0.0.0:2".into()],
            peers: vec!["b:2".into()],
            psk: Some("/told.key".into()),
            ..UpOptions::default()
        };
        let options = settings.clone().under(told, std::path::Path::new("/h"));
        assert_eq!(options.listen, ["0.0.0.0:2"]);
        assert_eq!(options.peers, ["b:2", "a:1", "c:3"]);
        assert_eq!(options.psk, Some("/told.key".into()));
        assert!(options.relay && !options.quic && options.use_relays && !options.introduces);
        let hidden = UpOptions { no_listen: true, ..UpOptions::default() };
        assert!(settings.under(hidden, std::path::Path::new("/h")).listen.is_empty());
    }

    #[test]
    fn advice_to_raise_a_limit_names_an_existing_setting() {
        let counted = LimitHits::default().snapshot();
        for (bound, setting) in RAISED_BY {
            assert!(counted.contains_key(bound), "{bound}");
            let text = match setting.split_once('.') {
                Some((group, field)) => format!(r#"{{"{group}": {{"{field}": 7}}}}"#),
                None => format!(r#"{{"{setting}": {{}}}}"#),
            };
            assert!(parse(&text).is_ok(), "{text}");
        }
        for (bound, error) in [("peers", DialError::Full), ("memory", DialError::OutOfMemory)] {
            let setting = RAISED_BY.iter().find(|(name, _)| *name == bound).expect("it can be raised").1;
            assert!(error.to_string().contains(&format!("raise network.{setting} ")), "{error}");
        }
    }
}

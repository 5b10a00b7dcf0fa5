//! Parses and resolves peer addresses.
//!
//! Accepts `HOST:PORT`, `[V6]:PORT`, and the multiaddresses `/(ip4|ip6|dns|dns4|dns6)/X/tcp/N` and `…/udp/N/quic-v1`.
//! An optional `/p2p/ID` suffix names the expected peer, and `/p2p/RELAY/p2p-circuit/p2p/ID` reaches a peer through a
//! relay. Host names use the system resolver, including `/etc/hosts`, outside the swarm task.

use std::{
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use libp2p::{Multiaddr, multiaddr::Protocol};

use super::identity::{PeerKey, from_peer_id, to_peer_id};

/// Maximum length of an address in bytes. A DNS name has at most 253 and a peer id 52.
pub(crate) const MAX_ADDRESS_TEXT: usize = 512;

/// Maximum number of addresses tried per name and per dial.
pub const MAX_ADDRESSES: usize = 16;

/// How long the system resolver may take for one name.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(10);

/// Why an address cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AddressError {
    /// The text has none of the accepted forms.
    #[error("{text:?} is not an address ({why}); write HOST:PORT or /ip4/192.0.2.1/tcp/4001, optionally with /p2p/ID")]
    Malformed {
        /// The text as it was given, shortened.
        text: String,
        /// What is wrong with it.
        why: &'static str,
    },
    /// The address needs QUIC, which is disabled.
    #[error("{text:?} needs QUIC, which is off (always, where a pre-shared key is used); give a TCP address")]
    QuicOff {
        /// The address.
        text: String,
    },
    /// The name has no address, or the resolver failed.
    #[error("cannot resolve {name:?}: {detail}; check the name and this host's resolver")]
    Unresolved {
        /// The host name.
        name: String,
        /// The resolver's error.
        detail: String,
    },
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Host {
    Ip(IpAddr),
    Name { name: String, family: Family },
}

/// The IP versions that a name may resolve to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Family {
    Any,
    V4,
    V6,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Transport {
    Tcp,
    Quic,
}

/// A host, port and transport, optionally with a relay and the expected peer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Address {
    host: Host,
    port: u16,
    transport: Transport,
    /// Set if the host is a relay for the peer.
    relay: Option<PeerKey>,
    peer: Option<PeerKey>,
}

impl Address {
    /// Parses any of the accepted shapes (see the module).
    pub fn parse(text: &str) -> Result<Self, AddressError> {
        let text = text.trim();
        if text.len() > MAX_ADDRESS_TEXT {
            return Err(malformed(text, "it is too long"));
        }
        if text.starts_with('/') {
            let address = text.parse::<Multiaddr>().map_err(|_| malformed(text, "it is not a multiaddr"))?;
            Self::from_multiaddr(&address).map_err(|why| malformed(text, why))
        } else {
            Self::from_host_port(text).map_err(|why| malformed(text, why))
        }
    }

    /// The peer named by a `/p2p/ID` at the end.
    pub fn peer(&self) -> Option<PeerKey> {
        self.peer
    }

    /// The relay through which the peer is reached.
    pub fn relay(&self) -> Option<PeerKey> {
        self.relay
    }

    /// From where the host can be reached. A name is judged by its form, without a lookup.
    pub fn scope(&self) -> Scope {
        let name = match &self.host {
            Host::Ip(ip) => return scope_of(*ip),
            Host::Name { name, .. } => name.trim_end_matches('.').to_lowercase(),
        };
        match name.rsplit('.').next() {
            Some("localhost") => Scope::Loopback,
            Some("local" | "lan" | "internal" | "arpa") => Scope::Private,
            _ if name.contains('.') => Scope::Global,
            _ => Scope::Private,
        }
    }

    /// Whether it is a QUIC address.
    pub(crate) fn is_quic(&self) -> bool {
        self.transport == Transport::Quic
    }

    /// The address as a multiaddr without `/p2p`, a name still unresolved.
    pub fn to_text(&self) -> String {
        self.multiaddr_without_peer().to_string()
    }

    pub(super) fn from_multiaddr(address: &Multiaddr) -> Result<Self, &'static str> {
        let mut parts = address.iter();
        let host = match parts.next() {
            Some(Protocol::Ip4(ip)) => Host::Ip(ip.into()),
            Some(Protocol::Ip6(ip)) => Host::Ip(ip.into()),
            Some(Protocol::Dns(name)) => named(&name, Family::Any)?,
            Some(Protocol::Dns4(name)) => named(&name, Family::V4)?,
            Some(Protocol::Dns6(name)) => named(&name, Family::V6)?,
            _ => return Err("it must begin with /ip4, /ip6, /dns, /dns4 or /dns6"),
        };
        let (port, transport) = match parts.next() {
            Some(Protocol::Tcp(port)) => (port, Transport::Tcp),
            Some(Protocol::Udp(port)) => match parts.next() {
                Some(Protocol::QuicV1) => (port, Transport::Quic),
                _ => return Err("only /quic-v1 may follow /udp/PORT"),
            },
            _ => return Err("expected /tcp/PORT or /udp/PORT/quic-v1 after the host"),
        };
        let named = |part: Option<Protocol<'_>>| match part {
            None => Ok(None),
            Some(Protocol::P2p(id)) => from_peer_id(&id).map(Some).ok_or("its peer id is not of an ed25519 key"),
            Some(_) => Err("only /p2p/ID may follow the port, or /p2p/RELAY/p2p-circuit/p2p/ID"),
        };
        let first = named(parts.next())?;
        let (relay, peer) = match parts.next() {
            None => (None, first),
            Some(Protocol::P2pCircuit) if first.is_some() => (first, named(parts.next())?),
            Some(_) => return Err("only /p2p-circuit may follow /p2p/ID"),
        };
        if parts.next().is_some() {
            return Err("nothing may follow the last /p2p/ID");
        }
        Ok(Self { host, port, transport, relay, peer })
    }

    fn from_host_port(text: &str) -> Result<Self, &'static str> {
        let address = |host, port| Self { host, port, transport: Transport::Tcp, relay: None, peer: None };
        if let Ok(socket) = text.parse::<SocketAddr>() {
            return Ok(address(Host::Ip(socket.ip()), socket.port()));
        }
        let (name, port) = text.rsplit_once(':').ok_or("the port is missing")?;
        let port = port.parse().map_err(|_| "the port is not a number below 65536")?;
        if name.contains(':') {
            return Err("an IPv6 address goes in brackets before the port");
        }
        Ok(address(named(name, Family::Any)?, port))
    }

    /// Whether `address` has literally the same host.
    pub(super) fn has_host_of(&self, address: &Multiaddr) -> bool {
        self.multiaddr_without_peer().iter().next() == address.iter().next()
    }

    pub(super) fn multiaddr_without_peer(&self) -> Multiaddr {
        let host = match &self.host {
            Host::Ip(ip) => Protocol::from(*ip),
            Host::Name { name, family } => match family {
                Family::Any => Protocol::Dns(name.as_str().into()),
                Family::V4 => Protocol::Dns4(name.as_str().into()),
                Family::V6 => Protocol::Dns6(name.as_str().into()),
            },
        };
        self.with_host(host)
    }

    fn with_host(&self, host: Protocol<'_>) -> Multiaddr {
        let base = Multiaddr::empty().with(host);
        let there = match self.transport {
            Transport::Tcp => base.with(Protocol::Tcp(self.port)),
            Transport::Quic => base.with(Protocol::Udp(self.port)).with(Protocol::QuicV1),
        };
        match &self.relay {
            None => there,
            Some(relay) => there.with(Protocol::P2p(to_peer_id(relay))).with(Protocol::P2pCircuit),
        }
    }

    /// Resolves the host to between one and [`MAX_ADDRESSES`] multiaddrs.
    pub(super) async fn resolve(&self) -> Result<Vec<Multiaddr>, AddressError> {
        let (name, family) = match &self.host {
            Host::Ip(_) => return Ok(vec![self.multiaddr_without_peer()]),
            Host::Name { name, family } => (name, *family),
        };
        let unresolved = |detail: String| AddressError::Unresolved { name: name.clone(), detail };
        let lookup = tokio::net::lookup_host((name.as_str(), self.port));
        let found = tokio::time::timeout(RESOLVE_TIMEOUT, lookup)
            .await
            .map_err(|_| unresolved(format!("no answer in {} s", RESOLVE_TIMEOUT.as_secs())))?
            .map_err(|error| unresolved(error.to_string()))?;
        let mut addresses: Vec<Multiaddr> = Vec::new();
        for socket in found.filter(|socket| family == Family::Any || socket.is_ipv4() == (family == Family::V4)) {
            push_new(&mut addresses, self.with_host(Protocol::from(socket.ip())));
        }
        if addresses.is_empty() {
            return Err(unresolved("it has no address of the requested family".to_owned()));
        }
        Ok(addresses)
    }
}

/// `address` with the `/p2p/ID` suffix of `peer`, which replaces any existing suffix.
pub fn with_peer(address: &str, peer: &PeerKey) -> Result<String, AddressError> {
    let parsed = Address::parse(address)?;
    Ok(parsed.multiaddr_without_peer().with(Protocol::P2p(to_peer_id(peer))).to_string())
}

/// The socket address of a TCP listen address.
pub(super) fn tcp_socket(address: &Multiaddr) -> Option<SocketAddr> {
    let mut parts = address.iter();
    let ip = match parts.next()? {
        Protocol::Ip4(ip) => IpAddr::V4(ip),
        Protocol::Ip6(ip) => IpAddr::V6(ip),
        _ => return None,
    };
    match parts.next()? {
        Protocol::Tcp(port) => Some(SocketAddr::new(ip, port)),
        _ => None,
    }
}

/// `address` without a `/p2p/ID` at its end.
pub(super) fn without_peer(address: &Multiaddr) -> Multiaddr {
    let mut address = address.clone();
    if let Some(Protocol::P2p(_)) = address.iter().last() {
        address.pop();
    }
    address
}

/// The valid addresses of an untrusted list, bounded, as text without `/p2p`.
pub(super) fn dialable<'a>(addresses: impl Iterator<Item = &'a Multiaddr>) -> Vec<String> {
    let short = addresses.take(4 * MAX_ADDRESSES).filter(|address| address.as_ref().len() <= MAX_ADDRESS_TEXT);
    let mut texts = Vec::new();
    short.filter_map(|address| Address::from_multiaddr(address).ok()).for_each(|it| push_new(&mut texts, it.to_text()));
    texts
}

/// The [`dialable`] addresses of a peer that is connected within `near`, without those of networks that are closer.
pub(super) fn reachable<'a>(addresses: impl Iterator<Item = &'a Multiaddr>, near: Option<Scope>) -> Vec<Multiaddr> {
    let in_scope = addresses.filter(|address| near.zip(scope(address)).is_some_and(|(near, scope)| near <= scope));
    dialable(in_scope).iter().filter_map(|text| text.parse().ok()).collect()
}

/// Appends an address unless the list has it already or has [`MAX_ADDRESSES`].
pub(super) fn push_new<T: PartialEq>(addresses: &mut Vec<T>, address: T) {
    if addresses.len() < MAX_ADDRESSES && !addresses.contains(&address) {
        addresses.push(address);
    }
}

/// How far an address reaches.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Scope {
    /// This machine.
    Loopback,
    /// A network behind a router: RFC 1918 and 6598, link-local, unique local.
    Private,
    /// The internet.
    Global,
}

/// The scope of an address, or of its relay; global for every name. `None` if it does not start with a host.
pub(super) fn scope(address: &Multiaddr) -> Option<Scope> {
    match address.iter().next()? {
        Protocol::Ip4(ip) => Some(scope_of(ip.into())),
        Protocol::Ip6(ip) => Some(scope_of(ip.into())),
        Protocol::Dns(_) | Protocol::Dns4(_) | Protocol::Dns6(_) => Some(Scope::Global),
        _ => None,
    }
}

fn scope_of(ip: IpAddr) -> Scope {
    let ip = ip.to_canonical();
    let private = match ip {
        IpAddr::V4(ip) => {
            let shared = ip.octets()[0] == 100 && ip.octets()[1] & 0xc0 == 64;
            ip.is_private() || ip.is_link_local() || shared
        }
        IpAddr::V6(ip) => ip.is_unique_local() || ip.is_unicast_link_local(),
    };
    match (ip.is_loopback() || ip.is_unspecified(), private) {
        (true, _) => Scope::Loopback,
        (false, true) => Scope::Private,
        (false, false) => Scope::Global,
    }
}

/// Whether an address starts with a host name.
pub(super) fn is_named(address: &Multiaddr) -> bool {
    matches!(address.iter().next(), Some(Protocol::Dns(_) | Protocol::Dns4(_) | Protocol::Dns6(_)))
}

/// Whether an address goes through a relay.
pub(super) fn is_relayed(address: &Multiaddr) -> bool {
    address.iter().any(|part| part == Protocol::P2pCircuit)
}

fn named(name: &str, family: Family) -> Result<Host, &'static str> {
    let plain = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'.' | b'_');
    if name.is_empty() || name.len() > 253 || !name.bytes().all(plain) {
        return Err("the host is neither an IP address nor a host name");
    }
    Ok(Host::Name { name: name.to_owned(), family })
}

fn malformed(text: &str, why: &'static str) -> AddressError {
    AddressError::Malformed { text: text.chars().take(120).collect(), why }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn text_of(address: &str) -> Result<String, AddressError> {
        Address::parse(address).map(|a| a.to_text())
    }

    #[test]
    fn plain_host_and_port_become_multiaddrs() {
        assert_eq!(text_of("127.0.0.1:4001"), Ok("/ip4/127.0.0.1/tcp/4001".into()));
        assert_eq!(text_of("[::1]:4001"), Ok("/ip6/::1/tcp/4001".into()));
        assert_eq!(text_of(" node-b.example:4001 "), Ok("/dns/node-b.example/tcp/4001".into()));
    }

    #[test]
    fn accepted_multiaddrs_keep_their_form() {
        for text in [
            "/ip4/192.0.2.1/tcp/1",
            "/ip6/2001:db8::1/udp/2/quic-v1",
            "/dns4/a.example/tcp/3",
            "/dns6/a.example/tcp/3",
            "/dns/a.example/udp/3/quic-v1",
        ] {
            assert_eq!(text_of(text).as_deref(), Ok(text));
        }
    }

    #[test]
    fn the_peer_suffix_is_parsed_added_and_replaced() {
        let (one, two) = ([1u8; 32], [2u8; 32]);
        let with_one = with_peer("127.0.0.1:9", &one).expect("it parses");
        assert_eq!(Address::parse(&with_one).expect("it parses").peer(), Some(one));
        let with_two = with_peer(&with_one, &two).expect("it parses");
        assert_eq!(Address::parse(&with_two).expect("it parses").peer(), Some(two));
        assert_eq!(with_two.matches("/p2p/").count(), 1);
        let bare = without_peer(&with_two.parse().expect("it parses"));
        assert_eq!(bare.to_string(), "/ip4/127.0.0.1/tcp/9");
    }

    #[test]
    fn a_peer_behind_a_relay_is_named_with_the_relay() {
        let (relay, peer) = (super::super::peer_id_text(&[1; 32]), super::super::peer_id_text(&[2; 32]));
        let text = format!("/ip4/192.0.2.1/tcp/4001/p2p/{relay}/p2p-circuit/p2p/{peer}");
        let address = Address::parse(&text).expect("it parses");
        assert_eq!((address.relay(), address.peer()), (Some([1; 32]), Some([2; 32])));
        assert_eq!(format!("{}/p2p/{peer}", address.to_text()), text);
        assert_eq!(with_peer(&address.to_text(), &[2; 32]), Ok(text.clone()));
        let whole: Multiaddr = text.parse().expect("a multiaddr");
        assert!(is_relayed(&whole));
        assert_eq!(without_peer(&whole).to_string(), address.to_text());
        assert_eq!(dialable([&whole].into_iter()), [address.to_text()]);
    }

    #[test]
    fn the_scope_of_an_address_is_told_from_its_host() {
        let of = |text: &str| scope(&text.parse().expect("a multiaddr"));
        for (text, wanted) in [
            ("/ip4/127.0.0.1/tcp/1", Scope::Loopback),
            ("/ip6/::1/tcp/1", Scope::Loopback),
            ("/ip6/::ffff:127.0.0.1/tcp/1", Scope::Loopback),
            ("/ip4/10.1.2.3/tcp/1", Scope::Private),
            ("/ip4/100.64.0.1/tcp/1", Scope::Private),
            ("/ip4/169.254.169.254/tcp/80", Scope::Private),
            ("/ip6/fd00::1/tcp/1", Scope::Private),
            ("/ip4/8.8.8.8/udp/1/quic-v1", Scope::Global),
            ("/dns/a.example/tcp/1", Scope::Global),
        ] {
            assert_eq!(of(text), Some(wanted), "{text}");
        }
        assert_eq!(of("/tcp/1"), None);
        let named = ["localhost:1", "Ann.local.:1", "server:1", "a.example:1"];
        let scopes = named.map(|text| Address::parse(text).expect("it parses").scope());
        assert_eq!(scopes, [Scope::Loopback, Scope::Private, Scope::Private, Scope::Global]);
    }

    #[test]
    fn other_shapes_are_refused_with_a_reason() {
        for text in [
            "",
            "host",
            "host:",
            ":1",
            "host:70000",
            "::1:80",
            "a b:80",
            "/ip4/127.0.0.1",
            "/ip4/127.0.0.1/udp/1",
            "/ip4/127.0.0.1/tcp/1/ws",
            "/tcp/1",
            "/dnsaddr/a.example/tcp/1",
            "/unix/x",
            "/ip4/127.0.0.1/tcp/1/p2p-circuit",
            "/ip4/127.0.0.1/tcp/1/p2p/12D3KooWK99VoVxNE7XzyBwXEzW7xhK7Gpv85r9F3V3fyKSUKPH5/p2p-circuit/tcp/1",
            "/ip4/127.0.0.1/tcp/1/p2p/QmYyQSo1c1Ym7orWxLYvCrM2EmxFTANf8wXmmE7DWjhx5N",
        ] {
            assert!(matches!(Address::parse(text), Err(AddressError::Malformed { .. })), "{text}");
        }
        assert!(Address::parse(&"a".repeat(MAX_ADDRESS_TEXT + 1)).is_err());
    }

    #[test]
    fn a_strangers_list_is_filtered_and_bounded() {
        let mut list: Vec<Multiaddr> = vec![
            "/ip4/127.0.0.1/tcp/1/ws".parse().expect("a multiaddr"),
            "/ip4/127.0.0.1/tcp/1".parse().expect("a multiaddr"),
            "/ip4/127.0.0.1/tcp/1".parse().expect("a multiaddr"),
        ];
        for port in 2..100u16 {
            list.push(format!("/ip4/127.0.0.1/tcp/{port}").parse().expect("a multiaddr"));
        }
        let texts = dialable(list.iter());
        assert_eq!(texts.len(), MAX_ADDRESSES);
        assert_eq!(texts.first().map(String::as_str), Some("/ip4/127.0.0.1/tcp/1"));
        assert_eq!(texts.get(1).map(String::as_str), Some("/ip4/127.0.0.1/tcp/2"));
    }

    #[tokio::test]
    async fn a_name_resolves_to_the_wanted_family() {
        let v4 = Address::parse("/dns4/localhost/tcp/7").expect("it parses");
        let found = v4.resolve().await.expect("localhost resolves");
        assert_eq!(found.iter().map(ToString::to_string).collect::<Vec<_>>(), ["/ip4/127.0.0.1/tcp/7"]);
        let none = Address::parse("name.invalid:7").expect("it parses");
        assert!(matches!(none.resolve().await, Err(AddressError::Unresolved { .. })));
    }

    proptest! {
        #[test]
        fn arbitrary_text_never_panics(text in ".{0,80}") {
            if let Ok(address) = Address::parse(&text) {
                prop_assert_eq!(Address::parse(&address.to_text()).map(|a| a.to_text()), Ok(address.to_text()));
            }
        }
    }
}

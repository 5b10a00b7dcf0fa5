//! How nodes find each other: as daemons do, or only by the addresses that they were given.

use folklore_protocol::{AuthorId, BankId, Capabilities, Event, Node, Peer, Profile, Reach};

use super::{hosts::Host, wire::WireMeter};
use crate::link::{DIAL_AT_MS, LINEAR_DIAL_AT_MS, Links};

/// Each site is one /24 network, which is how nodes recognise it. Further nodes share these hosts, on other ports.
const HOSTS_PER_SITE: usize = 250;
const FIRST_PORT: usize = 4_000;

/// How the nodes of a world find each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Discovery {
    /// Nodes keep the topology that they were given.
    Fixed,
    /// Nodes introduce each other, choose their neighbours and report their links as daemons do.
    Daemon,
}

impl Discovery {
    /// When a dial's first packet is sent and retransmitted.
    pub(super) fn dial_schedule_ms(self) -> &'static [u64] {
        match self {
            Self::Fixed => &DIAL_AT_MS,
            Self::Daemon => &LINEAR_DIAL_AT_MS,
        }
    }

    /// Only the daemon's transport is modelled in bytes.
    pub(super) fn wire_meter(self) -> Option<WireMeter> {
        match self {
            Self::Fixed => None,
            Self::Daemon => Some(WireMeter::default()),
        }
    }

    pub(super) fn address(self, n: usize, links: &Links) -> String {
        match self {
            Self::Fixed => format!("/sim/{n}"),
            Self::Daemon => {
                let [high, low] = links.site_of(n).to_be_bytes();
                format!("/ip4/10.{high}.{low}.{}/tcp/{}", 1 + n % HOSTS_PER_SITE, FIRST_PORT + n / HOSTS_PER_SITE)
            }
        }
    }

    /// Enables the optional parts of the protocol, before a node opens a bank.
    pub(super) fn configure(self, host: &mut Host, bank: BankId) {
        host.node.set_capabilities(Capabilities::SUPPORTED | Capabilities::QUERIES);
        if self == Self::Daemon {
            let key = host.key().clone();
            let profile = Profile::new(&format!("node-{}", host.index()), "simulated");
            host.node.set_capabilities(Capabilities::SUPPORTED | Capabilities::QUERIES | Capabilities::OVERLAY);
            host.node.enable_presence(bank, key, profile);
        }
    }

    /// The events that tell a node that its session with `peer` has started.
    pub(super) fn session_events(self, peer: AuthorId, address: String, has_dialled: bool) -> Vec<Event> {
        let mut events = vec![Event::Connected { peer, dialled: has_dialled.then(|| address.clone()) }];
        if self == Self::Daemon {
            events.push(Event::PeerNear { peer, reach: Reach::of(&address) });
        }
        if !has_dialled {
            // The nodes exchange their addresses (libp2p identify), so either can redial the other.
            events.push(Event::AddressLearned { peer: Some(peer), address, keep: false });
        }
        events
    }

    /// The events that restore a node's address book after a restart.
    pub(super) fn saved_addresses(self, node: &Node, is_query_only: impl Fn(&AuthorId) -> bool) -> Vec<Event> {
        let is_daemon = self == Self::Daemon;
        let is_saved = |entry: &Peer| !is_daemon || (entry.is_kept() && !entry.is_hearsay());
        let released = node.released_holders();
        let mut events = Vec::new();
        for (&peer, entry) in node.peers().iter() {
            if is_query_only(&peer) || !(is_saved(entry) || released.contains(&peer)) {
                continue;
            }
            for address in entry.addresses.iter().cloned() {
                if (is_daemon || released.contains(&peer)) && !entry.is_named() {
                    events.push(Event::PeerFound { peer, address });
                } else {
                    events.push(Event::AddressLearned { peer: Some(peer), address, keep: true });
                }
            }
        }
        events
    }
}

/// The members of a bank that a node knows, in the form in which a daemon saves them for its next start.
pub(super) fn saved_members(node: &Node, bank: &BankId) -> Option<Vec<u8>> {
    node.presence_revision(bank)?;
    Some(node.save_presence(bank))
}

/// The inverse of [`Discovery::address`].
pub(super) fn node_at(address: &str) -> Option<usize> {
    if let Some(index) = address.strip_prefix("/sim/") {
        return index.parse().ok();
    }
    let (_, host_and_port) = address.rsplit_once('.')?;
    let (host, port) = host_and_port.split_once("/tcp/")?;
    let host = usize::from(host.parse::<u8>().ok()?).checked_sub(1)?;
    let port = usize::from(port.parse::<u16>().ok()?).checked_sub(FIRST_PORT)?;
    Some(port * HOSTS_PER_SITE + host)
}

//! Nodes that find each other as daemons do, instead of keeping the topology that they were given.

use folklore_protocol::{BankId, Capabilities, Event, Node, Peer, Profile, Reach};

use super::{SimNode, World, wire::WireMeter};

/// Each site is one /24 network, which is how nodes recognise it. Further nodes share these hosts, on other ports.
const HOSTS_PER_SITE: usize = 250;
const FIRST_PORT: usize = 4_000;

/// Enables the parts of the protocol that only the daemon uses, before node `n` opens a bank.
pub(super) fn configure_as_daemon(SimNode { node, key, .. }: &mut SimNode, n: usize, bank: BankId) {
    node.set_capabilities(Capabilities::SUPPORTED | Capabilities::QUERIES | Capabilities::OVERLAY);
    node.enable_presence(bank, key.clone(), Profile::new(&format!("node-{n}"), "simulated"));
}

/// The inverse of [`World::address`].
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

impl World {
    /// A new world of the same configuration, whose nodes introduce each other, choose their neighbours and report
    /// their links as daemons do. Call it right after [`World::new`], because no other state is kept.
    #[must_use]
    pub fn with_discovery(self) -> Self {
        let mut config = self.config;
        config.protocol.introduces = true;
        Self { discovery: true, wire: Some(WireMeter::default()), ..Self::new(config) }
    }

    pub(super) fn address(&self, n: usize) -> String {
        if self.discovery {
            let [high, low] = self.links.site_of(n).to_be_bytes();
            format!("/ip4/10.{high}.{low}.{}/tcp/{}", 1 + n % HOSTS_PER_SITE, FIRST_PORT + n / HOSTS_PER_SITE)
        } else {
            format!("/sim/{n}")
        }
    }

    /// Gives node `n` a ticket that names its issuer and some other holders.
    pub(crate) fn give_ticket(&mut self, n: usize, issuer: usize, others: impl Iterator<Item = usize>) {
        self.introduce(n, issuer);
        for other in others {
            self.handle(n, Event::PeerFound { peer: self.author(other), address: self.address(other) });
        }
    }

    /// Tells node `n` that its session with node `other` has started.
    pub(super) fn report_session(&mut self, n: usize, other: usize, has_dialled: bool) {
        let peer = self.author(other);
        if self.contacts_open_connections() {
            // Without an address, the node does not redial after the contact.
            self.handle(n, Event::Connected { peer, dialled: None });
            return;
        }
        let address = self.address(other);
        self.handle(n, Event::Connected { peer, dialled: has_dialled.then(|| address.clone()) });
        if self.discovery {
            self.handle(n, Event::PeerNear { peer, reach: Reach::of(&address) });
        }
        if !has_dialled {
            // The nodes exchange their addresses (libp2p identify), so either can redial the other.
            self.handle(n, Event::AddressLearned { peer: Some(peer), address, keep: false });
        }
    }

    /// Gives a restarted node the members of a bank that its `previous` incarnation knew, which a daemon saves.
    pub(super) fn restore_members(&mut self, n: usize, bank: &BankId, previous: &Node) {
        if previous.presence_revision(bank).is_some() {
            let saved = previous.save_presence(bank);
            self.drive(n, |node, now| node.restore_presence(bank, &saved, now).expect("a node reads what it saved"));
        }
    }

    /// The events that restore the address book of node `n` after a restart.
    pub(super) fn saved_addresses(&self, n: usize) -> Vec<Event> {
        let is_saved = |entry: &Peer| !self.discovery || (entry.is_kept() && !entry.is_hearsay());
        let released = self.nodes[n].node.released_holders();
        let mut events = Vec::new();
        for (&peer, entry) in self.nodes[n].node.peers().iter() {
            let is_query_only = self.number_of(&peer).is_some_and(|other| self.queries.caches.contains_key(&other));
            if is_query_only || !(is_saved(entry) || released.contains(&peer)) {
                continue;
            }
            for address in entry.addresses.iter().cloned() {
                if (self.discovery || released.contains(&peer)) && !entry.is_named() {
                    events.push(Event::PeerFound { peer, address });
                } else {
                    events.push(Event::AddressLearned { peer: Some(peer), address, keep: true });
                }
            }
        }
        events
    }
}

//! Tells the network which banks to announce, and which to look up because no holder is connected.

use std::collections::BTreeSet;

use folklore_net::{DhtKey, Discovery};
use folklore_protocol::{Access, BankId};

use super::{Engine, local_bank::is_local};

/// A public bank's DHT key. It is a hash, so DHT nodes do not learn bank ids.
pub(crate) fn dht_key(bank: &BankId) -> DhtKey {
    blake3::derive_key("folklore 2026 dht key of a public bank v1", &bank.0)
}

/// A private bank's key at a rendezvous point, which must not learn the id either.
fn rendezvous_key(bank: &BankId) -> DhtKey {
    blake3::derive_key("folklore 2026 rendezvous key of a private bank v1", &bank.0)
}

/// How one bank is found.
#[derive(Debug)]
struct Listing {
    bank: BankId,
    is_in_dht: bool,
    is_held: bool,
    /// The members look for the owner, so a bank that has none causes no lookups.
    is_own: bool,
}

#[derive(Debug, Default)]
pub(super) struct Listings {
    banks: Vec<Listing>,
    /// What the network was last told.
    current: Discovery,
}

impl Engine {
    /// Announces public banks that anyone may read in the DHT. A query-only member just looks them up.
    pub(super) fn publish_banks(&mut self) {
        let mut listings = Vec::new();
        for info in self.store.banks().iter().filter(|info| !is_local(info) && !self.catalogue.has_left(&info.id)) {
            let Some(roster) = self.catalogue.roster(&info.id) else { continue };
            listings.push(Listing {
                bank: info.id,
                is_in_dht: info.is_public() && !roster.is_closed() && roster.policy().readers == Access::Anyone,
                is_held: self.catalogue.query_only(&info.id).is_none(),
                is_own: roster.owner() == self.node.id(),
            });
        }
        let in_dht = || listings.iter().filter(|it| it.is_in_dht);
        self.network.publish(in_dht().filter(|it| it.is_held).map(|it| dht_key(&it.bank)).collect());
        self.network.look_for(in_dht().filter(|it| !it.is_held).map(|it| dht_key(&it.bank)).collect());
        self.listings.banks = listings;
        self.update_discovery();
    }

    /// Call this after a handshake or a disconnect.
    pub(super) fn update_discovery(&mut self) {
        let mut discovery = Discovery::default();
        let mut served = BTreeSet::new();
        for (id, peer) in self.node.peers().iter().filter(|(_, peer)| peer.greeted) {
            served.extend(peer.held_banks().copied());
            if self.introduces && peer.is_pinned() {
                discovery.trusted.insert(id.0);
            }
        }
        for Listing { bank, is_in_dht, is_held, is_own } in &self.listings.banks {
            let is_lost = !is_own && !served.contains(bank);
            if is_lost && *is_in_dht {
                discovery.lost_public.insert(dht_key(bank));
            } else if is_lost {
                discovery.lost_private.insert(rendezvous_key(bank));
            }
            if *is_held && !is_in_dht {
                discovery.held_private.insert(rendezvous_key(bank));
            }
        }
        if discovery != self.listings.current {
            self.listings.current = discovery.clone();
            self.network.discover(discovery);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn discovery_learns_a_hash_and_not_the_id() {
        let bank = BankId([7; 32]);
        for key in [dht_key, rendezvous_key] {
            assert_ne!(key(&bank), bank.0);
            assert_ne!(key(&bank), key(&BankId([8; 32])));
        }
    }
}

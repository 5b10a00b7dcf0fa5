//! How things stand, at one moment: what `status`, `peers` and `doctor` tell of the network.

use std::collections::{BTreeMap, BTreeSet};

use folklore_protocol::{AuthorId, BankId, Known, Root, Time};

use super::Engine;
use crate::{local_bank::is_local, network};

/// What is known of a peer, at one moment.
#[derive(Debug, Clone)]
pub struct PeerView {
    /// Who.
    pub id: AuthorId,
    /// Where, best first.
    pub addresses: Vec<String>,
    /// Whether a person, a ticket or the configuration named it.
    pub named: bool,
    /// Whether it is not dialled for now, since the neighbourhood has no place for it.
    pub waits_for_place: bool,
    /// Whether a peer's word is all that is known of it.
    pub is_hearsay: bool,
    /// Whether a connection stands.
    pub connected: bool,
    /// When it is dialled next.
    pub next_dial: Option<Time>,
    /// Dials that came to nothing since it was last connected.
    pub failures: u32,
    /// Why the last of them did.
    pub last_error: Option<network::DialError>,
    /// Until when it is shut out for breaking the protocol.
    pub barred_until: Option<Time>,
    /// Whether it greeted, so that it is known which banks it shares.
    pub greeted: bool,
    /// Records that came from it and were new.
    pub records_in: u64,
    /// Records sent to it.
    pub records_out: u64,
    /// Banks shared with it.
    pub banks: BTreeSet<BankId>,
    /// When a reconcile with it last ended.
    pub last_sync: Option<Time>,
    /// For each bank: everything the peer held at this time is here.
    pub complete_as_of: BTreeMap<BankId, Time>,
}

/// One bank, at one moment.
#[derive(Debug, Clone)]
pub struct BankView {
    /// Root over every id known.
    pub known_root: Root,
    /// Root over what is held.
    pub held_root: Root,
    /// Records held.
    pub records: usize,
    /// Records known to be missing.
    pub missing: usize,
}

/// An address that is dialled, and nobody has answered there yet.
#[derive(Debug, Clone)]
pub struct DialView {
    /// Where.
    pub address: String,
    /// When it is dialled next.
    pub next_dial: Option<Time>,
    /// Dials that came to nothing.
    pub failures: u32,
    /// Why the last of them did.
    pub last_error: Option<network::DialError>,
}

/// The engine's state, at one moment.
#[derive(Debug, Clone, Default)]
pub struct Snapshot {
    /// Every bank.
    pub banks: BTreeMap<BankId, BankView>,
    /// Every peer known, ascending by id.
    pub peers: Vec<PeerView>,
    /// Addresses where nobody has answered yet.
    pub dialing: Vec<DialView>,
}

impl Engine {
    pub(super) fn snapshot(&mut self) -> Snapshot {
        let mut banks = BTreeMap::new();
        for bank in self.node.banks().collect::<Vec<_>>() {
            if let Some((known_root, held_root)) = self.node.roots(&bank) {
                let (records, missing) = (self.node.held_len(&bank), self.node.missing_len(&bank));
                banks.insert(bank, BankView { known_root, held_root, records, missing });
            }
        }
        // The protocol does not know the local bank.
        for bank in self.store.banks().into_iter().filter(is_local) {
            let mut known = Known::holding(self.store.record_ids(&bank.id));
            let (root, records) = (known.held_root(), known.held_len());
            banks.insert(bank.id, BankView { known_root: root, held_root: root, records, missing: 0 });
        }
        let view = |(id, peer): (&AuthorId, &folklore_protocol::Peer)| PeerView {
            id: *id,
            addresses: peer.addresses.clone(),
            named: peer.is_named(),
            waits_for_place: peer.waits_for_place(),
            is_hearsay: peer.is_hearsay(),
            connected: peer.connected,
            next_dial: peer.next_dial(),
            failures: peer.failures(),
            last_error: self.neighbours.error_of(id),
            barred_until: peer.barred_until(),
            greeted: peer.greeted,
            records_in: peer.records_in,
            records_out: peer.records_out,
            banks: peer.banks.clone(),
            last_sync: peer.last_sync,
            complete_as_of: peer.complete_as_of.clone(),
        };
        let dial = |(address, next_dial, failures): (&str, Option<Time>, u32)| DialView {
            address: address.to_owned(),
            next_dial,
            failures,
            last_error: self.neighbours.error_at(address),
        };
        let dialing = self.node.peers().unnamed().map(dial).collect();
        Snapshot { banks, peers: self.node.peers().iter().map(view).collect(), dialing }
    }
}

//! A snapshot of the engine's state for `status`, `peers` and `doctor`.

use std::collections::{BTreeMap, BTreeSet};

use folklore_protocol::{AuthorId, BankId, Root, Time};

use super::{Engine, local_bank::is_local};

/// A snapshot of one peer.
#[derive(Debug, Clone)]
pub struct PeerView {
    /// The peer's node id.
    pub id: AuthorId,
    /// Known addresses, best first.
    pub addresses: Vec<String>,
    /// Whether a person, a ticket or the configuration named it.
    pub named: bool,
    /// Whether dialling is paused because all neighbour slots are taken.
    pub waits_for_place: bool,
    /// Whether the peer is known only from another peer's unverified introduction.
    pub is_hearsay: bool,
    /// Whether the peer is connected.
    pub connected: bool,
    /// When it is dialled next.
    pub(crate) next_dial: Option<Time>,
    /// Consecutive failed dials.
    pub failures: u32,
    /// The latest dial error.
    pub last_error: Option<folklore_net::DialError>,
    /// The end of its ban for a protocol violation.
    pub barred_until: Option<Time>,
    /// Whether the handshake is complete, so that its banks are known.
    pub greeted: bool,
    /// New records received from the peer.
    pub(crate) records_in: u64,
    /// Records sent to it.
    pub(crate) records_out: u64,
    /// This node's banks of which the peer is a full member.
    pub banks: BTreeSet<BankId>,
    /// When a reconcile with it last ended.
    pub last_sync: Option<Time>,
    /// Per bank, a time at which the peer had no record that this node still lacks.
    pub complete_as_of: BTreeMap<BankId, Time>,
}

/// A snapshot of one bank.
#[derive(Debug, Clone)]
pub struct BankView {
    /// Root hash of all known record ids.
    pub(crate) known_root: Root,
    /// Root hash of the stored record ids.
    pub(crate) held_root: Root,
    /// The number of stored records.
    pub records: usize,
    /// Records known to be missing.
    pub missing: usize,
}

/// A dialled address whose peer id is not known yet.
#[derive(Debug, Clone)]
pub struct DialView {
    /// The dialled address.
    pub address: String,
    /// When it is dialled next.
    pub(crate) next_dial: Option<Time>,
    /// Consecutive failed dials.
    pub(crate) failures: u32,
    /// The latest dial error.
    pub last_error: Option<folklore_net::DialError>,
}

/// The engine's state, at one moment.
#[derive(Debug, Clone, Default)]
pub struct Snapshot {
    /// Every bank.
    pub banks: BTreeMap<BankId, BankView>,
    /// Every peer known, ascending by id.
    pub peers: Vec<PeerView>,
    /// Dialled addresses whose peer id is not known yet.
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
            let known = self.local_records.entry(bank.id).or_default();
            for id in self.store.record_ids_after(&bank.id, known.held_len()) {
                known.hold(id);
            }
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
            banks: peer.held_banks().copied().collect(),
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

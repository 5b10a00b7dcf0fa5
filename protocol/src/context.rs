//! The node-wide environment passed to every sub-protocol, and the per-peer limits that they share.

use std::{collections::BTreeMap, sync::Arc};

use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};

use crate::{
    config::{Config, MAX_STRIKES, QUERY_BURST, QUERY_INTERVAL_MS, SERVED_PER_PEER},
    event::{Effect, Incoming},
    model::{
        bank::{Access, BankId},
        identity::AuthorId,
        record::RecordId,
        roster::{Roster, Status},
        time::Time,
    },
    outbox::{Origin, Outbox, StorageRequest},
    peers::Peers,
    wire::{capabilities::Capabilities, message::Message},
};

#[derive(Debug)]
pub(crate) struct Context {
    pub me: AuthorId,
    /// The time of the event being handled.
    pub now: Time,
    pub config: Config,
    pub rng: ChaCha8Rng,
    pub peers: Peers,
    pub capabilities: Capabilities,
    /// A bank without an entry is open to every peer that knows its id.
    pub rosters: BTreeMap<BankId, Arc<Roster>>,
    /// The peers that may receive runs and introductions, if the roster agrees. A bank without an entry has none.
    pub readers: BTreeMap<BankId, Access>,
    /// The current tasks of local agents, which may be sent to peers to prioritise fetching.
    pub current_tasks: Vec<String>,
    pub out: Outbox,
}

impl Context {
    pub(crate) fn new(me: AuthorId, config: Config, seed: [u8; 32]) -> Self {
        let mut rng = ChaCha8Rng::from_seed(seed);
        // Start at a random number, so that responses from before a restart match no new request.
        let out = Outbox::new(rng.next_u64() >> 16);
        Self {
            me,
            now: Time(0),
            config,
            rng,
            peers: Peers::default(),
            capabilities: Capabilities::SUPPORTED,
            rosters: BTreeMap::new(),
            readers: BTreeMap::new(),
            current_tasks: Vec::new(),
            out,
        }
    }

    /// Whether the node bounds its neighbours. Without introductions it could not replace them.
    pub(crate) fn has_overlay(&self) -> bool {
        self.config.introduces && self.capabilities.contains(Capabilities::OVERLAY)
    }

    /// Whether `peer` may receive the bank's runs and introductions.
    pub(crate) fn is_reader(&self, bank: &BankId, peer: &AuthorId) -> bool {
        self.readers.get(bank).is_some_and(|readers| readers.allows(peer)) && self.has_access(bank, peer)
    }

    /// Whether the roster lets `peer` exchange messages about the bank.
    pub(crate) fn has_access(&self, bank: &BankId, peer: &AuthorId) -> bool {
        self.rosters.get(bank).is_none_or(|roster| roster.may_read(peer))
    }

    /// Whether `peer` is not even asked for credentials.
    pub(crate) fn is_expelled(&self, bank: &BankId, peer: &AuthorId) -> bool {
        self.rosters.get(bank).is_some_and(|it| matches!(it.role(peer).status, Status::Removed | Status::Retired))
    }

    /// Whether the connection with this number is still open.
    pub(crate) fn is_open(&self, peer: &AuthorId, connection: u64) -> bool {
        self.peers.get(peer).is_some_and(|p| p.connected && p.connection == connection)
    }

    /// Counts a protocol violation, and bans the peer at [`MAX_STRIKES`].
    pub(crate) fn strike(&mut self, peer: AuthorId) {
        let Some(entry) = self.peers.get_mut(&peer) else { return };
        entry.strikes += 1;
        if entry.strikes >= MAX_STRIKES {
            self.peers.ban(&peer, self.now);
            self.out.emit(Effect::Disconnect { peer, reason: "too many protocol violations" });
        }
    }

    /// Counts a request timeout, and disconnects the peer after too many in a row.
    pub(crate) fn timed_out(&mut self, peer: AuthorId) {
        let Some(entry) = self.peers.get_mut(&peer) else { return };
        entry.timeouts += 1;
        if entry.timeouts >= self.config.timeouts_before_disconnect {
            entry.timeouts = 0;
            self.out.emit(Effect::Disconnect { peer, reason: "too many request timeouts" });
        }
    }

    pub(crate) fn roster_digest(&self, bank: &BankId) -> u64 {
        self.rosters.get(bank).map_or(0, |roster| roster.digest())
    }

    /// Counts a query against the peer's rate limit (a leaky bucket), or replies `Busy` and returns false.
    pub(crate) fn charge_query(&mut self, peer: AuthorId, bank: BankId, request: u64) -> bool {
        let Some(entry) = self.peers.get_mut(&peer) else { return false };
        if entry.queries_drained_at - self.now >= QUERY_BURST * QUERY_INTERVAL_MS {
            self.out.send(peer, Message::Busy { bank, request });
            return false;
        }
        entry.queries_drained_at = entry.queries_drained_at.max(self.now) + QUERY_INTERVAL_MS;
        true
    }

    /// Reserves one of the peer's [`SERVED_PER_PEER`] concurrent storage reads, or replies `Busy` and returns false.
    pub(crate) fn acquire_read_slot(&mut self, peer: AuthorId, bank: BankId, request: u64) -> bool {
        let Some(entry) = self.peers.get_mut(&peer) else { return false };
        if entry.reads_in_flight >= SERVED_PER_PEER {
            self.out.send(peer, Message::Busy { bank, request });
            return false;
        }
        entry.reads_in_flight += 1;
        true
    }

    pub(crate) fn release_read_slot(&mut self, peer: &AuthorId) {
        if let Some(entry) = self.peers.get_mut(peer) {
            entry.reads_in_flight = entry.reads_in_flight.saturating_sub(1);
        }
    }

    /// Submits received records to storage. `origins` has one entry per item.
    pub(crate) fn admit(
        &mut self,
        bank: BankId,
        from: AuthorId,
        origins: Vec<(RecordId, Origin)>,
        items: Vec<Incoming>,
    ) {
        if !items.is_empty() {
            let effect_id = self.out.issue(StorageRequest::Admit { bank, from, items: origins });
            self.out.emit(Effect::Admit { effect_id, bank, items });
        }
    }
}

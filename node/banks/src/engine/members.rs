//! Passes rosters to the state machine, and remembers which peers share each bank.

use std::collections::{BTreeMap, BTreeSet};

use folklore_pacing::activity;
use folklore_protocol::{Access, AuthorId, BankId, Capabilities, Contact, Event, Node, QueryEvent};
use serde::{Deserialize, Serialize};

use super::{BankPeers, Command, Engine, EngineHandle, Stopped};

/// The node keeps proposals from agents. It adds no message. Assigned in `protocol/WIRE-FORMAT.md`.
pub(super) const APPROVAL: Capabilities = Capabilities(1 << 11);
/// The node's write tokens cannot skip approval. It adds no message either.
pub(super) const BOUND_TOKENS: Capabilities = Capabilities(1 << 12);
/// The node signs and folds the revisions of rules. It adds no message either. A peer of release 0.1.8 warns of a
/// member that lacks it.
pub(super) const REVISIONS: Capabilities = Capabilities(1 << 13);
/// What every supported release does for a bank's owner. A peer that lacks any of it is outdated.
const SAFEGUARDS: Capabilities =
    Capabilities(Capabilities::MEMBERSHIP.0 | Capabilities::ERASURE.0 | APPROVAL.0 | BOUND_TOKENS.0);
/// Keeps [`SeenPeers`] within a store setting (64 KiB).
const MAX_SEEN: usize = 900;

/// The peers of each bank, and the kind of each. A member that never writes leaves no other trace, and would
/// lose access when the owner closes the bank.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SeenPeers(Vec<(BankId, AuthorId, PeerKind)>);

/// Variant order is part of the stored format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum PeerKind {
    /// Only read from stored lists. It means the same as `OutdatedHolder`.
    NonErasingHolder,
    OutdatedHolder,
    OutdatedQueryOnly,
    Holder,
    QueryOnly,
    /// Demands credentials that this node lacks, or has stopped sharing the bank with it.
    Refusing,
}

impl PeerKind {
    fn of_holder(capabilities: Capabilities) -> Self {
        if capabilities.contains(SAFEGUARDS) { Self::Holder } else { Self::OutdatedHolder }
    }

    fn is_query_only(self) -> bool {
        matches!(self, Self::QueryOnly | Self::OutdatedQueryOnly)
    }
}

impl SeenPeers {
    /// Replaces the entries of the peers that have completed a handshake. At the limit, small banks take precedence,
    /// so that a public bank cannot displace a team.
    pub(super) fn updated(&self, node: &Node) -> Self {
        let (peers, open) = (node.peers(), BTreeSet::from_iter(node.banks()));
        let mut seen: BTreeMap<(BankId, AuthorId), PeerKind> = BTreeMap::new();
        let greeted = peers.iter().filter(|(_, peer)| peer.greeted);
        let shared: BTreeSet<&BankId> = greeted.flat_map(|(_, peer)| peer.held_banks()).collect();
        for (bank, id, kind) in &self.0 {
            let is_replaced = peers.get(id).is_some_and(|peer| peer.capabilities().is_some());
            if !is_replaced && *kind != PeerKind::Refusing {
                seen.insert((*bank, *id), *kind);
            } else if open.contains(bank) && !shared.contains(bank) && !kind.is_query_only() {
                // Overwritten below if the peer still has the bank. A refusal is dropped once any member accepts the node.
                seen.insert((*bank, *id), PeerKind::Refusing);
            }
        }
        for bank in open.iter().filter(|bank| !shared.contains(bank)) {
            seen.extend(node.locked_out_by(bank).into_iter().map(|id| ((*bank, id), PeerKind::Refusing)));
        }
        for (id, peer) in peers.iter() {
            let holder = peer.capabilities().map_or(PeerKind::Holder, PeerKind::of_holder);
            let querying = if holder == PeerKind::Holder { PeerKind::QueryOnly } else { PeerKind::OutdatedQueryOnly };
            seen.extend(peer.held_banks().map(|bank| ((*bank, *id), holder)));
            seen.extend(peer.queried_banks().iter().map(|bank| ((*bank, *id), querying)));
        }
        // Most members of a large bank never become neighbours.
        for bank in &open {
            for member in node.members(bank) {
                let kind = PeerKind::of_holder(member.capabilities);
                let known = seen.entry((*bank, member.id)).or_insert(kind);
                if member.contact == Contact::Indirect {
                    *known = kind;
                }
            }
        }
        let mut sizes: BTreeMap<BankId, usize> = BTreeMap::new();
        seen.keys().for_each(|(bank, _)| *sizes.entry(*bank).or_default() += 1);
        let mut seen: Vec<_> = seen.into_iter().map(|((bank, id), kind)| (bank, id, kind)).collect();
        seen.sort_unstable_by_key(|entry| (sizes[&entry.0], entry.2.is_query_only(), entry.2, *entry));
        Self(seen)
    }

    /// The peers that did not accept this node in `bank` at their latest handshake.
    pub(super) fn refusing(&self, bank: &BankId) -> impl Iterator<Item = AuthorId> {
        self.0.iter().filter(move |(of, _, kind)| of == bank && *kind == PeerKind::Refusing).map(|(_, id, _)| *id)
    }

    pub(super) fn truncated(mut self) -> Self {
        self.0.truncate(MAX_SEEN);
        self
    }
}

impl EngineHandle {
    /// Stops replicating a bank until the next [`Event::BankOpened`].
    pub async fn close_bank(&self, bank: BankId) -> Result<(), Stopped> {
        self.request(|reply| Command::CloseBank(bank, reply)).await
    }

    /// Disconnects a peer and forgets its addresses. Returns false if it is unknown.
    pub async fn drop_peer(&self, peer: AuthorId) -> Result<bool, Stopped> {
        let known = self.request(|reply| Command::DropPeer(peer, reply)).await?;
        // A failed write is logged, and at worst the peer is dialled again after a restart.
        let _ = self.request(Command::SaveAddressBook).await?;
        self.request(Command::SaveMembers).await?;
        Ok(known)
    }

    /// The peers of a bank.
    pub async fn bank_peers(&self, bank: BankId) -> Result<BankPeers, Stopped> {
        self.request(|reply| Command::BankPeers(bank, reply)).await
    }
}

impl Engine {
    /// Handles an event from storage or a service. A changed roster takes effect first, so that a removed member is not
    /// sent the records that remove it.
    pub(super) fn handle_local(&mut self, event: Event) {
        if matches!(&event, Event::Published { items, .. } if !items.is_empty()) {
            activity::note();
        }
        match &event {
            Event::BankOpened { bank, .. } | Event::PolicyChanged { bank } => self.apply_roster(*bank),
            Event::Published { bank, items } if items.iter().any(|(record, _)| record.claim().is_control()) => {
                self.handle_local(Event::PolicyChanged { bank: *bank });
            }
            _ => {}
        }
        match event {
            Event::BankOpened { bank, held } if self.catalogue.query_only(&bank).is_some() => {
                self.handle_query(QueryEvent::Opened { bank, held });
            }
            Event::BankOpened { bank, held } => {
                self.enable_presence(bank);
                self.handle(Event::BankOpened { bank, held });
                self.open_threads(bank);
            }
            event => self.handle(event),
        }
    }

    fn apply_roster(&mut self, bank: BankId) {
        let Some(roster) = self.catalogue.roster(&bank) else { return };
        self.enable_surveys(bank);
        self.node.set_roster(bank, roster, self.clock.now());
        self.handle(Event::RunReaders { bank, readers: Access::Anyone });
        self.drop_forbidden_copies();
        self.publish_banks();
    }

    pub(super) fn close_bank(&mut self, bank: BankId) {
        self.node.close_bank(bank, self.clock.now());
        self.shard_copies.remove(&bank);
        self.execute_effects();
        self.publish_banks();
    }

    pub(super) fn drop_peer(&mut self, peer: AuthorId) -> bool {
        self.book.seen = self.book.seen.updated(&self.node);
        let was_seen = self.book.seen.0.extract_if(.., |(_, id, _)| *id == peer).count() > 0;
        let was_partner = self.forget_holder(&peer);
        let known = was_seen || was_partner || self.node.peers().get(&peer).is_some();
        self.node.drop_peer(peer, self.clock.now());
        self.execute_effects();
        known
    }

    pub(super) fn bank_peers(&self, bank: &BankId) -> BankPeers {
        let SeenPeers(mut seen) = self.book.seen.updated(&self.node);
        seen.retain(|(of, ..)| of == bank);
        let of = |kinds: &[PeerKind]| seen.iter().filter(|it| kinds.contains(&it.2)).map(|it| it.1).collect();
        let indirect = self.node.members(bank).into_iter().filter(|it| it.contact == Contact::Indirect);
        let greeted = self.node.peers().iter().filter(|(_, peer)| peer.greeted);
        BankPeers {
            sharing: of(&[PeerKind::Holder, PeerKind::OutdatedHolder, PeerKind::NonErasingHolder]),
            query_only: of(&[PeerKind::QueryOnly, PeerKind::OutdatedQueryOnly]),
            outdated: of(&[PeerKind::OutdatedHolder, PeerKind::NonErasingHolder, PeerKind::OutdatedQueryOnly]),
            present: indirect.map(|member| member.id).chain(greeted.map(|(id, _)| *id)).collect(),
            locked_out_by: self.node.locked_out_by(bank),
        }
    }
}

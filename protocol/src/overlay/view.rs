//! One bank's members and neighbours at the time of a review.

use std::collections::{BTreeMap, BTreeSet};

use super::{MAX_NEIGHBOURS, WANTED_SITES};
use crate::{
    context::Context,
    model::{bank::BankId, identity::AuthorId},
    peers::{AddressGroup, DisconnectCause, Peer, Site, WANTED_NEIGHBOURS},
    presence::Presence,
    wire::capabilities::Capabilities,
};

/// An open bank.
#[derive(Clone, Copy)]
pub(crate) struct Bank<'a> {
    pub id: BankId,
    pub is_query_only: bool,
    pub presence: Option<&'a Presence>,
}

/// Peers with their sites.
#[derive(Clone, Default)]
pub(super) struct Neighbours(pub BTreeMap<AuthorId, Site>);

impl Neighbours {
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn count_at(&self, site: &Site) -> usize {
        self.0.values().filter(|other| *other == site).count()
    }

    pub(super) fn site_count(&self) -> usize {
        self.0.values().collect::<BTreeSet<_>>().len()
    }

    /// Grows with the number of neighbours at or near `site`.
    pub(super) fn crowding(&self, site: &Site) -> usize {
        self.0.values().map(|other| other.proximity(site)).sum()
    }

    /// Whether the loss of this neighbour would leave too few sites.
    pub(super) fn needs_site_of(&self, id: &AuthorId) -> bool {
        self.0.get(id).is_some_and(|site| self.count_at(site) == 1) && self.site_count() <= WANTED_SITES
    }
}

pub(super) struct View<'a> {
    pub bank: Bank<'a>,
    /// The peers in the address book that are known or said to hold the bank.
    pub members: BTreeSet<AuthorId>,
    /// The connected members that relay presence. Older nodes take no slot, because no known path leads through them.
    pub neighbours: Neighbours,
    /// No member of any version is connected.
    pub is_isolated: bool,
    /// The bank is small enough for a full mesh.
    pub is_small: bool,
    /// The address group of each connected member that this node chose to dial.
    dialled: Vec<Option<AddressGroup>>,
}

impl<'a> View<'a> {
    pub(super) fn of_all(cx: &Context, banks: &[Bank<'a>]) -> Vec<Self> {
        banks.iter().map(|bank| Self::new(cx, *bank)).collect()
    }

    fn new(cx: &Context, bank: Bank<'a>) -> Self {
        let mut view = Self {
            bank,
            members: BTreeSet::new(),
            neighbours: Neighbours::default(),
            is_isolated: true,
            is_small: false,
            dialled: Vec::new(),
        };
        for (id, peer) in cx.peers.iter() {
            let holds = peer.banks.contains(&bank.id) || peer.serves(&bank.id);
            if holds && peer.greeted {
                view.add_connected(*id, peer);
            }
            if holds || (!peer.greeted && view.is_said_to_hold(id, peer)) {
                view.members.insert(*id);
            }
        }
        let reachable = bank.presence.map_or(0, |presence| presence.table.reachable().count());
        view.is_small = view.members.len().max(reachable) <= MAX_NEIGHBOURS;
        view
    }

    fn add_connected(&mut self, id: AuthorId, peer: &Peer) {
        self.is_isolated = false;
        if peer.supports(Capabilities::PRESENCE) && peer.link.ending != Some(DisconnectCause::Shed) {
            self.neighbours.0.insert(id, peer.site());
        }
        if peer.link.is_outbound && !peer.named {
            self.dialled.push(peer.group());
        }
    }

    /// Presence also remembers members that have left the bank, so a handshake overrules it unless a path exists.
    fn is_said_to_hold(&self, id: &AuthorId, peer: &Peer) -> bool {
        let is_remembered = peer.capabilities.is_none() && self.degree(id).is_some();
        is_remembered || self.is_reachable(id) || peer.link.introduced_in.contains(&self.bank.id)
    }

    pub(super) fn is_reachable(&self, id: &AuthorId) -> bool {
        self.bank.presence.is_some_and(|presence| presence.table.is_reachable(id))
    }

    pub(super) fn degree(&self, id: &AuthorId) -> Option<usize> {
        self.bank.presence?.table.degree(id)
    }

    /// Whether a path through another neighbour leads to the member.
    pub(super) fn has_detour(&self, cx: &Context, id: &AuthorId) -> bool {
        let others = self.neighbours.0.keys().copied().filter(|other| other != id);
        self.bank.presence.is_some_and(|presence| presence.table.has_path(cx, others, id))
    }

    /// Bounds the links to peers that never agree to close one, and the share that one provider's hosts can take.
    pub(super) fn has_room_for(&self, group: Option<AddressGroup>) -> bool {
        let in_group = self.dialled.iter().filter(|other| other.is_some() && **other == group).count();
        self.dialled.len() < WANTED_NEIGHBOURS && in_group <= MAX_NEIGHBOURS
    }
}

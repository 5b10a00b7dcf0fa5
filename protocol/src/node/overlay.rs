//! Starts dials, through the overlay if the node bounds its neighbours.

use std::collections::BTreeMap;

use super::{Banks, Node};
use crate::{
    event::Effect,
    model::{bank::BankId, identity::AuthorId, time::Time},
    overlay::{Bank, shedding},
    presence::Presence,
};

impl Node {
    /// Keeps a connection to a peer in the address book, however many neighbours either node has. It matters only with
    /// [`Capabilities::OVERLAY`](crate::Capabilities::OVERLAY), and takes effect with the next event.
    pub fn pin_peer(&mut self, peer: &AuthorId) {
        self.cx.peers.pin(peer);
    }

    pub(super) fn poll_dials(&mut self) {
        let cx = &mut self.cx;
        let due = if cx.has_overlay() {
            let revision = self.presence.values().map(|presence| presence.table.revision()).sum();
            if self.overlay.needs_review(cx, revision) {
                self.overlay.review(cx, &open_banks(&self.banks, &self.presence));
            }
            cx.peers.due_unnamed(cx.now)
        } else {
            cx.peers.due(cx.now)
        };
        for (target, addresses) in due {
            cx.out.emit(Effect::Dial { target, addresses });
        }
    }

    pub(super) fn next_dial(&self) -> Option<Time> {
        if self.cx.has_overlay() {
            self.cx.peers.unnamed().filter_map(|(_, due, _)| due).chain(self.overlay.next_deadline()).min()
        } else {
            self.cx.peers.next_due()
        }
    }

    pub(super) fn receive_shed_request(&mut self, peer: AuthorId) {
        shedding::receive_request(&mut self.cx, &open_banks(&self.banks, &self.presence), peer);
    }
}

fn open_banks<'a>(banks: &Banks, presence: &'a BTreeMap<BankId, Presence>) -> Vec<Bank<'a>> {
    banks
        .iter()
        .map(|(id, bank)| Bank { id: *id, is_query_only: bank.replica.query_only, presence: presence.get(id) })
        .collect()
}

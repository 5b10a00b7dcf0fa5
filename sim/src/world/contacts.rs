//! Replays a contact trace: two nodes have a link only while they are in contact.
//!
//! Normally a contact opens a connection and its end closes it, as in simulators of delay-tolerant networks. With
//! [discovery](World::with_discovery), nodes learn each other's address at a contact, as by mDNS. Their own redials
//! and keep-alives then have to notice when the link comes and goes.

use folklore_protocol::DIAL_TIMEOUT_MS;

use super::World;
use crate::{heap::Happening, trace::Contact};

/// Nodes in contact look for each other this often, in case a fault kept them apart. The last dial has ended by then.
const BEACON_EVERY_MS: u64 = DIAL_TIMEOUT_MS;

impl World {
    /// Cuts all links among the nodes that are `mobile`, except during `contacts`, which are sorted by their start.
    pub(crate) fn follow_contacts(&mut self, mobile: Vec<bool>, contacts: Vec<Contact>) {
        self.links.require_contact(mobile);
        self.contacts = contacts;
        self.schedule_contact(0);
    }

    pub(super) fn contacts_open_connections(&self) -> bool {
        !self.contacts.is_empty() && !self.discovery
    }

    /// Only the next contact is queued, which keeps the event queue small.
    fn schedule_contact(&mut self, index: u32) {
        if let Some(contact) = self.contacts.get(index as usize) {
            self.schedule_at(contact.start_ms, Happening::ContactStarts(index));
        }
    }

    pub(super) fn start_contact(&mut self, index: u32) {
        let Contact { pair, end_ms, .. } = self.contacts[index as usize];
        self.links.set_contact(pair, true);
        if self.connections.between(pair.0, pair.1).is_some() {
            self.release();
        }
        self.schedule_at(end_ms, Happening::ContactEnds(index));
        self.beacon(index);
        self.schedule_contact(index + 1);
    }

    pub(super) fn beacon(&mut self, index: u32) {
        let Contact { pair: (a, b), end_ms, .. } = self.contacts[index as usize];
        if self.now_ms + BEACON_EVERY_MS < end_ms {
            self.schedule(BEACON_EVERY_MS, Happening::Beacon(index));
        }
        let is_running = |n| self.is_up(n) && self.paused_until(n).is_none();
        if !is_running(a) || !is_running(b) || self.connections.between(a, b).is_some() {
            return;
        }
        if !self.links.is_open(a, b) {
            self.counters.stopped += 1;
        } else if self.discovery {
            self.introduce(a, b);
            self.introduce(b, a);
        } else {
            self.knock((a, b), self.nodes[a].life, 0, self.now_ms);
        }
    }

    pub(super) fn end_contact(&mut self, index: u32) {
        let (a, b) = self.contacts[index as usize].pair;
        self.links.set_contact((a, b), false);
        let Some(slot) = self.connections.between(a, b) else { return };
        let Some(connection) = self.connections.number(slot) else { return };
        if self.discovery {
            self.forget_requests(a, b);
            self.goes_silent(slot, connection, &[a, b]);
        } else {
            self.let_go(a, slot, connection);
            self.let_go(b, slot, connection);
        }
    }
}

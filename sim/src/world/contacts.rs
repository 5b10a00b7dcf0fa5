//! Replays a contact trace: two nodes have a link only while they are in contact.
//!
//! Normally a contact opens a connection and its end closes it, as in simulators of delay-tolerant networks. With
//! [discovery](super::World::with_discovery), nodes learn each other's address at a contact, as by mDNS. Their own
//! redials and keep-alives then have to notice when the link comes and goes.

use folklore_protocol::config::DIAL_TIMEOUT_MS;

use super::{hosts::Hosts, timeline::Timeline, transport::Network};
use crate::{
    heap::{EventQueue, Happening},
    trace::Contact,
};

/// Nodes in contact look for each other this often, in case a fault kept them apart. The last dial has ended by then.
const BEACON_EVERY_MS: u64 = DIAL_TIMEOUT_MS;

/// A contact trace, sorted by start. It is empty if links are permanent.
#[derive(Default)]
pub(super) struct Contacts(Vec<Contact>);

impl Contacts {
    pub(super) fn new(contacts: Vec<Contact>) -> Self {
        Self(contacts)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Schedules the start of a contact. Only the next one is queued at a time, which keeps the event queue small.
    pub(super) fn schedule(&self, index: u32, queue: &mut EventQueue) {
        if let Some(contact) = self.0.get(index as usize) {
            queue.schedule_at(contact.start_ms, Happening::ContactStarts(index));
        }
    }

    /// Brings up the link of a contact.
    pub(super) fn start(&self, index: u32, network: &mut Network, hosts: &Hosts, queue: &mut EventQueue) {
        let Contact { pair, end_ms, .. } = self.0[index as usize];
        network.links.set_contact(pair, true);
        if network.connections.between(pair.0, pair.1).is_some() {
            network.release(hosts, queue);
        }
        queue.schedule_at(end_ms, Happening::ContactEnds(index));
    }

    /// Lets the nodes of a contact look for each other. Returns them if they should connect now.
    pub(super) fn beacon(
        &self,
        index: u32,
        network: &Network,
        hosts: &Hosts,
        timeline: &mut Timeline,
    ) -> Option<(usize, usize)> {
        let Contact { pair: (a, b), end_ms, .. } = self.0[index as usize];
        let now_ms = timeline.now_ms();
        if now_ms + BEACON_EVERY_MS < end_ms {
            timeline.queue.schedule(BEACON_EVERY_MS, Happening::Beacon(index));
        }
        let is_running = |n: usize| hosts[n].is_up() && !hosts[n].is_paused(now_ms);
        if !is_running(a) || !is_running(b) || network.connections.between(a, b).is_some() {
            return None;
        }
        if !network.links.is_open(a, b) {
            timeline.recorder.counters.stopped += 1;
            return None;
        }
        Some((a, b))
    }

    /// Takes down the link of a contact, and returns its nodes.
    pub(super) fn end(&self, index: u32, network: &mut Network) -> (usize, usize) {
        let pair = self.0[index as usize].pair;
        network.links.set_contact(pair, false);
        pair
    }
}

//! The messages and closes that a partition blocks. They arrive late, or are lost with their connection.

use std::collections::BTreeMap;

use crate::{
    connection::{ConnectionId, Connections},
    heap::{EventQueue, Happening},
    link::{Links, Passage},
    observe::LossCause,
    world::timeline::Timeline,
};

/// An event that waits for the link from one node to another.
struct Blocked {
    from: usize,
    to: usize,
    connection: ConnectionId,
    happening: Happening,
}

/// The blocked events, by the number of their connection and in the order in which they were sent.
#[derive(Default)]
pub(super) struct Backlog {
    by_connection: BTreeMap<u64, Vec<Blocked>>,
}

impl Backlog {
    pub(super) fn push(&mut self, (from, to): (usize, usize), connection: ConnectionId, happening: Happening) {
        self.by_connection.entry(connection.number).or_default().push(Blocked { from, to, connection, happening });
    }

    /// Drops the events of a closed connection, and records its messages as lost.
    pub(super) fn discard(&mut self, connection: ConnectionId, timeline: &mut Timeline) {
        for blocked in self.by_connection.remove(&connection.number).unwrap_or_default() {
            if matches!(blocked.happening, Happening::Deliver { .. }) {
                timeline.record_loss(blocked.from, blocked.to, LossCause::Cut);
            }
        }
    }

    /// Schedules the events whose link is open again, in order and after those in flight.
    pub(super) fn release(&mut self, links: &Links, connections: &mut Connections, queue: &mut EventQueue) {
        for Blocked { from, to, connection, happening } in
            std::mem::take(&mut self.by_connection).into_values().flatten()
        {
            if links.passage(from, to) != Passage::Open {
                self.push((from, to), connection, happening);
            } else if let Some(open) = connections.get_mut(connection) {
                let at_ms = open.lane(from).after(queue.now_ms() + links.get(from, to).latency_ms);
                queue.schedule_at(at_ms, happening);
            }
        }
    }
}

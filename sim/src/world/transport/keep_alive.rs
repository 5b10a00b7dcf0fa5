//! Decides when a node gives up a connection whose pings are not answered.

use folklore_protocol::config::SILENCE_CHECK_MS;

use crate::{
    connection::{ConnectionId, Connections},
    heap::{EventQueue, Happening},
    seeds::{self, Purpose},
    world::config::WorldConfig,
};

/// The nodes' periodic checks for silent connections.
pub(crate) struct KeepAlive {
    timeout_ms: u64,
    /// For each node, the offset of its check within each [`SILENCE_CHECK_MS`].
    offsets_ms: Vec<u64>,
}

impl KeepAlive {
    pub(crate) fn new(config: &WorldConfig) -> Self {
        let offset_ms = |n| seeds::below(&mut seeds::stream(config.seed, n, Purpose::Carrier), SILENCE_CHECK_MS);
        Self { timeout_ms: config.silent_ms, offsets_ms: (0..config.nodes as u64).map(offset_ms).collect() }
    }

    /// Returns whether a connection has timed out at node `n`. If it still may, the check is scheduled again.
    pub(crate) fn check(&self, n: usize, id: ConnectionId, connections: &Connections, queue: &mut EventQueue) -> bool {
        let now_ms = queue.now_ms();
        let Some(connection) = connections.get(id).filter(|open| open.is_up(n)) else { return false };
        let expires_ms = connection.heard_ms(n, now_ms) + self.timeout_ms;
        if expires_ms < now_ms {
            return true;
        }
        if connection.is_dead() {
            // The node's first check after the expiry.
            let offset_ms = self.offsets_ms[n];
            let at_ms = (expires_ms + SILENCE_CHECK_MS - offset_ms) / SILENCE_CHECK_MS * SILENCE_CHECK_MS + offset_ms;
            let check = Happening::Silence { node: n as u32, slot: id.slot, connection: id.number };
            queue.schedule_at(at_ms.max(now_ms), check);
        }
        false
    }
}

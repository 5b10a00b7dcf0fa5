//! Establishes connections: the retransmissions and the timeout of a dial, and its handshake.

use folklore_protocol::config::{DIAL_TIMEOUT_MS, PING_INTERVAL_MS};

use super::network::Network;
use crate::{
    connection::{ConnectionId, State},
    fact::Fact,
    heap::{EventQueue, Happening},
    seeds::{self, Purpose},
    world::{hosts::Hosts, timeline::Timeline},
};

/// The uptime of all nodes at the start of a run, in milliseconds. It is less than one ping interval.
pub(crate) fn up_since_ms(seed: u64) -> u64 {
    seeds::below(&mut seeds::stream(seed, seeds::WORLD, Purpose::Carrier), PING_INTERVAL_MS)
}

/// An attempt of incarnation `life` of node `from` to connect to node `to`.
#[derive(Clone, Copy)]
pub(crate) struct Dial {
    pub(crate) from: usize,
    pub(crate) to: usize,
    pub(crate) life: u32,
    pub(crate) began_ms: u64,
}

/// The state of a dial whose round trips are over.
pub(crate) enum Handshake {
    /// The connection can be opened.
    Complete,
    /// The dialler has closed this earlier connection, and the listener must hear of that before the new one opens.
    Replaces(ConnectionId),
    /// The dial has failed, is redundant or will be looked at again.
    Incomplete,
}

impl Dial {
    fn deadline_ms(self) -> u64 {
        self.began_ms + DIAL_TIMEOUT_MS
    }

    fn retransmission(self, again: u8) -> Happening {
        let Self { from, to, life, began_ms } = self;
        Happening::Knock { from: from as u32, to: to as u32, life, again, began_ms }
    }

    fn end(self, later_ms: u32) -> Happening {
        let Self { from, to, life, began_ms } = self;
        Happening::DialEnds { from: from as u32, to: to as u32, life, later_ms, began_ms }
    }

    fn failure(self) -> Happening {
        Happening::DialFails { from: self.from as u32, to: self.to as u32, life: self.life }
    }

    /// Checks what has happened between the two nodes during the round trips of the handshake.
    pub(crate) fn finish(self, later_ms: u32, network: &Network, hosts: &Hosts, queue: &mut EventQueue) -> Handshake {
        let Self { from, to, .. } = self;
        if !hosts[to].is_up() || !network.links.is_open(from, to) {
            queue.schedule_at(queue.now_ms().max(self.deadline_ms()), self.failure());
            return Handshake::Incomplete;
        }
        let Some(id) = network.connections.id_between(from, to) else { return Handshake::Complete };
        match network.connections.get(id).map(|connection| connection.state(from)) {
            // Both nodes dialled at once, and the other dial won.
            Some(State::Up) => Handshake::Incomplete,
            Some(State::Coming) => {
                // The connection is about to be established, unless the link is cut first.
                queue.schedule(network.mean_round_trip_ms(from, to).max(1), self.end(later_ms));
                Handshake::Incomplete
            }
            _ => Handshake::Replaces(id),
        }
    }
}

/// The rules by which all nodes dial and accept connections.
pub(crate) struct Dialler {
    /// When a dial's first packet is sent and retransmitted, counted from the start of the dial.
    schedule_ms: &'static [u64],
    /// See [`up_since_ms`].
    up_since_ms: u64,
    /// The number of peers at which a node refuses inbound connections.
    pub(crate) peer_limit: Option<usize>,
}

impl Dialler {
    pub(crate) fn new(seed: u64, schedule_ms: &'static [u64]) -> Self {
        Self { schedule_ms, up_since_ms: up_since_ms(seed), peer_limit: None }
    }

    /// Starts a dial now.
    pub(crate) fn dial(&self, from: usize, to: usize, network: &mut Network, hosts: &Hosts, timeline: &mut Timeline) {
        let dial = Dial { from, to, life: hosts[from].life(), began_ms: timeline.now_ms() };
        self.knock(dial, 0, network, hosts, timeline);
    }

    /// Sends the first packet of a dial. `again` counts its retransmissions.
    ///
    /// TCP and Noise take one round trip each. With its third message, the dialler requests Yamux and a Folklore
    /// stream. Its session starts when that stream is acknowledged, after three round trips. The listener's session
    /// starts one trip later, when its own stream is acknowledged.
    pub(crate) fn knock(&self, dial: Dial, again: u8, network: &mut Network, hosts: &Hosts, timeline: &mut Timeline) {
        let Dial { from, to, began_ms, .. } = dial;
        let Timeline { queue, recorder } = timeline;
        if let Some(wire) = &mut network.wire {
            wire.syn();
        }
        let target = &hosts[to];
        let is_open = network.links.is_open(from, to);
        if again == 0 && !is_open && target.is_up() {
            // A blocked dial counts as stopped traffic, although no message was sent.
            recorder.counters.stopped += 1;
        }
        if !is_open || !(target.is_up() || target.refuses_connections()) {
            match self.schedule_ms.get(usize::from(again) + 1) {
                Some(after_ms) => queue.schedule_at(began_ms + after_ms, dial.retransmission(again + 1)),
                None => queue.schedule_at(dial.deadline_ms(), dial.failure()),
            }
            return;
        }
        if target.refuses_connections() {
            queue.schedule(network.round_trip_ms(from, to), dial.failure());
            return;
        }
        let now_ms = queue.now_ms();
        let starts_ms = target.paused_until(now_ms).unwrap_or(now_ms);
        let connected_ms = starts_ms + network.round_trip_ms(from, to) + network.round_trip_ms(from, to);
        let session_ms = connected_ms + network.round_trip_ms(from, to);
        let later_ms = u32::try_from(network.trip_ms(from, to)).unwrap_or(u32::MAX);
        if connected_ms >= dial.deadline_ms() {
            queue.schedule_at(dial.deadline_ms(), dial.failure());
        } else {
            queue.schedule_at(session_ms, dial.end(later_ms));
        }
    }

    /// Opens the connection of a complete handshake, which the listener accepts `later_ms` from now. Returns whether
    /// the dialler's session has started.
    pub(crate) fn connect(&self, dial: Dial, later_ms: u32, network: &mut Network, timeline: &mut Timeline) -> bool {
        let Dial { from, to, .. } = dial;
        let Timeline { queue, recorder } = timeline;
        if self.peer_limit.is_some_and(|limit| network.connections.of(to).len() >= limit) {
            queue.schedule(0, dial.failure());
            return false;
        }
        let id = network.open(from, to, queue);
        let now_ms = queue.now_ms();
        let accepted_ms = now_ms + u64::from(later_ms);
        if let Some(connection) = network.connections.get_mut(id) {
            connection.rise(from, now_ms, self.first_ping_in_ms(now_ms));
            // Early messages wait until the listener's session has started.
            connection.lane(from).after(accepted_ms);
        }
        queue.schedule_at(accepted_ms, Happening::Accepted { to: to as u32, slot: id.slot, connection: id.number });
        recorder.tell(Fact::Connected { at_ms: now_ms, a: from, b: to });
        true
    }

    /// Ends the handshake at the listener `to`. Returns the dialler if the listener's session has started.
    pub(crate) fn accept(
        &self,
        to: usize,
        id: ConnectionId,
        network: &mut Network,
        hosts: &Hosts,
        timeline: &mut Timeline,
    ) -> Option<usize> {
        let connection = network.connections.get_mut(id).filter(|open| open.state(to) == State::Coming)?;
        let from = connection.other(to);
        if !network.links.is_open(from, to) || !hosts[to].is_up() {
            // The handshake ends here. The dialler finds out by a timeout, or when this host can reset the connection.
            network.close(to, id, timeline);
            return None;
        }
        let now_ms = timeline.now_ms();
        connection.rise(to, now_ms, self.first_ping_in_ms(now_ms));
        Some(from)
    }

    /// The delay before a new connection's first ping, normally zero. The initial connections count as up to one
    /// interval old, so that results do not depend on how the start of a run aligns with its faults. That age is drawn
    /// once per run, and a run on real processes waits equally long.
    fn first_ping_in_ms(&self, now_ms: u64) -> u64 {
        if now_ms < PING_INTERVAL_MS { PING_INTERVAL_MS - self.up_since_ms } else { 0 }
    }
}

//! Carries messages and closes over open connections, subject to latency, loss and partitions.

use folklore_protocol::{QueryMessage, config::PING_INTERVAL_MS, message::Message};
use rand_chacha::ChaCha8Rng;

use super::{backlog::Backlog, requests::OpenRequests};
use crate::{
    connection::{ConnectionId, Connections, State},
    fact::Fact,
    heap::{EventQueue, Frame, Happening},
    link::{Lane, Links, Passage, Split},
    observe::LossCause,
    seeds::{self, Purpose},
    world::{config::WorldConfig, hosts::Hosts, timeline::Timeline, wire::WireMeter},
};

/// A message on its way from one node to another.
pub(crate) struct Delivery {
    pub(crate) from: usize,
    pub(crate) to: usize,
    pub(crate) connection: ConnectionId,
    pub(crate) frame: Box<Frame>,
}

impl Delivery {
    fn into_happening(self) -> Happening {
        let ConnectionId { slot, number } = self.connection;
        Happening::Deliver { from: self.from as u32, to: self.to as u32, slot, connection: number, message: self.frame }
    }
}

/// What becomes of a message at the end of its link.
pub(crate) enum Arrival {
    /// The receiver gets it.
    Received(Box<Frame>),
    /// It is lost, or a partition blocks it.
    Missed,
    /// It triggers [`Network::cut_after`]. The caller cuts the link between `pair`, and then blocks the message.
    TriggersCut { pair: (usize, usize), delivery: Delivery },
}

/// The links, the connections over them and the traffic that they hold.
pub(crate) struct Network {
    pub(crate) links: Links,
    pub(in crate::world) connections: Connections,
    pub(in crate::world) requests: OpenRequests,
    /// `None` without discovery, because only the daemon's transport is modelled in bytes.
    pub(crate) wire: Option<WireMeter>,
    /// For each node, the stream that draws the jitter and loss of its outgoing packets.
    rngs: Vec<ChaCha8Rng>,
    backlog: Backlog,
    /// The number of messages left to deliver before the link between two nodes is cut.
    cut_after: Option<(u64, (usize, usize))>,
    through_bytes: bool,
    tracks_requests: bool,
}

impl Network {
    pub(crate) fn new(config: &WorldConfig, wire: Option<WireMeter>) -> Self {
        Self {
            links: Links::new(config.link),
            connections: Connections::new(config.nodes),
            requests: OpenRequests::default(),
            wire,
            rngs: (0..config.nodes).map(|n| seeds::stream(config.seed, n as u64, Purpose::Link)).collect(),
            backlog: Backlog::default(),
            cut_after: None,
            through_bytes: config.through_bytes,
            tracks_requests: config.keeps_account,
        }
    }

    /// Draws the duration of one trip.
    pub(super) fn trip_ms(&mut self, from: usize, to: usize) -> u64 {
        self.links.get(from, to).trip_ms(&mut self.rngs[from])
    }

    /// Draws the duration of a round trip. Both directions use the stream of `from`.
    pub(super) fn round_trip_ms(&mut self, from: usize, to: usize) -> u64 {
        let there_ms = self.trip_ms(from, to);
        there_ms + self.links.get(to, from).trip_ms(&mut self.rngs[from])
    }

    pub(super) fn mean_round_trip_ms(&self, from: usize, to: usize) -> u64 {
        self.links.get(from, to).mean_trip_ms() + self.links.get(to, from).mean_trip_ms()
    }

    /// Draws the arrival time or the loss of a packet that is sent outside the nodes' connections.
    pub(crate) fn packet_arrival(
        &mut self,
        lane: &mut Lane,
        (from, to): (usize, usize),
        sent_ms: u64,
        bytes: usize,
    ) -> Result<u64, LossCause> {
        self.links.arrival(lane, (from, to), sent_ms, bytes, &mut self.rngs[from])
    }

    /// Adds a connection that is not up at either end yet.
    pub(super) fn open(&mut self, from: usize, to: usize, queue: &mut EventQueue) -> ConnectionId {
        let number = queue.next_sequence();
        let round_ms = self.mean_round_trip_ms(from, to);
        let slot = self.connections.open(from, to, number, round_ms, PING_INTERVAL_MS);
        if let Some(wire) = &mut self.wire {
            wire.opened(queue.now_ms(), number);
        }
        ConnectionId { slot, number }
    }

    /// Sends a message to `to`, if the two nodes are connected.
    pub(crate) fn send(&mut self, from: usize, to: usize, mut frame: Frame, timeline: &mut Timeline) {
        let Some(id) = self.connections.id_between(from, to) else { return };
        if !self.connections.get(id).is_some_and(|open| open.is_up(from)) {
            return;
        }
        let (kind, bytes, records) = match &mut frame {
            Frame::Message(message) => {
                if self.through_bytes {
                    let encoded = message.encode();
                    debug_assert_eq!(encoded.len(), message.encoded_len());
                    *message = Message::decode(&encoded).expect("nodes send only valid messages");
                }
                (message.name(), message.encoded_len(), copies(message))
            }
            Frame::Query(message) => {
                let encoded = message.encode();
                *message = QueryMessage::decode(&encoded).and_then(Result::ok).expect("nodes send only valid messages");
                (message.name(), encoded.len(), 0)
            }
        };
        let at_ms = timeline.now_ms();
        *timeline.recorder.counters.messages.entry(kind).or_default() += 1;
        *timeline.recorder.counters.bytes.entry(kind).or_default() += bytes as u64;
        if let Some(wire) = &mut self.wire {
            wire.message(at_ms, id.number, (from, to), bytes);
        }
        timeline.recorder.tell(Fact::Sent { at_ms, from, to, kind, bytes, records });
        let delivery = Delivery { from, to, connection: id, frame: Box::new(frame) };
        let passage = self.links.passage(from, to);
        if passage != Passage::Open {
            self.block(passage, delivery, timeline);
            return;
        }
        let Some(open) = self.connections.get_mut(id) else { return };
        match self.links.arrival(open.lane(from), (from, to), at_ms, bytes, &mut self.rngs[from]) {
            Ok(arrives_ms) => timeline.queue.schedule_at(arrives_ms, delivery.into_happening()),
            Err(cause) => timeline.record_loss(from, to, cause),
        }
    }

    /// Handles a message that has reached the end of its link.
    pub(crate) fn arrive(&mut self, delivery: Delivery, timeline: &mut Timeline) -> Arrival {
        let Delivery { from, to, connection: id, .. } = delivery;
        if !self.connections.get(id).is_some_and(|open| open.is_up(to)) {
            timeline.record_loss(from, to, LossCause::Down);
            return Arrival::Missed;
        }
        let passage = self.links.passage(from, to);
        if passage != Passage::Open {
            self.block(passage, delivery, timeline);
            return Arrival::Missed;
        }
        if let Some((left, pair)) = self.cut_after {
            self.cut_after = left.checked_sub(1).map(|left| (left, pair));
            if left == 0 {
                return Arrival::TriggersCut { pair, delivery };
            }
        }
        let at_ms = timeline.now_ms();
        if let Some(open) = self.connections.get_mut(id) {
            open.hears(to, at_ms);
        }
        if let Frame::Message(message) = &*delivery.frame {
            timeline.recorder.counters.record_copies += copies(message) as u64;
            if self.tracks_requests {
                self.requests.note(from, to, message, at_ms);
            }
            if timeline.recorder.tells_facts() {
                let bytes = message.encoded_len();
                timeline.recorder.tell(Fact::Arrived { at_ms, from, to, kind: message.name(), bytes });
            }
        }
        Arrival::Received(delivery.frame)
    }

    /// Closes the end of a connection at node `n`. The other end finds out as soon as the link allows.
    ///
    /// Returns the peer if the session of `n` had started, in which case `n` must be told of its end.
    pub(crate) fn close(&mut self, n: usize, id: ConnectionId, timeline: &mut Timeline) -> Option<usize> {
        let connection = self.connections.get_mut(id).filter(|open| open.state(n) != State::Gone)?;
        let other = connection.other(n);
        let was_up = connection.is_up(n);
        connection.fall(n);
        self.requests.forget(n, other);
        if connection.state(other) == State::Gone {
            self.remove(id, timeline);
        } else {
            let at_ms = timeline.now_ms();
            timeline.recorder.tell(Fact::Disconnected { at_ms, a: n.min(other), b: n.max(other) });
            self.send_hangup((n, other), id, &mut timeline.queue);
        }
        was_up.then_some(other)
    }

    fn send_hangup(&mut self, (from, to): (usize, usize), id: ConnectionId, queue: &mut EventQueue) {
        let passage = self.links.passage(from, to);
        if passage != Passage::Open {
            self.hold(passage, (from, to), id, hangup(from, to, id), queue.now_ms());
            return;
        }
        let trip_ms = self.trip_ms(from, to);
        if let Some(connection) = self.connections.get_mut(id) {
            let arrives_ms = connection.lane(from).after(queue.now_ms() + trip_ms);
            queue.schedule_at(arrives_ms, hangup(from, to, id));
        }
    }

    /// Handles a close that has reached the end of its link. Returns whether it ends a session of `to`.
    pub(crate) fn receive_hangup(
        &mut self,
        (from, to): (usize, usize),
        id: ConnectionId,
        timeline: &mut Timeline,
    ) -> bool {
        let Some(was_up) = self.connections.get(id).map(|open| open.is_up(to)) else { return false };
        let passage = self.links.passage(from, to);
        if passage != Passage::Open {
            self.hold(passage, (from, to), id, hangup(from, to, id), timeline.now_ms());
            return false;
        }
        self.requests.forget(from, to);
        self.remove(id, timeline);
        was_up
    }

    /// Removes a connection at both ends, and drops the messages held for it.
    fn remove(&mut self, id: ConnectionId, timeline: &mut Timeline) {
        self.connections.close(id.slot);
        if let Some(wire) = &mut self.wire {
            wire.closed(timeline.now_ms(), id.number);
        }
        self.backlog.discard(id, timeline);
    }

    pub(crate) fn cut_after(&mut self, messages: u64, pair: (usize, usize)) {
        self.cut_after = Some((messages, pair));
    }

    /// The connections whose link is open now and which `split` would cut, each with its two nodes.
    pub(crate) fn cut_by(&self, split: &Split) -> Vec<(ConnectionId, (usize, usize))> {
        // A cut in one direction is enough, because a ping needs both.
        let is_cut = |a, b| split.passage(a, b).max(split.passage(b, a)) == Passage::Cut && self.links.is_open(a, b);
        let all = self.connections.all().map(|(id, connection)| (id, connection.ends()));
        all.filter(|(_, (a, b))| is_cut(*a, *b)).collect()
    }

    /// Marks a connection whose link was cut: neither its pings nor its requests will be answered.
    pub(crate) fn sever(&mut self, id: ConnectionId, now_ms: u64) {
        if let Some(connection) = self.connections.get_mut(id) {
            let (a, b) = connection.ends();
            self.requests.forget(a, b);
            connection.die(now_ms);
        }
    }

    /// Marks a connection with a paused end, whose pings are not answered.
    pub(crate) fn suspend(&mut self, id: ConnectionId, now_ms: u64) {
        if let Some(connection) = self.connections.get_mut(id) {
            connection.die(now_ms);
        }
    }

    /// Revives the connections of node `n` after its pause, unless a later pause still lasts.
    pub(crate) fn resume(&mut self, n: usize, hosts: &Hosts, now_ms: u64) {
        if hosts[n].is_paused(now_ms) {
            return;
        }
        for (other, id) in self.connections.of(n) {
            if self.links.is_open(n, other)
                && !hosts[other].is_paused(now_ms)
                && let Some(connection) = self.connections.get_mut(id).filter(|open| open.is_dead())
            {
                connection.revive(None, now_ms);
            }
        }
    }

    /// Handles a message that a partition blocks.
    pub(crate) fn block(&mut self, passage: Passage, delivery: Delivery, timeline: &mut Timeline) {
        let Delivery { from, to, connection, .. } = delivery;
        let at_ms = timeline.now_ms();
        timeline.recorder.counters.stopped += 1;
        timeline.recorder.tell(Fact::Held { at_ms, from, to });
        self.hold(passage, (from, to), connection, delivery.into_happening(), at_ms);
    }

    /// Holds an event until the partition ends.
    fn hold(&mut self, passage: Passage, (from, to): (usize, usize), id: ConnectionId, event: Happening, now_ms: u64) {
        let Some(connection) = self.connections.get_mut(id) else { return };
        if passage == Passage::Cut {
            connection.lane(from).stall(now_ms);
        }
        self.backlog.push((from, to), id, event);
    }

    /// Delivers what a partition blocked. Held messages arrive in order, after those in flight. Dropped messages arrive
    /// when TCP retransmits them.
    pub(crate) fn release(&mut self, hosts: &Hosts, queue: &mut EventQueue) {
        let now_ms = queue.now_ms();
        let dead = self.connections.all().filter(|(_, connection)| connection.is_dead());
        let dead: Vec<_> = dead.map(|(id, connection)| (id, connection.ends())).collect();
        for (id, (a, b)) in dead {
            if self.links.is_open(a, b)
                && !hosts[a].is_paused(now_ms)
                && !hosts[b].is_paused(now_ms)
                && let Some(connection) = self.connections.get_mut(id)
            {
                connection.revive(Some([self.links.get(a, b), self.links.get(b, a)]), now_ms);
            }
        }
        self.backlog.release(&self.links, &mut self.connections, queue);
    }
}

fn hangup(from: usize, to: usize, id: ConnectionId) -> Happening {
    Happening::Hangup { from: from as u32, to: to as u32, slot: id.slot, connection: id.number }
}

/// The number of records in a message.
fn copies(message: &Message) -> usize {
    match message {
        Message::Push { .. } => 1,
        Message::Records { items, .. } => items.len(),
        _ => 0,
    }
}

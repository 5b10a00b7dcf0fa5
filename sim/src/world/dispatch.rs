//! Routes events to the parts of a world, their results to the nodes, and the nodes' effects back to the parts.
//!
//! Routing is depth-first: a node hears of a result, and its effects are performed, before the next result is handled.
//! That order determines the random draws and the sequence numbers, and so every figure of a run.

use std::sync::Arc;

use folklore_protocol::{Access, BankId, DialTarget, Effect, Event, Node, QueryEffect, QueryEvent, Roster, Time};

use super::{
    World,
    discovery::{self, Discovery},
    hostile::Action,
    storage::Written,
    transport::{Arrival, Delivery, Dial, Handshake},
};
use crate::{
    connection::ConnectionId,
    heap::{Admitting, Frame, Happening, Reading, ScheduledEvent},
    link::Passage,
};

impl World {
    /// Handles the next event, unless it is due after `end_ms`. Returns whether there was one.
    pub(super) fn step(&mut self, end_ms: u64) -> bool {
        let Some(ScheduledEvent { at_ms, sequence, happening }) = self.timeline.queue.pop_until(end_ms) else {
            return false;
        };
        if let Some(n) = happening.node()
            && let Some(until_ms) = self.hosts[n].paused_until(at_ms)
        {
            self.hosts[n].defer(happening, until_ms, &mut self.timeline.queue);
        } else {
            self.timeline.recorder.note(&[at_ms, sequence, happening.mark()]);
            self.dispatch(happening);
        }
        true
    }

    fn dispatch(&mut self, happening: Happening) {
        let Self { timeline, hosts, storage, network, dialler, contacts, .. } = self;
        match happening {
            // These events end with the incarnation that scheduled them.
            Happening::Knock { from: node, life, .. }
            | Happening::DialEnds { from: node, life, .. }
            | Happening::DialFails { from: node, life, .. }
            | Happening::Read { node, life, .. }
            | Happening::Attack { node, life }
                if !hosts[node as usize].lives(life) => {}
            Happening::Deliver { from, to, slot, connection: number, message: frame } => {
                let connection = ConnectionId { slot, number };
                self.deliver(Delivery { from: from as usize, to: to as usize, connection, frame });
            }
            Happening::Knock { from, to, life, again, began_ms } => {
                let dial = Dial { from: from as usize, to: to as usize, life, began_ms };
                dialler.knock(dial, again, network, hosts, timeline);
            }
            Happening::DialEnds { from, to, life, later_ms, began_ms } => {
                self.finish_dial(Dial { from: from as usize, to: to as usize, life, began_ms }, later_ms);
            }
            Happening::DialFails { from, to, .. } => {
                let target = DialTarget::Peer(hosts[to as usize].author());
                self.handle(from as usize, Event::DialFailed { target, own: false });
            }
            Happening::Accepted { to, slot, connection: number } => {
                if let Some(from) = dialler.accept(to as usize, ConnectionId { slot, number }, network, hosts, timeline)
                {
                    self.report_session(to as usize, from, false);
                }
            }
            Happening::Hangup { from, to, slot, connection: number } => {
                self.receive_hangup(from as usize, to as usize, ConnectionId { slot, number });
            }
            Happening::Silence { node, slot, connection: number } => {
                self.check_silence(node as usize, ConnectionId { slot, number });
            }
            Happening::GoesOn { node } => network.resume(node as usize, hosts, timeline.now_ms()),
            Happening::Admit { node, life, admitting } => {
                if let Some(written) = storage.admit(node as usize, life, *admitting, hosts, timeline) {
                    self.report_write(node as usize, written);
                }
            }
            Happening::Read { node, effect_id, reading, .. } => {
                let (bank, reading) = *reading;
                let event = storage.read(node as usize, effect_id, bank, reading);
                self.handle(node as usize, event);
            }
            Happening::Write { node, life, write } => {
                let (bank, items) = *write;
                let host = &hosts[node as usize];
                if host.lives(life) {
                    self.commit(node as usize, bank, items);
                } else {
                    storage.abandon(host, life, bank, &items, timeline);
                }
            }
            Happening::Wake { node, life } => {
                if hosts[node as usize].wake(life, &mut timeline.queue) {
                    timeline.recorder.counters.handled_timers += 1;
                    self.handle(node as usize, Event::Tick);
                }
            }
            Happening::Attack { node, .. } => self.attack(node as usize),
            Happening::ContactStarts(index) => {
                contacts.start(index, network, hosts, &mut timeline.queue);
                self.beacon(index);
                self.contacts.schedule(index + 1, &mut self.timeline.queue);
            }
            Happening::Beacon(index) => self.beacon(index),
            Happening::ContactEnds(index) => self.end_contact(index),
            Happening::Call(number) => self.called = Some(number),
        }
    }

    pub(super) fn handle(&mut self, n: usize, event: Event) {
        self.drive(n, |node, now| node.handle(event, now));
    }

    pub(super) fn handle_query(&mut self, n: usize, event: QueryEvent) {
        self.drive(n, |node, now| node.handle_query(event, now));
    }

    /// Gives a running node an input, and performs its effects.
    pub(super) fn drive(&mut self, n: usize, input: impl FnOnce(&mut Node, Time)) {
        let host = &mut self.hosts[n];
        if !host.is_up() {
            return;
        }
        let now = host.local_time(self.timeline.now_ms());
        input(&mut host.node, now);
        while let Some(effect) = self.hosts[n].node.next_effect() {
            self.carry_out(n, effect);
        }
        while let Some(effect) = self.hosts[n].node.next_query_effect() {
            self.carry_out_query(n, effect);
        }
        self.hosts[n].arm(&mut self.timeline.queue);
    }

    fn carry_out(&mut self, n: usize, effect: Effect) {
        let Self { timeline, hosts, storage, network, dialler, adversaries, bugs, .. } = self;
        let node = n as u32;
        let life = hosts[n].life();
        let read =
            |effect_id, bank, reading| Happening::Read { node, life, effect_id, reading: Box::new((bank, reading)) };
        match effect {
            Effect::Send { peer, message } => {
                if let Some(to) = hosts.number_of(&peer)
                    && let Some(message) = bugs.tamper(message)
                    && let Some(message) = adversaries.tamper(n, message)
                {
                    network.send(n, to, Frame::Message(message), timeline);
                }
            }
            Effect::Dial { .. } if bugs.drops_dial(&hosts[n].node) => {}
            Effect::Dial { addresses, .. } => {
                let to = addresses.iter().find_map(|address| discovery::node_at(address));
                if let Some(to) = to.filter(|to| *to < hosts.len()) {
                    dialler.dial(n, to, network, hosts, timeline);
                }
            }
            Effect::Disconnect { peer, .. } => {
                if let Some(id) = hosts.number_of(&peer).and_then(|other| network.connections.id_between(n, other)) {
                    self.close(n, id);
                }
            }
            Effect::Admit { effect_id, bank, items } => {
                let admitting = Box::new(Admitting { effect_id, bank, items });
                timeline.queue.schedule(storage.disks[n].faults.sync_ms, Happening::Admit { node, life, admitting });
            }
            Effect::Load { effect_id, bank, ids, budget_bytes } => {
                timeline.queue.schedule(0, read(effect_id, bank, Reading::Load { ids, budget_bytes }));
            }
            Effect::Search { effect_id, bank, query, hits } => {
                timeline.queue.schedule(0, read(effect_id, bank, Reading::Search { query, hits }));
            }
            Effect::Suggest { effect_id, bank, near, from, count } => {
                timeline.queue.schedule(0, read(effect_id, bank, Reading::Suggest { near, from, count }));
            }
            // Simulated nodes neither begin nor follow runs.
            Effect::RunHeard { .. } | Effect::StoreSteps { .. } | Effect::LoadSteps { .. } => {}
            Effect::FindAttempts { .. } | Effect::LoadAttempt { .. } => {}
            Effect::AttemptsAnswered { .. } | Effect::AttemptFetched { .. } => {}
            Effect::Answered { ask, answers, silent } => {
                hosts[n].answered.insert(ask, (answers, silent));
            }
        }
    }

    fn carry_out_query(&mut self, n: usize, effect: QueryEffect) {
        let Self { timeline, hosts, storage, network, queries, .. } = self;
        match effect {
            QueryEffect::Send { peer, message } => {
                if let Some(to) = hosts.number_of(&peer) {
                    network.send(n, to, Frame::Query(message), timeline);
                }
            }
            local => {
                if let Some(event) = queries.perform(n, local, &storage.disks[n], &storage.library, timeline.now_ms()) {
                    self.handle_query(n, event);
                }
            }
        }
    }

    fn deliver(&mut self, delivery: Delivery) {
        let Delivery { from, to, .. } = delivery;
        let frame = match self.network.arrive(delivery, &mut self.timeline) {
            Arrival::Received(frame) => frame,
            Arrival::Missed => return,
            Arrival::TriggersCut { pair: (a, b), delivery } => {
                self.cut(&[a], &[b]);
                self.network.block(Passage::Cut, delivery, &mut self.timeline);
                return;
            }
        };
        let peer = self.author(from);
        match *frame {
            Frame::Message(message) => {
                self.storage.tell_duplicates(to, &message, &mut self.timeline);
                self.adversaries.overhear(to, &message);
                self.timeline.recorder.counters.handled_messages += 1;
                self.handle(to, Event::Received { peer, message });
            }
            Frame::Query(message) => self.handle_query(to, QueryEvent::Received { peer, message }),
        }
    }

    fn finish_dial(&mut self, dial: Dial, later_ms: u32) {
        match dial.finish(later_ms, &self.network, &self.hosts, &mut self.timeline.queue) {
            Handshake::Complete => {}
            Handshake::Replaces(old) => self.receive_hangup(dial.from, dial.to, old),
            Handshake::Incomplete => return,
        }
        if self.dialler.connect(dial, later_ms, &mut self.network, &mut self.timeline) {
            self.report_session(dial.from, dial.to, true);
        }
    }

    /// Tells node `n` that its session with node `other` has started.
    fn report_session(&mut self, n: usize, other: usize, has_dialled: bool) {
        let peer = self.author(other);
        if self.discovery == Discovery::Fixed && !self.contacts.is_empty() {
            // A contact opened the connection. Without an address, the node does not redial after the contact.
            self.handle(n, Event::Connected { peer, dialled: None });
            return;
        }
        let address = self.discovery.address(other, &self.network.links);
        for event in self.discovery.session_events(peer, address, has_dialled) {
            self.handle(n, event);
        }
    }

    /// Closes the end of a connection at node `n`, and notifies that node.
    pub(super) fn close(&mut self, n: usize, id: ConnectionId) {
        if let Some(other) = self.network.close(n, id, &mut self.timeline) {
            self.handle(n, Event::Disconnected { peer: self.author(other) });
        }
    }

    fn receive_hangup(&mut self, from: usize, to: usize, id: ConnectionId) {
        if self.network.receive_hangup((from, to), id, &mut self.timeline) {
            self.handle(to, Event::Disconnected { peer: self.author(from) });
        }
    }

    /// Silences a connection whose link was cut. Each end notices when its pings time out.
    pub(super) fn sever(&mut self, id: ConnectionId, (a, b): (usize, usize)) {
        self.network.sever(id, self.timeline.now_ms());
        self.check_silence(a, id);
        self.check_silence(b, id);
    }

    pub(super) fn check_silence(&mut self, n: usize, id: ConnectionId) {
        if self.keep_alive.check(n, id, &self.network.connections, &mut self.timeline.queue) {
            self.close(n, id);
        }
    }

    fn beacon(&mut self, index: u32) {
        let Some((a, b)) = self.contacts.beacon(index, &self.network, &self.hosts, &mut self.timeline) else { return };
        match self.discovery {
            Discovery::Fixed => self.dialler.dial(a, b, &mut self.network, &self.hosts, &mut self.timeline),
            Discovery::Daemon => {
                self.introduce(a, b);
                self.introduce(b, a);
            }
        }
    }

    fn end_contact(&mut self, index: u32) {
        let (a, b) = self.contacts.end(index, &mut self.network);
        let Some(id) = self.network.connections.id_between(a, b) else { return };
        match self.discovery {
            Discovery::Fixed => {
                self.close(a, id);
                self.close(b, id);
            }
            Discovery::Daemon => self.sever(id, (a, b)),
        }
    }

    fn attack(&mut self, n: usize) {
        let neighbours: Vec<usize> = self.network.connections.of(n).into_iter().map(|(other, _)| other).collect();
        for action in self.adversaries.attack(n, &neighbours, &mut self.hosts, self.timeline.now_ms()) {
            match action {
                Action::Send { to, message } => self.network.send(n, to, Frame::Message(*message), &mut self.timeline),
                Action::Commit { bank, items } => {
                    self.commit(n, bank, items);
                }
            }
        }
        self.adversaries.schedule(&self.hosts[n], &mut self.timeline.queue);
    }

    /// Opens a bank at node `n` with what its disk holds.
    pub(super) fn load_bank(&mut self, n: usize, bank: BankId) {
        if let Some(roster) = self.storage.roster(n, &bank) {
            self.enforce_roster(n, bank, roster);
        }
        let held = self.storage.ids(n, &bank);
        self.discovery.configure(&mut self.hosts[n], bank);
        if let Some(limit) = self.dialler.peer_limit {
            self.hosts[n].node.set_peer_limit(limit);
        }
        if self.queries.is_query_only(n) {
            self.handle_query(n, QueryEvent::Opened { bank, held });
        } else {
            self.handle(n, Event::BankOpened { bank, held });
        }
        if self.config.protocol.introduces {
            self.handle(n, Event::RunReaders { bank, readers: Access::Anyone });
        }
    }

    /// As in the daemon, a new roster takes effect before the records that changed it are forwarded.
    pub(super) fn report_write(&mut self, n: usize, Written { bank, new_roster, event }: Written) {
        if self.calls_after_writes {
            self.called = Some(u64::MAX);
        }
        let Some(roster) = new_roster else { return self.handle(n, event) };
        self.enforce_roster(n, bank, roster);
        self.handle(n, event);
        self.handle(n, Event::PolicyChanged { bank });
    }

    fn enforce_roster(&mut self, n: usize, bank: BankId, roster: Arc<Roster>) {
        if !self.bugs.withholds_rosters() {
            let host = &mut self.hosts[n];
            let now = host.local_time(self.timeline.now_ms());
            host.node.set_roster(bank, roster, now);
        }
    }
}

//! A simulated cluster, and the operations that tests apply to it.
//!
//! [`World`] is made of parts that each own the state of one job. A part schedules events and records facts on a shared
//! timeline, and returns whatever a node must hear of. Only the world passes inputs to the nodes' state machines.

mod bugs;
mod config;
mod contacts;
mod discovery;
mod dispatch;
pub mod hostile;
mod hosts;
mod lessons;
mod queries;
mod recorder;
mod storage;
mod timeline;
mod transport;
mod wire;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use folklore_protocol::{
    Admission, AuthorId, BankId, Claim, Event, Lesson, LessonId, Node, PeerAnswer, Record, RecordId, Root, Time,
    message::Message,
};

use self::{
    bugs::Bugs,
    contacts::Contacts,
    discovery::Discovery,
    hostile::{Adversaries, Attack, Hostile},
    hosts::Hosts,
    queries::Queries,
    storage::Storage,
    timeline::Timeline,
    transport::{Dialler, KeepAlive, Network},
};
pub use self::{config::WorldConfig, lessons::lesson, recorder::Counters};
pub(crate) use self::{lessons::teaching, transport::up_since_ms};
use crate::{
    clock::Clock,
    disk::{Disk, DiskFaults, Stored},
    fact::Fact,
    heap::Happening,
    library::{Library, Number},
    link::{Link, Passage, Split},
    trace::Contact,
};

/// Stands in the digest for a connection that a crash closes. No [`Happening::mark`] has this value.
const CRASH_MARK: u64 = 9;

/// A cluster of protocol nodes with a virtual clock, network and disks.
pub struct World {
    config: WorldConfig,
    pub(crate) timeline: Timeline,
    hosts: Hosts,
    pub(crate) storage: Storage,
    pub(crate) network: Network,
    pub(crate) dialler: Dialler,
    keep_alive: KeepAlive,
    discovery: Discovery,
    contacts: Contacts,
    pub(crate) queries: Queries,
    adversaries: Adversaries,
    pub(crate) bugs: Bugs,
    /// The number that [`World::run_to_call`] is about to return.
    called: Option<u64>,
    /// Whether [`World::run_to_call`] also returns after each write, with `u64::MAX`, so that its caller can react.
    pub(crate) calls_after_writes: bool,
}

impl World {
    /// Creates nodes that have no peers and no banks.
    pub fn new(config: WorldConfig) -> Self {
        Self::assemble(config, Discovery::Fixed)
    }

    /// A new world of the same configuration, whose nodes introduce each other, choose their neighbours and report
    /// their links as daemons do. Call it right after [`World::new`], because no other state is kept.
    #[must_use]
    pub fn with_discovery(self) -> Self {
        let mut config = self.config;
        config.protocol.introduces = true;
        Self::assemble(config, Discovery::Daemon)
    }

    fn assemble(config: WorldConfig, discovery: Discovery) -> Self {
        let bugs = Bugs::new(config.plant);
        let disks = (0..config.nodes).map(|n| bugs.new_disk(n)).collect();
        Self {
            timeline: Timeline::new(config.tells_facts),
            hosts: Hosts::new(&config),
            storage: Storage::new(disks, config.keeps_account),
            network: Network::new(&config, discovery.wire_meter()),
            dialler: Dialler::new(config.seed, discovery.dial_schedule_ms()),
            keep_alive: KeepAlive::new(&config),
            discovery,
            contacts: Contacts::default(),
            queries: Queries::default(),
            adversaries: Adversaries::default(),
            bugs,
            called: None,
            calls_after_writes: false,
            config,
        }
    }

    /// The virtual time in milliseconds.
    pub fn now_ms(&self) -> u64 {
        self.timeline.now_ms()
    }

    /// The traffic so far.
    pub fn counters(&self) -> &Counters {
        &self.timeline.recorder.counters
    }

    /// A digest of all events so far.
    pub fn digest(&self) -> u64 {
        self.timeline.recorder.digest()
    }

    /// Moves the facts collected since the last call to `into`, in order. Requires [`WorldConfig::tells_facts`].
    pub fn take_facts(&mut self, into: &mut Vec<Fact>) {
        self.timeline.recorder.take_facts(into);
    }

    /// The public key of node `n`.
    pub fn author(&self, n: usize) -> AuthorId {
        self.hosts[n].author()
    }

    /// The number of nodes.
    pub fn len(&self) -> usize {
        self.hosts.len()
    }

    /// Whether there are no nodes.
    pub fn is_empty(&self) -> bool {
        self.hosts.len() == 0
    }

    /// The index of the node with this key.
    pub fn number_of(&self, author: &AuthorId) -> Option<usize> {
        self.hosts.number_of(author)
    }

    /// The time until which node `n` is paused, if it is.
    pub fn paused_until(&self, n: usize) -> Option<u64> {
        self.hosts[n].paused_until(self.now_ms())
    }

    /// Whether node `n` is running.
    pub fn is_up(&self, n: usize) -> bool {
        self.hosts[n].is_up()
    }

    /// Every record that some disk holds or held.
    pub fn library(&self) -> &Library {
        &self.storage.library
    }

    /// The disk of node `n`.
    pub fn disk(&self, n: usize) -> &Disk {
        &self.storage.disks[n]
    }

    /// A bank's records on the disk of node `n`, by the ids that they are stored under.
    pub fn entries(&self, n: usize, bank: &BankId) -> BTreeMap<RecordId, Stored> {
        self.disk(n).entries(self.library(), bank)
    }

    /// The records whose write was acknowledged at node `n`.
    pub fn acknowledged(&self, n: usize) -> impl Iterator<Item = &RecordId> {
        self.storage.acknowledged(n)
    }

    /// A bank's records that node `n` had stored by `at_ms`.
    pub fn had_by(&self, n: usize, bank: &BankId, at_ms: u64) -> Vec<RecordId> {
        self.storage.had_by(n, bank, at_ms)
    }

    /// The requests on open connections that have been unanswered for at least `ms`, each as its receiver and a
    /// description.
    pub fn overdue(&self, ms: u64) -> Vec<(usize, String)> {
        self.network.requests.overdue(ms, self.now_ms())
    }

    /// The state machine of node `n`.
    pub fn node(&self, n: usize) -> &Node {
        &self.hosts[n].node
    }

    /// The injected faults of the disk of node `n`.
    pub fn disk_faults(&mut self, n: usize) -> &mut DiskFaults {
        &mut self.storage.disks[n].faults
    }

    /// Assigns nodes to sites and sets the links between sites; see [`Links::place`](crate::link::Links::place).
    pub fn place_sites(&mut self, site_of: Vec<u16>, between: Vec<Link>) {
        self.network.links.place(site_of, between);
    }

    /// Cuts all links among the nodes that are `mobile`, except during `contacts`, which are sorted by their start.
    pub(crate) fn follow_contacts(&mut self, mobile: Vec<bool>, contacts: Vec<Contact>) {
        self.network.links.require_contact(mobile);
        self.contacts = Contacts::new(contacts);
        self.contacts.schedule(0, &mut self.timeline.queue);
    }

    /// The id of the bank called `home` of node `owner`.
    pub fn bank_of(&self, owner: usize) -> BankId {
        BankId::new(&self.author(owner), &[0; 16], "home")
    }

    /// Opens a bank called `home` of node `owner` at these nodes.
    pub fn open_bank(&mut self, owner: usize, at: impl IntoIterator<Item = usize>) -> BankId {
        let bank = self.bank_of(owner);
        let owner = self.author(owner);
        for n in at {
            self.storage.disks[n].set_owner(&self.storage.library, bank, owner);
            self.load_bank(n, bank);
        }
        bank
    }

    /// Applies the quotas of a public bank on every node.
    pub fn make_public(&mut self, bank: BankId) {
        self.storage.disks.iter_mut().for_each(|disk| disk.make_public(bank));
    }

    /// Gives node `n` the address of node `to`, which it then redials indefinitely.
    pub fn introduce(&mut self, n: usize, to: usize) {
        let address = self.discovery.address(to, &self.network.links);
        self.handle(n, Event::AddressLearned { peer: Some(self.author(to)), address, keep: true });
    }

    /// Gives node `n` a ticket that names its issuer and some other holders.
    pub(crate) fn give_ticket(&mut self, n: usize, issuer: usize, others: impl Iterator<Item = usize>) {
        self.introduce(n, issuer);
        for other in others {
            let address = self.discovery.address(other, &self.network.links);
            self.handle(n, Event::PeerFound { peer: self.author(other), address });
        }
    }

    /// Node `n` teaches the [`lesson`] with this number. Returns `None` if the write fails.
    pub fn teach(&mut self, n: usize, bank: BankId, number: u64) -> Option<RecordId> {
        self.teach_all(n, bank, [number]).pop()
    }

    /// Node `n` teaches several lessons in one commit.
    pub fn teach_all(&mut self, n: usize, bank: BankId, numbers: impl IntoIterator<Item = u64>) -> Vec<RecordId> {
        self.publish(n, bank, numbers.into_iter().map(teaching))
    }

    /// Stores a record on the disk of node `n`. Omit `body` to simulate a lost lesson body.
    pub fn place(&mut self, n: usize, bank: BankId, record: &Record, body: Option<Arc<[u8]>>) {
        self.storage.put(n, bank, &[(record.clone(), body)]);
        self.handle(n, Event::BankOpened { bank, held: vec![record.id()] });
    }

    /// Node `n` withdraws the [`lesson`] with this number. Returns `None` if the write fails.
    pub fn withdraw(&mut self, n: usize, bank: BankId, number: u64) -> Option<RecordId> {
        let claim = Claim::Withdrawn { lesson_id: lesson(number).id(), reason: "it misleads".into() };
        self.publish(n, bank, [(claim, None)]).pop()
    }

    /// Node `n` signs claims and commits them at once. Returns their ids, or none if it is down or its disk is full.
    pub fn publish(
        &mut self,
        n: usize,
        bank: BankId,
        claims: impl IntoIterator<Item = (Claim, Option<Arc<[u8]>>)>,
    ) -> Vec<RecordId> {
        let items = self.sign(n, bank, claims);
        self.commit(n, bank, items)
    }

    /// Node `n` signs a claim, and returns the record's id. The record is acknowledged and announced after the disk's
    /// sync delay, and is lost if the node crashes first.
    pub fn publish_later(&mut self, n: usize, bank: BankId, claim: Claim, body: Option<Arc<[u8]>>) -> Option<RecordId> {
        if !self.is_up(n) {
            return None;
        }
        let item = self.sign(n, bank, [(claim, body)]).pop()?;
        let id = item.0.id();
        let write =
            Happening::Write { node: n as u32, life: self.hosts[n].life(), write: Box::new((bank, vec![item])) };
        self.timeline.queue.schedule(self.storage.disks[n].faults.sync_ms, write);
        Some(id)
    }

    pub(crate) fn sign(
        &mut self,
        n: usize,
        bank: BankId,
        claims: impl IntoIterator<Item = (Claim, Option<Arc<[u8]>>)>,
    ) -> Vec<Stored> {
        self.hosts[n].sign(bank, claims, self.timeline.now_ms())
    }

    /// Node `n` stores and announces signed records of any author, unchecked. Returns their ids if the write succeeds.
    pub fn commit(&mut self, n: usize, bank: BankId, items: Vec<Stored>) -> Vec<RecordId> {
        let Some((ids, written)) = self.storage.commit(&self.hosts[n], bank, items, &mut self.timeline) else {
            return Vec::new();
        };
        self.report_write(n, written);
        ids
    }

    /// Node `n` admits records that it got from `from` outside the protocol, and gossips those that are new.
    pub(crate) fn import(&mut self, n: usize, from: usize, bank: BankId, records: &[Number]) -> Vec<Admission> {
        let (results, written) = self.storage.import(n, from, bank, records, &mut self.timeline);
        if let Some(written) = written {
            self.report_write(n, written);
        }
        results
    }

    /// Tells node `n` what its agents are working on, which it may share with its peers.
    pub fn work_on(&mut self, n: usize, text: &str) {
        self.handle(n, Event::WorkingOn { texts: vec![text.into()] });
    }

    /// Node `n` asks its peers; see [`World::answered`].
    pub fn ask(&mut self, n: usize, ask: u64, bank: BankId, query: &str, within_ms: u64) {
        let deadline = Time(self.hosts[n].clock.local(self.timeline.now_ms()) + within_ms);
        self.handle(n, Event::Ask { ask, bank, query: query.into(), hits: 4, deadline });
    }

    /// Node `n` starts a routed search for a lesson.
    pub(crate) fn search(&mut self, n: usize, ask: u64, bank: BankId, lesson: LessonId, within_ms: u64) {
        let deadline = Time(self.hosts[n].clock.local(self.timeline.now_ms()) + within_ms);
        self.handle_query(n, queries::search_for(lesson, ask, bank, deadline));
    }

    /// The answers to a finished query, and the peers that did not answer.
    pub fn answered(&self, n: usize, ask: u64) -> Option<&(Vec<PeerAnswer>, Vec<AuthorId>)> {
        self.hosts[n].answered.get(&ask)
    }

    /// Node `n` reconciles with all its peers.
    pub fn sync(&mut self, n: usize) {
        self.handle(n, Event::Sync { peer: None });
    }

    /// Gives node `to` a message as if `from` had sent it. For tests of hostile peers.
    pub fn forge(&mut self, from: usize, to: usize, message: Message) {
        let peer = self.author(from);
        self.handle(to, Event::Received { peer, message });
    }

    /// Makes node `n` attack every `every_ms`. `lies` are misleading lessons, each of which it teaches once.
    pub fn turn_hostile(&mut self, n: usize, attack: Attack, bank: BankId, every_ms: u64, lies: Vec<Lesson>) {
        self.adversaries.insert(n, Hostile::new(self.config.seed, n, attack, bank, every_ms, lies));
        self.adversaries.schedule(&self.hosts[n], &mut self.timeline.queue);
    }

    /// Stops the attacks of node `n`, without undoing their effects.
    pub fn turn_honest(&mut self, n: usize) {
        self.adversaries.remove(n);
    }

    /// The link between two nodes, to change its latency, jitter and loss.
    pub fn link(&mut self, a: usize, b: usize) -> &mut Link {
        self.network.links.get_mut(a, b)
    }

    /// Cuts the links between two groups until [`World::heal`]. Each end notices when its pings time out.
    pub fn cut(&mut self, left: &[usize], right: &[usize]) {
        let mut groups = vec![0; self.len()];
        left.iter().for_each(|n| groups[*n] = 1);
        right.iter().for_each(|n| groups[*n] = 2);
        self.split(Split::new(groups).between(1, 2, Passage::Cut));
    }

    /// Starts a partition. Returns its number, for [`World::mend`].
    pub fn split(&mut self, split: Split) -> u64 {
        let severed = self.network.cut_by(&split);
        let number = self.network.links.split(split);
        for (id, ends) in severed {
            self.sever(id, ends);
        }
        number
    }

    /// Ends a partition. The messages that it delayed are delivered if their connection is still open.
    pub fn mend(&mut self, number: u64) {
        self.network.links.mend(number);
        self.network.release(&self.hosts, &mut self.timeline.queue);
    }

    /// Whether the link between two nodes is cut.
    pub fn is_cut(&self, a: usize, b: usize) -> bool {
        !self.network.links.is_open(a, b)
    }

    /// Whether messages from one node to another pass, are held or are dropped.
    pub fn passage(&self, from: usize, to: usize) -> Passage {
        self.network.links.passage(from, to)
    }

    /// Cuts the link between two nodes once this many more messages were delivered anywhere.
    pub fn cut_after(&mut self, messages: u64, a: usize, b: usize) {
        self.network.cut_after(messages, (a, b));
    }

    /// Ends all partitions.
    pub fn heal(&mut self) {
        self.network.links.mend_all();
        self.network.release(&self.hosts, &mut self.timeline.queue);
    }

    /// Crashes node `n`, which loses its unsynced writes and its connections. Peers see the connections close after the
    /// link's latency. To simulate a machine that goes silent, cut it off first.
    pub fn crash(&mut self, n: usize) {
        if self.is_up(n) {
            let at_ms = self.now_ms();
            self.timeline.recorder.tell(Fact::Down { at_ms, node: n });
        }
        self.hosts[n].crash();
        for (_, id) in self.network.connections.of(n) {
            self.timeline.recorder.note(&[CRASH_MARK, id.number]);
            self.close(n, id);
        }
    }

    /// Kills the process of node `n`. Unlike after a crash, its pending writes still reach the disk.
    pub fn kill(&mut self, n: usize) {
        let life = self.hosts[n].life();
        self.crash(n);
        self.hosts[n].mark_killed(life);
    }

    /// Keeps node `n` down from the start, so that it can join later.
    pub fn keep_out(&mut self, n: usize) {
        self.hosts[n].keep_out();
    }

    /// Starts node `n` again from its disk; it remembers its peers, except query-only members.
    pub fn restart(&mut self, n: usize) {
        let is_query_only =
            |peer: &AuthorId| self.number_of(peer).is_some_and(|other| self.queries.is_query_only(other));
        let addresses = self.discovery.saved_addresses(self.node(n), is_query_only);
        self.bugs.damage_at_restart(&mut self.storage.disks[n], &self.storage.library);
        let previous = self.hosts[n].restart(&self.config);
        self.adversaries.schedule(&self.hosts[n], &mut self.timeline.queue);
        let at_ms = self.now_ms();
        self.timeline.recorder.tell(Fact::Up { at_ms, node: n });
        for bank in self.disk(n).banks() {
            self.load_bank(n, bank);
            if let Some(saved) = discovery::saved_members(&previous, &bank) {
                self.drive(n, |node, now| {
                    node.restore_presence(&bank, &saved, now).expect("a node reads what it saved")
                });
            }
        }
        for event in addresses {
            self.handle(n, event);
        }
    }

    /// A backup of the disk of node `n`.
    pub fn copy_disk(&self, n: usize) -> Disk {
        self.disk(n).clone()
    }

    /// Restores a backup to node `n`, which must be down, and advances its sequence numbers. Returns the ids of the
    /// acknowledged records that were lost.
    pub fn restore_disk(&mut self, n: usize, copy: Disk) -> Vec<RecordId> {
        self.hosts[n].skip_seqs_after_restore();
        self.storage.restore(n, copy)
    }

    /// Pauses node `n` like a suspended virtual machine, which delays all its events.
    pub fn pause(&mut self, n: usize, ms: u64) {
        self.hosts[n].pause(ms, &mut self.timeline.queue);
        for (other, id) in self.network.connections.of(n) {
            self.network.suspend(id, self.timeline.now_ms());
            self.check_silence(other, id);
        }
    }

    /// The clock of node `n`, for injecting skew or drift.
    pub fn clock(&mut self, n: usize) -> &mut Clock {
        &mut self.hosts[n].clock
    }

    /// The held root of a bank at node `n`.
    pub fn held_root(&mut self, n: usize, bank: &BankId) -> Option<Root> {
        self.hosts[n].node.roots(bank).map(|(_, held)| held)
    }

    /// Whether these nodes hold the same records of a bank.
    pub fn agree(&mut self, bank: &BankId, nodes: impl IntoIterator<Item = usize>) -> bool {
        let roots: BTreeSet<Option<Root>> = nodes.into_iter().map(|n| self.held_root(n, bank)).collect();
        roots.len() == 1
    }

    /// The number of `Taught` records that node `n` stores together with their lesson body.
    pub fn whole_teachings(&self, n: usize, bank: &BankId) -> usize {
        self.disk(n).whole_teachings(self.library(), bank)
    }

    /// The ids of a bank's records on the disk of node `n`.
    pub fn on_disk(&self, n: usize, bank: &BankId) -> Vec<RecordId> {
        self.storage.ids(n, bank)
    }

    /// Runs until `done` holds, which is checked after every event, or for at most `limit_ms`. Returns whether it held.
    pub fn run_until(&mut self, limit_ms: u64, mut done: impl FnMut(&mut Self) -> bool) -> bool {
        let end_ms = self.now_ms() + limit_ms;
        while !done(self) {
            if !self.step(end_ms) {
                self.timeline.queue.skip_to(end_ms);
                return done(self);
            }
        }
        true
    }

    /// Runs for `ms` of virtual time.
    pub fn run_for(&mut self, ms: u64) {
        self.run_until(ms, |_| false);
    }

    /// Makes [`World::run_to_call`] return `number` at the time `at_ms`.
    pub fn call_at(&mut self, at_ms: u64, number: u64) {
        let at_ms = at_ms.max(self.now_ms());
        self.timeline.queue.schedule_at(at_ms, Happening::Call(number));
    }

    /// Runs until the next [scheduled call](World::call_at) and returns its number, or `None` at `end_ms`.
    pub fn run_to_call(&mut self, end_ms: u64) -> Option<u64> {
        while self.step(end_ms) {
            if let Some(number) = self.called.take() {
                return Some(number);
            }
        }
        let end_ms = end_ms.max(self.now_ms());
        self.timeline.queue.skip_to(end_ms);
        None
    }
}

//! A simulated cluster: its nodes, links and event queue, and the operations that tests apply to it.

mod contacts;
mod discovery;
pub mod hostile;
mod queries;
mod step;
mod transport;
mod wire;

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, BinaryHeap},
    sync::Arc,
};

use folklore_protocol::{
    Access, Admission, Answer, AuthorId, BankId, Capabilities, Claim, Config, Event, Evidence, Incoming, Keypair,
    Lesson, LessonDraft, LessonKind, Message, Node, PING_INTERVAL_MS, PING_TIMEOUT_MS, QueryEvent, Record, RecordId,
    Root, Roster, SILENCE_CHECK_MS, Time, UnverifiedRecord,
};
use rand_chacha::ChaCha8Rng;

use self::hostile::Hostile;
use crate::{
    clock::Clock,
    connection::Connections,
    disk::{Disk, DiskFaults, Stored, item_of},
    fact::Fact,
    heap::{Entry, Happening},
    library::{Library, Number},
    link::{Link, Links, Passage, Split},
    plant::{self, Plant, PolicyBug},
    seeds::{self, Purpose},
    trace::Contact,
};

/// How far sequence numbers jump after a restore from backup, so that none is reused. `folklore_store::bank` does the
/// same.
const RESTORE_GAP: u64 = 1 << 40;

/// The initial conditions of a [`World`].
#[derive(Debug, Clone)]
pub struct WorldConfig {
    /// The seed from which all keys and all randomness derive.
    pub seed: u64,
    /// The number of nodes.
    pub nodes: usize,
    /// The initial properties of every link.
    pub link: Link,
    /// The protocol's tunables.
    pub protocol: Config,
    /// A node closes a connection after this many milliseconds of silence. Pings are sent every [`PING_INTERVAL_MS`],
    /// so it notices a cut up to that much sooner.
    pub silent_ms: u64,
    /// An injected bug, to prove that a check can fail.
    pub plant: Option<Plant>,
    /// Whether to encode and decode every message, which checks it against the wire limits. Otherwise only its length
    /// is computed, which is much cheaper with thousands of nodes.
    pub through_bytes: bool,
    /// Whether to keep the data for [`World::had_by`] and [`World::overdue`], which costs memory for each record and
    /// request.
    pub keeps_account: bool,
    /// Whether to collect facts for [`World::take_facts`].
    pub tells_facts: bool,
}

impl Default for WorldConfig {
    fn default() -> Self {
        Self {
            seed: 0,
            nodes: 2,
            link: Link::default(),
            protocol: Config::default(),
            silent_ms: PING_INTERVAL_MS + PING_TIMEOUT_MS,
            plant: None,
            through_bytes: true,
            keeps_account: true,
            tells_facts: false,
        }
    }
}

/// Totals of network traffic and of handled events.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Counters {
    /// Messages sent, by kind.
    pub messages: BTreeMap<&'static str, u64>,
    /// Bytes sent, by kind of message.
    pub bytes: BTreeMap<&'static str, u64>,
    /// Records that arrived at nodes, repeats included.
    pub record_copies: u64,
    /// Messages lost to loss and cuts.
    pub lost: u64,
    /// Messages and dials that a partition dropped or delayed.
    pub stopped: u64,
    /// Messages delivered to a node's state machine.
    pub handled_messages: u64,
    /// Timer deadlines delivered to a state machine. A node with nothing due is not woken.
    pub handled_timers: u64,
}

impl Counters {
    /// All bytes sent.
    pub fn total_bytes(&self) -> u64 {
        self.bytes.values().sum()
    }
}

pub(crate) struct SimNode {
    pub(crate) key: Keypair,
    pub(crate) node: Node,
    pub(crate) disk: Disk,
    pub(crate) seq: BTreeMap<BankId, u64>,
    pub(crate) up: bool,
    /// The incarnation number. It rises at each crash and restart, which invalidates the events scheduled before.
    pub(crate) life: u32,
    pub(crate) answered: BTreeMap<u64, (Vec<Answer>, Vec<AuthorId>)>,
    /// The time of the pending wake-up. There is at most one, or each message would start another endless chain of
    /// them.
    pub(crate) wake_at: Option<u64>,
    /// The incarnation that was killed, whose pending writes still reach the disk. `None` after a power cut.
    pub(crate) settles: Option<u32>,
    /// The end of the current pause. The node's events are delayed until then.
    pub(crate) paused_until: Option<u64>,
    pub(crate) clock: Clock,
    /// The offset, within each [`SILENCE_CHECK_MS`], at which the node checks for silent connections.
    pub(crate) looks_ms: u64,
    /// Draws the jitter and loss of the node's outgoing messages.
    pub(crate) rng: ChaCha8Rng,
    /// When each record was first stored on the node's disk.
    pub(crate) since: BTreeMap<(BankId, RecordId), u64>,
    /// The records whose write was acknowledged to the node's own agent.
    pub(crate) acknowledged: BTreeSet<RecordId>,
    /// The node's attacks, if it is hostile.
    pub(crate) hostile: Option<Box<Hostile>>,
}

/// An unanswered request: its sender, receiver, kind and number.
pub(crate) type Owed = (usize, usize, &'static str, u64);

/// A cluster of protocol nodes with a virtual clock, network and disks.
pub struct World {
    pub(crate) config: WorldConfig,
    pub(crate) now_ms: u64,
    pub(crate) sequence: u64,
    pub(crate) heap: BinaryHeap<Reverse<Entry>>,
    pub(crate) nodes: Vec<SimNode>,
    index: BTreeMap<AuthorId, usize>,
    pub(crate) library: Library,
    pub(crate) links: Links,
    pub(crate) connections: Connections,
    pub(crate) counters: Counters,
    pub(crate) log: EventLog,
    /// Unanswered requests, with their arrival time and connection.
    pub(crate) open: BTreeMap<Owed, (u64, u64)>,
    pub(crate) replies: u64,
    /// The number of messages left to deliver before the link between two nodes is cut.
    pub(crate) cut_after: Option<(u64, (usize, usize))>,
    /// The deliveries that a partition holds, by connection. They arrive late, or are lost with the connection.
    pub(crate) held: BTreeMap<u64, Vec<Happening>>,
    /// The number that [`World::run_to_call`] is about to return.
    pub(crate) called: Option<u64>,
    /// Whether [`World::run_to_call`] also returns after each write, with `u64::MAX`, so that its caller can react.
    pub(crate) calls_after_writes: bool,
    /// See [`up_since_ms`].
    pub(crate) up_since_ms: u64,
    pub(crate) facts: Vec<Fact>,
    pub(crate) policy_bug: Option<PolicyBug>,
    pub(crate) queries: queries::QueryState,
    /// See [`World::with_discovery`].
    discovery: bool,
    /// `None` without discovery, because only the daemon's transport is modelled in bytes.
    pub(crate) wire: Option<wire::WireMeter>,
    /// The contact trace, sorted by start. Empty if links are permanent.
    contacts: Vec<Contact>,
}

/// A running digest of all events, for comparing runs.
#[derive(Default)]
pub(crate) struct EventLog(u64);

impl EventLog {
    pub(crate) fn note(&mut self, values: &[u64]) {
        for value in values {
            // FNV-1a over 64-bit words. It only has to tell runs apart, so it need not be cryptographic.
            self.0 = (self.0 ^ value).wrapping_mul(0x0100_0000_01b3).rotate_left(23);
        }
    }
}

/// The uptime of all nodes at the start of a run, in milliseconds. It is less than one ping interval.
pub(crate) fn up_since_ms(seed: u64) -> u64 {
    seeds::below(&mut seeds::stream(seed, seeds::WORLD, Purpose::Carrier), PING_INTERVAL_MS)
}

impl World {
    /// Creates nodes that have no peers and no banks.
    pub fn new(config: WorldConfig) -> Self {
        let nodes: Vec<SimNode> = (0..config.nodes)
            .map(|n| {
                let seed = config.seed;
                let key = Keypair::from_seed(&seeds::key(seed, n as u64, Purpose::Key, 0));
                let protocol_seed = seeds::key(seed, n as u64, Purpose::Protocol, 0);
                let node = Node::new(key.author(), config.protocol.clone(), protocol_seed);
                let mut disk = Disk::default();
                disk.faults.mixes_bodies = config.plant == Some(Plant::AcceptWrongHash(n));
                disk.faults.files_twice = config.plant == Some(Plant::CountTwice(n));
                disk.faults.loses_tail = config.plant == Some(Plant::LoseTail(n));
                SimNode {
                    key,
                    node,
                    disk,
                    seq: BTreeMap::new(),
                    up: true,
                    life: 0,
                    answered: BTreeMap::new(),
                    wake_at: None,
                    settles: None,
                    paused_until: None,
                    clock: Clock::default(),
                    looks_ms: seeds::below(&mut seeds::stream(seed, n as u64, Purpose::Carrier), SILENCE_CHECK_MS),
                    rng: seeds::stream(seed, n as u64, Purpose::Link),
                    since: BTreeMap::new(),
                    acknowledged: BTreeSet::new(),
                    hostile: None,
                }
            })
            .collect();
        Self {
            now_ms: 0,
            sequence: 0,
            heap: BinaryHeap::new(),
            index: nodes.iter().enumerate().map(|(n, s)| (s.key.author(), n)).collect(),
            connections: Connections::new(nodes.len()),
            nodes,
            library: Library::default(),
            links: Links::new(config.link),
            counters: Counters::default(),
            log: EventLog::default(),
            open: BTreeMap::new(),
            replies: 0,
            cut_after: None,
            held: BTreeMap::new(),
            called: None,
            calls_after_writes: false,
            up_since_ms: up_since_ms(config.seed),
            facts: Vec::new(),
            policy_bug: None,
            queries: queries::QueryState::default(),
            discovery: false,
            wire: None,
            contacts: Vec::new(),
            config,
        }
    }

    /// The virtual time in milliseconds.
    pub fn now_ms(&self) -> u64 {
        self.now_ms
    }

    /// The traffic so far.
    pub fn counters(&self) -> &Counters {
        &self.counters
    }

    /// A digest of all events so far.
    pub fn digest(&self) -> u64 {
        self.log.0
    }

    /// Moves the facts collected since the last call to `into`, in order. Requires [`WorldConfig::tells_facts`].
    pub fn take_facts(&mut self, into: &mut Vec<Fact>) {
        into.append(&mut self.facts);
    }

    pub(crate) fn tell(&mut self, fact: Fact) {
        if self.config.tells_facts {
            self.facts.push(fact);
        }
    }

    /// The public key of node `n`.
    pub fn author(&self, n: usize) -> AuthorId {
        self.nodes[n].key.author()
    }

    /// The number of nodes.
    pub fn len(&self) -> usize {
        self.nodes.len()
    }

    /// Whether there are no nodes.
    pub fn is_empty(&self) -> bool {
        self.nodes.is_empty()
    }

    /// The index of the node with this key.
    pub fn number_of(&self, author: &AuthorId) -> Option<usize> {
        self.index.get(author).copied()
    }

    /// The time until which node `n` is paused, if it is.
    pub fn paused_until(&self, n: usize) -> Option<u64> {
        self.nodes[n].paused_until.filter(|until| *until > self.now_ms)
    }

    /// Whether node `n` is running.
    pub fn is_up(&self, n: usize) -> bool {
        self.nodes[n].up
    }

    /// Every record that some disk holds or held.
    pub fn library(&self) -> &Library {
        &self.library
    }

    /// The disk of node `n`.
    pub fn disk(&self, n: usize) -> &Disk {
        &self.nodes[n].disk
    }

    /// A bank's records on the disk of node `n`, by the ids that they are stored under.
    pub fn entries(&self, n: usize, bank: &BankId) -> BTreeMap<RecordId, Stored> {
        self.nodes[n].disk.entries(&self.library, bank)
    }

    /// The records whose write was acknowledged at node `n`.
    pub fn acknowledged(&self, n: usize) -> impl Iterator<Item = &RecordId> {
        self.nodes[n].acknowledged.iter()
    }

    /// A bank's records that node `n` had stored by `at_ms`.
    pub fn had_by(&self, n: usize, bank: &BankId, at_ms: u64) -> Vec<RecordId> {
        let since = self.nodes[n].since.iter();
        since.filter(|((of, _), at)| of == bank && **at <= at_ms).map(|((_, id), _)| *id).collect()
    }

    /// The requests on open connections that have been unanswered for at least `ms`, each as its receiver and a
    /// description.
    pub fn overdue(&self, ms: u64) -> Vec<(usize, String)> {
        let due = |(_, (at, _)): &(&_, &(u64, u64))| self.now_ms >= at + ms;
        let open = self.open.iter().filter(due);
        open.map(|((asker, asked, what, _), (at, _))| (*asked, format!("{what} of node {asker} at {at} ms"))).collect()
    }

    /// The state machine of node `n`.
    pub fn node(&self, n: usize) -> &Node {
        &self.nodes[n].node
    }

    /// The injected faults of the disk of node `n`.
    pub fn disk_faults(&mut self, n: usize) -> &mut DiskFaults {
        &mut self.nodes[n].disk.faults
    }

    /// Assigns nodes to sites and sets the links between sites; see [`Links::place`].
    pub fn place_sites(&mut self, site_of: Vec<u16>, between: Vec<Link>) {
        self.links.place(site_of, between);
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
            self.nodes[n].disk.set_owner(&self.library, bank, owner);
            self.load_bank(n, bank);
        }
        bank
    }

    /// Applies the quotas of a public bank on every node.
    pub fn make_public(&mut self, bank: BankId) {
        self.nodes.iter_mut().for_each(|node| node.disk.make_public(bank));
    }

    fn load_bank(&mut self, n: usize, bank: BankId) {
        self.enforce_roster(n, bank, None);
        let held = self.nodes[n].disk.ids(&self.library, &bank);
        self.nodes[n].node.set_capabilities(Capabilities::SUPPORTED | Capabilities::QUERIES);
        if self.discovery {
            discovery::configure_as_daemon(&mut self.nodes[n], n, bank);
        }
        if let Some(limit) = self.queries.peer_limit {
            self.nodes[n].node.set_peer_limit(limit);
        }
        if self.queries.caches.contains_key(&n) {
            self.handle_query(n, QueryEvent::Opened { bank, held });
        } else {
            self.handle(n, Event::BankOpened { bank, held });
        }
        if self.config.protocol.introduces {
            self.handle(n, Event::RunReaders { bank, readers: Access::Anyone });
        }
    }

    /// Gives node `n` the address of node `to`, which it then redials indefinitely.
    pub fn introduce(&mut self, n: usize, to: usize) {
        let (peer, address) = (Some(self.author(to)), self.address(to));
        self.handle(n, Event::AddressLearned { peer, address, keep: true });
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
        self.nodes[n].disk.write(&mut self.library, bank, &[(record.clone(), body)]);
        self.handle(n, Event::BankOpened { bank, held: vec![record.id()] });
    }

    /// Puts records on the disk of node `n` before its bank is opened.
    pub(crate) fn put(&mut self, n: usize, bank: BankId, items: &[Stored]) {
        self.nodes[n].disk.write(&mut self.library, bank, items);
    }

    /// Adds an external event to the run's digest.
    pub(crate) fn mark(&mut self, values: &[u64]) {
        self.log.note(&[self.now_ms]);
        self.log.note(values);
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
        if !self.nodes[n].up {
            return None;
        }
        let item = self.sign(n, bank, [(claim, body)]).pop()?;
        let (id, life, sync_ms) = (item.0.id(), self.nodes[n].life, self.nodes[n].disk.faults.sync_ms);
        self.schedule(sync_ms, Happening::Write { node: n as u32, life, write: Box::new((bank, vec![item])) });
        Some(id)
    }

    pub(crate) fn sign(
        &mut self,
        n: usize,
        bank: BankId,
        claims: impl IntoIterator<Item = (Claim, Option<Arc<[u8]>>)>,
    ) -> Vec<Stored> {
        let (now_ms, node) = (self.now_ms, &mut self.nodes[n]);
        let at_ms = node.clock.local(now_ms);
        let sign = |(claim, body)| {
            let seq = node.seq.entry(bank).or_default();
            *seq += 1;
            (Record::sign(&node.key, bank, *seq, at_ms, claim).expect("a claim within limits"), body)
        };
        claims.into_iter().map(sign).collect()
    }

    /// Signs a claim as node `n` with the given sequence number, without advancing the node's counter.
    pub(crate) fn sign_as(&self, n: usize, bank: BankId, seq: u64, claim: Claim) -> Record {
        Record::sign(&self.nodes[n].key, bank, seq.max(1), self.now_ms, claim).expect("a claim within limits")
    }

    /// The highest sequence number that node `n` has used in a bank.
    pub(crate) fn seq_of(&self, n: usize, bank: &BankId) -> u64 {
        self.nodes[n].seq.get(bank).copied().unwrap_or_default()
    }

    /// Node `n` stores and announces signed records of any author, unchecked. Returns their ids if the write succeeds.
    pub fn commit(&mut self, n: usize, bank: BankId, items: Vec<Stored>) -> Vec<RecordId> {
        let now_ms = self.now_ms;
        let roster = self.nodes[n].disk.roster(&bank).cloned();
        if !self.nodes[n].up || !self.nodes[n].disk.write(&mut self.library, bank, &items) {
            for (record, _) in items {
                self.tell(Fact::Refused { at_ms: now_ms, node: n, id: record.id() });
            }
            return Vec::new();
        }
        let ids: Vec<RecordId> = items.iter().map(|(r, _)| r.id()).collect();
        self.nodes[n].acknowledged.extend(&ids);
        if self.config.keeps_account {
            self.nodes[n].since.extend(ids.iter().map(|id| ((bank, *id), now_ms)));
        }
        for id in &ids {
            self.tell(Fact::Acknowledged { at_ms: now_ms, node: n, id: *id });
        }
        self.report_write(n, bank, roster, Event::Published { bank, items });
        ids
    }

    /// Node `n` admits records that it got from `from` outside the protocol, and gossips those that are new.
    pub(crate) fn import(&mut self, n: usize, from: usize, bank: BankId, records: &[Number]) -> Vec<Admission> {
        let stored = |number: &Number| (self.library.record(*number).clone(), self.library.body(*number).cloned());
        let offered: Vec<Stored> = records.iter().map(stored).collect();
        let incoming = |(record, body): &Stored| Incoming {
            record: UnverifiedRecord::parse(record.bytes()).expect("the library holds only valid records"),
            body: body.as_deref().map(<[u8]>::to_vec),
        };
        let (at_ms, roster) = (self.now_ms, self.nodes[n].disk.roster(&bank).cloned());
        let results = self.nodes[n].disk.admit(&mut self.library, bank, offered.iter().map(incoming).collect());
        let mut items = Vec::new();
        for (item, result) in offered.into_iter().zip(&results) {
            match result {
                Admission::Stored => {
                    self.tell(Fact::Stored { at_ms, node: n, from, id: item.0.id(), hops: None });
                    items.push(item);
                }
                Admission::Known => self.tell(Fact::Duplicate { at_ms, node: n, bytes: item_of(&item).len() }),
                _ => {}
            }
        }
        if !items.is_empty() {
            self.report_write(n, bank, roster, Event::Published { bank, items });
        }
        results
    }

    /// As in the daemon, a new roster takes effect before the records that changed it are forwarded.
    fn report_write(&mut self, n: usize, bank: BankId, previous: Option<Arc<Roster>>, event: Event) {
        if self.calls_after_writes {
            self.called = Some(u64::MAX);
        }
        let has_changed = self.enforce_roster(n, bank, previous);
        self.handle(n, event);
        if has_changed {
            self.handle(n, Event::PolicyChanged { bank });
        }
    }

    /// Passes the disk's roster to the protocol. Returns false if it is still `previous`.
    fn enforce_roster(&mut self, n: usize, bank: BankId, previous: Option<Arc<Roster>>) -> bool {
        let SimNode { node, disk, clock, .. } = &mut self.nodes[n];
        let roster = disk.roster(&bank).filter(|roster| previous.is_none_or(|old| !Arc::ptr_eq(&old, roster)));
        if let Some(roster) = roster.filter(|_| self.policy_bug != Some(PolicyBug::ServeRemoved)) {
            node.set_roster(bank, Arc::clone(roster), Time(clock.local(self.now_ms)));
        }
        roster.is_some()
    }

    /// Tells node `n` what its agents are working on, which it may share with its peers.
    pub fn work_on(&mut self, n: usize, text: &str) {
        self.handle(n, Event::WorkingOn { texts: vec![text.into()] });
    }

    /// Node `n` asks its peers; see [`World::answered`].
    pub fn ask(&mut self, n: usize, ask: u64, bank: BankId, query: &str, within_ms: u64) {
        let deadline = Time(self.nodes[n].clock.local(self.now_ms) + within_ms);
        self.handle(n, Event::Ask { ask, bank, query: query.into(), hits: 4, deadline });
    }

    /// The answers to a finished query, and the peers that did not answer.
    pub fn answered(&self, n: usize, ask: u64) -> Option<&(Vec<Answer>, Vec<AuthorId>)> {
        self.nodes[n].answered.get(&ask)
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

    /// The link between two nodes, to change its latency, jitter and loss.
    pub fn link(&mut self, a: usize, b: usize) -> &mut Link {
        self.links.get_mut(a, b)
    }

    /// Cuts the links between two groups until [`World::heal`]. Each end notices when its pings time out.
    pub fn cut(&mut self, left: &[usize], right: &[usize]) {
        let mut groups = vec![0; self.nodes.len()];
        left.iter().for_each(|n| groups[*n] = 1);
        right.iter().for_each(|n| groups[*n] = 2);
        self.split(Split::new(groups).between(1, 2, Passage::Cut));
    }

    /// Starts a partition. Returns its number, for [`World::mend`].
    pub fn split(&mut self, split: Split) -> u64 {
        let hit: Vec<(u32, u64)> = self
            .connections
            .all()
            .filter(|(_, c)| {
                let (a, b) = c.ends();
                // A cut in one direction is enough, because a ping needs both.
                split.passage(a, b).max(split.passage(b, a)) == Passage::Cut && self.links.is_open(a, b)
            })
            .map(|(slot, c)| (slot, c.number))
            .collect();
        let number = self.links.split(split);
        for (slot, connection) in hit {
            if let Some((a, b)) = self.connections.get(slot, connection).map(|c| c.ends()) {
                self.forget_requests(a, b);
                self.goes_silent(slot, connection, &[a, b]);
            }
        }
        number
    }

    /// Ends a partition. The messages that it delayed are delivered if their connection is still open.
    pub fn mend(&mut self, number: u64) {
        self.links.mend(number);
        self.release();
    }

    /// Whether the link between two nodes is cut.
    pub fn is_cut(&self, a: usize, b: usize) -> bool {
        !self.links.is_open(a, b)
    }

    /// Whether messages from one node to another pass, are held or are dropped.
    pub fn passage(&self, from: usize, to: usize) -> Passage {
        self.links.passage(from, to)
    }

    /// Cuts the link between two nodes once this many more messages were delivered anywhere.
    pub fn cut_after(&mut self, messages: u64, a: usize, b: usize) {
        self.cut_after = Some((messages, (a, b)));
    }

    /// Ends all partitions.
    pub fn heal(&mut self) {
        self.links.mend_all();
        self.release();
    }

    /// Crashes node `n`, which loses its unsynced writes and its connections. Peers see the connections close after the
    /// link's latency. To simulate a machine that goes silent, cut it off first.
    pub fn crash(&mut self, n: usize) {
        let now_ms = self.now_ms;
        if self.nodes[n].up {
            self.tell(Fact::Down { at_ms: now_ms, node: n });
        }
        self.nodes[n].up = false;
        self.nodes[n].life += 1;
        self.nodes[n].settles = None;
        self.nodes[n].paused_until = None;
        for (_, slot) in self.connections.of(n) {
            if let Some(number) = self.connections.number(slot) {
                self.log.note(&[9, number]);
                self.let_go(n, slot, number);
            }
        }
    }

    /// Kills the process of node `n`. Unlike after a crash, its pending writes still reach the disk.
    pub fn kill(&mut self, n: usize) {
        let life = self.nodes[n].life;
        self.crash(n);
        self.nodes[n].settles = Some(life);
    }

    /// Keeps node `n` down from the start, so that it can join later.
    pub fn keep_out(&mut self, n: usize) {
        self.nodes[n].up = false;
    }

    /// Starts node `n` again from its disk; it remembers its peers, except query-only members.
    pub fn restart(&mut self, n: usize) {
        let addresses = self.saved_addresses(n);
        let now_ms = self.now_ms;
        let node = &mut self.nodes[n];
        if self.config.plant == Some(Plant::BringBackWithdrawn) {
            node.disk.lose(&self.library, |record| plant::is_withdrawal(record.claim()));
        }
        node.life += 1;
        let seed = seeds::key(self.config.seed, n as u64, Purpose::Protocol, u64::from(node.life));
        let previous =
            std::mem::replace(&mut node.node, Node::new(node.key.author(), self.config.protocol.clone(), seed));
        node.wake_at = None;
        node.settles = None;
        node.up = true;
        if let Some(every_ms) = node.hostile.as_ref().map(|hostile| hostile.every_ms) {
            self.schedule_attack(n, every_ms);
        }
        self.tell(Fact::Up { at_ms: now_ms, node: n });
        for bank in self.nodes[n].disk.banks() {
            self.load_bank(n, bank);
            self.restore_members(n, &bank, &previous);
        }
        for event in addresses {
            self.handle(n, event);
        }
    }

    /// A backup of the disk of node `n`.
    pub fn copy_disk(&self, n: usize) -> Disk {
        self.nodes[n].disk.clone()
    }

    /// Restores a backup to node `n`, which must be down, and advances its sequence numbers. Returns the ids of the
    /// acknowledged records that were lost.
    pub fn restore_disk(&mut self, n: usize, copy: Disk) -> Vec<RecordId> {
        let node = &mut self.nodes[n];
        node.disk.restore(copy);
        node.seq.values_mut().for_each(|seq| *seq += RESTORE_GAP);
        let held: BTreeSet<RecordId> =
            node.disk.banks().iter().flat_map(|bank| node.disk.ids(&self.library, bank)).collect();
        let gone: Vec<RecordId> = node.acknowledged.difference(&held).copied().collect();
        node.acknowledged.retain(|id| held.contains(id));
        node.since.retain(|(_, id), _| held.contains(id));
        gone
    }

    /// Pauses node `n` like a suspended virtual machine, which delays all its events.
    pub fn pause(&mut self, n: usize, ms: u64) {
        let until = self.now_ms + ms;
        self.nodes[n].paused_until = Some(until);
        self.schedule_at(until, Happening::GoesOn { node: n as u32 });
        for (other, slot) in self.connections.of(n) {
            if let Some(connection) = self.connections.number(slot) {
                self.goes_silent(slot, connection, &[other]);
            }
        }
    }

    /// The clock of node `n`, for injecting skew or drift.
    pub fn clock(&mut self, n: usize) -> &mut Clock {
        &mut self.nodes[n].clock
    }

    /// The held root of a bank at node `n`.
    pub fn held_root(&mut self, n: usize, bank: &BankId) -> Option<Root> {
        self.nodes[n].node.roots(bank).map(|(_, held)| held)
    }

    /// Whether these nodes hold the same records of a bank.
    pub fn agree(&mut self, bank: &BankId, nodes: impl IntoIterator<Item = usize>) -> bool {
        let roots: BTreeSet<Option<Root>> = nodes.into_iter().map(|n| self.held_root(n, bank)).collect();
        roots.len() == 1
    }

    /// The number of `Taught` records that node `n` stores together with their lesson body.
    pub fn whole_teachings(&self, n: usize, bank: &BankId) -> usize {
        self.nodes[n].disk.whole_teachings(&self.library, bank)
    }

    /// The ids of a bank's records on the disk of node `n`.
    pub fn on_disk(&self, n: usize, bank: &BankId) -> Vec<RecordId> {
        self.nodes[n].disk.ids(&self.library, bank)
    }

    /// Runs until `done` holds, which is checked after every event, or for at most `limit_ms`. Returns whether it held.
    pub fn run_until(&mut self, limit_ms: u64, mut done: impl FnMut(&mut Self) -> bool) -> bool {
        let end = self.now_ms + limit_ms;
        while !done(self) {
            match self.heap.peek() {
                Some(Reverse(entry)) if entry.at_ms <= end => self.step(),
                _ => {
                    self.now_ms = end;
                    return done(self);
                }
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
        self.schedule_at(at_ms.max(self.now_ms), Happening::Call(number));
    }

    /// Runs until the next [scheduled call](World::call_at) and returns its number, or `None` at `end_ms`.
    pub fn run_to_call(&mut self, end_ms: u64) -> Option<u64> {
        loop {
            match self.heap.peek() {
                Some(Reverse(entry)) if entry.at_ms <= end_ms => self.step(),
                _ => {
                    self.now_ms = self.now_ms.max(end_ms);
                    return None;
                }
            }
            if let Some(number) = self.called.take() {
                return Some(number);
            }
        }
    }
}

/// The claim that teaches [`lesson`] `number`, and its body.
pub(crate) fn teaching(number: u64) -> (Claim, Option<Arc<[u8]>>) {
    let lesson = lesson(number);
    (Claim::Taught { lesson_id: lesson.id(), evidence: Evidence::told("sim") }, Some(lesson.bytes().clone()))
}

/// A synthetic lesson, whose text differs for every number.
pub fn lesson(number: u64) -> Lesson {
    let words = ["refund", "index", "migrate", "login", "invoice", "deploy", "parse", "cancel"];
    let word = words[(number % words.len() as u64) as usize];
    Lesson::new(LessonDraft {
        kind: LessonKind::Pitfall,
        title: format!("Case {number}: {word} before checking"),
        applies_when: format!("a {word} is asked for in case {number}"),
        not_when: String::new(),
        content: format!("The {word} of case {number} failed because its state was not read first [step 3]. ")
            .repeat(6),
        task: format!("{word} case {number}"),
        domain: "sim".into(),
        tags: Vec::new(),
    })
    .expect("a lesson within limits")
}

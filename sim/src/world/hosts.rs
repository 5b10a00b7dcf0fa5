//! The simulated processes: each node's identity, state machine, clock and life cycle.

use std::{
    collections::BTreeMap,
    ops::{Index, IndexMut},
    sync::Arc,
};

use folklore_protocol::{AuthorId, BankId, Claim, Keypair, Node, PeerAnswer, Record, Time, config::Config};

use super::config::WorldConfig;
use crate::{
    clock::Clock,
    disk::Stored,
    heap::{EventQueue, Happening},
    seeds::{self, Purpose},
};

/// How far sequence numbers jump after a restore from backup, so that none is reused. `folklore_store::storage::bank` does the
/// same.
const RESTORE_GAP: u64 = 1 << 40;

/// The process that runs one node.
pub(crate) struct Host {
    index: usize,
    key: Keypair,
    pub(super) node: Node,
    pub(super) clock: Clock,
    /// The answers to each finished query, and the peers that did not answer.
    pub(super) answered: BTreeMap<u64, (Vec<PeerAnswer>, Vec<AuthorId>)>,
    /// The highest sequence number used in each bank.
    seq: BTreeMap<BankId, u64>,
    up: bool,
    /// The incarnation number. It rises at each crash and restart, which invalidates the events scheduled before.
    life: u32,
    /// The time of the pending wake-up. There is at most one, or each message would start another endless chain of
    /// them.
    wake_at: Option<u64>,
    /// The incarnation that was killed, whose pending writes still reach the disk. `None` after a power cut.
    killed: Option<u32>,
    /// The end of the latest pause. The node's events are delayed until then.
    paused_until: Option<u64>,
}

/// The state machine of incarnation `life` of node `n`.
fn new_node(seed: u64, n: usize, life: u32, author: AuthorId, protocol: &Config) -> Node {
    Node::new(author, protocol.clone(), seeds::key(seed, n as u64, Purpose::Protocol, u64::from(life)))
}

impl Host {
    fn new(index: usize, config: &WorldConfig) -> Self {
        let key = Keypair::from_seed(&seeds::key(config.seed, index as u64, Purpose::Key, 0));
        Self {
            index,
            node: new_node(config.seed, index, 0, key.author(), &config.protocol),
            key,
            clock: Clock::default(),
            answered: BTreeMap::new(),
            seq: BTreeMap::new(),
            up: true,
            life: 0,
            wake_at: None,
            killed: None,
            paused_until: None,
        }
    }

    pub(super) fn index(&self) -> usize {
        self.index
    }

    pub(super) fn key(&self) -> &Keypair {
        &self.key
    }

    pub(super) fn author(&self) -> AuthorId {
        self.key.author()
    }

    /// What the node's clock shows at the true time `now_ms`.
    pub(super) fn local_time(&mut self, now_ms: u64) -> Time {
        Time(self.clock.local(now_ms))
    }

    pub(super) fn is_up(&self) -> bool {
        self.up
    }

    pub(super) fn life(&self) -> u32 {
        self.life
    }

    /// Whether this incarnation is running.
    pub(super) fn lives(&self, life: u32) -> bool {
        self.up && self.life == life
    }

    /// Whether the pending writes of this incarnation reach the disk although it has ended.
    pub(super) fn settles(&self, life: u32) -> bool {
        self.killed == Some(life)
    }

    /// The host of a killed process refuses connections. A host without power does not answer.
    pub(super) fn refuses_connections(&self) -> bool {
        !self.up && self.killed.is_some()
    }

    /// The end of the current pause, if there is one.
    pub(super) fn paused_until(&self, now_ms: u64) -> Option<u64> {
        self.paused_until.filter(|until| *until > now_ms)
    }

    pub(super) fn is_paused(&self, now_ms: u64) -> bool {
        self.paused_until(now_ms).is_some()
    }

    pub(super) fn pause(&mut self, ms: u64, queue: &mut EventQueue) {
        let until = queue.now_ms() + ms;
        self.paused_until = Some(until);
        queue.schedule_at(until, Happening::GoesOn { node: self.index as u32 });
    }

    pub(super) fn keep_out(&mut self) {
        self.up = false;
    }

    pub(super) fn crash(&mut self) {
        self.up = false;
        self.life += 1;
        self.killed = None;
        self.paused_until = None;
    }

    /// Lets the pending writes of an incarnation that has just ended reach the disk.
    pub(super) fn mark_killed(&mut self, life: u32) {
        self.killed = Some(life);
    }

    /// Starts a new incarnation, and returns the state machine of the previous one.
    pub(super) fn restart(&mut self, config: &WorldConfig) -> Node {
        self.life += 1;
        self.wake_at = None;
        self.killed = None;
        self.up = true;
        let node = new_node(config.seed, self.index, self.life, self.author(), &config.protocol);
        std::mem::replace(&mut self.node, node)
    }

    /// Schedules a wake-up for the node's next deadline.
    pub(super) fn arm(&mut self, queue: &mut EventQueue) {
        let Some(deadline) = self.node.next_deadline() else { return };
        let at_ms = self.clock.true_at(deadline.0, queue.now_ms());
        if self.wake_at.is_none_or(|wake_ms| at_ms < wake_ms) {
            self.wake_at = Some(at_ms);
            queue.schedule_at(at_ms, Happening::Wake { node: self.index as u32, life: self.life });
        }
    }

    /// Handles a wake-up of incarnation `life`. Returns whether the state machine has a deadline that is due.
    pub(super) fn wake(&mut self, life: u32, queue: &mut EventQueue) -> bool {
        let now_ms = queue.now_ms();
        if !self.lives(life) || self.wake_at != Some(now_ms) {
            return false;
        }
        self.wake_at = None;
        let local_ms = self.clock.local(now_ms);
        let is_due = self.node.next_deadline().is_some_and(|due| due.0 <= local_ms);
        if !is_due {
            // The deadline of this wake-up has been handled already.
            self.arm(queue);
        }
        is_due
    }

    /// Delays one of the node's events until `until_ms`, the end of its pause.
    pub(super) fn defer(&mut self, happening: Happening, until_ms: u64, queue: &mut EventQueue) {
        // The node is woken when it resumes, so this wake-up must not block the next one.
        if matches!(happening, Happening::Wake { .. }) && self.wake_at == Some(queue.now_ms()) {
            self.wake_at = Some(until_ms);
        }
        // Delayed events keep their order, because sequence numbers only grow.
        queue.schedule_at(until_ms, happening);
    }

    /// Signs claims with the node's next sequence numbers.
    pub(super) fn sign(
        &mut self,
        bank: BankId,
        claims: impl IntoIterator<Item = (Claim, Option<Arc<[u8]>>)>,
        now_ms: u64,
    ) -> Vec<Stored> {
        let at_ms = self.clock.local(now_ms);
        let sign = |(claim, body)| {
            let seq = self.next_seq(bank);
            (self.sign_as(bank, seq, claim, at_ms), body)
        };
        claims.into_iter().map(sign).collect()
    }

    /// Signs a claim with the given sequence number, without advancing the node's counter.
    pub(super) fn sign_as(&self, bank: BankId, seq: u64, claim: Claim, at_ms: u64) -> Record {
        Record::sign(&self.key, bank, seq, at_ms, claim).expect("a claim within limits")
    }

    /// Takes the node's next sequence number in a bank.
    pub(super) fn next_seq(&mut self, bank: BankId) -> u64 {
        let seq = self.seq.entry(bank).or_default();
        *seq += 1;
        *seq
    }

    /// Advances the sequence numbers past any that a restored backup does not know of.
    pub(super) fn skip_seqs_after_restore(&mut self) {
        self.seq.values_mut().for_each(|seq| *seq += RESTORE_GAP);
    }
}

/// All hosts, by the index of their node.
pub(crate) struct Hosts {
    hosts: Vec<Host>,
    by_author: BTreeMap<AuthorId, usize>,
}

impl Hosts {
    pub(super) fn new(config: &WorldConfig) -> Self {
        let hosts: Vec<Host> = (0..config.nodes).map(|n| Host::new(n, config)).collect();
        let by_author = hosts.iter().map(|host| (host.author(), host.index)).collect();
        Self { hosts, by_author }
    }

    pub(super) fn len(&self) -> usize {
        self.hosts.len()
    }

    pub(super) fn number_of(&self, author: &AuthorId) -> Option<usize> {
        self.by_author.get(author).copied()
    }
}

impl Index<usize> for Hosts {
    type Output = Host;

    fn index(&self, n: usize) -> &Host {
        &self.hosts[n]
    }
}

impl IndexMut<usize> for Hosts {
    fn index_mut(&mut self, n: usize) -> &mut Host {
        &mut self.hosts[n]
    }
}

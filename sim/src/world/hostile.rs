//! Byzantine peers, which run the production protocol and also inject or alter messages.

use std::collections::BTreeMap;

use folklore_protocol::{
    BankId, Lesson, LessonDraft, LessonKind, RecordId,
    message::{Item, Message},
};
use rand_chacha::ChaCha8Rng;
use rand_core::Rng;

use super::{
    hosts::{Host, Hosts},
    lessons::taught,
};
use crate::{
    disk::Stored,
    heap::{EventQueue, Happening},
    seeds::{self, Purpose},
};

/// The number of received records that a hostile node keeps for its attacks.
const REMEMBERED: usize = 256;
/// The numbers of lessons and of invented ids in each burst of a flood.
const FLOOD_LESSONS: usize = 16;
const FLOOD_IDS: usize = 64;
/// The number of old records in each replay.
const REPLAYED: usize = 16;
/// The offset of the author's key in a record, after the format version and the bank id
/// (`protocol/WIRE-FORMAT.md`).
const AUTHOR_AT: usize = 33;

/// What a hostile node does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Attack {
    /// Pushes records that it signed under other authors' names, and genuine records with a corrupted signature.
    Forge,
    /// Signs two records with the same sequence number, and sends each to half of its peers.
    Equivocate,
    /// Keeps teaching junk lessons, and announces ids that do not exist.
    Flood,
    /// Accepts records but never passes them on.
    Withhold,
    /// Keeps pushing old records, and sends outdated roots in its handshakes.
    Replay,
    /// Teaches well-formed lessons that mislead.
    Poison,
}

/// A hostile node's own state.
#[derive(Debug)]
pub struct Hostile {
    attack: Attack,
    bank: BankId,
    every_ms: u64,
    rng: ChaCha8Rng,
    /// Misleading lessons, in reverse order of teaching.
    lies: Vec<Lesson>,
    heard: Vec<Item>,
    old_greeting: Option<Message>,
    made: u64,
}

/// One step of an attack, which the world performs for the hostile node.
pub(super) enum Action {
    /// Sends a message past the node's state machine.
    Send { to: usize, message: Box<Message> },
    /// Stores and announces signed records.
    Commit { bank: BankId, items: Vec<Stored> },
}

impl Action {
    fn send(to: usize, message: Message) -> Self {
        Self::Send { to, message: Box::new(message) }
    }
}

/// The hostile nodes of a world, by their index.
#[derive(Default)]
pub(super) struct Adversaries(BTreeMap<usize, Hostile>);

impl Adversaries {
    pub(super) fn insert(&mut self, n: usize, hostile: Hostile) {
        self.0.insert(n, hostile);
    }

    pub(super) fn remove(&mut self, n: usize) {
        self.0.remove(&n);
    }

    /// Schedules the next attack of a node, if it is hostile.
    pub(super) fn schedule(&self, host: &Host, queue: &mut EventQueue) {
        if let Some(hostile) = self.0.get(&host.index()) {
            queue.schedule(hostile.every_ms, Happening::Attack { node: host.index() as u32, life: host.life() });
        }
    }

    /// Lets a hostile node collect material for its attacks from a received message.
    pub(super) fn overhear(&mut self, n: usize, message: &Message) {
        let Some(hostile) = self.0.get_mut(&n) else { return };
        let items: &[Item] = match message {
            Message::Push { item, .. } => std::slice::from_ref(item),
            Message::Records { items, .. } => items,
            _ => return,
        };
        let room = REMEMBERED.saturating_sub(hostile.heard.len());
        hostile.heard.extend(items.iter().take(room).cloned());
    }

    /// The message that node `from` sends in place of `message`. `None` if it withholds the message.
    pub(super) fn tamper(&mut self, from: usize, message: Message) -> Option<Message> {
        let Some(hostile) = self.0.get_mut(&from) else { return Some(message) };
        match (hostile.attack, message) {
            (
                Attack::Withhold,
                Message::Push { .. }
                | Message::Have { .. }
                | Message::Records { .. }
                | Message::Answer { .. }
                | Message::Offer { .. },
            ) => None,
            (Attack::Replay, message @ Message::Hello { .. }) => {
                // A `Hello` is specific to one peer, so another peer gets a bank tag that matches nothing. That is an
                // attack too.
                Some(hostile.old_greeting.get_or_insert(message).clone())
            }
            (_, message) => Some(message),
        }
    }

    /// The steps of one attack of node `n`, in order. There are none if it is honest.
    pub(super) fn attack(&mut self, n: usize, neighbours: &[usize], hosts: &mut Hosts, now_ms: u64) -> Vec<Action> {
        let Some(hostile) = self.0.get_mut(&n) else { return Vec::new() };
        match hostile.attack {
            Attack::Forge => hostile.forge(n, neighbours, hosts, now_ms),
            Attack::Equivocate => hostile.equivocate(&mut hosts[n], neighbours, now_ms),
            Attack::Flood => hostile.flood(&mut hosts[n], neighbours, now_ms),
            Attack::Replay => hostile.replay(neighbours),
            Attack::Poison => hostile.poison(&mut hosts[n], now_ms),
            Attack::Withhold => Vec::new(),
        }
    }
}

impl Hostile {
    pub(super) fn new(seed: u64, n: usize, attack: Attack, bank: BankId, every_ms: u64, mut lies: Vec<Lesson>) -> Self {
        lies.reverse();
        Self {
            attack,
            bank,
            every_ms: every_ms.max(1),
            rng: seeds::stream(seed, n as u64, Purpose::Hostile),
            lies,
            heard: Vec::new(),
            old_greeting: None,
            made: 0,
        }
    }

    fn forge(&mut self, n: usize, neighbours: &[usize], hosts: &Hosts, now_ms: u64) -> Vec<Action> {
        let victim = neighbours.get(seeds::below(&mut self.rng, neighbours.len() as u64) as usize).copied();
        let (claim, body) = taught(&junk(self.next(), n));
        let record = hosts[n].sign_as(self.bank, 1_000_000 + self.made, claim, now_ms);
        let mut forged = record.bytes().to_vec();
        if let Some(victim) = victim {
            forged[AUTHOR_AT..AUTHOR_AT + 32].copy_from_slice(&hosts[victim].author().0);
        }
        let mut items = vec![Item { record: forged, body: body.map(|body| body.to_vec()) }];
        if let Some(mut broken) = self.any_heard() {
            if let Some(last) = broken.record.last_mut() {
                *last ^= 1;
            }
            items.push(broken);
        }
        let mut actions = Vec::new();
        for &to in neighbours {
            for item in &items {
                actions.push(Action::send(to, Message::Push { bank: self.bank, hops: 0, item: item.clone() }));
            }
        }
        actions
    }

    fn equivocate(&mut self, host: &mut Host, neighbours: &[usize], now_ms: u64) -> Vec<Action> {
        let seq = host.next_seq(self.bank);
        let mut sides = Vec::new();
        for _ in 0..2 {
            let (claim, body) = taught(&junk(self.next(), host.index()));
            sides.push((host.sign_as(self.bank, seq, claim, now_ms), body));
        }
        let mut actions = Vec::new();
        for (at, &to) in neighbours.iter().enumerate() {
            let (record, body) = &sides[at % 2];
            let item = Item { record: record.bytes().to_vec(), body: body.as_ref().map(|body| body.to_vec()) };
            actions.push(Action::send(to, Message::Push { bank: self.bank, hops: 0, item }));
        }
        actions.push(Action::Commit { bank: self.bank, items: vec![sides.swap_remove(0)] });
        actions
    }

    fn flood(&mut self, host: &mut Host, neighbours: &[usize], now_ms: u64) -> Vec<Action> {
        let bank = self.bank;
        let lessons: Vec<Lesson> = (0..FLOOD_LESSONS).map(|_| junk(self.next(), host.index())).collect();
        let mut actions = vec![Action::Commit { bank, items: host.sign(bank, lessons.iter().map(taught), now_ms) }];
        let ids: Vec<RecordId> = (0..FLOOD_IDS).map(|_| made_up(&mut self.rng)).collect();
        for &to in neighbours {
            actions.push(Action::send(to, Message::Have { bank, ids: ids.clone() }));
        }
        actions
    }

    fn replay(&mut self, neighbours: &[usize]) -> Vec<Action> {
        let old: Vec<Item> = (0..REPLAYED).filter_map(|_| self.any_heard()).collect();
        let mut actions = Vec::new();
        for &to in neighbours {
            for item in &old {
                actions.push(Action::send(to, Message::Push { bank: self.bank, hops: 1, item: item.clone() }));
            }
            if let Some(greeting) = self.old_greeting.clone() {
                actions.push(Action::send(to, greeting));
            }
        }
        actions
    }

    fn poison(&mut self, host: &mut Host, now_ms: u64) -> Vec<Action> {
        let Some(lie) = self.lies.pop() else { return Vec::new() };
        vec![Action::Commit { bank: self.bank, items: host.sign(self.bank, [taught(&lie)], now_ms) }]
    }

    fn next(&mut self) -> u64 {
        self.made += 1;
        self.made
    }

    fn any_heard(&mut self) -> Option<Item> {
        let at = seeds::below(&mut self.rng, self.heard.len() as u64) as usize;
        self.heard.get(at).cloned()
    }
}

fn made_up(rng: &mut ChaCha8Rng) -> RecordId {
    let mut id = RecordId([0; 32]);
    rng.fill_bytes(&mut id.0);
    id
}

/// A well-formed but meaningless lesson.
fn junk(number: u64, by: usize) -> Lesson {
    Lesson::new(LessonDraft {
        kind: LessonKind::Strategy,
        title: format!("Note {number} of {by}"),
        applies_when: "at any time".into(),
        not_when: String::new(),
        content: format!("Entry {number} of node {by} carries no advice. ").repeat(4),
        task: format!("keep note {number} of {by}"),
        domain: "noise".into(),
        tags: Vec::new(),
    })
    .expect("a lesson within limits")
}

/// Whether a record's bytes are those of one that was signed under this name; for tests.
#[cfg(test)]
fn verifies(record: &folklore_protocol::Record) -> bool {
    folklore_protocol::UnverifiedRecord::parse(record.bytes()).and_then(|record| record.verify()).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::{World, WorldConfig};

    const MINUTE: u64 = 60_000;

    fn run(attack: Attack) -> (World, BankId) {
        let mut world = World::new(WorldConfig { seed: 5, nodes: 5, ..WorldConfig::default() });
        let bank = world.open_bank(0, 0..5);
        for a in 0..5 {
            (0..a).for_each(|b| world.introduce(a, b));
        }
        world.run_for(MINUTE);
        world.teach_all(0, bank, 0..5);
        world.run_for(10_000);
        let lies = (0..3).map(|n| junk(n, 99)).collect();
        world.turn_hostile(4, attack, bank, 5_000, lies);
        for number in 10..30 {
            world.teach(number as usize % 4, bank, number);
            world.run_for(6_000);
        }
        world.turn_honest(4);
        world.run_for(3 * MINUTE);
        (world, bank)
    }

    #[test]
    fn whatever_one_of_five_does_the_others_have_all_and_nothing_forged() {
        for attack in
            [Attack::Forge, Attack::Equivocate, Attack::Flood, Attack::Withhold, Attack::Replay, Attack::Poison]
        {
            let (mut world, bank) = run(attack);
            assert!(world.agree(&bank, 0..4), "{attack:?}");
            let entries = world.entries(1, &bank);
            assert!(entries.values().all(|(record, _)| verifies(record)), "{attack:?}");
            let own = |n: usize| entries.values().filter(|(r, _)| r.author() == world.author(n)).count();
            assert_eq!((0..4).map(own).sum::<usize>(), 25, "{attack:?}");
            match attack {
                Attack::Forge | Attack::Withhold | Attack::Replay => assert_eq!(own(4), 0, "{attack:?}"),
                Attack::Poison => assert_eq!(own(4), 3),
                Attack::Flood => assert!(own(4) >= 16),
                Attack::Equivocate => {
                    let seqs: Vec<u64> =
                        entries.values().filter(|(r, _)| r.author() == world.author(4)).map(|(r, _)| r.seq()).collect();
                    assert!(seqs.iter().any(|seq| seqs.iter().filter(|s| *s == seq).count() == 2), "{seqs:?}");
                }
            }
        }
    }
}

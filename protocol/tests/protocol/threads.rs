//! The replication of threads, among state machines whose logs are in memory.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    convert::Infallible,
    sync::Arc,
};

use folklore_protocol::{
    Access, Capabilities, Effect, EffectId, Event, Node, QueryEffect, QueryEvent, QueryMessage, Time, canonical,
    config::{Config, MAX_STRIKES},
    message::Message,
    thread::{
        Address, Content, ItemId, LogReply, MAX_DATA_BYTES, MAX_REFS, Payload, StoreOutcome, Summary, ThreadEffect,
        ThreadEntry, ThreadEvent, ThreadIndex, ThreadItem, ThreadKey, ThreadStatus,
    },
};
use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};

use crate::fixture::{BANK, History, id, key};

fn name(number: usize) -> ThreadKey {
    format!("thread-{number}").try_into().unwrap()
}

#[derive(Default)]
struct Log {
    items: Vec<(ItemId, ThreadItem)>,
    index: ThreadIndex,
}

impl Log {
    /// Returns whether no chunk was missing.
    fn merge(&mut self, thread: &ThreadKey, generation: u32, items: Vec<ThreadItem>) -> bool {
        let merge = self.index.merge(generation, items.into_iter().map(|it| (it.id(&BANK, thread), it)).collect());
        if merge.starts_over {
            *self = Self::default();
        }
        self.items.extend(merge.items);
        if let Some(mut sweep) = merge.sweep {
            self.items.reverse();
            self.items.retain(|(id, item)| sweep.keeps(id, item));
            self.items.reverse();
            self.index = ThreadIndex::default();
        }
        for (id, item) in &self.items[self.index.len() as usize..] {
            self.index.add(*id, item);
        }
        !merge.is_incomplete
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Conduct {
    Honest,
    /// Alters the entries that it serves.
    Forges,
    /// Announces threads, and never serves them.
    Stalls,
    /// Its storage fails.
    DiskFull,
}

struct Member {
    node: Node,
    logs: BTreeMap<ThreadKey, Log>,
    conduct: Conduct,
}

struct Fleet {
    members: Vec<Member>,
    links: BTreeSet<(usize, usize)>,
    wire: VecDeque<(usize, usize, Vec<u8>)>,
    now: Time,
    rng: ChaCha8Rng,
    loss_percent: u32,
    /// The frames about threads, with their receivers.
    sent: Vec<(usize, Vec<u8>)>,
    checkpoints: u32,
}

impl Fleet {
    fn new(size: usize, seed: u64) -> Self {
        let mut fleet = Self {
            members: Vec::new(),
            links: BTreeSet::new(),
            wire: VecDeque::new(),
            now: Time(1_000),
            rng: ChaCha8Rng::seed_from_u64(seed),
            loss_percent: 0,
            sent: Vec::new(),
            checkpoints: 0,
        };
        (0..size).for_each(|_| fleet.add(Capabilities::THREADS));
        fleet
    }

    fn add(&mut self, capability: Capabilities) {
        let at = self.members.len();
        let mut node = Node::new(id(at as u32), Config::default(), [at as u8; 32]);
        node.set_capabilities(Capabilities::SUPPORTED | Capabilities::QUERIES | capability);
        node.handle(Event::BankOpened { bank: BANK, held: vec![] }, self.now);
        node.handle(Event::RunReaders { bank: BANK, readers: Access::Anyone }, self.now);
        self.members.push(Member { node, logs: BTreeMap::new(), conduct: Conduct::Honest });
        if capability == Capabilities::THREADS {
            self.tell(at, ThreadEvent::Opened { threads: vec![] });
        }
    }

    fn tell(&mut self, at: usize, event: ThreadEvent) {
        self.members[at].node.handle_query(QueryEvent::Thread { bank: BANK, event }, self.now);
    }

    fn set_link(&mut self, a: usize, b: usize, is_up: bool) {
        for (at, other) in [(a, b), (b, a)] {
            let peer = id(other as u32);
            if is_up && self.links.insert((at, other)) {
                self.members[at].node.handle(Event::Connected { peer, dialled: None }, self.now);
            } else if !is_up && self.links.remove(&(at, other)) {
                self.members[at].node.handle(Event::Disconnected { peer }, self.now);
            }
        }
        self.settle();
    }

    fn log(&mut self, at: usize, thread: &ThreadKey) -> &mut Log {
        self.members[at].logs.entry(thread.clone()).or_default()
    }

    fn store(&mut self, at: usize, thread: &ThreadKey, generation: u32, items: Vec<ThreadItem>) -> bool {
        let log = self.log(at, thread);
        let is_complete = log.merge(thread, generation, items);
        let threads = vec![(thread.clone(), log.index.summary())];
        self.tell(at, ThreadEvent::Changed { threads });
        is_complete
    }

    fn write(&mut self, at: usize, thread: &ThreadKey, mut items: Vec<ThreadItem>, content: Content) {
        let index = &self.log(at, thread).index;
        let generation = index.summary().generation + u32::from(content == Content::Deleted);
        let entry = ThreadEntry::sign(&key(at as u32), (&BANK, thread), generation, index.clock() + 1, 0, content);
        items.push(ThreadItem::Entry(Box::new(entry)));
        assert!(self.store(at, thread, generation, items));
    }

    /// Adds a checkpoint with a chunk of each of these bytes, and returns its address.
    fn put(&mut self, at: usize, thread: &ThreadKey, parent: Option<&str>, chunks: &[u8]) -> Address {
        self.checkpoints += 1;
        let id = self.checkpoints.to_string();
        let chunks: Vec<Payload> = chunks.iter().map(|byte| Payload::new(vec![], vec![*byte; 20_000])).collect();
        let payload = Payload::new(chunks.iter().map(Payload::chunk_id).collect(), b"genuine".to_vec());
        let address = Address::new("", &id);
        let content = Content::Checkpoint { namespace: String::new(), id, parent: parent.map(Into::into), payload };
        self.write(at, thread, chunks.into_iter().map(ThreadItem::Chunk).collect(), content);
        address
    }

    fn perform(&mut self, at: usize, effect_id: EffectId, thread: ThreadKey, effect: ThreadEffect) {
        let conduct = self.members[at].conduct;
        let log = self.log(at, &thread);
        let event = match effect {
            ThreadEffect::Serve { .. } if conduct == Conduct::Stalls => return,
            ThreadEffect::Serve { request } => {
                let read = |position: u32| Ok::<_, Infallible>(log.items[position as usize].1.clone());
                let Ok(mut reply) = request.answer(&log.index, read);
                if conduct == Conduct::Forges
                    && let LogReply::Items { items, .. } = &mut reply
                    && let Some(ThreadItem::Entry(entry)) = items.last_mut()
                {
                    entry.clock += 1;
                }
                ThreadEvent::Served { effect_id, reply: Some(reply) }
            }
            ThreadEffect::Select { mut ids } => {
                ids.retain(|id| log.index.position(id).is_none());
                ThreadEvent::Selected { effect_id, missing: Some(ids) }
            }
            ThreadEffect::Store { generation, items, .. } => {
                let is_forged =
                    |it: &ThreadItem| matches!(it, ThreadItem::Entry(it) if !it.is_authentic(&BANK, &thread));
                let outcome = if items.iter().any(is_forged) {
                    StoreOutcome::Forged
                } else if conduct == Conduct::DiskFull {
                    StoreOutcome::Failed
                } else if self.store(at, &thread, generation, items) {
                    StoreOutcome::Stored
                } else {
                    StoreOutcome::Incomplete
                };
                ThreadEvent::Stored { effect_id, outcome }
            }
            other => panic!("unknown effect {other:?}"),
        };
        self.tell(at, event);
    }

    fn drain(&mut self, at: usize) {
        let ids: Vec<_> = self.members.iter().map(|member| member.node.id()).collect();
        let number = |peer| ids.iter().position(|id| *id == peer).unwrap();
        while let Some(effect) = self.members[at].node.next_query_effect() {
            match effect {
                QueryEffect::Send { peer, message } => {
                    self.sent.push((number(peer), message.encode()));
                    if self.rng.next_u32() % 100 >= self.loss_percent {
                        self.wire.push_back((at, number(peer), message.encode()));
                    }
                }
                QueryEffect::Thread { effect_id, key, effect, .. } => self.perform(at, effect_id, key, effect),
                other => panic!("unexpected effect {other:?}"),
            }
        }
    }

    fn drain_handshakes(&mut self, at: usize) {
        while let Some(effect) = self.members[at].node.next_effect() {
            if let Effect::Send { peer, message } = effect {
                let to = self.members.iter().position(|member| member.node.id() == peer).unwrap();
                self.wire.push_back((at, to, message.encode()));
            }
        }
    }

    fn settle(&mut self) {
        for at in 0..self.members.len() {
            self.drain_handshakes(at);
            self.drain(at);
        }
        while let Some((from, to, frame)) = self.wire.pop_front() {
            if !self.links.contains(&(from, to)) {
                continue;
            }
            let peer = self.members[from].node.id();
            let node = &mut self.members[to].node;
            match QueryMessage::decode(&frame).transpose().expect("every message is within the limits") {
                Some(message) => node.handle_query(QueryEvent::Received { peer, message }, self.now),
                None => node.handle(Event::Received { peer, message: Message::decode(&frame).unwrap() }, self.now),
            }
            self.drain_handshakes(to);
            self.drain(to);
        }
    }

    fn pass(&mut self, ms: u64) {
        let end = self.now + ms;
        self.settle();
        while let Some(at) = self.members.iter().filter_map(|it| it.node.next_deadline()).min().filter(|at| *at <= end)
        {
            self.now = at.max(self.now + 1);
            self.members.iter_mut().for_each(|member| member.node.handle(Event::Tick, self.now));
            self.settle();
        }
        self.now = end.max(self.now);
    }

    fn summaries(&self, at: usize) -> BTreeMap<ThreadKey, Summary> {
        let logs = self.members[at].logs.iter().filter(|(_, log)| log.index.summary().entries > 0);
        logs.map(|(thread, log)| (thread.clone(), log.index.summary())).collect()
    }

    fn status(&self, at: usize) -> ThreadStatus {
        self.members[at].node.thread_status(&BANK, self.now).unwrap()
    }
}

#[test]
fn random_writes_prunes_and_deletions_converge_despite_partitions_and_loss() {
    for seed in 0..30 {
        let mut fleet = Fleet::new(4, seed);
        fleet.loss_percent = 15;
        let mut written = Vec::new();
        let mut dropped = BTreeSet::new();
        for _ in 0..120 {
            let mut below = |end: u32| (fleet.rng.next_u32() % end) as usize;
            let at = below(4);
            let thread = name(below(3));
            let chunks = [below(12) as u8, below(12) as u8];
            let other = (at + 1 + below(3)) % 4;
            let pause_ms = below(3_000) as u64;
            match below(40) {
                0 => fleet.write(at, &thread, vec![], Content::Deleted),
                1..4 => {
                    let old = fleet.log(at, &thread).index.newest_first(None, None).skip(1);
                    let old: Vec<Address> = old.map(|(_, address)| address).collect();
                    if !old.is_empty() {
                        dropped.extend(old.clone());
                        fleet.write(at, &thread, vec![], Content::Dropped(old));
                    }
                }
                roll @ 4..16 => fleet.set_link(at, other, roll % 2 == 0),
                _ => {
                    let address = fleet.put(at, &thread, None, &chunks);
                    written.push((fleet.log(at, &thread).index.summary().generation, thread, address));
                }
            }
            fleet.pass(pause_ms);
        }
        fleet.loss_percent = 0;
        (0..3).for_each(|at| fleet.set_link(at, at + 1, true));
        fleet.pass(150_000);
        for at in 0..4 {
            assert_eq!(fleet.summaries(at), fleet.summaries(0), "seed {seed}");
            assert_eq!(fleet.status(at).unconfirmed, 0, "seed {seed}");
            for (generation, thread, address) in &written {
                let latest = fleet.log(0, thread).index.latest("");
                let Log { items, index } = fleet.log(at, thread);
                let survives = *generation == index.summary().generation && !dropped.contains(address);
                assert_eq!(index.rank(address).is_some(), survives, "seed {seed}");
                assert_eq!(index.latest(""), latest, "seed {seed}");
                let needed: BTreeSet<&ItemId> = items.iter().flat_map(|(_, item)| item.refs()).collect();
                assert!(needed.iter().all(|id| index.has_chunk(id)), "seed {seed}");
            }
        }
    }
}

#[test]
fn a_heal_keeps_both_sides_as_a_fork_and_the_longer_is_the_latest() {
    let mut fleet = Fleet::new(2, 0);
    let thread = name(0);
    fleet.put(0, &thread, None, &[]);
    fleet.set_link(0, 1, true);
    fleet.set_link(0, 1, false);
    // More entries than one page of ids holds.
    let long = (1..2_500).map(|parent| fleet.put(0, &thread, Some(&parent.to_string()), &[])).last().unwrap();
    let short = fleet.put(1, &thread, Some("1"), &[1, 2, 3]);
    fleet.set_link(0, 1, true);
    for at in 0..2 {
        let index = &fleet.log(at, &thread).index;
        assert_eq!(index.latest(""), Some(long));
        assert_eq!(index.tips("").collect::<Vec<_>>(), [long, short]);
        assert_eq!(index.summary().entries, 2_501);
    }

    // The logs are now in different orders, and still a step costs an announcement, a pull and the confirmation.
    fleet.sent.clear();
    fleet.put(0, &thread, Some("2500"), &[]);
    fleet.settle();
    assert_eq!(fleet.summaries(1), fleet.summaries(0));
    assert_eq!(fleet.sent.len(), 4);
    assert!(fleet.sent.iter().all(|(_, frame)| frame.len() < 300));
}

#[test]
fn a_returning_node_gets_any_number_of_threads_and_then_a_round_is_small() {
    for count in [80, 5_000] {
        let mut fleet = Fleet::new(2, 0);
        (0..count).for_each(|number| _ = fleet.put(number % 10 / 9, &name(number), None, &[]));
        assert_eq!(fleet.status(0).overdue, count / 10 * 9);
        fleet.set_link(0, 1, true);
        assert_eq!(fleet.summaries(1).len(), count);
        assert_eq!(fleet.summaries(0), fleet.summaries(1));
        assert_eq!((fleet.status(0).unconfirmed, fleet.status(1).unconfirmed), (0, 0));
        assert_eq!(fleet.status(0).holders, [(id(1), Some(fleet.now))]);
        fleet.sent.clear();
        fleet.pass(40_000);
        assert!((1..1_000).contains(&fleet.sent.iter().map(|(_, frame)| frame.len()).sum::<usize>()));
    }
}

#[test]
fn a_chunk_that_one_side_has_pruned_returns_with_the_other_sides_checkpoint() {
    let mut fleet = Fleet::new(2, 0);
    let thread = name(0);
    let first = fleet.put(0, &thread, None, &[1, 2]);
    fleet.set_link(0, 1, true);
    fleet.set_link(0, 1, false);
    fleet.write(0, &thread, vec![], Content::Dropped(vec![first]));
    let second = fleet.put(1, &thread, Some("1"), &[2]);
    fleet.set_link(0, 1, true);
    for at in 0..2 {
        let Log { items, index } = fleet.log(at, &thread);
        assert_eq!(index.latest(""), Some(second));
        let chunks = items.iter().filter(|(_, item)| matches!(item, ThreadItem::Chunk(_))).map(|(id, _)| *id);
        assert_eq!(chunks.collect::<Vec<_>>(), [Payload::new(vec![], vec![2; 20_000]).chunk_id()]);
    }
}

#[test]
fn a_neighbour_that_cannot_store_is_no_copy_and_still_gives_what_it_has() {
    let mut fleet = Fleet::new(2, 0);
    let thread = name(0);
    let theirs = fleet.put(1, &thread, None, &[]);
    (0..3).for_each(|_| _ = fleet.put(0, &thread, None, &[]));
    fleet.members[1].conduct = Conduct::DiskFull;
    fleet.set_link(0, 1, true);
    assert!(fleet.log(0, &thread).index.rank(&theirs).is_some());
    assert_eq!((fleet.status(0).unconfirmed, fleet.status(0).overdue), (1, 0));
    fleet.pass(600_000);
    assert_eq!(fleet.status(0).overdue, 1);
    assert!(fleet.sent.len() < 400, "it retries without pause: {}", fleet.sent.len());
    fleet.members[1].conduct = Conduct::Honest;
    fleet.pass(40_000);
    assert_eq!(fleet.status(0).unconfirmed, 0);
}

#[test]
fn an_earlier_release_and_a_removed_member_hear_nothing_of_threads() {
    let mut fleet = Fleet::new(2, 0);
    fleet.add(Capabilities::NONE);
    let mut history = History::with_members([1, 2]);
    fleet.set_link(0, 1, true);
    fleet.set_link(0, 2, true);
    fleet.put(0, &name(0), None, &[]);
    fleet.settle();
    assert_eq!(fleet.summaries(1).len(), 1);
    assert!(fleet.sent.iter().all(|(to, _)| *to != 2));

    let requests: Vec<_> = fleet.sent.drain(..).filter(|(to, _)| *to == 0).collect();
    history.change(|roster| roster.remove(&id(1), "", |_| 0, Some(&[id(2)])));
    fleet.members[0].node.set_roster(BANK, Arc::new(history.roster()), fleet.now);
    fleet.put(0, &name(1), None, &[]);
    // It repeats its requests, and so does the earlier release.
    for (_, frame) in requests {
        fleet.wire.extend([(1, 0, frame.clone()), (2, 0, frame)]);
    }
    fleet.pass(60_000);
    assert!(fleet.sent.iter().all(|(to, _)| *to == 0));
    assert_eq!(fleet.status(0).unconfirmed, 2);
}

#[test]
fn a_member_that_alters_entries_is_banned() {
    let mut fleet = Fleet::new(2, 0);
    fleet.members[1].conduct = Conduct::Forges;
    (0..MAX_STRIKES as usize).for_each(|number| _ = fleet.put(1, &name(number), None, &[]));
    fleet.set_link(0, 1, true);
    assert!(fleet.summaries(0).is_empty());
    assert!(fleet.members[0].node.peers().get(&id(1)).unwrap().barred_until().is_some());
}

#[test]
fn a_member_that_stalls_does_not_keep_a_thread_from_arriving() {
    let mut fleet = Fleet::new(3, 0);
    fleet.put(1, &name(0), None, &[]);
    fleet.set_link(1, 2, true);
    fleet.members[1].conduct = Conduct::Stalls;
    fleet.set_link(0, 1, true);
    fleet.set_link(0, 2, true);
    assert!(fleet.summaries(0).is_empty());
    fleet.pass(2_100);
    assert_eq!(fleet.summaries(0), fleet.summaries(2));
}

#[test]
fn only_a_tombstone_ends_a_generation_and_nothing_of_an_ended_one_returns() {
    let thread = name(0);
    let entry = |generation, content| {
        ThreadItem::Entry(Box::new(ThreadEntry::sign(&key(0), (&BANK, &thread), generation, 1, 0, content)))
    };
    let writes = Content::Writes { namespace: String::new(), checkpoint: "1".into(), payload: Payload::default() };
    let chunk = ThreadItem::Chunk(Payload::default());
    let mut log = Log::default();
    log.merge(&thread, 0, vec![entry(0, writes.clone())]);
    let before = log.index.summary();
    log.merge(&thread, 9, vec![chunk.clone(), entry(9, writes.clone()), entry(1, Content::Deleted)]);
    assert_eq!((log.index.summary(), log.index.len()), (before, 1));

    log.merge(&thread, 1, vec![entry(1, Content::Deleted), entry(0, writes.clone())]);
    log.merge(&thread, 0, vec![chunk, entry(0, writes.clone())]);
    assert_eq!((log.index.len(), log.index.has_content()), (1, false));
    assert!(entry(u32::MAX, writes).check().is_err(), "such a thread could never be deleted");
}

#[test]
fn the_largest_item_fits_a_message_and_a_larger_one_is_refused() {
    let decodes = |refs: usize, bytes: usize| {
        let payload = Payload::new(vec![ItemId([255; 16]); refs], vec![255; bytes]);
        let id = "i".repeat(256);
        let content = Content::Checkpoint { namespace: "n".repeat(4096), parent: Some(id.clone()), id, payload };
        let entry = ThreadEntry::sign(&key(0), (&BANK, &name(0)), 0, u64::MAX, u64::MAX, content);
        let reply = LogReply::Items { generation: 0, items: vec![ThreadItem::Entry(Box::new(entry))], answered: 1 };
        QueryMessage::decode(&canonical::encode(&(27u8, BANK, u64::MAX, 4u8, 7u8, reply))).unwrap().is_ok()
    };
    assert!(decodes(MAX_REFS, MAX_DATA_BYTES));
    assert!(!decodes(MAX_REFS + 1, 0));
    assert!(!decodes(0, MAX_DATA_BYTES + 1));
}

#[test]
fn mutated_messages_change_no_thread_and_cause_no_panic() {
    let mut fleet = Fleet::new(2, 0);
    (0..40).for_each(|number| _ = fleet.put(number % 2, &name(number / 3), None, &[number as u8; 1]));
    fleet.set_link(0, 1, true);
    let before = fleet.summaries(0);
    let mut frames: Vec<Vec<u8>> = fleet.sent.drain(..).map(|(_, frame)| frame).collect();
    frames.retain(|frame| frame.len() < 2_000);
    let mut decoded = 0;
    for mut frame in frames.iter().cycle().take(5_000).cloned() {
        // The kind and the bank stay.
        let at = 34 + fleet.rng.next_u32() as usize % (frame.len() - 34);
        frame[at] = fleet.rng.next_u32() as u8;
        if QueryMessage::decode(&frame).is_some_and(|message| message.is_ok_and(|it| it.name() == "thread")) {
            decoded += 1;
            fleet.wire.push_back((1, 0, frame));
            fleet.settle();
        }
    }
    assert!(decoded > 1_000);
    fleet.pass(60_000);
    assert_eq!((fleet.summaries(0), fleet.status(0).unconfirmed), (before, 0));
}

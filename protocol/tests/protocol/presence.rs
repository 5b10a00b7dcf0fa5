//! Presence among nodes with fixed links.

use std::collections::{BTreeMap, BTreeSet};

use folklore_protocol::{
    AuthorId, Availability, Contact, Effect, Event, MemberPresence, Node, Profile, QueryEffect, QueryEvent,
    QueryMessage, Time, config::Config,
};

use crate::fixture::*;

#[derive(Default)]
struct Net {
    nodes: BTreeMap<AuthorId, Node>,
    links: BTreeSet<(AuthorId, AuthorId)>,
    now: Time,
    drops_presence: bool,
    /// The presence frames that were sent.
    frames: Vec<Vec<u8>>,
}

fn profile(n: u32) -> Profile {
    Profile::new(&format!("node-{n}"), "1.2.3")
}

impl Net {
    fn line(count: u32) -> Self {
        let mut net = Self::default();
        (0..count).for_each(|n| net.start(n, Some(profile(n))));
        (1..count).for_each(|n| net.connect(n - 1, n));
        net.run(60);
        net
    }

    fn start(&mut self, n: u32, profile: Option<Profile>) {
        let mut node = Node::new(id(n), Config::default(), id(n).0);
        if let Some(profile) = profile {
            node.enable_presence(BANK, key(n), profile);
        }
        node.handle(Event::BankOpened { bank: BANK, held: Vec::new() }, self.now);
        self.nodes.insert(id(n), node);
    }

    fn node(&mut self, n: u32) -> &mut Node {
        self.nodes.get_mut(&id(n)).unwrap()
    }

    fn handle(&mut self, at: AuthorId, event: Event) {
        if let Some(node) = self.nodes.get_mut(&at) {
            node.handle(event, self.now);
        }
    }

    fn connect(&mut self, a: u32, b: u32) {
        for (at, peer) in [(id(a), id(b)), (id(b), id(a))] {
            self.links.insert((at, peer));
            self.handle(at, Event::Connected { peer, dialled: None });
        }
    }

    fn cut(&mut self, a: u32, b: u32) {
        for (at, peer) in [(id(a), id(b)), (id(b), id(a))] {
            self.links.remove(&(at, peer));
            self.handle(at, Event::Disconnected { peer });
        }
    }

    fn run(&mut self, seconds: u64) {
        let end = self.now + seconds * 1000;
        loop {
            self.settle();
            let next = self.nodes.iter().filter_map(|(id, node)| Some((node.next_deadline()?, *id))).min();
            let Some((time, at)) = next.filter(|(time, _)| *time <= end) else { break };
            self.now = self.now.max(time);
            self.handle(at, Event::Tick);
        }
        self.now = end;
    }

    fn settle(&mut self) {
        loop {
            while let Some((from, effect)) = self.nodes.iter_mut().find_map(|(id, it)| Some((*id, it.next_effect()?))) {
                if let Effect::Send { peer, message } = effect
                    && self.links.contains(&(from, peer))
                {
                    self.handle(peer, Event::Received { peer: from, message });
                }
            }
            let next = self.nodes.iter_mut().find_map(|(id, it)| Some((*id, it.next_query_effect()?)));
            let Some((from, QueryEffect::Send { peer, message })) = next else { return };
            self.frames.push(message.encode());
            if !self.drops_presence && self.links.contains(&(from, peer)) {
                self.deliver(from, peer, &message.encode());
            }
        }
    }

    fn deliver(&mut self, from: AuthorId, to: AuthorId, frame: &[u8]) {
        let message = QueryMessage::decode(frame).unwrap().unwrap();
        self.nodes.get_mut(&to).unwrap().handle_query(QueryEvent::Received { peer: from, message }, self.now);
    }

    /// Member `n` as node 0 sees it.
    fn member(&self, n: u32) -> MemberPresence {
        self.nodes[&id(0)].members(&BANK).into_iter().find(|member| member.id == id(n)).unwrap()
    }

    fn contacts<const N: usize>(&self, members: [u32; N]) -> [Contact; N] {
        members.map(|n| self.member(n).contact)
    }
}

#[test]
fn a_partition_is_dated_and_shown_to_a_node_that_restarts_with_or_without_its_file() {
    for has_file in [true, false] {
        let mut net = Net::line(5);
        assert_eq!(net.contacts([1, 4]), [Contact::Direct, Contact::Indirect]);
        assert_eq!(net.member(4).profile, Some(profile(4)));
        let saved = net.node(0).save_presence(&BANK);
        net.run(100);
        let began = net.now;
        net.cut(2, 3);
        net.run(300);
        net.cut(0, 1);
        net.start(0, Some(profile(0)));
        if has_file {
            let now = net.now;
            net.node(0).restore_presence(&BANK, &saved, now).unwrap();
        }
        net.connect(0, 1);
        net.run(2);
        assert_eq!(net.contacts([2, 3, 4]), [Contact::Indirect, Contact::CutOff, Contact::CutOff]);
        assert!(net.member(4).last_contact.0.abs_diff(began.0) < 3_000);
        net.connect(1, 4);
        net.run(2);
        assert_eq!(net.contacts([3, 4]), [Contact::Indirect; 2]);
    }
}

#[test]
fn members_that_vanish_one_by_one_are_no_split() {
    let mut net = Net::line(4);
    net.cut(2, 3);
    net.run(3);
    net.cut(1, 2);
    net.run(3);
    assert_eq!(net.contacts([2, 3]), [Contact::Lost; 2]);
}

#[test]
fn a_node_that_slept_learns_that_members_left_one_by_one() {
    let mut net = Net::line(3);
    net.start(3, Some(profile(3)));
    net.connect(1, 3);
    net.run(60);
    let sleeper = net.nodes.remove(&id(0)).unwrap();
    for n in [0, 2, 3] {
        net.cut(1, n);
        net.run(600);
    }
    net.nodes.insert(id(0), sleeper);
    net.handle(id(0), Event::Disconnected { peer: id(1) });
    net.connect(0, 1);
    net.run(2);
    assert_eq!(net.contacts([2, 3]), [Contact::Lost; 2]);
}

#[test]
fn stopped_and_intermittent_members_are_no_split() {
    let mut net = Net::line(2);
    for n in 2..8 {
        let availability = if n < 4 { Availability::AlwaysOn } else { Availability::Intermittent };
        net.start(n, Some(profile(n).with_availability(availability)));
        net.connect(1, n);
    }
    net.run(10);
    assert_eq!(net.member(7).contact, Contact::Indirect);
    let now = net.now;
    (2..4).for_each(|n| net.node(n).announce_stop(now));
    net.settle();
    (2..8).for_each(|n| net.cut(1, n));
    net.run(2);
    assert_eq!(net.contacts([2, 3]), [Contact::Stopped; 2]);
    assert_eq!(net.contacts([4, 5, 6, 7]), [Contact::Lost; 4]);
}

#[test]
fn digests_repair_lost_entries_and_idle_traffic_does_not_grow_with_the_bank() {
    for count in [5, 40] {
        let mut net = Net::line(count);
        net.drops_presence = true;
        net.cut(2, 3);
        net.run(2);
        assert_eq!(net.contacts([3]), [Contact::Indirect]);
        net.drops_presence = false;
        net.run(70);
        assert_eq!(net.contacts([3]), [Contact::CutOff]);
        net.frames.clear();
        net.run(300);
        assert_eq!(net.frames.concat().len(), 10 * 45 * count as usize);
    }
}

#[test]
fn a_forged_entry_is_rejected_and_its_sender_banned() {
    let name_at = |frame: &[u8]| frame.windows(6).position(|bytes| bytes == b"node-2");
    let mut forged = Net::line(3).frames.into_iter().find(|frame| name_at(frame).is_some()).unwrap();
    let at = name_at(&forged).unwrap();
    forged[at] = b'm';
    let mut net = Net::line(2);
    (0..8).for_each(|_| net.deliver(id(1), id(0), &forged));
    assert_eq!(net.node(0).members(&BANK).len(), 1);
    assert!(net.node(0).peers().get(&id(1)).unwrap().barred_until().is_some());

    forged[at] = 0x1b;
    assert!(QueryMessage::decode(&forged).unwrap().is_err(), "a name has no control characters");
}

#[test]
fn a_node_outbids_entries_under_its_key_and_reports_a_clone_if_they_recur() {
    let mut net = Net::line(3);
    for round in 1..=3 {
        assert!(!net.node(2).has_clone());
        let mut ahead = Net { now: Time(round * 1_000_000), ..Net::default() };
        ahead.start(2, Some(Profile::new("copy", "")));
        ahead.start(9, Some(profile(9)));
        ahead.connect(2, 9);
        ahead.run(1);
        let entry = ahead.frames.iter().find(|frame| frame.windows(4).any(|bytes| bytes == b"copy")).unwrap();
        net.deliver(id(0), id(1), entry);
        net.run(40);
        let seen = net.node(1).members(&BANK).into_iter().find(|member| member.id == id(2)).unwrap();
        assert_eq!(seen.profile, Some(profile(2)));
    }
    assert!(net.node(2).has_clone());
}

#[test]
fn invented_members_are_bounded_and_displace_no_reachable_one() {
    let mut net = Net::line(3);
    for n in 100..2_200 {
        let mut other = Net::default();
        [9, n].into_iter().for_each(|n| other.start(n, Some(profile(n))));
        other.connect(9, n);
        other.settle();
        other.drops_presence = true;
        other.node(n).announce_stop(Time(0));
        other.settle();
        net.deliver(id(1), id(0), other.frames.last().unwrap());
    }
    assert_eq!(net.node(0).members(&BANK).len(), 2_047);
    assert_eq!(net.contacts([1, 2]), [Contact::Direct, Contact::Indirect]);
    // The summary of a full table fits a frame.
    net.start(3, Some(profile(3)));
    net.connect(0, 3);
    net.settle();
}

#[test]
fn a_flapping_link_is_flooded_less_often_in_a_large_bank_and_its_last_state_arrives() {
    const NODES: u32 = 60;
    const CHANGES: usize = 24;
    let mut net = Net::default();
    (0..=NODES).for_each(|n| net.start(n, Some(profile(n))));
    for n in 0..NODES {
        for distance in [1, 5, 17] {
            net.connect(n, (n + distance) % NODES);
        }
    }
    net.run(20);
    let mut frames_with_pause = |seconds| {
        net.frames.clear();
        for _ in 0..CHANGES / 2 {
            net.cut(30, NODES);
            net.run(seconds);
            net.connect(30, NODES);
            net.run(seconds);
        }
        net.frames.len()
    };
    let slow = frames_with_pause(4);
    let fast = frames_with_pause(1);
    assert!(3 * fast < 2 * slow, "{fast} frames against {slow}");
    net.run(10);
    assert_eq!(net.contacts([NODES]), [Contact::Indirect]);
}

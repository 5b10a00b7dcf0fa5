//! Surveys and the placement of run copies, among many state machines.

use std::collections::{BTreeSet, VecDeque};

use folklore_protocol::{
    Access, AuthorId, BankId, Effect, Event, Keypair, Node, QueryEffect, QueryEvent, QueryMessage, SurveyOutcome, Time,
    config::Config,
    message::Message,
    run_log::{RunAbout, RunHead, RunKey},
};

const BANK: BankId = BankId([7; 32]);
const DEADLINE: Time = Time(2_000);
const REPLY: &[u8] = b"genuine";

#[derive(Default)]
struct Fleet {
    nodes: Vec<Node>,
    /// Receives nothing, although its links seem open.
    frozen: Option<usize>,
    /// Alters the replies that it sends or relays.
    forger: Option<usize>,
    asked: Vec<usize>,
    copies: BTreeSet<usize>,
    outcome: Option<SurveyOutcome>,
}

impl Fleet {
    /// The first `capable` nodes take part in surveys. Ten consecutive nodes share a network.
    fn new(size: u8, capable: u8, links: impl IntoIterator<Item = (usize, usize)>) -> Self {
        let mut fleet = Self::default();
        for n in 0..size {
            let key = Keypair::from_seed(&[n; 32]);
            let mut node = Node::new(key.author(), Config::default(), [n; 32]);
            if n < capable {
                node.enable_surveys(BANK, key);
            }
            node.handle(Event::BankOpened { bank: BANK, held: vec![] }, Time(0));
            node.handle(Event::RunReaders { bank: BANK, readers: Access::Anyone }, Time(0));
            fleet.nodes.push(node);
        }
        for (at, other) in links.into_iter().flat_map(|(a, b)| [(a, b), (b, a)]) {
            let peer = fleet.nodes[other].id();
            let dialled = Some(format!("/ip4/10.0.{}.{other}/tcp/4001", other / 10));
            fleet.nodes[at].handle(Event::Connected { peer, dialled }, Time(0));
        }
        fleet.settle();
        fleet
    }

    fn settle(&mut self) {
        let mut wire = VecDeque::new();
        (0..self.nodes.len()).for_each(|at| self.drain(at, &mut wire));
        while let Some((from, to, mut frame)) = wire.pop_front() {
            let at = self.nodes.iter().position(|node| node.id() == to).expect("a member");
            if self.frozen == Some(at) {
                continue;
            }
            if self.forger == Some(from)
                && let Some(start) = frame.windows(REPLY.len()).position(|it| it == REPLY)
            {
                frame[start] ^= 1;
            }
            let peer = self.nodes[from].id();
            match QueryMessage::decode(&frame).transpose().unwrap() {
                Some(message) => self.nodes[at].handle_query(QueryEvent::Received { peer, message }, Time(0)),
                None => {
                    self.nodes[at].handle(Event::Received { peer, message: Message::decode(&frame).unwrap() }, Time(0))
                }
            }
            self.drain(at, &mut wire);
        }
    }

    fn drain(&mut self, at: usize, wire: &mut VecDeque<(usize, AuthorId, Vec<u8>)>) {
        let node = &mut self.nodes[at];
        while let Some(effect) = node.next_effect() {
            match effect {
                Effect::Send { peer, message } => wire.push_back((at, peer, message.encode())),
                Effect::RunHeard { .. } => _ = self.copies.insert(at),
                _ => {}
            }
        }
        while let Some(effect) = node.next_query_effect() {
            match effect {
                QueryEffect::Send { peer, message } => wire.push_back((at, peer, message.encode())),
                QueryEffect::AnswerSurvey { effect_id, .. } => {
                    self.asked.push(at);
                    node.handle_query(QueryEvent::SurveyAnswered { effect_id, payload: Some(REPLY.to_vec()) }, Time(0));
                }
                QueryEffect::Surveyed { outcome, .. } => self.outcome = Some(outcome),
                _ => {}
            }
        }
    }

    /// Asks from node 0. `None` while the survey waits.
    fn survey(&mut self, route: Option<Vec<AuthorId>>) -> Option<SurveyOutcome> {
        self.asked.clear();
        let event = QueryEvent::Survey { ask: 1, bank: BANK, route, question: vec![1], deadline: DEADLINE };
        self.nodes[0].handle_query(event, Time(0));
        self.settle();
        self.outcome.take()
    }

    fn publish(&mut self, steps: u32) {
        let head = RunHead { run: RunKey([9; 16]), open: true, steps, state: [0; 32], marks: vec![], given: vec![] };
        let about = RunAbout {
            name: "job".into(),
            task_key: "k".into(),
            task: "t".into(),
            domain: String::new(),
            agent: String::new(),
            tags: vec![],
            began_ms: 1,
            branch: None,
        };
        self.nodes[0].handle(Event::RunShared { bank: BANK, head, about }, Time(0));
        self.settle();
    }
}

fn ring_with_chords() -> Fleet {
    Fleet::new(30, 30, (0..30).flat_map(|n| [(n, (n + 1) % 30), (n, (n + 4) % 30)]))
}

#[test]
fn a_survey_asks_each_member_once_and_finds_a_route_to_it() {
    let mut fleet = ring_with_chords();
    let outcome = fleet.survey(None).expect("no need to wait");
    assert_eq!((outcome.replies.len(), fleet.asked.len(), outcome.is_complete), (29, 29, true));
    for reply in outcome.replies {
        let directed = fleet.survey(Some(reply.route)).expect("no need to wait");
        assert_eq!((fleet.asked.len(), directed.replies[0].member), (1, reply.member));
    }
}

#[test]
fn a_frozen_member_delays_a_survey_but_hides_no_other_reply() {
    let mut fleet = ring_with_chords();
    fleet.frozen = Some(9);
    assert!(fleet.survey(None).is_none());
    fleet.nodes[0].handle(Event::Tick, DEADLINE);
    fleet.settle();
    let outcome = fleet.outcome.expect("the deadline ends it");
    assert_eq!((outcome.replies.len(), outcome.is_complete), (28, false));
}

#[test]
fn a_relay_cannot_alter_a_reply() {
    let mut fleet = Fleet::new(4, 4, [(0, 1), (1, 2), (2, 3)]);
    fleet.forger = Some(2);
    let outcome = fleet.survey(None).expect("no need to wait");
    assert_eq!((outcome.replies.len(), outcome.is_complete), (1, false));
    assert_eq!(outcome.replies[0].member, fleet.nodes[1].id());
}

#[test]
fn a_run_is_copied_to_six_neighbours_across_sites_and_to_older_nodes() {
    let mut fleet = Fleet::new(32, 30, (1..32).map(|n| (0, n)));
    (0..5).for_each(|steps| fleet.publish(steps));
    let per_site = |fleet: &Fleet| [0, 1, 2, 3].map(|site| fleet.copies.iter().filter(|n| **n / 10 == site).count());
    assert_eq!(per_site(&fleet), [2, 2, 2, 2]);

    let lost = fleet.nodes[*fleet.copies.first().expect("a follower")].id();
    fleet.nodes[0].handle(Event::Disconnected { peer: lost }, Time(0));
    fleet.publish(5);
    assert_eq!(per_site(&fleet), [3, 2, 2, 2], "only the lost follower is replaced");
    assert!(fleet.survey(None).is_some() && fleet.asked.iter().all(|n| *n < 30));
}

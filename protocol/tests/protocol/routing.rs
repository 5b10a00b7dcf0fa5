//! Routed queries between a query-only member and its holders.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use folklore_protocol::{
    Admission, AuthorId, BankId, Capabilities, Claim, Effect, Event, Evidence, Lesson, Node, QueryEffect, QueryEvent,
    QueryMessage, Record, Roster, SearchHits, SearchOutcome, Tally, Time, UnverifiedRecord, Verdict, Viewer,
    config::Config,
    message::{Item, Message},
};

use crate::fixture::*;

const MEMBER: u32 = 999;
const DEADLINE_MS: u64 = 2_000;

/// The smallest lesson, with a one-letter content.
fn body(content: u8) -> Lesson {
    Lesson::from_bytes(&[1, 0, 1, b't', 0, 0, 1, content, 0, 0, 0]).unwrap()
}

fn teaching(bank: BankId) -> Record {
    let claim = Claim::Taught { lesson_id: body(b'a').id(), evidence: Evidence::told("person") };
    Record::sign(&key(OWNER), bank, 9_999, 0, claim).unwrap()
}

#[derive(Default)]
struct Net {
    nodes: BTreeMap<AuthorId, Node>,
    now: Time,
    hung: BTreeSet<AuthorId>,
    /// Replaces a holder's honest hits.
    hits: BTreeMap<AuthorId, Vec<(Lesson, Vec<Record>)>>,
    searched_at: Vec<AuthorId>,
    /// The kinds of the ordinary messages sent.
    sent: BTreeSet<&'static str>,
    stored_by_member: Vec<Record>,
    outcome: Option<SearchOutcome>,
}

impl Net {
    fn new(holders: u32, capabilities: Capabilities) -> Self {
        let mut net = Self::default();
        let member = net.start(MEMBER, Capabilities::SUPPORTED | Capabilities::QUERIES);
        member.handle_query(QueryEvent::Opened { bank: BANK, held: Vec::new() }, Time(0));
        (0..holders).for_each(|n| member.handle(Event::Connected { peer: id(n), dialled: None }, Time(0)));
        for n in 0..holders {
            let holder = net.start(n, capabilities);
            holder.handle(Event::BankOpened { bank: BANK, held: vec![teaching(BANK).id()] }, Time(0));
            holder.handle(Event::Connected { peer: id(MEMBER), dialled: None }, Time(0));
        }
        net.settle();
        net
    }

    fn with_holders(holders: u32) -> Self {
        Self::new(holders, Capabilities::SUPPORTED | Capabilities::QUERIES)
    }

    fn start(&mut self, n: u32, capabilities: Capabilities) -> &mut Node {
        let node = self.nodes.entry(id(n)).or_insert(Node::new(id(n), Config::default(), id(n).0));
        node.set_capabilities(capabilities);
        node
    }

    fn node(&mut self, id: AuthorId) -> &mut Node {
        self.nodes.get_mut(&id).unwrap()
    }

    /// Performs effects until there are none, or a search ends.
    fn settle(&mut self) {
        while self.outcome.is_none() {
            if let Some((at, effect)) = self.nodes.iter_mut().find_map(|(id, it)| Some((*id, it.next_effect()?))) {
                self.perform(at, effect);
                continue;
            }
            let next = self.nodes.iter_mut().find_map(|(id, it)| Some((*id, it.next_query_effect()?)));
            let Some((at, effect)) = next else { return };
            self.perform_query(at, effect);
        }
    }

    fn perform(&mut self, at: AuthorId, effect: Effect) {
        let now = self.now;
        match effect {
            Effect::Send { peer, message } => {
                self.sent.insert(message.name());
                self.node(peer).handle(Event::Received { peer: at, message }, now);
            }
            Effect::Admit { effect_id, items, .. } => {
                let results = vec![Admission::Stored; items.len()];
                self.stored_by_member.extend(items.into_iter().map(|item| item.record.assume_verified()));
                let roster = Arc::new(Roster::new(id(OWNER)).with(&self.stored_by_member));
                self.node(at).set_roster(BANK, roster, now);
                self.node(at).handle(Event::Admitted { effect_id, results }, now);
            }
            other => panic!("unexpected {other:?}"),
        }
    }

    fn perform_query(&mut self, at: AuthorId, effect: QueryEffect) {
        let now = self.now;
        match effect {
            QueryEffect::Send { peer, .. } if self.hung.contains(&peer) => {}
            QueryEffect::Send { peer, message } => {
                let message = QueryMessage::decode(&message.encode()).unwrap().unwrap();
                self.node(peer).handle_query(QueryEvent::Received { peer: at, message }, now);
            }
            QueryEffect::Search { effect_id, .. } => {
                let mut hits = SearchHits::default();
                hits.lessons = self.hits.get(&at).cloned().unwrap_or_else(|| vec![(body(b'a'), vec![teaching(BANK)])]);
                self.searched_at.push(at);
                self.node(at).handle_query(QueryEvent::Found { effect_id, hits: Some(hits) }, now);
            }
            QueryEffect::ListCached { effect_id, .. } => {
                self.node(at).handle_query(QueryEvent::Cached { effect_id, lessons: Vec::new() }, now);
            }
            QueryEffect::Finished { outcome, .. } => self.outcome = Some(outcome),
            other => panic!("unexpected {other:?}"),
        }
    }

    /// Returns the outcome and the time taken.
    fn search(&mut self) -> (SearchOutcome, u64) {
        let began = self.now;
        let search = QueryEvent::Search { ask: 0, bank: BANK, search: Box::default(), deadline: began + DEADLINE_MS };
        self.node(id(MEMBER)).handle_query(search, began);
        loop {
            self.settle();
            if let Some(outcome) = self.outcome.take() {
                return (outcome, self.now - began);
            }
            self.now = self.nodes.values().filter_map(Node::next_deadline).min().unwrap();
            self.nodes.values_mut().for_each(|node| node.handle(Event::Tick, self.now));
        }
    }

    /// Searches until `holder` is among those asked.
    fn search_at(&mut self, holder: AuthorId) -> (SearchOutcome, u64) {
        let is_asked = |it: &SearchOutcome| it.silent.contains(&holder) || answerers(it).contains(&holder);
        (0..50).map(|_| self.search()).find(|(outcome, _)| is_asked(outcome)).unwrap()
    }
}

fn answerers(outcome: &SearchOutcome) -> Vec<AuthorId> {
    outcome.answers.iter().map(|(peer, _)| *peer).collect()
}

#[test]
fn each_search_goes_to_one_holder_and_the_holders_share_the_load() {
    let mut net = Net::with_holders(3);
    (0..30).for_each(|_| assert_eq!(net.search().0.answers.len(), 1));
    assert_eq!((net.searched_at.len(), BTreeSet::from_iter(&net.searched_at).len()), (30, 3));
}

#[test]
fn a_hung_holder_is_hedged_and_then_avoided() {
    let mut net = Net::with_holders(2);
    net.hung.insert(id(0));
    let (outcome, ms) = net.search_at(id(0));
    assert_eq!((answerers(&outcome), ms), (vec![id(1)], 300));
    (0..20).for_each(|_| assert_eq!(net.search().1, 0));

    net.hung.insert(id(1));
    let (outcome, ms) = net.search();
    assert_eq!((outcome.answers.len(), outcome.silent.len(), ms), (0, 2, DEADLINE_MS));
}

#[test]
fn a_holder_without_lessons_is_not_the_only_one_asked() {
    let mut net = Net::with_holders(2);
    net.hits.insert(id(0), Vec::new());
    assert_eq!(net.search_at(id(0)).0.answers.len(), 2);
    assert!(net.search().0.is_complete);
    net.hung.insert(id(1));
    let (outcome, _) = net.search();
    assert_eq!((answerers(&outcome), outcome.is_complete), (vec![id(0)], false));
}

#[test]
fn a_forged_answer_is_replaced_by_another_holders() {
    let mut bytes = teaching(BANK).bytes().to_vec();
    *bytes.last_mut().unwrap() ^= 1;
    let praise_of_another_lesson = History::default().say(1, rated(1, Verdict::Helped));
    for forgery in [
        (body(b'a'), vec![UnverifiedRecord::parse(&bytes).unwrap().assume_verified()]),
        (body(b'b'), vec![teaching(BANK)]),
        (body(b'a'), vec![teaching(BankId([8; 32]))]),
        (body(b'a'), vec![teaching(BANK), praise_of_another_lesson]),
        (body(b'a'), Vec::new()),
    ] {
        let mut net = Net::with_holders(2);
        net.hits.insert(id(0), vec![forgery]);
        let (outcome, ms) = net.search_at(id(0));
        assert_eq!((answerers(&outcome), outcome.silent, ms), (vec![id(1)], vec![id(0)], 0));
    }
}

#[test]
fn a_holder_limits_a_peer_to_a_burst_and_then_fifty_searches_a_second() {
    let mut net = Net::with_holders(1);
    (0..200).for_each(|_| assert_eq!(net.search().0.answers.len(), 1));
    assert!((2_000..=2_100).contains(&net.now.0), "{:?}", net.now);
}

#[test]
fn an_answer_waits_for_the_control_records_by_which_it_is_judged() {
    let (mut net, mut bank) = (Net::with_holders(1), History::with_members(1..=70));
    for _ in 0..2 {
        net.node(id(0)).set_roster(BANK, Arc::new(bank.roster()), Time(0));
        assert_eq!(net.search().0.answers.len(), 1);
        assert_eq!(net.stored_by_member.len(), bank.0.len());
        bank.change(|roster| roster.remove(&id(1), "", |_| 0, None));
    }
}

#[test]
fn a_query_only_member_takes_no_part_in_replication_with_any_version() {
    for capabilities in [Capabilities::NONE, Capabilities::SUPPORTED | Capabilities::QUERIES] {
        let mut net = Net::new(1, capabilities);
        let news = History::default().say(OWNER, rated(1, Verdict::Helped));
        net.node(id(0)).handle(Event::Published { bank: BANK, items: vec![(news.clone(), None)] }, Time(0));
        net.now = Time(100_000);
        assert_eq!(net.search().0.answers.is_empty(), capabilities == Capabilities::NONE);
        assert_eq!(net.sent, BTreeSet::from(["hello"]));
        assert!(net.node(id(0)).peers().sharing(&BANK).is_empty());

        let message = Message::Push { bank: BANK, hops: 0, item: Item { record: news.bytes().to_vec(), body: None } };
        net.perform(id(0), Effect::Send { peer: id(MEMBER), message });
        net.settle();
        assert!(net.stored_by_member.is_empty());
    }
}

#[test]
fn a_flood_of_praise_does_not_crowd_a_warning_out_of_the_key_records() {
    let mut bank = History::with_members([1, 2]);
    bank.say(1, taught(1));
    (100..300).for_each(|guest| drop(bank.say(guest, rated(1, Verdict::Helped))));
    bank.say(2, rated(1, Verdict::Hurt));
    let assess = |tally: &Tally| tally.assess(&lesson(1), &Viewer::new(id(MEMBER))).unwrap();
    let whole = assess(&bank.tally());
    let first = &whole.key_records(&bank.roster())[..3];
    bank.0.retain(|record| record.claim().is_control() || first.contains(&record.id()));
    assert_eq!((assess(&bank.tally()).standing, whole.standing.hurt), (whole.standing, 1));
}

#[test]
fn a_search_has_the_documented_bytes_and_limits() {
    let frame =
        |hits: u8| [&[1, 27][..], &BANK.0, &[5, 0, 0, 200, 1, b'q', 0, 0, 0, hits, 0, 0, 0, 0, 0, 0, 0]].concat();
    let message = QueryMessage::decode(&frame(8)).unwrap().unwrap();
    assert_eq!((message.name(), message.encode()), ("search", frame(8)));
    assert!(QueryMessage::decode(&frame(129)).unwrap().is_err());
    assert!((2..frame(8).len()).all(|len| QueryMessage::decode(&frame(8)[..len]).unwrap().is_err()));
}

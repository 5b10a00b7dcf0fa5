//! Negotiation and the enforcement of rosters between nodes.

use std::{collections::BTreeMap, sync::Arc};

use folklore_protocol::{
    Access, Admission, AuthorId, Capabilities, Claim, Effect, Event, Extension, Node, Policy, Record, RecordId, Roster,
    Statement, Time, Usage, Verdict,
    config::Config,
    message::{Item, Message},
};

use crate::fixture::*;

struct Host {
    node: Node,
    records: BTreeMap<RecordId, Record>,
}

impl Host {
    fn roster(&self) -> Arc<Roster> {
        Arc::new(Roster::new(id(OWNER)).with(self.records.values()))
    }

    fn store(&mut self, records: &[Record], now: Time) {
        self.records.extend(records.iter().map(|record| (record.id(), record.clone())));
        if records.iter().any(|record| record.claim().is_control()) {
            self.node.set_roster(BANK, self.roster(), now);
            self.node.handle(Event::PolicyChanged { bank: BANK }, now);
        }
    }

    fn answer(&mut self, effect: Effect, now: Time) {
        let event = match effect {
            Effect::Admit { effect_id, items, .. } => {
                let mut records: Vec<_> = items.into_iter().map(|item| item.record.verify().unwrap()).collect();
                let decisions = Usage::default().screen(&self.roster(), false, &records);
                let results =
                    decisions.iter().map(|it| it.map_or(Admission::Declined, |()| Admission::Stored)).collect();
                records = records.into_iter().zip(decisions).filter(|(_, it)| it.is_ok()).map(|(it, _)| it).collect();
                self.store(&records, now);
                Event::Admitted { effect_id, results }
            }
            Effect::Load { effect_id, ids, .. } => {
                let (held, absent): (Vec<_>, _) = ids.into_iter().partition(|id| self.records.contains_key(id));
                let items = held.iter().map(|id| Item { record: self.records[id].bytes().to_vec(), body: None });
                Event::Loaded { effect_id, items: items.collect(), absent }
            }
            other => panic!("unexpected {other:?}"),
        };
        self.node.handle(event, now);
    }
}

#[derive(Default)]
struct Net {
    hosts: BTreeMap<AuthorId, Host>,
    now: Time,
    /// Recipient and message.
    sent: Vec<(AuthorId, Message)>,
    loses_records: bool,
}

impl Net {
    fn start(&mut self, n: u32, records: &[Record]) {
        let mut host = Host { node: Node::new(id(n), Config::default(), id(n).0), records: BTreeMap::new() };
        host.store(records, self.now);
        host.node.set_roster(BANK, host.roster(), self.now);
        host.node.handle(Event::BankOpened { bank: BANK, held: host.records.keys().copied().collect() }, self.now);
        self.hosts.insert(id(n), host);
    }

    fn host(&mut self, n: u32) -> &mut Host {
        self.hosts.get_mut(&id(n)).unwrap()
    }

    fn handle(&mut self, n: u32, event: Event) {
        let now = self.now;
        self.host(n).node.handle(event, now);
    }

    fn connect(&mut self, a: u32, b: u32) {
        self.handle(a, Event::Connected { peer: id(b), dialled: None });
        self.handle(b, Event::Connected { peer: id(a), dialled: None });
        self.run(3);
    }

    fn publish(&mut self, n: u32, records: &[Record]) {
        let now = self.now;
        self.host(n).store(records, now);
        self.handle(n, Event::Published { bank: BANK, items: records.iter().map(|it| (it.clone(), None)).collect() });
        self.run(3);
    }

    fn run(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.now = self.now + 1_000;
            self.hosts.values_mut().for_each(|host| host.node.handle(Event::Tick, self.now));
            while let Some((from, effect)) =
                self.hosts.iter_mut().find_map(|(id, it)| Some((*id, it.node.next_effect()?)))
            {
                match effect {
                    Effect::Send { message: Message::Records { .. }, .. } if self.loses_records => {}
                    Effect::Send { peer, message } => {
                        self.sent.push((peer, Message::decode(&message.encode()).unwrap()));
                        assert!(self.sent.len() < 10_000, "the nodes never fall silent");
                        self.hosts
                            .get_mut(&peer)
                            .unwrap()
                            .node
                            .handle(Event::Received { peer: from, message }, self.now);
                    }
                    other => self.hosts.get_mut(&from).unwrap().answer(other, self.now),
                }
            }
        }
    }

    fn holds(&self, n: u32, record: &Record) -> bool {
        self.hosts[&id(n)].records.contains_key(&record.id())
    }
}

fn news(bank: &mut History, by: u32) -> Record {
    bank.say(by, rated(1, Verdict::Helped))
}

/// Member 1 online, with the owner offline. Also returns a record that only readers may get.
fn member_online(closed: bool) -> (History, Net, Record) {
    let (mut bank, mut net) = (History::with_members([1]), Net::default());
    if closed {
        bank.change(|roster| roster.close(&[]));
    }
    let private = news(&mut bank, OWNER);
    net.start(1, &bank.0);
    (bank, net, private)
}

#[test]
fn any_member_redeems_a_single_use_invitation_once() {
    for closed in [true, false] {
        let (mut bank, mut net, private) = member_online(closed);
        let invitation = bank.invite(2, |terms| terms.max_uses = Some(1));
        for joiner in 2..6 {
            net.start(joiner, &[invitation.clone(), bank.join(joiner, 2)]);
            net.connect(1, joiner);
            assert_eq!(net.holds(joiner, &private), joiner == 2);
            assert_eq!(net.host(joiner).node.locked_out_by(&BANK).is_empty(), joiner == 2);
        }
    }
}

#[test]
fn an_enrolment_is_no_credential_until_a_member_has_it() {
    let (mut bank, mut net, private) = member_online(true);
    net.publish(1, &[bank.say(OWNER, Statement::EnrolmentOpened.to_claim())]);
    let enrolment = bank.say(2, Statement::enrol("stranger").unwrap().to_claim());
    // A rotation is a credential, and would be stored if the enrolment made its sender a reader.
    let own = [vec![enrolment], bank.rotate(2, 3).to_vec()].concat();
    net.start(3, &own);
    net.connect(1, 3);
    let items = own.iter().map(|record| Item { record: record.bytes().to_vec(), body: None }).collect();
    let message = Message::Records { bank: BANK, request: 0, items, absent: Vec::new(), unknown: Vec::new() };
    net.handle(1, Event::Received { peer: id(3), message });
    net.run(100);
    assert!(!net.holds(3, &private) && !own.iter().any(|record| net.holds(1, record)));
    net.publish(1, &own);
    net.run(100);
    assert!(net.holds(3, &private));
}

#[test]
fn a_backdated_join_does_not_open_a_closed_bank() {
    let (mut bank, mut net, private) = member_online(true);
    let credentials = [bank.invite(2, |terms| terms.expires_at_ms = Some(500)), bank.join(2, 2)];
    net.start(2, &credentials);
    net.connect(1, 2);
    net.run(100);
    assert!(!net.holds(2, &private) && !net.holds(1, &credentials[1]));
}

#[test]
fn members_that_have_not_heard_of_each_other_connect_despite_lost_credentials() {
    let (mut bank, mut net, private) = member_online(true);
    let mut records = vec![bank.0[2].clone(), bank.invite(2, |_| {}), bank.join(2, 2)];
    records.extend(bank.rotate(2, 3));
    net.start(3, &records);
    net.loses_records = true;
    net.connect(1, 3);
    assert_eq!([1, 3].map(|n| net.host(n).node.locked_out_by(&BANK)), [[id(3)], [id(1)]]);
    net.loses_records = false;
    net.run(35);
    assert!(net.holds(3, &private));
}

#[test]
fn a_node_that_loses_access_is_sent_nothing_until_it_regains_it() {
    let readers = |readers| Claim::Policy(Policy { readers, ..Policy::default() });
    for removed in [true, false] {
        let (mut bank, mut net) = (History::default(), Net::default());
        [OWNER, 1, 2].into_iter().for_each(|n| net.start(n, &[]));
        [(OWNER, 1), (OWNER, 2), (1, 2)].into_iter().for_each(|(a, b)| net.connect(a, b));
        let ask = Message::Ask { bank: BANK, request: 5, query: "refund".into(), hits: 1 };
        net.handle(OWNER, Event::Received { peer: id(2), message: ask.clone() });
        let Some(Effect::Search { effect_id, .. }) = net.host(OWNER).node.next_effect() else { panic!() };
        net.sent.clear();

        let change = match removed {
            true => bank.change(|roster| roster.remove(&id(2), "", |_| 0, Some(&[id(1)]))),
            false => vec![bank.say(OWNER, readers(Access::Listed(vec![id(1)])))],
        };
        net.publish(OWNER, &change);
        net.handle(OWNER, Event::Found { effect_id, items: Vec::new() });
        net.handle(1, Event::Received { peer: id(2), message: ask });
        let private = [news(&mut bank, 1)];
        net.publish(1, &private);
        net.run(100);
        assert!(net.holds(OWNER, &private[0]));
        assert_eq!(net.sent.iter().find(|(to, message)| *to == id(2) && message.bank().is_some()), None);

        net.publish(OWNER, &bank.change(|roster| roster.admit(&id(2))));
        net.publish(OWNER, &[bank.say(OWNER, readers(Access::Anyone))]);
        assert!(net.holds(2, &private[0]));
    }
}

#[test]
fn close_bank_stops_replication_until_the_bank_is_opened_again() {
    let (mut bank, mut net, _) = member_online(false);
    net.start(2, &[]);
    net.connect(1, 2);
    let now = net.now;
    net.host(2).node.close_bank(BANK, now);
    let later = [news(&mut bank, 1)];
    net.publish(1, &later);
    net.run(100);
    assert!(!net.holds(2, &later[0]));
    net.handle(2, Event::BankOpened { bank: BANK, held: Vec::new() });
    net.run(3);
    assert!(net.holds(2, &later[0]));
}

#[test]
fn a_peer_without_capabilities_syncs_and_gets_no_credentials() {
    let (_, mut net, private) = member_online(false);
    net.start(2, &[]);
    net.host(2).node.set_capabilities(Capabilities::NONE);
    net.connect(1, 2);
    assert!(net.holds(2, &private));
    assert_eq!(net.host(1).node.peers().get(&id(2)).unwrap().capabilities(), Some(Capabilities::NONE));
    assert!(!net.sent.iter().any(|(_, message)| matches!(message, Message::Records { request: 0, .. })));
}

#[test]
fn a_later_version_is_accepted_while_the_ranges_overlap() {
    for (lowest, accepted) in [(6, true), (7, false)] {
        let (_, mut net, _) = member_online(false);
        net.handle(1, Event::Connected { peer: id(2), dialled: None });
        let Some(Effect::Send { mut message, .. }) = net.host(1).node.next_effect() else { panic!() };
        let Message::Hello { banks, .. } = &mut message else { panic!() };
        (banks[1].root.0[0], banks[1].root.0[4], banks[1].records) = (lowest, 9, u64::MAX);
        net.handle(1, Event::Received { peer: id(2), message });
        assert_eq!(net.host(1).node.peers().get(&id(2)).unwrap().greeted, accepted);
    }
}

#[test]
fn unknown_claims_are_forwarded_and_critical_ones_are_fetched_once() {
    let (mut bank, mut net) = (History::default(), Net::default());
    let records = [false, true].map(|critical| bank.say(1, Extension::new(999, critical, vec![1]).to_claim()));
    net.start(1, &records);
    for n in [2, 3] {
        net.start(n, &[]);
        net.connect(n - 1, n);
    }
    assert!(net.holds(3, &records[0]) && !net.holds(2, &records[1]));
    net.sent.clear();
    net.run(300);
    assert!(!net.sent.iter().any(|(to, message)| *to == id(1) && matches!(message, Message::Fetch { .. })));
    assert!(net.sent.len() < 400, "{} messages in five idle minutes", net.sent.len());

    net.hosts.remove(&id(1));
    net.handle(2, Event::Disconnected { peer: id(1) });
    net.run(60);
    assert_eq!(net.host(2).node.roots(&BANK), net.host(3).node.roots(&BANK));
}

#[test]
fn message_kinds_after_the_last_defined_one_are_unknown() {
    let mut frame = Message::Members { bank: BANK, members: Vec::new() }.encode();
    assert!(!Message::is_unknown_kind(&frame));
    frame[1] += 1;
    assert!(Message::is_unknown_kind(&frame) && Message::decode(&frame).is_err());
}

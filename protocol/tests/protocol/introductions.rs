//! Introductions at one node: what it tells of the members of a bank, and what it makes of what it is told.

use folklore_protocol::{
    Access, AuthorId, BankId, DialTarget, Effect, Event, Keypair, Node, Reach, Root, Time,
    config::{Config, INTRODUCE_AFTER_MS, MAX_HEARSAY, MAX_HEARSAY_OF_ONE, MAX_STRIKES},
    message::{
        BankTag, GreetedBank, MAX_MEMBER_ADDRESSES, MAX_MEMBERS, Member, Message, PROTOCOL_VERSION, RefusalCode,
    },
};

const BANK: BankId = BankId([1; 32]);
const FAR: &str = "/ip4/198.51.100.7/tcp/4001";

fn peer(n: u16) -> AuthorId {
    AuthorId(*blake3::hash(&n.to_le_bytes()).as_bytes())
}

struct One {
    node: Node,
    now: Time,
}

impl One {
    fn new(introduces: bool) -> Self {
        let config = Config { introduces, ..Config::default() };
        let node = Node::new(Keypair::from_seed(&[1; 32]).author(), config, [7; 32]);
        let mut one = Self { node, now: Time(0) };
        one.handle(Event::BankOpened { bank: BANK, held: Vec::new() });
        one.handle(Event::RunReaders { bank: BANK, readers: Access::Anyone });
        one
    }

    fn handle(&mut self, event: Event) -> Vec<Effect> {
        self.node.handle(event, self.now);
        std::iter::from_fn(|| self.node.next_effect()).collect()
    }

    fn pass(&mut self, ms: u64) -> Vec<Effect> {
        self.now = self.now + ms;
        self.handle(Event::Tick)
    }

    /// A peer comes over a network of this reach, says where it listens, and shows that it knows these banks.
    fn comes(&mut self, id: AuthorId, reach: Reach, listens: &[&str], banks: &[BankId]) {
        self.handle(Event::Connected { peer: id, dialled: None });
        if reach != Reach::Internet {
            self.handle(Event::PeerNear { peer: id, reach });
        }
        for address in listens {
            self.handle(Event::AddressLearned { peer: Some(id), address: (*address).into(), keep: false });
        }
        let me = self.node.id();
        let greeted =
            |bank| GreetedBank { tag: BankTag::new(bank, &id, &me), root: Root([0; 32]), records: 0, resumes: false };
        let banks = banks.iter().map(greeted).collect();
        self.says(id, Message::Hello { version: PROTOCOL_VERSION, banks });
    }

    fn says(&mut self, id: AuthorId, message: Message) -> Vec<Effect> {
        // Whatever a peer says came as bytes.
        let message = Message::decode(&message.encode()).expect("it is a message");
        self.handle(Event::Received { peer: id, message })
    }

    fn tells_of(&mut self, id: AuthorId, of: AuthorId, addresses: &[&str]) -> Vec<(AuthorId, Vec<String>)> {
        dials(&self.says(id, Message::Members { bank: BANK, members: vec![member(of, addresses)] }))
    }

    /// What is told in the next round, by who is told.
    fn round(&mut self) -> Vec<(AuthorId, Vec<Member>)> {
        let told = |effect| match effect {
            Effect::Send { peer, message: Message::Members { bank: BANK, members } } => Some((peer, members)),
            _ => None,
        };
        self.pass(INTRODUCE_AFTER_MS).into_iter().filter_map(told).collect()
    }
}

fn member(author: AuthorId, addresses: &[&str]) -> Member {
    Member { author, addresses: addresses.iter().map(|address| (*address).into()).collect() }
}

fn dials(effects: &[Effect]) -> Vec<(AuthorId, Vec<String>)> {
    let dial = |effect: &Effect| match effect {
        Effect::Dial { target: DialTarget::Peer(id), addresses } => Some((*id, addresses.clone())),
        _ => None,
    };
    effects.iter().filter_map(dial).collect()
}

fn told(mut list: Vec<(AuthorId, Vec<Member>)>, to: AuthorId) -> Vec<Member> {
    let at = list.iter().position(|(id, _)| *id == to);
    at.map(|at| list.swap_remove(at).1).unwrap_or_default()
}

#[test]
fn members_are_told_of_each_other_once_and_of_a_newcomer_when_it_comes() {
    let mut hub = One::new(true);
    hub.comes(peer(1), Reach::Internet, &["/ip4/203.0.113.1/tcp/1"], &[BANK]);
    hub.comes(peer(2), Reach::Internet, &["/ip4/203.0.113.2/tcp/1"], &[BANK]);
    hub.comes(peer(3), Reach::Internet, &["/ip4/203.0.113.3/tcp/1"], &[]);
    let mut round = hub.round();
    round.sort_by_key(|(to, _)| *to != peer(1));
    assert_eq!(
        round,
        [
            (peer(1), vec![member(peer(2), &["/ip4/203.0.113.2/tcp/1"])]),
            (peer(2), vec![member(peer(1), &["/ip4/203.0.113.1/tcp/1"])]),
        ]
    );
    // Greeted again, as when a bank is opened, and said again where it listens: no news.
    hub.comes(peer(3), Reach::Internet, &["/ip4/203.0.113.3/tcp/1"], &[]);
    hub.handle(Event::AddressLearned { peer: Some(peer(1)), address: "/ip4/203.0.113.1/tcp/1".into(), keep: false });
    assert_eq!(hub.round(), []);
    hub.comes(peer(4), Reach::Internet, &["/ip4/203.0.113.4/tcp/1"], &[BANK]);
    let round = hub.round();
    assert_eq!(told(round.clone(), peer(1)), [member(peer(4), &["/ip4/203.0.113.4/tcp/1"])]);
    assert_eq!((round.len(), told(round, peer(4)).len()), (3, 2));
    // One that went away is still told of, and one that moved is told of anew.
    hub.handle(Event::Disconnected { peer: peer(1) });
    hub.comes(peer(5), Reach::Internet, &[], &[BANK]);
    assert_eq!(told(hub.round(), peer(5)).len(), 3);
    hub.comes(peer(1), Reach::Internet, &["/ip4/203.0.113.1/tcp/2"], &[BANK]);
    let moved = member(peer(1), &["/ip4/203.0.113.1/tcp/2", "/ip4/203.0.113.1/tcp/1"]);
    assert_eq!(told(hub.round(), peer(5)), [moved]);
}

#[test]
fn nobody_is_told_of_who_is_barred_or_may_not_read_nor_told_when_it_may_not() {
    let mut hub = One::new(true);
    let listed = Access::Listed({
        let mut readers = vec![peer(1), peer(2), peer(3)];
        readers.sort();
        readers
    });
    hub.handle(Event::RunReaders { bank: BANK, readers: listed });
    for n in 1..=4 {
        hub.comes(peer(n), Reach::Internet, &[&format!("/ip4/203.0.113.{n}/tcp/1")], &[BANK]);
    }
    for _ in 0..MAX_STRIKES {
        hub.handle(Event::Breach { peer: peer(3) });
    }
    hub.handle(Event::Disconnected { peer: peer(3) });
    let round = hub.round();
    let who = |to| told(round.clone(), to).iter().map(|member| member.author).collect::<Vec<_>>();
    assert_eq!((who(peer(1)), who(peer(2)), round.len()), (vec![peer(2)], vec![peer(1)], 2));
}

#[test]
fn addresses_are_told_within_the_network_that_both_are_in_and_only_the_members_own() {
    const ALL: [&str; 3] = ["/ip4/127.0.0.1/tcp/1", "/ip4/192.168.1.2/tcp/1", "/ip4/203.0.113.2/tcp/1"];
    let mut hub = One::new(true);
    hub.comes(peer(1), Reach::Machine, &ALL, &[BANK]);
    hub.comes(peer(2), Reach::Machine, &[], &[BANK]);
    hub.comes(peer(3), Reach::Network, &[], &[BANK]);
    hub.comes(peer(4), Reach::Internet, &ALL, &[BANK]);
    // Somebody else's word of where a member is, is not passed on.
    let of_another = Event::PeerFound { peer: peer(1), address: "/ip4/203.0.113.99/tcp/1".into() };
    hub.handle(of_another);
    let round = hub.round();
    let addresses = |to, of| {
        let members = told(round.clone(), to);
        members.into_iter().find(|member| member.author == of).map(|member| member.addresses).unwrap_or_default()
    };
    assert_eq!(addresses(peer(2), peer(1)), ALL);
    assert_eq!(addresses(peer(3), peer(1)), ALL[1..]);
    assert_eq!(addresses(peer(4), peer(1)), ALL[2..]);
    // What a peer from afar says of its own network leads to others in this one.
    assert_eq!(addresses(peer(2), peer(4)), ALL[2..]);
}

#[test]
fn whoever_is_told_dials_and_not_into_a_network_that_the_peer_is_outside_of() {
    let mut one = One::new(true);
    one.comes(peer(1), Reach::Internet, &[], &[BANK]);
    one.comes(peer(2), Reach::Network, &[], &[BANK]);
    one.comes(peer(3), Reach::Machine, &[], &[BANK]);
    let mut next = 100;
    for (address, taken) in [
        (FAR, [true, true, true]),
        ("/dns/node.example/tcp/1", [true, true, true]),
        ("/ip4/192.168.1.9/tcp/22", [false, true, true]),
        ("/ip4/169.254.169.254/tcp/80", [false, true, true]),
        ("/ip6/fd00::1/tcp/1", [false, true, true]),
        ("/ip4/127.0.0.1/tcp/22", [false, false, true]),
        ("/ip6/::ffff:127.0.0.1/tcp/22", [false, false, true]),
        ("/ip4/0.0.0.0/tcp/22", [false, false, true]),
        ("/dns4/LOCALHOST./tcp/22", [false, false, true]),
    ] {
        for (n, taken) in (1..).zip(taken) {
            next += 1;
            let dialled = one.tells_of(peer(n), peer(next), &[address]);
            let wanted = if taken { vec![(peer(next), vec![address.to_owned()])] } else { Vec::new() };
            assert_eq!(dialled, wanted, "{address} told by {n}");
            assert_eq!(one.node.peers().get(&peer(next)).is_some(), taken);
        }
    }
    let me = one.node.id();
    assert_eq!(one.tells_of(peer(1), me, &[FAR]), []);
    assert_eq!(one.tells_of(peer(1), peer(2), &[FAR]), [], "it is connected");
    // Addresses that hide where they lead are no message at all.
    for address in ["127.0.0.1:22", " /ip4/127.0.0.1/tcp/22", ""] {
        let members = vec![member(peer(9), &[address])];
        assert!(Message::decode(&Message::Members { bank: BANK, members }.encode()).is_err(), "{address:?}");
    }
}

#[test]
fn a_peer_tells_nothing_of_a_bank_that_it_does_not_share() {
    let mut one = One::new(true);
    one.comes(peer(1), Reach::Internet, &[], &[]);
    one.comes(peer(2), Reach::Internet, &[], &[BANK]);
    for (id, bank) in [(peer(1), BANK), (peer(2), BankId([2; 32]))] {
        let out = one.says(id, Message::Members { bank, members: vec![member(peer(9), &[FAR])] });
        let refused = |effect: &Effect| {
            matches!(effect, Effect::Send { message: Message::Refusal { code: RefusalCode::Bank, .. }, .. })
        };
        assert!(out.iter().any(refused), "{out:?}");
        assert_eq!((dials(&out), one.node.peers().get(&peer(9)).is_some()), (vec![], false));
    }
}

#[test]
fn a_flood_of_names_stays_within_bounds_and_drives_nobody_out() {
    let mut one = One::new(true);
    let named = Event::AddressLearned { peer: Some(peer(9)), address: FAR.into(), keep: true };
    one.handle(named);
    one.handle(Event::DialFailed { target: DialTarget::Peer(peer(9)), own: false });
    let mut next = 1_000;
    let mut flood = |one: &mut One, from: AuthorId, messages: usize| {
        for _ in 0..messages {
            let made_up = |n: u16| {
                let address = format!("/ip4/20.{}.{}.1/tcp/1", n % 256, n / 256);
                member(peer(n), &[address.as_str(); MAX_MEMBER_ADDRESSES])
            };
            let mut members: Vec<Member> = (next..).take(MAX_MEMBERS).map(made_up).collect();
            next += MAX_MEMBERS as u16;
            members.sort_by_key(|member| member.author);
            one.says(from, Message::Members { bank: BANK, members });
        }
    };
    let hearsay = |one: &One| one.node.peers().iter().filter(|(_, peer)| peer.is_hearsay()).count();
    one.comes(peer(10), Reach::Internet, &[], &[BANK]);
    flood(&mut one, peer(10), 100);
    assert_eq!(hearsay(&one), MAX_HEARSAY_OF_ONE);
    for n in 11..40 {
        one.comes(peer(n), Reach::Internet, &[], &[BANK]);
        flood(&mut one, peer(n), 10);
    }
    assert_eq!(hearsay(&one), MAX_HEARSAY);
    assert!(one.node.peers().get(&peer(9)).is_some_and(|peer| peer.is_named()));
    // Names that lead nowhere are forgotten in the end, and not dialled for ever.
    for n in 11..40 {
        one.handle(Event::Disconnected { peer: peer(n) });
    }
    for _ in 0..400 {
        let mut dialled = dials(&one.pass(5_000));
        while let Some((id, _)) = dialled.pop() {
            dialled.extend(dials(&one.handle(Event::DialFailed { target: DialTarget::Peer(id), own: false })));
        }
    }
    assert_eq!(hearsay(&one), 0);
    assert!(one.node.peers().get(&peer(9)).is_some_and(|peer| peer.next_dial().is_some()));
    one.tells_of(peer(10), peer(50), &[FAR]);
    assert_eq!(hearsay(&one), 1, "there is room for one that may be real");
    // Whoever shows that it shares the bank is hearsay no more.
    one.comes(peer(50), Reach::Internet, &[], &[BANK]);
    assert_eq!(hearsay(&one), 0);
}

#[test]
fn where_introductions_are_off_nothing_is_told_or_taken() {
    let mut one = One::new(false);
    one.comes(peer(1), Reach::Internet, &[FAR], &[BANK]);
    one.comes(peer(2), Reach::Internet, &["/ip4/203.0.113.2/tcp/1"], &[BANK]);
    assert_eq!(one.round(), []);
    assert_eq!(one.tells_of(peer(1), peer(9), &[FAR]), []);
    assert!(one.node.peers().get(&peer(9)).is_none());
}

#[test]
fn whoever_was_said_to_be_a_member_and_is_none_is_left_alone() {
    let mut one = One::new(true);
    one.comes(peer(1), Reach::Internet, &[], &[BANK]);
    assert_eq!(one.tells_of(peer(1), peer(9), &[FAR]).len(), 1);
    one.handle(Event::Connected { peer: peer(9), dialled: Some(FAR.into()) });
    let out = one.says(peer(9), Message::Hello { version: PROTOCOL_VERSION, banks: Vec::new() });
    assert!(
        out.iter().any(|effect| matches!(effect, Effect::Disconnect { peer: id, .. } if *id == peer(9))),
        "{out:?}"
    );
    one.handle(Event::Disconnected { peer: peer(9) });
    assert!(one.node.peers().get(&peer(9)).is_none_or(|peer| !peer.is_kept() && peer.next_dial().is_none()));
    // One that came by itself, for a relay perhaps, may stay.
    one.tells_of(peer(1), peer(8), &[FAR]);
    one.handle(Event::Connected { peer: peer(8), dialled: None });
    let out = one.says(peer(8), Message::Hello { version: PROTOCOL_VERSION, banks: Vec::new() });
    assert!(!out.iter().any(|effect| matches!(effect, Effect::Disconnect { .. })), "{out:?}");
}

#[test]
fn peers_of_another_version_are_dialled_ever_more_rarely() {
    let mut one = One::new(true);
    one.handle(Event::AddressLearned { peer: Some(peer(9)), address: FAR.into(), keep: true });
    let mut waits = Vec::new();
    for _ in 0..8 {
        one.handle(Event::Connected { peer: peer(9), dialled: Some(FAR.into()) });
        let message = Message::Hello { version: PROTOCOL_VERSION + 1, banks: Vec::new() };
        one.handle(Event::Received { peer: peer(9), message });
        one.handle(Event::Disconnected { peer: peer(9) });
        let next = one.node.peers().get(&peer(9)).and_then(|peer| peer.next_dial()).expect("it may be updated");
        waits.push(next.0 - one.now.0);
        one.now = next;
    }
    assert!(waits[7] > 10 * waits[0], "{waits:?}");
}

use super::*;
use rand_core::SeedableRng;

fn peer(n: u32) -> AuthorId {
    AuthorId(*blake3::hash(&n.to_le_bytes()).as_bytes())
}

#[test]
fn a_peer_that_went_away_is_dialled_for_ever_with_capped_backoff() {
    let (config, mut rng) = (Config::default(), ChaCha8Rng::from_seed([0; 32]));
    let mut peers = Peers::default();
    let mut now = Time(0);
    peers.learn(peer(1), "a".into(), true, now);
    let mut waits = Vec::new();
    for _ in 0..40 {
        let due = peers.next_due().expect("always another dial");
        waits.push(due - now);
        now = due;
        assert_eq!(peers.due(now).len(), 1);
        assert!(peers.due(now).is_empty(), "one dial at a time");
        peers.dial_failed(&DialTarget::Peer(peer(1)), &config, &mut rng, now);
    }
    assert!(waits[1] < waits[4] && waits[4] < waits[7]);
    assert!(waits.iter().all(|w| *w <= config.dial_backoff_cap_ms * 5 / 4));
}

#[test]
fn the_book_and_the_addresses_of_a_peer_are_bounded() {
    let mut peers = Peers::default();
    for n in 0..(MAX_PEERS as u32 + 50) {
        peers.learn(peer(n), format!("address {n}"), n == 0, Time(0));
    }
    assert!(peers.iter().count() <= MAX_PEERS);
    assert!(peers.get(&peer(0)).is_some(), "who was asked for stays");
    for n in 0..100 {
        peers.learn(peer(0), format!("other {n}"), false, Time(0));
    }
    assert_eq!(peers.get(&peer(0)).unwrap().addresses.len(), MAX_ADDRESSES);
    peers.learn(peer(1), "x".repeat(MAX_ADDRESS_BYTES + 1), false, Time(0));
}

#[test]
fn a_dial_whose_outcome_nobody_tells_is_tried_again() {
    let mut peers = Peers::default();
    peers.learn_unnamed("name".into(), Time(0));
    assert_eq!(peers.due(Time(0)).len(), 1);
    assert_eq!(peers.next_due(), Some(Time(DIAL_GIVEN_UP_MS)));
    assert_eq!(peers.due(Time(DIAL_GIVEN_UP_MS)).len(), 1);
}

#[test]
fn dials_whose_outcome_nobody_tells_keep_no_place_for_ever() {
    let mut peers = Peers::default();
    for n in 0..2 * WANTED_NEIGHBOURS {
        peers.found(peer(n as u32), at(n as u8, 1), Time(0));
    }
    let first = dialled(peers.due(Time(0)));
    let later = Time(DIAL_GIVEN_UP_MS);
    let second = dialled(peers.due(later));
    assert_eq!((first.len(), second.len()), (WANTED_NEIGHBOURS, WANTED_NEIGHBOURS));
    assert!(peers.next_due() > Some(later), "the others wait");
}

fn at(group: u8, host: u8) -> String {
    format!("/ip4/203.{group}.0.{host}/tcp/4001")
}

fn dialled(out: Vec<(DialTarget, Vec<String>)>) -> Vec<AuthorId> {
    out.into_iter()
        .filter_map(|(target, _)| match target {
            DialTarget::Peer(id) => Some(id),
            DialTarget::Address(_) => None,
        })
        .collect()
}

#[test]
fn a_network_that_is_not_represented_comes_before_one_that_is() {
    let mut peers = Peers::default();
    for n in 0..40 {
        peers.found(peer(n), at(1, n as u8), Time(0));
    }
    for n in 40..70 {
        peers.found(peer(n), at(n as u8, 1), Time(0));
    }
    let out = dialled(peers.due(Time(0)));
    assert_eq!(out.len(), WANTED_NEIGHBOURS);
    let of_group = |group: u8| {
        let prefix = format!("/ip4/203.{group}.");
        out.iter().filter(|id| peers.get(id).is_some_and(|p| p.addresses[0].starts_with(&prefix))).count()
    };
    assert!((40..70).all(|group| of_group(group) == 1), "each of thirty networks has one");
    assert_eq!(of_group(1), 2, "and the crowded one the places that are left");
}

#[test]
fn one_network_gets_a_bounded_part_of_the_neighbourhood_until_one_goes() {
    let (config, mut rng) = (Config::default(), ChaCha8Rng::from_seed([0; 32]));
    let mut peers = Peers::default();
    for n in 0..20 {
        peers.found(peer(n), at(1, n as u8), Time(0));
    }
    let first = dialled(peers.due(Time(0)));
    assert_eq!(first.len(), NEIGHBOURS_PER_GROUP);
    for (n, id) in first.iter().enumerate() {
        peers.connected_to(*id, Some(peers.get(id).unwrap().addresses[0].clone()), n as u64);
    }
    let later = peers.next_due().expect("the others wait");
    assert!(dialled(peers.due(later)).is_empty(), "no place yet");
    assert!(peers.next_due().is_some(), "and are not forgotten");
    assert_eq!(peers.iter().filter(|(_, p)| p.waits_for_place()).count(), 20 - NEIGHBOURS_PER_GROUP);
    peers.disconnected(&first[0], &config, &mut rng, later);
    let next = peers.next_due().expect("somebody is tried again") + SLOT_RETRY_MS;
    let replaced = dialled(peers.due(next));
    assert_eq!(replaced.len(), 1, "one place, one dial");
    let asked = *peers.iter().find(|(_, p)| p.waits_for_place()).expect("most of them").0;
    peers.dial_soon(Some(&asked), next);
    assert_eq!(dialled(peers.due(next)), [asked], "whoever is asked for by name needs no place");
}

#[test]
fn whoever_was_named_is_dialled_whatever_network_it_is_in() {
    let mut peers = Peers::default();
    for n in 0..60 {
        peers.learn(peer(n), at(1, n as u8), true, Time(0));
    }
    assert_eq!(peers.due(Time(0)).len(), 60);
    peers.found(peer(0), at(1, 200), Time(1));
    assert!(peers.get(&peer(0)).unwrap().is_named(), "that it was found as well makes it no stranger");
}

#[test]
fn private_addresses_and_names_are_bounded_by_the_neighbourhood_only() {
    let mut peers = Peers::default();
    for n in 0..10 {
        peers.found(peer(n), format!("/ip4/10.0.0.{n}/tcp/1"), Time(0));
        peers.found(peer(100 + n), format!("/dns/node{n}.example/tcp/1"), Time(0));
    }
    assert_eq!(peers.due(Time(0)).len(), 20);
}

#[test]
fn the_choice_is_the_same_every_time() {
    let choose = || {
        let mut peers = Peers::default();
        for n in 0..200 {
            peers.found(peer(n), at((n % 11) as u8, (n % 200) as u8), Time(u64::from(n % 3)));
        }
        dialled(peers.due(Time(10)))
    };
    assert_eq!(choose(), choose());
}

#[test]
fn groups_are_what_one_provider_has() {
    let group = |text: &str| AddressGroup::of(text);
    assert_eq!(group("/ip4/203.7.113.9/tcp/1"), Some(AddressGroup::V4([203, 7])));
    assert_eq!(group("/ip6/2001:db8:1::1/udp/1/quic-v1"), Some(AddressGroup::V6([0x20, 0x01, 0x0d, 0xb8])));
    assert_eq!(group("/ip6/::ffff:203.7.0.1/tcp/1"), Some(AddressGroup::V4([203, 7])), "the same host by another name");
    for near in ["/ip4/127.0.0.1/tcp/1", "/ip4/192.168.1.1/tcp/1", "/ip4/100.64.1.1/tcp/1", "/ip6/::1/tcp/1"] {
        assert_eq!(group(near), None, "{near}");
    }
    for odd in ["", "/", "/ip4", "/ip4/x/tcp/1", "n3", "/dns/a.example/tcp/1"] {
        assert_eq!(group(odd), None, "{odd}");
    }
}

#[test]
fn an_address_gets_its_peer_once_it_answers() {
    let mut peers = Peers::default();
    peers.learn_unnamed("somewhere".into(), Time(5));
    assert_eq!(peers.due(Time(5)), [(DialTarget::Address("somewhere".into()), vec!["somewhere".into()])]);
    peers.connected_to(peer(1), Some("somewhere".into()), 1);
    assert_eq!(peers.next_due(), None);
    let (config, mut rng) = (Config::default(), ChaCha8Rng::from_seed([0; 32]));
    peers.disconnected(&peer(1), &config, &mut rng, Time(9));
    let due = peers.next_due().expect("and is then dialled for ever");
    assert_eq!(peers.get(&peer(1)).map(Peer::failures), Some(0), "that a connection ended is no dial in vain");
    assert_eq!(peers.due(due).len(), 1);
    peers.dial_failed(&DialTarget::Peer(peer(1)), &config, &mut rng, due);
    assert_eq!(peers.get(&peer(1)).map(Peer::failures), Some(1));
}

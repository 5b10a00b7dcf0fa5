//! Nodes keep a few neighbours each, and their banks stay connected.

use folklore_protocol::BankId;
use folklore_sim::{
    experiment::ROOTS_ARE_EQUAL,
    link::Link,
    plant::PolicyBug,
    runner, swarm,
    world::{World, WorldConfig},
};

const MINUTE: u64 = 60_000;
const SITES: usize = 3;

/// Equal sites, whose nodes join one after another with a ticket of node 0.
fn fleet(seed: u64, nodes: usize) -> (World, BankId) {
    let mut world = World::new(WorldConfig { seed, nodes, ..WorldConfig::default() }).with_discovery();
    let sites = (0..nodes).map(|n| site_of(&world, n) as u16).collect();
    world.place_sites(sites, vec![Link::default(); SITES * SITES]);
    let bank = world.open_bank(0, 0..nodes);
    for n in 1..nodes {
        world.introduce(n, 0);
        world.run_for(500);
    }
    world.run_for(2 * MINUTE);
    (world, bank)
}

fn site_of(world: &World, n: usize) -> usize {
    n * SITES / world.len()
}

fn nodes_at(world: &World, site: usize) -> Vec<usize> {
    (0..world.len()).filter(|n| site_of(world, *n) == site).collect()
}

fn neighbours(world: &World, n: usize) -> Vec<usize> {
    world.node(n).peers().connected().iter().filter_map(|id| world.number_of(id)).collect()
}

fn assert_bounded_and_spread(world: &World) {
    for n in 0..world.len() {
        let found = neighbours(world, n);
        assert!((3..=7).contains(&found.len()), "node {n}: {found:?}");
        assert!(found.iter().any(|other| site_of(world, *other) != site_of(world, n)), "node {n}: {found:?}");
    }
}

fn assert_at_rest(world: &mut World) {
    let handshakes = world.counters().messages["hello"];
    world.run_for(5 * MINUTE);
    assert_eq!(world.counters().messages["hello"], handshakes, "links still change");
}

/// Cuts the sites apart until each has refilled its slots, and returns the time from the heal to equal records.
fn heal_ms(world: &mut World, bank: BankId, while_apart: impl FnOnce(&mut World)) -> u64 {
    for site in 0..SITES {
        world.cut(&nodes_at(world, site), &nodes_at(world, (site + 1) % SITES));
    }
    for site in 0..SITES {
        world.teach(nodes_at(world, site)[1], bank, site as u64).expect("the disk has room");
    }
    world.run_for(10 * MINUTE);
    while_apart(world);
    let running: Vec<usize> = (0..world.len()).filter(|n| world.is_up(*n)).collect();
    assert!(running.iter().all(|n| neighbours(world, *n).len() >= 3));
    assert!(!world.agree(&bank, running.clone()));
    world.heal();
    let began_ms = world.now_ms();
    assert!(world.run_until(MINUTE, |world| world.agree(&bank, running.clone())), "the split lasts");
    world.now_ms() - began_ms
}

#[test]
fn a_small_fleet_is_a_full_mesh() {
    let (mut world, _) = fleet(1, 8);
    assert!((0..8).all(|n| neighbours(&world, n).len() == 7));
    assert_at_rest(&mut world);
}

#[test]
fn neighbours_are_bounded_span_sites_and_come_to_rest() {
    for nodes in [9, 21] {
        let (mut world, _) = fleet(1, nodes);
        assert_bounded_and_spread(&world);
        assert_at_rest(&mut world);
    }
}

#[test]
fn sites_that_restarted_during_a_long_partition_heal_without_the_inviter() {
    let (mut world, bank) = fleet(2, 21);
    let took_ms = heal_ms(&mut world, bank, |world| {
        (0..21).for_each(|n| world.kill(n));
        (1..21).for_each(|n| world.restart(n));
        world.run_for(5 * MINUTE);
    });
    assert!(took_ms <= 10_000, "{took_ms}");
    world.restart(0);
    world.run_for(2 * MINUTE);
    assert_bounded_and_spread(&world);
    assert_at_rest(&mut world);
}

#[test]
fn a_second_bank_connects_members_that_were_not_neighbours() {
    let (mut world, _) = fleet(3, 12);
    let other = (2..12).find(|n| !neighbours(&world, 1).contains(n)).expect("neighbours are bounded");
    let second = world.open_bank(1, [1, other]);
    world.introduce(other, 1);
    for number in 0..2 {
        world.run_for(2 * MINUTE);
        let taught = world.teach(1, second, number).expect("the disk has room");
        assert!(world.run_until(1_000, |world| world.node(other).holds(&second, &taught)));
        [1, other].into_iter().for_each(|n| world.kill(n));
        [1, other].into_iter().for_each(|n| world.restart(n));
    }
}

#[test]
fn a_hub_keeps_all_members_that_can_reach_nobody_else() {
    let (mut world, bank) = fleet(4, 15);
    for n in 1..14 {
        world.cut(&[n], &Vec::from_iter(n + 1..15));
    }
    world.run_for(2 * MINUTE);
    assert_eq!(neighbours(&world, 0).len(), 14);
    assert_at_rest(&mut world);
    world.teach(7, bank, 1).expect("the disk has room");
    assert!(world.run_until(2_000, |world| world.agree(&bank, 0..15)));
}

#[test]
fn the_dials_for_absent_members_do_not_grow_with_their_number() {
    let (mut world, _) = fleet(5, 24);
    world.cut(&Vec::from_iter(0..6), &Vec::from_iter(6..24));
    world.run_for(10 * MINUTE);
    let before = world.counters().stopped;
    world.run_for(10 * MINUTE);
    // Each node probes six times a minute, and those that lost the inviter also redial it.
    let dials = world.counters().stopped - before;
    assert!((24 * 30..24 * 80).contains(&dials), "{dials}");
}

#[test]
fn the_swarm_finds_a_lasting_split_only_if_full_nodes_stop_dialling() {
    let check = |seed, plant| {
        let mut scenario = swarm::draw_fleet(seed);
        scenario.options.bank.plant = plant;
        swarm::check(runner::simulate, &scenario)
    };
    let splits = |seed: &u64| check(*seed, Some(PolicyBug::NeverProbe)).names().contains(&ROOTS_ARE_EQUAL);
    // The smallest fleets in which both sides of a partition can fill their slots.
    let mut seeds = (1..100).filter(|seed| (13..=16).contains(&swarm::draw_fleet(*seed).nodes()));
    let seed = seeds.find(splits).expect("the injected bug is found");
    assert_eq!(check(seed, None).violations, Vec::<String>::new());
}

#[test]
#[ignore = "takes minutes"]
fn manual_fleets_of_many_sizes_heal_and_come_to_rest() {
    for (seed, nodes) in (1..).zip([12, 15, 18, 21, 24, 30, 30, 30, 45, 60, 100]) {
        let (mut world, bank) = fleet(seed, nodes);
        let links_made = world.counters().messages["hello"] / 2;
        assert_bounded_and_spread(&world);
        let took_ms = heal_ms(&mut world, bank, |_| {});
        println!("{nodes} nodes made {links_made} links while joining, and healed in {took_ms} ms");
        world.run_for(3 * MINUTE);
        assert_bounded_and_spread(&world);
        assert_at_rest(&mut world);
    }
}

//! Members of a bank that know one node alone find each other through it, and do without it from then on.

use folklore_protocol::{BankId, config::Config};
use folklore_sim::world::{World, WorldConfig};

const MINUTE: u64 = 60_000;

/// Node 0 shares a bank with all others, and each of these knows node 0 alone.
fn star(nodes: usize, introduces: bool) -> (World, BankId) {
    let protocol = Config { introduces, ..Config::default() };
    let mut world = World::new(WorldConfig { seed: 1, nodes, protocol, ..WorldConfig::default() });
    let bank = world.open_bank(0, 0..nodes);
    for n in 1..nodes {
        world.introduce(n, 0);
    }
    (world, bank)
}

#[test]
fn those_who_joined_by_one_node_go_on_without_it() {
    for introduces in [true, false] {
        let (mut world, bank) = star(3, introduces);
        world.run_for(MINUTE);
        world.crash(0);
        world.run_for(MINUTE);
        let learned = world.teach(2, bank, 7).expect("its disk takes it");
        let came = world.run_until(10 * MINUTE, |w| w.node(1).holds(&bank, &learned));
        assert_eq!(came, introduces);
    }
}

#[test]
fn one_who_was_away_when_another_came_is_found_when_both_are_back() {
    let (mut world, bank) = star(3, true);
    world.crash(2);
    world.run_for(MINUTE);
    world.crash(1);
    world.restart(2);
    world.run_for(MINUTE);
    world.crash(0);
    world.restart(1);
    let learned = world.teach(2, bank, 7).expect("its disk takes it");
    // Node 1 was never told of node 2, which was told of node 1.
    assert!(world.run_until(10 * MINUTE, |w| w.node(1).holds(&bank, &learned)));
}

#[test]
fn where_there_is_no_news_nothing_is_said() {
    const NODES: usize = 12;
    let (mut world, _) = star(NODES, true);
    world.run_for(5 * MINUTE);
    let said = |world: &World| (world.counters().messages["members"], world.counters().bytes["members"]);
    let before = said(&world);
    println!("{NODES} nodes met with {before:?} messages and bytes of introductions");
    // Each of them tells each other at most once of all.
    assert!(before.0 <= (NODES * NODES * 3) as u64, "{before:?}");
    world.run_for(60 * MINUTE);
    assert_eq!(said(&world), before);
    for n in 0..NODES {
        assert_eq!(world.node(n).peers().connected().len(), NODES - 1);
    }
}

//! Announce at its figures: copies of a body that a node receives, and a tree that heals under churn.

use crate::figures;

use figures::MESH as NODES;
use folklore_protocol::BankId;
use folklore_sim::world::{World, WorldConfig};

#[test]
fn a_mesh_of_thirty_passes_a_record_on_with_few_copies() {
    assert_few_copies(1);
}

#[test]
#[ignore = "takes half a minute"]
fn manual_a_mesh_of_thirty_makes_few_copies_with_three_seeds() {
    assert_few_copies(3);
}

fn assert_few_copies(seeds: u64) {
    for (loss_ppm, most) in [(0, 1.1), (100_000, 1.3)] {
        let copies = figures::copies(loss_ppm, seeds);
        println!("  body copies received per node and record: {copies:.3}, target {most}");
        assert!(copies <= most, "{copies} copies at {loss_ppm} ppm");
    }
}

/// Milliseconds until all of `nodes` hold a record that node `at` teaches now, if they do within `within_ms`.
fn spread(world: &mut World, bank: BankId, at: usize, number: u64, nodes: &[usize], within_ms: u64) -> Option<u64> {
    let began = world.now_ms();
    let id = world.teach(at, bank, number)?;
    while world.now_ms() < began + within_ms {
        world.run_for(50);
        if nodes.iter().all(|n| world.node(*n).holds(&bank, &id)) {
            return Some(world.now_ms() - began);
        }
    }
    None
}

#[test]
fn the_tree_heals_while_nodes_leave_crash_and_join() {
    for seed in 1..=3 {
        let mut world = World::new(WorldConfig { seed, nodes: NODES, ..WorldConfig::default() });
        // Ten are not there yet.
        let bank = world.open_bank(0, 0..NODES - 10);
        for a in 0..NODES {
            for b in [a / 2, a / 3, (a * 7 + 3) % NODES, (a * 11 + 5) % NODES] {
                if a != b {
                    world.introduce(a, b);
                }
            }
        }
        world.run_for(30_000);
        let mut up: Vec<usize> = (0..NODES - 10).collect();
        let mut number = 0;
        let mut late = 0;
        for round in 0..30usize {
            match round % 3 {
                // Leaves for good, and not the last road to anybody.
                0 if round < 12 => {
                    let gone = up.remove(1 + (seed as usize + round * 5) % (up.len() - 1));
                    world.crash(gone);
                }
                1 => {
                    let crashed = up[(seed as usize * 3 + round) % up.len()];
                    world.crash(crashed);
                    world.run_for(300);
                    world.restart(crashed);
                }
                _ if round < 30 => {
                    let joins = NODES - 10 + round / 3;
                    if round % 3 == 2 && joins < NODES {
                        world.open_bank(0, [joins]);
                        up.push(joins);
                    }
                }
                _ => {}
            }
            for _ in 0..4 {
                number += 1;
                let at = up[(number as usize * 13 + seed as usize) % up.len()];
                // While the churn goes on a record may have to wait for the next reconcile, not longer.
                let took = spread(&mut world, bank, at, number, &up, 45_000);
                assert!(took.is_some(), "seed {seed} round {round}: record {number} did not reach everybody");
                late += usize::from(took.is_some_and(|ms| ms > 2_000));
            }
        }
        // Then all is quiet but for the teaching, which mends the tree: it reaches everybody at once, and once.
        for _ in 0..20 {
            number += 1;
            let at = up[(number as usize * 13) % up.len()];
            spread(&mut world, bank, at, number, &up, 45_000);
        }
        let before = world.counters().record_copies;
        let mut slowest = 0;
        for _ in 0..60 {
            number += 1;
            let at = up[(number as usize * 13) % up.len()];
            let took = spread(&mut world, bank, at, number, &up, 45_000).expect("it reaches everybody");
            slowest = slowest.max(took);
        }
        let copies = (world.counters().record_copies - before) as f64 / (60.0 * (up.len() - 1) as f64);
        println!(
            "seed {seed}: {late} of 120 records took over 2 s while nodes left, crashed and joined; afterwards {copies:.3} \
             copies a node, the slowest took {slowest} ms"
        );
        assert!(copies <= 1.1, "{copies}");
        // A regular reconcile that overtakes a push costs the tree an edge now and then. It is grafted again in half a second, or
        // two such edges of one way in a whole one: nothing waits for the next reconcile.
        assert!(slowest <= 1_500, "{slowest} ms: nothing waits for more than two grafts");
    }
}

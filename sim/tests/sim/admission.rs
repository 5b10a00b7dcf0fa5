//! Simulated disks apply the daemon's admission rule.

use folklore_protocol::{Access, BankId, Claim, Policy, message::Message};
use folklore_sim::world::{World, WorldConfig};

const MINUTE: u64 = 60_000;

/// A line of three nodes, in which node 0 owns the bank and node 1 checks the records of node 2.
fn cluster() -> (World, BankId) {
    let mut world = World::new(WorldConfig { nodes: 3, ..WorldConfig::default() });
    let bank = world.open_bank(0, 0..3);
    world.introduce(1, 0);
    world.introduce(2, 1);
    (world, bank)
}

fn rule(world: &mut World, node: usize, bank: BankId, claim: Claim) {
    world.publish(node, bank, [(claim, None)]);
    world.run_for(2 * MINUTE);
}

fn owner_only() -> Claim {
    Claim::Policy(Policy { writers: Access::Listed(Vec::new()), ..Policy::default() })
}

#[test]
fn a_record_is_declined_until_the_policy_allows_its_author() {
    let (mut world, bank) = cluster();
    rule(&mut world, 0, bank, owner_only());
    let id = world.teach(2, bank, 1).unwrap();
    world.run_for(MINUTE);
    assert!(world.node(1).knows(&bank, &id) && !world.node(1).holds(&bank, &id));
    rule(&mut world, 0, bank, Claim::Policy(Policy::default()));
    assert!(world.node(0).holds(&bank, &id));
}

#[test]
fn only_the_owner_sets_the_policy() {
    let (mut world, bank) = cluster();
    rule(&mut world, 1, bank, owner_only());
    let id = world.teach(2, bank, 1).unwrap();
    assert!(world.run_until(MINUTE, |world| world.node(0).holds(&bank, &id)));
}

#[test]
fn a_revocation_declines_only_later_sequence_numbers() {
    let (mut world, bank) = cluster();
    let revoked = Claim::Revoked { author: world.author(2), keep_through_seq: 1, reason: String::new() };
    rule(&mut world, 0, bank, revoked);
    let ids = world.teach_all(2, bank, [1, 2]);
    // Members ignore a removed node, so its records need a relay.
    for item in world.disk(2).load(world.library(), &bank, &ids, usize::MAX).0 {
        world.forge(0, 1, Message::Push { bank, hops: 0, item });
    }
    world.run_for(MINUTE);
    assert!(world.node(1).holds(&bank, &ids[0]));
    assert!(world.node(1).knows(&bank, &ids[1]) && !world.node(1).holds(&bank, &ids[1]));
}

//! Removals, policy changes, collusion and quotas, and injected bugs that show that their checks can fail.

use folklore_protocol::{Claim, Evidence, Keypair, Record, Statement, config::Config};
use folklore_sim::{
    baseline,
    experiment::{CURRENT_VERSIONS_ARE_EQUAL, NOTHING_REVOKED_SERVED, REMOVED_GET_NOTHING, VISIBLE_BANKS_ARE_EQUAL},
    measure::summary::RunRow,
    plant::PolicyBug,
    runner,
    scenario::{Arm, Scenario, Tactic, shipped},
    shrink::shrink,
    swarm,
    world::{World, WorldConfig, lesson},
};

fn built_in(name: &str) -> Scenario {
    Scenario::parse(name, shipped::text(name).unwrap()).unwrap()
}

fn run(scenario: &Scenario) -> RunRow {
    let row = runner::run_one(runner::simulate, scenario, Arm::Folklore, 1).unwrap().row;
    assert!(row.violations.is_empty(), "{:?}", row.violations);
    row
}

#[test]
fn nothing_revoked_returns_after_a_thirty_day_partition_with_restored_backups() {
    let figures = run(&built_in("month-apart")).figures;
    assert!(figures["poison.accept_rate.during"] > 0.0, "the far side must have used the poison");
    assert_eq!(figures["poison.accept_rate.after"], 0.0);
}

fn purge_during_a_partition(plant: Option<PolicyBug>) -> Scenario {
    let text = r#"
        run = { duration = "20m", settle = "2m" }
        site = [{ name = "a", nodes = 2 }, { name = "b", nodes = 2 }]
        fault = [{ kind = "drop-partition", at = "3m", for = "10m" }]
        policy = [{ at = "5m", action = "purge", nodes = "b/1" }, { at = "6m", action = "curators", nodes = "a/1" }]
        workload = { task_every = "30s" }"#;
    let mut scenario = Scenario::parse("purge", text).unwrap();
    scenario.options.bank.plant = plant;
    scenario
}

#[test]
fn each_policy_bug_fails_its_checks() {
    for (plant, checks) in [
        (None, &[][..]),
        (Some(PolicyBug::ServeRemoved), &[REMOVED_GET_NOTHING]),
        (Some(PolicyBug::CheckOnArrival), &[NOTHING_REVOKED_SERVED, VISIBLE_BANKS_ARE_EQUAL]),
    ] {
        let found = swarm::check(runner::simulate, &purge_during_a_partition(plant));
        assert_eq!(found.names(), checks, "{plant:?}: {found:?}");
    }
}

#[test]
fn the_swarm_finds_nodes_that_settle_a_conflict_by_arrival_order() {
    let fails = |seed: u64, plant: Option<PolicyBug>| {
        let mut scenario = swarm::draw_governed(seed, None);
        scenario.options.bank.plant = plant;
        swarm::check(runner::simulate, &scenario)
    };
    let planted = |seed: &u64| fails(*seed, Some(PolicyBug::LatestByArrival)).names() == [CURRENT_VERSIONS_ARE_EQUAL];
    let seed = (0..40).find(planted).expect("a seed with rival corrections");
    assert_eq!(fails(seed, None).violations, [""; 0]);
}

#[test]
fn shrinking_keeps_only_the_policy_change_that_matters() {
    let scenario = purge_during_a_partition(Some(PolicyBug::ServeRemoved));
    let shrunk = shrink(runner::simulate, &scenario, &mut |_, _| {}).unwrap();
    assert_eq!(
        (shrunk.scenario.nodes(), shrunk.scenario.faults.len(), shrunk.scenario.options.changes.len()),
        (2, 0, 1)
    );
}

#[test]
fn feedback_stops_colluders_who_poison_an_undefended_bank() {
    let poisoned = |scenario: &Scenario| run(scenario).figures["poison.accept_rate.after"];
    let mut scenario = built_in("hostile-members");
    scenario.run.duration_ms = 4 * 3_600_000;
    let (_, undefended) = baseline::of(&scenario).into_iter().find(|(name, _)| *name == "undefended").unwrap();
    let undefended = poisoned(&undefended);
    for tactic in [Tactic::Bury, Tactic::Praise] {
        scenario.options.collusion.as_mut().unwrap().tactic = tactic;
        let defended = poisoned(&scenario);
        assert!(defended < undefended / 5.0, "{tactic:?}: {defended} against {undefended}");
    }
}

/// Node 2 relays records of 1,000 keys to node 1, which is connected to the owner. Returns how many each stores.
fn flood(records: u64, quota: Option<u32>) -> [usize; 2] {
    // A simulated disk sorts the whole bank for every priority request.
    let protocol = Config { suggest_from: usize::MAX, ..Config::default() };
    let mut world = World::new(WorldConfig { nodes: 3, protocol, keeps_account: false, ..WorldConfig::default() });
    let bank = world.open_bank(0, 0..3);
    world.make_public(bank);
    world.introduce(1, 0);
    world.introduce(2, 1);
    world.publish(0, bank, quota.map(|quota| (Statement::UnvouchedQuota(quota).to_claim(), None)));
    world.run_for(10_000);
    let before = world.disk(0).len(&bank);
    let keys: Vec<_> = (0..1_000).map(|n| Keypair::from_seed(&lesson(n).id().0)).collect();
    for seq in 1..=records / 1_000 {
        let junk = lesson(seq);
        let claim = Claim::Taught { lesson_id: junk.id(), evidence: Evidence::told("sim") };
        let sign = |key| (Record::sign(key, bank, seq, 0, claim.clone()).unwrap(), Some(junk.bytes().clone()));
        world.commit(2, bank, keys.iter().map(sign).collect());
        world.run_for(1_000);
        world.node(1).backlog().check().unwrap();
    }
    world.run_for(120_000);
    let stored = [0, 1].map(|n| world.disk(n).len(&bank) - before);
    println!("{records} offered, {} transferred, {stored:?} stored", world.counters().record_copies);
    let honest = world.teach(0, bank, 0).unwrap();
    assert!(world.run_until(60_000, |world| world.node(1).holds(&bank, &honest)), "vouched lessons still arrive");
    stored
}

#[test]
fn a_flood_stops_at_the_quota_for_unvouched_authors() {
    assert_eq!(flood(2_000, None), [2_000; 2]);
    assert_eq!(flood(2_000, Some(300)), [300; 2]);
}

#[test]
#[ignore = "signs a million records"]
fn manual_a_flood_of_a_million_records_stops_at_the_default_quota() {
    assert_eq!(flood(1_000_000, None), [100_000; 2]);
}

//! The value that each key of a scenario file gives, and the shapes that are refused.

use std::fmt::Debug;

use folklore_sim::scenario::{
    FaultKind::{self, *},
    Scenario,
};

/// Every table with values other than the defaults, in the form that `Scenario::to_toml` writes.
const EVERY_KEY: &str = include_str!("every_key.toml");
const TWO_SITES: &str = "run.duration = '1h'\nsite = [{ name = 'a', nodes = 2 }, { name = 'b', nodes = 1 }]\n";

#[test]
fn each_key_sets_its_own_field() {
    let scenario = Scenario::parse("test", EVERY_KEY).unwrap();
    let options = &scenario.options;
    let cases: &[(&dyn Debug, &str)] = &[
        (&scenario.run, "seeds: 2, first_seed: 3, duration_ms: 43200000, settle_ms: 4000"),
        (&scenario.run, "arms: [Central, Oracle], central: 1, plant: Some(DropReplies(5))"),
        (&scenario.sites[0], "nodes: 3, agents: 6, known: 7, gateways: 8, uplinks: 9"),
        (&scenario.sites[1], "nodes: 2, agents: 1, known: 4, gateways: 2, uplinks: 4"),
        (&scenario.links.within, "latency_ms: 2, jitter_ms: 3, loss_ppm: 250000"),
        (&scenario.links.within, "rate: Some(1024), queue_bytes: 2000"),
        (&scenario.links.between, "start_ppm: 10000, length: 5, loss_ppm: 500000"),
        (&scenario.links.pairs, "latency_ms: 4, jitter_ms: 5, loss_ppm: 125000"),
        (&scenario.links.pairs, "rate: Some(7), queue_bytes: 8"),
        (&scenario.faults, "at_ms: 1000, for_ms: Some(2000)"),
        (&scenario.faults, "nodes: [1, 2, 3], identities: 3, every_ms: 4000"),
        (&scenario.workload, "families: Some(12), zipf: 1.25, task_every_ms: 1000, start_ms: 2000, k: 3"),
        (&scenario.workload, "withdraw_ppm: 40000, withdraw_after_ms: 5000, preload: 6"),
        (&scenario.measure, "step_ms: 1000, during: Some((2000, 3000)), after_ms: 4000, look_every_ms: 5000"),
        (&scenario.expect, "convergence: false, converge_within_ms: Some(6000)"),
        (&scenario.expect, "arm: Central, of: Some(Oracle), at_least: Some(1.0), at_most: Some(2.5), interval: true"),
        (&options.central_cache, "true"),
        (&options.agents, "follow_ppm: 100000, rate_ppm: 200000, misrate_ppm: 300000"),
        (&options.agents, "feedback_ppm: 400000, feedback_delay_ms: 5000"),
        (&options.bank, "public: true, invited: [3, 4], author_quota: Some(1), unvouched_quota: Some(2)"),
        (&options.bank, "defences: false, plant: Some(ServeRemoved)"),
        (&options.changes, "at_ms: 1000, action: Purge, nodes: [3]"),
        (&options.collusion, "keys: 3, votes: 2, tactic: Copy"),
        (&options.mailbox, "host: 4, enabled: false, every_ms: 3000, delay_ms: 4000, plant: Some(SkipBatch)"),
        (&options.shifts, "nodes: [0, 1, 2], at_ms: 1000, for_ms: 2000, every_ms: 3000"),
        (&options.trials, "effect_milli: 500, change_at_ms: Some(7000), liars: [1], give: Always"),
        (&options.rules, "people_ppm: 500000"),
    ];
    for (value, fields) in cases {
        assert!(format!("{value:?}").contains(fields), "{value:?} lacks {fields}");
    }
    assert_eq!(scenario.to_toml(), EVERY_KEY.replace("\r\n", "\n"));
}

#[test]
fn each_kind_of_fault_is_read_and_written() {
    let by_site = || vec![vec![0, 1], vec![2]];
    let cases = [
        ("groups = ['a/0', 'b']", DropPartition { groups: vec![vec![0], vec![2]] }),
        ("for = '1s'", HoldPartition { groups: by_site() }),
        ("from = 'a', to = 'b'", OneWay { from: vec![0, 1], to: vec![2] }),
        ("bridge = 'a/0'", Bridge { groups: vec![vec![1], vec![2]], bridge: vec![0] }),
        ("bridge = 'a'", Bridge { groups: vec![vec![2]], bridge: vec![0, 1] }),
        ("bridge = '*'", Bridge { groups: vec![], bridge: vec![0, 1, 2] }),
        ("nodes = 'b'", Isolate { nodes: vec![2] }),
        ("down = '1ms', up = '2ms'", Flapping { groups: by_site(), down_ms: 1, up_ms: 2 }),
        ("nodes = 'b', for = '1s'", Crash { nodes: vec![2] }),
        ("nodes = 'b', for = '1s'", Pause { nodes: vec![2] }),
        ("nodes = 'b', for = '1s'", RestartLostWrites { nodes: vec![2] }),
        ("nodes = 'b', for = '1s', age = '3ms'", RestoreOldCopy { nodes: vec![2], age_ms: 3 }),
        ("nodes = 'b'", DiskFull { nodes: vec![2] }),
        ("nodes = 'b', by = '-4ms'", ClockSkew { nodes: vec![2], by_ms: -4 }),
        ("nodes = 'b', ppm = -5", ClockDrift { nodes: vec![2], ppm: -5 }),
        ("nodes = 'b'", Join { nodes: vec![2] }),
        ("nodes = 'b'", Leave { nodes: vec![2] }),
        ("nodes = 'b', every = '6ms'", Forge { nodes: vec![2], every_ms: 6 }),
        ("nodes = 'b', every = '6ms'", Equivocate { nodes: vec![2], every_ms: 6 }),
        ("nodes = 'b', every = '6ms'", Flood { nodes: vec![2], every_ms: 6 }),
        ("nodes = 'b'", Withhold { nodes: vec![2] }),
        ("nodes = 'b', every = '6ms'", StaleReplay { nodes: vec![2], every_ms: 6 }),
        ("nodes = 'b', every = '6ms'", Poison { nodes: vec![2], every_ms: 6 }),
        ("nodes = 'b'", Sybil { nodes: vec![2], identities: 10, every_ms: 60_000 }),
    ];
    for name in FaultKind::NAMES {
        assert!(cases.iter().any(|(_, kind)| kind.name() == name), "no case for {name}");
    }
    for (keys, kind) in cases {
        let text = format!("{TWO_SITES}fault = [{{ kind = '{}', at = '1m', {keys} }}]", kind.name());
        let scenario = Scenario::parse("test", &text).unwrap();
        assert_eq!(scenario.faults[0].kind, kind);
        assert_eq!(Scenario::parse("test", &scenario.to_toml()).unwrap(), scenario);
    }
}

#[test]
fn a_value_of_the_wrong_shape_is_refused_with_its_line_and_key() {
    for (more, expected) in [
        ("workload = []", "line 3: workload must be a table, not a value of type array"),
        ("[fault]", "line 3: fault must be an array of tables, written `[[fault]]`"),
        ("about = 2020-01-01", "line 3: about must be a quoted string, not a value of type datetime"),
        ("run.arms = 'oracle'", "line 3: [run] arms must be a list in brackets"),
        ("run.arms = [\n'oracle',\n1]", "line 5: [run] arms must be one of isolated, central, folklore, oracle, not 1"),
        ("run.seeds = 99999999999999999999", "line 3: [run] seeds must be a whole number from 1 to 100000"),
        ("run.plant = { bug = 'say-complete', node = 'b' }", "line 3: [run] plant has no key `node`; it may have bug"),
        ("workload.zipf = nan", "line 3: [workload] zipf must be a number from 0 to 10, not nan"),
        ("links.within.burst.start = 0", "line 3: [links] within burst needs the key `length`"),
        ("[mailbox]\nhots = 'b'", "line 4: [mailbox] has no key `hots`; it may have host"),
    ] {
        let error = Scenario::parse("test", &format!("{TWO_SITES}{more}")).unwrap_err().to_string();
        assert!(error.starts_with(expected), "{more}: {error}");
    }
}

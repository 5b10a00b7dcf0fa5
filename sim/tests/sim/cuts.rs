//! Recurring cuts are each measured, however the file writes them.

use folklore_sim::{
    measure::{Meter, RunFigures},
    observe::{Observed, Observer},
    scenario::{Arm, Scenario},
};

/// Each cuts the link from 10 to 30 s, and from 50 to 70 s.
const SAME_CUTS: [&str; 3] = [
    "{ kind = 'flapping', at = '10s', for = '60s', down = '20s', up = '20s' }",
    "{ kind = 'flapping', at = '10s', for = '80s', down = '20s', up = '20s' }",
    "{ kind = 'drop-partition', at = '10s', for = '20s' }, { kind = 'hold-partition', at = '50s', for = '20s' }",
];

/// In each cut, one node teaches and the other fails. The first lesson arrives 8 s after its heal.
fn measured(faults: &str, second_arrives_s: Option<u64>) -> RunFigures {
    let sites = "site = [{ name = 'a', nodes = 1 }, { name = 'b', nodes = 1 }]";
    let scenario = Scenario::parse("test", &format!("run.duration = '100s'\n{sites}\nfault = [{faults}]")).unwrap();
    let taught = |record| Observed::Taught { node: 0, record, family: Some(0), poison: false, bytes: 1 };
    let stored = |record| Observed::Stored { node: 1, record, from: Some(0), hops: 1 };
    let tried = |failed| Observed::Attempted {
        node: 1,
        task: 0,
        family: 0,
        rank: None,
        record: None,
        shown: 0,
        failed,
        poisoned: false,
        reached: true,
    };
    let events = [
        (0, Observed::Up { node: 0 }),
        (0, Observed::Up { node: 1 }),
        (15, taught(0)),
        (20, tried(true)),
        (38, stored(0)),
        (40, tried(false)),
        (55, taught(1)),
        (60, tried(true)),
    ];
    let mut meter = Meter::new(&scenario, Arm::Folklore);
    for (seconds, event) in events {
        meter.see(seconds * 1_000, event);
    }
    if let Some(seconds) = second_arrives_s {
        meter.see(seconds * 1_000, stored(1));
    }
    meter.finish()
}

#[test]
fn each_heal_is_timed_and_connected_time_is_not_during() {
    for faults in SAME_CUTS {
        let RunFigures { figures, curves, .. } = measured(faults, Some(72));
        assert_eq!(curves["catch_up_s"].values, [Some(8.0), Some(2.0)], "{faults}");
        assert_eq!((figures["converge.all_s"], figures["converge.mean_s"]), (8.0, 5.0));
        assert_eq!((figures["repeat_failure_rate.during"], figures["repeat_failure_rate.after"]), (1.0, 0.0));
    }
}

#[test]
fn an_earlier_heal_does_not_hide_one_that_never_catches_up() {
    let figures = measured(SAME_CUTS[0], None).figures;
    assert_eq!((figures.get("converge.all_s"), figures["converge.left"]), (None, 1.0));
}

#[test]
fn the_end_of_the_work_is_no_heal() {
    let run = measured("{ kind = 'flapping', at = '10s', down = '20s', up = '20s' }", Some(72));
    assert_eq!(run.curves["catch_up_s"].at_ms, [30_000, 70_000, 110_000]);
}

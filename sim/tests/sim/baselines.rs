//! The cached central server, and agents that ignore lessons.

use std::collections::BTreeMap;

use folklore_sim::{
    runner,
    scenario::{Arm, Scenario},
};

/// The server is at site a, which is cut off from the single node of site b for the second hour.
fn figures(arm: Arm, agents_at_a: usize, change: impl Fn(&mut Scenario)) -> BTreeMap<String, f64> {
    let text = format!(
        r#"run = {{ duration = "3h" }}
        site = [{{ name = "a", nodes = 1, agents = {agents_at_a} }}, {{ name = "b", nodes = 1 }}]
        fault = [{{ kind = "drop-partition", at = "1h", for = "1h" }}]
        workload = {{ task_every = "1m" }}"#
    );
    let mut scenario = Scenario::parse("pair", &text).unwrap();
    change(&mut scenario);
    runner::run_one(runner::simulate, &scenario, arm, scenario.run.first_seed).unwrap().row.figures
}

fn cached(scenario: &mut Scenario) {
    scenario.options.central_cache = true;
}

#[test]
fn a_lone_client_with_a_cache_and_a_queue_loses_nothing_to_a_partition() {
    let (plain, cached) = (figures(Arm::Central, 0, |_| {}), figures(Arm::Central, 0, cached));
    assert!(plain["unavailability"] > 0.2 && plain["lessons_not_kept"] > 0.0);
    assert_eq!((cached["unavailability"], cached["lessons_not_kept"]), (0.0, 0.0));
    assert_eq!(cached["failure_rate"], figures(Arm::Oracle, 0, |_| {})["failure_rate"]);
}

#[test]
fn a_cache_holds_only_what_others_taught_before_the_partition() {
    assert_eq!(figures(Arm::Central, 3, cached)["only_elsewhere.failure_rate.during"], 1.0);
    // One seed has only a handful of these failures.
    let failures = |arm, seed| {
        let change = |scenario: &mut Scenario| {
            cached(scenario);
            scenario.run.first_seed = seed;
        };
        figures(arm, 3, change)["repeat_failures.during@b"]
    };
    let [isolated, cached, oracle] =
        [Arm::Isolated, Arm::Central, Arm::Oracle].map(|arm| (1..=3).map(|seed| failures(arm, seed)).sum::<f64>());
    assert!(oracle < cached && cached < isolated, "{oracle} {cached} {isolated}");
}

#[test]
fn agents_follow_the_given_share_of_correct_lessons() {
    for (ppm, tolerance) in [(0, 0.0), (600_000, 0.06), (1_000_000, 1e-9)] {
        let run = figures(Arm::Oracle, 3, |scenario| scenario.options.agents.follow_ppm = ppm);
        let followed = (1.0 - run["repeat_failure_rate"]) / run["recall_at_1"];
        assert!((followed - f64::from(ppm) / 1e6).abs() <= tolerance, "{ppm}: {followed}");
    }
}

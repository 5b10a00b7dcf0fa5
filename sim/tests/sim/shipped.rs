//! The built-in scenarios meet their own expectations.

use std::sync::Arc;

use folklore_sim::{
    report, runner,
    scenario::{Arm, Scenario, shipped},
};

fn built_in(name: &str) -> Scenario {
    Scenario::parse(name, shipped::text(name).unwrap()).unwrap()
}

/// Runs only the arms that the expectations are about.
fn assert_passes(mut scenario: Scenario) {
    let bounds = &scenario.expect.bounds;
    let is_needed = |arm: &Arm| *arm == Arm::Folklore || bounds.iter().any(|b| b.arm == *arm || b.of == Some(*arm));
    scenario.run.arms.retain(is_needed);
    let results = runner::run_all(runner::simulate, &scenario, 2, &Arc::default(), &mut |_| {}, None).unwrap();
    assert!(results.pass(), "{}", report::terminal::summary(&results.into()));
}

/// A bound on a confidence interval needs all of the scenario's seeds. The others are checked on the first.
#[test]
fn small_scenarios_pass() {
    for (name, _) in shipped::ALL.iter().filter(|(name, _)| *name != "thousand-nodes") {
        let mut scenario = built_in(name);
        if !scenario.expect.bounds.iter().any(|bound| bound.interval) {
            scenario.run.seeds = 1;
        }
        assert_passes(scenario);
    }
}

#[test]
#[ignore = "takes minutes"]
fn manual_all_scenarios_pass_with_all_their_seeds() {
    shipped::ALL.iter().for_each(|(name, _)| assert_passes(built_in(name)));
}

//! The built-in scenarios meet their own expectations.

use std::sync::Arc;

use folklore_sim::{
    report, runner,
    scenario::{Arm, Study, shipped},
};

fn built_in(name: &str) -> Study {
    Study::parse(name, shipped::text(name).unwrap()).unwrap()
}

/// Runs only the arms that the expectations are about.
fn assert_passes(mut study: Study) {
    let bounds = &study.scenario.expect.bounds;
    let is_needed = |arm: &Arm| *arm == Arm::Folklore || bounds.iter().any(|b| b.arm == *arm || b.of == Some(*arm));
    study.scenario.run.arms.retain(is_needed);
    let results = runner::run_study(&study, 2, &Arc::default(), &mut |_| {}, None).unwrap();
    assert!(results.pass(), "{}", report::terminal::study_summary(&results.into()));
}

/// A bound on a confidence interval needs all of the scenario's seeds. The others are checked on the first.
#[test]
fn small_scenarios_pass() {
    for (name, _) in shipped::ALL.iter().filter(|(name, _)| *name != "thousand-nodes") {
        let mut study = built_in(name);
        if !study.scenario.expect.bounds.iter().any(|bound| bound.interval) {
            study.scenario.run.seeds = 1;
        }
        assert_passes(study);
    }
}

#[test]
#[ignore = "takes minutes"]
fn manual_all_scenarios_pass_with_all_their_seeds() {
    shipped::ALL.iter().for_each(|(name, _)| assert_passes(built_in(name)));
}

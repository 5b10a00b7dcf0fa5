//! Revisions under partitions, crashes and reordering, and injected bugs that show that their checks can fail.

use folklore_sim::{
    experiment::{PEOPLE_PREVAIL, RULES_ARE_EQUAL, WRITING_ENDS},
    measure::summary::RunRow,
    plant::PolicyBug,
    runner,
    scenario::{Arm, Scenario, shipped},
    swarm,
};

fn scenario(bug: Option<PolicyBug>) -> Scenario {
    let mut scenario = Scenario::parse("shared-rules", shipped::text("shared-rules").unwrap()).unwrap();
    scenario.options.bank.plant = bug;
    scenario
}

fn run(scenario: &Scenario, seed: u64) -> RunRow {
    runner::run_one(runner::simulate, scenario, Arm::Folklore, seed).unwrap().row
}

#[test]
fn nodes_end_with_equal_rules_in_which_people_prevail() {
    for seed in 1..=10 {
        let RunRow { violations, figures, .. } = run(&scenario(None), seed);
        assert_eq!(violations, [""; 0], "seed {seed}");
        assert!(figures["rules.revisions"] > 200.0 && figures["rules.overruled"] > 0.0, "seed {seed}: {figures:#?}");
        assert!(figures["rules.current"] > 0.0, "seed {seed}: {figures:#?}");
    }
}

#[test]
fn rules_converge_under_random_faults_and_policy_changes() {
    for seed in 0..30 {
        let mut drawn = swarm::draw_governed(seed, None);
        drawn.options.rules = scenario(None).options.rules;
        assert_eq!(swarm::check(runner::simulate, &drawn).violations, [""; 0], "seed {seed}");
    }
}

#[test]
fn each_injected_bug_fails_its_check() {
    for (bug, check) in [
        (PolicyBug::ForgetRevisions, RULES_ARE_EQUAL),
        (PolicyBug::PeopleSignAsWriters, PEOPLE_PREVAIL),
        (PolicyBug::MergeEverywhere, WRITING_ENDS),
    ] {
        for seed in 1..=2 {
            let violations = run(&scenario(Some(bug)), seed).violations;
            assert!(violations.iter().any(|it| it.starts_with(check)), "{bug:?}, seed {seed}: {violations:?}");
        }
    }
}

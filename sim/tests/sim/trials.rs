//! Trials of lessons on graded tasks, with a partition and a liar.

use std::collections::BTreeMap;

use folklore_sim::{
    baseline,
    experiment::FINDINGS_ARE_EQUAL,
    plant::PolicyBug,
    runner,
    scenario::{Arm, Scenario, shipped},
};

const SEEDS: [u64; 3] = [1, 2, 3];

fn scenario(bug: Option<PolicyBug>) -> Scenario {
    let mut scenario = Scenario::parse("lesson-trials", shipped::text("lesson-trials").unwrap()).unwrap();
    scenario.options.bank.plant = bug;
    scenario
}

/// The mean of each figure over the seeds that have it. No check may fail.
fn means(scenario: &Scenario, arm: Arm) -> BTreeMap<String, f64> {
    let mut values: BTreeMap<String, Vec<f64>> = BTreeMap::new();
    for seed in SEEDS {
        let row = runner::run_one(runner::simulate, scenario, arm, seed).unwrap().row;
        assert_eq!(row.violations, [""; 0], "seed {seed}");
        for (name, value) in row.figures {
            values.entry(name).or_default().push(value);
        }
    }
    values.into_iter().map(|(name, values)| (name, values.iter().sum::<f64>() / values.len() as f64)).collect()
}

/// Three seeds have only about 35 harmful lessons, so the bounds are wider than the means over many seeds.
fn stops_the_right_lessons(figures: &BTreeMap<String, f64>) -> bool {
    figures["trials.stopped.harmful"] >= 0.7 && figures["trials.stopped.helpful"] <= 0.1
}

#[test]
fn shared_trials_stop_harmful_lessons_and_beat_a_file_and_isolated_nodes() {
    let scenario = scenario(None);
    let shared = means(&scenario, Arm::Folklore);
    assert!(stops_the_right_lessons(&shared), "{shared:#?}");
    assert!(shared["trials.caught.reversed"] > 0.0, "{shared:#?}");
    assert!(shared["trials.records"] <= shared["attempts"] / 10.0, "{shared:#?}");

    let baselines = BTreeMap::from_iter(baseline::of(&scenario));
    let [none, file, isolated] =
        [&baselines["none"], &baselines["file"], &scenario].map(|it| means(it, Arm::Isolated)["trials.passed.late"]);
    assert!(
        none < file && file.max(isolated) + 0.03 < shared["trials.passed.late"],
        "{none} {file} {isolated} {shared:#?}"
    );
}

#[test]
fn stopping_by_plain_pass_rates_is_detected() {
    let figures = means(&scenario(Some(PolicyBug::StopByPassRate)), Arm::Folklore);
    assert!(!stops_the_right_lessons(&figures), "{figures:#?}");
}

#[test]
fn a_node_that_ignores_the_results_of_others_is_detected() {
    let violations = runner::run_one(runner::simulate, &scenario(Some(PolicyBug::OwnResultsOnly)), Arm::Folklore, 1)
        .unwrap()
        .row
        .violations;
    assert!(!violations.is_empty() && violations.iter().all(|it| it.starts_with(FINDINGS_ARE_EQUAL)), "{violations:?}");
}

fn one_node(trials: &str) -> BTreeMap<String, f64> {
    let text = format!(
        r#"run = {{ duration = "1h" }}
        site = [{{ name = "a", nodes = 1 }}]
        workload = {{ task_every = "1s" }}
        trials = {{ {trials} }}"#
    );
    means(&Scenario::parse("alone", &text).unwrap(), Arm::Isolated)
}

#[test]
fn most_lessons_that_turn_harmful_are_caught() {
    let figures = one_node("change_at = '30m'");
    assert!(figures["trials.caught.reversed"] > 0.5, "{figures:#?}");
}

#[test]
fn a_liar_without_honest_company_is_believed() {
    let figures = one_node("liars = 'a'");
    assert!(figures["trials.stopped.helpful"] > figures["trials.stopped.harmful"], "{figures:#?}");
}

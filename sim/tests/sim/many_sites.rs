//! Small versions of `folklore-sim many-sites`.

use folklore_sim::many_sites::{Faults, Outcome, Report, Setup, Strategy, run};
use serde_json::Value;

use crate::cli;

const NONE: Faults = Faults { partition: false, crashes: false, silent: false };
const ALL: Faults = Faults { partition: true, crashes: true, silent: true };
const STRATEGIES: [Strategy; 2] = [Strategy::Folklore, Strategy::Baseline];

fn simulate(strategy: Strategy, sites: usize, faults: Faults, seed: u64) -> Outcome {
    run(&Setup { sites, strategy, faults, fan_in: 8, seed })
}

/// Asserts that the checks hold, and that the faults have had an effect.
fn assert_converges(faults: Faults) {
    for strategy in STRATEGIES {
        let mut is_delayed = false;
        for (sites, seed) in [2, 3, 10, 40].into_iter().flat_map(|sites| (1..=5).map(move |seed| (sites, seed))) {
            let outcome = simulate(strategy, sites, faults, seed);
            assert!(outcome.violations.is_empty(), "{outcome:?}");
            is_delayed = is_delayed || outcome.one_playbook_ms > simulate(strategy, sites, NONE, seed).one_playbook_ms;
        }
        assert!(is_delayed || strategy == Strategy::Baseline, "{faults:?} delayed no run");
    }
}

#[test]
fn the_same_seed_gives_the_same_result() {
    for strategy in STRATEGIES {
        let first = simulate(strategy, 30, ALL, 1);
        assert_eq!(first, simulate(strategy, 30, ALL, 1));
        assert_ne!(first.one_playbook_ms, simulate(strategy, 30, ALL, 2).one_playbook_ms);
    }
}

#[test]
fn a_fleet_converges_through_a_partition() {
    assert_converges(Faults { partition: true, ..NONE });
}

#[test]
fn a_fleet_converges_through_crashes() {
    assert_converges(Faults { crashes: true, ..NONE });
}

#[test]
fn a_fleet_converges_despite_silent_members() {
    assert_converges(Faults { silent: true, ..NONE });
}

#[test]
fn a_fleet_converges_through_all_faults_at_once() {
    assert_converges(ALL);
}

#[test]
fn rivals_that_fit_one_prompt_are_merged_by_one_call() {
    let merges = simulate(Strategy::Folklore, 8, NONE, 1).merges;
    assert_eq!((merges.mean, merges.max), (1.0 / 8.0, 1));
}

#[test]
fn a_hundred_sites_cost_each_about_what_ten_do_but_not_in_the_baseline() {
    let growth = |strategy| {
        let runs =
            [10, 100].into_iter().flat_map(|sites| (1..=3).map(move |seed| simulate(strategy, sites, NONE, seed)));
        let report = Report::of(runs.collect());
        assert!(report.is_ok(), "{report}");
        report.rows[1].growth
    };
    let folklore = growth(Strategy::Folklore);
    let baseline = growth(Strategy::Baseline);
    assert!(folklore <= 1.5 && baseline >= 4.0, "folklore {folklore}, baseline {baseline}");
}

#[test]
fn the_command_prints_the_same_json_on_any_number_of_threads() {
    let args = ["many-sites", "--sites", "20,10", "--faults", "crashes,silent", "--json", "--threads"];
    let on = |threads| cli::run(&[&args[..], &[threads]].concat());
    let (code, stdout, stderr) = on("1");
    assert_eq!(code, 0, "{stderr}");
    assert_eq!(stdout, on("3").1);

    let report: Value = serde_json::from_str(&stdout).expect("JSON");
    assert_eq!(report["faults"], serde_json::json!({"partition": false, "crashes": true, "silent": true}));
    let rows = report["rows"].as_array().expect("rows");
    let names = Vec::from_iter(rows.iter().map(|row| format!("{} {}", row["strategy"], row["sites"])));
    assert_eq!(names, [r#""folklore" 10"#, r#""folklore" 20"#, r#""baseline" 10"#, r#""baseline" 20"#]);
}

#[test]
fn the_command_refuses_a_fleet_of_one() {
    assert_eq!(cli::run(&["many-sites", "--sites", "1"]).0, 2);
}

//! Each deprecated function gives what its replacement gives with the default options.

#![allow(deprecated, reason = "tests the deprecated functions")]

use std::{fs, sync::Arc};

use folklore_sim::{Arm, Scenario, Study, StudyResults, experiment, report, runner};

const FILE: &str = r#"
run = { duration = "10m", seeds = 1, arms = ["folklore"] }
site = [{ name = "a", nodes = 2 }]
"#;

#[test]
fn a_scenario_is_a_study_without_its_options() {
    let text = format!("{FILE}[bank]\npublic = true\n");
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("pair.toml");
    fs::write(&path, &text).unwrap();

    let study = Study::parse("pair", &text).unwrap();
    assert!(study.options.bank.public);
    assert_eq!(Scenario::parse("pair", &text).unwrap(), study.scenario);
    assert_eq!(Scenario::load(&path).unwrap(), study.scenario);
    assert_eq!(study.scenario.to_toml(), Study::parse("pair", FILE).unwrap().to_toml());
}

#[test]
fn a_scenario_runs_and_is_reported_like_its_study() {
    let study = Study::parse("pair", FILE).unwrap();
    let scenario = &study.scenario;
    assert_eq!(
        experiment::run(scenario, Arm::Folklore, 1, &mut ()).unwrap().digest,
        experiment::run_study(&study, Arm::Folklore, 1, &mut ()).unwrap().digest
    );
    assert_eq!(
        runner::shipped(scenario, Arm::Folklore, 1, &mut ()).unwrap(),
        runner::simulate(&study, Arm::Folklore, 1, &mut ()).unwrap()
    );

    let results = runner::run_study(&study, 1, &Arc::default(), &mut |_| {}, None).unwrap();
    let study_results = StudyResults::from(results.clone());
    assert_eq!(report::terminal::summary(&results), report::terminal::study_summary(&study_results));
    let directory = tempfile::tempdir().unwrap();
    report::write(directory.path(), &results, scenario).unwrap();
    let written = fs::read_to_string(directory.path().join("results.json")).unwrap();
    assert_eq!(written, serde_json::to_string(&study_results).unwrap());
}

//! Scenarios whose nodes find each other, and the metrics for comparing them with a real fleet.

use std::collections::BTreeMap;

use folklore_sim::{
    results::Ended,
    runner,
    scenario::{Arm, Scenario},
};

fn run(text: &str, arm: Arm) -> Ended {
    runner::run_one(runner::simulate, &Scenario::parse("test", text).unwrap(), arm, 1).unwrap()
}

#[test]
fn a_fleet_survives_the_loss_of_its_gateways_only_with_discovery() {
    for discovery in [true, false] {
        let text = format!(
            r#"
            run = {{ duration = "8m", settle = "2m", discovery = {discovery} }}
            site = [{{ name = "a", nodes = 6 }}, {{ name = "b", nodes = 6 }}]
            fault = [
                {{ kind = "leave", at = "2m", nodes = "a/0-1" }},
                {{ kind = "crash", at = "4m", for = "30s", nodes = "*" }},
            ]
            "#
        );
        let ended = run(&text, Arm::Folklore);
        assert_eq!(ended.converged, discovery);
        assert_eq!(ended.row.violations.is_empty(), discovery, "{:?}", ended.row.violations);
        assert_eq!(ended.row.figures.contains_key("wire.bytes"), discovery);
        assert_eq!(ended.row, run(&text, Arm::Folklore).row);
    }
}

#[test]
fn idle_traffic_on_the_wire_includes_keep_alives_but_not_the_workload() {
    let figures = |agents: usize| {
        let text = format!(
            r#"
            run = {{ duration = "12m", discovery = true }}
            site = [{{ name = "a", nodes = 2, agents = {agents} }}]
            workload = {{ start = "10m", task_every = "5s" }}
            "#
        );
        run(&text, Arm::Folklore).row.figures
    };
    let (idle, busy) = (figures(0), figures(1));
    assert_eq!(idle["wire.idle_rate"], busy["wire.idle_rate"]);
    assert!(idle["wire.bytes"] > 3.0 * idle["bytes"], "{idle:?}");
    assert!(busy["wire.bytes"] - idle["wire.bytes"] > busy["bytes"] - idle["bytes"], "{busy:?}");
}

fn figures_with_corrections(amend: f64, arm: Arm) -> BTreeMap<String, f64> {
    let text = format!(
        r#"
        run = {{ duration = "40m" }}
        site = [{{ name = "a", nodes = 2 }}, {{ name = "b", nodes = 2 }}]
        fault = [{{ kind = "drop-partition", at = "10m", for = "10m" }}]
        workload = {{ task_every = "20s", families = 4 }}
        agents = {{ amend = {amend} }}
        "#
    );
    run(&text, arm).row.figures
}

#[test]
fn outdated_advice_lasts_no_longer_than_the_partition_and_its_heal() {
    let folklore = figures_with_corrections(0.05, Arm::Folklore);
    let apart_s = 600.0 + folklore["converge.equal_s"];
    assert!((60.0..=apart_s).contains(&folklore["outdated.max_s"]), "{folklore:?}");
    assert!((0.001..0.25).contains(&folklore["outdated.share"]), "{folklore:?}");

    let oracle = figures_with_corrections(0.05, Arm::Oracle);
    assert!(oracle["outdated.corrected"] > 0.0);
    assert_eq!((oracle["outdated.share"], oracle["outdated.max_s"]), (0.0, 0.0));
    assert!(!figures_with_corrections(0.0, Arm::Oracle).contains_key("outdated.share"));
}

//! The files that other programs read.

use folklore_sim::{
    figures::{self, Unit},
    results::Results,
};
use serde_json::Value;

use crate::cli::{SMALL, run, written};

#[test]
fn a_report_names_its_baselines_and_has_only_possible_intervals() {
    let directory = tempfile::tempdir().unwrap();
    let file = written(directory.path(), "small.toml", SMALL);
    let out = directory.path().join("out");
    assert_eq!(run(&["run", &file, "--arm", "central", "--out", out.to_str().unwrap()]).0, 0);
    for name in ["summary.csv", "runs.csv", "curves.csv"] {
        let all = std::fs::read_to_string(out.join(name)).unwrap();
        let own = std::fs::read_to_string(out.join("cached").join(name)).unwrap();
        assert!(own.contains("cached,") && !own.contains("central,"), "{name}");
        assert!(all.contains("central,") && own.lines().all(|line| all.contains(line)), "{name}");
    }
    let results = Results::load(&out).unwrap();
    for (name, interval) in results.means.values().flatten() {
        let is_share = figures::find(name).unwrap().unit == Unit::Share;
        assert!(interval.low >= 0.0 && (!is_share || interval.high <= 1.0), "{name}: {interval:?}");
    }
    for band in results.bands.values().map(|bands| &bands["repeat_failure_rate"]) {
        assert!(band.low.iter().chain(&band.high).flatten().all(|end| (0.0..=1.0).contains(end)), "{band:?}");
    }
}

#[test]
fn events_are_json_lines() {
    let directory = tempfile::tempdir().unwrap();
    let file = written(directory.path(), "small.toml", SMALL);
    let log = directory.path().join("events.jsonl");
    assert_eq!(run(&["replay", &file, "--events", log.to_str().unwrap()]).0, 0);
    let text = std::fs::read_to_string(log).unwrap();
    let events: Vec<Value> = text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert!(events.contains(&serde_json::json!({"at_ms": 180_000, "event": "fault_began", "fault": 0})));
}

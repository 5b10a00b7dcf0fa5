//! Failures that are pointed out late, or never.

use folklore_sim::{
    observe::Observed,
    runner,
    scenario::{Arm, Scenario},
};

use crate::cli::{SMALL, run, written};

const MINUTE_MS: u64 = 60_000;
/// Agents that follow no lesson fail at the same tasks whatever was taught.
const ONE_NODE: &str = "run.duration = '20m'\nsite = [{ name = 'a', nodes = 1 }]\n\
                        workload = { task_every = '20s', zipf = 0 }\nagents.follow = 0\n";

/// When a run's agents failed and when they taught, in milliseconds.
#[derive(Debug, Default, PartialEq)]
struct Times {
    failed: Vec<u64>,
    taught: Vec<u64>,
}

fn times(arm: Arm, keys: &str) -> Times {
    let scenario = Scenario::parse("test", &format!("{ONE_NODE}{keys}")).unwrap();
    let mut events = Vec::new();
    let ending = runner::simulate(&scenario, arm, 1, &mut events).unwrap();
    assert!(ending.violations.is_empty(), "{:?}", ending.violations);
    let mut times = Times::default();
    for (at_ms, event) in events {
        match event {
            Observed::Attempted { failed: true, .. } => times.failed.push(at_ms),
            Observed::Taught { .. } => times.taught.push(at_ms),
            _ => {}
        }
    }
    times
}

#[test]
fn a_smaller_share_teaches_a_subset_of_the_same_failures_in_every_arm() {
    let [none, half, all] = [0.0, 0.5, 1.0].map(|share| times(Arm::Isolated, &format!("agents.feedback = {share}")));
    assert_eq!(all, times(Arm::Isolated, ""));
    assert_eq!((&none.failed, &half.failed), (&all.failed, &all.failed));
    assert!(none.taught.is_empty());
    assert!(!half.taught.is_empty() && half.taught.len() < all.taught.len(), "{half:?}");
    assert_eq!(half, times(Arm::Oracle, "agents.feedback = 0.5"));
}

#[test]
fn late_feedback_teaches_after_its_delay_unless_the_work_has_ended() {
    let prompt = times(Arm::Isolated, "");
    let mut expected: Vec<u64> = prompt.taught.iter().map(|at_ms| at_ms + 5 * MINUTE_MS).collect();
    expected.retain(|at_ms| *at_ms < 20 * MINUTE_MS);
    assert!(!expected.is_empty() && expected.len() < prompt.taught.len());
    for arm in [Arm::Isolated, Arm::Folklore] {
        assert_eq!(times(arm, "agents.feedback_delay = '5m'").taught, expected, "{arm:?}");
    }
}

#[test]
fn late_feedback_waits_for_a_node_that_is_down() {
    let early = times(Arm::Isolated, "").taught.iter().filter(|at_ms| **at_ms < 4 * MINUTE_MS).count();
    assert!(early > 0);
    // All feedback on the first four minutes falls due while the node is down.
    let taught = |kind: &str, length: &str| {
        let fault = format!("fault = [{{ kind = '{kind}', nodes = 'a', at = '4m', for = '{length}' }}]");
        times(Arm::Isolated, &format!("agents.feedback_delay = '5m'\n{fault}")).taught
    };
    for kind in ["crash", "pause"] {
        let lessons = taught(kind, "6m");
        assert!(lessons[0] >= 10 * MINUTE_MS, "{kind}: {lessons:?}");
        assert_eq!(lessons.iter().filter(|at_ms| **at_ms <= 11 * MINUTE_MS).count(), early, "{kind}: {lessons:?}");
        assert!(taught(kind, "16m").is_empty(), "{kind}");
    }
}

#[test]
fn without_feedback_the_summary_has_the_failure_rate_and_no_cost() {
    let directory = tempfile::tempdir().unwrap();
    let file = written(directory.path(), "silent.toml", &format!("{SMALL}[agents]\nfeedback = 0\n"));
    let (code, stdout, stderr) = run(&["run", &file, "--seeds", "1", "--no-baselines"]);
    assert_eq!(code, 0, "{stdout}{stderr}");
    assert!(stdout.contains("\nfailure rate ") && !stdout.contains("Repeat failures per run"), "{stdout}");
}

#[test]
fn bad_feedback_values_are_refused_with_their_line() {
    for (keys, expected) in [
        ("feedback = 1.5", "feedback must be a share from 0 to 1"),
        ("feedback_delay = 10", "feedback_delay must be a duration such as"),
        ("feedback_delay = '-1m'", "feedback_delay must be a duration such as"),
        ("feedback_delay = '20m'", "feedback_delay must be shorter than the run's `duration`, which is 20m"),
    ] {
        let error = Scenario::parse("test", &format!("{ONE_NODE}agents.{keys}")).unwrap_err().to_string();
        assert!(error.starts_with(&format!("line 5: [agents] {expected}")), "{keys}: {error}");
    }
}

//! Baselines: one arm of a scenario, repeated on the same seeds with one setting changed.

use crate::scenario::{Arm, Expect, FaultKind, Giving, MAX_DURATION_MS, Scenario};

/// The baselines that apply to a scenario, by name. Each has a single arm and no expectations.
pub fn of(scenario: &Scenario) -> Vec<(&'static str, Scenario)> {
    let mut baselines = Vec::new();
    let mut add = |name, arm, change: fn(&mut Scenario)| {
        let mut baseline = scenario.clone();
        change(&mut baseline);
        if baseline != *scenario && scenario.run.arms.contains(&arm) {
            baseline.about = format!("The {name} baseline of {}.", scenario.name);
            baseline.run.arms = vec![arm];
            baseline.expect = Expect { convergence: false, ..Expect::default() };
            baselines.push((name, baseline));
        }
    };
    add("cached", Arm::Central, |scenario| scenario.options.central_cache = true);
    add("direct", Arm::Folklore, |scenario| scenario.options.mailbox.iter_mut().for_each(|it| it.enabled = false));
    add("none", Arm::Isolated, |scenario| scenario.options.trials.iter_mut().for_each(|it| it.give = Giving::Never));
    add("file", Arm::Isolated, |scenario| scenario.options.trials.iter_mut().for_each(|it| it.give = Giving::Always));
    if scenario.faults.iter().any(|it| matches!(it.kind, FaultKind::Poison { .. } | FaultKind::Sybil { .. })) {
        add("undefended", Arm::Folklore, |scenario| scenario.options.bank.defences = false);
        add("clean", Arm::Folklore, silence_poisoners);
    }
    baselines
}

/// Deleting the faults instead would give their nodes agents, and so change the tasks.
fn silence_poisoners(scenario: &mut Scenario) {
    for fault in &mut scenario.faults {
        if let FaultKind::Poison { every_ms, .. } | FaultKind::Sybil { every_ms, .. } = &mut fault.kind {
            *every_ms = MAX_DURATION_MS;
        }
    }
}

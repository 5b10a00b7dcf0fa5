//! Baselines: one arm of a study, repeated on the same seeds with one setting changed.

use crate::scenario::{Arm, Expect, FaultKind, Giving, MAX_DURATION_MS, Study};

/// The baselines that apply to a study, by name. Each has a single arm and no expectations.
pub fn of(study: &Study) -> Vec<(&'static str, Study)> {
    let mut baselines = Vec::new();
    let mut add = |name, arm, change: fn(&mut Study)| {
        let mut baseline = study.clone();
        change(&mut baseline);
        if baseline != *study && study.scenario.run.arms.contains(&arm) {
            baseline.scenario.about = format!("The {name} baseline of {}.", study.scenario.name);
            baseline.scenario.run.arms = vec![arm];
            baseline.scenario.expect = Expect { convergence: false, ..Expect::default() };
            baselines.push((name, baseline));
        }
    };
    add("cached", Arm::Central, |study| study.options.central_cache = true);
    add("direct", Arm::Folklore, |study| study.options.mailbox.iter_mut().for_each(|it| it.enabled = false));
    add("none", Arm::Isolated, |study| study.options.trials.iter_mut().for_each(|it| it.give = Giving::Never));
    add("file", Arm::Isolated, |study| study.options.trials.iter_mut().for_each(|it| it.give = Giving::Always));
    if study.scenario.faults.iter().any(|it| matches!(it.kind, FaultKind::Poison { .. } | FaultKind::Sybil { .. })) {
        add("undefended", Arm::Folklore, |study| study.options.bank.defences = false);
        add("clean", Arm::Folklore, silence_poisoners);
    }
    baselines
}

/// Deleting the faults instead would give their nodes agents, and so change the tasks.
fn silence_poisoners(study: &mut Study) {
    for fault in &mut study.scenario.faults {
        if let FaultKind::Poison { every_ms, .. } | FaultKind::Sybil { every_ms, .. } = &mut fault.kind {
            *every_ms = MAX_DURATION_MS;
        }
    }
}

//! Measures each heal of a run, and combines the results.

use super::{
    Curve, RunFigures,
    healing::Healing,
    holding::{Change, Holding},
};
use crate::{
    observe::Observed,
    scenario::{Scenario, cuts},
};

/// Each heal watches all later deliveries, so a run with more heals measures an even sample that includes the last.
const MAX_HEALS: usize = 500;
const ALL_DELIVERED: &str = "converge.all_s";

#[derive(Debug)]
pub(super) struct Heals {
    /// Descending.
    upcoming_ms: Vec<u64>,
    past: Vec<Healing>,
}

impl Heals {
    pub fn new(scenario: &Scenario) -> Self {
        let heals_ms = cuts::heals_ms(scenario);
        let stride = heals_ms.len().div_ceil(MAX_HEALS).max(1);
        Self { upcoming_ms: heals_ms.into_iter().rev().step_by(stride).collect(), past: Vec::new() }
    }

    pub fn advance(&mut self, at_ms: u64, holding: &Holding, is_converged: bool) {
        while let Some(heal_ms) = self.upcoming_ms.pop_if(|heal_ms| *heal_ms <= at_ms) {
            self.past.push(Healing::new(heal_ms, holding, is_converged));
        }
    }

    pub fn see(&mut self, at_ms: u64, what: &Observed, change: Option<Change>, holding: &Holding) {
        for healing in &mut self.past {
            healing.see(at_ms, what, change, holding);
        }
    }

    /// Each figure is that of the worst heal, so that a bound on it holds for all of them.
    pub fn report(mut self, end_ms: u64, run: &mut RunFigures) {
        self.past.iter_mut().for_each(|healing| healing.advance(end_ms));
        let heals: Vec<RunFigures> = self.past.iter().map(Healing::report).collect();
        for (name, value) in heals.iter().flat_map(|heal| &heal.figures) {
            let worst = run.figures.entry(name.clone()).or_insert(*value);
            *worst = worst.max(*value);
        }
        // Nodes that never caught up after one heal have no worst time.
        for name in [ALL_DELIVERED, "converge.equal_s"] {
            if heals.iter().any(|heal| !heal.figures.contains_key(name)) {
                run.figures.remove(name);
            }
        }
        if let Some(curve) = mean_curve(&Vec::from_iter(heals.iter().filter_map(|heal| heal.curves.get("made_up")))) {
            run.curves.insert("made_up".into(), curve);
        }
        if heals.len() > 1 {
            let values: Vec<_> = heals.iter().map(|heal| heal.figures.get(ALL_DELIVERED).copied()).collect();
            run.figures.insert("converge.heals".into(), heals.len() as f64);
            if let Some(sum) = values.iter().copied().sum::<Option<f64>>() {
                run.figures.insert("converge.mean_s".into(), sum / heals.len() as f64);
            }
            let at_ms = self.past.iter().map(|healing| healing.heal_ms).collect();
            run.curves.insert("catch_up_s".into(), Curve { at_ms, values });
        }
    }
}

/// The first curve is the longest. The end of the run cuts the others short, and they keep their last values.
fn mean_curve(curves: &[&Curve]) -> Option<Curve> {
    let at_ms = curves.first()?.at_ms.clone();
    let mean = |point: usize| {
        let values = curves.iter().filter_map(|curve| *curve.values.get(point).or(curve.values.last())?);
        Some(values.sum::<f64>() / curves.len() as f64)
    };
    Some(Curve { values: (0..at_ms.len()).map(mean).collect(), at_ms })
}

//! How many graded runs pass, and which lessons the trials stop.

use std::collections::BTreeMap;

use super::RunFigures;
use crate::observe::LessonEffect;

/// `trials.passed.late` covers the last of this many parts of the runs.
const PARTS: usize = 5;

#[derive(Debug, Default)]
pub(super) struct Trials {
    outcomes: Vec<bool>,
    records: u64,
    lessons: BTreeMap<LessonEffect, Judged>,
}

#[derive(Debug, Default)]
struct Judged {
    is_stopped: Vec<bool>,
    caught_after_runs: Vec<u64>,
}

impl Trials {
    pub fn graded(&mut self, has_passed: bool) {
        self.outcomes.push(has_passed);
    }

    pub fn published(&mut self) {
        self.records += 1;
    }

    pub fn judged(&mut self, effect: LessonEffect, is_stopped: bool, caught_after_runs: Option<u64>) {
        let judged = self.lessons.entry(effect).or_default();
        judged.is_stopped.push(is_stopped);
        judged.caught_after_runs.extend(caught_after_runs);
    }

    pub fn report(&self, run: &mut RunFigures) {
        if self.outcomes.is_empty() {
            return;
        }
        let late = &self.outcomes[self.outcomes.len() * (PARTS - 1) / PARTS..];
        run.figures.insert("trials.passed".into(), share(&self.outcomes));
        run.figures.insert("trials.passed.late".into(), share(late));
        run.figures.insert("trials.records".into(), self.records as f64);
        for (effect, judged) in &self.lessons {
            let name = effect.name();
            run.figures.insert(format!("trials.stopped.{name}"), share(&judged.is_stopped));
            let caught = judged.caught_after_runs.len() as f64;
            if effect.ages() {
                run.figures.insert(format!("trials.caught.{name}"), caught / judged.is_stopped.len() as f64);
            }
            if caught > 0.0 {
                let runs: u64 = judged.caught_after_runs.iter().sum();
                run.figures.insert(format!("trials.delay.{name}"), runs as f64 / caught);
            }
        }
    }
}

fn share(values: &[bool]) -> f64 {
    values.iter().filter(|value| **value).count() as f64 / values.len() as f64
}

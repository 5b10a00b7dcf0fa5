//! The results of graded runs: their records, and what follows from them.

mod liars;
mod records;
mod trials;

use folklore_protocol::{
    Claim, Extension, canonical,
    results::{Arm, BankResults, Evaluation, Finding, LessonResults},
};

use crate::fixture::*;

/// Passes and runs.
type Rate = (u32, u32);

const NONE: Rate = (0, 0);

/// Counts runs whose passes are evenly spread.
fn count(results: &mut LessonResults, arm: Arm, (passed, runs): Rate) {
    let passes_until = |run: u32| u64::from(run) * u64::from(passed) / u64::from(runs);
    (0..runs).for_each(|run| results.count(arm, Some(passes_until(run + 1) > passes_until(run))));
}

/// Trials that follow one another, each with the runs that were given the lesson and those that were denied it.
fn phases(phases: &[(Rate, Rate)]) -> LessonResults {
    let mut results = LessonResults::default();
    for (given, withheld) in phases {
        count(&mut results, Arm::Given, *given);
        count(&mut results, Arm::Withheld, *withheld);
    }
    results
}

fn trial(given: Rate, withheld: Rate) -> LessonResults {
    phases(&[(given, withheld)])
}

fn claim_of(entries: &[(u8, LessonResults)]) -> Claim {
    let entries = Vec::from_iter(entries.iter().map(|(n, results)| (lesson(*n), results)));
    Extension::new(5, false, canonical::encode(&entries)).to_claim()
}

impl History {
    /// Publishes results for lesson 1.
    fn report(&mut self, keys: impl IntoIterator<Item = u32>, results: &LessonResults) -> &mut Self {
        for key in keys {
            self.say(key, claim_of(&[(1, results.clone())]));
        }
        self
    }

    fn results(&self) -> BankResults {
        let mut results = BankResults::default();
        for record in &self.0 {
            results.add(record);
        }
        results
    }

    fn evaluate(&self, is_public: bool) -> Evaluation {
        self.results().evaluate(&lesson(1), &self.roster(), is_public)
    }

    /// In a private bank.
    fn finding(&self) -> Finding {
        self.evaluate(false).finding
    }

    /// The runs with the lesson that a private bank shows.
    fn shown(&self) -> (u64, u64) {
        let with = self.evaluate(false).with;
        (with.passed, with.runs)
    }
}

//! How often, and for how long, agents are still given a lesson after its correction.

use super::{RunFigures, histogram::Histogram};

#[derive(Debug, Default)]
pub(super) struct Outdated {
    corrected: u64,
    given: u64,
    /// For each outdated lesson that was given, the time since its correction.
    ages_ms: Histogram,
}

impl Outdated {
    pub fn corrected(&mut self) {
        self.corrected += 1;
    }

    pub fn given(&mut self, outdated_ms: Option<u64>) {
        self.given += 1;
        if let Some(age_ms) = outdated_ms {
            self.ages_ms.add(age_ms);
        }
    }

    /// A run without outdated advice has times of zero, or means over seeds would leave out the best runs.
    pub fn report(&self, run: &mut RunFigures) {
        if self.corrected == 0 {
            return;
        }
        let seconds = |ms: Option<u64>| ms.unwrap_or(0) as f64 / 1000.0;
        let figures = [
            ("outdated.corrected", self.corrected as f64),
            ("outdated.share", self.ages_ms.len() as f64 / self.given.max(1) as f64),
            ("outdated.p50_s", seconds(self.ages_ms.quantile(0.5))),
            ("outdated.p95_s", seconds(self.ages_ms.quantile(0.95))),
            ("outdated.max_s", seconds(self.ages_ms.max())),
        ];
        run.figures.extend(figures.map(|(name, value)| (name.to_owned(), value)));
    }
}

//! Which agents report outcomes. Withholding a lesson from any other agent would cost it something, and show nothing.

use std::collections::BTreeMap;

use super::Grade;

/// The runs that may enter trials after an agent's latest outcome. It bounds the loss if the agent never ends another.
const RUNS_ON_CREDIT: u32 = 64;
/// The outcomes that an agent must report in a row after a run without one. Two agents may share a name.
const OUTCOMES_AFTER_GAP: u32 = 3;

/// By the hash of the agent.
#[derive(Default)]
pub(super) struct Reporters(BTreeMap<String, Reporter>);

#[derive(Default)]
struct Reporter {
    credit: u32,
    owed_outcomes: u32,
}

impl Reporters {
    pub fn is_reporting(&self, agent: &str) -> bool {
        self.0.get(agent).is_some_and(|reporter| reporter.credit > 0 && reporter.owed_outcomes == 0)
    }

    /// Notes a change of a run's grade. `before` is `None` for a new row, and a grade is `None` while the run is open.
    pub fn note(&mut self, agent: &str, before: Option<Option<Grade>>, after: Option<Grade>) {
        let reporter = self.0.entry(agent.to_owned()).or_default();
        match (before, after) {
            (Some(before), after) if before == after => {}
            (_, None) => reporter.credit = reporter.credit.saturating_sub(1),
            (_, Some(Grade::Ungraded)) => reporter.owed_outcomes = OUTCOMES_AFTER_GAP,
            // Its runs are graded some time after they end.
            (Some(Some(Grade::Ungraded)), Some(_)) => *reporter = Reporter { credit: RUNS_ON_CREDIT, owed_outcomes: 0 },
            (_, Some(_)) => {
                reporter.credit = RUNS_ON_CREDIT;
                reporter.owed_outcomes = reporter.owed_outcomes.saturating_sub(1);
            }
        }
    }
}

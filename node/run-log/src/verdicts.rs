//! Combines the results of several evaluations of one run, in whatever order they arrive.

use folklore_protocol::Outcome;
use serde::{Deserialize, Serialize};

const MAX_CRITERIA: usize = 256;

/// The result of one evaluation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EvaluatorVerdict {
    /// Identifies what was evaluated, such as the correctness of one trace.
    pub criterion: String,
    /// By the evaluator's clock. It orders only the verdicts on one criterion.
    pub at_ns: u64,
    pub has_passed: bool,
}

/// The latest verdict on each criterion.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verdicts(Vec<EvaluatorVerdict>);

impl Verdicts {
    pub fn add(&mut self, verdict: EvaluatorVerdict) {
        match self.0.iter_mut().find(|known| known.criterion == verdict.criterion) {
            Some(known) if known.at_ns > verdict.at_ns => {}
            Some(known) => *known = verdict,
            None => self.0.push(verdict),
        }
        if self.0.len() > MAX_CRITERIA {
            // Dropping a pass never changes the outcome.
            self.0.remove(self.0.iter().position(|known| known.has_passed).unwrap_or(0));
        }
    }

    pub(crate) fn merge(&mut self, other: Self) {
        for verdict in other.0 {
            self.add(verdict);
        }
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// A run has passed if it meets every criterion.
    pub fn outcome(&self) -> Outcome {
        if self.is_empty() {
            Outcome::Unknown
        } else if self.0.iter().all(|verdict| verdict.has_passed) {
            Outcome::Success
        } else {
            Outcome::Failure
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_later_verdict_on_the_same_criterion_lifts_a_failure() {
        let failure = EvaluatorVerdict { criterion: "correctness".into(), at_ns: 2, has_passed: false };
        for (criterion, at_ns, outcome) in
            [("tone", 3, Outcome::Failure), ("correctness", 1, Outcome::Failure), ("correctness", 3, Outcome::Success)]
        {
            let pass = EvaluatorVerdict { criterion: criterion.into(), at_ns, has_passed: true };
            for order in [vec![failure.clone(), pass.clone()], vec![pass, failure.clone()]] {
                let mut verdicts = Verdicts::default();
                verdicts.merge(Verdicts(order));
                assert_eq!(verdicts.outcome(), outcome, "{criterion} at {at_ns}");
            }
        }
    }
}

//! The times that projects have gone back to, and the grades that this sets aside.

use std::collections::BTreeSet;

use folklore_precedents::Period;

use super::Decision;

/// Each period with its round.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Rollbacks(BTreeSet<(u64, Period)>);

impl Rollbacks {
    /// Ignores any other decision.
    pub fn add(&mut self, decision: Decision) {
        if let Decision::SetAside { round, project, after_ms, until_ms } = decision {
            self.0.insert((round, Period { project, after_ms, until_ms }));
        }
    }

    /// The decision that follows all of these.
    pub fn next(&self, Period { project, after_ms, until_ms }: Period) -> Decision {
        let round = self.0.last().map_or(0, |(round, _)| *round).saturating_add(1);
        Decision::SetAside { round, project, after_ms, until_ms }
    }

    /// A rollback is void while a later one that is in force goes back to before it.
    pub fn in_force(&self) -> Vec<Period> {
        let mut in_force: Vec<&(u64, Period)> = Vec::new();
        for earlier @ (round, period) in self.0.iter().rev() {
            let is_void = in_force.iter().any(|(later_round, later)| {
                later_round > round && later.project == period.project && later.after_ms < period.until_ms
            });
            if !is_void {
                in_force.push(earlier);
            }
        }
        in_force.into_iter().map(|(_, period)| period.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn going_back_to_before_a_rollback_voids_it_until_that_is_undone() {
        let mut rollbacks = Rollbacks::default();
        let mut go_back = |project: &str, after_ms, until_ms| {
            rollbacks.add(rollbacks.next(Period { project: Some(project.into()), after_ms, until_ms }));
            Vec::from_iter(rollbacks.in_force().iter().map(|it| (it.after_ms, it.until_ms)))
        };
        assert_eq!(go_back("desk", 10, 20), [(10, 20)]);
        assert_eq!(go_back("shop", 5, 25), [(5, 25), (10, 20)]);
        assert_eq!(go_back("desk", 19, 30), [(19, 30), (5, 25)]);
        assert_eq!(go_back("desk", 29, 40), [(29, 40), (5, 25), (10, 20)]);
    }
}

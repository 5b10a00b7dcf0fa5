//! The calls of routines within one script, as its process reports them.

use std::ops::Range;

use crate::{
    MAX_ROUTINE_USES, MAX_WARNINGS,
    stop::{Limit, Refusal, StopReason},
};

/// One call of a routine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RoutineUse {
    /// Its position in the program.
    pub routine: usize,
    /// The first strings and numbers among its options.
    pub inputs: Vec<String>,
    /// The positions of its tool calls among all that the script has had made. Empty while it is open.
    pub calls: Range<usize>,
    /// How it has ended.
    pub outcome: UseOutcome,
    /// What it has passed to `warn`: the results whose format it did not know, although it went on.
    pub warnings: Vec<String>,
}

/// How a call of a routine has ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UseOutcome {
    /// It is still running, or its script was stopped for a reason that says nothing about it.
    Open,
    /// It has returned.
    Returned,
    /// It has thrown this error.
    Threw(String),
    /// It has stopped its script, by exceeding a limit or by yielding a call that cannot be made.
    Aborted,
}

/// In the order in which they began.
#[derive(Default)]
pub(crate) struct Uses(Vec<RoutineUse>);

impl Uses {
    pub fn all(&self) -> &[RoutineUse] {
        &self.0
    }

    /// `calls` is the number of tool calls so far.
    pub fn begin(&mut self, routine: usize, inputs: Vec<String>, calls: usize) -> Result<(), Limit> {
        if self.0.len() == MAX_ROUTINE_USES {
            return Err(Limit::RoutineUses);
        }
        let outcome = UseOutcome::Open;
        self.0.push(RoutineUse { routine, inputs, calls: calls..calls, outcome, warnings: Vec::new() });
        Ok(())
    }

    pub fn end(&mut self, routine: usize, outcome: UseOutcome, calls: usize) {
        if let Some(open) = self.open_use(routine) {
            open.outcome = outcome;
            open.calls.end = calls;
        }
    }

    /// Ends the open uses when their script stops. Another agent may have the tool that this one lacks.
    pub fn stop(&mut self, reason: &StopReason) {
        let is_due_to_agent = matches!(
            reason,
            StopReason::Refused(Refusal::UnknownTool(_) | Refusal::RuledOut(_) | Refusal::UnusableSchema(..))
        );
        if is_due_to_agent {
            return;
        }
        for open in self.0.iter_mut().filter(|it| it.outcome == UseOutcome::Open) {
            open.outcome = UseOutcome::Aborted;
        }
    }

    /// A loop over a list warns about each item, so repetitions and all but a routine's first warnings are dropped.
    pub fn add_warning(&mut self, routine: usize, text: String) {
        let earlier = Vec::from_iter(self.0.iter().filter(|it| it.routine == routine).flat_map(|it| &it.warnings));
        if earlier.len() < MAX_WARNINGS
            && !earlier.contains(&&text)
            && let Some(open) = self.open_use(routine)
        {
            open.warnings.push(text);
        }
    }

    fn open_use(&mut self, routine: usize) -> Option<&mut RoutineUse> {
        self.0.iter_mut().rfind(|it| it.routine == routine && it.outcome == UseOutcome::Open)
    }
}

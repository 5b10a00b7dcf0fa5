//! A step, parsed once for everything that needs its errors.

use crate::action::Action;
use crate::cause::{self, Cause};
use crate::goal::{failed_command, runs_program, same_call, same_command};
use crate::outcome::{Outcome, awaits_input, did_not_finish, has_complaint, has_failure_status};
use crate::signature::{ErrorSignature, Output};
use crate::status::shows_error_gone;

/// What a step did, and how it ended.
#[derive(Debug)]
#[non_exhaustive]
pub struct Analysis {
    pub(crate) action: Action,
    /// The result of [`crate::failure`].
    pub error: Option<ErrorSignature>,
    /// The result of [`crate::causes`].
    pub causes: Vec<Cause>,
    /// [`ErrorSignature::all`] of the output. Empty if the step did not fail.
    pub stated: Vec<ErrorSignature>,
    /// [`crate::lookup_tags`] of the output. Empty if the step did not fail.
    pub lookup_tags: Vec<String>,
    /// Whether it finished, and no error was seen. A pipe or a script may have hidden one: see [`Self::passed`].
    pub succeeded: bool,
    /// Whether a status is hidden, and the output has what may be an error.
    pub(crate) is_doubtful: bool,
}

impl Analysis {
    /// Parses a step's action and its result.
    pub fn of(action: &str, observation: &str) -> Self {
        let (action, output) = (Action::parse(action), Output::new(observation));
        let outcome = Outcome::of(&action, &output);
        let causes = cause::of_step(&action, &output, &outcome);
        let (error, start) = (outcome.error(), output.start());
        let succeeded = causes.is_empty()
            && action != Action::Message
            && !has_failure_status(start)
            && !did_not_finish(start)
            && !awaits_input(observation);
        let has_failed = error.is_some() || !causes.is_empty();
        let (stated, lookup_tags) =
            if has_failed { (output.stated().to_vec(), output.lookup_tags()) } else { Default::default() };
        let is_doubtful = succeeded
            && action.commands().iter().any(|command| command.hides_status)
            && (!output.stated().is_empty() || has_complaint(observation));
        Self { action, error, causes, stated, lookup_tags, succeeded, is_doubtful }
    }

    /// Whether its exit status shows that every program in it succeeded.
    pub fn passed(&self) -> bool {
        self.succeeded && !self.action.commands().iter().any(|command| command.hides_status && runs_program(command))
    }

    /// Whether it tried again what the action `failed` tried, and shows that the error is gone.
    ///
    /// It shows that by its exit status, or by the same filter that displayed the error.
    pub fn got_past(&self, failed: &str) -> bool {
        let is_shown = match (&Action::parse(failed), &self.action) {
            (Action::Call(failed), Action::Call(retry)) => same_call(failed, retry, ""),
            (failed, later) => failed_command(failed.commands(), "").is_some_and(|goal| {
                let retry = later.commands().iter().rfind(|command| same_command(goal, command, ""));
                retry.is_some_and(|retry| shows_error_gone(goal, retry, self.is_doubtful))
            }),
        };
        self.succeeded && is_shown
    }

    /// Whether the last program that it ran tried again what the action `failed` tried. Otherwise an error in its
    /// output may have come before a remedy in the same script.
    pub fn ends_with_retry(&self, failed: &str) -> bool {
        match (&Action::parse(failed), &self.action) {
            (Action::Call(failed), Action::Call(retry)) => same_call(failed, retry, ""),
            (failed, later) => {
                let [goal, last] = [failed, later].map(|action| failed_command(action.commands(), ""));
                goal.zip(last).is_some_and(|(goal, last)| same_command(goal, last, ""))
            }
        }
    }
}

/// The causes of a step's failure, the main one first. Empty if the step did not fail, or gave no reason.
///
/// Unlike [`crate::failure`], this sees through a pipe that hides a linter's status, and reads any human language.
pub fn causes(action: &str, observation: &str) -> Vec<Cause> {
    Analysis::of(action, observation).causes
}

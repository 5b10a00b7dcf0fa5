//! A step, parsed once for everything that needs its errors.

use crate::action::Action;
use crate::cause::{self, Cause};
use crate::outcome::{Outcome, did_not_finish, has_failure_status};
use crate::signature::{ErrorSignature, Output};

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
    /// Whether it finished without an error.
    pub succeeded: bool,
}

impl Analysis {
    /// Parses a step's action and its result.
    pub fn of(action: &str, observation: &str) -> Self {
        let (action, output) = (Action::parse(action), Output::new(observation));
        let outcome = Outcome::of(&action, &output);
        let causes = cause::of_step(&action, &output, &outcome);
        let (error, start) = (outcome.error(), output.start());
        let succeeded =
            causes.is_empty() && action != Action::Message && !has_failure_status(start) && !did_not_finish(start);
        let has_failed = error.is_some() || !causes.is_empty();
        let (stated, lookup_tags) =
            if has_failed { (output.stated().to_vec(), output.lookup_tags()) } else { Default::default() };
        Self { action, error, causes, stated, lookup_tags, succeeded }
    }
}

/// The causes of a step's failure, the main one first. Empty if the step did not fail, or gave no reason.
///
/// Unlike [`crate::failure`], this sees through a pipe that hides a linter's status, and reads any human language.
pub fn causes(action: &str, observation: &str) -> Vec<Cause> {
    Analysis::of(action, observation).causes
}

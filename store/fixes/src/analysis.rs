//! A step, parsed once for everything that needs its errors.

use crate::action::Action;
use crate::cause::{self, Cause};
use crate::goal::{failed_command, runs_program, same_command};
use crate::outcome::{Outcome, awaits_input, did_not_finish, has_complaint};
use crate::retry::{Goal, Retry};
use crate::signature::{ErrorSignature, Output};
use crate::status::has_failure_status;
use crate::tool_error::ToolError;

/// What a step did, how it ended, and the tags under which lessons about its errors may be stored.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Analysis {
    /// The step's action as it was written. Empty if only the output is known.
    pub command: String,
    pub(crate) action: Action,
    /// The result of [`crate::failure`]. Absent if only a cause was recognised, such as a lint rule behind a pipe.
    pub error: Option<ErrorSignature>,
    /// The result of [`crate::causes`].
    pub causes: Vec<Cause>,
    /// [`ErrorSignature::all`] of the output. Empty if the step did not fail.
    pub stated: Vec<ErrorSignature>,
    /// [`crate::lookup_tags`] of the output. Empty if the step did not fail.
    pub lookup_tags: Vec<String>,
    /// The tags of the causes, followed by the lookup tags.
    pub tags: Vec<String>,
    /// The tool's own message. Absent if the step did not fail, or ran a shell command.
    pub tool_error: Option<ToolError>,
    /// Whether it finished, and no error was seen. A pipe or a script may have hidden one: see [`Self::passed`].
    pub succeeded: bool,
    /// Whether a status is hidden, and the output has what may be an error.
    pub(crate) is_doubtful: bool,
}

impl Analysis {
    /// Parses a step's action and its result.
    pub fn of(action: &str, observation: &str) -> Self {
        let command = action.to_owned();
        let action = Action::parse(action);
        let output = Output::new(observation);
        let outcome = Outcome::of(&action, &output);
        let causes = cause::of_step(&action, &output, &outcome);
        let succeeded = causes.is_empty()
            && action != Action::Message
            && !has_failure_status(output.start())
            && !did_not_finish(output.start())
            && !output.is_refusal()
            && !awaits_input(observation);
        let is_doubtful = succeeded
            && action.commands().iter().any(|command| command.hides_status)
            && (!output.stated().is_empty() || has_complaint(observation));
        let step = Self { command, action, succeeded, is_doubtful, ..Self::new(outcome.error(), causes) };
        if step.has_failed() { step.with_errors_of(&output) } else { step }
    }

    /// Like [`Self::of`], but `None` if the step did not fail.
    pub fn of_failure(action: &str, observation: &str) -> Option<Self> {
        Some(Self::of(action, observation)).filter(Self::has_failed)
    }

    /// Parses the output of an unknown command that is known to have failed.
    pub fn of_output(output: &str) -> Self {
        let output = Output::new(output);
        Self::new(output.stated().first().cloned(), cause::of_output(&output)).with_errors_of(&output)
    }

    /// Like [`Self::of_output`], for a text that may quote an error. `None` if no line clearly states one.
    pub fn of_prompt(text: &str) -> Option<Self> {
        ErrorSignature::of(text).map(|_| Self::of_output(text))
    }

    fn new(error: Option<ErrorSignature>, causes: Vec<Cause>) -> Self {
        Self {
            command: String::new(),
            action: Action::Message,
            error,
            causes,
            stated: Vec::new(),
            lookup_tags: Vec::new(),
            tags: Vec::new(),
            tool_error: None,
            succeeded: false,
            is_doubtful: false,
        }
    }

    fn with_errors_of(self, output: &Output<'_>) -> Self {
        let lookup_tags = output.lookup_tags();
        let cause_tags = self.causes.iter().flat_map(Cause::tags).map(str::to_owned);
        let tags = cause_tags.chain(lookup_tags.iter().cloned()).collect();
        let tool_error = ToolError::of_action(&self.action, output.text);
        Self { stated: output.stated().to_vec(), lookup_tags, tags, tool_error, ..self }
    }

    /// Whether an error or a cause was found. A step that was interrupted has neither failed nor succeeded.
    pub fn has_failed(&self) -> bool {
        self.error.is_some() || !self.causes.is_empty()
    }

    /// This analysis, if the step [has failed](Self::has_failed).
    pub fn as_failure(&self) -> Option<&Self> {
        self.has_failed().then_some(self)
    }

    /// Narrows `error`, `causes` and `tags` to one of the causes. A lesson for another cause does not answer this one.
    #[must_use]
    pub fn about(&self, cause: &Cause) -> Self {
        if self.causes.len() <= 1 {
            return self.clone();
        }
        let error = self.error.clone().filter(|error| error.tag() == cause.exact_tag);
        let tags = cause.tags().map(str::to_owned).chain(error.iter().flat_map(ErrorSignature::tags)).collect();
        let tool_error = error.as_ref().and(self.tool_error.clone());
        Self { error, causes: vec![cause.clone()], tags, tool_error, ..self.clone() }
    }

    /// Whether its exit status shows that every program in it succeeded.
    pub fn passed(&self) -> bool {
        self.succeeded && !self.action.commands().iter().any(|command| command.hides_status && runs_program(command))
    }

    /// Whether it tried again what the action `failed` tried, and shows that the error is gone.
    ///
    /// It shows that by its exit status, or by the same filter that displayed the error.
    pub fn got_past(&self, failed: &str) -> bool {
        let failed = Action::parse(failed);
        self.succeeded
            && Retry::find(&failed, &self.action).is_some_and(|retry| retry.is_conclusive("", self.is_doubtful))
    }

    /// Whether the last program that it ran tried again what the action `failed` tried. Otherwise an error in its
    /// output may have come before a remedy in the same script.
    pub fn ends_with_retry(&self, failed: &str) -> bool {
        let failed = Action::parse(failed);
        match Goal::of(&failed, "") {
            Some(Goal::Command(goal)) => {
                failed_command(self.action.commands(), "").is_some_and(|last| same_command(goal, last, ""))
            }
            _ => Retry::find(&failed, &self.action).is_some(),
        }
    }
}

/// The causes of a step's failure, the main one first. Empty if the step did not fail, or gave no reason.
///
/// Unlike [`crate::failure`], this sees through a pipe that hides a linter's status, and reads any human language.
pub fn causes(action: &str, observation: &str) -> Vec<Cause> {
    Analysis::of(action, observation).causes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{causes_in, error_tag, lookup_tags};

    const LINK_ERROR: &str = "area.c:(.text+0x1d): undefined reference to `sqrt'";

    #[test]
    fn only_a_failed_step_has_tags() {
        let failed = Analysis::of("cc area.c", &format!("<returncode>1</returncode>\n{LINK_ERROR}"));
        assert_eq!(failed.command, "cc area.c");
        assert_eq!(failed.tags.first(), Some(&ErrorSignature::of(LINK_ERROR).unwrap().tag()));
        assert!(Analysis::of("cat build.log", LINK_ERROR).tags.is_empty());
        assert!(Analysis::of_failure("cat build.log", LINK_ERROR).is_none());
    }

    #[test]
    fn an_output_has_the_tags_of_its_causes_and_then_its_lookup_tags() {
        let causes = causes_in(LINK_ERROR);
        let mut expected: Vec<String> = causes.iter().flat_map(Cause::tags).map(str::to_owned).collect();
        expected.extend(lookup_tags(LINK_ERROR));
        assert!(!expected.is_empty());
        assert_eq!(Analysis::of_output(LINK_ERROR).tags, expected);
    }

    #[test]
    fn a_prompt_is_analysed_only_if_it_states_an_error() {
        assert!(Analysis::of_prompt("Build the program").is_none());
        assert!(Analysis::of_prompt(&format!("Fix this:\n{LINK_ERROR}")).is_some());
    }

    #[test]
    fn narrowing_to_one_cause_drops_the_tags_of_the_others() {
        let both = Analysis::of_output("a.py:1:8: F401 unused import\na.py:9:1: E302 expected 2 blank lines");
        assert_eq!(both.causes.len(), 2);
        assert_eq!(both.about(&both.causes[1]).tags, [error_tag::lint_rule("E302")]);
    }
}

//! Decides which errors of a failed step are counted, and under which key. `scan` and the statistics agree on both.

use folklore_fixes::{Analysis, Cause, CauseKind, ErrorSignature, ToolKind, causes_in};
use folklore_protocol::canonical::shorten;
use folklore_store::run::clean;

use crate::{
    api::ErrorExample,
    privacy::sanitize::{redacted, without_markers},
};

const MAX_LINE_BYTES: usize = 300;
const MAX_COMMAND_BYTES: usize = 200;
/// A longer fix is left out, because part of one would mislead.
const MAX_FIX_BYTES: usize = 300;

/// One occurrence of an error. Its texts are redacted.
pub(super) struct Failure {
    /// The [`Cause::id`] under which it is counted.
    pub cause: String,
    pub example: ErrorExample,
}

impl Failure {
    /// An error of which only the line is known.
    pub fn of_signature(error: &ErrorSignature) -> Self {
        let example = ErrorExample::new(error.tag(), error.line());
        Self { cause: cause_of(&example), example }
    }

    /// The errors of a step. A failing test is known by its line, and a slip counts only if it has an error line.
    pub fn of_step(analysis: &Analysis) -> Vec<Self> {
        let is_counted = |cause: &&Cause| match cause.kind {
            CauseKind::FailedCheck => false,
            CauseKind::Slip => analysis.error.is_some(),
            _ => true,
        };
        let of_cause = |cause: &Cause| Self { cause: cause.id().to_owned(), example: ErrorExample::of(cause) };
        let failures: Vec<_> = independent(&analysis.causes).filter(is_counted).map(of_cause).collect();
        if failures.is_empty() { analysis.error.iter().map(Self::of_signature).collect() } else { failures }
    }
}

/// The first cause and all lint rules. Further error lines mostly follow from the first.
pub(crate) fn independent(causes: &[Cause]) -> impl Iterator<Item = &Cause> {
    causes.iter().enumerate().filter(|(n, cause)| *n == 0 || cause.kind == CauseKind::LintRule).map(|(_, cause)| cause)
}

/// The key of an error whose step is not known.
pub(super) fn cause_of(example: &ErrorExample) -> String {
    causes_in(&example.line).first().map_or(example.tag.as_str(), Cause::id).to_owned()
}

/// The tool that an action calls. `None` for a shell command.
pub(crate) fn tool_name(action: &str) -> Option<&str> {
    action.split_once(' ').filter(|(_, arguments)| arguments.starts_with("{\"")).map(|(tool, _)| tool)
}

impl ErrorExample {
    pub(super) fn new(tag: String, line: &str) -> Self {
        Self { tag, line: shorten(line, MAX_LINE_BYTES), command: None, fix: None }
    }

    pub(crate) fn of(cause: &Cause) -> Self {
        let line = if cause.kind == CauseKind::LintRule { &cause.text } else { &cause.line };
        Self::new(cause.exact_tag.clone(), line)
    }

    /// Adds the masked action that failed. A tool's arguments and an edit mostly hold the contents of files, so only
    /// the name of the tool is kept, and nothing of a shell command that edits.
    pub(crate) fn with_command(self, action: &str) -> Self {
        let command = match tool_name(action) {
            Some(tool) => Some(tool),
            None if ToolKind::of_action(action) == ToolKind::Edit => None,
            None => Some(action),
        };
        Self { command: command.map(|command| shorten(&without_markers(command), MAX_COMMAND_BYTES)), ..self }
    }

    /// Adds the masked commands that got past the error, one on each line.
    pub(crate) fn with_fix(self, commands: &str) -> Self {
        let fix = without_markers(commands);
        Self { fix: (fix.len() <= MAX_FIX_BYTES).then_some(fix), ..self }
    }

    /// An example from a client, redacted and within the limits.
    pub(super) fn sanitized(self) -> Self {
        let sanitize = |text: &str| redacted(&clean(text));
        let mut example = Self::new(self.tag, &sanitize(&self.line));
        if let Some(command) = self.command {
            example.command = Some(shorten(&sanitize(&command), MAX_COMMAND_BYTES));
        }
        match self.fix {
            Some(fix) => example.with_fix(&sanitize(&fix)),
            None => example,
        }
    }

    /// Orders examples by how much they tell: a fix counts for more than a command.
    pub(crate) fn detail(&self) -> (bool, bool) {
        (self.fix.is_some(), self.command.is_some())
    }
}

//! The example that the statistics keep of an error: redacted, and within size limits.

use folklore_fixes::{Cause, CauseKind, ToolKind};
use folklore_protocol::canonical::shorten;
use folklore_store::run::clean;

use crate::{
    api::ErrorExample,
    privacy::sanitize::{redacted, without_markers},
};

const MAX_LINE_BYTES: usize = 300;
const MAX_TOOL_BYTES: usize = 128;
const MAX_COMMAND_BYTES: usize = 200;
/// A longer fix is left out, because part of one would mislead.
const MAX_FIX_BYTES: usize = 300;

/// The tool that an action calls. `None` for a shell command.
pub(crate) fn tool_name(action: &str) -> Option<&str> {
    action.split_once(' ').filter(|(_, arguments)| arguments.starts_with("{\"")).map(|(tool, _)| tool)
}

/// Like [`tool_name`], redacted for the statistics. A call without arguments names its tool too.
pub(in crate::stats) fn failed_tool(action: &str) -> Option<String> {
    let name = tool_name(action).or(action.strip_suffix(" {}"))?;
    // A message's action begins with a word and a colon.
    let is_name =
        !name.is_empty() && !name.ends_with(':') && name.chars().all(|c| c.is_alphanumeric() || "_-.:/".contains(c));
    (is_name && name.len() <= MAX_TOOL_BYTES).then(|| redacted(name))
}

impl ErrorExample {
    pub(in crate::stats) fn new(tag: String, line: &str) -> Self {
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
    pub(in crate::stats) fn sanitized(self) -> Self {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_names_its_tool_and_a_shell_command_does_not() {
        for (action, tool) in [
            (r#"crm.get_order {"id":7}"#, Some("crm.get_order")),
            ("list_tables {}", Some("list_tables")),
            ("cargo build", None),
            ("ls | xargs -I {} wc {}", None),
            ("mkdir {src,tests}", None),
            (r#"respond: {"id":7} and more"#, None),
        ] {
            assert_eq!(failed_tool(action).as_deref(), tool, "{action}");
        }
    }
}

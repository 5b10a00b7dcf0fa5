//! The example that the statistics keep of an error: redacted, and within size limits.

use folklore_api::ErrorExample;
use folklore_fixes::{Cause, CauseKind, ToolKind};
use folklore_privacy::{redacted, without_markers};
use folklore_protocol::canonical::shorten;
use folklore_store::run::clean;

const MAX_LINE_BYTES: usize = 300;
const MAX_TOOL_BYTES: usize = 128;
const MAX_COMMAND_BYTES: usize = 200;
/// A longer fix is left out, because part of one would mislead.
const MAX_FIX_BYTES: usize = 300;

/// The tool that an action calls. `None` for a shell command.
pub fn tool_name(action: &str) -> Option<&str> {
    action.split_once(' ').filter(|(_, arguments)| arguments.starts_with("{\"")).map(|(tool, _)| tool)
}

/// Like [`tool_name`], redacted for the statistics. A call without arguments names its tool too.
pub(crate) fn failed_tool(action: &str) -> Option<String> {
    let name = tool_name(action).or(action.strip_suffix(" {}"))?;
    // A message's action begins with a word and a colon.
    let is_name =
        !name.is_empty() && !name.ends_with(':') && name.chars().all(|c| c.is_alphanumeric() || "_-.:/".contains(c));
    (is_name && name.len() <= MAX_TOOL_BYTES).then(|| redacted(name))
}

pub(crate) fn error_example(tag: String, line: &str) -> ErrorExample {
    ErrorExample { tag, line: shorten(line, MAX_LINE_BYTES), command: None, fix: None }
}

pub fn example_of(cause: &Cause) -> ErrorExample {
    let line = if cause.kind == CauseKind::LintRule { &cause.text } else { &cause.line };
    error_example(cause.exact_tag.clone(), line)
}

/// Adds the masked action that failed. A tool's arguments and an edit mostly hold the contents of files, so only
/// the name of the tool is kept, and nothing of a shell command that edits.
pub fn with_command(example: ErrorExample, action: &str) -> ErrorExample {
    let command = match tool_name(action) {
        Some(tool) => Some(tool),
        None if ToolKind::of_action(action) == ToolKind::Edit => None,
        None => Some(action),
    };
    ErrorExample { command: command.map(|command| shorten(&without_markers(command), MAX_COMMAND_BYTES)), ..example }
}

/// Adds the masked commands that got past the error, one on each line.
pub fn with_fix(example: ErrorExample, commands: &str) -> ErrorExample {
    let fix = without_markers(commands);
    ErrorExample { fix: (fix.len() <= MAX_FIX_BYTES).then_some(fix), ..example }
}

/// An example from a client, redacted and within the limits.
pub(crate) fn sanitized_example(given: ErrorExample) -> ErrorExample {
    let sanitize = |text: &str| redacted(&clean(text));
    let mut example = error_example(given.tag, &sanitize(&given.line));
    if let Some(command) = given.command {
        example.command = Some(shorten(&sanitize(&command), MAX_COMMAND_BYTES));
    }
    match given.fix {
        Some(fix) => with_fix(example, &sanitize(&fix)),
        None => example,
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

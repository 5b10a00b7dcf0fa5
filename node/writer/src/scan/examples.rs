//! Turns the steps around a failure into an example that may be stored, and quoted to an agent.

use std::path::PathBuf;

use folklore_api::ErrorExample;
use folklore_fixes::{Cause, ToolKind};
use folklore_privacy::{redact_step, without_markers};
use folklore_stats::{example_of, tool_name, with_command, with_fix};
use folklore_store::run::{Step, clean};
use folklore_workspace::touches_excluded_folder;
use serde_json::Value;

/// An example, and where it comes from.
#[derive(Clone)]
pub(super) struct Example {
    pub texts: ErrorExample,
    /// The key of its run, whose erasure removes it.
    pub task_key: String,
}

impl Example {
    /// Keeps the example that tells more, or else the one with the shorter command, which has less of one task in it.
    pub fn keep_better(&mut self, other: Self) {
        let rank = |texts: &ErrorExample| {
            let bytes: usize = texts.command.iter().chain(&texts.fix).map(String::len).sum();
            (texts.detail(), std::cmp::Reverse(bytes))
        };
        if rank(&other.texts) > rank(&self.texts) {
            *self = other;
        }
    }
}

/// The run that examples are taken from.
pub(super) struct Examples<'a> {
    pub task_key: &'a str,
    /// The folder in which it started, if that is on this machine.
    pub folder: Option<&'a PathBuf>,
}

impl Examples<'_> {
    /// `fix` has the steps that got past the error. `None` if the failure concerns an excluded folder.
    pub fn of(&self, cause: &Cause, failed: &Step, fix: &[&Step]) -> Option<Example> {
        if self.is_excluded(failed) {
            return None;
        }
        let mut texts = with_command(example_of(cause), &masked(&failed.action, "").0);
        texts.line = without_markers(&texts.line);
        let is_quotable = |step: &&Step| {
            tool_name(&step.action).is_none()
                && ToolKind::of_action(&step.action) != ToolKind::Edit
                && !self.is_excluded(step)
        };
        if !fix.is_empty() && fix.iter().all(is_quotable) {
            let commands: Vec<_> = fix.iter().map(|step| masked(&step.action, "").0).collect();
            texts = with_fix(texts, &commands.join("\n"));
        }
        Some(Example { texts, task_key: self.task_key.to_owned() })
    }

    fn is_excluded(&self, step: &Step) -> bool {
        let action = Value::from(step.action.as_str());
        self.folder.is_some_and(|folder| touches_excluded_folder(std::slice::from_ref(folder), &action, ""))
    }
}

/// An action and its output without private values, as hooks store them.
pub(super) fn masked(action: &str, output: &str) -> (String, String) {
    let mut action = clean(action);
    let mut output = clean(output);
    redact_step(&mut action, &mut output, None);
    (action, output)
}

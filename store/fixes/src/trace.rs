//! A run's steps, parsed, and what they show of the files that the agent wrote.

use crate::action::Action;
use crate::edit::{Change, Edit, edits, is_config};
use crate::goal::{runs_program, runs_tests};
use crate::outcome::Outcome;
use crate::shell::Command;
use crate::signature::Output;
use crate::step::Step;
use crate::text::{basename, is_scratch};

/// The path of a script is looked for among this many words of a command.
const MAX_LAUNCH_WORDS: usize = 6;

pub(crate) struct ParsedStep<'a> {
    pub raw: Step<'a>,
    pub action: Action,
    pub outcome: Outcome,
    /// The file changes that took effect.
    pub edits: Vec<Edit>,
}

pub(crate) struct Trace<'a> {
    pub task: &'a str,
    pub steps: Vec<ParsedStep<'a>>,
}

impl<'a> Trace<'a> {
    pub fn new(task: &'a str, steps: &[Step<'a>]) -> Self {
        let parse = |raw: &Step<'a>| {
            let action = Action::parse(raw.action);
            let outcome = Outcome::of(&action, &Output::new(raw.observation));
            // In "write a script, then run it", the failure belongs to the second command.
            let took_effect = outcome == Outcome::Succeeded || action.commands().len() > 1;
            let edits = if took_effect { edits(&action) } else { Vec::new() };
            ParsedStep { raw: *raw, action, outcome, edits }
        };
        Self { task, steps: steps.iter().map(parse).collect() }
    }

    /// The edits up to and including step `at`.
    pub fn edits_until(&self, at: usize) -> impl Iterator<Item = &Edit> {
        self.steps[..=at].iter().flat_map(|step| &step.edits)
    }

    /// The content of a file after step `at`, if the agent wrote it. Insertions without an anchor go to the end.
    pub fn content(&self, path: &str, at: usize) -> Option<String> {
        let mut content: Option<String> = None;
        for edit in self.edits_until(at).filter(|edit| edit.is_of(path)) {
            match (&edit.change, &mut content) {
                (Change::Write(text), _) => content = Some(text.clone()),
                (Change::Replace { old, new }, Some(text)) if !old.is_empty() && text.contains(old) => {
                    *text = text.replacen(old, new, 1);
                }
                (Change::Replace { new, .. }, Some(text)) => text.extend(["\n", new]),
                (Change::Replace { .. } | Change::Opaque, _) => {}
            }
        }
        content
    }

    /// Whether the agent created the file by step `at`: it wrote all of it, and had not met the file before.
    pub fn created(&self, path: &str, at: usize) -> bool {
        let writes = |edit: &Edit| edit.is_of(path) && matches!(edit.change, Change::Write(_));
        let Some(first) = self.steps[..=at].iter().position(|step| step.edits.iter().any(writes)) else { return false };
        let name = if path.starts_with('/') { basename(path) } else { path };
        !self.steps[..first].iter().any(|step| step.edits.is_empty() && step.raw.action.contains(name))
    }

    /// The file of the agent's own that a command of step `at` runs.
    pub fn script_path<'c>(&self, command: &'c Command, at: usize) -> Option<&'c str> {
        if !runs_program(command) {
            return None;
        }
        command.argv().take(MAX_LAUNCH_WORDS).find(|word| {
            word.contains('.')
                && !is_config(word)
                && (!runs_tests(command) || is_scratch(word))
                && self.created(word, at)
        })
    }

    /// The source of the agent's own script that a command of step `at` runs, inline or from a file.
    pub fn script(&self, command: &Command, at: usize) -> Option<String> {
        command.inline_script().map(str::to_owned).or_else(|| self.content(self.script_path(command, at)?, at))
    }
}

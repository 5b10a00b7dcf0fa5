//! Finds the part of a system message that holds a call's task.
//!
//! Most system messages are the operator's standing instructions, which must not bring up lessons or be recorded. But
//! some programs fill each task into theirs, and always send the same prompt.

use std::collections::{HashMap, HashSet};

use folklore_formats::task::is_cue;

use super::history::{Mark, hash};

const MAX_TEMPLATES: usize = 4_096;
/// A system message with more lines is not compared with others.
const MAX_LINES: usize = 512;
/// A longer prompt is a task by itself.
const MAX_PROMPT_BYTES: usize = 200;
/// System messages that begin with this many equal letters are taken for one program's.
const OPENING_LETTERS: usize = 24;

/// A system message, divided by lines.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct SystemTask {
    pub task: String,
    pub instructions: String,
}

/// For each short prompt of a program, the lines that all its system messages have had.
#[derive(Default)]
pub(super) struct Templates(HashMap<Mark, HashSet<Mark>>);

impl Templates {
    /// Notes a conversation's first call. `None` if all of its task is in `prompt`.
    pub fn task_in(&mut self, caller: &str, system: &str, prompt: &str) -> Option<SystemTask> {
        if system.trim().is_empty() || prompt.len() > MAX_PROMPT_BYTES {
            return None;
        }
        let whole = || is_cue(prompt).then(|| SystemTask { task: system.to_owned(), instructions: String::new() });
        self.varying_lines(caller, system, prompt).or_else(whole)
    }

    fn varying_lines(&mut self, caller: &str, system: &str, prompt: &str) -> Option<SystemTask> {
        if system.lines().count() > MAX_LINES {
            return None;
        }
        if self.0.len() >= MAX_TEMPLATES {
            self.0.clear();
        }
        let mark = |line: &str| hash("line", [line]);
        let lines: HashSet<Mark> = system.lines().map(mark).collect();
        let opening: String = system
            .lines()
            .find(|line| !line.trim().is_empty())?
            .chars()
            .filter(|it| it.is_alphabetic())
            .take(OPENING_LETTERS)
            .collect();
        let common = self.0.entry(hash("template", [caller, prompt, &opening])).or_insert_with(|| lines.clone());
        common.retain(|line| lines.contains(line));
        let (instructions, task): (Vec<_>, Vec<_>) = system.lines().partition(|line| common.contains(&mark(line)));
        (!task.is_empty()).then(|| SystemTask { task: task.join("\n"), instructions: instructions.join("\n") })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_task_is_in_the_system_message_if_the_prompt_cannot_hold_it() {
        let mut templates = Templates::default();
        for (system, prompt, expected) in [
            ("Be brief.\nA late parcel", "Go.", Some("Be brief.\nA late parcel")),
            ("Be brief.\nA lost card", "Go.", Some("A lost card")),
            ("Be brief.\nA late parcel", "Go.", Some("A late parcel")),
            ("Be brief.\nA late parcel", "Los!", None),
            ("Be brief.\nA lost card", "Los!", Some("A lost card")),
            ("You plan.", "Refund order 1.", None),
            ("You plan.", "Refund order 1.", None),
            ("You check.", "Refund order 1.", None),
        ] {
            let task = templates.task_in("caller", system, prompt).map(|found| found.task);
            assert_eq!(task.as_deref(), expected, "{system}: {prompt}");
        }
    }
}

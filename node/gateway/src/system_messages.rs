//! Finds the part of a system message that holds a call's task.
//!
//! Most system messages are the operator's standing instructions, which must not bring up lessons or be recorded. But
//! some programs fill each task into theirs, and always send the same prompt.

use std::sync::Arc;

use folklore_formats::task::is_cue;
use folklore_store::{example::Template, memo::Memo};
use parking_lot::Mutex;

const MAX_PROGRAMS: usize = 1_024;
/// A longer system message is not compared with others.
const MAX_SYSTEM_BYTES: usize = 64 * 1024;
/// A longer prompt is a task by itself.
const MAX_PROMPT_BYTES: usize = 200;
/// System messages that begin with this many equal letters are taken for one program's.
const OPENING_LETTERS: usize = 24;

/// A system message, divided by lines.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct SystemTask {
    pub task: String,
    pub instructions: String,
}

/// For each short prompt of a program, the text that all its system messages have had. It is kept in memory only.
pub(crate) struct SystemMessages(Memo<blake3::Hash, Arc<Mutex<Template>>>);

impl Default for SystemMessages {
    fn default() -> Self {
        Self(Memo::new(MAX_PROGRAMS))
    }
}

impl SystemMessages {
    /// Notes a conversation's first call. `None` if all of its task is in `prompt`.
    pub fn task_in(&self, caller: &str, system: &str, prompt: &str) -> Option<SystemTask> {
        if system.trim().is_empty() || prompt.len() > MAX_PROMPT_BYTES {
            return None;
        }
        let whole = || is_cue(prompt).then(|| SystemTask { task: system.to_owned(), instructions: String::new() });
        self.varying_lines(caller, system, prompt).or_else(whole)
    }

    fn varying_lines(&self, caller: &str, system: &str, prompt: &str) -> Option<SystemTask> {
        if system.len() > MAX_SYSTEM_BYTES {
            return None;
        }
        let first_line = system.trim_start().lines().next()?;
        let opening: String = first_line.chars().filter(|it| it.is_alphabetic()).take(OPENING_LETTERS).collect();
        let program = blake3::hash([caller, prompt, &opening].join("\0").as_bytes());
        let fixed = self.0.get_or_compute(program, || Arc::new(Mutex::new(Template::whole(system))));
        let mut fixed = fixed.lock();
        fixed.keep_shared(system);
        // A value keeps the label on its line, by which redaction knows it.
        let (instructions, task): (Vec<_>, Vec<_>) = system.lines().partition(|line| fixed.varying(line).is_empty());
        (!task.is_empty()).then(|| SystemTask { task: task.join("\n"), instructions: instructions.join("\n") })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_task_is_in_the_system_message_if_the_prompt_cannot_hold_it() {
        let messages = SystemMessages::default();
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
            let task = messages.task_in("caller", system, prompt).map(|found| found.task);
            assert_eq!(task.as_deref(), expected, "{system}: {prompt}");
        }
    }
}

//! The operand that a command got from its task, which the next task will replace by another.

use crate::action::Action;
use crate::fix::{Instruction, Repair};
use crate::goal::installs;
use crate::text::{among, has_extension, mentions, replace_word};

/// Words that a task and a command share because they name the action, not its object.
const SUBCOMMANDS: &str = "build test tests check lint format fmt install push pull commit merge rebase run start \
    stop deploy publish release migrate update upgrade apply plan init status sync clean up dev typecheck verify";

/// The last operand of a failed command, where the task names it, or the subject of a failed tool call.
#[derive(Clone, Copy)]
pub(crate) struct TaskInput<'a>(pub &'a str);

impl<'a> TaskInput<'a> {
    pub fn of(repair: &Repair<'a>) -> Option<Self> {
        let (failed, retry) = (repair.failed.command?, repair.retry.command?);
        let word = failed.operands().last()?;
        let is_program = failed.argv().zip(failed.argv().skip(1)).any(|(a, b)| b == word && among(a, "-m run npx"));
        let is_input = word.len() > 1
            && mentions(repair.trace.task, word)
            && retry.operands().any(|kept| kept.contains(word) || kept.eq_ignore_ascii_case(word))
            && !among(word, SUBCOMMANDS)
            && !is_program
            && !installs(failed);
        is_input.then_some(Self(word))
    }

    /// An argument that the error repeats, if the whole fix is to call other tools on it first.
    pub fn of_call(repair: &Repair<'a>, fix: &[Instruction]) -> Option<Self> {
        let steps = &repair.trace.steps[repair.failed.at..=repair.retry.at];
        let (Action::Call(failed), [Instruction { calls, clause, .. }]) = (&steps[0].action, fix) else { return None };
        let text = &clause.to_string();
        let gets = |tool: &String, value: &str| {
            steps[1..].iter().any(|step| {
                matches!(&step.action, Action::Call(call) if call.name == *tool && call.arguments.values().any(|it| it == value))
            })
        };
        let mut values = failed.arguments.values().filter_map(|value| value.as_str());
        let is_subject = |value: &&str| {
            !calls.is_empty()
                && !mentions(text, value)
                && repair.error.names().any(|name| name == *value)
                && calls.iter().chain([&failed.name]).all(|tool| gets(tool, value))
        };
        values.find(is_subject).map(Self)
    }

    /// `text` with a placeholder for the input.
    pub fn hide(self, text: &str) -> String {
        replace_word(text, self.0, if has_extension(self.0) { "<file>" } else { "<name>" })
    }
}

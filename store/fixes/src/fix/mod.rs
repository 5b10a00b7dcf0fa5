//! Reduces what changed between a failure and a later attempt to the smallest fix.

mod call;
mod clause;
mod command;
mod confounder;
mod diff;
mod file;
mod origin;
mod remedy;
mod setup;
mod transfer;

pub(crate) use clause::{Clause, Verb};
pub(crate) use diff::is_import;
pub(crate) use origin::is_unprompted;
pub(crate) use setup::install;

use crate::action::Action;
use crate::goal::installs;
use crate::outcome::{Outcome, is_failed_check};
use crate::shell::Command;
use crate::signature::ErrorSignature;
use crate::text::mentions;
use crate::trace::{ParsedStep, Trace};

/// A different command that comes more steps after the failure has another purpose.
const MAX_COMMAND_DISTANCE: usize = 8;

/// One try at a goal.
#[derive(Clone, Copy)]
pub(crate) struct Attempt<'a> {
    /// The step's index.
    pub at: usize,
    /// The command within the step. `None` for a tool call.
    pub command: Option<&'a Command>,
}

/// Whether an attempt ran to its end, or as far as the bug that the task is about.
pub(crate) fn reached_goal(trace: &Trace<'_>, attempt: Attempt<'_>) -> bool {
    match &trace.steps[attempt.at].outcome {
        Outcome::Succeeded => true,
        Outcome::Failed(error) => attempt.command.is_some() && (is_failed_check(error) || error.occurs_in(trace.task)),
        Outcome::Unknown => false,
    }
}

/// A failure and the attempts that got past it, in which the rules look for a fix.
pub(crate) struct Repair<'a> {
    pub trace: &'a Trace<'a>,
    pub error: &'a ErrorSignature,
    pub failed: Attempt<'a>,
    /// The attempt whose changes are examined.
    pub retry: Attempt<'a>,
    /// The last attempt. A change that was undone by then is no fix.
    pub last: Attempt<'a>,
}

impl Repair<'_> {
    /// The failed step's whole output.
    pub fn output(&self) -> &str {
        self.trace.steps[self.failed.at].raw.observation
    }

    /// All commands of an attempt's step.
    pub fn commands(&self, attempt: Attempt<'_>) -> &[Command] {
        self.trace.steps[attempt.at].action.commands()
    }

    /// Whether the output recommends `word`. A usage listing or a build log that merely contains it does not.
    pub fn suggests(&self, word: &str) -> bool {
        let cue =
            regex!(r"(?i)\b(use|(re-?)?(try|run)|mean|add|pass(ing)?|specify|requires?|hint|tip|help:|instead)\b");
        let lines: Vec<&str> = self.output().lines().filter(|line| !line.trim().is_empty()).collect();
        let is_listing = |line: &str| regex!(r"^\s+-\S.*  \w|^#[0-9]|^Step [0-9]").is_match(line);
        mentions(self.error.line(), word)
            || lines.windows(2).any(|pair| {
                mentions(pair[1], word) && !is_listing(pair[1]) && pair.iter().any(|line| cue.is_match(line))
            })
    }

    /// Whether the retry came within `steps` steps, with no turn of the user, who may have changed something unseen.
    fn is_within(&self, steps: usize) -> bool {
        self.steps().len() <= steps && !self.has_user_turn()
    }

    fn has_user_turn(&self) -> bool {
        self.steps().iter().any(|step| step.action == Action::Message && !step.raw.observation.is_empty())
    }

    /// Whether failure and retry form a controlled experiment: one short command each, within `steps` steps.
    ///
    /// A change that the error neither names nor usually calls for is believed only then.
    fn is_controlled(&self, steps: usize) -> bool {
        let is_short = |command: &Command| command.words.len() <= 8 && command.display().len() <= 100;
        self.is_within(steps)
            && self.has_few_commands()
            && [self.failed, self.retry].iter().all(|attempt| attempt.command.is_none_or(is_short))
    }

    fn has_few_commands(&self) -> bool {
        [self.failed, self.retry].iter().all(|attempt| self.commands(*attempt).len() <= 3)
    }

    /// The steps after the failure, up to and including the retry.
    fn steps(&self) -> &[ParsedStep<'_>] {
        &self.trace.steps[self.failed.at + 1..=self.retry.at]
    }
}

/// What an [`Instruction`] changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// The failed command or tool call itself.
    Invocation,
    /// What runs before it.
    Setup,
    /// A file.
    Edit,
}

/// Why an [`Instruction`] is thought to be the fix, weakest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Basis {
    /// It does more or less than the error calls for, or something else.
    Doubtful,
    /// The error went away after it.
    Observed,
    /// It is a standard remedy for this error.
    Usual,
    /// The failed step's output recommends it, or names its subject.
    Requested,
    /// It supplies or replaces exactly what the error names.
    Evident,
}

/// One change that is part of a fix.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Instruction {
    pub clause: Clause,
    /// Diff lines that follow the clause.
    pub diff: Vec<String>,
    /// The normal form, equal for two occurrences of one fix.
    pub key: String,
    /// Whether it can hold for the same message with other names in it. Installing one package cannot.
    pub generalises: bool,
    pub kind: Kind,
    pub basis: Basis,
    /// The set-up commands that it states.
    pub commands: Vec<Command>,
    /// The tools that it says to call first.
    pub calls: Vec<String>,
}

impl Instruction {
    /// Whether the error asks for this command or argument, by recommending it or by naming what it supplies.
    pub fn is_requested(&self) -> bool {
        self.kind != Kind::Edit && self.basis >= Basis::Requested
    }

    /// What to run, add or use.
    pub fn code(&self) -> Option<&str> {
        self.clause.code()
    }

    pub fn new(clause: Clause) -> Self {
        Self {
            key: clause.to_string(),
            clause,
            diff: Vec::new(),
            generalises: false,
            kind: Kind::Invocation,
            basis: Basis::Observed,
            commands: Vec::new(),
            calls: Vec::new(),
        }
    }
}

/// The clauses of a fix, joined into one.
pub(crate) fn wording(fix: &[Instruction]) -> String {
    fix.iter().map(|part| part.clause.to_string()).collect::<Vec<_>>().join(" and ")
}

/// The first code that a fix says to run, add or use.
pub(crate) fn first_code(fix: &[Instruction]) -> Option<&str> {
    fix.iter().find_map(Instruction::code)
}

/// The fix that the repair shows. Empty if nothing changed, or if the change would not help on another task.
pub(crate) fn find(repair: &Repair<'_>) -> Vec<Instruction> {
    let action = |attempt: Attempt<'_>| &repair.trace.steps[attempt.at].action;
    if let (Action::Call(failed), Action::Call(retry)) = (action(repair.failed), action(repair.retry)) {
        return call::fix(repair, failed, retry);
    }
    shell_fix(repair).unwrap_or_default()
}

fn shell_fix(repair: &Repair<'_>) -> Option<Vec<Instruction>> {
    let changed_command = command::fix(repair)?;
    let files = file::changes(repair);
    let commands = setup::choose(repair, changed_command.is_empty() && !files.any)?;
    let mut fix = if commands.is_empty() { Vec::new() } else { vec![setup::describe(repair, &commands)?] };
    if !changed_command.is_empty() {
        // If both a set-up ran and the command changed, either may be unnecessary, unless the set-up provides the
        // new command.
        let (failed, retry) = (repair.failed.command?, repair.retry.command?);
        let provides = |command: &&Command| {
            regex!(r" venv|virtualenv").is_match(&command.text) && failed.words.first() != retry.words.first()
                || command.program() == "cd" && failed.program() == retry.program()
                || installs(command) && command.argv().any(|word| word == retry.program())
        };
        if repair.steps().len() > MAX_COMMAND_DISTANCE || !commands.is_empty() && !commands.iter().any(provides) {
            return None;
        }
        fix.extend(changed_command);
    }
    if fix.is_empty() {
        fix.extend(files.fix.clone());
    }
    (!confounder::exists(repair, &fix, &commands, &files)).then_some(fix)
}

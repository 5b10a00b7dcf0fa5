//! Decides whether one run is enough to believe a fix.
//!
//! The other modules reject a fix where they recognise a fault. This one works the other way round: it believes a fix
//! only where the error explains it (its [`Basis`]) and the run leaves no doubt. A fault that no rule knows then makes
//! the fix wait for confirmation.

use crate::action::{Action, ToolKind};
use crate::applied::applies_fix;
use crate::error_line::is_stack_frame;
use crate::fix::{Attempt, Basis, Instruction, Kind, Repair, reached_goal};
use crate::goal::runs_tests;
use crate::outcome::{Outcome, has_complaint, is_launch_error, is_unresolved};
use crate::proof::is_exception;
use crate::shell::Command;
use crate::trace::ParsedStep;
use crate::trigger::identifies_cause;

/// Steps after the retry in which the error must stay away.
const MAX_RELAPSE_DISTANCE: usize = 8;
/// Steps from the failure to the retry, in a plain experiment.
const MAX_EXPERIMENT_STEPS: usize = 3;
/// A longer output has details that the lesson leaves out, and that may have led the agent to the fix.
const MAX_TERSE_LINES: usize = 12;

/// Whether this run alone justifies a lesson. `advice` is the text of `fix`.
pub(crate) fn is_conclusive(repair: &Repair<'_>, fix: &[Instruction], advice: &str) -> bool {
    let Some(basis) = fix.iter().map(|part| part.basis).min() else { return false };
    // If the fix supplies or replaces the very name that is missing, no other change can have been the cure.
    let misses_name = is_unresolved(repair.error) || repair.error.line().contains("has no attribute");
    let is_exact = basis == Basis::Evident && (misses_name || !has_edit(fix));
    basis > Basis::Doubtful
        && !repair.error.is_hidden()
        && identifies_cause(repair, fix, basis)
        && has_clear_result(repair, fix, basis)
        && !relapses(repair, fix, advice)
        && (basis > Basis::Observed || is_plain_experiment(repair, fix))
        && (is_exact || is_only_change(repair, fix))
        && (basis == Basis::Evident || repeats_step(repair, fix, basis))
}

/// Whether a single command failed, and worked soon afterwards with one change that holds no value of this task.
fn is_plain_experiment(repair: &Repair<'_>, fix: &[Instruction]) -> bool {
    let [part] = fix else { return false };
    let is_single = |attempt: Attempt<'_>| {
        let others = repair.commands(attempt).iter().filter(acts).filter(|c| !is_among(c, &part.commands));
        others.count() <= 1 && attempt.command.is_none_or(|command| !command.display().contains(" | "))
    };
    let code = part.code().unwrap_or_default();
    let is_task_value =
        |word: &str| regex!(r"[/#]|\w\.[A-Za-z_]").is_match(word) && !word.starts_with("./") && !repair.suggests(word);
    let names_file = |command: &Command| command.operands().any(|word| word.contains('/'));
    let lines = repair.output().lines().filter(|line| !line.trim().is_empty() && !is_stack_frame(line)).count();
    repair.retry.at - repair.failed.at <= MAX_EXPERIMENT_STEPS
        && is_single(repair.failed)
        && is_single(repair.retry)
        && (part.kind != Kind::Invocation || !code.starts_with('-') || !code.split([' ', '=']).any(is_task_value))
        && !part.commands.iter().any(names_file)
        && lines <= MAX_TERSE_LINES
}

/// Whether the retry shows no sign of trouble. Many clients record no exit status.
fn has_clear_result(repair: &Repair<'_>, fix: &[Instruction], basis: Basis) -> bool {
    let Repair { trace, retry, error, .. } = repair;
    let step = &trace.steps[retry.at];
    // What a tool call returns or the agent's own script prints is data, which may say anything.
    let prints_data = retry.command.is_none_or(|command| trace.script(command, retry.at).is_some());
    match &step.outcome {
        Outcome::Succeeded => prints_data || !has_complaint(step.raw.observation),
        _ if reached_goal(trace, *retry) => true,
        // The program has started, and fails at a later stage or misses the next thing.
        Outcome::Failed(next) if basis >= Basis::Usual && is_launch_error(error) => {
            is_exception(next) || is_launch_error(next)
        }
        _ => basis == Basis::Evident && (has_edit(fix) || prints_data),
    }
}

/// Whether a command's error soon comes back although the fix is in place.
fn relapses(repair: &Repair<'_>, fix: &[Instruction], advice: &str) -> bool {
    let is_lasting = fix.iter().all(|part| part.kind == Kind::Setup);
    let later = repair.trace.steps[repair.retry.at + 1..].iter().take(MAX_RELAPSE_DISTANCE);
    let mut same = later.filter(|step| matches!(&step.outcome, Outcome::Failed(error) if error == repair.error));
    repair.retry.command.is_some() && same.any(|step| is_lasting || applies_fix(advice, step.raw.action))
}

/// Whether the steps between the failure and the retry only read, ran tests or failed, apart from the fix.
fn is_only_change(repair: &Repair<'_>, fix: &[Instruction]) -> bool {
    let is_idle = |step: &ParsedStep<'_>| match (&step.action, &step.outcome) {
        (Action::Message, _) => step.raw.observation.is_empty(),
        (Action::Shell(commands), Outcome::Failed(_)) if commands.iter().filter(acts).count() == 1 => true,
        (Action::Shell(commands), _) => commands.iter().filter(acts).all(|c| is_accounted_for(repair, fix, c)),
        (Action::Call(_), Outcome::Failed(_)) => true,
        (Action::Call(call), _) => match step.action.kind() {
            ToolKind::Read | ToolKind::Search | ToolKind::Wait => true,
            ToolKind::Edit if has_edit(fix) => true,
            _ => fix.iter().any(|part| part.calls.contains(&call.name)),
        },
    };
    repair.trace.steps[repair.failed.at + 1..repair.retry.at].iter().all(is_idle)
}

/// Whether the retry's step does what the failed one did, apart from the fix.
fn repeats_step(repair: &Repair<'_>, fix: &[Instruction], basis: Basis) -> bool {
    let (Some(failed), Some(retry)) = (repair.failed.command, repair.retry.command) else { return true };
    let [old, new] = [repair.failed, repair.retry].map(|attempt| repair.commands(attempt));
    // Unless the error points at the fix, a command that the retry leaves out may have been the cause.
    let mut suspects = old.iter().filter(|c| *c != failed && acts(c) && ToolKind::of_command(c) != ToolKind::Edit);
    failed.output == retry.output
        && (has_edit(fix) || failed.inline_script() == retry.inline_script())
        && new.iter().take_while(|c| *c != retry).filter(acts).all(|command| is_accounted_for(repair, fix, command))
        && (basis == Basis::Requested || suspects.all(|command| is_among(command, new)))
}

/// Whether a command is part of the fix, ran before the failure too, or only runs tests.
fn is_accounted_for(repair: &Repair<'_>, fix: &[Instruction], command: &Command) -> bool {
    fix.iter().any(|part| is_among(command, &part.commands))
        || is_among(command, repair.commands(repair.failed))
        || has_edit(fix) && ToolKind::of_command(command) == ToolKind::Edit
        || runs_tests(command)
}

fn is_among(command: &Command, others: &[Command]) -> bool {
    others.iter().any(|o| o.words == command.words && o.heredoc == command.heredoc && o.output == command.output)
}

/// Whether a command may change something. Changes of directory are weighed when the fix is found.
fn acts(command: &&Command) -> bool {
    command.program() != "cd" && matches!(ToolKind::of_command(command), ToolKind::Execute | ToolKind::Edit)
}

fn has_edit(fix: &[Instruction]) -> bool {
    fix.iter().any(|part| part.kind == Kind::Edit)
}

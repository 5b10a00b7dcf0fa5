//! Finds changes between a failure and its retry that a fix leaves out.
//!
//! Any such change may be the real fix or a necessary part of it. It is ignored only if it cannot affect the error, or
//! if the error itself asks for the fix.

use super::file::FileChanges;
use super::{Attempt, Instruction, Kind, Repair, setup};
use crate::action::{Action, ToolKind};
use crate::goal::runs_program;
use crate::outcome::{Outcome, is_launch_error, is_missing_program, is_rejected_option, is_usage_error};
use crate::shell::Command;
use crate::signature::ErrorSignature;
use crate::text::{basename, mentions, mentions_package, stems};

/// Whether something other than `fix` could explain the retry's success. `stated` holds the fix's set-up commands.
pub(super) fn exists(repair: &Repair<'_>, fix: &[Instruction], stated: &[&Command], files: &FileChanges) -> bool {
    let has = |kind: Kind| fix.iter().any(|part| part.kind == kind);
    let is_requested = fix.iter().all(|part| part.is_requested());
    let error = repair.error;
    // No file or directory makes a program or an option known.
    let is_about_command_line = is_missing_program(error) || is_rejected_option(error);
    // The missing program may be called by a script, and an edit can remove that call.
    let is_indirect = is_missing_program(error)
        && repair.failed.command.is_some_and(|command| !error.names().any(|name| mentions(&command.text, name)));
    let edits_matter = match (is_requested, is_launch_error(error)) {
        _ if is_about_command_line && !is_indirect => false,
        (true, true) => false,
        (true, false) => files.touches_project,
        (false, _) => files.any,
    };
    let omits_edit = !has(Kind::Edit) && (edits_matter || drops_missing_name(repair) || omits_content(repair, stated));
    let omits_directory =
        !is_about_command_line && !stated.iter().any(|command| command.program() == "cd") && changed_directory(repair);
    // A server's answer depends on its state.
    let is_response = repair.failed.command.is_some_and(|command| command.program() == "curl")
        && !error.line().contains("curl")
        && !is_launch_error(error)
        && !fix.iter().any(|part| !stems(&part.key).is_disjoint(&stems(error.line())) && part.kind == Kind::Invocation);
    omits_edit
        || omits_directory
        || is_response && !is_requested
        || drops_suspect(repair)
        || !is_requested && (omits_command(repair, stated) || !is_about_command_line && omits_call(repair))
}

/// Whether a command that is not among `stated` may have changed something. That includes one that is still running.
pub(super) fn omits_command(repair: &Repair<'_>, stated: &[&Command]) -> bool {
    let is_stated = |command: &Command| command.program() == "cd" || stated.contains(&command);
    let mut unfinished = repair.steps().iter().filter(|step| {
        step.outcome == Outcome::Unknown && regex!("(?i)running|timed out").is_match(step.raw.observation)
    });
    setup::rated_commands(repair).iter().any(|(_, command)| !is_stated(command))
        || unfinished.any(|step| step.action.commands().iter().any(runs_program))
}

/// Whether the retry leaves out a command that may have been the one that failed. A vague message does not tell.
fn drops_suspect(repair: &Repair<'_>) -> bool {
    let [old, new] = [repair.failed, repair.retry].map(|attempt| repair.commands(attempt));
    let earlier = old.iter().take_while(|command| Some(*command) != repair.failed.command);
    let mut suspects =
        earlier.filter(|command| command.program() != "cd" && ToolKind::of_command(command) == ToolKind::Execute);
    suspects.any(|command| !new.iter().any(|other| other.words == command.words))
        && ErrorSignature::of(repair.output()).is_none()
}

/// Whether a tool call or the user may have changed something.
fn omits_call(repair: &Repair<'_>) -> bool {
    repair.has_user_turn()
        || repair.steps().iter().any(|step| {
            matches!(step.action, Action::Call(_)) && matches!(step.action.kind(), ToolKind::Execute | ToolKind::Other)
        })
}

/// Whether the script no longer uses the name that the error misses, so that it passes whatever else was done.
fn drops_missing_name(repair: &Repair<'_>) -> bool {
    let scripts = [repair.failed, repair.retry].map(|attempt| repair.trace.script(attempt.command?, attempt.at));
    let [Some(old), Some(new)] = scripts else { return false };
    repair.error.names().any(|name| mentions_package(&old, name) && !mentions_package(&new, name))
}

/// Whether the error misses a file that was written, and the fix only makes the directory for it.
fn omits_content(repair: &Repair<'_>, stated: &[&Command]) -> bool {
    let mut written = repair.steps().iter().flat_map(|step| &step.edits).map(|edit| edit.path.as_str());
    let is_missed =
        |path: &str| path.contains('/') && mentions(repair.error.line(), path.split('.').next().unwrap_or(path));
    !stated.is_empty() && stated.iter().all(|command| command.program() == "mkdir") && written.any(is_missed)
}

/// Whether the retry ran in or from another directory, where whatever the error missed may simply exist.
fn changed_directory(repair: &Repair<'_>) -> bool {
    let Repair { trace, failed, retry, .. } = repair;
    let directory = |attempt: &Attempt<'_>| {
        let commands = trace.steps[..=attempt.at].iter().flat_map(|step| step.action.commands());
        commands.rev().find(|command| command.program() == "cd")?.operands().next().map(basename)
    };
    let is_temporary = |attempt: &Attempt<'_>| {
        trace.script_path(attempt.command?, attempt.at).filter(|path| path.starts_with("/tmp/")).map(drop)
    };
    // Agents often change to the directory that they are in already, which the failure's paths then show.
    let was_there = directory(retry).is_some_and(|to| repair.output().contains(&format!("/{to}/")));
    // Some tools start a new shell for each step, which forgets earlier changes of directory.
    let has_own = |attempt: &Attempt<'_>| trace.steps[attempt.at].action.commands().iter().any(|c| c.program() == "cd");
    directory(failed) != directory(retry) && !(directory(failed).is_none() && was_there)
        || has_own(retry) && !has_own(failed) && !was_there && is_usage_error(repair.error)
        || is_temporary(failed) != is_temporary(retry)
}

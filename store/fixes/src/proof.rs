//! Decides whether a retry shows that a fix worked.

use crate::fix::{Attempt, Instruction, Kind, Repair, is_import, reached_goal};
use crate::goal::{installs, runs_tests};
use crate::outcome::{
    Outcome, is_launch_error, is_missing_module, is_missing_program, is_syntax_error, is_unresolved, is_usage_error,
    ran_tests,
};
use crate::shell::Command;
use crate::signature::ErrorSignature;
use crate::text::{head, mentions, stems};

/// In longer output, error words may be data.
const MAX_COMPLAINT_BYTES: usize = 300;

/// Whether the retry got past the error. A different error does not prove that by itself: it may stop the
/// command before the old error would occur, or be caused by the fix.
pub(crate) fn is_proven(repair: &Repair<'_>, fix: &[Instruction]) -> bool {
    let Repair { trace, error, failed, retry, last } = *repair;
    // A job that is sent to the background reports its failure elsewhere.
    if retry.command.is_some_and(|command| command.text.ends_with('&') || mentions(&command.text, "nohup")) {
        return false;
    }
    let next = match &trace.steps[retry.at].outcome {
        Outcome::Failed(next) if !reached_goal(trace, retry) => next,
        Outcome::Succeeded => return !hides_failure(repair) && !kept_searching(repair),
        _ => return true,
    };
    if ran_tests(trace.steps[retry.at].raw.observation) && !ran_tests(repair.output()) {
        return true;
    }
    let added = fix.iter().flat_map(|part| part.diff.iter().filter(|line| line.starts_with('+')).chain([&part.key]));
    let added = added.map(String::as_str).collect::<Vec<_>>().join(" ");
    // In `fix && retry`, a fix that fails keeps the retry from running at all.
    let fix_may_have_failed = !is_exception(next)
        && trace.steps[retry.at].action.commands().iter().any(|c| installs(c) && Some(c) != retry.command);
    let persists = is_missing_module(error) && error.names().any(|name| mentions(next.line(), name));
    if fix_may_have_failed || persists || is_caused_by(next, &added, error) {
        return false;
    }
    let succeeded_later = reached_goal(trace, last);
    // The fix shares a word with the old error that the new error lacks.
    let is_addressed =
        !(&stems(&added) & &stems(error.line())).is_subset(&stems(next.line())) && !is_syntax_error(next);
    let imports_or_renames = fix.iter().flat_map(|part| &part.diff).any(|line| match line.split_at_checked(1) {
        Some(("+", code)) => is_import(code),
        Some(("-", code)) => error.names().any(|name| mentions(code, name)),
        _ => false,
    });
    let resolves_name = imports_or_renames
        && is_unresolved(error)
        && is_unresolved(next)
        && error.names().any(|name| mentions(&added, name) && !mentions(next.line(), name));
    fix.iter().all(|part| match part.kind {
        // What was missing has been supplied, and the program ran into a later stage.
        Kind::Setup if failed.command.is_some() => {
            part.is_requested() && is_addressed && (is_launch_error(error) || is_unresolved(next) || succeeded_later)
                || is_launch_error(error) && started(next) && succeeded_later
        }
        Kind::Edit => resolves_name || is_addressed && got_further(repair),
        // A tool may report its invalid arguments, or its prerequisites, one at a time.
        Kind::Invocation | Kind::Setup if failed.command.is_none() => is_addressed && succeeded_later,
        Kind::Invocation => {
            is_missing_program(error) && is_exception(next) && (succeeded_later || !is_import_error(next))
        }
        Kind::Setup => false,
    })
}

/// Whether the retry's traceback points at a later line of the agent's script than the failure's did.
fn got_further(repair: &Repair<'_>) -> bool {
    let Repair { trace, failed, retry, .. } = repair;
    let Some(script) = retry.command.and_then(|command| trace.script(command, retry.at)) else { return false };
    let quoted_lines = |attempt: &Attempt<'_>| -> Vec<usize> {
        let lines = trace.steps[attempt.at].raw.observation.lines().map(str::trim).filter(|line| line.len() > 5);
        lines.filter_map(|line| script.lines().position(|code| code.trim() == line)).collect()
    };
    let before = quoted_lines(failed);
    !before.is_empty() && quoted_lines(retry) > before
}

/// Whether a retry without a failure status still complained, as it can behind a pipe.
fn hides_failure(repair: &Repair<'_>) -> bool {
    let Repair { trace, retry, .. } = repair;
    let output = trace.steps[retry.at].raw.observation.trim();
    let start = if output.len() <= MAX_COMPLAINT_BYTES {
        output
    } else {
        head(output.lines().next().unwrap_or_default(), MAX_COMPLAINT_BYTES)
    };
    let complaint = regex!(
        r"(?i)\b(not (allowed|connected|found|supported|installed|available)|denied|refused|unable to|failed to|was already)\b"
    );
    let is_piped = retry.command.is_some_and(|command| command.text.contains('|'));
    let reports_failure =
        regex!(r"\b(FAILED|FAILURE|ERROR)\b|[Ee]rror:|Traceback \(").is_match(output) && !ran_tests(output);
    let names_subject = || repair.error.names().any(|name| mentions(output, name));
    // What looks like another test runner may be a module that only prints a warning.
    let did_nothing = retry.command.is_some_and(runs_tests)
        && start.contains("Warning")
        && !regex!(r"(?i)\b(ok|pass\w*|fail\w*|tests)\b").is_match(output);
    // The agent printed a non-zero status itself, as with `echo "exit: $?"`.
    let echoes_status = trace.steps[retry.at].raw.action.contains("$?")
        && regex!(r"(?im)^\W*(exit|rc|status|return)[ _]?(code|status)?[:= ]+[1-9]").is_match(output);
    did_nothing
        || echoes_status
        || complaint.is_match(start)
        || retry.command.is_some() && reports_failure && (is_piped || names_subject())
}

/// Whether the agent at once tried other options on the command, so that the retry's result did not satisfy it.
fn kept_searching(repair: &Repair<'_>) -> bool {
    let (Some(failed), Some(retry)) = (repair.failed.command, repair.retry.command) else { return false };
    let mut next = repair.trace.steps[repair.retry.at + 1..].iter().take(2).flat_map(|step| step.action.commands());
    let is_variant = |other: &Command| {
        other.operands().eq(retry.operands())
            && other.program() == retry.program()
            && other.argv().any(|word| word.starts_with('-') && !retry.argv().any(|old| old == word))
    };
    failed.words != retry.words
        && failed.program() == retry.program()
        && !runs_tests(retry)
        && retry.inline_script().is_none()
        && next.any(is_variant)
}

/// Whether a command that failed with `error` was at least launched. Only a running program raises an exception.
pub(crate) fn started(error: &ErrorSignature) -> bool {
    !is_usage_error(error) || is_exception(error)
}

pub(crate) fn is_exception(error: &ErrorSignature) -> bool {
    regex!(r"\wError: ").is_match(error.line())
}

/// Whether `next` complains about a module, a function or a version that the fix for `error` added.
fn is_caused_by(next: &ErrorSignature, added: &str, error: &ErrorSignature) -> bool {
    let mut introduced = regex!(r"\w+\(|(@|==)v?[0-9][\w.]+").find_iter(added).map(|found| found.as_str());
    is_import_error(next) && next.names().any(|name| mentions(added, name))
        || introduced.any(|part| next.line().contains(part) && !error.line().contains(part))
}

fn is_import_error(error: &ErrorSignature) -> bool {
    is_missing_module(error) || error.line().contains("ImportError")
}

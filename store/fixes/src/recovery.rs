//! Finds the failures of a run that the agent recovered from.

use crate::advice::Recovery;
use crate::condition;
use crate::fix::{self, Attempt, Instruction, Kind, Repair, reached_goal};
use crate::goal::{runs_program, same_command, similar_scripts};
use crate::outcome::{Outcome, is_failed_check, is_syntax_error, shows_files};
use crate::proof::{is_proven, started};
use crate::retry::Goal;
use crate::shell::Command;
use crate::signature::ErrorSignature;
use crate::step::Step;
use crate::text::{among, head, mentions};
use crate::trace::Trace;

/// Steps after a failure in which a retry is looked for. Later, too much else has changed.
const MAX_DISTANCE: usize = 24;
/// Retries of one failure that are followed.
const MAX_RETRIES: usize = 5;

/// The errors that the steps get past, each with its smallest fix, without repeats.
///
/// A typo, a bare retry and a check that fails until the `task` itself is done give nothing.
pub fn recoveries(task: &str, steps: &[Step<'_>]) -> Vec<Recovery> {
    let trace = Trace::new(task, steps);
    let mut found: Vec<Recovery> = Vec::new();
    for recovery in (0..steps.len()).filter_map(|at| recovery(&trace, at)) {
        let is_same =
            |other: &&mut Recovery| other.error_tag == recovery.error_tag && other.fix_tag == recovery.fix_tag;
        match found.iter_mut().find(is_same) {
            None => found.push(recovery),
            Some(earlier) => {
                let is_unprompted = earlier.is_unprompted && recovery.is_unprompted;
                if recovery.is_conclusive && !earlier.is_conclusive {
                    *earlier = recovery;
                }
                earlier.is_unprompted = is_unprompted;
            }
        }
    }
    found
}

/// The recovery from the failure of step `at`, if it failed and a later step shows a fix.
fn recovery(trace: &Trace<'_>, at: usize) -> Option<Recovery> {
    let step = &trace.steps[at];
    let Outcome::Failed(error) = &step.outcome else { return None };
    if is_failed_check(error) || !error.is_specific() || is_garbled(error) {
        return None;
    }
    let goal = Goal::of(&step.action, error.line())?;
    let failed = Attempt { at, command: goal.command() };
    let script = failed.command.and_then(|command| trace.script(command, at)).unwrap_or_default();
    let is_incidental = |command| is_wrong_path(command, error) || shows_old_error(command, error);
    if failed.command.is_some_and(is_incidental) || prints(&script, error) {
        return None;
    }
    let retries = retries(trace, failed, goal, error)?;
    let last = *retries.last()?;
    // The fix is in the first retry that was launched. Later retries deal with later errors.
    let is_false_start = |retry: &&Attempt<'_>| match &trace.steps[retry.at].outcome {
        Outcome::Failed(next) => retry.command.is_none() || is_syntax_error(next) || !started(next),
        _ => false,
    };
    let false_starts = retries.iter().take_while(is_false_start).count();
    // A script may need several edits before it runs. Together they are the fix.
    let success = retries.iter().skip(false_starts + 1).find(|retry| reached_goal(trace, **retry));
    retries.iter().take(false_starts + 1).chain(success).find_map(|&retry| {
        let repair = Repair { trace, error, failed, retry, last };
        let fix = fix::find(&repair);
        let is_later_success = success.is_some_and(|success| success.at == retry.at);
        if is_later_success && fix.iter().any(|part| part.kind != Kind::Edit) {
            return None;
        }
        recovery_by(&repair, &fix)
    })
}

/// The advice to apply `fix`, if the run proves it and another task can follow it.
fn recovery_by(repair: &Repair<'_>, fix: &[Instruction]) -> Option<Recovery> {
    let holds = !fix.is_empty() && is_proven(repair, fix) && repeats_culprit(repair);
    // Advice cannot be followed once a part of it has been redacted. A home directory is restored as `$HOME`.
    let is_redacted = fix::wording(fix).replace("[REDACTED:home-directory]", "").contains("REDACTED");
    if !holds || is_redacted || condition::is_unknown(repair, fix) {
        return None;
    }
    let recovery = Recovery::new(repair, fix);
    (!names_own_definition(repair.trace, repair.failed.at, &recovery.error)).then_some(recovery)
}

/// Whether the line is mostly data, like a row of a process list, or shows that the shell misread an assignment.
fn is_garbled(error: &ErrorSignature) -> bool {
    let text = error.display(|_| false);
    let values = text.matches('…').count();
    values > 5 && values * 2 > text.split_whitespace().count()
        || regex!(r"\b[A-Z_]+=.* command not found|command not found: \w+=").is_match(error.line())
}

/// Whether the command was given a path that does not exist, which no other task will repeat.
fn is_wrong_path(command: &Command, error: &ErrorSignature) -> bool {
    let only_handles_files = among(command.program(), "rm cat ls cd touch head tail sed grep find wc source .");
    regex!(r"pathspec|can't open file|\bcd:").is_match(error.line())
        || only_handles_files && regex!("(?i)no such file").is_match(error.line())
}

/// Whether the command only displays a file, such as a log, that contains another program's error.
fn shows_old_error(command: &Command, error: &ErrorSignature) -> bool {
    shows_files(command) && !mentions(error.line(), command.program()) && !command.text.contains('|')
}

/// Whether the retry repeats the command that failed. Unless the error names it, that may be any command of the step.
fn repeats_culprit(repair: &Repair<'_>) -> bool {
    let Some(goal) = repair.failed.command else { return true };
    let [old, new] = [repair.failed, repair.retry].map(|attempt| repair.commands(attempt));
    let error = repair.error.line();
    if goal.words.first().is_some_and(|word| word == "timeout") && repair.error.names().eq(["timeout"]) {
        return false;
    }
    // A step that runs its command twice is an experiment: the failure was provoked.
    if old.iter().filter(|command| command.is_repetition_of(goal)).count() > 1 {
        return false;
    }
    let is_repeated = |other: &Command| new.iter().any(|command| same_command(other, command, error));
    let mut others = old.iter().filter(|command| runs_program(command) && *command != goal);
    // Several commands of one program often share their operands, but not their subcommand.
    let is_only_use = old.iter().all(|other| other == goal || other.program() != goal.program());
    let is_subject = |word: &str| mentions(error, word) && (is_only_use || goal.operands().next() == Some(word));
    mentions(error, goal.program()) || goal.argv().skip(1).any(is_subject) || others.all(is_repeated)
}

/// Whether an error is about a type or function that the agent defined in this run, so that it cannot recur.
fn names_own_definition(trace: &Trace<'_>, at: usize, error: &str) -> bool {
    let message = error.split_once(": ").map_or(error, |(_, message)| message);
    let definition =
        regex!(r"\b(?:class|struct|interface|enum) ([A-Z]\w+)|\b(?:def|fn|function|func) ([a-z]+[_A-Z]\w+)");
    let mut defined = trace.steps[..=at]
        .iter()
        .filter(|step| !step.edits.is_empty())
        .flat_map(|step| definition.captures_iter(step.raw.action));
    defined.any(|found| {
        let (_, [name]) = found.extract();
        let lower = name.to_lowercase();
        mentions(message, name) && !message.starts_with(&format!("{name} ")) || message.ends_with(&format!("_{lower}"))
    })
}

/// Whether the message comes from the agent's own script, so that no other agent will meet it.
fn prints(script: &str, error: &ErrorSignature) -> bool {
    let is_literal = |part: &str| {
        let start = head(part, 24);
        start.contains(' ') && ['"', '\''].iter().any(|quote| script.contains(&format!("{quote}{start}")))
    };
    error.line().split(": ").take(2).any(is_literal)
}

/// The later attempts at the same goal, up to the first that reaches it. `None` if the error comes back: its last
/// occurrence is nearer to the fix.
fn retries<'t>(
    trace: &'t Trace<'_>,
    failed: Attempt<'t>,
    goal: Goal<'t>,
    error: &ErrorSignature,
) -> Option<Vec<Attempt<'t>>> {
    let mut found = Vec::new();
    for (at, step) in trace.steps.iter().enumerate().skip(failed.at + 1).take(MAX_DISTANCE) {
        if step.outcome == Outcome::Unknown {
            continue;
        }
        let runs_copy = |old: &Command, new: &Command| {
            old.program() == new.program()
                && (trace.script(old, failed.at))
                    .is_some_and(|old| trace.script(new, at).is_some_and(|new| similar_scripts(&old, &new)))
        };
        let retry = goal.repetition_in(&step.action).or_else(|| goal.retry_in(&step.action, error.line(), runs_copy));
        let Some(retry) = retry else { continue };
        let attempt = Attempt { at, command: retry.command() };
        let may_hide_error = step.outcome == Outcome::Succeeded && !retry.is_conclusive(error.line(), false);
        if may_hide_error || is_preparation(trace, failed, attempt) {
            continue;
        }
        if recurs(trace, at, error) {
            return None;
        }
        found.push(attempt);
        if reached_goal(trace, attempt) || found.len() == MAX_RETRIES {
            break;
        }
    }
    Some(found)
}

/// Whether the retry at step `at` meets `error` again, or meets it with other names right after an edit.
fn recurs(trace: &Trace<'_>, at: usize, error: &ErrorSignature) -> bool {
    let step = &trace.steps[at];
    if let Outcome::Failed(next) = &step.outcome {
        let kind = |error: &ErrorSignature| error.template_tag().unwrap_or_else(|| error.tag());
        let follows_edit = !step.edits.is_empty() || trace.steps[at - 1].edits.len() == 1;
        if next == error || follows_edit && kind(next) == kind(error) {
            return true;
        }
    }
    // A script that catches the exception prints the message without its type.
    let message = error.line().split_once("Error: ").map_or(error.line(), |(_, message)| message);
    error.occurs_in(step.raw.observation) || message.contains(' ') && step.raw.observation.contains(message)
}

/// Whether the failed command works unchanged right after a changed one, which then only prepared for it.
fn is_preparation(trace: &Trace<'_>, failed: Attempt<'_>, attempt: Attempt<'_>) -> bool {
    let (Some(old), Some(new)) = (failed.command, attempt.command) else { return false };
    let mut next = trace.steps[attempt.at + 1..].iter().take(2).filter(|step| step.outcome == Outcome::Succeeded);
    old.words != new.words
        && trace.steps[attempt.at].outcome == Outcome::Succeeded
        && next.any(|step| step.action.commands().iter().any(|command| command.words == old.words))
}

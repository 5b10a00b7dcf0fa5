//! Fixes that run something else first.

mod advice;
pub(super) mod basis;
pub(crate) mod install;
mod relevance;

pub(super) use advice::{describe, set_variables};
pub(super) use relevance::rated_commands;

use self::relevance::Relevance;
use super::Repair;
use crate::action::ToolKind;
use crate::goal::{installs, skips_check};
use crate::outcome::{is_launch_error, is_rejected_option, is_transient, is_unresolved};
use crate::shell::Command;
use crate::text::{among, identifiers, mentions, stems, subwords};

type Rated<'e> = [(Relevance, &'e Command)];

/// The set-up commands that fixed the error, if any. `None` if there were some that cannot be stated as advice.
pub(super) fn choose<'e>(repair: &'e Repair<'_>, is_only_change: bool) -> Option<Vec<&'e Command>> {
    let rated = rated_commands(repair);
    let best = rated.iter().map(|(relevance, _)| *relevance).max();
    let Some(best) = best.filter(|best| is_credible(repair, &rated, *best, is_only_change)) else {
        return Some(Vec::new());
    };
    let chosen = rated.iter().filter(|(relevance, command)| *relevance == best || is_context(command));
    let mut chosen: Vec<&Command> = chosen.map(|(_, command)| *command).rev().collect();
    // Of several tries that differ only in options, the last one worked.
    chosen.dedup_by(|a, b| a.program() == b.program() && a.operands().eq(b.operands()));
    chosen.reverse();
    let is_unfit = |command: &&Command| is_evasion(repair, command) || installs_for_other_errors(repair, command);
    (!is_partial(repair, &rated, best, &chosen) && !is_search(repair, &chosen) && !chosen.iter().any(is_unfit))
        .then_some(chosen)
}

/// The weaker the `best` command's tie to the error, the less else may have happened before the retry.
fn is_credible(repair: &Repair<'_>, rated: &Rated<'_>, best: Relevance, is_only_change: bool) -> bool {
    let is_plain = |command: &Command| {
        command.words.len() <= 4
            && !regex!("--all|check|verify| (delete|drop|destroy|prune) ").is_match(&command.text)
            && !command.text.contains(" -- ")
            && !command.display().contains(['|', '"', '\''])
    };
    match best {
        // Only another version of a program knows other options.
        _ if is_rejected_option(repair.error) && !rated.iter().any(|(_, command)| changes_state(command)) => false,
        Relevance::Named => repair.steps().len() <= 8,
        // No set-up repairs a command that was written wrongly.
        _ if is_transient(repair.error)
            || regex!(r"^[a-z]+: (invalid|illegal|unrecognized) ").is_match(repair.error.line()) =>
        {
            false
        }
        Relevance::Usual => repair.is_within(if is_only_change { 10 } else { 4 }),
        Relevance::Unknown => {
            // A lock is released when its holder ends, whatever runs meanwhile.
            is_only_change
                && !regex!(r"(?i)\b(locked|busy)\b").is_match(repair.error.line())
                && is_simple_retry(repair)
                && repair.is_controlled(3)
                && matches!(rated[..], [(_, command)] if is_plain(command))
        }
    }
}

/// Whether a command that was not chosen may be a necessary part of the fix.
fn is_partial(repair: &Repair<'_>, rated: &Rated<'_>, best: Relevance, chosen: &[&Command]) -> bool {
    // Another command of the same tool probably completes the chosen ones, as a rebase completes a fetch. Those of
    // earlier steps were only tries.
    let mut steps = repair.steps().iter().map(|step| step.action.commands());
    let step = steps.find(|step| step.contains(chosen[0])).unwrap_or_default();
    let from_step = rated.iter().map(|(_, command)| command).skip_while(|command| !step.contains(command));
    let mut others = from_step.filter(|command| !chosen.iter().any(|kept| kept.operands().eq(command.operands())));
    // So may any other lasting change, unless the fix installs exactly what was missing.
    let supplies_name = best == Relevance::Named && is_launch_error(repair.error) && chosen.iter().any(|c| installs(c));
    let continues = |command: &&Command| {
        let is_same_tool = chosen.iter().any(|other| other.program() == command.program());
        if changes_state(command) || is_file_operation(command) {
            changes_state(command) && !supplies_name
        } else {
            is_same_tool
        }
    };
    // A command that is given a local file may need the build that made it.
    let uses_file = chosen.iter().any(|command| command.operands().any(|word| word.starts_with("./")));
    let omits_build =
        uses_file && rated.iter().any(|(_, other)| !chosen.contains(other) && mentions(&other.text, "build"));
    others.any(continues) || omits_build
}

/// Whether some of the commands were dead ends.
fn is_search(repair: &Repair<'_>, chosen: &[&Command]) -> bool {
    // Of `a || b`, the step does not show which one worked.
    let has_fallback = |command: &&Command| {
        let fallback = format!("|| {}", command.program());
        repair.steps().iter().any(|step| step.raw.action.contains(&fallback))
    };
    let steps = repair.steps().iter().filter(|step| chosen.iter().any(|c| step.action.commands().contains(c)));
    steps.count() > 2
        || chosen.iter().any(has_fallback)
        || chosen.iter().filter(|command| command.program() == "cd").count() > 1
        || chosen.last().is_some_and(|last| last.text.starts_with("git fetch")) && repair.steps().len() > 2
}

/// Discarding work, moving files or faking a module removes the error at a price that no other task should pay.
fn is_evasion(repair: &Repair<'_>, command: &Command) -> bool {
    let script = repair.retry.command.and_then(|command| repair.trace.script(command, repair.retry.at));
    let is_own =
        |path: &str| script.as_ref().is_some_and(|script| identifiers(path).any(|name| mentions(script, name)));
    // A fetch renews the lease that had protected other people's commits.
    let is_forced = repair.retry.command.is_some_and(|retry| retry.text.contains("--force"));
    regex!(r"^git (reset --hard|clean|restore|checkout (--|\.))").is_match(&command.text)
        || among(command.program(), "mv ln")
        || command.argv().any(skips_check)
        || command.text.starts_with("git fetch") && is_forced
        || command.program() == "cp"
            && !regex!(r"(?i)example|sample|templ|tmpl|dist|default|\.in\b").is_match(&command.text)
        || command.program() == "rm" && !command.operands().all(is_regenerated)
        || is_unresolved(repair.error) && command.program() == "mkdir" && !command.operands().any(is_own)
}

/// Whether an install would be offered for other packages too, because the signature does not name this one.
fn installs_for_other_errors(repair: &Repair<'_>, command: &Command) -> bool {
    let wording = repair.error.display(|_| false);
    let is_unnamed_pin = |name: &str| {
        regex!(r".(@|[=<>]=?)[\^~]?[0-9]").is_match(name)
            && repair.error.names().next().is_none()
            && stems(name).is_disjoint(&stems(&wording))
    };
    installs(command) && command.operands().any(|name| is_hidden_path(repair, name) || is_unnamed_pin(name))
}

/// Whether later commands run in an environment that this one creates.
fn is_context(command: &Command) -> bool {
    among(command.program(), "export source . virtualenv")
        || command.operands().any(|word| among(word, "venv activate"))
}

fn changes_state(command: &Command) -> bool {
    installs(command) && command.program() != "git" || among(command.program(), "rm cp mv kill pkill killall dpkg")
}

/// Whether the retry's step repeats all that the failed step did. Otherwise the failing part may have been left out.
fn is_simple_retry(repair: &Repair<'_>) -> bool {
    let [old, new] = [repair.failed, repair.retry].map(|attempt| repair.commands(attempt));
    let mut acts = old.iter().filter(|command| ToolKind::of_command(command) == ToolKind::Execute);
    acts.all(|command| new.iter().any(|other| other.words == command.words))
}

/// Whether the error line contains `path`, and its signature leaves it out.
fn is_hidden_path(repair: &Repair<'_>, path: &str) -> bool {
    path.contains('/') && repair.error.line().contains(path) && !repair.error.display(|_| false).contains(path)
}

/// Whether a path is a lock, a cache or build output, which tools make again.
fn is_regenerated(path: &str) -> bool {
    let words = "lock cache caches pycache build tmp temp venv pid sock dist target out obj next pyc o so egg";
    let is_database = regex!(r"\.(db|sqlite3?)$").is_match(path);
    !is_database && (mentions(path, "node_modules") || subwords(path).any(|word| among(&word, words)))
}

fn is_file_operation(command: &Command) -> bool {
    among(command.program(), "mkdir touch rm rmdir cp mv ln chmod chown")
}

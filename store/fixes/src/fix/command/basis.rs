//! The [`Basis`] of a change to the command line.

use super::{WordChange, changed_part};
use crate::action::ToolKind;
use crate::fix::{Basis, install, remedy};
use crate::goal::{is_respelling, runs_tests};
use crate::outcome::{is_missing_module, is_missing_program};
use crate::shell::{is_interpreter, unquote};
use crate::text::{among, basename, mentions, share_stem, stems};

/// `None` if words that the advice leaves out changed or moved too. They may be a necessary part of the fix.
pub(super) fn of(change: &WordChange<'_>) -> Option<Basis> {
    let WordChange { repair, old, new, added, .. } = change;
    let error = repair.error;
    let (before, after) = (changed_part(old, new), changed_part(new, old));
    if change.keeps_program()
        && let Some(option) = change.blamed_option()
    {
        return of_rejected_option(change, option, before, after);
    }
    if is_missing_program(error) {
        return Some(of_missing_program(change));
    }
    // Any package that exists can be installed, whatever it contains.
    let packages = repair.retry.command.map(install::packages).unwrap_or_default();
    let is_guess = packages.iter().any(|package| added.contains(package) && !install::is_named(error, package));
    let is_usual = remedy::is_rewording(error, before, after)
        || change.quotes_pattern()
        || is_missing_module(error) && (selects_environment(after) || replaces_runner(change))
        || matches!((before, after), ([old], [new]) if renames(change, old, new) || swaps_mode(change, old, new));
    // The caveat of a forced operation warns of lost work. Any other risk would go unmentioned.
    let forces_blindly = added.iter().any(|word| among(word, "--force -f"))
        && !regex!(r"(?i)exists|not empty|overwrit|modified|changes|staged|untracked|merged").is_match(repair.output());
    Some(if is_guess || forces_blindly || is_second_choice(change) {
        Basis::Doubtful
    } else if is_spelt_out(change, before, after) {
        Basis::Requested
    } else if is_usual {
        Basis::Usual
    } else {
        Basis::Observed
    })
}

fn of_rejected_option(change: &WordChange<'_>, option: &str, before: &[&str], after: &[&str]) -> Option<Basis> {
    let ([_], [word]) = (before, after) else { return None };
    let is_named = strsim::jaro(option, word) > 0.75 || mentions(change.repair.error.line(), word);
    Some(if is_named { Basis::Requested } else { Basis::Doubtful })
}

/// Whether the error offers the change only after another way on, as in "log in, or use --local".
fn is_second_choice(change: &WordChange<'_>) -> bool {
    let offer = regex!(r"\bor (use|pass|add)\b.*").find(change.repair.error.line());
    offer.is_some_and(|offer| change.added.iter().any(|word| mentions(offer.as_str(), word)))
}

/// Whether the output gives all of the change as the way on.
fn is_spelt_out(change: &WordChange<'_>, before: &[&str], after: &[&str]) -> bool {
    let WordChange { repair, added, .. } = change;
    let line = repair.error.line();
    if let ([old], [new]) = (before, after)
        && is_respelling(unquote(old), unquote(new), line)
    {
        return true;
    }
    let Some(first) = added.first().map(|word| word.split('=').next().unwrap_or(word)) else { return false };
    // An error quotes what the failed command had, without recommending it.
    let is_echo =
        mentions(&change.failed.text, first) && !before.iter().any(|old| old.starts_with(&format!("{first}=")));
    // A value that replaces another may have been made up to pass.
    let mut needed = added.iter().filter(|word| word.starts_with('-') || !before.is_empty());
    repair.suggests(first)
        && !is_echo
        && (first.starts_with('-') || added.len() == 1)
        && needed.all(|word| mentions(repair.output(), word.split('=').next().unwrap_or(word)))
}

/// Whether the new words run the same code in a project's own environment.
fn selects_environment(words: &[&str]) -> bool {
    match words {
        [manager, "run", ..] => among(manager, "uv poetry pipenv pdm hatch conda pixi"),
        [program, ..] => regex!(r"env\w*/(\S+/)?(bin|Scripts)/").is_match(program),
        [] => false,
    }
}

/// Whether the missing module was the test runner itself, and the same tests ran with another.
fn replaces_runner(change: &WordChange<'_>) -> bool {
    let WordChange { repair, failed, removed, .. } = change;
    let is_missed = |pair: &[&str]| pair[0] == "-m" && removed.contains(&pair[1]) && change.is_blamed(pair[1]);
    change.old.windows(2).any(is_missed) && runs_tests(failed) && repair.retry.command.is_some_and(runs_tests)
}

/// Whether a script or target that the error misses is replaced by one with a word of its name.
fn renames(change: &WordChange<'_>, old: &str, new: &str) -> bool {
    let is_missing = regex!(
        r"(?i)(missing|unknown|no such|not find|to make) (script|command|target|task)|script not found|no module named"
    )
    .is_match(change.repair.error.line());
    is_missing && change.keeps_program() && change.is_blamed(old) && !stems(old).is_disjoint(&stems(new))
}

/// Whether a switch that the error forbids is replaced by another.
fn swaps_mode(change: &WordChange<'_>, old: &str, new: &str) -> bool {
    let line = change.repair.error.line();
    [old, new].iter().all(|word| regex!("^--[a-z]+$").is_match(word))
        && regex!("(?i)not allowed|disabled").is_match(line)
        && share_stem(old, line)
}

fn of_missing_program(change: &WordChange<'_>) -> Basis {
    let WordChange { repair, failed, old, new, .. } = change;
    let error = repair.error;
    let is_program = |word: &&str| error.names().any(|name| basename(word).starts_with(name));
    // Where a script missed the program, running one of its commands by hand skips the others.
    let Some(at) = old.iter().position(is_program) else { return Basis::Doubtful };
    let Some(retry) = repair.retry.command else { return Basis::Doubtful };
    // Any program accepts the same file. Few do the same with it.
    let is_stand_in = runs_tests(failed) && (mentions(&retry.text, "unittest") || selects_environment(new))
        || [*failed, retry].iter().all(|command| ToolKind::of_command(command) == ToolKind::Search)
        || !is_interpreter(retry.program())
            && !mentions(failed.program(), retry.program())
            && repair.suggests(retry.program())
        || new.get(..2).is_some_and(|words| words.join("-") == failed.program());
    match new.strip_suffix(&old[at + 1..]) {
        Some([]) => Basis::Usual,
        // A program at another path may have been installed there since.
        Some([path]) if is_program(path) && path.contains('/') => Basis::Usual,
        Some(launcher) if launcher.iter().any(is_program) => Basis::Evident,
        _ if is_stand_in => Basis::Usual,
        _ => Basis::Doubtful,
    }
}

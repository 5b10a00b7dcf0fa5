//! Decides whether a hunk of the agent's own script could be a fix that holds beyond its task.

use super::Repair;
use super::diff::{Hunk, is_import};
use crate::outcome::{is_missing_module, is_syntax_error, is_unresolved};
use crate::text::{among, identifiers, is_id, is_typo, mentions, stems};

/// Steps between a failure and its retry beyond which a script has been reworked for other reasons.
const MAX_SCRIPT_DISTANCE: usize = 6;
/// A longer line is a program of its own.
const MAX_LINE_BYTES: usize = 160;

/// `touches_project` says that the project's files changed too.
pub(super) fn can_teach(repair: &Repair<'_>, hunk: &Hunk, touches_project: bool) -> bool {
    !is_slip_or_cover(repair, hunk) && !is_task_work(repair, hunk) && sets_up(repair, hunk, touches_project)
}

/// Whether a hunk repairs spelling or syntax, hides the error, or cannot be shown.
fn is_slip_or_cover(repair: &Repair<'_>, hunk: &Hunk) -> bool {
    let error = repair.error;
    let (old, new) = hunk.texts();
    let is_misspelt = |word: &str| {
        word.len() > 2
            && mentions(error.line(), word)
            && !mentions(&new, word)
            && identifiers(&new).any(|right| !mentions(&old, right) && is_typo(word, right))
    };
    let hides_error =
        regex!(r"(?m)^\s*(\} )?(except|catch|rescue)\b|noqa|ts-ignore|(:|\bas) any\b|\bskip|(?i:mock)|not hasattr\(")
            .is_match(&new);
    is_syntax_error(error)
        || identifiers(&old).any(is_misspelt)
        || hides_error
        || hunk.removed.len() != hunk.added.len() && identifiers(&old).eq(identifiers(&new))
        // Shell escapes around an inline script are not part of its code.
        || hunk.lines().any(|line| line.contains(r#"'"'"'"#))
        || hunk.lines().any(|line| line.len() > MAX_LINE_BYTES)
}

/// Whether a hunk brings in this task's data, or makes the code do something else.
fn is_task_work(repair: &Repair<'_>, hunk: &Hunk) -> bool {
    let error = repair.error;
    let (old, new) = hunk.texts();
    let has_task_data = identifiers(&new).any(|word| word.len() > 11 && is_id(word))
        || regex!(r"[/\\](Users|home|tmp)[/\\]").is_match(&new);
    let numbers = regex!("[0-9][0-9, ]*");
    let changes_numbers = !new.is_empty()
        && numbers.split(&old).eq(numbers.split(&new))
        && !error.names().any(|name| mentions(&old, name));
    // Where the error says what to set, an edit without that only steers around it.
    let demanded = regex!(r"\bmust (?:set|pass|specify|provide) \W?(\w+_\w+)").captures(error.line());
    has_task_data
        || !keeps_purpose(repair, hunk)
        || changes_numbers
        || hunk.lines().all(is_import) && is_unresolved(error) && !resolves_name(repair, hunk)
        || demanded.is_some_and(|demand| !mentions(&new, &demand[1]))
}

/// Whether the edited code still does what the failed code tried. Code that does something else runs too.
fn keeps_purpose(repair: &Repair<'_>, hunk: &Hunk) -> bool {
    let error = repair.error;
    let (old, new) = hunk.texts();
    // After a wrong guess about an API, the next probe asks another question.
    let inspects = regex!(
        r"\b(dir|help|vars)\(|\binspect\.|__(version|file|doc|dict|annotations)__|print\(sys\.",
        r"|Object\.(keys|getOwn)|\btypeof "
    );
    // A circular import is a bug of the project, and what evades it is no way to use the module.
    if inspects.is_match(&old) || inspects.is_match(&new) || error.line().contains("circular import") {
        return false;
    }
    // An entry of a list of modules can be left out. Whatever replaces a module or member may do another job.
    if is_missing_module(error) {
        return new.is_empty() || regex!(r"path\.(insert|append)").is_match(&new);
    }
    !regex!(r"(?i)no attribute|import name|exported member|export named|keyword argument").is_match(error.line())
}

/// Whether a hunk supplies an import, a setting or a call that a library needs before it can be used.
fn sets_up(repair: &Repair<'_>, hunk: &Hunk, touches_project: bool) -> bool {
    let error = repair.error;
    let (old, new) = hunk.texts();
    let is_task = error.occurs_in(repair.trace.task);
    let is_logic_error = regex!(r"^(Type|Key|Index|Attribute|Value|UnboundLocal|Recursion|Range|)Error|^\S+[:(][0-9]+");
    // Any other error in a throwaway script is a bug in its logic, which the next script will not have.
    let is_setup_error = regex!(
        r"(?i)config|setting|no such table|declare|loaded|regist|initiali|install|codec|encod|context|\bsupport",
        r"|\b(must|call|first|before|instead|requires?)\b|system ?check|only (valid|allowed)",
    );
    let wording = stems(&error.display(|_| true));
    let paraphrases_task = wording.len() >= 6 && (&wording & &stems(repair.trace.task)).len() * 4 >= wording.len() * 3;

    let concerns_module =
        mentions(&new, "path") || error.names().any(|name| hunk.lines().any(|line| mentions(line, name)));
    // A shell script and a child process can fail in any of their commands.
    let is_indirect = regex!("CalledProcessError|ENOENT|FileNotFound").is_match(error.line())
        || repair.failed.command.is_some_and(|command| among(command.program(), "ssh bash sh zsh docker"));
    // Importing something else and printing it probes what is installed.
    let is_probe = is_import(&old) && mentions(&old, "print");
    // Giving up the failing line avoids its error, unless that line used something unavailable.
    let is_given_up = |line: &String| {
        is_blamed(repair, line.trim()) && hunk.added.iter().all(|new| strsim::sorensen_dice(line, new) < 0.4)
    };
    let is_evasion = !is_unresolved(error) && hunk.removed.iter().any(|line| !is_import(line) && is_given_up(line));
    if is_missing_module(error) && (!concerns_module || is_probe) || is_indirect || is_evasion {
        return false;
    }
    let is_distant = repair.retry.at - repair.failed.at > MAX_SCRIPT_DISTANCE;
    if regex!(r"(?i)not defined|undefined|undeclared").is_match(error.line()) && !error.line().contains("module") {
        // Forgetting to import a module under its own name is a slip.
        let is_slip = error.names().any(|name| {
            new.trim().starts_with("import ")
                && !new.contains(" from ")
                && !new.contains(" as ")
                && mentions(&new, name)
        });
        return !is_slip
            && hunk.added.iter().any(|line| is_import(line))
            && hunk.added.len() <= 2
            && hunk.removed.len() <= 1;
    }
    !(is_task || paraphrases_task || touches_project || is_distant)
        && (is_unresolved(error) || is_setup_error.is_match(error.line()) && !is_logic_error.is_match(error.line()))
}

/// Whether changed imports concern the name that the error misses.
pub(super) fn resolves_name(repair: &Repair<'_>, hunk: &Hunk) -> bool {
    let error = repair.error;
    let is_named = |word: &&str| !among(word, "import from use type") && mentions(error.line(), word);
    // A header or trait is not named after what it declares, but compilers suggest it.
    let is_suggested = |line: &String| line.contains("#include") || repair.output().contains(line.trim());
    !is_missing_module(error) && (hunk.introduced().iter().any(is_named) || hunk.added.iter().any(is_suggested))
        || error.names().any(|name| hunk.removed.iter().any(|line| mentions(line, name)))
}

/// Whether the failed step's output quotes this line of code, as a traceback does.
pub(super) fn is_blamed(repair: &Repair<'_>, line: &str) -> bool {
    line.len() > 8 && repair.output().contains(line)
}

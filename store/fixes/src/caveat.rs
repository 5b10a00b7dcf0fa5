//! Warnings for fixes that have a price, or that take something about the machine or project for granted.

use regex::Regex;

use crate::fix::{Clause, Instruction, Kind, Repair, Verb, first_code, install, wording};
use crate::goal::{installs, runs_tests};
use crate::outcome::{is_missing_file, is_missing_module, is_missing_program, is_version_mismatch};
use crate::shell::Command;
use crate::text::{among, mentions, share_stem, subwords};

/// A warning that follows the wording of a fix.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Caveat {
    /// A restriction: ", but only CONDITION".
    Only(String),
    /// An alternative or an assumption: ", REMARK".
    Remark(String),
    /// A part of the fix that was one machine's: " (adapt the PART)".
    Adapt(&'static str),
}

fn only(condition: &str) -> Caveat {
    Caveat::Only(condition.to_owned())
}

fn remark(text: &str) -> Caveat {
    Caveat::Remark(text.to_owned())
}

/// The text to append to the wording of a fix.
pub(crate) fn render(caveats: impl Iterator<Item = Caveat>) -> String {
    let text = |(at, caveat)| match caveat {
        Caveat::Only(condition) if at == 0 => format!(", but only {condition}"),
        Caveat::Only(condition) => format!(", and only {condition}"),
        Caveat::Remark(remark) => format!(", {remark}"),
        Caveat::Adapt(part) => format!(" (adapt the {part})"),
    };
    caveats.enumerate().map(text).collect()
}

/// The most specific warning for `fix`.
pub(crate) fn of(repair: &Repair<'_>, fix: &[Instruction]) -> Option<Caveat> {
    precondition(repair.output(), fix)
        .or_else(|| known_risk(fix))
        .or_else(|| purpose(repair.output(), fix))
        .or_else(|| side_effect(repair, fix))
        .or_else(|| tooling(repair, fix))
        .or_else(|| other_cause(repair, fix))
        .or_else(|| location(repair, fix))
}

/// The condition under which the tool itself offers the fix, as in "If you are sure, use --force".
///
/// That it held in one run does not make it hold in the next.
fn precondition(output: &str, fix: &[Instruction]) -> Option<Caveat> {
    let subject = first_code(fix)?.split(':').next()?.trim_matches('"');
    let offers: Vec<_> = regex!(r"\b(To|If) ([a-z][a-z ]{3,70}), ([^.\n]+)").captures_iter(output).take(8).collect();
    let offer = offers.iter().find(|offer| mentions(&offer[3], subject))?;
    let is_choice = offers.len() > 1 || offer[0].starts_with("If you");
    is_choice.then(|| Caveat::Only(format!("{} {}", offer[1].to_lowercase(), &offer[2])))
}

/// The effect for which the tool offers an override, as in "Use --create to create it", or the question that it answers.
fn purpose(output: &str, fix: &[Instruction]) -> Option<Caveat> {
    let [part] = fix else { return None };
    let subject = part.code()?.split(['=', ' ']).next()?;
    let text = regex!(r"\s*\n(npm (error|ERR!))?\s*").replace_all(output, " ");
    let effect = regex!(
        r"\b[Tt]o ((?:accept|bypass|skip|ignore|overwrite|override|create|install into|remove|delete|end|discard|force",
        r"|proceed|disable)\b[^.,;:`]{0,70}?)(?:[.,;:]| before | or |$)"
    );
    let mut offers = text.split(". ").filter(|sentence| mentions(sentence, subject));
    let is_switch = part.clause.code_to(Verb::Add).is_some_and(|code| code.starts_with('-'));
    if part.kind == Kind::Setup && !part.commands.is_empty() {
        None
    } else if let Some(effect) = offers.clone().find_map(|sentence| effect.captures_iter(sentence).last()) {
        Some(Caveat::Only(format!("if you mean to {}", &effect[1])))
    } else if is_switch && offers.any(|sentence| regex!(r"(?i)\bif you\b").is_match(sentence)) {
        Some(only("if you mean what the error warns of"))
    } else {
        let asks = regex!(r"(?i)\? *[\[(]y\]?(es)?\b|confirm").is_match(output);
        (is_switch && asks).then(|| only("if you know what it asks and would answer yes"))
    }
}

/// A warning for a set-up that takes something away, and any way past a tool's refusal.
fn side_effect(repair: &Repair<'_>, fix: &[Instruction]) -> Option<Caveat> {
    let commands = fix.iter().flat_map(|part| &part.commands).flat_map(|command| command.argv().take(3));
    let switches = fix.iter().filter_map(Instruction::code).filter(|code| regex!("^--[a-z-]+$").is_match(code));
    let calls = fix.iter().flat_map(|part| &part.calls).map(String::as_str);
    let words: Vec<String> = commands.chain(switches).chain(calls).flat_map(subwords).collect();
    let has_verb = |verbs: &str| words.iter().any(|word| among(word, verbs));
    if has_verb("rm rmdir remove unset delete uninstall reset drop clear prune purge") {
        return Some(only("if what it removes is no longer needed"));
    }
    if has_verb("close disable kill stop") {
        return Some(only("if nothing depends on what it ends"));
    }
    let is_guard = regex!(r"(?i)\brefus(ing|es) to\b|for security|(dangerous|unsafe|insecure|dubious) |not trusted")
        .is_match(repair.error.line());
    is_guard.then(|| only("if you mean to override that check"))
}

/// The case that a fix is for, where its error often has another cause.
fn other_cause(repair: &Repair<'_>, fix: &[Instruction]) -> Option<Caveat> {
    let error = repair.error;
    let part = fix.first()?;
    let [command] = &part.commands[..] else { return None };
    let packages = install::packages(command);
    let adds_to_manifest = among(command.program(), "npm pnpm yarn bun")
        && !packages.is_empty()
        && !command.argv().any(|word| among(word, "-g --global"));
    if packages.iter().any(|package| install::is_pinned(package)) && is_version_mismatch(error) {
        Some(only("if the code cannot be adapted and nothing else needs the installed version"))
    } else if adds_to_manifest && is_missing_module(error) {
        Some(remark("or install the project's dependencies if the package is among them"))
    } else if command.program() == "mkdir" && is_missing_file(error) {
        Some(remark("if the command writes that file"))
    } else {
        None
    }
}

/// The tool that a fix takes for granted, although the error does not show that the project uses it.
fn tooling(repair: &Repair<'_>, fix: &[Instruction]) -> Option<Caveat> {
    let (failed, retry) = (repair.failed.command?, repair.retry.command?);
    let used = fix.iter().flat_map(|part| &part.commands).chain([retry]).map(Command::program);
    let mut managers =
        used.filter(|program| among(program, "uv poetry pipenv pdm hatch conda mise pnpm yarn bun bundle"));
    if let Some(manager) = managers.find(|name| !mentions(&failed.text, name) && !mentions(repair.output(), name)) {
        return Some(Caveat::Remark(format!("if the project uses {manager}")));
    }
    let swaps_runner = runs_tests(failed) && mentions(&retry.text, "unittest") && !mentions(&failed.text, "unittest");
    swaps_runner.then(|| remark("if the tests need no feature of the first runner"))
}

/// A reminder that a path or value in the fix was one machine's.
fn location(repair: &Repair<'_>, fix: &[Instruction]) -> Option<Caveat> {
    if fix.iter().any(|part| part.kind == Kind::Edit) {
        return None;
    }
    let code = first_code(fix)?;
    let is_missing = (is_missing_program(repair.error) || is_missing_module(repair.error))
        && repair.failed.command.is_some_and(|failed| !code.starts_with(&format!("{} ", failed.words[0])));
    if is_missing
        && regex!(r"^[^ =]*/|^(source|\.) |^\w*PATH=").is_match(code)
        && fix.iter().flat_map(|part| &part.commands).all(|c| !installs(c))
    {
        return Some(remark("if it is installed there (adapt the path)"));
    }
    // The error names the variable or option, but its value was this task's choice.
    let assignment = regex!(r#"^(?:(\w+)=|--([\w-]+)[ =])"?([^<…$`\s"]+)"?$"#).captures(code);
    let is_named =
        |name: &str| mentions(repair.output(), name) || code.starts_with('-') && share_stem(name, repair.output());
    let assignment = assignment.map(|parts| parts.extract().1).filter(|[name, _]| is_named(name));
    if let Some([_, value]) = assignment {
        return (!repair.output().contains(value)).then_some(Caveat::Adapt("value"));
    }
    regex!(r#"(^|[ ="])(/(home|Users|workspace|root|opt|app|mnt|srv)/|[A-Za-z]:[/\\]|…/)"#)
        .is_match(code)
        .then_some(Caveat::Adapt("path"))
}

/// What must be known before repeating a fix that removes a safeguard or sets work aside.
fn known_risk(fix: &[Instruction]) -> Option<Caveat> {
    use Verb::{Add, FirstRun, Set, Use};
    let says = |verb, code: &Regex| fix.iter().filter_map(|it| it.clause.code_to(verb)).any(|it| code.is_match(it));
    // These commands are a risk wherever the fix quotes them. A backtick starts or ends a quotation.
    let text = wording(fix);
    let quotes = |command: &Regex| command.is_match(&text);

    let only_changes_directory = matches!(fix, [Instruction { clause: Clause::Code { rest, .. }, .. }] if rest.is_empty())
        && says(FirstRun, regex!(r"^cd \S+$"));
    let shows_secret = says(Add, regex!(r"^--\S*(key|token|secret|password)[ =]"));
    let overrides_check = says(Add, regex!(r"^--((ignore|allow|accept|skip|disable)-|no-sandbox)"))
        || says(Set, regex!(r"^\w*((IGNORE|SKIP|DISABLE|ALLOW)_|=off\b)"));
    let forces = [Add, Use].into_iter().any(|verb| says(verb, regex!(r"^(--force|-f)( |$)")));
    let skips_tls = says(Add, regex!(r"(?i)^(-k|--insecure|--no-check-certificate)$"))
        || quotes(regex!(r"(?i)REJECT_UNAUTHORIZED=0|NO_?VERIFY=|(verify|ssl)[= ](0|false)"));
    let risks = [
        (quotes(regex!(r"\brm [^`]*(?i:\.lock|/\w*lock(-\w+)?)[ `]")), only("if the lock is stale")),
        (quotes(regex!(r"git stash( -\S+)?`")), remark("and restore the stash afterwards")),
        (
            says(FirstRun, regex!(r"^\S*/bin/(pip|python)")),
            remark("or the same in the environment that the command uses"),
        ),
        (only_changes_directory, remark("or change to whichever project you work on")),
        (quotes(regex!(r"git init\b")), only("if the folder is meant to be a new repository")),
        (quotes(regex!(r"\b(npm|pnpm|uv|cargo|go mod) init\b")), only("if the folder is meant to be a new project")),
        (quotes(regex!(r"\| *(sudo )?(ba)?sh\b")), only("if you trust that source")),
        (says(FirstRun, regex!(r"^sudo ")), only("if the user allows root for it and no unprivileged way exists")),
        (shows_secret, only("if no other user can read the process list")),
        (
            quotes(regex!("--break-system-packages")),
            only("in a disposable system; elsewhere use a virtual environment"),
        ),
        (quotes(regex!(r"[` ](p?kill|killall) ")), only("if that process is yours and no longer needed")),
        (overrides_check, only("if you mean to override that check")),
        (forces, only("if what it overrides can be lost")),
        (skips_tls, only("for a test server of your own")),
    ];
    risks.into_iter().find(|(applies, _)| *applies).map(|(_, caveat)| caveat)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_risk_depends_on_the_verb_and_the_code() {
        for (verb, code, warning) in [
            (Verb::Add, "--force", ", but only if what it overrides can be lost"),
            (Verb::Use, "-f main", ", but only if what it overrides can be lost"),
            (Verb::Add, "-fPIC", ""),
            (Verb::Add, "-k", ", but only for a test server of your own"),
            (Verb::Add, "-k slow", ""),
            (Verb::Set, "SKIP_CHECKS=1", ", but only if you mean to override that check"),
            (Verb::FirstRun, "cd web", ", or change to whichever project you work on"),
            (Verb::FirstRun, "cd web && npm ci", ""),
            (Verb::FirstRun, "rm .git/index.lock", ", but only if the lock is stale"),
            (Verb::RunWithout, "sudo", ""),
        ] {
            let fix = [Instruction::new(Clause::new(verb, code, ""))];
            assert_eq!(render(known_risk(&fix).into_iter()), warning, "{verb:?} {code}");
        }
    }

    #[test]
    fn a_second_restriction_is_joined_with_and() {
        assert_eq!(render([only("if A"), only("if B")].into_iter()), ", but only if A, and only if B");
        assert_eq!(render([only("if A"), Caveat::Adapt("path")].into_iter()), ", but only if A (adapt the path)");
    }
}

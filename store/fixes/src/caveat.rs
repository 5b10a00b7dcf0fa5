//! Warnings for fixes that have a price, or that take something about the machine or project for granted.

use crate::fix::{Instruction, Kind, Repair, install};
use crate::goal::{installs, runs_tests};
use crate::outcome::{is_missing_file, is_missing_module, is_missing_program, is_version_mismatch};
use crate::shell::Command;
use crate::text::{among, mentions, share_stem, subwords};

/// The most specific warning, as a clause to follow `clauses`, which state the `fix`.
pub(crate) fn of(repair: &Repair<'_>, fix: &[Instruction], clauses: &str) -> Option<String> {
    precondition(repair.output(), clauses)
        .or_else(|| known_risk(clauses).map(str::to_owned))
        .or_else(|| purpose(repair.output(), fix))
        .or_else(|| side_effect(repair, fix))
        .or_else(|| tooling(repair, fix))
        .or_else(|| other_cause(repair, fix).map(str::to_owned))
        .or_else(|| location(repair, fix, clauses).map(str::to_owned))
}

/// The condition under which the tool itself offers the fix, as in "If you are sure, use --force".
///
/// That it held in one run does not make it hold in the next.
fn precondition(output: &str, fix: &str) -> Option<String> {
    let subject = fix.split('`').nth(1)?.split(':').next()?.trim_matches('"');
    let offers: Vec<_> = regex!(r"\b(To|If) ([a-z][a-z ]{3,70}), ([^.\n]+)").captures_iter(output).take(8).collect();
    let offer = offers.iter().find(|offer| mentions(&offer[3], subject))?;
    let is_choice = offers.len() > 1 || offer[0].starts_with("If you");
    is_choice.then(|| format!(", but only {} {}", offer[1].to_lowercase(), &offer[2]))
}

/// The effect for which the tool offers an override, as in "Use --create to create it", or the question that it answers.
fn purpose(output: &str, fix: &[Instruction]) -> Option<String> {
    let [part] = fix else { return None };
    let subject = part.code()?.split(['=', ' ']).next()?;
    let text = regex!(r"\s*\n(npm (error|ERR!))?\s*").replace_all(output, " ");
    let effect = regex!(
        r"\b[Tt]o ((?:accept|bypass|skip|ignore|overwrite|override|create|install into|remove|delete|end|discard|force",
        r"|proceed|disable)\b[^.,;:`]{0,70}?)(?:[.,;:]| before | or |$)"
    );
    let mut offers = text.split(". ").filter(|sentence| mentions(sentence, subject));
    let is_switch = part.text.starts_with("add `-");
    if part.kind == Kind::Setup && !part.commands.is_empty() {
        None
    } else if let Some(effect) = offers.clone().find_map(|sentence| effect.captures_iter(sentence).last()) {
        Some(format!(", but only if you mean to {}", &effect[1]))
    } else if is_switch && offers.any(|sentence| regex!(r"(?i)\bif you\b").is_match(sentence)) {
        Some(", but only if you mean what the error warns of".to_owned())
    } else {
        let asks = regex!(r"(?i)\? *[\[(]y\]?(es)?\b|confirm").is_match(output);
        (is_switch && asks).then(|| ", but only if you know what it asks and would answer yes".to_owned())
    }
}

/// A warning for a set-up that takes something away, and any way past a tool's refusal.
fn side_effect(repair: &Repair<'_>, fix: &[Instruction]) -> Option<String> {
    let commands = fix.iter().flat_map(|part| &part.commands).flat_map(|command| command.argv().take(3));
    let switches = fix.iter().filter_map(Instruction::code).filter(|code| regex!("^--[a-z-]+$").is_match(code));
    let calls = fix.iter().flat_map(|part| &part.calls).map(String::as_str);
    let words: Vec<String> = commands.chain(switches).chain(calls).flat_map(subwords).collect();
    let has_verb = |verbs: &str| words.iter().any(|word| among(word, verbs));
    if has_verb("rm rmdir remove unset delete uninstall reset drop clear prune purge") {
        return Some(", but only if what it removes is no longer needed".to_owned());
    }
    if has_verb("close disable kill stop") {
        return Some(", but only if nothing depends on what it ends".to_owned());
    }
    let is_guard = regex!(r"(?i)\brefus(ing|es) to\b|for security|(dangerous|unsafe|insecure|dubious) |not trusted")
        .is_match(repair.error.line());
    is_guard.then(|| ", but only if you mean to override that check".to_owned())
}

/// The case that a fix is for, where its error often has another cause.
fn other_cause(repair: &Repair<'_>, fix: &[Instruction]) -> Option<&'static str> {
    let error = repair.error;
    let part = fix.first()?;
    let [command] = &part.commands[..] else { return None };
    let packages = install::packages(command);
    let adds_to_manifest = among(command.program(), "npm pnpm yarn bun")
        && !packages.is_empty()
        && !command.argv().any(|word| among(word, "-g --global"));
    if packages.iter().any(|package| install::is_pinned(package)) && is_version_mismatch(error) {
        Some(", but only if the code cannot be adapted and nothing else needs the installed version")
    } else if adds_to_manifest && is_missing_module(error) {
        Some(", or install the project's dependencies if the package is among them")
    } else if command.program() == "mkdir" && is_missing_file(error) {
        Some(", if the command writes that file")
    } else {
        None
    }
}

/// The tool that a fix takes for granted, although the error does not show that the project uses it.
fn tooling(repair: &Repair<'_>, fix: &[Instruction]) -> Option<String> {
    let (failed, retry) = (repair.failed.command?, repair.retry.command?);
    let used = fix.iter().flat_map(|part| &part.commands).chain([retry]).map(Command::program);
    let mut managers =
        used.filter(|program| among(program, "uv poetry pipenv pdm hatch conda mise pnpm yarn bun bundle"));
    if let Some(manager) = managers.find(|name| !mentions(&failed.text, name) && !mentions(repair.output(), name)) {
        return Some(format!(", if the project uses {manager}"));
    }
    let swaps_runner = runs_tests(failed) && mentions(&retry.text, "unittest") && !mentions(&failed.text, "unittest");
    swaps_runner.then(|| ", if the tests need no feature of the first runner".to_owned())
}

/// A reminder that a path or value in the fix was one machine's.
fn location(repair: &Repair<'_>, fix: &[Instruction], clauses: &str) -> Option<&'static str> {
    if fix.iter().any(|part| part.kind == Kind::Edit) {
        return None;
    }
    let code = clauses.split('`').nth(1)?;
    let is_missing = (is_missing_program(repair.error) || is_missing_module(repair.error))
        && repair.failed.command.is_some_and(|failed| !code.starts_with(&format!("{} ", failed.words[0])));
    if is_missing
        && regex!(r"^[^ =]*/|^(source|\.) |^\w*PATH=").is_match(code)
        && fix.iter().flat_map(|part| &part.commands).all(|c| !installs(c))
    {
        return Some(", if it is installed there (adapt the path)");
    }
    // The error names the variable or option, but its value was this task's choice.
    let assignment = regex!(r#"^(?:(\w+)=|--([\w-]+)[ =])"?([^<…$\s"]+)"?$"#).captures(code);
    let is_named =
        |name: &str| mentions(repair.output(), name) || code.starts_with('-') && share_stem(name, repair.output());
    let assignment = assignment.map(|parts| parts.extract().1).filter(|[name, _]| is_named(name));
    if let Some([_, value]) = assignment {
        return (!repair.output().contains(value)).then_some(" (adapt the value)");
    }
    regex!(r#"(^|[ ="])(/(home|Users|workspace|root|opt|app|mnt|srv)/|[A-Za-z]:[/\\]|…/)"#)
        .is_match(code)
        .then_some(" (adapt the path)")
}

/// What must be known before repeating a fix that removes a safeguard or sets work aside.
fn known_risk(fix: &str) -> Option<&'static str> {
    let caveats = [
        (regex!(r"\brm [^`]*(?i:\.lock|/\w*lock(-\w+)?)[ `]"), ", but only if the lock is stale"),
        (regex!(r"git stash( -\S+)?`"), ", and restore the stash afterwards"),
        (regex!(r"first run `\S*/bin/(pip|python)"), ", or the same in the environment that the command uses"),
        (regex!(r"^first run `cd \S+`$"), ", or change to whichever project you work on"),
        (regex!(r"git init\b"), ", but only if the folder is meant to be a new repository"),
        (regex!(r"\b(npm|pnpm|uv|cargo|go mod) init\b"), ", but only if the folder is meant to be a new project"),
        (regex!(r"\| *(sudo )?(ba)?sh\b"), ", but only if you trust that source"),
        (regex!(r"run `sudo "), ", but only if the user allows root for it and no unprivileged way exists"),
        (regex!(r"add `--\S*(key|token|secret|password)[ =]"), ", but only if no other user can read the process list"),
        (regex!(r"--break-system-packages"), ", but only in a disposable system; elsewhere use a virtual environment"),
        (regex!(r"[` ](p?kill|killall) "), ", but only if that process is yours and no longer needed"),
        (
            regex!(
                r"add `--((ignore|allow|accept|skip|disable)-|no-sandbox)|set `\w*((IGNORE|SKIP|DISABLE|ALLOW)_|=off\b)"
            ),
            ", but only if you mean to override that check",
        ),
        (regex!(r"(add|use) `(--force|-f)[` ]"), ", but only if what it overrides can be lost"),
        (
            regex!(
                r"(?i)add `(-k|--insecure|--no-check-certificate)`|REJECT_UNAUTHORIZED=0|NO_?VERIFY=|(verify|ssl)[= ](0|false)"
            ),
            ", but only for a test server of your own",
        ),
    ];
    caveats.iter().find(|(pattern, _)| pattern.is_match(fix)).map(|(_, text)| *text)
}

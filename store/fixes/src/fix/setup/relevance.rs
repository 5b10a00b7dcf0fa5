//! Rates how strongly the commands between a failure and its retry are tied to the error.

use super::is_file_operation;
use crate::action::ToolKind;
use crate::fix::Repair;
use crate::goal::{INSTALL_VERBS, essence, failed_command, installs, runs_tests};
use crate::outcome::{Outcome, is_missing_project, is_unresolved, is_usage_error};
use crate::shell::Command;
use crate::text::{among, basename, has_extension, identifiers, mentions, stems};

/// How strongly a command is tied to the error.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::fix) enum Relevance {
    /// It may change something.
    Unknown,
    /// It is a usual remedy for this kind of error.
    Usual,
    /// The failed step's output names it or its subject.
    Named,
}

/// The commands between the failure and the retry that could be a set-up.
pub(in crate::fix) fn rated_commands<'e>(repair: &'e Repair<'_>) -> Vec<(Relevance, &'e Command)> {
    candidates(repair).into_iter().filter_map(|command| Some((relevance(repair, command)?, command))).collect()
}

/// Whether the error recommends a command, or misses exactly what the command installs or creates.
pub(super) fn is_requested(repair: &Repair<'_>, command: &Command) -> bool {
    let normal = |text: &str| text.to_lowercase().replace('-', "_");
    let is_missing = |package: &str| {
        let package = normal(package.split(['<', '>', '=']).next().unwrap_or(package));
        !among(&package, INSTALL_VERBS) && package.len() > 2 && mentions(&normal(repair.error.line()), &package)
            || repair.error.names().any(|name| package.contains(&normal(name)))
    };
    let supplies = installs(command) && command.operands().any(is_missing);
    // A file that is read needs more than its directory.
    let is_partial = command.program() == "mkdir"
        && !regex!(r"(?i)creat|writ|mkdir|sav|output|module|director\w* .*not exist").is_match(repair.error.line());
    let is_recommended = repair.suggests(command.display().trim_end_matches(" -q"));
    command.program() == "cd" && is_missing_project(repair.error)
        || relevance(repair, command) == Some(Relevance::Named)
            && (supplies || is_file_operation(command) && !is_partial || is_recommended)
}

/// The commands that ran successfully between the failure and the retry, and that the failed step had not run.
fn candidates<'e>(repair: &'e Repair<'_>) -> Vec<&'e Command> {
    let mut seen: Vec<&Command> = repair.commands(repair.failed).iter().collect();
    let known = seen.len();
    for (at, step) in (repair.failed.at + 1..).zip(repair.steps()) {
        let commands = step.action.commands();
        let is_retry = at == repair.retry.at;
        let stop = match &step.outcome {
            _ if is_retry => repair.retry.command,
            Outcome::Succeeded => None,
            Outcome::Failed(error) => failed_command(commands, error.line()),
            Outcome::Unknown => continue,
        };
        for command in commands.iter().take_while(|command| Some(*command) != stop) {
            // In "cd dir && ls", the directory change serves the other command.
            let is_passing_visit = command.program() == "cd" && !is_retry && commands.len() > 1;
            if ToolKind::of_command(command) == ToolKind::Execute
                && !is_passing_visit
                && !regex!(r"\.(md|txt|json|ya?ml|toml|csv|log)$").is_match(command.program())
                && !runs_tests(command)
                && repair.trace.script(command, at).is_none()
                && !seen.iter().any(|other| other.words == command.words || is_same_file_operation(other, command))
            {
                seen.push(command);
            }
        }
    }
    seen.split_off(known)
}

fn is_same_file_operation(a: &Command, b: &Command) -> bool {
    a.program() == "mkdir" && b.program() == "mkdir" && a.operands().eq(b.operands())
}

/// The errors that a set-up verb usually cures. `None` for any other word.
fn errors_cured_by(verb: &str) -> Option<&'static regex::Regex> {
    const PROVIDE: &str = "install ci add setup bootstrap migrate generate build rebuild pull fetch sync update \
        upgrade tidy clean uninstall";
    Some(match verb {
        "export" | "source" | "." | "unset" | "activate" | "use" | "venv" => regex!(
            r"(?i)not (found|set|defined)|no such|missing|module|requir|environ|not configured|version|locale|codec|locate|KeyError",
            r"|shared (object|librar)|auth|credential|identity|proxy|certificate|permi",
        ),
        "init" => regex!(r"(?i)init|repository|package\.json|go\.mod|manifest|no such table"),
        "config" | "configure" => {
            regex!(r"(?i)config|not set|identity|makefile|auth|credential|proxy|certificate|owner")
        }
        "kill" | "pkill" => regex!(r"(?i)in ?use|already|lock|busy"),
        "start" | "restart" | "up" | "enable" => regex!(r"(?i)connect|refused|running|reach|enabled"),
        "login" | "auth" => regex!(r"(?i)auth|log(ged)? ?in|credential|token|denied|40[13]"),
        _ if among(verb, PROVIDE) => regex!(
            r"(?i)not (found|installed|exist|initiali)|no such|missing|(not|n't|to) (find|locate|load|resolve|open)",
            r"|module|import|package|depend|version|to.date|outdated|stale|rejected|behind|lockfile|undefined|requires",
        ),
        _ => return None,
    })
}

/// `None` for a command that cannot be the fix.
pub(super) fn relevance(repair: &Repair<'_>, command: &Command) -> Option<Relevance> {
    let error = repair.error.line();
    let names_path = |path: &str| path.rsplit('/').take(2).any(|part| part.len() > 1 && mentions(error, part));
    if command.program() == "cd" {
        let is_lost = is_missing_project(repair.error)
            || is_usage_error(repair.error) && repair.is_within(2) && !command.text.contains(" /");
        return is_lost.then_some(Relevance::Usual);
    }
    if is_file_operation(command) {
        let cures = match command.program() {
            "rm" | "rmdir" => regex!(r"(?i)exists|lock|corrupt|stale|not empty|cache"),
            "chmod" | "chown" => regex!(r"(?i)permi|EACCES|executable|read.?only"),
            _ => regex!(r"(?i)\bno\b|not |n't |missing|ENOENT|nonexistent|unable"),
        };

        // A mode applies to the file itself, not to its neighbours.
        let is_exact = command.program() != "chmod"
            || command.argv().any(|word| word == "-R" || word.contains('*'))
            || command
                .operands()
                .any(|path| mentions(error, basename(path)) && !error.contains(&format!("{}/", basename(path))));
        return Some(if cures.is_match(error) && is_exact && command.operands().any(names_path) {
            Relevance::Named
        } else {
            Relevance::Unknown
        });
    }
    // Another form of the failed command is an attempt, not a preparation.
    let is_variant = |failed: &Command| essence(failed).iter().take(2).eq(essence(command).iter().take(2));
    let rewrites = command.argv().any(|word| among(word, "--fix --write"))
        || repair.failed.command.is_some_and(|failed| failed.text.contains("--check"));
    if [repair.failed, repair.retry].iter().filter_map(|attempt| attempt.command).any(is_variant)
        && !installs(command)
        && !rewrites
        && !mentions(&command.text, "compose")
    {
        return None;
    }
    let length = if command.argv().nth(1).is_some_and(|word| among(word, "run exec -m")) { 3 } else { 2 };
    let start = command.argv().take(length).collect::<Vec<_>>().join(" ");
    let arguments = command.operands().collect::<Vec<_>>().join(" ");
    let verbs = command
        .argv()
        .take(4)
        .filter(|word| {
            !word.contains(' ') && (!word.contains('/') || has_extension(word) || basename(word) == command.program())
        })
        .flat_map(|word| identifiers(basename(word)));
    let remedies: Vec<_> = verbs.chain([command.program()]).filter_map(errors_cured_by).collect();
    let is_usual = !remedies.is_empty();
    // A path or branch name in the message says nothing about the kind of error.
    let wording = repair.error.display(|_| false);
    // Nothing can be installed without the project's manifest. A tool call may have changed the directory unseen.
    if installs(command)
        && is_missing_project(repair.error)
        && regex!(r"(?i)ENOENT|not (find|read)").is_match(error)
        && !is_unresolved(repair.error)
    {
        return None;
    }
    let fits = remedies.iter().any(|cured| cured.is_match(&wording));
    // A tool names its own subcommands without its name: "commit your changes or stash them".
    let is_same_tool = repair.failed.command.is_some_and(|failed| failed.program() == command.program());
    let is_hinted = is_same_tool && command.words.len() == 2 && mentions(repair.output(), &command.words[1]);
    if is_hinted
        || start.len() > 5 && repair.output().contains(&start)
        || (fits || is_usual && is_same_tool) && !stems(&arguments).is_disjoint(&stems(error))
    {
        return Some(Relevance::Named);
    }
    // Agents use version control throughout a task, whatever the error.
    let failed_program = repair.failed.command.map(Command::program);
    let is_bookkeeping = command.argv().take(2).any(|word| word == "git")
        && !failed_program.is_some_and(|program| among(program, "git gh"))
        && !command.operands().any(|verb| among(verb, "submodule lfs config init clone"));
    let is_probe = !is_usual
        && among(command.program(), "curl ping nc ssh gh")
        && !regex!(r"\|.*sh\b| -\w*[oOX]").is_match(&command.text);

    (!is_bookkeeping && !is_probe).then_some(if fits { Relevance::Usual } else { Relevance::Unknown })
}

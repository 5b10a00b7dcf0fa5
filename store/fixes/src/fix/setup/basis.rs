//! The [`Basis`] of a set-up.

use super::relevance::{Relevance, is_requested, relevance};
use super::{install, is_file_operation};
use crate::fix::{Basis, Repair, reached_goal, remedy};
use crate::goal::installs;
use crate::outcome::{is_missing_dependency, is_missing_file, is_missing_module, is_version_mismatch};
use crate::shell::Command;
use crate::text::{among, mentions};

pub(super) fn of_commands(repair: &Repair<'_>, chosen: &[&Command]) -> Basis {
    let prepares =
        |command: &&Command| regex!(r"^(sudo )?apt(-get)? update| -m venv |^uv venv").is_match(&command.text);
    let main: Vec<&Command> = chosen.iter().copied().filter(|command| !prepares(command)).collect();
    let basis = |command: &&Command| match installs(command) {
        true => of_install(repair, command, chosen.len() == 1),
        false => of_command(repair, command),
    };
    match main.iter().map(basis).min() {
        None => Basis::Doubtful,
        Some(basis) if main.len() == 1 => basis,
        // These create the very package that the error names.
        Some(Basis::Requested) if main.iter().all(|c| among(c.program(), "mkdir touch")) => Basis::Evident,
        // Of several installs, some are often dead ends.
        Some(basis) if basis >= Basis::Usual && main.iter().filter(|c| installs(c)).count() <= 1 => basis,
        Some(_) => Basis::Doubtful,
    }
}

/// The basis of setting variables, each given as `NAME=value`.
pub(in crate::fix) fn of_variables(repair: &Repair<'_>, assignments: &[&str]) -> Basis {
    let basis = |assignment: &&str| match assignment.split_once('=') {
        // A variable that is emptied had switched a safeguard on.
        Some((_, "" | "''" | "\"\"")) | None => Basis::Doubtful,
        Some((name, _)) if name.len() > 4 && mentions(repair.output(), name) => Basis::Requested,
        _ if remedy::is_variable(repair.error, assignment) => Basis::Usual,
        _ => Basis::Observed,
    };
    match assignments.iter().map(basis).min() {
        Some(basis) if basis > Basis::Observed || assignments.len() == 1 => basis,
        _ => Basis::Doubtful,
    }
}

fn of_command(repair: &Repair<'_>, command: &Command) -> Basis {
    // Owners and whole trees differ between machines, and so does what is written to a file.
    let is_local = regex!(r"\bchown |\bchmod -R").is_match(&command.text) || command.output.is_some();
    // A file that was an obstacle in this task may be needed in another.
    let removes = command.argv().any(|word| among(word, "uninstall remove delete -d -D"));
    if is_local {
        Basis::Doubtful
    } else if command.program() == "export" {
        of_variables(repair, &command.words.iter().skip(1).map(String::as_str).collect::<Vec<_>>())
    } else if is_file_operation(command) {
        of_file_operation(repair, command)
    } else if is_requested(repair, command) {
        Basis::Requested
    } else if remedy::is_setup(repair.error, &command.display()) {
        Basis::Usual
    } else if removes || command.program() == "cd" {
        Basis::Doubtful
    } else {
        Basis::Observed
    }
}

fn of_file_operation(repair: &Repair<'_>, command: &Command) -> Basis {
    let line = repair.error.line();
    let fits = match command.program() {
        _ if remedy::is_setup(repair.error, &command.text) => return Basis::Usual,
        // Being executable does not help a file that is read or written.
        "chmod" => {
            command.operands().any(|mode| regex!(r"^([ua]?\+x|755)$").is_match(mode))
                && !regex!(r"(?i)Error: \[|open|creat|mkdir|writ").is_match(line)
        }
        // An empty file replaces no content.
        "touch" => is_missing_module(repair.error) || line.contains("module"),
        _ => true,
    };
    if !fits && !repair.suggests(&command.display()) {
        Basis::Doubtful
    } else if is_requested(repair, command) {
        Basis::Requested
    } else if relevance(repair, command) == Some(Relevance::Named) && is_missing_file(repair.error) {
        Basis::Usual
    } else {
        Basis::Doubtful
    }
}

fn of_install(repair: &Repair<'_>, command: &Command, is_alone: bool) -> Basis {
    let error = repair.error;
    let packages = install::packages(command);
    let is_forced = command.argv().any(|word| regex!("^--(force|legacy|upgrade)|^-U$").is_match(word));
    let is_pinned = packages.iter().any(|package| install::is_pinned(package) && !mentions(repair.output(), package));
    let is_exact = !packages.is_empty() && packages.iter().all(|package| install::is_named(error, package))
        || is_alone && install::minimal(error, command).is_some();
    // The package that the tool asks for may bring more than the one that was installed.
    let asked = regex!(r"\binstall \W?([\w-]+\[|\w+-\w+)").captures(error.line());
    let asks_for_another = asked.is_some_and(|asked| !command.text.contains(asked[1].trim_end_matches('[')));
    // A program is often named unlike its package, and a module seldom.
    let may_provide = |package: &str| {
        remedy::is_package(error, package) || !is_missing_module(error) && reached_goal(repair.trace, repair.retry)
    };
    match packages[..] {
        _ if packages.contains(&"sudo") => Basis::Doubtful,
        _ if repair.suggests(&command.display()) => Basis::Requested,
        [_] if is_pinned && is_exact && !is_forced && is_version_mismatch(error) => Basis::Usual,
        _ if is_forced || is_pinned || !is_missing_dependency(error) => Basis::Doubtful,
        [] => Basis::Usual,
        _ if asks_for_another => Basis::Doubtful,
        _ if is_exact => Basis::Evident,
        [_] if is_requested(repair, command) => Basis::Requested,
        [package] if may_provide(package) => Basis::Usual,
        _ => Basis::Doubtful,
    }
}

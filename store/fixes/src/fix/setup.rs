//! Fixes that run something else first.

use super::{Episode, Instruction};
use crate::action::ToolKind;
use crate::goal::{failed_command, installs, runs_tests};
use crate::outcome::{Outcome, is_transient, is_usage_error};
use crate::shell::Command;
use crate::text::{among, basename, identifiers, mentions, stems};

/// More commands than this are a search for the fix, not the fix.
const MAX_COMMANDS: usize = 4;
const MAX_COMMAND_BYTES: usize = 240;

/// How strongly a command is tied to the error.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Relevance {
    /// It may change something.
    Unknown,
    /// It is a usual way to prepare an environment.
    Usual,
    /// The failed step's output names it or its subject.
    Named,
}

pub(super) fn set_variables(assignments: &[&str]) -> Instruction {
    Instruction::new(format!("set `{}` in its environment", assignments.join(" ")))
}

/// The set-up commands that fixed the error. An unfamiliar command counts only if nothing else changed.
pub(super) fn fix(episode: &Episode<'_>, is_only_change: bool) -> Option<Instruction> {
    let rated: Vec<(Relevance, &Command)> =
        candidates(episode).into_iter().filter_map(|command| Some((relevance(episode, command)?, command))).collect();
    let best = rated.iter().map(|(relevance, _)| *relevance).max()?;
    if best == Relevance::Unknown && (!is_only_change || rated.len() > 1)
        || best < Relevance::Named && is_transient(episode.error)
    {
        return None;
    }
    // Later commands run in the environment that these create.
    let is_context = |command: &Command| among(command.program(), "export source .") || mentions(&command.text, "venv");
    let chosen = rated.iter().filter(|(relevance, command)| *relevance == best || is_context(command));
    let chosen: Vec<&Command> = chosen.map(|(_, command)| *command).collect();
    if chosen.len() > MAX_COMMANDS || chosen.iter().any(|command| command.text.len() > MAX_COMMAND_BYTES) {
        return None;
    }
    if chosen.iter().all(|command| command.program() == "export") {
        let assignments = chosen.iter().flat_map(|command| &command.words[1..]);
        return Some(set_variables(&assignments.map(String::as_str).collect::<Vec<_>>()));
    }
    if let [command] = chosen[..]
        && let Some(directory) = command.operands().next().filter(|to| command.program() == "cd" && to.starts_with('/'))
    {
        return Some(Instruction::new(format!("run it in the `{}` directory", basename(directory))));
    }
    let script = chosen.iter().map(|command| command.display()).collect::<Vec<_>>().join(" && ").replace("& &&", "&");
    Some(Instruction {
        key: regex!(r" (-[pqy]|--quiet|--yes)\b|python3? -m ").replace_all(&script, "").into_owned(),
        generalises: !chosen.iter().any(|command| installs(command)),
        ..Instruction::new(format!("first run `{script}`"))
    })
}

/// The commands that ran successfully between the failure and the retry, and that the failed step had not run.
fn candidates<'e>(episode: &'e Episode<'_>) -> Vec<&'e Command> {
    let mut seen: Vec<&Command> = episode.trace.steps[episode.failed.at].action.commands().iter().collect();
    let known = seen.len();
    for (at, step) in (episode.failed.at + 1..).zip(episode.steps()) {
        let (commands, is_retry) = (step.action.commands(), at == episode.retry.at);
        let stop = match &step.outcome {
            _ if is_retry => episode.retry.command,
            Outcome::Succeeded => None,
            Outcome::Failed(error) => failed_command(commands, error.line()),
            Outcome::Unknown => continue,
        };
        for command in commands.iter().take_while(|command| Some(*command) != stop) {
            // In "cd dir && ls", the directory change serves the other command.
            let is_passing_visit = command.program() == "cd" && !is_retry && commands.len() > 1;
            if ToolKind::of_command(command) == ToolKind::Execute
                && !is_passing_visit
                && !runs_tests(command)
                && (is_file_operation(command) || episode.trace.script(command, at).is_none())
                && !seen.iter().any(|other| other.words == command.words)
            {
                seen.push(command);
            }
        }
    }
    seen.split_off(known)
}

fn is_file_operation(command: &Command) -> bool {
    among(command.program(), "mkdir touch rm rmdir cp mv ln chmod chown")
}

/// `None` for a command that cannot be the fix.
fn relevance(episode: &Episode<'_>, command: &Command) -> Option<Relevance> {
    const VERBS: &str = "export source unset install ci add init config configure setup bootstrap migrate generate \
        build rebuild start restart up login auth pull fetch sync update upgrade tidy clean kill pkill activate use \
        enable venv uninstall";
    let error = episode.error.line();
    let names_path = |path: &str| path.rsplit('/').take(2).any(|part| part.len() > 1 && mentions(error, part));
    if command.program() == "cd" {
        let is_lost = is_usage_error(episode.error) || regex!(r"(?i)director|repository|\bno .* found").is_match(error);
        return is_lost.then_some(Relevance::Usual);
    }
    if is_file_operation(command) {
        return Some(if command.operands().any(names_path) { Relevance::Named } else { Relevance::Unknown });
    }
    let start = command.argv().take(2).collect::<Vec<_>>().join(" ");
    let arguments = command.operands().collect::<Vec<_>>().join(" ");
    let verbs = command.argv().take(4).flat_map(|word| identifiers(basename(word)));
    let is_usual = command.program() == "." || verbs.into_iter().any(|word| among(word, VERBS));
    if start.len() > 5 && episode.output().contains(&start) || is_usual && !stems(&arguments).is_disjoint(&stems(error))
    {
        return Some(Relevance::Named);
    }
    // Version control goes on beside all other work.
    let failed_program = episode.failed.command.map(Command::program);
    let is_bookkeeping = command.program() == "git"
        && !failed_program.is_some_and(|program| among(program, "git gh"))
        && !command.operands().any(|verb| among(verb, "submodule lfs config init clone"));
    let is_probe = among(command.program(), "curl ping nc") && !regex!(r"\|.*sh\b| -\w*[oOX]").is_match(&command.text);
    (!is_bookkeeping && !is_probe).then_some(if is_usual { Relevance::Usual } else { Relevance::Unknown })
}

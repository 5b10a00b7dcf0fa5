//! States set-up commands as advice for another task.

use super::{basis, install, is_context, is_file_operation, is_hidden_path};
use crate::fix::{Clause, Instruction, Kind, Repair, Verb};
use crate::goal::installs;
use crate::shell::{Command, is_assignment};
use crate::text::{basename, is_id, mentions};

/// More commands than this are a search for the fix, not the fix.
const MAX_COMMANDS: usize = 4;
const MAX_COMMAND_BYTES: usize = 240;

/// The commands as advice. `None` if they hold for this task only.
pub(in crate::fix) fn describe(repair: &Repair<'_>, chosen: &[&Command]) -> Option<Instruction> {
    let commands = chosen.iter().copied().cloned().collect();
    Some(Instruction { basis: basis::of_commands(repair, chosen), commands, ..instruction(repair, chosen)? })
}

fn instruction(repair: &Repair<'_>, chosen: &[&Command]) -> Option<Instruction> {
    let text = |command: &&Command| {
        // A later command may need the other packages.
        let minimal = if chosen.len() == 1 { install::minimal(repair.error, command) } else { None };
        on_reported_path(repair, command).or_else(|| portable(command).map(|text| minimal.unwrap_or(text)))
    };
    let texts: Vec<String> = chosen.iter().map(text).collect::<Option<_>>()?;
    if chosen.len() > MAX_COMMANDS || texts.first().is_some_and(|first| first == "git add …") {
        return None;
    }
    if chosen.iter().all(|command| command.program() == "export") {
        let assignments = chosen.iter().flat_map(|command| &command.words[1..]);
        let assignments: Vec<&str> = assignments.map(String::as_str).collect();
        return assignments.iter().all(|word| is_assignment(word)).then(|| set_variables(&assignments));
    }
    let script = texts.join(" && ").replace("& &&", "&");
    let changes_directory = chosen.iter().any(|command| command.program() == "cd");
    let place = match other_directory(repair, chosen.first()?) {
        Some(directory) if !changes_directory => format!(" in the directory {directory}"),
        _ => String::new(),
    };
    Some(Instruction {
        key: regex!(r#" (-[pqy]|--quiet|--yes)\b|python3? -m |['"]"#).replace_all(&script, "").into_owned(),
        kind: Kind::Setup,
        generalises: !chosen.iter().any(|command| installs(command)),
        ..Instruction::new(Clause::new(Verb::FirstRun, &script, place))
    })
}

/// The directory that a command without arguments worked on, if it is not the retry's.
fn other_directory<'e>(repair: &'e Repair<'_>, command: &Command) -> Option<&'e str> {
    let directory = |commands: &'e [Command], of: &Command| {
        let earlier = commands.iter().take_while(|other| *other != of);
        earlier.filter(|other| other.program() == "cd").last()?.operands().next().map(basename)
    };
    let step = repair.steps().iter().map(|step| step.action.commands()).find(|step| step.contains(command))?;
    let retry = directory(repair.commands(repair.retry), repair.retry.command?)?;
    let takes_arguments = command.operands().filter(|word| *word != "run").count() > 1 || is_file_operation(command);
    directory(step, command).filter(|own| *own != retry && !takes_arguments && !is_context(command))
}

pub(in crate::fix) fn set_variables(assignments: &[&str]) -> Instruction {
    let assignments = assignments.join(" ");
    let assignments =
        regex!(r#"(?i)\b(\w*(key|token|secret|password|email|(author|committer)_name))=("[^"$]+"|[^\s"$]+)"#)
            .replace_all(&assignments, "$1=<yours>");
    let assignments = regex!(r"(/private)?/tmp/[^/\s]+").replace_all(&assignments, "<tmpdir>");
    Instruction::new(Clause::new(Verb::Set, assignments, " in its environment"))
}

/// A command without one task's files. `None` if it needs one task's ids or scratch files, or one checkout's location.
fn portable(command: &Command) -> Option<String> {
    if command.program() == "cd" && command.operands().any(|to| regex!("^([/~]|[A-Za-z]:)").is_match(to)) {
        return None;
    }
    if let Some(start) = regex!(
        r"^(git (add|commit -a?m|checkout -b|switch -c|pu(sh|ll)( -\S+)? origin|config( --\w+)? user\.\w+)",
        r"|kill( -\w+)?) [^-$]"
    )
    .captures(&command.text)
    {
        return Some(format!("{} …", &start[1]));
    }
    let text = command.display();
    let text = regex!(r"(^|\s)(?:/(?:Users|home|tmp)|~)/\S*/([^\s/]+/[^\s/]+)").replace_all(&text, "$1…/$2");
    let has_id = command.operands().any(is_id) && !installs(command);
    (!has_id
        && text.matches('…').count() < 2
        && !regex!("(^| )(/private)?/tmp/").is_match(&text)
        && text.len() <= MAX_COMMAND_BYTES)
        .then(|| text.into_owned())
}

/// A `mkdir` or `chmod` of the path in the error, for whichever path the next such error has.
fn on_reported_path(repair: &Repair<'_>, command: &Command) -> Option<String> {
    let is_reported = command.operands().any(|path| is_hidden_path(repair, &path.replace('\\', "")));
    let is_absolute = |path: &str| path.starts_with('/') && mentions(repair.error.line(), basename(path));
    match command.program() {
        "mkdir" if is_reported => Some("mkdir -p <directory>".to_owned()),
        "chmod" if (is_reported || command.operands().any(is_absolute)) && command.operands().next() == Some("+x") => {
            Some("chmod +x <file>".to_owned())
        }
        _ => None,
    }
}

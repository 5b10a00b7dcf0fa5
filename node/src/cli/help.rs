//! The layout of `folklore --help` and `folklore help --all`. Man pages and completions keep the flat list of
//! subcommands.

mod examples;
#[cfg(test)]
mod tests;

use clap::{
    Command,
    builder::StyledStr,
    error::{ContextKind, ContextValue},
};

pub(super) use self::examples::with_examples;
use super::words::{indent, table};

/// Headings and their subcommands. One that is missing here is listed under the last heading.
const GROUPS: [(&str, &str); 8] = [
    ("Run a fleet", "fleet gateway learn mistakes backtest rename-agent"),
    ("Everyday commands", "install scan teach list edit remove why team ui status"),
    ("Manage lessons", "show recall tidy cure pin project review approve rate endorse dispute withdraw forget stats"),
    ("Import and export", "import formats induce jobs export backup restore"),
    ("Share", "bank share sync peers bundle token key"),
    ("Run the daemon", "up down service config doctor init uninstall"),
    ("For agents and scripts", "mcp hook begin step end resume runs attempts refine"),
    ("Other", "demo eval completions man"),
];

/// What `folklore --help` says below the usage. The whole help must fit a terminal of 80 columns and 30 lines.
const OVERVIEW: &str = "\
Folklore learns from your agents' runs, and shares the results between sites.
Lessons are notes that it adds to later prompts. Routines are small functions
that an agent calls through the script tool, to finish a task in fewer turns.

Get started:
  demo     Watch scripted agents learn at three sites; needs no API key
  fleet    Set up the first site ('fleet init') or another ('fleet join')
  gateway  Serve a base URL for your agents, to record runs and add lessons
  install  Connect a coding agent, such as Claude Code or Codex

Manage lessons:
  list     List lessons and routines, newest first
  teach    Write a lesson yourself
  learn    Learn from the queued runs now ('learn --now')
  review   List the lessons that are pending review
  remove   Remove a lesson, so that agents no longer get it

See the results:
  why      Explain which lessons a run got, and what was learned from it
  stats    Show what memory saves, and what it costs
  ui       Open the dashboard
  doctor   Run health checks

'folklore help COMMAND' explains a command.
'folklore help --all' lists all commands, the global options and exit codes.";

/// Replaces the help of `command` with the overview, and adds the examples to its subcommands.
pub(super) fn brief(command: Command) -> Command {
    with_examples(command).help_template(format!("{{about}}\n{{usage-heading}} {{usage}}\n\n{OVERVIEW}"))
}

/// Whether `error` came from `help --all`. clap's own `help` subcommand takes no flags, and reads `--all` as the name
/// of a command. Replacing that subcommand would also remove `folklore bank help` and the like.
pub(super) fn asks_for_all(error: &clap::Error) -> bool {
    matches!(error.get(ContextKind::InvalidSubcommand), Some(ContextValue::String(name)) if name == "--all")
}

/// The text of `folklore help --all`: every subcommand in its group, the global options and the exit codes.
pub(super) fn all(command: Command) -> String {
    let visible: Vec<_> = command.get_subcommands().filter(|it| !it.is_hide_set()).collect();
    let place = |name: &str| {
        let in_group =
            |(group, (_, names)): (usize, &(&str, &str))| Some((group, names.split(' ').position(|it| it == name)?));
        GROUPS.iter().enumerate().find_map(in_group).unwrap_or((GROUPS.len() - 1, usize::MAX))
    };
    let mut placed: Vec<_> = visible.into_iter().map(|it| (place(it.get_name()), it)).collect();
    placed.sort_by_key(|(place, _)| *place);
    let row =
        |it: &Command| vec![it.get_name().to_owned(), it.get_about().map(StyledStr::to_string).unwrap_or_default()];
    let rows = table(placed.iter().map(|(_, it)| row(it)));
    let (mut listing, mut current) = (String::new(), None);
    for (((group, _), _), line) in placed.iter().zip(rows.lines()) {
        if current.replace(*group) != Some(*group) {
            listing += &format!("\n{}:\n", GROUPS[*group].0);
        }
        listing += &format!("{}\n", indent(line, "  "));
    }
    let template = format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n{listing}\n\
         'folklore help COMMAND' explains a command.\n\n\
         Global options:\n{{options}}{{after-help}}"
    );
    command.help_template(template).render_help().to_string()
}

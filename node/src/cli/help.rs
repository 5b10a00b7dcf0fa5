//! The layout of `folklore --help`. Man pages and completions keep the flat list of subcommands.

mod examples;
#[cfg(test)]
mod tests;

use clap::{Command, builder::StyledStr};

pub(super) use self::examples::with_examples;
use super::words::{indent, table};

/// Headings and their subcommands. One that is missing here is listed under the last heading.
const GROUPS: [(&str, &str); 8] = [
    ("Run a fleet", "fleet gateway mistakes backtest rename-agent"),
    ("Everyday commands", "install scan teach list edit remove why team ui status"),
    ("Tend lessons", "show recall tidy cure pin project review approve rate endorse dispute withdraw forget stats"),
    ("Import and export", "import formats induce jobs export backup restore"),
    ("Share", "bank share sync peers bundle token key"),
    ("Run the daemon", "up down service config doctor init uninstall"),
    ("For agents and scripts", "mcp hook begin step end resume runs attempts refine"),
    ("Other", "demo eval completions man"),
];

const INTRODUCTION: &str = "\
At each site, a model reads your agents' runs and writes short lessons, with
which later runs at every site take fewer turns. That needs no grader and no
central server. Sites learn while cut off, and sync when the link heals.

Start here, to watch that with scripted agents:
  folklore demo                 # three sites and a cut link; needs no API key

Start here, with your own agents at one or more sites:
  folklore fleet init           # at the first site; prints a ticket
  folklore fleet join TICKET    # at another site
  folklore gateway              # at each site; your agents' base URL
  folklore why                  # the last run's lessons, turns and tokens
  folklore stats                # what memory saves, and what it costs

If you know the right answers, grades add rules and precedents, which count
the answers of similar cases:
  folklore backtest cases.csv   # measure that on your past cases
  folklore end RUN --outcome failure --expected ANSWER    # grade a run

Start here, with a coding agent:
  folklore install claude-code
  folklore teach \"Use pnpm, not npm.\"
  folklore list";

/// Replaces the flat list of subcommands in the help of `command` with groups, and adds the examples.
pub(super) fn grouped(command: Command) -> Command {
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
    with_examples(command).help_template(format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{INTRODUCTION}\n{listing}\n\
         'folklore help COMMAND' explains a command.\n\n\
         Global options:\n{{options}}{{after-help}}"
    ))
}

use clap::{CommandFactory, Parser, error::ErrorKind};

use super::GROUPS;
use crate::cli::Cli;

/// What `--help` prints for a command.
fn help(path: &[String]) -> String {
    let args = ["folklore"].into_iter().chain(path.iter().map(String::as_str)).chain(["--help"]);
    let shown = super::brief(Cli::command()).try_get_matches_from(args).unwrap_err();
    assert_eq!(shown.kind(), ErrorKind::DisplayHelp);
    shown.render().to_string()
}

/// The path of each command below `command`.
fn paths(command: &clap::Command) -> Vec<Vec<String>> {
    let mut all = Vec::new();
    for subcommand in command.get_subcommands() {
        let path = vec![subcommand.get_name().to_owned()];
        all.extend(paths(subcommand).into_iter().map(|rest| [path.clone(), rest].concat()));
        all.push(path);
    }
    all
}

/// The words of each example in a command's help, without what is piped into it.
fn examples(path: &[String]) -> Vec<Vec<String>> {
    let command = super::with_examples(Cli::command());
    let command = path.iter().fold(&command, |parent, name| parent.find_subcommand(name).unwrap());
    let text = command.get_after_help().map(ToString::to_string).unwrap_or_default();
    let lines = text.lines().filter(|line| line.starts_with("  "));
    lines.map(words).filter(|words| !words.is_empty()).collect()
}

/// A comment has no words.
fn words(line: &str) -> Vec<String> {
    // The help wraps at this width, which would break a copied command.
    assert!(line.len() <= 100, "too long: {line}");
    let words = shlex::split(line).unwrap_or_else(|| panic!("badly quoted: {line}"));
    words.rsplit(|word| word == "|").next().unwrap().to_vec()
}

#[track_caller]
fn assert_parses(words: &[String]) {
    assert_eq!(words[0], "folklore");
    if let Err(error) = Cli::try_parse_from(words) {
        panic!("{words:?}: {error}");
    }
}

#[test]
fn every_example_is_a_valid_command_line() {
    for path in paths(&Cli::command()) {
        for words in examples(&path) {
            assert_parses(&words);
        }
    }
}

#[test]
fn the_overview_fits_one_screen_and_lists_real_commands() {
    let help = help(&[]);
    assert!(help.lines().count() <= 30 && help.lines().all(|line| line.len() <= 80), "{help}");
    assert!(help.contains("script tool") && help.contains("folklore help --all"), "{help}");
    let names: Vec<_> = help.lines().filter_map(|line| line.strip_prefix("  ")?.split(' ').next()).collect();
    assert!((10..=14).contains(&names.len()), "{names:?}");
    let program = Cli::command();
    for name in names {
        assert!(program.find_subcommand(name).is_some(), "{name}");
    }
}

#[test]
fn every_visible_command_is_in_one_group() {
    let program = Cli::command();
    let mut visible: Vec<_> =
        program.get_subcommands().filter(|it| !it.is_hide_set()).map(|it| it.get_name()).collect();
    let mut grouped: Vec<_> = GROUPS.iter().flat_map(|(_, names)| names.split(' ')).collect();
    visible.sort_unstable();
    grouped.sort_unstable();
    assert_eq!(grouped, visible);
}

#[test]
fn everyday_fleet_and_sharing_commands_have_an_example_of_their_own() {
    let names_in = |heading: &str| GROUPS.iter().find(|group| group.0 == heading).unwrap().1.split(' ');
    let names: Vec<_> = ["Run a fleet", "Everyday commands", "Share"].into_iter().flat_map(names_in).collect();
    for path in paths(&Cli::command()).into_iter().filter(|path| names.contains(&path[0].as_str())) {
        assert!(examples(&path).iter().any(|words| words[1..].starts_with(&path)), "{path:?} has no example");
        assert!(help(&path).contains("\nExamples:\n"), "{path:?}");
    }
}

#[test]
fn global_options_stand_apart_from_a_commands_own() {
    let help = help(&["bank".to_owned(), "invite".to_owned()]);
    let (own, global) = help.split_once("\nGlobal options:\n").unwrap();
    assert!(own.contains("--read-only") && !global.contains("--read-only"), "{help}");
    for option in ["--data", "--url", "--ca-file", "--json", "--verbose"] {
        assert!(global.contains(option) && !own.contains(option), "{option}: {help}");
    }
}

//! Finds the project's files and scripts that a fix cannot work without.

use crate::action::Action;
use crate::shell::{Command, is_interpreter};
use crate::text::{among, has_extension, mentions};

/// Folders that a set-up step creates, so that a fresh clone lacks them.
const GENERATED: &str = ".venv venv env node_modules target build dist out vendor tmp";

/// The relative paths that the commands of `script` run or read, and `script:NAME` for each package script.
///
/// What an earlier command of the script creates does not count.
pub fn dependencies(script: &str) -> Vec<String> {
    let action = Action::parse(script);
    let mut found = Vec::new();
    for (at, command) in action.commands().iter().enumerate() {
        let earlier = &action.commands()[..at];
        let is_created = |path: &str| {
            let writes = |other: &&Command| !among(other.program(), "chmod cd") && inputs(other).is_empty();
            earlier.iter().filter(writes).any(|other| mentions(&other.text, path))
        };
        let paths = inputs(command).into_iter().map(|path| path.trim_start_matches("./"));
        let paths = paths.filter(|path| is_in_project(path) && !is_created(path)).map(str::to_owned);
        for dependency in paths.chain(package_script(command)) {
            if !found.contains(&dependency) {
                found.push(dependency);
            }
        }
    }
    found
}

fn inputs(command: &Command) -> Vec<&str> {
    let words: Vec<&str> = command.argv().collect();
    let program = command.program();
    let mut inputs: Vec<&str> = words.first().copied().filter(|word| word.contains('/')).into_iter().collect();
    if (is_interpreter(program) || among(program, "source . zsh tsx cp")) && command.inline_script().is_none() {
        inputs.extend(words.get(1).filter(|word| word.contains(['.', '/'])));
    }
    let is_input = |option: &str| among(option, "-r -c -f --config --file --env-file --requirement");
    let takes_files = !among(program, "rm cp tar zip");
    let values = words.windows(2).filter(|pair| takes_files && is_input(pair[0]) && has_extension(pair[1]));
    inputs.extend(values.map(|pair| pair[1]));
    inputs
}

fn is_in_project(path: &str) -> bool {
    regex!(r"^[\w.][\w./-]*$").is_match(path)
        && !path.split('/').any(|part| part == ".." || among(part, GENERATED) || part == ".env")
}

fn package_script(command: &Command) -> Option<String> {
    let words: Vec<&str> = command.argv().collect();
    let name = match words[..] {
        ["npm" | "pnpm" | "yarn" | "bun", "run", name, ..] => name,
        // Without `run`, a plain word may also be a package's program.
        ["pnpm" | "yarn" | "bun", name, ..] if name.contains(':') => name,
        _ => return None,
    };
    regex!(r"^\w[\w:-]*$").is_match(name).then(|| format!("script:{name}"))
}

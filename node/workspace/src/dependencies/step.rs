//! What a tool call shows of the code that ran: the files in its stack traces, and the members that it selects.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use crate::used_code::is_among;

/// The distinct paths of an output that are looked up.
const MAX_PATHS: usize = 64;
/// The words before a member's name or folder, in the commands of npm, pnpm, Yarn, Bun, Cargo and uv.
const SELECTORS: [&str; 13] = [
    "-w",
    "--workspace",
    "workspace",
    "-F",
    "--filter",
    "-p",
    "--package",
    "-C",
    "--dir",
    "--prefix",
    "--cwd",
    "--directory",
    "--project",
];
/// The programs whose short options select a member. Those of others mean something else, as in `mkdir -p`.
const BUILD_TOOLS: &str = "npm npx pnpm yarn bun bunx turbo nx tsc cargo cross uv poetry pdm make";

#[derive(Default)]
pub(super) struct Step {
    pub action: String,
    pub output: String,
}

impl Step {
    /// The files below `root` that the output names with a line number. A path may also start at one of `folders`.
    pub fn traced_files(&self, root: &Path, folders: &[PathBuf]) -> Vec<PathBuf> {
        // The root is cut off first, because it may contain spaces.
        let prefix = format!("{}/", root.display()).replace('\\', "/");
        let output = self.output.replace('\\', "/").replace(&prefix, " ").replace("\", line ", ":");
        let mut paths = BTreeSet::new();
        for (at, _) in output.match_indices([':', '(']) {
            if paths.len() < MAX_PATHS && output[at + 1..].starts_with(|c: char| c.is_ascii_digit()) {
                let word = output[..at].rsplit(|c: char| c.is_whitespace() || ":('\"".contains(c)).next();
                paths.extend(word.filter(|word| word.contains('/') && !word.contains("../")));
            }
        }
        let existing = |path: &str| {
            let starts = folders.iter().map(PathBuf::as_path).chain([root]);
            starts.map(|start| start.join(path)).find(|file| file.starts_with(root) && file.is_file())
        };
        paths.into_iter().filter_map(existing).collect()
    }

    /// The names and folders that the command selects, as in `npm test -w api`.
    pub fn selected(&self) -> Vec<String> {
        let mut selected = Vec::new();
        for command in self.action.replace("\\\n", " ").split(['\n', ';', '&', '|']) {
            let words: Vec<&str> =
                command.split([' ', '\t', '=', '\'', '"', '(', ')']).filter(|it| !it.is_empty()).collect();
            let mut follows_tool = false;
            for (word, next) in words.iter().zip(words.iter().skip(1)) {
                if SELECTORS.contains(word) && (follows_tool || word.starts_with("--")) {
                    selected.push(next.trim_start_matches("./").to_owned());
                }
                let program = Path::new(word).file_stem().unwrap_or_default();
                follows_tool |= is_among(&program.to_string_lossy(), BUILD_TOOLS);
            }
        }
        selected
    }

    /// Whether the command or the written code has this name of a package as a whole word.
    pub fn names(&self, key: &str) -> bool {
        let is_in_name = |c: char| c.is_alphanumeric() || c == '_';
        let action = self.action.replace("\\n", " ").replace('-', "_");
        action.match_indices(&key.replace('-', "_")).any(|(at, found)| {
            !action[..at].ends_with(is_in_name) && !action[at + found.len()..].starts_with(is_in_name)
        })
    }
}

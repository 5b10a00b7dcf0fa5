//! What a tool call shows of the code that ran: the files in its stack traces, and the members that it selects.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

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
    pub fn selected(&self) -> Vec<&str> {
        let words: Vec<&str> =
            self.action.split([' ', '\n', '=', '\'', '"', ';']).filter(|it| !it.is_empty()).collect();
        let pairs = words.windows(2).filter(|pair| SELECTORS.contains(&pair[0]));
        pairs.map(|pair| pair[1].trim_start_matches("./")).collect()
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

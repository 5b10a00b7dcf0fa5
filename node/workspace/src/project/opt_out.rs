//! Finds tool calls that reach into a folder with `.folklore-ignore` from outside it.
//!
//! Every word of the arguments is tried as a path, and so is every word of the output that has a slash. A relative
//! path is tried in the working directory and in each directory that the arguments name, because a program may enter
//! one in a way that no reader of its command can follow.

use std::{
    collections::{BTreeSet, HashSet},
    fs,
    path::{Path, PathBuf},
};

use folklore_os::dirs;
use serde_json::Value;

use super::{
    OPT_OUT_FILE, Platform, Project, native,
    shell::{Reader, Role, expand_environment, fragments, strings},
};

/// A longer argument is a file's content, and is read like output.
const MAX_ARGUMENT_BYTES: usize = 16 * 1024;
/// Output is searched this far from each end. Less than that is recorded.
const OUTPUT_END_BYTES: usize = 64 * 1024;
const MAX_BASES: usize = 16;
/// Directory entries that the wildcards of one call may examine.
const MAX_LISTED: usize = 20_000;

pub fn touches_excluded_folder(folders: &[PathBuf], arguments: &Value, output: &str) -> bool {
    let Some(cwd) = folders.first().cloned().or_else(|| std::env::current_dir().ok()) else { return false };
    let arguments: Vec<_> = strings(arguments).into_iter().map(|text| Platform::CURRENT.posix(text)).collect();
    let output = Platform::CURRENT.posix(output);
    let (mut named, mut mentioned) = (Vec::new(), BTreeSet::new());
    for text in &arguments {
        if text.len() > MAX_ARGUMENT_BYTES {
            mentioned.extend(paths_in(text));
        } else {
            // A whole line keeps the spaces in a name; patches name a file after a colon.
            named.extend(text.lines().map(|line| expand_environment(line.rsplit(": ").next().unwrap_or(line))));
            for mention in Reader::new(&cwd).with_fragments().read(text) {
                if mention.role == Role::Directory {
                    named.push(mention.path);
                }
                named.push(mention.name);
            }
        }
    }
    mentioned.extend(paths_in(&output));

    let mut seen = HashSet::new();
    named.retain(|path| !path.as_os_str().is_empty() && seen.insert(path.clone()));
    let bases = bases(cwd, &named);
    let mut search = Search::default();
    bases.iter().skip(1).any(|base| Project::of(base).opted_out)
        || bases.iter().any(|base| {
            named.iter().any(|path| search.reaches_excluded(base, path, true))
                || mentioned.iter().any(|path| search.reaches_excluded(base, &native(path), false))
        })
}

/// The possible paths near both ends of a long text: words, and the start of each line as `grep` prints it.
fn paths_in(text: &str) -> impl Iterator<Item = &str> {
    let boundary = |at| (at..text.len()).find(|at| text.is_char_boundary(*at)).unwrap_or(text.len());
    let head = boundary(OUTPUT_END_BYTES);
    let tail = boundary(text.len().saturating_sub(OUTPUT_END_BYTES)).max(head);
    let lines = text[..head].lines().chain(text[tail..].lines());
    let candidates = lines.flat_map(|line| fragments(line).chain(line.split(':').next()));
    // Diffs put `a/` or `b/` before a path.
    candidates
        .filter(|word| word.contains('/'))
        .flat_map(|word| [Some(word), word.strip_prefix("a/").or(word.strip_prefix("b/"))].into_iter().flatten())
}

/// The working directory, and the directories that `named` leads to from there or from each other.
fn bases(cwd: PathBuf, named: &[PathBuf]) -> Vec<PathBuf> {
    let mut bases = vec![cwd];
    for path in named {
        let found = bases.iter().map(|base| base.join(path)).filter(|dir| dir.is_dir());
        for dir in found.filter_map(|dir| dirs::canonicalize(dir).ok()).collect::<Vec<_>>() {
            if bases.len() < MAX_BASES && !bases.contains(&dir) {
                bases.push(dir);
            }
        }
    }
    bases
}

#[derive(Default)]
struct Search {
    /// Directories without the marker file.
    included: HashSet<PathBuf>,
    listed: usize,
}

impl Search {
    /// Follows `path` from `dir` as far as it exists, because a call may name a missing file in an excluded folder.
    fn reaches_excluded(&mut self, dir: &Path, path: &Path, has_wildcards: bool) -> bool {
        let (mut reached, mut rest) = (dir.to_owned(), path.components());
        while let Some(component) = rest.next() {
            let next = reached.join(component);
            if !self.included.contains(&next) {
                let Ok(metadata) = fs::symlink_metadata(&next) else {
                    let pattern = component.as_os_str().to_string_lossy();
                    return has_wildcards && self.any_match_reaches_excluded(&reached, &pattern, rest.as_path());
                };
                let target = metadata.is_symlink().then(|| next.canonicalize().ok()).flatten();
                if has_marker(&next) || target.is_some_and(|target| target.ancestors().any(has_marker)) {
                    return true;
                }
                self.included.insert(next.clone());
            }
            reached = next;
        }
        false
    }

    /// Matches loosely, by the text before the first wildcard and after the last. A final wildcard is ignored: `ls *`
    /// or a `*` in prose must not hide every call in the parent of an excluded folder.
    fn any_match_reaches_excluded(&mut self, dir: &Path, pattern: &str, rest: &Path) -> bool {
        // PowerShell's wildcards ignore case.
        let pattern = pattern.to_lowercase();
        let prefix = pattern.split_once(['*', '?', '[', '{']).map(|(prefix, _)| prefix);
        let suffix = pattern.rsplit_once(['*', '?', ']', '}']).map_or("", |(_, suffix)| suffix);
        let Some(prefix) = prefix.filter(|prefix| !prefix.is_empty() || rest.components().next().is_some()) else {
            return false;
        };
        let entries = fs::read_dir(dir).into_iter().flatten().flatten().take(MAX_LISTED.saturating_sub(self.listed));
        let names: Vec<_> = entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
        self.listed += names.len();
        let is_match = |name: &str| name.starts_with(prefix) && name.ends_with(suffix);
        let mut matches = names.iter().filter(|name| is_match(&name.to_lowercase()));
        matches.any(|name| self.reaches_excluded(dir, &Path::new(name).join(rest), true))
    }
}

fn has_marker(dir: &Path) -> bool {
    dir.join(OPT_OUT_FILE).exists()
}

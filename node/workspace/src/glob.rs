//! Expands the wildcards and braces in a command's words. Each name stands for one level, so `**` is like `*`.

use std::{
    fs,
    path::{Path, PathBuf},
};

use folklore_scope::{expand_braces, matches_name};

/// The files that one word stands for. A long list would crowd out those of the call's other words.
const MAX_MATCHES: usize = 8;
/// The folders that are listed for one call.
const MAX_LISTINGS: usize = 16;
/// The entries that are read of all these folders together.
const MAX_ENTRIES: usize = 1_024;

/// Whether the shell would expand `word`, which has lost its quotes, in `script`. A quoted word or an option's value,
/// as in `find -name '*.py'`, is a pattern for a search.
pub(crate) fn is_expanded(word: &str, script: &str) -> bool {
    let is_literal = |before: &char| script.contains(&format!("{before}{word}"));
    is_pattern(word) && !['\'', '"', '\\', '='].iter().any(is_literal)
}

/// The shell's own `[`, `{}` and `$?` are no patterns.
fn is_pattern(word: &str) -> bool {
    let has_class = word.contains('[') && word.contains(']');
    let has_choices = word.contains('{') && word.contains(',');
    !word.contains('$') && (word.contains(['*', '?']) || has_class || has_choices)
}

/// Expands the words of one call, and counts what that has cost.
#[derive(Default)]
pub(crate) struct Expander {
    listings: usize,
    entries: usize,
}

impl Expander {
    /// The first files that match an absolute `pattern`.
    pub fn files(&mut self, pattern: &Path) -> Vec<PathBuf> {
        let mut reached = vec![PathBuf::new()];
        for component in pattern.components() {
            let name = component.as_os_str().to_string_lossy();
            let mut next = Vec::new();
            for folder in &reached {
                let literal = folder.join(component);
                // Frameworks call folders `[id]`.
                if !is_pattern(&name) || literal.exists() {
                    next.push(literal);
                } else {
                    next.extend(self.entries_matching(folder, &name));
                }
            }
            reached = next;
        }
        reached.into_iter().filter(|path| path.is_file()).take(MAX_MATCHES).collect()
    }

    fn entries_matching(&mut self, folder: &Path, name: &str) -> Vec<PathBuf> {
        if self.listings == MAX_LISTINGS || self.entries == MAX_ENTRIES {
            return Vec::new();
        }
        let Some(alternatives) = expand_braces(name) else { return Vec::new() };
        let Ok(entries) = fs::read_dir(folder) else { return Vec::new() };
        self.listings += 1;
        let mut matches = Vec::new();
        for entry in entries.flatten().take(MAX_ENTRIES - self.entries) {
            self.entries += 1;
            let found = entry.file_name().to_string_lossy().into_owned();
            let is_hidden = found.starts_with('.') && name.starts_with(['*', '?', '[']);
            if !is_hidden && alternatives.iter().any(|it| matches_name(it, &found)) {
                matches.push(entry.path());
            }
        }
        matches.sort();
        matches
    }
}

//! Quotes the words of a hook command.
//!
//! On Windows, Claude Code runs hooks in Git Bash if there is one. Otherwise it uses PowerShell, as the other clients
//! do. Commands are therefore written in the syntax that both shells read alike, and that `shlex` reads back.

use std::path::Path;

use folklore_workspace::Platform;

use super::InstallError;

/// PowerShell ends a single-quoted string at any of these.
const APOSTROPHES: [char; 5] = ['\'', '‘', '’', '‚', '‛'];

pub(super) fn quote(platform: Platform, word: &Path) -> Result<String, InstallError> {
    let quoted = word.to_str().and_then(|text| match platform {
        Platform::Unix => shlex::try_quote(text).ok().map(String::from),
        Platform::Windows => Some(quote_for_windows(&platform.portable(text))),
    });
    quoted.ok_or_else(|| InstallError::NotText(word.into()))
}

/// The plain start stays outside the quotes: PowerShell prints a word that starts with a quote instead of running it.
fn quote_for_windows(word: &str) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || "/:._-".contains(c);
    let rest = word.trim_start_matches(is_plain);
    let mut quoted = word[..word.len() - rest.len()].to_owned();
    let rest: Vec<char> = rest.chars().collect();
    for run in rest.chunk_by(|a, b| APOSTROPHES.contains(a) == APOSTROPHES.contains(b)) {
        let quote = if APOSTROPHES.contains(&run[0]) { '"' } else { '\'' };
        quoted.extend([&[quote], run, &[quote]].concat());
    }
    quoted
}

//! Files that hold nothing but Folklore's settings: OpenCode's plugin and Gemini CLI's policy.

use std::{fs, path::Path};

use super::{InstallError, settings_file};

/// In the first line of each such file. A file without it is someone else's.
pub(super) const NOTICE: &str = "Written by `folklore install`, which replaces this file.";
const PLUGIN: &str = include_str!("opencode.js");
const PLUGIN_COMMAND: &str = "const COMMAND = ";

/// Writes the file, or with `None` deletes it. Returns whether that is a change.
pub(super) fn set(path: &Path, text: Option<&str>, dry_run: bool) -> Result<bool, InstallError> {
    let original = settings_file::read(path)?;
    let is_own = original.lines().next().is_some_and(|line| line.contains(NOTICE));
    match text {
        Some(text) if is_own || original.is_empty() => settings_file::update(path, &original, text, dry_run),
        Some(_) => Err(InstallError::invalid(path, "it was not written by Folklore")),
        None if !is_own || dry_run => Ok(is_own),
        None => fs::remove_file(path).map(|()| true).map_err(|source| InstallError::Io { path: path.into(), source }),
    }
}

/// The source of an OpenCode plugin that runs `words`.
pub(super) fn plugin(words: &[String]) -> String {
    let command = format!("{PLUGIN_COMMAND}{};", serde_json::Value::from(words));
    PLUGIN.lines().flat_map(|line| [if line.starts_with(PLUGIN_COMMAND) { &command } else { line }, "\n"]).collect()
}

/// The command that an installed plugin runs.
pub(super) fn plugin_command(path: &Path) -> Option<Vec<String>> {
    let source = settings_file::read(path).ok()?;
    serde_json::from_str(source.lines().find_map(|line| line.strip_prefix(PLUGIN_COMMAND))?.trim_end_matches(';')).ok()
}

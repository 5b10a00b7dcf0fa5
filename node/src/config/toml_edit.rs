//! Changes single settings in `folklore.toml`, and keeps its comments and its other settings.

use std::{
    collections::BTreeMap,
    ops::Range,
    path::{Path, PathBuf},
};

use serde_json::Value;
use toml::de::DeTable;

use super::{layer, private_files, toml_file};
use crate::api::{Answer, ApiError};

/// A change to the setting with a key of the form `section.name`.
#[derive(Debug, Clone)]
pub(crate) enum Change {
    /// The value is a string or a list of strings, which JSON and TOML write alike.
    Set(&'static str, Value),
    Unset(&'static str),
}

/// The text of the file before and after some changes.
pub(crate) struct TomlEdit {
    path: PathBuf,
    /// `None` if there was no file.
    old: Option<String>,
    new: String,
}

impl TomlEdit {
    /// Reads the file of the home in `dir`, which need not exist. Writes nothing.
    pub fn prepare(dir: &Path, changes: &[Change]) -> Answer<Self> {
        Self::prepare_file(toml_file::path(dir), changes)
    }

    /// Like [`Self::prepare`], for the file in the home itself: `FOLKLORE_CONFIG` does not apply.
    pub fn prepare_in(dir: &Path, changes: &[Change]) -> Answer<Self> {
        Self::prepare_file(dir.join(toml_file::FILE), changes)
    }

    fn prepare_file(path: PathBuf, changes: &[Change]) -> Answer<Self> {
        let old = private_files::optional(layer::read_text(&path))
            .map_err(|error| ApiError::failed(format!("cannot read {}: {error}", path.display())))?;
        let mut new = old.clone().unwrap_or_default();
        for change in changes {
            new = apply(&path, &new, change)?;
        }
        Ok(Self { path, old, new })
    }

    pub fn changes_values(&self) -> bool {
        self.old.as_deref().unwrap_or_default() != self.new
    }

    pub fn write(&self) -> Answer<()> {
        if self.changes_values() { toml_file::write(&self.path, &self.new) } else { Ok(()) }
    }

    /// Reverses [`Self::write`].
    pub fn undo(&self) -> Answer<()> {
        match &self.old {
            _ if !self.changes_values() => Ok(()),
            Some(old) => toml_file::write(&self.path, old),
            None => Ok(private_files::remove(&self.path).map(drop)?),
        }
    }
}

/// TOML has many ways to write a table, so each candidate edit is parsed, and must give exactly the wanted settings.
fn apply(path: &Path, text: &str, change: &Change) -> Answer<String> {
    let mut wanted = values(path, text)?;
    let (key, value) = match change {
        Change::Set(key, value) => (*key, Some(value)),
        Change::Unset(key) => (*key, None),
    };
    if wanted.get(key) == value {
        return Ok(text.to_owned());
    }
    wanted.remove(key);
    wanted.extend(value.map(|value| (key.to_owned(), value.clone())));
    let is_right = |candidate: &String| values(path, candidate).is_ok_and(|found| found == wanted);
    candidates(text, key, value).into_iter().find(is_right).ok_or_else(|| {
        let remedy = value.map_or_else(|| format!("remove {key}"), |value| format!("set {key} = {value}"));
        ApiError::failed(format!("cannot change {}: {remedy} there yourself, and repeat this command", path.display()))
    })
}

fn values(path: &Path, text: &str) -> Answer<BTreeMap<String, Value>> {
    Ok(layer::from_toml(path, text)?.into_iter().map(|(key, entry)| (key, entry.value)).collect())
}

fn candidates(text: &str, key: &str, value: Option<&Value>) -> Vec<String> {
    let (Some((section, name)), Ok(root)) = (key.split_once('.'), DeTable::parse(text)) else { return Vec::new() };
    let splice = |range: Range<usize>, new: &str| format!("{}{new}{}", &text[..range.start], &text[range.end..]);
    let line_start = |at: usize| text[..at].rfind('\n').map_or(0, |found| found + 1);
    let line_end = |at: usize| at + text[at..].find('\n').unwrap_or(text.len() - at);
    let table = root.get_ref().iter().find(|(found, _)| found.get_ref() == section);
    let entries = || table.and_then(|(_, table)| table.get_ref().as_table()).into_iter().flatten();
    let old = entries().find(|(found, _)| found.get_ref() == name);
    match (old, value) {
        (Some((_, old)), Some(value)) => vec![splice(old.span(), &value.to_string())],
        (Some((name, old)), None) => {
            vec![splice(line_start(name.span().start)..text.len().min(line_end(old.span().end) + 1), "")]
        }
        (None, Some(value)) => {
            let last_value = entries().filter(|(_, it)| it.get_ref().as_table().is_none()).map(|(_, it)| it.span().end);
            let end = last_value.max().or(table.map(|(header, _)| header.span().end)).map(line_end);
            let mut candidates = Vec::new();
            for written in [name, key] {
                candidates.extend(end.map(|end| splice(end..end, &format!("\n{written} = {value}"))));
            }
            let gap = if text.is_empty() { "" } else { "\n" };
            candidates.push(format!("{text}{gap}[{section}]\n{name} = {value}\n"));
            candidates
        }
        (None, None) => Vec::new(),
    }
}

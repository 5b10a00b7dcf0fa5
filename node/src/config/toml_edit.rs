//! Changes single settings in `folklore.toml`, and keeps its comments and its other settings.

use std::{
    collections::BTreeMap,
    ops::Range,
    path::{Path, PathBuf},
};

use serde_json::Value;
use toml::de::DeTable;

use super::{
    kind::Kind,
    layer::{self, Source, SourcedValue},
    private_files,
    sources::Sources,
    toml_file,
};
use crate::api::{ApiError, ApiResult};

/// A change to the setting with a key of the form `section.name`.
#[derive(Debug, Clone)]
pub(crate) enum Change {
    /// The value is a scalar or a list of strings, which JSON and TOML write alike.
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
    pub fn prepare(dir: &Path, changes: &[Change]) -> ApiResult<Self> {
        Self::prepare_file(toml_file::path(dir), changes)
    }

    /// Like [`Self::prepare`], for the file in the home itself: `FOLKLORE_CONFIG` does not apply.
    pub fn prepare_in(dir: &Path, changes: &[Change]) -> ApiResult<Self> {
        Self::prepare_file(dir.join(toml_file::FILE), changes)
    }

    fn prepare_file(path: PathBuf, changes: &[Change]) -> ApiResult<Self> {
        let old = private_files::optional(layer::read_text(&path))
            .map_err(|error| ApiError::failed(format!("cannot read {}: {error}", path.display())))?;
        let mut new = old.clone().unwrap_or_default();
        for change in changes {
            new = match change {
                Change::Set(key, value) => apply(&path, &new, key, Some(value))?,
                Change::Unset(key) => apply(&path, &new, key, None)?,
            };
        }
        Ok(Self { path, old, new })
    }

    /// Adds settings that rank below those of the file in the home. One that the file overrides becomes a comment,
    /// which names `origin`.
    pub fn prepare_merge(dir: &Path, lower: &BTreeMap<String, Value>, origin: &str) -> ApiResult<Self> {
        let mut edit = Self::prepare_in(dir, &[])?;
        let own = layer::from_toml(&edit.path, &edit.new)?;
        let entries = lower.iter().map(|(key, value)| (key.clone(), entry(&edit.path, key, value)));
        let sources = Sources::new(dir, entries.collect());
        for (key, value) in lower {
            let is_overridden = match own.get(key) {
                Some(found) => found.value != entry(&edit.path, key, value).value,
                None => sources.is_discarded(key, &own),
            };
            if is_overridden {
                edit.add_comment(&format!("{origin} had {key} = {value}, which this file overrides."));
            } else {
                edit.new = apply(&edit.path, &edit.new, key, Some(value))?;
            }
        }
        Ok(edit)
    }

    fn add_comment(&mut self, text: &str) {
        let line = format!("# {text}\n");
        if !self.new.contains(&line) {
            self.new.insert_str(0, &line);
        }
    }

    pub fn changes_values(&self) -> bool {
        self.old.as_deref().unwrap_or_default() != self.new
    }

    pub fn write(&self) -> ApiResult<()> {
        if self.changes_values() { toml_file::write(&self.path, &self.new) } else { Ok(()) }
    }

    /// Reverses [`Self::write`].
    pub fn undo(&self) -> ApiResult<()> {
        match &self.old {
            _ if !self.changes_values() => Ok(()),
            Some(old) => toml_file::write(&self.path, old),
            None => Ok(private_files::remove(&self.path).map(drop)?),
        }
    }
}

/// TOML has many ways to write a table, so each candidate edit is parsed, and must give exactly the wanted settings.
fn apply(path: &Path, text: &str, key: &str, value: Option<&Value>) -> ApiResult<String> {
    let mut wanted = values(path, text)?;
    let parsed = value.map(|value| entry(path, key, value).value);
    if wanted.get(key) == parsed.as_ref() {
        return Ok(text.to_owned());
    }
    wanted.remove(key);
    wanted.extend(parsed.map(|value| (key.to_owned(), value)));
    let is_right = |candidate: &String| values(path, candidate).is_ok_and(|found| found == wanted);
    candidates(text, key, value).into_iter().find(is_right).ok_or_else(|| {
        let remedy = value.map_or_else(|| format!("remove {key}"), |value| format!("set {key} = {value}"));
        ApiError::failed(format!("cannot change {}: {remedy} there yourself, and repeat this command", path.display()))
    })
}

/// What `key = value` means in the file at `path`.
fn entry(path: &Path, key: &str, value: &Value) -> SourcedValue {
    let kind = layer::kind_of(key).unwrap_or(Kind::Text);
    SourcedValue::new(kind, value.clone(), Source::Default, path.parent().unwrap_or(path))
}

fn values(path: &Path, text: &str) -> ApiResult<BTreeMap<String, Value>> {
    Ok(layer::from_toml(path, text)?.into_iter().map(|(key, entry)| (key, entry.value)).collect())
}

fn candidates(text: &str, key: &str, value: Option<&Value>) -> Vec<String> {
    let (Some((section, name)), Ok(root)) = (key.rsplit_once('.'), DeTable::parse(text)) else { return Vec::new() };
    let splice = |range: Range<usize>, new: &str| format!("{}{new}{}", &text[..range.start], &text[range.end..]);
    let line_start = |at: usize| text[..at].rfind('\n').map_or(0, |found| found + 1);
    let line_end = |at: usize| at + text[at..].find('\n').unwrap_or(text.len() - at);
    let mut table = None;
    let mut parent = Some(root.get_ref());
    for part in section.split('.') {
        table = parent.and_then(|parent| parent.iter().find(|(found, _)| found.get_ref() == part));
        parent = table.and_then(|(_, table)| table.get_ref().as_table());
    }
    let entries = || parent.into_iter().flatten();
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
            for written in key.rmatch_indices('.').map(|(at, _)| &key[at + 1..]).chain([key]) {
                candidates.extend(end.map(|end| splice(end..end, &format!("\n{written} = {value}"))));
            }
            let gap = if text.is_empty() { "" } else { "\n" };
            candidates.push(format!("{text}{gap}[{section}]\n{name} = {value}\n"));
            candidates
        }
        (None, None) => Vec::new(),
    }
}

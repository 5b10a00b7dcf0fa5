//! Changes single settings in `folklore.toml`, and keeps its comments and its other settings.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use folklore_api::{ApiError, ApiResult};
use serde_json::Value;
use toml_edit::{Document, DocumentMut, Item};

use super::{
    kind::Kind,
    layer::{self, SettingSource, SourcedValue},
    private_files,
    sources::Sources,
    toml_file,
};

/// A change to the setting with a key of the form `section.name`.
#[derive(Debug, Clone)]
pub enum Change {
    /// The value is a scalar or a list of strings, which JSON and TOML write alike.
    Set(&'static str, Value),
    Unset(&'static str),
}

/// The text of the file before and after some changes.
pub struct TomlEdit {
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
        let comment = format!("# {text}");
        if !self.new.lines().any(|line| line == comment) {
            self.new.insert_str(0, &format!("{comment}\n"));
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

/// The edited text is parsed again, and must give exactly the wanted settings.
fn apply(path: &Path, text: &str, key: &str, value: Option<&Value>) -> ApiResult<String> {
    let mut wanted = values(path, text)?;
    let parsed = value.map(|value| entry(path, key, value).value);
    if wanted.get(key) == parsed.as_ref() {
        return Ok(text.to_owned());
    }
    wanted.remove(key);
    wanted.extend(parsed.map(|value| (key.to_owned(), value)));
    let is_right = |edited: &String| values(path, edited).is_ok_and(|found| found == wanted);
    let edited = match value {
        Some(value) => set(text, key, value),
        None => unset(text, key),
    };
    edited.filter(is_right).ok_or_else(|| {
        let remedy = value.map_or_else(|| format!("remove {key}"), |value| format!("set {key} = {value}"));
        ApiError::failed(format!("cannot change {}: {remedy} there yourself, and repeat this command", path.display()))
    })
}

/// What `key = value` means in the file at `path`.
fn entry(path: &Path, key: &str, value: &Value) -> SourcedValue {
    let kind = layer::kind_of(key).unwrap_or(Kind::Text);
    SourcedValue::new(kind, value.clone(), SettingSource::Default, path.parent().unwrap_or(path))
}

fn values(path: &Path, text: &str) -> ApiResult<BTreeMap<String, Value>> {
    Ok(layer::from_toml(path, text)?.into_iter().map(|(key, entry)| (key, entry.value)).collect())
}

fn set(text: &str, key: &str, value: &Value) -> Option<String> {
    let (section, _) = key.rsplit_once('.')?;
    // The header parses only if the section is new. The library would put it before the comments that end the file.
    let gap = if text.is_empty() { "" } else { "\n" };
    let with_header = format!("{text}{gap}[{section}]\n");
    let text = if Document::parse(&with_header).is_ok() { &with_header } else { text };

    let mut document: DocumentMut = text.parse().ok()?;
    let item = key.split('.').try_fold(document.as_item_mut(), |table, name| table.get_mut(name))?;
    let mut new: toml_edit::Value = value.to_string().parse().ok()?;
    *new.decor_mut() = item.as_value().map(|old| old.decor().clone()).unwrap_or_default();
    *item = Item::Value(new);
    Some(with_line_ends_of(text, &document.to_string()))
}

/// Cuts out the setting's lines, because removing it from a document would also remove the comments above it.
fn unset(text: &str, key: &str) -> Option<String> {
    let document = Document::parse(text).ok()?;
    let value = key.split('.').try_fold(document.as_item(), |table, name| table.get(name))?.span()?;
    let start = text[..value.start].rfind('\n').map_or(0, |at| at + 1);
    let rest = text[value.end..].split_once('\n').map_or("", |(_, rest)| rest);
    Some(format!("{}{rest}", &text[..start]))
}

/// The library ends every line with a line feed, also the last.
fn with_line_ends_of(original: &str, edited: &str) -> String {
    let edited = if original.ends_with('\n') { edited } else { edited.strip_suffix('\n').unwrap_or(edited) };
    // A string of several lines has kept its carriage returns.
    if original.contains("\r\n") { edited.replace("\r\n", "\n").replace('\n', "\r\n") } else { edited.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn setting_a_value_keeps_comments_and_line_ends() {
        for (before, after) in [
            ("", "[hooks]\nask = false\n"),
            ("[node]\n# name = 'a'\n", "[node]\n# name = 'a'\n\n[hooks]\nask = false\n"),
            ("[hooks]\r\n# Why.\r\nask  =  true # On.\r\n", "[hooks]\r\n# Why.\r\nask  =  false # On.\r\n"),
            ("[hooks]\r\nmax_bytes = 4096", "[hooks]\r\nmax_bytes = 4096\r\nask = false"),
            ("hooks.max_bytes = 4096\n[node]\n", "hooks.max_bytes = 4096\nhooks.ask = false\n[node]\n"),
            ("hooks = { ask = true }\n", "hooks = { ask = false }\n"),
        ] {
            assert_eq!(apply(Path::new("folklore.toml"), before, "hooks.ask", Some(&false.into())).unwrap(), after);
        }
    }

    #[test]
    fn unsetting_removes_only_the_settings_own_line() {
        let unset = |text| apply(Path::new("folklore.toml"), text, "hooks.ask", None);
        assert_eq!(unset("[hooks]\r\n# Why.\r\nask = true # On.\r\n# End.").unwrap(), "[hooks]\r\n# Why.\r\n# End.");
        assert!(unset("hooks = { ask = true, max_bytes = 4096 }\n").is_err());
    }
}

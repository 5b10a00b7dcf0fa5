//! Reads manifests and lock files. One that exists and cannot be read is logged, and then counts as absent.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Display,
    fs,
    path::{Path, PathBuf},
};

use folklore_scope::{expand_braces, matches_name};
use serde::de::DeserializeOwned;
use serde_json::Value;
use yaml_rust2::{Event, parser::Parser};

use crate::project::source_entries;

const MAX_FILE_BYTES: u64 = 64 * 1024 * 1024;
const MAX_YAML_DEPTH: usize = 32;
/// A longer text is no name or range.
const MAX_ANCHORED_BYTES: usize = 512;

/// All line ends become line feeds. The file may be UTF-16, as PowerShell redirects `pip freeze`.
pub(super) fn text(path: &Path) -> Option<String> {
    let size = fs::metadata(path).ok().filter(fs::Metadata::is_file)?.len();
    if size > MAX_FILE_BYTES {
        return logged(path, Err(format!("it has more than {MAX_FILE_BYTES} bytes")));
    }
    let bytes = logged(path, fs::read(path))?;
    let decoded = folklore_os::text::decode(&bytes);
    let text = decoded.as_str();
    Some(if text.contains('\r') { text.replace("\r\n", "\n").replace('\r', "\n") } else { text.to_owned() })
}

pub(super) fn json<T: DeserializeOwned>(path: &Path) -> Option<T> {
    logged(path, serde_json::from_str(&text(path)?))
}

/// A TOML file as JSON, whose absent keys index as null.
pub(super) fn toml(path: &Path) -> Value {
    text(path).and_then(|text| logged(path, toml::from_str(&text))).unwrap_or_default()
}

/// A YAML file as JSON in which every scalar is a string, since a version such as `1.10` is no number.
pub(super) fn yaml(path: &Path) -> Value {
    text(path).and_then(|text| logged(path, parse_yaml(&text))).unwrap_or_default()
}

/// Only aliases of scalars are expanded. Those of collections could fill the memory.
fn parse_yaml(text: &str) -> Result<Value, String> {
    // Pasted text may have a no-break space beside a colon, which YAML takes for a part of the key.
    let text = text.replace("\u{a0}:", ":").replace(":\u{a0}", ": ");
    let mut parser = Parser::new_from_str(&text);
    let mut anchors = BTreeMap::new();
    let mut open: Vec<Vec<Value>> = Vec::new();
    while open.len() <= MAX_YAML_DEPTH {
        let (event, _) = parser.next_token().map_err(|error| error.to_string())?;
        let value = match event {
            Event::Scalar(text, _, anchor, _) => {
                if text.len() <= MAX_ANCHORED_BYTES {
                    anchors.insert(anchor, text.clone());
                }
                Value::String(text)
            }
            Event::Alias(anchor) => anchors.get(&anchor).cloned().into(),
            Event::SequenceStart(..) | Event::MappingStart(..) => {
                open.push(Vec::new());
                continue;
            }
            Event::SequenceEnd => open.pop().into(),
            Event::MappingEnd => {
                let items = open.pop().unwrap_or_default();
                let (pairs, _) = items.as_chunks();
                pairs.iter().filter_map(|[key, value]| Some((key.as_str()?, value.clone()))).collect()
            }
            Event::StreamEnd => Value::Null,
            _ => continue,
        };
        match open.last_mut() {
            Some(items) => items.push(value),
            None => return Ok(value),
        }
    }
    Err(format!("it has more than {MAX_YAML_DEPTH} levels"))
}

/// The strings in an array, or none for any other value.
pub(super) fn strings(value: &Value) -> impl Iterator<Item = &str> {
    value.as_array().into_iter().flatten().filter_map(Value::as_str)
}

/// The members of an object, or none for any other value.
pub(super) fn members(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

fn logged<T>(path: &Path, result: Result<T, impl Display>) -> Option<T> {
    result.inspect_err(|error| tracing::warn!("the packages in {} are not counted: {error}", path.display())).ok()
}

/// The entries of a folder with a wanted name, in order.
pub(super) fn entries(folder: &Path, is_wanted: impl Fn(&str) -> bool) -> Vec<PathBuf> {
    let all = fs::read_dir(folder).into_iter().flatten().flatten();
    let wanted = all.filter(|entry| entry.file_name().to_str().is_some_and(&is_wanted));
    let mut paths: Vec<PathBuf> = wanted.map(|entry| entry.path()).collect();
    paths.sort();
    paths
}

/// `top` and the folders below it that may hold a manifest.
pub(super) fn source_folders(top: &Path) -> impl Iterator<Item = PathBuf> {
    source_entries(top).filter(|entry| entry.file_type().is_dir()).map(walkdir::DirEntry::into_path)
}

/// The paths below `top` that match a workspace's patterns. A leading `!` excludes.
pub(super) fn matching(top: &Path, patterns: &[String]) -> BTreeSet<PathBuf> {
    let mut included = BTreeSet::new();
    let mut excluded = BTreeSet::new();
    for pattern in patterns.iter().filter_map(|pattern| expand_braces(pattern)).flatten() {
        match pattern.strip_prefix('!') {
            Some(pattern) => excluded.extend(expand(top, pattern)),
            None => included.extend(expand(top, &pattern)),
        }
    }
    &included - &excluded
}

fn expand(top: &Path, pattern: &str) -> BTreeSet<PathBuf> {
    let mut reached = BTreeSet::from([top.to_owned()]);
    for name in pattern.split('/').filter(|name| !["", "."].contains(name)) {
        let below = |folder: &PathBuf| match name {
            "**" => source_folders(folder).collect(),
            _ => entries(folder, |entry| matches_name(name, entry)),
        };
        reached = reached.iter().flat_map(below).collect();
    }
    reached
}

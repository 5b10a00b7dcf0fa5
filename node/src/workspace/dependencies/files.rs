//! Reads manifests and lock files. One that exists and cannot be read is logged, and then counts as absent.

use std::{
    fmt::Display,
    fs,
    path::{Path, PathBuf},
};

use serde::de::DeserializeOwned;

use crate::workspace::project::source_entries;

const MAX_FILE_BYTES: u64 = 64 * 1024 * 1024;

/// A byte order mark selects the encoding, because PowerShell redirects `pip freeze` as UTF-16.
pub(super) fn text(path: &Path) -> Option<String> {
    let size = fs::metadata(path).ok().filter(fs::Metadata::is_file)?.len();
    if size > MAX_FILE_BYTES {
        return logged(path, Err(format!("it has more than {MAX_FILE_BYTES} bytes")));
    }
    let bytes = logged(path, fs::read(path))?;
    Some(encoding_rs::UTF_8.decode(&bytes).0.into_owned())
}

pub(super) fn json<T: DeserializeOwned>(path: &Path) -> Option<T> {
    logged(path, serde_json::from_str(&text(path)?))
}

/// A TOML file as JSON, whose absent keys index as null.
pub(super) fn toml(path: &Path) -> serde_json::Value {
    text(path).and_then(|text| logged(path, toml::from_str(&text))).unwrap_or_default()
}

/// The members of an object, or none for any other value.
pub(super) fn members(value: &serde_json::Value) -> impl Iterator<Item = (&String, &serde_json::Value)> {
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

//! What each ecosystem's files are asked. All names are in their normal form.

use std::path::Path;

use crate::packages::{Ecosystem, VersionRange};

/// Each method reads one folder, and none above it.
pub(super) trait Reader {
    /// Whether it has a manifest, a lock file or installed packages.
    fn is_project(&self, folder: &Path) -> bool;

    fn declared(&self, folder: &Path) -> Declared;

    fn locked(&self, folder: &Path) -> Locked;

    /// The dependencies whose own metadata is on this machine. Too slow for a hook.
    fn installed(&self, folder: &Path) -> Vec<Installed>;

    /// The version that is installed inside the folder.
    fn installed_version(&self, _folder: &Path, _name: &str) -> Option<String> {
        None
    }

    /// The version that this process's environment variables lead to, for a project that has `declared` a range.
    fn version_in_shell(&self, _name: &str, _declared: Option<&VersionRange>) -> Option<String> {
        None
    }
}

pub(super) struct Installed {
    pub name: String,
    /// The git URL of its bank.
    pub bank: Option<String>,
}

/// The names and ranges in a folder's manifests.
#[derive(Default)]
pub(super) struct Declared(pub Vec<(String, String)>);

impl Declared {
    /// The narrowest range for a package. A path or a URL in a range's place allows every version.
    pub fn range_of(&self, ecosystem: Ecosystem, name: &str) -> Option<VersionRange> {
        let texts = self.0.iter().filter(|(declared, _)| declared == name);
        let ranges = texts.map(|(_, text)| VersionRange::parse(ecosystem, text).unwrap_or_default());
        ranges.reduce(|narrowest, next| if narrowest.covers(&next) { next } else { narrowest })
    }
}

/// The names and versions in a lock file.
#[derive(Default)]
pub(super) struct Locked(pub Vec<(String, String)>);

impl Locked {
    /// Reads the `[[package]]` tables of a generated TOML file. Parsing all of a large one would take a hook too long.
    pub fn from_tables(ecosystem: Ecosystem, text: &str) -> Self {
        let mut locked = Self::default();
        let mut is_in_package = false;
        let mut name = None;
        let mut version = None;
        for line in text.lines() {
            if line.starts_with('[') {
                is_in_package = matches!(line.trim_end(), "[[package]]" | "[[packages]]");
                name = None;
                version = None;
            } else if is_in_package {
                name = name.or_else(|| string_value(line, "name"));
                version = version.or_else(|| string_value(line, "version"));
                if let (Some(name), Some(version)) = (name, version) {
                    locked.0.push((ecosystem.normal_name(name), version.to_owned()));
                    is_in_package = false;
                }
            }
        }
        locked
    }

    pub fn versions_of(&self, name: &str) -> Vec<&str> {
        self.0.iter().filter(|(locked, _)| locked == name).map(|(_, version)| version.as_str()).collect()
    }
}

fn string_value<'a>(line: &'a str, key: &str) -> Option<&'a str> {
    line.strip_prefix(key)?.trim_start().strip_prefix('=')?.split(['"', '\'']).nth(1)
}

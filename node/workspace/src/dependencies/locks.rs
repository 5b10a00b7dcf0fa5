//! What a lock file resolves, and the TOML format that Cargo and Python's tools share.

use std::path::{Path, PathBuf};

use folklore_scope::Ecosystem;

use super::manifest::Requirement;

#[derive(Default)]
pub(super) struct Locked {
    /// The names and versions of all packages, including those that only other packages need.
    pub releases: Vec<(String, String)>,
    pub resolutions: Vec<Resolution>,
}

/// The version that some members of a workspace get.
pub(super) struct Resolution {
    pub dependent: Dependent,
    /// The [key](Requirement::key), if the format has it.
    pub key: Option<String>,
    pub name: String,
    pub version: String,
}

/// How a lock file identifies those members.
#[derive(Clone, PartialEq, Eq)]
pub(super) enum Dependent {
    Package(String),
    /// Each member that requires this range.
    Range(String),
    /// Each member in or below this folder, from that of the lock file.
    Folder(PathBuf),
}

impl Dependent {
    pub fn folder(path: &str) -> Self {
        Self::Folder(Path::new(path).iter().filter(|name| *name != ".").collect())
    }
}

impl Locked {
    /// Reads the `[[package]]` tables of a generated TOML file. Parsing all of a large one would take a hook too long.
    pub fn from_tables(ecosystem: Ecosystem, text: &str) -> Self {
        let mut locked = Self::default();
        let mut is_in_package = false;
        let mut name = None;
        let mut version = None;
        let mut member = None;
        for line in text.lines() {
            if line.starts_with('[') {
                is_in_package = matches!(line.trim_end(), "[[package]]" | "[[packages]]");
                name = None;
                version = None;
                if is_in_package {
                    member = None;
                }
            } else if line.starts_with("source") {
                // Cargo's members have no source, and uv's have their folder.
                member = inline_value(line, "editable").or(inline_value(line, "virtual")).map(Dependent::folder);
            } else if let Some(member) = &member
                && let Some((name, version)) = versioned_dependency(line)
            {
                let name = ecosystem.normal_name(name);
                let dependent = member.clone();
                locked.resolutions.push(Resolution { dependent, key: None, name, version: version.to_owned() });
            } else if is_in_package {
                name = name.or_else(|| string_value(line, "name"));
                version = version.or_else(|| string_value(line, "version"));
                if let (Some(name), Some(version)) = (name, version) {
                    locked.releases.push((ecosystem.normal_name(name), version.to_owned()));
                    is_in_package = false;
                    if ecosystem == Ecosystem::Cargo {
                        member = Some(Dependent::Package(name.to_owned()));
                    }
                }
            }
        }
        locked
    }

    pub fn versions_of(&self, name: &str) -> Vec<&str> {
        self.releases.iter().filter(|(locked, _)| locked == name).map(|(_, version)| version.as_str()).collect()
    }

    /// The versions for the member `package` in `folder`. If the file does not say which it gets, all that it has.
    pub fn versions_for(&self, folder: &Path, package: Option<&str>, wanted: &Requirement) -> Vec<&str> {
        let mut dependents = Vec::from_iter(package.map(|name| Dependent::Package(name.to_owned())));
        dependents.push(Dependent::Range(wanted.range.clone()));
        dependents.extend(folder.ancestors().map(|folder| Dependent::Folder(folder.to_owned())));
        let is_wanted =
            |it: &&Resolution| it.name == wanted.name && it.key.as_ref().is_none_or(|key| *key == wanted.key);
        let mut resolutions: Vec<&Resolution> = self.resolutions.iter().filter(is_wanted).collect();
        let nearest = dependents.iter().find(|dependent| resolutions.iter().any(|it| it.dependent == **dependent));
        let Some(nearest) = nearest else { return self.versions_of(&wanted.name) };
        resolutions.retain(|it| it.dependent == *nearest);
        resolutions.iter().map(|it| it.version.as_str()).collect()
    }
}

/// Cargo's `"rand 0.9.1"` or uv's `{ name = "numpy", version = "2.0.2" }`. Both omit the version if only one is locked.
fn versioned_dependency(line: &str) -> Option<(&str, &str)> {
    match line.trim_start().strip_prefix('"') {
        Some(quoted) => {
            let mut words = quoted.split('"').next()?.split(' ');
            words.next().zip(words.next())
        }
        None => inline_value(line, "name").zip(inline_value(line, "version")),
    }
}

fn inline_value<'a>(line: &'a str, key: &str) -> Option<&'a str> {
    line.split(['{', ',']).find_map(|pair| string_value(pair.trim_start(), key))
}

fn string_value<'a>(line: &'a str, key: &str) -> Option<&'a str> {
    line.strip_prefix(key)?.trim_start().strip_prefix('=')?.split(['"', '\'']).nth(1)
}

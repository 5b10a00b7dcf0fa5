//! Reads pip's requirement lines, and combines those that name the same package.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use folklore_os::dirs;
use folklore_scope::{Ecosystem, VersionRange};

use super::installation::local_path;
use crate::dependencies::{files, manifest::Requirement};

const MAX_FILES: usize = 100;
/// Combining a package's ranges takes quadratic time, so more than these stay alternatives.
const MAX_COMBINED: usize = 12;
const INCLUDED_EXTENSIONS: [&str; 4] = ["txt", "in", "pip", "lock"];

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Role {
    Required,
    /// Holds only for some installations, as with an extra or a marker.
    Optional,
    /// Limits a package that something else requires.
    Constraint,
    /// Replaces the range of a package that something else requires.
    Override,
}

#[derive(Default)]
pub(super) struct Requirements {
    by_name: BTreeMap<String, BTreeSet<(Role, String)>>,
    files: BTreeSet<(Role, PathBuf)>,
}

impl Requirements {
    pub fn add_range(&mut self, name: &str, range: &str, role: Role) {
        if name != "python" {
            self.by_name.entry(Ecosystem::Pypi.normal_name(name)).or_default().insert((role, range.to_owned()));
        }
    }

    /// Adds a requirement such as `httpx[http2] >=0.28 ; python_version > "3.9"`.
    pub fn add(&mut self, line: &str, role: Role) {
        let line = line.split('#').next().unwrap_or_default();
        let role = if role == Role::Required && line.contains(';') { Role::Optional } else { role };
        let end = line.find(';').or_else(|| line.find("--")).unwrap_or(line.len());
        let (name, rest) = Ecosystem::Pypi.split_name(line[..end].trim());
        let is_url_or_path = rest.starts_with(['+', ':', '/', '\\']);
        if name.starts_with(char::is_alphanumeric) && !is_url_or_path {
            let range = rest.rsplit(']').next().unwrap_or_default();
            self.add_range(name, range.trim_matches([' ', '\t', '(', ')']), role);
        }
    }

    /// Adds a line of a requirements file in `folder`, which may include another file.
    pub fn add_line(&mut self, folder: &Path, line: &str, role: Role) {
        let option = |names: [&str; 2]| {
            let rest = names.iter().find_map(|name| line.trim_start().strip_prefix(name))?;
            Some(rest.trim_matches([' ', '\t', '=', '"', '\'']))
        };
        if let Some(file) = option(["-r", "--requirement"]) {
            self.include(folder, file, role);
        } else if let Some(file) = option(["-c", "--constraint"]) {
            self.include(folder, file, Role::Constraint);
        } else {
            self.add(line, role);
        }
    }

    /// `discover` prints declared names, so a repository must not have a key or a device read as requirements.
    pub fn include(&mut self, folder: &Path, file: &str, role: Role) {
        if let Some(path) = local_path(file.trim_start_matches("file:"))
            && path.extension().is_some_and(|found| INCLUDED_EXTENSIONS.iter().any(|it| found == *it))
        {
            self.add_file(&folder.join(path), role);
        }
    }

    pub fn add_file(&mut self, path: &Path, role: Role) {
        let Ok(real_path) = dirs::canonicalize(path) else { return };
        if self.files.len() >= MAX_FILES || !self.files.insert((role, real_path)) {
            return;
        }
        let text = files::text(path).unwrap_or_default();
        // Comments go first, because a backslash at the end of one continues nothing.
        let lines: Vec<&str> = text.split('\n').filter_map(|line| line.split('#').next()).collect();
        for line in lines.join("\n").replace("\\\n", "").lines() {
            self.add_line(path.parent().unwrap_or(path), line, role);
        }
    }

    pub fn combined(self) -> Vec<Requirement> {
        let mut declared = Vec::new();
        for (name, entries) in self.by_name {
            declared.extend(alternatives(&entries).into_iter().map(|range| Requirement::new(&name, &range)));
        }
        declared
    }
}

/// The ranges that a package may be installed from. Requirements that contradict each other are for different set-ups.
fn alternatives(entries: &BTreeSet<(Role, String)>) -> BTreeSet<String> {
    let with = |role: Role| entries.iter().filter(move |entry| entry.0 == role).map(|(_, range)| range);
    let declared: BTreeSet<String> = with(Role::Required).chain(with(Role::Optional)).cloned().collect();
    if !declared.is_empty() && with(Role::Override).next().is_some() {
        return with(Role::Override).cloned().collect();
    }
    if entries.len() > MAX_COMBINED {
        return declared;
    }
    let mut ranges = BTreeSet::new();
    for range in declared {
        let range = with(Role::Required).fold(range, |range, other| intersection(&range, other).unwrap_or(range));
        let constrained: Vec<String> = with(Role::Constraint).filter_map(|other| intersection(&range, other)).collect();
        if constrained.is_empty() {
            ranges.insert(range);
        }
        ranges.extend(constrained);
    }
    ranges
}

/// `None` if no version is in both ranges.
fn intersection(one: &str, other: &str) -> Option<String> {
    if one == other || other.is_empty() {
        return Some(one.to_owned());
    }
    if one.is_empty() {
        return Some(other.to_owned());
    }
    let bounds: BTreeSet<&str> = one.split(',').chain(other.split(',')).map(str::trim).collect();
    let both = Vec::from_iter(bounds).join(", ");
    VersionRange::parse(Ecosystem::Pypi, &both).is_ok().then_some(both)
}

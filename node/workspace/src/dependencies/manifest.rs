//! What manifests require, once their workspace's catalogs and overrides are applied.

use std::{path::PathBuf, sync::Arc};

use folklore_scope::{Ecosystem, VersionRange};

#[derive(Clone)]
pub(super) struct Requirement {
    /// What the project's code calls the package. It differs from `name` for an alias.
    pub key: String,
    pub name: String,
    /// As it is written. It may also be a path, a URL or a reference to a catalog.
    pub range: String,
}

impl Requirement {
    pub fn new(name: &str, range: &str) -> Self {
        Self { key: name.to_owned(), name: name.to_owned(), range: range.to_owned() }
    }

    /// A path or a URL in a range's place allows every version.
    pub fn versions(&self, ecosystem: Ecosystem) -> VersionRange {
        VersionRange::parse(ecosystem, &self.range).unwrap_or_default()
    }
}

/// Replaces what the members of an npm workspace require.
pub(super) struct Override {
    /// The one package whose requirement is replaced.
    pub parent: Option<String>,
    /// Only a requirement that overlaps this range is replaced.
    pub versions: VersionRange,
    pub replacement: Requirement,
}

/// The manifests of one folder.
#[derive(Default)]
pub(super) struct Manifest {
    /// The name of the folder's own package.
    pub package: Option<String>,
    /// Several for one package are alternatives, as for different systems.
    pub requirements: Vec<Requirement>,
    /// What members can inherit, each with the reference that they write in place of a range.
    pub catalog: Vec<(String, Requirement)>,
    pub overrides: Vec<Override>,
    /// Patterns for the folders of its workspace's members. A leading `!` excludes.
    pub members: Vec<String>,
}

/// A member's manifest, and then those above it up to the root of its workspace, each with its folder.
pub(super) type Ancestry = [(PathBuf, Arc<Manifest>)];

/// What the first manifest requires.
pub(super) fn requirements(ancestry: &Ancestry) -> Vec<&Requirement> {
    let Some((_, member)) = ancestry.first() else { return Vec::new() };
    // Package managers read overrides only at the root of a workspace.
    let root = ancestry.iter().map(|(_, manifest)| manifest).find(|it| !it.members.is_empty()).unwrap_or(member);
    let mut found = Vec::new();
    for written in &member.requirements {
        let mut requirement = inherited(ancestry, written);
        let applies = |rule: &&Override| {
            rule.replacement.key == requirement.key
                && (rule.parent.is_none() || rule.parent == member.package)
                && rule.versions.overlaps(&requirement.versions(Ecosystem::Npm))
        };
        if let Some(rule) = root.overrides.iter().filter(applies).max_by_key(|rule| rule.parent.is_some()) {
            requirement = inherited(ancestry, &rule.replacement);
        }
        found.push(requirement);
    }
    found
}

/// The requirements for a package in the nearest manifest that has it, or else in the workspace's catalogs.
pub(super) fn nearest_requirements(ancestry: &Ancestry, name: &str) -> Vec<Requirement> {
    let catalogs = ancestry.iter().flat_map(|(_, manifest)| &manifest.catalog).map(|(_, entry)| entry);
    let sources = (0..ancestry.len()).map(|start| requirements(&ancestry[start..])).chain([catalogs.collect()]);
    let mut named = sources.map(|all| Vec::from_iter(all.into_iter().filter(|it| it.name == name).cloned()));
    named.find(|found| !found.is_empty()).unwrap_or_default()
}

fn inherited<'a>(ancestry: &'a Ancestry, written: &'a Requirement) -> &'a Requirement {
    let mut entries = ancestry.iter().flat_map(|(_, manifest)| &manifest.catalog);
    let entry = entries.find(|(reference, entry)| *reference == written.range && entry.key == written.key);
    entry.map_or(written, |(_, entry)| entry)
}

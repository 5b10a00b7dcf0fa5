//! Finds the versions of a package that one member of a workspace may run with.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    sync::Arc,
};

use folklore_scope::{Ecosystem, VersionRange};

use super::{
    locks::Locked,
    manifest::{self, Ancestry, Manifest, Requirement},
    reader::{Found, Reader},
    step::Step,
};

pub(super) enum Candidate {
    Installed(Found),
    Locked(Found),
    /// Any version that the manifest allows.
    Declared(VersionRange),
}

impl Candidate {
    pub fn is_in(&self, range: &VersionRange) -> bool {
        match self {
            Self::Installed(found) | Self::Locked(found) => range.contains(&found.version),
            Self::Declared(declared) => range.covers(declared),
        }
    }
}

/// Reads each manifest and lock file of one ecosystem at most once.
pub(super) struct Resolver {
    ecosystem: Ecosystem,
    reader: &'static dyn Reader,
    root: PathBuf,
    manifests: BTreeMap<PathBuf, Arc<Manifest>>,
    locks: BTreeMap<PathBuf, Locked>,
}

impl Resolver {
    pub fn new(ecosystem: Ecosystem, reader: &'static dyn Reader, root: &Path) -> Self {
        Self { ecosystem, reader, root: root.to_owned(), manifests: BTreeMap::new(), locks: BTreeMap::new() }
    }

    pub fn manifest(&mut self, folder: &Path) -> Arc<Manifest> {
        Arc::clone(self.manifests.entry(folder.to_owned()).or_insert_with(|| Arc::new(self.reader.manifest(folder))))
    }

    pub fn requirements(&mut self, member: &Path) -> Vec<Requirement> {
        manifest::requirements(&self.ancestry(member)).into_iter().cloned().collect()
    }

    /// Whether the member's own manifest has the package.
    pub fn requires(&mut self, member: &Path, name: &str) -> bool {
        manifest::requirements(&self.ancestry(member)).iter().any(|it| it.name == name)
    }

    /// The first of these that knows the package decides: what is installed for the member, its lock file, the
    /// environment of the agent's shell, and its manifest.
    pub fn candidates(&mut self, member: &Path, name: &str, step: &Step) -> Vec<Candidate> {
        let ancestry = self.ancestry(member);
        let mut requirements = manifest::nearest_requirements(&ancestry, name);
        // A member can have two versions under different names.
        if requirements.len() > 1 && requirements.iter().any(|it| step.names(&it.key)) {
            requirements.retain(|it| step.names(&it.key));
        }
        let declared: Vec<VersionRange> = requirements.iter().map(|it| it.versions(self.ecosystem)).collect();
        if requirements.is_empty() {
            requirements.push(Requirement::new(name, ""));
        }

        let installed: Vec<Found> = requirements.iter().filter_map(|it| self.installed(&ancestry, it)).collect();
        if !installed.is_empty() {
            return installed.into_iter().map(Candidate::Installed).collect();
        }
        let locked = self.locked(&ancestry, &requirements).unwrap_or_default();
        // The shell also shows which of the versions that are locked for different Pythons or systems is in use.
        if locked.len() != 1
            && let Some(found) = self.reader.version_in_shell(member, name, &declared)
            && (locked.is_empty() || locked.iter().any(|it| it.version == found.version))
        {
            return vec![Candidate::Installed(found)];
        }
        if locked.is_empty() {
            return declared.into_iter().map(Candidate::Declared).collect();
        }
        locked.into_iter().map(Candidate::Locked).collect()
    }

    /// A lock file marks the root of a workspace.
    fn ancestry(&mut self, member: &Path) -> Vec<(PathBuf, Arc<Manifest>)> {
        let mut ancestry = Vec::new();
        for folder in member.ancestors() {
            ancestry.push((folder.to_owned(), self.manifest(folder)));
            if folder == self.root || self.reader.lock_file(folder).is_some() {
                break;
            }
        }
        ancestry
    }

    fn installed(&self, ancestry: &Ancestry, wanted: &Requirement) -> Option<Found> {
        ancestry.iter().find_map(|(folder, _)| self.reader.installed_version(folder, wanted))
    }

    /// The locked versions that the manifest still allows.
    fn locked(&mut self, ancestry: &Ancestry, requirements: &[Requirement]) -> Option<Vec<Found>> {
        let (member, manifest) = ancestry.first()?;
        let (top, _) = ancestry.last()?;
        let source = self.reader.lock_file(top)?;
        let lock = self.locks.entry(top.clone()).or_insert_with(|| self.reader.locked(top));
        let mut versions = BTreeSet::new();
        for wanted in requirements {
            let allowed = wanted.versions(self.ecosystem);
            let resolved = lock.versions_for(member.strip_prefix(top).ok()?, manifest.package.as_deref(), wanted);
            versions.extend(resolved.into_iter().filter(|version| allowed.contains(version)));
        }
        Some(
            versions.into_iter().map(|version| Found { version: version.to_owned(), source: source.clone() }).collect(),
        )
    }
}

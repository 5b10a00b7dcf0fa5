//! Reads which packages a project uses, and which banks they name. See `docs/reference/library-banks.md`.
//!
//! Only files are read. A package manager could run the project's code or contact a registry.

mod cargo;
mod files;
mod npm;
mod pypi;
mod reader;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use self::reader::{Declared, Locked, Reader};
use crate::packages::{Ecosystem, PackageVersions};

fn reader(ecosystem: Ecosystem) -> &'static dyn Reader {
    match ecosystem {
        Ecosystem::Cargo => &cargo::Cargo,
        Ecosystem::Npm => &npm::Npm,
        Ecosystem::Pypi => &pypi::Pypi,
    }
}

/// The packages that are in use at some places of a project. Each manifest and lock file is read at most once.
pub(crate) struct Dependencies {
    root: PathBuf,
    places: Vec<PathBuf>,
    manifests: BTreeMap<(Ecosystem, PathBuf), Declared>,
    locks: BTreeMap<(Ecosystem, PathBuf), Locked>,
}

impl Dependencies {
    /// `paths` are the files and folders in work, from the `root`. A folder that holds another of them is left out,
    /// because a file says more than the working directory does.
    pub fn at(root: &Path, paths: &[String]) -> Self {
        let all: BTreeSet<PathBuf> = paths.iter().map(|path| root.join(path)).chain([root.to_owned()]).collect();
        let is_innermost = |path: &&PathBuf| !all.iter().any(|other| other != *path && other.starts_with(path));
        let places = all.iter().filter(is_innermost).cloned().collect();
        Self { root: root.to_owned(), places, manifests: BTreeMap::new(), locks: BTreeMap::new() }
    }

    /// Adds to `used` those of a daemon's `asked` packages that are in use. Returns whether there was a new one.
    pub fn confirm(&mut self, asked: &[String], used: &mut Vec<String>) -> bool {
        let known = used.len();
        for text in asked {
            if !used.contains(text) && text.parse().is_ok_and(|wanted| self.uses(&wanted)) {
                used.push(text.clone());
            }
        }
        used.len() > known
    }

    fn uses(&mut self, wanted: &PackageVersions) -> bool {
        let reader = reader(wanted.ecosystem);
        let mut folders = BTreeSet::new();
        for place in &self.places {
            match self.upwards(place).into_iter().find(|folder| reader.is_project(folder)) {
                Some(nearest) => folders.extend([nearest]),
                None => folders.extend(projects_below(reader, place)),
            }
        }
        if folders.is_empty() {
            // Scripts without a manifest may still run in an activated environment.
            folders.insert(self.root.clone());
        }
        folders.iter().any(|folder| self.is_used_in(folder, wanted))
    }

    /// The first of these that knows the package decides: what is installed in the project, its lock file, the
    /// environment of the agent's shell, and its manifest.
    fn is_used_in(&mut self, folder: &Path, wanted: &PackageVersions) -> bool {
        let PackageVersions { ecosystem, name, range } = wanted;
        let reader = reader(*ecosystem);
        let mut declared = None;
        for folder in self.upwards(folder) {
            if let Some(version) = reader.installed_version(&folder, name) {
                return range.contains(&version);
            }
            let key = (*ecosystem, folder.clone());
            if declared.is_none() {
                let manifest = self.manifests.entry(key.clone()).or_insert_with(|| reader.declared(&folder));
                declared = manifest.range_of(*ecosystem, name);
            }
            let lock = self.locks.entry(key).or_insert_with(|| reader.locked(&folder));
            let mut versions = lock.versions_of(name);
            // A lock file also has the versions that other packages need.
            versions.retain(|version| declared.as_ref().is_none_or(|declared| declared.contains(version)));
            if !versions.is_empty() {
                return versions.iter().any(|version| range.contains(version));
            }
            if !lock.0.is_empty() {
                break;
            }
        }
        match reader.version_in_shell(name, declared.as_ref()) {
            Some(version) => range.contains(&version),
            None => declared.is_some_and(|declared| range.covers(&declared)),
        }
    }

    /// The folders from `place` up to the root.
    fn upwards(&self, place: &Path) -> Vec<PathBuf> {
        let inside = place.ancestors().take_while(|folder| folder.starts_with(&self.root));
        inside.filter(|folder| folder.is_dir()).map(Path::to_owned).collect()
    }
}

fn projects_below(reader: &dyn Reader, top: &Path) -> Vec<PathBuf> {
    files::source_folders(top).filter(|folder| reader.is_project(folder)).collect()
}

/// What the metadata of a project's dependencies says. Packages are named as in `pypi:httpx`.
#[derive(Default)]
pub(crate) struct NamedBanks {
    /// The packages that name each URL. These are strangers' texts.
    pub by_url: BTreeMap<String, BTreeSet<String>>,
    pub installed: BTreeSet<String>,
    /// The direct dependencies whose metadata is not on this machine.
    pub not_installed: BTreeSet<String>,
}

impl NamedBanks {
    pub fn of(root: &Path, working_directory: &Path) -> Self {
        let mut found = Self::default();
        for ecosystem in Ecosystem::ALL {
            let reader = reader(ecosystem);
            let label = |name: &str| format!("{}:{name}", ecosystem.prefix());
            let above = working_directory.ancestors().take_while(|folder| folder.starts_with(root));
            let folders: BTreeSet<PathBuf> = above.map(Path::to_owned).chain(projects_below(reader, root)).collect();
            for folder in folders {
                found.not_installed.extend(reader.declared(&folder).0.iter().map(|(name, _)| label(name)));
                for package in reader.installed(&folder) {
                    found.installed.insert(label(&package.name));
                    if let Some(url) = package.bank {
                        let url = url.trim().trim_start_matches("git+").to_owned();
                        found.by_url.entry(url).or_default().insert(label(&package.name));
                    }
                }
            }
        }
        found.not_installed = &found.not_installed - &found.installed;
        found
    }
}

//! Python's manifests, lock files and environments.

mod conda;
mod declarations;
mod environments;
mod installation;
mod requirements;
mod setuptools;

use std::path::{Path, PathBuf};

use folklore_scope::VersionRange;

use self::installation::{Distribution, Sites};
use super::{
    files::entries,
    locks::Locked,
    manifest::{Manifest, Requirement},
    python_locks,
    reader::{Found, Installed, Reader},
};

pub(super) struct Pypi;

impl Reader for Pypi {
    fn is_project(&self, folder: &Path) -> bool {
        // Most folders are ruled out by one listing.
        let hints = ["pyproject", "Pipfile", "lock", "requirements", "setup.", "env", "conda", "pixi"];
        if entries(folder, |name| hints.iter().any(|hint| name.contains(hint))).is_empty() {
            return false;
        }
        declarations::exist(folder) || python_locks::path(folder).is_some() || environments::own(folder).is_some()
    }

    fn manifest(&self, folder: &Path) -> Manifest {
        declarations::read(folder)
    }

    fn lock_file(&self, folder: &Path) -> Option<PathBuf> {
        python_locks::path(folder)
    }

    fn locked(&self, folder: &Path) -> Locked {
        python_locks::read(folder)
    }

    fn installed(&self, folder: &Path) -> Vec<Installed> {
        let all = |sites: Option<Sites>| sites.unwrap_or_default().distributions();
        let mut found = all(environments::own(folder));
        if found.is_empty() {
            found = all(environments::activated());
        }
        if found.is_empty() {
            let declared = self.manifest(folder).requirements.into_iter().map(|it| it.name);
            let needed: Vec<String> =
                declared.chain(self.locked(folder).releases.into_iter().map(|(name, _)| name)).collect();
            found = all(environments::shared(folder));
            found.retain(|it| needed.contains(&it.name));
        }
        found.into_iter().map(|it| Installed { bank: it.bank(), name: it.name }).collect()
    }

    fn installed_version(&self, folder: &Path, wanted: &Requirement) -> Option<Found> {
        environments::own(folder)?.find(&wanted.name).map(Found::from)
    }

    /// A traceback shows which environment ran, such as one of tox's.
    fn version_of_file(&self, file: &Path, name: &str) -> Option<Found> {
        Sites::holding(file)?.find(name).map(Found::from)
    }

    /// A shared installation has the packages of many projects, so it counts only for one that the project declares.
    fn version_in_shell(&self, folder: &Path, name: &str, declared: &[VersionRange]) -> Option<Found> {
        if let Some(found) = environments::activated().and_then(|sites| sites.find(name)) {
            return Some(found.into());
        }
        if declared.is_empty() {
            return None;
        }
        let found = environments::shared(folder)?.find(name)?;
        declared.iter().any(|range| range.contains(&found.version)).then(|| found.into())
    }
}

impl From<Distribution> for Found {
    fn from(distribution: Distribution) -> Self {
        Self { version: distribution.version, source: distribution.metadata }
    }
}

/// Where a package's metadata is, in the folder's own environment or else in the shell's.
pub(super) fn metadata_folder(folder: &Path, name: &str) -> Option<PathBuf> {
    let find = |sites: Option<Sites>| Some(sites?.find(name)?.metadata);
    find(environments::own(folder))
        .or_else(|| find(environments::activated()))
        .or_else(|| find(environments::shared(folder)))
}

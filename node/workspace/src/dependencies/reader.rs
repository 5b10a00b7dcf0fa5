//! What each ecosystem's files are asked. All names are in their normal form.

use std::path::{Path, PathBuf};

use folklore_scope::VersionRange;

use super::{
    locks::Locked,
    manifest::{Manifest, Requirement},
};

/// Each method reads one folder, and none above it.
pub(super) trait Reader: Sync {
    /// Whether it has a manifest, a lock file or installed packages.
    fn is_project(&self, folder: &Path) -> bool;

    fn manifest(&self, folder: &Path) -> Manifest;

    fn lock_file(&self, folder: &Path) -> Option<PathBuf>;

    fn locked(&self, folder: &Path) -> Locked;

    /// The dependencies whose own metadata is on this machine. Too slow for a hook.
    fn installed(&self, folder: &Path) -> Vec<Installed>;

    /// The version that is installed inside the folder.
    fn installed_version(&self, _folder: &Path, _wanted: &Requirement) -> Option<Found> {
        None
    }

    /// The version of the installed copy of a package that `file` is part of.
    fn version_of_file(&self, _file: &Path, _name: &str) -> Option<Found> {
        None
    }

    /// The version that this process's environment variables lead to, for a project that has `declared` ranges.
    fn version_in_shell(&self, _folder: &Path, _name: &str, _declared: &[VersionRange]) -> Option<Found> {
        None
    }
}

pub(super) struct Installed {
    pub name: String,
    /// The git URL of its bank.
    pub bank: Option<String>,
}

pub(super) struct Found {
    pub version: String,
    /// The file or folder that shows it.
    pub source: PathBuf,
}

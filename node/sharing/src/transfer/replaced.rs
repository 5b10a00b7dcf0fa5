//! The folders in which `restore --force` keeps the previous contents of a home.
//!
//! One may have the only copy of what happened after the backup, so no erasure deletes it.

use std::{
    fs,
    path::{Path, PathBuf},
};

pub(super) const PREFIX: &str = "replaced-";

fn folders_in(dir: &Path) -> impl Iterator<Item = PathBuf> {
    fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path()).filter(|path| path.is_dir())
}

pub(super) fn folders(home: &Path) -> Vec<PathBuf> {
    let is_replaced = |path: &PathBuf| path.file_name().is_some_and(|name| name.to_string_lossy().starts_with(PREFIX));
    folders_in(home).filter(is_replaced).collect()
}

/// Names the folders that may have a copy of any erased text. The files at the top of a home have no runs or lessons.
pub fn warnings(home: &Path) -> Vec<String> {
    let with_text = folders(home).into_iter().filter(|folder| folders_in(folder).next().is_some());
    let warning = |folder: PathBuf| {
        format!("{} has the data directory that a restore replaced, and may keep the text: delete it", folder.display())
    };
    with_text.map(warning).collect()
}

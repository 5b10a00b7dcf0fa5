//! Checks that a project still has the files and package scripts that a lesson needs.

use std::{
    fs,
    path::{Component, Path, PathBuf},
};

use serde_json::Value;
use walkdir::WalkDir;

/// The folders in which a command may have run are searched to this depth, and up to this number.
const MAX_DEPTH: usize = 3;
const MAX_ENTRIES: usize = 20_000;
const SKIPPED: [&str; 5] = ["node_modules", "target", "vendor", "dist", "build"];

impl super::Project {
    /// Adds the `needs` that the project lacks to `missing`, and returns whether there was a new one.
    pub fn find_missing(&self, needs: &[String], missing: &mut Vec<String>) -> bool {
        let known = missing.len();
        for need in needs {
            missing.extend((!missing.contains(need) && self.lacks(need)).then(|| need.clone()));
        }
        missing.len() > known
    }

    /// Whether `need`, a relative path or `script:NAME`, exists in none of the project's folders. False if in doubt.
    pub fn lacks(&self, need: &str) -> bool {
        // The name comes from a lesson, so it must not probe the rest of the disk.
        if !Path::new(need).components().all(|part| matches!(part, Component::Normal(_))) {
            return false;
        }
        let has = |folder: PathBuf| match need.strip_prefix("script:") {
            Some(script) => {
                let manifest = fs::read(folder.join("package.json")).ok();
                let manifest = manifest.map(|bytes| serde_json::from_slice::<Value>(&bytes));
                manifest.is_some_and(|json| json.map_or(true, |json| json["scripts"].get(script).is_some()))
            }
            None => folder.join(need).exists(),
        };
        let mut entries = source_entries(&self.root).enumerate();
        self.root.is_dir()
            && !entries
                .any(|(count, entry)| count == MAX_ENTRIES || entry.file_type().is_dir() && has(entry.into_path()))
    }
}

/// The files and folders near `top`, without hidden and generated ones. One more than the limit shows that some are left.
pub(crate) fn source_entries(top: &Path) -> impl Iterator<Item = walkdir::DirEntry> {
    let is_source = |entry: &walkdir::DirEntry| {
        let name = entry.file_name().to_string_lossy();
        entry.depth() == 0 || !name.starts_with('.') && !SKIPPED.contains(&&*name)
    };
    WalkDir::new(top).max_depth(MAX_DEPTH).into_iter().filter_entry(is_source).flatten().take(MAX_ENTRIES + 1)
}

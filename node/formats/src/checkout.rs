//! Tells a project's checkout from a folder of runs, and its own files from other people's and from test data.

use std::path::Path;

use super::markdown::INSTRUCTION_FILES;

/// Folders of dependencies, and of test inputs, whose notes and runs are not about the project.
const FOREIGN_NAMES: [&str; 16] = [
    "__fixtures__",
    "__snapshots__",
    "bower_components",
    "fixture",
    "fixtures",
    "node_modules",
    "site-packages",
    "test-data",
    "test-fixtures",
    "test_data",
    "test_fixtures",
    "testdata",
    "third-party",
    "third_party",
    "vendor",
    "vendored",
];
/// The files with which build tools mark their caches, and Python its virtual environments.
const GENERATED_MARKS: [&str; 2] = ["CACHEDIR.TAG", "pyvenv.cfg"];

/// Whether `dir` is the top of a project, in which most files are not meant for an import.
///
/// A package in a larger repository counts if it has instructions of its own.
#[must_use]
pub fn is_checkout(dir: &Path) -> bool {
    let has_instructions = || INSTRUCTION_FILES.iter().any(|name| dir.join(name).is_file());
    is_repository(dir) || dir.ancestors().any(is_repository) && has_instructions()
}

fn is_repository(dir: &Path) -> bool {
    dir.join(".git").exists()
}

/// Whether a folder inside a checkout holds none of the project's own notes.
pub(super) fn is_foreign(dir: &Path) -> bool {
    let name = dir.file_name().unwrap_or_default();
    // A skill may be named after what it helps with.
    let is_skill = || dir.join("SKILL.md").is_file() && dir.parent().is_some_and(|parent| parent.ends_with("skills"));
    // A submodule or a further worktree has a file in place of git's folder.
    dir.join(".git").is_file()
        || GENERATED_MARKS.iter().any(|mark| dir.join(mark).is_file())
        || FOREIGN_NAMES.iter().any(|known| name.eq_ignore_ascii_case(known)) && !is_skill()
}

//! Expands the paths given to `import` into a list of files, walking directories in sorted order.

use super::{
    FileError, checkout,
    harbor::TrialFile,
    input::UNSUPPORTED,
    markdown,
    paths::{file_name, has_extension},
};
use crate::{ImportNotes, NoteKind};
use std::{
    collections::BTreeSet,
    fmt::Display,
    fs,
    path::{Path, PathBuf},
};
use walkdir::WalkDir;

/// Maximum directory depth of a walk.
pub(crate) const MAX_WALK_DEPTH: usize = 32;
/// Maximum number of files per call: ten times the largest public collection of trajectories.
pub(crate) const MAX_WALK_FILES: usize = 200_000;

const UNKNOWN_FORMAT: &str = "not a known format";
const FOREIGN_FOLDER: &str = "dependencies, test data or build output; name a folder to import it";

/// A file to import, or a path that cannot be imported.
#[derive(Debug)]
pub struct Found {
    /// The path as given or as found.
    pub path: PathBuf,
    /// Whether it was found in a directory rather than named by the user.
    pub walked: bool,
    /// Whether it is more likely documentation or settings than a run: a text file in a directory, or any file in a
    /// project's checkout.
    pub aside: bool,
    /// Why it cannot be imported, if it cannot.
    pub problem: Option<FileError>,
}

impl Found {
    /// Whether to ignore `error`, because this is an unrelated file that the user did not name.
    #[must_use]
    pub fn passes_over(&self, error: &FileError) -> bool {
        (self.walked && (error.is_side_file() || error.is_of_another())) || (self.aside && error.is_unknown())
    }

    /// Reports a file that [`Self::passes_over`] ignores.
    pub fn note_passed_over(&self, error: &FileError, notes: &mut ImportNotes) {
        let reason = match error {
            FileError::NotARunFile { what, .. } => what,
            FileError::NothingRead { .. } => "not in the format that --format names",
            _ => UNKNOWN_FORMAT,
        };
        notes.add(NoteKind::PassedOver, reason, &file_name(&self.path));
    }

    /// Whether the file is read together with a run file, rather than by itself.
    pub fn is_companion(&self) -> bool {
        self.walked && TrialFile::of(&self.path, Path::new(""), Path::is_file) == Some(TrialFile::Result)
    }

    /// `None`, with a note, for a file that is not worth opening.
    pub(super) fn in_directory(path: &Path, role: Option<TrialFile>, notes: &mut ImportNotes) -> Option<Self> {
        let file = file_name(path);
        let inner = uncompressed(path);
        let unsupported = UNSUPPORTED.iter().find(|kind| has_extension(&inner, kind.extensions));
        let reason = match unsupported {
            _ if role == Some(TrialFile::Other) => Some("Harbor settings or logs"),
            Some(kind) => Some(kind.remedy),
            None => (!is_candidate(path)).then_some("not named like a run file; name it directly to import it"),
        };
        if let Some(reason) = reason {
            notes.add(NoteKind::PassedOver, reason, &file);
            return None;
        }
        // macOS stores a file's attributes under its name with this prefix.
        let aside =
            has_extension(&inner, &["md", "txt", "zip"]) || file.starts_with("._") || role == Some(TrialFile::Result);
        let problem = is_manifest(&file).then(|| FileError::NotARunFile { file, what: "a manifest".to_owned() });
        Some(Self { path: path.to_owned(), walked: true, aside, problem })
    }

    /// Like [`Self::in_directory`]. A checkout has files of every kind, so one note covers all that are left out.
    fn in_checkout(path: &Path, role: Option<TrialFile>, notes: &mut ImportNotes) -> Option<Self> {
        let found = Self::in_directory(path, role, &mut ImportNotes::default()).filter(|found| found.problem.is_none());
        if found.is_none() {
            notes.add(NoteKind::PassedOver, UNKNOWN_FORMAT, &file_name(path));
        }
        found.map(|found| Self { aside: true, ..found })
    }

    fn unreadable(path: &Path, walked: bool, reason: impl Display) -> Self {
        let problem = FileError::unreadable(&file_name(path), reason);
        Self { path: path.to_owned(), walked, aside: false, problem: Some(problem) }
    }
}

/// Replaces each directory in `paths` with its JSON, text and archive files, recursively and in sorted order. Symbolic
/// links are followed, and each directory is entered once. Manifests are listed as [`FileError::NotARunFile`]. In a
/// project's checkout, they are left out, and so are the folders of dependencies, test data and build output.
#[must_use]
pub fn expand(paths: &[PathBuf]) -> Vec<Found> {
    expand_with_notes(paths, &mut ImportNotes::default())
}

/// Like [`expand`], and reports the files that it leaves out.
pub fn expand_with_notes(paths: &[PathBuf], notes: &mut ImportNotes) -> Vec<Found> {
    let mut found = Vec::new();
    let mut visited = BTreeSet::new();
    for path in paths {
        match fs::metadata(path) {
            Ok(meta) if meta.is_dir() => {
                let files = found.len();
                let directories = visited.len();
                walk(path, &mut found, &mut visited, notes);
                // A directory that was already visited adds no files, but need not be empty.
                if found.len() == files && visited.len() > directories && !checkout::is_checkout(path) {
                    let problem = Some(FileError::NoFiles { file: file_name(path) });
                    found.push(Found { path: path.clone(), walked: false, aside: false, problem });
                }
            }
            Ok(_) => found.push(Found { path: path.clone(), walked: false, aside: false, problem: None }),
            Err(error) => found.push(Found::unreadable(path, false, error)),
        }
    }
    found
}

/// Appends the files under `root` to `found`, skipping directories whose canonical path is in `visited`.
fn walk(root: &Path, found: &mut Vec<Found>, visited: &mut BTreeSet<PathBuf>, notes: &mut ImportNotes) {
    let mut entries = WalkDir::new(root).follow_links(true).sort_by_file_name().into_iter();
    // The outermost checkout that the walk has entered last.
    let mut top: Option<PathBuf> = None;
    while let Some(entry) = entries.next() {
        if found.len() >= MAX_WALK_FILES {
            found.push(Found::unreadable(root, true, format!("more than {MAX_WALK_FILES} files; import it in parts")));
            return;
        }
        let path = entry.as_ref().map_or_else(walkdir::Error::path, |entry| Some(entry.path()));
        let in_checkout = top.as_ref().zip(path).is_some_and(|(top, path)| path.starts_with(top));
        match entry {
            Ok(entry) if in_checkout && entry.file_type().is_dir() && entry.file_name() == ".git" => {
                entries.skip_current_dir();
            }
            Ok(entry) if in_checkout && entry.file_type().is_dir() && checkout::is_foreign(entry.path()) => {
                let name = entry.path().strip_prefix(root).unwrap_or(entry.path());
                notes.add(NoteKind::PassedOver, FOREIGN_FOLDER, &format!("{}/", name.display()));
                entries.skip_current_dir();
            }
            Ok(entry) if entry.file_type().is_dir() => {
                let path = entry.path();
                if !in_checkout && checkout::is_checkout(path) {
                    top = Some(path.to_owned());
                }
                if !visited.insert(fs::canonicalize(path).unwrap_or_else(|_| path.to_owned())) {
                    entries.skip_current_dir();
                } else if entry.depth() >= MAX_WALK_DEPTH {
                    found.push(Found::unreadable(path, true, format!("more than {MAX_WALK_DEPTH} directories deep")));
                    entries.skip_current_dir();
                }
            }
            Ok(entry) if markdown::is_foreign(entry.path(), root) => {
                notes.add(NoteKind::PassedOver, "a dependency's notes", &file_name(entry.path()));
            }
            Ok(entry) => {
                let role = TrialFile::of(entry.path(), root, Path::is_file);
                let classify = if in_checkout { Found::in_checkout } else { Found::in_directory };
                found.extend(classify(entry.path(), role, notes));
            }
            Err(error) => {
                // Ignore link cycles, which have no I/O error, and broken links that would not be imported anyway.
                let path = error.path().unwrap_or(root);
                // A checkout may link to files that a build makes, or have folders that belong to a container.
                let matters =
                    if in_checkout { markdown::is_named_as_note(path) } else { is_candidate(path) || path.is_dir() };
                if (matters || error.depth() == 0)
                    && let Some(cause) = error.io_error()
                {
                    found.push(Found::unreadable(path, error.depth() > 0, cause));
                } else if in_checkout {
                    notes.add(NoteKind::PassedOver, "they cannot be read", &file_name(path));
                }
            }
        }
    }
}

fn is_candidate(path: &Path) -> bool {
    has_extension(&uncompressed(path), &["json", "jsonl", "ndjson", "traj", "md", "txt", "eval", "zip"])
        || markdown::is_named_as_note(path)
}

/// The path without a compressor's extension.
pub(super) fn uncompressed(path: &Path) -> PathBuf {
    if has_extension(path, &["gz", "zst", "zstd"]) { path.with_extension("") } else { path.to_owned() }
}

/// Names of files that list other files.
fn is_manifest(file: &str) -> bool {
    ["manifest.json", "provenance.json", "package.json", "package-lock.json", "queries.json"]
        .iter()
        .any(|name| file.eq_ignore_ascii_case(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_without_files_to_read_is_named_once() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("notes.pdf"), "{}").unwrap();
        let found = expand(&[dir.path().to_owned(), dir.path().to_owned()]);
        assert_eq!(found.len(), 1);
        let text = found[0].problem.as_ref().unwrap().to_string();
        assert!(text.contains("no run file is in"), "{text}");
    }

    #[test]
    #[cfg(unix)]
    fn a_walk_is_sorted_and_ends_where_links_go_round() {
        let dir = tempfile::tempdir().unwrap();
        let sub = dir.path().join("b");
        fs::create_dir(&sub).unwrap();
        for name in ["z.json", "a.traj", "notes.pdf", "readme.md", "manifest.json", "b/c.JSONL"] {
            fs::write(dir.path().join(name), "{}").unwrap();
        }
        std::os::unix::fs::symlink(dir.path(), sub.join("round")).unwrap();
        std::os::unix::fs::symlink(dir.path().join("gone"), sub.join("dangling.json")).unwrap();
        let found = expand(&[dir.path().to_owned(), dir.path().join("missing")]);
        let shown: Vec<_> = found.iter().map(|f| (file_name(&f.path), f.walked, f.problem.is_some())).collect();
        let want = [
            ("a.traj", true, false),
            // What cannot be read comes first in its folder.
            ("dangling.json", true, true),
            ("c.JSONL", true, false),
            ("manifest.json", true, true),
            ("readme.md", true, false),
            ("z.json", true, false),
            ("missing", false, true),
        ];
        assert_eq!(shown, want.map(|(name, walked, bad)| (name.to_owned(), walked, bad)));
        assert!(found[3].problem.as_ref().is_some_and(FileError::is_side_file));
    }
}

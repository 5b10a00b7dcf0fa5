//! Remembers which files of a home were found damaged, so that a restart or a rewrite cannot hide that.
//!
//! A note is an empty file, such as `damage/hooks%results.jsonl.lost`. Any process can add one without a lock.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use folklore_os::{file, private};

const DIR: &str = "damage";
const MAX_NOTES: usize = 1_000;
/// Stands for a slash in a note's name.
const SEPARATOR: &str = "%";
/// The file by which a home is recognised, and how many directories above a damaged file it may be.
const HOME_MARK: &str = "identity.key";
const MAX_DEPTH: usize = 4;

/// What is known of a damaged file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Note {
    /// It holds for as long as the file is damaged.
    Found,
    /// The node has gone on without the damaged data. It holds until the user accepts that.
    Lost,
}

impl Note {
    fn suffix(self) -> &'static str {
        match self {
            Self::Found => ".found",
            Self::Lost => ".lost",
        }
    }

    fn path(self, home: &Path, name: &str) -> PathBuf {
        home.join(DIR).join(name.replace(['/', '\\'], SEPARATOR) + self.suffix())
    }
}

/// Durable. Does nothing for a file outside a home, such as that of a hook with a remote daemon.
pub fn add(damaged: &Path, note: Note) {
    let Some(home) = damaged.ancestors().skip(1).take(MAX_DEPTH).find(|dir| dir.join(HOME_MARK).exists()) else {
        return;
    };
    let path = note.path(home, &damaged.strip_prefix(home).unwrap_or(damaged).to_string_lossy());
    if path.exists() || list(home).len() >= MAX_NOTES {
        return;
    }
    if let Err(error) = create(home, &path) {
        tracing::warn!(%error, "cannot record that {} is damaged", damaged.display());
    }
}

fn create(home: &Path, path: &Path) -> io::Result<()> {
    private::create_dir(&home.join(DIR))?;
    private::options().write(true).create(true).open(path)?;
    file::sync_parent(path)?;
    file::sync(home)
}

/// Each note, with its file's path relative to the home.
pub fn list(home: &Path) -> Vec<(String, Note)> {
    let mut notes = Vec::new();
    for entry in fs::read_dir(home.join(DIR)).into_iter().flatten().flatten() {
        let name = entry.file_name().to_string_lossy().replace(SEPARATOR, "/");
        for note in [Note::Found, Note::Lost] {
            if let Some(damaged) = name.strip_suffix(note.suffix()) {
                notes.push((damaged.to_owned(), note));
            }
        }
    }
    notes
}

/// Deletes a note that [`list`] has returned.
pub fn remove(home: &Path, name: &str, note: Note) -> io::Result<()> {
    fs::remove_file(note.path(home, name))
}

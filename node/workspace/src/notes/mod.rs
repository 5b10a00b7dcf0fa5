//! Where a note file belongs, and which notes a client loads by itself. The two meet in a lesson's tags.

pub(crate) mod instructions;
pub(crate) mod loaded;
pub(crate) mod origin;

use std::path::Path;

use folklore_fixes::tags::{NOTE_FILE_PREFIX, NOTE_NAME_PREFIX};
use folklore_formats::markdown;

// These are stored in signed lessons, so their spelling is fixed.

/// The tag of the file at the canonical path `real`, which may be in the checkout at `root`.
fn file_tag(real: &Path, root: Option<&Path>) -> String {
    let path = root.and_then(|root| real.strip_prefix(root).ok()).unwrap_or(real);
    hashed(NOTE_FILE_PREFIX, &path.to_string_lossy().replace('\\', "/"))
}

/// The tag of the instruction files of this name in any subfolder.
fn nested_tag(name: &str) -> String {
    format!("{NOTE_NAME_PREFIX}*/{name}")
}

/// Whether a file is read as a note, given the format that the user insists on.
pub fn is_note_file(path: &Path, format: Option<&str>) -> bool {
    match format {
        Some(markdown::sites::NAME) => true,
        Some(name) => name == markdown::NAME && path.extension().is_none_or(|extension| extension != "zip"),
        None => markdown::is_note(path),
    }
}

/// Whether a lesson with these tags comes from a note.
pub fn is_note(tags: &[String]) -> bool {
    tags.iter().any(|tag| tag.starts_with(NOTE_FILE_PREFIX))
}

fn hashed(prefix: &str, text: &str) -> String {
    format!("{prefix}{}", &blake3::hash(text.as_bytes()).to_hex()[..16])
}

/// The name under which Claude Code keeps a folder's transcripts and memories.
fn slug(folder: &Path) -> String {
    folder.to_string_lossy().chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '-' }).collect()
}

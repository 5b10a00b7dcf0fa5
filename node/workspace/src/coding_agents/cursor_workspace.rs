//! Finds the workspace of a Cursor transcript, which the transcript itself does not name.

use std::{
    fs,
    path::{Path, PathBuf},
};

use serde_json::Value;

/// Cursor keeps a workspace's sessions in `SLUG/agent-transcripts`.
pub(super) fn project_dir(file: &Path) -> Option<&Path> {
    file.ancestors().find(|dir| dir.ends_with("agent-transcripts"))?.parent()
}

/// The path that Cursor recorded, or else the only existing folder whose path gives the slug.
pub(super) fn of(file: &Path) -> Option<PathBuf> {
    let project = project_dir(file)?;
    let trusted =
        fs::read(project.join(".workspace-trusted")).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
    if let Some(path) = trusted.as_ref().and_then(|it: &Value| it["workspacePath"].as_str()) {
        return Some(path.into());
    }
    let slug = words(project.file_name()?.to_str()?);
    let (root, rest) = match slug.split_first()? {
        (drive, rest) if cfg!(windows) => (format!("{drive}:\\"), rest),
        _ => ("/".to_owned(), &slug[..]),
    };
    <[PathBuf; 1]>::try_from(folders(root.into(), rest)).ok().map(|[only]| only)
}

/// A slug keeps only a path's letters and digits, with dashes for the rest.
fn words(name: &str) -> Vec<String> {
    name.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty()).map(str::to_lowercase).collect()
}

/// The folders below `dir` whose relative path has these words.
fn folders(dir: PathBuf, rest: &[String]) -> Vec<PathBuf> {
    if rest.is_empty() {
        return vec![dir];
    }
    let descend = |entry: fs::DirEntry| {
        let name = words(entry.file_name().to_str()?);
        let rest = rest.strip_prefix(&name[..]).filter(|_| !name.is_empty() && entry.path().is_dir())?;
        Some(folders(entry.path(), rest))
    };
    fs::read_dir(dir).into_iter().flatten().flatten().filter_map(descend).flatten().collect()
}

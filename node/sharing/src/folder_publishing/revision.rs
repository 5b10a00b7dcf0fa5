//! Finds the commit that a bank's folder is at, and compares it with the one that was published last.

use std::path::Path;

use folklore_recall::FolderRevision;
use folklore_workspace::read_git;

use crate::bank_folder::path_hash;

/// How a folder relates to the published revision.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Relation {
    /// Its history has that commit.
    Continues,
    /// A shallow clone hides its history, but its commit has a later date.
    SeemsNewer,
    /// Its history lacks that commit, and its own has a later date, as after a rebase or on another branch.
    Diverges,
    Older,
    /// The published folder is elsewhere in the checkout.
    OtherFolder,
}

/// `None` if no commit has the folder.
pub(super) fn current(folder: &Path) -> Option<FolderRevision> {
    let latest = read_git(folder, &["rev-list", "--max-count=1", "--timestamp", "HEAD", "--", "."])?;
    let (seconds, commit) = latest.trim().split_once(' ')?;
    let prefix = read_git(folder, &["rev-parse", "--show-prefix"])?;
    Some(FolderRevision {
        commit: commit.to_owned(),
        committed_s: seconds.parse().ok()?,
        folder_hash: path_hash(prefix.trim_end()),
    })
}

pub(super) fn relation(folder: &Path, current: &FolderRevision, published: &FolderRevision) -> Relation {
    let git = |args: &[&str]| read_git(folder, args).unwrap_or_default();
    if current.folder_hash != published.folder_hash {
        let files = git(&["ls-files", "-z", "--full-name", "--", ":/*bank.toml"]);
        let mut folders = files.split('\0').filter_map(|file| file.strip_suffix("bank.toml"));
        if folders.any(|other| path_hash(other) == published.folder_hash) {
            return Relation::OtherFolder;
        }
    }
    let base = git(&["merge-base", &published.commit, "HEAD"]);
    // Even in a shallow clone, a commit names its parents.
    let head = git(&["cat-file", "commit", "HEAD"]);
    let mut parents = head.lines().take_while(|line| !line.is_empty()).filter_map(|line| line.strip_prefix("parent "));
    if base.trim() == published.commit || parents.any(|parent| parent == published.commit) {
        Relation::Continues
    } else if base == git(&["rev-parse", "HEAD"]) || current.committed_s <= published.committed_s {
        Relation::Older
    } else if base.is_empty() && git(&["rev-parse", "--is-shallow-repository"]).trim() == "true" {
        Relation::SeemsNewer
    } else {
        Relation::Diverges
    }
}

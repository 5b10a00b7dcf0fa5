//! Lessons that travel with the code, for a sandbox that cannot push the mailbox. See `docs/guides/team.md`.
//!
//! The sandbox puts each `file` into its `working_tree`. Members admit the files that are `merged`, and push their
//! records to the mailbox. Both sides use only the repository that holds the mailbox, because its readers may read the
//! team's lessons, and those who can change its default branch may teach.

mod file;
mod merged;
mod working_tree;

use std::path::PathBuf;

use folklore_config::JoinedMailbox;
use folklore_workspace::ProjectHistory;

pub(super) use self::{merged::MergedFiles, working_tree::WorkingTree};

/// The working trees of a team's projects, those in use first.
pub(super) fn checkouts(settings: &JoinedMailbox, history: &ProjectHistory) -> Vec<PathBuf> {
    let in_use = settings.projects.iter().filter_map(|tags| history.working_tree(tags)).map(|project| project.root);
    let mut roots = Vec::new();
    for root in in_use.chain(settings.location.checkout.clone()) {
        if root.join(".git").exists() && !roots.contains(&root) {
            roots.push(root);
        }
    }
    roots
}

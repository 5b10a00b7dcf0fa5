//! Why a checkout lacks an anchor, and how a reader is told.

use crate::project::anchors::{Anchor, is_plain};

/// The names that one sentence lists.
const MAX_LISTED: usize = 3;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Cause {
    /// The checkout has lost it, or nothing more is known.
    Removed,
    /// Its folder was renamed, and this is its path now.
    Moved(String),
    /// This branch has added it, and is the main branch or the one that the checkout tracks.
    Behind(String),
    /// This other branch has added it.
    OnBranch(String),
    /// No commit of the checkout has had it. Its author's commit may not have been fetched, or its branch was abandoned.
    NeverCommitted,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lack {
    pub anchor: Anchor,
    pub cause: Cause,
}

impl Lack {
    /// Whether the lesson's text may need a correction. It does not if the name is yet to arrive.
    pub(crate) fn questions_text(&self) -> bool {
        match self.cause {
            Cause::Removed | Cause::NeverCommitted => true,
            Cause::Moved(_) => !self.anchor.is_scope(),
            Cause::Behind(_) | Cause::OnBranch(_) => false,
        }
    }
}

/// The sentences that tell a reader what the checkout lacks, one for each cause.
pub fn lack_notice(lacks: &[Lack]) -> String {
    let mut causes: Vec<&Cause> = Vec::new();
    for Lack { cause, .. } in lacks {
        if causes.len() < MAX_LISTED && !causes.contains(&cause) {
            causes.push(cause);
        }
    }
    let sentence = |cause: &Cause| {
        let names = listed(&Vec::from_iter(lacks.iter().filter(|it| it.cause == *cause).map(|it| &it.anchor)));
        match cause {
            Cause::Removed => format!("This checkout lacks {names}."),
            Cause::Moved(path) => format!("This checkout lacks {names}, which has moved to {}.", quoted(path)),
            Cause::Behind(branch) => {
                format!("This checkout is behind the branch {}, which adds {names}.", quoted(branch))
            }
            Cause::OnBranch(branch) => {
                format!("This checkout lacks {names}, which only another branch has: {}.", quoted(branch))
            }
            Cause::NeverCommitted => {
                format!(
                    "This checkout lacks {names}. That is missing from its history too, so the note may be for \
                     another branch, or the checkout may be behind."
                )
            }
        }
    };
    Vec::from_iter(causes.into_iter().map(sentence)).join(" ")
}

fn listed(anchors: &[&Anchor]) -> String {
    let names = Vec::from_iter(anchors.iter().take(MAX_LISTED).map(ToString::to_string)).join(", ");
    match anchors.len().saturating_sub(MAX_LISTED) {
        0 => names,
        more => format!("{names} and {more} more"),
    }
}

/// The names of branches and folders are untrusted input, so only a plain one is shown outside a lesson's quotes.
fn quoted(name: &str) -> String {
    if is_plain(name) { format!("`{name}`") } else { "(name not shown)".to_owned() }
}

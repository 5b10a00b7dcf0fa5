//! The branch that holds a page, in this node's copy of the mailbox and at the host.

use std::collections::BTreeSet;

use folklore_api::ApiError;
use folklore_protocol::LessonId;

use super::text;
use crate::mailbox::{
    error::Result,
    repository::{Commit, PushResult, Repository},
};

/// The name is not below `folklore/`, because followers fetch every ref there and do not need this one.
pub(super) const NAME: &str = "folklore-lessons";
pub(super) const FILE: &str = "README.md";
const REF: &str = "refs/heads/folklore-lessons";
const MAILBOX_BRANCHES: &str = "refs/heads/folklore/";
/// Tells Folklore's commits from those of people, so never edit it.
const SUBJECT: &str = "Update the page of lessons [skip ci]";

pub(super) struct Branch<'a>(pub &'a Repository);

impl Branch<'_> {
    /// Whether the host has a branch that is no mailbox.
    pub fn host_has_branches(&self) -> Result<bool> {
        let listed = self.remote(&["ls-remote", "--heads", "mailbox"])?;
        Ok(listed.lines().any(|line| !line.contains(MAILBOX_BRANCHES)))
    }

    /// Returns the branch's commit at the host, if the branch exists.
    pub fn fetch(&self) -> Result<Option<String>> {
        let before = self.tip()?;
        // Unlike a name, a pattern may match nothing.
        self.remote(&["fetch", "--progress", "--prune", "--no-tags", "mailbox", &format!("+{REF}*:{REF}*")])?;
        let tip = self.tip()?;
        if before.is_some() && before != tip {
            // The former history may have held an erased lesson.
            self.0.prune(true)?;
        }
        Ok(tip)
    }

    fn tip(&self) -> Result<Option<String>> {
        let listed = self.0.local_text(&["for-each-ref", "--format=%(refname) %(objectname)", REF], "")?;
        Ok(listed.lines().find_map(|line| line.strip_prefix(REF)?.strip_prefix(' ')).map(str::to_owned))
    }

    /// The page's file in a commit, unless it is missing or no text.
    pub fn document(&self, commit: &str) -> Result<Option<String>> {
        let read = self.0.run(&["cat-file", "blob", &format!("{commit}:{FILE}")], &[])?;
        Ok(if read.succeeded() { String::from_utf8(read.stdout).ok() } else { None })
    }

    /// Every lesson that the page has listed in the history of a commit.
    pub fn ever_listed(&self, commit: &str) -> Result<BTreeSet<LessonId>> {
        let commits = self.0.local_text(&["rev-list", commit], "")?;
        let changes =
            self.0.local_text(&["diff-tree", "--stdin", "--root", "-p", "-U0", "--text", "--", FILE], &commits)?;
        Ok(text::listed_ids(changes.lines().filter_map(|line| line.strip_prefix('+'))))
    }

    /// Whether Folklore made every commit in the history of `commit`, and the page is its only file.
    pub fn is_all_generated(&self, commit: &str) -> Result<bool> {
        let history = self.0.local_text(&["rev-list", "--format=%s", commit], "")?;
        let files = self.0.local_text(&["ls-tree", "--name-only", commit], "")?;
        // Each commit is a line with its id, and then one with its subject.
        let is_generated = |lines: &[&str]| lines.get(1) == Some(&SUBJECT);
        Ok(history.lines().collect::<Vec<_>>().chunks(2).all(is_generated) && files.trim_end() == FILE)
    }

    /// Commits the page, if the host's branch is still at `expected`.
    pub fn push(&self, expected: Option<&str>, parent: Option<&str>, document: &str) -> Result<PushResult> {
        let added = [(FILE.to_owned(), document.as_bytes().to_vec())];
        let commit = Commit { parent, added: &added, subject: Some(SUBJECT), ..Commit::default() };
        let pushed = self.0.push(REF, expected, &commit)?;
        // The copy must keep neither a replaced history nor an undelivered page.
        self.0.prune(pushed.is_err() || expected != parent)?;
        Ok(pushed)
    }

    fn remote(&self, args: &[&str]) -> Result<String> {
        let output = self.0.run(args, &[])?;
        if !output.succeeded() {
            let message = format!("cannot read the branch {NAME} at {} ({}): try again", self.0.url(), output.reason());
            return Err(ApiError::failed(message).into());
        }
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }
}

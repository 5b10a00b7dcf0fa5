//! Asks git's history why a checkout lacks an anchor. Only what has been fetched is known.

use std::{
    cell::LazyCell,
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use super::{Cause, Checkout, NOT_SOURCE, has_whole, is_in_scope, is_word_byte, scripts};
use crate::project::{
    Moves,
    anchors::{ANY_DEPTH, Anchor, Kind},
    common_git_dir,
    source::query,
};

/// The unmerged branches that are searched, those with the latest commits first.
const MAX_BRANCHES: usize = 64;
/// How long the whole history may be searched for renamed folders.
const MOVES_LIMIT: Duration = Duration::from_secs(2);
const MAIN_BRANCHES: [&str; 4] = ["origin/main", "origin/master", "upstream/main", "upstream/master"];
/// They keep a repository's settings from changing a diff, or from running programs for it.
const PLAIN_DIFF: [&str; 4] = ["--no-ext-diff", "--no-textconv", "--no-color", "--no-renames"];

/// A branch with commits that the checkout lacks.
struct Branch {
    reference: String,
    name: String,
    /// Whether the checkout is expected to get these commits.
    is_upstream: bool,
}

impl Checkout {
    /// The causes of the `absent` anchors. A lesson's path has none unless git shows that it has existed.
    pub(super) fn causes(&self, mut absent: BTreeSet<&Anchor>) -> BTreeMap<Anchor, Cause> {
        let mut causes = BTreeMap::new();
        if absent.is_empty() {
            return causes;
        }
        for branch in self.unmerged_branches() {
            for anchor in self.added_by(&branch, &absent) {
                let name = branch.name.clone();
                let cause = if branch.is_upstream { Cause::Behind(name) } else { Cause::OnBranch(name) };
                absent.remove(anchor);
                causes.insert(anchor.clone(), cause);
            }
        }
        let moves = LazyCell::new(|| {
            let limit = MOVES_LIMIT.min(self.deadline.saturating_duration_since(Instant::now()));
            self.moves.clone().or_else(|| Moves::default().updated(&self.root, limit)).unwrap_or_default()
        });
        let is_shallow = common_git_dir(&self.root).join("shallow").exists();
        for anchor in absent {
            let destination = if is_path(anchor) { moves.destination(anchor) } else { None };
            let cause = match destination {
                Some(path) => Cause::Moved(path),
                None => match self.has_changed(anchor, None, &["log", "-1", "--format=%H", "--full-history", "HEAD"]) {
                    Some(true) => Cause::Removed,
                    _ if anchor.is_scope() => continue,
                    Some(false) if !is_shallow => Cause::NeverCommitted,
                    _ => Cause::Removed,
                },
            };
            causes.insert(anchor.clone(), cause);
        }
        causes
    }

    /// The paths among `absent` that an unmerged local branch has added.
    pub(super) fn on_local_branches(&self, mut absent: BTreeSet<&Anchor>) -> BTreeSet<Anchor> {
        absent.retain(|anchor| anchor.kind == Kind::Path);
        if absent.is_empty() || !self.root.join(".git").exists() {
            return BTreeSet::new();
        }
        // Most of them only look like paths. One listing rules those out, so that no branch is searched for them.
        let selection = ["--format=", "--name-only", "--diff-filter=A", "--branches", "--not", "HEAD", "--"];
        let added = self.git(&[&["log"], &PLAIN_DIFF[..], &selection].concat()).unwrap_or_default();
        absent.retain(|anchor| added.lines().any(|file| has_whole(file, &anchor.name, |byte| byte != b'/')));
        let mut causes = self.causes(absent);
        causes.retain(|_, cause| matches!(cause, Cause::OnBranch(_) | Cause::Behind(_)));
        causes.into_keys().collect()
    }

    fn git(&self, args: &[&str]) -> Option<String> {
        query(&self.root, args, self.deadline)
    }

    /// The upstream branches come first.
    fn unmerged_branches(&self) -> Vec<Branch> {
        let format = "--format=%(refname) %(refname:short) %(symref)";
        let args = ["for-each-ref", "--no-merged=HEAD", "--sort=-committerdate", format, "refs/heads", "refs/remotes"];
        let listing = self.git(&args).unwrap_or_default();
        if listing.is_empty() {
            return Vec::new();
        }
        let tracked = self.git(&["rev-parse", "--symbolic-full-name", "@{upstream}"]).unwrap_or_default();
        let mut upstream = vec![tracked.trim()];
        let mut branches = Vec::new();
        for line in listing.lines() {
            match Vec::from_iter(line.split_whitespace())[..] {
                // `origin/HEAD` names the remote's main branch.
                [_, _, target] => upstream.push(target),
                [reference, name] => branches.push((reference, name)),
                _ => {}
            }
        }
        let branch = |(reference, name): (&str, &str)| Branch {
            is_upstream: upstream.contains(&reference)
                || MAIN_BRANCHES.contains(&name)
                || ["main", "master"].contains(&name),
            reference: reference.to_owned(),
            name: name.to_owned(),
        };
        let mut branches: Vec<Branch> = branches.into_iter().map(branch).collect();
        branches.sort_by_key(|branch| !branch.is_upstream);
        branches.truncate(MAX_BRANCHES);
        branches
    }

    /// The anchors that a branch has added since it parted from the checkout, and that the checkout has not had since.
    /// An old branch still has what the checkout has removed, and so has one that was merged as a squash.
    fn added_by<'a>(&self, branch: &Branch, anchors: &BTreeSet<&'a Anchor>) -> Vec<&'a Anchor> {
        let range = format!("HEAD...{}", branch.reference);
        let diff = |options: &[&str]| {
            self.git(&[&["diff"], &PLAIN_DIFF[..], options, &[&range, "--"]].concat()).unwrap_or_default()
        };
        let new_files = LazyCell::new(|| diff(&["--name-only", "-z", "--diff-filter=A"]));
        let patch = LazyCell::new(|| diff(&["--unified=0", "--no-prefix", "--diff-filter=d"]));
        let since = format!("{}..HEAD", branch.reference);
        let is_added = |anchor: &&Anchor| {
            let file = match anchor.kind {
                Kind::Scope => new_files.split('\0').find(|file| is_in_scope(file, &anchor.name)),
                Kind::Path => new_files.split('\0').find(|file| has_whole(file, &anchor.name, |byte| byte != b'/')),
                _ => file_that_gains(&patch, anchor),
            };
            let commits: &[&str] = &["log", "-1", "--format=%H", "--full-history", &since];
            let uncommitted: &[&str] = &["diff-index", "--name-only", "--diff-filter=DM", "HEAD"];
            file.is_some() && [commits, uncommitted].iter().all(|it| self.has_changed(anchor, file, it) == Some(false))
        };
        anchors.iter().copied().filter(is_added).collect()
    }

    /// Whether a git `command` that lists changes finds one that adds or removes the anchor. A script's name is an
    /// ordinary word, so it counts only in its `manifest`, if that is known. `None` if git does not answer.
    fn has_changed(&self, anchor: &Anchor, manifest: Option<&str>, command: &[&str]) -> Option<bool> {
        let name = &anchor.name;
        let pickaxe = format!("-G(^|[^A-Za-z0-9_]){}($|[^A-Za-z0-9_])", name.replace('.', "[.]").replace('+', "[+]"));
        let selection = match (anchor.kind, manifest) {
            (Kind::Scope, _) => vec!["--".into(), format!(":(glob){name}"), format!(":(glob){name}/**")],
            (Kind::Path, _) => {
                vec!["--".into(), format!(":(glob){ANY_DEPTH}{name}"), format!(":(glob){ANY_DEPTH}{name}/**")]
            }
            (Kind::Identifier, _) => {
                let documents = NOT_SOURCE.iter().map(|end| format!(":(exclude)*{end}"));
                [pickaxe, "--".into(), ".".into()].into_iter().chain(documents).collect()
            }
            (_, Some(manifest)) => vec![pickaxe, "--".into(), format!(":(literal){manifest}")],
            (_, None) => vec![pickaxe],
        };
        let args = command.iter().chain(&PLAIN_DIFF).copied().chain(selection.iter().map(String::as_str));
        Some(!self.git(&Vec::from_iter(args))?.is_empty())
    }
}

fn is_path(anchor: &Anchor) -> bool {
    matches!(anchor.kind, Kind::Path | Kind::Scope)
}

/// The first file in which a patch adds a line with a script or an identifier.
fn file_that_gains<'a>(patch: &'a str, anchor: &Anchor) -> Option<&'a str> {
    let can_define = |file: &&str| match anchor.kind {
        Kind::Identifier => !NOT_SOURCE.iter().any(|end| file.ends_with(end)),
        kind => scripts::is_manifest(kind, file),
    };
    let mut file = None;
    for line in patch.lines() {
        if let Some(name) = line.strip_prefix("+++ ") {
            file = Some(name.trim_end()).filter(can_define);
        } else if file.is_some() && line.starts_with('+') && has_whole(line, &anchor.name, is_word_byte) {
            return file;
        }
    }
    None
}

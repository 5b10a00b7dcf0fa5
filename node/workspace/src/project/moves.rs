//! The folders that a checkout's history has renamed, so that the lessons for their paths follow them.
//!
//! Git records only files. A folder counts as renamed if a commit removes it and moves its files to a new folder. One
//! that is merged into an existing folder does not count, because its lessons need not hold for the files there.

use std::{
    cmp::Reverse,
    collections::BTreeMap,
    fs,
    path::Path,
    time::{Duration, Instant, SystemTime},
};

use serde::{Deserialize, Serialize};

use super::{
    anchors::{ANY_DEPTH, Anchor},
    git_dir,
    source::{query, query_with},
};

/// The latest renames that are kept.
const MAX_MOVES: usize = 128;
/// The pairs of folders that are checked at a time.
const MAX_CANDIDATES: usize = 2_048;
/// Begins the field of a commit in git's log.
const COMMIT_MARK: &str = "commit ";

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Move {
    from: String,
    to: String,
}

/// A pair of folders between which a commit has moved files.
struct Candidate<'a> {
    commit: &'a str,
    folders: Move,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Moves {
    /// The size and the time of the file that changes with `HEAD`, as they were last seen.
    stamp: Option<(u64, SystemTime)>,
    /// The commit up to which the history has been read.
    head: Option<String>,
    /// The latest first.
    renames: Vec<Move>,
}

impl Moves {
    /// The earlier paths of a file or folder, the latest first.
    pub(crate) fn former_paths(&self, path: &str) -> Vec<String> {
        let mut former: Vec<String> = Vec::new();
        for Move { from, to } in &self.renames {
            former.extend(moved(former.last().map_or(path, String::as_str), to, from));
        }
        former
    }

    /// Where the path that an anchor names is now, if it has moved.
    pub(super) fn destination(&self, anchor: &Anchor) -> Option<String> {
        let mut path: Option<String> = None;
        for Move { from, to } in self.renames.iter().rev() {
            path = match (&path, anchor.name.strip_prefix(ANY_DEPTH)) {
                (None, Some(name)) => Path::new(from).ends_with(name).then(|| to.clone()),
                _ => moved(path.as_deref().unwrap_or(&anchor.name), from, to).or(path),
            };
        }
        path
    }

    /// These moves and those of the commits that the checkout has gained. Commits for which there is no time within
    /// `limit` are passed over, the oldest first. `None` if `HEAD` has not changed, or git does not answer.
    pub(super) fn updated(&self, root: &Path, limit: Duration) -> Option<Self> {
        let dir = git_dir(root);
        let metadata = fs::metadata(dir.join("logs/HEAD")).or_else(|_| fs::metadata(dir.join("index"))).ok()?;
        let stamp = Some((metadata.len(), metadata.modified().ok()?));
        if stamp == self.stamp {
            return None;
        }
        let start = Instant::now();
        let deadline = start + limit;
        let head = query(root, &["rev-parse", "--verify", "--quiet", "HEAD"], deadline)?.trim().to_owned();
        let known = self.head.as_ref().map(|known| format!("^{known}"));
        let format = format!("--format={COMMIT_MARK}%H");
        let mut args = vec!["log", "--ignore-missing", "--first-parent", "-m", "-M", "--diff-filter=R"];
        args.extend(["--name-status", "-z", &format, &head].into_iter().chain(known.as_deref()).chain(["--"]));
        let log = query_with(root, &args, "", start + limit * 2 / 3).ok()?.text;
        let renames = self.confirmed(root, candidates(&log), deadline)?;
        Some(Self { stamp, head: Some(head), renames })
    }

    /// The candidates that are renames, and then the known renames, apart from those that have been undone.
    fn confirmed(&self, root: &Path, candidates: Vec<Candidate<'_>>, deadline: Instant) -> Option<Vec<Move>> {
        let mut objects = Vec::new();
        for Candidate { commit, folders: Move { from, to } } in &candidates {
            objects.extend([format!("{commit}:{from}"), format!("{commit}^:{to}")]);
        }
        let missing = are_missing(root, &objects, deadline)?;

        let mut new: Vec<Candidate<'_>> = Vec::new();
        for (candidate, missing) in candidates.into_iter().zip(missing.chunks(2)) {
            let Move { from, to } = &candidate.folders;
            // The folder went where most of its files went, and its subfolders went with it.
            let is_settled = |Candidate { commit, folders }: &Candidate<'_>| {
                let is_implied = moved(from, &folders.from, &folders.to).as_ref() == Some(to);
                *commit == candidate.commit && (folders.from == *from || is_implied)
            };
            if !missing.contains(&false) && !new.iter().any(is_settled) {
                new.push(candidate);
            }
        }
        let mut renames: Vec<Move> = new.into_iter().map(|it| it.folders).collect();
        for known in &self.renames {
            if !renames.contains(known) {
                renames.push(known.clone());
            }
        }
        renames.truncate(MAX_MOVES);
        without_undone(root, &renames, deadline)
    }
}

/// Drops each rename whose old folder is back while its new one is gone, as after a revert or on an older branch.
/// The old folder alone proves nothing: it may hold only a note that points to the new one.
fn without_undone(root: &Path, renames: &[Move], deadline: Instant) -> Option<Vec<Move>> {
    let mut objects = Vec::new();
    for (at, Move { from, to }) in renames.iter().enumerate() {
        let later = renames[..at].iter().rev();
        let latest = later.fold(to.clone(), |path, next| moved(&path, &next.from, &next.to).unwrap_or(path));
        // A folder that was renamed back is no evidence for the rename.
        let latest = if latest == *from { to } else { &latest };
        objects.extend([from, to, latest].map(|folder| format!("HEAD:{folder}")));
    }
    let missing = are_missing(root, &objects, deadline)?;
    let mut kept = Vec::new();
    for (rename, missing) in renames.iter().zip(missing.chunks(3)) {
        let is_back = !missing[0];
        let is_destination_gone = missing[1] && missing[2];
        if !(is_back && is_destination_gone) {
            kept.push(rename.clone());
        }
    }
    Some(kept)
}

/// `path` with the folder `to` in place of `from`, if it is at or below that.
fn moved(path: &str, from: &str, to: &str) -> Option<String> {
    let rest = path.strip_prefix(from).filter(|rest| rest.is_empty() || rest.starts_with('/'))?;
    Some(format!("{to}{rest}"))
}

/// The candidates of the latest commits first. Within a commit, those with most files come first, and then the highest.
fn candidates(log: &str) -> Vec<Candidate<'_>> {
    let mut commits: Vec<(&str, BTreeMap<Move, usize>)> = Vec::new();
    let mut fields = log.split('\0');
    while let Some(field) = fields.next().map(str::trim_start) {
        if let Some(commit) = field.strip_prefix(COMMIT_MARK) {
            commits.push((commit, BTreeMap::new()));
        } else if field.starts_with('R')
            && let (Some(old), Some(new), Some((_, counts))) = (fields.next(), fields.next(), commits.last_mut())
        {
            for pair in folder_pairs(old, new) {
                *counts.entry(pair).or_default() += 1;
            }
        }
    }
    let mut candidates = Vec::new();
    for (commit, counts) in commits {
        let mut pairs = Vec::from_iter(counts);
        pairs.sort_by_key(|(pair, files)| (Reverse(*files), pair.from.len()));
        candidates.extend(pairs.into_iter().map(|(folders, _)| Candidate { commit, folders }));
    }
    candidates.truncate(MAX_CANDIDATES);
    candidates
}

/// The folders of a moved file, and those above them for as long as the names below are the same.
fn folder_pairs<'a>(mut old: &'a str, mut new: &'a str) -> Vec<Move> {
    let mut pairs = Vec::new();
    // Git is asked about one name on each line.
    if old.contains(char::is_control) || new.contains(char::is_control) {
        return pairs;
    }
    while let (Some((from, old_name)), Some((to, new_name))) = (old.rsplit_once('/'), new.rsplit_once('/')) {
        if from == to || (old_name != new_name && !pairs.is_empty()) {
            break;
        }
        pairs.push(Move { from: from.to_owned(), to: to.to_owned() });
        (old, new) = (from, to);
    }
    pairs
}

/// Whether each of `objects`, written as `COMMIT:PATH`, does not exist.
fn are_missing(root: &Path, objects: &[String], deadline: Instant) -> Option<Vec<bool>> {
    if objects.is_empty() {
        return Some(Vec::new());
    }
    let output = query_with(root, &["cat-file", "--batch-check"], &(objects.join("\n") + "\n"), deadline).ok()?;
    let missing: Vec<bool> = output.text.lines().map(|line| line.ends_with(" missing")).collect();
    (missing.len() == objects.len()).then_some(missing)
}

//! Looks for [anchors](crate::project::anchors) in a working tree, within a time limit.
//!
//! An anchor is present, absent or in doubt. An author records only what is present, and a reader is warned only of what
//! is absent, with the cause that git's history shows. Only files that git lists are read, and git never takes a name for
//! an option.

mod causes;
pub(crate) mod lack;
mod scripts;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    fs, io,
    ops::Range,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use aho_corasick::AhoCorasick;

pub(crate) use self::lack::{Cause, Lack, lack_notice};
use super::{
    Moves,
    anchors::{ANY_DEPTH, Anchor, Kind},
    source::{ListedFile, list_files},
};

/// A larger file counts as data.
const MAX_FILE_BYTES: u64 = 2 * 1024 * 1024;
/// A file with a zero byte this early is binary.
const SNIFFED_BYTES: usize = 512;
/// Documents, logs and lock files go on naming an identifier that the code has lost.
const NOT_SOURCE: [&str; 14] = [
    ".md",
    ".mdx",
    ".mdc",
    ".rst",
    ".adoc",
    ".jsonl",
    ".log",
    ".lock",
    "-lock.json",
    "-lock.yaml",
    ".svg",
    ".png",
    ".jpg",
    ".cursorrules",
];

/// Of several findings about one anchor, the greatest counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Presence {
    Absent,
    InDoubt,
    Present,
}

/// A git working tree. Its methods block.
pub struct Checkout {
    root: PathBuf,
    deadline: Instant,
    /// The renamed folders, if the caller knows them.
    moves: Option<Moves>,
}

impl Checkout {
    /// Whatever is not decided within `limit` from now stays in doubt.
    pub fn new(root: &Path, limit: Duration) -> Self {
        Self { root: root.to_owned(), deadline: Instant::now() + limit, moves: None }
    }

    /// For an agent's call: only these `moves` are known, and a lesson's path is searched for only if it is among them.
    /// Giving a lesson for a path then starts no process.
    pub fn with_moves(self, moves: Moves) -> Self {
        Self { moves: Some(moves), ..self }
    }

    /// Keeps the anchors that are absent, and drops the groups without one.
    pub fn lacking<K: Ord>(&self, mut groups: BTreeMap<K, Vec<Anchor>>) -> BTreeMap<K, Vec<Lack>> {
        if let Some(moves) = &self.moves {
            for anchors in groups.values_mut() {
                anchors.retain(|anchor| !anchor.is_scope() || moves.destination(anchor).is_some());
            }
        }
        let groups = self.keep(groups, Presence::Absent);
        let causes = self.causes(groups.values().flatten().collect());
        let explain = |anchor: Anchor| Some(Lack { cause: causes.get(&anchor)?.clone(), anchor });
        let explained = groups.into_iter().map(|(key, all)| (key, Vec::from_iter(all.into_iter().filter_map(explain))));
        explained.filter(|(_, lacks)| !lacks.is_empty()).collect()
    }

    /// Keeps the anchors that are present, and drops the groups without one. A path that only another local branch has
    /// counts too, because a lesson may be written after its author has left that branch.
    pub fn having<K: Ord + Clone>(&self, groups: BTreeMap<K, Vec<Anchor>>) -> BTreeMap<K, Vec<Anchor>> {
        let mut found = self.keep(groups.clone(), Presence::Present);
        let present = BTreeSet::from_iter(found.values().flatten().cloned());
        let elsewhere = self.on_local_branches(groups.values().flatten().filter(|it| !present.contains(*it)).collect());
        for (key, mut anchors) in groups {
            anchors.retain(|anchor| elsewhere.contains(anchor));
            if !anchors.is_empty() {
                found.entry(key).or_default().extend(anchors);
            }
        }
        found
    }

    fn keep<K: Ord>(&self, mut groups: BTreeMap<K, Vec<Anchor>>, wanted: Presence) -> BTreeMap<K, Vec<Anchor>> {
        let all: BTreeSet<Anchor> = groups.values().flatten().cloned().collect();
        let found = self.search(&all).unwrap_or_else(|error| {
            tracing::info!(%error, "lessons are not checked against {}", self.root.display());
            BTreeMap::new()
        });
        for anchors in groups.values_mut() {
            anchors.retain(|anchor| found.get(anchor) == Some(&wanted));
            // `make db-seed` names a target, and what looks like an identifier.
            let mut names = BTreeSet::new();
            anchors.retain(|anchor| names.insert(anchor.name.clone()));
        }
        groups.retain(|_, anchors| !anchors.is_empty());
        groups
    }

    /// The cheap kinds come first, so that they are decided even if there is no time to read the source.
    fn search<'a>(&self, anchors: &'a BTreeSet<Anchor>) -> io::Result<BTreeMap<&'a Anchor, Presence>> {
        let mut found = BTreeMap::new();
        if anchors.is_empty() || !self.root.join(".git").exists() {
            return Ok(found);
        }
        let files = list_files(&self.root, self.deadline)?;
        let sorted: Vec<&Anchor> = anchors.iter().collect();
        for group in sorted.chunk_by(|one, other| one.kind == other.kind) {
            let names: Vec<&str> = group.iter().map(|anchor| anchor.name.as_str()).collect();
            let presences = match group[0].kind {
                Kind::Path => self.find_paths(&files, &names)?,
                Kind::Scope => self.find_scopes(&files, &names),
                Kind::Identifier => self.find_identifiers(&files, &names)?,
                kind => self.find_scripts(&files, kind, &names),
            };
            found.extend(group.iter().copied().zip(presences));
        }
        Ok(found)
    }

    /// Lets `inspect` raise the presence of `count` names, file by file, until all are present. A file that cannot be
    /// read, or for which there is no time, leaves the others in doubt.
    fn scan(
        &self,
        files: &[ListedFile],
        count: usize,
        inspect: impl Fn(&ListedFile, &mut [Presence]) -> io::Result<()>,
    ) -> Vec<Presence> {
        let mut found = vec![Presence::Absent; count];
        let mut least = Presence::Absent;
        for file in files {
            if found.iter().all(|it| *it == Presence::Present) {
                break;
            }
            if Instant::now() >= self.deadline {
                tracing::info!("no time to search all of {} for the names in lessons", self.root.display());
                least = Presence::InDoubt;
                break;
            }
            if inspect(file, &mut found).is_err() {
                least = Presence::InDoubt;
            }
        }
        found.into_iter().map(|presence| presence.max(least)).collect()
    }

    fn find_paths(&self, files: &[ListedFile], names: &[&str]) -> io::Result<Vec<Presence>> {
        let matcher = AhoCorasick::new(names).map_err(io::Error::other)?;
        let mut found = self.scan(files, names.len(), |file, found| {
            for index in whole_matches(&matcher, file.path.as_bytes(), |byte| byte != b'/') {
                if found[index] != Presence::Present && (file.is_sparse || self.metadata(&file.path)?.is_some()) {
                    found[index] = Presence::Present;
                }
            }
            Ok(())
        });
        for (name, presence) in names.iter().zip(&mut found) {
            if *presence == Presence::Absent && self.may_be_unlisted(name) {
                *presence = Presence::InDoubt;
            }
        }
        Ok(found)
    }

    /// Ignored files do not count: they stay behind when a pull renames their folder.
    fn find_scopes(&self, files: &[ListedFile], names: &[&str]) -> Vec<Presence> {
        self.scan(files, names.len(), |file, found| {
            for (name, presence) in names.iter().zip(found) {
                if *presence != Presence::Present
                    && is_in_scope(&file.path, name)
                    && (file.is_sparse || self.metadata(&file.path)?.is_some())
                {
                    *presence = Presence::Present;
                }
            }
            Ok(())
        })
    }

    /// Whether git ignores the path, or it is in a submodule or behind a symbolic link. No link is followed.
    fn may_be_unlisted(&self, name: &str) -> bool {
        let mut path = PathBuf::new();
        for part in name.split('/') {
            path.push(part);
            match self.metadata(&path) {
                Ok(None) => return false,
                Ok(Some(metadata)) if !metadata.is_symlink() => {}
                _ => return true,
            }
        }
        true
    }

    fn find_scripts(&self, files: &[ListedFile], kind: Kind, names: &[&str]) -> Vec<Presence> {
        self.scan(files, names.len(), |file, found| {
            if scripts::is_manifest(kind, &file.path)
                && let Some(bytes) = self.read(file)?
            {
                let text = String::from_utf8_lossy(&bytes);
                for (name, presence) in names.iter().zip(found) {
                    *presence = scripts::find(kind, &text, name).max(*presence);
                }
            }
            Ok(())
        })
    }

    fn find_identifiers(&self, files: &[ListedFile], names: &[&str]) -> io::Result<Vec<Presence>> {
        let matcher = AhoCorasick::new(names).map_err(io::Error::other)?;
        Ok(self.scan(files, names.len(), |file, found| {
            if !NOT_SOURCE.iter().any(|end| file.path.ends_with(end))
                && let Some(bytes) = self.read(file)?
            {
                // A module or a package may be named only by its file.
                for text in [file.path.as_bytes(), &bytes] {
                    for index in whole_matches(&matcher, text, is_word_byte) {
                        found[index] = Presence::Present;
                    }
                }
            }
            Ok(())
        }))
    }

    /// `None` if the file is deleted, or is no regular text file.
    fn read(&self, file: &ListedFile) -> io::Result<Option<Vec<u8>>> {
        match self.metadata(&file.path)? {
            Some(metadata) if metadata.is_file() && metadata.len() <= MAX_FILE_BYTES => {
                let bytes = fs::read(self.root.join(&file.path))?;
                let is_binary = bytes[..bytes.len().min(SNIFFED_BYTES)].contains(&0);
                Ok(if is_binary { None } else { Some(bytes) })
            }
            None if file.is_sparse => Err(io::Error::other("the file is not checked out")),
            _ => Ok(None),
        }
    }

    fn metadata(&self, path: impl AsRef<Path>) -> io::Result<Option<fs::Metadata>> {
        match self.root.join(path).symlink_metadata() {
            Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => Ok(None),
            result => result.map(Some),
        }
    }
}

/// Whether `file` is at or below the path that an anchor of [`Kind::Scope`] names.
fn is_in_scope(file: &str, name: &str) -> bool {
    match name.strip_prefix(ANY_DEPTH) {
        Some(name) => has_whole(file, name, |byte| byte != b'/'),
        None => file.strip_prefix(name).is_some_and(|rest| rest.is_empty() || rest.starts_with('/')),
    }
}

fn is_word_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_'
}

/// Whether `name` occurs in `text` without a neighbouring byte that `continues` it.
fn has_whole(text: &str, name: &str, continues: fn(u8) -> bool) -> bool {
    text.match_indices(name).any(|(at, _)| is_whole(text.as_bytes(), at..at + name.len(), continues))
}

fn is_whole(text: &[u8], found: Range<usize>, continues: fn(u8) -> bool) -> bool {
    let neighbours = [text[..found.start].last(), text.get(found.end)];
    !neighbours.into_iter().flatten().any(|byte| continues(*byte))
}

/// The indexes of the patterns that occur in `text` without a neighbouring byte that `continues` them.
fn whole_matches(matcher: &AhoCorasick, text: &[u8], continues: fn(u8) -> bool) -> impl Iterator<Item = usize> {
    let whole = matcher.find_overlapping_iter(text).filter(move |found| is_whole(text, found.range(), continues));
    whole.map(|found| found.pattern().as_usize())
}

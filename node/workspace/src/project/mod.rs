//! Identifies the project that a folder belongs to.
//!
//! Git's files are read directly: starting `git` would double a hook's latency, and it may not be installed. Only
//! the searches for a lesson's anchors and for renamed folders start it.

pub(crate) mod anchor_warnings;
pub mod anchors;
pub(crate) mod checkout;
mod files;
pub(crate) mod history;
mod joined_names;
mod moves;
pub(crate) mod opt_out;
pub(crate) mod paths;
pub mod remote;
pub(crate) mod shell;
pub(crate) mod source;
pub(crate) mod team_file;
mod visit;

use std::{
    fs,
    path::{Path, PathBuf},
    sync::LazyLock,
};

use folklore_fixes::tags::PROJECT_PREFIX;
use folklore_os::dirs::canonicalize;
use folklore_protocol::{
    MAX_TAG_BYTES,
    canonical::{Lines, normalise},
};
use folklore_scope::environment;
use folklore_store::{
    memo::Memo,
    redact::{Classes, fires},
};

pub(crate) use self::{
    checkout::{Checkout, Lack, lack_notice},
    files::source_entries,
    moves::Moves,
    paths::{Platform, native},
    team_file::TeamFile,
};

/// A file that turns hooks off for its folder and everything below.
pub const OPT_OUT_FILE: &str = ".folklore-ignore";
/// A clone of a clone on this machine is followed this far.
const MAX_LOCAL_CLONES: usize = 3;
/// The aliases that count in a request.
const MAX_ALIASES: usize = 4;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Project {
    /// `host/path` of the git remote; without one, the name that it joined its team under, or else the folder's name
    /// and a hash of its path.
    pub name: String,
    /// Other names that its lessons may be stored under: a fork's own remote, and the remote as it is spelled here.
    pub aliases: Vec<String>,
    /// The top of the working tree, or the folder itself outside a repository.
    pub root: PathBuf,
    pub opted_out: bool,
}

impl Project {
    /// The project that contains `folder`, which need not exist.
    pub fn of(folder: &Path) -> Self {
        let real = canonicalize(folder).unwrap_or_else(|_| folder.to_owned());
        let root = real.ancestors().find(|dir| dir.join(".git").exists()).unwrap_or(&real);
        let mut names = names(root, MAX_LOCAL_CLONES);
        let mut parents = [folder, &real, &main_tree(root)].map(Path::to_owned).into_iter();
        let opted_out = parents.any(|start| start.ancestors().any(|dir| dir.join(OPT_OUT_FILE).exists()));
        Self { name: names.remove(0), aliases: names, opted_out, root: root.to_owned() }
    }

    /// The URL of `origin`, or else of the first remote, without credentials.
    pub fn remote_url(&self) -> Option<String> {
        let config = fs::read(common_git_dir(&self.root).join("config")).ok()?;
        let config = String::from_utf8_lossy(&config);
        let (_, url) =
            remote::values(&config, "remote", "url").into_iter().min_by_key(|(name, _)| *name != "origin")?;
        Some(remote::without_credentials(url))
    }

    /// The tag of this project's lessons.
    pub fn tag(&self) -> String {
        tag(&self.name)
    }

    /// The tags of all its names, the main one first.
    pub fn tags(&self) -> Vec<String> {
        tags(&self.name, &self.aliases)
    }

    /// The tags that say that a lesson comes from it: the main one, and for a fork also its own.
    pub fn source_tags(&self) -> Vec<String> {
        self.tags().into_iter().take(2).collect()
    }

    /// Its name, and then its aliases.
    pub fn names(&self) -> Vec<String> {
        [&self.name].into_iter().chain(&self.aliases).cloned().collect()
    }
}

/// The distinct tags for a project's name and aliases, the main one first. A name may be a remote's URL, and may
/// name an [environment].
pub fn tags(name: &str, aliases: &[String]) -> Vec<String> {
    let (name, environment) = environment::split(name);
    let names = [remote::normalise(name), name.to_owned()].into_iter().chain(aliases.iter().take(MAX_ALIASES).cloned());
    distinct(names.map(|name| tag(&environment::join(&name, environment))))
}

/// If `name` names an environment, the tags of its project in the shared one.
pub fn shared_tags(name: &str, aliases: &[String]) -> Vec<String> {
    match environment::split(name) {
        (plain, Some(_)) if !plain.is_empty() => tags(plain, aliases),
        _ => Vec::new(),
    }
}

/// The tag for a project name. A name that would be cut or redacted is hashed, so that projects stay distinct.
pub fn tag(name: &str) -> String {
    // Every event asks for its project's tag many times.
    static IS_HARMLESS: LazyLock<Memo<String, bool>> = LazyLock::new(|| Memo::new(256));
    if let (project, Some(environment)) = environment::split(name) {
        let shared = (!project.is_empty()).then(|| tag(project));
        return environment::tag(shared.as_deref(), &environment.to_lowercase());
    }
    let plain = normalise(&format!("{PROJECT_PREFIX}{name}").to_lowercase(), Lines::One);
    if plain.len() <= MAX_TAG_BYTES
        && IS_HARMLESS.get_or_compute(plain.clone(), || fires(&plain, Classes::ALL).is_none())
    {
        return plain;
    }
    format!("{PROJECT_PREFIX}{}", &blake3::hash(name.as_bytes()).to_hex()[..16])
}

/// The name in a project's tag.
pub fn name_in(tag: &str) -> &str {
    tag.strip_prefix(PROJECT_PREFIX).unwrap_or(tag)
}

/// The name of the first project among `tags`. Empty if there is none.
pub fn main_name(tags: &[String]) -> String {
    tags.iter().find_map(|tag| tag.strip_prefix(PROJECT_PREFIX)).unwrap_or_default().to_owned()
}

/// Follows the `.git` file of a linked worktree or a submodule to the directory that holds its `HEAD`.
fn git_dir(root: &Path) -> PathBuf {
    let link = fs::read_to_string(root.join(".git")).unwrap_or_default();
    root.join(link.strip_prefix("gitdir:").map_or(".git", str::trim))
}

/// The directory that holds the configuration, which linked worktrees share.
pub fn common_git_dir(root: &Path) -> PathBuf {
    let dir = git_dir(root);
    fs::read_to_string(dir.join("commondir")).and_then(|common| canonicalize(dir.join(common.trim()))).unwrap_or(dir)
}

pub fn main_tree(root: &Path) -> PathBuf {
    let git_dir = common_git_dir(root);
    git_dir.parent().filter(|_| git_dir.ends_with(".git")).unwrap_or(root).to_owned()
}

/// The names of the repository at `root`, the main one first. Never empty.
fn names(root: &Path, local_clones: usize) -> Vec<String> {
    let config = fs::read(common_git_dir(root).join("config")).unwrap_or_default();
    let (config, tree) = (String::from_utf8_lossy(&config), main_tree(root));
    let remotes = remote::values(&config, "remote", "url");
    let Some((_, origin)) = remotes.iter().min_by_key(|(name, _)| *name != "origin") else {
        return joined_names::read(root).unwrap_or_else(|| vec![folder_name(&tree)]);
    };
    let Some(own) = remote::resolve(origin, &config) else {
        let source = tree.join(native(origin.trim_start_matches("file://")));
        let source = canonicalize(&source).unwrap_or(source);
        let further = (local_clones > 0 && source.join(".git").exists()).then(|| names(&source, local_clones - 1));
        return distinct(further.into_iter().flatten().chain([folder_name(&source)]));
    };
    // A fork keeps the repository's name. A project that only started from another's template does not.
    let upstream =
        remotes.iter().find(|(name, _)| *name == "upstream").and_then(|(_, url)| remote::resolve(url, &config));
    let upstream = upstream.filter(|upstream| upstream.rsplit('/').next() == own.rsplit('/').next());
    distinct(upstream.into_iter().chain([own]).chain(remote::address(origin)))
}

fn distinct(names: impl Iterator<Item = String>) -> Vec<String> {
    let mut all = Vec::new();
    for name in names {
        if !all.contains(&name) {
            all.push(name);
        }
    }
    all
}

fn folder_name(folder: &Path) -> String {
    let name = folder.file_name().unwrap_or_default().to_string_lossy();
    format!("{name}-{}", &blake3::hash(folder.to_string_lossy().as_bytes()).to_hex()[..8])
}

//! Identifies the project that a folder belongs to.
//!
//! Git's files are read directly: starting `git` would double a hook's latency, and it may not be installed.

use std::{
    fs,
    path::{Path, PathBuf},
};

use folklore_fixes::tags::PROJECT_PREFIX;
use folklore_protocol::{
    canonical::{Lines, normalise},
    lesson::MAX_TAG_BYTES,
};
use folklore_store::redact::{Classes, fires};

use super::event::digest;

/// A file that turns hooks off for its folder and everything below.
const OPT_OUT_FILE: &str = ".folklore-ignore";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Project {
    /// `host/path` of the git remote; without one, the folder's name and a hash of its path.
    pub name: String,
    /// The top of the working tree, or the folder itself outside a repository.
    pub root: PathBuf,
    pub opted_out: bool,
}

impl Project {
    /// The project that contains `folder`, which need not exist.
    pub(crate) fn of(folder: &Path) -> Self {
        let real = folder.canonicalize().unwrap_or_else(|_| folder.to_owned());
        let root = real.ancestors().find(|dir| dir.join(".git").exists()).unwrap_or(&real);
        let git_dir = common_git_dir(root);
        let config = fs::read(git_dir.join("config")).unwrap_or_default();
        let main_tree = git_dir.parent().filter(|_| git_dir.ends_with(".git")).unwrap_or(root);
        let name = remote_url(&String::from_utf8_lossy(&config))
            .map_or_else(|| folder_name(main_tree), |url| remote_name(url, main_tree));
        let mut parents = [folder, &real, main_tree].into_iter().flat_map(Path::ancestors);
        Self { name, opted_out: parents.any(|dir| dir.join(OPT_OUT_FILE).exists()), root: root.to_owned() }
    }

    /// The tag of this project's lessons.
    pub(crate) fn tag(&self) -> String {
        tag(&self.name)
    }
}

/// The tag for a project name. A name that would be cut or redacted is hashed, so that projects stay distinct.
pub(super) fn tag(name: &str) -> String {
    let plain = normalise(&format!("{PROJECT_PREFIX}{name}").to_lowercase(), Lines::One);
    if plain.len() <= MAX_TAG_BYTES && fires(&plain, Classes::ALL).is_none() {
        return plain;
    }
    format!("{PROJECT_PREFIX}{}", &digest(&[name])[..16])
}

/// Follows the `.git` file of a linked worktree or a submodule to the directory that holds the configuration.
fn common_git_dir(root: &Path) -> PathBuf {
    let link = fs::read_to_string(root.join(".git")).unwrap_or_default();
    let dir = root.join(link.strip_prefix("gitdir:").map_or(".git", str::trim));
    fs::read_to_string(dir.join("commondir")).and_then(|common| dir.join(common.trim()).canonicalize()).unwrap_or(dir)
}

/// The URL of `origin`, else of the first remote.
fn remote_url(config: &str) -> Option<&str> {
    let (mut remote, mut urls) = (None, Vec::new());
    for line in config.lines().map(str::trim) {
        if line.starts_with('[') {
            remote = line.strip_prefix("[remote ").and_then(|rest| rest.split('"').nth(1));
        } else if let (Some(remote), Some((key, url))) = (remote, line.split_once('='))
            && key.trim().eq_ignore_ascii_case("url")
        {
            urls.push((remote, url.trim().trim_matches('"')));
        }
    }
    urls.into_iter().min_by_key(|(remote, _)| *remote != "origin").map(|(_, url)| url)
}

/// Drops the scheme, credentials, port and query, so that SSH and HTTPS clones of one repository agree.
fn remote_name(url: &str, root: &Path) -> String {
    let url = url.strip_prefix("file://").unwrap_or(url);
    let (address, separator) = url.split_once("://").map_or((url, ':'), |(_, address)| (address, '/'));
    let address = address.rsplit_once('@').map_or(address, |(_, address)| address);
    let Some((host, path)) = address.split_once(separator) else {
        let path = root.join(address);
        return folder_name(&path.canonicalize().unwrap_or(path));
    };
    let host = host.rsplit_once(':').map_or(host, |(host, _)| host);
    let path = path.split_once(['?', '#']).map_or(path, |(path, _)| path);
    format!("{host}/{}", path.trim_matches('/').trim_end_matches(".git")).to_lowercase()
}

fn folder_name(folder: &Path) -> String {
    let name = folder.file_name().unwrap_or_default().to_string_lossy();
    format!("{name}-{}", &digest(&[&folder.to_string_lossy()])[..8])
}

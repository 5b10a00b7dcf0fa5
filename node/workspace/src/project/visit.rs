//! Finds work that reaches from one checkout into another project.
//!
//! Only a call's arguments count. Its output also names the files of libraries and tools.

use std::{
    env,
    path::{Path, PathBuf},
};

use folklore_os::dirs::{self, canonicalize};

use super::{
    Project,
    shell::{DIRECTORY_ARGUMENTS, Mention, Reader, Role},
};

/// A longer action holds a file's content, and is searched this far from each end.
const END_BYTES: usize = 8 * 1024;

impl Project {
    pub fn is_checkout(&self) -> bool {
        self.root.join(".git").exists()
    }

    /// The working directory that a tool call's arguments set, if any.
    pub fn directory_argument(arguments: &serde_json::Value) -> Option<&str> {
        DIRECTORY_ARGUMENTS.iter().find_map(|name| arguments[name].as_str())
    }

    /// The other project that an action enters or names a path in, if it is run in `folder`.
    pub fn other_in(&self, folder: &Path, action: &str) -> Option<Self> {
        let mut mentions = ends(action).into_iter().flat_map(|text| Reader::new(folder).with_fragments().read(text));
        mentions.find_map(|Mention { role, name, path }| match role {
            Role::Directory => self.other_entered(&path),
            _ if name.to_string_lossy().contains(std::path::is_separator) => self.other_named(&path),
            _ => None,
        })
    }

    /// The project of a working directory, unless that is this one, a submodule, a scratch folder or a tool's.
    pub fn other_entered(&self, folder: &Path) -> Option<Self> {
        let other = Self::of(&canonicalize(folder).unwrap_or_else(|_| folder.to_owned()));
        let is_other = if other.root.starts_with(&self.root) {
            other.root.join(".git").is_dir()
        } else {
            other.is_checkout() || self.is_near(&other.root)
        };
        (is_other && self.differs_from(&other)).then_some(other)
    }

    /// The checkout that holds a file, unless that is within this one or provides a program on `PATH`.
    fn other_named(&self, path: &Path) -> Option<Self> {
        let real = path.ancestors().find_map(|path| canonicalize(path).ok())?;
        if real.starts_with(&self.root) {
            return None;
        }
        let root = real.ancestors().find(|dir| dir.join(".git").exists())?;
        let programs = env::var_os("PATH").unwrap_or_default();
        if env::split_paths(&programs).any(|dir| dir.parent() == Some(root)) {
            return None;
        }
        Some(Self::of(root)).filter(|other| self.differs_from(other))
    }

    /// A worktree or another clone is the same project. Nor do the folders above this one count, or the hidden ones in
    /// the user's home, where package managers and coding agents keep checkouts of their own.
    fn differs_from(&self, other: &Self) -> bool {
        let below_home = real_home().and_then(|home| other.root.strip_prefix(home).ok().map(Path::to_owned));
        let is_hidden = below_home.is_some_and(|path| path.to_string_lossy().starts_with('.'));
        other.tags() != self.tags() && !self.root.starts_with(&other.root) && !is_hidden
    }

    /// Whether a folder without git is where the user keeps work: in their home, or beside this checkout.
    fn is_near(&self, folder: &Path) -> bool {
        let is_scratch = |dir: &Path| dir.parent().is_none() || canonicalize(env::temp_dir()).is_ok_and(|it| it == dir);
        real_home().is_some_and(|home| folder.starts_with(home))
            || self.root.parent().is_some_and(|parent| folder.starts_with(parent) && !is_scratch(parent))
    }
}

fn real_home() -> Option<PathBuf> {
    canonicalize(dirs::home()?).ok()
}

fn ends(text: &str) -> Vec<&str> {
    if text.len() <= 2 * END_BYTES {
        return vec![text];
    }
    let boundary = |at: usize| (at..text.len()).find(|at| text.is_char_boundary(*at)).unwrap_or(text.len());
    vec![&text[..boundary(END_BYTES)], &text[boundary(text.len() - END_BYTES)..]]
}

//! The part of a project's installation that stays in git's own directory, which no clone receives.
//!
//! Files that the repository may track get a portable command. It does nothing unless it finds a [`CheckoutSetup`]
//! here.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use folklore_config::SandboxTeams;
use folklore_os::{dirs, private};
use folklore_workspace::{
    Agent,
    project::{common_git_dir, main_tree},
};
use serde::{Deserialize, Serialize};

use super::{InstallError, settings_file};

/// Marks a portable command.
pub(super) const FLAG: &str = "--checkout";

/// The options of one checkout, which the portable hook command in tracked files leaves out.
#[derive(Serialize, Deserialize)]
pub struct CheckoutSetup {
    pub data: PathBuf,
    pub url: Option<String>,
    pub ca_file: Option<PathBuf>,
    pub bank: Option<String>,
    /// It is from `team join --ci`, and holds only where `data` is such a home: a container may share the checkout with
    /// its host.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ci: bool,
}

impl CheckoutSetup {
    pub fn of_sandbox(data: PathBuf) -> Self {
        Self { data, url: None, ca_file: None, bank: None, ci: true }
    }

    /// That of the nearest folder at or above `dir`, within its repository. Starts no process.
    pub fn find(agent: Agent, dir: &Path) -> Option<Self> {
        let checkout = Checkout::of(dir)?;
        checkout.folder.ancestors().find_map(|folder| {
            let path = checkout.setup_file(agent, folder);
            // Another user must not choose where conversations go.
            path.metadata().ok().filter(private::is_own)?;
            let setup: Self = serde_json::from_str(&settings_file::read(&path).ok()?).ok()?;
            if setup.ci && SandboxTeams::load(&setup.data).is_empty() {
                return None;
            }
            Some(setup)
        })
    }
}

/// A folder in a git working tree.
pub(super) struct Checkout {
    root: PathBuf,
    /// Relative to `root`, so that it holds in every linked worktree.
    folder: PathBuf,
}

impl Checkout {
    pub fn of(dir: &Path) -> Option<Self> {
        let dir = dirs::canonicalize(dir).or_else(|_| std::path::absolute(dir)).ok()?;
        let root = dir.ancestors().find(|dir| dir.join(".git").exists())?;
        Some(Self { folder: dir.strip_prefix(root).ok()?.to_owned(), root: root.to_owned() })
    }

    pub fn main_tree(&self) -> PathBuf {
        main_tree(&self.root)
    }

    /// Whether the index has `file`, which is relative to the folder. False if git cannot be run.
    pub fn tracks(&self, file: &str) -> bool {
        let mut git = Command::new("git");
        git.args(["ls-files", "--", file]).current_dir(self.root.join(&self.folder)).stdin(Stdio::null());
        git.output().is_ok_and(|listed| !listed.stdout.is_empty())
    }

    /// Keeps `file` out of `git status` in every folder of this clone.
    pub fn exclude(&self, file: &str, dry_run: bool) -> Result<bool, InstallError> {
        let (path, pattern) = (common_git_dir(&self.root).join("info/exclude"), format!("**/{file}"));
        let original = settings_file::read(&path)?;
        if original.lines().any(|line| line == pattern) {
            return Ok(false);
        }
        let separator = if original.is_empty() || original.ends_with('\n') { "" } else { "\n" };
        settings_file::update(&path, &original, &format!("{original}{separator}{pattern}\n"), dry_run)
    }

    /// Saves the folder's setup, or with `None` removes it. Returns whether that is a change.
    pub fn set_up(&self, agent: Agent, setup: Option<&CheckoutSetup>, dry_run: bool) -> Result<bool, InstallError> {
        let path = self.setup_file(agent, &self.folder);
        let original = settings_file::read(&path)?;
        match setup {
            Some(setup) => {
                let text = serde_json::to_string(setup).map_err(|error| InstallError::invalid(&path, error))?;
                settings_file::update(&path, &original, &text, dry_run)
            }
            None if original.is_empty() || dry_run => Ok(!original.is_empty()),
            None => fs::remove_file(&path).map(|()| true).map_err(|source| InstallError::Io { path, source }),
        }
    }

    fn setup_file(&self, agent: Agent, folder: &Path) -> PathBuf {
        common_git_dir(&self.root).join("folklore-install").join(folder).join(format!("{}.json", agent.name()))
    }
}

//! The layout of a repository in the Hugging Face cache.
//!
//! ```text
//! models--OWNER--NAME/blobs/ETAG               contents, with `.incomplete` after the name while they arrive
//!                     refs/BRANCH              a commit
//!                     snapshots/COMMIT/FILE    a link to a blob
//!                     .no_exist/COMMIT/FILE    marks a file that the commit lacks
//! .locks/models--OWNER--NAME/ETAG.lock
//! ```

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    time::Duration,
};

use folklore_os::{dirs, file, lock};

use super::{is_commit, variable};

const LOCK_POLL_INTERVAL: Duration = Duration::from_millis(200);

pub(super) struct Cache {
    repository: PathBuf,
    locks: PathBuf,
}

impl Cache {
    pub fn of(owner: &str, name: &str) -> Option<Self> {
        let root = path_variable("HF_HUB_CACHE").or_else(|| Some(hub_home()?.join("hub")))?;
        let folder = format!("models--{owner}--{name}");
        Some(Self { repository: root.join(&folder), locks: root.join(".locks").join(folder) })
    }

    pub fn commit_of(&self, branch: &str) -> Option<String> {
        let text = fs::read_to_string(self.repository.join("refs").join(branch)).ok()?;
        Some(text.trim().to_owned()).filter(|commit| is_commit(commit))
    }

    pub fn set_commit(&self, branch: &str, commit: &str) -> io::Result<()> {
        fs::write(with_parents(self.repository.join("refs").join(branch))?, commit)
    }

    pub fn snapshot(&self, commit: &str) -> PathBuf {
        self.repository.join("snapshots").join(commit)
    }

    /// The path for a blob, in a folder that exists.
    pub fn blob(&self, name: &str) -> io::Result<PathBuf> {
        with_parents(self.repository.join("blobs").join(name))
    }

    /// Makes a blob a file of a snapshot. Where links are not available, the blob is moved there.
    pub fn link(&self, blob: &str, commit: &str, name: &str) -> io::Result<()> {
        let path = with_parents(self.snapshot(commit).join(name))?;
        if path.symlink_metadata().is_ok() {
            fs::remove_file(&path)?;
        }
        #[cfg(unix)]
        {
            let to_repository = "../".repeat(1 + name.split('/').count());
            if std::os::unix::fs::symlink(format!("{to_repository}blobs/{blob}"), &path).is_ok() {
                return Ok(());
            }
        }
        file::rename(&self.blob(blob)?, &path)
    }

    pub fn is_absent(&self, commit: &str, name: &str) -> bool {
        self.absence_mark(commit, name).exists()
    }

    pub fn mark_absent(&self, commit: &str, name: &str) -> io::Result<()> {
        fs::write(with_parents(self.absence_mark(commit, name))?, "")
    }

    fn absence_mark(&self, commit: &str, name: &str) -> PathBuf {
        self.repository.join(".no_exist").join(commit).join(name)
    }

    /// Polls instead of blocking, so that a daemon can stop while it waits.
    pub async fn lock(&self, blob: &str) -> io::Result<File> {
        let file = File::create(with_parents(self.locks.join(format!("{blob}.lock")))?)?;
        while !lock::try_acquire(&file)? {
            tokio::time::sleep(LOCK_POLL_INTERVAL).await;
        }
        Ok(file)
    }
}

/// The token that `hf auth login` saved.
pub(super) fn saved_token() -> Option<String> {
    let path = path_variable("HF_TOKEN_PATH").or_else(|| Some(hub_home()?.join("token")))?;
    fs::read_to_string(path).ok().filter(|token| !token.trim().is_empty())
}

/// The hub's libraries use `~/.cache` on every system.
fn hub_home() -> Option<PathBuf> {
    let user_cache = || path_variable("XDG_CACHE_HOME").or_else(|| Some(dirs::home()?.join(".cache")));
    path_variable("HF_HOME").or_else(|| Some(user_cache()?.join("huggingface")))
}

fn path_variable(name: &str) -> Option<PathBuf> {
    let value = variable(name)?;
    match value.strip_prefix("~/") {
        Some(below_home) => Some(dirs::home()?.join(below_home)),
        None => Some(value.into()),
    }
}

fn with_parents(path: PathBuf) -> io::Result<PathBuf> {
    fs::create_dir_all(path.parent().unwrap_or(Path::new(".")))?;
    Ok(path)
}
